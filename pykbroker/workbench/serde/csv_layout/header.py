"""Finds the header among the first rows of a CSV file.

The header is the row that names the key or the schema's fields. Otherwise it is the first row, apart from comments,
`label:` rows and rows that are narrower than the table. A row as wide as the table is left out only if a comment mark
or an empty row sets it apart, and column names follow.
"""

from pykbroker.workbench.schemas.columns import folded, plain_name
from pykbroker.workbench.serde.csv_cells import Cells
from pykbroker.workbench.serde.csv_layout.kinds import (
    data_cell,
    has_clear_header,
    kind,
    likeness_to_names,
    names_above_data,
)

MAX_TITLE_ROWS = 30


def header_position(rows: list[Cells], key: str | None, fields: set[str]) -> int:
    """Returns the number of rows above the header."""
    comments = _comment_count(rows)
    position = comments + _title_count(rows[comments:])
    for at in (position, *range(min(len(rows), comments + MAX_TITLE_ROWS))):
        row, guessed = rows[at], rows[position].cells
        # A record may have the key's name as a value, so the row must also start a table.
        starts_table = at <= position or row.follows_blank or extent(row.cells) > sum(map(bool, guessed))
        if names_any(row.cells, key if starts_table else None, fields):
            return at
    return position


def extent(cells: list[str]) -> int:
    """Returns the number of cells without the empty ones at the end."""
    return next((count for count in range(len(cells), 0, -1) if cells[count - 1]), 0)


def names_any(cells: list[str], key: str | None, fields: set[str]) -> bool:
    """Returns whether a cell names the key, or most cells name a field of the schema."""
    has_key = key is not None and folded(key) in map(folded, cells)
    return has_key or (bool(fields) and 2 * sum(plain_name(cell) in fields for cell in cells) > extent(cells))


def is_spaced_comment(row: Cells) -> bool:
    """Returns whether a space follows the comment mark, unlike in #ff0000."""
    return row.is_comment and row.text.startswith(("# ", "// "))


def records_of(table: list[Cells]) -> list[Cells]:
    """Returns the rows below the header, without comments and repetitions of the header."""
    return [row for row in table[1:] if not (is_spaced_comment(row) or row.cells == table[0].cells)]


def _comment_count(rows: list[Cells]) -> int:
    """Returns the number of comment lines at the top. The last such line may instead be the header, as numpy's is."""
    if not (count := next((at for at, row in enumerate(rows) if not row.is_comment), 0)):
        return 0
    last, table = rows[count - 1], rows[count:]
    width = max(extent(row.cells) for row in table if not row.is_comment)
    is_number_sign = last.cells[:1] == ["#"] and extent(last.cells) > 1  # a column of row numbers
    if is_number_sign or (len(last.cells) >= len(table[0].cells) > 1 and data_cell(table)):
        return count - 1
    if len(last.cells) == 1 == len(table[0].cells):
        return count - (not is_spaced_comment(last) or bool(kind(table[0].cells[0]) and not table[0].follows_blank))
    is_prose = last.is_spaced and not table[0].is_spaced
    return count - (width <= extent(last.cells) <= max(len(row.cells) for row in table) and not is_prose)


def _title_count(rows: list[Cells]) -> int:
    top, extents = rows[:MAX_TITLE_ROWS], [extent(row.cells) for row in rows]
    first = next((at for at, row in enumerate(top) if not _is_note(row.cells, max(extents))), 0)
    # An export starts with details, such as the account, in rows that are narrower than the table.
    for at in reversed([at for at in range(first + 1, len(top) - 1) if extents[at] > max(extents[:at])]):
        has_names = len(rows[at + 1].cells) >= extents[at] and names_above_data(rows[at : at + 2])
        if has_names or (rows[at].follows_blank and not data_cell(rows[at:])):  # not a record with a stray delimiter
            return at
    table = rows[first + 1 :]
    if table and table[0].follows_blank and likeness_to_names(table[0]) > likeness_to_names(rows[first]):
        is_set_apart = not all(row.follows_blank for row in table) and extents[first + 1] >= max(extents)
        return first + (is_set_apart and has_clear_header(table))
    # A `label:` row is the header if it is as wide as the table, and a record follows it.
    is_below_full_row = first > 0 and all(rows[first - 1].cells[:2]) and extents[first - 1] == max(extents)
    return first - (is_below_full_row and not rows[first].follows_blank and bool(data_cell(rows[first:])))


def _is_note(cells: list[str], table_width: int) -> bool:
    """Returns whether a row has one cell, or `label:` and a value. `,name` is a header from pandas or R."""
    if 2 in (len(cells), table_width) and extent(cells) == 2 and not cells[0]:
        return False
    return sum(map(bool, cells)) <= 1 or (extent(cells) == 2 and cells[0].endswith(":") and cells[1][-1] != ":")
