"""Reads a file for `pykbroker produce`, a project, the kit's fill() or the page: as lines, or as JSON or CSV rows.

The extensions .jsonl, .ndjson, .json, .csv and .tsv choose the format, and a .json file may have JSON lines. With a key
field, a timestamp field or a schema, other input is JSON or CSV, depending on its first line. Excel's Unicode Text is
a .tsv file, if an option or its header shows that it has rows. A first line that is only { or [ starts JSON.
"""

import codecs
import io
import os
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from itertools import chain, islice
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple

from pykbroker.workbench.schemas.columns import folded
from pykbroker.workbench.serde import damage, file_records, saved_topic
from pykbroker.workbench.serde.csv_layout.summary import TableSummary
from pykbroker.workbench.serde.dumps import recognition as dumps
from pykbroker.workbench.serde.framing import MAX_LIKELY_ID, part_has_schema, schema_id
from pykbroker.workbench.serde.options import ReadOptions
from pykbroker.workbench.serde.record import NewRecord, new_record
from pykbroker.workbench.serde.text import (
    MAX_PIECE,
    PEEK_BYTES,
    File,
    LineRun,
    binary_problem,
    in_memory,
    line_runs,
    text_lines,
)

if TYPE_CHECKING:
    from pykbroker.workbench.serde.schema_records import Encoder, ValueEncoder

FORMATS: Final = ("lines", "jsonl", "json", "csv", "tsv", "binary")
_BINARY_SUFFIXES = (".bin", ".pb")
# The classes include the bytes of a byte order mark, and the zero bytes of UTF-16.
_JSON_DOCUMENT = re.compile(rb"[\xef\xbb\xbf\xfe\xff\0\s]*+(?:(?:\{\}|\[\])\s++)*+[\[{][\0 \t]*+[\r\n]")
_KEY_ROWS = 1000  # a JSON row may lack a field that others have
_HEADER_ROWS = 100


class InputFormat(NamedTuple):
    path: str  # - for standard input
    input: str | None = None  # one of FORMATS; by default the path's suffix decides
    key_field: str | None = None
    separator: bytes | None = None  # splits a line into key and value
    has_tombstones: bool = False
    is_pipe: bool = False  # no line may wait for the next
    default: Literal["lines", "rows"] = "lines"  # how text without a known suffix is read, if no option decides
    doubtful_key: str | None = None  # a key for all records, which may be meant as the name of a field

    @property
    def suffix(self) -> str:
        return f".{self.input}" if self.input else os.path.splitext(self.path)[1].lower()


def separator_of(text: str) -> bytes:
    return os.fsencode(text.replace(r"\t", "\t"))


class InputReader:
    """`values` and `keys` have the schemas, if any. The constructor and all methods raise ValueError.

    `table` is set when a CSV file has been read to its end."""

    def __init__(
        self, form: InputFormat, options: ReadOptions, values: Encoder | None = None, keys: Encoder | None = None
    ) -> None:
        self._form, self._options = form, options
        self._values, self._keys = _value_encoder(values, options), _value_encoder(keys, options)
        if form.input not in (None, *FORMATS):
            raise ValueError(f"{options.name('input')} must be one of {', '.join(FORMATS)}, not {form.input!r:.40}")
        if form.input == "lines" and (form.key_field or options.implies_csv):
            lines = options.setting("input", "lines")
            raise ValueError(f"{lines} excludes {options.name('key')} and the options for CSV")
        if form.input == "binary":
            self._check_binary_options()
        if options.timestamp_field and (form.input == "lines" or form.separator):
            raise ValueError(f"{options.name('timestamp_field')} needs JSON or CSV rows: plain lines have no fields")
        self._names_field = bool(form.key_field or options.timestamp_field)
        self._is_examined = False
        self.has_schemas = bool(values or keys)
        self.table: TableSummary | None = None

    def _check_binary_options(self) -> None:
        form, options, values = self._form, self._options, self._values and self._values.encoder
        has_schema = values and not (values.is_default or values.codec)
        has_fields = form.key_field or form.separator or options.timestamp_field or options.implies_csv
        if has_schema or has_fields or form.has_tombstones or options.encoding:
            raise ValueError(
                f"{options.setting('input', 'binary')} writes the file as it is, so it excludes "
                f"{options.name('schema')} and the options for lines, fields and text"
            )

    def encode_key(self, key: bytes) -> bytes:
        """Encodes the key that the user has given for all records."""
        return self._keys.of_text(key, f"the key of {self._options.name('fixed_key')}") if self._keys else key

    def has_plain_lines(self, file: File) -> bool:
        """Returns whether each line is a value as it is, so that line_runs() can replace records()."""
        form = self._form
        has_options = form.separator or form.has_tombstones or self._values
        return not (has_options or self._is_binary or self._has_rows(file.peek(1)))

    @property
    def _is_binary(self) -> bool:
        form = self._form
        is_text = form.separator or self._names_field or self._options.implies_csv
        return form.input == "binary" or (form.suffix in _BINARY_SUFFIXES and not is_text)

    def records(self, file: File) -> Iterator[NewRecord]:
        """Yields the values, keys and timestamps of the file."""
        if self._is_binary:
            yield from [self._whole(file)] if self._form.input else self._encoded_lines(file)
        else:
            yield from self._rows(file) if self._has_rows(file.peek(1)) else self._lines(file)

    def _whole(self, file: File) -> NewRecord:
        if len(data := file.read(MAX_PIECE + 1)) > MAX_PIECE:
            raise ValueError("it is too large: a record may have 100 MB at most")
        if self._values and self._values.encoder.is_default and not part_has_schema(data, ()):
            problem = f"it has no schema id, so a deserializer for {self._values.encoder.subject} cannot read it"
            raise ValueError(f"{problem}; {self._raw_advice()} to write it anyway")
        return NewRecord(data)

    def _encoded_lines(self, file: File) -> Iterator[NewRecord]:
        """Reads a binary file as lines only if each has a schema id. Otherwise a byte 0x0A is probably data."""
        options, values = self._options, self._values and self._values.encoder
        for number, line in enumerate(iter(lambda: file.readline(MAX_PIECE), b""), 1):
            if len(line) == MAX_PIECE:
                raise ValueError(f"line {number} is too long: a line may have 100 MB at most")
            if not (line := line.removesuffix(b"\n")) and self._form.has_tombstones:
                yield NewRecord(None, line=number)
                continue
            if not 0 < (schema_id(line) or 0) < MAX_LIKELY_ID or (values and not values.is_default):
                raise ValueError(
                    f"it may be binary data, which a byte 0x0A would cut. Set {options.setting('input', 'binary')} to "
                    f"write the file as one record, or {options.setting('input', 'lines')} for a record for each line"
                )
            yield NewRecord(line, line=number)

    def line_runs(self, file: File) -> Iterator[LineRun]:
        self._examine(file)
        is_literal = self._form.input == "lines"
        for run in line_runs(file, self._options, is_literal=is_literal, keeps_empty=self._form.has_tombstones):
            if not is_literal:
                self._reject_conflict(*run)
            yield run

    def _reject_conflict(self, first: int, lines: list[bytes]) -> None:
        marker = damage.CONFLICT_MARKER.encode()
        if marker in b"".join(lines):
            for number, line in enumerate(lines, first):
                if line.startswith(marker):
                    raise ValueError(f"{damage.merge_conflict(number)}. {self._literal_advice()}")

    def _literal_advice(self) -> str:
        return f"To write its lines as they are, set {self._options.setting('input', 'lines')}"

    def _suffix(self, head: bytes) -> str:
        form = self._form
        is_open = not (form.input or form.suffix in file_records.SUFFIXES or self._options.delimiter)
        return ".tsv" if is_open and _is_unicode_text(head) else form.suffix

    def _has_rows(self, head: bytes) -> bool:
        form = self._form
        if form.separator or form.input == "lines":
            return False
        if self._names_field or self._options.implies_csv or self._suffix(head) in file_records.SUFFIXES:
            return True
        if head[:1] == b"\0" and part_has_schema(head, ()) and (not self._values or self._values.encoder.is_default):
            return False
        return form.default == "rows" or self._values is not None or self._starts_json(head)

    def _starts_json(self, head: bytes) -> bool:
        return self._form.suffix not in file_records.SUFFIXES and _JSON_DOCUMENT.match(head) is not None

    def _rows(self, file: File) -> Iterator[NewRecord]:
        form, options, head = self._form, self._options, file.peek(1)
        suffix, field, is_pipe, record = self._suffix(head), form.key_field, form.is_pipe and not form.input, None
        self._examine(file)
        read = file_records.records_of
        if self.has_schemas:
            from pykbroker.workbench.serde import schema_records

            values, keys = (each.encoder if each else None for each in (self._values, self._keys))
            read = partial(schema_records.records_of, values=values, keys=keys)
        on_table = partial(setattr, self, "table")
        records = read(
            file, suffix, field, options, is_pipe=is_pipe, has_tombstones=form.has_tombstones, on_table=on_table
        )
        try:
            for record in records:
                yield record
        except ValueError as error:
            if self._starts_json(head) and not self._names_field:
                raise ValueError(f"{error}. {self._literal_advice()}") from None
            raise
        if record is None and suffix not in file_records.SUFFIXES and head.strip():
            if field:
                has_fixed_key = options.front_end.has_line_options
                other = f"; use {options.name('fixed_key')} for a fixed key" if has_fixed_key else ""
                raise ValueError(
                    f"{options.name('key')} takes a JSON field or CSV column, but the input has no JSON or CSV rows"
                    + other
                )
            if options.timestamp_field:
                raise ValueError(f"{options.name('timestamp_field')} needs JSON or CSV rows, but the input has none")
            if self._values:
                encoder = self._values.encoder
                raise ValueError(
                    f"the {'type' if encoder.codec else 'schema'} {encoder.subject} needs JSON or CSV rows, but the "
                    f"input has none; {self._plain_advice(self._values)}"
                )

    def _plain_advice(self, values: ValueEncoder) -> str:
        options, types = self._options, values.columns.whole.types
        if not types or any(each.kind not in ("object", "null") for each in types):
            return f"use {options.setting('input', 'lines')} for plain values"
        lines = f" and set {options.setting('input', 'lines')}" if self._form.default == "rows" else ""
        if values.encoder.is_default or values.encoder.codec:
            return f"{self._raw_advice()}{lines} to write plain text"
        return f"leave out {options.name('schema')}{lines} to write plain text"

    def _raw_advice(self) -> str:
        front_end = self._options.front_end
        if front_end.has_line_options:
            return f"use {front_end.setting('value_type', 'none')}"
        raw = front_end.option("raw")  # the page's form has no field of that name
        return f"choose No schema ({raw})" if front_end.syntax == "form" else f"use {raw}"

    def _lines(self, file: File) -> Iterator[NewRecord]:
        def encoded(encoder: ValueEncoder | None, data: bytes, place: str, number: int) -> bytes | None:
            if encoder is None or (encoder.encoder.is_default and part_has_schema(data, ())):
                return data
            return encoder.of_text(data, f"{place} {number}")

        separator, values = self._form.separator, self._values
        for first, lines in self.line_runs(file):
            for number, line in enumerate(lines, first):
                if not line:
                    yield NewRecord(None, line=number)
                elif separator:
                    key, has_separator, value = line.partition(separator)
                    if not has_separator:
                        raise ValueError(f"line {number} has no {os.fsdecode(separator)!r} between key and value")
                    data = None if self._form.has_tombstones and not value else encoded(values, value, "line", number)
                    data_key = encoded(self._keys, key, "the key of line", number)
                    yield new_record((data, data_key, None, None, None, number))
                else:
                    data = encoded(values, line, "line", number) if values else line
                    yield new_record((data, None, None, None, None, number))

    def _examine(self, file: File) -> None:
        """Raises ValueError if the start of the file shows that it may not have the records that the user expects."""
        if self._is_examined:
            return
        self._is_examined, form = True, self._form
        if not form.input:
            self._reject_whole_records(file)
        head = file.peek(1)
        self._check_unicode_text(head)
        if form.input == "lines" or binary_problem(head):  # the reader rejects binary data
            return
        if (cause := damage.substitute(head)) and form.suffix not in (".html", ".htm"):
            raise ValueError(f"{cause}. {self._literal_advice()}")
        if form.suffix == ".kafka":
            problem = "it does not start like a saved topic. If it was edited or reformatted, save the topic again"
            raise ValueError(f"{_damage_in(file, saved_topic.check_syntax) or problem}. {self._literal_advice()}")
        if form.doubtful_key or form.default == "rows":
            self._check_first_row(file)

    def _check_unicode_text(self, head: bytes) -> None:
        """Raises ValueError if Unicode Text may be plain lines, which PowerShell's > writes in the same way."""
        form, options = self._form, self._options
        is_decided = self._names_field or form.separator or self._values or options.implies_csv
        if is_decided or self._suffix(head) == form.suffix:
            return
        from pykbroker.workbench.serde.csv_cells import split_rows
        from pykbroker.workbench.serde.csv_layout.shape import has_names

        lines = io.StringIO(head.decode("utf-16", "replace"), newline="")
        if form.suffix != ".txt" or not has_names(list(islice(split_rows(lines, "\t"), _HEADER_ROWS))):
            choices = " or ".join(options.setting("input", name) for name in ("tsv", "lines"))
            raise ValueError(f"line 1 may be the header of a table with tabs, or a value: set {choices}")

    def _reject_whole_records(self, file: File) -> None:
        """Rejects a saved topic or a dump, and names its damage as `load` does."""
        head, options = file.peek(1), self._options
        if saved_topic.is_start(head):
            problem: str | None = f"it is a saved topic, which you can restore with {options.front_end.loader}"
            found = _damage_in(file, saved_topic.check_syntax)
        elif problem := dumps.envelope_problem(head, options.front_end.loader):
            if not dumps.likely_tool(head):
                advice = f"set {options.setting('input', 'json')} to write each of its objects as a value"
                raise ValueError(f"{advice}, because {problem}")
            found = _damage_in(file, dumps.check_syntax)
        elif problem := dumps.csv_problem(head, options.front_end.loader):
            raise ValueError(f"{problem}. To write each of its rows as a value, set {options.setting('input', 'csv')}")
        else:
            return
        if found:
            raise ValueError(f"{problem}, but {found}")
        raise ValueError(f"{problem}. To write each of its objects as a value, set {options.setting('input', 'json')}")

    def _check_first_row(self, file: File) -> None:
        form, options, head = self._form, self._options, file.peek(1)
        suffix, is_json = self._suffix(head), head.lstrip(codecs.BOM_UTF8 + b" \t\r\n").startswith((b"{", b"["))
        if not (is_json or self._has_rows(head)):
            return
        if (names := _first_names(file, suffix, options, _KEY_ROWS if is_json and form.doubtful_key else 1)) is None:
            return
        is_table = is_json or len(names) > 1 or suffix in file_records.SUFFIXES or options.implies_csv
        if (key := form.doubtful_key) and is_table and folded(key) in map(folded, names):
            raise ValueError(
                f"{key!r} is a field of its rows, but {options.name('fixed_key')} makes that text the key of all "
                f"records. To take each key from the field, use {options.setting('key', key)} instead; "
                f"for that text, use {options.setting('fixed-key', key)}"
            )
        if form.default == "rows" and not (is_table or self._names_field or self._values) and head.strip():
            choices = " or ".join(options.setting("input", name) for name in ("csv", "lines"))
            raise ValueError(f"line 1 may be the header of a single column, or a value: set {choices}")


def _is_unicode_text(head: bytes) -> bool:
    """Returns whether the file is Excel's Unicode Text: UTF-16 with a byte order mark, and cells between tabs."""
    if not head.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return False
    lines = [line for line in head.decode("utf-16", "replace").split("\r\n") if line][:2]
    return bool(lines) and all("\t" in line for line in lines) and not lines[0].lstrip().startswith("{")


def _first_names(file: File, suffix: str, options: ReadOptions, count: int) -> list[str] | None:
    """Returns the fields of the first `count` rows, or None if the first cannot be read.

    It leaves the file's position. Of a pipe, it sees only what has arrived.
    """
    start = file.tell() if file.seekable() else None
    copy = in_memory(file.peek(1)) if start is None else io.BufferedReader(_Borrowed(file), PEEK_BYTES)
    found: list[dict[str, Any]] = []
    with suppress(ValueError):  # the reader of the records reports it, unless the input is plain lines
        rows = islice(file_records.rows_in(text_lines(copy, options), suffix, None, options), count)
        for row in rows:
            found.append(row.value if isinstance(row.value, dict) else {})
        found.append({})
    if start is not None:
        file.seek(start)
    return list(dict.fromkeys(chain.from_iterable(found))) if found else None


def _damage_in(file: File, check_syntax: Callable[[File], None]) -> str:
    """Reads a rejected file to its end, unless it is a pipe. Returns its damage, if any."""
    try:
        if file.seekable():
            check_syntax(io.BufferedReader(_Borrowed(file), PEEK_BYTES))
    except ValueError as error:  # any other problem concerns only a load
        return str(error) if isinstance(error, damage.Damaged) else ""
    return ""


class _Borrowed(io.RawIOBase):
    """Reads a file, and leaves it open."""

    def __init__(self, file: File) -> None:
        self._file = file

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        return self._file.readinto(buffer)


def with_common_fields(
    records: Iterable[NewRecord], key: bytes | None, headers: Sequence[tuple[str, bytes]] | None, partition: int | None
) -> Iterator[NewRecord]:
    """Gives all records the headers and the partition, and gives `key` to those that have none."""
    for value, own_key, _, _, timestamp, line in records:
        yield new_record((value, key if own_key is None else own_key, headers, partition, timestamp, line))


def _value_encoder(encoder: Encoder | None, options: ReadOptions) -> ValueEncoder | None:
    if encoder is None:
        return None
    from pykbroker.workbench.serde.schema_records import ValueEncoder

    return ValueEncoder(encoder, options)
