"""Target assignments of large groups: computed beside the loop, while heartbeats go on with the one there is.

A timer that is due at once begins, when what the heartbeat has decided is written. The result is that of the epoch in
which it began: who has gone meanwhile gets nothing, and who has come waits for the next one, as within an assignment
interval (KIP-1263).
"""

import logging
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from pykbroker.coordinator.shard import Computation, CoordinatorRecord, Outcome, Replies
from pykbroker.pending import Pending

if TYPE_CHECKING:
    from pykbroker.clock import Clock
    from pykbroker.coordinator.group.consumer.group import ConsumerGroup
    from pykbroker.coordinator.group.groups import Groups
    from pykbroker.coordinator.group.share.group import ShareGroup
    from pykbroker.coordinator.group.streams.group import StreamsGroup
    from pykbroker.coordinator.timers import Timers

    ModernGroup: TypeAlias = ConsumerGroup | ShareGroup | StreamsGroup

logger = logging.getLogger(__name__)

# Subscriptions and partitions that are assigned at once: some milliseconds.
AT_ONCE: Final = 2000


class DelayedAssignments:
    """Of one kind of groups in one shard; `timer`: the first part of the keys of its timers."""

    __slots__ = ("_clock", "_groups", "_running", "_timer", "_timers")

    def __init__(self, timer: str, clock: "Clock", timers: "Timers", groups: "Groups") -> None:
        self._timer = timer
        self._clock = clock
        self._timers = timers
        self._groups = groups
        self._running: dict[str, Pending[None]] = {}

    def begin(self, group_id: str) -> None:
        """As soon as the records of the operation are written."""
        self._running[group_id] = Pending()
        self._timers.schedule((self._timer, group_id), self._clock.monotonic())

    def running(self, group_id: str) -> Pending[None] | None:
        """Done when the assignment of the group is stored, or will not be; None: nothing is computed."""
        return self._running.get(group_id)

    def compute(
        self,
        group: "ModernGroup",
        compute: Callable[[], Any],
        records: Callable[[Any, int], list[CoordinatorRecord]],
        out: Outcome[Any],
    ) -> None:
        """`compute` runs in a thread; `records`, of its result and the epoch, store it."""
        out.computation = Computation(compute, partial(self._store, group, group.epochs.group, records))

    def _store(
        self, group: "ModernGroup", epoch: int, records: Callable[[Any, int], list[CoordinatorRecord]], found: Any
    ) -> Outcome[None]:
        """What has failed, or come too late, is computed again with the next heartbeat."""
        out: Outcome[None] = Outcome()
        self.end(group.group_id, out)
        if found is not None and self._groups.get(group.group_id) is group and group.epochs.assignment < epoch:
            out.records = records(found, epoch)
            logger.info("Computed the target assignment of group %s for epoch %d", group.group_id, epoch)
        return out

    def end(self, group_id: str, out: Outcome[Any]) -> None:
        """Who waits goes on when the outcome is committed, or has failed; until then on_unloaded() knows of it."""

        def ended(_: int = 0) -> Replies:
            return [(self._running.pop(group_id), None)]

        out.on_committed = out.on_failed = ended

    def on_unloaded(self) -> Replies:
        return [(done, None) for done in self._running.values()]
