"""Reads what a topic holds, in the order in which it arrived over all partitions."""

from collections.abc import Iterator
from operator import itemgetter
from typing import TYPE_CHECKING

from pykbroker.ids import Uuid
from pykbroker.network.file_region import read_region
from pykbroker.record.batch import BatchHeader, iterate_batches
from pykbroker.record.control import ControlType, control_type_of
from pykbroker.record.reader import iterate_records
from pykbroker.replica.fetch_read import READ_COMMITTED, FetchParams, read_partition
from pykbroker.replica.fetched_partition import FetchRow
from pykbroker.serde.record import Record

if TYPE_CHECKING:
    from pykbroker.admin.local.nodes import Nodes
    from pykbroker.replica.partition import Partition

_PIECE = 1 << 20  # bytes


class TopicReader:
    """Each read() reads on from where the last one ended."""

    def __init__(
        self,
        nodes: "Nodes",
        topic: str,
        *,
        partition: int | None = None,
        committed: bool = True,
        offsets: dict[int, int] | None = None,
    ) -> None:
        self._nodes = nodes
        self._topic = topic
        self._partition = partition
        self._params = FetchParams(-1, READ_COMMITTED if committed else 0, 0, _PIECE, only_leader=True)
        self._id: Uuid | None = None
        self._offsets = dict(offsets or {})
        self.ends: dict[int, int] = {}  # behind the last record that was read, by partition
        self._found: list[tuple[int, Record]] = []  # with the numbers of their arrivals

    def read(self) -> list[Record]:
        """All that there have been since the first read(); none where the topic does not exist."""
        self.catch_up()
        # What a transaction held back comes where it arrived.
        self._found.sort(key=itemgetter(0))
        return [record for _, record in self._found]

    def catch_up(self) -> int:
        """Reads what is new, and returns how many records there are in all."""
        number = self._nodes.arrivals.number
        for partition in led_partitions(self._nodes, self._topic):
            if self._id not in (None, partition.topic_id):  # the topic was deleted, and made again
                self._offsets, self._found, self.ends = {}, [], {}
            self._id = partition.topic_id
            index = partition.topic_partition.partition
            if self._partition in (None, index):
                for record in self._more(partition):
                    self._found.append((number(partition.topic_id, index, record.offset), record))
                    self.ends[index] = record.offset + 1
        return len(self._found)

    def _more(self, partition: "Partition") -> Iterator[Record]:
        topic, index = partition.topic_partition
        offset = max(self._offsets.get(index, 0), partition.log.log_start_offset)
        while offset < partition.log.high_watermark:
            row = FetchRow(topic, index, -1, offset, -1, _PIECE)
            found = read_partition(partition, row, self._params, _PIECE, min_one=True)
            aborted = sorted(found.aborted or (), key=lambda one: one.first_offset)
            gone: set[int] = set()
            before = offset
            for region in found.regions:
                data = read_region(region)
                for header, position in iterate_batches(data):
                    while aborted and aborted[0].first_offset <= header.last_offset:
                        gone.add(aborted.pop(0).producer_id)
                    if not _is_end(header, data, position, gone) and not (
                        header.is_transactional and header.producer_id in gone
                    ):
                        yield from self._records(topic, index, data, position, offset)
                    offset = header.last_offset + 1
            self._offsets[index] = offset
            if offset == before:
                return

    def _records(self, topic: str, index: int, data: bytes, position: int, offset: int) -> Iterator[Record]:
        for record in iterate_records(data, position):
            if record.offset >= offset:
                headers = list(record.headers)
                yield Record(topic, index, record.offset, record.key, record.value, headers, record.timestamp)


def led_partitions(nodes: "Nodes", topic: str) -> Iterator["Partition"]:
    """Each partition of the topic that has a leader, as that leader has it."""
    for node in nodes.serving():
        image = node.broker.image.topics.get(topic)
        for index in () if image is None else image.partitions:
            partition = node.broker.replicas.find(topic, index)
            if partition is not None and partition.is_leader:
                yield partition


def _is_end(header: BatchHeader, data: bytes, position: int, gone: set[int]) -> bool:
    """Of a transaction; behind an abort the producer is heard again."""
    if not header.is_control:
        return False
    marker = next(iter(iterate_records(data, position)), None)
    if marker is not None and control_type_of(marker.key) == ControlType.ABORT:
        gone.discard(header.producer_id)
    return True
