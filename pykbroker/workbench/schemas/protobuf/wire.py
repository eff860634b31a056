"""Protobuf's binary encoding: varints, tags and scalar values."""

import struct
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final, TypeAlias

from pykbroker.workbench.schemas.base import MAX_VALUE_DEPTH, MAX_VALUE_ITEMS, DataError
from pykbroker.workbench.schemas.floats import shorten_float
from pykbroker.workbench.schemas.protobuf.tree import MAX_FIELD_NUMBER, Enum, Field

Data: TypeAlias = bytes | memoryview
Payloads: TypeAlias = dict[Field, list[Any]]

VARINT: Final = 0
FIXED64: Final = 1
LENGTH: Final = 2
GROUP: Final = 3
GROUP_END: Final = 4
FIXED32: Final = 5

ZEROS: Final = {VARINT: 0, FIXED64: bytes(8), LENGTH: b"", FIXED32: bytes(4)}  # the payloads of zero values

_FIXED_SIZES: Final = {FIXED32: 4, FIXED64: 8}
_MASK: Final = 2**64 - 1
_SMALL_NUMBERS: Final = [bytes([number]) for number in range(0x80)]
_FIXED: Final = {
    name: struct.Struct(f"<{code}")
    for name, code in {
        "double": "d",
        "float": "f",
        "fixed64": "Q",
        "sfixed64": "q",
        "fixed32": "I",
        "sfixed32": "i",
    }.items()
}
INTEGER_RANGES: Final = {
    **dict.fromkeys(("int32", "sint32", "sfixed32"), range(-(2**31), 2**31)),
    **dict.fromkeys(("int64", "sint64", "sfixed64"), range(-(2**63), 2**63)),
    **dict.fromkeys(("uint32", "fixed32"), range(2**32)),
    **dict.fromkeys(("uint64", "fixed64"), range(2**64)),
}


class Budget:
    """Counts the fields and items of one value."""

    def __init__(self) -> None:
        self.left = MAX_VALUE_ITEMS

    def spend(self, count: int = 1) -> None:
        """Raises DataError when the value has exceeded the limit."""
        self.left -= count
        if self.left < 0:
            raise _too_many_items()


def _too_many_items() -> DataError:
    return DataError(f"the value has more than {MAX_VALUE_ITEMS:,} fields and items")


def too_deep() -> DataError:
    return DataError(f"the value is nested more than {MAX_VALUE_DEPTH} levels deep")


def within(step: str, error: DataError) -> DataError:
    """Returns `error` with `step` at the start of its path."""
    separator = "." if step and error.path and not error.path.startswith("[") else ""
    return DataError(error.problem, step + separator + error.path, is_unknown_field=error.is_unknown_field)


def key_step(key: object) -> str:
    """Returns the part of a path that selects a key of a map."""
    if isinstance(key, str | bytes):
        return f"[{key[:100]!r}]"
    return f"[{key}]" if isinstance(key, int) and key.bit_length() < 200 else "[?]"


def scalar_type(field: Field) -> str:
    """Returns the scalar type that encodes a field which is not a message."""
    return "int32" if isinstance(field.target, Enum) else field.type_name


def wire_type(field: Field) -> int:
    """Returns the wire type of one unpacked value of the field."""
    if field.target:
        return VARINT if isinstance(field.target, Enum) else GROUP if field.is_delimited else LENGTH
    if field.type_name in _FIXED:
        return FIXED32 if _FIXED[field.type_name].size == 4 else FIXED64
    return LENGTH if field.type_name in ("string", "bytes") else VARINT


def varint(value: int) -> bytes:
    """Encodes a varint. A negative value takes ten bytes."""
    if 0 <= value < 0x80:
        return _SMALL_NUMBERS[value]
    value &= _MASK
    encoded = []
    while value > 0x7F:
        encoded.append(value & 0x7F | 0x80)
        value >>= 7
    encoded.append(value)
    return bytes(encoded)


def tagged(number: int, kind: int, payload: bytes) -> bytes:
    """Encodes a field of the wire type `kind`."""
    return tagger(number, kind)(payload)


def tagger(number: int, kind: int) -> Callable[[bytes], bytes]:
    """Returns the function that turns a payload into a field of the wire type `kind`."""
    tag = varint(number << 3 | kind)
    if kind == LENGTH:
        return lambda payload: tag + varint(len(payload)) + payload
    if kind == GROUP:
        end = varint(number << 3 | GROUP_END)
        return lambda payload: tag + payload + end
    return tag.__add__


def pack(type_name: str, value: Any) -> bytes:
    """Encodes a number or a bool that is in the range of its type."""
    return packer(type_name)(value)


def packer(type_name: str) -> Callable[[Any], bytes]:
    if type_name in _FIXED:
        return _FIXED[type_name].pack
    return (lambda value: varint(value << 1 ^ value >> 63)) if type_name.startswith("sint") else varint


def unpack(type_name: str, raw: Any) -> Any:
    """Returns the scalar for a payload of read_fields(). A string is returned as bytes."""
    return UNPACKERS[type_name](raw)


def _fixed_unpacker(layout: struct.Struct) -> Callable[[Any], Any]:
    unpack_all = layout.unpack
    return lambda raw: unpack_all(raw)[0]


UNPACKERS: Final[dict[str, Callable[[Any], Any]]] = {
    **{name: _fixed_unpacker(layout) for name, layout in _FIXED.items()},
    "float": lambda raw: shorten_float(_FIXED["float"].unpack(raw)[0]),
    "string": bytes,
    "bytes": bytes,
    "bool": bool,
    "uint32": lambda raw: raw % 2**32,
    "uint64": int,
    "int32": lambda raw: raw if raw < 2**31 else (raw + 2**31) % 2**32 - 2**31,
    "int64": lambda raw: raw if raw < 2**63 else raw - 2**64,
    "sint32": lambda raw: (raw % 2**32) >> 1 ^ -(raw & 1),
    "sint64": lambda raw: raw >> 1 ^ -(raw & 1),
}


def read_varint(data: Data, at: int) -> tuple[int, int]:
    """Returns the varint at the offset `at`, and the offset after it."""
    value, weight = 0, 1  # CPython multiplies faster than it shifts
    try:
        while (byte := data[at]) >= 0x80:
            value += (byte - 0x80) * weight
            weight *= 0x80
            at += 1
            if weight > _MASK:
                raise DataError("a number is longer than 10 bytes")
    except IndexError:
        raise DataError("the data ends within a number") from None
    value += byte * weight
    return value if value <= _MASK else value & _MASK, at + 1


def read_fields(
    data: Data, budget: Budget, by_tag: Mapping[int, Field], payloads: Payloads
) -> Iterator[tuple[int, int, Any]]:
    """Adds the fields in `by_tag` to `payloads`, and yields the number, wire type and payload of each other field.

    A payload is an int for a varint, and otherwise a slice of `data`.
    """
    at, end, group_start = 0, len(data), 0
    groups: list[int] = []
    payload: Any
    # This loop runs for every field, so it counts and reads numbers of one byte without a call.
    while at < end:
        budget.left -= 1
        if budget.left < 0:
            raise _too_many_items()
        tag_start = at
        if 1 << 3 <= (tag := data[at]) < 0x80:
            at += 1
        else:
            tag, at = read_varint(data, at)
            if not 0 < tag >> 3 <= MAX_FIELD_NUMBER:
                raise DataError(f"the data has the invalid field number {tag >> 3}")
        kind = tag & 7
        if kind == LENGTH or kind == VARINT:  # noqa: SIM109 (the tuple would be built for each field)
            if at < end and (payload := data[at]) < 0x80:
                at += 1
            else:
                payload, at = read_varint(data, at)
            if kind == LENGTH:
                if payload > end - at:
                    raise _too_short(payload, end - at)
                payload = data[at : (at := at + payload)]
        elif kind in _FIXED_SIZES:
            payload, at = _read_fixed(data, at, _FIXED_SIZES[kind])
        elif kind == GROUP:
            group_start = group_start if groups else at
            groups.append(tag >> 3)
        elif kind == GROUP_END:
            if not groups or groups.pop() != tag >> 3:
                raise DataError(f"the data ends group {tag >> 3}, which is not open")
            kind, payload = GROUP, data[group_start:tag_start]
        else:
            raise DataError(f"the data has the invalid wire type {kind}")
        if groups:
            continue
        if tag not in by_tag:
            yield tag >> 3, kind, payload
        elif (field := by_tag[tag]) in payloads:
            payloads[field].append(payload)
        else:
            payloads[field] = [payload]
    if groups:
        raise DataError(f"the data ends within group {groups[-1]}")


def _read_fixed(data: Data, at: int, size: int) -> tuple[Data, int]:
    if size > len(data) - at:
        raise _too_short(size, len(data) - at)
    return data[at : at + size], at + size


def _too_short(size: int, left: int) -> DataError:
    return DataError(f"a field needs {size} bytes, but only {left} are left")


def read_items(field: Field, kind: int, payload: Any, budget: Budget) -> list[Any] | None:
    """Returns the payloads in one occurrence of a field, which can be packed. Returns None if `kind` does not fit."""
    expected = wire_type(field)
    if kind == expected:
        return [payload]
    if kind != LENGTH or expected == GROUP or not field.is_repeated:
        return None
    items, at, size = [], 0, _FIXED_SIZES.get(expected)
    while at < len(payload):
        budget.spend()
        item, at = _read_fixed(payload, at, size) if size else read_varint(payload, at)
        items.append(item)
    return items
