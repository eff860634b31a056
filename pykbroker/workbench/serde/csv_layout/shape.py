"""The shape of a table: how wide a row is, and whether a cell has the pattern of the cells below it."""

import re

from pykbroker.workbench.serde.csv_cells import Cells

_DATA = re.compile(r"\d|.@|://")
_ADDRESS = re.compile("@|://")
_DIGIT = re.compile(r"\d")
_WORD = re.compile(r"[^\W_]+")
_NUMBERED_WORD = re.compile(r"[^\W\d][^\d@:]*\d+[^\d@:]*")  # such as address1 or C-1001
_DATE_PATTERN = re.compile(r"9(\W9){2,}")
_MAX_LENGTH = 100  # the start of a longer cell shows its pattern


def extent(cells: list[str]) -> int:
    """Returns the number of cells without the empty ones at the end."""
    return next((count for count in range(len(cells), 0, -1) if cells[count - 1]), 0)


def pattern(cell: str) -> str:
    """Turns -850.00 into 9.9, Tom Berg into `a a`, a UUID into 9-9-9-9-9, an email address into @ and a URL into ://."""
    cell = cell[:_MAX_LENGTH].strip().lstrip("+-")
    if address := _ADDRESS.search(cell):
        return address[0]
    return _WORD.sub(lambda word: "9" if _DIGIT.search(word[0]) else "a", cell)


def is_data(cell: str) -> bool:
    """Returns whether a cell has a digit or is an address. Other cells are words, which may name any column."""
    return _DATA.search(cell, 0, _MAX_LENGTH) is not None


def data_cell(table: list[Cells]) -> str | None:
    """Returns a cell of the first row that has the pattern of a cell below it, or is the row's only date."""
    names, rows = table[0].cells, table[1:]
    patterns = list(map(pattern, names))
    dates = [name for name, own in zip(names, patterns, strict=True) if _DATE_PATTERN.fullmatch(own)]
    for at, name in enumerate(names):
        if is_data(name):
            # Most names with a digit are numbered words. So user1 is like user2, but col1 is not like val1.
            is_numbered = _NUMBERED_WORD.fullmatch(name[:_MAX_LENGTH])
            form = _without_digits if is_numbered else pattern
            is_only_record = not rows and not (is_numbered and len(_DIGIT.findall(name)) < 3)  # unlike address1
            if is_only_record or form(name) in map(form, _column(rows, at)):
                return name
    return dates[0] if len(dates) == 1 else None


def has_names(table: list[Cells]) -> bool:
    """Returns whether the first row has a word above a column of data, and no cell that is like data."""
    columns = (_column(table[1:], at) for at, name in enumerate(table[0].cells) if name and not is_data(name))
    return any(2 * sum(map(is_data, cells)) > len(cells) for cells in columns) and not data_cell(table)


def _column(rows: list[Cells], at: int) -> list[str]:
    return [cell for row in rows for cell in row.cells[at : at + 1] if cell]


def _without_digits(cell: str) -> str:
    return _DIGIT.sub("", cell[:_MAX_LENGTH])
