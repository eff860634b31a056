"""OffsetDelete (47): deletes a group's offsets for unsubscribed topics. KIP-496. Kafka: handleOffsetDeleteRequest."""

from functools import partial

from pykbroker.broker.handlers.authorization import may, require
from pykbroker.broker.handlers.large_messages import in_pieces
from pykbroker.broker.pending import compute, give_way
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.offset_delete import (
    OffsetDeleteRequest,
    OffsetDeleteRequestTopic,
    OffsetDeleteResponse,
    OffsetDeleteResponsePartition,
    OffsetDeleteResponseTopic,
)

NEEDS = ("coordinator.services_loop",)


async def handle(broker: Services, ctx: RequestContext, request: OffsetDeleteRequest) -> OffsetDeleteResponse:
    """Raises KafkaError."""
    require(broker, ctx, AclOperation.DELETE, ResourceType.GROUP, request.group_id)
    rejected: dict[str, OffsetDeleteResponseTopic] = {}
    known = []
    for topic in _distinct(request.topics):
        image = broker.image.topics.get(topic.name)
        is_allowed = may(broker, ctx, AclOperation.READ, ResourceType.TOPIC, topic.name)
        exists = image.partitions if image is not None and is_allowed else {}
        bad = [entry for entry in topic.partitions if entry.partition_index not in exists]
        if bad:
            code = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION if is_allowed else ErrorCode.TOPIC_AUTHORIZATION_FAILED
            rejected[topic.name] = _error_entry(topic.name, [entry.partition_index for entry in bad], code)
        good = [entry for entry in topic.partitions if entry.partition_index in exists]
        if good:
            known.append(OffsetDeleteRequestTopic(name=topic.name, partitions=good))
    response = await broker.groups.offset_delete(ctx, OffsetDeleteRequest(group_id=request.group_id, topics=known))
    if response.error_code:
        return response
    _merge(rejected, response.topics)
    response.topics = list(rejected.values())
    return response


async def handle_large(broker: Services, ctx: RequestContext, request: OffsetDeleteRequest) -> OffsetDeleteResponse:
    """Splits a large request into several smaller ones and yields to other tasks between them."""
    entries: dict[str, OffsetDeleteResponseTopic] = {}
    distinct = await compute(partial(_distinct, request.topics), len(request.topics))
    for piece in in_pieces(request, distinct):
        response = await handle(broker, ctx, piece)
        if response.error_code:
            return response
        _merge(entries, response.topics)
        await give_way()
    return OffsetDeleteResponse(topics=list(entries.values()))


def _merge(entries: dict[str, OffsetDeleteResponseTopic], topics: list[OffsetDeleteResponseTopic]) -> None:
    for topic in topics:
        existing = entries.setdefault(topic.name, topic)
        if existing is not topic:
            existing.partitions.extend(topic.partitions)


def _distinct(topics: list[OffsetDeleteRequestTopic]) -> list[OffsetDeleteRequestTopic]:
    """Removes duplicate topics, keeping the first entry of each."""
    return list({topic.name: topic for topic in reversed(topics)}.values())[::-1]


def _error_entry(name: str, partitions: list[int], code: ErrorCode) -> OffsetDeleteResponseTopic:
    entries = [OffsetDeleteResponsePartition(partition_index=index, error_code=code) for index in partitions]
    return OffsetDeleteResponseTopic(name=name, partitions=entries)
