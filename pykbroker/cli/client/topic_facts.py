"""Fills state.model.Topic from the responses of any Kafka. No request here creates a topic."""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any, TypeVar

from pykbroker.cli.client.connection import check
from pykbroker.cli.client.screen import Failure, missing, remark
from pykbroker.client import Client, errors
from pykbroker.client.offsets import END, START, Offsets, by_leader, entries_of, list_offsets
from pykbroker.ids import TopicPartition
from pykbroker.metadata import topic_names
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.serde.position import Position
from pykbroker.state import model
from pykbroker.state.model import Partition, Topic
from pykbroker.text import words

if TYPE_CHECKING:
    from pykbroker.protocol.enums import ConfigResourceType
    from pykbroker.protocol.messages.metadata import MetadataResponseTopic

T = TypeVar("T")


def find(kafka: Client, names: Iterable[str] | None = None) -> dict[str, Topic]:
    """Returns the existing topics among `names`, or all topics if `names` is None. Offsets are not filled in."""
    topics = {}
    for entry in kafka.metadata(names).topics:
        name = entry.name or ""
        if entry.error_code == ErrorCode.INVALID_TOPIC_EXCEPTION:
            raise Failure(f"{words.name(name)} is not a valid topic name: use up to 249 of a-z A-Z 0-9 . _ -")
        if entry.error_code not in (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.LEADER_NOT_AVAILABLE):
            check(name, entry.error_code)
            topics[name] = topic_of(entry)
    return dict(sorted(topics.items()))


def topic_of(entry: "MetadataResponseTopic") -> Topic:
    partitions = {
        partition.partition_index: Partition(partition.leader_id, partition.replica_nodes, partition.isr_nodes)
        for partition in entry.partitions
    }
    return Topic(entry.name or "", entry.is_internal, dict(sorted(partitions.items())))


def is_hidden(topic: Topic) -> bool:
    """Returns whether commands leave the topic out unless the user names it."""
    return topic.is_internal or topic_names.is_hidden(topic.name)


def if_available(kafka: Client, attempt: Callable[[], T], subject: str) -> T | None:
    """Returns the result of an optional request, or None if the broker does not support it or rejects it."""
    try:
        return kafka.retry_optional(attempt, subject)
    except errors.BrokerError:
        return None


def require(kafka: Client, names: list[str]) -> list[Topic]:
    """Returns the topics. Raises Failure if one does not exist."""
    topics = find(kafka, names)
    for name in names:
        if name not in topics:
            raise missing("topic", name, find(kafka))
    return list(topics.values())


def with_leader(topics: Iterable[Topic]) -> list[TopicPartition]:
    return [TopicPartition(topic.name, n) for topic in topics for n, own in topic.partitions.items() if own.leader >= 0]


def skip_unreachable_brokers(kafka: Client) -> errors.ConnectionFailed | None:
    """Makes the functions here leave out listed brokers that stay unreachable. Returns the error of one, if any.

    Raises that error if no broker is reachable.
    """
    failures: dict[int, errors.ConnectionFailed] = {}

    def attempt() -> None:
        failures.clear()
        for broker in kafka.fetch_metadata([]).brokers:
            try:
                kafka.connection(broker.node_id)
            except errors.ConnectionFailed as failure:
                failures[broker.node_id] = failure
        if failures:
            raise failures[min(failures)]

    try:
        kafka.retry(attempt, purpose="the brokers")
    except errors.ConnectionFailed as error:
        if not 0 < len(failures) < len(kafka.listed):
            raise
        # A broker may have been fenced while the connection attempt timed out.
        kafka.skipped = {broker.node_id for broker in kafka.metadata([]).brokers} & failures.keys()
        return error if kafka.skipped else None
    return None


def _with_reachable_leader(kafka: Client, topics: list[Topic]) -> list[TopicPartition]:
    leaders = {(topic.name, number): own.leader for topic in topics for number, own in topic.partitions.items()}
    return [partition for partition in with_leader(topics) if leaders[partition] not in kafka.skipped]


def chosen(topics: Iterable[Topic], numbers: list[int] | None = None) -> list[TopicPartition]:
    """Returns partitions `numbers` (default: all) of each topic. Raises Failure if one is missing or has no leader."""
    partitions = []
    for topic in topics:
        for number in sorted(set(numbers or range(len(topic.partitions)))):
            if number not in topic.partitions:
                raise Failure(
                    f"{topic.name} has no partition {number}: its last partition is {len(topic.partitions) - 1}"
                )
            if topic.partitions[number].leader < 0:
                raise Failure(f"partition {number} of {topic.name} has no leader: start the brokers that hold it")
            partitions.append(TopicPartition(topic.name, number))
    return partitions


def with_offsets(kafka: Client, topics: list[Topic]) -> list[Topic]:
    """Adds the offsets of the partitions that have a leader. Their `records_end` is the high watermark."""
    led = _with_reachable_leader(kafka, topics)
    starts, ends = list_offsets(kafka, led, START), list_offsets(kafka, led, END)
    by_name = {topic.name: topic._replace(partitions=dict(topic.partitions)) for topic in topics}
    for key, end in ends.items():
        by_name[key.topic].set_offsets(key.partition, model.Offsets(starts[key], end, end))
    return list(by_name.values())


def offsets_at(kafka: Client, position: Position, ends: Offsets) -> Offsets:
    if position.kind == "time":
        at_time = list_offsets(kafka, ends, position.number)
        return {
            partition: at_time[partition] if 0 <= at_time[partition] < end else end for partition, end in ends.items()
        }
    starts = list_offsets(kafka, ends, START)
    return {partition: position.within(starts[partition], end) for partition, end in ends.items()}


def sizes(kafka: Client, topics: list[Topic]) -> dict[tuple[str, int], int]:
    """Returns the size in bytes of each partition's largest replica, where the broker reports it to this user."""
    from pykbroker.protocol.messages.describe_log_dirs import DescribableLogDirTopic, DescribeLogDirsRequest

    if not topics:
        return {}
    request = DescribeLogDirsRequest([DescribableLogDirTopic(topic.name, list(topic.partitions)) for topic in topics])
    largest: dict[tuple[str, int], int] = {}
    for response in (if_available(kafka, lambda: kafka.send_to_all_once(request), "log directories") or {}).values():
        for folder in response.results:
            for partition, entry in entries_of(folder.topics):
                largest[partition] = max(largest.get(partition, 0), entry.partition_size)
    return largest


def configs(kafka: Client, name: str, *, with_defaults: bool = False) -> dict[str, str]:
    """Returns the topic's config overrides, or all its configs `with_defaults`. Empty if they are not reported."""
    from pykbroker.protocol.enums import ConfigResourceType, ConfigSource

    return {
        entry.name: entry.value
        for entry in sorted(_configs(kafka, ConfigResourceType.TOPIC, name), key=lambda entry: entry.name)
        if entry.value is not None and (with_defaults or entry.config_source == ConfigSource.TOPIC_CONFIG)
    }


def broker_config(kafka: Client, name: str) -> str | None:
    """Returns a config of the broker with the lowest id, or None if it is not reported."""
    from pykbroker.protocol.enums import ConfigResourceType

    broker = min(broker.node_id for broker in kafka.metadata([]).brokers)
    entries = _configs(kafka, ConfigResourceType.BROKER, str(broker), [name])
    return next((entry.value for entry in entries if entry.name == name), None)


def _configs(kafka: Client, kind: "ConfigResourceType", name: str, keys: list[str] | None = None) -> list[Any]:
    """Returns the entries of DescribeConfigs. There are none if the broker lacks or rejects the request."""
    from pykbroker.client.admin import describe_configs

    def attempt() -> list[Any]:
        result = describe_configs(kafka, kind, name, keys)
        errors.check(result.error_code, result.error_message)
        return list(result.configs)

    return if_available(kafka, attempt, f"{kind.name.lower()} configs") or []


def producers(kafka: Client, topic: Topic) -> dict[int, int] | None:
    """Returns the last timestamp of each idempotent producer, by id. None if DescribeProducers is unavailable."""
    from pykbroker.protocol.messages.describe_producers import DescribeProducersRequest, TopicRequest

    def attempt() -> dict[int, int]:
        timestamps = []
        for leader, own in by_leader(kafka, dict.fromkeys(_with_reachable_leader(kafka, [topic]))).items():
            request = DescribeProducersRequest([TopicRequest(topic.name, [number for _, number in own])])
            for _, entry in entries_of(kafka.send_once(request, leader).topics):
                errors.check(entry.error_code, entry.error_message)
                timestamps += [(producer.producer_id, producer.last_timestamp) for producer in entry.active_producers]
        return dict(sorted(timestamps))

    return if_available(kafka, attempt, "producers")


def remark_on_open_transactions(kafka: Client, partitions: list[TopicPartition]) -> None:
    """Prints a notice if open transactions hide records from read_committed consumers."""
    ends, stable = list_offsets(kafka, partitions, END), list_offsets(kafka, partitions, END, "read_committed")
    if hidden := sum(max(0, ends[partition] - stable[partition]) for partition in partitions):
        remark(f"An open transaction hides the last {words.count(hidden, 'record')} from read_committed consumers.")
