"""Builds the requests that voters send to each other (RaftUtil; KIP-595, KIP-853, KIP-996)."""

from collections.abc import Sequence

from pykbroker import __version__
from pykbroker.broker.metadata.topic_names import CLUSTER_METADATA_TOPIC
from pykbroker.broker.raft.quorum.voter_set import VoterNode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages import add_raft_voter, begin_quorum_epoch, end_quorum_epoch, update_raft_voter, vote
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.remove_raft_voter import RemoveRaftVoterRequest


class QuorumMessages:
    """Builds the requests of the node `local`."""

    def __init__(self, cluster_id: str, local: VoterNode) -> None:
        self._cluster_id = cluster_id
        self._local = local

    def vote(self, voter: VoterNode, epoch: int, last_epoch: int, end_offset: int, *, pre_vote: bool) -> Message:
        local = self._local
        entry = vote.PartitionData(
            0, epoch, local.id, local.directory_id, voter.directory_id, last_epoch, end_offset, pre_vote
        )
        return vote.VoteRequest(self._cluster_id, voter.id, [vote.TopicData(CLUSTER_METADATA_TOPIC, [entry])])

    def begin_quorum_epoch(self, voter: VoterNode, epoch: int) -> Message:
        entry = begin_quorum_epoch.PartitionData(0, voter.directory_id, self._local.id, epoch)
        return begin_quorum_epoch.BeginQuorumEpochRequest(
            self._cluster_id,
            voter.id,
            [begin_quorum_epoch.TopicData(CLUSTER_METADATA_TOPIC, [entry])],
            [begin_quorum_epoch.LeaderEndpoint(*listener) for listener in self._local.listeners],
        )

    def end_quorum_epoch(self, epoch: int, successors: Sequence[VoterNode]) -> Message:
        candidates = [end_quorum_epoch.ReplicaInfo(voter.id, voter.directory_id) for voter in successors]
        entry = end_quorum_epoch.PartitionData(0, self._local.id, epoch, [voter.id for voter in successors], candidates)
        return end_quorum_epoch.EndQuorumEpochRequest(
            self._cluster_id,
            [end_quorum_epoch.TopicData(CLUSTER_METADATA_TOPIC, [entry])],
            [end_quorum_epoch.LeaderEndpoint(*listener) for listener in self._local.listeners],
        )

    def add_voter(self, timeout_ms: int) -> Message:
        local = self._local
        listeners = [add_raft_voter.Listener(*listener) for listener in local.listeners]
        return add_raft_voter.AddRaftVoterRequest(self._cluster_id, timeout_ms, local.id, local.directory_id, listeners)

    def remove_voter(self, voter: VoterNode) -> Message:
        return RemoveRaftVoterRequest(self._cluster_id, voter.id, voter.directory_id)

    def update_voter(self, epoch: int) -> Message:
        local = self._local
        return update_raft_voter.UpdateRaftVoterRequest(
            self._cluster_id,
            epoch,
            local.id,
            local.directory_id,
            [update_raft_voter.Listener(*listener) for listener in local.listeners],
            update_raft_voter.KRaftVersionFeature(*local.kraft_versions),
        )

    @staticmethod
    def api_versions() -> Message:
        return ApiVersionsRequest("pykbroker", __version__)
