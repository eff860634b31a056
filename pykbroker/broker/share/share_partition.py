"""A share group's delivery state for one partition. (SharePartition, KIP-932)

Records from `start_offset` to `end_offset` are in flight. Earlier ones are complete, and later ones were never
delivered. Acquisitions are not persisted, so acquired records are available again after a restart. Nothing here blocks:
an operation returns a StateUpdate, and the caller persists it and then calls complete().
"""

from collections.abc import Callable, Iterable, Iterator
from enum import Enum
from typing import NamedTuple, Protocol

from pykbroker.broker.share.cached_state import CachedState
from pykbroker.broker.share.in_flight import InFlightBatch, InFlightState, Limits, RecordState
from pykbroker.broker.share.locks import AcquisitionLocks
from pykbroker.broker.share.start_offset import advance_start_offset, archive_deleted, archive_records
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicIdPartition
from pykbroker.protocol.error_codes import ErrorCode


class SharePartitionKey(NamedTuple):
    group_id: str
    partition: TopicIdPartition

    def __str__(self) -> str:
        return f"{self.group_id}-{self.partition}"


class Status(Enum):
    EMPTY = "empty"
    INITIALIZING = "initializing"
    ACTIVE = "active"
    FAILED = "failed"
    FENCED = "fenced"


class GapWindow:
    """An offset range in which the persisted state has gaps, which are offsets that were never delivered.

    The window is dropped once a record after its `end_offset` is acquired.
    """

    __slots__ = ("end_offset", "start_offset")

    def __init__(self, start_offset: int, end_offset: int) -> None:
        self.start_offset = start_offset
        self.end_offset = end_offset


class StateEntry:
    """The new state of an offset range. `is_rejected` means that a member rejected the records."""

    __slots__ = ("delivery_count", "delivery_state", "first_offset", "is_rejected", "last_offset")

    def __init__(
        self,
        first_offset: int,
        last_offset: int,
        delivery_state: RecordState,
        delivery_count: int,
        *,
        is_rejected: bool = False,
    ) -> None:
        self.first_offset = first_offset
        self.last_offset = last_offset
        self.delivery_state = delivery_state
        self.delivery_count = delivery_count
        self.is_rejected = is_rejected


class StateUpdate:
    """State changes to persist. `states` stay in transition until the write has finished."""

    __slots__ = ("rows", "states")

    def __init__(self) -> None:
        self.rows: list[StateEntry] = []
        self.states: list[tuple[InFlightState, int, int]] = []

    def __bool__(self) -> bool:
        return bool(self.rows)

    def add(self, first: int, last: int, state: InFlightState, *, is_rejected: bool = False) -> None:
        """Adds a range, merging it with the previous one if they are adjacent and in the same state."""
        previous = self.rows[-1] if self.rows else None
        if (
            previous is not None
            and previous.last_offset + 1 == first
            and (previous.delivery_state, previous.delivery_count) == (state.state, state.delivery_count)
            and previous.is_rejected == is_rejected
        ):
            previous.last_offset = last
            return
        self.rows.append(StateEntry(first, last, state.state, state.delivery_count, is_rejected=is_rejected))

    def add_transition(self, first: int, last: int, state: InFlightState, *, is_rejected: bool = False) -> None:
        self.add(first, last, state, is_rejected=is_rejected)
        self.states.append((state, first, last))

    def given_up(self, *, is_written: bool) -> list[StateEntry]:
        """Returns the ranges to send to the dead letter queue, or none if the transitions were rolled back."""
        if self.states and not is_written:
            return []
        return [entry for entry in self.rows if entry.delivery_state is RecordState.ARCHIVING]

    def transitions(self) -> Iterator[tuple[InFlightState, int, int]]:
        """Yields (state, first, last) for each transition, per offset if its batch has been split since."""
        for state, first, last in self.states:
            yield from state.pieces(first, last)


class Waiter(Protocol):
    """A share fetch that waits for records of this share partition."""

    def wake(self) -> None: ...


class StoredBatch(Protocol):
    first_offset: int
    last_offset: int
    delivery_state: int
    delivery_count: int


def _is_sound(stored: StoredBatch, start_offset: int) -> bool:
    return start_offset <= stored.first_offset <= stored.last_offset and 0 <= stored.delivery_state <= max(RecordState)


class SharePartition:
    """The delivery state of one partition for one group. `limits` is called each time, as group configs can change."""

    __slots__ = (
        "cached",
        "delivery_complete_count",
        "end_offset",
        "gap",
        "key",
        "leader_epoch",
        "limits",
        "locks",
        "must_find_next_offset",
        "start_offset",
        "state_epoch",
        "status",
        "waiters",
    )

    def __init__(self, key: SharePartitionKey, leader_epoch: int, limits: Callable[[], Limits]) -> None:
        self.key = key
        self.leader_epoch = leader_epoch
        self.limits = limits
        self.status = Status.EMPTY
        self.cached = CachedState()
        self.locks = AcquisitionLocks()
        self.start_offset = 0
        self.end_offset = 0
        self.state_epoch = 0
        self.gap: GapWindow | None = None
        # Whether a record before `end_offset` may be available, so that `next_fetch_offset` must search the in-flight
        # batches.
        self.must_find_next_offset = False
        # Completed records from `start_offset` on, used to compute the group's lag (KIP-1226).
        self.delivery_complete_count = 0
        self.waiters: set[Waiter] = set()

    def wake(self) -> None:
        for waiter in list(self.waiters):
            waiter.wake()

    # -- lifecycle

    @property
    def is_active(self) -> bool:
        return self.status is Status.ACTIVE

    def initialize(self, start_offset: int, state_epoch: int, batches: Iterable[StoredBatch]) -> list[StateEntry]:
        """Loads the persisted state and returns the ranges that still need dead letters.

        Raises KafkaError if the state is invalid.
        """
        given_up: list[StateEntry] = []
        self.start_offset = start_offset
        self.state_epoch = state_epoch
        gap_start, expected = -1, start_offset
        for stored in batches:
            if not _is_sound(stored, start_offset):
                raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, f"Failed to initialize the share partition {self.key}")
            if gap_start == -1 and stored.first_offset > expected:
                gap_start = expected
            expected = stored.last_offset + 1
            state = InFlightState(RecordState(stored.delivery_state), stored.delivery_count)
            self.cached.put(InFlightBatch(stored.first_offset, stored.last_offset, state))
            if state.state.is_terminal:
                self.delivery_complete_count += stored.last_offset - stored.first_offset + 1
            elif state.state is RecordState.ARCHIVING:
                first, last, count = stored.first_offset, stored.last_offset, stored.delivery_count
                # The persisted state does not say why the records failed. Below the delivery limit, assume a rejection.
                is_rejected = count < self.limits().delivery_count
                given_up.append(StateEntry(first, last, state.state, count, is_rejected=is_rejected))
        self.end_offset = start_offset
        if self.cached:
            self.must_find_next_offset = True
            self.end_offset = self.cached.last.last_offset
            if gap_start != -1:
                self.gap = GapWindow(gap_start, self.end_offset)
            advance_start_offset(self)
        self.status = Status.ACTIVE
        return given_up

    def fence(self) -> None:
        """Fences the share partition, whose in-memory state is no longer authoritative."""
        self.status = Status.FENCED
        self.locks.clear()
        self.wake()

    # -- offsets

    @property
    def has_gap(self) -> bool:
        return self.gap is not None and self.gap.end_offset == self.end_offset

    def gap_given_out_before(self, offset: int) -> None:
        """Moves the start of the `GapWindow` up to `offset`. Unlike in Kafka, a redelivery never moves it back."""
        if self.gap is None:
            return
        if self.has_gap and offset <= self.gap.end_offset:
            self.gap.start_offset = max(self.gap.start_offset, offset)
        else:
            self.gap = None

    @property
    def is_behind_cache(self) -> bool:
        return not self.cached or self.start_offset > self.cached.last.last_offset

    def next_fetch_offset(self) -> int:
        """Returns the offset of the first available record, or else the offset after the in-flight records."""
        if self.is_behind_cache:
            self.must_find_next_offset = False
            return self.end_offset
        if self.must_find_next_offset:
            offset = self._first_available()
            if offset is not None:
                return offset
            self.must_find_next_offset = False
        return self.end_offset + 1

    def _first_available(self) -> int | None:
        gap_start = max(self.gap.start_offset, self.start_offset) if self.gap is not None and self.has_gap else None
        for batch in self.cached:
            if gap_start is not None:
                if batch.first_offset > gap_start:
                    return gap_start
                gap_start = max(batch.last_offset + 1, gap_start)
            if batch.state is not None:
                if batch.state.is_acquirable:
                    return batch.first_offset
                continue
            for offset, state in batch.items(batch.first_offset, batch.last_offset):
                if state.is_acquirable:
                    return offset
        return None

    @property
    def in_flight_count(self) -> int:
        return self.end_offset - self.start_offset + 1 if self.cached else 0

    def can_acquire(self) -> bool:
        """Returns whether a released record is available, or fewer records are in flight than the limit allows."""
        return self.next_fetch_offset() != self.end_offset + 1 or self.in_flight_count < self.limits().record_locks

    def count_from_start(self, first: int, last: int) -> int:
        return max(0, last - max(self.start_offset, first) + 1)

    # -- persistence

    def roll_back(self, update: StateUpdate) -> StateUpdate:
        """Undoes an update that was not persisted.

        Returns a new update for the records whose locks expired meanwhile and that now go to the dead letter queue.
        """
        given_up = StateUpdate()
        for state, first, last in update.transitions():
            was_terminal = state.state.is_terminal
            state.complete_transition(commit=False)
            if state.state is RecordState.ARCHIVING:
                given_up.add(first, last, state)
            if state.state == RecordState.AVAILABLE:
                self.must_find_next_offset = True
                if first < self.start_offset:
                    archive_deleted(self)
            if was_terminal and not state.state.is_terminal:
                self.delivery_complete_count -= self.count_from_start(first, last)
        return given_up

    def complete(self, update: StateUpdate, *, is_written: bool) -> StateUpdate | None:
        """Commits or rolls back `update` and advances the start offset.

        After a rollback, returns the update for records that now go to the dead letter queue, if there are any.
        Releases after a lock expiry are never rolled back.
        """
        given_up = None
        if is_written:
            for state, _, _ in update.transitions():
                state.complete_transition(commit=True)
                if state.state == RecordState.AVAILABLE:
                    self.must_find_next_offset = True
        else:
            given_up = self.roll_back(update)
        advance_start_offset(self)
        self.wake()
        return given_up

    def archive(self, given_up: StateEntry) -> StateUpdate:
        """Archives records once their dead letters are written or dropped. Returns the update to persist."""
        first, last = given_up.first_offset, given_up.last_offset
        archive_records(
            self, first, last, self.cached.overlapping(first, last), initial=RecordState.ARCHIVING, counts=True
        )
        update = StateUpdate()
        update.rows.append(StateEntry(first, last, RecordState.ARCHIVED, given_up.delivery_count))
        return update
