"""Parses the text of a filter.

`==` is another spelling of `=`, and `<>` of `!=`.
"""

import json
import re
from collections.abc import Iterator
from typing import NamedTuple

from pykbroker.workbench.serde.filtering.literal import JSON_NUMBER, Literal

MAX_FILTER_LENGTH = 2000
MAX_CONDITIONS = 20
KEY, VALUE, HEADERS = "$key", "$value", "$headers"

_PARTS = {KEY: KEY, VALUE: VALUE, "$": VALUE, HEADERS: HEADERS, "$header": HEADERS}
# Word processors and chat programs replace straight quotes with the typographic ones.
_DOUBLE, _SINGLE = "\u201c\u201d\u201e\u00ab\u00bb", "\u2018\u2019\u201a"
_QUOTED = "|".join(
    [r'"(?:[^"\\]|\\.)*"', *(f"[{marks}][^{marks}]*[{marks}]" for marks in ("'", "`", _DOUBLE, _SINGLE))]
)
_NAME = r"""[^\s.\[\]=!<>"'(),&|~]+"""
_FIRST_STEP = re.compile(rf"(?P<quoted>{_QUOTED})|(?P<name>{_NAME})|(?=\[)")
_STEP = re.compile(
    rf"\.(?P<quoted>{_QUOTED})|\.(?P<name>{_NAME})|\[(?:(?P<index>-?[0-9]{{1,20}}|\*)|(?P<member>{_QUOTED}))\]"
)
_OPERATOR = re.compile(r"\s*(==?|!=|<>|<=|>=|<|>|(?<=\s)contains\b)\s*", re.IGNORECASE)
_SYNONYMS = {"==": "=", "<>": "!="}
_DATE_AND_CLOCK = r"[0-9]{4}-[0-9]{2}-[0-9]{2} (?=[0-9]{1,2}:)"  # a timestamp as --decode prints it needs no quotes
_LITERAL = re.compile(rf"""(?P<quoted>{_QUOTED})|(?:{_DATE_AND_CLOCK})?[^\s"'=!<>()\[\]{{}}&|]+""")
_AND = re.compile(r"\s+and(\s+|$)|\s*&&\s*", re.IGNORECASE)
_UNSUPPORTED = re.compile(r"(or|in|like|ilike|not|is|between|matches)\b|\|\||=?~", re.IGNORECASE)

Step = str | int | None  # a field, an index, or None for every item


class Condition(NamedTuple):
    """`part` is KEY, VALUE or HEADERS. `field` is the part and the path as the user wrote them."""

    field: str
    part: str
    path: list[Step]
    operator: str
    literal: Literal


def parse(text: str) -> list[Condition]:
    """Returns the conditions of a filter. Raises ValueError."""
    if len(text) > MAX_FILTER_LENGTH:
        raise ValueError(f"The filter has more than {MAX_FILTER_LENGTH:,} characters. Shorten it.")
    conditions = list(_Parser(text.strip()).conditions())
    if len(conditions) > MAX_CONDITIONS:
        raise ValueError(f"The filter has more than {MAX_CONDITIONS} conditions. Remove some.")
    return conditions


def is_bare_name(name: str) -> bool:
    """Returns whether a path can name this field without quotes."""
    return name not in _PARTS and re.fullmatch(_NAME, name) is not None


class _Parser:
    def __init__(self, text: str) -> None:
        self._text = text
        self._position = 0

    def conditions(self) -> Iterator[Condition]:
        yield self._condition()
        while self._position < len(self._text):
            self._expect(_AND, "`and` or the end (put a value with spaces in quotes)")
            yield self._condition()

    def _condition(self) -> Condition:
        first = self._expect(_FIRST_STEP, "a field, as in customer.id = 7")
        path: list[Step] = []
        if first[0] and first[0] not in _PARTS:
            path.append(first["name"] or self._unquote(first))
        while step := self._take(_STEP):
            if step["index"]:
                path.append(None if step["index"] == "*" else int(step["index"]))
            else:
                path.append(step["name"] or self._unquote(step, "quoted" if step["quoted"] else "member"))
        field, part = self._text[first.start() : self._position], _PARTS.get(first[0], VALUE)
        if part == HEADERS and len(path) > 1 and all(isinstance(step, str) for step in path):
            path = [".".join(map(str, path))]  # many header names contain dots
        if field.lower() == "not" and not _OPERATOR.match(self._text, self._position):
            raise self._error(first.start(), "a field, as in customer.id != 7")
        operator = self._expect(_OPERATOR, "one of =, !=, <, <=, >, >= and contains")[1].lower()
        operator = _SYNONYMS.get(operator, operator)
        return Condition(field, part, path, operator, self._literal(operator))

    def _literal(self, operator: str) -> Literal:
        token = self._expect(_LITERAL, "a number, a string in quotes, true, false or null")
        if token["quoted"]:
            return Literal(self._unquote(token), is_quoted=True)
        literal = Literal(token[0], is_quoted=False)
        if token[0] in ("null", "true", "false") and operator in ("<", "<=", ">", ">="):
            raise self._error(token.start(), f"a number or a string after {operator}")
        if literal.number is None and JSON_NUMBER.fullmatch(token[0]):
            raise self._error(token.start(), "a number with a smaller exponent")
        return literal

    def _take(self, pattern: re.Pattern[str]) -> re.Match[str] | None:
        if match := pattern.match(self._text, self._position):
            self._position = match.end()
        return match

    def _expect(self, pattern: re.Pattern[str], expected: str) -> re.Match[str]:
        if (match := self._take(pattern)) is None:
            raise self._error(self._position, expected)
        return match

    def _unquote(self, match: re.Match[str], group: str = "quoted") -> str:
        if not match[group].startswith('"'):
            return match[group][1:-1]
        try:
            return str(json.loads(match[group], strict=False))
        except ValueError:
            raise self._error(match.start(group), "a string with JSON's escapes, or one in single quotes") from None

    def _error(self, position: int, expected: str) -> ValueError:
        rest = self._text[position:].lstrip()
        word = _UNSUPPORTED.match(rest)
        remark = f" `{word[0]}` is not supported." if word else ""
        return ValueError(f"Invalid filter at {repr(rest[:30]) if rest else 'its end'}: expected {expected}.{remark}")
