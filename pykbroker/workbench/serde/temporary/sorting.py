"""Sorts more data than fits in memory, in spools. Raises ValueError if a temporary file fails."""

import heapq
from array import array
from collections.abc import Iterable, Iterator
from itertools import chain, pairwise
from typing import Any, TypeAlias

from pykbroker.workbench.serde.temporary.spool import Spool

Entry: TypeAlias = tuple[Any, ...]  # numbers by which it is sorted, and finally bytes or a place in a Spool

MAX_RUN_BYTES = 4 << 20
MAX_MERGED_RUNS = 128
_BLOCK_BYTES = 8 << 10  # a merge holds one block of each run
_ENTRY_BYTES = 256  # the memory of a tuple and its numbers


class Sorted:
    """The entries in ascending order, by an external merge sort. Each entry must be small."""

    def __init__(self, entries: Iterable[Entry]) -> None:
        self._spool = Spool()
        self._runs = [_write(sorted(part), self._spool) for part in _parts(entries, MAX_RUN_BYTES)]
        while len(self._runs) > MAX_MERGED_RUNS:
            spool, starts = Spool(), range(0, len(self._runs), MAX_MERGED_RUNS)
            runs = [_write(self._merged(self._runs[start : start + MAX_MERGED_RUNS]), spool) for start in starts]
            self._spool, self._runs = spool, runs

    def __iter__(self) -> Iterator[Entry]:
        return self._merged(self._runs)

    def _merged(self, runs: list[array[int]]) -> Iterator[Entry]:
        return iter(heapq.merge(*(chain.from_iterable(self._blocks(run)) for run in runs)))

    def _blocks(self, run: array[int]) -> Iterator[list[Entry]]:
        for start, end in pairwise(run):
            yield self._spool.load(start, end)


def _write(entries: Iterable[Entry], spool: Spool) -> array[int]:
    """Appends a run of sorted entries, and returns the boundaries of its blocks."""
    boundaries = array("q", [spool.size])
    for block in _parts(entries, _BLOCK_BYTES):
        spool.store(block)
        boundaries.append(spool.size)
    return boundaries


def _parts(entries: Iterable[Entry], max_bytes: int) -> Iterator[list[Entry]]:
    """Yields lists that need about `max_bytes` of memory. Each is emptied when the next is requested."""
    part: list[Entry] = []
    size = 0
    for entry in entries:
        part.append(entry)
        size += _ENTRY_BYTES + len(entry[-1])
        if size >= max_bytes:
            yield part
            part.clear()
            size = 0
    if part:
        yield part
