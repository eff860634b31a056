"""Schedules writes to dead letter queues, one batch at a time per partition. Sans-I/O. (ShareGroupDLQStateManager)

Missing topics are created if that is allowed. A write that keeps failing is logged and dropped.
"""

import logging
from collections.abc import Callable
from math import inf
from random import Random
from typing import Final, NamedTuple, TypeAlias

from pykbroker.clock import Clock
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.share.dead_letters.copies import NOTHING, Copies
from pykbroker.share.dead_letters.letters import LetterBatch, headers_of
from pykbroker.share.dead_letters.queue_topics import NO_LEADER, Destination, QueueTopics
from pykbroker.share.share_partition import SharePartitionKey, StateRow

LOG = logging.getLogger("pykbroker.share")

ATTEMPTS: Final = 5
# The backoff doubles with each failure, so the wait after the first failure is twice this value.
MIN_BACKOFF_SECONDS: Final = 1.0
MAX_BACKOFF_SECONDS: Final = 30.0
JITTER: Final = 0.2
_RETRIABLE: Final = frozenset(
    (
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode.UNKNOWN_TOPIC_ID,
        ErrorCode.LEADER_NOT_AVAILABLE,
        ErrorCode.NOT_LEADER_OR_FOLLOWER,
        ErrorCode.REQUEST_TIMED_OUT,
        ErrorCode.NETWORK_EXCEPTION,
        ErrorCode.NOT_ENOUGH_REPLICAS,
        ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
        ErrorCode.KAFKA_STORAGE_ERROR,
        ErrorCode.NOT_CONTROLLER,
        ErrorCode.THROTTLING_QUOTA_EXCEEDED,
    )
)

# Reads whole batches from a partition that this broker leads, starting with the batch that holds the offset. Returns
# b"" at the log end. Raises KafkaError.
ReadLog: TypeAlias = Callable[[TopicPartition, int], bytes]


class _PendingRange:
    """A range of records that need dead letters. `next_offset` is the first offset that has no dead letter yet."""

    __slots__ = ("due", "failures", "key", "next_offset", "on_done", "row")

    def __init__(self, key: SharePartitionKey, row: StateRow, on_done: Callable[[], None]) -> None:
        self.key = key
        self.row = row
        self.on_done = on_done
        self.next_offset = row.first_offset
        self.failures = 0
        self.due = 0.0


class Creation(NamedTuple):
    """A step that creates a missing dead letter topic."""

    topic: str


class Append(NamedTuple):
    """A step that appends a batch of dead letters.

    `parts` lists the ranges that the batch covers, each with the offset after its last record in the batch.
    """

    destination: Destination
    batch: bytearray
    parts: list[tuple[_PendingRange, int]]


Step: TypeAlias = Creation | Append
# Steps in one lane run sequentially. A lane is a partition to append to, or the name of a topic to create.
_Lane: TypeAlias = TopicPartition | str


class DeadLetterQueue:
    """The pending dead letters of all groups. Calls `on_work` when a step may be due."""

    def __init__(self, topics: QueueTopics, read: ReadLog, clock: Clock, random: Random | None = None) -> None:
        self.on_work: Callable[[], None] = lambda: None
        self._topics = topics
        self._read = read
        self._clock = clock
        self._random = random or Random()
        self._lanes: dict[_Lane, list[_PendingRange]] = {}
        self._busy: set[_Lane] = set()
        self._resting: list[_PendingRange] = []

    def put(self, key: SharePartitionKey, row: StateRow, on_done: Callable[[], None]) -> None:
        """Queues dead letters for the records of `row`. Calls `on_done` once, when they are written or dropped."""
        self._route(_PendingRange(key, row, on_done))
        self.on_work()

    def next_time(self) -> float:
        """Returns when the next retry is due, in clock.monotonic seconds."""
        return min((errand.due for errand in self._resting), default=inf)

    def next_steps(self) -> list[Step]:
        """Returns the steps that may now run concurrently. The caller reports each with done() or failed()."""
        now = self._clock.monotonic()
        due = [errand for errand in self._resting if errand.due <= now]
        self._resting = [errand for errand in self._resting if errand.due > now]
        for errand in due:
            self._route(errand)
        steps = []
        for lane in [lane for lane in self._lanes if lane not in self._busy]:
            step = Creation(lane) if isinstance(lane, str) else self._append(lane)
            if step is not None:
                self._busy.add(lane)
                steps.append(step)
        return steps

    def done(self, step: Step) -> None:
        if isinstance(step, Creation):
            self._created(step.topic)
        else:
            self._written(step)
        self.on_work()

    def failed(self, step: Step, error: KafkaError) -> None:
        if isinstance(step, Creation):
            self._busy.remove(step.topic)
            errands = self._lanes.pop(step.topic)
        else:
            self._busy.remove(step.destination.partition.topic_partition)
            errands = [errand for errand, _ in step.parts]
        for errand in errands:
            self._try_again(errand, error)
        self.on_work()

    # -- routing

    def _route(self, errand: _PendingRange) -> None:
        try:
            topic = self._topics.topic_of(errand.key.group_id)
        except KafkaError as error:
            self._give_up(errand, error)
            return
        lane: _Lane = topic
        if self._topics.exists(topic):
            lane = TopicPartition(topic, self._topics.partition_for(topic, errand.key.partition.partition))
        self._lanes.setdefault(lane, []).append(errand)

    def _created(self, topic: str) -> None:
        """Reroutes the records that waited for the topic. Retries later if it is not in our metadata yet."""
        self._busy.remove(topic)
        for errand in self._lanes.pop(topic):
            if self._topics.exists(topic):
                errand.failures = 0
                self._route(errand)
            else:
                self._try_again(errand, KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))

    def _try_again(self, errand: _PendingRange, error: KafkaError) -> None:
        """Schedules a retry with backoff, or gives up after ATTEMPTS failures or a non-retriable error."""
        errand.failures += 1
        if errand.failures >= ATTEMPTS or error.code not in _RETRIABLE:
            self._give_up(errand, error)
            return
        backoff = MIN_BACKOFF_SECONDS * 2**errand.failures * self._random.uniform(1 - JITTER, 1 + JITTER)
        errand.due = self._clock.monotonic() + min(backoff, MAX_BACKOFF_SECONDS)
        self._resting.append(errand)

    def _give_up(self, errand: _PendingRange, error: KafkaError) -> None:
        last = errand.row.last_offset
        LOG.error(
            "Cannot write offsets %d to %d of %s to the dead letter queue: %s",
            errand.next_offset,
            last,
            errand.key,
            error,
        )
        errand.on_done()

    # -- batching

    def _append(self, lane: TopicPartition) -> Append | None:
        errands = self._lanes.pop(lane)
        destination = self._topics.destination(*lane)
        if destination is None or destination.leader == NO_LEADER:
            for errand in errands:
                self._try_again(errand, KafkaError(ErrorCode.LEADER_NOT_AVAILABLE))
            return None
        max_bytes = self._topics.max_batch_bytes(lane.topic)
        batch = LetterBatch(max_bytes, self._clock.wall_ms())
        parts: list[tuple[_PendingRange, int]] = []
        for errand in errands:
            end = self._fill(batch, errand, max_bytes)
            parts.append((errand, end))
            if end <= errand.row.last_offset:
                break
        if len(parts) < len(errands):
            self._lanes[lane] = errands[len(parts) :]
        return Append(destination, batch.finish(), parts)

    def _fill(self, batch: LetterBatch, errand: _PendingRange, max_bytes: int) -> int:
        """Adds dead letters until the batch is full. Returns the offset after the last record added."""
        key, row, first = errand.key, errand.row, errand.next_offset
        headers = headers_of(key, row)
        copies = None
        if self._topics.copies_records(key.group_id):
            source = key.partition.topic_partition
            copies = Copies(lambda offset: self._read(source, offset), first, max_bytes)
        for offset in range(first, row.last_offset + 1):
            content = NOTHING if copies is None else copies.at(offset)
            if not batch.add(headers(offset), *content):
                return offset
        return row.last_offset + 1

    def _written(self, step: Append) -> None:
        lane = step.destination.partition.topic_partition
        self._busy.remove(lane)
        for errand, end in step.parts:
            errand.failures = 0
            errand.next_offset = end
            if end > errand.row.last_offset:
                errand.on_done()
            else:  # The rest of this range goes first into the next batch. Only a batch's last range can be incomplete.
                self._lanes.setdefault(lane, []).insert(0, errand)
