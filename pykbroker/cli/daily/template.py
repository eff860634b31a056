"""The format of `consume -f`, with the letters of kcat and rpk."""

import os
import re
from argparse import ArgumentTypeError
from collections.abc import Callable
from datetime import datetime
from typing import Any

LETTERS = """\
%v value (or %s)   %k key   %h headers   %t topic   %p partition   %o offset
%T time in milliseconds   %d date and time   %V (or %S) and %K sizes of value and key   %% \\n \\r \\t \\xNN"""
_ESCAPES = {"%%": b"%", r"\n": b"\n", r"\r": b"\r", r"\t": b"\t", r"\0": b"\0", "\\\\": b"\\"}
# Terminals obey control characters, and those that turn the direction of text.
_OBEYED = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]")


def _size(data: bytes | None) -> bytes:
    return b"%d" % (-1 if data is None else len(data))


def _date(record: Any) -> bytes:
    try:
        return datetime.fromtimestamp(record.timestamp / 1000).astimezone().isoformat("T", "milliseconds").encode()
    except (ValueError, OverflowError, OSError):  # a producer may give any number as the time
        return b"%d" % record.timestamp


_FIELDS: dict[str, Callable[[Any], bytes]] = {
    "%v": lambda record: record.value or b"",
    "%k": lambda record: record.key or b"",
    "%h": lambda record: b",".join(name.encode() + b"=" + (value or b"") for name, value in record.headers),
    "%t": lambda record: record.topic.encode(),
    "%p": lambda record: b"%d" % record.partition,
    "%o": lambda record: b"%d" % record.offset,
    "%T": lambda record: b"%d" % record.timestamp,
    "%d": _date,
    "%V": lambda record: _size(record.value),
    "%K": lambda record: _size(record.key),
}
_FIELDS |= {"%s": _FIELDS["%v"], "%S": _FIELDS["%V"]}


class Template:
    """Raises ArgumentTypeError."""

    def __init__(self, text: str) -> None:
        self._parts = [_part(piece) for piece in re.split(r"(%.?|\\x[0-9a-fA-F]{2}|\\.)", text) if piece]

    def raw(self, record: Any) -> bytes:
        return b"".join([part if isinstance(part, bytes) else part(record) for part in self._parts])

    def for_terminal(self, record: Any) -> bytes:
        return b"".join([part if isinstance(part, bytes) else _harmless(part(record)) for part in self._parts])


def harmless_json(line: str) -> str:
    return _OBEYED.sub(lambda found: f"\\u{ord(found[0]):04x}", line)


def _harmless(data: bytes) -> bytes:
    return _OBEYED.sub(lambda found: ascii(found[0])[1:-1], data.decode(errors="backslashreplace")).encode()


def _part(piece: str) -> bytes | Callable[[Any], bytes]:
    if piece in _ESCAPES:
        return _ESCAPES[piece]
    if piece in _FIELDS:
        return _FIELDS[piece]
    if piece.startswith("%"):
        raise ArgumentTypeError(f"{piece!r} stands for nothing; there are {' '.join(_FIELDS)} and %%")
    return bytes.fromhex(piece[2:]) if len(piece) == 4 and piece.startswith(r"\x") else os.fsencode(piece)
