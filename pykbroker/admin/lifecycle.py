"""Operations that stop, kill, start and add brokers."""

# ruff: noqa: A002  # `id` is the public name of the parameter

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.local.settling import settle
from pykbroker.admin.operation import operation
from pykbroker.admin.plan import MAX_BROKERS


@operation
async def stop(cluster: Cluster, id: int | None = None) -> None:
    """Stops a broker in order, or all without an id. Data and ports stay. Returns when others lead its partitions."""
    await cluster.stop(id)
    await settle(cluster)


@operation
async def kill(cluster: Cluster, id: int | None = None) -> None:
    """Ends a broker as a crash would, or all without an id. Data and ports stay. The broker is fenced at once, and
    the call returns when the others know the new leaders."""
    await cluster.kill(id)
    await settle(cluster)


@operation
async def start(cluster: Cluster, id: int | None = None) -> None:
    """Starts a broker again, or all that are down without an id. Returns when it serves and is in sync."""
    await cluster.start(id)
    await settle(cluster)


@operation
async def add_broker(cluster: Cluster) -> int:
    """Adds an empty broker to a cluster, and returns its id when it serves."""
    cluster.controller_for("add_broker")
    if max(cluster.brokers.ids) >= MAX_BROKERS:
        raise ValueError(f"a cluster has at most {MAX_BROKERS} brokers")
    number = await cluster.add_broker()
    await cluster.spread()
    return number


@operation
async def check_brokers(cluster: Cluster) -> None:
    """Fails if a broker has ended by an error that no other call has reported."""
    cluster.check_brokers()
