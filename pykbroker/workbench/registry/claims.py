"""Lets several registries write one topic without a lock, also if its leader is an Apache Kafka broker.

Kafka cannot append "only at offset N", but it stores the first batch of an idempotent producer only once. So a writer
derives its producer id from the offset at which it has seen the topic end. Of all batches for one offset, the leader
stores the first. It rejects the others, or acknowledges them as duplicates, so a writer must read its records back.
"""

from hashlib import sha256
from typing import Final

from pykbroker.record.batch import pack_header, unpack_header
from pykbroker.record.reader import iterate_records
from pykbroker.workbench.registry.store import Tail, TailPosition

_FIRST_PRODUCER_ID: Final = 2**62  # the controller counts from 0, and never gets this far


def claiming(batch: bytes, position: TailPosition) -> bytes:
    """Returns the batch with the producer id for `position`."""
    return as_producer(batch, producer_id_at(position), 0)


def producer_id_at(position: TailPosition) -> int:
    """Returns the producer id for a topic's offset. All releases in a cluster must derive the same id."""
    return _FIRST_PRODUCER_ID + int.from_bytes(sha256(position.topic_id.encode()).digest()[:7]) + position.offset


def as_producer(batch: bytes, producer_id: int, sequence: int) -> bytes:
    data = bytearray(batch)
    pack_header(data, unpack_header(data)._replace(producer_id=producer_id, producer_epoch=0, base_sequence=sequence))
    return bytes(data)


def is_stored(batch: bytes, offset: int, tail: Tail) -> bool:
    """Returns whether `tail` begins with the records of the batch, at `offset`."""
    own = [(at, record.key, record.value) for at, record in enumerate(iterate_records(batch, 0), offset)]
    return own == [row[:3] for row in tail.records[: len(own)]]
