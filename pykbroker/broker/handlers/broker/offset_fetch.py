"""OffsetFetch (9): returns committed offsets. KIP-447, 709, 848. Kafka: KafkaApis.handleOffsetFetchRequest."""

from functools import partial
from operator import attrgetter

from pykbroker.broker.coordinator.group.member_history import note_offset_fetch
from pykbroker.broker.coordinator.group.offset.offset_and_metadata import INVALID_OFFSET
from pykbroker.broker.handlers.authorization import require, split
from pykbroker.broker.handlers.coordinator_start import wait_for_group_coordinator
from pykbroker.broker.metadata.topics import TopicsImage
from pykbroker.broker.pending import SLICE, Turn, compute, in_thread
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.ids import ZERO_UUID
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.offset_fetch import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
    OffsetFetchRequestTopics,
    OffsetFetchResponse,
    OffsetFetchResponseGroup,
    OffsetFetchResponsePartition,
    OffsetFetchResponsePartitions,
    OffsetFetchResponseTopic,
    OffsetFetchResponseTopics,
)

NEEDS = ("coordinator.services_loop",)
# Limits the response size: a partition takes 4 bytes in the request but about 20 times as much in the response.
MAX_PARTITIONS = 200_000
FIRST_VERSION_WITH_TOP_LEVEL_ERROR = 2
FIRST_VERSION_WITH_GROUPS = 8
FIRST_VERSION_WITH_TOPIC_IDS = 10


async def handle(broker: Services, ctx: RequestContext, request: OffsetFetchRequest) -> OffsetFetchResponse:
    """Raises KafkaError."""
    return _response(await _fetch_all(broker, ctx, _groups(request, ctx.api_version), request), ctx.api_version)


async def handle_large(broker: Services, ctx: RequestContext, request: OffsetFetchRequest) -> OffsetFetchResponse:
    """Returns the offsets for a large request, using threads.

    Raises KafkaError, for example if the request names more than MAX_PARTITIONS partitions.
    """
    groups = await in_thread(partial(_limited_groups, request, ctx.api_version))
    entries = await _fetch_all(broker, ctx, groups, request)
    return await in_thread(partial(_response, entries, ctx.api_version))


def error_response(request: OffsetFetchRequest, error: KafkaError, version: int) -> OffsetFetchResponse:
    return _response([_group_error(group, error.code, version) for group in _groups(request, version)], version)


def _limited_groups(request: OffsetFetchRequest, version: int) -> list[OffsetFetchRequestGroup]:
    """Returns the requested groups. Raises KafkaError if they name more than MAX_PARTITIONS partitions in total."""
    groups = _groups(request, version)
    if sum(len(topic.partition_indexes) for group in groups for topic in group.topics or ()) > MAX_PARTITIONS:
        raise KafkaError(ErrorCode.INVALID_REQUEST)
    return groups


async def _fetch_all(
    broker: Services, ctx: RequestContext, groups: list[OffsetFetchRequestGroup], request: OffsetFetchRequest
) -> list[OffsetFetchResponseGroup]:
    entries = []
    turn = Turn(broker.clock.monotonic)
    for group in groups:
        try:
            entries.append(await _fetch(broker, ctx, group, request.require_stable))
        except KafkaError as error:
            entries.append(_group_error(group, error.code, ctx.api_version))
        if turn.is_over:
            await turn.pass_on()
    return entries


async def _fetch(
    broker: Services, ctx: RequestContext, group: OffsetFetchRequestGroup, require_stable: bool
) -> OffsetFetchResponseGroup:
    """Returns the committed offsets of one group. Raises KafkaError."""
    require(broker, ctx, AclOperation.DESCRIBE, ResourceType.GROUP, group.group_id)
    await wait_for_group_coordinator(broker, group.group_id)
    topics = broker.image.topics
    use_ids = ctx.api_version >= FIRST_VERSION_WITH_TOPIC_IDS
    failed = []
    if use_ids and group.topics is not None:
        failed = await compute(partial(_resolve, group, topics), len(group.topics))
    if group.topics is not None:
        group.topics, rejected = await _split(broker, ctx, group.topics)
        failed += [_failed_topic(topic, ErrorCode.TOPIC_AUTHORIZATION_FAILED, metadata="") for topic in rejected]
    everything = group.topics is None
    if sum(len(topic.partition_indexes) for topic in group.topics or ()) > SLICE:
        response = await _fetch_in_parts(broker, ctx, group, require_stable)
    else:
        response = await broker.groups.offset_fetch(ctx, group, require_stable)
    if everything:
        response.topics, _ = await _split(broker, ctx, response.topics)
    else:  # only tools ask for all offsets of a group
        note_offset_fetch(ctx, group.group_id, response)
    if use_ids and everything:
        response.topics = [topic for topic in response.topics if _set_id(topic, topics)]
    response.topics.extend(failed)
    return response


async def _split[T: (OffsetFetchRequestTopics, OffsetFetchResponseTopics)](
    broker: Services, ctx: RequestContext, topics: list[T]
) -> tuple[list[T], list[T]]:
    """Splits the topics into those that the client may describe and those that it may not."""
    return await split(broker, ctx, AclOperation.DESCRIBE, ResourceType.TOPIC, topics, attrgetter("name"))


async def _fetch_in_parts(
    broker: Services, ctx: RequestContext, group: OffsetFetchRequestGroup, require_stable: bool
) -> OffsetFetchResponseGroup:
    """Fetches the offsets in slices of partitions and yields to other tasks between them."""
    response = OffsetFetchResponseGroup(group_id=group.group_id)
    entries = response.topics
    turn = Turn(broker.clock.monotonic)
    for topic in group.topics or ():
        indexes = topic.partition_indexes
        for start in range(0, max(1, len(indexes)), SLICE):
            some = OffsetFetchRequestTopics(
                name=topic.name, topic_id=topic.topic_id, partition_indexes=indexes[start : start + SLICE]
            )
            part = OffsetFetchRequestGroup(
                group_id=group.group_id, member_id=group.member_id, member_epoch=group.member_epoch, topics=[some]
            )
            (entry,) = (await broker.groups.offset_fetch(ctx, part, require_stable)).topics
            if start:
                entries[-1].partitions += entry.partitions
            else:
                entries.append(entry)
            if turn.is_over:
                await turn.pass_on()
    return response


def _resolve(group: OffsetFetchRequestGroup, topics: TopicsImage) -> list[OffsetFetchResponseTopics]:
    """Fills in the names of the topics requested by id. Returns error entries for unknown ids."""
    known, unknown = [], []
    for topic in group.topics or ():
        image = topics.by_id(topic.topic_id)
        if image is None:
            unknown.append(_failed_topic(topic, ErrorCode.UNKNOWN_TOPIC_ID, metadata=""))
        else:
            topic.name = image.name
            known.append(topic)
    group.topics = known
    return unknown


def _set_id(topic: OffsetFetchResponseTopics, topics: TopicsImage) -> bool:
    """Sets the topic's id. Returns False if the topic no longer exists."""
    image = topics.get(topic.name)
    topic.topic_id = image.id if image is not None else ZERO_UUID
    return image is not None


def _groups(request: OffsetFetchRequest, version: int) -> list[OffsetFetchRequestGroup]:
    """Returns the requested groups. Before version 8, the request's own fields describe a single group."""
    if version >= FIRST_VERSION_WITH_GROUPS:
        return request.groups
    topics = None
    if request.topics is not None:
        topics = [
            OffsetFetchRequestTopics(name=topic.name, partition_indexes=topic.partition_indexes)
            for topic in request.topics
        ]
    return [OffsetFetchRequestGroup(group_id=request.group_id, topics=topics)]


def _group_error(group: OffsetFetchRequestGroup, code: int, version: int) -> OffsetFetchResponseGroup:
    """Returns the group's error entry. Version 1 has no top-level error, so each partition gets it instead."""
    if version >= FIRST_VERSION_WITH_TOP_LEVEL_ERROR:
        return OffsetFetchResponseGroup(group_id=group.group_id, error_code=code, topics=[])
    topics = [_failed_topic(topic, code, metadata="") for topic in group.topics or ()]
    return OffsetFetchResponseGroup(group_id=group.group_id, topics=topics)


def _failed_topic(topic: OffsetFetchRequestTopics, code: int, metadata: str) -> OffsetFetchResponseTopics:
    entries = [
        OffsetFetchResponsePartitions(
            partition_index=index, committed_offset=INVALID_OFFSET, metadata=metadata, error_code=code
        )
        for index in topic.partition_indexes
    ]
    return OffsetFetchResponseTopics(name=topic.name, topic_id=topic.topic_id, partitions=entries)


def _response(groups: list[OffsetFetchResponseGroup], version: int) -> OffsetFetchResponse:
    if version >= FIRST_VERSION_WITH_GROUPS:
        return OffsetFetchResponse(groups=groups)
    (group,) = groups
    topics = [
        OffsetFetchResponseTopic(
            name=topic.name,
            partitions=[
                OffsetFetchResponsePartition(
                    partition_index=partition.partition_index,
                    committed_offset=partition.committed_offset,
                    committed_leader_epoch=partition.committed_leader_epoch,
                    metadata=partition.metadata,
                    error_code=partition.error_code,
                )
                for partition in topic.partitions
            ],
        )
        for topic in group.topics
    ]
    return OffsetFetchResponse(topics=topics, error_code=group.error_code)
