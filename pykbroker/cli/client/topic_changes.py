"""Creates, alters, purges and deletes topics on any Kafka. All functions raise Failure or ClientError."""

from collections.abc import Mapping

from pykbroker.cli.client import topic_facts
from pykbroker.cli.client.connection import errors_about
from pykbroker.cli.client.screen import Failure
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.enums import ConfigResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words
from pykbroker.workbench.client import Client, admin
from pykbroker.workbench.client.errors import BrokerError, check
from pykbroker.workbench.client.offsets import END, by_leader, entries_of, list_offsets
from pykbroker.workbench.state.model import Topic
from pykbroker.workbench.state.replicas import too_many_replicas_advice

MIN_ISR = "min.insync.replicas"
_FIRST_PRODUCE_OF_3_7 = 10
_TO_HIGH_WATERMARK = -1


def create(kafka: Client, name: str, partitions: int, configs: dict[str, str], replicas: int = admin.DEFAULT) -> Topic:
    """Creates the topic and waits until each partition has a leader."""
    with errors_about(name):
        try:
            admin.create_topic(kafka, name, partitions, replicas, configs)
        except BrokerError as error:
            if advice := too_many_replicas_advice(error.code, replicas):
                raise Failure(f"{name}: {words.ended(error)} {advice}") from None
            raise
    return when_ready(kafka, name)


def config_rejection(kafka: Client, name: str, configs: dict[str, str]) -> str | None:
    """Returns the broker's reason for rejecting a new topic's configs. create() reports any other problem."""
    try:
        admin.create_topic(kafka, name, 1, admin.DEFAULT, configs, validate_only=True)
    except BrokerError as error:
        if error.code == ErrorCode.INVALID_CONFIG:
            return error.detail or "invalid config"
        # A service's policy may also reject the partition or replica count, whatever the configs are.
        if error.code == ErrorCode.POLICY_VIOLATION and configs and _policy_allows(kafka, name):
            return error.detail or "policy violation"
    return None


def _policy_allows(kafka: Client, name: str) -> bool:
    try:
        admin.create_topic(kafka, name, 1, admin.DEFAULT, {}, validate_only=True)
    except BrokerError:
        return False
    return True


def planned_configs(kafka: Client, name: str, partitions: int, configs: dict[str, str]) -> dict[str, str]:
    """Returns `configs` with the defaults that a new topic would get, as far as the broker shows them."""
    with errors_about(name):
        return configs | admin.create_topic(kafka, name, partitions, admin.DEFAULT, configs, validate_only=True)


def binding_min_isr(client: Client, topics: list[str]) -> dict[str, int | None]:
    """Returns min.insync.replicas by topic, unless the release lowers it to the replica count, as 3.7 and later do.

    A value that cannot be read is None.
    """
    if not topics or client.api_versions()[ApiKey.PRODUCE][1] >= _FIRST_PRODUCE_OF_3_7:
        return {}
    results = client.retry(lambda: admin.describe_all_configs(client, ConfigResourceType.TOPIC, topics))
    return {
        result.resource_name: next((int(e.value) for e in result.configs if e.name == MIN_ISR and e.value), None)
        for result in results
    }


def set_configs(kafka: Client, topic: Topic, configs: Mapping[str, str | None]) -> None:
    """Sets the configs, and waits until the leaders apply them, which is shortly after the controller has responded."""

    def check_leaders() -> None:
        for leader in {partition.leader for partition in topic.partitions.values() if partition.leader >= 0}:
            result = admin.describe_configs(kafka, ConfigResourceType.TOPIC, topic.name, list(configs), node_id=leader)
            if any(configs.get(entry.name) not in (None, entry.value) for entry in result.configs):
                raise BrokerError(ErrorCode.LEADER_NOT_AVAILABLE, f"broker {leader} lacks the new configs")

    with errors_about(topic.name):
        admin.alter_configs(kafka, ConfigResourceType.TOPIC, topic.name, configs)
        kafka.retry(check_leaders)


def when_ready(kafka: Client, name: str, partitions: int = 1) -> Topic:
    """Waits until the brokers serve the new partitions, which is shortly after the controller has responded."""

    def ready_topic() -> Topic:
        topics = topic_facts.find(kafka, [name])
        if name not in topics or len(topics[name].partitions) < partitions:
            raise BrokerError(ErrorCode.LEADER_NOT_AVAILABLE, f"the new partitions of {name} are not ready yet")
        list_offsets(kafka, topic_facts.with_leader(topics.values()), END)
        return topics[name]

    return kafka.retry(ready_topic)


def alter(kafka: Client, topic: Topic, changes: Mapping[str, str | None], partitions: int) -> None:
    """Sets the configs and the partition count, and waits for new partitions. The value None restores a default."""
    name = topic.name
    with errors_about(name):
        # The first pass only validates, so that an invalid config or partition count changes nothing.
        for validate_only in (True, False):
            if changes:
                admin.alter_configs(kafka, ConfigResourceType.TOPIC, name, changes, validate_only=validate_only)
            if partitions != len(topic.partitions):
                admin.add_partitions(kafka, {name: admin.NewPartitions(partitions)}, validate_only=validate_only)
    when_ready(kafka, name, partitions)


def delete(kafka: Client, name: str) -> None:
    with errors_about(name):
        admin.delete_topics(kafka, [name])


def purge(kafka: Client, topic: Topic) -> None:
    """Deletes all records up to the high watermarks. Raises BrokerError unless all live replicas have done so."""
    from pykbroker.protocol.messages import delete_records as messages

    left = dict.fromkeys(topic_facts.chosen([topic]))

    def attempt() -> None:
        for leader, own in by_leader(kafka, left).items():
            partitions = [messages.DeleteRecordsPartition(number, _TO_HIGH_WATERMARK) for _, number in own]
            topics = [messages.DeleteRecordsTopic(topic.name, partitions)]
            response = kafka.send_once(messages.DeleteRecordsRequest(topics, kafka.broker_timeout_ms), leader)
            for partition, entry in entries_of(response.topics):
                check(entry.error_code)
                left.pop(partition, None)
        if left:
            raise BrokerError(ErrorCode.UNKNOWN_SERVER_ERROR, f"the response to DeleteRecords lacks {min(left)}")

    kafka.retry(attempt, purpose="the leaders of the partitions")
