"""Topics, created and deleted."""

import trio

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.local_broker import LocalBroker
from pykbroker.admin.operation import broker_call
from pykbroker.admin.topics import BROKER_DEFAULT, PATIENCE, creation_request
from pykbroker.errors import KafkaError
from pykbroker.metadata.topic_names import is_internal
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.delete_topics import DeleteTopicsRequest, DeleteTopicState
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
    """Creates a topic. What is null takes the broker's default."""
    name = name.strip()
    partitions, replicas = (BROKER_DEFAULT if one is None else one for one in (partitions, replicas))
    if abs(partitions) >= 2**31 or abs(replicas) >= 2**15:
        raise ValueError("no topic can have that many partitions or replicas")
    await cluster.brokers.call_any(create, name, partitions, replicas, configs or {})
    await cluster.brokers.call_all(learn, name, exists=True)
    await cluster.part(Flow).picture(fresh=True)


@endpoint("POST", "/api/topics/delete")
async def remove_topic(cluster: Cluster, name: str) -> None:
    """Deletes a topic with its records. Kafka's internal topics are refused."""
    if is_internal(name):
        raise ValueError(f"{name} is an internal topic, which the brokers need")
    await cluster.brokers.call_any(delete, name)
    await cluster.brokers.call_all(learn, name, exists=False)
    await cluster.part(Flow).picture(fresh=True)


@broker_call
async def create(local: LocalBroker, name: str, partitions: int, replicas: int, configs: dict[str, str]) -> None:
    [row] = (await local.client.ask(creation_request(name, partitions, replicas, configs))).topics
    if row.error_code:
        raise KafkaError(ErrorCode(row.error_code), row.error_message)


@broker_call
async def delete(local: LocalBroker, name: str) -> None:
    request = DeleteTopicsRequest(topics=[DeleteTopicState(name)], timeout_ms=PATIENCE * 1000)
    [row] = (await local.client.ask(request)).responses
    if row.error_code:
        raise KafkaError(ErrorCode(row.error_code), row.error_message)


@broker_call
async def learn(local: LocalBroker, name: str, *, exists: bool) -> None:
    """Waits until this broker has applied the change. It may never see it: a producer can create the topic again."""
    broker = local.broker

    def is_applied() -> bool:
        if (topic := broker.image.topics.get(name)) is None:
            return not exists
        own = [number for number, one in topic.partitions.items() if broker.config.node_id in one.replicas]
        return exists and all(broker.replicas.find(name, number) for number in own)

    with trio.move_on_after(PATIENCE):
        while not is_applied():  # noqa: ASYNC110
            await trio.sleep(0.02)
