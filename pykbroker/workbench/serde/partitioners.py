"""Chooses the partition of a record, with the key hashes of the client libraries."""

import re
import zlib
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.hashes import murmur2
from pykbroker.workbench.serde.record import NewRecord

if TYPE_CHECKING:
    from pykbroker.workbench.serde.data_types import WriteRules


class Partitioner(NamedTuple):
    """A way to map keys to partitions.

    `libraries` matches the software name or the default client.id of the libraries that use it by default.
    `librdkafka_name` selects it in librdkafka's setting `partitioner`.
    """

    name: str
    hash: Callable[[bytes], int]
    libraries: re.Pattern[str]
    librdkafka_name: str
    hashes_empty_key: bool = True

    def partition(self, key: bytes, partitions: int) -> int:
        return self.hash(key) % partitions if partitions > 1 else 0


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
    hashes_empty_key=False,
)
# In order of preference: if two producers use different partitioners, `why` recommends the earlier one for both.
PARTITIONERS = (MURMUR2, FNV1A, CRC32)
BY_NAME = {"java": MURMUR2, "librdkafka": CRC32, "sarama": FNV1A}


def named(name: str) -> Partitioner:
    """Returns the partitioner that the user has named. Raises ValueError."""
    if name not in BY_NAME:
        raise ValueError(f"unknown partitioner {name!r}: use {' or '.join(map(repr, BY_NAME))}")
    return BY_NAME[name]


def chosen(given: str | None, rules: WriteRules) -> Partitioner:
    """Returns the partitioner of any write: the caller's, else the project's, else Java's. Raises ValueError."""
    whole, inner_key = named((rules.partitioner or "java") if given is None else given), rules.inner_key
    return whole._replace(hash=lambda key: whole.hash(inner_key(key))) if inner_key else whole


def default_of(library: str) -> Partitioner | None:
    return next((partitioner for partitioner in PARTITIONERS if partitioner.libraries.match(library)), None)


def choose_partition(
    topic: str, partitions: int, record: NewRecord, round_robin: Iterator[int], partitioner: Partitioner = MURMUR2
) -> int:
    """Returns the partition that the record names, else its key's, else the next of `round_robin`.

    Raises KafkaError.
    """
    if record.partition is not None:
        if not 0 <= record.partition < partitions:
            problem = f"{topic} has no partition {record.partition}: its last partition is {partitions - 1}"
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, record.explain(problem))
        return record.partition
    if record.key is None or not (record.key or partitioner.hashes_empty_key):
        return next(round_robin) % partitions
    return partitioner.partition(record.key, partitions)
