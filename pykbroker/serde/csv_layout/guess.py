"""Guesses the delimiter and the header of a CSV file from its first lines, and reports guesses that may be wrong.

Except in a .tsv file, the delimiter is whichever of tab, `;`, `|` and `,` fits the table's first 100 rows best.
"""

import re
from collections.abc import Collection
from itertools import islice
from typing import NamedTuple

from pykbroker.schemas.columns import plain_name
from pykbroker.serde.cells.times import moment_of
from pykbroker.serde.cells.words import month_of
from pykbroker.serde.csv_cells import NO_DELIMITER, Cells, split_rows
from pykbroker.serde.csv_layout.header import (
    MAX_TITLE_ROWS,
    YEAR,
    data_cell,
    extent,
    has_lower_case_names,
    has_name,
    has_text_above_numbers,
    header_position,
    is_record,
    is_spaced_comment,
)
from pykbroker.serde.options import ReadOptions

# If two delimiters fit equally well, the earlier one wins, because it is rarer inside a cell.
_DELIMITERS = "\t;|,"
_SAMPLE_ROWS = 100
_AMOUNT = re.compile(r"^\W*\d[\W\d]*$|\d[.,]\d\d\b")  # Finds digits without letters, or cents as in 5.00 EUR.


class Layout(NamedTuple):
    """The first rows, split at one delimiter. `titles` are above the header. `table` starts with the header.

    For a file without a header, `table` starts with an extra row that has the given names."""

    delimiter: str
    titles: list[Cells]
    table: list[Cells]
    is_regular: bool  # all rows are as wide as the header, and no delimiter in the header is followed by a space

    @property
    def names(self) -> list[str]:
        return self.table[0].cells

    def has_row_of(self, width: int) -> bool:
        """Returns whether a row below the header has at least `width` cells."""
        return any(len(row.cells) >= width for row in self.table[1:])


def guess_layout(
    head: list[str],
    first_line: int,
    delimiter: str | None,
    suffix: str,
    key: str | None,
    known: Collection[str],
    options: ReadOptions,
) -> Layout | None:
    """Guesses the layout, or returns None without rows. If `options` sets a header row, `head` starts with it.

    `known` has the names of a schema's fields. Raises ValueError."""
    fields, is_guessed = set(map(plain_name, [*known, *options.columns])), delimiter is None

    def layout_for(delimiter: str) -> Layout:
        rows = list(islice((row for row in split_rows(head, delimiter, first_line) if not row.is_fence), _SAMPLE_ROWS))
        is_regular = (
            len({len(row.cells) for row in rows}) == 1 and f"{delimiter} " not in head[rows[0].line - first_line]
        )
        if options.no_header and rows:
            return Layout(delimiter, [], [Cells(first_line, _given_names(known, options)), *rows], is_regular)
        position = 0 if options.header_row else header_position(rows, key, fields, may_be_unsplit=is_guessed)
        return Layout(delimiter, rows[:position], rows[position:], is_regular)

    layouts = (
        []
        if delimiter
        else [layout_for(candidate) for candidate in _DELIMITERS if any(candidate in line for line in head)]
    )
    if not all(layout.table for layout in layouts):  # The first lines contain nothing but delimiters.
        return None
    layout = _choose(layouts, suffix, key, options) or layout_for(delimiter or NO_DELIMITER)
    if not layout.table:
        return None
    first_lines = [head[row.line - first_line] for row in layout.table[:2]]
    _check_header(layout, [other for other in layouts if _could_split(other, first_lines, suffix)], options)
    if layout.delimiter == NO_DELIMITER:
        _report_unused_delimiter(layouts, suffix, options)
    if not (options.header_row or options.no_header):
        _report_header(layout, options)
        if extent(layout.names) <= 1 and not has_name(layout.names, key):
            _report_single_name(layout, suffix, options)
    return layout


def _describe(delimiter: str) -> str:
    return "tabs" if delimiter == "\t" else repr(delimiter)


def no_header_advice(options: ReadOptions) -> str:
    return f"If the file has no header, set {options.name('no_header')}"


def title_advice(options: ReadOptions) -> str:
    name = options.name
    return f"To skip a title, set {name('header_row')} to the line of the first record, with {name('no_header')}"


def layout_advice(delimiter: str, options: ReadOptions) -> str:
    """Returns the options that may help if a row does not fit the layout."""
    name = options.name
    split = "It is read as one column" if delimiter == NO_DELIMITER else f"Cells are split at {_describe(delimiter)}"
    advice = f"{split}; correct the file, or set {name('delimiter')}"
    if options.has_given_names:
        return f"{advice} or {name('column_names')}. {title_advice(options)}"
    return f"{advice} or {name('header_row')}. {no_header_advice(options)}"


def _could_split(layout: Layout, lines: list[str], suffix: str) -> bool:
    return all(layout.delimiter in line for line in lines) and not _is_text(layout.delimiter, suffix)


def _check_header(layout: Layout, candidates: list[Layout], options: ReadOptions) -> None:
    """Raises ValueError if the header is not valid CSV. Warns if that may be why the file has only one column."""
    header = layout.table[0]
    suspects = [(header, layout)]
    if layout.delimiter == NO_DELIMITER and not options.has_given_names:
        suspects += [(row, each) for each in candidates for row in each.titles + each.table if row.line <= header.line]
    if faulty := [(row, each) for row, each in suspects if row.problem and (row is header or not row.is_comment)]:
        # The delimiter that splits off the most cells is the likeliest.
        row, its_layout = max(faulty, key=lambda suspect: len(suspect[0].cells))
        if header.problem:
            raise ValueError(f"{row.fault}. {layout_advice(its_layout.delimiter, options)}")
        problem = f"it is read as one column. If it is split at {_describe(its_layout.delimiter)}, {row.fault}"
        options.warn("invalid header", f"{problem}. Correct the file if it has several columns")


def _given_names(fields: Collection[str], options: ReadOptions) -> list[str]:
    if names := options.column_names or list(fields):
        return names
    name = options.name
    raise ValueError(f"{name('no_header')} needs {name('column_names')}, or a {name('schema')} with fields")


def _choose(layouts: list[Layout], suffix: str, key: str | None, options: ReadOptions) -> Layout | None:
    """Returns the layout that fits best, or None for a table with one column."""
    tables = [layout for layout in layouts if len(layout.names) > 1]
    if options.no_header:
        tables = [layout for layout in tables if layout.has_row_of(len(layout.names))] or tables
    if suffix == ".tsv":
        tabs = [layout for layout in tables if layout.delimiter == "\t"]
        tables = tabs or [layout for layout in tables if has_name(layout.names, key) or layout.is_regular]
    if not tables:
        return None
    tables = [layout for layout in tables if not any(_is_in_cell(layout.table[0].line, other) for other in tables)]
    tables = [
        layout
        for layout in tables
        if has_name(layout.names, key) or not any(_splits_only_titles(layout, other) for other in tables)
    ]
    best = max(tables, key=lambda layout: (has_name(layout.names, key), _fit(layout)))
    if suffix == ".tsv" and best.delimiter != "\t":
        problem = f"its header has no tabs, so cells are split at {_describe(best.delimiter)}"
        options.warn("delimiter", f"{problem}. If that is wrong, set {options.name('delimiter')}")
    alternatives = [layout for layout in tables if layout is not best and _fit(layout) >= 0.75 * _fit(best)]
    if alternatives := [layout for layout in alternatives if layout.table[0].line <= best.table[0].line]:
        other = _describe(alternatives[0].delimiter)
        problem = f"cells are split at {_describe(best.delimiter)}, but {other} would fit too"
        options.warn("delimiter", f"{problem}. If that is wrong, set {options.name('delimiter')}")
    return best


def _is_in_cell(line: int, layout: Layout) -> bool:
    """Returns whether a line continues a quoted cell of the table."""
    rows = [row for row in layout.table if row.line <= line]
    return bool(rows) and rows[-1].line < line and not any(row.problem for row in rows) and len(rows) < _SAMPLE_ROWS


def _splits_only_titles(layout: Layout, other: Layout) -> bool:
    """Returns whether `other` finds a header further down, and fits the rows from there on better than `layout`."""
    start = other.table[0].line
    if start <= layout.table[0].line or not has_text_above_numbers(other.table[:2]):
        return False
    is_footer = len(other.names) <= len(layout.names) and has_text_above_numbers(layout.table[:2])
    return not is_footer and _fit(layout, start) < _fit(other)


def _fit(layout: Layout, first_line: int = 0) -> float:
    """Counts the rows from `first_line` on that have as many cells as the header. A shorter row counts less."""
    width = len(layout.names)
    rows = [row.cells for row in layout.table if row.line >= first_line and not row.problem]
    return sum(1 if len(cells) >= width else 0.9 for cells in rows if len(cells) > 1 and extent(cells) <= width)


def _is_text(delimiter: str, suffix: str) -> bool:
    """Returns whether the file's format makes the delimiter an ordinary character."""
    return suffix == ".tsv" and delimiter != "\t"


def _report_unused_delimiter(layouts: list[Layout], suffix: str, options: ReadOptions) -> None:
    for layout in layouts:
        is_text = _is_text(layout.delimiter, suffix)  # then it is reported only in the first line
        if any(len(row.cells) > 1 for row in (layout.titles + layout.table)[: 1 if is_text else None]):
            problem = f"it is read as one column, although it contains {_describe(layout.delimiter)}"
            options.warn("delimiter", f"{problem}. If that is wrong, set {options.name('delimiter')}")


def _report_single_name(layout: Layout, suffix: str, options: ReadOptions) -> None:
    """Warns if the header of a single column may be a title, or the first line of plain text."""
    header, *rows = layout.table
    name = "".join(header.cells)
    has_gap = any(row.follows_blank or not any(row.cells) for row in rows[:5])
    if has_gap or name.startswith("#") or suffix not in (".csv", ".tsv"):
        problem = f"line {header.line} is used as the header of one column: {name[:40]!r}"
        options.warn("header", f"{problem}. If that is wrong, set {options.name('header_row')}")


def _report_header(layout: Layout, options: ReadOptions) -> None:
    header, *rows = layout.table
    used, option = f"line {header.line} is used as the header", options.name("header_row")
    if layout.titles:
        title = " ".join(filter(None, layout.titles[0].cells))[:40]
        fault = next((row.fault for row in layout.titles if row.problem and not row.is_comment), None)
        left_out = f"{used}, and the text above it is left out"
        problem = f"{fault}; {left_out}" if fault else f"{left_out}: {title!r}"
        options.warn("header", f"{problem}. If that is wrong, set {option}")
    kind = "header doubt" if _has_strong_doubt(header, rows) else "weak header doubt"
    if cell := data_cell(header.cells) or _date_or_amount(header.cells, options):
        advice = f"{no_header_advice(options)}; if another line is the header, set {option}"
        options.warn(kind, f"{used}, although {cell[:40]!r} looks like data. {advice}")
    elif is_spaced_comment(header) and len(header.cells) > 1:
        options.warn(kind, f"{used}, although it looks like a comment. If that is wrong, set {option}")
    elif sign := _sign_of_title(header, rows):
        advice = f"If it is a title, set {options.setting('header_row', rows[0].line)}"
        options.warn(kind, f"{used}, although {sign}. {advice}")
    elif row := _second_header(rows):
        advice = f"If it is the header, set {option}; if it holds units, remove it"
        options.warn(kind, f"{used}, and line {row.line} is a record, although it looks like names. {advice}")


def _has_strong_doubt(header: Cells, rows: list[Cells]) -> bool:
    """Returns whether the header has a sign that is a Python warning in the test kit. Never add a sign."""
    cells = header.cells
    if data_cell(cells) or (is_spaced_comment(header) and len(cells) > 1):
        return True
    if rows and not data_cell(rows[0].cells) and (_is_set_apart(header, rows) or _names_period(cells)):
        return True
    for at in _table_starts(rows):
        columns = zip(*(row.cells for row in rows[at:]), strict=False)
        has_numbers = any(name and values and all(data_cell([each]) for each in values) for name, *values in columns)
        if has_numbers and not data_cell(rows[at].cells):
            return True
    return False


def _is_set_apart(header: Cells, rows: list[Cells]) -> bool:
    return len(header.cells) > 1 and rows[0].follows_blank and not all(row.follows_blank for row in rows)


def _names_period(cells: list[str]) -> bool:
    """Returns whether a row is like `Report 2026`, or is a label and a period such as `March 2026` or `Q1 2026`."""
    if extent(cells) == 1:
        return " " in cells[0] and bool(YEAR.search(cells[0]))
    if extent(cells) != 2 or not YEAR.search(cells[1]):
        return False
    return all(word == "Q" or month_of(word) for word in re.findall(r"[^\W\d]+", cells[1]))


def _date_or_amount(cells: list[str], options: ReadOptions) -> str | None:
    """Returns a cell such as 07 Nov 2013 or ($5.00). It only causes a warning, and never chooses the header."""
    return next((cell for cell in cells if _AMOUNT.search(cell) or moment_of(cell, options.first_year)), None)


def _sign_of_title(header: Cells, rows: list[Cells]) -> str | None:
    if not rows or is_record(rows[0].cells):
        return None
    if _is_set_apart(header, rows):
        return "an empty row follows it"
    if extent(header.cells) <= 2 and any(map(YEAR.search, header.cells)):
        return "it has a date, as titles do"
    if (header.is_comment or " " in "".join(header.cells)) and has_lower_case_names(rows):
        return f"line {rows[0].line} looks like names"
    return None


def _second_header(rows: list[Cells]) -> Cells | None:
    return next((rows[at] for at in _table_starts(rows) if has_text_above_numbers(rows[at:])), None)


def _table_starts(rows: list[Cells]) -> list[int]:
    return [at for at, row in enumerate(rows[:MAX_TITLE_ROWS]) if at == 0 or row.follows_blank]
