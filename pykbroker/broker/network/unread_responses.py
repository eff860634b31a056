"""Limits the total memory of responses that clients have not read yet. Sans-I/O.

A small request can have a response of many megabytes. Above the limit, the connection that has waited longest is
closed. Kafka has no such limit.
"""

from typing import Protocol

from pykbroker.isolation.kit import get_logger

LOG = get_logger("pykbroker.network")
DEFAULT_LIMIT = 256 * 1024 * 1024


class Reader(Protocol):
    """A connection whose client has not read all its responses yet."""

    @property
    def name(self) -> str: ...
    def close(self, why: str) -> None: ...


class UnreadResponses:
    """Tracks unsent responses. `size` is their total bytes in memory, excluding file regions."""

    def __init__(self, limit: int = DEFAULT_LIMIT) -> None:
        self.limit = limit
        self.size = 0
        self._held: dict[Reader, int] = {}  # longest-waiting connection first

    def add(self, reader: Reader, size: int) -> None:
        """Tracks an unsent response.

        Closes other connections until the total is within the limit or only this one is left.
        """
        self._held[reader] = size
        self.size += size
        while self.size > self.limit and len(self._held) > 1:
            oldest = next(iter(self._held))
            self.remove(oldest)
            LOG.info(
                "Closed %s because the client does not read its response (%d bytes unread in total)",
                oldest.name,
                self.size,
            )
            oldest.close("it does not read its response")

    def remove(self, reader: Reader) -> None:
        """Stops tracking a connection that has read its responses or has closed."""
        self.size -= self._held.pop(reader, 0)
