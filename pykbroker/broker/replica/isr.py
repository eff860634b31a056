"""The ISR of a partition that this broker leads: expansion, shrinking and the committed offset. No I/O.

The leader proposes a change with AlterPartition, and the change takes effect when the controller accepts it. Until then
the high watermark waits for all replicas in the old or the proposed ISR, which together are the maximal ISR.
(kafka.cluster.Partition's PartitionState; KIP-497, KIP-841, KIP-903, KIP-966)
"""

from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, NamedTuple, TypeAlias

from pykbroker.broker.replica.follower_progress import FollowerProgress
from pykbroker.clock import Clock
from pykbroker.protocol.sentinels import NO_BROKER_EPOCH

if TYPE_CHECKING:
    from pykbroker.broker.metadata.image import BrokerRegistration
    from pykbroker.broker.metadata.topics import PartitionImage

NO_REGISTRATIONS: Mapping[int, BrokerRegistration] = {}


class LeaderAndIsr(NamedTuple):
    """An ISR proposed to the controller. `isr` holds (broker id, broker epoch) pairs."""

    leader_epoch: int
    partition_epoch: int
    isr: tuple[tuple[int, int], ...]


class CommittedPartitionState(NamedTuple):
    """The ISR as committed by the controller."""

    isr: tuple[int, ...]

    @property
    def maximal_isr(self) -> tuple[int, ...]:
        return self.isr


class PendingExpandIsr(NamedTuple):
    """A proposed ISR expansion. The high watermark already waits for the new replica, which is always safe."""

    new_in_sync_replica: int
    sent: LeaderAndIsr
    last_committed: CommittedPartitionState

    @property
    def isr(self) -> tuple[int, ...]:
        return self.last_committed.isr

    @property
    def maximal_isr(self) -> tuple[int, ...]:
        return (*self.last_committed.isr, self.new_in_sync_replica)


class PendingShrinkIsr(NamedTuple):
    """A proposed ISR shrink.

    The high watermark still waits for the removed replicas, because the controller may reject the proposal.
    """

    out_of_sync_replicas: frozenset[int]
    sent: LeaderAndIsr
    last_committed: CommittedPartitionState

    @property
    def isr(self) -> tuple[int, ...]:
        return self.last_committed.isr

    @property
    def maximal_isr(self) -> tuple[int, ...]:
        return self.last_committed.isr


PendingPartitionChange: TypeAlias = PendingExpandIsr | PendingShrinkIsr
PartitionState: TypeAlias = CommittedPartitionState | PendingPartitionChange


class Peers:
    """The broker registrations from the metadata image, shared by all partitions that this broker leads."""

    def __init__(self, node_id: int, clock: Clock) -> None:
        self.node_id = node_id
        self.clock = clock
        self.brokers = NO_REGISTRATIONS
        # replica.lag.time.max.ms, in seconds.
        self.max_lag = 30.0

    @property
    def broker_epoch(self) -> int:
        """Returns this broker's epoch, or -1 while it is not registered."""
        own = self.brokers.get(self.node_id)
        return NO_BROKER_EPOCH if own is None else own.epoch

    def alive_epoch(self, broker_id: int) -> int | None:
        """Returns the broker's epoch, or None if it is unregistered or fenced."""
        broker = self.brokers.get(broker_id)
        return None if broker is None or broker.fenced else broker.epoch

    def may_join(self, follower: FollowerProgress) -> bool:
        """Returns whether the follower may join the ISR. It must be unfenced, not shutting down, and have fetched with
        its current broker epoch, because a restart can lose data (KIP-841, KIP-903).
        """
        broker = self.brokers.get(follower.id)
        if broker is None or not broker.is_active or follower.broker_epoch is None:
            return False
        return follower.broker_epoch in (NO_BROKER_EPOCH, broker.epoch)


class InSyncReplicas:
    """The ISR of one partition while this broker leads it. `propose` sends a change to the controller."""

    __slots__ = ("_peers", "_propose", "followers", "leader_epoch", "partition_epoch", "state")

    def __init__(
        self, peers: Peers, propose: Callable[[PendingPartitionChange], None], leader_epoch: int = -1
    ) -> None:
        """`leader_epoch` is the partition's epoch before this broker became leader.

        `take_over` may get the same epoch.
        """
        self._peers = peers
        self._propose = propose
        self.followers: dict[int, FollowerProgress] = {}
        self.state: PartitionState = CommittedPartitionState(())
        self.leader_epoch = leader_epoch
        self.partition_epoch = -1

    # Updates from the controller

    def take_over(self, image: PartitionImage, log_end_offset: int, *, is_new_leader: bool) -> None:
        """Applies the image's replicas and ISR. A new leader epoch resets the followers' progress (makeLeader)."""
        own = self._peers.node_id
        known = {} if is_new_leader else self.followers
        self.followers = {id_: known.get(id_) or FollowerProgress(id_) for id_ in image.replicas if id_ != own}
        self.state = CommittedPartitionState(image.isr)
        self.partition_epoch = image.partition_epoch
        if is_new_leader or image.leader_epoch > self.leader_epoch:
            self.leader_epoch = image.leader_epoch
            now = self._peers.clock.monotonic()
            for follower in self.followers.values():
                is_in_sync = follower.id in image.isr
                follower.reset(log_end_offset, now, is_new_leader=is_new_leader, is_in_sync=is_in_sync)

    def agreed(
        self, change: PendingPartitionChange, leader_epoch: int, partition_epoch: int, isr: Iterable[int]
    ) -> bool:
        """Applies an accepted proposal. Returns False if the response is stale (handleAlterPartitionUpdate)."""
        if self.state is not change or leader_epoch != self.leader_epoch or partition_epoch < self.partition_epoch:
            return False
        self.state = CommittedPartitionState(tuple(isr))
        self.partition_epoch = partition_epoch
        return True

    def rejected(self, change: PendingPartitionChange) -> None:
        """Reverts to the last committed ISR, once the proposal is known not to have been applied."""
        if self.state is change:
            self.state = change.last_committed

    # Fetches from followers

    def fetched(
        self, follower: FollowerProgress, offset: int, log_start_offset: int, leader_end: int, broker_epoch: int
    ) -> None:
        """Records a follower's fetch. Raises NOT_LEADER_OR_FOLLOWER if its broker epoch is stale."""
        peers = self._peers
        registered = peers.alive_epoch(follower.id)
        follower.fetched(offset, log_start_offset, leader_end, broker_epoch, registered, peers.clock.monotonic())

    def is_settled(self, follower_id: int, log_end_offset: int, log_start_offset: int, broker_epoch: int) -> bool:
        """Returns whether a fetch with these values would only repeat the latest one of an ISR member."""
        follower = self.followers.get(follower_id)
        if follower is None or follower_id not in self.state.isr:
            return False
        known = follower.log_end_offset, follower.log_start_offset, follower.broker_epoch
        if known != (log_end_offset, log_start_offset, broker_epoch):
            return False
        registered = self._peers.alive_epoch(follower_id)
        return registered is None or registered <= broker_epoch

    def ends_of(self, broker_ids: Iterable[int]) -> dict[int, int]:
        """Returns the log end offsets of these followers, for log messages."""
        return {id_: self.followers[id_].log_end_offset for id_ in broker_ids if id_ in self.followers}

    # Watermarks

    def is_under_min(self, min_in_sync_replicas: int) -> bool:
        """Returns whether the ISR is below the minimum, which is capped at the replica count (effectiveMinIsr)."""
        return len(self.state.isr) < min(min_in_sync_replicas, len(self.followers) + 1)

    def is_maximal_under_min(self, min_in_sync_replicas: int) -> bool:
        return len(self.state.maximal_isr) < min(min_in_sync_replicas, len(self.followers) + 1)

    def committed_end(self, log_end_offset: int) -> int:
        """Returns the smallest log end offset in the current and the proposed ISR (maybeIncrementLeaderHW).

        Followers that are about to join the ISR are included, because otherwise they might never reach the high
        watermark.
        """
        end = log_end_offset
        maximal = self.state.maximal_isr
        for follower in self.followers.values():
            if follower.log_end_offset < end and (follower.id in maximal or self._is_joining(follower, log_end_offset)):
                end = follower.log_end_offset
        return end

    def _is_joining(self, follower: FollowerProgress, log_end_offset: int) -> bool:
        peers = self._peers
        now = peers.clock.monotonic()
        return follower.is_caught_up(log_end_offset, now, peers.max_lag) and peers.may_join(follower)

    def low_watermark(self, log_start_offset: int) -> int:
        """Returns the smallest log start offset of all live replicas (lowWatermarkIfLeader)."""
        starts = [
            follower.log_start_offset
            for follower in self.followers.values()
            if self._peers.alive_epoch(follower.id) is not None
        ]
        return min([log_start_offset, *starts])

    # Expanding and shrinking

    def expand(self, follower: FollowerProgress, high_watermark: int, epoch_start_offset: int) -> None:
        """Proposes adding `follower` once it has reached the high watermark and the start of this leader epoch.

        The epoch's start matters because the previous leader may have committed records beyond this broker's high
        watermark.
        """
        state = self.state
        if not isinstance(state, CommittedPartitionState) or follower.id in state.isr:
            return
        end = follower.log_end_offset
        if end >= high_watermark and end >= epoch_start_offset and self._peers.may_join(follower):
            self.state = PendingExpandIsr(follower.id, self._with((*state.isr, follower.id)), state)
            self._propose(self.state)

    def out_of_sync(self, log_end_offset: int) -> frozenset[int]:
        """Returns the ISR members that have not been caught up for replica.lag.time.max.ms."""
        peers = self._peers
        now = peers.clock.monotonic()
        return frozenset(
            id_
            for id_ in self.state.isr
            if id_ != peers.node_id
            and (id_ not in self.followers or not self.followers[id_].is_caught_up(log_end_offset, now, peers.max_lag))
        )

    def shrink(self, log_end_offset: int) -> frozenset[int]:
        """Proposes removing the out-of-sync replicas from the ISR, and returns them."""
        state = self.state
        if not isinstance(state, CommittedPartitionState):
            return frozenset()
        leaving = self.out_of_sync(log_end_offset)
        if leaving:
            rest = tuple(id_ for id_ in state.isr if id_ not in leaving)
            self.state = PendingShrinkIsr(leaving, self._with(rest), state)
            self._propose(self.state)
        return leaving

    def _with(self, isr: tuple[int, ...]) -> LeaderAndIsr:
        return LeaderAndIsr(self.leader_epoch, self.partition_epoch, tuple((id_, self._epoch_of(id_)) for id_ in isr))

    def _epoch_of(self, broker_id: int) -> int:
        """Returns the broker epoch to put in an ISR proposal, or -1, which makes the controller skip its epoch check.

        Skipping is safe for an ISR member that has not fetched yet, because a restart of that broker would bump the
        partition epoch.
        """
        if broker_id == self._peers.node_id:
            return self._peers.broker_epoch
        follower = self.followers.get(broker_id)
        return NO_BROKER_EPOCH if follower is None or follower.broker_epoch is None else follower.broker_epoch
