"""Builds the error responses of the group APIs. Imports their classes lazily, so that the broker starts faster."""

from typing import TYPE_CHECKING, Final

from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.protocol.messages.heartbeat import HeartbeatResponse
    from pykbroker.protocol.messages.join_group import JoinGroupResponse
    from pykbroker.protocol.messages.offset_commit import OffsetCommitRequest, OffsetCommitResponse
    from pykbroker.protocol.messages.sync_group import SyncGroupResponse

_RESPONSE_BODY_OFFSET: Final = 9  # position of the body in an encoded OffsetCommit response frame


def join_error(member_id: str, code: int) -> JoinGroupResponse:
    from pykbroker.protocol.messages.join_group import JoinGroupResponse

    return JoinGroupResponse(member_id=member_id, error_code=code)


def sync_error(code: int) -> SyncGroupResponse:
    from pykbroker.protocol.messages.sync_group import SyncGroupResponse

    return SyncGroupResponse(error_code=code)


def heartbeat_error(code: int) -> HeartbeatResponse:
    from pykbroker.protocol.messages.heartbeat import HeartbeatResponse

    return HeartbeatResponse(error_code=code)


def heartbeat_error_response(code: int) -> HeartbeatResponse:
    """Builds an error response. COORDINATOR_LOAD_IN_PROGRESS becomes success, so that members do not rejoin."""
    return heartbeat_error(0 if code == ErrorCode.COORDINATOR_LOAD_IN_PROGRESS else code)


def with_error_code(reply: bytearray, version: int, code: int) -> OffsetCommitResponse:
    """Decodes a pre-encoded OffsetCommit response and sets `code` on every partition."""
    from pykbroker.protocol.messages.offset_commit import OffsetCommitResponse

    response, _ = OffsetCommitResponse.decode(reply, version, _RESPONSE_BODY_OFFSET)
    for topic in response.topics:
        for partition in topic.partitions:
            partition.error_code = code
    return response


def commit_error(request: OffsetCommitRequest, code: int) -> OffsetCommitResponse:
    """Builds a response with `code` for every partition, because OffsetCommit has no top-level error field."""
    from pykbroker.protocol.messages.offset_commit import (
        OffsetCommitResponse,
        OffsetCommitResponsePartition,
        OffsetCommitResponseTopic,
    )

    return OffsetCommitResponse(
        topics=[
            OffsetCommitResponseTopic(
                name=topic.name,
                topic_id=topic.topic_id,
                partitions=[
                    OffsetCommitResponsePartition(partition_index=partition.partition_index, error_code=code)
                    for partition in topic.partitions
                ],
            )
            for topic in request.topics
        ]
    )
