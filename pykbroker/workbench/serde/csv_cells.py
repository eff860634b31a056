"""Splits lines of CSV into cells.

Python's csv module does not say whether a cell was quoted, and its limit for a cell is global to the process.
"""

import re
import sys
from collections.abc import Iterable, Iterator
from itertools import repeat
from typing import NamedTuple

from pykbroker.workbench.serde.damage import CONFLICT_MARKER
from pykbroker.workbench.serde.text import MAX_PIECE, is_fence

NO_DELIMITER = "\n"  # for a table with one column; a newline never occurs inside a line
_COMMENT_MARKS = ("#", "//", CONFLICT_MARKER)


class Cells(NamedTuple):
    """A row that starts in `line`. If it is not valid CSV, `cells` has only those before the `problem`."""

    line: int
    cells: list[str]
    text: str = ""  # as in the file, with the line end
    delimiter: str = NO_DELIMITER
    follows_blank: bool = False
    problem: str | None = None
    is_comment: bool = False  # the line starts like a comment, and so do all lines of an invalid row

    @property
    def outline(self) -> str:
        """The text with one letter in place of each quoted cell."""
        if '"' not in self.text:
            return self.text
        mark = re.escape(self.delimiter)
        return re.sub(rf'((?:^|{mark})[ \t]?)(?:(?!{mark})[ \t])*+(?:"[^"]*+")++', r"\1q", self.text)

    @property
    def is_spaced(self) -> bool:
        """Whether a space or a tab follows a delimiter, as in prose or in a typed table."""
        pairs = [self.delimiter + space for space in " \t".replace(self.delimiter, "")]
        return any(pair in self.text and pair in self.outline for pair in pairs)

    @property
    def fault(self) -> str:
        return f"line {self.line} is not valid CSV: {self.problem}"


def split_rows(
    lines: Iterable[str], delimiter: str, first_line: int = 1, *, strips: bool = True, last_line: int = sys.maxsize
) -> Iterator[Cells]:
    """Yields the rows that start up to `last_line`, and are neither empty nor a Markdown fence.

    A quoted cell is kept exactly. With `strips`, the spaces and tabs around any other cell are removed."""
    padding = " \t".replace(delimiter, "")
    opening = re.compile(f'[{padding}]*"')
    paddings, blank = repeat(padding), f"{delimiter} \t\r\n\x1a"  # MS-DOS programs end a file with Ctrl-Z.
    numbered = enumerate(lines, first_line)
    follows_blank = False
    for number, line in numbered:
        problem, is_comment, end = None, line.startswith(_COMMENT_MARKS), number
        if '"' in line:
            taken = [line]
            cells, problem = _split_quoted(taken, numbered, delimiter, padding if strips else "", opening)
            if problem:  # a stray quote in a comment may have swallowed rows
                is_comment = all(each.isspace() or each.startswith(_COMMENT_MARKS) for each in taken)
            end += len(taken) - 1
            line, has_text = "".join(taken), bool(any(cells) or problem or delimiter == NO_DELIMITER)
        elif "`" in line and is_fence(line):
            cells, has_text = [], False
        else:
            cells = line.rstrip("\r\n").split(delimiter)
            if strips:
                cells = list(map(str.strip, cells, paddings))
            has_text = bool(line.lstrip(blank)) and not line.isspace()
        if has_text:
            yield tuple.__new__(Cells, (number, cells, line, delimiter, follows_blank, problem, is_comment))
        if end >= last_line:
            return
        follows_blank = not has_text


def _split_quoted(
    taken: list[str], more: Iterator[tuple[int, str]], delimiter: str, padding: str, opening: re.Pattern[str]
) -> tuple[list[str], str | None]:
    """Returns the cells and the problem of the row in `taken`. Adds lines from `more` while a quote is open."""
    cells: list[str] = []
    line = taken[0]
    start, size = 0, len(line)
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
                    return cells, f"a quote is not closed{detail}"
                taken.append(line)
            quoted, start = "".join([*parts, line[start:end]]).replace('""', '"'), end + 1
        end = -1 if delimiter == NO_DELIMITER else line.find(delimiter, start)
        text = (line[start:].rstrip("\r\n") if end < 0 else line[start:end]).strip(padding)
        if quoted is not None and text.strip(" \t"):
            return (
                cells,
                f"{text.strip()[:20]!r} follows a closing quote (a quote inside a quoted cell must be doubled)",
            )
        cells.append(text if quoted is None else quoted)
        if end < 0:
            return cells, None
        start = end + 1


def _closing_quote(line: str, start: int) -> int:
    """Returns the position of the first quote that is not doubled, or -1."""
    while (end := line.find('"', start)) >= 0 and line.startswith('""', end):
        start = end + 2
    return end
