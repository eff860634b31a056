"""Turns the rows of a JSON or CSV file into records."""

from collections.abc import Callable, Iterator
from itertools import chain
from pathlib import Path
from typing import Any

from pykbroker.serde.csv_file import csv_rows
from pykbroker.serde.csv_layout import folded
from pykbroker.serde.json_file import Row, bytes_of, json_lines, json_rows, up_to_text
from pykbroker.serde.options import ReadOptions
from pykbroker.serde.record import NewRecord
from pykbroker.serde.text import File, in_memory, is_fence, report_fence, text_lines
from pykbroker.text.json_text import RepeatedNames

_CSV_SUFFIXES = (".csv", ".tsv")
_JSON_LINES_SUFFIXES = (".jsonl", ".ndjson")
SUFFIXES = (*_CSV_SUFFIXES, ".json", *_JSON_LINES_SUFFIXES)

Encode = Callable[[Any, bool], bytes]  # Encodes the value of a row. Its arguments are Row.value and Row.is_text.


def read_table(path: Path, key: str | None, options: ReadOptions, encode: Encode | None = None) -> list[NewRecord]:
    """Returns a record for each row, with the field `key` as its key. Raises OSError, ValueError."""
    try:
        return list(records_of(in_memory(path.read_bytes()), path.suffix.lower(), key, options, encode))
    except ValueError as error:
        raise ValueError(f"{path}: {error}") from None


def records_of(
    file: File, suffix: str, key: str | None, options: ReadOptions, encode: Encode | None = None
) -> Iterator[NewRecord]:
    """Yields a record for each row. If `suffix` names no format, the first line decides. Raises OSError, ValueError."""
    for row in rows_of(file, suffix, key, options):
        key_bytes = None if key is None else bytes_of(row.value[key_field(row, key, options)], row)
        try:
            value = row.raw if encode is None or row.value is None else encode(row.value, row.is_text)
        except ValueError as error:
            raise ValueError(f"{row.place}: {error}") from None
        yield NewRecord(value, key_bytes, line=row.line)


def rows_of(file: File, suffix: str, key: str | None, options: ReadOptions, *, is_check: bool = False) -> Iterator[Row]:
    """Returns the rows from which records_of() makes its records. Raises OSError, ValueError.

    With `is_check`, the CSV rows after the first are only validated, because they all have the same fields.
    """
    lines = text_lines(file, options)
    if "json" in suffix and options.implies_csv:
        raise ValueError(f"{options.name('delimiter')} and {options.name('header_row')} are for CSV, not for JSON")
    head = up_to_text(lines)
    if head and is_fence(head[-1]):
        head += up_to_text(lines)
    lines = chain(head, lines)
    may_be_json = suffix not in _CSV_SUFFIXES and not options.implies_csv
    if "json" not in suffix and not (may_be_json and "".join(head[-1:]).lstrip().startswith(("{", "["))):
        return csv_rows(lines, suffix, key, options, is_check=is_check)
    lines = _with_blank_fences(lines, options)
    return json_lines(lines) if suffix in _JSON_LINES_SUFFIXES else json_rows(lines)


def _with_blank_fences(lines: Iterator[str], options: ReadOptions) -> Iterator[str]:
    """Replaces Markdown fences with empty lines, so that the other lines keep their numbers."""
    for number, line in enumerate(lines, 1):
        if is_fence(line):
            report_fence(number, options)
            yield "\n"
        else:
            yield line


def key_field(row: Row, key: str, options: ReadOptions) -> str:
    """Returns `key` if the row has that field, or else the only name that differs from it in case or outer spaces."""
    fields = row.value if isinstance(row.value, dict) else {}
    names = [key] if key in fields else [name for name in fields if folded(name) == folded(key)]
    if len(names) != 1:
        known = ", ".join(name or '""' for name in fields) or "no fields"
        raise ValueError(f"{row.place} has no field {key!r} for the key; it has {known}")
    if isinstance(fields, RepeatedNames) and sum(name == names[0] for name, _ in fields.pairs) > 1:
        options.warn("repeated key", f"{row.place} has the field {names[0]!r} more than once; the last is the key")
    return str(names[0])
