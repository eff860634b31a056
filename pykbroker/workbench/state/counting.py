"""The definition of a record count: how many records a read_committed consumer would get now. Sans-I/O.

Offsets overstate that number, because transaction markers, aborted records and records that compaction has removed
take offsets too. Only the headers of the batches show which offsets those are. Any offset whose header has not been
read counts as a record, so a count that is not exact is an upper bound.
"""

from array import array
from bisect import bisect_right
from collections.abc import Iterable, Sequence

from pykbroker.record.batch import CURRENT_MAGIC, HEADER_SIZE, MAGIC_OFFSET, BatchHeader, Buffer, unpack_header
from pykbroker.workbench.state.model import Contents, Count


def headers_of(data: Buffer) -> list[BatchHeader]:
    """Returns the headers of the leading batches, until one is cut off, implausible or in an old message format.

    The first batch needs only its header, so that a large batch need not be read.
    """
    headers: list[BatchHeader] = []
    position = end = 0
    while position + HEADER_SIZE <= len(data) and data[position + MAGIC_OFFSET] == CURRENT_MAGIC:
        header = unpack_header(data, position)
        size = header.size_in_bytes
        position += size
        is_plausible = size >= HEADER_SIZE and 0 <= header.record_count <= header.last_offset_delta + 1
        if not is_plausible or header.base_offset < end or (headers and position > len(data)):
            break
        headers.append(header)
        end = header.next_offset
    return headers


class Tally:
    """Remembers which offsets of one partition between `start` and `end` have records, for each isolation level.

    The caller reads from `end`, up to the last stable offset, and passes the headers to take().
    """

    def __init__(self, start: int) -> None:
        self._committed, self._uncommitted = _Gaps(start), _Gaps(start)

    @property
    def end(self) -> int:
        return self._committed.end

    @property
    def gaps(self) -> int:
        return max(self._committed.gaps, self._uncommitted.gaps)

    def take(self, headers: Sequence[BatchHeader], aborted: Iterable[tuple[int, int]]) -> None:
        """Adds the batches of one read. `aborted` has the producer id and first offset of its aborted transactions."""
        upcoming = sorted(aborted, key=lambda transaction: -transaction[1])
        aborting: set[int] = set()
        for header in headers:
            end, records = header.next_offset, header.record_count
            while upcoming and upcoming[-1][1] < end:
                aborting.add(upcoming.pop()[0])
            if header.is_control:
                aborting.discard(header.producer_id)
                records = 0
            is_aborted = header.producer_id in aborting and header.is_transactional
            self._committed.add_batch(header.base_offset, end, 0 if is_aborted else records)
            self._uncommitted.add_batch(header.base_offset, end, records)

    def advance(self, end: int, records: int) -> None:
        """Adds the offsets up to `end`, of which the caller knows that they hold this many committed records."""
        self._committed.advance(end, records)
        self._uncommitted.advance(end, records)

    def drop_before(self, start: int) -> None:
        """Forgets the gaps among deleted records."""
        self._committed.drop_before(start)
        self._uncommitted.drop_before(start)

    def count(self, offset: int, stable: int, end: int) -> Count:
        """Returns the committed records from `offset` to `end`. `stable` is the last stable offset."""
        records, is_exact, _ = self._committed.count(offset, min(stable, end))
        return Count(records, is_exact, max(end - max(offset, stable), 0))

    def contents(self, offset: int, stable: int, end: int) -> Contents:
        """Works like count(), for both isolation levels."""
        return Contents(max(end - offset, 0), self.count(offset, stable, end), self._uncommitted.count(offset, end))


class _Gaps:
    """The gaps between the offsets `start` and `end`. A gap is a range of offsets with fewer records than offsets."""

    def __init__(self, start: int) -> None:
        self.start = self.end = start
        self._firsts, self._ends = array("q"), array("q")
        self._missing = array("q", [0])  # the offsets without a record before each gap, and after the last one

    @property
    def gaps(self) -> int:
        return len(self._ends)

    def add_batch(self, first: int, end: int, records: int) -> None:
        if end > self.end:
            self.advance(first, 0)
            # A batch that begins before `start` keeps its whole range, because its records may be anywhere in it.
            self._add(first if self.end == self.start else self.end, end, records)

    def advance(self, end: int, records: int) -> None:
        if end > self.end:
            self._add(self.end, end, records)

    def _add(self, first: int, end: int, records: int) -> None:
        self.end = end
        if (missing := end - first - records) <= 0:
            return
        if not records and self._ends and self._ends[-1] == first and self._is_empty(self.gaps - 1):
            self._ends[-1] = end
            self._missing[-1] += missing
        else:
            self._firsts.append(first)
            self._ends.append(end)
            self._missing.append(self._missing[-1] + missing)

    def _is_empty(self, gap: int) -> bool:
        return self._missing[gap + 1] - self._missing[gap] == self._ends[gap] - self._firsts[gap]

    def drop_before(self, start: int) -> None:
        if start > self.start:
            gone = bisect_right(self._ends, start)
            del self._firsts[:gone], self._ends[:gone], self._missing[:gone]
            self.start, self.end = start, max(self.end, start)

    def count(self, offset: int, end: int) -> Count:
        if offset >= end:
            return Count()
        (least_before, most_before), (least, most) = self._missing_before(offset), self._missing_before(end)
        records = end - offset - max(least - most_before, 0)
        is_known = self.start <= offset and end <= self.end and (least_before, least) == (most_before, most)
        return Count(records, is_known or not records)

    def _missing_before(self, offset: int) -> tuple[int, int]:
        """Returns the least and the most offsets without a record. They differ inside a compacted batch."""
        gap = bisect_right(self._ends, offset)
        before = self._missing[gap]
        if gap == self.gaps or offset <= self._firsts[gap]:
            return before, before
        own = self._missing[gap + 1] - before
        return before + max(own - (self._ends[gap] - offset), 0), before + min(own, offset - self._firsts[gap])
