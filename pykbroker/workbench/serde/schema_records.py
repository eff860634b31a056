"""Turns the rows of a file into records that are encoded with schemas, for all front ends.

The line `null` is a tombstone. If the schema allows null, it is that value with -K, -Z or `--input lines`, and among
lines that do not start with an object or a list, but never in a .json or .jsonl file. Among objects in a pipe, it is
then an error. With -k or -K, a plain 7 is read like a CSV cell if a JSON Schema allows it as a string.

A single list is one value if the schema accepts it, and otherwise each item is. If both fit, that is an error, except
that a JSON Schema without a type splits a list of objects.
"""

import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from copy import copy
from functools import partial
from itertools import chain
from typing import Any, NamedTuple, TypeAlias

from pykbroker.text import json_text, words
from pykbroker.workbench.schemas.base import JSON, DataError, Schema
from pykbroker.workbench.schemas.columns import ABSENT, Column, plain_name
from pykbroker.workbench.serde import file_records
from pykbroker.workbench.serde.cells.column import TIMES, ColumnReader, MemberReader
from pykbroker.workbench.serde.cells.conventions import Evidence, OptionNeeded
from pykbroker.workbench.serde.cells.event_time import EventTimeReader
from pykbroker.workbench.serde.cells.table import TableReader, column_advice, listed
from pykbroker.workbench.serde.csv_layout.doubts import no_header_advice
from pykbroker.workbench.serde.csv_layout.summary import OnTable
from pykbroker.workbench.serde.data_types import DataType
from pykbroker.workbench.serde.framing import FRAME_BYTES, framed
from pykbroker.workbench.serde.json_file import Row, bytes_of, is_json, json_value, up_to_text
from pykbroker.workbench.serde.options import FrontEnd, ReadOptions
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.text import File, is_fence, text_lines
from pykbroker.workbench.serde.type_codecs import Codec

_SAMPLE_ROWS, _SAMPLE_BYTES = 1000, 1_000_000
_JSON_LITERAL = re.compile(r"true|false|null|-?(?:0|[1-9][0-9]*+)(?:\.[0-9]++)?(?:[eE][-+]?[0-9]++)?")
# Returns the bytes for a CSV row, and the converted value that they encode.
_RowEncoder: TypeAlias = Callable[[Row], tuple[bytes, Any]]


class Encoder(NamedTuple):
    """The schema with the id `id`, for keys or values. `message` selects a Protobuf message.

    With a `codec`, it writes a declared type instead, which has no id. `subject` is then the type's name.
    """

    subject: str
    id: int
    schema: Schema
    message: str | None = None
    codec: Codec | None = None
    is_default: bool = False  # the project has chosen the schema, so data that is encoded already stays as it is

    @classmethod
    def of_type(cls, declared: DataType) -> Encoder:
        """Returns the encoder of a declared type. Raises SchemaError."""
        return cls.of_codec(declared.text, declared.codec())

    @classmethod
    def of_codec(cls, name: str, codec: Codec) -> Encoder:
        return cls(name, 0, codec.schema, codec.message, codec)

    def encode(self, value: Any) -> bytes:
        """Returns the value, with the schema id as its prefix unless there is a `codec`. Raises DataError."""
        if self.codec:
            return self.codec.encode(value)
        return framed(self.id, self.schema.encode(value, message=self.message))

    def decode(self, data: bytes) -> Any:
        """Returns the JSON form of what encode() has returned."""
        if self.codec:
            return self.codec.decode(data, as_json=True, is_typed=False).value
        return self.schema.decode(data[FRAME_BYTES:], as_json=True)

    def fits(self, value: Any) -> bool:
        try:
            self.encode(value)
        except DataError:
            return False
        return True


class ValueEncoder:
    """Encodes the keys or the values of one file. Its methods raise ValueError, which names the place and the field."""

    def __init__(
        self, encoder: Encoder, options: ReadOptions, evidence: Evidence | None = None, name: str = ""
    ) -> None:
        """`name` is the JSON field that holds the keys."""
        self.encoder, self._options, self._field = encoder, options, name
        self.columns = encoder.schema.columns((), message=encoder.message)
        evidence = evidence or Evidence(is_point_usual=True)
        self._whole = ColumnReader("", "", self.columns.whole, options, evidence)
        self._members = MemberReader(name, "", self.columns.whole, options, evidence, self.columns)
        self._renamed = {} if name else options.columns
        self._unseen = set(self._renamed)
        # A JSON Schema has no times that are numbers.
        self._reads_members = options.has_cell_options or encoder.schema.TYPE != JSON

    @property
    def takes_rows(self) -> bool:
        """Returns whether the value can be an object, as a row of a CSV file is."""
        return not self.columns.whole.types or self.columns.whole.has("object")

    def of_text(self, data: bytes, place: str, *, is_value_line: bool = False) -> bytes:
        """Encodes a line or an option, which is JSON as `consume --decode` prints it, or else a cell.

        Except in a value line, a plain 7 is a cell if a JSON Schema allows it as a string. Many keys are digits.
        """
        try:
            text = data.decode()
            has_json = text.lstrip().startswith(("{", "[", '"')) or (
                self._is_json_literal(text) and (is_value_line or not self._may_be_json_string(text))
            )
            value = json_text.loads(data) if has_json else None
        except (ValueError, RecursionError) as error:
            problem = "it is nested too deeply" if isinstance(error, RecursionError) else error
            raise ValueError(f"{place}: the value is not JSON: {problem}") from None
        if has_json:
            return self.of_json(value, place)
        try:
            return self.encoder.encode(_cell_value(self._whole, text))
        except DataError as error:
            raise self._misfit(place, error) from None

    def of_json(self, value: Any, place: str) -> bytes:
        return self.read_json(value, place)[0]

    def read_json(self, value: Any, place: str) -> tuple[bytes, Any]:
        """Returns the bytes, and the converted value that they encode."""
        try:
            value = self._converted(value)
        except DataError as error:
            raise self._misfit(place, error) from None
        try:
            return self.encoder.encode(value), value
        except DataError as error:
            raise self._misfit(place, self._with_option(value) or error) from None

    def _with_option(self, value: Any) -> DataError | None:
        """Returns the error that a rejected value gets as cells, if that names an option which helps."""
        options, evidence = copy(self._options), Evidence(is_point_usual=True)
        if options.has_cell_options or not options.front_end.has_options:
            return None
        options.has_cell_options = True
        try:
            MemberReader(self._field, "", self.columns.whole, options, evidence, self.columns).read(value)
        except (DataError, RecursionError) as error:
            if isinstance(error, DataError) and isinstance(error.__cause__, OptionNeeded):
                return error
        return None

    def check_renamed(self) -> None:
        """Raises ValueError if the option `columns` has a name that none of the JSON values had."""
        if self._unseen:
            problem = f"{self._options.name('columns')} names the column {min(self._unseen)!r}"
            raise ValueError(f"{problem}, but no row has it")

    def for_rows(self, sample: list[Row], evidence: Evidence) -> tuple[_RowEncoder, list[ColumnReader]]:
        """Returns the encoder of the CSV rows that start with `sample`, and the readers of their columns."""
        header = list(sample[0].value)
        if not self.takes_rows:
            kept = [name for name in header if self._options.columns.get(name) != ""]
            if len(kept) != 1:
                advice = f"leave out the others, as in {self._options.setting('columns', f'{header[0]}=')}"
                raise ValueError(f"{self._name} has no fields, so it takes one column, not {listed(kept)}: {advice}")
            return self.for_column(kept[0], evidence, "")
        names = [self._options.columns.get(name, name) for name in header]
        try:
            columns = self.encoder.schema.columns(names, message=self.encoder.message)
            table = TableReader(columns, sample[0], self._options, evidence)
        except ValueError as error:
            raise ValueError(f"the header does not fit {self._name}: {error}") from None
        return self._row_encoder(table.read, ""), table.readers

    def for_column(self, name: str, evidence: Evidence, part: str) -> tuple[_RowEncoder, list[ColumnReader]]:
        """Works like for_rows() for the column `name` alone. If the schema is a record, the cell is one field."""
        whole = ColumnReader(name, name, self.columns.whole, self._options, evidence)
        field = self.field_for(name)
        column = self.columns.fields.get(field) or (self.columns.other(field) if self.takes_rows else None)
        member = ColumnReader(name, field, column, self._options, evidence) if column else None

        def value_of(row: Row) -> Any:
            cell = row.value[name]
            if member is None or not self.columns.whole.types:
                return _cell_value(whole, cell)
            with suppress(ValueError):  # the cell is not the whole key, so it is a field of the key
                return _cell_value(whole, cell)
            return {field: _cell_value(member, cell)}

        readers = [whole] if member is None else [whole, member]
        return self._row_encoder(value_of, part), readers

    def _row_encoder(self, read: Callable[[Row], Any], part: str) -> _RowEncoder:
        def encode(row: Row) -> tuple[bytes, Any]:
            try:
                value = read(row)
                return self.encoder.encode(value), value
            except DataError as error:
                raise self._misfit(part + row.place, error) from None

        return encode

    def of_json_field(self, row: Row, name: str) -> bytes | None:
        """Encodes a field of a JSON row as a key. If the schema is a record, the field is its only member."""
        value, place = row.value[name], f"the key of {row.place}"
        if value is None:
            return None
        try:
            return self.of_json(value, place)
        except ValueError:
            with suppress(ValueError):  # if this second attempt fails too, the first error is raised
                return self.of_json({self.field_for(name): value}, place)
            raise

    @property
    def _name(self) -> str:
        return words.name(self.encoder.subject)

    def field_for(self, name: str) -> str:
        """Returns the only field whose name differs from `name` in case or punctuation at most, or else `name`."""
        similar = [field for field in self.columns.fields if plain_name(field) == plain_name(name)]
        return similar[0] if len(similar) == 1 else name

    def field_of(self, member: str) -> tuple[str, Column | None]:
        """Returns the field that stores a member of a JSON row, and its types if the schema declares them."""
        name, fields = self._renamed.get(member, member), self.columns.fields
        field = name if name in fields else next((each for each in fields if name in fields[each].aliases), name)
        return (field, fields.get(field) or self.columns.other(field)) if name else (member, None)

    def _is_json_literal(self, text: str) -> bool:
        whole = self.columns.whole
        if not _JSON_LITERAL.fullmatch(text):
            return False
        if not whole.types or text in ("null", "true", "false"):
            return not whole.types or whole.has("null" if text == "null" else "boolean")
        if self._options.mark_of() == "," or (
            whole.has("text") and not self.encoder.fits(json_text.loads(text.encode()))
        ):
            return False
        return whole.has("number", *TIMES) or (whole.has("integer") and text.lstrip("-").isdigit())

    def _may_be_json_string(self, text: str) -> bool:
        return self.encoder.schema.TYPE == JSON and text != "null" and self.encoder.fits(text)

    def _converted(self, value: Any) -> Any:
        if (names := self._renamed) and isinstance(value, dict):
            self._unseen.difference_update(value)
            members = [(names.get(name, name), each) for name, each in value.items() if names.get(name) != ""]
            if len(value := dict(members)) < len(members):
                raise DataError(f"{self._options.name('columns')} stores two members in one field: leave one out")
        try:
            value = self._members.read(value) if self._reads_members else value
        except RecursionError:
            raise DataError("the value is nested too deeply") from None
        return None if value is ABSENT else value

    def _misfit(self, place: str, error: DataError) -> ValueError:
        # A command may have a schema for keys too, so it names the subject.
        where = f"{place} does not fit {self._name}" if self._options.front_end.syntax == "shell" else place
        return ValueError(f"{where}: {error}")


def stored_key(declared: DataType, text: bytes, front_end: FrontEnd) -> bytes:
    """Returns the bytes of a key that a user searches for, as `produce -k` writes them. Raises ValueError."""
    options = ReadOptions(front_end=front_end.without_options)
    return ValueEncoder(Encoder.of_type(declared), options).of_text(text, "the key")


def records_of(
    file: File,
    suffix: str,
    key: str | None,
    options: ReadOptions,
    values: Encoder | None,
    keys: Encoder | None = None,
    *,
    is_pipe: bool = False,
    has_tombstones: bool = False,
    on_table: OnTable | None = None,
) -> Iterator[NewRecord]:
    """Yields a record for each row, with the field `key` as its key. Raises OSError, ValueError.

    If `suffix` names no format, the input may also have a value in each line, as `consume --decode` prints them. An
    empty line is a tombstone if `has_tombstones` is true. If `is_pipe` is true, no line waits for the next.
    """
    evidence = Evidence(is_point_usual=True)
    for_values = ValueEncoder(values, options, evidence) if values else None
    for_keys = ValueEncoder(keys, options, evidence, key or "") if keys else None
    lines = text_lines(file, options)
    needs_rows = options.implies_csv or key is not None or options.timestamp_field
    if for_values and suffix not in file_records.SUFFIXES and not needs_rows:
        head = up_to_text(lines)
        first_line = "".join(head[-1:]).strip()
        if first_line.startswith("[") and not for_values.columns.whole.has("array"):
            head += up_to_text(lines)
        lines = chain(head, lines)
        if _has_value_lines(for_values, first_line, sum(not line.isspace() for line in head), options):
            _check_names(options, [*for_values.columns.fields, *options.columns])
            are_json = first_line.startswith(("{", "["))
            read = partial(_line_record, for_values, options, are_json, has_tombstones, is_pipe)
            numbered = (each for each in enumerate(file_records.without_fences(lines), 1) if each[1])
            if is_pipe:
                yield from map(read, numbered)
            else:
                yield from evidence.settled(
                    (each for each in numbered if has_tombstones or each[1].strip()), read, read
                )
            for_values.check_renamed()
            return
    fields = list(for_values.columns.fields) if for_values else []
    rows = file_records.rows_in(
        lines,
        suffix,
        key,
        options,
        is_pipe=is_pipe,
        fields=fields,
        needs_raw=not for_values,
        has_tombstones=has_tombstones,
        on_table=on_table,
    )
    if (first := next(rows, None)) is None:
        return
    if first.delimiter:
        yield from _csv_records(chain([first], rows), key, options, for_values, for_keys, is_pipe=is_pipe)
        return
    times, advice = None, ""
    if options.timestamp_field:
        member = file_records.time_field(first, options)
        field, declared = for_values.field_of(member) if for_values else (options.timestamp_field, None)
        times = EventTimeReader(member, field, declared, options, evidence)
        if for_values and for_values.columns.fields and not declared and options.columns.get(member) != "":
            advice = f". {column_advice(options, member)}"  # the schema lacks the field
    _check_names(options, [*fields, *options.columns, *filter(None, [key]), *(times.names if times else ())])

    def record(row: Row) -> NewRecord:
        key_bytes = None
        if key is not None:
            name = file_records.key_field(row, key, options)
            key_bytes = for_keys.of_json_field(row, name) if for_keys else bytes_of(row.value[name], row)
        data, value, timestamp = row.raw, row.value, None
        if for_values and data is not None:  # JSON's null is a tombstone
            try:
                data, value = for_values.read_json(value, row.place)
            except ValueError as error:
                raise ValueError(f"{error}{advice}") from None
        if times:
            name = file_records.time_field(row, options)
            stored = options.columns.get(name, name) if for_values else name
            timestamp = times.timestamp((value or {}).get(stored) if stored else row.value[name], row.place)
        return NewRecord(data, key_bytes, None, None, timestamp, row.line)

    rows = chain([first], rows)
    yield from map(record, rows) if is_pipe else evidence.settled(rows, record, record)
    if for_values:
        for_values.check_renamed()


def _csv_records(
    rows: Iterator[Row],
    key: str | None,
    options: ReadOptions,
    values: ValueEncoder | None,
    keys: ValueEncoder | None,
    *,
    is_pipe: bool,
) -> Iterator[NewRecord]:
    sample, size = [], 0
    for row in rows:
        sample.append(row)
        size += sum(map(len, row.value.values()))
        if len(sample) == _SAMPLE_ROWS or size > _SAMPLE_BYTES:
            break
    evidence = Evidence(is_point_usual=sample[0].delimiter == ",")
    try:
        encode_value, readers = values.for_rows(sample, evidence) if values else (None, [])
    except ValueError as error:
        fields = set(map(plain_name, values.columns.fields if values else ()))
        if not fields or options.has_given_names or fields.intersection(map(plain_name, sample[0].value)):
            raise
        raise ValueError(f"{error}. {no_header_advice(options)}") from None
    times, time_name, stored = None, "", None
    if options.timestamp_field:
        time_name = file_records.time_field(sample[0], options)
        stored = next((reader for reader in readers if reader.name == time_name), None)
        field, declared = (stored.field, stored.column) if stored else (options.timestamp_field, None)
        times = EventTimeReader(time_name, field, declared, options, evidence)
    has_fields = values is not None and values.takes_rows
    name = None if key is None else file_records.key_field(sample[0], key, options)
    encode_key = None
    if keys and name is not None:
        encode_key, key_readers = keys.for_column(name, evidence, "the key of ")
        readers = readers + key_readers
    names = [each for reader in readers for each in (reader.name, reader.field)]
    _check_names(options, names + (times.names if times else []))

    def scan(row: Row) -> None:
        for reader in readers:
            with suppress(ValueError):  # the error is raised when the row is read again
                reader.read(row.value[reader.name])
        if times:
            times.timestamp(stored.read(row.value[time_name]) if stored else row.value[time_name], row.place)

    def record(row: Row) -> NewRecord:
        data, value = encode_value(row) if encode_value else (row.raw, row.value)
        key_bytes = encode_key(row)[0] if encode_key else None if name is None else bytes_of(row.value[name], row)
        timestamp = None
        if times:
            time = (value.get(stored.field) if has_fields else value) if stored else row.value[time_name]
            timestamp = times.timestamp(time, row.place)
        return NewRecord(data, key_bytes, None, None, timestamp, row.line)

    evidence.collect(sample, scan)
    if is_pipe:
        yield from list(map(record, sample))  # as a list, so that a pipe is checked this far before the first record
        yield from map(record, rows)
    else:
        yield from evidence.settled(chain(sample, rows), record, scan)


def _check_names(options: ReadOptions, names: list[str]) -> None:
    options.reject_other_columns(names, f"there are only {listed(dict.fromkeys(names))}")


def _has_value_lines(values: ValueEncoder, first: str, count: int, options: ReadOptions) -> bool:
    """Returns whether each line is a value. `first` is the first of the `count` lines with text that were read."""
    if not first.startswith(("{", "[")):
        if first == "null" or not (first and values.takes_rows):
            return not is_fence(first)
        is_header = values.field_for(first.strip('"')) in values.columns.fields
        return not is_header and is_json(first) and values.encoder.fits(json_value(first, 1))
    if not is_json(first):
        return False  # a document of several lines
    if first.startswith("{") or count > 1:
        return True
    items = json_value(first, 1)
    if not values.encoder.fits(items):
        return False
    if not values.columns.whole.has("array"):
        # The schema accepts the list without asking for one. A list of objects is the usual form of a file of records.
        if items and all(isinstance(item, dict) for item in items):
            return False
    elif not (items and all(map(values.encoder.fits, items))):
        return True
    split, whole = (options.setting("input", each) for each in ("json", "jsonl"))
    raise ValueError(f"the list can be read as a record for each item with {split}, or as one record with {whole}")


def _line_record(
    values: ValueEncoder,
    options: ReadOptions,
    are_json: bool,
    has_tombstones: bool,
    is_pipe: bool,
    numbered: tuple[int, str],
) -> NewRecord:
    number, line = numbered
    text, place = line.strip(), f"line {number}"
    if not text and not has_tombstones:
        skip = options.setting("input", "jsonl" if are_json else "lines")
        advice = f"Set -Z to write a tombstone, which `consume` prints as an empty line, or {skip} to skip the line"
        raise ValueError(f"{place} is empty. {advice}")
    if not text or (text == "null" and not values.encoder.fits(None)):
        value = None
    elif text == "null" and are_json and not has_tombstones:
        if not is_pipe:
            return NewRecord(None, line=number)  # as in a .jsonl file
        tombstone, null = (options.setting("input", each) for each in ("jsonl", "lines"))
        raise ValueError(f"{place} is null, which can be a tombstone with {tombstone}, or the value null with {null}")
    elif are_json or text == "null":
        value = values.of_json(json_value(text, number), place)
    else:
        value = values.of_text(line.rstrip("\r\n").encode(), place, is_value_line=True)
    return NewRecord(value, None, None, None, None, number)


def _cell_value(reader: ColumnReader, cell: str) -> Any:
    try:
        value = reader.read(cell)
    except ValueError as error:
        raise reader.misfit(error) from None
    return cell if value is ABSENT else value
