"""ShareAcknowledge (79): acknowledges a share group member's records without fetching. KIP-932, KIP-1222.

(KafkaApis.handleShareAcknowledgeRequest)
"""

from pykbroker.broker.handlers.cluster_view import endpoints
from pykbroker.broker.handlers.share_requests import (
    RENEW_FROM,
    WITH_LEADER,
    Acknowledging,
    leader_of,
    require_member,
)
from pykbroker.broker.pending import pause_after
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.broker.share.share_session import FINAL_EPOCH, INITIAL_EPOCH, PartitionKey, SessionKey
from pykbroker.errors import KafkaError
from pykbroker.ids import Uuid
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.share_acknowledge import (
    LeaderIdAndEpoch,
    NodeEndpoint,
    PartitionData,
    ShareAcknowledgeRequest,
    ShareAcknowledgeResponse,
    ShareAcknowledgeTopicResponse,
)

NEEDS = ("share.share_services_loop",)


async def handle(broker: Services, ctx: RequestContext, request: ShareAcknowledgeRequest) -> ShareAcknowledgeResponse:
    """Raises KafkaError for share session errors and other top-level errors."""
    group_id, member_id = require_member(broker, ctx, request.group_id, request.member_id)
    share = broker.share_partitions
    key = SessionKey(group_id, member_id)
    epoch = request.share_session_epoch
    if epoch == INITIAL_EPOCH:
        raise KafkaError(ErrorCode.INVALID_SHARE_SESSION_EPOCH)
    session = share.sessions.require(key, epoch)
    if epoch != FINAL_EPOCH:
        share.sessions.advance(session)
    acknowledging = Acknowledging(
        broker,
        ctx,
        group_id,
        member_id,
        knows_renewal=ctx.api_version >= RENEW_FROM,
        is_renew_ack=request.is_renew_ack,
    )
    await acknowledging.start(request.topics)
    results = await acknowledging.results()
    if epoch == FINAL_EPOCH:
        share.release_session(key)
    return await _respond(broker, ctx, group_id, results)


async def _respond(
    broker: Services, ctx: RequestContext, group_id: str, results: dict[PartitionKey, KafkaError | None]
) -> ShareAcknowledgeResponse:
    topics: dict[Uuid, ShareAcknowledgeTopicResponse] = {}
    leaders: set[int] = set()
    for count, (key, error) in enumerate(results.items(), 1):
        await pause_after(count)
        topic = topics.setdefault(key[0], ShareAcknowledgeTopicResponse(topic_id=key[0]))
        entry = PartitionData(partition_index=key[1])
        topic.partitions.append(entry)
        if error is None:
            continue
        entry.error_code, entry.error_message = error.code, error.message
        if error.code in WITH_LEADER:
            node_id, leader_epoch = leader_of(broker, key)
            entry.current_leader = LeaderIdAndEpoch(leader_id=node_id, leader_epoch=leader_epoch)
            leaders.add(node_id)
    return ShareAcknowledgeResponse(
        acquisition_lock_timeout_ms=round(broker.share_partitions.limits.of(group_id).lock_duration * 1000),
        responses=list(topics.values()),
        node_endpoints=[NodeEndpoint(*entry) for entry in endpoints(broker, ctx, leaders)],
    )


def error_response(request: ShareAcknowledgeRequest, error: KafkaError, version: int) -> ShareAcknowledgeResponse:
    """Returns the error code without a message (ShareAcknowledgeRequest.getErrorResponse)."""
    return ShareAcknowledgeResponse(error_code=error.code)
