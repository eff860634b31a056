"""Validates requests from nodes that wrongly assume this quorum has several voters.

A request with an older epoch gets the current epoch back. Every other request is rejected. A higher epoch in a request
does not raise this node's epoch, because this node is the only voter. (KafkaRaftClient, KIP-595, KIP-853)
"""

from collections.abc import Iterable, Sequence
from typing import Protocol

from pykbroker.ids import Uuid
from pykbroker.metadata.topic_names import CLUSTER_METADATA_TOPIC
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.raft.leader_state import LeaderState


class Partition(Protocol):
    partition_index: int


class Topic(Protocol):
    topic_name: str

    @property
    def partitions(self) -> Sequence[Partition]: ...


def error_of_request(state: LeaderState, cluster_id: str | None, topics: Sequence[Topic]) -> int:
    """Returns the top-level error code, which is 0 if the request names this cluster and the metadata partition."""
    if not state.is_this_cluster(cluster_id):
        return ErrorCode.INCONSISTENT_CLUSTER_ID
    asked = [(topic.topic_name, each.partition_index) for topic in topics for each in topic.partitions]
    return ErrorCode.NONE if asked == [(CLUSTER_METADATA_TOPIC, 0)] else ErrorCode.INVALID_REQUEST


def error_of_voter(state: LeaderState, voter_id: int, epoch: int) -> int:
    """Returns the error code for a request that only voters send (validateVoterOnlyRequest)."""
    if epoch < state.log.epoch:
        return ErrorCode.FENCED_LEADER_EPOCH
    return ErrorCode.INVALID_REQUEST if voter_id < 0 else ErrorCode.NONE


def voters(state: LeaderState) -> list[tuple[int, Uuid]]:
    """Returns (id, directory id) of each voter in the log. The list is empty for a static quorum."""
    found = state.log.quorum.voters
    return [] if found is None else [(voter.voter_id, voter.voter_directory_id) for voter in found.voters]


def replica_key(voter_id: int, directory_id: Uuid) -> str:
    """Formats a voter as Kafka's error messages do (ReplicaKey)."""
    return f"ReplicaKey(id={voter_id}, directoryId={directory_id})"


def replica_keys(keys: Iterable[tuple[int, Uuid]]) -> str:
    return f"[{', '.join(replica_key(*key) for key in keys)}]"
