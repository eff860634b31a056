"""Reads one partition piece by piece, forwards or backwards."""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable
from itertools import chain
from typing import NamedTuple

from pykbroker.broker.log.index.transaction_index import AbortedTransaction
from pykbroker.broker.log.records.batch_headers import BatchAt
from pykbroker.broker.log.records.stored import check_at, sound_prefix
from pykbroker.broker.log.segment import FIND_CHUNK, LogRead, LogSegment
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.broker.network.file_region import read_region
from pykbroker.broker.pending import in_thread
from pykbroker.broker.replica.fetch.fetch_read import POSITION
from pykbroker.errors import KafkaError
from pykbroker.record.batch import CURRENT_MAGIC, MAGIC_OFFSET, BatchHeader, iterate_frames, unpack_header
from pykbroker.record.damage import CorruptBatch
from pykbroker.record.reader import Fields
from pykbroker.workbench.admin.records.scanner import Hit, Query, Scanner

COMMITTED, ABORTED, OPEN = "committed", "aborted", "open"
_FIRST_PIECE_BYTES, _MAX_PIECE_BYTES = 16 << 10, 1 << 20
SMALL_PIECE_BYTES = 64 << 10  # searching less than this takes about as long as starting a read
_READ_WORK = 100_000  # the cost of one read, as the number of bytes that could be searched in that time


class Piece(NamedTuple):
    """Records of one read. `transactions` has COMMITTED, ABORTED or OPEN by offset, for transactional records."""

    hits: list[Hit]
    transactions: dict[int, str]


class PartitionReader:
    """Reads the range of `scanner` from `log`. The first piece has about `piece_bytes`, and later ones grow."""

    def __init__(self, log: UnifiedLog, scanner: Scanner, piece_bytes: int = _FIRST_PIECE_BYTES) -> None:
        self.scanner = scanner
        self._log = log
        self._piece_bytes = piece_bytes

    async def read(self, query: Query) -> Piece:
        """Searches the next piece, which may have no match. Raises KafkaError, OSError."""

        def is_quick(piece: bytes) -> bool:
            return not query.fields and _is_uncompressed(piece)

        hits = await self._read(lambda piece: self.scanner.scan(piece, query), is_quick)
        return Piece(hits, self._transactions_of((record.offset, batch) for record, batch in hits))

    async def read_all(self, *, skips_aborted: bool) -> list[Fields]:
        """Returns the records of the next piece, which may have none. Raises KafkaError, OSError."""
        runs = await self._read(self.scanner.scan_all, lambda piece: len(piece) <= _FIRST_PIECE_BYTES)
        if skips_aborted:
            transactions = self._transactions_of((records[0][0], batch) for records, batch in runs)
            runs = [run for run in runs if transactions.get(run.records[0][0]) != ABORTED]
        return list(chain.from_iterable(run.records for run in runs))

    async def _read[T](self, decode: Callable[[bytes], list[T]], is_quick: Callable[[bytes], bool]) -> list[T]:
        """Passes the next piece to a method of the scanner, in a thread unless it is small and `is_quick`."""
        log, scanner = self._log, self.scanner
        scanner.work += _READ_WORK
        # Retention or truncation may have changed the log since the last piece.
        low, high = max(scanner.low, log.log_start_offset), min(scanner.high, log.high_watermark)
        if low >= high:
            scanner.skip(scanner.low, scanner.high)
            return []
        check_at(log, low if scanner.oldest_first else high - 1)
        try:
            end = self._batch_end(high)
            if scanner.oldest_first:
                read = log.read(low, self._piece_bytes, upper_bound=end, min_one_batch=True)
            else:
                read = self._piece_before(low, high)
        except CorruptBatch:  # the reader fails only when it reaches the damage
            end, read = high, self._one_batch(low if scanner.oldest_first else high - 1)
        self._piece_bytes = min(4 * self._piece_bytes, _MAX_PIECE_BYTES)

        def scan(data: bytes) -> list[T] | None:
            size = sound_prefix(data, -1 if scanner.oldest_first else end)
            return decode(data[:size]) if scanner.oldest_first or size == len(data) else None

        before = scanner.position
        # Small reads skip the worker thread, which would cost more than it saves. A waiting operation makes such a read
        # after every append, and a search makes one in each small partition.
        small = _data(read) if read.size <= SMALL_PIECE_BYTES else None
        if small is not None and is_quick(small):
            decoded = scan(small)
        else:
            decoded = await in_thread(lambda: scan(small or _data(read)))
        if decoded is None:
            # The piece has damage, so approach it in smaller pieces. check_at() has verified the last batch.
            self._piece_bytes = read.size // 2
            read = self._one_batch(high - 1)
            decoded = await in_thread(lambda: scan(_data(read))) or []
        # The scanner has not moved, because compaction has removed all records of this range.
        if scanner.position == before:
            scanner.skip(read.offset, high - 1)
        return decoded

    def _one_batch(self, offset: int) -> LogRead:
        return self._log.read(offset, 0, upper_bound=self._log.log_end_offset, min_one_batch=True)

    def next_timestamp(self) -> int:
        """Estimates the timestamp of the next record from the header of its batch, without reading the batch."""
        scanner = self.scanner
        try:
            batch = self._batch_at(scanner.low if scanner.oldest_first else scanner.high - 1)
        except KafkaError:  # read() names the damaged file
            batch = None
        if batch is None or batch.header is None or (scanner.oldest_first and batch.header.has_delete_horizon):
            return -1 if scanner.oldest_first else 2**62  # unknown, so this partition is read first
        return batch.header.base_timestamp if scanner.oldest_first else batch.header.max_timestamp

    def _piece_before(self, low: int, high: int) -> LogRead:
        """Reads a piece that ends at `high`. The index gives its start, because a log can only be read forwards."""
        segment, last = self._log.segments[self._log.segment_for(high - 1)], self._batch_at(high - 1)
        end = segment.size if last is None else last.position
        if last is not None and last.header is not None and last.header.base_offset < high:
            end += last.size
        first = _offset_at(segment, end - self._piece_bytes) if segment.base_offset < high else low
        return self._log.read(max(low, min(first, high - 1)), segment.size, upper_bound=self._batch_end(high))

    def _batch_end(self, high: int) -> int:
        """Rounds `high` up to the end of a batch."""
        batch = None if high == self._log.log_end_offset else self._batch_at(high - 1)
        return high if batch is None else batch.last_offset + 1

    def _batch_at(self, offset: int) -> BatchAt | None:
        return self._log.segments[self._log.segment_for(offset)].find(offset)

    def _transactions_of(self, places: Iterable[tuple[int, BatchHeader | None]]) -> dict[int, str]:
        """Returns the state of the transaction at each offset whose batch belongs to one."""
        producers = {offset: batch.producer_id for offset, batch in places if batch and batch.is_transactional}
        aborted: dict[int, list[AbortedTransaction]] = {}  # by producer, in order of offsets
        for transaction in self._log.aborted_transactions(min(producers), max(producers) + 1) if producers else ():
            aborted.setdefault(transaction.producer_id, []).append(transaction)

        def state(offset: int, producer: int) -> str:
            own = aborted.get(producer, ())
            index = bisect_left(own, offset, key=lambda transaction: transaction.last_offset)
            if index < len(own) and own[index].first_offset <= offset:
                return ABORTED
            entry = self._log.producer_state.producers.get(producer)
            return OPEN if entry is not None and 0 <= entry.first_offset <= offset else COMMITTED

        return {offset: state(offset, producer) for offset, producer in producers.items()}


def _data(read: LogRead) -> bytes:
    return b"".join(map(read_region, read.segments))


def _is_uncompressed(data: bytes) -> bool:
    """Returns whether all sound batches have the current format and no codec, so that their size bounds the work."""
    starts = (position for position, _ in iterate_frames(data[: sound_prefix(data)]))
    return all(data[at + MAGIC_OFFSET] == CURRENT_MAGIC and not unpack_header(data, at).codec for at in starts)


def _offset_at(segment: LogSegment, position: int) -> int:
    """Returns an offset of the batch that contains the byte at `position`."""
    if position <= 0:
        return segment.base_offset
    index = segment.offset_index
    entries = bisect_right(range(len(index)), position, key=lambda at: index.entry(at)[POSITION])
    batches = segment.batches(index.entry(entries - 1)[POSITION] if entries else 0, chunk_size=FIND_CHUNK)
    return next((batch.last_offset for batch in batches if batch.position + batch.size > position), segment.base_offset)
