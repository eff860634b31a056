"""Rejects a file whose header may be in another line, or may be missing."""

import re
from itertools import dropwhile, takewhile
from operator import attrgetter

from pykbroker.workbench.serde.csv_cells import Cells
from pykbroker.workbench.serde.csv_layout.header import is_label, is_spaced_comment, records_of
from pykbroker.workbench.serde.csv_layout.shape import data_cell, extent, has_names, is_data
from pykbroker.workbench.serde.options import ReadOptions

_QUOTE_AT_WORD = re.compile(r'[^\W\d]"')  # unlike the inches of 5"
_UNDERLINE = re.compile(r"(?=.*---)[-+|:,;\s]+")


def no_header_advice(options: ReadOptions) -> str:
    return f"If the file has no header, set {options.name('no_header')}"


def check_header_row(
    titles: list[Cells], table: list[Cells], options: ReadOptions, *, may_be_unsplit: bool, may_be_text: bool
) -> None:
    """Raises ValueError, with the option for each reading, if the first row of `table` may not be the header."""
    header, rows = table[0], records_of(table)
    titles = [row for row in dropwhile(attrgetter("is_comment"), titles) if not is_spaced_comment(row)]
    keep = f"If line {header.line} is the header, set {options.setting('header_row', header.line)}"
    if (faulty := next((row for row in titles if row.problem), None)) and not has_names(table):
        raise ValueError(f"{faulty.fault}. Correct it. {keep}")
    if other := _table_above(titles, header) or (may_be_unsplit and _single_column_above(titles, table)):
        raise _two_headers(other, header, options)
    is_single = len(header.cells) == 1  # then no width tells a title from the header
    cell = header.cells[0] if is_single and is_data(header.cells[0]) else data_cell([header, *rows])
    if titles and not rows:  # a record with empty cells looks like a title
        cell = cell or data_cell([header, *titles])
    if not cell and (other := _header_below(header, rows)):
        raise _two_headers(header, other, options)
    if may_be_text := may_be_text and is_single:
        keep += f". For plain values, set {options.setting('input', 'lines')}"
    else:
        keep += f". If it is a title, set {options.name('header_row')} to the line of the header"
    if cell or may_be_text:
        sign = f"{cell[:40]!r} looks like data" if cell else "the file looks like plain text"
        naming = f"{no_header_advice(options)} and {options.name('column_names')}"
        raise ValueError(f"line {header.line} may be a record, because {sign}. {naming}. {keep}")


def check_names(table: list[Cells], options: ReadOptions) -> None:
    """Raises ValueError if the header has a stray quote, or is underlined."""
    header, rows = table[0], records_of(table)
    keep = options.setting("header_row", header.line)
    if header.text.count('"') % 2 and any(map(_QUOTE_AT_WORD.search, header.cells)):
        raise ValueError(f"the header in line {header.line} has a stray quote. Remove it, or set {keep} to keep it")
    if rows and _UNDERLINE.fullmatch(rows[0].text):
        problem = f"line {rows[0].line} underlines the header, as in a table for display"
        raise ValueError(f"{problem}. Export the table as CSV. If the line is a record, set {keep}")


def _two_headers(first: Cells, second: Cells, options: ReadOptions) -> ValueError:
    lines = " or ".join(f"line {row.line} ({row.text.strip()[:40]!r})" for row in (first, second))
    either = " or ".join(options.setting("header_row", row.line) for row in (first, second))
    return ValueError(f"the header may be {lines}. Set {either}")


def _table_above(titles: list[Cells], header: Cells) -> Cells | None:
    """Returns the first of several titles that may be a table of their own."""
    wide = [row for row in titles if sum(map(bool, row.cells)) > 1 and not is_label(row)]
    if len(wide) > 1:
        return wide[0]
    # A single column shows in records of one pattern, or in the title of the next section.
    block = [*titles[:1], *takewhile(lambda row: not row.follows_blank, titles[1:])]
    is_column = len(block) > 2 and not is_label(block[0]) and data_cell(block[1:])
    return block[0] if is_column or (1 < len(block) < len(titles) and not header.follows_blank) else None


def _single_column_above(titles: list[Cells], table: list[Cells]) -> Cells | None:
    """Returns a title that may be the header of one column, whose values have the delimiter, as `Berg, Anna` does."""
    if not titles or len(titles[0].cells) > 1:
        return None
    header = table[0]
    is_prose = header.is_spaced and len(titles[-1].cells) == 1
    is_grid = all(len(row.cells) >= len(header.cells) for row in records_of(table))
    if header.delimiter == "|":  # no program quotes a list such as red|new
        is_table = is_grid and (has_names(table) or (header.follows_blank and len(titles) == 1))
    else:
        is_plain = header.follows_blank or len(header.cells) > 2 or header.delimiter != ";"
        is_table = has_names(table) or (is_grid and is_plain)
    if is_table and not is_prose:
        return None
    return next((row for row in reversed(titles) if row.follows_blank), titles[0])


def _header_below(header: Cells, rows: list[Cells]) -> Cells | None:
    """Returns the next row if it may have the names, and the header may be a title or a comment."""
    filled = [row for row in rows if any(row.cells) or row.problem]  # a single column has "" for an empty row
    if not filled or extent(filled[0].cells) < extent(header.cells) or data_cell(filled):
        return None
    row = filled[0]
    is_set_apart = row.follows_blank and not all(each.follows_blank for each in rows)
    is_set_apart = is_set_apart or (row is not rows[0] and not is_data(row.text))
    # In a single column, a missing value above numbers has the shape of a name. But a title has a capital.
    is_above_names = len(header.cells) == 1 and not header.text.islower() and has_names(filled)
    return row if is_set_apart or is_above_names or is_spaced_comment(header) or is_label(header) else None
