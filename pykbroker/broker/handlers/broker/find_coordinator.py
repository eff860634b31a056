"""FindCoordinator (10): returns the coordinator of a group, a transactional id or a share partition.

Creates the coordinator's topic on first use. KIP-699 (many keys), KIP-932 (share partitions, for brokers).
"""

from collections.abc import Sequence
from functools import partial
from importlib import import_module
from typing import TYPE_CHECKING, Final, NamedTuple

from pykbroker.broker.controller_link.auto_topic_creation import InternalTopic
from pykbroker.broker.handlers.authorization import may, refusal, require_cluster
from pykbroker.broker.handlers.cluster_view import NO_NODE, Node, node_of
from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC, SHARE_GROUP_STATE_TOPIC, TRANSACTION_STATE_TOPIC
from pykbroker.broker.pending import SLICE, NowOrLater, in_thread, in_turns, pause_after
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation, CoordinatorType, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.find_coordinator import Coordinator, FindCoordinatorRequest, FindCoordinatorResponse

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.share.share_partition_key import SharePartitionKey

NEEDS = ("coordinator.services_loop",)
MANY_KEYS_FROM: Final = 4
SHARE_FROM: Final = 6
TOPICS: Final[dict[int, str]] = {
    CoordinatorType.GROUP: GROUP_METADATA_TOPIC,
    CoordinatorType.TRANSACTION: TRANSACTION_STATE_TOPIC,
    CoordinatorType.SHARE: SHARE_GROUP_STATE_TOPIC,
}
MALFORMED: Final = (
    "This most likely occurs because of a request being malformed by the client library or the message was sent to an "
    "incompatible broker. See the broker logs for more details."
)
# Error messages for the request versions that look up a single key. Newer versions leave the message empty.
MESSAGES: Final[dict[int, str]] = {
    ErrorCode.NONE: "NONE",
    ErrorCode.COORDINATOR_NOT_AVAILABLE: "The coordinator is not available.",
    ErrorCode.INVALID_REQUEST: MALFORMED,
}

_VALID_KEY: Final = (ErrorCode.NONE, ErrorCode.COORDINATOR_NOT_AVAILABLE)
_RESOURCES: Final[dict[int, ResourceType]] = {
    CoordinatorType.GROUP: ResourceType.GROUP,
    CoordinatorType.TRANSACTION: ResourceType.TRANSACTIONAL_ID,
}


class CoordinatorLookup(NamedTuple):
    """`is_starting` is true if the coordinator is this broker, and is not active yet."""

    node: Node = NO_NODE
    error: int = ErrorCode.NONE
    message: str | None = ""
    is_starting: bool = False


def handle(
    broker: Services, ctx: RequestContext, request: FindCoordinatorRequest
) -> NowOrLater[FindCoordinatorResponse]:
    """Raises KafkaError."""
    keys = request.coordinator_keys if ctx.api_version >= MANY_KEYS_FROM else [request.key]
    if not _is_ready(broker, TOPICS.get(request.key_type, "")) or len(keys) >= SLICE:
        return _find_all(broker, ctx, request.key_type, keys)
    lookups = [find(broker, ctx, request.key_type, key) for key in keys]
    if any(lookup.is_starting for lookup in lookups):
        return _find_all(broker, ctx, request.key_type, keys)
    return _build_response(ctx, keys, lookups)


def _is_ready(broker: Services, topic: str) -> bool:
    """Returns whether the coordinator's topic exists. A new topic is in the image before its coordinators start."""
    return topic in broker.image.topics and not broker.topic_creation.is_creating(topic)


async def _find_all(
    broker: Services, ctx: RequestContext, key_type: int, keys: Sequence[str]
) -> FindCoordinatorResponse:
    """Finds the coordinator of each key, creating the coordinator's topic if it is missing."""
    if key_type == CoordinatorType.SHARE:
        await in_thread(partial(import_module, "pykbroker.broker.share.share_services_loop"))
    lookups = []
    for key in keys:
        lookup = find(broker, ctx, key_type, key)
        if lookup.error in _VALID_KEY and not _is_ready(broker, TOPICS[key_type]):
            await InternalTopic(TOPICS[key_type], broker).create()
            lookup = find(broker, ctx, key_type, key)
        if lookup.is_starting:
            await broker.controller.known()  # see handlers/coordinator_start.py
        lookups.append(lookup)
        await pause_after(len(lookups))
    if len(keys) < SLICE:
        return _build_response(ctx, keys, lookups)
    return FindCoordinatorResponse(coordinators=await in_turns(map(coordinator, keys, lookups)))


def _build_response(
    ctx: RequestContext, keys: Sequence[str], lookups: list[CoordinatorLookup]
) -> FindCoordinatorResponse:
    if ctx.api_version < MANY_KEYS_FROM:
        (lookup,) = lookups
        return single(lookup._replace(message=lookup.message or MESSAGES[lookup.error]))
    return FindCoordinatorResponse(coordinators=list(map(coordinator, keys, lookups)))


def find(broker: Services, ctx: RequestContext, key_type: int, key: str) -> CoordinatorLookup:
    """Returns the coordinator of one key, or the error for that key. Raises KafkaError."""
    if broker.authorizer is not None and (rejected := _authorization_error(broker, ctx, key_type, key)) is not None:
        return rejected
    is_active = True  # Only brokers look up a share coordinator, and they retry.
    if key_type == CoordinatorType.GROUP:
        partition = broker.groups.partition_for(key)
        is_active = broker.groups.runtime.is_active(partition)
        broker.groups.note_lookup(ctx, key)
    elif key_type == CoordinatorType.TRANSACTION:
        partition = broker.transactions.partition_for(key)
        is_active = broker.transactions.runtime.is_active(partition)
    elif key_type == CoordinatorType.SHARE:
        try:
            partition = broker.share_coordinator.partition_for(share_partition(ctx, key))
        except ValueError:
            return CoordinatorLookup(error=ErrorCode.INVALID_REQUEST)
    else:
        raise KafkaError(ErrorCode.INVALID_REQUEST, MALFORMED)
    image = broker.image
    placed = image.topics.partition(TOPICS[key_type], partition)
    leader = image.brokers.get(placed.leader) if placed is not None else None
    node = node_of(broker, ctx, leader) if leader is not None and not leader.fenced else None
    if node is None:
        return CoordinatorLookup(error=ErrorCode.COORDINATOR_NOT_AVAILABLE)
    return CoordinatorLookup(node, is_starting=node.id == broker.node_id and not is_active)


def _authorization_error(broker: Services, ctx: RequestContext, key_type: int, key: str) -> CoordinatorLookup | None:
    """Returns the authorization error for the key, or None if the client is allowed.

    Raises KafkaError(CLUSTER_AUTHORIZATION_FAILED) for a share partition, which only brokers may look up.
    """
    resource = _RESOURCES.get(key_type)
    if resource is None:
        if key_type == CoordinatorType.SHARE and ctx.api_version >= SHARE_FROM:
            require_cluster(broker, ctx, AclOperation.CLUSTER_ACTION)
        return None
    if may(broker, ctx, AclOperation.DESCRIBE, resource, key):
        return None
    error = refusal(resource)
    return CoordinatorLookup(error=error.code, message=error.message if ctx.api_version < MANY_KEYS_FROM else "")


def share_partition(ctx: RequestContext, key: str) -> SharePartitionKey:
    """Parses the key of a share partition. Raises ValueError if it is malformed or the request is too old."""
    from pykbroker.broker.coordinator.share.share_partition_key import SharePartitionKey

    if ctx.api_version < SHARE_FROM:
        raise ValueError("this FindCoordinator version does not support share coordinators")
    return SharePartitionKey.parse(key)


def single(lookup: CoordinatorLookup) -> FindCoordinatorResponse:
    return FindCoordinatorResponse(
        error_code=lookup.error,
        error_message=lookup.message,
        node_id=lookup.node.id,
        host=lookup.node.host,
        port=lookup.node.port,
    )


def coordinator(key: str, lookup: CoordinatorLookup) -> Coordinator:
    return Coordinator(
        key=key,
        node_id=lookup.node.id,
        host=lookup.node.host,
        port=lookup.node.port,
        error_code=lookup.error,
        error_message=lookup.message,
    )


def error_response(request: FindCoordinatorRequest, error: KafkaError, version: int) -> FindCoordinatorResponse:
    """Sets the error on every key (FindCoordinatorRequest.getErrorResponse)."""
    lookup = CoordinatorLookup(error=error.code, message=error.message)
    if version < MANY_KEYS_FROM:
        return single(lookup)
    return FindCoordinatorResponse(coordinators=[coordinator(key, lookup) for key in request.coordinator_keys])
