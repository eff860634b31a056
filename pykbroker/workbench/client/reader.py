"""Fetches records from assigned partitions. Kafka: Fetcher, CompletedFetch."""

import time
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import islice
from typing import TYPE_CHECKING, Any, NamedTuple

from pykbroker.errors import KafkaError
from pykbroker.ids import ZERO_UUID, TopicPartition, Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.fetch import EpochEndOffset, FetchRequest
from pykbroker.record.batch import (
    CURRENT_MAGIC,
    HEADER_SIZE,
    MAGIC_OFFSET,
    BatchHeader,
    Buffer,
    crc_is_valid,
    iterate_frames,
    parse_header,
)
from pykbroker.record.compression import decompress
from pykbroker.record.control import ControlType, control_type_of
from pykbroker.record.damage import CorruptBatch
from pykbroker.record.reader import MAX_RECORD_BYTES, Fields, iterate_fields, iterate_records
from pykbroker.workbench.client import fetch, offsets
from pykbroker.workbench.client.cluster import Client
from pykbroker.workbench.client.connection import Connection, wait_for_responses
from pykbroker.workbench.client.errors import BrokerError, ClientError, ConnectionFailed
from pykbroker.workbench.client.offsets import END, ISOLATION_LEVELS, START, Offsets
from pykbroker.workbench.client.topic_watch import Change, Layout, OnChange, TopicWatch
from pykbroker.workbench.serde.record import Record

if TYPE_CHECKING:
    from pykbroker.workbench.serde.filtering.prefilter import Prefilter

_FETCH_BYTES = 8 << 20
_PARTITION_BYTES = 1 << 20
_BACKOFF_SECONDS = 0.1
_OVERDUE_SECONDS = 1.0
_WAIT_GROWTH, _MIN_GROWN_WAIT_MS = 4, 100
_NO_END = 2**63
OnBatch = Callable[[TopicPartition, BatchHeader, Buffer, int], None]  # also gets the batch's position in the data


class Jump(NamedTuple):
    """The reader has moved its position, because the log no longer has offset `old`, or has other records before it."""

    partition: TopicPartition
    old: int
    new: int


def payload_of(header: BatchHeader, data: Buffer, at: int) -> bytes:
    """Returns the decompressed records of the batch at `at`."""
    return bytes(decompress(header.codec, data[at + HEADER_SIZE : at + header.size_in_bytes], MAX_RECORD_BYTES))


def _raise(_partition: TopicPartition, error: ClientError) -> None:
    raise error


def _reset_timestamp(partitions: list[TopicPartition], reset: str) -> int:
    if partitions and reset not in ("earliest", "latest"):
        raise ClientError(f"{partitions[0]} has no valid offset, and auto.offset.reset is {reset}")
    return START if reset == "earliest" else END


class Reader:
    """Reads the partitions of assign(), and follows their leaders. All methods raise ClientError.

    `positions` has the offset after the last record that poll() has returned, and after any markers that follow it.
    A topic that is deleted and created again is read from its start.
    poll() passes the records that the topic's entry in `prefilters` rules out, as it passes aborted ones.

    A broker with tiered storage returns nothing if its remote read takes longer than the fetch may wait. So the wait
    grows while a partition that has records returns none. Local reads do not get slower, because they do not wait.
    """

    def __init__(
        self,
        client: Client,
        *,
        isolation: str = "read_uncommitted",
        reset: str = "earliest",
        reset_out_of_range: str | None = None,
        defers_resets: bool = False,
        ends: Mapping[TopicPartition, int] | None = None,
        on_jump: Callable[[Jump], None] = lambda _: None,
        on_change: OnChange = lambda *_: None,
        on_error: Callable[[TopicPartition, ClientError], None] = _raise,
        on_damage: Callable[[TopicPartition, ClientError], None] = _raise,
        on_batch: OnBatch | None = None,
    ) -> None:
        """`reset` is auto.offset.reset. With `ends`, each partition is read only up to that offset.

        `reset_out_of_range` replaces `reset` for an offset that the log does not have.
        With `defers_resets`, assign() does not wait for leaders. A partition is in `deferred` until it has a position.
        poll() calls the callbacks, and passes their exceptions on. If `on_error` returns from a broker's error that is
        not retriable, the partition is fetched again. If `on_damage` returns, the unreadable batch is skipped.
        `on_batch` gets each unparsed batch, also markers. poll() then returns only records from before Kafka 0.11.
        """
        self._reset_out_of_range = reset_out_of_range or reset
        self._on_jump, self._on_change = on_jump, on_change
        self._on_error, self._on_damage, self._on_batch = on_error, on_damage, on_batch
        self._watch = TopicWatch(client, self._follow, self._fail_topic)
        self._names: dict[Uuid, str] = {}  # of the topics that were fetched by id
        self._epochs: dict[TopicPartition, dict[int, int]] = {}  # the first offset read of each leader epoch
        self._blocked: set[TopicPartition] = set()  # by an open transaction
        self.positions: Offsets = {}
        self.prefilters: Mapping[str, Prefilter] = {}
        self.deferred: dict[TopicPartition, ClientError] = {}
        self._defers_resets, self._reset_at = defers_resets, 0.0
        self._client = client
        self._fetcher = client.clone()  # a waiting fetch would hold up other requests on its connection
        self._isolation, self._reset, self._ends = isolation, reset, ends
        self._max_wait_ms = client.number("fetch.max.wait.ms", 500 if ends is None else 20)
        self._grown_wait_ms: dict[int, int] = {}  # by leader
        self._readable_ends: Offsets = {}  # as of each partition's latest response
        self._leaders: dict[TopicPartition, int] = {}  # the partition that was served longest ago is first
        self._retry_at = 0.0
        self._fetches: dict[Connection, tuple[int, list[TopicPartition]]] = {}  # the leader and its partitions
        self._fetched: dict[TopicPartition, Iterator[Record]] = {}
        self._failing: dict[TopicPartition, ClientError | None] = {}  # since their last successful fetch

    @property
    def unfinished(self) -> list[TopicPartition]:
        """Returns the assigned partitions that have not reached their end."""
        return [partition for partition, offset in self.positions.items() if offset < self._end(partition)]

    @property
    def failing(self) -> list[TopicPartition]:
        """Returns the partitions that have no leader, or whose latest fetch has failed or is overdue."""
        return sorted(self._failing)

    def last_error(self, partition: TopicPartition) -> ClientError | None:
        """Returns the error of the partition's latest fetch, if it has one."""
        return self._failing.get(partition)

    def is_withheld(self, partition: TopicPartition) -> bool:
        """Returns whether the leader responds, and has records after the position."""
        return partition not in self._failing and self.positions[partition] < self._readable_ends.get(partition, 0)

    def skip_to_end(self, partition: TopicPartition) -> None:
        """Stops reading the partition. The reader must have `ends`."""
        self.positions[partition] = self._end(partition)
        self._fetched.pop(partition, None)
        self._failing.pop(partition, None)

    def watch(self, topics: Iterable[str]) -> None:
        """Reports the changes of these topics from now on, also while none of their partitions is assigned."""
        self._client.retry(lambda: self._watch.refresh(topics))

    def add(self, starts: Offsets) -> None:
        """Extends the assignment."""
        self.positions |= starts

    def assign(self, starts: Mapping[TopicPartition, int | None]) -> None:
        """Replaces the assignment. A partition whose offset is None starts where `reset` says."""
        self.close()
        self._fetches, self._fetched, self._leaders, self._retry_at = {}, {}, {}, 0.0
        self._epochs, self.deferred = {}, {}
        known = {partition: offset for partition, offset in starts.items() if offset is not None}
        unknown = [partition for partition in starts if partition not in known]
        # `why` recognizes an offset reset only on the connection that then fetches, as other consumers do it.
        if self._defers_resets and unknown:
            known |= self._reset_available(self._fetcher, unknown)
        else:
            known |= self._reset_offsets(self._fetcher, unknown, self._reset)
        self.positions = dict(sorted(known.items()))

    def poll(self, timeout: float, limit: int = 2000) -> list[Record]:
        """Returns up to `limit` records. Waits up to `timeout` seconds, and may return none before that."""
        if not self._fetched:
            if self.deferred and time.monotonic() >= self._reset_at:
                self.add(self._reset_available(self._client, list(self.deferred)))
            self._send_fetches()
            if self._fetches:
                for connection in wait_for_responses(self._fetches, timeout):
                    self._receive(connection)
            elif self.unfinished or self._ends is None:
                time.sleep(min(timeout, _BACKOFF_SECONDS))
            self._note_wait()
        records: list[Record] = []
        for partition, fetched in list(self._fetched.items()):
            records += islice(fetched, limit - len(records))
            if len(records) == limit:
                self.positions[partition] = records[-1].offset + 1
                break
            del self._fetched[partition]
        return records

    def close(self) -> None:
        self._failing = {}
        for partition in list(self._blocked):
            self._note_transaction(partition, is_blocked=False)
        self._client.waits.end(self)
        self._fetcher.close()

    def _follow(self, topic: str, change: Change, layout: Layout) -> None:
        if change is not Change.GROWN:
            # The pending responses may be about the former topic.
            self.close()
            self._fetches = {}
        if change is Change.RECREATED:
            for partition in [partition for partition in self.positions if partition.topic == topic]:
                self._epochs.pop(partition, None)
                self.positions[partition] = 0
                if partition.partition >= layout.partitions:
                    del self.positions[partition]
        self._on_change(topic, change, layout)

    def _fail_topic(self, topic: str, error: BrokerError) -> None:
        # A member of a group may have no partition of the topic.
        for partition in [key for key in self.positions if key.topic == topic] or [TopicPartition(topic, 0)]:
            self._on_error(partition, error)

    def _jump(self, partition: TopicPartition, offset: int) -> None:
        old, self.positions[partition] = self.positions[partition], offset
        self._epochs.pop(partition, None)
        if offset != old:
            self._on_jump(Jump(partition, old, offset))

    def _note_transaction(self, partition: TopicPartition, *, is_blocked: bool) -> None:
        if is_blocked:
            self._blocked.add(partition)
            purpose = f"an open transaction in partition {partition.partition} of {partition.topic} to end"
            self._client.waits.note((self, partition), purpose)
        elif partition in self._blocked:
            self._blocked.remove(partition)
            self._client.waits.end((self, partition))

    def _note_wait(self) -> None:
        overdue = time.monotonic() + self._client.request_timeout - _OVERDUE_SECONDS
        for connection, (_, partitions) in self._fetches.items():
            if connection.deadline < overdue:
                self._failing |= dict.fromkeys(partitions)
        if failing := self.deferred or self._failing:
            (topic, number), error = next(iter(failing.items()))
            self._client.waits.note(self, f"the leader of partition {number} of {topic}", error)
        else:
            self._client.waits.end(self)

    def _end(self, partition: TopicPartition) -> int:
        return _NO_END if self._ends is None else self._ends.get(partition, 0)

    def _reset_offsets(self, client: Client, partitions: list[TopicPartition], reset: str) -> Offsets:
        return offsets.list_offsets(client, partitions, _reset_timestamp(partitions, reset), self._isolation)

    def _reset_available(self, client: Client, partitions: list[TopicPartition]) -> Offsets:
        timestamp = _reset_timestamp(partitions, self._reset)
        starts, self.deferred = offsets.list_available_offsets(client, partitions, timestamp, self._isolation)
        self._reset_at = time.monotonic() + _BACKOFF_SECONDS
        for error in self.deferred.values():
            if not error.is_retriable:
                raise error
        return starts

    def _send_fetches(self) -> None:
        lacks_leader = any(partition not in self._leaders for partition in self.unfinished)
        if self._watch.is_due or (lacks_leader and time.monotonic() >= self._retry_at):
            self._find_leaders()
        pending = {partition for _, partitions in self._fetches.values() for partition in partitions}
        wanted = set(self.unfinished) - pending
        busy = {leader for leader, _ in self._fetches.values()}
        by_leader: dict[int, Offsets] = {}
        for partition, leader in self._leaders.items():
            if partition in wanted and leader not in busy:
                by_leader.setdefault(leader, {})[partition] = self.positions[partition]
        for leader, positions in by_leader.items():
            try:
                connection = self._fetcher.connection(leader)
                # A fetch by name could continue in a recreated topic, at the former topic's offset.
                has_ids = all(self._watch.layouts[topic].id != ZERO_UUID for topic, _ in positions)
                version = connection.version(ApiKey.FETCH, fetch.LAST_VERSION_WITH_NAMES + has_ids)
                if not any(map(self._has_backlog, positions)):
                    self._grown_wait_ms.pop(leader, None)
                wait_ms = self._grown_wait_ms.get(leader, self._max_wait_ms)
                timeout = self._client.request_timeout + wait_ms / 1000
                connection.send(self._request(positions, version, wait_ms), version, timeout)
                self._fetches[connection] = leader, list(positions)
            except ClientError as error:
                self._retry_later(error, list(positions))

    def _has_backlog(self, partition: TopicPartition) -> bool:
        end = self._readable_ends.get(partition, 0) if self._ends is None else self._end(partition)
        return self.positions[partition] < end

    def _grow_wait(self, leader: int) -> None:
        """Stays below the client's timeout, after which a caller may give up on a read that makes no progress."""
        grown = max(self._grown_wait_ms.get(leader, self._max_wait_ms) * _WAIT_GROWTH, _MIN_GROWN_WAIT_MS)
        self._grown_wait_ms[leader] = max(self._max_wait_ms, min(grown, self._client.broker_timeout_ms))

    def _find_leaders(self) -> None:
        self._retry_at = time.monotonic() + _BACKOFF_SECONDS
        try:
            self._watch.refresh(topic for topic, _ in self.positions)
        except ClientError as error:
            self._retry_later(error, [])
            return
        layouts = self._watch.layouts
        self._names |= {layout.id: topic for topic, layout in layouts.items()}
        self._leaders = {
            partition: layouts[partition.topic].leaders[partition.partition]
            for partition in self._leaders | self.positions  # keeps the order of service
            if partition in self.positions
            and partition.topic in layouts
            and partition.partition in layouts[partition.topic].leaders
        }
        self._failing |= dict.fromkeys(set(self.unfinished) - self._leaders.keys())
        self._fetcher.brokers = dict(self._client.brokers)

    def _request(self, positions: Offsets, version: int, wait_ms: int) -> FetchRequest:
        limits = {"max_wait_ms": wait_ms, "min_bytes": 1, "max_bytes": _FETCH_BYTES}
        level = ISOLATION_LEVELS.index(self._isolation)
        request = fetch.request(positions, _PARTITION_BYTES, isolation_level=level, **limits)
        if version >= fetch.FIRST_VERSION_WITH_EPOCHS:
            for topic in request.topics:
                topic.topic_id = self._watch.layouts[topic.topic].id
                for entry in topic.partitions:
                    epochs = self._epochs.get(TopicPartition(topic.topic, entry.partition), ())
                    entry.last_fetched_epoch = max(epochs, default=-1)
        return request

    def _receive(self, connection: Connection) -> None:
        leader, partitions = self._fetches.pop(connection)
        try:
            response = connection.receive()
        except ConnectionFailed as error:
            self._retry_later(error, partitions)
            return
        if response.error_code:
            self._retry_later(BrokerError(response.error_code), partitions)
        out_of_range, is_starved = [], False
        for topic in response.responses:
            for entry in topic.partitions:
                partition = TopicPartition(topic.topic or self._names[topic.topic_id], entry.partition_index)
                self._failing.pop(partition, None)
                is_open = self._isolation == "read_committed" and 0 <= entry.last_stable_offset < entry.high_watermark
                self._note_transaction(partition, is_blocked=is_open and not entry.records)
                self._readable_ends[partition] = entry.last_stable_offset if is_open else entry.high_watermark
                if entry.error_code == ErrorCode.OFFSET_OUT_OF_RANGE:
                    out_of_range.append(partition)
                elif entry.error_code:
                    self._retry_later(BrokerError(entry.error_code), [partition])
                elif entry.diverging_epoch.end_offset >= 0:
                    self._jump(partition, self._last_common_offset(partition, entry.diverging_epoch))
                elif entry.records:
                    self._fetched[partition] = self._records(partition, entry)
                    if partition in self._leaders:  # move it to the end, so that a full response starves no partition
                        self._leaders[partition] = self._leaders.pop(partition)
                else:
                    is_starved |= self._has_backlog(partition)
        if is_starved:
            self._grow_wait(leader)
        try:
            resets = self._reset_offsets(self._client, out_of_range, self._reset_out_of_range)
        except (BrokerError, ConnectionFailed) as error:
            for partition in out_of_range:
                self._on_error(partition, error)
            return
        for partition, offset in resets.items():
            self._jump(partition, offset)

    def _last_common_offset(self, partition: TopicPartition, diverging: EpochEndOffset) -> int:
        """Returns the offset from which the leader's log differs from the records that were read (KIP-320)."""
        lost = (start for epoch, start in self._epochs.get(partition, {}).items() if epoch > diverging.epoch)
        return min(self.positions[partition], diverging.end_offset, *lost)

    def _retry_later(self, error: ClientError, partitions: list[TopicPartition]) -> None:
        if not (error.is_retriable or (partitions and isinstance(error, BrokerError))):
            raise error
        for partition in partitions:
            self._leaders.pop(partition, None)
            self._failing[partition] = error
            if not error.is_retriable:
                self._on_error(partition, error)

    def _records(self, partition: TopicPartition, entry: Any) -> Iterator[Record]:
        """Yields the visible records of a response, and advances the position after each batch."""
        (topic, number), new = partition, tuple.__new__  # twice as fast as a named tuple's constructor
        data, end = entry.records, self._end(partition)
        epochs = self._epochs.setdefault(partition, {})
        aborted = _AbortedTransactions(entry.aborted_transactions or ())
        next_offset, prefilter = 0, self.prefilters.get(topic)
        try:
            for at, _ in iterate_frames(data):
                start = next_offset = self.positions[partition]
                batch: Iterable[Fields] = ()
                if data[at + MAGIC_OFFSET] == CURRENT_MAGIC:
                    header = parse_header(data, at)
                    next_offset = header.next_offset
                    if not crc_is_valid(data, at, header):
                        raise CorruptBatch("the checksum of the batch is wrong")
                    epochs.setdefault(header.partition_leader_epoch, start)
                    if self._on_batch:
                        self._on_batch(partition, header, data, at)
                    elif header.is_control:
                        aborted.end(header, [record.key for record in iterate_records(data, at)])
                    elif aborted.contains(header):
                        pass
                    elif prefilter is None or prefilter.pauses_for(header.record_count):
                        batch = iterate_fields(header, data, at, MAX_RECORD_BYTES)
                    else:
                        batch = prefilter.records(header, payload_of(header, data, at))
                else:
                    batch = iterate_records(data, at, max_decompressed=MAX_RECORD_BYTES)
                offset = -1
                for offset, timestamp, key, value, headers, _ in batch:
                    if start <= offset < end:
                        yield new(Record, (topic, number, offset, key, value, headers, timestamp))
                next_offset = max(next_offset, offset + 1)
                self.positions[partition] = max(start, min(next_offset, end))
                if next_offset >= end:
                    return
        except KafkaError as error:
            start = self.positions[partition]
            message = f"the records at offset {start} of {partition} cannot be read: {error.message}"
            self._on_damage(partition, ClientError(message))
            # The next response lists the aborted transactions again, so a damaged marker does not mislead the reader.
            self.positions[partition] = min(max(start + 1, next_offset), end)


class _AbortedTransactions:
    """Finds the aborted batches of one partition in a fetch response. It must see the batches in order."""

    def __init__(self, entries: Any) -> None:
        self._coming = deque(sorted((entry.first_offset, entry.producer_id) for entry in entries))
        self._producers: set[int] = set()

    def contains(self, header: BatchHeader) -> bool:
        while self._coming and self._coming[0][0] <= header.last_offset:
            self._producers.add(self._coming.popleft()[1])
        return header.is_transactional and header.producer_id in self._producers

    def end(self, header: BatchHeader, marker_keys: list[bytes | None]) -> None:
        if self.contains(header) and ControlType.ABORT in map(control_type_of, marker_keys):
            self._producers.remove(header.producer_id)
