"""Deadlines of streams groups and their members: sessions, rebalances, the wait for the first assignment.

Kafka: GroupMetadataManager.scheduleStreamsGroup…Timeout, streamsInitialRebalanceKey.
"""

from typing import Final

from pykbroker.broker.coordinator.group.modern.member_timers import ModernTimers
from pykbroker.broker.coordinator.group.streams.member import MemberState, StreamsMember

SESSION: Final = "streams session"
REBALANCE: Final = "streams rebalance"
INITIAL: Final = "streams initial rebalance"
STREAMS_TIMERS: Final = frozenset((SESSION, REBALANCE, INITIAL))


class StreamsTimers(ModernTimers):
    __slots__ = ()
    SESSION, REBALANCE = SESSION, REBALANCE

    def after_step(self, group_id: str, member: StreamsMember) -> None:
        """Starts the rebalance timer if the member must revoke tasks. Otherwise cancels that timer."""
        self._set_rebalance(group_id, member, is_revoking=member.state == MemberState.UNREVOKED_TASKS)

    def await_members(self, group_id: str, delay_ms: int) -> None:
        """Starts the initial rebalance delay, unless it is already running."""
        if not self.is_waiting(group_id):
            self._schedule((INITIAL, group_id), delay_ms)

    def is_waiting(self, group_id: str) -> bool:
        return self._timers.deadline((INITIAL, group_id)) is not None

    def forget_group(self, group_id: str) -> None:
        self._timers.cancel((INITIAL, group_id))
