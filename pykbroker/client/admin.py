"""Creates, alters and deletes topics, configs and groups. Kafka: KafkaAdminClient.

All functions raise ClientError, which is a BrokerError if the broker rejects the change. Each function imports its own
messages, because start-up time is import time.
"""

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from pykbroker.client.cluster import Client
from pykbroker.client.errors import BrokerError, check_all
from pykbroker.protocol.enums import AlterConfigOp, ConfigResourceType
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.protocol.messages.describe_configs import DescribeConfigsResult
    from pykbroker.protocol.messages.describe_quorum import DescribeQuorumResponse

DEFAULT = -1  # selects the broker's default partition count or replication factor
_LAST_DELETE_WITH_NAMES = 5  # the last version of DeleteTopics that has a plain list of names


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
) -> "DescribeConfigsResult":
    """Returns the result for a resource, whose error code the caller checks. Does not retry."""
    from pykbroker.protocol.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResource

    request = DescribeConfigsRequest([DescribeConfigsResource(kind, name, keys)], include_synonyms=with_synonyms)
    response = client.send_once(request, _broker_of(kind, name) if node_id is None else node_id)
    if not response.results:
        raise BrokerError(ErrorCode.UNSUPPORTED_VERSION, "the response to DescribeConfigs is empty")
    result: DescribeConfigsResult = response.results[0]
    return result


def describe_all_configs(client: Client, kind: ConfigResourceType, names: list[str]) -> "list[DescribeConfigsResult]":
    """Like describe_configs(), for several topics or one broker."""
    from pykbroker.protocol.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResource

    request = DescribeConfigsRequest([DescribeConfigsResource(kind, name, None) for name in names])
    return list(client.send_once(request, _broker_of(kind, names[0])).results)


def _broker_of(kind: ConfigResourceType, name: str) -> int | None:
    """Returns the broker that must get a request about this resource, or None if any broker may."""
    return int(name) if kind == ConfigResourceType.BROKER and name else None


def describe_quorum(client: Client, node_id: int | None = None) -> "DescribeQuorumResponse":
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
