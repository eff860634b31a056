"""Decides which fetches without records get their response before fetch.max.wait.ms. Kafka has no such rule.

A connection serves one request at a time. So an empty fetch delays librdkafka's offset lookups for its other
partitions, and the close() of Java's consumer, by half a second. Both follow shortly after a consumer has started or
has received records. An empty fetch therefore waits only as long as its connection has been idle.
"""

from typing import Final

# The default of Java, librdkafka and kafka-python. A program that chooses another wait may rely on it.
DEFAULT_WAIT_MS: Final = 500
MIN_WAIT_SECONDS: Final = 0.02
# Each early response causes another fetch. Without a limit, a trickle of records would multiply the CPU time.
MAX_EARLY_RESPONSES: Final = 24


class EmptyFetches:
    """The state of one connection. Times are in clock.monotonic seconds."""

    __slots__ = ("_early_responses", "_idle_since")

    def __init__(self) -> None:
        self._idle_since: float | None = None
        self._early_responses = 0

    def on_activity(self) -> None:
        """Notes that the client has received records or looked up offsets."""
        self._idle_since = None

    def on_early_response(self) -> None:
        self._early_responses += 1

    def early_deadline(self, now: float, max_wait_ms: int, min_bytes: int) -> float | None:
        """Returns when a consumer's fetch that has found no records responds, or None if it waits in full."""
        if self._early_responses >= MAX_EARLY_RESPONSES or max_wait_ms != DEFAULT_WAIT_MS or min_bytes > 1:
            return None
        if self._idle_since is None:
            self._idle_since = now
        seconds = max(now - self._idle_since, MIN_WAIT_SECONDS)
        return now + seconds if seconds < max_wait_ms / 1000 else None
