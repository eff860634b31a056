"""Sends a producer's batches to their leaders, and retries them. Kafka: Sender."""

import time
from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from typing import Any

from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.init_producer_id import InitProducerIdRequest
from pykbroker.protocol.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData
from pykbroker.record.compression import CODEC_NAMES
from pykbroker.workbench.client.cluster import Client
from pykbroker.workbench.client.connection import Connection, wait_for_responses
from pykbroker.workbench.client.errors import BrokerError, ClientError, ConnectionFailed, DeliveryFailed, check
from pykbroker.workbench.client.partition_queue import MAX_IN_FLIGHT, Batch, PartitionQueue
from pykbroker.workbench.client.topic_watch import Layout, OnChange, TopicWatch

TOO_LARGE = (ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE)
_SEQUENCE_LOST = (ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, ErrorCode.UNKNOWN_PRODUCER_ID)
_WRITTEN = (ErrorCode.NONE, ErrorCode.DUPLICATE_SEQUENCE_NUMBER)
_PERHAPS_WRITTEN = (
    ErrorCode.REQUEST_TIMED_OUT,
    ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
    ErrorCode.NETWORK_EXCEPTION,
)
_ACKS = {"all": -1, "-1": -1, "1": 1, "0": 0}
_PRODUCE_VERSION = 12  # the last version that identifies topics by name
_REQUEST_BYTES = 1 << 20  # a request takes no further batch after this size
_BACKOFF_SECONDS = 0.1
_OVERDUE_SECONDS = 0.5
_ID_SECONDS = 2.0  # for which InitProducerId is retried before batches can expire
_AVOID_SECONDS = 5.0  # for which records without a key avoid a leader that was unreachable


class Sender:
    """The network side of a Producer. Only the producer's thread may call run_once() and close()."""

    def __init__(
        self,
        client: Client,
        topic: str,
        on_written: Callable[[Batch], None],
        on_failed: Callable[[Batch, DeliveryFailed], None],
        *,
        stops_at_error: bool,
        on_change: OnChange | None = None,
        on_retry: Callable[[int, ClientError], None] | None = None,
    ) -> None:
        """Raises InvalidSettings. Call start() next."""
        self.watch = TopicWatch(client, on_change or (lambda *_: None))
        self.partitions = 0
        self._avoided_until: dict[int, float] = {}  # by node id
        self._client, self._topic = client, topic
        self._on_written, self._on_failed, self._stops_at_error = on_written, on_failed, stops_at_error
        self._acks = _ACKS[client.choice("acks", tuple(_ACKS))]
        self._codec = CODEC_NAMES[client.choice("compression.type", tuple(CODEC_NAMES))]
        self._is_idempotent = client.choice("enable.idempotence", ("true", "false")) == "true" and self._acks == -1
        self._requires_idempotence = "enable.idempotence" in client.settings
        self.may_have_duplicates = False  # a batch without a producer id may have been written before it was retried
        self._delivery_timeout = client.number("delivery.timeout.ms", 120_000) / 1000
        self._producer_id = -1
        self._queues: dict[int, PartitionQueue] = defaultdict(PartitionQueue)
        self._ended: dict[int, DeliveryFailed] = {}  # the partitions that take no more batches
        self._leaders: dict[int, int] = {}
        self._retry_at = 0.0
        self._last_error: ClientError | None = None
        self._on_retry = on_retry
        self._errors: dict[int, ClientError] = {}  # the latest of each partition since its last acknowledgement
        self._requests: dict[Connection, deque[list[int]]] = {}  # the partitions of each pending request
        self._sent_on: dict[int, Connection] = {}  # the connection of each partition's latest request

    def start(self, layout: Layout) -> None:
        self.watch.layouts[self._topic] = layout
        self.partitions, self._leaders = layout.partitions, dict(layout.leaders)

    def next_available(self, partition: int) -> int:
        """Returns the next partition after `partition`, preferably one with a leader. Any thread may call this."""
        return next(self._available_from(partition + 1), (partition + 1) % self.partitions)

    def run_once(self, batches: Iterable[tuple[int, Batch]], timeout: float) -> None:
        """Queues the batches, sends what may be sent, and handles responses for up to `timeout` seconds."""
        if self.watch.is_due:
            with suppress(ClientError):  # a lasting problem also fails a batch, which reports it
                self._find_leaders()
        for chosen, batch in batches:
            partition = chosen if batch.is_pinned or chosen in self._ended else self._reachable_from(chosen)
            if partition in self._ended:
                self._on_failed(batch, self._ended[partition])
            else:
                self._queues[partition].batches.append(batch)
        self._expire()
        while self._send_ready():
            pass
        if self._requests:
            for connection in wait_for_responses(self._requests, timeout):
                self._receive(connection)
        elif any(queue.batches for queue in self._queues.values()):
            time.sleep(timeout)
        self._note_wait()

    def close(self) -> None:
        self._client.waits.end(self)
        self._client.close()

    def _available_from(self, first: int) -> Iterator[int]:
        count, now = self.partitions, time.monotonic()
        for step in range(count):
            partition = (first + step) % count
            leader = self.watch.layouts[self._topic].leaders.get(partition)
            if leader is not None and self._avoided_until.get(leader, 0) <= now:
                yield partition

    def _reachable_from(self, first: int) -> int:
        """Returns the first partition whose leader is connected, because the metadata lists a dead broker for a while.

        A batch cannot change its partition later: it would overtake others, or be written twice.
        """
        for partition in self._available_from(first):
            leader = self.watch.layouts[self._topic].leaders[partition]
            try:
                self._client.connection(leader).close_if_lost()
                self._client.connection(leader)
            except ClientError:
                self._avoided_until[leader] = time.monotonic() + _AVOID_SECONDS
            else:
                return partition
        return first % self.partitions

    def _find_leaders(self) -> None:
        # As in Java, only a producer that has records to send creates a deleted topic again.
        self.watch.refresh(auto_create=any(queue.batches for queue in self._queues.values()))
        layout = self.watch.layouts[self._topic]
        self.partitions, self._leaders = layout.partitions, dict(layout.leaders)

    def _error_of(self, partition: int) -> ClientError | None:
        has_leader = partition in self.watch.layouts[self._topic].leaders
        return self._errors.get(partition) or (None if has_leader else BrokerError(ErrorCode.LEADER_NOT_AVAILABLE))

    def _note_wait(self) -> None:
        overdue = time.monotonic() - _OVERDUE_SECONDS
        for partition, queue in self._queues.items():
            if queue.batches and max(queue.batches[0].created_at, queue.progress_at) < overdue:
                purpose = f"partition {partition} of {self._topic} to acknowledge records"
                self._client.waits.note(self, purpose, self._error_of(partition))
                return
        self._client.waits.end(self)

    def _expire(self) -> None:
        oldest = time.monotonic() - self._delivery_timeout
        if self._client.waits.throttled_until >= oldest:  # waiting for a quota is no failure of the leader
            return
        for partition, queue in self._queues.items():
            if queue.batches and not queue.in_flight and max(queue.batches[0].created_at, queue.progress_at) < oldest:
                self._give_up(partition, self._last_error or BrokerError(ErrorCode.LEADER_NOT_AVAILABLE), None)

    def _send_ready(self) -> bool:
        """Sends one request to each leader that has a batch waiting. Returns whether it sent any."""
        ready = [partition for partition, queue in self._queues.items() if queue.can_send]
        is_unprepared = self._needs_producer_id or any(partition not in self._leaders for partition in ready)
        if ready and is_unprepared and time.monotonic() >= self._retry_at:
            self._prepare(ready)
        if self._needs_producer_id:
            return False
        by_leader = defaultdict(list)
        for partition in sorted(ready, key=lambda number: self._queues[number].progress_at):
            if partition in self._leaders:
                by_leader[self._leaders[partition]].append(partition)
        return sum(self._send(leader, partitions) for leader, partitions in by_leader.items()) > 0

    @property
    def _needs_producer_id(self) -> bool:
        return self._is_idempotent and self._producer_id < 0

    def _prepare(self, partitions: list[int]) -> None:
        """Gets the producer id and the leaders."""
        try:
            if self._needs_producer_id:
                self._init_producer_id()
            self._find_leaders()
        except ClientError as error:
            self._fail_unsent(partitions, error)
        self._retry_at = time.monotonic() + _BACKOFF_SECONDS

    def _init_producer_id(self) -> None:
        """Continues without idempotence if the broker lacks it, unless the settings require it."""
        request = InitProducerIdRequest(None, 2**31 - 1)
        try:
            response = self._client.retry_optional(
                lambda: self._client.send_once(request), "a producer id", _ID_SECONDS
            )
            check(response.error_code)
            self._producer_id = response.producer_id
        except BrokerError as error:
            is_denied = error.code == ErrorCode.CLUSTER_AUTHORIZATION_FAILED
            if error.is_retriable or is_denied or self._requires_idempotence:
                raise
            self._is_idempotent = False

    def _send(self, leader: int, partitions: list[int]) -> bool:
        try:
            connection = self._client.connection(leader)
            version = connection.version(ApiKey.PRODUCE, _PRODUCE_VERSION)
        except ClientError as error:
            self._fail_unsent(partitions, error)
            return False
        if connection.in_flight >= (1 if connection.is_expiring else MAX_IN_FLIGHT):
            return False
        entries, size = [], 0
        for partition in partitions:
            queue = self._queues[partition]
            # Responses on different connections have no order, so a new leader must wait for those of the former one.
            if size < _REQUEST_BYTES and (not queue.in_flight or self._sent_on[partition] is connection):
                data = queue.send_next(self._producer_id, self._codec)
                entries.append(PartitionProduceData(partition, data))
                self._sent_on[partition] = connection
                size += len(data)
        if not entries:
            return False
        timeout = self._client.request_timeout
        topics = [TopicProduceData(self._topic, partition_data=entries)]
        request = ProduceRequest(None, self._acks, int(timeout * 1000), topics)
        self._requests.setdefault(connection, deque()).append([entry.index for entry in entries])
        try:
            connection.send(request, version, timeout, has_response=self._acks != 0)
        except ConnectionFailed as error:
            self._lose(connection, error)
            return False
        if self._acks == 0:
            for partition in self._take_request(connection):
                self._acknowledge(partition)
        return True

    def _take_request(self, connection: Connection) -> list[int]:
        partitions = self._requests[connection].popleft()
        if not self._requests[connection]:
            del self._requests[connection]
        return partitions

    def _receive(self, connection: Connection) -> None:
        try:
            response = connection.receive()
        except ConnectionFailed as error:
            self._lose(connection, error)
            return
        entries = {entry.index: entry for topic in response.responses for entry in topic.partition_responses}
        for partition in self._take_request(connection):
            if partition not in entries:
                raise ClientError(f"{connection.address} left partition {partition} out of a Produce response")
            if entries[partition].error_code in _WRITTEN:
                self._acknowledge(partition)
            elif self._queues[partition].fail_attempt():
                self._handle_error(partition, entries[partition])

    def _acknowledge(self, partition: int) -> None:
        if batch := self._queues[partition].acknowledge(time.monotonic(), is_idempotent=self._is_idempotent):
            self._errors.pop(partition, None)
            self._on_written(batch)

    def _handle_error(self, partition: int, entry: Any) -> None:
        """Handles the error of the partition's first batch."""
        batch = self._queues[partition].batches[0]
        error = BrokerError(entry.error_code, entry.error_message)
        if error.code in TOO_LARGE and len(batch.records) > 1:
            self._queues[partition].split_first()
        elif error.code in _SEQUENCE_LOST:
            self._queues[partition].restart_sequence()
            self._retry_later(partition, error)
        elif error.is_retriable:
            self.may_have_duplicates |= not self._is_idempotent and error.code in _PERHAPS_WRITTEN
            self._retry_later(partition, error)
        elif entry.record_errors:
            first = entry.record_errors[0]
            detail = first.batch_index_error_message or entry.error_message
            self._give_up(partition, BrokerError(error.code, detail), batch.lines[first.batch_index])
        else:
            self._give_up(partition, error, batch.lines[0] if error.code in TOO_LARGE else None)

    def _lose(self, connection: Connection, error: ConnectionFailed) -> None:
        self.may_have_duplicates |= not self._is_idempotent
        for partitions in self._requests.pop(connection):
            for partition in partitions:
                self._queues[partition].fail_attempt()
                self._retry_later(partition, error)

    def _fail_unsent(self, partitions: list[int], error: ClientError) -> None:
        for partition in partitions:
            if error.is_retriable or self._queues[partition].in_flight:
                self._retry_later(partition, error)
            else:
                self._give_up(partition, error, None)

    def _retry_later(self, partition: int, error: ClientError) -> None:
        earlier = self._errors.get(partition)
        if self._on_retry and (earlier is None or earlier.code != error.code):
            self._on_retry(partition, error)
        self._last_error = self._errors[partition] = error
        self._leaders.pop(partition, None)

    def _give_up(self, partition: int, cause: ClientError, line: int | None) -> None:
        """Fails the partition's first batch. With `stops_at_error`, it also fails all later batches."""
        queue = self._queues[partition]
        error = DeliveryFailed(cause, partition, len(queue.batches[0].records), line)
        self._on_failed(queue.batches.popleft(), error)
        queue.restart_sequence()
        if self._stops_at_error:
            self._ended[partition] = error
            while queue.batches:
                self._on_failed(queue.batches.popleft(), error)
