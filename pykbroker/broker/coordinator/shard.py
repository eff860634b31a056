"""The interface between the runtime and a shard: records, outcomes and the Shard protocol (CoordinatorResult)."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol, TypeAlias

from pykbroker.broker.coordinator.timeline import Timeline

if TYPE_CHECKING:
    from pykbroker.protocol.message import Message


class CoordinatorRecord(NamedTuple):
    """A record of an internal topic. `version` is the value's schema version. A `value` of None is a tombstone."""

    key: Message
    value: Message | None
    version: int = 0


class Producer(NamedTuple):
    """The producer of transactional records. `guard` proves that the partition is part of its transaction."""

    producer_id: int
    epoch: int
    guard: object | None = None


class Marker(NamedTuple):
    """A commit or abort marker for one partition. `transaction_version` is the client's version (KIP-1228)."""

    producer_id: int
    epoch: int
    coordinator_epoch: int
    commit: bool
    transaction_version: int = 0


class Reply[T](Protocol):
    """Receives a response. Implemented by Pending, or by a list in tests."""

    def try_complete(self, value: T) -> bool: ...


Replies: TypeAlias = list[tuple[Reply[Any], Any]]


# Delay before retrying a timer whose records could not be written (CoordinatorTimerImpl).
TIMER_RETRY_MS: Final = 500


class EncodedRecords(Protocol):
    """Records that are already encoded as a batch."""

    @property
    def count(self) -> int: ...
    @property
    def batch(self) -> bytearray: ...
    def replay(self, shard: Any, offset: int) -> None:
        """Applies each record to `shard`, like `shard.replay`. `offset` is the offset of the first record."""


class Computation(NamedTuple):
    """Work that is too slow for the event loop.

    `compute` runs in a thread and may only read immutable data. `store` turns its result, which is None on failure,
    into an outcome to apply.
    """

    compute: Callable[[], Any]
    store: Callable[[Any], Outcome[Any]]


class Outcome[T]:
    """The result of a coordinator operation: records to write and responses to send.

    `records` are appended as one batch, or as several if needed when `atomic` is false. They are then replayed, unless
    `replay` is false because the shard has already changed or changes in `on_committed`.
    `response` is returned once all writes are committed. `replies` are sent immediately, even if the write fails.
    `on_failed` gets the unmapped error code of a failed append or a commit timeout. Both callbacks may return replies.
    `encoded` replaces `records` on hot paths. `producer` makes the records transactional.
    `marker` writes a transaction marker instead of records. `computation` starts afterwards; only timers set it.
    """

    __slots__ = (
        "atomic",
        "computation",
        "encoded",
        "marker",
        "on_committed",
        "on_failed",
        "producer",
        "records",
        "replay",
        "replies",
        "response",
    )

    def __init__(self, response: T | None = None, records: list[CoordinatorRecord] | None = None) -> None:
        self.response = response
        self.records: list[CoordinatorRecord] = [] if records is None else records
        self.encoded: EncodedRecords | None = None
        self.replies: Replies = []
        self.replay = True
        self.atomic = True
        self.producer: Producer | None = None
        self.marker: Marker | None = None
        self.computation: Computation | None = None
        self.on_committed: Callable[[], Replies] | None = None
        self.on_failed: Callable[[int], Replies] | None = None

    def reply(self, reply: Reply[Any], response: object) -> None:
        self.replies.append((reply, response))

    def when_failed(self, undo: Callable[[], None]) -> None:
        """Registers `undo` to run if the write fails, in addition to `on_failed`."""
        others = self.on_failed

        def failed(code: int) -> Replies:
            undo()
            return [] if others is None else others(code)

        self.on_failed = failed


class Shard(Protocol):
    """The state of one partition of an internal topic. Does no I/O and starts no tasks."""

    @property
    def timeline(self) -> Timeline: ...

    def replay(self, offset: int, producer_id: int, record: CoordinatorRecord) -> None:
        """Applies a record that was loaded from the log or just appended."""

    def replay_end_transaction(self, producer_id: int, committed: bool) -> None:
        """Applies a transaction marker of the log."""

    def on_loaded(self) -> list[Outcome[Any]]:
        """Starts the timers after the log has been replayed. Returns outcomes to write immediately."""

    def on_unloaded(self) -> Replies:
        """Returns the replies for all waiting requests when this broker stops being the coordinator."""

    def next_deadline(self) -> float:
        """Returns the time of the next timer in monotonic seconds, or infinity if there is none."""

    def on_deadline(self) -> Outcome[Any] | None:
        """Runs one expired timer and returns its outcome. Returns None if no timer has expired."""
