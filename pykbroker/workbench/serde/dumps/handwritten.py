"""Reads records that are written by hand: JSON objects with a value, and any of a key, headers, a time and a partition.

A string is text, {"base64": ...} is bytes, and null is null. Anything else is JSON. If the topic declares a schema or
a type, that encodes all but bytes and null.
"""

from collections.abc import Callable, Iterator
from functools import cached_property
from typing import TYPE_CHECKING, Any

from pykbroker.text import json_text
from pykbroker.workbench.serde.cells.conventions import Evidence
from pykbroker.workbench.serde.cells.event_time import EventTimeReader
from pykbroker.workbench.serde.damage import Damaged
from pykbroker.workbench.serde.dumps.formats import Fields, handwritten_problem
from pykbroker.workbench.serde.dumps.objects import Truncated, objects_in
from pykbroker.workbench.serde.framing import Headers, part_has_schema
from pykbroker.workbench.serde.json_bytes import bytes_from_json, bytes_to_json
from pykbroker.workbench.serde.options import KIT, ReadOptions
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.temporary.spool import RecordSpool

if TYPE_CHECKING:
    from pykbroker.workbench.serde.schema_records import Encoder, ValueEncoder

    _LookUp = Callable[[], tuple[Encoder | None, Encoder | None]]


def read(lines: Iterator[str], look_up: _LookUp) -> tuple[RecordSpool, int]:
    """Returns the records in the order of the file, and how many partitions they need. Raises ValueError.

    `look_up` returns the encoders for values and keys. It is called only if a record needs them."""
    spool, partitions = RecordSpool(), 1
    try:
        for record in spool.passing(map(_Reader(look_up).record, objects_in(lines))):
            partitions = max(partitions, (record.partition or 0) + 1)
    except Truncated as error:
        raise Damaged(f"line {error.line} is not valid JSON: an object or a list does not end") from None
    return spool, partitions


class _Reader:
    def __init__(self, look_up: _LookUp) -> None:
        self._look_up, self._options = look_up, ReadOptions(front_end=KIT.without_options)
        self._times = EventTimeReader("timestamp", "timestamp", None, self._options, Evidence(is_point_usual=True))

    @cached_property
    def _encoders(self) -> list[ValueEncoder | None]:
        from pykbroker.workbench.serde.schema_records import ValueEncoder

        return [ValueEncoder(encoder, self._options) if encoder else None for encoder in self._look_up()]

    def record(self, numbered: tuple[int, Fields]) -> NewRecord:
        line, fields = numbered
        if problem := handwritten_problem(fields):
            raise ValueError(f"line {line} {problem}")
        try:
            headers = _headers(fields.get("headers"))
            return NewRecord(
                self._data(fields["value"], headers, is_key=False),
                self._data(fields.get("key"), headers, is_key=True),
                headers,
                _partition(fields.get("partition")),
                self._timestamp(fields.get("timestamp")),
                line,
            )
        except ValueError as error:
            raise ValueError(f"line {line}: {error}") from None

    def _data(self, value: Any, headers: Headers, *, is_key: bool) -> bytes | None:
        name = "the key" if is_key else "the value"
        data = _bytes(value, name)
        # `save` writes encoded data as a string if that happens to be UTF-8.
        is_encoded = isinstance(value, str) and part_has_schema(data, headers, is_key=is_key)
        if data is None or is_encoded or _is_base64(value) or (encoder := self._encoders[is_key]) is None:
            return data
        return encoder.of_json(value, f"{name} does not fit {encoder.encoder.subject}")

    def _timestamp(self, value: Any) -> int | None:
        try:
            return None if value is None else self._times.timestamp(value, "")
        except ValueError:
            expected = "milliseconds since 1970, such as 1774965600000, or a time such as 2026-03-31T14:00:00Z"
            raise ValueError(f"the timestamp must be {expected}, not {_text(value)}") from None


def _is_base64(value: Any) -> bool:
    return isinstance(value, dict) and value.keys() == {"base64"}


def _bytes(value: Any, name: str) -> bytes | None:
    try:
        return bytes_from_json(value) if _is_base64(value) else json_text.to_bytes(value)
    except UnicodeEncodeError:
        raise ValueError(f"{name} has half a surrogate pair, which UTF-8 cannot encode") from None
    except ValueError:
        raise ValueError(f"{name} is not valid base64: {_text(value)}") from None


def _headers(headers: Any) -> list[tuple[str | bytes, bytes | None]]:
    if isinstance(headers, dict | None):
        return [_header(list(pair)) for pair in json_text.pairs_of(headers or {})]
    return list(map(_header, headers if isinstance(headers, list) else [headers]))


def _header(pair: Any) -> tuple[str | bytes, bytes | None]:
    if isinstance(pair, dict) and pair.keys() == {"key", "value"}:
        pair = [pair["key"], pair["value"]]
    if not (isinstance(pair, list) and len(pair) == 2 and (isinstance(pair[0], str) or _is_base64(pair[0]))):
        raise ValueError('the headers must be like {"name": "value"} or [["name", "value"]]')
    name = _bytes(pair[0], "a header's name") or b""
    text = bytes_to_json(name)
    return text if isinstance(text, str) else name, _bytes(pair[1], "a header")


def _partition(value: Any) -> int | None:
    if value is None or (type(value) is int and 0 <= value < 2**31 - 1):
        return value
    raise ValueError(f"the partition must be a number, 0 or more, not {_text(value)}")


def _text(value: Any) -> str:
    return json_text.dumps(value).decode()[:60]
