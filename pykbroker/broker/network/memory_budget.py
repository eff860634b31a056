"""Limits the total size of the request buffers of all connections. Sans-I/O. KIP-72.

A connection reserves memory here before it enlarges its buffer. While it waits for memory, its socket is not read, so
TCP slows the client down. To guarantee progress, one connection at a time may exceed the limit. If its client stalls in
the middle of a frame, to_close() selects a connection to close.
"""

from collections import deque
from collections.abc import Callable

from pykbroker.broker.network.buffer_pool import SMALL
from pykbroker.verify import check

DEFAULT_LIMIT = 256 * 1024 * 1024  # used if queued.max.request.bytes is unlimited, which is the default
# If a connection waits this many seconds for memory, the connection with the oldest incomplete frame is closed.
MEMORY_WAIT_TIMEOUT = 10.0


class Claim:
    """One connection's share of the budget. `since` is when its incomplete frame first took memory, in seconds."""

    __slots__ = ("held", "since", "waiting_for", "waiting_since", "wake")

    def __init__(self, wake: Callable[[], None] | None = None) -> None:
        """Creates an empty claim.

        If the claim has to wait for memory, `wake` is called once when the memory is granted. `wake` must not call any
        method of the MemoryBudget. The caller may also set `wake` after MemoryBudget.take() has returned.
        """
        self.held = 0
        self.since = 0.0
        self.waiting_for = 0
        self.waiting_since = 0.0
        self.wake = wake


class MemoryBudget:
    """Keeps the sum of all claims within `limit` bytes.

    There are two exceptions: one claim at a time may grow past the limit, and hold() ignores the limit.
    """

    def __init__(self, limit: int = DEFAULT_LIMIT) -> None:
        self.limit = limit
        self.used = 0
        self._holders: set[Claim] = set()
        self._queue: deque[Claim] = deque()
        self._overdrawn: Claim | None = None

    @property
    def waiting(self) -> int:
        return len(self._queue)

    def has_room(self, size: int) -> bool:
        return not self._queue and self.used + size <= self.limit

    def take(self, claim: Claim, size: int, now: float) -> bool:
        """Grants `size` more bytes and returns True, or returns False and calls `claim.wake` once they are granted."""
        check(claim.waiting_for == 0, "a claim waits for one grant at a time")
        # A claim that is already over the limit may keep growing until its frame is complete.
        if self.has_room(size) or self._overdrawn is claim:
            self._grant(claim, size, now)
            return True
        claim.waiting_for = size
        claim.waiting_since = now
        self._queue.append(claim)
        self._serve_queue(now, asking=claim)
        return claim.waiting_for == 0

    def hold(self, claim: Claim, size: int, now: float) -> None:
        """Sets the claim to `size` bytes that are already allocated, without waiting and regardless of the limit."""
        difference = size - claim.held
        if difference > 0:
            self._grant(claim, difference, now)
        elif difference:
            self.used += difference
            claim.held = size
            self._after_shrinking(claim, now)

    def release(self, claim: Claim, now: float) -> None:
        """Releases all of the claim's memory and removes it from the queue."""
        if claim.waiting_for:
            self._queue.remove(claim)
            claim.waiting_for = 0
        self.used -= claim.held
        claim.held = 0
        self._after_shrinking(claim, now)

    def to_close(self, now: float) -> Claim | None:
        """Returns the claim whose connection must close once another claim has waited MEMORY_WAIT_TIMEOUT, or None."""
        if not self._queue or now - self._queue[0].waiting_since < MEMORY_WAIT_TIMEOUT:
            return None
        large = (claim for claim in self._holders if claim.held > SMALL and now - claim.since >= MEMORY_WAIT_TIMEOUT)
        return min(large, key=lambda claim: claim.since, default=None)

    def _grant(self, claim: Claim, size: int, now: float) -> None:
        if not claim.held:
            claim.since = now
            self._holders.add(claim)
        self.used += size
        claim.held += size

    def _after_shrinking(self, claim: Claim, now: float) -> None:
        if not claim.held:
            self._holders.discard(claim)
        if self._overdrawn is claim and (not claim.held or self.used <= self.limit):
            self._overdrawn = None
        if self._queue:
            self._serve_queue(now)

    def _serve_queue(self, now: float, asking: Claim | None = None) -> None:
        while self._queue:
            claim = self._queue[0]
            if self.used + claim.waiting_for > self.limit:
                if self._overdrawn is not None and self._overdrawn is not claim:
                    return
                self._overdrawn = claim
            self._queue.popleft()
            self._grant(claim, claim.waiting_for, now)
            claim.waiting_for = 0
            if claim is not asking and claim.wake is not None:
                claim.wake()
