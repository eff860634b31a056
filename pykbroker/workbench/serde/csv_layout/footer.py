"""Rejects a footer or the title of a section: a single cell below an empty row, or as a short last line.

A row with several filled cells is always a record.
"""

from collections.abc import Iterable, Iterator
from itertools import islice, takewhile

from pykbroker.workbench.serde.csv_cells import Cells
from pykbroker.workbench.serde.csv_layout.shape import pattern
from pykbroker.workbench.serde.options import ReadOptions

_ROW_COUNT = "(9 a)"  # the pattern of (2 rows), with which psql ends a table


def without_footer(rows: Iterable[Cells], sample: list[Cells], width: int, options: ReadOptions) -> Iterator[Cells]:
    """Yields the rows of a table that has `width` columns and starts with the records `sample`. Raises ValueError."""
    is_double_spaced = len(sample) > 1 and all(row.follows_blank for row in sample)
    # In a single column, an empty row may be a missing value. So a column of one pattern may go on below it.
    above_gap = [*sample[:1], *takewhile(lambda row: not row.follows_blank, sample[1:])]
    usual = {pattern(cell) for row in above_gap for cell in row.cells[:1] if width == 1}
    short: list[Cells] = []  # these are records only if a full row follows
    rows = iter(rows)
    if options.no_header:  # no table ends above its first row
        yield from islice(rows, 1)
    for row in rows:
        cells = row.cells
        is_apart = row.follows_blank and not is_double_spaced
        if is_apart and sum(map(bool, cells)) == 1 and not row.problem and {pattern(cells[0])} != usual:
            raise _error(short[0] if short else row, options)
        is_short = len(cells) == 1 and (width > 1 or (row.text[0] == "(" and pattern(cells[0]) == _ROW_COUNT))
        if is_short and not row.problem and row.text[-1] != "\0":  # the reader names such damage
            short.append(row)
            continue
        if short:
            yield from short
            short.clear()
        yield row
    if short:
        raise _error(short[0], options)


def _error(row: Cells, options: ReadOptions) -> ValueError:
    problem = f"line {row.line} ({row.text.strip()[:40]!r}) may be a footer or the title of a section"
    if not row.follows_blank and row.text[-1] not in "\r\n":
        problem += ", or the file may be truncated"
    end = f"Remove it, or set {options.setting('last_row', row.line - 1)} to end the table above it"
    keep = f"If it is a record, set {options.name('last_row')} to the last line of the file"
    return ValueError(f"{problem}. {end}. {keep}")
