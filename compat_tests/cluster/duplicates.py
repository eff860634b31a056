"""Distinguishes the duplicates that a broker must prevent from those that librdkafka writes on any broker.

A broker deduplicates only within one producer epoch. If a batch fails during a leader change, the next batch in flight
can get OUT_OF_ORDER_SEQUENCE_NUMBER. librdkafka then bumps its epoch, and resends the unacknowledged records of all
partitions with new sequences, including those that an old leader has already replicated (librdkafka#4953).
"""

import logging
import re
from collections import defaultdict
from collections.abc import Collection, Sequence
from itertools import pairwise
from typing import Any, NamedTuple

from confluent_kafka.admin import AdminClient

from compat_tests.confluent.settings import brokers_at
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.record.batch import increment_sequence, parse_header
from tests.support.raw_client import RawClient
from tests.support.waiting import TIMEOUT_SECONDS

# librdkafka logs this reason only if an earlier batch of the partition is unacknowledged. If the oldest batch is
# out of order, the broker has lost records or producer state, and the producer fails instead.
EPOCH_BUMP = re.compile(r"for PID\{Id:(\d+),Epoch:(\d+)\} epoch bump .*: skipped sequence numbers$")
MAX_REPORTED_VALUES = 10
MAX_REPORTED_LINES = 100


class Copy(NamedTuple):
    """One occurrence of a value in a topic."""

    partition: int
    offset: int
    producer_id: int
    producer_epoch: int
    sequence: int
    leader_epoch: int


class ProducerLog(logging.Handler):
    """Collects the errors and epoch bumps of producers. librdkafka delivers its log lines in poll() and flush()."""

    def __init__(self) -> None:
        super().__init__()
        self.lines: list[str] = []
        self.setFormatter(logging.Formatter("%(asctime)s %(message)s"))

    def emit(self, record: logging.LogRecord) -> None:
        self.lines.append(self.format(record))

    def settings(self) -> dict[str, Any]:
        """Returns the settings that make a producer log here."""
        logger = logging.Logger("producer")
        logger.addHandler(self)
        return {"debug": "eos", "log_level": 7, "logger": logger}

    def bumped_epochs(self) -> set[tuple[int, int]]:
        """Returns each (producer id, epoch) that a producer has abandoned because of skipped sequence numbers."""
        return {(int(match[1]), int(match[2])) for line in self.lines if (match := EPOCH_BUMP.search(line))}


def duplicates(bootstrap: str, topic: str, values: Sequence[Sequence[str]]) -> dict[str, list[Copy]]:
    """Returns the copies of each value that occurs more than once. `values` is indexed by partition and offset."""
    positions: dict[str, list[tuple[int, int]]] = defaultdict(list)
    for partition, in_partition in enumerate(values):
        for offset, value in enumerate(in_partition):
            positions[value].append((partition, offset))
    repeated = {value: where for value, where in positions.items() if len(where) > 1}
    if not repeated:
        return {}
    metadata = AdminClient(brokers_at(bootstrap)).list_topics(topic, TIMEOUT_SECONDS)

    def read(partition: int, offset: int) -> Copy:
        leader = metadata.brokers[metadata.topics[topic].partitions[partition].leader]
        return read_copy(f"{leader.host}:{leader.port}", topic, partition, offset)

    return {value: [read(*position) for position in where] for value, where in repeated.items()}


def read_copy(address: str, topic: str, partition: int, offset: int) -> Copy:
    """Fetches the batch that contains `offset`, because consumers do not expose the producer's fields."""
    wanted = FetchPartition(partition=partition, fetch_offset=offset, partition_max_bytes=1)
    with RawClient(address) as client:
        response = client.ask(FetchRequest(topics=[FetchTopic(topic=topic, partitions=[wanted])]), 12)
    (entry,) = response.responses[0].partitions
    assert entry.records, f"{address} returns no batch at {topic}-{partition}@{offset}: {ErrorCode(entry.error_code)!r}"
    header = parse_header(entry.records)
    sequence = increment_sequence(header.base_sequence, offset - header.base_offset)
    return Copy(partition, offset, header.producer_id, header.producer_epoch, sequence, header.partition_leader_epoch)


def is_resent(earlier: Copy, later: Copy, bumped_epochs: Collection[tuple[int, int]]) -> bool:
    """Returns whether the producer wrote `later` in a new epoch, after it had abandoned the epoch of `earlier`."""
    return (
        (earlier.partition, earlier.producer_id) == (later.partition, later.producer_id)
        and earlier.producer_epoch < later.producer_epoch
        and (earlier.producer_id, earlier.producer_epoch) in bumped_epochs
    )


def check_duplicates(
    copies: dict[str, list[Copy]], acknowledged: Collection[tuple[int, int]], log: ProducerLog
) -> None:
    """Asserts that each duplicate is an unacknowledged record that librdkafka resent after an epoch bump.

    `acknowledged` has the (partition, offset) of each delivery report.
    """
    bumped_epochs = log.bumped_epochs()
    unexplained = [
        f"{value!r}: {of_value}"
        for value, of_value in copies.items()
        if not all(
            is_resent(earlier, later, bumped_epochs) and (earlier.partition, earlier.offset) not in acknowledged
            for earlier, later in pairwise(of_value)
        )
    ]
    assert not unexplained, "\n".join(
        [
            f"{len(unexplained)} records are duplicated, and no epoch bump explains it:",
            *unexplained[:MAX_REPORTED_VALUES],
            f"Bumped (producer id, epoch): {sorted(bumped_epochs)}. The producers' log ends with:",
            *log.lines[-MAX_REPORTED_LINES:],
        ]
    )
