"""Creates, alters and deletes topics on any Kafka. All functions raise Failure or ClientError."""

from collections.abc import Mapping
from typing import Any

from pykbroker.cli.client import topic_facts
from pykbroker.cli.client.connection import check
from pykbroker.client import Client
from pykbroker.client.errors import BrokerError
from pykbroker.client.offsets import END, list_offsets
from pykbroker.protocol.enums import AlterConfigOp, ConfigResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages import incremental_alter_configs as alter
from pykbroker.protocol.messages.create_partitions import CreatePartitionsRequest, CreatePartitionsTopic
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreatableTopicConfig, CreateTopicsRequest
from pykbroker.protocol.messages.delete_topics import DeleteTopicsRequest
from pykbroker.state.model import Topic

DEFAULT = -1  # selects the broker's default partition count or replication factor
_DELETE_VERSION = 5  # the last version that has a plain list of names
_TIMEOUT_MS = 25_000  # less than the client's request timeout, so that the broker's reason arrives


def create(kafka: Client, name: str, partitions: int, configs: dict[str, str], replicas: int = DEFAULT) -> Topic:
    """Creates the topic and waits until each partition has a leader."""
    result = _create(kafka, name, partitions, configs, replicas, is_trial=False)
    check(name, result.error_code, result.error_message)
    return when_ready(kafka, name)


def config_rejection(kafka: Client, name: str, configs: dict[str, str]) -> str | None:
    """Returns the broker's reason for rejecting a new topic's configs. create() reports any other problem."""
    result = _create(kafka, name, 1, configs, DEFAULT, is_trial=True)
    return str(result.error_message or "invalid config") if result.error_code == ErrorCode.INVALID_CONFIG else None


def _create(
    kafka: Client, name: str, partitions: int, configs: dict[str, str], replicas: int, *, is_trial: bool
) -> Any:
    topic = CreatableTopic(
        name, partitions, replicas, configs=[CreatableTopicConfig(*pair) for pair in configs.items()]
    )
    request = CreateTopicsRequest([topic], _TIMEOUT_MS, is_trial)
    return kafka.send_to_controller(request, lambda response: response.topics[0].error_code).topics[0]


def when_ready(kafka: Client, name: str, partitions: int = 1) -> Topic:
    """Waits until the brokers serve the new partitions, which is shortly after the controller has responded."""

    def look() -> Topic:
        found = topic_facts.find(kafka, [name])
        if name not in found or len(found[name].partitions) < partitions:
            raise BrokerError(ErrorCode.LEADER_NOT_AVAILABLE, f"the new partitions of {name} are not ready yet")
        list_offsets(kafka, topic_facts.with_leader(found.values()), END)
        return found[name]

    return kafka.retry(look)


def alter_configs(kafka: Client, name: str, changes: Mapping[str, str | None], *, is_trial: bool) -> None:
    """Sets the configs. The value None restores a default."""
    configs = [
        alter.AlterableConfig(key, AlterConfigOp.DELETE if value is None else AlterConfigOp.SET, value)
        for key, value in changes.items()
    ]
    resource = alter.AlterConfigsResource(ConfigResourceType.TOPIC, name, configs)
    [result] = kafka.send(alter.IncrementalAlterConfigsRequest([resource], is_trial)).responses
    check(name, result.error_code, result.error_message)


def add_partitions(kafka: Client, name: str, total: int, *, is_trial: bool) -> None:
    request = CreatePartitionsRequest([CreatePartitionsTopic(name, total, None)], _TIMEOUT_MS, is_trial)
    [result] = kafka.send_to_controller(request, lambda response: response.results[0].error_code).results
    check(name, result.error_code, result.error_message)


def delete(kafka: Client, name: str) -> None:
    request = DeleteTopicsRequest(topic_names=[name], timeout_ms=_TIMEOUT_MS)
    [result] = kafka.send_to_controller(
        request, lambda response: response.responses[0].error_code, max_version=_DELETE_VERSION
    ).responses
    check(name, result.error_code, result.error_message)
