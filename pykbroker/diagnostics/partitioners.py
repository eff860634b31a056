"""The hashes by which client libraries choose the partition of a key."""

import re
import zlib
from collections.abc import Callable
from typing import NamedTuple

from pykbroker.protocol.hashes import murmur2


class Partitioner(NamedTuple):
    """A key goes to partition `hash(key) % partitions`.

    `libraries` matches the software name or the default client.id of the libraries that use it by default.
    `librdkafka_name` selects it in librdkafka's setting `partitioner`.
    """

    name: str
    hash: Callable[[bytes], int]
    libraries: re.Pattern[str]
    librdkafka_name: str


def _fnv1a(key: bytes) -> int:
    """Returns the absolute value of the signed 32-bit hash, as Sarama and librdkafka do."""
    value = 0x811C9DC5
    for byte in key:
        value = (value ^ byte) * 0x01000193 & 0xFFFFFFFF
    return min(value, (1 << 32) - value)


MURMUR2 = Partitioner(
    "murmur2 (the default of Java and kafka-python)",
    lambda key: murmur2(key) & 0x7FFFFFFF,
    re.compile(r"apache-kafka-java|kafka-python|aiokafka|kafkajs|kgo"),
    "murmur2_random",
)
FNV1A = Partitioner("FNV-1a (the default of Sarama)", _fnv1a, re.compile(r"sarama"), "fnv1a_random")
CRC32 = Partitioner(
    "CRC32 (the default of librdkafka and confluent-kafka)",
    zlib.crc32,
    re.compile(r"(lib|rust-|node-)?rdkafka|confluent-kafka"),
    "consistent_random",
)
# Of two producers that disagree, the one whose partitioner comes later is advised to change.
PARTITIONERS = (MURMUR2, FNV1A, CRC32)


def default_of(library: str) -> Partitioner | None:
    return next((one for one in PARTITIONERS if one.libraries.match(library)), None)
