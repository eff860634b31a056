"""The in-flight batches of a share partition, in offset order. (SharePartition.cachedState)"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator

from pykbroker.broker.share.in_flight import InFlightBatch


class CachedState:
    """Non-overlapping batches by first offset. Optimized for adding at the end and removing from the front."""

    __slots__ = ("_batches", "_keys")

    def __init__(self) -> None:
        self._keys: list[int] = []
        self._batches: dict[int, InFlightBatch] = {}

    def __len__(self) -> int:
        return len(self._keys)

    def __iter__(self) -> Iterator[InFlightBatch]:
        return iter([self._batches[key] for key in self._keys])

    def put(self, batch: InFlightBatch) -> None:
        key, keys = batch.first_offset, self._keys
        if not keys or key > keys[-1]:
            keys.append(key)
        elif key not in self._batches:
            keys.insert(bisect_left(keys, key), key)
        self._batches[key] = batch

    @property
    def first_key(self) -> int:
        return self._keys[0]

    @property
    def last(self) -> InFlightBatch:
        return self._batches[self._keys[-1]]

    def floor(self, offset: int) -> InFlightBatch | None:
        """Returns the last batch that starts at or before `offset`. It may end before `offset`."""
        at = bisect_right(self._keys, offset)
        return self._batches[self._keys[at - 1]] if at else None

    def higher_key(self, offset: int) -> int:
        """Returns the first offset of the first batch that starts after `offset`.

        Raises IndexError if there is none.
        """
        return self._keys[bisect_right(self._keys, offset)]

    def between(self, first: int, last: int) -> list[InFlightBatch]:
        """Returns the batches that start between `first` and `last`, inclusive."""
        keys = self._keys
        return [self._batches[key] for key in keys[bisect_left(keys, first) : bisect_right(keys, last)]]

    def overlapping(self, first: int, last: int) -> list[InFlightBatch]:
        """Returns the batches that overlap the range. The result may also start with one batch before the range."""
        floor = self.floor(first)
        return self.between(first if floor is None else floor.first_offset, last)

    def remove_before(self, offset: int) -> None:
        """Removes the batches that start before `offset`."""
        end = bisect_left(self._keys, offset)
        for key in self._keys[:end]:
            del self._batches[key]
        del self._keys[:end]

    def clear(self) -> None:
        self._keys.clear()
        self._batches.clear()
