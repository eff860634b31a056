"""Finds the records that a group reads next, and what setting its offset does to them. Sans-I/O.

The stored start offset of a share group trails its acknowledgements, and the group may finish records out of order.
Only the share coordinators know which records those are.

A share group has an isolation level. In other groups each consumer has its own, so a move has an effect for each level.
"""

from collections.abc import Iterable, Mapping
from itertools import takewhile
from typing import Any, NamedTuple

from pykbroker.workbench.state.model import READ_COMMITTED, READ_UNCOMMITTED, Contents, Count, Group

Key = tuple[str, int]  # a topic and a partition
Range = tuple[int, int]  # the start and the end of a range of offsets
Counted = Mapping[Range, Contents]
_NO_END = 2**63 - 1
_UNFINISHED = (0, 1)  # the delivery states "available" and "acquired"


class Progress(NamedTuple):
    """`offset` is the first that a group has not finished. `finished` has the later ranges that it has finished.

    Unless `is_known`, the share coordinator's state could not be read, and `offset` is the stored start offset.
    """

    offset: int | None
    finished: tuple[Range, ...] = ()
    is_known: bool = True

    @classmethod
    def of_share_state(cls, start_offset: int, batches: Iterable[Any]) -> Progress:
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

    @property
    def unfinished(self) -> list[Range]:
        return [*self.gaps, (self.finished[-1][1] if self.finished else self.offset or 0, _NO_END)]

    def past_empty_gaps(self, counted: Counted, isolation: str | None) -> Progress:
        """Moves the offset past the leading gaps that have no record. `counted` must have all `gaps`.

        A leader skips aborted records and markers without reporting that to the share coordinator.
        """
        counts = (counted[gap].read_with(isolation).with_held_back for gap in self.gaps)
        empty = len(list(takewhile(lambda count: not count.records, counts)))
        return self._replace(offset=self.finished[empty - 1][1], finished=self.finished[empty:]) if empty else self

    def unread(self, counted: Counted, isolation: str | None, offsets: int) -> Count:
        """Returns the records that a share group has not finished. `counted` must have all of `unfinished`.

        `offsets` is the lag that the group's coordinator reports.
        """
        parts = [counted[part] for part in self.unfinished]
        count = Count.total(part.read_with(isolation) for part in parts)
        if self.is_known and count.is_exact:
            return count
        # The coordinator's lag shows how many offsets are finished, but not whether those have records.
        is_exact = count.is_exact and sum(part.offsets for part in parts) in (offsets, count.records)
        return Count(min(count.records, offsets), is_exact or not offsets, count.held_back)

    def changed_by(self, new: int) -> Change:
        """Returns what setting the offset to `new` changes. It also makes the group forget what it has finished."""
        finished = [(0, self.offset or 0), *self.finished]
        return Change(
            [(max(start, new), end) for start, end in finished if new < end],
            [(start, min(end, new)) for start, end in self.unfinished if start < new],
        )


def with_progress[K: Key](group: Group, progress: Mapping[K, Progress], counted: Mapping[K, Counted]) -> Group:
    """Returns a share group with the first offsets that it has not finished, and with its lags in records.

    `counted` must have the ranges in `unfinished` of each Progress.
    """
    offsets = {topic: dict(own) for topic, own in group.offsets.items()}
    lags = {topic: dict(own) for topic, own in group.share_lags.items()}
    for key, own in progress.items():
        topic, number = key
        if own.offset is not None:
            offsets[topic][number] = own.offset
        if reported := lags[topic].get(number):
            lags[topic][number] = own.unread(counted[key], group.isolation, reported.records)
    return group._replace(offsets=offsets, share_lags=lags)


class Effect(NamedTuple):
    """The records that a consumer reads `again`, and those that it skips. Unless `is_exact`, both are upper bounds."""

    again: int
    skipped: int
    is_exact: bool


class Preview(NamedTuple):
    """The `effect` of a move with the group's isolation level, or else with read_uncommitted.

    `if_committed` is set only if the group's level is not known, and read_committed gives other numbers.
    """

    effect: Effect
    if_committed: Effect | None = None


class Change(NamedTuple):
    """The ranges that a group reads `again` after a move, and those that it skips."""

    again: list[Range]
    skipped: list[Range]

    @property
    def ranges(self) -> list[Range]:
        return self.again + self.skipped

    def preview(self, counted: Counted, isolation: str | None, shifted: int = 0) -> Preview:
        """Counts the records. `counted` must have all `ranges`.

        `shifted` is Shifted.records. A shift has read its records, so that is a better bound than `counted` may have.
        """
        effect = self._effect(counted, isolation or READ_UNCOMMITTED, shifted)
        other = self._effect(counted, isolation or READ_COMMITTED, shifted)
        if effect[:2] == other[:2]:
            return Preview(effect._replace(is_exact=effect.is_exact and other.is_exact))
        return Preview(effect, other)

    def _effect(self, counted: Counted, isolation: str, shifted: int) -> Effect:
        again, skipped = ([counted[part].read_with(isolation).with_held_back for part in parts] for parts in self)
        is_exact = Count.total(again + skipped).is_exact
        if shifted < 0:
            again[0] = Count(min(again[0].records, -shifted))
        passed = Count.total(skipped).records
        return Effect(Count.total(again).records, min(passed, shifted) if shifted > 0 else passed, is_exact)


def finished_warnings(moves: Iterable[tuple[int, Progress]]) -> list[str]:
    """Returns a warning if finished records will be read again. `moves` has each new offset that is set."""
    is_repeated = any(end > new for new, progress in moves for _, end in progress.finished)
    return ["The group has finished some records after the new offset, and will read them again."] * is_repeated
