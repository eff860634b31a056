"""Acquires records for a member, in whole batches or up to a record limit. (SharePartition.acquire)"""

from math import ceil
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.share.aborted import without_aborted
from pykbroker.broker.share.fetched_records import FetchedRecords
from pykbroker.broker.share.in_flight import InFlightBatch, InFlightState, RecordState
from pykbroker.broker.share.start_offset import archive_stale
from pykbroker.protocol.messages.share_fetch import AcquiredRecords

if TYPE_CHECKING:
    from pykbroker.broker.share.in_flight import Limits
    from pykbroker.broker.share.share_partition import SharePartition

# From this delivery count on, a record may be suspected of crashing its consumers (a poison record). It is then
# delivered together with fewer other records.
MIN_THROTTLED_DELIVERY_COUNT = 2


class AcquireRequest(NamedTuple):
    """A member's request to acquire records that were read from `fetch_offset`.

    If `is_record_limit`, `max_records` is a hard limit (ShareAcquireMode, KIP-1206). Otherwise whole log batches are
    acquired, grouped up to `batch_size` records.
    """

    member_id: str
    max_records: int
    batch_size: int
    is_record_limit: bool
    fetch_offset: int


def acquire(
    partition: SharePartition, request: AcquireRequest, fetched: FetchedRecords, now: float
) -> tuple[list[AcquiredRecords], int]:
    """Acquires records and returns their ranges and their count. `now` is in clock.monotonic seconds."""
    return _Acquisition(partition, request, fetched, now).run()


class _Acquisition:
    __slots__ = ("acquired", "count", "deadline", "fetched", "limits", "partition", "request", "room")

    def __init__(
        self, partition: SharePartition, request: AcquireRequest, fetched: FetchedRecords, now: float
    ) -> None:
        self.partition = partition
        self.request = request
        self.fetched = fetched
        self.limits: Limits = partition.limits()
        self.deadline = now + self.limits.lock_duration
        self.acquired: list[AcquiredRecords] = []
        self.count = 0
        self.room = 0

    def run(self) -> tuple[list[AcquiredRecords], int]:
        partition, batches = self.partition, self.fetched.batches
        if not partition.is_active or self.request.max_records <= 0 or not batches:
            return [], 0
        if batches[-1].last_offset < partition.start_offset:
            return [], 0
        last = self._make_room(batches[-1].last_offset)
        if self.room <= 0:
            return [], 0
        first = batches[0].base_offset
        archive_stale(partition, self.request.fetch_offset, first)
        base = self._base_offset(first)
        if base > last:
            return [], 0
        known = partition.cached.between(min(first, base), last)
        if known:
            self._acquire_known(known, base, first, last)
            if self.acquired:
                partition.gap_given_out_before(self.acquired[-1].last_offset + 1)
        else:
            self._acquire_new(base, last, self.room)
        return without_aborted(partition, self.fetched, self.acquired, self.count)

    def _make_room(self, last: int) -> int:
        """Sets `room` to the number of records that may be acquired, and returns the last offset to acquire.

        If the partition is at its limit of in-flight records, only released records can be acquired.
        """
        partition, wanted = self.partition, self.request.max_records
        self.room = min(wanted, self.limits.record_locks - partition.in_flight_count)
        if self.room <= 0 and self.request.fetch_offset <= partition.end_offset:
            self.room = min(wanted, partition.end_offset - self.request.fetch_offset + 1)
            return min(last, partition.end_offset)
        return last

    def _base_offset(self, first: int) -> int:
        """Returns the offset at which acquiring starts.

        That is the first offset of the in-flight batch that contains `first`. If there is no such batch, it is `first`
        or the share partition's start offset, whichever is higher.
        """
        floor = self.partition.cached.floor(first)
        if floor is not None and floor.last_offset >= first:
            return floor.first_offset
        return max(first, self.partition.start_offset)

    # -- released records and gaps

    def _acquire_known(self, known: list[InFlightBatch], base: int, first: int, last: int) -> None:
        partition = self.partition
        gap_start = start = max(base, partition.start_offset)
        for batch in known:
            if self.count >= self.room:
                break
            if partition.has_gap:
                if gap_start < batch.first_offset:
                    self._acquire_new(gap_start, batch.first_offset - 1, self.room - self.count)
                gap_start = max(gap_start, batch.last_offset + 1)
                if self.count >= self.room:
                    break
            is_throttled = self._is_throttled(batch, first, last)
            if is_throttled and self.count:
                # These records may be crashing their consumers, so do not deliver them with the records acquired so
                # far.
                return
            before = self.count
            self._acquire_batch(batch, first, last, is_throttled)
            if is_throttled and self.count > before:
                return
        next_offset = max(start, known[-1].last_offset + 1)
        if self.count < self.room and next_offset <= last:
            self._acquire_new(next_offset, last, self.room - self.count)

    def _acquire_batch(self, batch: InFlightBatch, first: int, last: int, is_throttled: bool) -> None:
        is_whole = batch.is_within(first, last) and not is_throttled
        if self.request.is_record_limit and len(batch) > self.room - self.count:
            is_whole = False
        if batch.state is not None:
            if not batch.state.is_acquirable:
                return
            if is_whole:
                self._take_batch(batch, batch.state)
                return
            batch.split(self.partition.locks)
        self._take_offsets(batch, first, last)

    def _take_batch(self, batch: InFlightBatch, state: InFlightState) -> None:
        if self._take(state, batch.first_offset, batch.last_offset):
            self.acquired.append(_acquired_range(batch.first_offset, batch.last_offset, state.delivery_count))
            self.count += len(batch)

    def _take(self, state: InFlightState, first: int, last: int) -> bool:
        if not state.try_update(RecordState.ACQUIRED, self.limits, self.request.member_id):
            return False
        state.lock = self.partition.locks.add(first, last, self.deadline)
        return True

    def _take_offsets(self, batch: InFlightBatch, first: int, last: int) -> None:
        """Acquires records offset by offset.

        The more often a record has been redelivered, the fewer other records are delivered with it. On its last attempt
        it is delivered alone. A record that crashes consumers thus does not use up the delivery attempts of other
        records.
        """
        limit, throttled_from = self.limits.delivery_count, self._throttled_from
        max_bytes: int | None = self.room - self.count if self.request.is_record_limit else None
        most_throttled: int | None = None
        taken: list[tuple[int, int]] = []
        for offset, state in batch.items(first, last):
            if not state.is_acquirable:
                continue
            if limit > MIN_THROTTLED_DELIVERY_COUNT and state.delivery_count == limit - 1 and taken:
                break
            if state.delivery_count >= throttled_from and most_throttled is None:
                most_throttled = max(1, len(batch) >> (state.delivery_count - throttled_from + 1))
            if not self._take(state, offset, offset):
                continue
            taken.append((offset, state.delivery_count))
            if limit > MIN_THROTTLED_DELIVERY_COUNT and state.delivery_count == limit:
                break
            if len(taken) in (max_bytes, most_throttled):
                break
        self.acquired += _acquired_ranges(taken)
        self.count += len(taken)

    @property
    def _throttled_from(self) -> int:
        return max(MIN_THROTTLED_DELIVERY_COUNT, ceil(self.limits.delivery_count / 2))

    def _is_throttled(self, batch: InFlightBatch, first: int, last: int) -> bool:
        states = [batch.state] if batch.state is not None else [state for _, state in batch.items(first, last)]
        return any(state.is_acquirable and state.delivery_count >= self._throttled_from for state in states)

    # -- records that were never delivered

    def _acquire_new(self, first: int, last: int, max_bytes: int) -> None:
        partition = self.partition
        if not partition.cached:
            first = max(first, partition.end_offset)
        end = last
        if max_bytes < last - first + 1:
            end = self._end_of_batch(first + max_bytes - 1)
            if partition.has_gap:
                end = min(end, last)
        entries = self._add_batches(first, end, max_bytes)
        if partition.cached.first_key == first:
            partition.start_offset = first
        partition.end_offset = max(partition.end_offset, end)
        if self.request.is_record_limit:
            end = entries[0].last_offset
        partition.gap_given_out_before(end + 1)
        self.acquired += entries
        self.count += end - first + 1

    def _end_of_batch(self, offset: int) -> int:
        """Returns the last offset of the log batch that contains `offset`, or `offset` if there is none."""
        last_batch = None
        for batch in self.fetched.batches:
            if batch.base_offset > offset:
                break
            last_batch = batch
        return last_batch.last_offset if last_batch is not None and offset <= last_batch.last_offset else offset

    def _add_batches(self, first: int, last: int, max_bytes: int) -> list[AcquiredRecords]:
        if self.request.is_record_limit:
            return [self._add_limited(first, last, max_bytes)]
        bounds = [first]
        if last - first + 1 > self.request.batch_size:
            for stored in self.fetched.batches:
                if stored.base_offset > last:
                    break
                if stored.base_offset - bounds[-1] >= max(1, self.request.batch_size):
                    bounds.append(stored.base_offset)
        entries = [
            _acquired_range(start, end - 1, 1) for start, end in zip(bounds, [*bounds[1:], last + 1], strict=True)
        ]
        for entry in entries:
            self._add(entry.first_offset, entry.last_offset)
        return entries

    def _add_limited(self, first: int, last: int, max_bytes: int) -> AcquiredRecords:
        """Adds one in-flight batch and acquires its first `max_bytes` records. The rest stay available."""
        last_acquired = min(last, first + max_bytes - 1)
        if last_acquired == last:
            self._add(first, last)
        else:
            batch = InFlightBatch(first, last, InFlightState(RecordState.ACQUIRED, 1, self.request.member_id))
            batch.split_at(last_acquired, self.partition.locks, self.deadline)
            self.partition.cached.put(batch)
            self.partition.must_find_next_offset = True
        return _acquired_range(first, last_acquired, 1)

    def _add(self, first: int, last: int) -> None:
        lock = self.partition.locks.add(first, last, self.deadline)
        state = InFlightState(RecordState.ACQUIRED, 1, self.request.member_id, lock)
        self.partition.cached.put(InFlightBatch(first, last, state))


def _acquired_range(first: int, last: int, delivery_count: int) -> AcquiredRecords:
    return AcquiredRecords(first_offset=first, last_offset=last, delivery_count=delivery_count)


def _acquired_ranges(taken: list[tuple[int, int]]) -> list[AcquiredRecords]:
    """Merges adjacent offsets with the same delivery count into ranges (accumulateAcquiredRecords)."""
    entries: list[AcquiredRecords] = []
    for offset, count in taken:
        if entries and entries[-1].last_offset + 1 == offset and entries[-1].delivery_count == count:
            entries[-1].last_offset = offset
        else:
            entries.append(_acquired_range(offset, offset, count))
    return entries
