"""Collects the unexpected exceptions that any part of pykbroker logs, for the rule unexpected_exception.

Code that catches a bug only has to log it as an error with its traceback. If the message varies from one occurrence to
the next, `extra={"failed": ...}` can name what has failed, such as an API.
"""

import logging
import re
from collections.abc import Iterator
from traceback import format_exception_only, walk_tb

import trio

from pykbroker.broker.config.redaction import redact_text
from pykbroker.events.journal import JOURNAL, MAX_BUGS, Bug

REPORTED_SECONDS = 600.0  # how long a bug is reported after its last occurrence
_MAX_TEXT_LENGTH = 200
_DEFAULT_REPR = re.compile(r"<(?:function )?(?:\w+\.|<locals>\.)*(\w+|<lambda>)(?: object)? at 0x[0-9a-fA-F]+>")
# The bugs of an event loop that belong to no running broker, such as those of a controller, each with Trio's time.
_UNOWNED: trio.lowlevel.RunVar[dict[str, tuple[float, Bug]]] = trio.lowlevel.RunVar("unowned bugs")


class _Collector(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        try:
            if record.levelno >= logging.ERROR and record.exc_info and (error := record.exc_info[1]) is not None:
                _keep(_bug_of(record, error))
        except Exception:  # as in the standard handlers, a logging error must not reach the caller
            self.handleError(record)
        # Python prints warnings by itself only if it finds no handler, and this one must not count.
        fallback = logging.lastResort
        if fallback and record.levelno >= fallback.level and list(_handlers_of(record)) == [self]:
            fallback.handle(record)


_COLLECTOR = _Collector(logging.WARNING)


def collect_bugs() -> None:
    """Starts collecting in this process. Further calls have no effect."""
    logging.getLogger("pykbroker").addHandler(_COLLECTOR)


def has_unowned_bugs() -> bool:
    return bool(_UNOWNED.get({}))


def take_unowned_bugs() -> list[Bug]:
    """Removes and returns this event loop's recent bugs that no broker has recorded."""
    unowned = _UNOWNED.get({})
    _UNOWNED.set({})
    return [bug for at, bug in unowned.values() if trio.current_time() - at <= REPORTED_SECONDS]


def _handlers_of(record: logging.LogRecord) -> Iterator[logging.Handler]:
    logger: logging.Logger | None = logging.getLogger(record.name)
    while logger is not None:
        yield from logger.handlers
        logger = logger.parent if logger.propagate else None


def _keep(bug: Bug) -> None:
    if (journal := JOURNAL.get()) is not None and not journal.is_closed:
        journal.note_bug(bug._replace(is_in_broker=True))
    elif trio.lowlevel.in_trio_run():
        _UNOWNED.set(unowned := _UNOWNED.get({}))
        unowned[bug.key] = trio.current_time(), bug
        if len(unowned) > MAX_BUGS:
            del unowned[next(iter(unowned))]


def _bug_of(record: logging.LogRecord, error: BaseException) -> Bug:
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    failed = getattr(record, "failed", None)
    origin = [(frame.f_code.co_filename, line) for frame, line in walk_tb(error.__traceback__)][-1:]
    message = f"{failed} failed" if failed else record.getMessage()
    key = f"{failed or record.msg} {type(error).__name__} {origin}"
    exception = _shortened("".join(format_exception_only(error)))
    return Bug(key, _shortened(message), exception, is_in_broker=False, is_import_error=isinstance(error, ImportError))


def _shortened(text: str) -> str:
    text = " ".join(_DEFAULT_REPR.sub(r"\1", redact_text(text)).split())
    return text if len(text) <= _MAX_TEXT_LENGTH else text[:_MAX_TEXT_LENGTH] + "…"
