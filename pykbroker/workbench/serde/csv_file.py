"""Reads CSV as spreadsheets and data tools save it. Each row becomes an object of strings, named by the header.

Empty rows, comments (`# `, `// `) and repetitions of the header are skipped. Spaces and tabs around an unquoted cell
are removed only in a typed file, where most cells of a column start with a space.
A footer is an error. An unnamed first column becomes the field "". A repeated name is numbered (`note_2`).
With `header_row`, given column names replace the header's, and a row such as `# 1,a` is a record.
"""

import re
import sys
from collections import Counter
from collections.abc import Collection, Iterable, Iterator
from itertools import chain, count, islice
from json.encoder import encode_basestring

from pykbroker.workbench.serde.csv_cells import Cells, split_rows
from pykbroker.workbench.serde.csv_layout.delimiter import (
    Layout,
    find_layout,
    layout_advice,
    reject_conflict,
    title_advice,
)
from pykbroker.workbench.serde.csv_layout.footer import without_footer
from pykbroker.workbench.serde.csv_layout.header import is_spaced_comment
from pykbroker.workbench.serde.csv_layout.shape import extent
from pykbroker.workbench.serde.csv_layout.summary import OnTable, TableSummary
from pykbroker.workbench.serde.damage import Damaged, zeros_from
from pykbroker.workbench.serde.json_file import Row, new_row
from pykbroker.workbench.serde.options import ReadOptions

_SAMPLE_LINES, _SAMPLE_CHARACTERS = 1000, 1_000_000
_SEP_LINE = re.compile(r'"?sep=([^"\r\n])"?[\r\n]+')  # Excel's optional first line, such as sep=;


def csv_rows(
    lines: Iterator[str],
    suffix: str,
    key: str | None,
    options: ReadOptions,
    known: Collection[str] = (),
    *,
    needs_raw: bool = True,
    on_table: OnTable | None = None,
) -> Iterator[Row]:
    """Yields the rows below the header. The header should have `key`, and may have the schema's fields, `known`.

    Raises ValueError. Without `needs_raw`, the rows have no JSON text. `on_table` is called after the last row.
    """
    first = next(lines, "")
    declared = _SEP_LINE.fullmatch(first)
    delimiter = options.delimiter or (declared[1] if declared else None)
    lines = chain(["\n" if declared else first], lines)
    first_line = options.header_row or 1
    lines = islice(lines, min(first_line - 1, sys.maxsize), None)
    last_line = min(options.last_row or sys.maxsize, sys.maxsize)
    head = _sample(islice(lines, max(0, last_line - first_line + 1)))
    layout = find_layout(head, first_line, delimiter, suffix, key, known, options)
    if options.header_row and (layout is None or layout.table[0].line != first_line):
        expected = "record" if options.no_header else "column names"
        raise ValueError(f"line {first_line} has no {expected}: correct {options.name('header_row')}")
    if layout is None:
        return
    header = layout.table[0]
    head = head[header.line - first_line :]
    strips = _is_typed(head, layout.delimiter, None if options.no_header else header)
    rows = split_rows(chain(head, lines), layout.delimiter, header.line, strips=strips, last_line=last_line)
    if not options.no_header:
        next(rows)
    if options.column_names:
        header = header._replace(cells=options.column_names)
    elif not options.no_header and _lacks_name_for_index(layout, options):
        header = header._replace(cells=["", *header.cells])
    table = _Table(header, layout, options, has_schema=bool(known or options.columns))
    template = ""  # all rows have the same names, and filling in the values is much faster than json.dumps
    names, width, is_simple = table.names, len(table.names), not table.unnamed
    rows = table.records(rows)
    for row in rows if options.last_row else without_footer(rows, layout.records, width, options):
        line, cells, _, delimiter, _, problem, _ = row
        raw = None
        is_full = is_simple and len(cells) == width and not problem
        fields = dict(zip(names, cells)) if is_full else table.fields(row)  # noqa: B905 (a keyword makes zip slow)
        if needs_raw:
            template = template or _template(fields)
            raw = (template % tuple(map(encode_basestring, fields.values()))).encode()
        yield new_row((line, fields, raw, None, delimiter))
    if on_table:
        is_confirmed = layout.is_named or options.header_row or options.no_header
        on_table(TableSummary(header.line, [] if is_confirmed else names, table.comments, table.repeated_headers))


def _is_typed(lines: list[str], delimiter: str, header: Cells | None) -> bool:
    """Returns whether most cells of one column start with a space. A program's spaces belong to the cells.

    No program writes a space before a name. So below a header without one, that must apply to all but the first column.
    """
    if not any(f"{delimiter} " in line or f"{delimiter}\t" in line for line in lines):
        return False
    rows = [row.outline.split(delimiter) for row in split_rows(lines, delimiter) if not is_spaced_comment(row)]
    spaced = Counter(at for cells in rows for at, cell in enumerate(cells) if at and cell.startswith((" ", "\t")))
    if header is None or header.is_spaced:
        return 2 * max(spaced.values(), default=0) > len(rows)
    filled = Counter(at for cells in rows[1:] for at, cell in enumerate(cells) if at and cell.rstrip("\r\n"))
    return 2 * max(spaced.values(), default=0) > len(rows) and all(2 * spaced[at] > filled[at] for at in filled)


def _lacks_name_for_index(layout: Layout, options: ReadOptions) -> bool:
    """Returns whether each row starts with a row name that the header has no cell for, as R writes it."""
    header, *rows = layout.table
    if not header.cells[0] or any(len(row.cells) != len(header.cells) + 1 for row in rows):
        return False
    # R quotes its row numbers. Without the quotes, the extra cell may come from a decimal comma.
    is_quoted = all(row.text.startswith('"') for row in layout.table)
    is_numbered = is_quoted and all(row.cells[0].isdigit() for row in rows)
    return any(row.cells[-1] for row in rows) and (is_numbered or "" in options.columns)


def _template(names: Iterable[str]) -> str:
    """Returns a JSON object with these names, and %s in place of each value."""
    return "{" + ",".join(encode_basestring(name).replace("%", "%%") + ":%s" for name in names) + "}"


def _sample(lines: Iterator[str]) -> list[str]:
    head, size = [], 0
    for line in islice(lines, _SAMPLE_LINES):
        head.append(line)
        size += len(line)
        if size > _SAMPLE_CHARACTERS and len(head) > 2:
            break
    return head


class _Table:
    """Maps the cells of each row to the header's column names. Raises ValueError."""

    def __init__(self, header: Cells, layout: Layout, options: ReadOptions, *, has_schema: bool) -> None:
        self._has_schema = has_schema
        self._options, self._delimiter, self._header = options, layout.delimiter, header
        self.names = names = _distinct(header.cells[: max(1, extent(header.cells))])
        self._has_full_row = any(len(row.cells) >= len(names) for row in layout.table[1:])
        self._first_line = layout.table[1].line if options.no_header and not options.header_row else None
        # pandas and R write the index as a first column without a name. Its field is named "".
        has_index = any(row.cells and row.cells[0] for row in layout.table[1:])
        self.unnamed = [column for column, name in enumerate(names) if not name and (column or not has_index)]
        self.comments, self.repeated_headers = sum(row.is_comment for row in layout.titles), 0

    def records(self, rows: Iterable[Cells]) -> Iterator[Cells]:
        """Yields the rows that are neither comments nor repetitions of the header, and counts the others."""
        names, repetition = self._header.cells, None if self._options.no_header else self._header.text
        for row in rows:
            is_repeated = row.cells == names or row.text == repetition
            if not ((is_repeated or row.is_comment) and self._skips(row)):
                yield row
            elif is_repeated:
                self.repeated_headers += 1
            else:
                self.comments += 1

    def _skips(self, row: Cells) -> bool:
        """Returns whether to leave out a row that starts like a comment, or repeats the header."""
        reject_conflict(row)
        size, width = len(row.cells), len(self.names)
        if is_spaced_comment(row):
            if row.problem or extent(row.cells) > width or (size < width and (size == 1 or row.is_spaced)):
                return True
            other = "a comment"
        elif row.is_comment and row.cells != self._header.cells:  # a value such as #ff0000
            return False
        elif width > 1:
            return True
        else:
            other = "a repetition of the header"
        if self._options.header_row:
            return False
        setting = self._options.setting("header_row", self._header.line)
        raise ValueError(f"line {row.line} may be a record or {other}. Set {setting} to keep it, or remove it")

    def fields(self, row: Cells) -> dict[str, str]:
        cells, names, options = row.cells, self.names, self._options
        if row.problem:
            raise ValueError(f"{row.fault}. {layout_advice(self._delimiter, options, is_invalid=True)}")
        # Only the number of cells shows that given names belong to these columns.
        if options.has_given_names and (extent(cells) > len(names) or not self._has_full_row):
            problem = f"line {row.line} needs a cell for each of {', '.join(names):.200}, but has {len(cells)}"
            raise ValueError(f"{problem}. {self._advice()}")
        if (missing := len(names) - len(cells)) > 0:
            problem = f"line {row.line} has only {len(cells)} of {len(names)} cells"
            if row.text[-1] == "\0":
                raise Damaged(zeros_from(row.line))
            if row.text[-1] not in "\r\n":
                advice = "If the row is complete, add a line end"
                raise ValueError(f"the file may be truncated: {problem}, and no line end. {advice}")
            if row.line == self._first_line:
                keep = f"If it is a record, set {options.setting('header_row', row.line)}"
                raise ValueError(f"{problem}, so it may be a title. {title_advice(options)}. {keep}")
            cells = cells + [""] * missing
        if any(cells[len(names) :]) or (self.unnamed and any(cells[column] for column in self.unnamed)):
            column = f"a column that the header in line {self._header.line} does not name"
            may_be_index = self._has_schema and len(cells) == len(names) + 1 and names[0]
            naming = f"{options.setting('header_row', self._header.line)} and {options.name('column_names')}"
            advice = f"{self._advice()}. To name all columns yourself, set {naming}"
            if may_be_index:
                advice += f". If the rows start with R's row names, set {options.setting('columns', '=FIELD')}"
            raise ValueError(f"line {row.line} has a value in {column}. {advice}")
        fields = dict(zip(names, cells, strict=False))
        if self.unnamed:
            del fields[""]
            if not names[0] and self.unnamed[0]:
                fields = {"": cells[0]} | fields
        return fields

    def _advice(self) -> str:
        return layout_advice(self._delimiter, self._options)


def _distinct(names: list[str]) -> list[str]:
    """Numbers the repetitions of a name, as in note, note_2, note_3."""
    taken, distinct = set(names), []
    numbers: dict[str, Iterator[int]] = {}
    for name in names:
        if name and name in numbers:
            distinct.append(next(new for number in numbers[name] if (new := f"{name}_{number}") not in taken))
        else:
            numbers[name] = count(2)
            distinct.append(name)
    return distinct
