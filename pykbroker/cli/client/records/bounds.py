"""Turns the positions of -o and --until into offsets.

--until excludes its position, and never waits for new records. Older records can follow newer ones, so with a time the
partitions are read to their ends, and a Window selects the records. Only a member of a group stops at the first newer
record, because it would otherwise commit records that it has not printed.
"""

import time
from collections.abc import Iterator
from contextlib import closing

from pykbroker.cli.client import topic_facts
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.reader import Reader
from pykbroker.cli.client.records.last import starts_of_last
from pykbroker.cli.client.screen import remark, warn
from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.workbench.client.offsets import START, Offsets, list_offsets
from pykbroker.workbench.serde.position import Position
from pykbroker.workbench.serde.record import Record

_LIKELY_TIME = 10**12  # in milliseconds, the year 2001
_MANY_OFFSETS = 200_000  # reading them takes seconds


def starts_at(kafka: Kafka, position: Position, ends: Offsets, isolation: str) -> Offsets:
    """Returns the offsets at which reading starts. -10 counts the records that are visible with `isolation`."""
    if position.kind == "offset" and position.number >= _LIKELY_TIME > max(ends.values(), default=0):
        remark(f"{position.number} is read as an offset. For a Unix time in milliseconds, write @{position.number}.")
    if position.kind != "last":
        return topic_facts.offsets_at(kafka, position, ends)

    def read(starts: Offsets, window_ends: Offsets) -> Iterator[Record]:
        with closing(Reader(kafka, window_ends, isolation)) as reader:
            reader.assign(starts)
            while not reader.is_done:
                yield from reader.poll()

    return starts_of_last(position.number, list_offsets(kafka, ends, START), ends, read)


def stops_at(kafka: Kafka, position: Position, ends: Offsets, isolation: str, *, commits: bool) -> Offsets:
    """Returns the offsets before which --until stops reading. Prints a notice if its position is yet to come."""
    stops = starts_at(kafka, position, ends, isolation)
    is_future = position.kind == "time" and position.number > time.time() * 1000
    if is_future or (position.kind == "offset" and position.number > max(ends.values(), default=0)):
        remark("--until is after the current end. Reading stops at that end, and does not wait for new records.")
    if position.kind != "time":
        return stops
    if (rest := sum(ends.values()) - sum(stops.values())) > _MANY_OFFSETS:
        remark(f"The {rest:,} offsets after --until are read too, because older records can follow newer ones.")
    return _first_records_since(kafka, position.number, stops, ends, isolation) if commits else ends


def _first_records_since(kafka: Kafka, timestamp: int, starts: Offsets, ends: Offsets, isolation: str) -> Offsets:
    """Checks the result of a lookup by time, and warns of older records after it.

    The lookup also finds aborted records and transaction markers. A marker has the time of its commit, so it can be
    much newer than the records that follow it.
    """
    found: Offsets = {}
    older = 0
    with closing(Reader(kafka, ends, isolation)) as reader:
        reader.assign(starts)
        while not reader.is_done:
            for record in reader.poll():
                partition = TopicPartition(record.topic, record.partition)
                if record.timestamp >= timestamp:
                    found.setdefault(partition, record.offset)
                elif partition in found:
                    older += 1
    if older:
        warn(
            f"a group stops at the first record from the time of --until, which leaves out "
            f"{words.count(older, 'older record')} after it. Add --peek to print all, without committing"
        )
    return ends | found
