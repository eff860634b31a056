"""Reads and sets log levels for the BROKER_LOGGER config resource (LoggingController, RuntimeLoggerManager)."""

import logging
import threading
from collections.abc import Iterable

from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AlterConfigOp
from pykbroker.protocol.error_codes import ErrorCode

ROOT = "root"
PACKAGE = "pykbroker"
TRACE = 5
LEVELS = {
    "DEBUG": logging.DEBUG,
    "ERROR": logging.ERROR,
    "FATAL": logging.CRITICAL,
    "INFO": logging.INFO,
    "TRACE": TRACE,
    "WARN": logging.WARNING,
}
# Maps a logger name to its level before any client changed it, and to the thread of the broker that changed it last.
_CHANGED: dict[str, tuple[int, threading.Thread]] = {}
_CHANGING = threading.Lock()


def levels() -> dict[str, str]:
    """Returns the effective level of the root logger and of each pykbroker logger."""
    manager = logging.getLogger().manager
    names = [name for name, known in manager.loggerDict.copy().items() if isinstance(known, logging.Logger)]
    ours = sorted(name for name in names if name.split(".")[0] == PACKAGE)
    return {name: _level_name(_logger(name).getEffectiveLevel()) for name in (ROOT, *ours)}


def check(operations: Iterable[tuple[str, int, str | None]]) -> None:
    """Raises KafkaError unless every (logger, AlterConfigOp, level) may be applied."""
    known = levels()
    for name, operation, level in operations:
        if operation == AlterConfigOp.SET:
            _check_level(name, level)
            _check_exists(name, known)
        elif operation == AlterConfigOp.DELETE:
            _check_exists(name, known)
            if name == ROOT:
                raise KafkaError(ErrorCode.INVALID_REQUEST, "Removing the log level of the root logger is not allowed")
        elif operation in (AlterConfigOp.APPEND, AlterConfigOp.SUBTRACT):
            raise KafkaError(
                ErrorCode.INVALID_REQUEST,
                f"{AlterConfigOp(operation).name} operation is not allowed for the BROKER_LOGGER resource",
            )
        else:
            raise KafkaError(
                ErrorCode.INVALID_REQUEST,
                f"Unknown operation type {operation} is not allowed for the BROKER_LOGGER resource",
            )


def apply(operations: Iterable[tuple[str, int, str | None]]) -> None:
    """Sets log levels, or resets a logger to its parent's level. The caller must call check() first."""
    for name, operation, level in operations:
        with _CHANGING:
            before = _CHANGED[name][0] if name in _CHANGED else _logger(name).level
            _CHANGED[name] = before, threading.current_thread()
            _logger(name).setLevel(LEVELS[level or ""] if operation == AlterConfigOp.SET else logging.NOTSET)


def restore(thread: threading.Thread) -> None:
    """Undoes the level changes made by brokers in `thread`, because the test that started them shares the loggers."""
    with _CHANGING:
        for name, (before, changed_by) in list(_CHANGED.items()):
            if changed_by is thread:
                _logger(name).setLevel(before)
                del _CHANGED[name]


def _check_level(name: str, level: str | None) -> None:
    if level not in LEVELS:
        raise KafkaError(
            ErrorCode.INVALID_CONFIG,
            f"Cannot set the log level of {name} to {level} as it is not a supported log level. "
            f"Valid log levels are {', '.join(LEVELS)}",
        )


def _check_exists(name: str, known: dict[str, str]) -> None:
    if name not in known:
        raise KafkaError(ErrorCode.INVALID_CONFIG, f"Logger {name} does not exist!")


def _logger(name: str) -> logging.Logger:
    return logging.getLogger(None if name == ROOT else name)


def _level_name(level: int) -> str:
    """Returns the name of the highest Kafka log level that does not exceed `level`."""
    names = {value: name for name, value in LEVELS.items()}
    return names[max((value for value in names if value <= level), default=TRACE)]
