"""Decides which input records the service may receive: one at a time, and no new one after the first rejection.

A Fetch does not show that the service has finished a record, because clients fetch ahead. So the next record follows
when the service has both written and committed since the last one, or after a pause. Does no I/O.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, field
from math import inf

from pykbroker.ids import TopicPartition
from pykbroker.record.batch import BatchHeader, iterate_batches
from pykbroker.record.legacy import is_message_set
from pykbroker.record.reader import iterate_records
from pykbroker.workbench.shake.mishaps.delivery import batch_of
from pykbroker.workbench.shake.observation.recorder import batch_ends

MAX_SINGLE_RECORDS = 50  # A group that needs more before it writes gets whole responses, so that the test stays short.
Aborted = Sequence[tuple[int, int]]  # the producer id and the first offset of each aborted transaction of a response


@dataclass
class _Group:
    ends: dict[TopicPartition, int] = field(default_factory=dict)  # the offset after the records that it has received
    last: TopicPartition | None = None
    next_at: float = -inf
    records: int = 0
    pauses: int = 0
    written: int = 0  # the service's output when the group received its last record
    # A commit without a write ends a pause of its own, so that records without output do not shorten the other pauses.
    next_after_commit_at: float = -inf
    pauses_after_commit: int = 0
    last_record_at: float = -inf  # The last record of a partition waits for a whole pause, until one has done so.
    has_had_last: bool = False


class Pace:
    """Each pause is half as long as the one before, so a service that fills a batch waits `3 * first_pause` at most.
    That includes a whole pause before the last record, which is needed to see what the service does after a rejection.

    `committed` returns a group's offset in a partition, and `written` the number of the service's output records. The
    very first record is held back for `delay` seconds. `last_pause` replaces the pause before the last record. Set
    `is_stopped` at the first rejection.
    """

    def __init__(
        self,
        first_pause: float,
        committed: Callable[[str, TopicPartition], int],
        written: Callable[[], int],
        *,
        delay: float = 0.0,
        last_pause: float | None = None,
    ) -> None:
        self._first_pause, self._committed, self._written, self._delay = first_pause, committed, written, delay
        self._last_pause = last_pause or first_pause
        self.busy_since = inf  # when a group got a record that it had not committed by the end of the last pause
        self._opens_at = inf
        self._groups: dict[str, _Group] = defaultdict(_Group)
        self.is_stopped = self.has_held_back = False

    def allowed(
        self,
        groups: Collection[str],
        partition: TopicPartition,
        offset: int,
        records: bytes,
        aborted: Aborted,
        now: float,
    ) -> bytes:
        """Returns the part of `records` for a consumer of one of the `groups`. It may always read a record again."""
        self._opens_at = min(self._opens_at, now + self._delay)
        end = max(offset, *(self._groups[name].ends.get(partition, 0) for name in groups))
        if end == offset and all(self._is_due(name, now) for name in groups):
            if all(self._groups[name].records >= MAX_SINGLE_RECORDS for name in groups):
                new_end = max((each for _, each in batch_ends(records)), default=None)
                if new_end and new_end > offset + 1 and not is_message_set(records):
                    new_end -= 1
            else:
                new_end = _end_of_first_record(records, offset, aborted)
            if new_end is None:
                return records
            is_last = _end_of_first_record(records, new_end, aborted) is None
            waiting = [self._groups[name] for name in groups if is_last and not self._has_committed(name)]
            if all(group.has_had_last or now >= group.last_record_at for group in waiting):
                for group in waiting:
                    group.has_had_last = True
                    self.busy_since = min(self.busy_since, group.last_record_at - self._last_pause)
                for name in groups:
                    self._note_record(name, partition, end := new_end, now)
        part = _part_before(records, offset, end, aborted)
        self.has_held_back |= part != records
        return part

    def _is_due(self, name: str, now: float) -> bool:
        group = self._groups[name]
        if self.is_stopped or now < self._opens_at:
            return False
        # A service that commits first may still be about to write.
        has_finished = self._written() > group.written or now >= group.next_after_commit_at
        return now >= group.next_at or (has_finished and self._has_committed(name))

    def _has_committed(self, name: str) -> bool:
        group = self._groups[name]
        return group.last is None or self._committed(name, group.last) >= group.ends[group.last]

    def _note_record(self, name: str, partition: TopicPartition, end: int, now: float) -> None:
        group = self._groups[name]
        if not self._has_committed(name):
            group.pauses += 1
        elif group.last and self._written() == group.written:
            group.pauses_after_commit += 1
        group.records += 1
        group.last, group.ends[partition], group.written = partition, end, self._written()
        group.last_record_at = now + self._last_pause
        group.next_at = now + self._first_pause * 0.5**group.pauses
        group.next_after_commit_at = now + self._first_pause * 0.5**group.pauses_after_commit


def _batches(records: bytes, aborted: Aborted) -> Iterator[tuple[BatchHeader, int, bool]]:
    """Yields each batch with its position, and whether the consumer passes its records on to the application."""
    waiting, aborting = sorted(aborted, key=lambda each: -each[1]), set()
    for header, position in iterate_batches(records):
        while waiting and waiting[-1][1] <= header.last_offset:
            aborting.add(waiting.pop()[0])
        is_aborted = header.is_transactional and header.producer_id in aborting
        if header.is_control:
            aborting.discard(header.producer_id)
        yield header, position, bool(header.record_count) and not (header.is_control or is_aborted)


def _end_of_first_record(records: bytes, offset: int, aborted: Aborted) -> int | None:
    if is_message_set(records):  # A compressed message of an old format is not cut.
        return next((end for _, end in batch_ends(records) if end > offset), None)
    for header, position, is_input in _batches(records, aborted):
        for record in iterate_records(records[position : position + header.size_in_bytes]) if is_input else ():
            if record.offset >= offset:
                return record.offset + 1
    return None


def _part_before(records: bytes, offset: int, end: int, aborted: Aborted) -> bytes:
    """Returns the records from `offset` to before `end`, and the markers and aborted records that follow them."""
    if is_message_set(records):
        return records[: max((size for size, each in batch_ends(records) if each <= end), default=0)]
    for header, position, is_input in _batches(records, aborted):
        if is_input and header.next_offset > end:
            is_cut = end > max(offset, header.base_offset)
            inside = iterate_records(records[position : position + header.size_in_bytes]) if is_cut else ()
            return records[:position] + b"".join(
                batch_of(each, header) for each in inside if offset <= each.offset < end
            )
    return records
