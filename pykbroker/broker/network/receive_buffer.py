"""Assembles received bytes into frames, with minimal copying and memory. Sans-I/O.

A connection borrows a buffer while it is active. While idle, it holds at most four times the bytes received, whatever
size its frame announces. The buffer of a large frame grows fourfold as the bytes arrive. After one large frame, a
connection starts with a large buffer. Kafka: NetworkReceive (which allocates the announced size).
"""

from struct import Struct
from typing import Final

from pykbroker.broker.network.buffer_pool import SMALL, BufferPool, capacity_for
from pykbroker.broker.network.memory_budget import Claim, MemoryBudget
from pykbroker.errors import FrameTooLarge
from pykbroker.verify import ENABLED as VERIFY

_UNPACK_SIZE: Final = Struct(">i").unpack_from
_MAX_COPIED_BYTES: Final = 16 * 1024  # an idle connection copies a partial frame this small out of its pooled buffer
_GROWTH: Final = 4
LEARNED_LIMIT: Final = 2 * 1024 * 1024  # the largest buffer allocated in advance, based on the previous frame


class ReceiveBuffer:
    """A connection's receive buffer.

    Call growth(), claim that many bytes from the budget, and call grow(). Receive into space() and call received().
    Then call next_frame() until it returns None, followed by settle() and park().
    """

    __slots__ = ("_budget", "_claim", "_last_large", "_max_frame", "_pool", "_rest", "_view", "end", "needed", "start")

    def __init__(self, pool: BufferPool, budget: MemoryBudget, claim: Claim, max_frame: int) -> None:
        self._pool = pool
        self._budget = budget
        self._claim = claim
        self._max_frame = max_frame
        self._view: memoryview | None = None
        self._rest = b""
        self._last_large = 0  # length of the last large frame with its prefix, used to predict the next one
        self.start = 0
        self.end = 0
        self.needed = 0  # length of the incomplete frame at `start`, including its prefix, or 0 if not known yet

    @property
    def pending(self) -> int:
        """Bytes of an incomplete frame that have arrived."""
        return len(self._rest) if self._view is None else self.end - self.start

    def peek(self) -> memoryview | bytes:
        """Returns the received bytes of the incomplete frame, including the length prefix."""
        return self._rest if self._view is None else self._view[self.start : self.end]

    def growth(self) -> int:
        """Returns the bytes to claim from the budget before grow(), or 0 if the buffer still has space."""
        if self._view is None or self.end < len(self._view):
            return 0
        return self._next_capacity() - self._claim.held

    def grow(self) -> None:
        """Moves the incomplete frame to a larger buffer. The budget must have granted growth() bytes."""
        self._swap(self._pool.take(self._next_capacity()))

    def space(self, now: float) -> memoryview:
        """Returns the view to receive into. For a large frame, it stops at the end of that frame."""
        view = self._view
        if view is None:
            view = self._pool.spare
            if view is not None and not (self._last_large or self._rest or self._claim.held):
                self._view, self._pool.spare = view, None
                return view
            view = self._open(now)
        end = self.end
        if self.needed > SMALL:
            return view[end : self.start + self.needed]
        if self._last_large and len(view) > SMALL:
            return view[end : max(self._last_large, end + SMALL)]  # avoid reading far into the next frame
        return view[end:] if end else view

    def received(self, count: int) -> None:
        self.end += count

    def next_frame(self) -> memoryview | None:
        """Returns the next complete frame without its length prefix, or None. Raises FrameTooLarge."""
        view = self._view
        if view is None:
            return None
        start = self.start
        available = self.end - start
        if available < 4:
            self.needed = 0
            return None
        size: int = _UNPACK_SIZE(view, start)[0]
        if size < 0 or size > self._max_frame:
            raise FrameTooLarge(size, self._max_frame)
        stop = start + 4 + size
        if stop > self.end:
            self.needed = 4 + size
            return None
        self.start = stop
        self.needed = 0
        if size > SMALL:
            self._last_large = size + 4 if size < LEARNED_LIMIT else 0
        return view[start + 4 : stop]

    def release_while_delayed(self, now: float) -> None:
        """Releases the buffer while a response is delayed, unless it still holds many bytes of later requests."""
        left = self.end - self.start
        if not left:
            self.settle(now)
        elif left <= _MAX_COPIED_BYTES:
            self._swap(memoryview(bytearray(left)))
            # Release the reserved memory, or the next large frame would reuse the reservation without waiting for the
            # budget.
            if self._claim.held:
                self._budget.release(self._claim, now)

    def settle(self, now: float) -> None:
        """Discards the handled frames: moves the remaining bytes to the front, or releases the buffer if empty."""
        view = self._view
        if view is None:
            return
        left = self.end - self.start
        if VERIFY:
            # Overwrite the handled frames, so that tests notice code that still uses them.
            view[: self.start] = b"\xdd" * self.start
        if left:
            if len(view) < SMALL:
                self._swap(self._pool.take(SMALL))
            elif self.start:
                view[:left] = view[self.start : self.end]
                self.start = 0
                self.end = left
        else:
            self._view = None
            self.start = self.end = 0
            if self._pool.spare is None and len(view) == SMALL:
                self._pool.spare = view
            else:
                self._pool.give(view)
            if self._claim.held:
                self._budget.release(self._claim, now)

    def park(self, now: float) -> None:
        """Prepares for idling: counts an incomplete frame against the budget, or copies it out if it is small."""
        view = self._view
        if view is None:
            return
        left = self.end - self.start
        if left > _MAX_COPIED_BYTES:
            self._budget.hold(self._claim, len(view), now)
            return
        self._rest = bytes(view[self.start : self.end])
        self._view = None
        self.start = self.end = 0
        self._pool.give(view)
        self._budget.hold(self._claim, left, now)

    def close(self, now: float) -> None:
        if self._view is not None:
            self._pool.give(self._view)
            self._view = None
        self._rest = b""
        self._budget.release(self._claim, now)

    def _open(self, now: float) -> memoryview:
        capacity = SMALL
        if self._last_large and self._budget.has_room(learned := capacity_for(self._last_large)):
            capacity = learned
            self._budget.hold(self._claim, capacity, now)
        elif self._claim.held:
            self._budget.hold(self._claim, 0, now)
        self._view = view = self._pool.take(capacity)
        rest = self._rest
        if rest:
            view[: len(rest)] = rest
            self.end = len(rest)
            self._rest = b""
        return view

    def _swap(self, new: memoryview) -> None:
        old = self._view
        assert old is not None
        left = self.end - self.start
        new[:left] = old[self.start : self.end]
        self._view, self.start, self.end = new, 0, left
        self._pool.give(old)

    def _next_capacity(self) -> int:
        assert self._view is not None
        return capacity_for(min(self.needed, len(self._view) * _GROWTH))
