"""Recovers each producer's earlier batches after a crash, so that retries of them are detected as duplicates.

A producer snapshot has only each producer's last batch. Kafka therefore returns OUT_OF_ORDER_SEQUENCE_NUMBER to a
client that retries several in-flight batches, which is fatal for many clients. This module finds the batches that the
snapshot omits by reading the end of the log.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from pykbroker.broker.log.producer.entry import NUM_BATCHES_TO_RETAIN, BatchMetadata, ProducerEntry
from pykbroker.broker.log.producer.state import ProducerStateManager
from pykbroker.broker.log.records.batch_headers import BatchAt
from pykbroker.broker.log.segment import LogSegment
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.record.batch import increment_sequence

if TYPE_CHECKING:
    from pykbroker.broker.log.inspection.batches import FoundBatch

logger = get_logger(__name__)
# This many bytes at the end of the log are searched. That is enough for five batches of the default maximum size.
TAIL_BYTES = 5 << 20


def remember_batches(producers: ProducerStateManager, segments: Sequence[LogSegment]) -> None:
    """Adds each producer's earlier batches from the log's tail to its state. Raises OSError."""
    wanted = {
        entry.producer_id: entry
        for entry in producers.active()
        if 0 < len(entry.batches) < NUM_BATCHES_TO_RETAIN and entry.batches[0].first_sequence > 0
    }
    if not wanted:
        return
    by_producer: defaultdict[int, list[BatchMetadata]] = defaultdict(list)
    for batch in tail(segments):
        header = batch.header
        if header is None or header.is_control or header.producer_id not in wanted:
            continue
        entry = wanted[header.producer_id]
        if header.producer_epoch == entry.epoch and batch.last_offset < entry.batches[0].first_offset:
            by_producer[header.producer_id].append(
                BatchMetadata(header.last_sequence, batch.last_offset, header.last_offset_delta, header.max_timestamp)
            )
    for producer_id, batches in by_producer.items():
        prepend(wanted[producer_id], batches)


def tail(segments: Sequence[LogSegment]) -> Iterator[BatchAt | FoundBatch]:
    """Yields the batches in at least the last TAIL_BYTES of the log, in order."""
    places: list[tuple[LogSegment, int]] = []
    left = TAIL_BYTES
    for segment in reversed(segments):
        entry = segment.offset_index.floor(segment.size - left, 1)
        places.append((segment, entry[1] if entry else 0))
        left -= segment.size
        if left <= 0:
            break
    for segment, position in reversed(places):
        yield from _readable_batches(segment, position)


def _readable_batches(segment: LogSegment, start: int) -> Iterator[BatchAt | FoundBatch]:
    """Yields the batches from byte `start`, and skips damaged ones. Recovery leaves those in flushed data."""
    last, end = -1, start
    with suppress(KafkaError):  # the search below continues after the damage
        for batch in segment.batches(start):
            last, end = batch.position, batch.position + batch.size
            yield batch
    if end == segment.size:
        return
    from pykbroker.broker.log.inspection.batches import ByteFile, FoundBatch, scan

    logger.warning("%s has a damaged batch. Stop the broker and run `pykbroker check-dir`", segment.path(".log"))
    with ByteFile(segment.path(".log")) as file:
        # The search begins at the last batch, because its length may be the wrong one.
        for item in scan(file, segment.base_offset, start=max(last, start), max_checksummed_bytes=4 * TAIL_BYTES):
            if isinstance(item, FoundBatch) and item.position > last:
                yield item


def prepend(entry: ProducerEntry, earlier: Sequence[BatchMetadata]) -> None:
    """Prepends `earlier` batches to the producer's entry for as long as their sequences are contiguous."""
    for batch in reversed(earlier):
        following = entry.batches[0].first_sequence
        if len(entry.batches) == NUM_BATCHES_TO_RETAIN or increment_sequence(batch.last_sequence, 1) != following:
            return
        entry.batches.insert(0, batch)
