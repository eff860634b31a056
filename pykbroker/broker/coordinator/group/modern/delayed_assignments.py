"""Computes the target assignments of large groups in a thread, while heartbeats use the previous assignment.

A zero-delay timer starts the computation after the heartbeat's records are written. The result belongs to the group
epoch in which the computation started. Members that have left since then are skipped, and new members wait for the next
assignment (as in KIP-1263).
"""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from pykbroker.broker.coordinator.shard import Computation, CoordinatorRecord, Outcome, Replies
from pykbroker.broker.pending import Pending
from pykbroker.isolation.kit import get_logger

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.consumer.group import ConsumerGroup
    from pykbroker.broker.coordinator.group.groups import Groups
    from pykbroker.broker.coordinator.group.share.group import ShareGroup
    from pykbroker.broker.coordinator.group.streams.group import StreamsGroup
    from pykbroker.broker.coordinator.timers import Timers
    from pykbroker.clock import Clock

    ModernGroup: TypeAlias = ConsumerGroup | ShareGroup | StreamsGroup

logger = get_logger(__name__)

# A group's assignment is computed in a thread if its subscriptions and partitions together exceed this number.
MAX_INLINE_ASSIGNMENT_SIZE: Final = 2000


class DelayedAssignments:
    """Tracks the background assignments of one group type in one shard. `timer` is its timer key prefix."""

    __slots__ = ("_clock", "_groups", "_running", "_timer", "_timers")

    def __init__(self, timer: str, clock: Clock, timers: Timers, groups: Groups) -> None:
        self._timer = timer
        self._clock = clock
        self._timers = timers
        self._groups = groups
        self._running: dict[str, Pending[None]] = {}

    def begin(self, group_id: str) -> None:
        """Schedules a background assignment, to start after the current operation's records are written."""
        self._running[group_id] = Pending()
        self._timers.schedule((self._timer, group_id), self._clock.monotonic())

    def running(self, group_id: str) -> Pending[None] | None:
        """Returns a Pending that completes when the group's background assignment ends, or None if none runs."""
        return self._running.get(group_id)

    def compute(
        self,
        group: ModernGroup,
        compute: Callable[[], Any],
        records: Callable[[Any, int], list[CoordinatorRecord]],
        out: Outcome[Any],
    ) -> None:
        """Runs `compute` in a thread, then writes the records that `records(result, group epoch)` returns."""
        out.computation = Computation(compute, partial(self._store, group, group.epochs.group, records))

    def _store(
        self, group: ModernGroup, epoch: int, records: Callable[[Any, int], list[CoordinatorRecord]], targets: Any
    ) -> Outcome[None]:
        """Stores a computed assignment. A failed or outdated one is dropped, and the next heartbeat retries."""
        out: Outcome[None] = Outcome()
        self.end(group.group_id, out)
        if targets is not None and self._groups.get(group.group_id) is group and group.epochs.assignment < epoch:
            out.records = records(targets, epoch)
            logger.info("Computed the target assignment of group %s for epoch %d", group.group_id, epoch)
        return out

    def end(self, group_id: str, out: Outcome[Any]) -> None:
        """Ends the background assignment and wakes its waiters, once `out` is committed or has failed."""

        def ended(_: int = 0) -> Replies:
            return [(self._running.pop(group_id), None)]

        out.on_committed = out.on_failed = ended

    def on_unloaded(self) -> Replies:
        return [(done, None) for done in self._running.values()]
