"""Rejects a file whose header may be in another line than the guessed one, or may be missing."""

import re
from itertools import compress, count, dropwhile
from operator import attrgetter

from pykbroker.workbench.serde.csv_cells import Cells
from pykbroker.workbench.serde.csv_layout import kinds
from pykbroker.workbench.serde.csv_layout.header import MAX_TITLE_ROWS, extent, is_spaced_comment, records_of
from pykbroker.workbench.serde.csv_layout.kinds import data_cell, has_clear_header, likeness_to_names, names_above_data
from pykbroker.workbench.serde.options import ReadOptions

_QUOTE_AT_WORD = re.compile(r'[^\W\d]"')  # unlike the inches of 5"
_RULE = re.compile(r"(?=.*---)[-+|:,;\s]+")


def no_header_advice(options: ReadOptions) -> str:
    return f"If the file has no header, set {options.name('no_header')}"


def check_header_row(
    titles: list[Cells], table: list[Cells], options: ReadOptions, *, may_be_unsplit: bool, may_be_text: bool
) -> None:
    """Raises ValueError, with the option for each reading, if the first row of `table` may not be the header."""
    header, titles = (
        table[0],
        [row for row in dropwhile(attrgetter("is_comment"), titles) if not is_spaced_comment(row)],
    )
    keep = f"If line {header.line} is the header, set {options.setting('header_row', header.line)}"
    if (faulty := next((row for row in titles if row.problem), None)) and not names_above_data(table):
        raise ValueError(f"{faulty.fault}. Correct it. {keep}")
    if other := _header_above(titles, table, may_be_unsplit=may_be_unsplit):
        raise _two_headers(other, header, options)
    # A first record with empty cells looks like a title.
    cell = data_cell(table) or (kinds.like_data_above(header, titles[-1]) if titles else None)
    if not cell and (other := _header_below(header, records_of(table))):
        raise _two_headers(header, other, options)
    cell = cell or kinds.date_above_names(table)
    if may_be_text := may_be_text and len(header.cells) == 1:
        keep += f". For plain values, set {options.setting('input', 'lines')}"
    else:
        keep += f". If it is a title, set {options.name('header_row')} to the line of the header"
    if cell:
        sign = f"{cell[:40]!r} looks like data"
    elif may_be_text:
        sign = "the file looks like plain text"
    elif titles and not (records_of(table) or header.follows_blank or has_clear_header(table)):
        sign = "it is the last row"
    else:
        return
    naming = f"{no_header_advice(options)} and {options.name('column_names')}"
    raise ValueError(f"line {header.line} may be a record, because {sign}. {naming}. {keep}")


def check_names(table: list[Cells], options: ReadOptions, *, is_named: bool) -> None:
    """Raises ValueError if the header has a stray quote, or if a row below it has a rule, names or units.

    `is_named` says that the header has the key or the schema's fields."""
    header, rows = table[0], records_of(table)
    keep = options.setting("header_row", header.line)
    if header.text.count('"') % 2 and any(map(_QUOTE_AT_WORD.search, header.cells)):
        raise ValueError(f"the header in line {header.line} has a stray quote. Remove it, or set {keep} to keep it")
    if rows and _RULE.fullmatch(rows[0].text):
        problem = f"line {rows[0].line} underlines the header, as in a table for display"
        raise ValueError(f"{problem}. Export the table as CSV. If the line is a record, set {keep}")
    has_data = (any(map(kinds.is_data, row.cells)) and not kinds.is_title(row) for row in rows[:MAX_TITLE_ROWS])
    at = next(compress(count(-1), has_data), -1)  # the row above the first data
    if at < 0 or not (words := names_above_data(rows[at:])):
        return
    near = [each for row in (*rows[:at][-1:], rows[at + 1]) for each in row.cells]
    if any(map(kinds.kind, words)) and any(kinds.kind(each) and not kinds.is_data(each) for each in near):
        return  # AB-1 above CD-2 is a code, and no numbered name
    row, own, other = rows[at], likeness_to_names(header), likeness_to_names(rows[at])
    # A record has its word for a missing number beside other text. A row of units has nothing else.
    has_text = len(set(words)) < sum(map(bool, row.cells)) or (len(row.cells) == 1 and words[0][0].isalpha())
    is_no_title = "".join(header.cells).islower() or (len(header.cells) > 2 and all(header.cells))
    if header.is_comment or not (has_text and (is_named or own > other or (own == other and is_no_title))):
        problem = f"line {row.line} has words in a column of numbers or codes"
        advice = f"If it is the header, set {options.setting('header_row', row.line)}. If it has units, remove it"
        raise ValueError(f"{problem}. If it is a record, set {keep}. {advice}")


def _two_headers(first: Cells, second: Cells, options: ReadOptions) -> ValueError:
    lines = " or ".join(f"line {row.line} ({row.text.strip()[:40]!r})" for row in (first, second))
    either = " or ".join(options.setting("header_row", row.line) for row in (first, second))
    return ValueError(f"the header may be {lines}. Set {either}")


def _header_above(titles: list[Cells], table: list[Cells], *, may_be_unsplit: bool) -> Cells | None:
    """Returns a title that may be the header of a table of its own, or of a single column."""
    blank = max((at for at, row in enumerate(titles) if at and row.follows_blank), default=len(titles))
    for block in ([row for row in titles if extent(row.cells) > 1], titles[:blank]):
        # Details such as `Account,123` come in pairs, and have no title between them and the header.
        is_section = blank < len(titles) and not table[0].follows_blank
        if len(block) > 1 and (is_section or min(extent(row.cells) for row in block) > 2):
            return block[0]
        if len(block) > 1 and has_clear_header(block) and (len(block) > 2 or "".join(block[0].cells).islower()):
            return block[0]
    header = table[0]
    if not (may_be_unsplit and titles and len(titles[0].cells) == 1):
        return None
    # With spaces after its delimiters, any row may be one value, such as a name or an address.
    is_prose = header.is_spaced and len(titles[-1].cells) == 1
    is_grid = header.follows_blank or len(header.cells) > 2
    if header.delimiter == "|":  # no program quotes a list such as red|new
        is_grid = header.follows_blank and len(titles) == 1
    is_ragged = any(len(row.cells) < len(header.cells) for row in records_of(table))
    if not is_prose and (has_clear_header(table) or ((is_grid or kinds.is_title(titles[0])) and not is_ragged)):
        return None
    return next((row for row in reversed(titles) if row.follows_blank), titles[0])


def _header_below(header: Cells, rows: list[Cells]) -> Cells | None:
    """Returns the next row if it may have names, and the header looks like a comment or a title."""
    row = next((row for row in rows if any(row.cells)), None)  # a single column has "" for an empty row
    if row is None or data_cell(rows[rows.index(row) :]):
        return None
    _, has_usual_name, is_lower_case, _ = likeness_to_names(header)
    if has_usual_name and not likeness_to_names(row)[1]:
        return None
    is_set_apart = row is not rows[0] or (row.follows_blank and not all(each.follows_blank for each in rows))
    is_set_apart = is_set_apart and extent(header.cells) <= 2 and not is_lower_case
    return row if is_set_apart or is_spaced_comment(header) or kinds.is_title(header) else None
