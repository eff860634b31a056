"""Heartbeat (12): keeps a classic group member's session alive. KIP-62, 345. Kafka: handleHeartbeatRequest.

A member repeats the same request and usually gets the same response, so each is decoded or encoded only once.
"""

from functools import cache, lru_cache

from pykbroker.broker.handlers.authorization import require
from pykbroker.broker.pending import NowOrLater
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import MalformedFrame
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.messages.heartbeat import HeartbeatRequest, HeartbeatResponse

NEEDS = ("coordinator.services_loop",)
FAST = True
KEEPS_FRAME = False
MAX_CACHED_BYTES = 512  # larger requests are decoded each time, which bounds the cache's memory


def handle(broker: Services, ctx: RequestContext, request: HeartbeatRequest) -> NowOrLater[HeartbeatResponse]:
    """Must not change `request`, which may be cached. Raises KafkaError."""
    if broker.authorizer is not None:
        require(broker, ctx, AclOperation.READ, ResourceType.GROUP, request.group_id)
    return broker.groups.heartbeat(ctx, request)


handle_large = handle  # so that a thread decodes a large request


def handle_frame(
    broker: Services, ctx: RequestContext, frame: memoryview, position: int
) -> NowOrLater[bytearray | HeartbeatResponse]:
    """Raises KafkaError, MalformedFrame."""
    version = ctx.api_version
    request = _decode(frame[position:].tobytes(), version) if len(frame) <= MAX_CACHED_BYTES else None
    if request is None:
        request, _ = HeartbeatRequest.decode(frame, version, position)
    response = handle(broker, ctx, request)
    if isinstance(response, HeartbeatResponse) and not response.error_code:
        return _success(version).copy()
    return response


@lru_cache(maxsize=1024)
def _decode(body: bytes, version: int) -> HeartbeatRequest | None:
    """Returns None for a malformed body, because the error must name the position in the whole frame."""
    try:
        return HeartbeatRequest.decode(body, version)[0]
    except MalformedFrame:
        return None


@cache
def _success(version: int) -> bytearray:
    frame = bytearray(9 if version >= HeartbeatResponse.FLEXIBLE_FROM else 8)
    HeartbeatResponse().encode_into(frame, version)
    return frame
