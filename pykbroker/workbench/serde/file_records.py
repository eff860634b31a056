"""Turns the rows of a JSON or CSV file into records."""

import re
from collections.abc import Collection, Iterator
from itertools import chain, islice
from json import JSONDecoder

from pykbroker.text.json_text import RepeatedNames, checking_decoder, verbatim_decoder
from pykbroker.workbench.schemas.columns import folded
from pykbroker.workbench.serde import damage
from pykbroker.workbench.serde.csv_layout.summary import OnTable
from pykbroker.workbench.serde.json_blocks import record_blocks
from pykbroker.workbench.serde.json_file import Row, bytes_of, is_json, json_lines, json_rows, up_to_text
from pykbroker.workbench.serde.options import ReadOptions
from pykbroker.workbench.serde.record import NewRecord, new_record
from pykbroker.workbench.serde.text import File, is_fence, text_lines

_CSV_SUFFIXES = (".csv", ".tsv")
_JSON_LINES_SUFFIXES = (".jsonl", ".ndjson")
_JSON_START = re.compile(r'\[? *\{ *"[^"]*" *:|[\[{]$')
SUFFIXES = (*_CSV_SUFFIXES, ".json", *_JSON_LINES_SUFFIXES)


def records_of(
    file: File,
    suffix: str,
    key: str | None,
    options: ReadOptions,
    *,
    is_pipe: bool = False,
    has_tombstones: bool = False,
    on_table: OnTable | None = None,
) -> Iterator[NewRecord]:
    """Yields a record for each row, with the field `key` as its key. See rows_in(). Raises OSError, ValueError."""
    decoder = None if options.timestamp_field else checking_decoder() if key is None else verbatim_decoder()
    has_options = options.implies_csv or options.encoding or has_tombstones
    done = 0  # the rows that were read in blocks
    if decoder and file.seekable() and suffix not in _CSV_SUFFIXES and not has_options:
        start = file.tell()
        for records in record_blocks(file, key, decoder):
            if records is None:
                break
            yield from records
            done += len(records)
        else:
            if done:
                file.close()
                return
        file.seek(start)
    lines = text_lines(file, options)
    rows = rows_in(
        lines, suffix, key, options, decoder=decoder, is_pipe=is_pipe, has_tombstones=has_tombstones, on_table=on_table
    )
    if options.timestamp_field:
        yield from _with_timestamps(rows, key, options, is_pipe=is_pipe)
        return
    for row in islice(rows, done, None):
        key_bytes = None if key is None else bytes_of(row.value[key_field(row, key, options)], row)
        yield new_record((row.raw, key_bytes, None, None, None, row.line))


def _with_timestamps(
    rows: Iterator[Row], key: str | None, options: ReadOptions, *, is_pipe: bool
) -> Iterator[NewRecord]:
    from pykbroker.workbench.serde.cells.conventions import Evidence
    from pykbroker.workbench.serde.cells.event_time import EventTimeReader

    if (first := next(rows, None)) is None:
        return
    evidence, name = Evidence(is_point_usual=first.delimiter in ("", ",")), time_field(first, options)
    times = EventTimeReader(name, options.timestamp_field or name, None, options, evidence)
    options.reject_other_columns(times.names, f"without {options.name('schema')} it applies only to {name!r}")

    def record(row: Row) -> NewRecord:
        timestamp = times.timestamp(row.value[time_field(row, options)], row.place)
        key_bytes = None if key is None else bytes_of(row.value[key_field(row, key, options)], row)
        return new_record((row.raw, key_bytes, None, None, timestamp, row.line))

    rows = chain([first], rows)
    yield from map(record, rows) if is_pipe else evidence.settled(rows, record, record)


def rows_in(
    lines: Iterator[str],
    suffix: str,
    key: str | None,
    options: ReadOptions,
    *,
    fields: Collection[str] = (),
    decoder: JSONDecoder | None = None,
    is_pipe: bool = False,
    needs_raw: bool = True,
    has_tombstones: bool = False,
    on_table: OnTable | None = None,
) -> Iterator[Row]:
    """Returns the rows of a file. If `suffix` names no format, the first line decides. Raises OSError, ValueError.

    The names `key` and `fields` help to find the header. If `is_pipe` is true, a first line with a JSON object does not
    wait for the second. Without `needs_raw`, CSV rows have no `raw`. With `has_tombstones`, a blank line among
    JSON lines is null. `decoder` replaces the exact one for JSON lines. `on_table` is called after the last CSV row.
    """
    if "json" in suffix and options.implies_csv:
        option = next(name for name in ("no_header", "header_row", "last_row", "delimiter") if getattr(options, name))
        raise ValueError(f"{options.name(option)} is for CSV, not for JSON")
    head = up_to_text(lines)
    if head and is_fence(head[-1]):
        head += up_to_text(lines)
    lines, first = chain(head, lines), "".join(head[-1:]).strip()
    if suffix in _CSV_SUFFIXES and not options.implies_csv and _JSON_START.match(first):
        raise ValueError(f"line {len(head)} is JSON, not CSV. Set {options.setting('input', 'json')}")
    may_be_json = suffix not in _CSV_SUFFIXES and not options.implies_csv
    if "json" not in suffix and not (may_be_json and first.startswith(("{", "["))):
        from pykbroker.workbench.serde.csv_file import csv_rows  # JSON is read sooner without it

        key = key or options.timestamp_field
        return csv_rows(lines, suffix, key, options, fields, needs_raw=needs_raw, on_table=on_table)
    if separator := _key_separator(first):
        advice = f"Set {options.setting('input', 'lines')} to write each line as a value"
        if options.front_end.has_line_options:
            advice = f"Set {options.setting('key_separator', separator)} to write each line as a key and a value"
        raise ValueError(f"line {len(head)} is not valid JSON, because it has a key before the value. {advice}")
    lines = without_fences(lines)
    if suffix in _JSON_LINES_SUFFIXES:
        return json_lines(lines, decoder, has_tombstones=has_tombstones)
    if is_pipe and first.startswith("{") and first.endswith("}"):
        return json_lines(lines, decoder, has_tombstones=has_tombstones, may_span=True)
    return json_rows(lines, decoder, has_tombstones=has_tombstones)


def _key_separator(line: str) -> str | None:
    """Returns the separator, as the user types it, of a line such as `1|{"id":1}`."""
    for separator in "|\t:;,=":
        key, _, value = line.partition(separator)
        is_key = not key.startswith(("{", "[", '"')) or (separator != "," and is_json(key))
        if is_key and value.lstrip().startswith(("{", "[")) and is_json(value):
            return separator.replace("\t", r"\t")
    return None


def without_fences(lines: Iterator[str]) -> Iterator[str]:
    """Replaces Markdown fences with "", so that the other lines keep their numbers. Raises ValueError."""
    for number, line in enumerate(lines, 1):
        if "<" in line and line.startswith(damage.CONFLICT_MARKER):  # a search for one character is much faster
            raise damage.Damaged(damage.merge_conflict(number))
        yield "" if "`" in line and is_fence(line) else line


def key_field(row: Row, key: str, options: ReadOptions) -> str:
    """Returns `key` if the row has that field, or else the only name that differs from it in case or outer spaces."""
    return key if type(row.value) is dict and key in row.value else _field(row, key, options, "key")


def time_field(row: Row, options: ReadOptions) -> str:
    """Works like key_field() for the option `timestamp_field`."""
    return _field(row, options.timestamp_field or "", options, "timestamp_field")


def _field(row: Row, wanted: str, options: ReadOptions, option: str) -> str:
    fields = row.value if isinstance(row.value, dict) else {}
    names = [wanted] if wanted in fields else [name for name in fields if folded(name) == folded(wanted)]
    if len(names) != 1:
        known = ", ".join(name or '""' for name in fields) or "no fields"
        problem = f"{row.place} has no field {wanted!r} for the {option.removesuffix('_field')}; it has {known}"
        if isinstance(fields.get(wanted.partition(".")[0]), dict):
            problem += f". {options.name(option)} takes no path, so copy the nested field to the top level first"
        raise ValueError(problem)
    pairs = fields.pairs if isinstance(fields, RepeatedNames) else ()
    if pairs and any(name == names[0] and value != fields[name] for name, value in pairs):
        problem = f"{row.place} has the field {names[0]!r} with two values"
        raise ValueError(f"{problem}, so {options.name(option)} cannot choose one. Remove the wrong one")
    return str(names[0])
