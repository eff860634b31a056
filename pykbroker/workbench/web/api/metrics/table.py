"""Metrics that share labels, and the encoding of their rows for broker calls."""

import json
from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from typing import Any

from pykbroker.broker.pending import SLICE, give_way

Row = tuple[Any, ...]  # the labels' values, then the metrics' values; None leaves a label or a sample out
Packed = list[str]


class Table[T]:
    """Metrics that share labels. Each is given as (name after `prefix`, help text, function that reads it from a T)."""

    def __init__(
        self, prefix: str, labels: tuple[str, ...], *metrics: tuple[str, str, Callable[[T], float | None]]
    ) -> None:
        self.labels = labels
        self.helps = {prefix + name: text for name, text, _ in metrics}
        self.key = next(iter(self.helps))
        self._readers = [read for _, _, read in metrics]

    def row(self, subject: T, *labels: str | int | None) -> Row:
        return *labels, *[read(subject) for read in self._readers]


def slices[T](rows: Iterable[T], size: int = SLICE) -> Iterator[list[T]]:
    left = iter(rows)
    while piece := list(islice(left, size)):
        yield piece


async def pack(rows: Iterable[Row]) -> Packed:
    """Encodes rows as JSON in slices, so that encoding a broker call's large result does not block the event loop."""
    packed = []
    for piece in slices(rows):
        packed.append(json.dumps(piece))
        await give_way()
    return packed


def unpack(packed: Packed) -> Iterator[Row]:
    return (tuple(row) for piece in packed for row in json.loads(piece))
