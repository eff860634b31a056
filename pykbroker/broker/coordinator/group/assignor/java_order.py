"""Emulates the iteration order of Java's HashMap and HashSet: by bucket, then by insertion.

Kafka's assignments depend on this order. Buckets that Java converts to trees are not emulated.
"""

from collections.abc import Callable, Iterable
from typing import Final

from pykbroker.ids import Uuid

_MASK: Final = 0xFFFFFFFF
_MIN_CAPACITY: Final = 16
_GOLDEN_RATIO: Final = 0x9E3779B97F4A7C15  # the factor of Fibonacci hashing


def string_hash(text: str) -> int:
    """Returns Java's String.hashCode (over UTF-16 code units), unsigned."""
    value = 0
    data = text.encode("utf-16-be", "surrogatepass")
    for index in range(0, len(data), 2):
        value = (31 * value + (data[index] << 8 | data[index + 1])) & _MASK
    return value


def uuid_hash(uuid: Uuid) -> int:
    """Returns Kafka's Uuid.hashCode, unsigned."""
    folded = int.from_bytes(uuid[:8], "big") ^ int.from_bytes(uuid[8:], "big")
    return (folded >> 32) ^ (folded & _MASK)


def partition_hash(key: tuple[Uuid, int]) -> int:
    """Returns the hashCode of Kafka's TopicIdPartition record, unsigned."""
    return (31 * uuid_hash(key[0]) + key[1]) & _MASK


def int_hash(value: int) -> int:
    return value & _MASK


def java_order[T](keys: Iterable[T], hash_of: Callable[[T], int], table: int) -> list[T]:
    """Returns `keys` in the iteration order of a Java HashMap with `table` buckets.

    `keys` must be distinct and in insertion order.
    """
    mask = table - 1

    def bucket(key: T) -> int:
        value = hash_of(key)
        return (value ^ value >> 16) & mask

    return sorted(keys, key=bucket)


def timeline_position(key: str) -> int:
    """Returns a sort key for the order of Kafka's TimelineHashMap, whose buckets are the top bits of this number.

    Within a bucket, Kafka's order depends on the table's history, which is not emulated.
    """
    value = string_hash(key)
    signed = value - (value >> 31 << 32)
    return signed * _GOLDEN_RATIO % (1 << 64)


def grown_table(held: int, table: int = _MIN_CAPACITY) -> int:
    """Returns the bucket count of a HashMap that has held up to `held` keys."""
    while held > table * 3 // 4:
        table *= 2
    return table


def sized_table(held: int, expected: int) -> int:
    """Returns the bucket count of AssignorHelpers.newHashMap(`expected`) after it has held `held` keys."""
    return grown_table(held, 1 << int((expected + 1) / 0.75).bit_length())
