"""Knows whether the calling code runs in a kit, and provides loggers that cannot stop a kit."""

import logging
import os
import re
import sys
from collections.abc import Callable
from contextlib import suppress
from contextvars import ContextVar
from typing import Any


class KitUse:
    """Remembers the pytest test that has last used a kit. `direct` adds the kit's address to the commands in a text."""

    def __init__(self) -> None:
        self._environment = os.environ  # a test may replace the attribute
        self.direct: Callable[[str], str] = str
        self.note()

    def note(self) -> None:
        self._test = self._current_test()

    @property
    def is_current(self) -> bool:
        """Whether that test is still running. Always true without pytest."""
        return self._test == self._current_test()

    def _current_test(self) -> str:
        return self._environment.get("PYTEST_CURRENT_TEST", "").rpartition(" ")[0]  # without the phase


KIT: ContextVar[KitUse | None] = ContextVar("kit", default=None)  # set in a kit's tasks and worker threads


def is_in_kit() -> bool:
    """Returns whether the caller runs in a kit, which watches neither its files, its disk, the clock nor its loop."""
    return KIT.get() is not None


def is_unrelated_test_running() -> bool:
    """Returns whether the caller runs in a kit that the current test has not called."""
    return (use := KIT.get()) is not None and not use.is_current


def directed_to_kit(text: str) -> str:
    """Adds the address of the caller's kit to the commands in a text. They would otherwise go to the local broker."""
    return text if (use := KIT.get()) is None else use.direct(text)


def logger_name(module: str) -> str:
    """Returns the name of a module's logger. Users configure these names, so they leave out the part's folder."""
    return re.sub(r"^pykbroker\.(broker|workbench)\.", "pykbroker.", module)


def get_logger(name: str) -> logging.Logger:
    """Returns the standard logger. In a kit, it prints the errors of the application's logging instead of raising them.

    They come from handlers, filters and record factories, or from a mock of a function that LogRecord calls.
    """
    logger = logging.getLogger(name := logger_name(name))
    if "handle" not in vars(logger):
        # The methods are looked up for each call, because libraries patch the class.
        def make_record(*arguments: Any, **named: Any) -> object:
            return _guarded(name, lambda: type(logger).makeRecord(logger, *arguments, **named))

        def handle(record: logging.LogRecord | None) -> None:
            if record is not None:
                _guarded(name, lambda: type(logger).handle(logger, record))

        vars(logger).update(makeRecord=make_record, handle=handle)
    return logger


def _guarded(name: str, step: Callable[[], object]) -> object:
    try:
        return step()
    except BaseException as error:  # includes pytest.fail() and sys.exit(); Ctrl-C never reaches a kit's threads
        if not is_in_kit():
            raise
        with suppress(OSError, ValueError, AttributeError):  # stderr may be closed or missing
            sys.stderr.write(f"pykbroker: a line of the logger {name} is lost, because logging raised {error!r}\n")
        return None
