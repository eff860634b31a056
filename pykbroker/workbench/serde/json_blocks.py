"""Reads ordinary JSON lines a block at a time, which is twice as fast as json_file.py.

It rejects nothing. At the first unusual block it stops, and the caller reads the file again line by line.
"""

from collections.abc import Iterator
from itertools import compress, count, repeat
from json import JSONDecoder
from operator import itemgetter
from typing import Any

from pykbroker.text.json_text import to_bytes
from pykbroker.workbench.serde.record import NewRecord, new_record
from pykbroker.workbench.serde.text import MAX_PIECE, File

_BLOCK_BYTES = 64 << 10


def record_blocks(file: File, key: str | None, decoder: JSONDecoder) -> Iterator[list[NewRecord] | None]:
    """Yields the records of each block of UTF-8 lines that are JSON objects or blank. Any other block gives None.

    `key` is the exact name of the field that has the key. Raises OSError, ValueError if the file cannot be read.
    """
    first = 1
    while data := file.read(_BLOCK_BYTES) + file.readline(MAX_PIECE):
        try:
            records = _records(data, first, key, decoder)
        except (ValueError, KeyError, RecursionError):
            records = None
        # An object that is alone in its file is a JSON document, which loses its white space.
        yield None if first == 1 and len(records or ()) < 2 else records
        first += data.count(b"\n")


def _records(data: bytes, first: int, key: str | None, decoder: Any) -> list[NewRecord] | None:
    if len(data) >= MAX_PIECE or (b"\r" in data and data.count(b"\r") != data.count(b"\r\n")):
        return None
    stripped = list(map(str.strip, data.decode().removeprefix("\ufeff").split("\n")))
    lines, numbers = list(filter(None, stripped)), compress(count(first), stripped)
    # scan_once() is raw_decode() without its Python wrapper. It ends the list early if a value is missing.
    parsed = list(map(decoder.scan_once, lines, repeat(0)))
    if list(map(itemgetter(1), parsed)) != list(map(len, lines)) or set(map(itemgetter(0), lines)) - {"{"}:
        return None
    none = repeat(None)
    if key is not None and any(type(value) is not dict for value, _ in parsed):  # a name is repeated
        return None
    keys = none if key is None else [to_bytes(value[key]) for value, _ in parsed]
    return list(map(new_record, zip(map(str.encode, lines), keys, none, none, none, numbers, strict=False)))
