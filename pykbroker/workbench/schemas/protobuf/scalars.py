"""Encodes what a user gives for a scalar field as a value of its type. Protobuf's JSON forms are accepted."""

import base64
import math
import re
from collections.abc import Callable, Mapping
from decimal import Decimal
from typing import Any, Final

from pykbroker.text import json_text
from pykbroker.text.json_text import Number
from pykbroker.workbench.schemas.base import DataError
from pykbroker.workbench.schemas.floats import FLOAT_OVERFLOW
from pykbroker.workbench.schemas.protobuf import wire
from pykbroker.workbench.schemas.protobuf.tree import Enum

NUMBER: Final = re.compile(r"[-+]?(?:[0-9]{1,2000}(?:\.[0-9]{0,2000})?|\.[0-9]{1,2000})(?:[eE][-+]?[0-9]{1,4})?")
MAX_EXACT_DOUBLE: Final = 2**53
_DOUBLE_OVERFLOW: Final = 2**1024 - 2**970
_BASE64: Final = re.compile(r"[A-Za-z0-9+/_-]*={0,2}")
_TRUTH: Final = {"true": True, "false": False, "1": True, "0": False}


def mismatch(expected: str, value: Any) -> DataError:
    """Returns the error for a value that is not what the field needs."""
    if isinstance(value, str | bytes):
        shown = repr(value[:50])
    elif value is None or isinstance(value, float) or (isinstance(value, int) and value.bit_length() < 200):
        shown = repr(value)
    else:
        shown = f"a value of type {type(value).__name__}"
    return DataError(f"expected {expected}, but got {shown}")


def enum_number(enum: Enum, value: Any) -> int:
    """Returns the number for a name or a number. Only an open enum, as in proto3, holds a number without a name."""
    if value is None and enum.full_name == "google.protobuf.NullValue":
        return 0
    if isinstance(value, str) and value in enum.numbers:
        return enum.numbers[value]
    if _number(value) is None or (enum.is_closed and integer("int32", value) not in enum.names):
        names = ", ".join(value.name for value in enum.values[:10]) + (", ..." if len(enum.values) > 10 else "")
        raise mismatch(f"a value of {enum.full_name} ({names})", value)
    return integer("int32", value)


def _number(value: Any) -> int | float | Decimal | None:
    if isinstance(value, str):
        return Decimal(value) if NUMBER.fullmatch(value.strip()) else None
    if isinstance(value, Decimal):
        return value if value.is_finite() else None
    return value if isinstance(value, int | float) and not isinstance(value, bool) else None


def _integer_encoder(type_name: str) -> Callable[[Any], bytes]:
    valid, pack = wire.INTEGER_RANGES[type_name], wire.packer(type_name)
    start, stop = valid.start, valid.stop
    return lambda value: pack(value if type(value) is int and start <= value < stop else integer(type_name, value))


def _real_encoder(type_name: str) -> Callable[[Any], bytes]:
    pack = wire.packer(type_name)
    return lambda value: pack(
        value if isinstance(value, float) and abs(value) < FLOAT_OVERFLOW else _real(type_name, value)
    )


def integer(type_name: str, value: Any) -> int:
    number, valid = _number(value), wire.INTEGER_RANGES[type_name]
    if number is None or not valid.start <= number < valid.stop or number != int(number):
        raise mismatch(f"an integer from {valid.start} to {valid.stop - 1} ({type_name})", value)
    if isinstance(number, float) and abs(number) >= MAX_EXACT_DOUBLE:
        raise mismatch("an integer or a string, because a float of this size is not exact", value)
    return int(number)


def _real(type_name: str, value: Any) -> float:
    is_float = isinstance(value, float) and not isinstance(value, Number)  # a Number such as 3e308 has overflowed
    if value in ("NaN", "Infinity", "-Infinity") or (is_float and not math.isfinite(value)):
        return float(value)
    number = _number(value)
    real = math.inf if number is None or not -_DOUBLE_OVERFLOW < number < _DOUBLE_OVERFLOW else float(number)
    if abs(real) >= (FLOAT_OVERFLOW if type_name == "float" else math.inf):
        raise mismatch(f"a number in the range of {type_name}", value)
    return real


def _bool(value: Any) -> bytes:
    # JSON has the key of a map as a string.
    truth = _TRUTH.get(value.strip().lower()) if isinstance(value, str) else value
    if not isinstance(truth, bool):
        raise mismatch("true or false", value)
    return b"\1" if truth else b"\0"


def _string(value: Any) -> bytes:
    if isinstance(value, str):
        try:
            return value.encode()
        except UnicodeEncodeError:
            raise mismatch("a string of valid Unicode", value) from None
    raise mismatch("a string", value)


def proto2_string(value: Any) -> bytes:
    """Encodes a string that may have any bytes. The decoder returns those that are not UTF-8 as {"base64": ...}."""
    return _bytes(value["base64"]) if isinstance(value, Mapping) and list(value) == ["base64"] else _string(value)


def _standard_string(value: Any) -> bytes:
    return json_text.dumps(value) if isinstance(value, int | float) else _string(value)


def _standard_bool(value: Any) -> bytes:
    if isinstance(value, str) and value not in ("true", "false"):
        raise mismatch("true or false", value)
    return _bool(value)


def _bytes(value: Any) -> bytes:
    if isinstance(value, bytes | bytearray | memoryview):
        return bytes(value)
    if not isinstance(value, str) or not _BASE64.fullmatch(value) or len(value.rstrip("=")) % 4 == 1:
        raise mismatch("bytes, or a string in base64", value)
    # Both alphabets are valid. urlsafe_b64decode() warns of "+" and "/" from Python 3.15, and will drop them.
    return base64.b64decode(value.rstrip("=").replace("-", "+").replace("_", "/") + "==")


# For each scalar type, the function that returns the payload of a value. It raises DataError.
ENCODERS: Final[dict[str, Callable[[Any], bytes]]] = {
    "string": _string,
    "bytes": _bytes,
    "bool": _bool,
    **{name: _real_encoder(name) for name in ("float", "double")},
    **{name: _integer_encoder(name) for name in wire.INTEGER_RANGES},
}
# Java's parser takes a number or a boolean for a string, and only the strings "true" and "false" for a bool.
STANDARD_ENCODERS: Final = ENCODERS | {"string": _standard_string, "bool": _standard_bool}
