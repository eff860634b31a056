"""Creates, alters, empties and deletes topics."""

from typing import NamedTuple

from pykbroker.broker.config.sources.units import without_unit
from pykbroker.broker.metadata.topic_names import SCHEMAS_TOPIC, is_internal
from pykbroker.broker.pending import give_way
from pykbroker.errors import KafkaError
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.records.emptying import empty_topic
from pykbroker.workbench.admin.topics import BROKER_DEFAULT, add_partitions, alter_configs, delete_topic, ensure_topic
from pykbroker.workbench.state.deleting import purge_warnings, select_topics
from pykbroker.workbench.state.model import Count
from pykbroker.workbench.state.previews import TopicBasis, outdated_topic
from pykbroker.workbench.state.replicas import too_many_replicas_advice
from pykbroker.workbench.web.api.endpoint import endpoint
from pykbroker.workbench.web.api.flow.picture import Picture
from pykbroker.workbench.web.api.flow.sampling import Flow
from pykbroker.workbench.web.api.records.producing import existing_target
from pykbroker.workbench.web.api.topics.checking import without_units


class MatchingTopic(NamedTuple):
    """The preview of deleting or emptying a topic. `warnings` are the side effects of emptying it."""

    name: str
    readable: Count
    warnings: list[str]
    basis: TopicBasis


@broker_call
async def led_purge_warnings(local: LocalBroker, topics: list[str]) -> dict[str, list[str]]:
    """Returns the warnings for emptying each topic, as far as the partitions that this broker leads show them."""
    warnings = {}
    for name in topics:
        image = local.broker.image.topics.get(name)
        partitions = (local.broker.replicas.find(name, number) for number in (image.partitions if image else ()))
        logs = [partition.log for partition in partitions if partition is not None and partition.is_leader]
        warnings[name] = purge_warnings(
            name,
            is_compacted=any("compact" in log.config.cleanup_policy for log in logs),
            has_open_transaction=any(log.last_stable_offset < log.high_watermark for log in logs),
        )
        await give_way()
    return warnings


@endpoint("GET", "/api/topics/matching")
async def list_matching_topics(cluster: Cluster, glob: str) -> list[MatchingTopic]:
    """Lists the topics whose whole name matches `glob`, such as `test-*,tmp-*`.

    Leaves out internal topics and `_schemas`.
    """
    picture = await cluster.part(Flow).picture(fresh=True)
    return await _previews(cluster, picture, select_topics(glob, picture.topics).names)


@endpoint("GET", "/api/topics/preview")
async def preview_topic(cluster: Cluster, name: str) -> MatchingTopic:
    """Returns what deleting or emptying a topic would remove. Counts only the partitions with a reachable leader."""
    picture = await cluster.part(Flow).picture(fresh=True)
    if (topic := picture.topics.get(name)) is None:
        raise LookupError(f"There is no topic {name!r}.")
    reachable = Count.total(partition.offsets.readable for partition in topic.partitions if partition.offsets)
    return (await _previews(cluster, picture, [name]))[0]._replace(readable=reachable)


@endpoint("POST", "/api/topics/check_preview")
async def check_preview(cluster: Cluster, shown: dict[str, TopicBasis]) -> None:
    """Fails if a topic is no longer as its preview has shown it. `shown` has the `basis` of each topic."""
    picture = await cluster.part(Flow).picture(fresh=True)
    for name, basis in shown.items():
        if change := outdated_topic(name, basis, _basis(picture, name) if name in picture.topics else None):
            raise LookupError(f"Nothing was changed, because {change}. Check the new preview, then confirm.")


def _basis(picture: Picture, name: str) -> TopicBasis:
    topic = picture.topics[name]
    starts = [None if partition.leader is None else partition.last.start for partition in topic.partitions]
    return TopicBasis(topic.id, starts, topic.readable, sorted(picture.readers.get(name, ())))


async def _previews(cluster: Cluster, picture: Picture, names: list[str]) -> list[MatchingTopic]:
    bases = {name: _basis(picture, name) for name in names}
    warnings = await _purge_warnings(cluster, list(bases))
    return [MatchingTopic(name, basis.readable, warnings[name], basis) for name, basis in bases.items()]


async def _purge_warnings(cluster: Cluster, topics: list[str]) -> dict[str, list[str]]:
    by_broker = (await cluster.brokers.call_all(led_purge_warnings, topics)).values()
    return {name: list(dict.fromkeys(text for own in by_broker for text in own[name])) for name in topics}


@endpoint("POST", "/api/topics/create")
async def add_topic(
    cluster: Cluster,
    name: str,
    partitions: int | None = None,
    replicas: int | None = None,
    configs: dict[str, str] | None = None,
) -> None:
    """Creates a topic. A null argument takes the broker's default. Configs may have units, such as 1d and 10MB."""
    partitions, replicas = (BROKER_DEFAULT if number is None else number for number in (partitions, replicas))
    plain = {key: without_unit(key, text) for key, text in (configs or {}).items()}
    try:
        await ensure_topic(cluster, name.strip(), partitions, replicas, plain, may_exist=False)
    except KafkaError as error:
        if advice := too_many_replicas_advice(error.code, replicas):
            raise KafkaError(error.code, f"{error.message} {advice}") from None
        raise
    await cluster.part(Flow).picture(fresh=True)


@endpoint("POST", "/api/topics/delete")
async def remove_topic(cluster: Cluster, name: str) -> None:
    """Deletes a topic with its records. Rejects Kafka's internal topics and `_schemas`."""
    if is_internal(name):
        raise ValueError(f"{name} is an internal topic, which cannot be changed here because the brokers need it")
    await delete_topic(cluster, name)
    await cluster.part(Flow).picture(fresh=True)


@endpoint("POST", "/api/topics/empty")
async def remove_records(cluster: Cluster, name: str) -> None:
    """Deletes all records of a topic. Its configs, its end offsets and the groups' offsets stay.

    Rejects Kafka's internal topics, `_schemas`, and a compacted topic of which a separate node leads a partition.
    """
    await empty_topic(cluster, await existing_target(cluster, name))
    await cluster.part(Flow).picture(fresh=True)


@endpoint("POST", "/api/topics/configure")
async def configure_topic(cluster: Cluster, name: str, configs: dict[str, str | None]) -> None:
    """Sets the given configs of a topic, and keeps the others. Null restores a default. Rejects internal topics.

    Configs may have units, such as 1d and 10MB.
    """
    await existing_target(cluster, name)
    await alter_configs(cluster, name, without_units(configs))


@endpoint("POST", "/api/topics/add_partitions")
async def grow_topic(cluster: Cluster, name: str, total: int) -> None:
    """Adds partitions, so that the topic has `total` of them. Rejects Kafka's internal topics and `_schemas`."""
    if name == SCHEMAS_TOPIC:
        raise ValueError(f"{name} must keep one partition, because the schema registry needs its records in order")
    await existing_target(cluster, name)
    await add_partitions(cluster, name, total)
    await cluster.part(Flow).picture(fresh=True)
