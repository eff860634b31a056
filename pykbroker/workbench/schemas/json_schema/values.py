"""JSON values: exact numbers, equality, and conversion from and to Python's types."""

import base64
import datetime
import math
import uuid
from collections.abc import Hashable, Iterable, Mapping
from decimal import Decimal, InvalidOperation
from itertools import repeat
from typing import Any, Final, cast

from pykbroker.text.json_text import Number, dumps, loads
from pykbroker.workbench.schemas.base import MAX_VALUE_DEPTH, MAX_VALUE_ITEMS, DataError
from pykbroker.workbench.schemas.json_schema.work import Budget

MAX_NUMBER_LENGTH: Final = 600

_MAX_INTEGER: Final = 10**MAX_NUMBER_LENGTH
_TOO_DEEP: Final = f"the value is nested more than {MAX_VALUE_DEPTH} levels deep"
_TOO_MANY: Final = f"the value has more than {MAX_VALUE_ITEMS} fields and items"
_TOO_LONG: Final = f"the number must be finite, and have at most {MAX_NUMBER_LENGTH} digits"
_TYPE_NAMES: Final[dict[type, str]] = {
    type(None): "null",
    bool: "boolean",
    list: "array",
    **dict.fromkeys((int, float, Number), "number"),
}
_UNCHANGED: Final = frozenset({str, bool, type(None)})
_NUMBERS: Final = (int, float, Decimal)
_OBJECTS: Final = (dict, Mapping)  # the test for dict is faster
_ARRAYS: Final = (list, tuple)

Path = tuple[str | int, ...]


def path_text(path: Path) -> str:
    """Returns a path such as `customer.phones[2]`."""
    return "".join(f"[{step}]" if isinstance(step, int) else f".{step[:100]}" for step in path).removeprefix(".")


def show(value: Any) -> str:
    """Returns the start of a value's JSON, for an error message. The work does not depend on the value's size."""
    if isinstance(value, dict):
        return "an object"
    if isinstance(value, list):
        items = ["..." if isinstance(item, dict | list) else show(item) for item in value[:10]]
        return f"[{', '.join(items)}{', ...' * (len(value) > 10)}]"
    text = dumps(value[:81] if isinstance(value, str) else value).decode()
    return text if len(text) <= 80 else f"{text[:77]}..."


def type_name(value: Any) -> str:
    """Returns the JSON type of a value. Integers are numbers."""
    return _TYPE_NAMES.get(type(value)) or ("object" if isinstance(value, dict) else "string")


def is_number(value: Any) -> bool:
    return isinstance(value, int | float) and not isinstance(value, bool)


def exact(number: float) -> Decimal:
    """Returns the number as it is written in JSON, so that 0.1 is one tenth."""
    return Decimal(_spelling(number))


def _spelling(number: float) -> str:
    return number.text if isinstance(number, Number) else repr(number)


def is_integer(value: Any) -> bool:
    """Returns whether the value is a number without a fraction, as 1 and 1.0 are."""
    return is_number(value) and (isinstance(value, int) or is_multiple(value, 1))


def is_multiple(number: float, factor: float) -> bool:
    """Returns whether `number` is exactly a multiple of `factor`, without expanding an exponent such as 1e999999."""
    (digits, exponent), (divisor, divisor_exponent) = _scaled(number), _scaled(factor)
    shift = exponent - divisor_exponent
    return digits == 0 or (shift >= 0 and digits * pow(10, shift, divisor) % divisor == 0)


def _scaled(number: float) -> tuple[int, int]:
    """Returns the digits without trailing zeros, and the power of ten."""
    mantissa, _, exponent = _spelling(number).lower().partition("e")
    whole, _, fraction = mantissa.lstrip("-").partition(".")
    significant = (whole + fraction).rstrip("0")
    return int(significant or "0"), int(exponent or "0") + len(whole) - len(significant)


def identity(value: Any, budget: Budget) -> Hashable:
    """Returns a key that is equal for equal JSON values: 1 equals 1.0, but not true."""
    if isinstance(value, str):
        budget.spend(1 + len(value) // 1000)
        return value
    budget.spend(1)
    if isinstance(value, list):
        return tuple([identity(item, budget) for item in value])
    if isinstance(value, dict):
        return frozenset([(name, identity(member, budget)) for name, member in value.items()])
    if is_number(value):
        # Numbers become bytes, because a client could choose numbers that all have the same hash.
        digits, exponent = _scaled(value)
        budget.spend(3 + digits.bit_length() // 30)
        return b"%d %d %d" % (_spelling(value)[0] == "-", digits, exponent) if digits else b"0"
    return cast("Hashable", value)


def parse(data: bytes) -> Any:
    """Parses JSON within the limits of a value. Raises DataError."""
    try:
        value = loads(data)
    except RecursionError as error:
        raise DataError(_TOO_DEEP) from error
    except ValueError as error:
        raise DataError(f"the data is not valid JSON: {error}") from error
    level, count = [value], -1
    for _ in range(MAX_VALUE_DEPTH + 1):
        count += len(level)
        if count > MAX_VALUE_ITEMS:
            raise DataError(_TOO_MANY)
        containers = (
            each.values() if isinstance(each, dict) else each for each in level if isinstance(each, dict | list)
        )
        level = [member for container in containers for member in container]
        if not level:
            return value
    raise DataError(_TOO_DEEP)


def with_python_numbers(value: Any) -> Any:
    """Replaces each Number in a parsed value with a float, or with a Decimal if a float would change its value."""
    if isinstance(value, list):
        return list(map(with_python_numbers, value))
    if isinstance(value, dict):
        return dict(zip(value, map(with_python_numbers, value.values()), strict=True))
    if not isinstance(value, Number):
        return value
    if not _is_decimal(value):
        return value.text
    return float(value) if exact(float(value)) == exact(value) else exact(value)


def _is_decimal(number: Number) -> bool:
    """Returns whether the exponent is within the range of Decimal, which is 18 digits."""
    try:
        return Decimal(number.text).is_finite()
    except InvalidOperation:
        return False


def convert(value: Any) -> Any:
    """Returns a copy of a Python value that has only the types of JSON, and is within the limits. Raises DataError."""
    return _Converter().convert(value, ())


class _Converter:
    __slots__ = ("_items",)

    def __init__(self) -> None:
        self._items = 0

    def convert(self, value: Any, path: Path) -> Any:
        if isinstance(value, _NUMBERS) and not isinstance(value, bool):
            return _number(value, path)
        if isinstance(value, _OBJECTS):
            if not all(map(isinstance, value, repeat(str))):
                raise DataError("the keys of an object must be strings", path_text(path))
            members = dict(value.items())
            self._convert_members(members, members.items(), path)
            return members
        if isinstance(value, _ARRAYS):
            items = list(value)
            self._convert_members(items, enumerate(items), path)
            return items
        return value if value is None or isinstance(value, str | bool) else _text(value, path)

    def _convert_members(self, copy: Any, members: Iterable[tuple[str | int, Any]], path: Path) -> None:
        self._items += len(copy)
        if self._items > MAX_VALUE_ITEMS:
            raise DataError(_TOO_MANY)
        if copy and len(path) >= MAX_VALUE_DEPTH:
            raise DataError(_TOO_DEEP, path_text(path[:5]))
        for key, member in members:
            if type(member) not in _UNCHANGED:
                copy[key] = self.convert(member, (*path, key))


def _number(value: float | Decimal, path: Path) -> float:
    if isinstance(value, Decimal) and value.is_finite():
        value = Number(str(value))
    if isinstance(value, Number):
        if len(value.text) <= MAX_NUMBER_LENGTH and _is_decimal(value):
            return value
    elif isinstance(value, int):
        if abs(value) < _MAX_INTEGER:
            return int(value)
    elif isinstance(value, float) and math.isfinite(value):
        return float(value)
    raise DataError(_TOO_LONG, path_text(path))


def _text(value: Any, path: Path) -> str:
    if isinstance(value, datetime.date | datetime.time):
        return value.isoformat()
    if isinstance(value, uuid.UUID):
        return str(value)
    if isinstance(value, bytes | bytearray):
        return base64.b64encode(value).decode()  # as Jackson writes bytes
    raise DataError(f"JSON has no form for a {type(value).__name__}", path_text(path))
