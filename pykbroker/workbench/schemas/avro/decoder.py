"""Decodes Avro's binary encoding. The work is bounded by the length of the data, whatever sizes the data announces.

Each type gets its reader when the first value needs it. A record or a collection looks up the readers of its parts
only when it is read, so recursive types need no special case.
"""

from collections.abc import Callable
from struct import Struct
from typing import Any, ClassVar, Final, TypeAlias

from pykbroker.workbench.schemas.avro.logical import raw_converter
from pykbroker.workbench.schemas.avro.model import Collection, Enum, Fixed, Node, RecordSchema, Union, describe
from pykbroker.workbench.schemas.avro.paths import LimitError, too_deep, within
from pykbroker.workbench.schemas.avro.scalars import FLOAT_FORMATS
from pykbroker.workbench.schemas.base import MAX_VALUE_DEPTH, MAX_VALUE_ITEMS, DataError

# Nulls and records take no bytes, so a few bytes can announce any number of them.
_FREE_ITEMS, _ITEMS_PER_BYTE = 10_000, 100
CHARACTERS_PER_ITEM: Final = 100  # a long name counts as several items, because JSON text repeats it
_TOO_EARLY = "the bytes end too early"

Converter: TypeAlias = Callable[[Any], Any]
# Takes the data, a position, the decoder and the depth. Returns the value and the position after it.
_Reader: TypeAlias = Callable[[bytes, int, "Decoder", int], tuple[Any, int]]


class Decoder:
    """Reads consecutive values as Python's types. They share the limit on items. All methods raise DataError.

    A subclass returns other forms by overriding converter(), invalid_string() and branch().
    """

    CONVERTS_BRANCHES: ClassVar[bool] = False

    def __init__(self, data: bytes) -> None:
        self.position = 0
        self._data = bytes(data)
        self._items = 0
        self._max_items = min(MAX_VALUE_ITEMS, _FREE_ITEMS + _ITEMS_PER_BYTE * len(data))

    @classmethod
    def converter(cls, node: Node) -> Converter | None:
        """Returns the function that converts the raw values of a scalar type, or None if they stay as they are."""
        return raw_converter(node) if node.logical else None

    @classmethod
    def invalid_string(cls, raw: bytes) -> Any:
        """Returns the raw value of a string that is not UTF-8."""
        return raw

    def branch(self, union: Union, position: int, value: Any) -> Any:
        """Converts a union's value that is not null. It is called only if CONVERTS_BRANCHES is true."""
        return value

    def read_all(self, root: Node) -> Any:
        """Returns the value that fills the data."""
        value = self.read(root)
        if self.position < len(self._data):
            raise DataError(f"the schema explains only {self.position:,} of {len(self._data):,} bytes")
        return value

    def read(self, node: Node) -> Any:
        value, self.position = _reader(node, type(self))(self._data, self.position, self, 0)
        return value

    def count(self, items: int) -> None:
        """Counts `items` towards the limit on items, before they are read."""
        self._items += items
        if self._items > self._max_items:
            raise LimitError(f"the bytes announce too many fields and items; their limit is {self._max_items:,}")

    def take(self, size: int) -> bytes:
        data, self.position = _take(self._data, self.position, size)
        return data

    def long(self) -> int:
        number, self.position = _long(self._data, self.position, self, 0)
        return number


def _reader(node: Node, form: type[Decoder]) -> _Reader:
    read: _Reader | None = node.prepared.get(form)
    if read is None:
        if isinstance(node, Union):
            read = _union_reader(node, form)
        elif isinstance(node, RecordSchema):
            read = _record_reader(node, form)
        elif isinstance(node, Collection):
            read = _collection_reader(node, form)
        else:
            read = _converting(_raw_reader(node, form), form.converter(node))
        node.prepared = {**node.prepared, form: read}
    return read


def _union_reader(union: Union, form: type[Decoder]) -> _Reader:
    readers = [_reader(branch, form) for branch in union.branches]
    converts = form.CONVERTS_BRANCHES

    def read(data: bytes, at: int, decoder: Decoder, depth: int) -> tuple[Any, int]:
        position, at = _long(data, at, decoder, depth)
        if not 0 <= position < len(readers):
            raise _no_index(union, position)
        if not converts:
            return readers[position](data, at, decoder, depth)
        value, at = readers[position](data, at, decoder, depth)
        return None if value is None else decoder.branch(union, position, value), at

    return read


def _record_reader(record: RecordSchema, form: type[Decoder]) -> _Reader:
    items = len(record.fields) + sum(map(len, record.fields)) // CHARACTERS_PER_ITEM
    fields: list[tuple[str, _Reader]] | None = None

    def read(data: bytes, at: int, decoder: Decoder, depth: int) -> tuple[Any, int]:
        nonlocal fields
        if depth >= MAX_VALUE_DEPTH:
            raise too_deep()
        decoder.count(items)
        if fields is None:
            fields = [(name, _reader(field.type, form)) for name, field in record.fields.items()]
        depth += 1
        result = {}
        try:
            for name, read_field in fields:
                result[name], at = read_field(data, at, decoder, depth)
        except DataError as error:
            raise within(name, error) from None
        return result, at

    return read


def _collection_reader(node: Collection, form: type[Decoder]) -> _Reader:
    is_map = node.kind == "map"

    def read(data: bytes, at: int, decoder: Decoder, depth: int) -> tuple[Any, int]:
        if depth >= MAX_VALUE_DEPTH:
            raise too_deep()
        depth += 1
        read_item = _reader(node.item, form)
        result: Any = {} if is_map else []
        while True:
            size, at = _long(data, at, decoder, depth)
            if not size:
                return result, at
            if size < 0:
                size, at = -size, _long(data, at, decoder, depth)[1]  # skip the number of bytes in the block
            decoder.count(size)
            for _ in range(size):
                if is_map:
                    key, at = _key(data, at, decoder, depth)
                try:
                    item, at = read_item(data, at, decoder, depth)
                except DataError as error:
                    raise within(key if is_map else len(result), error) from None
                if is_map:
                    result[key] = item
                else:
                    result.append(item)

    return read


def _converting(read_raw: _Reader, convert: Converter | None) -> _Reader:
    if convert is None:
        return read_raw

    def read(data: bytes, at: int, decoder: Decoder, depth: int) -> tuple[Any, int]:
        raw, at = read_raw(data, at, decoder, depth)
        return convert(raw), at

    return read


def _raw_reader(node: Node, form: type[Decoder]) -> _Reader:
    if isinstance(node, Enum):
        return _enum_reader(node)
    if isinstance(node, Fixed):
        return lambda data, at, decoder, depth: _take(data, at, node.size)
    return _string_reader(form.invalid_string) if node.kind == "string" else _PRIMITIVES[node.kind]


def _enum_reader(enum: Enum) -> _Reader:
    def read(data: bytes, at: int, decoder: Decoder, depth: int) -> tuple[str, int]:
        index, at = _long(data, at, decoder, depth)
        if not 0 <= index < len(enum.symbols):
            raise _no_index(enum, index)
        symbol = enum.symbols[index]
        if len(symbol) >= CHARACTERS_PER_ITEM:
            decoder.count(len(symbol) // CHARACTERS_PER_ITEM)
        return symbol, at

    return read


def _float_reader(layout: Struct) -> _Reader:
    size, unpack = layout.size, layout.unpack_from

    def read(data: bytes, at: int, decoder: Decoder, depth: int) -> tuple[float, int]:
        if at + size > len(data):
            raise DataError(_TOO_EARLY)
        return unpack(data, at)[0], at + size

    return read


def _long(data: bytes, at: int, decoder: Decoder, depth: int) -> tuple[int, int]:
    try:
        byte = data[at]
        if byte < 0x80:
            return _SMALL_NUMBERS[byte], at + 1
        number, shift = byte - 0x80, 7
        while (byte := data[at := at + 1]) >= 0x80 and shift < 63:
            number += (byte - 0x80) << shift
            shift += 7
    except IndexError:
        raise DataError(_TOO_EARLY) from None
    if shift == 63 and byte > 1:
        raise DataError("a number has more than 64 bits")
    number += byte << shift
    return ~(number >> 1) if number & 1 else number >> 1, at + 1


def _int(data: bytes, at: int, decoder: Decoder, depth: int) -> tuple[int, int]:
    result = _long(data, at, decoder, depth)
    if not -(2**31) <= result[0] < 2**31:
        raise DataError("an int has more than 32 bits")
    return result


def _boolean(data: bytes, at: int, decoder: Decoder, depth: int) -> tuple[bool, int]:
    if at >= len(data):
        raise DataError(_TOO_EARLY)
    if data[at] > 1:
        raise DataError(f"a boolean is {data[at]}, not 0 or 1")
    return data[at] == 1, at + 1


def _bytes(data: bytes, at: int, decoder: Decoder, depth: int) -> tuple[bytes, int]:
    size, at = _long(data, at, decoder, depth)
    return _take(data, at, size)


def _string_reader(invalid: Converter) -> _Reader:
    """`invalid` converts bytes that are not UTF-8."""

    def read(data: bytes, at: int, decoder: Decoder, depth: int) -> tuple[Any, int]:
        size, at = _long(data, at, decoder, depth)
        end = at + size
        if size < 0 or end > len(data):
            raise _no_room(size)
        try:
            return data[at:end].decode(), end
        except UnicodeDecodeError:
            return invalid(data[at:end]), end

    return read


def _take(data: bytes, at: int, size: int) -> tuple[bytes, int]:
    end = at + size
    if size < 0 or end > len(data):
        raise _no_room(size)
    return data[at:end], end


def _no_room(size: int) -> DataError:
    return DataError(_TOO_EARLY if size >= 0 else "a length is negative")


def _no_index(node: Node, index: int) -> DataError:
    return DataError(f"{describe(node)} has nothing at the index {index}")


_SMALL_NUMBERS: Final = [(byte >> 1) ^ -(byte & 1) for byte in range(0x80)]
_key: Final = _string_reader(lambda raw: raw.decode(errors="backslashreplace"))
_PRIMITIVES: Final[dict[str, _Reader]] = {
    "null": lambda data, at, decoder, depth: (None, at),
    "boolean": _boolean,
    "int": _int,
    "long": _long,
    "bytes": _bytes,
    **{kind: _float_reader(layout) for kind, layout in FLOAT_FORMATS.items()},
}
