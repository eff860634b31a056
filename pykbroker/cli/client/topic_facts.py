"""Fills state.model.Topic from the responses of any Kafka. No request here creates a topic."""

from collections.abc import Iterable
from typing import Any

from kafka import TopicPartition, errors
from kafka.admin import ConfigResource

from pykbroker.cli.client import kafka_python_patches
from pykbroker.cli.client.connection import Kafka, check
from pykbroker.cli.client.screen import Failure, missing, remark
from pykbroker.serde.position import Position
from pykbroker.state import model
from pykbroker.state.model import Partition, Topic
from pykbroker.text import words

START, END = -2, -1  # the ListOffsets timestamps for the earliest and latest offset
Offsets = dict[TopicPartition, int]


def find(kafka: Kafka, names: Iterable[str] | None = None) -> dict[str, Topic]:
    """Returns the existing topics among `names`, or all topics if `names` is None. Offsets are not filled in."""
    found = {}
    for row in kafka.ask(kafka.admin.describe_topics, None if names is None else list(names)):
        if row["error_code"] == errors.InvalidTopicError.errno:
            raise Failure(f"{words.name(row['name'])} is not a valid topic name: use up to 249 of a-z A-Z 0-9 . _ -")
        if row["error_code"] != errors.UnknownTopicOrPartitionError.errno:
            check(row["name"], row["error_code"])
            found[row["name"]] = _topic(row)
    return dict(sorted(found.items()))


def _topic(row: dict[str, Any]) -> Topic:
    partitions = {
        partition["partition_index"]: Partition(
            partition["leader_id"], partition["replica_nodes"], partition["isr_nodes"]
        )
        for partition in row["partitions"]
    }
    return Topic(row["name"], row["is_internal"], dict(sorted(partitions.items())))


def require(kafka: Kafka, names: list[str]) -> list[Topic]:
    """Returns the topics. Raises Failure if one does not exist."""
    found = find(kafka, names)
    for name in names:
        if name not in found:
            raise missing("topic", name, find(kafka))
    return list(found.values())


def with_leader(topics: Iterable[Topic]) -> list[TopicPartition]:
    return [TopicPartition(topic.name, n) for topic in topics for n, own in topic.partitions.items() if own.leader >= 0]


def chosen(topics: Iterable[Topic], numbers: list[int] | None = None) -> list[TopicPartition]:
    """Returns partitions `numbers` (default: all) of each topic. Raises Failure if one is missing or has no leader."""
    found = []
    for topic in topics:
        for number in sorted(set(numbers or range(len(topic.partitions)))):
            if number not in topic.partitions:
                raise Failure(f"{topic.name} has no partition {number}: its last is {len(topic.partitions) - 1}")
            if topic.partitions[number].leader < 0:
                raise Failure(f"partition {number} of {topic.name} has no leader: start the brokers that hold it")
            found.append(TopicPartition(topic.name, number))
    return found


def offsets(
    kafka: Kafka, partitions: Iterable[TopicPartition], time: int, isolation: str = "read_uncommitted"
) -> Offsets:
    found = kafka.ask(kafka.admin.list_partition_offsets, dict.fromkeys(partitions, time), isolation)
    return {partition: one.offset for partition, one in sorted(found.items())}


def with_offsets(kafka: Kafka, topics: list[Topic]) -> list[Topic]:
    """Adds the offsets of the partitions that have a leader. Their `records_end` is the high watermark."""
    led = with_leader(topics)
    starts, ends = offsets(kafka, led, START), offsets(kafka, led, END)
    by_name = {topic.name: topic._replace(partitions=dict(topic.partitions)) for topic in topics}
    for key, end in ends.items():
        by_name[key.topic].set_offsets(key.partition, model.Offsets(starts[key], end, end))
    return list(by_name.values())


def offsets_at(kafka: Kafka, position: Position, ends: Offsets) -> Offsets:
    if position.kind == "time":
        found = offsets(kafka, ends, position.number)
        return {partition: found[partition] if 0 <= found[partition] < end else end for partition, end in ends.items()}
    starts = offsets(kafka, ends, START)
    return {partition: position.within(starts[partition], end) for partition, end in ends.items()}


def sizes(kafka: Kafka, topics: list[Topic]) -> dict[TopicPartition, int]:
    """Returns the size in bytes of each partition's largest replica, where the broker reports it to this user."""
    wanted = {topic.name: list(range(len(topic.partitions))) for topic in topics}
    try:
        brokers = kafka.ask(kafka.admin.describe_log_dirs, wanted)
    except errors.IncompatibleBrokerVersion:
        return {}
    found: dict[TopicPartition, int] = {}
    for topic in (topic for broker in brokers for folder in broker["log_dirs"] for topic in folder["topics"]):
        for row in topic["partitions"]:
            partition = TopicPartition(topic["name"], row["partition_index"])
            found[partition] = max(found.get(partition, 0), row["partition_size"])
    return found


def configs(kafka: Kafka, name: str, *, with_defaults: bool = False) -> dict[str, str]:
    """Returns the topic's config overrides, or all its configs `with_defaults`. Empty if ACLs hide them."""
    rows = kafka.ask(kafka.admin.describe_configs, [ConfigResource("topic", name)], False, "all")["topic"][name]
    return {
        key: row["value"]
        for key, row in sorted(rows.items())
        if row["value"] is not None and (with_defaults or row["config_source"] == "DYNAMIC_TOPIC_CONFIG")
    }


def broker_config(kafka: Kafka, name: str) -> str | None:
    """Returns a config of the broker with the lowest id, or None if ACLs hide it."""
    broker = str(min(kafka_python_patches.advertised(kafka.admin)))
    rows = kafka.ask(kafka.admin.describe_configs, [ConfigResource("broker", broker, [name])], False, "all")
    value: str | None = rows["broker"][broker].get(name, {}).get("value")
    return value


def producers(kafka: Kafka, topic: Topic) -> dict[int, int] | None:
    """Returns the last timestamp of each idempotent producer, by id. None if DescribeProducers is unavailable."""
    try:
        found = kafka.ask(kafka.admin.describe_producers, with_leader([topic]))
    except (errors.IncompatibleBrokerVersion, errors.AuthorizationError):
        return None
    return dict(sorted((one.producer_id, one.last_timestamp) for own in found.values() for one in own.active_producers))


def remark_on_open_transactions(kafka: Kafka, partitions: list[TopicPartition]) -> None:
    """Prints a notice if open transactions hide records from read_committed consumers."""
    ends, stable = offsets(kafka, partitions, END), offsets(kafka, partitions, END, "read_committed")
    if hidden := sum(max(0, ends[partition] - stable[partition]) for partition in partitions):
        remark(f"An open transaction holds back the last {words.count(hidden, 'record')}.")
