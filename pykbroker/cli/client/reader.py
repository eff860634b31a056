"""Reads records for a command, alone or in a group, up to fixed end offsets or without an end."""

import time
from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, BinaryIO

from pykbroker.cli.client import topic_facts
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.screen import Failure, remark
from pykbroker.cli.common.output import piece_bytes
from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.workbench.client import Client, ClientError, reader
from pykbroker.workbench.client.consumer import MAX_POLL_RECORDS, POLL_SECONDS, Consumer
from pykbroker.workbench.client.offsets import END, Offsets, list_offsets
from pykbroker.workbench.client.topic_watch import Change, Layout
from pykbroker.workbench.serde.record import Record

if TYPE_CHECKING:
    from pykbroker.workbench.serde.filtering.prefilter import Prefilter

_FIRST_POLL_RECORDS = 100


class Reader:
    """A consumer. Call assign() or subscribe() first. `reset` applies where the group has no committed offset.

    It prints a notice when records are lost or a topic changes. With `ends`, it raises Failure if a topic is deleted
    or truncated, because the records up to `ends` no longer exist. A subclass may continue after such problems.
    """

    def __init__(
        self,
        kafka: Kafka,
        ends: Offsets | None,
        isolation: str,
        reset: str = "earliest",
        on_batch: reader.OnBatch | None = None,
    ) -> None:
        self._client = kafka.clone(kafka.stall_timeout)
        self._reader = Consumer(
            self._client,
            isolation=isolation,
            reset=reset,
            reset_out_of_range="earliest",
            ends=ends,
            on_jump=self._report_jump,
            on_change=self._follow,
            on_error=self._fail,
            on_damage=self._skip_batch,
            on_batch=on_batch,
        )
        self._reset = reset
        self._max_records = MAX_POLL_RECORDS  # of the next poll
        self._has_end = ends is not None
        self._stalled_seconds = 0.0
        self._chosen: list[TopicPartition] = []  # the partitions of assign()
        self._group = ""
        self._subscribed: set[TopicPartition] = set()  # the partitions that have existed since subscribe()
        self._topics: list[str] = []
        self._shared: set[TopicPartition] = set()  # the partitions of the topics at the latest join
        self._is_settled = True  # the group is not about to give this member further partitions
        self._joined_at = 0.0
        self._notice = ""  # the latest one about the assignment
        self.takes_new_partitions = False
        self.on_new_topic: Callable[[], None] = lambda: None
        self.passed = 0  # the number of offsets by which the last poll advanced the positions

    @property
    def is_done(self) -> bool:
        """Returns whether the positions have reached the end offsets.

        The records cannot show the end, because transactions and compaction leave offsets without a record.
        """
        is_assigned = self._is_settled and not self._reader.needs_join
        return self._has_end and not self._reader.unfinished and is_assigned

    @property
    def is_member(self) -> bool:
        return self._reader.member is not None

    def use_prefilters(self, by_topic: Mapping[str, Prefilter]) -> None:
        self._reader.prefilters = by_topic
        if by_topic:  # they start to work when the filter has seen the first records
            self._max_records = _FIRST_POLL_RECORDS

    def assign(self, starts: Offsets) -> None:
        self._reader.watch({topic for topic, _ in starts})
        self._reader.assign(starts)
        self._chosen = list(starts)

    def subscribe(self, group: str, partitions: Iterable[TopicPartition]) -> None:
        """Subscribes to the topics of `partitions`. Any partition that is created later is read from its start."""
        self._group, self._subscribed = group, set(partitions)
        self._topics = sorted({topic for topic, _ in self._subscribed})
        self._reader.watch(self._topics)
        self._reader.subscribe(group, self._topics)

    def poll(self, limit: int = MAX_POLL_RECORDS) -> list[Record]:
        """Returns the next records. Raises Failure if reading makes no progress towards the end."""
        if self._reader.needs_join:
            self._join()
        if not self._is_settled:
            self._await_assignment()
        started_at, before = time.monotonic(), sum(self._reader.positions.values())
        records = self._reader.poll(POLL_SECONDS, min(limit, self._max_records))
        if records:
            self._max_records = MAX_POLL_RECORDS
        self.passed = max(0, sum(self._reader.positions.values()) - before)
        # Only the time of each poll counts, because the process may be blocked or suspended between two polls.
        waited = min(time.monotonic() - started_at, self._client.timeout / 2)
        self._stalled_seconds = 0 if self.passed or self._client.waits.is_throttled else self._stalled_seconds + waited
        if self._has_end and self._stalled_seconds > self._client.timeout and self._reader.unfinished:
            self._stalled_seconds = 0
            self._time_out(self._reader.unfinished)
        return records

    def write_out(self, records: list[Record], lines: Iterable[bytes], output: BinaryIO) -> int:
        """Writes the lines of records of the latest poll, and commits it if in a group. Returns the number written.

        If `output` blocks during a rebalance, the member commits what is written, and leaves until the next poll.
        """
        member, count = self._reader.member, 0
        if member is None:
            output.writelines(lines)
            output.flush()
            return len(records)
        piece, written = bytearray(), 0
        size = piece_bytes(output)  # a piece that is being written when the member leaves its group is read again
        positions: Offsets = {}
        with member.processing():
            for count, line in enumerate(lines, 1):
                piece += line
                if len(piece) >= size or count == len(records):
                    output.write(piece)
                    output.flush()
                    piece.clear()
                    positions |= _positions_after(records[written:count])
                    written = count
                    if not member.note_processed(positions):
                        break
        if member.has_left:
            remark(
                f"Left the group {words.name(self._group)} while the output was blocked, so that it could rebalance. "
                "The last records may be read once more."
            )
        elif not self._reader.commit(self._reader.positions):
            remark("The group is rebalancing, so the last records may be read once more.")
        return count

    def close(self) -> None:
        self._reader.leave()
        self._reader.close()
        self._client.close()

    def _time_out(self, partitions: list[TopicPartition]) -> None:
        raise Failure(f"timed out reading {_place(min(partitions))}: {self._why_stalled(min(partitions))}")

    def _why_stalled(self, partition: TopicPartition) -> str:
        if self._reader.is_withheld(partition):
            return "its broker returns no records. With tiered storage, raise --timeout or remote.fetch.max.wait.ms"
        error = self._reader.last_error(partition)
        return f"its broker or the topic is gone{f' ({error.code.name})' if error and error.code else ''}"

    def _fail(self, partition: TopicPartition, error: ClientError) -> None:
        raise error

    def _skip_batch(self, partition: TopicPartition, error: ClientError) -> None:
        raise error

    def _join(self) -> None:
        uncommitted = set()

        def default_start(partition: TopicPartition) -> int | None:
            uncommitted.add(partition)
            return None if partition in self._subscribed else 0

        self._reader.join(default_start)
        if not self._joined_at and uncommitted >= self._subscribed:
            remark(
                f"The group {words.name(self._group)} has no offsets for {words.names(self._topics)} yet, so it starts "
                f"at the {self._reset} offset. `pykbroker groups` lists the groups."
            )
        self._shared = set(topic_facts.chosen(topic_facts.find(self._client, self._topics).values()))
        is_incremental = self._reader.member and self._reader.member.is_incremental
        self._is_settled = not is_incremental or self._shared <= self._reader.positions.keys()
        self._stalled_seconds, self._joined_at = 0, time.monotonic()
        if self._has_end:
            report_offsets_after_the_end(self._client, self._reader.positions)
        if self._is_settled:
            self._report_share()

    def _await_assignment(self) -> None:
        """Checks whether the other members have handed over their partitions, which takes a second rebalance."""
        from pykbroker.cli.client import group_facts

        if self.passed:  # records are arriving
            return
        time.sleep(POLL_SECONDS)
        group = group_facts.find(self._client, [self._group]).get(self._group)
        members = group.members if group and group.state == "Stable" else []
        assigned = {partition for member in members for partition in member.partitions}
        if self._shared <= assigned or time.monotonic() > self._joined_at + self._client.timeout:
            self._is_settled = True
            self._report_share()

    def _report_share(self) -> None:
        own, group = self._reader.positions, words.name(self._group)
        notice = ""
        if self._shared and not own:
            notice = f"The group {group} has assigned no partition to this command; its other members read them all."
        elif others := len(self._shared - own.keys()):
            notice = f"Other members of {group} read {words.count(others, 'partition')}, whose records are not shown."
        if notice and notice != self._notice:
            remark(notice)
        self._notice = notice

    def _report_jump(self, jump: reader.Jump) -> None:
        partition, old, new = jump
        if new > old:
            remark(f"Warning: offsets {old} to {new - 1} of {_place(partition)} were deleted before they were read.")
        elif self._has_end:
            raise Failure(f"{_place(partition)} was truncated while it was read: run the command again")
        else:
            remark(
                f"Warning: {_place(partition)} was truncated before offset {old}. Reading continues at offset {new}."
            )

    def _follow(self, topic: str, change: Change, layout: Layout) -> None:
        if change is not Change.GROWN and self._has_end:
            raise Failure(f"{topic} was deleted while it was read")
        if change is Change.DELETED:
            remark(f"Warning: {topic} was deleted. Waiting for it to be created again.")
        elif change is Change.RECREATED:
            last = max((number for name, number in self._chosen if name == topic), default=0)
            if last >= layout.partitions and not self.takes_new_partitions:
                raise Failure(f"{topic} was deleted and created again, and now has no partition {last}")
            remark(f"Warning: {topic} was deleted and created again. Reading the new topic from its start.")
            self.on_new_topic()
        elif self.takes_new_partitions:
            remark(f"{topic} now has {words.count(layout.partitions, 'partition')}.")
        if change is not Change.GROWN:
            self._subscribed = {partition for partition in self._subscribed if partition.topic != topic}
        if self.takes_new_partitions and not self._reader.member:
            partitions = (TopicPartition(topic, number) for number in range(layout.partitions))
            self._reader.add({partition: 0 for partition in partitions if partition not in self._reader.positions})


def report_offsets_after_the_end(client: Client, committed: Offsets) -> None:
    for partition, end in list_offsets(client, committed, END).items():
        if committed[partition] > end:
            remark(
                f"Warning: the group's offset {committed[partition]} is after the end of {_place(partition)}, "
                f"which is {end}. `pykbroker groups reset` moves it."
            )


def _positions_after(records: list[Record]) -> Offsets:
    """Returns the positions after records of one poll, in which those of a partition are adjacent."""
    if records[0][:2] == records[-1][:2]:  # all have the same topic and partition
        records = records[-1:]
    return {TopicPartition(record.topic, record.partition): record.offset + 1 for record in records}


def _place(partition: TopicPartition) -> str:
    return f"partition {partition.partition} of {partition.topic}"
