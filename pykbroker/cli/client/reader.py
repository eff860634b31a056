"""Reads records from any Kafka cluster, up to fixed end offsets or without an end."""

from math import inf
from typing import Any

from kafka import ConsumerRebalanceListener, KafkaConsumer, errors

from pykbroker.cli.client import kafka_python_patches
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.screen import Failure, remark
from pykbroker.cli.client.topic_facts import Offsets
from pykbroker.serde.record import Record

_MAX_POLL_RECORDS = 2000
_POLL_MS = 200
_JOIN_MS = 330_000  # a rebalance may wait five minutes for a slow member
_CLOSE_MS = 3000
_FETCH_BYTES = 8 << 20


class _Joining(ConsumerRebalanceListener):  # type: ignore[misc]
    """Distinguishes a member that was assigned no partition from one that is still joining."""

    is_waiting = False

    def on_partitions_revoked(self, revoked: Any) -> None:
        self.is_waiting = True

    def on_partitions_assigned(self, assigned: Any) -> None:
        self.is_waiting = False


class Reader:
    """A consumer. Call assign() or subscribe() first. `reset` is its auto.offset.reset."""

    def __init__(
        self, kafka: Kafka, ends: Offsets | None, isolation: str, group: str | None = None, reset: str = "earliest"
    ) -> None:
        kafka_python_patches.accept_binary_header_names()
        self._consumer = KafkaConsumer(
            **kafka.arguments,
            group_id=group,
            isolation_level=isolation,
            auto_offset_reset=reset,
            enable_auto_commit=False,
            allow_auto_create_topics=False,
            exclude_internal_topics=False,
            fetch_max_bytes=_FETCH_BYTES,
            fetch_max_wait_ms=500 if ends is None else 20,
            metrics_enabled=False,
        )
        self._ends, self._patience = ends, kafka.patience
        self._joining = _Joining()
        self._positions: Offsets = {}
        self._committed: Offsets = {}
        self._idle_polls = 0
        self.is_done = False
        self.passed = 0  # the number of offsets by which the last poll advanced the positions

    def assign(self, starts: Offsets) -> None:
        self._consumer.assign(list(starts))
        for partition, offset in starts.items():
            self._consumer.seek(partition, offset)
        self._note_positions()

    def subscribe(self, topics: list[str]) -> None:
        self._joining.is_waiting = True
        self._consumer.subscribe(topics, listener=self._joining)
        # Fetch the metadata first, because a group leader that joins without it would at first assign no partitions.
        self._consumer.topics()

    def poll(self, limit: int = _MAX_POLL_RECORDS) -> list[Record]:
        """Returns the next records. Raises Failure if reading makes no progress towards the end."""
        if not kafka_python_patches.join(self._consumer, _JOIN_MS):
            raise Failure("joining the group took too long: its coordinator is gone, or a rebalance does not end")
        records: list[Record] = []
        for partition, batch in self._consumer.poll(_POLL_MS, min(limit, _MAX_POLL_RECORDS)).items():
            topic, number = partition
            end = inf if self._ends is None else self._ends.get(partition, 0)
            kept = [
                Record(topic, number, record.offset, record.key, record.value, record.headers, record.timestamp)
                for record in batch
                if record.offset < end
            ]
            if len(kept) < len(batch):
                # Seek back to the first record that was not kept, so that its offset is not committed as read.
                self._consumer.seek(partition, batch[len(kept)].offset)
            records += kept
        self._note_positions()
        return records

    def _note_positions(self) -> None:
        """Updates the positions and detects whether they have reached the end offsets.

        The records cannot show the end, because transactions and compaction leave offsets without a record.
        """
        before, assigned = self._positions, self._consumer.assignment()
        now = self._positions = kafka_python_patches.positions(self._consumer)
        self.passed = sum(offset - before.get(partition, offset) for partition, offset in now.items())
        if self._ends is None:
            return
        finished = {partition for partition, offset in now.items() if offset >= self._ends.get(partition, 0)}
        self._consumer.pause(*finished)
        self.is_done = finished == assigned and not self._joining.is_waiting
        if now != before or self._joining.is_waiting:
            self._idle_polls = 0
        elif not self.is_done:
            self._idle_polls += 1
            if self._idle_polls * _POLL_MS > self._patience * 1000:
                topic, number = min(assigned - finished)
                raise Failure(f"timed out reading partition {number} of {topic}: its broker or the topic is gone")

    def commit(self) -> None:
        """Commits all records that poll() has returned."""
        if self._positions != self._committed and not self._joining.is_waiting:
            try:
                self._consumer.commit(timeout_ms=self._patience * 1000)
            except (errors.CommitFailedError, errors.RebalanceInProgressError):
                remark("The group is rebalancing, so the last records may be read once more.")
            else:
                self._committed = self._positions

    def close(self) -> None:
        self._consumer.close(autocommit=False, timeout_ms=_CLOSE_MS)
