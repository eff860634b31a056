"""Reads the last committed records of each partition, without a group. All functions raise Failure or ClientError."""

from collections import deque
from collections.abc import Callable, Iterator
from contextlib import closing

from pykbroker.cli.client.clone.notes import Notes
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.reader import Reader
from pykbroker.client import fetch
from pykbroker.client.offsets import END, START, Offsets, by_leader, list_offsets
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.serde.record import Record
from pykbroker.state.model import Topic

_ISOLATION = "read_committed"
_WINDOW_GROWTH = 4


def readable_ends(kafka: Kafka, topics: list[Topic], notes: Notes) -> Offsets:
    """Returns the last stable offset of each partition that can be read, and adds a note about the others."""
    partitions = []
    for topic in topics:
        for number, partition in topic.partitions.items():
            if partition.leader < 0 or partition.leader in kafka.skipped:
                notes.add("left out", "the records of partitions without a reachable leader", f"{topic.name}-{number}")
            else:
                partitions.append(TopicPartition(topic.name, number))
    # The high watermarks come first, so that new records do not look like an open transaction.
    watermarks = list_offsets(kafka, partitions, END)
    denied = kafka.retry(lambda: _denied_topics(kafka, watermarks))
    notes.add_each("not allowed", "records (TOPIC_AUTHORIZATION_FAILED)", denied)
    ends = list_offsets(kafka, (key for key in partitions if key.topic not in denied), END, _ISOLATION)
    blocked = (key.topic for key, end in ends.items() if end < watermarks[key])
    notes.add_each("left out", "the records from the start of an open transaction on", blocked)
    return ends


def _denied_topics(kafka: Kafka, ends: Offsets) -> set[str]:
    """Fetches at the end of each partition, because ListOffsets does not need the permission to read."""
    return {
        topic.topic
        for leader, positions in by_leader(kafka, ends).items()
        for topic in fetch.once(kafka, leader, positions, 1).responses
        if any(entry.error_code == ErrorCode.TOPIC_AUTHORIZATION_FAILED for entry in topic.partitions)
    }


def starts_of_last(kafka: Kafka, ends: Offsets, count: int, on_progress: Callable[[int], None]) -> Offsets:
    """Returns the offsets from which each partition has `count` records, or all its records if it has fewer.

    Compaction and transactions leave offsets without a record, so the records are counted backwards in growing windows.
    """
    firsts = list_offsets(kafka, ends, START)
    starts, missing, window = dict(ends), dict.fromkeys(ends, count), count
    while missing:
        for key in [key for key in missing if starts[key] - firsts[key] <= missing[key]]:
            starts[key] = min(firsts[key], ends[key])
            del missing[key]
        window_ends = {key: starts[key] for key in missing}
        starts |= {key: max(firsts[key], end - window) for key, end in window_ends.items()}
        last: dict[TopicPartition, deque[int]] = {key: deque(maxlen=number) for key, number in missing.items()}
        for record in read(kafka, starts, window_ends, on_progress):
            last[TopicPartition(record.topic, record.partition)].append(record.offset)
        for key, offsets in last.items():
            missing[key] -= len(offsets)
            if not missing[key]:
                starts[key] = offsets[0]
                del missing[key]
        window *= _WINDOW_GROWTH
    return starts


def read(kafka: Kafka, starts: Offsets, ends: Offsets, on_progress: Callable[[int], None]) -> Iterator[Record]:
    """Yields the records of the partitions in `ends`. Calls `on_progress` with the number of offsets passed."""
    if positions := {key: starts[key] for key, end in ends.items() if starts[key] < end}:
        with closing(Reader(kafka, ends, _ISOLATION)) as reader:
            reader.assign(positions)
            while not reader.is_done:
                yield from reader.poll()
                on_progress(reader.passed)
