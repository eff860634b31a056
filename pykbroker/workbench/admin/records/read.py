"""Reads whole topics in order of arrival, and waits for records."""

from collections.abc import Iterable, Iterator
from functools import partial
from itertools import accumulate, chain
from operator import attrgetter, gt
from typing import NamedTuple

from pykbroker.broker.handlers.large_messages import GC_TUNING
from pykbroker.broker.pending import compute, give_way, in_turns
from pykbroker.errors import KafkaError
from pykbroker.ids import Uuid
from pykbroker.record.builder import decode_header_name
from pykbroker.record.damage import CorruptBatch
from pykbroker.record.reader import Fields
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.notices.lookups import note_lookup
from pykbroker.workbench.admin.operation import broker_call, operation
from pykbroker.workbench.admin.records.reader import PartitionReader
from pykbroker.workbench.admin.records.remote_partitions import led_by, log_at
from pykbroker.workbench.admin.records.scanner import MAX_PIECE_WORK, Scanner
from pykbroker.workbench.admin.shaken_waits import ShakenWaits, after_election, settle, unexpected_copies
from pykbroker.workbench.admin.timing.markers import require_markers, wait_for_markers
from pykbroker.workbench.admin.timing.timeouts import or_default, wait_for
from pykbroker.workbench.admin.topics import PartitionChoices, no_such_topic
from pykbroker.workbench.serde.record import Record, name_bytes

# Offset, key, value, headers and timestamp. Header names are bytes, because JSON strings cannot hold invalid UTF-8.
_Row = tuple[int, bytes | None, bytes | None, list[tuple[bytes, bytes | None]], int]
_PIECE_BYTES = 512 << 10  # enough for MAX_PIECE_WORK with usual records, because each piece costs a thread switch


class PartitionRecords(NamedTuple):
    """The records of a partition before `next_offset`. The partition is read completely when that reaches `end`."""

    rows: list[_Row]
    next_offset: int
    end: int


class TopicRecords(NamedTuple):
    """One broker's records of a topic. `led` has the partitions that it leads. `partitions` is the topic's total."""

    topic_id: str
    partitions: int
    led: dict[int, PartitionRecords]


@broker_call
async def read_led_partitions(
    local: LocalBroker, topic: str, only: int | None, committed: bool, offsets: dict[int, int], ends: dict[int, int]
) -> TopicRecords | None:
    """Reads a few thousand records from `offsets` on, and not past `ends`. Returns None for an unknown topic."""
    image = local.broker.image.topics.get(topic)
    if image is None:
        return None
    led, work = {}, 0
    for number in image.partitions:
        partition = local.broker.replicas.find(topic, number)
        if only not in (None, number) or partition is None or not partition.is_leader:
            continue
        log = partition.log
        end = log.last_stable_offset if committed else log.high_watermark
        scanner = Scanner(max(offsets.get(number, 0), log.log_start_offset), min(end, ends.get(number, end)))
        try:
            rows = await _read_rows(
                PartitionReader(log, scanner, _PIECE_BYTES), MAX_PIECE_WORK - work, committed=committed
            )
        except OSError, KafkaError:
            if local.is_serving and local.broker.replicas.find(topic, number) is partition and partition.is_leader:
                raise
            continue  # the broker has lost the partition during the read
        work += scanner.work
        led[number] = PartitionRecords(rows, scanner.low, scanner.high)
    return TopicRecords(str(image.id), len(image.partitions), led)


@broker_call(timeout=60.0)
async def read_remote_partition(
    local: LocalBroker, leader: int, topic: str, number: int, committed: bool, offset: int, end: int | None
) -> PartitionRecords:
    """Reads some records from a leader that was started separately. Raises LookupError with the cause."""
    log = log_at(local, leader, topic, number, committed=committed)
    try:
        end = await log.end() if end is None else end
        fetched, offset = await log.read(max(offset, await log.start()), end) if offset < end else ([], offset)
    except (BrokerUnavailable, KafkaError) as error:
        raise LookupError(f"partition {number} of {topic} cannot be read: {error}") from error
    return PartitionRecords(await compute(partial(_rows_of, fetched), len(fetched)), offset, end)


@broker_call
async def partitions_led_by(local: LocalBroker, leader: int, topic: str) -> list[int]:
    return led_by(local, leader, topic)


async def _read_rows(reader: PartitionReader, max_work: int, *, committed: bool) -> list[_Row]:
    rows: list[_Row] = []
    while not reader.scanner.is_done and reader.scanner.work < max_work:
        try:
            records = await reader.read_all(skips_aborted=committed)
        except CorruptBatch:
            if not rows:
                raise
            break  # the caller gets the sound records, and the error with its next read
        rows += _rows_of(records)
    return rows


def _rows_of(records: Iterable[Fields]) -> list[_Row]:
    return [
        (offset, key, value, [(name_bytes(name), data) for name, data in headers] if headers else [], timestamp)
        for offset, timestamp, key, value, headers, _ in records
    ]


class TopicReader:
    """Collects the records of a topic from the leaders. Each catch_up() continues where the last one ended.

    `unread` lists the partitions that the last catch_up() could not read to their end, because they have no leader.
    `failures` has the reason for each separate node that it could not read from.
    """

    def __init__(
        self,
        cluster: Cluster,
        topic: str,
        *,
        partition: int | None = None,
        committed: bool = True,
        offsets: dict[int, int] | None = None,
    ) -> None:
        self._cluster = cluster
        self._query = topic, partition, committed
        self._topic_id = ""
        self._offsets = dict(offsets or {})
        self._records: dict[int, list[Record]] = {}
        self.has_broker = self.has_topic = False
        self.unread: list[int] = []
        self.failures: dict[int, str] = {}
        self._has_remote = self._is_taking = False

    async def catch_up(self, until: dict[int, int] | None = None) -> int:
        """Reads the records that are new at this moment, and returns the number of all records read so far.

        `until` has the offsets before which partitions end."""
        with GC_TUNING:  # each full collection would scan all records again
            await self._read_to(dict(until or {}))
        return sum(map(len, self._records.values()))

    async def _read_to(self, ends: dict[int, int]) -> None:
        """Fixes the other `ends` at the first response, so that a busy producer cannot prolong the read."""
        self.failures, self.unread = {}, []
        while True:
            offsets = dict(self._offsets)
            responses = await self._cluster.brokers.call_all(read_led_partitions, *self._query, offsets, ends)
            results = [result for result in responses.values() if result is not None]
            self.has_broker, self.has_topic = bool(responses), bool(results)
            if not results:
                break
            is_recreated = self._topic_id and all(result.topic_id != self._topic_id for result in results)
            if is_recreated or not self._topic_id:
                self._topic_id = results[0].topic_id
            if is_recreated:
                self._offsets, self._records, ends = {}, {}, {}
                continue
            # During an election two brokers may both respond for a partition. Only one of them counts.
            led = {
                number: part
                for result in results
                if result.topic_id == self._topic_id
                for number, part in result.led.items()
            }
            led |= await self._read_remote(ends)
            for number, part in led.items():
                self._records.setdefault(number, []).extend(_records_of(self._query[0], number, part.rows))
                self._offsets[number], ends[number] = part.next_offset, part.end
            if all(part.next_offset >= part.end for part in led.values()):
                wanted = (number for number in range(results[0].partitions) if self._query[1] in (None, number))
                self.unread = [number for number in wanted if number not in led]
                break
            if self._is_taking and any(self._records.values()):
                break
            await give_way()

    @property
    def offsets(self) -> dict[int, int]:
        """Returns the offset at which each partition continues."""
        return dict(self._offsets)

    async def _read_remote(self, ends: dict[int, int]) -> dict[int, PartitionRecords]:
        (topic, only, committed), call, led = self._query, self._cluster.brokers.call_any, {}
        for leader in set(self._cluster.other_brokers).difference(self.failures):
            try:
                for number in await call(partitions_led_by, leader, topic):
                    if only in (None, number):
                        offset, end, self._has_remote = self._offsets.get(number, 0), ends.get(number), True
                        led[number] = await call(read_remote_partition, leader, topic, number, committed, offset, end)
            except LookupError as error:
                self.failures[leader] = str(error)
        return led

    @property
    def gap(self) -> str:
        """Why the last catch_up() may have missed records. It is empty if the read was complete."""
        if not self.has_broker:
            return self._cluster.brokers.none_serving
        if self.failures:
            return "; ".join(self.failures.values())
        if self.unread:
            return f"partition {self.unread[0]} of {self._query[0]} has no leader: start its broker first"
        return ""

    async def read_all(self, until: dict[int, int] | None = None) -> None:
        """Works like catch_up(), but raises BrokerUnavailable instead of missing records."""

        async def has_leaders() -> bool | None:
            await self.catch_up(until)
            return bool(self.failures) or not self.gap or None  # a separate node's timeout has passed already

        await after_election(self._cluster, has_leaders)
        if self.gap:
            raise BrokerUnavailable(self.gap)

    async def take(self, until: dict[int, int]) -> list[Record]:
        """Works like read_all(), but returns the next few thousand records without keeping them, and none at the end.

        Raises LookupError if the topic has been deleted.
        """
        topic_id, self._is_taking = self._topic_id, True
        await self.read_all(until)
        if not self.has_topic or topic_id not in ("", self._topic_id):
            raise LookupError(f"{self._query[0]} was deleted while it was read")
        records, self._records = list(chain.from_iterable(self._records.values())), {}
        return records

    async def merged(self) -> list[Record]:
        """Returns all records read so far in order of arrival. Each partition's records stay in order of offsets.

        Brokers in separate processes do not record the order of arrival, so their partitions are merged by timestamp.
        """
        lists = [records for _, records in sorted(self._records.items()) if records]
        if len(lists) <= 1:
            return list(*lists)
        ranks = [await in_turns(self._ranks_of(records)) for records in lists]
        return await compute(partial(merge, lists, ranks), sum(map(len, lists)))

    def _ranks_of(self, records: list[Record]) -> Iterator[int]:
        """Returns the number of each record's arrival in one partition, or else its timestamp."""
        if self._has_remote or not isinstance(self._cluster, LocalCluster):
            return map(attrgetter("timestamp"), records)
        offsets = map(attrgetter("offset"), records)
        return self._cluster.nodes.arrivals.numbers(Uuid.parse(self._topic_id), records[0].partition, offsets)


def merge[T](lists: list[list[T]], ranks: list[list[int]]) -> list[T]:
    """Works like heapq.merge() with each entry's rank as its key, but faster. Each list keeps its order."""
    joined, keys = list(chain.from_iterable(lists)), list[int]()
    for own in ranks:
        keys += accumulate(own, max) if any(map(gt, own, own[1:])) else own
    return [joined[index] for index in sorted(range(len(joined)), key=keys.__getitem__)]


def _records_of(topic: str, partition: int, rows: list[_Row]) -> list[Record]:
    new = tuple.__new__  # twice as fast as the constructor
    return [
        new(Record, (topic, partition, offset, key, value, _decoded(headers) if headers else [], timestamp))
        for offset, key, value, headers, timestamp in rows
    ]


def _decoded(headers: list[tuple[bytes, bytes | None]]) -> list[tuple[str, bytes | None]]:
    return [(decode_header_name(name), data) for name, data in headers]


@operation
async def records(cluster: Cluster, topic: str, partition: int | None = None, committed: bool = True) -> list[Record]:
    """Returns the topic's records in order of arrival, or none if the topic does not exist.

    `committed` leaves out open and aborted transactions. It fails if one of the partitions has no leader. With
    --brokers N, partitions are merged by timestamp."""
    if partition is not None:
        cluster.part(PartitionChoices).named.add(topic)
    if committed:
        await require_markers(cluster, [topic])
    reader = TopicReader(cluster, topic, partition=partition, committed=committed)
    await reader.read_all()
    note_lookup(cluster, "records", topic=topic, partition=partition)
    return await reader.merged()


@operation
async def wait_for_records(cluster: Cluster, topic: str, count: int = 1, timeout: float | None = None) -> list[Record]:
    """Waits until the topic has at least `count` committed records, and returns all of them."""
    reader = TopicReader(cluster, topic)

    async def find() -> list[Record] | None:
        return await reader.merged() if await reader.catch_up() >= count and not reader.gap else None

    async def missing() -> str:
        present = await reader.catch_up()
        problem = f"{topic} has {present} of {count} records"
        if not reader.has_broker:
            return f"{problem}; no broker is running"
        if not reader.has_topic:
            return f"{problem}; {await no_such_topic(cluster, topic)}"
        if reader.gap:
            return f"{problem}; {reader.gap}"
        hidden = await TopicReader(cluster, topic, committed=False).catch_up() - present
        return f"{problem}; {hidden} more are aborted or wait for the end of a transaction" if hidden > 0 else problem

    async def has_originals() -> bool | None:
        present = await reader.catch_up()
        copies = len(await unexpected_copies(cluster, topic))
        return not copies or present - copies >= count or None

    await wait_for_markers(cluster, [topic])
    found = await wait_for(cluster, find, missing, timeout)
    if not found:
        note_lookup(cluster, "wait_for_records", topic=topic)
    if not await settle(cluster):
        return found
    if count and not await has_originals():
        await cluster.within(or_default(timeout), has_originals)
        await settle(cluster)
    return await find() or found


@operation
async def poll_records(cluster: Cluster, topic: str, offsets: dict[int, int], timeout: float = 10.0) -> list[Record]:
    """Waits for records at or after `offsets` (by partition), and returns them. The list is empty after `timeout`."""
    reader = TopicReader(cluster, topic, offsets=offsets)

    async def find() -> list[Record] | None:
        return await reader.merged() if await reader.catch_up() and not reader.gap else None

    await wait_for_markers(cluster, [topic])
    with (waits := cluster.part(ShakenWaits)).waiting():
        polled = await cluster.within(timeout, waits.until_ended(find))
    if polled is None:
        if reader.failures:
            raise BrokerUnavailable(reader.gap)
        if reader.gap:
            raise TimeoutError(f"not within {timeout:g} s: {reader.gap}")
        note_lookup(cluster, "poll_records", topic=topic)
    return polled or []
