"""Waits until a change of leaders is complete, so that the next line of a test sees the result."""

from collections.abc import Iterator

import trio

from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local.node import Node
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call

# In seconds. Replicas that take longer are slowed by a throttle or a fault, and catch up later.
SETTLE_TIMEOUT = 10.0
_LOADING_POLL_INTERVAL = 0.001


async def settle(cluster: Cluster) -> None:
    """Waits until all brokers know the leaders, running followers are in sync, and coordinators have loaded."""

    async def are_in_sync() -> bool | None:
        return all((await cluster.brokers.call_all(is_in_sync)).values()) or None

    await cluster.spread()
    await cluster.within(SETTLE_TIMEOUT, are_in_sync)
    await cluster.spread()
    await cluster.brokers.call_all(wait_for_coordinators)


@broker_call(timeout=5.0)
async def is_in_sync(local: LocalBroker) -> bool:
    return all(_caught_up(local.node))


@broker_call
async def wait_for_coordinators(local: LocalBroker) -> None:
    with trio.move_on_after(SETTLE_TIMEOUT):
        # This polls, because a coordinator does not signal that it has loaded.
        while local.is_serving and not _has_loaded(local.node):  # noqa: ASYNC110
            await trio.sleep(_LOADING_POLL_INTERVAL)


def _caught_up(node: Node) -> Iterator[bool]:
    replicas = node.broker.replicas
    if replicas.replication is None:
        return
    for partition in replicas.awake():
        if partition.is_leader:
            # A new leader shows the last records of the old one only after its followers have fetched.
            yield partition.is_under_min_isr or partition.log.high_watermark >= partition.epoch_start_offset
        elif replicas.replication.fetchers.fetcher_of(partition) is not None:
            yield node.number in partition.isr


def _has_loaded(node: Node) -> bool:
    broker = node.broker
    is_active = {
        GROUP_METADATA_TOPIC: broker.groups.runtime.is_active,
        TRANSACTION_STATE_TOPIC: broker.transactions.runtime.is_active,
    }
    led = (partition.topic_partition for partition in broker.replicas.awake() if partition.is_leader)
    return all(is_active[topic](index) for topic, index in led if topic in is_active)
