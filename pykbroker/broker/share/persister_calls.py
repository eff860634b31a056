"""Builds share partitions' requests to the persister, and maps its errors. (SharePartition.fetchPersisterError)"""

from collections.abc import Sequence
from typing import Final, Protocol

from pykbroker.broker.share.share_partition import SharePartition, SharePartitionKey, StateUpdate
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.read_share_group_state import PartitionData as ReadRow
from pykbroker.protocol.messages.read_share_group_state import PartitionResult as ReadResult
from pykbroker.protocol.messages.read_share_group_state import (
    ReadShareGroupStateRequest,
    ReadShareGroupStateResponse,
    ReadStateData,
)
from pykbroker.protocol.messages.write_share_group_state import PartitionData as WriteRow
from pykbroker.protocol.messages.write_share_group_state import (
    StateBatch,
    WriteShareGroupStateRequest,
    WriteShareGroupStateResponse,
    WriteStateData,
)

UNINITIALIZED: Final = -1
_ERROR_MAPPING: Final = {
    ErrorCode.NOT_COORDINATOR: ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.COORDINATOR_NOT_AVAILABLE: ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.COORDINATOR_LOAD_IN_PROGRESS: ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.GROUP_ID_NOT_FOUND: ErrorCode.GROUP_ID_NOT_FOUND,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode.FENCED_LEADER_EPOCH: ErrorCode.NOT_LEADER_OR_FOLLOWER,
    ErrorCode.FENCED_STATE_EPOCH: ErrorCode.NOT_LEADER_OR_FOLLOWER,
}
# After these errors, the share partition is fenced and its state is read again on next use.
FENCING: Final = frozenset(
    {
        ErrorCode.NOT_LEADER_OR_FOLLOWER,
        ErrorCode.FENCED_STATE_EPOCH,
        ErrorCode.GROUP_ID_NOT_FOUND,
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    }
)


class _Result(Protocol):
    partition: int
    error_code: int
    error_message: str | None


def read_request(partition: SharePartition) -> ReadShareGroupStateRequest:
    topic_id, _, index = partition.key.partition
    entry = ReadRow(partition=index, leader_epoch=partition.leader_epoch)
    return ReadShareGroupStateRequest(
        group_id=partition.key.group_id, topics=[ReadStateData(topic_id=topic_id, partitions=[entry])]
    )


def write_request(partition: SharePartition, update: StateUpdate) -> WriteShareGroupStateRequest:
    entry = WriteRow(
        partition=partition.key.partition.partition,
        state_epoch=partition.state_epoch,
        leader_epoch=partition.leader_epoch,
        start_offset=partition.start_offset,
        delivery_complete_count=partition.delivery_complete_count,
        state_batches=[
            StateBatch(
                first_offset=entry.first_offset,
                last_offset=entry.last_offset,
                delivery_state=int(entry.delivery_state),
                delivery_count=entry.delivery_count,
            )
            for entry in update.rows
        ],
    )
    topic = WriteStateData(topic_id=partition.key.partition.topic_id, partitions=[entry])
    return WriteShareGroupStateRequest(group_id=partition.key.group_id, topics=[topic])


def read_result(key: SharePartitionKey, response: ReadShareGroupStateResponse) -> ReadResult:
    """Returns the share partition's entry of the response. Raises KafkaError if it is missing or has an error."""
    entries = [partition for result in response.results for partition in result.partitions]
    _require_success(key, entries)
    return entries[0]


def check_written(key: SharePartitionKey, response: WriteShareGroupStateResponse) -> None:
    """Raises KafkaError unless the response reports a successful write for the share partition."""
    _require_success(key, [partition for result in response.results for partition in result.partitions])


def _require_success(key: SharePartitionKey, entries: Sequence[_Result]) -> None:
    if len(entries) != 1 or entries[0].partition != key.partition.partition:
        raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, f"The persister returned no result for share partition {key}")
    code = entries[0].error_code
    if code:
        raise KafkaError(_ERROR_MAPPING.get(ErrorCode(code), ErrorCode.UNKNOWN_SERVER_ERROR), entries[0].error_message)
