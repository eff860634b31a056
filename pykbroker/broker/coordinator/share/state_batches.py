"""Delivery states of offset ranges, and how they are merged (PersisterStateBatch, PersisterStateBatchCombiner)."""

from collections.abc import Iterable
from heapq import heappop, heappush
from typing import Final, NamedTuple, Protocol, TypeAlias

KEEP_START_OFFSET: Final = -1


class PersisterStateBatch(NamedTuple):
    """The delivery state of an inclusive offset range.

    Do not reorder the fields: their order defines how batches sort, and which of two overlapping batches wins.
    """

    first_offset: int
    last_offset: int
    delivery_count: int
    delivery_state: int

    @property
    def delivery(self) -> tuple[int, int]:
        return self[2:]


Batches: TypeAlias = tuple[PersisterStateBatch, ...]


class WireBatch(Protocol):
    """The StateBatch struct of any request or record."""

    first_offset: int
    last_offset: int
    delivery_state: int
    delivery_count: int


def from_wire(batches: Iterable[WireBatch]) -> Batches:
    return tuple(
        PersisterStateBatch(batch.first_offset, batch.last_offset, batch.delivery_count, batch.delivery_state)
        for batch in batches
    )


def combine(existing: Batches, new: Batches, start_offset: int) -> Batches:
    """Merges batches into a sorted sequence without overlaps, from `start_offset` on (KEEP_START_OFFSET keeps all).

    In an overlap, the higher (delivery count, delivery state) wins. Adjacent batches with equal state are merged only
    where Kafka merges them, so that the records are identical. Batches that end before they begin are dropped, because
    Kafka's combiner can loop forever on them.
    """
    batches = [batch for batch in (*existing, *new) if batch[1] >= batch[0]]
    if start_offset != KEEP_START_OFFSET:
        batches = [_cut(batch, start_offset) for batch in batches if batch[1] >= start_offset]
    return _Combiner(batches).run() if len(batches) > 1 else tuple(batches)


def _cut(batch: PersisterStateBatch, start_offset: int) -> PersisterStateBatch:
    return batch if batch[0] >= start_offset else batch._replace(first_offset=start_offset)


class _Combiner:
    """Merges batches in ascending order. Overlapping batches are split, and the pieces return to the input."""

    def __init__(self, batches: list[PersisterStateBatch]) -> None:
        self._waiting = sorted(batches, reverse=True)  # Sorting is cheap, as the input is usually two sorted runs.
        self._put_back: list[PersisterStateBatch] = []

    def run(self) -> Batches:
        done: list[PersisterStateBatch] = []
        waiting, put_back = self._waiting, self._put_back
        previous = waiting.pop()
        while waiting or put_back:
            candidate = self._take() if put_back else waiting.pop()
            if candidate == previous:
                continue
            gap = candidate[0] - previous[1]
            if gap > 1 or (gap == 1 and candidate[2:] != previous[2:]):
                done.append(previous)
                previous = candidate
                continue
            for part in _resolve(previous, candidate):
                heappush(put_back, part)
            previous = self._take()
        done.append(previous)
        return tuple(done)

    def _take(self) -> PersisterStateBatch:
        """Removes and returns the smallest batch. Requires that `_put_back` is not empty."""
        put_back, waiting = self._put_back, self._waiting
        if waiting and waiting[-1] < put_back[0]:
            return waiting.pop()
        return heappop(put_back)


def _resolve(previous: PersisterStateBatch, candidate: PersisterStateBatch) -> list[PersisterStateBatch]:
    """Merges or splits two overlapping or adjacent batches. `candidate` sorts after `previous`."""
    if candidate.delivery == previous.delivery:
        return [previous._replace(last_offset=max(previous.last_offset, candidate.last_offset))]
    if candidate.delivery < previous.delivery:
        remainder = candidate._replace(first_offset=previous.last_offset + 1)
        return [previous, remainder] if remainder.first_offset <= remainder.last_offset else [previous]
    before = previous._replace(last_offset=candidate.first_offset - 1)
    remainder = previous._replace(first_offset=candidate.last_offset + 1)
    return [batch for batch in (before, candidate, remainder) if batch.first_offset <= batch.last_offset]
