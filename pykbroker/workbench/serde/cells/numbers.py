"""Parses numbers as spreadsheets write them: 1.234,5, 1 234.5, 12,34,567, (5.00), 12 €, 12%.

It also accepts `12,-`, and `$ -` for zero.
"""

import re
import unicodedata
from typing import Final, NamedTuple

_SPACES = " \xa0\u202f\u2009"
_SIGNS: Final = str.maketrans(
    {"\u2212": "-", "\u2019": "'", "\u02bc": "'", "\u066c": "'", "\u066b": ".", "\u066a": "%"}
    | dict.fromkeys(_SPACES, " ")
    | dict.fromkeys("\u200e\u200f\u061c")  # direction marks
    | dict(zip("\uff0e\uff0c\uff0d\uff0f\uff1a\uff05", ".,-/:%", strict=True))  # full width
)
_CODES = "USD|EUR|GBP|CHF|JPY|CNY|INR|CAD|AUD|BRL|MXN|SEK|NOK|DKK|PLN|CZK|HUF|RUB|TRY|ZAR|KRW"
_CURRENCY = rf"[A-Z]{{0,2}}[$¢-¥\u20a0-\u20bf\uffe5]|{_CODES}|kr\.?|zł|Kč|Ft|Fr\.|Rs\.?|lei|руб\.?|円|元"
_PARTS: Final = re.compile(
    rf"(?P<sign>[-+]?)(?:(?P<before>{_CURRENCY}|%) *(?P<inner>-?))?(?P<digits>[0-9.,](?:[0-9.,' ]*[0-9.,])?)"
    rf"(?P<exponent>[eE][-+]?0*[0-9]{{1,4}})?(?P<trailing>-?)(?: ?(?P<after>{_CURRENCY}|%))?"
)
# For each decimal mark: groups of three digits, or as in India, of two before the last three.
_DIGITS: Final = {
    mark: re.compile(
        rf"(?P<whole>[0-9]*|[1-9][0-9]{{0,2}}(?P<a>[{other}' ])[0-9]{{3}}(?:(?P=a)[0-9]{{3}})*"
        rf"|[1-9][0-9]?(?P<b>[{other}' ])(?:[0-9]{{2}}(?P=b))+[0-9]{{3}})(?:[{mark}](?P<fraction>[0-9]*))?"
    )
    for mark, other in (".,", ",.")
}
_DASH_FOR_CENTS: Final = re.compile(r"(?<=[0-9][.,])[-\u2013\u2014]{1,2}")  # 12,- is 12,00
_DASH_FOR_ZERO: Final = re.compile(rf"({_CURRENCY}) *[-\u2013]|[-\u2013] +({_CURRENCY})")  # the accounting format
_MAX_LENGTH = 4000


class Numeral(NamedTuple):
    """`readings` has the number in JSON's spelling for each decimal mark that fits. `symbol` is % or a currency."""

    readings: dict[str, str]
    symbol: str = ""


def in_ascii(cell: str) -> str:
    """Replaces the digits, spaces and signs of other scripts."""
    if cell.isascii():
        return cell
    return re.sub(r"\d", lambda digit: str(unicodedata.decimal(digit[0])), cell.translate(_SIGNS))


def numeral_of(cell: str) -> Numeral | None:
    text = in_ascii(cell) if len(cell) <= _MAX_LENGTH else ""
    if zero := _DASH_FOR_ZERO.fullmatch(text):
        return Numeral(dict.fromkeys(".,", "0"), zero[1] or zero[2])
    text = _DASH_FOR_CENTS.sub("00", text)
    is_debit = text.startswith("(") and text.endswith(")")  # accountants write (5.00) for -5.00
    parts = _PARTS.fullmatch(text[1:-1] if is_debit else text)
    if parts is None or (parts["before"] and parts["after"]):
        return None
    signs = "-" * is_debit + parts["sign"] + (parts["inner"] or "") + parts["trailing"]
    readings = {}
    for mark, pattern in _DIGITS.items():
        digits = pattern.fullmatch(parts["digits"])
        # A number with an exponent has no groups.
        if digits and (digits["whole"] or digits["fraction"]) and not (parts["exponent"] and digits["a"]):
            whole = re.sub("[^0-9]", "", digits["whole"]).lstrip("0") or "0"
            fraction = f".{digits['fraction']}" if digits["fraction"] else ""
            readings[mark] = f"{signs.strip('+')}{whole}{fraction}{parts['exponent'] or ''}"
    return Numeral(readings, parts["before"] or parts["after"] or "") if readings and len(signs) < 2 else None
