"""Writes tables and JSON values as common programs do. It shares no code with the product."""

import json
import re
from collections.abc import Callable
from typing import NamedTuple

NUMBER = re.compile(r"-?\d+(\.\d+)?")


class Writer(NamedTuple):
    """`needs_quotes` gets a cell that has no delimiter, quote or line break. Without it, the program never quotes."""

    delimiter: str = ","
    needs_quotes: Callable[[str], bool] | None = lambda cell: False
    line_end: str = "\n"
    encoding: str = "utf-8"
    suffix: str = ".csv"
    null: str = ""
    decimal_mark: str = "."
    is_spreadsheet: bool = False  # all rows of a sheet are as wide as the widest
    has_index: bool = False
    first_line: str = ""
    counts_rows: bool = False
    is_aligned: bool = False

    def spelled(self, cell: str | None) -> str:
        """Returns the text that the program puts into a cell."""
        if cell is None:
            return self.null
        return cell.replace(".", self.decimal_mark) if NUMBER.fullmatch(cell) else cell

    def can_write(self, cell: str) -> bool:
        """Without quoting, these cells give the same bytes as another table does."""
        return bool(self.needs_quotes) or not (re.search(r'[\r\n\t\\]|^".*"$', cell) or self.delimiter in cell)

    def line(self, cells: list[str]) -> str:
        return self.delimiter.join(map(self._quoted, cells))

    def _quoted(self, cell: str) -> str:
        if self.needs_quotes and (re.search(r'["\r\n]', cell) or self.delimiter in cell or self.needs_quotes(cell)):
            return '"' + cell.replace('"', '""') + '"'
        return cell

    def table_lines(self, rows: list[list[str]]) -> list[str]:
        if not self.is_aligned:
            return list(map(self.line, rows))
        widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
        first, *others = ("|".join(f" {cell:{n}} " for cell, n in zip(row, widths, strict=True)) for row in rows)
        return [first, "+".join("-" * (width + 2) for width in widths), *map(str.rstrip, others)]

    def file(self, lines: list[str]) -> bytes:
        return "".join(line + self.line_end for line in [*filter(None, [self.first_line]), *lines]).encode(
            self.encoding
        )


def _is_text(cell: str) -> bool:
    return cell not in ("", "NA") and not NUMBER.fullmatch(cell.replace(",", "."))


_EXCEL = Writer(line_end="\r\n", is_spreadsheet=True)
WRITERS = {
    "Excel CSV": _EXCEL,
    "Excel CSV UTF-8": _EXCEL._replace(encoding="utf-8-sig"),
    "Excel with semicolons": _EXCEL._replace(delimiter=";", decimal_mark=",", encoding="utf-8-sig"),
    "Excel with a sep= line": _EXCEL._replace(delimiter=";", first_line="sep=;"),
    "Excel Unicode Text": _EXCEL._replace(
        delimiter="\t", encoding="utf-16", suffix=".tsv", needs_quotes=lambda cell: "," in cell
    ),
    "LibreOffice": Writer(is_spreadsheet=True),
    "LibreOffice with quoted text": Writer(";", _is_text, is_spreadsheet=True),
    "pandas": Writer(),
    "pandas with an index": Writer(has_index=True),
    "pandas with tabs": Writer("\t", suffix=".tsv", null="NaN"),
    "pandas with bars": Writer("|"),
    "R write.csv": Writer(",", _is_text, null="NA", has_index=True),
    "R write.csv2": Writer(";", _is_text, null="NA", decimal_mark=","),
    "psql --csv": Writer(),
    "psql COPY": Writer(null="\\N"),
    "psql -A": Writer("|", None, counts_rows=True),
    "psql aligned": Writer("|", None, counts_rows=True, is_aligned=True),
    "jq @csv": Writer(",", _is_text),
    "jq @tsv": Writer("\t", None, suffix=".tsv"),
}


def _pretty(value: object, indent: int | str = 2) -> str:
    return json.dumps(value, ensure_ascii=False, indent=indent) + "\n"


def compact(value: object) -> str:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))


JSON_WRITERS: dict[str, Callable[[list[object]], str]] = {
    "jq .": _pretty,
    "jq -c .": lambda values: compact(values) + "\n",
    "jq .[]": lambda values: "".join(map(_pretty, values)),
    "jq --tab .[]": lambda values: "".join(_pretty(value, "\t") for value in values),
    "jq -c .[]": lambda values: "".join(compact(value) + "\n" for value in values),
    "pandas": lambda values: json.dumps(values, separators=(",", ":")),
}
