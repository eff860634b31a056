"""Archives the records of aborted transactions, so that a read_committed group never receives them.

(SharePartition.filterAbortedTransactionalAcquiredRecords)
"""

from typing import TYPE_CHECKING

from pykbroker.broker.share.fetched_records import Batch, FetchedRecords
from pykbroker.broker.share.in_flight import RecordState
from pykbroker.broker.share.start_offset import advance_start_offset, archive_records
from pykbroker.protocol.messages.share_fetch import AcquiredRecords

if TYPE_CHECKING:
    from pykbroker.broker.share.share_partition import SharePartition


def without_aborted(
    partition: SharePartition, fetched: FetchedRecords, acquired: list[AcquiredRecords], count: int
) -> tuple[list[AcquiredRecords], int]:
    """Returns `acquired` without the aborted records, and the remaining record count.

    The start offset moves past the aborted records immediately. Kafka moves it only at the next acknowledgement, which
    never comes if all in-flight records are aborted.
    """
    if not fetched.aborted or not acquired:
        return acquired, count
    aborted = aborted_batches(fetched)
    for batch in aborted:
        first, last = batch.base_offset, batch.last_offset
        batches = partition.cached.overlapping(first, last)
        archive_records(partition, first, last, batches, RecordState.ACQUIRED, counts=True)
    if aborted:
        advance_start_offset(partition)
    for batch in aborted:
        acquired = [part for entry in acquired for part in _without(entry, batch)]
    return acquired, sum(entry.last_offset - entry.first_offset + 1 for entry in acquired)


def aborted_batches(fetched: FetchedRecords) -> list[Batch]:
    """Returns the fetched batches that belong to aborted transactions."""
    waiting = sorted(fetched.aborted, key=lambda transaction: transaction.first_offset, reverse=True)
    producers: set[int] = set()
    batches = []
    for batch in fetched.batches:
        header = batch.header
        if header is None or not header.has_producer_id:
            continue
        while waiting and waiting[-1].first_offset <= batch.last_offset:
            producers.add(waiting.pop().producer_id)
        if batch.is_abort:
            producers.discard(header.producer_id)
        elif header.is_transactional and header.producer_id in producers:
            batches.append(batch)
    return batches


def _without(entry: AcquiredRecords, batch: Batch) -> list[AcquiredRecords]:
    if entry.last_offset < batch.base_offset or entry.first_offset > batch.last_offset:
        return [entry]
    parts = []
    if entry.first_offset < batch.base_offset:
        parts.append(_part(entry.first_offset, batch.base_offset - 1, entry))
    if entry.last_offset > batch.last_offset:
        parts.append(_part(batch.last_offset + 1, entry.last_offset, entry))
    return parts


def _part(first: int, last: int, entry: AcquiredRecords) -> AcquiredRecords:
    return AcquiredRecords(first_offset=first, last_offset=last, delivery_count=entry.delivery_count)
