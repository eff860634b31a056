"""Operations that stop, kill, start and add brokers."""

# ruff: noqa: A002  # `id` is the public name of the parameter

import trio

from pykbroker.broker.node.plan import MAX_BROKERS
from pykbroker.isolation.kit import get_logger
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.faults.requests import EndedProcesses
from pykbroker.workbench.admin.operation import operation
from pykbroker.workbench.admin.settling import settle

LOG = get_logger("pykbroker.http")


@operation
async def stop(cluster: Cluster, id: int | None = None) -> None:
    """Stops a broker gracefully, or all brokers if `id` is omitted. Returns when other brokers lead its partitions.

    The broker keeps its data and its port.
    """
    cluster.part(EndedProcesses).ids.update(cluster.brokers.named(id))
    await cluster.stop(id)
    await settle(cluster)


@operation
async def kill(cluster: Cluster, id: int | None = None) -> None:
    """Ends a broker as a crash would, or all brokers if `id` is omitted.

    Returns when the other brokers know the new leaders. The broker is fenced immediately. It keeps its data and its
    port.
    """
    cluster.part(EndedProcesses).ids.update(cluster.brokers.named(id))
    await cluster.kill(id)
    await settle(cluster)


@operation
async def start(cluster: Cluster, id: int | None = None) -> None:
    """Restarts a broker, or all stopped brokers if `id` is omitted. Returns when it is serving and in sync."""
    await cluster.start(id)
    await settle(cluster)


@operation
async def add_broker(cluster: Cluster) -> int:
    """Adds an empty broker to a cluster, and returns its id when it is serving."""
    cluster.controller_for("add_broker")
    if max(cluster.brokers.ids) >= MAX_BROKERS:
        raise ValueError(f"a cluster has at most {MAX_BROKERS} brokers")
    number = await cluster.add_broker()
    try:
        await cluster.nursery.start(_publish_addresses, cluster, name="addresses")
    except OSError as error:
        LOG.info("`pykbroker why` will not find the cluster by the address of broker %d: %s", number, error)
    await cluster.spread()
    return number


async def _publish_addresses(cluster: Cluster, task_status: trio.TaskStatus[None]) -> None:
    """Lets the commands find the cluster by each of its present addresses, until it ends. Raises OSError."""
    from pykbroker.workbench.discovery.added_brokers import published_addresses

    with published_addresses(cluster.bootstrap_servers.split(",")):
        task_status.started()
        await trio.sleep_forever()


@operation
async def check_brokers(cluster: Cluster) -> None:
    """Fails if a broker has ended with an error that no other call has reported."""
    cluster.check_brokers()
