"""Finds and escapes the text in a CSV file that a spreadsheet would evaluate as a formula."""

import re

_SIGN = "[-+=@]"
_SEPARATOR = r"[;\t\r\n]"  # spreadsheets may also start a cell after these characters
_FORMULA = re.compile(rf"\s*{_SIGN}")
_FORMULA_AFTER_SEPARATOR = re.compile(_SEPARATOR + _FORMULA.pattern)
# The sign is optional, so that a long run of line breaks is scanned only once.
_CELL_START = re.compile(rf'((?:^|{_SEPARATOR})[\s"]*)({_SIGN})?')
_NEGATIVE_NUMBER = re.compile(r"-[0-9]+(\.[0-9]+)?([eE][-+]?[0-9]+)?")


def is_formula(text: str) -> bool:
    return _FORMULA.match(text) is not None


def has_formula_after_separator(text: str) -> bool:
    return _FORMULA_AFTER_SEPARATOR.search(text) is not None


def escape_formulas(text: str) -> str:
    """Puts an apostrophe before each sign that could start a formula. A number stays as it is.

    Quotes would protect a separator only in a row's first cell, if the spreadsheet splits rows at semicolons.
    """
    if _NEGATIVE_NUMBER.fullmatch(text):
        return text
    return _CELL_START.sub(lambda start: f"{start[1]}'{start[2]}" if start[2] else start[0], text)
