"""Deadlines of the members of consumer groups: sessions, rebalances, and those of classic members.

Kafka: GroupMetadataManager.scheduleConsumerGroup…Timeout.
"""

from typing import Final

from pykbroker.broker.coordinator.group.consumer.member import ConsumerMember
from pykbroker.broker.coordinator.group.modern.member import MemberState
from pykbroker.broker.coordinator.group.modern.member_timers import ModernTimers

SESSION: Final = "consumer session"
REBALANCE: Final = "consumer rebalance"
JOIN: Final = "consumer join"
SYNC: Final = "consumer sync"
MEMBER_TIMERS: Final = (SESSION, REBALANCE, JOIN, SYNC)


class MemberTimers(ModernTimers):
    __slots__ = ()
    SESSION, REBALANCE = SESSION, REBALANCE
    OTHERS = (JOIN, SYNC)

    def after_step(self, group_id: str, member: ConsumerMember) -> None:
        """Starts the rebalance timer if the member must revoke partitions, else cancels it. Skips classic members."""
        if not member.uses_classic:
            self._set_rebalance(group_id, member, is_revoking=member.state == MemberState.UNREVOKED_PARTITIONS)

    def expect_join(self, group_id: str, member: ConsumerMember) -> None:
        """Starts the timer within which a classic member must rejoin, unless it is already running."""
        if self._timers.deadline((JOIN, group_id, member.member_id)) is None:
            self._schedule((JOIN, group_id, member.member_id), member.rebalance_timeout_ms)

    def joined(self, group_id: str, member_id: str) -> None:
        self._timers.cancel((JOIN, group_id, member_id))

    def expect_sync(self, group_id: str, member_id: str, timeout_ms: int) -> None:
        self._schedule((SYNC, group_id, member_id), timeout_ms)

    def synced(self, group_id: str, member_id: str) -> None:
        self._timers.cancel((SYNC, group_id, member_id))
