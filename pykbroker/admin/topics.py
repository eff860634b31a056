"""Topics: created and described without a client."""

from difflib import get_close_matches
from itertools import count
from typing import NamedTuple

from pykbroker.admin.local.cluster import LocalCluster, Part
from pykbroker.admin.operation import operation
from pykbroker.admin.reader import led_partitions
from pykbroker.errors import KafkaError
from pykbroker.metadata.topic_names import is_internal
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreatableTopicConfig, CreateTopicsRequest
from pykbroker.protocol.messages.delete_topics import DeleteTopicsRequest, DeleteTopicState

PATIENCE = 10  # seconds for what the brokers do among themselves
BROKER_DEFAULT = -1  # of partitions and replicas


class Topic(NamedTuple):
    """`settings`: those of its own. `offsets`: log start and end of each partition that has a leader."""

    partitions: int
    replicas: int
    settings: dict[str, str]
    offsets: dict[int, tuple[int, int]]


class _Names(Part):
    def __init__(self, kit: LocalCluster) -> None:
        super().__init__(kit)
        self.fresh = (f"topic-{number}" for number in count(1))


@operation
async def create_topic(
    kit: LocalCluster,
    name: str | None = None,
    partitions: int = 1,
    replicas: int = 1,
    settings: dict[str, str] | None = None,
) -> str:
    """Creates a topic and returns its name, a fresh one where none is given. An equal topic may exist already."""
    if name is None:
        name = next(one for one in kit.part(_Names).fresh if one not in kit.nodes.any().broker.image.topics)
    if not await ensure_topic(kit, name, partitions, replicas, settings or {}):
        there = await describe_topic(kit, name)
        if there[:3] != (partitions, replicas, settings or {}):
            how = f"partitions={there.partitions}, replicas={there.replicas}, settings={there.settings}"
            raise KafkaError(ErrorCode.TOPIC_ALREADY_EXISTS, f"Topic {name!r} already exists, with {how}")
    return name


def creation_request(name: str, partitions: int, replicas: int, settings: dict[str, str]) -> CreateTopicsRequest:
    configs = [CreatableTopicConfig(name=key, value=value) for key, value in settings.items()]
    topic = CreatableTopic(name=name, num_partitions=partitions, replication_factor=replicas, configs=configs)
    return CreateTopicsRequest(topics=[topic], timeout_ms=PATIENCE * 1000)


async def ensure_topic(kit: LocalCluster, name: str, partitions: int, replicas: int, settings: dict[str, str]) -> bool:
    """Returns when all brokers know the topic; True: it is new. Raises KafkaError."""
    [row] = (await kit.nodes.any().client.ask(creation_request(name, partitions, replicas, settings))).topics
    if row.error_code not in (ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS):
        raise KafkaError(ErrorCode(row.error_code), row.error_message)

    def is_known() -> bool | None:
        is_led = sum(1 for _ in led_partitions(kit.nodes, name)) >= row.num_partitions
        return (is_led and all(name in node.broker.image.topics for node in kit.nodes.serving())) or None

    await kit.wait(is_known, lambda: f"not all brokers know the topic {name}", PATIENCE)
    return not row.error_code


@operation
async def delete_topic(kit: LocalCluster, topic: str) -> None:
    """Deletes a topic with its records and the groups' offsets for it, and returns when no broker has it."""
    request = DeleteTopicsRequest(topics=[DeleteTopicState(name=topic)], timeout_ms=PATIENCE * 1000)
    [result] = (await kit.nodes.any().client.ask(request)).responses
    if result.error_code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
        raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, await no_such_topic(kit, topic))
    if result.error_code:
        raise KafkaError(ErrorCode(result.error_code), result.error_message)

    def is_gone() -> bool | None:
        # The id decides, because a client may have created the topic again.
        known = (node.broker.image.topics.get(topic) for node in kit.nodes.serving())
        return all(found is None or found.id != result.topic_id for found in known) or None

    await kit.wait(is_gone, lambda: f"a broker still has the topic {topic}", PATIENCE)


@operation
async def topics(kit: LocalCluster) -> list[str]:
    """The names of all topics, without Kafka's internal ones."""
    return sorted(topic.name for topic in kit.nodes.any().broker.image.topics if not is_internal(topic.name))


@operation
async def describe_topic(kit: LocalCluster, topic: str) -> Topic:
    """The topic's partitions, replicas, own settings and offsets."""
    image = kit.nodes.any().broker.image
    found = image.topics.get(topic)
    if found is None:
        raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, await no_such_topic(kit, topic))
    logs = {one.topic_partition.partition: one.log for one in led_partitions(kit.nodes, topic)}
    offsets = {number: (logs[number].log_start_offset, logs[number].log_end_offset) for number in sorted(logs)}
    return Topic(len(found.partitions), len(found.partitions[0].replicas), dict(image.configs.topic(topic)), offsets)


async def no_such_topic(kit: LocalCluster, topic: str) -> str:
    similar = get_close_matches(topic, await topics(kit), 1, 0.75)
    return f"there is no topic {topic!r}" + (f", but {similar[0]!r}" if similar else "")
