"""One bounded step of a search. Merges partitions by timestamp, first in each broker and then across brokers."""

import heapq
from collections import deque
from collections.abc import Iterator
from functools import partial
from itertools import groupby
from operator import attrgetter
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.broker.pending import Turn, in_thread
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.records.found import UNCUT, FoundRecord, found_record
from pykbroker.workbench.admin.records.reader import SMALL_PIECE_BYTES, PartitionReader
from pykbroker.workbench.admin.records.scanner import Hit, IdFilter, Query, RecordFilter, Scanner
from pykbroker.workbench.serde.filtering.notice import Notice
from pykbroker.workbench.serde.position import OffsetChanges, Position, parse

if TYPE_CHECKING:
    from pykbroker.workbench.serde.filtering.field_filter import FieldFilter

MAX_STEP_WORK = 64 << 20  # the time limit of a step, as the number of bytes that can be searched in that time
_MAX_STEP_BYTES = 1 << 20  # bytes of records per step; the last record may exceed it
_UNSORTED = (
    "Some records are older than the start time, because the timestamps are not in order. "
    "As in Kafka, each partition is read from its first record at or after that time."
)


class NoSuchTopic(LookupError):
    def __init__(self, topic: str) -> None:
        super().__init__(f"there is no topic {topic!r}")


class Search(NamedTuple):
    """The arguments of one step. `at` has the arguments of position.parse().

    For `schema_signs`, `clue` and `other_key`, see RecordFilter. `where` is a field filter; see Query.
    Only filtered_step() applies `shown_key`, which replaces `key` if it cannot be compared as bytes. It decodes the
    keys if `has_key_schemas`. `is_limit_per_broker` is for a caller that reads to the end, and needs only each
    partition's own order. Each broker then reads one partition after the other, and the step returns all that they
    have found. `traced_id` replaces `key` and `text`; see IdFilter.
    `prefixes` are those of the schemas with which the brokers may rule out records for `where`; see Prefilter.
    """

    topic: str
    partition: int | None = None
    key: bytes | None = None
    text: str = ""
    at: tuple[str, float, int, OffsetChanges] | None = None
    low: dict[int, int] | None = None
    high: dict[int, int] | None = None
    oldest_first: bool = False
    limit: int = 50
    cut: int = UNCUT
    work: int = MAX_STEP_WORK
    schema_signs: tuple[bytes, ...] = ()
    clue: str = ""
    where: str = ""
    other_key: bytes | None = None
    shown_key: bytes | None = None
    has_key_schemas: bool = False
    is_limit_per_broker: bool = False
    traced_id: str = ""
    prefixes: tuple[tuple[bool, bytes], ...] = ()


class Bounds(NamedTuple):
    """The start and end of a partition's log, and the range from `low` to before `high` that is searched."""

    start: int
    low: int
    high: int
    end: int


class Mark(NamedTuple):
    """An offset that the search of a partition has reached, with or without a match."""

    timestamp: int
    partition: int
    reached: int
    record: FoundRecord | None


class BrokerResult(NamedTuple):
    """The result of one broker, for the partitions that it leads. `findings` are those of the field filter."""

    topic_id: str
    partitions: int
    bounds: dict[int, Bounds]
    marks: list[Mark]
    is_complete: bool
    findings: str


class Step(NamedTuple):
    """This step has searched from `low` to before `high`, by partition. `start` and `end` are those of the logs.

    `left` counts the offsets that are still to be searched, and `older` those below `low`.
    `absent` lists the partitions whose leader did not respond.
    `notices` say why the position or the field filter may not work as meant in this step. Ignore a notice if its
    `doubt` is in `resolved` of any step of the search.
    """

    topic_id: str
    records: list[FoundRecord]
    low: dict[int, int]
    high: dict[int, int]
    start: dict[int, int]
    end: dict[int, int]
    searched: int
    left: int
    older: int
    absent: list[int]
    notices: list[Notice]
    resolved: list[str]


async def step(cluster: Cluster, search: Search, field_filter: FieldFilter | None = None) -> Step:
    """Runs one step of the search on all brokers. Raises LookupError, ValueError, KafkaError.

    Merges what the brokers have seen with the filter `search.where` into `field_filter`.
    """
    responses = await cluster.brokers.call_all(search_led_partitions, search)
    results = [result for result in responses.values() if result is not None]
    if not results:
        raise NoSuchTopic(search.topic) if responses else BrokerUnavailable(cluster.brokers.none_serving)
    if field_filter is not None:
        for result in results:
            field_filter.merge(result.findings)
    bounds = {number: span for result in results for number, span in result.bounds.items()}
    begun = {number: span.low if search.oldest_first else span.high for number, span in bounds.items()}
    reached, records = dict(begun), []
    for mark in _merged(results, search):
        reached[mark.partition] = mark.reached
        if mark.record is not None:
            records.append(mark.record)
    low, high = (begun, reached) if search.oldest_first else (reached, begun)
    searched = sum(high.values()) - sum(low.values())
    notices: list[Notice] = []
    if search.at:
        position = parse(*search.at, warn=lambda text: notices.append(Notice(text)))
        if position.kind == "time" and _has_late_record(records, position.number, search):
            notices.append(Notice(_UNSORTED))
    return Step(
        results[0].topic_id,
        records,
        low,
        high,
        {number: span.start for number, span in bounds.items()},
        {number: span.end for number, span in bounds.items()},
        searched,
        left=sum(span.high - span.low for span in bounds.values()) - searched,
        older=sum(low[number] - span.start for number, span in bounds.items()),
        absent=[number for number in _numbers(search, results[0].partitions) if number not in bounds],
        notices=notices,
        resolved=[],
    )


def _has_late_record(records: list[FoundRecord], start_time: int, search: Search) -> bool:
    """Returns whether a record is older than `start_time`, although it follows a newer one in its partition."""
    # An age such as 5m means a later time in each step, so only the first step is known to start at `start_time`.
    newest: dict[int, int] = {}
    for record in records if search.oldest_first else reversed(records):
        before = newest.get(record.partition, record.timestamp if search.low else start_time)
        if record.timestamp < min(before, start_time):
            return True
        newest[record.partition] = max(before, record.timestamp)
    return False


def _merged(results: list[BrokerResult], search: Search) -> Iterator[Mark]:
    """Yields the brokers' marks by timestamp, as far as the step covers them.

    The records end at the limit, or at the last mark of a broker that has not finished, because its next records may
    come before the others'. After that, each partition still advances up to its next record.
    """
    # During an election two brokers may both respond for a partition.
    leaders = {number: result for result in results for number in result.bounds}
    lists = [[mark for mark in result.marks if leaders[mark.partition] is result] for result in results]
    merge = partial(heapq.merge, key=attrgetter("timestamp", "partition"), reverse=not search.oldest_first)
    if search.is_limit_per_broker:
        yield from merge(*(list(own) for marks in lists for _, own in groupby(marks, attrgetter("partition"))))
        return
    stops = [marks[-1] for marks, result in zip(lists, results, strict=True) if marks and not result.is_complete]
    missing, ended = search.limit, set()
    for mark in merge(*lists):
        if mark.record is not None and not missing:
            ended.add(mark.partition)
        elif mark.partition not in ended:
            yield mark
            missing -= mark.record is not None
        if mark in stops:
            missing = 0


@broker_call
async def search_led_partitions(local: LocalBroker, search: Search) -> BrokerResult | None:
    topic = local.broker.image.topics.get(search.topic)
    if topic is None:
        return None
    position = parse(*search.at) if search.at else Position("start")
    fields = await in_thread(lambda: _field_filter(search.where)) if search.where else None
    turn, bounds, cursors = Turn(local.broker.clock.monotonic), {}, {}
    try:
        for number in _numbers(search, len(topic.partitions)):
            partition = local.broker.replicas.find(search.topic, number)
            if partition is not None and partition.is_leader:
                _, low, high, _ = bounds[number] = _bounds(partition.log, search, position)
                if low < high:
                    cursors[number] = _Cursor(number, _reader(partition.log, low, high, search), search.cut)
            if turn.is_over:
                await turn.pass_on()
        marks = await _merge_partitions(cursors, search, fields, turn)
    except OSError as error:  # This happens, for example, if the topic is deleted during the search.
        raise LookupError(f"{search.topic} cannot be read: {error.strerror or error}") from error
    is_complete = all(cursor.is_done for cursor in cursors.values())
    findings = fields.findings() if fields else ""
    return BrokerResult(str(topic.id), len(topic.partitions), bounds, marks, is_complete, findings)


def _reader(log: UnifiedLog, low: int, high: int, search: Search) -> PartitionReader:
    scanner = Scanner(low, high, oldest_first=search.oldest_first)
    is_long = search.is_limit_per_broker or search.key or search.text or search.where
    return PartitionReader(log, scanner, SMALL_PIECE_BYTES) if is_long else PartitionReader(log, scanner)


def _field_filter(where: str) -> FieldFilter:
    from pykbroker.workbench.serde.filtering.field_filter import FieldFilter

    return FieldFilter(where)


def _numbers(search: Search, partitions: int) -> range:
    if search.partition is None:
        return range(partitions)
    if not 0 <= search.partition < partitions:
        raise ValueError(f"{search.topic} has no partition {search.partition}: its last partition is {partitions - 1}")
    return range(search.partition, search.partition + 1)


def _bounds(log: UnifiedLog, search: Search, position: Position) -> Bounds:
    number, start, end = log.topic_partition.partition, log.log_start_offset, log.high_watermark
    if search.low and number in search.low:
        low = search.low[number]
    elif position.kind == "time":
        first = log.offset_for_timestamp(position.number)
        low = end if first is None else first.offset
    else:
        low = position.within(start, end)
    high = max(start, min((search.high or {}).get(number, end), end))
    return Bounds(start, max(start, min(low, high)), high, end)


class _Cursor:
    """Returns the records of one partition one at a time."""

    def __init__(self, partition: int, reader: PartitionReader, cut: int) -> None:
        self.scanner = reader.scanner
        self.hits: deque[Hit] = deque()
        self.reads = 0
        self._partition = partition
        self._reader = reader
        self._cut = cut
        self._transactions: dict[int, str] = {}

    @property
    def is_done(self) -> bool:
        return not self.hits and self.scanner.is_done

    def next_timestamp(self) -> int:
        return self.hits[0].record.timestamp if self.hits else self._reader.next_timestamp()

    def before_hits(self, timestamp: int) -> Mark:
        return Mark(timestamp, self._partition, self.hits[0].record.offset + int(not self.scanner.oldest_first), None)

    async def read(self, query: Query, timestamp: int) -> Mark | None:
        """Reads the next piece, which starts at `timestamp`, into `hits`. Returns a mark if it has none."""
        hits, self._transactions = await self._reader.read(query)
        self.reads += 1
        self.hits += hits
        return None if hits else Mark(timestamp, self._partition, self.scanner.position, None)

    def take(self) -> tuple[Mark, int]:
        """Removes the first hit. Returns its mark, and the size of its record."""
        hit = self.hits.popleft()
        offset = hit.record.offset
        reached = offset + self.scanner.oldest_first if self.hits else self.scanner.position
        record = found_record(self._partition, hit, self._transactions.get(offset), self._cut)
        return Mark(record.timestamp, self._partition, reached, record), _size(record)


async def _merge_partitions(
    cursors: dict[int, _Cursor], search: Search, fields: FieldFilter | None, turn: Turn
) -> list[Mark]:
    sign = 1 if search.oldest_first else -1
    record_filter = RecordFilter(search.key, search.text, search.schema_signs, search.clue, search.other_key)
    if search.traced_id:
        record_filter = IdFilter(search.traced_id, search.schema_signs)
    prefilter = fields.prefilter(search.prefixes) if fields else None
    queue: list[tuple[int, int]] = []

    def enqueue(number: int, cursor: _Cursor) -> None:
        if not cursor.is_done:
            timestamp = 0 if search.is_limit_per_broker else cursor.next_timestamp()
            heapq.heappush(queue, (sign * timestamp, sign * number))

    for number, cursor in cursors.items():
        enqueue(number, cursor)
        if turn.is_over:
            await turn.pass_on()
    marks: list[Mark] = []
    missing, work, room = search.limit, search.work, _MAX_STEP_BYTES
    while queue and missing and room > 0:
        place, signed_number = heapq.heappop(queue)
        cursor = cursors[number := abs(signed_number)]
        if cursor.hits:
            mark, size = cursor.take()
            marks.append(mark)
            missing, room = missing - 1, room - size
        elif work > 0:
            # The step discards the hits that it does not return. So a partition first gets only its share of the
            # limit, and more each time that it has used it up.
            share = missing if search.is_limit_per_broker else (search.limit // len(cursors) + 2) << cursor.reads
            before, query = cursor.scanner.work, Query(record_filter, min(share, missing), fields, prefilter)
            if passed := await cursor.read(query, sign * place):
                marks.append(passed)
            # The merge needs a hit of each partition. If these reads counted, it could end before its first record.
            if passed or cursor.reads > 1:
                work -= cursor.scanner.work - before
        else:
            break
        enqueue(number, cursor)
        if turn.is_over:
            await turn.pass_on()
    if marks:  # The next step need not search again up to the hits that are left.
        marks += [cursor.before_hits(marks[-1].timestamp) for cursor in cursors.values() if cursor.hits]
    return marks


def _size(record: FoundRecord) -> int:
    size = (len(record.key.data) if record.key else 0) + (len(record.value.data) if record.value else 0)
    for _, content in record.headers:
        size += len(content.data) if content else 0
    return size
