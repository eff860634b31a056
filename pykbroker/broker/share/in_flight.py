"""States of in-flight records, per batch or per offset. (InFlightState, InFlightBatch)"""

from collections.abc import Iterator
from enum import IntEnum
from typing import Final, NamedTuple

from pykbroker.broker.share.locks import AcquisitionLock, AcquisitionLocks

NO_MEMBER: Final = ""


class RecordState(IntEnum):
    """The delivery state of a record, as stored in `__share_group_state`."""

    AVAILABLE = 0
    ACQUIRED = 1
    ACKNOWLEDGED = 2
    ARCHIVING = 3  # being written to the dead letter queue (KIP-1191), then ARCHIVED
    ARCHIVED = 4

    @property
    def is_terminal(self) -> bool:
        return self in _TERMINAL

    def may_become(self, other: RecordState) -> bool:
        """Returns whether the transition to `other` is valid (RecordState.validateTransition)."""
        if self in _TERMINAL or self == other:
            return False
        return self != RecordState.AVAILABLE or other == RecordState.ACQUIRED


_TERMINAL = (RecordState.ACKNOWLEDGED, RecordState.ARCHIVED)


class Limits(NamedTuple):
    """A group's limits, with `lock_duration` in seconds.

    `given_up` is the state of records that are rejected or reach `delivery_count`: ARCHIVED, or ARCHIVING if the group
    has a dead letter queue.
    """

    lock_duration: float
    delivery_count: int
    record_locks: int
    allows_renewal: bool
    given_up: RecordState = RecordState.ARCHIVED


class _Before(NamedTuple):
    """The state to roll back to if a transition cannot be persisted."""

    state: RecordState
    member_id: str
    limits: Limits


class InFlightState:
    """State, owner and delivery count of one offset, or of all offsets of a batch."""

    __slots__ = ("_before", "_is_archived", "_parts", "delivery_count", "lock", "member_id", "state")

    def __init__(
        self, state: RecordState, delivery_count: int, member_id: str = NO_MEMBER, lock: AcquisitionLock | None = None
    ) -> None:
        self.state = state
        self.delivery_count = delivery_count
        self.member_id = member_id
        self.lock = lock
        self._before: _Before | None = None
        self._is_archived = False
        self._parts: list[InFlightState] | None = None

    @property
    def is_in_transition(self) -> bool:
        """Returns whether a new state is being persisted, which blocks other changes."""
        return self._before is not None

    @property
    def is_acquirable(self) -> bool:
        return self.state == RecordState.AVAILABLE and self._before is None

    @property
    def is_done(self) -> bool:
        """Returns whether the state is terminal and persisted."""
        return self.state.is_terminal and self._before is None

    def try_update(self, state: RecordState, limits: Limits, member_id: str = NO_MEMBER) -> bool:
        """Changes the state, or returns False if that is not allowed.

        A release at the delivery limit archives the record instead. An acquisition increments the delivery count.
        """
        if self._before is not None:
            return False
        if state == RecordState.AVAILABLE and self.delivery_count >= limits.delivery_count:
            state = limits.given_up
        if not self.state.may_become(state):
            return False
        self.state = state
        self.member_id = member_id
        if state == RecordState.ACQUIRED:
            self.delivery_count += 1
        return True

    def start_transition(self, state: RecordState, limits: Limits) -> bool:
        """Starts a state change, which stays pending until `complete_transition`.

        Returns False if it is not allowed.
        """
        before = _Before(self.state, self.member_id, limits)
        if not self.try_update(state, limits):
            return False
        self._before = before
        return True

    def complete_transition(self, *, commit: bool) -> None:
        """Commits or rolls back the pending change. A rollback releases the record if its lock has expired."""
        before = self._before
        self._before = None
        if commit or self._is_archived:
            self.unlock()
            return
        assert before is not None
        if self.lock is not None and self.lock.has_expired:
            is_spent = self.delivery_count >= before.limits.delivery_count
            self.state = before.limits.given_up if is_spent else RecordState.AVAILABLE
            self.member_id = NO_MEMBER
            self.unlock()
        else:
            self.state, self.member_id = before.state, before.member_id

    def archive(self) -> None:
        """Archives the record, whatever its current state."""
        self._is_archived = True
        self.state = RecordState.ARCHIVED
        self.member_id = NO_MEMBER
        self.unlock()

    def split(self, parts: list[InFlightState]) -> None:
        """Replaces this batch state with the per-offset states `parts`, which inherit any pending transition."""
        if self._before is not None:
            for part in parts:
                part.inherit_transition(self._before)
        self._parts = parts
        self.unlock()

    def inherit_transition(self, before: _Before) -> None:
        """Takes over the pending transition of the batch that this state was split from."""
        self._before = before

    def pieces(self, first: int, last: int) -> list[tuple[InFlightState, int, int]]:
        """Returns (state, first, last) for this state, or for each of its parts if it was split."""
        if self._parts is None:
            return [(self, first, last)]
        return [(part, offset, offset) for offset, part in enumerate(self._parts, first)]

    def unlock(self) -> None:
        if self.lock is not None:
            self.lock.cancel()
            self.lock = None


class InFlightBatch:
    """An in-flight batch. It has either one `state` for all offsets or, once split, one per offset in `offsets`."""

    __slots__ = ("first_offset", "last_offset", "offsets", "state")

    def __init__(self, first_offset: int, last_offset: int, state: InFlightState) -> None:
        self.first_offset = first_offset
        self.last_offset = last_offset
        self.state: InFlightState | None = state
        self.offsets: list[InFlightState] | None = None

    def __len__(self) -> int:
        return self.last_offset - self.first_offset + 1

    def is_within(self, first: int, last: int) -> bool:
        return first <= self.first_offset and self.last_offset <= last

    def state_at(self, offset: int) -> InFlightState:
        return self.state if self.state is not None else self._split()[offset - self.first_offset]

    def items(self, first: int, last: int) -> Iterator[tuple[int, InFlightState]]:
        """Yields (offset, state) from `first` to `last`. The batch must be split."""
        offsets = self._split()
        start = max(first, self.first_offset)
        for offset in range(start, min(last, self.last_offset) + 1):
            yield offset, offsets[offset - self.first_offset]

    def _split(self) -> list[InFlightState]:
        assert self.offsets is not None
        return self.offsets

    def split(self, locks: AcquisitionLocks) -> None:
        """Switches to one state per offset.

        Each offset's lock gets the deadline of the batch's lock, and counts as expired if that lock has expired.
        """
        state = self.state
        if state is None:
            return
        lock = state.lock
        self.offsets = [
            InFlightState(
                state.state,
                state.delivery_count,
                state.member_id,
                None if lock is None else locks.add_part(lock, offset),
            )
            for offset in range(self.first_offset, self.last_offset + 1)
        ]
        state.split(self.offsets)
        self.state = None

    def split_at(self, last_acquired: int, locks: AcquisitionLocks, deadline: float) -> None:
        """Splits a new batch so that only the offsets up to `last_acquired` are acquired (RECORD_LIMIT)."""
        state = self.state
        assert state is not None
        self.offsets = [
            InFlightState(RecordState.ACQUIRED, 1, state.member_id, locks.add(offset, offset, deadline))
            if offset <= last_acquired
            else InFlightState(RecordState.AVAILABLE, 0)
            for offset in range(self.first_offset, self.last_offset + 1)
        ]
        self.state = None
