"""A reusable buffer that the codecs decompress into.

The C allocator returns large freed blocks to the system. A new buffer for each batch therefore causes page faults,
which take longer than LZ4 takes to decompress the batch.
"""

from collections import deque

from pykbroker.record.damage import TooLargeDecompressed

MAX_SPARE_BYTES = 4 << 20
# The memory of the last finished buffer. A deque's pop() and append() are thread-safe.
_spare: deque[bytearray] = deque(maxlen=1)


class OutputBuffer:
    """The output of one decompression. `room` is the number of bytes that its limit still allows."""

    __slots__ = ("_memory", "_size", "room")

    def __init__(self, limit: int) -> None:
        try:
            self._memory = _spare.pop()
        except IndexError:
            self._memory = bytearray()
        self._size = 0
        self.room = limit

    def reserve(self, size: int) -> memoryview:
        """Returns `size` writable bytes after the output. The caller must not keep the view."""
        end = self._size + size
        if end > len(self._memory):
            self._memory += bytes(end - len(self._memory))
        return memoryview(self._memory)[self._size : end]

    def advance(self, size: int) -> None:
        """Adds the first `size` reserved bytes to the output. Raises TooLargeDecompressed."""
        if size > self.room:
            raise TooLargeDecompressed(self._size + self.room)
        self._size += size
        self.room -= size

    def finish(self) -> bytes:
        """Returns the output and releases the memory for reuse. This must be the last call."""
        output = bytes(memoryview(self._memory)[: self._size])
        if len(self._memory) <= MAX_SPARE_BYTES:
            _spare.append(self._memory)
        del self._memory
        return output
