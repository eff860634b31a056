"""Calls the operations that have no method on KafkaBroker."""

from functools import partial
from types import SimpleNamespace

from pykbroker.testing import KafkaBroker
from pykbroker.testing.link import method
from pykbroker.workbench.admin.catalog import import_operations
from pykbroker.workbench.admin.operation import INTERNAL_OPERATIONS


def internal(kafka: KafkaBroker) -> SimpleNamespace:
    """Returns the kit's internal operations as methods, as in `internal(kafka).mishap_state()`."""
    import_operations()
    return SimpleNamespace(**{name: partial(method(each), kafka) for name, each in INTERNAL_OPERATIONS.items()})
