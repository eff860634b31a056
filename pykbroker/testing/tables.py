"""Values for a topic from files that people keep: JSON lines, a JSON list, CSV as spreadsheets save it."""

import csv
import io
import json
import re
from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import chain, islice
from pathlib import Path
from typing import Any, NamedTuple

from pykbroker.testing.record import NewRecord, as_bytes

SUFFIXES = (".csv", ".tsv", ".json", ".jsonl", ".ndjson")
_DELIMITERS = ",;\t|"
_SAMPLE = 100  # rows by which the delimiter and the header are found
MAX_PIECE = 100_000_000  # characters of a line or a JSON document, which are held in memory
LONG_LINE = "a line may have 100 MB at most"
_CONTROL = re.compile(r"[\x00-\x07\x0e-\x1a\x1c-\x1f]")
_NOT_UTF8 = re.compile(r"[\udc80-\udcff]")


class Row(NamedTuple):
    """`place`: where the row stands in its file, for messages."""

    place: str
    value: Any
    raw: bytes | None


def read_table(path: Path, key: str | None) -> list[NewRecord]:
    """A record for each row, whose key is the field `key`. Raises OSError, ValueError."""
    return parse_table(path.read_bytes(), str(path), key)


def parse_table(data: bytes, name: str, key: str | None) -> list[NewRecord]:
    """As read_table, for the content of the file `name`. Raises ValueError."""
    try:
        return list(records_of(lines_in(data), Path(name).suffix.lower(), key))
    except ValueError as error:
        raise ValueError(f"{name}: {error}") from None


def records_of(lines: Iterator[str], suffix: str, key: str | None) -> Iterator[NewRecord]:
    """Row by row. Where the file's suffix names no format, the first line decides. Raises ValueError."""
    head = _up_to_text(lines)
    is_json = "json" in suffix or (suffix not in (".csv", ".tsv") and "".join(head).lstrip().startswith(("{", "[")))
    lines = chain(head, lines)
    if is_json:
        rows = json_lines(lines) if suffix in (".jsonl", ".ndjson") else _json_rows(lines)
    else:
        rows = _csv_rows(lines, key)
    for row in rows:
        yield NewRecord(row.raw, None if key is None else _key(row, key))


def lines_in(data: bytes) -> Iterator[str]:
    """As text_lines, for a file in memory."""
    return text_lines(io.BufferedReader(io.BytesIO(data)))


def text_lines(file: "io.BufferedReader[Any]") -> Iterator[str]:
    """With their ends, in whatever encoding the file was saved. Closes the file. Raises OSError, ValueError."""
    encoding = json.detect_encoding(file.peek(4)[:4])
    with io.TextIOWrapper(file, encoding, "surrogateescape" if "8" in encoding else "strict") as text:
        try:
            while line := text.readline(MAX_PIECE):
                if _CONTROL.search(line):
                    raise ValueError("it is no text file")
                if len(line) == MAX_PIECE:
                    raise ValueError(LONG_LINE)
                is_western = not line.isascii() and _NOT_UTF8.search(line)
                yield line.encode(errors="surrogateescape").decode("cp1252", "replace") if is_western else line
        except UnicodeError:
            raise ValueError(f"broken {encoding[:6].upper()} text: save it again, best as UTF-8") from None


def json_lines(lines: Iterable[str]) -> Iterator[Row]:
    """Each line keeps its own spelling, so that no number loses a digit. Raises ValueError."""
    for number, line in enumerate(map(str.strip, lines), 1):
        if line:
            value = _json(line, number)
            yield Row(f"line {number}", value, None if value is None else line.encode())


def _json(text: str, first_line: int = 1) -> Any:
    try:
        return json.loads(text)
    except json.JSONDecodeError as error:
        line = first_line + error.lineno - 1
        raise ValueError(f"line {line} is no JSON: {error.msg} at column {error.colno}") from None
    except RecursionError:
        raise ValueError(f"the JSON in line {first_line} is nested too deeply") from None


def _up_to_text(lines: Iterator[str]) -> list[str]:
    """Takes lines until one is not blank."""
    taken = []
    for line in lines:
        taken.append(line)
        if line.strip():
            break
    return taken


def _json_rows(lines: Iterator[str]) -> Iterator[Row]:
    """Of JSON lines or of one document; only a document is held in memory."""
    first, second = _up_to_text(lines), _up_to_text(lines)
    lines = chain(first, second, lines)
    if not "".join(first).strip() or ("".join(second).strip() and _is_json(first[-1])):
        return json_lines(lines)
    text = io.StringIO()
    for line in lines:
        text.write(line)
        if text.tell() > MAX_PIECE:
            raise ValueError("a JSON document may have 100 MB at most: write one record a line instead")
    whole = _json(text.getvalue())
    items = whole if isinstance(whole, list) else [whole]
    return (Row(f"item {number}", item, as_bytes(item)) for number, item in enumerate(items, 1))


def _is_json(line: str) -> bool:
    try:
        _json(line)
    except ValueError:
        return False
    return True


def _csv_rows(lines: Iterator[str], key: str | None) -> Iterator[Row]:
    """Each row as an object of texts, by the names in the header."""
    head = list(islice(lines, 10 * _SAMPLE))
    if head and (said := re.fullmatch(r'"?sep=(.)"?\n', head[0])):
        delimiter, head[0] = said[1], "\n"
    else:
        delimiter = max(_DELIMITERS, key=lambda one: _fit(head, one))
    rest = _cells(chain(head, lines), delimiter, strict=True)
    rows = list(islice(rest, _SAMPLE))
    if not rows:
        return
    at = _header_position([cells for _, cells in rows], key)
    line, names = rows[at]
    if twice := [name for name, count in Counter(filter(None, names)).items() if count > 1]:
        raise ValueError(f"the header in line {line} has the column {twice[0]!r} twice")
    for number, cells in chain(rows[at + 1 :], rest):
        if any(cell and (column >= len(names) or not names[column]) for column, cell in enumerate(cells)):
            raise ValueError(f"line {number} has a value in a column that the header in line {line} does not name")
        value = {name: cell for name, cell in zip(names, cells + [""] * len(names), strict=False) if name}
        yield Row(f"line {number}", value, as_bytes(value))


def _cells(lines: Iterable[str], delimiter: str, *, strict: bool) -> Iterator[tuple[int, list[str]]]:
    """The rows that are not empty, with their line numbers."""
    reader = csv.reader(lines, delimiter=delimiter, skipinitialspace=True, strict=strict)
    try:
        for row in reader:
            if any(cells := [cell.strip() for cell in row]):
                yield reader.line_num, cells
    except csv.Error as error:
        raise ValueError(f"line {reader.line_num} is no CSV: {error}") from None


def _fit(lines: list[str], delimiter: str) -> tuple[int, int]:
    """How many rows the delimiter cuts into the same number of cells, and that number."""
    widths = Counter(len(cells) for _, cells in islice(_cells(lines, delimiter, strict=False), _SAMPLE))
    return max(((count, width) for width, count in widths.items() if width > 1), default=(0, 0))


def _header_position(rows: list[list[str]], key: str | None) -> int:
    """Rows above the header are titles, which fill one cell."""
    filled = [sum(map(bool, cells)) for cells in rows]
    is_one_column = sum(len(cells) == 1 for cells in rows) > len(rows) / 2 and filled[-1] == 1
    for at, cells in enumerate(rows):
        if (filled[at] > 1 and not is_one_column) or (key is not None and _folded(key) in map(_folded, cells)):
            return at
    return 0


def _key(row: Row, key: str) -> bytes | None:
    fields = row.value if isinstance(row.value, dict) else {}
    name = key if key in fields else next((name for name in fields if _folded(name) == _folded(key)), None)
    if name is None:
        raise ValueError(f"{row.place} has no field {key!r} for the key; it has {', '.join(fields) or 'no fields'}")
    return as_bytes(fields[name])


def _folded(name: str) -> str:
    return name.strip().casefold()
