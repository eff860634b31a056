"""The shape of a table: how wide a row is, and whether a cell has the pattern of the cells below it."""

import re
from itertools import starmap

from pykbroker.workbench.serde.csv_cells import Cells

_DATA = re.compile(r"\d|.@|://")
_ADDRESS = re.compile("@|://")
_DIGIT = re.compile(r"\d")
_DIGITS = re.compile(r"\d+")
_CAPITAL = re.compile("[A-Z]")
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
    dates = [name for name in table[0].cells if _DATE_PATTERN.fullmatch(pattern(name))]
    return like_cell_below(table) or (dates[0] if len(dates) == 1 else None)


def like_cell_below(table: list[Cells]) -> str | None:
    """Returns a cell of the first row that has the pattern of a cell below it. In a single row, that is any data."""
    rows = table[1:]
    for at, name in enumerate(table[0].cells):
        if is_data(name):
            form = _stem if _is_numbered(name) else _pattern_and_letters
            if not (rows or _is_word(name)) or form(name) in map(form, _column(rows, at)):
                return name
    return None


def has_names(table: list[Cells]) -> bool:
    """Returns whether the first row has a word above a column of data, and no cell that is like data."""
    columns = ((name, _column(table[1:], at)) for at, name in enumerate(table[0].cells) if name)
    return any(starmap(_is_above_data, columns)) and not data_cell(table)


def _is_above_data(name: str, cells: list[str]) -> bool:
    """A word with digits, such as Q1, shows as a name only above cells without letters."""
    data = [cell for cell in cells if is_data(cell)]
    if is_data(name):
        data = [cell for cell in data if _has_letter(name) and not _has_letter(cell)]
    return 2 * len(data) > len(cells)


def _has_letter(cell: str) -> bool:
    return any(map(str.isalpha, cell[:_MAX_LENGTH]))


def _column(rows: list[Cells], at: int) -> list[str]:
    return [cell for row in rows for cell in row.cells[at : at + 1] if cell]


def _is_word(name: str) -> bool:
    """Returns whether a cell is like city or address1, and unlike C-1001."""
    return not is_data(name) or (_is_numbered(name) and len(_DIGIT.findall(name)) < 3)


def _is_numbered(name: str) -> bool:
    return _NUMBERED_WORD.fullmatch(name[:_MAX_LENGTH]) is not None


def _stem(cell: str) -> str:
    """Most names with a digit are numbered words. So user1 is like user2 and LH7 like BA45, but col1 is unlike val1."""
    return _CAPITAL.sub("A", _DIGITS.sub("9", cell[:_MAX_LENGTH]))


def _pattern_and_letters(cell: str) -> tuple[str, bool]:
    """A name such as 2xx is unlike the number 200."""
    return pattern(cell), _has_letter(cell)
