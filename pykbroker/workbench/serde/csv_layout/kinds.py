"""Tells data, such as numbers, dates and codes, from the words that name a column."""

import re

from pykbroker.workbench.serde.cells.words import NULLS, month_of
from pykbroker.workbench.serde.csv_cells import Cells
from pykbroker.workbench.serde.options import FIRST_YEAR

_YEAR = re.compile(r"\b(?:19|20)\d\d\b")
_ID_NAME = re.compile(r"(?i)(.*[ _])?(id|name)|key|value")
_THING_NAME = re.compile(rf"{_ID_NAME.pattern}|e-?mail|item|product|city")
_MEASURE_NAME = re.compile(r"(?i)date|day|amount|price|count|quantity|qty|score|age")
_DATE_LABEL = re.compile(r"(?i)(.*[ _])?(date|day|year)")
_GAPS = NULLS | {"", "-", "?"}  # unlike the words below, none of these can name a column
_NO_VALUE = _GAPS | {"unknown", "missing", "pending", "tbd"}
_DIGITS = re.compile(r"\d+")
_WORD = re.compile(r"[^\W\d_]+")
# A number, a date or a time in digits, or an amount such as ($5) or 5.00 EUR.
_NUMERIC = re.compile(r"[-+]?\d[\d.,:/ TZ+-]*([eE][-+]\d+)?|\W*\d[\W\d]*|\W*\w{0,3}\W*\d[\d,.]*[.,]\d\d\W*\w{0,3}")
_PERIOD = re.compile(r"^[<>≤≥]|\d[-–/:]\d|\d\+$|^\d\d?\.\d\d?\.\d\d")  # <18, 18-64, 65+, 2026-01, 12:00, 1.3.26
_LITERAL = re.compile(r'(?is)[\w.+-]+@[\w-]+\.\S+|\w+://\S+|true|false|(?-i:[tf])|[\[{]\s*["{].*')
_NUMBERED_NAME = re.compile(r"(?:[^\W\d]|[ .-]){2,}(\d\d?|256)|[a-z]\d")  # address_1, sha256, x1
_SNAKE_CASE = re.compile(r"[a-z\d]+(?:_[a-z\d]+)+")  # md5_hash, col_100
_HEX_ID = re.compile(r"(?i)[\da-f]{8}")  # as in a UUID, a hash or cus_45300eba
_PUNCTUATION = re.compile(r"[\W_]")
_LABEL = re.compile(r"[^:]+:([\s,;|]|$)")
_MAX_LENGTH = 100  # the start of a longer cell shows its kind


def kind(cell: str) -> str | None:
    """Returns "year", "number", "period", "literal" or "code", or None for words."""
    cell = cell[:_MAX_LENGTH]
    if _LITERAL.fullmatch(cell):
        return "literal"
    if not _DIGITS.search(cell):
        return None
    if _NUMERIC.fullmatch(cell):
        return "year" if _YEAR.fullmatch(cell) else "period" if _PERIOD.search(cell) else "number"
    from pykbroker.workbench.serde.cells.times import (
        moment_of,  # a table of words and numbers is read sooner without it
    )

    return "period" if moment_of(cell, FIRST_YEAR) else "code" if " " not in cell else None


def is_data(cell: str) -> bool:
    return bool(kind(cell)) and not _is_numbered_name(cell) and not _SNAKE_CASE.fullmatch(cell)


def _is_numbered_name(cell: str) -> bool:
    """Returns whether a cell is like address_1 or Q1. Capitals before two digits are a code, such as LH59."""
    return bool(_NUMBERED_NAME.fullmatch(cell.lower())) and not (cell.isupper() and cell[-2:].isdigit())


def has_value(cell: str) -> bool:
    return cell.casefold() not in _NO_VALUE


def column(rows: list[Cells], at: int) -> list[str]:
    """Returns the cells of a column, without empty ones and null markers."""
    return [cell for row in rows for cell in row.cells[at : at + 1] if has_value(cell)]


def data_cell(table: list[Cells]) -> str | None:
    """Returns a cell of the first row that is like the data below it, and so is hardly a name."""
    cells, rows = table[0].cells, table[1:]
    if _counts_up(cells) and not any(_counts_up(row.cells) for row in rows):
        return None
    # A single year may be an amount, as in `Rent,2000`.
    has_years = len(list(filter(_YEAR.fullmatch, cells))) > 1 or _is_only_lower_case(table)
    has_name = any(has_value(cell) and not kind(cell) for cell in _cells_above_data(table))
    has_name = has_name or _has_usual_name(cells)
    for at, cell in enumerate(cells):
        if (own := kind(cell)) or _DIGITS.search(cell):
            below = column(rows, at)
            is_amount = not has_years and (not below or any(map(_NUMERIC.fullmatch, below)))
            is_like_others = 2 * sum(_are_alike(cell, each, has_name=has_name) for each in below) > len(below)
            is_only_row = not rows and is_data(cell) and len(cell) > 1 and not _NUMBERED_NAME.fullmatch(cell.lower())
            if own == "number" or is_like_others or (is_amount if own == "year" else is_only_row):
                return cell
    above_data = _cells_above_data(table)
    return None if any(map(has_value, above_data)) else next(filter(None, above_data), None)  # a null marker


def like_data_above(row: Cells, above: Cells) -> str | None:
    """Returns a cell of `row` that is like the data above it, and so is hardly a name. `Year,2026` is a title."""
    if not all(map(is_data, filter(None, above.cells))):
        return None
    pairs = (pair for pair in zip(row.cells, above.cells, strict=False) if all(map(is_data, pair)))
    return next((cell for cell, other in pairs if _are_alike(cell, other, has_name=False)), None)


def date_above_names(table: list[Cells]) -> str | None:
    """Returns the date of a first row such as `Date,2026-03-01`, which may be a title unless data follows it."""
    cells, rows = table[0].cells, table[1:]
    if len(cells) < 2 or any(cells[2:]) or not rows or has_value(data_cell(rows) or ""):
        return None
    label, date = cells[:2]
    if kind(date) not in ("year", "period") and not _is_date(date):
        return None
    if _DATE_LABEL.fullmatch(label) or _has_usual_name(rows[0].cells):
        return date
    # A year or a range often names a column. So does a date beside `name`, or above a missing value.
    is_above_gap = "".join(rows[0].cells[1:2]).casefold() in _GAPS and column(rows, 1)
    return date if _is_date(date) and not (_ID_NAME.fullmatch(label) or is_above_gap) else None


def _is_date(cell: str) -> bool:
    """Returns whether a cell is like 2026-03, 1.3.26, 1-Mar or Q1 2026, unlike 2026, 18-64 or Sales 2026."""
    cell = cell[:_MAX_LENGTH]
    numbers, words, has_year = _DIGITS.findall(cell), _WORD.findall(cell), bool(_YEAR.search(cell))
    if numbers and words and all(month_of(word) or (word == "Q" and has_year) for word in words):
        return True
    return kind(cell) == "period" and (has_year or len(numbers) > 2)


def _has_usual_name(cells: list[str]) -> bool:
    """Returns whether a cell is a usual column name. Beside a date, `Date` or `Price` may be a title's label."""
    if any(map(_THING_NAME.fullmatch, cells)):
        return True
    return any(map(_MEASURE_NAME.fullmatch, cells)) and not any(map(_is_date, cells))


def _cells_above_data(table: list[Cells]) -> list[str]:
    columns = ((cell, column(table[1:], at)) for at, cell in enumerate(table[0].cells))
    return [cell for cell, below in columns if below and all(map(kind, below))]


def _are_alike(cell: str, value: str, *, has_name: bool) -> bool:
    """Returns whether the cell is like a value below it. `has_name` says that another cell of its row is a name."""
    if _are_hex_ids(cell, value):
        return True
    own = kind(cell)
    if own and own != "code":
        return own == kind(value) and not (has_name and cell in ("t", "f"))  # psql's booleans are names too
    # Many names have digits, such as s3_key. So user1 is like user2, but col1 is not like val1.
    if _is_numbered_name(cell):
        return _DIGITS.sub("0", cell) == _DIGITS.sub("0", value)
    if _NUMBERED_NAME.fullmatch(cell.lower()):  # DE31 is like LH7, but ICD10 is not like E11
        return len(_DIGITS.sub("", cell)) == len(_DIGITS.sub("", value)) and _shape(cell) == _shape(value)
    is_short = len(_DIGITS.findall(cell)) < 3  # unlike a UUID
    if own and not (is_short and (has_name or ("_" in cell and "_" not in value))):
        return own == kind(value)
    return _shape(cell) == _shape(value)


def _are_hex_ids(cell: str, value: str) -> bool:
    """Returns whether both are ids of one form. A hash may be all digits, but p_20260101 above one is a name."""
    if len(cell) != len(value) or _PUNCTUATION.findall(cell) != _PUNCTUATION.findall(value):
        return False
    return bool(_HEX_ID.search(cell) and _HEX_ID.search(value))


def _shape(cell: str) -> str:
    """Returns what codes such as AB-12 and C-3 have in common, or the words `12 Main St` and `3 High Road`."""
    digits = _DIGITS.sub("0", cell[:_MAX_LENGTH])
    return re.sub(r"\D+", "a", digits) if " " in cell else re.sub("[A-Z]+", "A", re.sub(r"[^\W\dA-Z_]+", "a", digits))


def _counts_up(cells: list[str]) -> bool:
    """Returns whether the numbers of a row are 0, 1, 2 and so on, as pandas names columns, and no coincidence."""
    numbers = [cell for cell in cells if kind(cell) == "number"]
    return len(numbers) >= (2 if cells[:2] == ["", "0"] else 5) and numbers == [
        str(at + (numbers[0] == "1")) for at in range(len(numbers))
    ]


def names_above_data(table: list[Cells]) -> list[str]:
    """Returns the cells of the first row that are names above a column of data. A record has none."""
    names = list(filter(has_value, _cells_above_data(table)))
    return names if names and not data_cell(table) else []


def has_clear_header(table: list[Cells]) -> bool:
    """Returns whether the first row has names, even if the file may as well be plain lines."""
    if not table or data_cell(table):
        return False
    is_lower_case = len(table) > 1 and _is_only_lower_case(table)
    return is_lower_case or _has_usual_name(table[0].cells) or bool(names_above_data(table))


def _is_only_lower_case(table: list[Cells]) -> bool:
    first, *below = ("".join(row.cells).islower() for row in table)
    return first and not any(below)


def likeness_to_names(row: Cells) -> tuple[bool, ...]:
    """Orders rows by how much they look like a header."""
    cells = list(filter(None, row.cells))
    has_one_style = len({cell[0].isupper() for cell in cells}) == 1
    return not is_title(row), _has_usual_name(cells), "".join(cells).islower(), has_one_style


def is_label(row: Cells) -> bool:
    return _LABEL.match(next(filter(None, row.cells), "")) is not None


def is_title(row: Cells) -> bool:
    """Returns whether a row is like `Report 2026`, `Report,March 2026` or `Source: the shop`."""
    cells = list(filter(None, row.cells))
    if not 0 < len(cells) <= 2 or (len(cells) == 1 and _NUMERIC.fullmatch(cells[0])):
        return False
    return is_label(row) or any(" " in each and _YEAR.search(each) for each in cells)
