"""Selects a node's source of metadata: the in-process controller or remote controllers. Kafka: SharedServer."""

from contextlib import ExitStack
from typing import TYPE_CHECKING, Protocol

import trio

from pykbroker.broker.config.quorum import bootstrap_controllers, quorum_voters
from pykbroker.broker.node.controller_server import ControllerServer
from pykbroker.broker.node.shared_server import SharedServer, as_start_error

if TYPE_CHECKING:
    from pykbroker.broker.node.quorum_member import Node
    from pykbroker.broker.services import ControllerLink


class MetadataSource(Protocol):
    """Provides a broker with cluster metadata and with a link to the controller, in-process or remote."""

    def open(self, opened: ExitStack) -> None:
        """Opens ports and files, and registers their cleanup with `opened`. Raises CANNOT_START."""

    async def start(self, system: trio.Nursery) -> None:
        """Starts the source's tasks in the nursery `system`. Returns once SharedServer.image is up to date.

        Raises one of the errors in CANNOT_START.
        """

    @property
    def link(self) -> ControllerLink: ...

    async def finish_shutdown(self) -> None:
        """Waits until the other brokers know that this broker is fenced. Only an in-process controller has to wait."""

    async def hand_over(self) -> None:
        """Passes the leadership of the quorum to another voter, if this node has it."""

    def close(self) -> None:
        """Closes the source after a graceful shutdown, once its tasks have ended."""


async def metadata_source(shared: SharedServer, node: Node) -> MetadataSource:
    """Returns the source for the node's roles, which has not been opened yet. Raises StartError."""
    if "controller" in shared.config.process_roles:
        server = ControllerServer(shared, node)
        await server.find_cluster()
        return server
    from pykbroker.broker.node.observer_server import ObserverServer

    voters, bootstrap = quorum_voters(shared.config), bootstrap_controllers(shared.config)
    with as_start_error():
        await shared.learn_cluster_id([*bootstrap, *voters.values()], shared.startup_timeout)
    return ObserverServer(shared, voters, bootstrap, shared.startup_timeout)
