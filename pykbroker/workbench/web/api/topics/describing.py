"""Describes one topic: its partitions, its configs, and the groups' offsets in it."""

from functools import partial
from typing import NamedTuple

from pykbroker.broker.metadata.topic_names import loss_warning
from pykbroker.broker.pending import in_thread
from pykbroker.protocol.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResource
from pykbroker.text.near_names import closest
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.topics import describe_topics
from pykbroker.workbench.state.model import Count
from pykbroker.workbench.state.topics import read_topic
from pykbroker.workbench.web.api.endpoint import endpoint
from pykbroker.workbench.web.api.flow.sampling import Flow
from pykbroker.workbench.web.api.listing import page_of
from pykbroker.workbench.web.api.topics.listing import names_at

_TOPIC_RESOURCE = 2
_TOPIC_SOURCE, _DEFAULT_SOURCE = 1, 5


class TopicConfig(NamedTuple):
    """`is_own`: set for this topic, not for the broker."""

    name: str
    value: str | None
    is_own: bool


class ListedPartition(NamedTuple):
    """A partition. `end` is the high watermark. Offsets and size are null if the leader is unreachable."""

    partition: int
    leader: int | None
    replicas: list[int]
    isr: list[int]
    start: int | None = None
    end: int | None = None
    size: int | None = None


class TopicDescription(NamedTuple):
    """A topic. `listed`: one page of its partitions. `configs`: those that differ from Kafka's defaults.

    A retention of -1 means no limit. `deleted`: the sum of the log start offsets. `writers`: up to 20 client ids. The
    other fields are as in GET /api/topics/list. `loss_warning` says what else is damaged if the records are deleted.
    """

    name: str
    id: str
    is_internal: bool
    partitions: int
    listed: list[ListedPartition]
    configs: list[TopicConfig]
    cleanup_policy: list[str]
    retention_ms: int
    retention_bytes: int
    records: int = 0
    size: int = 0
    deleted: int = 0
    is_cut_by_retention: bool = False
    rate: float = 0.0
    writers: tuple[str, ...] = ()
    readers: tuple[str, ...] = ()
    loss_warning: str | None = None
    readable: Count = Count()


class TopicAnswer(NamedTuple):
    """`topic` is null if it does not exist. `near` then lists topics with similar names."""

    topic: TopicDescription | None
    near: list[str]


class GroupPosition(NamedTuple):
    """A group's committed offset, which is the next that it will read."""

    group: str
    offset: int


@endpoint("GET", "/api/topics/describe")
async def one_topic(cluster: Cluster, name: str, skip: int = 0, limit: int = 100) -> TopicAnswer:
    """Describes one topic. `skip` and `limit` page through its partitions."""
    topic = await cluster.brokers.call_any(metadata_of, name, skip, limit)
    picture = await cluster.part(Flow).picture()
    if topic is None:
        return TopicAnswer(None, await in_thread(partial(closest, name, list(picture.topics))))
    described = (await describe_topics(cluster, [name])).get(name)
    logs = described.offsets if described else {}
    topic = topic._replace(
        listed=[
            row._replace(start=log.start, end=log.end, size=log.size) if (log := logs.get(row.partition)) else row
            for row in topic.listed
        ],
        records=sum(log.end - log.start for log in logs.values()),
        readable=described.readable if described else Count(),
        size=sum(log.size for log in logs.values()),
        deleted=sum(log.start for log in logs.values()),
        is_cut_by_retention=any(log.is_cut_by_retention for log in logs.values()),
        rate=picture.topics[name].rate if name in picture.topics else 0.0,
        writers=tuple(names_at(picture.writers, name)),
        readers=tuple(names_at(picture.readers, name)),
        loss_warning=loss_warning(name),
    )
    return TopicAnswer(topic, [])


@endpoint("GET", "/api/topics/positions")
async def group_positions(cluster: Cluster, topic: str, partition: int) -> list[GroupPosition]:
    """Returns the offsets that groups have committed in a partition, as of the latest sample."""
    groups = (await cluster.part(Flow).picture()).groups
    offsets = ((name, group.state.offset(topic, partition)) for name, group in groups.items())
    return sorted(GroupPosition(name, offset) for name, offset in offsets if offset is not None)


@broker_call
async def metadata_of(local: LocalBroker, name: str, skip: int = 0, limit: int = 0) -> TopicDescription | None:
    topic = read_topic(local.broker, name)
    if topic is None:
        return None
    listed = [
        ListedPartition(number, leader if leader >= 0 else None, replicas, in_sync)
        for number, (leader, replicas, in_sync, _) in list(topic.partitions.items())[page_of(skip, limit)]
    ]
    config = local.broker.dynamic_config.topic_config(name)
    cleanup = list(config.cleanup_policy), config.retention_ms, config.retention_bytes
    configs = await _differing(local, name)
    return TopicDescription(name, topic.id, topic.is_internal, len(topic.partitions), listed, configs, *cleanup)


async def _differing(local: LocalBroker, name: str) -> list[TopicConfig]:
    request = DescribeConfigsRequest([DescribeConfigsResource(_TOPIC_RESOURCE, name, None)], include_synonyms=True)
    found = []
    for config in (await local.client.ask(request)).results[0].configs:
        defaults = [other.value for other in config.synonyms if other.source == _DEFAULT_SOURCE]
        is_own = config.config_source == _TOPIC_SOURCE
        if is_own or (config.config_source != _DEFAULT_SOURCE and config.value not in defaults):
            found.append(TopicConfig(config.name, config.value, is_own))
    return sorted(found)
