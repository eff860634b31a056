"""Splits a byte stream into frames, for clients, tools and tests.

The server's connections have their own buffer with the same rules (NetworkReceive; socket.request.max.bytes).
"""

from pykbroker.errors import MalformedFrame

PREFIX = 4


class FrameReader:
    """Splits a byte stream into frames, without their int32 length prefix.

    Memory is allocated only for bytes that have arrived, whatever length the prefix announces. It is kept for the
    next frames, because getting it from the system again costs more than receiving a large frame.
    """

    def __init__(self, max_size: int = 104857600) -> None:
        """`max_size`: the longest frame accepted, in bytes, without the length prefix."""
        self.max_size = max_size
        self._buffer = bytearray()
        self._used = 0

    def feed(self, data: bytes | bytearray | memoryview) -> None:
        self._buffer[self._used : self._used + len(data)] = data
        self._used += len(data)

    def take(self) -> bytes | None:
        """Returns the next complete frame, or None.

        Raises MalformedFrame as soon as a length prefix is out of range.
        """
        buffer = self._buffer
        if self._used < PREFIX:
            return None
        size = int.from_bytes(buffer[:PREFIX], "big", signed=True)
        if not 0 <= size <= self.max_size:
            raise MalformedFrame(f"frame of {size} bytes; 0 to {self.max_size} are accepted", 0)
        end = PREFIX + size
        if self._used < end:
            return None
        with memoryview(buffer) as view:
            frame = bytes(view[PREFIX:end])
        rest, self._used = buffer[end : self._used], 0
        self.feed(rest)
        return frame

    def pending(self) -> int:
        """Returns the number of bytes that were fed but not yet taken."""
        return self._used


def frame(body: bytes | bytearray) -> bytes:
    """Returns the body with its length prefix."""
    return len(body).to_bytes(PREFIX, "big", signed=True) + body
