"""Rejects a footer or the title of a section, which would otherwise become a record."""

import re
from functools import cached_property

from pykbroker.workbench.serde.csv_cells import Cells
from pykbroker.workbench.serde.csv_layout.header import extent
from pykbroker.workbench.serde.csv_layout.kinds import column, has_value, is_label, is_title, kind
from pykbroker.workbench.serde.options import ReadOptions

_ROW_COUNT = re.compile(r"\(\d+ [^\W\d][\w ()]*\)\s*")  # (2 rows), in any language
_MAX_FOOTER_LINES = 3


class FooterCheck:
    """Compares rows with the first `records` of a table that has `width` columns. Its methods raise ValueError."""

    def __init__(self, records: list[Cells], width: int, options: ReadOptions) -> None:
        self._all, self._width, self._options = records, width, options
        self._first_line = records[0].line if records else 0
        self._is_double_spaced = len(records) > 1 and all(row.follows_blank for row in records[:3])
        end = next((at for at, row in enumerate(records) if at and row.follows_blank), None)
        self._records = [row for row in records[:end] if width == 1 or any(row.cells[1:])]
        self._heading: Cells | None = None  # a title that is a footer only as the last row
        self._words: Cells | None = None  # the latest row below an empty one, if no data shows that it is a record

    def check(self, row: Cells, previous: Cells | None) -> None:
        """Rejects a row that differs from the records. `previous` is the record above it."""
        if _ROW_COUNT.fullmatch(row.text) or (previous and self._is_note(row, previous)):
            raise self._error(row)

    def check_end(self, last: Cells) -> None:
        """Rejects a few lines of words that an empty row sets apart from a longer table."""
        if last is self._heading:
            raise self._error(last)
        if row := self._words:
            below, above = last.line - row.line + 1, row.line - self._first_line - 1
            if below <= _MAX_FOOTER_LINES and below < above:
                raise self._error(row)

    def _error(self, row: Cells) -> ValueError:
        problem = f"line {row.line} ({row.text.strip()[:40]!r}) may be a footer or the title of a section"
        end = f"Remove it, or set {self._options.setting('last_row', row.line - 1)} to end the table above it"
        keep = f"If it is a record, set {self._options.name('last_row')} to the last line of the file"
        return ValueError(f"{problem}. {end}. {keep}")

    def _is_note(self, row: Cells, previous: Cells) -> bool:
        cells, is_apart = row.cells, row.follows_blank and not self._is_double_spaced
        is_alone = self._width > 1 and sum(map(bool, cells)) == 1
        alike = (is_title(each) and is_label(each) == is_label(row) for each in self._records)
        is_heading = is_title(row) and ((is_apart and is_label(row)) or not (self._records and all(alike)))
        if not (is_apart or (is_alone and cells[0])):
            if is_heading and previous.cells == [""]:  # that may be an empty row of a single column
                self._heading = row
            return False
        fits = [_kind(cell) == own for cell, own in zip(cells, self._kinds, strict=False) if own and has_value(cell)]
        # A title may be a year, a date or a code such as Q2.
        first = kind(cells[0])
        is_doubtful = first != "number" if is_apart and is_alone else is_heading and first == "code"
        if len(cells) >= self._width and len(fits) == sum(map(has_value, cells)) > 0 and all(fits) and not is_doubtful:
            self._words = None
            return False  # a record with missing values
        if not (is_apart or len(cells) == 1):  # a record of a spreadsheet may have only its first cell
            if is_heading and is_label(row) and (any(previous.cells[1:]) or previous is self._heading):
                self._heading = row
            return is_heading and bool(self._kinds[0])
        is_narrow = len(cells) < len(previous.cells) or extent(cells) <= 2 < extent(previous.cells) - 1
        if is_heading or (is_apart and (is_alone or is_narrow)):
            return True
        if is_apart:
            self._words = None if fits else row
        return not any(fits) if fits else len(cells) == 1 and len(cells[0].split()) > self._max_words

    @cached_property
    def _kinds(self) -> list[str | None]:
        """Has the kind of each column in which all cells have the same."""
        kinds = (set(map(_kind, column(self._records, at))) for at in range(self._width))
        return [each.pop() if len(each) == 1 else None for each in kinds]

    @cached_property
    def _max_words(self) -> int:
        """The number of words above which a first cell is a sentence."""
        rows = [row for row in self._all if len(row.cells) >= self._width and not row.follows_blank]
        return max([3, *(len(cell.split()) for cell in column(rows, 0))])


def _kind(cell: str) -> str | None:
    return "number" if (own := kind(cell.strip())) == "year" else own
