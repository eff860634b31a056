"""Defines LocalBroker, the first argument of a `@broker_call` function."""

from typing import TYPE_CHECKING, Any, Protocol

import trio

from pykbroker.workbench.admin.parts import HasParts

if TYPE_CHECKING:
    from pykbroker.workbench.admin.local.node import Node
    from pykbroker.workbench.admin.local.nodes import Nodes
    from pykbroker.workbench.admin.local_client import LocalClient


class BrokerUnavailable(LookupError):
    """The broker that was called is not serving."""


class Owner(Protocol):
    """The part of LocalCluster that a LocalBroker uses. `LocalCluster.of(local)` returns all of it."""

    nursery: trio.Nursery
    nodes: Nodes
    parts: dict[object, Any]

    async def begin_test(self) -> None: ...


class LocalBroker(HasParts):
    """One broker in this process, from its start to its stop. A restart creates a new LocalBroker with new parts.

    `node` and `cluster` outlive restarts, but not the process. Under `--brokers N`, `cluster` has only this broker.
    """

    def __init__(self, node: Node, cluster: Owner) -> None:
        super().__init__()
        self.broker = node.broker
        self.node = node
        self.cluster = cluster

    @property
    def client(self) -> LocalClient:
        """Sends Kafka requests to the broker, bypassing faults and ACLs."""
        return self.node.client

    @property
    def nursery(self) -> trio.Nursery:
        """Outlives the broker, so a task in it must end by itself."""
        return self.cluster.nursery

    @property
    def is_serving(self) -> bool:
        return self.node.broker is self.broker and self.node.is_serving and not self.broker.is_stopping

    def changed(self) -> None:
        """Wakes the waiting operations of this process, so that they check their conditions again."""
        self.cluster.nodes.changes.happened()
