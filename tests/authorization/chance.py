"""Seeded random choices that are the same on every Python version. Only Random.random() guarantees that."""

from collections.abc import Sequence
from random import Random


class Chance:
    def __init__(self, seed: str) -> None:
        self._random = Random(seed)

    def happens(self, probability: float) -> bool:
        return self._random.random() < probability

    def number(self, low: int, high: int) -> int:
        """Returns an integer from `low` to `high`, inclusive."""
        return low + int(self._random.random() * (high - low + 1))

    def one[T](self, values: Sequence[T]) -> T:
        return values[self.number(0, len(values) - 1)]

    def some[T](self, values: Sequence[T]) -> list[T]:
        """Returns a non-empty subset of `values`, in their original order."""
        chosen = [value for value in values if self.happens(0.7)]
        return chosen or [self.one(values)]
