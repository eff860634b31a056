"""Knows the running KafkaBrokers of this process, and calls its watchers when one starts or closes."""

import inspect
import os
import sys
from collections import deque
from collections.abc import Callable
from typing import Protocol

from pykbroker.testing import notices
from pykbroker.testing.link import Face, method
from pykbroker.workbench.admin.local.options import Options
from pykbroker.workbench.admin.report import report


class Watcher(Protocol):
    """Is called in the thread that starts or closes the broker. on_start() and on_close() see it serving."""

    def before_start(self, options: Options) -> Options: ...

    def on_start(self, broker: Face) -> None: ...

    def on_close(self, broker: Face) -> None: ...


# The brokers in the order of their start, each with the file of the module whose top level was running then.
RUNNING: dict[Face, str | None] = {}
WATCHERS: list[Watcher] = []
# The reports of brokers that a pytest test has closed while an exception was propagating.
LAST_REPORTS: deque[str] = deque(maxlen=8)
ON_ERROR: list[Callable[[Face], None]] = []  # called with each such broker, before it closes


def options_for_start(options: Options) -> Options:
    for watcher in WATCHERS:
        options = watcher.before_start(options)
    return options


def note_start(broker: Face) -> None:
    frame = inspect.currentframe()
    while frame is not None and frame.f_code.co_name != "<module>":
        frame = frame.f_back
    RUNNING[broker] = frame.f_globals.get("__file__") if frame else None
    notices.on_start(broker)
    for watcher in WATCHERS:
        watcher.on_start(broker)


def note_close(broker: Face) -> None:
    if broker in RUNNING:
        RUNNING.pop(broker, None)
        keep_report(broker, sys.exception())
        notices.on_close(broker)
        for watcher in WATCHERS:
            watcher.on_close(broker)


def keep_report(broker: Face, error: BaseException | None) -> None:
    """Keeps the report of a broker that `error` is about to close, because pytest looks at the failure only later."""
    if "PYTEST_CURRENT_TEST" in os.environ and not isinstance(error, GeneratorExit | KeyboardInterrupt | None):
        LAST_REPORTS.append(report_of(broker))
        for callback in ON_ERROR:
            callback(broker)


def report_of(broker: Face) -> str:
    try:
        return method(report)(broker)
    except Exception as error:  # it must neither hide the test's own failure nor abort pytest
        return f"no report: {type(error).__name__}: {error}"


def _forget_parent() -> None:
    RUNNING.clear()
    WATCHERS.clear()
    notices.forget()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_forget_parent)
