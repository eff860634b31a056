"""Fills the history of a run from the clients' requests. It exists only while a test is shaken."""

from collections import defaultdict
from collections.abc import Iterator
from functools import partial
from typing import Any

from pykbroker.broker.dispatch.session import Session
from pykbroker.broker.metadata.topic_names import SCHEMAS_TOPIC, is_hidden
from pykbroker.broker.network.file_region import read_region
from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.fast_fetch import BATCHES_FROM
from pykbroker.protocol.message_classes import error_of
from pykbroker.protocol.sentinels import EARLIEST, LATEST, READ_COMMITTED
from pykbroker.record import legacy
from pykbroker.record.batch import (
    CURRENT_MAGIC,
    MAGIC_OFFSET,
    BatchHeader,
    iterate_batches,
    iterate_frames,
    parse_header,
)
from pykbroker.record.legacy_conversion import up_convert
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.registry import Faults
from pykbroker.workbench.admin.faults.requests import Requests
from pykbroker.workbench.admin.local.cluster import LocalCluster, Part
from pykbroker.workbench.admin.local.node import Node
from pykbroker.workbench.capture.entries import first_error
from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake.observation.history import Commit, Delivery, History, Lookup, Write, note_use
from pykbroker.workbench.shake.observation.membership import GROUP_KEYS, Membership
from pykbroker.workbench.state.groups import coordinated_groups

COMMITS = (ApiKey.OFFSET_COMMIT, ApiKey.TXN_OFFSET_COMMIT)
# Beyond this many written bytes or delivered offsets, a report would take too long to follow each record.
MAX_BYTES, MAX_OFFSETS = 4 * 1024 * 1024, 100_000


class Declaration:
    """Outlasts the history of one run. `inferred` comes from the clean run."""

    def __init__(self, _: object) -> None:
        self.declared: Service | None = None
        self.inferred: Service | None = None


class Recorder(Part):
    def __init__(self, kit: LocalCluster) -> None:
        super().__init__(kit)
        self.history = History(sets_partitions="num.partitions" in kit.options.settings)
        self.history.declared = kit.part(Declaration).declared
        self._brokers = {node.number: node.broker for node in kit.nodes.serving()}
        self._connections: dict[Session, int] = {}
        self._sessions: set[Session] = set()  # the open ones
        self._moved_at = MACHINE.monotonic()
        self.progress: list[float] = []  # when records were written or delivered
        self.membership = Membership(self.history, self.progress)
        self.closed_at: dict[int, float] = {}  # by connection
        self.ended_at: float | None = None  # when the test ended, and the clients began to settle
        # What a broker that several tests share had before.
        self._faults, self._advanced_seconds = len(kit.part(Faults).all), kit.clock.advanced_seconds
        self._ends = {
            (str(replica.topic_id), replica.topic_partition.partition): replica.log.log_end_offset
            for node in kit.nodes.serving()
            for replica in node.broker.replicas
            if replica.is_leader
        }
        self._moved: dict[tuple[str, TopicPartition], int] = {}
        self._open_writes: dict[str, list[int]] = defaultdict(list)  # the ticks in each open transaction, by its id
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

    def own_disturbance(self, mishaps: int = 0) -> str | None:
        """Returns how the test itself has disturbed the brokers. Each of its `mishaps` is listed as a fault too."""
        faults = self.kit.part(Faults)
        if max(len(faults.all) - self._faults, len(faults.unlifted())) > mishaps:
            return "it injects faults"
        if self._brokers != {node.number: node.broker for node in self.kit.nodes.serving()}:
            return "it stops or starts a broker"
        return "it advances the clock" if self.kit.clock.advanced_seconds > self._advanced_seconds else None

    @property
    def has_connections(self) -> bool:
        return bool(self._sessions)

    @property
    def active_at(self) -> float:
        """When records were last written, delivered or committed, or else when the history began."""
        return max([self._moved_at, *self.progress[-1:]])

    def end_before(self, topic_id: str, partition: int) -> int:
        """Returns the end offset that the partition had when the history began."""
        return self._ends.get((topic_id, partition), 0)

    def committed_offset(self, group: str, partition: TopicPartition) -> int:
        """Returns the offset that the group has last committed in this run, or -1."""
        return self._moved.get((group, partition), -1)

    def advances(self, exchange: LoggedExchange, request: Any) -> dict[TopicPartition, int]:
        """Returns the offsets of a commit that move past delivered records.

        Automatic commits repeat the same offsets on a timer, so only these commits can be counted reproducibly.
        """
        rows, group = _offsets_of(exchange, request), request.group_id
        return {partition: offset for partition, offset in rows if offset > self._position(group, partition, offset)}

    def _position(self, group: str, partition: TopicPartition, default: int) -> int:
        """Returns the group's last commit, or else the first delivered offset."""
        return self._committed.get((group, partition), self._delivered.get(partition, default))

    async def _on_test_write(self, topic: str, _: int, batch: bytes) -> None:
        if topic != SCHEMAS_TOPIC and not is_hidden(topic):
            note_use(self.history.topics, topic)
            self.history.written_by_test.add(topic)
            self.history.test_records[topic] += sum(header.record_count for header in batch_headers(batch))
            self._kept(batch)
            self.progress.append(MACHINE.monotonic())

    def _kept(self, data: bytes) -> bytes:
        self._bytes += len(data)
        self.history.is_complete &= self._bytes <= MAX_BYTES
        return bytes(data) if self.history.is_complete else b""

    def _connection(self, exchange: LoggedExchange) -> int:
        connection = self._connections.setdefault(exchange.session, len(self._connections))
        self.history.client_ids[connection] = exchange.client_id
        return connection

    def _observe(self, exchange: LoggedExchange) -> None:
        self.history.has_client = True
        if exchange.ended is None and (session := exchange.session) not in self._sessions:
            self._sessions.add(session)
            session.add_close_listener(partial(self._on_close, session))
        if exchange.key in GROUP_KEYS and exchange.request is not None:
            self.membership.observe(exchange, exchange.request)
        observe = (_ON_ARRIVAL if exchange.ended is None else _ON_END).get(exchange.key)
        if observe is not None and (request := exchange.request) is not None:
            observe(self, exchange, request)

    def _on_close(self, session: Session) -> None:
        self._sessions.discard(session)
        for readers in self.membership.readers.values():
            readers.groups.pop(session, None)
        if session in self._connections:
            self.closed_at[self._connections[session]] = MACHINE.monotonic()

    def on_metadata_request(self, exchange: LoggedExchange, request: Any) -> None:
        for name in topics_to_create(exchange.node, request):
            note_use(self.history.auto_created, name)

    def on_create_topics_request(self, _: LoggedExchange, request: Any) -> None:
        for topic in request.topics:
            if topic.num_partitions == -1 and not topic.assignments:
                note_use(self.history.auto_created, topic.name)

    def on_find_coordinator_request(self, exchange: LoggedExchange, _: Any) -> None:
        groups = (each.group for each in exchange.places if each.group)
        self.membership.readers[exchange.client_id].looked_up.update(groups)

    def groups_of(self, exchange: LoggedExchange, partition: TopicPartition) -> frozenset[str]:
        """Returns the groups that the consumer with this Fetch request may belong to."""

        def assigned() -> set[str]:
            return {group for _, group, _ in owners(self.kit, partition, exchange.client_id)}

        readers = self.membership.readers[exchange.client_id]
        return readers.on_fetch(exchange.session, partition, assigned, set(self.history.attendance))

    def on_fetch_request(self, exchange: LoggedExchange, request: Any) -> None:
        for topic in request.topics:
            for row in topic.partitions:
                partition = TopicPartition(topic_name(exchange, topic), row.partition)
                self.groups_of(exchange, partition)  # A later consumer must find this one linked already.
                if groups := self.membership.yet_to_start(exchange.client_id, partition):
                    for group in groups & {group for _, group, _ in owners(self.kit, partition)}:
                        self.membership.on_start(exchange.client_id, group, partition, row.fetch_offset)

    def on_produce_request(self, exchange: LoggedExchange, request: Any) -> None:
        for partition, _ in produced(exchange, request):
            note_use(self.history.topics, partition.topic)
            if request.transactional_id:
                self.history.transaction_topics.add((request.transactional_id, partition.topic))

    def on_commit_request(self, exchange: LoggedExchange, request: Any) -> None:
        if exchange.key == ApiKey.TXN_OFFSET_COMMIT:
            self.history.transaction_groups.add((request.transactional_id, request.group_id))
        if offsets := self.advances(exchange, request):
            note_use(self.history.groups, request.group_id)
            highest = self.highest_offsets[request.group_id]
            highest.update({partition: max(offset, highest.get(partition, 0)) for partition, offset in offsets.items()})

    def on_end_txn_request(self, _: LoggedExchange, request: Any) -> None:
        ticks = self._open_writes.pop(request.transactional_id, [])
        if request.committed:
            note_use(self.history.transactional_ids, request.transactional_id)
        else:
            self.history.aborted.update(ticks)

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
            if not error:
                self.progress.append(MACHINE.monotonic())
            tick, connection, kept = history.next_tick(), self._connection(exchange), self._kept(data)
            timestamp, is_idempotent = headers[0].base_timestamp, headers[0].has_producer_id
            write = Write(tick, partition, connection, records, timestamp, kept, request.acks, is_idempotent, error)
            history.writes.append(write)
            if request.transactional_id:
                self._open_writes[request.transactional_id].append(tick)

    def on_commit_response(self, exchange: LoggedExchange, request: Any) -> None:
        if exchange.is_broken:
            return
        group, error = request.group_id, _error_name(first_error(exchange.response))
        offsets = self.advances(exchange, request)
        rows = () if error else _offsets_of(exchange, request)
        moved = {partition: offset for partition, offset in rows if offset != self._moved.get((group, partition))}
        if not (offsets or moved):
            return
        is_transactional = exchange.key == ApiKey.TXN_OFFSET_COMMIT
        tick, is_by_member = self.history.next_tick(), bool(request.member_id)
        commit = Commit(tick, group, offsets, is_by_member, is_transactional, error, exchange.began)
        if offsets:
            self.history.commits.append(commit)
        if moved:
            self.history.moves.append(commit._replace(offsets=moved))
            self._moved_at = MACHINE.monotonic()
        if error is None:
            if offsets and (attendance := self.history.attendance.get(group)):
                records = sum(offset - self._position(group, each, offset) for each, offset in offsets.items())
                attendance.committed_at = exchange.began if records > 1 else None
            self._committed |= {(group, partition): offset for partition, offset in offsets.items()}
            self._moved |= {(group, partition): offset for partition, offset in moved.items()}

    def on_list_offsets_response(self, exchange: LoggedExchange, request: Any) -> None:
        times = {
            (topic_name(exchange, topic), row.partition_index): row.timestamp
            for topic in request.topics
            for row in topic.partitions
        }
        for topic in exchange.response.topics if exchange.response else ():
            for row in topic.partitions:
                partition = TopicPartition(topic_name(exchange, topic), row.partition_index)
                self.membership.on_lookup(exchange.client_id, partition, row.offset)
                if not row.error_code and (time := times.get(partition)) in (EARLIEST, LATEST):
                    lookup = Lookup(
                        self.history.tick, partition, self._connection(exchange), row.offset, time == LATEST
                    )
                    self.history.lookups.append(lookup)

    def on_fetch_response(self, exchange: LoggedExchange, request: Any) -> None:
        history = self.history
        for partition, start, row in fetched(exchange, request, exchange.response):
            # An old consumer gets only a partial message in place of control batches.
            if not row.records or (exchange.version < BATCHES_FROM and not batch_ends(row.records)):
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
            connection, groups = self._connection(exchange), self.groups_of(exchange, partition)
            self.progress.append(MACHINE.monotonic())
            delivery = Delivery(history.next_tick(), partition, connection, start, end, is_read_committed, groups)
            history.deliveries.append(delivery)


_ON_ARRIVAL: dict[int, Any] = {
    ApiKey.METADATA: Recorder.on_metadata_request,
    ApiKey.PRODUCE: Recorder.on_produce_request,
    ApiKey.END_TXN: Recorder.on_end_txn_request,
    ApiKey.INIT_PRODUCER_ID: Recorder.on_init_producer_id_request,
    ApiKey.CREATE_TOPICS: Recorder.on_create_topics_request,
    ApiKey.FIND_COORDINATOR: Recorder.on_find_coordinator_request,
    ApiKey.FETCH: Recorder.on_fetch_request,
    **dict.fromkeys(COMMITS, Recorder.on_commit_request),
}
_ON_END: dict[int, Any] = {
    ApiKey.PRODUCE: Recorder.on_produce_response,
    ApiKey.FETCH: Recorder.on_fetch_response,
    ApiKey.LIST_OFFSETS: Recorder.on_list_offsets_response,
    **dict.fromkeys(COMMITS, Recorder.on_commit_response),
}


def _offsets_of(exchange: LoggedExchange, commit: Any) -> Iterator[tuple[TopicPartition, int]]:
    for topic in commit.topics:
        name = topic_name(exchange, topic)
        yield from ((TopicPartition(name, row.partition_index), row.committed_offset) for row in topic.partitions)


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


def batch_ends(data: bytes) -> list[tuple[int, int]]:
    """Returns the position and the offset after each fetched batch or old message, or nothing if they are invalid."""

    def last_offset(at: int) -> int:
        is_batch = data[at + MAGIC_OFFSET] == CURRENT_MAGIC
        return parse_header(data, at).last_offset if is_batch else legacy.last_offset_at(data, at)

    try:
        return [(at + size, last_offset(at) + 1) for at, size in iterate_frames(data)]
    except KafkaError:
        return []


def topics_to_create(node: Node, request: Any) -> list[str]:
    """Returns the topics that a Metadata request would create."""
    if not (request.allow_auto_topic_creation and node.broker.config.auto_create_topics_enable):
        return []
    names = (topic.name for topic in request.topics or ())
    return [name for name in names if name and name not in node.broker.image.topics and not is_hidden(name)]


def produced(exchange: LoggedExchange, request: Any) -> Iterator[tuple[TopicPartition, bytes]]:
    """Yields the partitions of a Produce request with their batches."""
    for topic in request.topic_data:
        if name := topic_name(exchange, topic):
            for row in topic.partition_data:
                yield TopicPartition(name, row.index), _as_batch(row.records or b"")


def _as_batch(data: bytes) -> bytes:
    """Converts an old message set as the broker does. Returns no bytes for an invalid one, which the broker rejects."""
    try:
        return bytes(up_convert(data, legacy.codec_at(data, 0))) if legacy.is_message_set(data) else data
    except KafkaError:
        return b""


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
        for row in topic.partitions if name and not is_hidden(name) else ():
            if not row.error_code and (offset := offsets.get((name, row.partition_index))) is not None:
                yield TopicPartition(name, row.partition_index), offset, row


def _delivered_end(node: Node, partition: TopicPartition, start: int, records: bytes) -> int | None:
    """Returns the offset after the batches of a response, or None if it is unknown.

    A captured response has zeros in place of records that were sent from a file, so those are read from the log.
    """
    ends = batch_ends(records)
    if not ends and (replica := node.broker.replicas.find(*partition)) is not None:
        try:
            read = replica.log.read(start, len(records), upper_bound=replica.log.log_end_offset, min_one_batch=True)
            ends = batch_ends(b"".join(map(read_region, read.segments)))
        except (KafkaError, OSError):  # The records were deleted after they were fetched.
            return None
    return ends[-1][1] if ends else None


def owners(kit: LocalCluster, partition: TopicPartition, client: str | None = None) -> Iterator[tuple[Node, str, str]]:
    """Yields the coordinator, the group and the id of each member that the partition is assigned to."""
    for node in kit.nodes.serving():
        for view in coordinated_groups(node.broker, with_members=True):
            for member in view.describe().members:
                if partition in member.partitions and client in (None, member.client):
                    yield node, view.name, member.id
