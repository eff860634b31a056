"""OffsetCommit (8): stores a group's offsets. KIP-211, 345, 848. Kafka: KafkaApis.handleOffsetCommitRequest."""

from typing import Any

from pykbroker.broker.coordinator.errors import client_error
from pykbroker.broker.coordinator.group.error_responses import commit_error
from pykbroker.broker.handlers.authorization import may, require
from pykbroker.broker.handlers.large_messages import in_pieces, require_one_batch, with_entries
from pykbroker.broker.metadata.topics import TopicImage
from pykbroker.broker.pending import NowOrLater, eventually, give_way
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.ids import ZERO_UUID, Uuid
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.fast_offset_commit import read_plain_commit
from pykbroker.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
    OffsetCommitResponse,
    OffsetCommitResponsePartition,
    OffsetCommitResponseTopic,
)

NEEDS = ("coordinator.services_loop",)
FAST = True
KEEPS_FRAME = False
FIRST_VERSION_WITH_TOPIC_IDS = 10

Rows = dict[str | Uuid, OffsetCommitResponseTopic]


def handle(broker: Services, ctx: RequestContext, request: OffsetCommitRequest) -> NowOrLater[OffsetCommitResponse]:
    """Raises KafkaError."""
    entries: Rows = {}
    known = _known_topics(broker, ctx, request, entries)
    if not known:
        return OffsetCommitResponse(topics=list(entries.values()))
    request.topics = known
    committed = broker.groups.offset_commit(ctx, request)
    if not entries and len(known) == 1:
        return committed  # there are no error entries to merge into the response
    return _merge_all(entries, ctx.api_version >= FIRST_VERSION_WITH_TOPIC_IDS, committed)


def _known_topics(
    broker: Services, ctx: RequestContext, request: OffsetCommitRequest, entries: Rows
) -> list[OffsetCommitRequestTopic]:
    """Returns what the client may commit, and adds an error to `entries` for the rest. Raises KafkaError."""
    is_guarded = broker.authorizer is not None
    if is_guarded:
        require(broker, ctx, AclOperation.READ, ResourceType.GROUP, request.group_id)
    use_ids = ctx.api_version >= FIRST_VERSION_WITH_TOPIC_IDS
    unknown = ErrorCode.UNKNOWN_TOPIC_ID if use_ids else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    known = []
    topics = broker.image.topics
    for topic in request.topics:
        image = topics.by_id(topic.topic_id) if use_ids else topics.get(topic.name)
        if is_guarded and (image is not None or not use_ids):
            name = topic.name if image is None else image.name
            if not may(broker, ctx, AclOperation.READ, ResourceType.TOPIC, name):
                _add(entries, use_ids, name, topic.topic_id, topic.partitions, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
                continue
        if image is None:
            _add(entries, use_ids, topic.name, topic.topic_id, topic.partitions, unknown)
            continue
        topic.name, topic.topic_id = image.name, image.id
        topic.partitions = _existing_partitions(entries, use_ids, topic, image)
        if topic.partitions:
            known.append(topic)
    return known


def handle_frame(
    broker: Services, ctx: RequestContext, frame: memoryview, position: int
) -> NowOrLater[bytearray | OffsetCommitResponse]:
    """Raises KafkaError, MalformedFrame."""
    if (broker.authorizer is None or not broker.authorizer.is_configured) and broker.groups.takes_plain_commits:
        plain = read_plain_commit(frame, ctx.api_version, position)
        if plain is not None:
            committer, entries, response = plain
            topics = broker.image.topics
            find: Any = topics.by_id if ctx.api_version >= FIRST_VERSION_WITH_TOPIC_IDS else topics.get
            places = []
            for name, index, offset, leader_epoch in entries:
                topic = find(name)
                if topic is None or index not in topic.partitions:
                    break
                places.append((topic, index, offset, leader_epoch))
            else:
                if broker.authorizer is not None:  # It only records, so it denies nothing.
                    require(broker, ctx, AclOperation.READ, ResourceType.GROUP, committer.group_id)
                    for place in places:
                        require(broker, ctx, AclOperation.READ, ResourceType.TOPIC, place[0].name)
                return broker.groups.offset_commit_plain(ctx, committer, places, response)
    request, _ = OffsetCommitRequest.decode(frame, ctx.api_version, position)
    return handle(broker, ctx, request)


async def handle_large(broker: Services, ctx: RequestContext, request: OffsetCommitRequest) -> OffsetCommitResponse:
    """Does handle(), but yields to other tasks until the commit is known to fit one batch. Raises KafkaError."""
    entries: Rows = {}
    pieces = []
    for piece in in_pieces(request, request.topics):
        if known := _known_topics(broker, ctx, piece, entries):
            pieces.append(with_entries(piece, topics=known))
        await give_way()
    use_ids = ctx.api_version >= FIRST_VERSION_WITH_TOPIC_IDS
    try:
        await require_one_batch(broker, request.group_id, pieces)
    except KafkaError as error:
        code = client_error(error.code)
        if ctx.history is not None:
            ctx.history.on_error(ctx.api_key, code)
        for piece in pieces:
            _merge(entries, use_ids, commit_error(piece, code).topics)
            await give_way()
        return OffsetCommitResponse(topics=list(entries.values()))
    # handle() checks the topics again, because one may have been deleted in the meantime.
    whole = with_entries(request, topics=[topic for piece in pieces for topic in piece.topics])
    return await _merge_all(entries, use_ids, handle(broker, ctx, whole))


async def _merge_all(entries: Rows, use_ids: bool, committed: NowOrLater[OffsetCommitResponse]) -> OffsetCommitResponse:
    response = await eventually(committed)
    _merge(entries, use_ids, response.topics)
    return OffsetCommitResponse(topics=list(entries.values()))


def error_response(request: OffsetCommitRequest, error: KafkaError, version: int) -> OffsetCommitResponse:
    return commit_error(request, error.code)


def _existing_partitions(
    entries: Rows, use_ids: bool, topic: OffsetCommitRequestTopic, image: TopicImage
) -> list[OffsetCommitRequestPartition]:
    """Returns the partitions that exist. Adds an error entry to `entries` for each unknown partition."""
    partitions = image.partitions
    for partition in topic.partitions:
        if partition.partition_index not in partitions:
            break
    else:
        return topic.partitions
    missing = [partition for partition in topic.partitions if partition.partition_index not in partitions]
    _add(entries, use_ids, image.name, image.id, missing, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    return [partition for partition in topic.partitions if partition.partition_index in partitions]


def _add(
    entries: Rows, use_ids: bool, name: str, topic_id: Uuid, partitions: list[OffsetCommitRequestPartition], code: int
) -> None:
    results = [
        OffsetCommitResponsePartition(partition_index=partition.partition_index, error_code=code)
        for partition in partitions
    ]
    topic = OffsetCommitResponseTopic(name=name, topic_id=topic_id if use_ids else ZERO_UUID, partitions=results)
    _merge(entries, use_ids, [topic])


def _merge(entries: Rows, use_ids: bool, topics: list[OffsetCommitResponseTopic]) -> None:
    """Merges `topics` into `entries`, so that each topic appears only once in the response."""
    for topic in topics:
        existing = entries.setdefault(topic.topic_id if use_ids else topic.name, topic)
        if existing is not topic:
            existing.partitions.extend(topic.partitions)
