"""Paces consumers that are built on librdkafka, which can use the adaptive heartbeat interval only in part.

librdkafka 2.16 fails in two ways if the interval is short:

- It uses the interval as the timeout of its next heartbeat. If a busy broker responds later than that, it logs errors
  and closes its connection to the coordinator. Its next heartbeat does not request the assignment again.
- If its assignment changes while it looks up the offset of a partition without a committed offset, it applies
  auto.offset.reset twice. It then repeats or skips records of a partition that it kept.

So these consumers get Kafka's interval of 5 s, and 4.5 s after they acknowledge new partitions. The response to a join
must not wait for further members instead: a consumer that is closed meanwhile never leaves its group. The broker
recognizes these consumers by their software name or version.

A member that waits for its first topic to be created has no offset to reset, and the coordinator repeats a response
that may have timed out. But while every response is too late, the member cannot learn a longer interval either. So it
gets a short interval, of at least 1 s, only if the user has lowered group.consumer.min.heartbeat.interval.ms.

After a reconnect, and while an injected fault may delay heartbeats, a member always gets Kafka's interval.

A group's first member gets its partitions immediately, and further members after about 5 s, as in Kafka. A user accepts
all risks by also setting group.consumer.heartbeat.interval.ms.
"""

from typing import TYPE_CHECKING, Final, NamedTuple

from pykbroker.broker.coordinator.group.consumer.member import ConsumerMember, without_epochs
from pykbroker.broker.coordinator.group.modern.member import MemberState, Partitions

if TYPE_CHECKING:
    from pykbroker.broker.request import RequestContext

_MIN_INTERVAL_MS: Final = 1000
# New partitions are kept a little shorter than Kafka's 5 s. Otherwise the members that started with their owner would
# send their next heartbeat just before the revocation, and wait for another interval.
_KEEP_NEW_PARTITIONS_MS: Final = 4500
_NOT_REVOKING: Final = (MemberState.STABLE, MemberState.UNRELEASED_PARTITIONS)


class PacedHeartbeat(NamedTuple):
    """A heartbeat of a librdkafka member. `acknowledged` holds the partitions that the member last reported, if any."""

    address: tuple[str, int]
    epoch: int
    reported: Partitions | None
    acknowledged: Partitions | None
    has_reconnected: bool

    @classmethod
    def after(
        cls, last: PacedHeartbeat | None, ctx: RequestContext, epoch: int, reported: Partitions | None
    ) -> PacedHeartbeat:
        """Returns the heartbeat that follows the member's `last` one."""
        address = ctx.client_host, ctx.client_port
        return cls(
            address,
            epoch,
            reported,
            acknowledged=last.acknowledged if last is not None and reported is None else reported,
            has_reconnected=last is not None and last.address != address,
        )

    def keeps_assignment(self, member: ConsumerMember) -> bool:
        """Returns whether reconciliation must wait for the member's next heartbeat."""
        if self.reported is None:
            # The member may have missed a response, and cannot revoke partitions that it has not received.
            return self.has_reconnected or self.epoch != member.epoch
        # librdkafka acknowledges new partitions immediately, so a change in this response would reach it too early.
        return self._acknowledges_partitions(member)

    def _acknowledges_partitions(self, member: ConsumerMember) -> bool:
        return bool(self.reported) and member.state in _NOT_REVOKING

    def needs_assignment(self, member: ConsumerMember) -> bool:
        """Returns whether the response must repeat the assignment. librdkafka ignores one that it already has."""
        return self.has_reconnected or self.acknowledged != without_epochs(member.owned)

    def interval_ms(self, member: ConsumerMember, adaptive_ms: int, kafka_ms: int, *, may_be_short: bool) -> int:
        """Returns the heartbeat interval for the response. `adaptive_ms` is the interval that other clients get."""
        if self.has_reconnected:  # The last heartbeat may have timed out.
            return kafka_ms
        if self._acknowledges_partitions(member):
            return max(adaptive_ms, _KEEP_NEW_PARTITIONS_MS)
        return max(adaptive_ms, _MIN_INTERVAL_MS) if may_be_short else kafka_ms
