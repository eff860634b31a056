"""Serves Vote, BeginQuorumEpoch and EndQuorumEpoch (KafkaRaftClient; KIP-595, KIP-996).

`voter` is None on a controller that is the only voter. It grants no vote and accepts no other leader.
"""

from collections.abc import Callable, Sequence
from functools import lru_cache
from typing import TYPE_CHECKING, Any

from pykbroker.broker.metadata.topic_names import CLUSTER_METADATA_TOPIC
from pykbroker.broker.raft.quorum.leader_state import Leader, LeaderState
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages import begin_quorum_epoch as begin
from pykbroker.protocol.messages import end_quorum_epoch as end
from pykbroker.protocol.messages import vote as votes

if TYPE_CHECKING:
    from pykbroker.broker.raft.quorum.voter import Voter

LOG = get_logger("pykbroker.raft")


@lru_cache(maxsize=16)
def _warn_once(text: str) -> None:
    LOG.warning("%s: check controller.quorum.voters on all nodes", text)


class QuorumRequests:
    """Builds the response to one request. `leader` returns the leader to report after the request has had its effect.

    The methods raise OSError if the quorum-state file cannot be written.
    """

    def __init__(
        self, state: LeaderState, voter: Voter | None, leader: Callable[[], Leader], version: int, now: float
    ) -> None:
        self._state = state
        self._voter = voter
        self._leader = leader
        self._version = version
        self._now = now

    def vote(self, request: votes.VoteRequest) -> votes.VoteResponse:
        if error := self._error_of_request(request.cluster_id, request.topics):
            return votes.VoteResponse(error_code=error)
        entry, is_granted = request.topics[0].partitions[0], False
        self._check_addressee(request.voter_id)
        last, epoch = entry.last_offset_epoch, entry.replica_epoch
        if entry.last_offset < 0 or last < 0 or (last > epoch if entry.pre_vote else last >= epoch):
            error = ErrorCode.INVALID_REQUEST
        elif not (error := self._error_of_sender(entry.replica_id, epoch)) and self._voter is not None:
            try:
                is_granted = self._voter.on_vote(request.voter_id, entry, self._now)
            except KafkaError as rejection:
                error = rejection.code
        leader = self._leader()
        result = votes.VoteResponsePartitionData(0, error, leader.id, leader.epoch, is_granted)
        topics = [votes.VoteResponseTopicData(CLUSTER_METADATA_TOPIC, [result])]
        return votes.VoteResponse(0, topics, self._endpoints(votes.NodeEndpoint, leader))

    def begin_epoch(self, request: begin.BeginQuorumEpochRequest) -> begin.BeginQuorumEpochResponse:
        if error := self._error_of_request(request.cluster_id, request.topics):
            return begin.BeginQuorumEpochResponse(error_code=error)
        self._check_addressee(request.voter_id)
        error = self._notify(request.topics[0].partitions[0], lambda voter: voter.on_begin_epoch(request, self._now))
        leader = self._leader()
        result = begin.BeginQuorumEpochResponsePartitionData(0, error, leader.id, leader.epoch)
        topics = [begin.BeginQuorumEpochResponseTopicData(CLUSTER_METADATA_TOPIC, [result])]
        return begin.BeginQuorumEpochResponse(0, topics, self._endpoints(begin.NodeEndpoint, leader))

    def end_epoch(self, request: end.EndQuorumEpochRequest) -> end.EndQuorumEpochResponse:
        if error := self._error_of_request(request.cluster_id, request.topics):
            return end.EndQuorumEpochResponse(error_code=error)
        error = self._notify(request.topics[0].partitions[0], lambda voter: voter.on_end_epoch(request, self._now))
        leader = self._leader()
        result = end.EndQuorumEpochResponsePartitionData(0, error, leader.id, leader.epoch)
        topics = [end.EndQuorumEpochResponseTopicData(CLUSTER_METADATA_TOPIC, [result])]
        return end.EndQuorumEpochResponse(0, topics, self._endpoints(end.NodeEndpoint, leader))

    def _check_addressee(self, voter_id: int) -> None:
        node_id = self._state.node_id
        if voter_id not in (-1, node_id):
            _warn_once(f"A request for voter {voter_id} has reached node {node_id}")
        elif self._voter is None:
            _warn_once(f"Another node takes node {node_id} for one of several voters, but it runs as the only one")

    def _notify(self, entry: begin.PartitionData | end.PartitionData, notify: Callable[[Voter], None]) -> int:
        """Passes a leader's announcement to the voter, and returns the error code."""
        if error := self._error_of_sender(entry.leader_id, entry.leader_epoch):
            return error
        if self._voter is None:
            return ErrorCode.INVALID_REQUEST
        try:
            notify(self._voter)
        except KafkaError as rejection:
            return rejection.code
        return ErrorCode.NONE

    def _error_of_request(self, cluster_id: str | None, topics: Sequence[Any]) -> int:
        """Returns the top-level error code, which is 0 if the request names this cluster and the metadata partition."""
        if not self._state.is_this_cluster(cluster_id):
            return ErrorCode.INCONSISTENT_CLUSTER_ID
        named = [[(topic.topic_name, each.partition_index) for each in topic.partitions[:2]] for topic in topics[:2]]
        return ErrorCode.NONE if named == [[(CLUSTER_METADATA_TOPIC, 0)]] else ErrorCode.INVALID_REQUEST

    def _error_of_sender(self, node_id: int, epoch: int) -> int:
        """Returns the error code for a request that only voters send (validateVoterOnlyRequest)."""
        if epoch < self._state.epoch:
            return ErrorCode.FENCED_LEADER_EPOCH
        return ErrorCode.INVALID_REQUEST if node_id < 0 else ErrorCode.NONE

    def _endpoints(self, kind: Callable[[int, str, int], Any], leader: Leader) -> list[Any]:
        return [kind(leader.id, *leader.address)] if self._version >= 1 and leader.id >= 0 else []
