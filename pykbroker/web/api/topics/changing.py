"""Creates and deletes topics."""

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.topics import BROKER_DEFAULT, delete_topic, ensure_topic
from pykbroker.metadata.topic_names import is_internal
from pykbroker.web.api.endpoint import endpoint
from pykbroker.web.api.flow.sampling import Flow


@endpoint("POST", "/api/topics/create")
async def add_topic(
    cluster: Cluster,
    name: str,
    partitions: int | None = None,
    replicas: int | None = None,
    configs: dict[str, str] | None = None,
) -> None:
    """Creates a topic. A null argument takes the broker's default."""
    partitions, replicas = (BROKER_DEFAULT if number is None else number for number in (partitions, replicas))
    await ensure_topic(cluster, name.strip(), partitions, replicas, configs or {}, may_exist=False)
    await cluster.part(Flow).picture(fresh=True)


@endpoint("POST", "/api/topics/delete")
async def remove_topic(cluster: Cluster, name: str) -> None:
    """Deletes a topic with its records. Rejects Kafka's internal topics."""
    if is_internal(name):
        raise ValueError(f"{name} is an internal topic, which cannot be changed here because the brokers need it")
    await delete_topic(cluster, name)
    await cluster.part(Flow).picture(fresh=True)
