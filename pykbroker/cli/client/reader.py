"""Reads records for a command, alone or in a group, up to fixed end offsets or without an end."""

import time
from typing import TYPE_CHECKING

from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.screen import Failure, remark
from pykbroker.client import reader
from pykbroker.client.offsets import Offsets
from pykbroker.serde.record import Record

if TYPE_CHECKING:
    from pykbroker.client.group_member import GroupMember

_MAX_POLL_RECORDS = 2000
_POLL_SECONDS = 0.2


class Reader:
    """A consumer. Call assign() or subscribe() first. `reset` is its auto.offset.reset."""

    def __init__(self, kafka: Kafka, ends: Offsets | None, isolation: str, reset: str = "earliest") -> None:
        self._client = kafka.clone(kafka.stall_timeout)
        self._reader = reader.Reader(self._client, isolation=isolation, reset=reset, ends=ends)
        self._member: GroupMember | None = None
        self._has_end = ends is not None
        self._stalled_seconds = 0.0
        self.passed = 0  # the number of offsets by which the last poll advanced the positions

    @property
    def is_done(self) -> bool:
        """Returns whether the positions have reached the end offsets.

        The records cannot show the end, because transactions and compaction leave offsets without a record.
        """
        return self._has_end and not self._reader.unfinished and not (self._member and self._member.needs_join)

    def assign(self, starts: Offsets) -> None:
        self._reader.assign(starts)

    def subscribe(self, group: str, topics: list[str]) -> None:
        from pykbroker.client.group_member import GroupMember

        self._member = GroupMember(self._client, group, topics)

    def poll(self, limit: int = _MAX_POLL_RECORDS) -> list[Record]:
        """Returns the next records. Raises Failure if reading makes no progress towards the end."""
        if self._member and self._member.needs_join:
            self._reader.assign(self._member.join())
        started_at, before = time.monotonic(), sum(self._reader.positions.values())
        records = self._reader.poll(_POLL_SECONDS, min(limit, _MAX_POLL_RECORDS))
        self.passed = sum(self._reader.positions.values()) - before
        # Only the time of each poll counts, because the process may be blocked or suspended between two polls.
        waited = min(time.monotonic() - started_at, self._client.timeout / 2)
        self._stalled_seconds = 0 if self.passed else self._stalled_seconds + waited
        if self._has_end and self._stalled_seconds > self._client.timeout and self._reader.unfinished:
            topic, number = min(self._reader.unfinished)
            raise Failure(f"timed out reading partition {number} of {topic}: its broker or the topic is gone")
        return records

    def commit(self) -> None:
        """Commits all records that poll() has returned."""
        if self._member and not self._member.commit(self._reader.positions):
            remark("The group is rebalancing, so the last records may be read once more.")

    def close(self) -> None:
        if self._member:
            self._member.close()
        self._reader.close()
        self._client.close()
