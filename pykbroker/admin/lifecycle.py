"""Operations that stop, kill, start and add brokers."""

# ruff: noqa: A002  # `id` is the public name of the parameter

from pykbroker.admin.local.cluster import LocalCluster, operation
from pykbroker.admin.local.node import Node
from pykbroker.admin.local.nodes import together
from pykbroker.admin.local.settling import settle
from pykbroker.supervisor.settings import MAX_BROKERS


@operation
async def stop(kit: LocalCluster, id: int | None = None) -> None:
    """Stops a broker in order, or all without an id. Data and ports stay. Returns when others lead its partitions."""
    await together(Node.stop, kit.nodes.named(id))
    await settle(kit)


@operation
async def kill(kit: LocalCluster, id: int | None = None) -> None:
    """Ends a broker as a crash would, or all without an id. Data and ports stay. The broker is fenced at once, and
    the call returns when the others know the new leaders."""
    await together(Node.kill, kit.nodes.named(id))
    await settle(kit)


@operation
async def start(kit: LocalCluster, id: int | None = None) -> None:
    """Starts a broker again, or all that are down without an id. Returns when it serves and is in sync."""
    await together(Node.start, kit.nodes.named(id))
    await settle(kit)


@operation
async def add_broker(kit: LocalCluster) -> int:
    """Adds an empty broker to a cluster, and returns its id when it serves."""
    nodes = kit.nodes
    nodes.controller_for("add_broker")
    if max(nodes.all) >= MAX_BROKERS:
        raise ValueError(f"a cluster has at most {MAX_BROKERS} brokers")
    node = nodes.add()
    try:
        await node.start()
    except BaseException:
        del nodes.all[node.number]
        raise
    await nodes.spread()
    return node.number


@operation
async def check_brokers(kit: LocalCluster) -> None:
    """Fails if a broker has ended by an error that no other call has reported."""
    kit.nodes.check_once()
