"""Encodes the values that contain no other values: the primitive types, enums, fixed, and their logical types."""

import json
import math
import struct
from base64 import b64decode
from collections.abc import Callable, Mapping
from decimal import Decimal
from enum import Enum as PythonEnum
from enum import auto
from functools import partial
from typing import Any, Final, TypeAlias
from uuid import UUID

from pykbroker.text.json_text import Number
from pykbroker.workbench.schemas.avro import logical
from pykbroker.workbench.schemas.avro.model import INTEGER_RANGES, Enum, Fixed, Node, describe, shorten
from pykbroker.workbench.schemas.base import UUID_TEXT, DataError

FLOAT_FORMATS: Final = {"float": struct.Struct("<f"), "double": struct.Struct("<d")}
_NOT_FINITE = {"NaN": math.nan, "Infinity": math.inf, "-Infinity": -math.inf}
_EXACT_DIGITS = 15  # a double keeps this many digits
_EXACT_INTEGER = 2**24  # even a float keeps the integers up to this one
_SMALL_NUMBERS = [bytes([2 * number]) for number in range(64)]


class Form(PythonEnum):
    """The way in which a value is written."""

    VALUE = auto()  # Python's types or their JSON forms
    DEFAULT = auto()  # a default in a schema, which has the raw values of logical types
    STANDARD = auto()  # Avro's JSON encoding: raw values too, with every field, and with the name of each branch


# Returns the bytes of a value, and whether they keep it exactly. Raises DataError.
ScalarEncoder: TypeAlias = Callable[[Any], tuple[bytes, bool]]


def varint(number: int) -> bytes:
    if 0 <= number < 64:
        return _SMALL_NUMBERS[number]
    rest = (number << 1) ^ (number >> 63)
    encoded = []
    while rest > 0x7F:
        encoded.append(rest & 0x7F | 0x80)
        rest >>= 7
    encoded.append(rest)
    return bytes(encoded)


def scalar_encoder(node: Node, form: Form) -> ScalarEncoder:
    if isinstance(node, Enum):
        return partial(_symbol, node)
    if node.kind in INTEGER_RANGES:
        return _integer_encoder(node, form)
    if node.kind in ("bytes", "fixed"):
        return partial(_bytes, node, form)
    if node.kind == "string":
        return partial(_uuid if node.logical and form is not Form.DEFAULT else _string, node, form)
    return partial({"null": _null, "boolean": _boolean}.get(node.kind, _float), node)


def bytes_of(node: Node, value: Any, form: Form) -> bytes:
    """Returns the content of a value of bytes or fixed. Raises DataError."""
    family = logical.family(node) if form is Form.VALUE else None
    if isinstance(value, bytes | bytearray | memoryview):
        data = bytes(value)
    elif isinstance(value, Mapping) and form is not Form.STANDARD:
        data = _base64(node, value)
    elif node.logical and family == "decimal" and (number := logical.exact_number(value)) is not None:
        return logical.decimal_bytes(node, node.logical, number)
    elif family == "uuid" and (uuid := logical.uuid_of(value)):
        data = uuid.bytes
    elif logical.is_unconverted_decimal(node) and _is_meant_as_number(value, form):
        raise _not_converted(node, value, form)
    elif family is None and isinstance(value, str):
        try:
            data = value.encode("latin-1")
        except UnicodeEncodeError:
            advice = "" if form is Form.STANDARD else '; use {"base64": ...}'
            raise DataError(f"a string for bytes has one character a byte, up to \\u00ff{advice}") from None
    else:
        raise mismatch(node, value)
    if isinstance(node, Fixed) and len(data) != node.size:
        raise DataError(f"expected {node.size:,} bytes for the {describe(node)}, but got {len(data):,}")
    if node.logical and node.logical.name == "decimal" and form is not Form.DEFAULT:
        logical.check_decimal(node.logical, data)
    return data


def _is_meant_as_number(value: Any, form: Form) -> bool:
    # Avro's JSON encoding has no other form for bytes, and those of a small decimal are often digits.
    if form is Form.DEFAULT or (form is Form.STANDARD and isinstance(value, str) and "." not in value[1:-1]):
        return False
    return logical.looks_like_number(value)


def _not_converted(node: Node, value: Any, form: Form) -> DataError:
    if node.decimal_mistake:
        problem = f"Avro ignores this decimal, because {node.decimal_mistake}. Correct the schema"
    else:
        problem = 'pykbroker cannot convert it to a big-decimal. Use the logical type "decimal"'
    advice = ', or give the bytes as {"base64": ...}' if form is Form.VALUE else ""
    return DataError(f"{show(value)} is a number, but {problem}{advice}")


def utf8(text: str) -> bytes:
    try:
        return text.encode()
    except UnicodeEncodeError:
        raise DataError("the string has half a surrogate pair, which UTF-8 cannot encode") from None


def mismatch(node: Node, value: Any) -> DataError:
    expected = f"{node.logical} ({node.kind})" if node.logical else describe(node)
    return DataError(f"expected {expected}, but got {show(value)}")


def show(value: Any) -> str:
    """Returns a short description of a value, whatever its size."""
    if isinstance(value, str):
        return repr(shorten(value, 60))
    if isinstance(value, Number | Decimal):
        return shorten(value.text if isinstance(value, Number) else str(value), 60)
    if value is None or isinstance(value, float) or (isinstance(value, int) and value.bit_length() < 200):
        return json.dumps(value)
    if isinstance(value, Mapping | list | tuple):
        return "an object" if isinstance(value, Mapping) else "a list"
    return "a huge integer" if isinstance(value, int) else f"a value of the type {type(value).__name__}"


def _base64(node: Node, value: Mapping[Any, Any]) -> bytes:
    if len(value) != 1 or not isinstance(value.get("base64"), str):
        raise mismatch(node, value)
    try:
        return b64decode(value["base64"], validate=True)
    except ValueError as error:
        raise DataError(f"the value is not base64: {error}") from None


def _null(node: Node, value: Any) -> tuple[bytes, bool]:
    if value is not None:
        raise mismatch(node, value)
    return b"", True


def _boolean(node: Node, value: Any) -> tuple[bytes, bool]:
    if not isinstance(value, bool):
        raise mismatch(node, value)
    return b"\1" if value else b"\0", True


def _symbol(enum: Enum, value: Any) -> tuple[bytes, bool]:
    symbol = value.name if isinstance(value, PythonEnum) and value.name in enum.positions else value
    if isinstance(symbol, str) and symbol in enum.positions:
        return varint(enum.positions[symbol]), True
    symbols = shorten(", ".join(symbol[:100] for symbol in enum.symbols[:100]))
    raise DataError(f"{show(value)} is not a symbol of the {describe(enum)}; use one of {symbols}")


def _bytes(node: Node, form: Form, value: Any) -> tuple[bytes, bool]:
    data = bytes_of(node, value, form)
    return (data if node.kind == "fixed" else varint(len(data)) + data), True


def _string(node: Node, form: Form, value: Any) -> tuple[bytes, bool]:
    if isinstance(value, str):
        data = utf8(value)
    elif isinstance(value, UUID):
        data = str(value).encode()
    elif isinstance(value, Mapping) and form is not Form.STANDARD:
        data = _base64(node, value)
    else:
        raise mismatch(node, value)
    return varint(len(data)) + data, True


def _uuid(node: Node, form: Form, value: Any) -> tuple[bytes, bool]:
    if not (UUID_TEXT.fullmatch(value) if isinstance(value, str) else isinstance(value, UUID)):
        raise DataError(f"expected a uuid such as 123e4567-e89b-42d3-a456-426614174000, but got {show(value)}")
    return _string(node, form, value)


def _integer_encoder(node: Node, form: Form) -> ScalarEncoder:
    allowed = INTEGER_RANGES[node.kind]
    # The years 1 to 9999 are more than a long can count in nanoseconds.
    if node.logical and form is not Form.DEFAULT and not node.logical.name.endswith("nanos"):
        allowed = logical.raw_range(node.logical)
    start, stop = allowed.start, allowed.stop
    # Programs write the smallest and the largest integer for "no start" and "no end".
    whole = INTEGER_RANGES[node.kind]
    open_ends = () if logical.family(node) == "time" else (whole.start, whole.stop - 1)
    ticks = logical.tick_counter(node.logical) if node.logical and form is Form.VALUE else None

    def encode(value: Any) -> tuple[bytes, bool]:
        number: int | Decimal | None
        is_exact = True
        if isinstance(value, int) and type(value) is not bool:
            number = value
        elif ticks and (moment := ticks(value)):
            number, is_exact = moment
        else:
            number = None if isinstance(value, str) else logical.exact_number(value)
        if type(number) is not int or not start <= number < stop:
            number = _as_integer(node, form, value, number, whole if number in open_ends else allowed)
        return varint(number), is_exact

    return encode


def _as_integer(node: Node, form: Form, value: Any, number: int | Decimal | None, allowed: range) -> int:
    """Returns `number`, which was read from `value`, if it is an integer that fits. Raises DataError."""
    if number is None or (form is Form.DEFAULT and isinstance(value, float)):
        raise mismatch(node, value)
    if not allowed.start <= number < allowed.stop:
        name = node.logical or node.kind
        raise DataError(f"{show(value)} is outside the range of {name}, {allowed.start} to {allowed.stop - 1}")
    # A float above 2**53 is rejected too, because it has already lost its last digits.
    if int(number) != number or (type(value) is float and abs(value) > 2**53):
        raise mismatch(node, value)
    return int(number)


def _float(node: Node, value: Any) -> tuple[bytes, bool]:
    layout = FLOAT_FORMATS[node.kind]
    if isinstance(value, str) and value in _NOT_FINITE:
        return layout.pack(_NOT_FINITE[value]), True
    if isinstance(value, Number):
        is_exact = node.kind == "double" and len(value.text) <= _EXACT_DIGITS and "e" not in value.text.lower()
    elif isinstance(value, float):
        is_exact = node.kind == "double" or not math.isfinite(value)
    else:
        is_exact = type(value) is int and abs(value) <= _EXACT_INTEGER
    if is_exact:
        return layout.pack(value), True
    number = logical.exact_number(value)
    if number is None or isinstance(value, str):
        raise mismatch(node, value)
    try:
        data = layout.pack(float(number))
    except OverflowError:
        data = layout.pack(math.inf)
    (stored,) = layout.unpack(data)
    if math.isinf(stored):
        raise DataError(f"{show(value)} is outside the range of {node.kind}")
    return data, number in (Decimal(repr(stored)), Decimal.from_float(stored))
