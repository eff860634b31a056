"""Runs a kit in a child process, which later kits reuse."""

import atexit
import inspect
from importlib import import_module
from typing import cast

from pykbroker.testing.link import Operation, P, T
from pykbroker.testing.remote import pool
from pykbroker.testing.remote.lease import lease_child
from pykbroker.workbench.admin import client_settings, lifecycle
from pykbroker.workbench.admin.catalog import entry_of, import_operations
from pykbroker.workbench.admin.json_values import to_json
from pykbroker.workbench.admin.local.options import Options

# The modules that methods of KafkaBroker and Record import on first use.
_LAZY_MODULES = (
    "workbench.registry.transfer.files",
    "workbench.registry.transfer.registration",
    "workbench.schemas.avro.schema",
    "workbench.schemas.json_schema.schema",
    "workbench.schemas.protobuf.schema",
    "workbench.serde.decoding",
    "workbench.serde.csv_file",
    "workbench.serde.dumps.decoded",
    "workbench.serde.dumps.handwritten",
    "workbench.serde.dumps.reader",
    "workbench.serde.filtering.field_filter",
    "workbench.serde.input_file",
    "workbench.serde.schema_file",
    "workbench.serde.schema_records",
    "testing.failure_report",
)


class ProcessLink:
    def __init__(self, options: Options) -> None:
        """Returns when the brokers are serving. Raises ConfigError or StartError."""
        self._lease = lease_child()
        self.process = self._lease.child.process
        atexit.register(self.close)
        try:
            self._listeners: dict[str, str] = self._lease.request(options=to_json(options))
        except BaseException:
            self.close()
            raise

    def call(self, operation: Operation[P, T], /, *arguments: P.args, **named: P.kwargs) -> T:
        _, *given = inspect.signature(operation).bind(None, *arguments, **named).arguments.items()
        result = self._lease.request(operation=operation.__name__, arguments=to_json(dict(given)))
        if operation.__name__ == lifecycle.add_broker.__name__:
            self._listeners = self.call(client_settings.listeners)
        return cast("T", entry_of(operation).result.read(result, "result"))

    def listeners(self) -> dict[str, str]:
        self._lease.sync_log()  # many tests use a kit only for its address
        return dict(self._listeners)

    def check_brokers(self) -> None:
        if not self._lease.child.is_inherited:
            self.call(lifecycle.check_brokers)

    def close(self) -> None:
        atexit.unregister(self.close)
        self._lease.close()


def start_ahead() -> None:
    """Starts a child without waiting for it, and imports what this process needs before a test can patch anything."""
    pool.give_back(pool.take_idle() or pool.Child())
    import_operations()
    for name in _LAZY_MODULES:
        import_module(f"pykbroker.{name}")
