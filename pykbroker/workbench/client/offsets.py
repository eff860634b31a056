"""Looks up leaders and offsets, and reads and commits the offsets of groups. All functions raise ClientError."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Any, TypeAlias

from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import RETRIABLE, ErrorCode
from pykbroker.workbench.client.cluster import Client
from pykbroker.workbench.client.errors import BrokerError, ClientError, check, check_all

Offsets: TypeAlias = dict[TopicPartition, int]

START, END = -2, -1  # the ListOffsets timestamps for the earliest and latest offset
ISOLATION_LEVELS = ("read_uncommitted", "read_committed")  # in the order of their numbers in the protocol
_FIRST_VERSION_WITH_ISOLATION = 2  # of ListOffsets
_LAST_SINGLE_GROUP_FETCH = 7  # versions of OffsetFetch
_LAST_VERSION_WITH_NAMES = 9  # of OffsetFetch and OffsetCommit


def by_topic[T](values: Mapping[TopicPartition, T]) -> Iterable[tuple[str, list[tuple[int, T]]]]:
    """Groups the values as requests do: (topic, [(partition number, value), ...])."""
    topics: dict[str, list[tuple[int, T]]] = {}
    for (topic, number), value in values.items():
        topics.setdefault(topic, []).append((number, value))
    return topics.items()


def leaders(client: Client, topics: Iterable[str]) -> dict[TopicPartition, int]:
    """Returns the node id of each partition that has a leader now. Does not retry."""
    node_ids = {}
    for topic in client.fetch_metadata(set(topics)).topics:
        if topic.error_code not in RETRIABLE:
            check(topic.error_code)
        for partition in topic.partitions:
            if partition.leader_id >= 0:
                node_ids[TopicPartition(topic.name or "", partition.partition_index)] = partition.leader_id
    return node_ids


def by_leader[T](client: Client, values: Mapping[TopicPartition, T]) -> dict[int, dict[TopicPartition, T]]:
    """Groups the values by their partition's leader. Raises a retriable error if a partition has none."""
    known = leaders(client, (topic for topic, _ in values)) if values else {}
    grouped: dict[int, dict[TopicPartition, T]] = {}
    for partition, value in values.items():
        if partition not in known:
            raise _no_leader(partition)
        grouped.setdefault(known[partition], {})[partition] = value
    return grouped


def _no_leader(partition: TopicPartition) -> BrokerError:
    return BrokerError(ErrorCode.LEADER_NOT_AVAILABLE, f"partition {partition[1]} of {partition[0]} has no leader")


def list_available_offsets(
    client: Client, partitions: Collection[TopicPartition], timestamp: int, isolation: str
) -> tuple[Offsets, dict[TopicPartition, ClientError]]:
    """Works like list_offsets(), but does not retry. Also returns the error of each partition that has no result."""
    try:
        known = leaders(client, (topic for topic, _ in partitions))
    except ClientError as error:
        return {}, dict.fromkeys(partitions, error)
    offsets: Offsets = {}
    errors: dict[TopicPartition, ClientError] = {key: _no_leader(key) for key in partitions if key not in known}
    for leader in {known[key] for key in partitions if key in known}:
        own = [key for key in partitions if known.get(key) == leader]
        try:
            for partition, entry in list_offsets_at(client, leader, own, timestamp, isolation):
                if entry.error_code:
                    errors[partition] = BrokerError(entry.error_code)
                else:
                    offsets[partition] = entry.offset
        except ClientError as error:
            errors |= dict.fromkeys(own, error)
    return offsets, errors


def list_offsets(
    client: Client, partitions: Iterable[TopicPartition], timestamp: int, isolation: str = "read_uncommitted"
) -> Offsets:
    """Returns each partition's offset at START, END or a time in milliseconds. It is -1 if no record is that new."""
    wanted = dict.fromkeys(partitions)

    def attempt() -> Offsets:
        offsets = {}
        for leader, own in by_leader(client, wanted).items():
            for partition, entry in list_offsets_at(client, leader, own, timestamp, isolation):
                check(entry.error_code)
                offsets[partition] = entry.offset
        return dict(sorted(offsets.items()))

    return client.retry(attempt, purpose="the leaders of the partitions")


def list_offsets_at(
    client: Client, leader: int, partitions: Iterable[TopicPartition], timestamp: int, isolation: str
) -> Iterator[tuple[TopicPartition, Any]]:
    """Returns the entries of one leader's response, whose error codes the caller checks. Does not retry."""
    from pykbroker.protocol.messages.list_offsets import ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic

    topics = [
        ListOffsetsTopic(name, [ListOffsetsPartition(number, timestamp=timestamp) for number, _ in entries])
        for name, entries in by_topic(dict.fromkeys(partitions))
    ]
    # Without the isolation level, END is the high watermark. A fetch still stops at an open transaction.
    has_isolation = client.connection(leader).version(ApiKey.LIST_OFFSETS) >= _FIRST_VERSION_WITH_ISOLATION
    level = ISOLATION_LEVELS.index(isolation) if has_isolation else 0
    request = ListOffsetsRequest(-1, level, topics, int(client.request_timeout * 1000))
    return entries_of(client.send_once(request, leader).topics)


def entries_of(topics: Iterable[Any]) -> Iterator[tuple[TopicPartition, Any]]:
    """Yields each partition's entry of a response whose topics have `name` and `partitions`."""
    for topic in topics:
        for entry in topic.partitions:
            yield TopicPartition(topic.name, entry.partition_index), entry


def committed(client: Client, group: str, partitions: Collection[TopicPartition] | None = None) -> Offsets:
    """Returns a group's committed offsets in `partitions` (default: all)."""
    return client.retry(lambda: committed_at(client, client.coordinator(group), [group], partitions))[group]


def committed_at(
    client: Client, coordinator: int, groups: list[str], partitions: Collection[TopicPartition] | None = None
) -> dict[str, Offsets]:
    """Returns the committed offsets of groups that have the same coordinator. Does not retry."""
    from pykbroker.protocol.messages import offset_fetch as messages

    def topics(entry: Any) -> list[Any] | None:
        if partitions is None:
            return None
        named = by_topic(dict.fromkeys(partitions))
        return [entry(name, partition_indexes=[number for number, _ in entries]) for name, entries in named]

    if not groups:
        return {}
    if client.connection(coordinator).version(ApiKey.OFFSET_FETCH) > _LAST_SINGLE_GROUP_FETCH:
        wanted = topics(messages.OffsetFetchRequestTopics)
        entries = [messages.OffsetFetchRequestGroup(group, topics=wanted) for group in groups]
        request = messages.OffsetFetchRequest(groups=entries)
        response = client.send_once(request, coordinator, max_version=_LAST_VERSION_WITH_NAMES)
        results = {result.group_id: result for result in response.groups}
    else:
        wanted = topics(messages.OffsetFetchRequestTopic)
        results = {group: client.send_once(messages.OffsetFetchRequest(group, wanted), coordinator) for group in groups}
    offsets: dict[str, Offsets] = {group: {} for group in groups}
    for group, result in results.items():
        if result.error_code != ErrorCode.GROUP_ID_NOT_FOUND:
            check(result.error_code)
        for partition, entry in entries_of(result.topics):
            check(entry.error_code)
            if entry.committed_offset >= 0:
                offsets[group][partition] = entry.committed_offset
    return offsets


def commit(client: Client, group: str, offsets: Offsets, generation: int = -1, member_id: str = "") -> None:
    """Commits the offsets. Without a generation and a member id, the group must have no members."""
    from pykbroker.protocol.messages import offset_commit as messages

    def first_error(response: Any) -> int:
        return next((entry.error_code for _, entry in entries_of(response.topics) if entry.error_code), 0)

    topics = [
        messages.OffsetCommitRequestTopic(
            name, partitions=[messages.OffsetCommitRequestPartition(number, offset) for number, offset in entries]
        )
        for name, entries in by_topic(offsets)
    ]
    request = messages.OffsetCommitRequest(group, generation, member_id, topics=topics)
    check(first_error(client.send_to_coordinator(request, group, first_error, max_version=_LAST_VERSION_WITH_NAMES)))


def set_share_offsets(client: Client, group: str, offsets: Offsets) -> None:
    """Sets the start offsets of a share group, which must have no members. It forgets which records it has finished."""
    from pykbroker.protocol.messages import alter_share_group_offsets as messages

    def failures(response: Any) -> list[Any]:
        entries = [response, *(entry for topic in response.responses for entry in topic.partitions)]
        return [entry for entry in entries if entry.error_code]

    def first_error(response: Any) -> int:
        return next((entry.error_code for entry in failures(response)), 0)

    topics = [
        messages.AlterShareGroupOffsetsRequestTopic(
            name, [messages.AlterShareGroupOffsetsRequestPartition(*entry) for entry in entries]
        )
        for name, entries in by_topic(offsets)
    ]
    request = messages.AlterShareGroupOffsetsRequest(group, topics)
    check_all(failures(client.send_to_coordinator(request, group, first_error)))
