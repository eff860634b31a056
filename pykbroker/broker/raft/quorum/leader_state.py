"""The leader's view of the other replicas: their progress, the high watermark and waiting fetches (LeaderState)."""

from collections.abc import Callable, Iterable, Mapping
from typing import NamedTuple

from pykbroker.broker.pending import Pending
from pykbroker.broker.raft.metadata_log import MetadataLog
from pykbroker.broker.raft.quorum.voter_set import VoterNode, VoterSet
from pykbroker.ids import ZERO_UUID, Uuid
from pykbroker.protocol.error_codes import ErrorCode

# An observer that has not fetched for this long is removed (LeaderState.OBSERVER_SESSION_TIMEOUT_MS).
OBSERVER_SESSION_MS = 300_000
MAX_OBSERVERS = 1000
# Cap on the log or snapshot bytes in one response, because they are held in memory until sent.
MAX_FETCH_BYTES = 8 * 1024 * 1024


class ReplicaState:
    """A node that replicates the metadata log. Times are wall-clock milliseconds, or -1 for never."""

    __slots__ = ("directory_id", "end_offset", "id", "last_caught_up_ms", "last_fetch_ms", "leader_end_at_fetch")

    def __init__(self, replica_id: int, directory_id: Uuid) -> None:
        self.id = replica_id
        self.directory_id = directory_id
        self.end_offset = -1
        self.last_fetch_ms = -1
        self.last_caught_up_ms = -1
        self.leader_end_at_fetch = -1

    def fetched(self, offset: int, leader_end: int, now_ms: int) -> None:
        """Records a fetch from `offset`, and updates the last time at which the replica had the whole log."""
        if offset >= leader_end:
            self.last_caught_up_ms = max(self.last_caught_up_ms, now_ms)
        elif 0 < self.leader_end_at_fetch <= offset:
            self.last_caught_up_ms = max(self.last_caught_up_ms, self.last_fetch_ms)
        self.leader_end_at_fetch = leader_end
        self.last_fetch_ms = max(self.last_fetch_ms, now_ms)
        self.end_offset = offset


class Leader(NamedTuple):
    """The leader as reported in responses. `address` is its host and port on the request's listener."""

    id: int
    epoch: int
    address: tuple[str, int]


class LeaderState:
    """The state that a controller serves to other nodes. It leads alone until follow() or lead() is called.

    `advertised` maps controller listeners to their advertised addresses. `static_voters` apply while the log records no
    voters. `on_commit` is called when the high watermark has moved, and `on_change` when a voter has fetched or a
    record was appended.
    """

    def __init__(
        self, log: MetadataLog, node_id: int, cluster_id: str, advertised: Mapping[str, tuple[str, int]]
    ) -> None:
        self.log = log
        self.node_id = node_id
        self.cluster_id = cluster_id
        self.static_voters: VoterSet = {node_id: VoterNode(node_id)}
        self.on_commit: Callable[[], None] = lambda: None
        self.on_change: Callable[[], None] = lambda: None
        self._advertised = advertised
        self._other_leader: Leader | None = None
        self._epoch_start = -1
        self._replicas: dict[tuple[int, Uuid], ReplicaState] = {}
        self._fetchers: set[int] = set()
        self._waiting: set[Pending[None]] = set()
        self._next_fetch: Pending[None] = Pending()
        self._is_closed = False

    # Leadership

    @property
    def is_leader(self) -> bool:
        return self._other_leader is None

    @property
    def epoch(self) -> int:
        return self.log.epoch if self._other_leader is None else self._other_leader.epoch

    @property
    def has_committed(self) -> bool:
        """Whether this node leads and has committed a record of its epoch. Until then it knows no high watermark."""
        return self.is_leader and self.log.high_watermark > self._epoch_start

    @property
    def voters(self) -> VoterSet:
        return self.log.quorum.voter_set or self.static_voters

    def lead(self, epoch_start: int) -> None:
        """Starts leading. `epoch_start` is the offset of the epoch's first record."""
        self._other_leader, self._epoch_start = None, epoch_start
        self._replicas.clear()
        self._fetchers.clear()

    def follow(self, leader: Leader) -> None:
        """Stops leading, and refers other nodes to `leader`, whose id is -1 if there is none."""
        self._other_leader = leader
        self.committed()

    def leader(self, listener: str, reached_at: tuple[str, int]) -> Leader:
        """Returns the leader to report. If `listener` is not advertised, uses the local address `reached_at`."""
        return self._other_leader or Leader(self.node_id, self.log.epoch, self.own_address(listener, reached_at))

    def own_address(self, listener: str, reached_at: tuple[str, int]) -> tuple[str, int]:
        return self._advertised.get(listener, reached_at)

    def is_this_cluster(self, cluster_id: str | None) -> bool:
        """Returns whether a request's cluster id is ours or absent."""
        return cluster_id is None or cluster_id == self.cluster_id

    def error_of_epoch(self, epoch: int) -> int:
        """Returns the error code for a request to the leader of `epoch`, or 0 (validateLeaderOnlyRequest)."""
        if epoch < self.epoch:
            return ErrorCode.FENCED_LEADER_EPOCH
        if epoch > self.epoch:
            return ErrorCode.UNKNOWN_LEADER_EPOCH
        if not self.is_leader:
            return ErrorCode.NOT_LEADER_OR_FOLLOWER
        return ErrorCode.BROKER_NOT_AVAILABLE if self._is_closed else ErrorCode.NONE

    # The progress of replicas

    def voter_of(self, replica_id: int, directory_id: Uuid) -> VoterNode | None:
        voter = self.voters.get(replica_id)
        return voter if voter is not None and voter.matches(replica_id, directory_id) else None

    def fetched(self, replica_id: int, directory_id: Uuid, offset: int, now_ms: int) -> None:
        """Records a replica's fetch from `offset`. Ignores fetches without a replica id, which come from tools."""
        if replica_id < 0 or replica_id == self.node_id:
            return
        voter = self.voter_of(replica_id, directory_id)
        key = (replica_id, directory_id if voter is None else voter.directory_id)
        replica = self._replicas.get(key)
        if replica is None:
            self._make_room(now_ms)
            replica = self._replicas[key] = ReplicaState(*key)
        replica.fetched(offset, self.log.end_offset, now_ms)
        if voter is not None:
            self.update_high_watermark()
        self.heard_from(replica_id, directory_id)
        fetch, self._next_fetch = self._next_fetch, Pending()
        fetch.complete(None)

    def heard_from(self, replica_id: int, directory_id: Uuid) -> None:
        """Counts a voter's request toward the majority that the leader needs to stay in office."""
        if self.voter_of(replica_id, directory_id) is not None:
            self._fetchers.add(replica_id)
            self.on_change()

    def take_fetchers(self) -> set[int]:
        """Returns the voters that have fetched since the last call."""
        fetchers, self._fetchers = self._fetchers, set()
        return fetchers

    def progress_of(self, node: VoterNode) -> ReplicaState:
        return self._replicas.get((node.id, node.directory_id)) or ReplicaState(node.id, node.directory_id)

    def end_offset_of(self, voter: VoterNode) -> int:
        """Returns the offset up to which the voter's log is durable and equal to the leader's, or -1."""
        return self.log.durable_end if voter.id == self.node_id else self.progress_of(voter).end_offset

    def has_fetched(self, voter: VoterNode) -> bool:
        return (voter.id, voter.directory_id) in self._replicas

    def has_caught_up(self, node: VoterNode) -> bool:
        return self.progress_of(node).last_caught_up_ms >= 0

    def update_high_watermark(self) -> None:
        """Commits what a majority of the voters has on disk, this node included."""
        if not self.is_leader:
            return
        offsets = sorted(map(self.end_offset_of, self.voters.values()), reverse=True)
        offset = min(offsets[len(offsets) // 2], self.log.durable_end)
        # A majority's copy of an older epoch's record can still be overwritten. It commits with a record of this epoch.
        if offset > self._epoch_start and offset > self.log.high_watermark:
            self.log.advance_high_watermark(offset)
            self.on_commit()
            self.committed()

    def _make_room(self, now_ms: int) -> None:
        """Evicts the least recently seen observer if MAX_OBSERVERS are tracked.

        The limit is needed because each reformatted broker leaves a stale entry.
        """
        if len(self._replicas) >= MAX_OBSERVERS and len(observers := self.observers(now_ms)) >= MAX_OBSERVERS:
            oldest = min(observers, key=lambda observer: observer.last_fetch_ms)
            del self._replicas[oldest.id, oldest.directory_id]

    def observers(self, now_ms: int) -> list[ReplicaState]:
        """Removes expired observers and returns the rest."""
        observers = []
        for key, replica in list(self._replicas.items()):
            if replica.id in self.voters and replica.directory_id in (ZERO_UUID, self.voters[replica.id].directory_id):
                continue
            if now_ms - replica.last_fetch_ms >= OBSERVER_SESSION_MS:
                del self._replicas[key]
            else:
                observers.append(replica)
        return observers

    def have_all(self, brokers: Iterable[int]) -> bool:
        """Returns whether all `brokers` have replicated the whole log."""
        up_to_date = {replica.id for replica in self._replicas.values() if replica.end_offset >= self.log.end_offset}
        return up_to_date.issuperset(brokers)

    @property
    def next_fetch(self) -> Pending[None]:
        """Returns a Pending that completes when the next Fetch from an observer arrives."""
        return self._next_fetch

    # Waiting fetches

    def wait(self) -> Pending[None]:
        """Returns a Pending that completes when there may be something new for a fetch.

        Release it with forget().
        """
        pending: Pending[None] = Pending()
        self._waiting.add(pending)
        return pending

    def forget(self, pending: Pending[None]) -> None:
        self._waiting.discard(pending)

    def appended(self) -> None:
        """Has the new records synced, and offers them to the other voters before that."""
        self.on_change()
        if len(self.voters) > 1 or self.node_id not in self.voters:
            self.committed()

    def committed(self) -> None:
        """Wakes the waiting fetches."""
        waiting, self._waiting = self._waiting, set()
        for pending in waiting:
            pending.complete(None)

    def close(self) -> None:
        """Resigns and wakes the waiting fetches, because the node is stopping."""
        self._is_closed = True
        self.committed()
