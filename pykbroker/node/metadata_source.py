"""Selects a node's source of metadata: the in-process controller or remote controllers. Kafka: SharedServer."""

from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager
from typing import TYPE_CHECKING, Protocol

import trio

from pykbroker.config.quorum import bootstrap_controllers, has_other_voters, quorum_voters
from pykbroker.node.controller_server import ControllerServer
from pykbroker.node.shared_server import BrokerFailure, SharedServer, StartError, as_start_error

if TYPE_CHECKING:
    from pykbroker.node.voter import Node
    from pykbroker.services import ControllerLink


class MetadataSource(Protocol):
    """Provides a broker with cluster metadata and with a link to the controller, in-process or remote."""

    def open(self, opened: ExitStack) -> None:
        """Opens ports and files, and registers their cleanup with `opened`. Raises CANNOT_START."""

    async def start(self, system: trio.Nursery) -> None:
        """Starts the source's tasks in the nursery `system`. Returns once SharedServer.image is up to date.

        Raises one of the errors in CANNOT_START.
        """

    @property
    def link(self) -> "ControllerLink": ...

    async def finish_shutdown(self) -> None:
        """Waits until the other brokers know that this broker is fenced. Only an in-process controller has to wait."""

    def close(self) -> None:
        """Closes the source after a graceful shutdown, once its tasks have ended."""


@asynccontextmanager
async def metadata_source(
    shared: SharedServer, node: "Node", server: ControllerServer
) -> AsyncIterator[MetadataSource]:
    """Yields `server` if this node is the controller, or else an ObserverServer. Neither has been opened.

    If the node has other voters, they are watched until the block ends. Raises StartError, BrokerFailure.
    """
    if not has_other_voters(shared.config):
        yield server if "controller" in shared.config.process_roles else await _observer(shared)
        return
    from pykbroker.node.voter import Voter

    failure: Exception | None = None
    with ExitStack() as opened:
        async with trio.open_nursery() as nursery:
            voter = Voter(shared, node, nursery)
            try:
                with as_start_error():
                    source = await voter.join(server, opened)
                yield source
            except (StartError, BrokerFailure) as error:
                failure = error  # raise it outside the nursery, so that it is not wrapped in an ExceptionGroup
            nursery.cancel_scope.cancel()
    if voter.refusal is not None:
        raise BrokerFailure(voter.refusal) if node.is_serving else StartError(voter.refusal)
    if failure is not None:
        raise failure


async def _observer(shared: SharedServer) -> MetadataSource:
    from pykbroker.node.observer_server import ObserverServer

    voters, bootstrap = quorum_voters(shared.config), bootstrap_controllers(shared.config)
    with as_start_error():
        await shared.learn_cluster_id([*bootstrap, *voters.values()], shared.startup_timeout)
    return ObserverServer(shared, voters, bootstrap, shared.startup_timeout)
