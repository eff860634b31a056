"""Checks a segment's batches in recovery, and rebuilds the indexes, epochs and producer state. (LogSegment.recover)"""

from collections import deque

from pykbroker.broker.log.leader_epochs import LeaderEpochFileCache
from pykbroker.broker.log.producer.entry import NUM_BATCHES_TO_RETAIN
from pykbroker.broker.log.producer.state import ProducerStateManager
from pykbroker.broker.log.segment import LogSegment
from pykbroker.protocol.primitives import INT32_MAX
from pykbroker.record.batch import (
    ATTRIBUTES_OFFSET,
    CONTROL_BIT,
    CURRENT_MAGIC,
    HEADER_SIZE,
    LOG_OVERHEAD,
    TRANSACTIONAL_BIT,
    BatchHeader,
    unpack_header_fields,
)
from pykbroker.record.crc32c import crc32c

CHUNK_BYTES = 256 * 1024  # small enough to stay in the processor's cache between the read and the checksum


class Replay:
    """Replays one segment. The valid batches so far end at the byte `position` and at the offset `end`.

    The segment's indexes and the producer state must match the point at which the replay begins.
    """

    def __init__(
        self,
        segment: LogSegment,
        epochs: LeaderEpochFileCache,
        producers: ProducerStateManager,
        position: int,
        end: int,
    ) -> None:
        self.position = position
        self.end = end
        self._segment = segment
        self._epochs = epochs
        self._producers = producers
        # By producer id: the kind of the producer's last replayed batch, and the headers of its latest batches of that
        # kind. Those are replayed later, because the state keeps only the last few.
        self._deferred: dict[int, tuple[int, deque[tuple[int, ...]]]] = {}

    def run(self) -> None:
        """Replays the batches up to the first that is torn, out of order or has a wrong checksum. Raises OSError."""
        self.take_ordinary_batches()
        self.take_any_batches()

    def take_any_batches(self) -> None:
        """The general path, which also knows legacy batches and logs why a batch is invalid."""
        for batch in self._segment.valid_batches(self.position, self.end):
            self._segment.index_batch(batch)
            if (header := batch.header) is not None:
                self._take_epoch(header.partition_leader_epoch, header.base_offset)
                if header.has_producer_id:
                    self._take_producer(header, batch.position)
            self.position, self.end = batch.position + batch.size, batch.last_offset + 1

    def take_ordinary_batches(self) -> None:
        """The fast path, which stops at the first batch that is not a sound v2 batch."""
        batch_bytes: int | None = HEADER_SIZE
        while batch_bytes is not None and (left := self._segment.size - self.position) >= batch_bytes:
            # Batches often have the same size, so this length seldom ends inside a large batch.
            length = max(CHUNK_BYTES // batch_bytes, 1) * batch_bytes + HEADER_SIZE
            batch_bytes = self._take_chunk(self._segment.read(self.position, min(length, left)))
        for producer_id in list(self._deferred):
            self._take_deferred(producer_id)

    def _take_chunk(self, chunk: bytes) -> int | None:
        """Returns the least number of bytes that the next chunk needs, or None if the next batch is not ordinary."""
        segment, deferred, view = self._segment, self._deferred, memoryview(chunk)
        start, end, at, chunk_bytes = self.position, self.end, 0, len(chunk)
        base_offset, interval = segment.base_offset, segment.config.index_interval_bytes
        max_offset, last_header_at = base_offset + INT32_MAX, chunk_bytes - HEADER_SIZE
        indexed_at = -segment.bytes_since_last_index_entry
        largest, offset_of_largest = segment.largest_timestamp(), segment.offset_of_max_timestamp
        offsets: list[tuple[int, int]] = []
        times: list[tuple[int, int]] = []
        last_epoch = None
        needed: int | None = HEADER_SIZE
        while at <= last_header_at:
            fields = unpack_header_fields(chunk, at)
            first, length, epoch, magic, crc, attributes, delta, _, timestamp, producer_id, _, _, _ = fields
            size, last = length + LOG_OVERHEAD, first + delta
            if at + size > chunk_bytes:
                needed = size
                break
            is_in_order = end <= first <= last <= max_offset
            if magic != CURRENT_MAGIC or size < HEADER_SIZE or not is_in_order:
                needed = None
                break
            if crc32c(view[at + ATTRIBUTES_OFFSET : at + size]) != crc:
                needed = None
                break
            if timestamp > largest:
                largest, offset_of_largest = timestamp, last
            if at - indexed_at > interval:
                offsets.append((last, start + at))
                times.append((largest, offset_of_largest))
                indexed_at = at
            if epoch != last_epoch:
                self._take_epoch(last_epoch := epoch, first)
            if producer_id >= 0:
                run = deferred.get(producer_id)
                if run is not None and run[0] == attributes & (TRANSACTIONAL_BIT | CONTROL_BIT):
                    run[1].append(fields)
                else:
                    self._begin_run(BatchHeader._make(fields), start + at)
            at, end = at + size, last + 1
        segment.max_timestamp, segment.offset_of_max_timestamp = largest, offset_of_largest
        segment.bytes_since_last_index_entry = at - indexed_at
        if offsets:
            segment.offset_index.append_all(offsets)
            segment.time_index.maybe_append_all(times)
        self.position, self.end = start + at, end
        return needed

    def _begin_run(self, header: BatchHeader, position: int) -> None:
        """Replays a batch that may begin or end a transaction."""
        self._take_deferred(header.producer_id)
        self._take_producer(header, position)
        if not header.is_control:
            kind = header.attributes & TRANSACTIONAL_BIT
            self._deferred[header.producer_id] = kind, deque(maxlen=NUM_BATCHES_TO_RETAIN)

    def _take_deferred(self, producer_id: int) -> None:
        _, headers = self._deferred.pop(producer_id, (0, ()))
        for fields in headers:
            self._producers.replay(BatchHeader._make(fields), b"")

    def _take_epoch(self, epoch: int, offset: int) -> None:
        latest = self._epochs.latest_epoch()
        # A batch with an older epoch must not replace later epochs in the cache. But the latest epoch's start offset
        # may have to be lowered, because a power failure may restore the epoch file from before a truncation.
        begins_later = epoch == latest and offset < self._epochs.entries[-1][1]
        if epoch >= 0 and (latest is None or epoch > latest or begins_later):
            self._epochs.assign(epoch, offset)

    def _take_producer(self, header: BatchHeader, position: int) -> None:
        whole = self._segment.read(position, header.size_in_bytes) if header.is_control else b""
        aborted = self._producers.replay(header, whole)
        if aborted is not None:
            self._segment.transaction_index.append(aborted)
