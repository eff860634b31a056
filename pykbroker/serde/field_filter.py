"""Selects records by the fields of their decoded values, as in `customer.id = 7 and price > 10`."""

import json
import operator
import re
from collections.abc import Callable, Iterator
from decimal import Decimal, InvalidOperation
from typing import Any, NamedTuple

from pykbroker.serde.decoding import BINARY, Decoded, Lookup, decode
from pykbroker.serde.framing import Headers
from pykbroker.text import json_text

MAX_FILTER_LENGTH = 2000
MAX_CONDITIONS = 20

_QUOTED = r""""(?:[^"\\]|\\.)*"|'[^']*'"""
_NAME = r"""[^\s.\[\]=!<>"'(),&|~]+"""
_FIRST_STEP = re.compile(rf"(?P<name>{_NAME})|(?P<quoted>{_QUOTED})|(?=\[)")
_STEP = re.compile(
    rf"\.(?P<name>{_NAME})|\.(?P<quoted>{_QUOTED})|\[(?:(?P<index>-?[0-9]{{1,9}}|\*)|(?P<member>{_QUOTED}))\]"
)
_OPERATOR = re.compile(r"\s*(==?|!=|<=|>=|<(?!>)|>|(?<=\s)contains\b)\s*", re.IGNORECASE)
_LITERAL = re.compile(rf"""(?P<quoted>{_QUOTED})|[^\s"'=!<>()\[\]{{}}&|]+""")
_AND = re.compile(r"\s+and(\s+|$)", re.IGNORECASE)
_NUMBER = re.compile(r"-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][-+]?[0-9]+)?")
_CONSTANTS = {"null": None, "true": True, "false": False}
_ORDERS: dict[str, Callable[[Any, Any], bool]] = {
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
}

Step = str | int | None  # a field, an index, or None for every item
Literal = str | Decimal | bool | None


class _Condition(NamedTuple):
    """`spelling` is the literal as text, which `contains` looks for."""

    is_key: bool
    path: list[Step]
    operator: str
    literal: Literal
    spelling: str

    def holds(self, decoded: Decoded) -> bool:
        if decoded.format == BINARY or (self.path and not isinstance(decoded.value, dict | list)):
            return False
        values = [decoded.value]
        for step in self.path:
            values = [child for value in values for child in _children(value, step)]
        return any(map(self._compare, values))

    def _compare(self, value: Any) -> bool:
        if self.operator == "contains":
            if isinstance(value, list):
                return any(map(self._equals, value))
            return isinstance(value, str | dict) and self.spelling in value
        if self.operator not in _ORDERS:
            return self._equals(value) != (self.operator == "!=")
        if isinstance(self.literal, Decimal):
            value = _number(value)
        return isinstance(value, type(self.literal)) and _ORDERS[self.operator](value, self.literal)

    def _equals(self, value: Any) -> bool:
        if isinstance(self.literal, Decimal):
            return _number(value) == self.literal
        return value == self.literal if isinstance(self.literal, str) else value is self.literal


class FieldFilter:
    """Conditions that are joined by `and`. Each has a path, an operator and a literal.

    A path starts in the value, or with `$key` in the key. `$value` is the whole value, and `[*]` is any item of an
    array. A missing field is null. A number also matches a string with that number, because decimals are decoded as
    strings. Data that cannot be decoded matches nothing.
    """

    def __init__(self, text: str) -> None:
        """Parses the filter. Raises ValueError."""
        if len(text) > MAX_FILTER_LENGTH:
            raise ValueError(f"The filter has more than {MAX_FILTER_LENGTH:,} characters. Shorten it.")
        self._conditions = list(_Parser(text.strip()).conditions())
        if len(self._conditions) > MAX_CONDITIONS:
            raise ValueError(f"The filter has more than {MAX_CONDITIONS} conditions. Remove some.")

    def matches(self, key: bytes | None, value: bytes | None, headers: Headers, lookup: Lookup) -> bool:
        """Returns whether a record matches."""
        return self.accepts(lambda is_key: decode(key if is_key else value, headers, lookup, is_key=is_key))

    def accepts(self, decoded: Callable[[bool], Decoded]) -> bool:
        """Returns whether all conditions hold. `decoded(is_key)` is called at most once for the key and the value."""
        parts: dict[bool, Decoded] = {}
        for condition in self._conditions:
            if condition.is_key not in parts:
                parts[condition.is_key] = decoded(condition.is_key)
            if not condition.holds(parts[condition.is_key]):
                return False
        return True


class _Parser:
    def __init__(self, text: str) -> None:
        self._text = text
        self._position = 0

    def conditions(self) -> Iterator[_Condition]:
        yield self._condition()
        while self._position < len(self._text):
            self._expect(_AND, "`and` or the end (put a value with spaces in quotes; `or` is not supported)")
            yield self._condition()

    def _condition(self) -> _Condition:
        first = self._expect(_FIRST_STEP, "a field, as in customer.id = 7")
        path: list[Step] = []
        if first[0] and first[0] not in ("$key", "$value", "$"):
            path.append(first["name"] or self._unquote(first))
        while step := self._take(_STEP):
            if step["index"]:
                path.append(None if step["index"] == "*" else int(step["index"]))
            else:
                path.append(step["name"] or self._unquote(step, "quoted" if step["quoted"] else "member"))
        name = self._expect(_OPERATOR, "one of =, !=, <, <=, >, >= and contains")[1].lower()
        token = self._expect(_LITERAL, "a number, a string in quotes, true, false or null")
        spelling = self._unquote(token) if token["quoted"] else token[0]
        literal: Literal = spelling
        if not token["quoted"] and spelling in _CONSTANTS:
            literal = _CONSTANTS[spelling]
            if name in _ORDERS:
                raise self._error(token.start(), f"a number or a string after {name}")
        elif not token["quoted"] and _NUMBER.fullmatch(spelling) and (literal := _number(spelling)) is None:
            raise self._error(token.start(), "a number with a smaller exponent")
        return _Condition(first[0] == "$key", path, name, literal, spelling)

    def _take(self, pattern: re.Pattern[str]) -> re.Match[str] | None:
        if match := pattern.match(self._text, self._position):
            self._position = match.end()
        return match

    def _expect(self, pattern: re.Pattern[str], expected: str) -> re.Match[str]:
        if (match := self._take(pattern)) is None:
            raise self._error(self._position, expected)
        return match

    def _unquote(self, match: re.Match[str], group: str = "quoted") -> str:
        if match[group].startswith("'"):
            return match[group][1:-1]
        try:
            return str(json.loads(match[group], strict=False))
        except ValueError:
            raise self._error(match.start(group), "a string with JSON's escapes, or one in single quotes") from None

    def _error(self, position: int, expected: str) -> ValueError:
        rest = self._text[position:].lstrip()
        return ValueError(f"Invalid filter at {repr(rest[:30]) if rest else 'its end'}: expected {expected}.")


def _children(value: Any, step: Step) -> list[Any]:
    if step is None:
        return value if isinstance(value, list) else []
    if isinstance(step, int) and isinstance(value, list):
        return [value[step] if -len(value) <= step < len(value) else None]
    return [value.get(str(step)) if isinstance(value, dict) else None]


def _number(value: Any) -> Decimal | None:
    """Returns the exact value of a number, or of a string that holds one. Returns None for anything else."""
    if isinstance(value, json_text.Number):
        value = value.text
    elif isinstance(value, int | float | Decimal) and not isinstance(value, bool):
        value = str(value)
    try:
        return Decimal(value) if isinstance(value, str) and _NUMBER.fullmatch(value) else None
    except InvalidOperation:  # the exponent is out of range
        return None
