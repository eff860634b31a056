"""The session and rebalance deadlines of the members of consumer groups and streams groups."""

from typing import TYPE_CHECKING, ClassVar

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.consumer.member import ConsumerMember
    from pykbroker.broker.coordinator.group.streams.member import StreamsMember
    from pykbroker.broker.coordinator.timers import Timers
    from pykbroker.clock import Clock


class ModernTimers:
    """A rebalance timer applies only to the epoch in which it was set. The class variables are prefixes of keys."""

    __slots__ = ("_clock", "_rebalance_epochs", "_timers")
    SESSION: ClassVar[str]
    REBALANCE: ClassVar[str]
    OTHERS: ClassVar[tuple[str, ...]] = ()

    def __init__(self, clock: Clock, timers: Timers) -> None:
        self._clock = clock
        self._timers = timers
        self._rebalance_epochs: dict[tuple[str, str], int] = {}

    def restart_session(self, group_id: str, member_id: str, timeout_ms: int) -> None:
        self._schedule((self.SESSION, group_id, member_id), timeout_ms)

    def forget(self, group_id: str, member_id: str) -> None:
        for name in (self.SESSION, self.REBALANCE, *self.OTHERS):
            self._timers.cancel((name, group_id, member_id))
        self._rebalance_epochs.pop((group_id, member_id), None)

    def rebalance_epoch(self, group_id: str, member_id: str) -> int | None:
        """Returns the member epoch in which an expired rebalance timer was set, and forgets that epoch."""
        return self._rebalance_epochs.pop((group_id, member_id), None)

    def _set_rebalance(self, group_id: str, member: ConsumerMember | StreamsMember, *, is_revoking: bool) -> None:
        key = (self.REBALANCE, group_id, member.member_id)
        if is_revoking:
            self._rebalance_epochs[key[1:]] = member.epoch
            self._schedule(key, member.rebalance_timeout_ms)
        else:
            self._timers.cancel(key)
            self._rebalance_epochs.pop(key[1:], None)

    def _schedule(self, key: tuple[str, ...], timeout_ms: int) -> None:
        self._timers.schedule(key, self._clock.monotonic() + timeout_ms / 1000)
