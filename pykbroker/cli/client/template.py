"""The format string of `consume -f`, with the placeholders of kcat and rpk."""

import os
import re
from argparse import ArgumentTypeError
from collections.abc import Callable, Iterable
from datetime import datetime
from functools import partial
from itertools import repeat
from typing import TYPE_CHECKING, TypeAlias

from pykbroker.text.escaping import escape_text

if TYPE_CHECKING:
    from pykbroker.workbench.serde.record import Record

# Returns a text for each record. A column that may warn is lazy, so that the warning precedes its own record.
Column: TypeAlias = Callable[[list["Record"]], Iterable[bytes]]

LETTERS = """\
%v value (or %s)   %k key   %h headers   %{NAME} one header   %t topic   %p partition   %o offset
%T time in milliseconds   %d date and time   %V (or %S) and %K sizes of value and key   %% \\n \\r \\t \\xNN"""
_ESCAPES = {"%%": b"%", r"\n": b"\n", r"\r": b"\r", r"\t": b"\t", r"\0": b"\0", "\\\\": b"\\"}


def _size(data: bytes | None) -> bytes:
    return b"%d" % (-1 if data is None else len(data))


def _headers(records: list[Record]) -> Iterable[bytes]:
    from pykbroker.workbench.serde.record import (
        name_bytes,  # imported late, because --help and completion load this module
    )
    from pykbroker.workbench.serde.shown import header_value

    for record in records:
        yield b",".join([name_bytes(name) + b"=" + header_value(name, value) for name, value in record.headers])


def _header(wanted: bytes, records: list[Record]) -> Iterable[bytes]:
    """Yields each record's last header of that name, as Kafka's lastHeader() does."""
    from pykbroker.workbench.serde.record import name_bytes
    from pykbroker.workbench.serde.shown import header_value

    for record in records:
        values = [header_value(name, value) for name, value in record.headers if name_bytes(name) == wanted]
        yield values[-1] if values else b""


def _date(record: Record) -> bytes:
    try:
        return datetime.fromtimestamp(record.timestamp / 1000).astimezone().isoformat("T", "milliseconds").encode()
    except (ValueError, OverflowError, OSError):  # a producer may set any number as the timestamp
        return b"%d" % record.timestamp


_FIELDS: dict[str, Column] = {
    "%v": lambda records: [record.value or b"" for record in records],
    "%k": lambda records: [record.key or b"" for record in records],
    "%h": _headers,
    "%t": lambda records: [record.topic.encode() for record in records],
    "%p": lambda records: [b"%d" % record.partition for record in records],
    "%o": lambda records: [b"%d" % record.offset for record in records],
    "%T": lambda records: [b"%d" % record.timestamp for record in records],
    "%d": lambda records: map(_date, records),
    "%V": lambda records: [_size(record.value) for record in records],
    "%K": lambda records: [_size(record.key) for record in records],
}
_FIELDS |= {"%s": _FIELDS["%v"], "%S": _FIELDS["%V"]}


class Template:
    """A parsed format string. The constructor raises ArgumentTypeError for an unknown placeholder."""

    def __init__(self, text: str) -> None:
        self._parts = [_part(piece) for piece in re.split(r"(%\{[^{}]+\}|%.?|\\x[0-9a-fA-F]{2}|\\.)", text) if piece]
        self.hides_tombstones = _FIELDS["%v"] in self._parts and _FIELDS["%V"] not in self._parts

    def show_with(self, content: Callable[[Record, bool], bytes]) -> None:
        """Makes %v and %k print `content(record, is_key)`. The size placeholders still count the stored bytes."""
        replaced: dict[object, Column] = {
            _FIELDS["%v"]: lambda records: map(content, records, repeat(False)),
            _FIELDS["%k"]: lambda records: map(content, records, repeat(True)),
        }
        self._parts = [replaced.get(part, part) for part in self._parts]

    def raw(self, records: list[Record]) -> Iterable[bytes]:
        return self._lines(records, iter)

    def for_terminal(self, records: list[Record]) -> Iterable[bytes]:
        return self._lines(records, partial(map, _harmless))

    def _lines(self, records: list[Record], shown: Callable[[Iterable[bytes]], Iterable[bytes]]) -> Iterable[bytes]:
        parts = self._parts or [b""]
        columns = [repeat(part, len(records)) if isinstance(part, bytes) else shown(part(records)) for part in parts]
        return map(b"".join, zip(*columns, strict=True))


def _harmless(data: bytes) -> bytes:
    return escape_text(data.decode(errors="backslashreplace")).encode()


def _part(piece: str) -> bytes | Column:
    if piece in _ESCAPES:
        return _ESCAPES[piece]
    if piece in _FIELDS:
        return _FIELDS[piece]
    if piece.startswith("%{") and piece.endswith("}"):
        return partial(_header, os.fsencode(piece[2:-1]))
    if piece.startswith("%"):
        raise ArgumentTypeError(f"{piece!r} is not a placeholder; use {' '.join(_FIELDS)} %{{NAME}} and %%")
    return bytes.fromhex(piece[2:]) if len(piece) == 4 and piece.startswith(r"\x") else os.fsencode(piece)
