"""Serves FetchSnapshot: a snapshot in chunks (KafkaRaftClient.handleFetchSnapshotRequest, KIP-630)."""

from typing import TYPE_CHECKING

from pykbroker import system
from pykbroker.broker.metadata.topic_names import CLUSTER_METADATA_TOPIC
from pykbroker.broker.raft.quorum.leader_state import MAX_FETCH_BYTES, Leader, LeaderState
from pykbroker.broker.raft.snapshots.snapshot import BOOTSTRAP_ID
from pykbroker.broker.raft.snapshots.snapshot import SnapshotId as SnapshotName
from pykbroker.isolation.unpatched import real_open, real_os
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.fetch_snapshot import (
    FetchSnapshotRequest,
    FetchSnapshotResponse,
    FetchSnapshotResponsePartitionSnapshot,
    FetchSnapshotResponseTopicSnapshot,
    LeaderIdAndEpoch,
    NodeEndpoint,
    SnapshotId,
)
from pykbroker.system.paths import native

if TYPE_CHECKING:
    from pykbroker.protocol.messages.fetch_snapshot import PartitionSnapshot


def fetch_snapshot(
    state: LeaderState, leader: Leader, request: FetchSnapshotRequest, version: int
) -> FetchSnapshotResponse:
    """Returns the snapshot chunk at the requested position. Raises OSError."""
    if not state.is_this_cluster(request.cluster_id):
        return FetchSnapshotResponse(error_code=ErrorCode.INCONSISTENT_CLUSTER_ID)
    if [len(topic.partitions) for topic in request.topics] != [1]:
        return FetchSnapshotResponse(error_code=ErrorCode.INVALID_REQUEST)
    (topic,) = request.topics
    name, partition = topic.name, topic.partitions[0]
    if name != CLUSTER_METADATA_TOPIC or partition.partition != 0:
        entry = FetchSnapshotResponsePartitionSnapshot(
            index=partition.partition, error_code=ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        )
    else:
        entry = _read(state, partition, request.max_bytes)
        if not entry.error_code:
            state.heard_from(request.replica_id, partition.replica_directory_id)
        entry.current_leader = LeaderIdAndEpoch(leader.id, leader.epoch)
    response = FetchSnapshotResponse(topics=[FetchSnapshotResponseTopicSnapshot(name=name, partitions=[entry])])
    if version >= 1 and leader.id >= 0:
        host, port = leader.address
        response.node_endpoints = [NodeEndpoint(node_id=leader.id, host=host, port=port)]
    return response


def _read(state: LeaderState, requested: PartitionSnapshot, max_bytes: int) -> FetchSnapshotResponsePartitionSnapshot:
    if error := state.error_of_epoch(requested.current_leader_epoch):
        return FetchSnapshotResponsePartitionSnapshot(error_code=error)
    wanted = SnapshotName(requested.snapshot_id.end_offset, requested.snapshot_id.epoch)
    if wanted == BOOTSTRAP_ID or wanted not in state.log.snapshots():
        return FetchSnapshotResponsePartitionSnapshot(error_code=ErrorCode.SNAPSHOT_NOT_FOUND)
    with real_open(native(state.log.snapshot_path(wanted)), "rb") as file:
        size = real_os.fstat(file.fileno()).st_size
        if not 0 <= requested.position < size:
            return FetchSnapshotResponsePartitionSnapshot(error_code=ErrorCode.POSITION_OUT_OF_RANGE)
        length = min(max(max_bytes, 0), size - requested.position, MAX_FETCH_BYTES)
        piece = system.read_at(file.fileno(), length, requested.position)
    return FetchSnapshotResponsePartitionSnapshot(
        snapshot_id=SnapshotId(wanted.end_offset, wanted.epoch),
        size=size,
        position=requested.position,
        unaligned_records=piece,
    )
