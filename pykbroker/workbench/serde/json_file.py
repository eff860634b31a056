"""Reads JSON lines and JSON documents. Each value is cut from the file's text, so its spelling does not change.

An item of a list loses only the white space between its tokens, or its quotes if it is a string.
"""

import io
import json
import re
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from itertools import chain
from typing import Any, NamedTuple

from pykbroker.text import json_text
from pykbroker.workbench.serde import damage
from pykbroker.workbench.serde.text import MAX_PIECE

_DECODER = json_text.decoder()
_NOT_SPACE = re.compile(r"[^ \t\r\n]")


class Row(NamedTuple):
    """A row of a file. `raw` has the bytes for the record's value. `item` is its position in a JSON list, from 1.

    A row has a `delimiter` if its fields are the cells of a CSV row, which have no types.
    """

    line: int
    value: Any
    raw: bytes | None
    item: int | None = None
    delimiter: str = ""

    @property
    def place(self) -> str:
        return f"line {self.line}" if self.item is None else f"item {self.item} in line {self.line}"


# Takes all five fields, and is twice as fast as the constructor.
new_row: Callable[[Iterable[Any]], Row] = partial(tuple.__new__, Row)


def json_lines(
    lines: Iterator[str],
    decoder: json.JSONDecoder | None = None,
    *,
    has_tombstones: bool = False,
    may_span: bool = False,
) -> Iterator[Row]:
    """Yields a row for each line that is not blank. Raises ValueError.

    With `has_tombstones`, a blank line is null. With `may_span`, a line with only `{` starts a longer object.
    """
    decoder = decoder or _DECODER
    for number, whole in enumerate(lines, 1):
        if line := whole.strip():
            try:
                value, end = decoder.raw_decode(line)
                if end < len(line):
                    raise json.JSONDecodeError("Extra data", line, _after_space(line, end))
            except (json.JSONDecodeError, RecursionError) as error:
                if may_span and line == "{":
                    yield from _documents(chain([whole], lines), number)
                    return
                is_last = not whole.endswith(("\n", "\r"))
                problem = invalid_json(error, number, ends_file=is_last)
                if line in ("[", "{") and not is_last:
                    raise damage.Damaged(f"{problem}. If values span lines, the format is json, not jsonl") from None
                raise problem from None
            yield new_row((number, value, None if value is None else line.encode(), None, ""))
        elif has_tombstones and whole:
            yield Row(number, None, None)


def json_value(line: str, number: int) -> Any:
    """Parses the line with this number. Raises ValueError."""
    try:
        return _DECODER.decode(line)
    except (json.JSONDecodeError, RecursionError) as error:
        raise invalid_json(error, number) from None


def json_rows(
    lines: Iterator[str], decoder: json.JSONDecoder | None = None, *, has_tombstones: bool = False
) -> Iterator[Row]:
    """Reads JSON lines, or documents that follow each other. Only a document is held in memory. Raises ValueError."""
    first, second = up_to_text(lines), up_to_text(lines)
    lines = chain(first, second, lines)
    start = "".join(first).strip()
    if not start or (("".join(second).strip() or (has_tombstones and start[0] == "{")) and is_json(start)):
        return json_lines(lines, decoder, has_tombstones=has_tombstones, may_span=True)
    return _documents(lines, 1)


def _documents(lines: Iterator[str], first_line: int) -> Iterator[Row]:
    """Yields a row for each document once its last line has arrived. A leading list is split into its items."""
    text, retry_size, has_lists = io.StringIO(), 0, None
    for line in chain(lines, [None]):
        if line is not None:
            is_first, line = not text.tell(), line.rstrip("\r\n")
            text.write(line + "\n")
            if text.tell() > MAX_PIECE:
                raise ValueError("a JSON document may have 100 MB at most: write one record per line instead")
            if not (line in ("}", "]") or (is_first and line not in ("{", "["))) or text.tell() < retry_size:
                continue
        rest, start = text.getvalue(), 0
        while (token := _after_space(rest, start)) < len(rest):
            try:
                is_later, is_list = has_lists is not None, rest[token] == "["
                number = first_line + rest.count("\n", start, token)
                rows, end = _document(rest, token, number, splits=is_list and has_lists is not False)
            except (json.JSONDecodeError, RecursionError) as error:
                if line is not None and isinstance(error, json.JSONDecodeError) and damage.ends_early(error):
                    break
                raise invalid_json(error, first_line - rest.count("\n", 0, start), ends_file=line is None) from None
            if has_lists and not (is_list and all(isinstance(row.value, dict) for row in rows)):
                problem = f"line {number} follows a list, so a record may be a whole list or one of its items"
                raise ValueError(f"{problem}. Write one record per line")
            has_lists = has_lists if is_later else is_list
            yield from rows
            first_line, start = first_line + rest.count("\n", start, end), end
        # In JSON without indentation, many lines look like the end. Waiting for twice the size keeps the time linear.
        text = io.StringIO()
        retry_size = 2 * text.write(rest[start:])


def up_to_text(lines: Iterator[str]) -> list[str]:
    """Takes lines up to and including the first that is not blank."""
    taken = []
    for line in lines:
        taken.append(line)
        if line.strip():
            break
    return taken


def bytes_of(value: Any, row: Row) -> bytes | None:
    """Returns a value from `row` as the key or value of a record. Raises ValueError."""
    try:
        return json_text.to_bytes(value)
    except UnicodeEncodeError:
        raise ValueError(f"{row.place} has a string with half a surrogate pair, which UTF-8 cannot hold") from None


def _document(text: str, start: int, line: int, *, splits: bool) -> tuple[list[Row], int]:
    """Returns the value at `start`, or the items of that list, and the start of the next line.

    Raises JSONDecodeError, RecursionError."""
    rows: list[Row] = []
    if splits:
        counted = start
        end = start = _after_space(text, start + 1)
        while not text.startswith("]", end):
            value, end = _DECODER.raw_decode(text, start)
            line, counted = line + text.count("\n", counted, start), start
            rows.append(_item(text[start:end], value, line, len(rows) + 1))
            end = _after_space(text, end)
            if not text.startswith((",", "]"), end):
                raise json.JSONDecodeError("Expecting ',' or ']'", text, end)
            start = _after_space(text, end + 1)
        end += 1
    else:
        value, end = _DECODER.raw_decode(text, start)
        rows.append(_item(text[start:end], value, line, None))
    if (extra := _after_space(text, end)) < (line_end := text.index("\n", end)):
        raise json.JSONDecodeError("Extra data", text, extra)
    return rows, line_end + 1


def _item(text: str, value: Any, line: int, number: int | None) -> Row:
    row = Row(line, value, None, number)
    is_verbatim = value is not None and not isinstance(value, str)
    return Row(line, value, json_text.compact(text).encode() if is_verbatim else bytes_of(value, row), number)


def _after_space(text: str, start: int) -> int:
    token = _NOT_SPACE.search(text, start)
    return token.start() if token else len(text)


def invalid_json(
    error: json.JSONDecodeError | RecursionError, first_line: int, *, ends_file: bool = False
) -> ValueError:
    """`ends_file` says that the file has nothing after the text that was parsed."""
    if isinstance(error, RecursionError):
        return ValueError(f"the JSON in line {first_line} is nested too deeply")
    if ends_file and damage.ends_early(error):
        last = first_line + error.doc.removesuffix("\n").count("\n")
        if damage.ends_with_zeros(error.doc.rstrip()):
            return damage.Damaged(damage.zeros_from(last))
        return damage.Damaged(damage.truncated_json(last))
    return damage.Damaged(f"line {first_line + error.lineno - 1} is not valid JSON: {json_problem(error)}")


def json_problem(error: json.JSONDecodeError) -> str:
    if damage.ends_early(error) or error.doc.startswith("\n", error.pos):
        return "it ends in the middle of a value"
    return f"{error.msg.removesuffix(' at')} at column {error.colno}"


def is_json(line: str) -> bool:
    try:
        _DECODER.decode(line)
    except (ValueError, RecursionError):
        return False
    return True
