"""Broker and replica information for Metadata and similar responses (KRaftMetadataCache)."""

from collections.abc import Iterable, Sequence
from random import Random
from typing import Final, NamedTuple

from pykbroker.broker.metadata.image import BrokerRegistration, MetadataImage
from pykbroker.broker.metadata.registration import has_online_directory
from pykbroker.broker.metadata.topics import NO_LEADER, PartitionImage
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError

Endpoint = tuple[int, str, int, str | None]  # node id, host, port, rack
# A private generator, so that a broker inside a test does not disturb the state of the global `random`.
_RANDOM: Final = Random()


class Node(NamedTuple):
    """A broker's address on the listener that the client uses."""

    id: int
    host: str
    port: int
    rack: str | None
    is_fenced: bool


NO_NODE: Final = Node(-1, "", -1, None, False)


def node_of(broker: Services, ctx: RequestContext, registration: BrokerRegistration) -> Node | None:
    """Returns the broker's Node, or None if it lacks the request's listener."""
    if registration.endpoint(ctx.listener_name) is None:
        return None
    host, port = broker.endpoint_for(ctx, registration.id)
    return Node(registration.id, host, port, registration.rack, registration.fenced)


def nodes(broker: Services, ctx: RequestContext, image: MetadataImage) -> list[Node]:
    """Returns all registered brokers that have the request's listener, including fenced ones."""
    candidates = (node_of(broker, ctx, registration) for registration in image.brokers.values())
    return [node for node in candidates if node is not None]


def endpoints(broker: Services, ctx: RequestContext, leaders: Iterable[int]) -> list[Endpoint]:
    """Returns the endpoints of the `leaders` that have the request's listener (KIP-951)."""
    endpoints: list[Endpoint] = []
    for node_id in sorted(set(leaders) - {NO_LEADER}):
        try:
            host, port = broker.endpoint_for(ctx, node_id)
        except KafkaError:
            continue
        registration = broker.image.brokers.get(node_id)
        endpoints.append((node_id, host, port, registration.rack if registration is not None else None))
    return endpoints


def advertised_controller(broker: Services, image: MetadataImage) -> int:
    """Returns an unfenced broker, or -1. Clients cannot reach the real controller, and any broker forwards to it.

    KRaft names a random broker. In ZooKeeper mode a broker names itself, so an admin client sees its own changes.
    """
    if broker.config.has_zookeeper_setup and image.is_unfenced(broker.node_id):
        return broker.node_id
    alive = [registration.id for registration in image.brokers.values() if not registration.fenced]
    return _RANDOM.choice(alive) if alive else -1


def leader_of(ctx: RequestContext, image: MetadataImage, partition: PartitionImage) -> int:
    """Returns the leader's id, or NO_LEADER if it is not registered or lacks the request's listener."""
    registration = image.brokers.get(partition.leader)
    if registration is None or registration.endpoint(ctx.listener_name) is None:
        return NO_LEADER
    return partition.leader


def reachable(ctx: RequestContext, image: MetadataImage, brokers: Sequence[int]) -> list[int]:
    """Returns the `brokers` that are unfenced and have the request's listener."""
    return [broker_id for broker_id in brokers if is_reachable(ctx, image.brokers.get(broker_id))]


def is_reachable(ctx: RequestContext, registration: BrokerRegistration | None) -> bool:
    if registration is None or registration.fenced:
        return False
    return registration.endpoint(ctx.listener_name) is not None


def offline_replicas(ctx: RequestContext, image: MetadataImage, partition: PartitionImage) -> list[int]:
    """Returns the offline replicas: their broker is fenced, unknown or without this listener, or their disk failed."""
    return [
        replica
        for replica in partition.replicas
        if not is_reachable(ctx, image.brokers.get(replica))
        or not has_online_directory(image.brokers[replica], partition)
    ]
