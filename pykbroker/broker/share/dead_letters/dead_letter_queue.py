"""Schedules writes to dead letter queues, one batch at a time per partition. Sans-I/O. (ShareGroupDLQStateManager)

Missing topics are created if that is allowed. A write that keeps failing is logged and dropped.
"""

from collections.abc import Callable
from math import inf
from random import Random
from typing import Final, NamedTuple, TypeAlias

from pykbroker.broker.metadata.topics import NO_LEADER
from pykbroker.broker.share.dead_letters.copies import NOTHING, Copies
from pykbroker.broker.share.dead_letters.letters import LetterBatch, headers_of
from pykbroker.broker.share.dead_letters.queue_topics import Destination, QueueTopics
from pykbroker.broker.share.share_partition import SharePartitionKey, StateEntry
from pykbroker.clock import Clock
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode

LOG = get_logger("pykbroker.share")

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

    def __init__(self, key: SharePartitionKey, entry: StateEntry, on_done: Callable[[], None]) -> None:
        self.key = key
        self.row = entry
        self.on_done = on_done
        self.next_offset = entry.first_offset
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

    def put(self, key: SharePartitionKey, entry: StateEntry, on_done: Callable[[], None]) -> None:
        """Queues dead letters for the records of `entry`. Calls `on_done` once, when they are written or dropped."""
        self._route(_PendingRange(key, entry, on_done))
        self.on_work()

    def next_time(self) -> float:
        """Returns when the next retry is due, in clock.monotonic seconds."""
        return min((pending_range.due for pending_range in self._resting), default=inf)

    def next_steps(self) -> list[Step]:
        """Returns the steps that may now run concurrently. The caller reports each with done() or failed()."""
        now = self._clock.monotonic()
        due = [pending_range for pending_range in self._resting if pending_range.due <= now]
        self._resting = [pending_range for pending_range in self._resting if pending_range.due > now]
        for pending_range in due:
            self._route(pending_range)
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
            pending_ranges = self._lanes.pop(step.topic)
        else:
            self._busy.remove(step.destination.partition.topic_partition)
            pending_ranges = [pending_range for pending_range, _ in step.parts]
        for pending_range in pending_ranges:
            self._try_again(pending_range, error)
        self.on_work()

    # -- routing

    def _route(self, pending_range: _PendingRange) -> None:
        try:
            topic = self._topics.topic_of(pending_range.key.group_id)
        except KafkaError as error:
            self._give_up(pending_range, error)
            return
        lane: _Lane = topic
        if self._topics.exists(topic):
            lane = TopicPartition(topic, self._topics.partition_for(topic, pending_range.key.partition.partition))
        self._lanes.setdefault(lane, []).append(pending_range)

    def _created(self, topic: str) -> None:
        """Reroutes the records that waited for the topic. Retries later if it is not in our metadata yet."""
        self._busy.remove(topic)
        for pending_range in self._lanes.pop(topic):
            if self._topics.exists(topic):
                pending_range.failures = 0
                self._route(pending_range)
            else:
                self._try_again(pending_range, KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))

    def _try_again(self, pending_range: _PendingRange, error: KafkaError) -> None:
        """Schedules a retry with backoff, or gives up after ATTEMPTS failures or a non-retriable error."""
        pending_range.failures += 1
        if pending_range.failures >= ATTEMPTS or error.code not in _RETRIABLE:
            self._give_up(pending_range, error)
            return
        backoff = MIN_BACKOFF_SECONDS * 2**pending_range.failures * self._random.uniform(1 - JITTER, 1 + JITTER)
        pending_range.due = self._clock.monotonic() + min(backoff, MAX_BACKOFF_SECONDS)
        self._resting.append(pending_range)

    def _give_up(self, pending_range: _PendingRange, error: KafkaError) -> None:
        last = pending_range.row.last_offset
        LOG.error(
            "Cannot write offsets %d to %d of %s to the dead letter queue: %s",
            pending_range.next_offset,
            last,
            pending_range.key,
            error,
        )
        pending_range.on_done()

    # -- batching

    def _append(self, lane: TopicPartition) -> Append | None:
        pending_ranges = self._lanes.pop(lane)
        destination = self._topics.destination(*lane)
        if destination is None or destination.leader == NO_LEADER:
            for pending_range in pending_ranges:
                self._try_again(pending_range, KafkaError(ErrorCode.LEADER_NOT_AVAILABLE))
            return None
        max_bytes = self._topics.max_batch_bytes(lane.topic)
        batch = LetterBatch(max_bytes, self._clock.wall_ms())
        parts: list[tuple[_PendingRange, int]] = []
        for pending_range in pending_ranges:
            end = self._fill(batch, pending_range, max_bytes)
            parts.append((pending_range, end))
            if end <= pending_range.row.last_offset:
                break
        if len(parts) < len(pending_ranges):
            self._lanes[lane] = pending_ranges[len(parts) :]
        return Append(destination, batch.finish(), parts)

    def _fill(self, batch: LetterBatch, pending_range: _PendingRange, max_bytes: int) -> int:
        """Adds dead letters until the batch is full. Returns the offset after the last record added."""
        key, entry, first = pending_range.key, pending_range.row, pending_range.next_offset
        headers = headers_of(key, entry)
        copies = None
        if self._topics.copies_records(key.group_id):
            source = key.partition.topic_partition
            copies = Copies(lambda offset: self._read(source, offset), first, max_bytes)
        for offset in range(first, entry.last_offset + 1):
            content = NOTHING if copies is None else copies.at(offset)
            if not batch.add(headers(offset), *content):
                return offset
        return entry.last_offset + 1

    def _written(self, step: Append) -> None:
        lane = step.destination.partition.topic_partition
        self._busy.remove(lane)
        for pending_range, end in step.parts:
            pending_range.failures = 0
            pending_range.next_offset = end
            if end > pending_range.row.last_offset:
                pending_range.on_done()
            else:  # The rest of this range goes first into the next batch. Only a batch's last range can be incomplete.
                self._lanes.setdefault(lane, []).insert(0, pending_range)
