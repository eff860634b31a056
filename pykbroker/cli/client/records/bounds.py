"""Turns the positions of -o and --until into offsets.

--until excludes its position, and never waits for new records. A time ends each partition before its first record with
that timestamp or a later one, even if older records follow.
"""

import time
from collections.abc import Iterator
from contextlib import closing

from pykbroker.cli.client import topic_facts
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.reader import Reader
from pykbroker.cli.client.records.last import starts_of_last
from pykbroker.cli.client.screen import remark
from pykbroker.client.offsets import START, Offsets, list_offsets
from pykbroker.ids import TopicPartition
from pykbroker.serde.position import Position
from pykbroker.serde.record import Record


def starts_at(kafka: Kafka, position: Position, ends: Offsets, isolation: str) -> Offsets:
    """Returns the offsets at which reading starts. -10 counts the records that are visible with `isolation`."""
    if position.kind != "last":
        return topic_facts.offsets_at(kafka, position, ends)

    def read(starts: Offsets, window_ends: Offsets) -> Iterator[Record]:
        with closing(Reader(kafka, window_ends, isolation)) as reader:
            reader.assign(starts)
            while not reader.is_done:
                yield from reader.poll()

    return starts_of_last(position.number, list_offsets(kafka, ends, START), ends, read)


def stops_at(kafka: Kafka, position: Position, ends: Offsets, isolation: str) -> Offsets:
    """Returns the first offset of each partition that --until excludes. Prints a notice if it is yet to come."""
    stops = starts_at(kafka, position, ends, isolation)
    if position.kind == "time":
        stops = _first_records_since(kafka, position.number, stops, ends, isolation)
    is_future = position.kind == "time" and position.number > time.time() * 1000
    if (is_future and stops == ends) or (position.kind == "offset" and position.number > max(ends.values(), default=0)):
        remark("--until is after the current end. Reading stops at that end, and does not wait for new records.")
    return stops


def _first_records_since(kafka: Kafka, timestamp: int, starts: Offsets, ends: Offsets, isolation: str) -> Offsets:
    """Checks the result of a lookup by time, which also finds aborted records and transaction markers.

    A marker has the time of its commit, so it can be much newer than the records that follow it.
    """
    found: Offsets = {}
    with closing(Reader(kafka, ends, isolation)) as reader:
        reader.assign(starts)
        while not reader.is_done:
            for record in reader.poll():
                partition = TopicPartition(record.topic, record.partition)
                if record.timestamp >= timestamp and partition not in found:
                    found[partition] = record.offset
                    reader.finish(partition)
    return ends | found
