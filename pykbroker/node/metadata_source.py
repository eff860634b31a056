"""Selects a broker's source of metadata: the in-process controller or remote controllers. Kafka: SharedServer."""

from contextlib import ExitStack
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    import trio

    from pykbroker.node.shared_server import SharedServer
    from pykbroker.services import ControllerLink


class MetadataSource(Protocol):
    """Provides a broker with cluster metadata and with a link to the controller, in-process or remote."""

    def open(self, opened: ExitStack) -> None:
        """Opens ports and files, and registers their cleanup with `opened`. Raises CANNOT_START."""

    async def start(self, system: "trio.Nursery") -> None:
        """Starts the source's tasks in the nursery `system`. Returns once SharedServer.image is up to date.

        Raises one of the errors in CANNOT_START.
        """

    @property
    def link(self) -> "ControllerLink": ...

    async def finish_shutdown(self) -> None:
        """Waits until the other brokers know that this broker is fenced. Only an in-process controller has to wait."""

    def close(self) -> None:
        """Closes the source after a graceful shutdown, once its tasks have ended."""


def metadata_source(shared: "SharedServer") -> MetadataSource:
    """Returns a ControllerServer if process.roles includes controller, or else an ObserverServer."""
    if "controller" not in shared.config.process_roles:
        from pykbroker.node.observer_server import ObserverServer

        return ObserverServer(shared)
    from pykbroker.node.controller_server import ControllerServer

    return ControllerServer(shared)
