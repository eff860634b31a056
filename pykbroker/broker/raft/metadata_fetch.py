"""Serves Fetch of __cluster_metadata to voters and observers (KafkaRaftClient.handleFetchRequest, KIP-595, KIP-630).

Observers get only committed records, so they never see records that a crash could lose. A fetch without a
replica id may be a probe (origin.py), which must succeed before a new leader has committed.
"""

from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.raft.metadata_log import MetadataLog
from pykbroker.broker.raft.quorum.leader_state import MAX_FETCH_BYTES, Leader, LeaderState
from pykbroker.broker.raft.snapshots.snapshot import BOOTSTRAP_ID
from pykbroker.broker.raft.snapshots.snapshot import SnapshotId as SnapshotName
from pykbroker.ids import METADATA_TOPIC_ID
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.fetch import (
    EpochEndOffset,
    FetchableTopicResponse,
    FetchRequest,
    FetchResponse,
    LeaderIdAndEpoch,
    NodeEndpoint,
    PartitionData,
    SnapshotId,
)

if TYPE_CHECKING:
    from pykbroker.protocol.messages.fetch import FetchPartition

# First Fetch version whose response carries the leader's endpoint (RaftUtil.singletonFetchResponse).
ENDPOINTS_FROM_VERSION = 17


class Answer(NamedTuple):
    """A fetch response. If `may_wait`, it has nothing new, and the caller may wait for a commit and fetch again."""

    response: FetchResponse
    may_wait: bool


def fetch(state: LeaderState, leader: Leader, request: FetchRequest, version: int, now_ms: int) -> Answer:
    """Builds the response from the current log, without waiting."""
    if not state.is_this_cluster(request.cluster_id):
        return Answer(FetchResponse(error_code=ErrorCode.INCONSISTENT_CLUSTER_ID), False)
    requested = _partition(request)
    if requested is None:
        return Answer(FetchResponse(error_code=ErrorCode.INVALID_REQUEST), False)
    if request.max_wait_ms < 0 or not _is_plausible(requested):
        data, may_wait = _error_entry(state, leader, ErrorCode.INVALID_REQUEST), False
    elif error := state.error_of_epoch(requested.current_leader_epoch):
        data, may_wait = _error_entry(state, leader, error), False
    else:
        replica_id = request.replica_state.replica_id if version >= 15 else request.replica_id
        data = _read(state, leader, request, requested, replica_id, now_ms)
        may_wait = _has_news(data, requested) is False and request.max_wait_ms > 0
    return Answer(_response(leader, data, version), may_wait)


def _partition(request: FetchRequest) -> FetchPartition | None:
    """Returns the metadata partition's entry in the request, or None unless that is the only requested partition.

    The topic must be identified by its id, as in Fetch version 13 and later.
    """
    if len(request.topics) != 1 or request.topics[0].topic_id != METADATA_TOPIC_ID:
        return None
    partitions = request.topics[0].partitions
    return partitions[0] if len(partitions) == 1 and partitions[0].partition == 0 else None


def _is_plausible(requested: FetchPartition) -> bool:
    return requested.fetch_offset >= 0 and 0 <= requested.last_fetched_epoch <= requested.current_leader_epoch


def _read(
    state: LeaderState, leader: Leader, request: FetchRequest, requested: FetchPartition, replica_id: int, now_ms: int
) -> PartitionData:
    log = state.log
    data = PartitionData(
        high_watermark=_high_watermark(state),
        log_start_offset=log.start_offset,
        current_leader=LeaderIdAndEpoch(leader.id, leader.epoch),
    )
    snapshot = snapshot_needed(log, requested.fetch_offset, requested.last_fetched_epoch)
    is_probe = replica_id < 0 and requested.last_fetched_epoch == leader.epoch
    if snapshot is not None and not (is_probe and requested.fetch_offset >= log.start_offset):
        data.snapshot_id = SnapshotId(snapshot.end_offset, snapshot.epoch)
        return data
    epoch, end_offset = log.end_offset_for_epoch(requested.last_fetched_epoch)
    if requested.fetch_offset and (epoch != requested.last_fetched_epoch or end_offset < requested.fetch_offset):
        data.diverging_epoch = EpochEndOffset(epoch, end_offset)
        return data
    state.fetched(replica_id, requested.replica_directory_id, requested.fetch_offset, now_ms)
    is_voter = state.voter_of(replica_id, requested.replica_directory_id) is not None
    read = log.read_uncommitted if is_voter or is_probe else log.read_committed
    data.records = read(requested.fetch_offset, min(request.max_bytes, MAX_FETCH_BYTES))
    if log.start_offset != data.log_start_offset:  # the read has found damage, so the log now starts at a snapshot
        return _read(state, leader, request, requested, replica_id, now_ms)
    data.high_watermark = _high_watermark(state)  # this fetch may have moved it
    return data


def _high_watermark(state: LeaderState) -> int:
    return state.log.high_watermark if state.has_committed else -1


def snapshot_needed(log: MetadataLog, offset: int, epoch: int) -> SnapshotName | None:
    """Returns the snapshot that a replica must load first, or None.

    A replica needs one if its log is empty or the records it lacks were deleted (RaftLog.validateOffsetAndEpoch).
    """
    snapshots = [each for each in log.snapshots() if each != BOOTSTRAP_ID and each.end_offset >= log.start_offset]
    if not snapshots:
        return None
    oldest, newest = snapshots[0], snapshots[-1]
    if offset == 0 or offset < log.start_offset:
        return newest
    if (offset == log.start_offset and epoch != oldest.epoch) or epoch < oldest.epoch:
        return newest
    return None


def _has_news(data: PartitionData, requested: FetchPartition) -> bool:
    return bool(
        data.records
        or data.diverging_epoch.epoch >= 0
        or data.diverging_epoch.end_offset >= 0
        or data.snapshot_id.epoch >= 0
        or requested.high_watermark < data.high_watermark
    )


def _error_entry(state: LeaderState, leader: Leader, error: int) -> PartitionData:
    return PartitionData(
        error_code=error,
        high_watermark=-1,
        log_start_offset=state.log.start_offset,
        current_leader=LeaderIdAndEpoch(leader.id, leader.epoch),
    )


def _response(leader: Leader, data: PartitionData, version: int) -> FetchResponse:
    response = FetchResponse(responses=[FetchableTopicResponse(topic_id=METADATA_TOPIC_ID, partitions=[data])])
    if version >= ENDPOINTS_FROM_VERSION and leader.id >= 0:
        host, port = leader.address
        response.node_endpoints = [NodeEndpoint(node_id=leader.id, host=host, port=port)]
    return response
