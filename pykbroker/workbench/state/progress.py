"""Finds the records that a group reads next, and what setting its offset does to them. Sans-I/O.

The stored start offset of a share group trails its acknowledgements, and the group may finish records out of order.
Only the share coordinators know which records those are.
"""

from collections.abc import Iterable, Mapping
from itertools import takewhile
from typing import Any, NamedTuple

from pykbroker.workbench.state.model import Count

Range = tuple[int, int]  # the start and the end of a range of offsets
_UNFINISHED = (0, 1)  # the delivery states "available" and "acquired"


class Progress(NamedTuple):
    """`offset` is the first that a group has not finished. `finished` has the later ranges that it has finished.

    Unless `is_known`, the share coordinator's state could not be read, and `offset` is the stored start offset.
    """

    offset: int | None
    finished: tuple[Range, ...] = ()
    is_known: bool = True

    @classmethod
    def of_share_state(cls, start_offset: int, batches: Iterable[Any]) -> "Progress":
        """Converts the start offset and the state batches that a share coordinator stores."""
        offset, finished = start_offset, []
        for batch in sorted(batches, key=lambda batch: batch.first_offset):
            if batch.delivery_state in _UNFINISHED:
                continue
            if batch.first_offset <= offset:
                offset = max(offset, batch.last_offset + 1)
            else:
                finished.append((batch.first_offset, batch.last_offset + 1))
        return cls(offset if offset >= 0 else None, tuple(finished))

    @property
    def finished_offsets(self) -> int:
        return sum(end - start for start, end in self.finished)

    @property
    def gaps(self) -> list[Range]:
        """The unfinished range before each finished one."""
        starts = (self.offset or 0, *(end for _, end in self.finished))
        return [(start, end) for start, (end, _) in zip(starts, self.finished, strict=False)]

    def past_empty_gaps(self, counts: Iterable[Count]) -> "Progress":
        """Moves the offset past the leading gaps that have no record. `counts` has the records in each of `gaps`.

        A leader skips aborted records and markers without reporting that to the share coordinator.
        """
        empty = len(list(takewhile(lambda count: not count.records, counts)))
        return self._replace(offset=self.finished[empty - 1][1], finished=self.finished[empty:]) if empty else self

    def finished_around(self, new: int, log_start: int) -> list[Range]:
        """Returns the finished ranges without their deleted records. A range that contains `new` is split there."""
        parts = (part for start, end in self.finished for part in ((start, min(end, new)), (max(start, new), end)))
        return [(max(start, log_start), end) for start, end in parts if max(start, log_start) < end]


class Effect(NamedTuple):
    """The records that a group reads `again`, and those that it skips. Unless `is_exact`, both are upper bounds."""

    again: int
    skipped: int
    is_exact: bool

    def with_finished(self, new: int, counts: Mapping[Range, Count]) -> "Effect":
        """Corrects the effect of a move to `new`. `counts` has the records in each range of finished_around().

        Those before the new offset are not skipped. The others are read again, because setting an offset forgets them.
        """
        again = sum(count.records for (start, _), count in counts.items() if start >= new)
        passed = sum(count.records for (start, _), count in counts.items() if start < new and count.is_exact)
        is_exact = self.is_exact and all(count.is_exact for count in counts.values())
        return Effect(self.again + again, max(self.skipped - passed, 0), is_exact)


def finished_warnings(moves: Iterable[tuple[int, Iterable[Range]]]) -> list[str]:
    """Returns a warning if finished records will be read again. `moves` has each new offset with finished_around()."""
    is_repeated = any(start >= new for new, ranges in moves for start, _ in ranges)
    return ["The group has finished some records after the new offset, and will read them again."] * is_repeated
