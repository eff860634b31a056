"""Splits lines of CSV into cells.

Python's csv module does not say whether a cell was quoted, and its limit for a cell is global to the process.
"""

import re
from collections.abc import Iterable, Iterator
from itertools import repeat
from typing import NamedTuple

from pykbroker.serde.text import MAX_PIECE, is_fence

NO_DELIMITER = "\n"  # for a table with one column; a newline never occurs inside a line
_COMMENT_MARKS = ("#", "//")


class Cells(NamedTuple):
    """A row that starts in `line`. If it is not valid CSV, `cells` has only those before the `problem`."""

    line: int
    cells: list[str]
    follows_blank: bool = False
    is_fence: bool = False
    problem: str | None = None
    is_comment: bool = False  # the line starts like a comment, and so do all lines of an invalid row
    is_open: bool = False  # the file ends without a line end

    @property
    def fault(self) -> str:
        return f"line {self.line} is not valid CSV: {self.problem}"


def split_rows(lines: Iterable[str], delimiter: str, first_line: int = 1) -> Iterator[Cells]:
    """Yields the rows that are not empty.

    A quoted cell is kept exactly. Spaces and tabs around a cell are padding, and are removed."""
    padding = " \t".replace(delimiter, "")
    opening = re.compile(f'[{padding}]*"')
    paddings = repeat(padding)
    numbered = enumerate(lines, first_line)
    follows_blank = False
    for number, line in numbered:
        problem, is_comment = None, line.startswith(_COMMENT_MARKS)
        if '"' in line:
            cells, problem, has_other_lines = _split_quoted(line, numbered, delimiter, padding, opening)
            if problem and has_other_lines:  # a stray quote in a comment has swallowed rows
                is_comment = False
        else:
            cells = list(map(str.strip, line.rstrip("\r\n").split(delimiter), paddings))
        is_empty_value = delimiter == NO_DELIMITER and '"' in line
        # MS-DOS programs end a file with Ctrl-Z.
        if (any(cells) or problem or is_empty_value) and not line.isspace() and line != "\x1a":
            yield Cells(number, cells, follows_blank, is_fence(line), problem, is_comment, line[-1] not in "\r\n")
            follows_blank = False
        else:
            follows_blank = True


def _split_quoted(
    line: str, more: Iterator[tuple[int, str]], delimiter: str, padding: str, opening: re.Pattern[str]
) -> tuple[list[str], str | None, bool]:
    """Splits one row, and takes lines from `more` while a quote is open.

    Returns the cells, the problem, and whether it has taken a line that is neither empty nor a comment."""
    cells: list[str] = []
    start, size, has_other_lines = 0, len(line), False
    while True:
        quoted = None
        if quote := opening.match(line, start):
            parts, start = [], quote.end()
            while (end := _closing_quote(line, start)) < 0:
                parts.append(line[start:])
                line, start = next(more, (0, ""))[1], 0
                size += len(line)
                if not line or size > MAX_PIECE:
                    detail = " within 100 MB" if line else ", so the file may be truncated"
                    return cells, f"a quote is not closed{detail}", has_other_lines
                has_other_lines = has_other_lines or not (line.isspace() or line.startswith(_COMMENT_MARKS))
            quoted, start = "".join([*parts, line[start:end]]).replace('""', '"'), end + 1
        end = -1 if delimiter == NO_DELIMITER else line.find(delimiter, start)
        text = (line[start:].rstrip("\r\n") if end < 0 else line[start:end]).strip(padding)
        if quoted is not None and text:
            problem = f"{text[:20]!r} follows a closing quote (a quote inside a quoted cell must be doubled)"
            return cells, problem, has_other_lines
        cells.append(text if quoted is None else quoted)
        if end < 0:
            return cells, None, has_other_lines
        start = end + 1


def _closing_quote(line: str, start: int) -> int:
    """Returns the position of the first quote that is not doubled, or -1."""
    while (end := line.find('"', start)) >= 0 and line.startswith('""', end):
        start = end + 2
    return end
