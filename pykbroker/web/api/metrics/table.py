"""Metrics with the same labels, and how their rows travel from a broker to the port."""

import json
from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from typing import Any, Generic, TypeVar

from pykbroker.pending import SLICE, give_way

T = TypeVar("T")
Row = tuple[Any, ...]  # the labels' values, then the metrics' values; None leaves a label or a sample out
Packed = list[str]


class Table(Generic[T]):
    """Each metric is its name after `prefix`, its help text, and how it is read from a T."""

    def __init__(
        self, prefix: str, labels: tuple[str, ...], *metrics: tuple[str, str, Callable[[T], float | None]]
    ) -> None:
        self.labels = labels
        self.helps = {prefix + name: text for name, text, _ in metrics}
        self.key = next(iter(self.helps))
        self._readers = [read for _, _, read in metrics]

    def row(self, subject: T, *labels: str | int | None) -> Row:
        return *labels, *[read(subject) for read in self._readers]


def slices(rows: Iterable[T], size: int = SLICE) -> Iterator[list[T]]:
    left = iter(rows)
    while piece := list(islice(left, size)):
        yield piece


async def pack(rows: Iterable[Row]) -> Packed:
    """Encodes in slices: a probe's result is encoded in one step, which is quick only for strings."""
    packed = []
    for piece in slices(rows):
        packed.append(json.dumps(piece))
        await give_way()
    return packed


def unpack(packed: Packed) -> Iterator[Row]:
    return (tuple(row) for piece in packed for row in json.loads(piece))
