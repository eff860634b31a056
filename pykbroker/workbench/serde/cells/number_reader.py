"""Reads the numbers of one column, and chooses its decimal mark.

Without evidence or an option, 1,234 is an error. So is 1.234, except for a fraction in a file with commas. Percentages,
mixed currencies and excess digits are errors. So is 1.23E+11 for an exact type, because a spreadsheet drops digits.
"""

import math
import re
from decimal import MAX_PREC, ROUND_HALF_UP, Decimal, localcontext
from typing import Any, Final

from pykbroker.text import json_text
from pykbroker.workbench.serde.cells.context import Context, Mismatch
from pykbroker.workbench.serde.cells.conventions import AmbiguousError, CellError, Convention
from pykbroker.workbench.serde.cells.numbers import numeral_of
from pykbroker.workbench.serde.options import PERCENT_UNITS

_JSON: Final = json_text.decoder()
_NOT_FINITE: Final = {"nan": "NaN", "inf": "Infinity", "infinity": "Infinity", "∞": "Infinity"}
PLAIN_INTEGER: Final = re.compile(r"-?[1-9][0-9]{0,30}|0")
PLAIN_NUMBER: Final = re.compile(r"-?(?:0|[1-9][0-9]{0,99})(?:\.[0-9]{1,99})?(?:[eE][-+]?[0-9]{1,4})?")
# The usual spellings of a fraction. The group matches if the point could also separate thousands.
_WITH_POINT: Final = re.compile(r"-?(?:([1-9][0-9]{0,2}\.[0-9]{3})|(?:0|[1-9][0-9]{0,30})\.[0-9]{1,30})")
_SHORTENED: Final = re.compile(r"-?[1-9]\.([0-9]{2,})[eE]\+(1[1-9]|[2-9][0-9])")  # as Excel shows 12 digits or more
_MAX_DIGITS = 600


class NumberReader:
    """Its methods raise Mismatch or ValueError."""

    def __init__(self, context: Context, *, may_be_null: bool) -> None:
        self._context, self._may_be_null = context, may_be_null
        given = context.options.mark_of(context.name, context.field)
        self.mark = Convention(given, self._mark_setting, context.evidence, context.evidence.marks)
        self._symbol = ""
        self._short_integer = ""  # a cell such as 100, which suggests that 3.000 in the same column is an integer too

    def integer(self, cell: str) -> int:
        text = self.digits(cell, 0, is_exact=True)
        if text.isdigit() and len(text) <= _MAX_DIGITS:
            return int(text)
        number = Decimal(text)
        if number.adjusted() > _MAX_DIGITS:
            raise Mismatch
        if number == int(number):
            return int(number)
        if not self._context.has_one_type:
            raise Mismatch
        return int(self.rounded(cell, number, 0))

    def decimal(self, scale: int | None, cell: str) -> Decimal:
        number = Decimal(self.digits(cell, scale, is_exact=True))
        if scale is None or not self._context.has_one_type or -int(number.as_tuple().exponent) <= scale:
            return number
        return self.rounded(cell, number, scale)

    def real(self, cell: str) -> Any:
        try:
            text = self.digits(cell)
        except Mismatch:
            word = _NOT_FINITE.get(cell.lower().lstrip("+-"))
            if word is None or (word == "NaN" and self._may_be_null and cell != word):
                raise
            return f"-{word}" if cell.startswith("-") and word != "NaN" else word
        if math.isinf(float(text)):
            raise Mismatch
        return _JSON.parse_float(text) if "." in text else _JSON.raw_decode(text)[0]

    def digits(self, cell: str, scale: int | None = None, *, is_exact: bool = False) -> str:
        """Returns the number in JSON's spelling. The field holds `scale` digits after the point."""
        if "." not in cell and PLAIN_INTEGER.fullmatch(cell):
            if len(cell) <= 4 and 0 < abs(int(cell)) < 1000:
                self._short_integer = cell
            return cell
        if usual := _WITH_POINT.fullmatch(cell):
            if not usual[1] and self.mark.is_known("."):
                return cell
            return self._choose(cell, {".": cell, ",": cell.replace(".", "")} if usual[1] else {".": cell}, scale)
        if (numeral := numeral_of(cell)) is None:
            raise Mismatch
        readings = numeral.readings
        is_same = len(readings) == 2 and readings["."] == readings[","]
        text = readings["."] if is_same else self._choose(cell, readings, scale)
        if is_exact and "rounded" not in self._context.units:
            self._check_shortened(cell, text)
        return self._without_symbol(cell, text, numeral.symbol) if numeral.symbol else text

    def _mark_setting(self, mark: str) -> str:
        """Names the column too if another column may need the other mark."""
        context = self._context
        is_mixed = context.evidence.marks or context.options.decimal
        if is_mixed and mark != context.options.decimal.get(None):
            return context.setting("decimal", mark)
        return context.options.setting("decimal", mark)

    def _choose(self, cell: str, readings: dict[str, str], scale: int | None) -> str:
        is_open = len(readings) == 2 and not self.mark.is_settled
        return self.mark.choose(cell, readings, self._likely_mark(cell, readings, scale) if is_open else None)

    def _likely_mark(self, cell: str, readings: dict[str, str], scale: int | None) -> str:
        """Returns the decimal mark for 1.234 or 1,234 if its own column does not show it. Raises AmbiguousError."""
        own, other = ".," if "." in readings["."] else ",."
        shown, has_commas = self.mark.in_file, self._context.evidence.is_point_usual
        has_room = scale is None or scale >= 3
        # A program that writes 3.000 for three would also write 100.000 for a hundred.
        is_padded = bool(self._short_integer) and readings[own].endswith("0")
        if other in shown:
            # Another column does not turn the latitude 52.520 into 52520.
            if own not in shown and (not has_room or (other == "." and has_commas)):
                return other
            raise self.mark.ambiguous(cell, readings, f"Another column has {shown[other][:60]!r}. ")
        if (has_room or not is_padded) if own in shown else (own == "." and has_commas and has_room and not is_padded):
            return own
        raise self.mark.ambiguous(cell, readings, f"The column also has {self._short_integer!r}. " * is_padded)

    def rounded(self, cell: str, number: Decimal, scale: int) -> Decimal:
        with localcontext(prec=MAX_PREC):
            result = number.quantize(Decimal(1).scaleb(-scale), ROUND_HALF_UP)
        if result != number:
            self._context.allow_rounding(cell, f"{result:f}")
        return result

    def _check_shortened(self, cell: str, text: str) -> None:
        if (match := _SHORTENED.fullmatch(text)) and len(match[1]) < int(match[2]):
            problem = f"{cell!r} is how a spreadsheet shortens a long number, so its last digits may be lost"
            rounding = f"set {self._context.unit('rounded')} to store {Decimal(text):f}"
            raise CellError(problem, f". Export the column with all digits, or {rounding}")

    def _without_symbol(self, cell: str, text: str, symbol: str) -> str:
        context = self._context
        if symbol != "%" and "any-currency" in context.units:
            return text
        if self._symbol not in ("", symbol):
            problem = f"{cell!r} has the unit {symbol}, but other cells of the column have {self._symbol}"
            raise ValueError(f"{problem}. Set {context.unit('any-currency')} to store amounts without their currency")
        self._symbol = symbol
        if symbol != "%":
            return text
        readings = {"percent": text, "fraction": f"{Decimal(text).scaleb(-2):f}"}
        if unit := context.given_unit(PERCENT_UNITS):
            return readings[unit]
        raise AmbiguousError(cell, {context.unit(unit): reading for unit, reading in readings.items()})
