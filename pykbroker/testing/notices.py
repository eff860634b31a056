"""Shows the notices of each KafkaBroker when it ends: in pytest's summary, or else on standard error.

They are not Python warnings, because `-W error` would then fail a correct test.
"""

import atexit
import os
import sys

from pykbroker.broker.node.shared_server import BrokerFailure
from pykbroker.testing.link import Face, method
from pykbroker.workbench.admin.notices.operations import labelled, notices

_UNREPORTED: dict[Face, str] = {}  # the running brokers, each with the pytest test that has started it
_LINES: list[str] = []


def on_start(broker: Face) -> None:
    _UNREPORTED[broker] = _current_test()
    # The last handler runs first, and this one must run before the handler that stops an unclosed broker.
    atexit.unregister(_at_exit)
    atexit.register(_at_exit)


def on_close(broker: Face) -> None:
    _show(_read(broker))


def show(notice: str) -> None:
    """Shows a notice of one call. It is not in KafkaBroker.notices(), because tests assert that this list is empty."""
    _show([line for line in labelled([notice], _current_test()) if line not in _LINES])


def take_all() -> list[str]:
    """Returns the lines that have not been shown, including those of brokers that are still running."""
    lines = [*_LINES, *(line for broker in list(_UNREPORTED) for line in _read(broker))]
    _LINES.clear()
    return lines


def forget() -> None:
    _UNREPORTED.clear()
    _LINES.clear()


def _show(lines: list[str]) -> None:
    if _current_test():
        _LINES.extend(lines)  # pytest would hide the output of a test that passes
    else:
        _print(lines)


def _read(broker: Face) -> list[str]:
    if (test := _UNREPORTED.pop(broker, None)) is None:
        return []
    try:
        return labelled(method(notices)(broker), test if test == _current_test() else None)
    except (BrokerFailure, RuntimeError):  # the kit has crashed or is unusable, which its other calls report
        return []


def _current_test() -> str:
    has_summary = "pykbroker.testing.plugin" in sys.modules  # a test's child process inherits the variable
    return os.environ.get("PYTEST_CURRENT_TEST", "").rpartition(" (")[0] if has_summary else ""


def _at_exit() -> None:
    _print(take_all())


def _print(lines: list[str]) -> None:
    if lines and sys.stderr is not None:
        print(*lines, sep="\n", file=sys.stderr)
