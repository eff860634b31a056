"""Decides which fetches without records get their response before fetch.max.wait.ms. Kafka has no such rule.

A connection serves one request at a time. So an empty fetch delays the records of librdkafka's other partitions, and
the close() of Java's consumer, by half a second. The first follows a consumer's start, and the second its last
records. Such a fetch therefore gets an early response, and the client fetches again.

A client must learn nothing from that response. librdkafka takes a partition without records for the end of that
partition, and Java takes its lag from it. So until Kafka would have responded to the first of these fetches, responses
name only partitions with records or errors. The response that ends Kafka's wait names that fetch's partitions.
"""

from collections.abc import Collection, Iterable
from typing import Final

from pykbroker.ids import Uuid

# The default of Java, librdkafka and kafka-python. A program that chooses another wait may rely on it.
DEFAULT_WAIT_MS: Final = 500
MIN_WAIT_SECONDS: Final = 0.02
# Only this first part of a wait has early responses. The broker cannot see a seek to the same offset between two
# fetches, and most of the wait must remain after it.
EARLY_PART_SECONDS: Final = 0.2
# A client that fetches again later than this has paused, so its fetch begins a new wait.
MAX_GAP_SECONDS: Final = 0.1
# Each early response causes another fetch. Without a limit, a trickle of records would multiply the CPU time.
MAX_EARLY_RESPONSES: Final = 24

Position = tuple[Uuid | str, int, int]  # topic, partition, fetch offset


def has_default_wait(max_wait_ms: int, min_bytes: int) -> bool:
    return max_wait_ms == DEFAULT_WAIT_MS and min_bytes <= 1


class FullWait:
    """The wait in which Kafka would still hold a fetch that has had an early response."""

    __slots__ = ("began_at", "ends_at", "positions", "responded_at")

    def __init__(self, began_at: float, positions: Iterable[Position]) -> None:
        self.began_at = self.responded_at = began_at
        self.ends_at = began_at + DEFAULT_WAIT_MS / 1000
        self.positions = frozenset(positions)


class EmptyFetches:
    """The state of one connection. Times are in clock.monotonic seconds."""

    __slots__ = ("_early_responses", "_is_active", "full_wait")

    def __init__(self) -> None:
        self.full_wait: FullWait | None = None
        self._is_active = True
        self._early_responses = 0

    def on_offset_lookup(self) -> None:
        self._is_active = True

    def on_records(self, *, has_session: bool) -> None:
        """Only Java, which has a session, gains from further early responses. librdkafka is more likely to seek now."""
        self._is_active = has_session

    def continues_wait(self, now: float) -> bool:
        """Returns whether a new fetch continues the full wait. Otherwise forgets that wait."""
        if self.full_wait is not None and now - self.full_wait.responded_at > MAX_GAP_SECONDS:
            self.full_wait = None
        return self.full_wait is not None

    def on_repeated_fetch(self, positions: Iterable[Position]) -> None:
        """Forgets the positions that the client has left. It would have discarded Kafka's response for them."""
        assert self.full_wait is not None
        self.full_wait.positions = self.full_wait.positions.intersection(positions)

    def early_deadline(self, now: float) -> float | None:
        """Returns when a fetch that has found no records responds early, or None if it does not."""
        if self._early_responses >= MAX_EARLY_RESPONSES or (self.full_wait is None and not self._is_active):
            return None
        began_at = now if self.full_wait is None else self.full_wait.began_at
        deadline = now + max(now - began_at, MIN_WAIT_SECONDS)
        return deadline if deadline <= began_at + EARLY_PART_SECONDS else None

    def on_early_response(self, received_at: float, positions: Iterable[Position]) -> None:
        self._early_responses += 1
        if self.full_wait is None:
            self.full_wait, self._is_active = FullWait(received_at, positions), False

    def on_response(self, with_news: Iterable[Position], now: float) -> Collection[Position]:
        """Returns the positions that a response during the full wait names although they have no news.

        Ends the wait if Kafka would have responded by now.
        """
        wait = self.full_wait
        assert wait is not None
        if now < wait.ends_at and wait.positions.isdisjoint(with_news):
            wait.responded_at = now
            return ()
        self.full_wait = None
        return wait.positions
