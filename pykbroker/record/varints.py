"""Reads record varints as Java does: bits beyond the type's width are dropped. (ByteUtils)

pykbroker.protocol rejects such varints, but batch validation must give the same result as Kafka.
"""

from pykbroker.errors import MalformedFrame

_INT32_BYTES = 5
_INT64_BYTES = 10


def read_varint(data: bytes, pos: int) -> tuple[int, int]:
    """Returns a zigzag int32 and the next position. Raises IndexError, or MalformedFrame beyond 5 bytes."""
    byte = data[pos]
    if byte < 128:
        return byte >> 1 ^ -(byte & 1), pos + 1
    second = data[pos + 1]
    if second < 128:
        value = byte & 127 | second << 7
        return value >> 1 ^ -(value & 1), pos + 2
    value, pos = _read(data, pos, _INT32_BYTES)
    value &= 0xFFFFFFFF
    return value >> 1 ^ -(value & 1), pos


def read_varlong(data: bytes, pos: int) -> tuple[int, int]:
    """Returns a zigzag int64 and the next position. Raises IndexError, or MalformedFrame beyond 10 bytes."""
    byte = data[pos]
    if byte < 128:
        return byte >> 1 ^ -(byte & 1), pos + 1
    value, pos = _read(data, pos, _INT64_BYTES)
    value &= 0xFFFFFFFFFFFFFFFF
    return value >> 1 ^ -(value & 1), pos


def _read(data: bytes, pos: int, limit: int) -> tuple[int, int]:
    value = shift = 0
    for at in range(pos, pos + limit):
        byte = data[at]
        value |= (byte & 127) << shift
        if byte < 128:
            return value, at + 1
        shift += 7
    raise MalformedFrame(f"varint of more than {limit} bytes", pos)


def wrap_int64(value: int) -> int:
    """Wraps `value` to a signed 64-bit integer, as Java's long overflows."""
    return (value + 0x8000000000000000 & 0xFFFFFFFFFFFFFFFF) - 0x8000000000000000
