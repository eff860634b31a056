"""Fills the history of a run from the clients' requests. It exists only while a test is shaken."""

from collections import defaultdict
from collections.abc import Iterator
from functools import partial
from typing import Any

from pykbroker.admin.faults.exchange import LoggedExchange
from pykbroker.admin.faults.requests import Requests
from pykbroker.admin.local.cluster import LocalCluster, Part
from pykbroker.admin.local.node import Node
from pykbroker.capture.entries import first_error
from pykbroker.dispatch.session import Session
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.metadata.topic_names import SCHEMAS_TOPIC, is_internal
from pykbroker.network.file_region import read_region
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.message_classes import error_of
from pykbroker.record.batch import BatchHeader, iterate_batches
from pykbroker.replica.fetch_read import READ_COMMITTED
from pykbroker.shake.observation.history import Commit, Delivery, History, Write, note_use
from pykbroker.state.groups import coordinated_groups

COMMITS = (ApiKey.OFFSET_COMMIT, ApiKey.TXN_OFFSET_COMMIT)
_JOINS = (ApiKey.JOIN_GROUP, ApiKey.CONSUMER_GROUP_HEARTBEAT, ApiKey.STREAMS_GROUP_HEARTBEAT)
# Beyond this many written bytes or delivered offsets, a report would take too long to follow each record.
MAX_BYTES, MAX_OFFSETS = 4 * 1024 * 1024, 100_000


class Recorder(Part):
    def __init__(self, kit: LocalCluster) -> None:
        super().__init__(kit)
        self.history = History(sets_partitions="num.partitions" in kit.options.settings)
        self._brokers = {node.number: node.broker for node in kit.nodes.serving()}
        self._connections: dict[Session, int] = {}
        self._joined: dict[str, set[Session]] = defaultdict(set)
        self._bytes = self._offsets = 0
        self._delivered: dict[TopicPartition, int] = {}  # the lowest delivered offset
        self._committed: dict[tuple[str, TopicPartition], int] = {}
        # By group: the highest offsets that it has tried to commit.
        self.highest_offsets: dict[str, dict[TopicPartition, int]] = defaultdict(dict)
        kit.part(Requests).observers.append(self._observe)
        kit.before_write.append(self._on_test_write)
        kit.on_offsets_read.append(self.history.offsets_read.add)

    def stop(self) -> None:
        self.kit.part(Requests).observers.remove(self._observe)
        self.kit.before_write.remove(self._on_test_write)
        self.kit.on_offsets_read.remove(self.history.offsets_read.add)

    @property
    def has_changed_brokers(self) -> bool:
        """Whether a broker was stopped, restarted or added."""
        return self._brokers != {node.number: node.broker for node in self.kit.nodes.serving()}

    def is_connected(self, group: str) -> bool:
        """Returns whether a client that has joined the group still has that connection."""
        return bool(self._joined[group])

    def advances(self, exchange: LoggedExchange, request: Any) -> dict[TopicPartition, int]:
        """Returns the offsets of a commit that move past delivered records.

        Automatic commits repeat the same offsets on a timer, so only these commits can be counted reproducibly.
        """
        offsets = {}
        for topic in request.topics:
            name = topic_name(exchange, topic)
            for row in topic.partitions:
                partition = TopicPartition(name, row.partition_index)
                before = self._committed.get((request.group_id, partition), self._delivered.get(partition))
                if before is not None and row.committed_offset > before:
                    offsets[partition] = row.committed_offset
        return offsets

    async def _on_test_write(self, topic: str, _: int, batch: bytes) -> None:
        if topic != SCHEMAS_TOPIC:
            note_use(self.history.topics, topic)
            self.history.written_by_test.add(topic)
            self._kept(batch)

    def _kept(self, data: bytes) -> bytes:
        self._bytes += len(data)
        self.history.is_complete &= self._bytes <= MAX_BYTES
        return bytes(data) if self.history.is_complete else b""

    def _connection(self, exchange: LoggedExchange) -> int:
        return self._connections.setdefault(exchange.session, len(self._connections))

    def _observe(self, exchange: LoggedExchange) -> None:
        self.history.has_client = True
        observe = (_ON_ARRIVAL if exchange.ended is None else _ON_END).get(exchange.key)
        if observe is not None and (request := exchange.request) is not None:
            observe(self, exchange, request)

    def on_metadata_request(self, exchange: LoggedExchange, request: Any) -> None:
        for name in topics_to_create(exchange.node, request):
            note_use(self.history.auto_created, name)

    def on_join_request(self, exchange: LoggedExchange, request: Any) -> None:
        if (session := exchange.session) not in (sessions := self._joined[request.group_id]):
            sessions.add(session)
            session.add_close_listener(partial(sessions.discard, session))

    def on_produce_request(self, exchange: LoggedExchange, request: Any) -> None:
        for partition, _ in produced(exchange, request):
            note_use(self.history.topics, partition.topic)

    def on_commit_request(self, exchange: LoggedExchange, request: Any) -> None:
        if offsets := self.advances(exchange, request):
            note_use(self.history.groups, request.group_id)
            highest = self.highest_offsets[request.group_id]
            highest.update({partition: max(offset, highest.get(partition, 0)) for partition, offset in offsets.items()})

    def on_end_txn_request(self, _: LoggedExchange, request: Any) -> None:
        if request.committed:
            note_use(self.history.transactional_ids, request.transactional_id)

    def on_init_producer_id_request(self, _: LoggedExchange, request: Any) -> None:
        if request.transactional_id:
            self.history.transaction_timeouts_ms[request.transactional_id] = request.transaction_timeout_ms

    def on_produce_response(self, exchange: LoggedExchange, request: Any) -> None:
        history, response = self.history, exchange.response
        codes = {
            TopicPartition(topic_name(exchange, topic), row.index): row.error_code
            for topic in (response.responses if response else ())
            for row in topic.partition_responses
        }
        for partition, data in produced(exchange, request):
            if not (headers := batch_headers(data)):
                continue
            error = "a closed connection" if exchange.is_broken else _error_name(codes.get(partition, 0))
            records = sum(header.record_count for header in headers)
            history.written[partition.topic] += 0 if error else records
            history.writes.append(
                Write(
                    history.next_tick(),
                    partition,
                    self._connection(exchange),
                    records,
                    headers[0].base_timestamp,
                    self._kept(data),
                    request.acks,
                    headers[0].has_producer_id,
                    error,
                )
            )

    def on_commit_response(self, exchange: LoggedExchange, request: Any) -> None:
        if exchange.is_broken or not (offsets := self.advances(exchange, request)):
            return
        error = _error_name(first_error(exchange.response))
        tick, is_transactional = self.history.next_tick(), exchange.key == ApiKey.TXN_OFFSET_COMMIT
        self.history.commits.append(
            Commit(tick, request.group_id, offsets, bool(request.member_id), is_transactional, error)
        )
        if error is None:
            self._committed |= {(request.group_id, partition): offset for partition, offset in offsets.items()}

    def on_fetch_response(self, exchange: LoggedExchange, request: Any) -> None:
        history = self.history
        for partition, start, row in fetched(exchange, request, exchange.response):
            if not row.records:
                continue
            if (end := _delivered_end(exchange.node, partition, start, row.records)) is None:
                history.is_complete = False
                continue
            self._offsets += end - start
            history.is_complete &= self._offsets <= MAX_OFFSETS
            note_use(history.topics, partition.topic)
            if partition.topic not in history.subscribed and any(owners(self.kit, partition)):
                history.subscribed.add(partition.topic)
            self._delivered[partition] = min(start, self._delivered.get(partition, start))
            is_read_committed = request.isolation_level == READ_COMMITTED
            connection = self._connection(exchange)
            history.deliveries.append(
                Delivery(history.next_tick(), partition, connection, start, end, is_read_committed)
            )


_ON_ARRIVAL: dict[int, Any] = {
    ApiKey.METADATA: Recorder.on_metadata_request,
    ApiKey.PRODUCE: Recorder.on_produce_request,
    ApiKey.END_TXN: Recorder.on_end_txn_request,
    ApiKey.INIT_PRODUCER_ID: Recorder.on_init_producer_id_request,
    **dict.fromkeys(_JOINS, Recorder.on_join_request),
    **dict.fromkeys(COMMITS, Recorder.on_commit_request),
}
_ON_END: dict[int, Any] = {
    ApiKey.PRODUCE: Recorder.on_produce_response,
    ApiKey.FETCH: Recorder.on_fetch_response,
    **dict.fromkeys(COMMITS, Recorder.on_commit_response),
}


def _error_name(code: int) -> str | None:
    return error_of(code).name if code else None


def topic_name(exchange: LoggedExchange, entry: Any) -> str:
    """Returns the name of a message's topic entry, which has a name or an id. An unknown id gives ""."""
    name = getattr(entry, "name", None) or getattr(entry, "topic", None)
    known = None if name else exchange.broker.image.topics.by_id(entry.topic_id)
    return name or (known.name if known else "")


def batch_headers(data: bytes) -> list[BatchHeader]:
    """Returns no headers if the batches are invalid or in an old format."""
    try:
        return [header for header, _ in iterate_batches(data)]
    except KafkaError:
        return []


def topics_to_create(node: Node, request: Any) -> list[str]:
    """Returns the topics that a Metadata request would create."""
    if not (request.allow_auto_topic_creation and node.broker.config.auto_create_topics_enable):
        return []
    names = (topic.name for topic in request.topics or ())
    return [name for name in names if name and name not in node.broker.image.topics and not is_internal(name)]


def produced(exchange: LoggedExchange, request: Any) -> Iterator[tuple[TopicPartition, bytes]]:
    """Yields the partitions of a Produce request with their batches."""
    for topic in request.topic_data:
        if name := topic_name(exchange, topic):
            yield from ((TopicPartition(name, row.index), row.records or b"") for row in topic.partition_data)


def fetched(exchange: LoggedExchange, request: Any, response: Any) -> Iterator[tuple[TopicPartition, int, Any]]:
    """Yields each partition of a Fetch response that has no error, with its fetch offset and its entry."""
    if response is None:
        return
    # An incremental request names only the partitions whose fetch offset has changed.
    session = exchange.broker.fetch_sessions.get(response.session_id) if response.session_id else None
    offsets = {(row.name, row.partition): row.fetch_offset for row in session.rows.values()} if session else {}
    for topic in request.topics:
        offsets |= {(topic_name(exchange, topic), row.partition): row.fetch_offset for row in topic.partitions}
    for topic in response.responses:
        name = topic_name(exchange, topic)
        for row in topic.partitions if name and not is_internal(name) else ():
            if not row.error_code and (offset := offsets.get((name, row.partition_index))) is not None:
                yield TopicPartition(name, row.partition_index), offset, row


def _delivered_end(node: Node, partition: TopicPartition, start: int, records: bytes) -> int | None:
    """Returns the offset after the batches of a response, or None if it is unknown.

    A captured response has zeros in place of records that were sent from a file, so those are read from the log.
    """
    headers = batch_headers(records)
    if not headers and (replica := node.broker.replicas.find(*partition)) is not None:
        try:
            read = replica.log.read(start, len(records), upper_bound=replica.log.log_end_offset, min_one_batch=True)
            headers = batch_headers(b"".join(map(read_region, read.segments)))
        except (KafkaError, OSError):  # The records were deleted after they were fetched.
            return None
    return headers[-1].next_offset if headers else None


def owners(kit: LocalCluster, partition: TopicPartition) -> Iterator[tuple[Node, str, str]]:
    """Yields the coordinator, the group and the id of each member that the partition is assigned to."""
    for node in kit.nodes.serving():
        for view in coordinated_groups(node.broker, with_members=True):
            for member in view.describe().members:
                if partition in member.partitions:
                    yield node, view.name, member.id
