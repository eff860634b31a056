"""Goes through one partition piece by piece, forwards or backwards."""

from bisect import bisect_right
from collections import deque
from typing import NamedTuple

from pykbroker.log.local_log import LogRead
from pykbroker.log.segment import FIND_CHUNK, BatchAt, LogSegment
from pykbroker.log.unified_log import UnifiedLog
from pykbroker.network.file_region import read_region
from pykbroker.pending import in_thread
from pykbroker.record.compression import Codec
from pykbroker.replica.fetch_read import POSITION
from pykbroker.serde.record import exact_name
from pykbroker.web.api.records.sieve import Hit, Sieve

WHOLE = 2**31  # as `cut`: nothing is left out, and a header name that is not UTF-8 keeps its bytes
_FIRST_PIECE, _LARGEST_PIECE = 16 << 10, 1 << 20  # bytes
_PER_READ = 100_000  # in the sieve's measure of work
_PER_HEADER = 20  # bytes that a header counts beside its data


class Content(NamedTuple):
    """A key or a value. `data` may be cut; `size` is that of the whole.

    `avro`: the content as JSON text, if it was read as Avro. `problem`: why that failed.
    """

    data: bytes
    size: int
    avro: str | None = None
    problem: str | None = None


class FoundRecord(NamedTuple):
    """`value` is null for a tombstone. `transaction`: committed, aborted, open, or null outside of one.

    `is_cut`: a part of key, value or headers is left out.
    """

    partition: int
    offset: int
    timestamp: int
    key: Content | None
    value: Content | None
    headers: list[tuple[str | bytes, Content | None]]
    compression: str | None
    transaction: str | None
    is_cut: bool


class Mark(NamedTuple):
    """The search has come to the offset `reached`, with or without a record."""

    timestamp: int
    partition: int
    reached: int
    record: FoundRecord | None


class Walk:
    def __init__(self, log: UnifiedLog, sieve: Sieve, cut: int) -> None:
        self.sieve = sieve
        self._log = log
        self._partition = log.topic_partition.partition
        self._cut = cut
        self._hits: deque[Hit] = deque()
        self._transactions: dict[int, str] = {}
        self._piece = _FIRST_PIECE

    @property
    def is_over(self) -> bool:
        return not self._hits and self.sieve.low >= self.sieve.high

    @property
    def has_records(self) -> bool:
        return bool(self._hits)

    def next_timestamp(self) -> int:
        """Asks a batch's header where no record is at hand, so a partition whose turn never comes is not read."""
        if self._hits:
            return self._hits[0].record.timestamp
        sieve = self.sieve
        batch = self._batch_at(sieve.low if sieve.oldest_first else sieve.high - 1)
        if batch is None or batch.header is None or (sieve.oldest_first and batch.header.has_delete_horizon):
            return -1 if sieve.oldest_first else 2**62  # only reading tells
        return batch.header.base_timestamp if sieve.oldest_first else batch.header.max_timestamp

    async def advance(self, limit: int) -> Mark | None:
        """None: it has read records, and next_timestamp() now tells when their turn is."""
        sieve = self.sieve
        if not self._hits:
            timestamp = self.next_timestamp()
            await self._read(limit)
            return None if self._hits else Mark(timestamp, self._partition, sieve.reached, None)
        hit = self._hits.popleft()
        reached = hit.record.offset + int(sieve.oldest_first) if self._hits else sieve.reached
        return Mark(hit.record.timestamp, self._partition, reached, self._found(hit))

    async def _read(self, limit: int) -> None:
        log, sieve = self._log, self.sieve
        sieve.work += _PER_READ
        # Retention or a truncation may have come between two pieces.
        low, high = max(sieve.low, log.log_start_offset), min(sieve.high, log.high_watermark)
        if low >= high:
            sieve.pass_over(sieve.low, sieve.high)
            return
        if sieve.oldest_first:
            read = log.read(low, self._piece, upper_bound=self._behind(high), min_one=True)
        else:
            read = self._piece_before(low, high)
        self._piece = min(4 * self._piece, _LARGEST_PIECE)
        before = sieve.reached
        self._hits += await in_thread(lambda: sieve.sift(b"".join(map(read_region, read.segments)), limit))
        self._transactions = self._transactions_of(self._hits)
        if sieve.reached == before:  # compaction has left nothing there
            sieve.pass_over(read.offset, high - 1)

    def _piece_before(self, low: int, high: int) -> LogRead:
        """A log can only be read forwards, so the index tells where a piece that ends at `high` begins."""
        segment, last = self._log.segments[self._log.segment_for(high - 1)], self._batch_at(high - 1)
        end = segment.size if last is None else last.position
        if last is not None and last.header is not None and last.header.base_offset < high:
            end += last.size
        first = _offset_at(segment, end - self._piece) if segment.base_offset < high else low
        return self._log.read(max(low, min(first, high - 1)), segment.size, upper_bound=self._behind(high))

    def _behind(self, high: int) -> int:
        """The bound for a read that includes the batch in which `high` may lie."""
        batch = self._batch_at(high - 1)
        return high if batch is None else batch.last_offset + 1

    def _batch_at(self, offset: int) -> BatchAt | None:
        return self._log.segments[self._log.segment_for(offset)].find(offset)

    def _found(self, hit: Hit) -> FoundRecord:
        record, room = hit.record, self._cut
        headers = []
        for name, data in record.headers:
            room -= len(name) + _PER_HEADER
            if room < 0:
                break
            headers.append((exact_name(name) if self._cut == WHOLE else name, _content(data, room)))
            room -= len(data or b"")
        return FoundRecord(
            self._partition,
            record.offset,
            record.timestamp,
            _content(record.key, self._cut),
            _content(record.value, self._cut),
            headers,
            Codec(hit.batch.codec).name.lower() if hit.batch and hit.batch.codec else None,
            self._transactions.get(record.offset),
            is_cut=room < 0 or max(len(record.key or b""), len(record.value or b"")) > self._cut,
        )

    def _transactions_of(self, hits: deque[Hit]) -> dict[int, str]:
        """The state of each hit's transaction, by offset."""
        producers = {record.offset: batch.producer_id for record, batch in hits if batch and batch.is_transactional}
        aborted = self._log.aborted_transactions(min(producers), max(producers) + 1) if producers else []

        def state(offset: int, producer: int) -> str:
            if any(one.producer_id == producer and one.first_offset <= offset <= one.last_offset for one in aborted):
                return "aborted"
            entry = self._log.producer_state.producers.get(producer)
            return "open" if entry is not None and 0 <= entry.first_offset <= offset else "committed"

        return {offset: state(offset, producer) for offset, producer in producers.items()}


def _offset_at(segment: LogSegment, position: int) -> int:
    """An offset of the batch that lies at this byte."""
    if position <= 0:
        return segment.base_offset
    index = segment.offset_index
    entries = bisect_right(range(len(index)), position, key=lambda at: index.entry(at)[POSITION])
    batches = segment.batches(index.entry(entries - 1)[POSITION] if entries else 0, chunk_size=FIND_CHUNK)
    return next((one.last_offset for one in batches if one.position + one.size > position), segment.base_offset)


def _content(data: bytes | None, cut: int) -> Content | None:
    if data is None:
        return None
    end = cut
    while max(0, cut - 3) < end < len(data) and data[end] & 0xC0 == 0x80:  # half a character would make text binary
        end -= 1
    return Content(data[:end], len(data))
