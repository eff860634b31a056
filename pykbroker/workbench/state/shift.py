"""Shifts a group's offset by a number of records. Sans-I/O.

Kafka's tool adds the number to the offset, so a shift by 1 may pass only a transaction marker, and the consumer still
gets the record that was to be skipped. Here, markers and the gaps of compaction do not count. Aborted records count,
unless the group is known to use read_committed, so no consumer skips more records than the user has asked for. Offsets
that cannot be read count as one record each: deleted ones, those that an open transaction holds back, and those after
the end. So the result is Kafka's in a partition without gaps.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.ids import TopicPartition
from pykbroker.text import words

if TYPE_CHECKING:
    from pykbroker.workbench.serde.position import Position

MAX_COUNTED = 100_000  # a larger shift counts offsets, because counting records means reading them


class Shifted(NamedTuple):
    """The result of a shift. `records` are skipped, or read again if negative. `limit` is "start", "end" or ""."""

    offset: int
    records: int
    limit: str


class Shift:
    """Finds the offset that is `count` records after `committed`, or before it if `count` is negative.

    `end` is the high watermark, and `stable` the end of what can be read: with read_committed, the last stable offset.
    While `window` is not empty, the caller reads the records in it, and passes their offsets to take().
    """

    def __init__(self, committed: int, count: int, start: int, stable: int, end: int) -> None:
        self._start, self._end = start, end
        self._stable = max(start, min(stable, end)) if abs(count) <= MAX_COUNTED else start
        self._step = 1 if count > 0 else -1
        self._position, self._left, self._records = committed, abs(count), 0
        self._min_window = 1
        self._pass_unread(max(0, start - committed if count > 0 else committed - self._stable))

    @property
    def window(self) -> range:
        """Returns the offsets to read next."""
        if not (self._left and self._start <= self._position <= self._stable):
            return range(0)
        size = max(self._left, self._min_window)
        low, high = sorted((self._position, self._position + self._step * size))
        return range(max(low, self._start), min(high, self._stable))

    def take(self, offsets: Sequence[int]) -> None:
        """Counts the records of `window`. `offsets` must be sorted."""
        window, passed = self.window, offsets[:: self._step][: self._left]
        self._left -= len(passed)
        self._records += len(passed)
        self._min_window *= 4  # a long gap then takes few reads
        if self._step > 0:
            self._position = window.stop if self._left else passed[-1] + 1
        else:
            self._position = window.start if self._left else passed[-1]

    def finish(self) -> Shifted:
        """Returns the result, clamped to the partition's start and end. `window` must be empty."""
        self._pass_unread(self._left)
        limit = "start" if self._position < self._start else "end" if self._position > self._end else ""
        return Shifted(self._clamped(), self._step * self._records, limit)

    def _pass_unread(self, most: int) -> None:
        count, before = min(most, self._left), self._clamped()
        self._position += self._step * count
        self._left -= count
        self._records += abs(self._clamped() - before)

    def _clamped(self) -> int:
        return max(self._start, min(self._position, self._end))


def shift_warnings(
    count: int, results: dict[TopicPartition, Shifted], without_offset: list[TopicPartition]
) -> list[str]:
    """Returns what the user must know about a shift by `count`. Raises LookupError if there is nothing to shift."""
    if not results:
        raise LookupError(f"The group has no committed offset to shift in {_names(without_offset)}")
    warnings = []
    for limit in ("start", "end"):
        if clamped := [partition for partition, shifted in results.items() if shifted.limit == limit]:
            warnings.append(f"The shift by {count:,} leads outside of {_names(clamped)}, so it stops at the {limit}.")
    if without_offset:
        warnings.append(f"The group has no committed offset in {_names(without_offset)}, so nothing is shifted there.")
    if abs(count) > MAX_COUNTED:
        warnings.append(f"A shift by more than {MAX_COUNTED:,} counts offsets, including those without a record.")
    return warnings


def reset_warnings(
    to: Position, targets: Mapping[TopicPartition, int], ends: Mapping[TopicPartition, int]
) -> list[str]:
    """Returns a warning for the partitions in which a reset cannot reach the offset or the time `to`."""
    if to.kind == "time":
        late = [partition for partition, target in targets.items() if target == ends[partition] > 0]
        text = f"There is no record from that time on in {_names(late)}, so the reset stops at the end."
        return [text] if late else []
    if to.kind != "offset":
        return []
    clamped = {
        "start": [partition for partition, target in targets.items() if target > to.number],
        "end": [partition for partition, target in targets.items() if target < to.number],
    }
    return [
        f"The offset {to.number:,} is outside of {_names(partitions)}, so the reset stops at the {limit}."
        for limit, partitions in clamped.items()
        if partitions
    ]


def _names(partitions: list[TopicPartition]) -> str:
    return words.names(map(str, partitions))


def overwrite_problem(
    group: str, assigned: Iterable[tuple[str, str, int]], partitions: Collection[TopicPartition] | None = None
) -> str | None:
    """Returns which consumers would undo a change of these partitions' offsets, if there are any.

    `partitions` is None for the whole group.
    `assigned` has a client, a topic and a partition for each partition that is read with assign() for the group.
    """
    clients = sorted(
        {client for client, topic, number in assigned if partitions is None or (topic, number) in partitions}
    )
    if not clients:
        return None
    return (
        f"a consumer of {words.name(group)} reads with assign(), and its next commit would undo the change. "
        f"Stop {words.names(clients)} first."
    )
