"""Keeps a topic's records, and then writes the temporary file that DuckDB reads.

It takes two passes, because the last record may bring a new schema, or replace the first one in `latest`.
The file has a line for each record that is no tombstone. A cell is a number or JSON, so it has no control character.
"""

import re
from _json import make_encoder
from collections.abc import Callable, Hashable, Iterable, Iterator
from itertools import repeat
from json.encoder import encode_basestring
from pathlib import Path
from typing import Any, Final, NamedTuple

from pykbroker.text import words
from pykbroker.workbench.schemas.base import DataError
from pykbroker.workbench.serde.framing import KEY_HEADER, VALUE_HEADER, Headers
from pykbroker.workbench.serde.record import Record
from pykbroker.workbench.serde.shown import header_value
from pykbroker.workbench.serde.temporary.spool import Spool
from pykbroker.workbench.sql.model import QueryError, Source
from pykbroker.workbench.sql.parts import Part
from pykbroker.workbench.sql.types import Struct
from pykbroker.workbench.sql.values import json_value, text_of

_VALUE: Final = Record._fields.index("value")
SEPARATOR: Final = b"\x01"
NOT_AN_OBJECT: Final = "It is not a JSON object."
# `fields` is the JSON that the columns are made of, and `text` is `_value` if it differs from that.
_VALUE_CELLS: Final = {"fields": "VARCHAR", "text": "JSON", "value_problem": "JSON"}
# DuckDB accepts a comma before a closing bracket, but a stock consumer does not.
_LAST_COMMA: Final = re.compile(rb",[ \t]*+[\]}]")


class _Block(NamedTuple):
    """Records without tombstones. A list that no column needs is empty."""

    partitions: list[int]
    offsets: list[int]
    timestamps: list[int]
    keys: list[bytes | None]
    values: list[bytes]
    headers: list[Headers]


class Needs(NamedTuple):
    """The parts of a topic that a query uses. `column` returns whether it uses a column such as `_key`."""

    column: Callable[[str], bool]
    values: bool
    latest: bool


class Lines:
    """Call add() for all records, combine the types of `key` and `value`, and then call write()."""

    def __init__(self, source: Source, topic: str, needs: Needs) -> None:
        self.key, self.value = Part(source, topic, is_key=True), Part(source, topic, is_key=False)
        self.records = self.tombstones = 0
        self.max_line_bytes = 0
        self.has_problems = self.has_binary_keys = False
        self._topic, self._needs = topic, needs
        self._needs_text = needs.column("_value")
        self._spool = Spool()
        self._last: dict[Hashable, tuple[int, int]] = {}  # the partition and the offset of each key's last record

    def close(self) -> None:
        self._spool.close()

    def add(self, records: list[Record]) -> None:
        if self._needs.latest:
            self._note_keys(records)
        columns: list[Any] = list(zip(*records, strict=True))
        if tombstones := columns[_VALUE].count(None):
            columns = list(zip(*(record for record in records if record.value is not None), strict=True))
        self.records += len(records) - tombstones
        self.tombstones += tombstones
        if columns:
            self._keep(*columns[1:])

    def _keep(self, partitions: Any, offsets: Any, keys: Any, values: Any, headers: Any, timestamps: Any) -> None:
        needs = self._needs
        names = {name for own in headers for name, _ in own} if any(headers) else set()
        has_schemas = KEY_HEADER in names or VALUE_HEADER in names
        if needs.values and (has_schemas or self.value.may_have_new_schema(values)):
            values = list(map(self.value.noted, values, headers))
        block = _Block(
            partitions,
            offsets,
            timestamps if needs.column("_timestamp") else [],
            list(map(self.key.noted, keys, headers)) if needs.column("_key") else [],
            values if needs.values else [],
            [[(str(name), data) for name, data in own] for own in headers]
            if has_schemas or (names and needs.column("_headers"))
            else [],
        )
        self._spool.add(tuple(block))

    def _note_keys(self, records: list[Record]) -> None:
        last, identity_of = self._last, self.key.identity
        for _, partition, offset, key, _, headers, _ in records:
            if key is not None:
                if (earlier := last.get(identity := identity_of(key, headers))) and earlier[0] != partition:
                    raise QueryError(
                        f"the key {words.key(key)} is in the partitions {min(earlier[0], partition)} and "
                        f"{max(earlier[0], partition)} of {words.name(self._topic)}, so it has no last record"
                    )
                last[identity] = partition, offset

    @property
    def cells(self) -> dict[str, str]:
        """Returns the name and DuckDB's type of each cell in a line."""
        needs = self._needs
        cells = {"partition": "INTEGER", "offset": "BIGINT"}
        cells |= {"timestamp": "BIGINT"} if needs.column("_timestamp") else {}
        cells |= {"is_latest": "BOOLEAN"} if needs.latest else {}
        cells |= {"headers": "JSON"} if needs.column("_headers") else {}
        cells |= {"key": "JSON", "key_problem": "JSON"} if needs.column("_key") else {}
        return cells | (_VALUE_CELLS if needs.values else {})

    def write(self, path: Path, *, checks_json: bool = False) -> None:
        """Writes the file. Values that look like JSON objects are not parsed, unless `checks_json`."""
        with path.open("wb") as file:
            latest = set(self._last.values())
            for parts in self._spool.blocks():
                cells = self._cells(_Block(*parts), latest, checks_json)
                lines = list(map(SEPARATOR.join, zip(*cells, strict=False)))
                self.max_line_bytes = max(self.max_line_bytes, *map(len, lines))
                file.write(b"\n".join(lines))
                file.write(b"\n")

    def _cells(self, block: _Block, latest: set[tuple[int, int]], checks_json: bool) -> Iterator[Iterable[bytes]]:
        needs, number = self._needs, b"%d".__mod__
        headers = block.headers or [()] * len(block.offsets)
        is_unparsed = needs.values and self.value.type is None and not checks_json and _are_plain_objects(block.values)
        if is_unparsed and not any(map(needs.column, ("_partition", "_offset", "_key"))):  # no problem needs its place
            yield repeat(SEPARATOR)
        else:
            yield map(b"%d\x01%d".__mod__, zip(block.partitions, block.offsets, strict=True))
        if needs.column("_timestamp"):
            yield map(number, block.timestamps)
        if needs.latest:
            yield (b"1" if place in latest else b"0" for place in zip(block.partitions, block.offsets, strict=True))
        if needs.column("_headers"):
            yield map(_headers, headers)
        if needs.column("_key"):
            yield map(self._key, block.keys, headers)
        if needs.values and self.value.type is not None:
            yield map(self._typed_value, block.values, headers)
        elif is_unparsed:
            yield block.values
            yield repeat(SEPARATOR)
        elif needs.values:
            yield map(self._plain_value, block.values, headers)

    def _key(self, data: bytes | None, headers: Headers) -> bytes:
        """Returns the key in a list, because DuckDB would keep the quotes in the cast of a bare string."""
        if data is None:
            return SEPARATOR
        if self.key.type is None:
            self.has_binary_keys |= data < b"\2" and bool(data)
            return _cell([data]) + SEPARATOR
        try:
            return _cell([self.key.typed(data, headers)]) + SEPARATOR
        except DataError as error:
            return SEPARATOR + self._problem(error)

    def _typed_value(self, data: bytes, headers: Headers) -> bytes:
        part, text = self.value, b""
        try:
            fields = _cell([part.typed(data, headers)])
            if self._needs_text and isinstance(part.type, Struct):
                text = _cell(part.decoded(data, headers, as_json=True).as_text())
        except ValueError as error:
            return SEPARATOR.join((b"", _cell(data), self._problem(error)))
        return SEPARATOR.join((fields, text, b""))

    def _plain_value(self, data: bytes, headers: Headers) -> bytes:
        fields, text, problem = b"", _cell(data) if self._needs_text else b"", b""
        try:
            decoded = self.value.decoded(data, headers)
            if decoded.has_schema:  # it is an Avro container file, which brings its own schema
                decoded, text = decoded._replace(value=json_value(decoded.value)), _cell(text_of(decoded.value))
            if not isinstance(decoded.value, dict):
                raise DataError(NOT_AN_OBJECT)
            fields = _cell(decoded.value)
        except DataError as error:
            problem = self._problem(error)
        return SEPARATOR.join((fields, text, problem))

    def _problem(self, error: ValueError) -> bytes:
        self.has_problems = True
        return _cell(str(error))


def _text(data: object) -> str:
    """Returns bytes as UTF-8, with an escape for each invalid byte. A UUID becomes its text."""
    return data.decode(errors="backslashreplace") if isinstance(data, bytes) else str(data)


# JSONEncoder would create this for each value, which takes longer than a small value does.
_to_json: Final = make_encoder(None, _text, encode_basestring, None, ":", ",", False, False, True)


def _cell(value: Any) -> bytes:
    return "".join(_to_json(value, 0)).encode(errors="replace")  # DuckDB rejects half of a surrogate pair


def _headers(headers: Headers) -> bytes:
    if not headers:
        return b"{}"
    return _cell({name: None if data is None else header_value(name, data) for name, data in headers})


def _are_plain_objects(values: list[bytes]) -> bool:
    """Returns whether the values can be written as they are. DuckDB then finds out whether they are valid."""
    joined = b" ".join(values)
    if not min(values)[:1] == max(values)[:1] == b"{" or any(map(joined.__contains__, (b"\n", b"\r", SEPARATOR))):
        return False
    try:
        joined.isascii() or joined.decode()
    except UnicodeDecodeError:
        return False
    return not _LAST_COMMA.search(joined)
