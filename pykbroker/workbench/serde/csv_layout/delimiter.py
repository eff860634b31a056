"""Chooses the delimiter by parsing the first rows strictly with each of tab, `;`, `|` and `,`.

A delimiter is a candidate if it splits the header and most rows. One that is only punctuation in the header, as in
`Price, net`, comes last. Then the parse without faults wins. If two are equally good, the file is rejected.
"""

import re
from collections.abc import Collection
from itertools import islice
from typing import NamedTuple

from pykbroker.workbench.schemas.columns import plain_name
from pykbroker.workbench.serde import damage
from pykbroker.workbench.serde.csv_cells import NO_DELIMITER, Cells, split_rows
from pykbroker.workbench.serde.csv_layout.doubts import check_header_row, check_names, no_header_advice
from pykbroker.workbench.serde.csv_layout.header import header_position, names_any, records_of
from pykbroker.workbench.serde.csv_layout.shape import data_cell, extent, has_names
from pykbroker.workbench.serde.options import ReadOptions

_SAMPLE_ROWS = 100
_DECIMAL = re.compile(r"\W*\d[\d. ]*,\d+\W*")


class Layout(NamedTuple):
    """The first rows, split at one delimiter. `titles` are above the header. `table` starts with the header.

    For a file without a header, `table` starts with an extra row that has the given names.
    `is_named` says that the header has the key or the schema's fields."""

    delimiter: str
    titles: list[Cells]
    table: list[Cells]
    is_named: bool

    @property
    def records(self) -> list[Cells]:
        return records_of(self.table)

    @property
    def faults(self) -> tuple[bool, bool, bool]:
        """Whether a row is invalid or too wide, has a quote in an unquoted cell, or is short."""
        width, rows = len(self.table[0].cells), [self.table[0], *self.records]
        is_invalid = any(row.problem or extent(row.cells) > width for row in rows)
        return is_invalid, any('"' in row.outline for row in rows), any(len(row.cells) < width for row in rows)

    @property
    def is_punctuation(self) -> bool:
        """Whether the header has the delimiter only as in `Price, net` or `1,50`."""
        mark = re.escape(self.delimiter)
        return self.delimiter != "\t" and not re.search(rf"(?<!\d){mark}(?! )|{mark}(?![\d ])", self.table[0].outline)


def find_layout(
    head: list[str],
    first_line: int,
    delimiter: str | None,
    suffix: str,
    key: str | None,
    known: Collection[str],
    options: ReadOptions,
) -> Layout | None:
    """Returns the layout, or None without rows. If `options` sets a header row, `head` starts with it.

    `known` has the names of a schema's fields. Raises ValueError."""
    fields = set(map(plain_name, [*known, *options.columns]))

    def layout_for(mark: str) -> Layout:
        rows = list(islice(split_rows(head, mark, first_line), _SAMPLE_ROWS))
        if options.no_header and rows:
            return Layout(mark, [], [Cells(first_line, _given_names(known, options), rows[0].text, mark), *rows], False)
        at = 0 if options.header_row or not rows else header_position(rows, key, fields)
        return Layout(mark, rows[:at], rows[at:], bool(rows) and names_any(rows[at].cells, key, fields))

    layouts = [layout_for(mark) for mark in "\t;|," if not delimiter and any(mark in line for line in head)]
    if not all(layout.table for layout in layouts):  # The first lines contain nothing but delimiters.
        return None
    layout = _best(layouts, suffix, options) or layout_for(delimiter or NO_DELIMITER)
    if not layout.table:
        return None
    for row in layout.titles + layout.table:
        reject_conflict(row)
    if (header := layout.table[0]).problem:
        rows = [row for each in [layout, *layouts] for row in each.titles + each.table if row.line == header.line]
        row = max((row for row in rows if row.problem), key=lambda row: len(row.cells))  # the likeliest delimiter
        raise ValueError(f"{row.fault}. {layout_advice(row.delimiter, options, is_invalid=True)}")
    if not (options.header_row or options.no_header):
        check_names(layout.table, options)
        if not layout.is_named:
            may_be_text = not (delimiter or key or fields) and suffix not in (".csv", ".tsv")
            is_sure = delimiter or (suffix, layout.delimiter) == (".tsv", "\t")
            check_header_row(layout.titles, layout.table, options, may_be_unsplit=not is_sure, may_be_text=may_be_text)
    if not (delimiter or options.has_given_names or layout.is_named):
        _check_column_count(layout, [each for each in layouts if suffix != ".tsv" or each.delimiter == "\t"], options)
    return layout


def _best(layouts: list[Layout], suffix: str, options: ReadOptions) -> Layout | None:
    """Returns the layout with several columns that fits best, if any. Raises ValueError."""
    tables = [layout for layout in layouts if _is_table(layout)]
    if suffix == ".tsv":
        tabs = [each for each in tables if each.delimiter == "\t"]
        tables = tabs or [each for each in tables if each.is_named or not (any(each.faults) or each.is_punctuation)]
    tables = [each for each in tables if each.is_named] or tables
    tables = [each for each in tables if not any(_contains(other, each) for other in tables)]
    if len(tables) < 2:
        return tables[0] if tables else None
    best, *others = sorted(tables, key=lambda each: (each.is_punctuation, each.faults))
    for other in others:
        is_rarer = (best.delimiter == "\t" and best.records) or other.is_punctuation > best.is_punctuation
        if other.faults < best.faults or (other.faults == best.faults and not is_rarer):
            either = " or ".join(options.setting("delimiter", _spelling(each.delimiter)) for each in (best, other))
            marks = f"{_describe(best.delimiter)} or at {_describe(other.delimiter)}"
            raise ValueError(f"line {best.table[0].line} can be split at {marks}. Set {either}")
    return best


def _is_table(layout: Layout) -> bool:
    """Returns whether the delimiter splits the header, and is not only inside the cells of a single column."""
    header, rows = layout.table[0], layout.records
    if len(header.cells) < 2 or layout.is_named:
        return len(header.cells) > 1
    split = sum(len(row.cells) > 1 or bool(row.problem) for row in rows)
    if not (titles := [row for row in layout.titles if not row.is_comment]):
        return bool(split) or not (rows and (layout.is_punctuation or layout.delimiter not in header.text))
    if len(titles[-1].cells) > 1 or not rows:
        return len(titles[-1].cells) > 1 or (header.follows_blank and len(titles) == 1 and not header.is_spaced)
    if has_names(layout.table):
        return bool(split)
    is_list = layout.faults[0] or (_has_decimals(layout) and data_cell(layout.table))
    return 2 * split > len(rows) and (header.follows_blank or layout.delimiter == "\t" or not is_list)


def _has_decimals(layout: Layout) -> bool:
    """Returns whether each row that is split is one number with a decimal comma."""
    split = [row for row in layout.records if len(row.cells) > 1]
    return bool(split) and all(_DECIMAL.fullmatch(row.text[:100]) for row in split)


def _contains(outer: Layout, inner: Layout) -> bool:
    """Returns whether the header of `inner` is a record or a footer of the table `outer`."""
    line = inner.table[0].line
    if not (above := [row for row in outer.table if row.line < line]):
        return False
    if outer.is_punctuation and inner.delimiter in above[0].outline:  # a title such as `Orders, March;;`
        return False
    is_split = not any(row.line == line and len(row.cells) < 2 for row in outer.table)
    has_only_names = has_names(outer.table) and not has_names(inner.table)
    if is_split and (len(above) > 2 or not outer.is_punctuation or has_only_names):
        return True
    return has_names([row for row in above if len(row.cells) > 1] or above[:1])


def _check_column_count(layout: Layout, others: list[Layout], options: ReadOptions) -> None:
    """Raises ValueError if the file may have one column as well as several."""
    header, rows, mark = layout.table[0], layout.records, layout.delimiter
    if mark == NO_DELIMITER:  # a stray quote may have hidden the header's delimiters
        for row in (row for other in others for row in other.titles + other.table if row.problem):
            if (
                (row.line <= header.line or (row.delimiter == "\t" and "\t" in header.text))
                and not row.is_comment
                and (not rows or any(row.delimiter in each.text for each in rows))
            ):
                raise ValueError(f"{row.fault}. Correct it")
        return
    unsplit = sum(len(row.cells) == 1 and not row.problem for row in rows)
    is_cut = header.cells[0].count("(") > header.cells[0].count(")") or (header.is_spaced and _has_decimals(layout))
    is_prose = unsplit and header.is_spaced and mark != "|" and not has_names(layout.table)
    if mark != "\t" and (is_cut or is_prose or 2 * unsplit > len(rows) + 1):
        split, unused = options.setting("delimiter", mark), options.setting("delimiter", "tab")
        raise ValueError(f"line {header.line} may have several cells. Set {split}, or {unused} for only one column")


def reject_conflict(row: Cells) -> None:
    if row.text.startswith(damage.CONFLICT_MARKER):
        raise ValueError(damage.merge_conflict(row.line))


def _spelling(delimiter: str) -> str:
    return "tab" if delimiter == "\t" else delimiter


def _describe(delimiter: str) -> str:
    return "tabs" if delimiter == "\t" else repr(delimiter)


def title_advice(options: ReadOptions) -> str:
    name = options.name
    return f"To skip a title, set {name('header_row')} to the line of the first record, with {name('no_header')}"


def layout_advice(delimiter: str, options: ReadOptions, *, is_invalid: bool = False) -> str:
    """Returns the options that may help if a row does not fit the layout. No names help if it `is_invalid` CSV."""
    name = options.name
    split = "It is read as one column" if delimiter == NO_DELIMITER else f"Cells are split at {_describe(delimiter)}"
    advice = f"{split}; correct the file, or set {name('delimiter')}"
    if is_invalid:
        return f"{advice} or {name('header_row')}"
    if options.has_given_names:
        return f"{advice} or {name('column_names')}. {title_advice(options)}"
    return f"{advice} or {name('header_row')}. {no_header_advice(options)} and {name('column_names')}"


def _given_names(fields: Collection[str], options: ReadOptions) -> list[str]:
    if names := options.column_names or list(fields):
        return names
    name = options.name
    raise ValueError(f"{name('no_header')} needs {name('column_names')}, or a {name('schema')} with fields")
