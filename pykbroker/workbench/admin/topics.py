"""Creates, alters, deletes and describes topics."""

from collections.abc import Awaitable, Callable, Iterable
from itertools import count
from time import monotonic
from typing import NamedTuple

from pykbroker.broker.config.known_names import LOWERED
from pykbroker.broker.metadata.topic_names import SCHEMAS_TOPIC, is_hidden, why_unalterable, why_undeletable
from pykbroker.broker.pending import Turn, in_steps, in_turns
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AlterConfigOp, ConfigResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreatableTopicConfig, CreateTopicsRequest
from pykbroker.protocol.messages.delete_topics import DeleteTopicsRequest, DeleteTopicState
from pykbroker.text.near_names import most_similar
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call, operation
from pykbroker.workbench.admin.records.remote_partitions import remote_offsets
from pykbroker.workbench.admin.timing.markers import require_markers
from pykbroker.workbench.state import model
from pykbroker.workbench.state.lag import uncounted
from pykbroker.workbench.state.topics import RecordCounter, count_from, led_logs, offsets_of, read_topic, with_count

TIMEOUT = 10  # seconds for the brokers to agree on a change
BROKER_DEFAULT = -1  # As a partition count or replication factor, this selects the broker's default.
MAX_HEADERS = 30_000  # batch headers that one call may read to count records, which takes about 0.1 s
CountFrom = tuple[str, int, int]  # a topic, a partition and an offset


class Topic(NamedTuple):
    """`settings`: the topic's own configs. `offsets`: log start and end of each partition that has a leader."""

    partitions: int
    replicas: int
    settings: dict[str, str]
    offsets: dict[int, tuple[int, int]]


class _FreshNames:
    def __init__(self, _: Cluster) -> None:
        self.names = (f"topic-{number}" for number in count(1))


class ProjectTopics:
    """The project file that a kit has started from, by the names of the topics that it declares."""

    def __init__(self, _: Cluster) -> None:
        self.files: dict[str, str] = {}


class PartitionChoices:
    """The partitions and partition counts that a test has given. Shaking changes only what the test has left open.

    `choose` returns another count for an uncounted topic, or None.
    """

    def __init__(self, _: Cluster) -> None:
        self.uncounted: dict[str, None] = {}  # the topics that were created without a count, in order
        self.counted: set[str] = set()
        self.named: set[str] = set()  # the topics of which a call has named a partition
        self.described: set[str] = set()
        self.choose: Callable[[str], Awaitable[int | None]] | None = None

    async def count_for(self, name: str, default: int) -> int:
        """Returns the partition count of a topic for which the test gives none."""
        self.uncounted.setdefault(name)
        return (await self.choose(name) if self.choose else None) or default


@operation
async def create_topic(
    cluster: Cluster,
    name: str | None = None,
    partitions: int | None = None,
    replicas: int = 1,
    settings: dict[str, str] | None = None,
) -> str:
    """Creates a topic and returns its name, which is generated if none is given. By default it has one partition.

    Succeeds if an identical topic exists already. A topic of a kit's project must match only the given arguments.
    """
    if name is None:
        taken = set(await topics(cluster))
        name = next(fresh for fresh in cluster.part(_FreshNames).names if fresh not in taken)
    choices = cluster.part(PartitionChoices)
    if (file := cluster.part(ProjectTopics).files.get(name)) and name in await topics(cluster):
        declared = await _described(cluster, name)
        replicas = declared.replicas if replicas == 1 else replicas  # 1 is the default
        settings = declared.settings | (settings or {})
        if partitions is None and (replicas, settings) == declared[1:3]:
            return name
    if partitions is None:
        partitions = await choices.count_for(name, 1)
    else:
        choices.counted.add(name)
    if not await ensure_topic(cluster, name, partitions, replicas, settings or {}):
        existing = await _described(cluster, name)
        if existing[:3] != (partitions, replicas, settings or {}):
            how = f"partitions={existing.partitions}, replicas={existing.replicas}, settings={existing.settings}"
            if file:
                how += f". {file} declares it: give other partitions in the kit's `topics`, or delete the topic first"
            raise KafkaError(ErrorCode.TOPIC_ALREADY_EXISTS, f"Topic {name!r} already exists, with {how}")
    return name


async def ensure_topic(
    cluster: Cluster, name: str, partitions: int, replicas: int, settings: dict[str, str], *, may_exist: bool = True
) -> bool:
    """Creates the topic and waits until all brokers serve it. Returns whether it is new. Raises KafkaError."""
    _check_counts(partitions, replicas)
    is_new = await cluster.brokers.call_any(request_creation, name, partitions, replicas, settings, may_exist)
    await _wait_until_served(cluster, name)
    return is_new


async def validate_creation(
    cluster: Cluster, name: str, partitions: int, replicas: int, settings: dict[str, str]
) -> None:
    """Raises the KafkaError of ensure_topic(), and creates nothing."""
    _check_counts(partitions, replicas)
    await cluster.brokers.call_any(request_creation, name, partitions, replicas, settings, True, True)


def _check_counts(partitions: int, replicas: int) -> None:
    if abs(partitions) >= 2**31 or abs(replicas) >= 2**15:
        raise ValueError("no topic can have that many partitions or replicas")


async def _wait_until_served(cluster: Cluster, name: str, partitions: int = 1) -> None:
    async def is_served() -> bool | None:
        return all((await cluster.brokers.call_all(serves_topic, name, partitions)).values()) or None

    what = "the topic" if partitions == 1 else "the new partitions of"
    _ = await cluster.wait(is_served, lambda: f"not all brokers know {what} {name}", TIMEOUT)


@broker_call
async def request_creation(
    local: LocalBroker,
    name: str,
    partitions: int,
    replicas: int,
    settings: dict[str, str],
    may_exist: bool,
    validate_only: bool = False,
) -> bool:
    configs = [CreatableTopicConfig(name=key, value=value) for key, value in settings.items()]
    topic = CreatableTopic(name=name, num_partitions=partitions, replication_factor=replicas, configs=configs)
    request = CreateTopicsRequest(topics=[topic], timeout_ms=TIMEOUT * 1000, validate_only=validate_only)
    [result] = (await local.client.ask(request)).topics
    if result.error_code and not (may_exist and result.error_code == ErrorCode.TOPIC_ALREADY_EXISTS):
        raise KafkaError(ErrorCode(result.error_code), result.error_message)
    return not result.error_code


@broker_call
async def serves_topic(local: LocalBroker, name: str, partitions: int = 1) -> bool:
    """Returns whether this broker knows at least `partitions` partitions, and leads those that it should."""
    broker = local.broker
    if (topic := broker.image.topics.get(name)) is None or len(topic.partitions) < partitions:
        return False
    if broker.replicas.is_dormant(name):
        return True
    led = {number for number, _ in led_logs(broker, name)}
    return all(number in led for number, partition in topic.partitions.items() if partition.leader == broker.node_id)


async def mark_lowered(cluster: Cluster, names: list[str]) -> None:
    """Keeps an earlier release from rejecting acks=all because of a replica count that pykbroker has chosen.

    Raises KafkaError.
    """
    if await cluster.brokers.call_any(add_lowered_marks, names):
        await cluster.spread()


@broker_call
async def add_lowered_marks(local: LocalBroker, names: list[str]) -> bool:
    """Returns whether a mark was added."""
    if local.broker.replicas.old_min_isr is None:
        return False
    from pykbroker.broker.controller_link.internal_replicas import is_lowered
    from pykbroker.protocol.messages import incremental_alter_configs as messages

    image = local.broker.image
    marks = [
        messages.AlterableConfig(LOWERED + name, AlterConfigOp.SET, str(topic.id))
        for name in names
        if (topic := image.topics.get(name)) is not None and not is_lowered(image, name)
    ]
    if marks:
        resource = messages.AlterConfigsResource(ConfigResourceType.BROKER, "", marks)
        [result] = (await local.client.ask(messages.IncrementalAlterConfigsRequest([resource]))).responses
        if result.error_code:
            raise KafkaError(ErrorCode(result.error_code), result.error_message)
    return bool(marks)


async def add_partitions(cluster: Cluster, name: str, total: int) -> None:
    """Raises the partition count to `total`, and waits until the brokers serve all partitions. Raises KafkaError."""
    if abs(total) >= 2**31:
        raise ValueError("no topic can have that many partitions")
    await cluster.brokers.call_any(request_partitions, name, total)
    await _wait_until_served(cluster, name, total)


@broker_call
async def request_partitions(local: LocalBroker, name: str, total: int) -> None:
    from pykbroker.protocol.messages.create_partitions import CreatePartitionsRequest, CreatePartitionsTopic

    request = CreatePartitionsRequest([CreatePartitionsTopic(name, total, None)], TIMEOUT * 1000)
    [result] = (await local.client.ask(request)).results
    if result.error_code:
        raise KafkaError(ErrorCode(result.error_code), result.error_message)


async def alter_configs(cluster: Cluster, name: str, changes: dict[str, str | None]) -> None:
    """Applies all changes to a topic's configs, or none. The value None restores a default.

    Raises KafkaError or ValueError.
    """
    if reason := why_unalterable(name, changes):
        raise ValueError(reason)
    await cluster.brokers.call_any(request_configs, name, changes)
    await cluster.spread()


@broker_call
async def request_configs(local: LocalBroker, name: str, changes: dict[str, str | None]) -> None:
    from pykbroker.protocol.messages import incremental_alter_configs as messages

    configs = [
        messages.AlterableConfig(key, AlterConfigOp.DELETE if value is None else AlterConfigOp.SET, value)
        for key, value in changes.items()
    ]
    resource = messages.AlterConfigsResource(ConfigResourceType.TOPIC, name, configs)
    [result] = (await local.client.ask(messages.IncrementalAlterConfigsRequest([resource]))).responses
    if result.error_code:
        raise KafkaError(ErrorCode(result.error_code), result.error_message)


@operation
async def delete_topic(cluster: Cluster, topic: str) -> None:
    """Deletes a topic with its records and the groups' offsets for it, and returns when no broker has it.

    Rejects the registry's `_schemas`.
    """
    if reason := why_undeletable(topic):
        raise ValueError(reason)
    if (deleted := await cluster.brokers.call_any(request_deletion, topic)) is None:
        raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, await no_such_topic(cluster, topic))

    async def is_gone() -> bool | None:
        # Compare topic ids, because a client may have created a topic of the same name again.
        return deleted not in (await cluster.brokers.call_all(topic_id, topic)).values() or None

    _ = await cluster.wait(is_gone, lambda: f"a broker still has the topic {topic}", TIMEOUT)


@broker_call
async def request_deletion(local: LocalBroker, name: str) -> str | None:
    """Returns the id of the deleted topic, or None if there is no such topic."""
    request = DeleteTopicsRequest(topics=[DeleteTopicState(name=name)], timeout_ms=TIMEOUT * 1000)
    [result] = (await local.client.ask(request)).responses
    if result.error_code not in (ErrorCode.NONE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION):
        raise KafkaError(ErrorCode(result.error_code), result.error_message)
    return None if result.error_code else str(result.topic_id)


@broker_call
async def topic_id(local: LocalBroker, name: str) -> str | None:
    topic = local.broker.image.topics.get(name)
    return None if topic is None else str(topic.id)


@operation
async def topics(cluster: Cluster) -> list[str]:
    """Returns the names of all topics, except Kafka's internal ones and the registry's `_schemas`."""
    return await cluster.brokers.call_any(topic_names)


@broker_call
async def topic_names(local: LocalBroker) -> list[str]:
    names = local.broker.image.topics.names()
    return sorted(name for name in names if not is_hidden(name) and name != SCHEMAS_TOPIC)


@operation
async def describe_topic(cluster: Cluster, topic: str) -> Topic:
    """Returns the topic's partitions, replicas, own settings and offsets."""
    cluster.part(PartitionChoices).described.add(topic)
    await require_markers(cluster, [topic])
    return await _described(cluster, topic)


async def _described(cluster: Cluster, topic: str) -> Topic:
    if (described := (await describe_topics(cluster, [topic])).get(topic)) is None:
        raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, await no_such_topic(cluster, topic))
    ranges = {number: (offsets.start, offsets.log_end) for number, offsets in described.offsets.items()}
    return Topic(len(described.partitions), len(described.partitions[0].replicas), dict(described.settings), ranges)


async def describe_topics(
    cluster: Cluster, names: list[str], *, read_committed: bool = False, readers: Iterable[model.Group] = ()
) -> dict[str, model.Topic]:
    """Returns those of the topics that a serving broker knows, with the offsets from all leaders.

    Unless `read_committed`, which waits use, it counts the records, and those that the `readers` have not read.
    """
    merged: dict[str, model.Topic] = {}
    for reported in (await cluster.brokers.call_all(read_topics, names, read_committed)).values():
        for topic in reported:
            if (first := merged.setdefault(topic.name, topic)).id == topic.id:
                first.partitions.update({number: topic.partitions[number] for number in topic.offsets})
    for leader in cluster.other_brokers if merged else ():
        for name, number, offsets in await cluster.brokers.call_any(remote_offsets, leader, [*merged], read_committed):
            if number in merged[name].partitions:
                merged[name].set_offsets(number, offsets)
    wanted = [(*partition, offset) for partition, offsets in uncounted(readers, merged).items() for offset in offsets]
    for (name, number, offset), counted in (await count_records(cluster, wanted)).items():
        merged[name].add_counts(number, {offset: counted})
    return merged


async def count_records(cluster: Cluster, wanted: list[CountFrom]) -> dict[CountFrom, model.Count]:
    """Returns the records from each offset on, as far as the serving leaders have counted them already."""
    reported = await cluster.brokers.call_all(read_counts, wanted) if wanted else {}
    return {key: counted for rows in reported.values() for key, counted in rows}


@broker_call
async def read_counts(local: LocalBroker, wanted: list[CountFrom]) -> list[tuple[CountFrom, model.Count]]:
    return await in_turns(
        ((name, number, offset), count_from(partition.log, offset))
        for name, number, offset in wanted
        if (partition := local.broker.replicas.find(name, number)) is not None and partition.is_leader
    )


@broker_call
async def read_topics(local: LocalBroker, names: list[str], read_committed: bool) -> list[model.Topic]:
    """Returns the topics with the offsets of the partitions that this broker leads."""
    known = [topic for topic in await in_turns(read_topic(local.broker, name) for name in names) if topic]
    if not read_committed:
        counter = RecordCounter(local.broker, MAX_HEADERS)
        await in_steps((step for topic in known for step in counter.catch_up(topic.name)), Turn(monotonic))
    await in_turns(
        topic.set_offsets(number, with_count(log, offsets_of(log, read_committed=read_committed)))
        for topic in known
        for number, log in led_logs(local.broker, topic.name)
        if number in topic.partitions  # partitions may have been added meanwhile
    )
    return known


async def no_such_topic(cluster: Cluster, topic: str) -> str:
    similar = most_similar(topic, await topics(cluster), 0.75)
    return f"there is no topic {topic!r}" + (f", but {similar!r}" if similar else "")
