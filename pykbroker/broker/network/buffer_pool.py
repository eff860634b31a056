"""A pool of receive buffers. Reuse avoids the page faults of new memory (about 0.1 CPU-seconds per GB)."""

from typing import Final

from pykbroker.system import fresh_memory

SMALL: Final = 64 * 1024  # initial buffer size of a read; idle connections hold no buffer
MAX_POOLED_BYTES: Final = 4 * 1024 * 1024
_KEEP_BYTES: Final = 8 * 1024 * 1024  # free bytes kept per size class


class BufferPool:
    """Free buffers, as writable views, by size class: SMALL times a power of two, up to MAX_POOLED_BYTES.

    A small request needs its buffer only for one turn, so the connections pass `spare` on, without take() and give().
    """

    __slots__ = ("_free", "_least", "spare")

    def __init__(self) -> None:
        self.spare: memoryview | None = None  # a free buffer of SMALL bytes
        self._free: dict[int, list[memoryview]] = {}
        self._least: dict[int, int] = {}

    def take(self, capacity: int) -> memoryview:
        """Returns an uncleared buffer of exactly `capacity` bytes. `capacity` must come from capacity_for()."""
        free = self._free.get(capacity)
        if not free:
            return memoryview(bytearray(capacity)) if capacity <= MAX_POOLED_BYTES else fresh_memory(capacity)
        buffer = free.pop()
        if len(free) < self._least[capacity]:
            self._least[capacity] = len(free)
        return buffer

    def give(self, buffer: memoryview) -> None:
        """Puts a buffer back into the pool. The caller must not keep a view of it."""
        capacity = len(buffer)
        free = self._free.get(capacity)
        if free is None:
            if capacity != capacity_for(capacity) or capacity > MAX_POOLED_BYTES:
                return
            free = self._free[capacity] = []
            self._least[capacity] = 0
        if len(free) * capacity < _KEEP_BYTES:
            free.append(buffer)

    def trim(self) -> None:
        """Frees the buffers that were not used since the last call. sweep.py calls it periodically."""
        for capacity, free in self._free.items():
            del free[: self._least[capacity]]
            self._least[capacity] = len(free)

    @property
    def free_bytes(self) -> int:
        return len(self.spare or ()) + sum(capacity * len(free) for capacity, free in self._free.items())


def capacity_for(size: int) -> int:
    """Returns the smallest size class that holds `size` bytes, or `size` itself above MAX_POOLED_BYTES."""
    if size > MAX_POOLED_BYTES:
        return size
    capacity = SMALL
    while capacity < size:
        capacity *= 2
    return capacity
