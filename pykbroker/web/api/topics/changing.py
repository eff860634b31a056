"""Creates, alters, empties and deletes topics."""

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.records.emptying import empty_topic
from pykbroker.admin.topics import BROKER_DEFAULT, add_partitions, alter_configs, delete_topic, ensure_topic
from pykbroker.config.sources.units import without_unit
from pykbroker.metadata.topic_names import SCHEMAS_TOPIC, is_internal
from pykbroker.web.api.endpoint import endpoint
from pykbroker.web.api.flow.sampling import Flow
from pykbroker.web.api.records.producing import existing_target
from pykbroker.web.api.topics.checking import without_units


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
    await ensure_topic(cluster, name.strip(), partitions, replicas, plain, may_exist=False)
    await cluster.part(Flow).picture(fresh=True)


@endpoint("POST", "/api/topics/delete")
async def remove_topic(cluster: Cluster, name: str) -> None:
    """Deletes a topic with its records. Rejects Kafka's internal topics."""
    if is_internal(name):
        raise ValueError(f"{name} is an internal topic, which cannot be changed here because the brokers need it")
    await delete_topic(cluster, name)
    await cluster.part(Flow).picture(fresh=True)


@endpoint("POST", "/api/topics/empty")
async def remove_records(cluster: Cluster, name: str) -> None:
    """Deletes all records of a topic. Its configs, its end offsets and the groups' offsets stay.

    Rejects Kafka's internal topics, and a compacted topic of which a separate node leads a partition.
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
