"""Changes topics, configs and groups, deletes records, and moves replicas. Kafka: KafkaAdminClient.

All functions raise ClientError, which is a BrokerError if the broker rejects the change. Each function imports its own
messages, because start-up time is import time.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.enums import AlterConfigOp, ConfigResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message_classes import request_class
from pykbroker.workbench.client.cluster import Client
from pykbroker.workbench.client.errors import BrokerError, ClientError, check_all
from pykbroker.workbench.client.offsets import Offsets, by_topic, entries_of

if TYPE_CHECKING:
    from pykbroker.protocol.messages.describe_configs import DescribeConfigsResult
    from pykbroker.protocol.messages.describe_quorum import DescribeQuorumResponse

DEFAULT = -1  # selects the broker's default partition count or replication factor
_LAST_DELETE_WITH_NAMES = 5  # the last version of DeleteTopics that has a plain list of names
_LEAVE_EPOCH = -1
_REMOVAL_REASON = "member was removed by an admin"  # as in Kafka's admin client
# For each type of group: the request that describes it, and the request with which a member leaves it.
_DESCRIBE_AND_LEAVE = {
    ApiKey.DESCRIBE_GROUPS: ApiKey.LEAVE_GROUP,
    ApiKey.CONSUMER_GROUP_DESCRIBE: ApiKey.LEAVE_GROUP,
    ApiKey.STREAMS_GROUP_DESCRIBE: ApiKey.STREAMS_GROUP_HEARTBEAT,
    ApiKey.SHARE_GROUP_DESCRIBE: ApiKey.SHARE_GROUP_HEARTBEAT,
}


class NewPartitions(NamedTuple):
    """A topic's new partition count. `assignment` has the broker ids of each added partition, or is empty."""

    total: int
    assignment: Sequence[list[int]] = ()


def create_topic(
    client: Client,
    name: str,
    partitions: int,
    replicas: int,
    configs: Mapping[str, str],
    *,
    assignment: Sequence[list[int]] = (),
    validate_only: bool = False,
) -> dict[str, str]:
    """Creates a topic, without waiting for its leaders. Returns all its configs, if the broker shows them.

    `assignment` has the broker ids of each partition.
    """
    from pykbroker.protocol.messages import create_topics as messages

    topic = messages.CreatableTopic(
        name,
        partitions,
        replicas,
        [messages.CreatableReplicaAssignment(*entry) for entry in enumerate(assignment)],
        [messages.CreatableTopicConfig(*entry) for entry in configs.items()],
    )
    request = messages.CreateTopicsRequest([topic], client.broker_timeout_ms, validate_only)
    [result] = client.send_to_controller(request, lambda response: response.topics[0].error_code).topics
    check_all([result])
    return {entry.name: entry.value for entry in result.configs or () if entry.value is not None}


def add_partitions(client: Client, topics: Mapping[str, NewPartitions], *, validate_only: bool = False) -> None:
    from pykbroker.protocol.messages import create_partitions as messages

    entries = [
        messages.CreatePartitionsTopic(name, total, list(map(messages.CreatePartitionsAssignment, assignment)) or None)
        for name, (total, assignment) in topics.items()
    ]
    request = messages.CreatePartitionsRequest(entries, client.broker_timeout_ms, validate_only)
    check_all(client.send_to_controller(request, lambda response: response.results[0].error_code).results)


def delete_topics(client: Client, names: list[str]) -> None:
    from pykbroker.protocol.messages.delete_topics import DeleteTopicsRequest

    response = client.send_to_controller(
        DeleteTopicsRequest(topic_names=names, timeout_ms=client.broker_timeout_ms),
        lambda response: response.responses[0].error_code,
        max_version=_LAST_DELETE_WITH_NAMES,
    )
    check_all(response.responses)


def delete_records(client: Client, offsets: Offsets) -> dict[TopicPartition, int | ClientError]:
    """Deletes the records before each offset, where -1 is the high watermark.

    Returns each partition's new start offset, or its error. A failed partition does not stop the others.
    """
    from pykbroker.protocol.messages import delete_records as messages

    results: dict[TopicPartition, int | ClientError] = {}
    left = dict(offsets)

    def settle(partition: TopicPartition, result: int | ClientError) -> None:
        results[partition] = result
        if isinstance(result, int) or not result.is_retriable:
            del left[partition]

    def send(leader: int, own: Offsets) -> None:
        topics = [
            messages.DeleteRecordsTopic(name, [messages.DeleteRecordsPartition(*entry) for entry in entries])
            for name, entries in by_topic(own)
        ]
        try:
            response = client.send_once(messages.DeleteRecordsRequest(topics, client.broker_timeout_ms), leader)
        except ClientError as error:
            for partition in own:
                settle(partition, error)
        else:
            for partition, entry in entries_of(response.topics):
                settle(partition, BrokerError(entry.error_code) if entry.error_code else entry.low_watermark)

    def attempt() -> None:
        topics = {topic.name: topic for topic in client.fetch_metadata({name for name, _ in left}).topics}
        leaders = {partition: entry.leader_id for partition, entry in entries_of(topics.values())}
        for partition in left.keys() - leaders.keys():
            code = topics[partition.topic].error_code or ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
            results[partition] = BrokerError(code)
            del left[partition]
        no_leader = BrokerError(ErrorCode.LEADER_NOT_AVAILABLE)
        results.update(dict.fromkeys(left, no_leader))
        for leader in {leaders[partition] for partition in left} - {-1}:
            send(leader, {partition: offset for partition, offset in left.items() if leaders[partition] == leader})
        if left:
            raise no_leader

    try:
        client.retry(attempt, purpose="the leaders of the partitions")
    except ClientError:
        if not results:  # otherwise each remaining partition has its last error there
            raise
    return {partition: results[partition] for partition in offsets}


def list_reassignments(client: Client) -> dict[TopicPartition, Any]:
    """Returns the response's entry for each partition that is being moved, sorted by partition."""
    from pykbroker.protocol.messages.list_partition_reassignments import ListPartitionReassignmentsRequest

    request = ListPartitionReassignmentsRequest(client.broker_timeout_ms, None)
    response = client.send_to_controller(request, lambda response: response.error_code)
    check_all([response])
    return dict(sorted(entries_of(response.topics)))


def reassign(
    client: Client, replicas: Mapping[TopicPartition, list[int] | None], *, allows_resizing: bool = True
) -> dict[TopicPartition, BrokerError]:
    """Starts to move each partition to its brokers. None cancels a move. Returns the rejected partitions' errors."""
    from pykbroker.protocol.messages import alter_partition_reassignments as messages

    topics = [
        messages.ReassignableTopic(name, [messages.ReassignablePartition(*entry) for entry in entries])
        for name, entries in by_topic(replicas)
    ]
    request = messages.AlterPartitionReassignmentsRequest(client.broker_timeout_ms, allows_resizing, topics)
    response = client.send_to_controller(request, lambda response: response.error_code)
    check_all([response])
    return {
        partition: BrokerError(entry.error_code, entry.error_message)
        for partition, entry in entries_of(response.responses)
        if entry.error_code
    }


def alter_configs(
    client: Client,
    kind: ConfigResourceType,
    name: str,
    changes: Mapping[str, str | None],
    *,
    validate_only: bool = False,
) -> None:
    """Sets the configs of a resource. The value None restores a default."""
    from pykbroker.protocol.messages import incremental_alter_configs as messages

    configs = [
        messages.AlterableConfig(key, AlterConfigOp.DELETE if value is None else AlterConfigOp.SET, value)
        for key, value in changes.items()
    ]
    resource = messages.AlterConfigsResource(kind, name, configs)
    request = messages.IncrementalAlterConfigsRequest([resource], validate_only)
    check_all(client.send(request, _broker_of(kind, name)).responses)


def describe_configs(
    client: Client,
    kind: ConfigResourceType,
    name: str,
    keys: list[str] | None = None,
    *,
    with_synonyms: bool = False,
    node_id: int | None = None,
) -> DescribeConfigsResult:
    """Returns the result for a resource, whose error code the caller checks. Does not retry."""
    from pykbroker.protocol.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResource

    request = DescribeConfigsRequest([DescribeConfigsResource(kind, name, keys)], include_synonyms=with_synonyms)
    response = client.send_once(request, _broker_of(kind, name) if node_id is None else node_id)
    if not response.results:
        raise BrokerError(ErrorCode.UNSUPPORTED_VERSION, "the response to DescribeConfigs is empty")
    result: DescribeConfigsResult = response.results[0]
    return result


def describe_all_configs(client: Client, kind: ConfigResourceType, names: list[str]) -> list[DescribeConfigsResult]:
    """Like describe_configs(), for several topics or one broker."""
    from pykbroker.protocol.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResource

    request = DescribeConfigsRequest([DescribeConfigsResource(kind, name, None) for name in names])
    return list(client.send_once(request, _broker_of(kind, names[0])).results)


def _broker_of(kind: ConfigResourceType, name: str) -> int | None:
    """Returns the broker that must get a request about this resource, or None if any broker may."""
    return int(name) if kind == ConfigResourceType.BROKER and name else None


def describe_quorum(client: Client, node_id: int | None = None) -> DescribeQuorumResponse:
    """Returns the active controller's description of the metadata quorum. Does not retry."""
    from pykbroker.protocol.messages import describe_quorum as messages

    request = messages.DescribeQuorumRequest([messages.TopicData("__cluster_metadata", [messages.PartitionData(0)])])
    response: DescribeQuorumResponse = client.send_once(request, node_id)
    check_all([response])
    check_all(partition for topic in response.topics for partition in topic.partitions)
    return response


def delete_group(client: Client, name: str) -> Any:
    """Returns the result for the group, whose error code the caller checks."""
    from pykbroker.protocol.messages.delete_groups import DeleteGroupsRequest

    request = DeleteGroupsRequest([name])
    return client.send_to_coordinator(request, name, lambda response: response.results[0].error_code).results[0]


def remove_members(client: Client, group: str, member_ids: Collection[str] | None = None) -> list[str]:
    """Removes these members, or all, from a group of any type. Returns the ids of the members that it has removed.

    A member that is still running joins again. A group that does not exist has no members.
    """
    for describe, leave in _DESCRIBE_AND_LEAVE.items():
        if members := _member_ids(client, group, describe):
            chosen = [member_id for member_id in members if member_ids is None or member_id in member_ids]
            results = _leave(client, group, leave, chosen) if chosen else {}
            check_all(result for result in results.values() if result.error_code != ErrorCode.UNKNOWN_MEMBER_ID)
            return [member_id for member_id, result in results.items() if not result.error_code]
    return []


def _member_ids(client: Client, group: str, describe: ApiKey) -> list[str]:
    """Returns no members if the group is not of the type that `describe` is for."""
    if describe not in client.api_versions():
        return []
    request: Any = request_class(describe)
    [entry] = client.send_to_coordinator(request([group]), group, lambda response: response.groups[0].error_code).groups
    if entry.error_code not in (ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.UNSUPPORTED_VERSION):
        check_all([entry])
    return [member.member_id for member in entry.members]


def _leave(client: Client, group: str, leave: ApiKey, member_ids: list[str]) -> dict[str, Any]:
    """Leaves the group on behalf of the members. Returns their results, whose error codes the caller checks."""
    from pykbroker.protocol.messages.leave_group import MemberIdentity

    request: Any = request_class(leave)
    if leave != ApiKey.LEAVE_GROUP:
        return {
            member_id: client.send_to_coordinator(request(group, member_id, _LEAVE_EPOCH), group)
            for member_id in member_ids
        }
    members = [MemberIdentity(member_id, reason=_REMOVAL_REASON) for member_id in member_ids]
    response = client.send_to_coordinator(request(group, members=members), group)
    check_all([response])
    return dict(zip(member_ids, response.members, strict=True))
