"""Compares the values of a field with a literal, each in its own type.

A literal that cannot be read in that type is unequal. It gives a notice if the condition needs an order, or if the
field has no values of its kind.

Null and Booleans may be in any case. Every digit of a number counts. For a 32-bit float, the literal is rounded first.
A timestamp also equals Avro's stored number, and Debezium's times are recognized by `connect.name`. A duration may be
`2m` or `PT1H`. Enums are ordered by Avro's symbols or by Protobuf's numbers, which are valid literals too. Bytes are
hex, UTF-8 text, or what --decode prints.

Two texts that are both ISO 8601 times, numbers or UUIDs are compared as such, but 01234 and 1E3 equal only the same
text. Other text is ordered alphabetically. A key or header without a schema is text. Binary data of 2, 4 or 8 bytes is
also a big-endian integer, as Java's serializers write it.

A quoted literal is text. It equals no other spelling of a text, and a number only if --decode prints that in quotes.
"""

import operator
import re
from collections.abc import Callable
from dataclasses import dataclass
from decimal import Decimal
from typing import Any

from pykbroker.text import json_text, near_names, words
from pykbroker.workbench.schemas.floats import nearest_float
from pykbroker.workbench.schemas.typed import Binary, Branch, ExactNumber, Float32, Scalar, Symbol, Time, TimeKind
from pykbroker.workbench.serde.filtering.literal import WrittenTime, duration_of, number_of, time_of, uuid_of
from pykbroker.workbench.serde.filtering.notice import Findings
from pykbroker.workbench.serde.filtering.syntax import Condition

_ORDERS: dict[str, Callable[[Any, Any], bool]] = {
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
}
_TIME_EXAMPLES = {TimeKind.DATE: "2026-03-01", TimeKind.CLOCK: "14:00:00", TimeKind.DURATION: "1.5s or 2m"}
# The years 1973 to 5138. A number in another unit than the field's is outside this range.
_PLAUSIBLE_NANOS = 10**17, 10**20
# A zip code, a phone number or an article number such as 1E3 is not equal to another spelling of its number.
_CODE = re.compile(r"\+|-?0[0-9]|[0-9]+[eE][0-9]")
_DIGIT = re.compile(r"[0-9]")
_MINUTE, _SECOND = 60 * 10**9, 10**9
_HEX = re.compile(r"0[xX]((?:[0-9a-fA-F]{2})*)")
_PATTERN_OR_LIST = re.compile(r"[*%,]|^[~^]|^/.+/$|[;$]$")
_INTEGER_SIZES = (2, 4, 8)  # Java's ShortSerializer, IntegerSerializer and LongSerializer
_EXACT_NUMBERS = (int, Decimal)  # Python compares these exactly with a literal's Decimal, so they need no conversion

Pair = tuple[Any, Any]  # the value and the literal, converted to one type
_EQUAL: Pair = (0, 0)
_UNEQUAL: Pair = (0, 1)


@dataclass(slots=True)
class Raw:
    """A key, a value or a header without a schema. `parsed` is its JSON value, or else its text, or else `data`.

    `number` is set for a header that is shown as a number.
    """

    data: bytes
    parsed: Any
    number: int | None = None


class Comparison:
    """Tests one condition on many values.

    `problems` has a sentence for each way in which a value was not compared as written. `doubt` says why the
    condition probably does not mean what the user thinks. It is disproved when `has_hit` becomes true.
    `mismatch` describes a value of another kind than the literal. It is disproved when `has_same_kind` becomes true.
    """

    def __init__(self, condition: Condition) -> None:
        self.problems: dict[str, str] = {}
        self.doubt = ""
        self.has_hit = False
        self.mismatch = ""
        self.has_same_kind = False
        self._is_other_kind = False  # of the value that is being compared
        self._field, self._operator, self._literal = condition.field, condition.operator, condition.literal
        self._order = _ORDERS.get(condition.operator)
        self._relation = None if condition.operator == "contains" else self._order or operator.eq
        number = self._literal.number
        self._finite = number if number is not None and number.is_finite() else None
        self._written = words.name(self._literal.text)
        if not (self._order or self._literal.is_quoted) and _PATTERN_OR_LIST.search(self._literal.text):
            self.doubt = f"{self._written} is compared exactly as written. Wildcards and lists are not supported."

    def holds(self, value: Any) -> bool:
        if self._relation is None:
            is_hit = self._contains(value)
        elif type(value) in _EXACT_NUMBERS and self._finite is not None:
            is_hit = self._relation(value, self._finite)
            self.has_same_kind = True
        else:
            pair = self._compared(value)
            is_hit = pair is not None and self._relation(*pair)
        self.has_hit |= is_hit
        return is_hit != (self._operator == "!=")

    def merge(self, other: Findings) -> None:
        self.problems = other.problems | self.problems
        self.doubt = self.doubt or other.doubt
        self.has_hit |= other.has_hit
        self.mismatch = self.mismatch or other.mismatch
        self.has_same_kind |= other.has_same_kind

    def _compared(self, value: Any) -> Pair | None:
        """Works like _pair(), and notes a value of the literal's kind. Empty text often means a missing value."""
        if self.has_same_kind:
            return self._pair(value)
        self._is_other_kind = False
        pair = self._pair(value)
        self.has_same_kind = pair is not None and not self._is_other_kind and (pair[0] != "" or pair[1] == "")
        return pair

    def _equals(self, value: Any) -> bool:
        pair = self._compared(value)
        return pair is not None and bool(pair[0] == pair[1])

    def _contains(self, value: Any) -> bool:
        text = self._literal.text
        if isinstance(value, Branch):
            return (isinstance(value.value, dict) and text in value.names) or self._contains(value.value)
        if isinstance(value, Raw):
            if isinstance(value.parsed, dict | list | str):
                return self._contains(value.parsed)
            self.has_same_kind |= value.parsed is not None
            return value.parsed is not None and self._bytes() in value.data
        if isinstance(value, list):
            return any(map(self._equals, value))
        if isinstance(value, Binary) and self._bytes() in value.data:
            self.has_same_kind = True
            return True
        shown = value.shown if isinstance(value, Scalar) else value
        if isinstance(shown, dict):
            self.doubt = f"{self._field} is an object, so `contains` looks for a field named {self._written}."
        if isinstance(shown, str | dict):
            self.has_same_kind |= bool(shown)
            return text in shown
        if shown is not None:
            self._note_other_kind("is not text, an array or an object, so `contains` cannot be applied. Use =.")
        return False

    def _pair(self, value: Any) -> Pair | None:
        """Converts the literal to the type of the value. Returns None if they are neither equal nor ordered."""
        literal = self._literal
        while isinstance(value, Branch):
            value = value.value
        if isinstance(value, Raw):
            return self._raw(value)
        if literal.is_null and not self._order:
            shown = value.shown if isinstance(value, Symbol) else value
            if shown == literal.text != "null":
                self._tell(
                    "null", f"holds the text {self._written}, which also means null. Quote it to match only the text."
                )
                return _EQUAL
            if value == "":  # an unset field of proto3, or an empty cell
                self.doubt = f'{self._field} can be empty, which is not null. To match that, compare it with "".'
            return _EQUAL if value is None else _UNEQUAL
        match value:
            case None:
                return None
            case str():
                return self._text(value)
            case bool():
                if literal.boolean is None or self._order:
                    return self._mismatch("a boolean", "Write = true or = false.")
                return value, literal.boolean
            case int() | float() | Decimal() | ExactNumber() | Float32():
                return self._number(value)
            case Time():
                return self._typed_time(value)
            case Symbol():
                return self._symbol(value)
            case Binary():
                return self._binary(value)
            case list():
                return self._mismatch("an array", f"Write {self._field}[*] for any of its items.")
        return self._mismatch("an object", "Name one of its fields.")

    def _raw(self, raw: Raw) -> Pair | None:
        literal, data, parsed = self._literal, raw.data, raw.parsed
        if literal.is_null and parsed is None:
            return self._pair(None)
        if not self._order and not literal.is_null and data == self._bytes():
            return _EQUAL
        if raw.number is not None and literal.number is not None:
            return self._number(raw.number)
        if isinstance(parsed, dict | list):
            if literal.is_quoted and not self._order and literal.text.lstrip().startswith(("{", "[")):
                return json_text.compact(data.decode(errors="replace")), json_text.compact(literal.text)
            return self._pair(parsed)
        is_binary = isinstance(parsed, bytes) or (isinstance(parsed, str) and min(data, default=32) < ord("\t"))
        if len(data) in _INTEGER_SIZES and literal.number is not None:
            integer = int.from_bytes(data, signed=True)
            # The bytes of a large integer can be text by chance.
            if is_binary or (
                len(data) > 2 and isinstance(parsed, str) and not self._order and integer == literal.number
            ):
                return self._number(integer)
        if is_binary and not literal.is_null:
            if literal.number is not None:
                return self._mismatch("binary data", "Only 2, 4 or 8 bytes are read as an integer.")
            return self._binary(Binary(parsed, data))
        return self._pair(parsed if isinstance(parsed, str) else data.decode(errors="replace").strip())

    def _number(self, value: int | float | Decimal | ExactNumber | Float32) -> Pair | None:
        literal, wanted = self._literal, self._literal.number
        if literal.is_quoted and not self._order and isinstance(value, Scalar) and isinstance(value.shown, str):
            return self._text(value.shown)
        if wanted is None:
            advice = "Quotes mean text." if literal.is_quoted else ""
            return self._mismatch("a number", "Its unit is unknown, so give a number." if literal.time else advice)
        if isinstance(value, Float32):
            number, wanted = Decimal(value.number), Decimal(nearest_float(float(wanted)))
        elif isinstance(value, json_text.Number):
            exact = number_of(value.text)
            number = Decimal(value) if exact is None else exact
        else:
            number = value.number if isinstance(value, ExactNumber) else Decimal(str(value))
        if number.is_nan() or wanted.is_nan():
            return None if self._order else (number.is_nan(), wanted.is_nan())
        return number, wanted

    def _text(self, text: str) -> Pair | None:
        """Compares a string as a time or a number if both sides are one, because JSON often has them in strings."""
        literal = self._literal
        time = time_of(text)
        if time and literal.time:
            if self._order or not literal.is_quoted:
                return self._time(time.kind, time.nanos, literal.time)
            self.doubt = f"{self._written} is compared as text. To compare it as a time, remove the quotes."
        number = number_of(text) if literal.number is not None or self._order else None
        if not self._order:
            if time and not literal.time:
                self._note_other_kind(f"holds {time.kind.value}, but {self._written} is not in ISO 8601 format.")
            if number is not None and not (_CODE.match(text) or _CODE.match(literal.text)):
                return number, literal.number
            if literal.boolean is not None:
                return text.lower(), literal.text.lower()
            if literal.uuid and "-" in text and not literal.is_quoted:
                return uuid_of(text), literal.uuid
            if not self.has_hit and text != literal.text and text.strip().lower() == literal.text.strip().lower():
                self.doubt = f"{self._field} holds {words.name(text)}, not {self._written}. Case and spaces count."
            return text, literal.text
        if number is not None and literal.number is not None:
            return self._number(ExactNumber(text, number))
        if literal.duration is not None and (duration := duration_of(text)) is not None:
            return duration, literal.duration
        if self._finite is not None:
            return self._mismatch("text that is not a number")
        has_digits = _DIGIT.search(text) and _DIGIT.search(literal.text)  # whose alphabetical order misleads
        if time or number is not None or literal.time:
            kind = time.kind.value if time else "other text" if number is None else "a number"
            problem = f"holds {kind}, which cannot be compared with {self._written} except alphabetically."
            if has_digits:
                self._tell(kind, problem)
            else:
                self._note_other_kind(problem)
        elif has_digits:
            self._tell("digits", "is compared alphabetically, because it is not a plain number or an ISO 8601 time.")
        return text, literal.text

    def _typed_time(self, value: Time) -> Pair | None:
        literal = self._literal
        if value.kind is TimeKind.DURATION:
            wanted = 0 if literal.number == 0 else literal.duration
            return self._wrong_time(value.kind) if wanted is None else (value.nanos, wanted)
        if literal.time:
            return self._time(value.kind, value.nanos, literal.time)
        if literal.number is not None and literal.number.is_finite() and value.unit:
            low, high = (nanos // value.unit for nanos in _PLAUSIBLE_NANOS)
            is_plausible = value.kind in (TimeKind.INSTANT, TimeKind.LOCAL) and low <= literal.number < high
            if is_plausible or literal.number == 0 or isinstance(value.shown, int):
                return value.nanos // value.unit, literal.number
        return self._wrong_time(value.kind)

    def _time(self, kind: TimeKind, nanos: int, wanted: WrittenTime) -> Pair | None:
        if (kind is TimeKind.CLOCK) != (wanted.kind is TimeKind.CLOCK):
            return self._wrong_time(kind)
        if kind is TimeKind.LOCAL and wanted.kind is TimeKind.INSTANT:
            self._tell("zone", f"has no time zone, so it is taken as UTC to compare it with {self._written}.")
        start = wanted.nanos + (wanted.offset if kind is TimeKind.DATE else 0)
        is_within = start <= nanos < start + wanted.length
        if not self._order:
            if not is_within and 0 < nanos - start < (_SECOND if start % _MINUTE else _MINUTE):
                self.doubt = f"{self._field} holds a time shortly after {self._written}. For a period, use >= and <."
            return is_within, True
        if is_within and nanos > start and self._operator in (">", "<="):
            self._tell("start", f"is compared with the first moment of {self._written}, not with its end.")
        return nanos, start

    def _symbol(self, value: Symbol) -> Pair | None:
        literal = self._literal
        if literal.text in value.numbers:
            return value.number, value.numbers[literal.text]
        if value.is_numbered and literal.number is not None:
            return self._number(value.number)
        if "symbol" not in self.problems:
            near = near_names.closest(literal.text, value.numbers)
            advice = f"Did you mean {words.name(near[0])}?" if near else f"It has {words.names(value.numbers)}."
            self._tell("symbol", f"is an enum without the symbol {self._written}. {advice}")
        return None

    def _binary(self, value: Binary) -> Pair | None:
        if self._order:
            if self._literal.number is not None:
                return self._mismatch("binary data")
        elif value.shown == self._literal.text or value.data in (self._literal.uuid, self._utf8()):
            return _EQUAL
        elif self._literal.number is not None or self._literal.time:
            self.doubt = (
                f"{self._field} is binary data, so {self._written} is compared as text. For bytes, write 0x00ff."
            )
        return value.data, self._bytes()

    def _bytes(self) -> bytes:
        digits = _HEX.fullmatch(self._literal.text)
        return bytes.fromhex(digits[1]) if digits and not self._literal.is_quoted else self._utf8()

    def _utf8(self) -> bytes:
        return self._literal.text.encode(errors="surrogatepass")

    def _wrong_time(self, kind: TimeKind) -> Pair | None:
        return self._mismatch(kind.value, f"Write it like {_TIME_EXAMPLES.get(kind, '2026-03-01T14:00:00Z')}.")

    def _mismatch(self, kind: str, advice: str = "") -> Pair | None:
        problem = f"holds {kind}, which cannot be compared with {self._written}. {advice}".rstrip()
        if self._order:  # Such a value is certainly unequal, but it may well be greater or less.
            self._tell(kind, problem)
        else:
            self._note_other_kind(problem)
        return None

    def _note_other_kind(self, problem: str) -> None:
        self._is_other_kind = True
        self.mismatch = self.mismatch or f"{self._field} {problem}"

    def _tell(self, cause: str, problem: str) -> None:
        self.problems.setdefault(cause, f"{self._field} {problem}")
