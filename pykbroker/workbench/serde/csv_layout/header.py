"""Finds the header among the first rows of a CSV file.

The header is the row that names the key or the schema's fields. Otherwise it is the first row, apart from comments and
from titles that are narrower than the table.
"""

from pykbroker.workbench.schemas.columns import folded, plain_name
from pykbroker.workbench.serde.csv_cells import Cells
from pykbroker.workbench.serde.csv_layout.shape import data_cell, extent, has_names, is_data, like_cell_below

_MAX_TITLE_ROWS = 30


def header_position(rows: list[Cells], key: str | None, fields: set[str]) -> int:
    """Returns the number of rows above the header."""
    comments = _comment_count(rows)
    position = comments + _title_count(rows[comments:])
    for at in (position, *range(min(len(rows), comments + _MAX_TITLE_ROWS))):
        row, guessed = rows[at], rows[position].cells
        # A record may have the key's name as a value, so the row must also start a table.
        starts_table = at <= position or row.follows_blank or extent(row.cells) > sum(map(bool, guessed))
        if names_any(row.cells, key if starts_table else None, fields):
            return at
    return position


def names_any(cells: list[str], key: str | None, fields: set[str]) -> bool:
    """Returns whether a cell names the key, or most cells name a field of the schema."""
    has_key = key is not None and folded(key) in map(folded, cells)
    return has_key or (bool(fields) and 2 * sum(plain_name(cell) in fields for cell in cells) > extent(cells))


def is_spaced_comment(row: Cells) -> bool:
    """Returns whether a space follows the comment mark, unlike in #ff0000."""
    return row.is_comment and row.text.startswith(("# ", "// "))


def is_label(row: Cells) -> bool:
    """Returns whether a row is like `Account:,123`."""
    return extent(row.cells) == 2 and row.cells[0].endswith(":") and not row.cells[1].endswith(":")


def records_of(table: list[Cells]) -> list[Cells]:
    """Returns the rows below the header, without comments and repetitions of the header."""
    return [row for row in table[1:] if not (is_spaced_comment(row) or row.cells == table[0].cells)]


def _comment_count(rows: list[Cells]) -> int:
    """Returns the number of comment lines at the top. The last such line may instead be the header, as numpy's is."""
    if not (count := next((at for at, row in enumerate(rows) if not row.is_comment), 0)):
        return 0
    last, table = rows[count - 1], [row for row in rows[count:] if not row.is_comment]
    is_as_wide = max(extent(row.cells) for row in table) <= extent(last.cells) <= max(len(row.cells) for row in table)
    is_prose = is_spaced_comment(last) and (len(last.cells) == 1 or (last.is_spaced and not table[0].is_spaced))
    is_above_numbers = all(map(is_data, table[0].cells)) and not table[0].follows_blank
    is_number_sign = last.cells[:1] == ["#"] and extent(last.cells) > 1  # a column of row numbers
    return count - (is_number_sign or (is_as_wide and (is_above_numbers or not is_prose)))


def _title_count(rows: list[Cells]) -> int:
    top, extents = rows[:_MAX_TITLE_ROWS], [extent(row.cells) for row in rows]
    first = next((at for at, row in enumerate(top) if not _is_title(row, max(extents))), 0)
    # A wider row below is the header, unless it may be a record with a stray delimiter, or follow one with gaps.
    for at in reversed([at for at in range(first + 1, len(top) - 1) if extents[at] > max(extents[:at])]):
        is_above_table = len(rows[at + 1].cells) >= extents[at]
        if rows[at].follows_blank and (is_above_table or not data_cell(rows[at:])):
            return at
        if is_above_table and has_names(rows[at:]) and not like_cell_below(rows[at - 1 :]):
            return at
    return first


def _is_title(row: Cells, table_width: int) -> bool:
    """Returns whether a row has one cell, or a label and a value. `,name` is a header from pandas or R."""
    if 2 in (len(row.cells), table_width) and extent(row.cells) == 2 and not row.cells[0]:
        return False
    return sum(map(bool, row.cells)) <= 1 or (table_width > 2 and is_label(row))
