"""Passes log levels from the parent to its child process, and log records back."""

import logging
import sys
import traceback
from collections import deque
from collections.abc import Callable, Mapping
from typing import Any

from pykbroker.broker.config.loggers import PACKAGE
from pykbroker.isolation.kit import KitUse
from pykbroker.testing.monkey_patching import patching_library

MAX_HELD_RECORDS = 10_000  # older ones are dropped


def levels() -> dict[str, int]:
    """Returns the levels that are set on the root logger and on pykbroker's loggers."""
    loggers = [logger for name, logger in logging.root.manager.loggerDict.copy().items() if name.startswith(PACKAGE)]
    ours = {logger.name: logger.level for logger in loggers if isinstance(logger, logging.Logger) and logger.level}
    return {"": logging.root.level, **ours}


def set_levels(wanted: Mapping[str, int]) -> None:
    for name in {*levels(), *wanted}:
        logging.getLogger(name).setLevel(wanted.get(name, logging.NOTSET))


class Sender(logging.Handler):
    """Calls `send` in the child with the attributes of each record, in a form that JSON can hold."""

    def __init__(self, send: Callable[[dict[str, Any]], None]) -> None:
        super().__init__()
        self._send = send

    def emit(self, record: logging.LogRecord) -> None:
        try:
            self.format(record)  # sets `message` and `exc_text`
            plain = {name: value for name, value in vars(record).items() if isinstance(value, str | int | float | None)}
            self._send(plain | {"msg": record.message, "args": None, "exc_info": None})
        except Exception:  # as in the standard handlers, the error is printed and does not reach the caller
            self.handleError(record)


class Receiver:
    """Logs a child's records in the parent. While a test runs that has not used the kit, they wait for the next use.

    Tests choose a child to keep the broker out of their log. So a record reaches the parent's handlers only if the user
    has set a level for its logger, or with `forwards_all`. Other warnings go to standard error.
    """

    def __init__(self, *, forwards_all: bool) -> None:
        self._forwards_all = forwards_all
        self._held: deque[dict[str, Any]] = deque(maxlen=MAX_HELD_RECORDS)
        self._use = KitUse()

    def receive(self, attributes: dict[str, Any]) -> None:
        self._held.append(attributes)
        # A native thread must not take the locks of gevent or eventlet, which the handlers then have.
        if self._use.is_current and not patching_library():
            self._flush()

    def note_use(self) -> None:
        self._flush()
        self._use.note()

    def _flush(self) -> None:
        while True:
            try:
                attributes = self._held.popleft()
            except IndexError:
                return
            try:
                self._log(attributes)
            except Exception:  # an application's broken handler or filter must not stop the kit
                traceback.print_exc()

    def _log(self, attributes: dict[str, Any]) -> None:
        logger = logging.root.getChild(attributes["name"])
        if not logger.isEnabledFor(attributes["levelno"]):
            return
        record = object.__new__(logging.LogRecord)  # the constructor reads the time, which the test may have patched
        vars(record).update(attributes)
        if self._forwards_all or _has_chosen_level(logger.name):
            # The application's formatters may need the attributes that its factory adds.
            has_factory = logging.getLogRecordFactory() is not logging.LogRecord
            logger.handle(logging.makeLogRecord(attributes) if has_factory else record)
        elif record.levelno >= logging.WARNING:
            # Like a child's own output, this bypasses a replaced sys.stderr. The child cannot print it, because its
            # standard error is what an earlier test has redirected it to.
            logging.StreamHandler(sys.__stderr__).handle(record)


def _has_chosen_level(name: str) -> bool:
    """Returns whether one of pykbroker's loggers has a level that applies to the logger `name`."""
    return any(f"{name}.".startswith(f"{chosen}.") for chosen in levels() if chosen)
