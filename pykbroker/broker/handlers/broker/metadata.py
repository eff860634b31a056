"""Metadata (3): describes brokers, topics and partitions, and auto-creates topics. KIP-516, KIP-700, KIP-1102."""

from collections.abc import Collection, Iterable, Iterator
from functools import partial
from typing import Final

from pykbroker.broker.handlers.authorization import authorized_operations, cluster_operations, may
from pykbroker.broker.handlers.cluster_view import advertised_controller, leader_of, nodes, offline_replicas, reachable
from pykbroker.broker.handlers.large_messages import PIECE
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.topic_names import is_internal, why_invalid
from pykbroker.broker.metadata.topics import NO_LEADER, PartitionImage, TopicImage
from pykbroker.broker.pending import SLICE, NowOrLater, eventually, in_thread, in_turns, pause_after
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.ids import ZERO_UUID
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.metadata import (
    MetadataRequest,
    MetadataResponse,
    MetadataResponseBroker,
    MetadataResponsePartition,
    MetadataResponseTopic,
)

LISTENER_NOT_FOUND_FROM: Final = 6
TOPIC_IDS_FROM: Final = 12
ERROR_CODE_FROM: Final = 13


def basis(broker: Services) -> MetadataImage:
    """Returns the state that a cached response depends on (see response_cache.py)."""
    return broker.image


def variant(broker: Services, response: MetadataResponse | None) -> int:
    """Returns the controller id by which the response cache tells responses to the same request apart.

    If `response` is None, picks the controller for a new response.
    """
    return advertised_controller(broker, broker.image) if response is None else response.controller_id


def handle(broker: Services, ctx: RequestContext, request: MetadataRequest) -> NowOrLater[MetadataResponse]:
    """Raises KafkaError."""
    image = broker.image
    return _respond_for_topics(broker, ctx, request, image, *requested_topics(image, ctx, request))


async def handle_large(broker: Services, ctx: RequestContext, request: MetadataRequest) -> MetadataResponse:
    """Raises KafkaError."""
    image = broker.image
    requested = await in_thread(partial(requested_topics, image, ctx, request))
    return await eventually(_respond_for_topics(broker, ctx, request, image, *requested))


def _respond_for_topics(
    broker: Services,
    ctx: RequestContext,
    request: MetadataRequest,
    image: MetadataImage,
    names: list[str],
    rejected: list[MetadataResponseTopic],
) -> NowOrLater[MetadataResponse]:
    if broker.authorizer is None:
        return _describe_topics(broker, ctx, request, image, names, rejected)
    authorized = _authorize_topics(broker, ctx, request, image, names)
    if len(names) >= SLICE:
        return _authorize_in_turns(broker, ctx, request, image, authorized, rejected)
    return _describe_allowed(broker, ctx, request, image, authorized, rejected)


def is_about_all(ctx: RequestContext, request: MetadataRequest) -> bool:
    return request.topics is None or (ctx.api_version == 0 and not request.topics)


def _authorize_topics(
    broker: Services, ctx: RequestContext, request: MetadataRequest, image: MetadataImage, names: Iterable[str]
) -> Iterator[tuple[str, MetadataResponseTopic | None]]:
    """Yields (topic name, error entry). The entry is None unless describing or auto-creating the topic is denied."""
    about_all = is_about_all(ctx, request)
    by_id = not about_all and any(topic.topic_id != ZERO_UUID for topic in request.topics or ())
    creates = not about_all and request.allow_auto_topic_creation and broker.config.auto_create_topics_enable
    code, kind = ErrorCode.TOPIC_AUTHORIZATION_FAILED, ResourceType.TOPIC
    for name in names:
        entry = None
        if not may(broker, ctx, AclOperation.DESCRIBE, kind, name, is_requested=not about_all):
            # A denial reveals that the topic exists if it was requested by id, but not if it was requested by name.
            topic = image.topics.get(name) if by_id else None
            entry = MetadataResponseTopic(code, name) if topic is None else MetadataResponseTopic(code, None, topic.id)
        elif creates and name not in image.topics and not _may_create(broker, ctx, name):
            entry = MetadataResponseTopic(code, name, is_internal=is_internal(name))
        yield name, entry


def _may_create(broker: Services, ctx: RequestContext, name: str) -> bool:
    create = AclOperation.CREATE
    return may(broker, ctx, create, ResourceType.TOPIC, name, or_cluster=create)


async def _authorize_in_turns(
    broker: Services,
    ctx: RequestContext,
    request: MetadataRequest,
    image: MetadataImage,
    authorized: Iterable[tuple[str, MetadataResponseTopic | None]],
    rejected: list[MetadataResponseTopic],
) -> MetadataResponse:
    return await eventually(_describe_allowed(broker, ctx, request, image, await in_turns(authorized), rejected))


def _describe_allowed(
    broker: Services,
    ctx: RequestContext,
    request: MetadataRequest,
    image: MetadataImage,
    authorized: Iterable[tuple[str, MetadataResponseTopic | None]],
    rejected: list[MetadataResponseTopic],
) -> NowOrLater[MetadataResponse]:
    """Responds for the allowed topics. Denied topics get an error, or are omitted if all topics were requested."""
    names = []
    for name, entry in authorized:
        if entry is None:
            names.append(name)
        elif not is_about_all(ctx, request):
            rejected.append(entry)
    return _describe_topics(broker, ctx, request, image, names, rejected)


def _describe_topics(
    broker: Services,
    ctx: RequestContext,
    request: MetadataRequest,
    image: MetadataImage,
    names: list[str],
    rejected: list[MetadataResponseTopic],
) -> NowOrLater[MetadataResponse]:
    """Builds the response for `names`, auto-creating missing topics. `rejected` holds error entries to include."""
    missing: list[str] = []
    if request.allow_auto_topic_creation and broker.config.auto_create_topics_enable and not is_about_all(ctx, request):
        missing = [name for name in names if name not in image.topics]
    if missing or _is_large(image, names):
        return _create_and_describe(broker, ctx, request, image, names, rejected, missing)
    entries = [topic_entry(ctx, image, name) for name in names]
    for entry in entries:
        _add_operations(broker, ctx, request, entry)
    return _build_response(broker, ctx, request, image, entries, rejected)


async def _create_and_describe(
    broker: Services,
    ctx: RequestContext,
    request: MetadataRequest,
    image: MetadataImage,
    names: list[str],
    rejected: list[MetadataResponseTopic],
    missing: list[str],
) -> MetadataResponse:
    errors: dict[str | None, ErrorCode] = {}
    if missing:
        # As in Kafka, an auto-created topic is still reported as UNKNOWN_TOPIC_OR_PARTITION, and the client retries.
        # Otherwise a client that has just deleted the topic would see it again in this response.
        impossible = differ_in_case_alone(await broker.topic_creation.create(ctx, missing), image)
        errors = dict.fromkeys(impossible, ErrorCode.INVALID_TOPIC_EXCEPTION)
        release = broker.config.release
        if release is not None and "leaderless_new_topics" in release.behaviours:
            # Some clients, such as kafkajs and kafka-go, retry only after this error.
            topics = broker.image.topics
            errors |= {name: ErrorCode.LEADER_NOT_AVAILABLE for name in missing if name in topics}

    def describe() -> list[MetadataResponseTopic]:
        return [topic_entry(ctx, image, name) for name in names]

    entries = await in_thread(describe) if _is_large(image, names) else describe()
    if errors or request.include_topic_authorized_operations:
        for count, entry in enumerate(entries, 1):
            entry.error_code = errors.get(entry.name, entry.error_code)
            _add_operations(broker, ctx, request, entry)
            await pause_after(count)
    return _build_response(broker, ctx, request, image, entries, rejected)


def _build_response(
    broker: Services,
    ctx: RequestContext,
    request: MetadataRequest,
    image: MetadataImage,
    topics: list[MetadataResponseTopic],
    rejected: list[MetadataResponseTopic],
) -> MetadataResponse:
    registered = nodes(broker, ctx, image)
    listed = [node for node in registered if not node.is_fenced]
    if not listed and broker.is_stopping:
        # Kafka lists no broker here. librdkafka 2.16 then forgets its last one, and may miss the restart.
        listed = [node for node in registered if node.id == broker.node_id]
    response = MetadataResponse(
        brokers=[MetadataResponseBroker(node.id, node.host, node.port, node.rack) for node in listed],
        cluster_id=broker.cluster_id,
        controller_id=advertised_controller(broker, image),
        topics=rejected + topics,
    )
    if request.include_cluster_authorized_operations:
        response.cluster_authorized_operations = cluster_operations(broker, ctx)
    return response


def check_topics(request: MetadataRequest, version: int) -> None:
    """Raises KafkaError for topic ids in versions 10 and 11, or for a topic with neither name nor id."""
    topics = request.topics or ()
    if version >= TOPIC_IDS_FROM:
        if all(t.topic_id == ZERO_UUID for t in topics) and any(t.name is None for t in topics):
            raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR)
        return
    for topic in topics:
        if topic.name is None:
            raise KafkaError(ErrorCode.INVALID_REQUEST, f"Topic name can not be null for version {version}")
        if topic.topic_id != ZERO_UUID:
            raise KafkaError(
                ErrorCode.INVALID_REQUEST, f"Topic IDs are not supported in requests for version {version}"
            )


def requested_topics(
    image: MetadataImage, ctx: RequestContext, request: MetadataRequest
) -> tuple[list[str], list[MetadataResponseTopic]]:
    """Returns the distinct topic names, and error entries for unknown ids. Raises KafkaError.

    If the request has any topic id, its names are ignored.
    """
    if is_about_all(ctx, request):
        return image.topics.names(), []
    check_topics(request, ctx.api_version)
    topics = request.topics or []
    ids = dict.fromkeys(topic.topic_id for topic in topics if topic.topic_id != ZERO_UUID)
    if not ids:
        return list(dict.fromkeys(topic.name for topic in topics if topic.name is not None)), []
    known = [topic.name for topic in map(image.topics.by_id, ids) if topic is not None]
    unknown = [
        MetadataResponseTopic(error_code=ErrorCode.UNKNOWN_TOPIC_ID, name=None, topic_id=topic_id)
        for topic_id in ids
        if image.topics.by_id(topic_id) is None
    ]
    return known, unknown


def differ_in_case_alone(names: Collection[str], image: MetadataImage) -> set[str]:
    """Returns the `names` that differ only in case from an existing topic. Retrying their creation is pointless."""
    if not names:
        return set()
    known = {name.lower() for name in image.topics.names()}
    return {name for name in names if name.lower() in known}


def _is_large(image: MetadataImage, names: list[str]) -> bool:
    return len(names) >= SLICE or _count_partitions(image, names) >= PIECE


def _count_partitions(image: MetadataImage, names: list[str]) -> int:
    topics = (image.topics.get(name) for name in names)
    return sum(len(topic.partitions) for topic in topics if topic is not None)


def _add_operations(
    broker: Services, ctx: RequestContext, request: MetadataRequest, entry: MetadataResponseTopic
) -> None:
    if request.include_topic_authorized_operations and entry.name is not None:
        entry.topic_authorized_operations = authorized_operations(broker, ctx, ResourceType.TOPIC, entry.name)


def topic_entry(ctx: RequestContext, image: MetadataImage, name: str) -> MetadataResponseTopic:
    topic = image.topics.get(name)
    if topic is None:
        code = ErrorCode.INVALID_TOPIC_EXCEPTION if why_invalid(name) else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        return MetadataResponseTopic(error_code=code, name=name, is_internal=is_internal(name))
    return known_topic_entry(ctx, image, topic)


def known_topic_entry(ctx: RequestContext, image: MetadataImage, topic: TopicImage) -> MetadataResponseTopic:
    return MetadataResponseTopic(
        name=topic.name,
        topic_id=topic.id,
        is_internal=is_internal(topic.name),
        partitions=[partition_entry(ctx, image, index, partition) for index, partition in topic.partitions.items()],
    )


def partition_entry(
    ctx: RequestContext, image: MetadataImage, index: int, partition: PartitionImage
) -> MetadataResponsePartition:
    replicas, isr = list(partition.replicas), list(partition.isr)
    if ctx.api_version == 0:  # v0 has no offline_replicas field, so offline replicas are omitted
        replicas, isr = reachable(ctx, image, replicas), reachable(ctx, image, isr)
    leader = leader_of(ctx, image, partition)
    error = ErrorCode.NONE
    if leader == NO_LEADER:
        lacks_listener = partition.leader in image.brokers and ctx.api_version >= LISTENER_NOT_FOUND_FROM
        error = ErrorCode.LISTENER_NOT_FOUND if lacks_listener else ErrorCode.LEADER_NOT_AVAILABLE
    elif len(replicas) < len(partition.replicas) or len(isr) < len(partition.isr):
        error = ErrorCode.REPLICA_NOT_AVAILABLE
    return MetadataResponsePartition(
        error_code=error,
        partition_index=index,
        leader_id=leader,
        leader_epoch=partition.leader_epoch,
        replica_nodes=replicas,
        isr_nodes=isr,
        offline_replicas=offline_replicas(ctx, image, partition),
    )


def error_response(request: MetadataRequest, error: KafkaError, version: int) -> MetadataResponse:
    """Sets the error on every topic (MetadataRequest.getErrorResponse)."""
    response = MetadataResponse(
        topics=[
            MetadataResponseTopic(error_code=error.code, name=topic.name or "", topic_id=topic.topic_id)
            for topic in request.topics or ()
        ]
    )
    if version >= ERROR_CODE_FROM:
        response.error_code = error.code
    return response
