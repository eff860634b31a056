"""Reads the records that have an id. It reads uncommitted ones too, and takes a transaction's end from its marker."""

from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.reader import Reader
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.record.batch import BatchHeader, Buffer
from pykbroker.record.control import ControlType, control_type_of
from pykbroker.record.reader import iterate_payload
from pykbroker.workbench.client import ClientError
from pykbroker.workbench.client.offsets import Offsets
from pykbroker.workbench.client.reader import Jump, payload_of
from pykbroker.workbench.client.topic_watch import Change, Layout
from pykbroker.workbench.serde.filtering.id_matcher import Decode
from pykbroker.workbench.serde.record import Record
from pykbroker.workbench.state.trace import NO_LEADER, Tracer, Unread

ISOLATION = "read_uncommitted"


def unread_of(partition: TopicPartition, error: ClientError) -> Unread:
    if error.code == ErrorCode.TOPIC_AUTHORIZATION_FAILED:
        return Unread("topic", partition.topic, "ACLs deny reading it")
    reason = NO_LEADER if error.code == ErrorCode.LEADER_NOT_AVAILABLE else str(error)
    return Unread("partition", partition.topic, reason, partition.partition)


class IdReader(Reader):
    """Fills `tracer`. If a partition fails, it notes that there, and continues with the others."""

    def __init__(self, kafka: Kafka, starts: Offsets, ends: Offsets, tracer: Tracer, decode: Decode) -> None:
        super().__init__(kafka, ends, ISOLATION, on_batch=self._search_batch)
        self._starts, self._ends, self._tracer, self._decode = starts, ends, tracer, decode
        self._open: dict[tuple[TopicPartition, int], list[int]] = {}  # indexes in `tracer.records`, by producer
        self._skipped = 0  # the offsets that the positions have passed without a search
        self._searched_at_cut: int | None = None

    @property
    def searched_offsets(self) -> int:
        if self._searched_at_cut is not None:
            return self._searched_at_cut
        return sum(at - self._starts[partition] for partition, at in self._reader.positions.items()) - self._skipped

    def search_more(self) -> None:
        for record in self.poll():  # of the formats before Kafka 0.11
            self._tracer.add(record, self._decode)
        if self._tracer.is_cut:  # only the markers of the found records are still needed
            for partition in set(self._reader.unfinished) - {partition for partition, _ in self._open}:
                self._drop(partition)

    def _search_batch(self, partition: TopicPartition, header: BatchHeader, data: Buffer, at: int) -> None:
        tracer = self._tracer
        is_needed = (partition, header.producer_id) in self._open if header.is_control else not tracer.is_cut
        if not (is_needed and header.record_count):
            return
        payload = payload_of(header, data, at)
        if header.is_control:
            is_aborted = control_type_of(next(iterate_payload(header, payload)).key) == ControlType.ABORT
            state = "aborted" if is_aborted else "committed"
            for index in self._open.pop((partition, header.producer_id)):
                tracer.records[index] = tracer.records[index]._replace(transaction=state)
        elif tracer.matcher.search.may_be_in(payload):
            wanted = range(self._reader.positions[partition], self._ends[partition])
            transaction = "open" if header.is_transactional else None
            for offset, timestamp, key, value, headers, _ in iterate_payload(header, payload):
                record = Record(*partition, offset, key, value, headers, timestamp)
                if offset in wanted and tracer.add(record, self._decode, transaction) and transaction:
                    self._open.setdefault((partition, header.producer_id), []).append(len(tracer.records) - 1)
                elif tracer.is_cut:
                    self._searched_at_cut = self.searched_offsets + offset - wanted.start
                    return

    def _drop(self, partition: TopicPartition) -> None:
        self._skipped += self._ends[partition] - self._reader.positions[partition]
        self._reader.skip_to_end(partition)

    def _give_up(self, partition: TopicPartition, unread: Unread) -> None:
        if partition in self._reader.positions:
            self._tracer.note(unread)
            self._drop(partition)

    def _time_out(self, partitions: list[TopicPartition]) -> None:
        for partition in partitions:
            self._give_up(partition, _lost(partition, self._why_stalled(partition)))

    def _fail(self, partition: TopicPartition, error: ClientError) -> None:
        self._give_up(partition, unread_of(partition, error))

    def _skip_batch(self, partition: TopicPartition, error: ClientError) -> None:
        self._tracer.note(unread_of(partition, error))

    def _report_jump(self, jump: Jump) -> None:
        if jump.new < jump.old:
            self._give_up(jump.partition, _lost(jump.partition, "it was truncated during the search"))
        else:  # retention has deleted these records, so they are no longer part of the trace
            self._skipped += jump.new - jump.old

    def _follow(self, topic: str, change: Change, _layout: Layout) -> None:
        if change is not Change.GROWN:
            for partition in [partition for partition in self._reader.positions if partition.topic == topic]:
                self._give_up(partition, Unread("topic", topic, "it was deleted during the search"))


def _lost(partition: TopicPartition, reason: str) -> Unread:
    return Unread("partition", partition.topic, reason, partition.partition)
