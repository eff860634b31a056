"""Sets up logging to stderr, as text or as one JSON object per line. The command line calls it once."""

import logging
import sys
import time
from typing import TextIO

from pykbroker.broker.config.redaction import redact_text
from pykbroker.broker.observability.line_writer import say
from pykbroker.broker.observability.repeats import Repeats
from pykbroker.clock import SystemClock
from pykbroker.text.advice import directed
from pykbroker.text.escaping import escape_json, escape_text, one_line

LEVELS = ("debug", "info", "warning", "error")


class HumanFormatter(logging.Formatter):
    """Formats a record as `2026-01-31 10:11:12.345 INFO  network: text`."""

    def format(self, record: logging.LogRecord) -> str:
        stamp = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(record.created))
        where = record.name.removeprefix("pykbroker.")
        message = directed(record.getMessage())
        line = f"{stamp}.{int(record.msecs):03d} {record.levelname:<5} {where}: {one_line(message)}"
        if record.exc_info:
            line += "\n" + escape_text(self.formatException(record.exc_info))
        return redact_text(line)


class JsonFormatter(logging.Formatter):
    """One object per line: time (UTC, RFC 3339), level, logger, message, and exception where there is one."""

    def format(self, record: logging.LogRecord) -> str:
        import json

        stamp = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(record.created))
        entry = {
            "time": f"{stamp}.{int(record.msecs):03d}Z",
            "level": record.levelname.lower(),
            "logger": record.name,
            "message": redact_text(directed(record.getMessage())),
        }
        if record.exc_info:
            entry["exception"] = redact_text(self.formatException(record.exc_info))
        return escape_json(json.dumps(entry, ensure_ascii=False))


class _Handler(logging.StreamHandler[TextIO]):
    def emit(self, record: logging.LogRecord) -> None:
        try:
            say(self.format(record), self.stream)
        except Exception:  # as in the standard handlers, a logging error must not reach the caller
            self.handleError(record)


def configure(level: str = "info", *, as_json: bool = False, stream: TextIO | None = None) -> None:
    """Logs records at `level` and above to `stream` (default: stderr). Replaces any earlier configuration."""
    handler = _Handler(stream or sys.stderr)
    handler.setFormatter(JsonFormatter() if as_json else HumanFormatter())
    handler.addFilter(Repeats(SystemClock()))
    logging.addLevelName(logging.WARNING, "WARN")
    root = logging.getLogger()
    root.handlers[:] = [handler]
    root.setLevel(level.upper())
