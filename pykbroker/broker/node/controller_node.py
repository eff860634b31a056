"""A node that is a controller and nothing else: process.roles=controller. Kafka: KafkaRaftServer, ControllerServer."""

from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING

import trio

from pykbroker.broker.config.directories import log_directories, metadata_directory
from pykbroker.broker.config.listeners import WILDCARDS, controller_listeners
from pykbroker.broker.log.directory.log_dir import RESTORED
from pykbroker.broker.log.log_manager import LogManager
from pykbroker.broker.node.controller_server import ControllerServer
from pykbroker.broker.node.shared_server import BrokerFailure, SharedServer, StartError, as_start_error
from pykbroker.clock import Clock, SystemClock

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.log.files import Files

# Seconds that requests in progress get to complete during shutdown.
SHUTDOWN_TIMEOUT = 1.0


class ControllerNode:
    """A controller-only node. Call run() once, and stop() from another task on the same event loop."""

    def __init__(
        self,
        config: BrokerConfig,
        clock: Clock | None = None,
        files: Files | None = None,
        *,
        waits_for_brokers: bool = False,
        is_checked: bool = False,
    ) -> None:
        """With `waits_for_brokers`, stop() leaves time for brokers that are stopped together with this node.

        `is_checked` means that the caller has run check_directories(), or has made a new directory.
        """
        self.is_serving = False
        self._waits_for_brokers = waits_for_brokers
        self._is_checked = is_checked
        self._waiting = trio.CancelScope()
        self._stop = trio.Event()
        self._failure: str | None = None
        clock = clock or SystemClock()
        self._shared = SharedServer(config, clock, LogManager(log_directories(config), clock=clock, files=files))
        self._shared.fail = self._fail
        self.server = ControllerServer(self._shared, self)

    @property
    def cluster_id(self) -> str:
        return self._shared.cluster_id

    @property
    def is_stopping(self) -> bool:
        return self._stop.is_set()

    def stop(self) -> None:
        """Starts a graceful shutdown, after which run() returns."""
        self._stop.set()

    def abandon(self) -> None:
        """Stops the node like stop(), but does not wait for the brokers."""
        self._stop.set()
        self._waiting.cancel()

    def _fail(self, reason: str) -> None:
        """Stops the node and makes run() raise BrokerFailure."""
        self._failure = self._failure or reason
        self.abandon()

    async def run(self, on_ready: Callable[[str, int], None]) -> None:
        """Serves until stop(). Raises StartError, BrokerFailure. Any other exception is a bug."""
        if not self._is_checked:
            from pykbroker.broker.node.checks.directories import check_directories

            check_directories(self._shared.config)
        await self.server.find_cluster()
        with ExitStack() as opened:
            with as_start_error():
                self._shared.open_directories(opened)
                self.server.open(opened)
                self._remove_restore_marker()
            await self._serve(on_ready)
            self.server.close()
        if self._failure is not None:
            raise BrokerFailure(self._failure)

    def _remove_restore_marker(self) -> None:
        """Only the brokers have something to prepare after the restore of a snapshot."""
        if (marker := Path(metadata_directory(self._shared.config), RESTORED)).exists():
            marker.unlink()

    async def _serve(self, on_ready: Callable[[str, int], None]) -> None:
        rejection: StartError | None = None
        async with trio.open_nursery() as system:
            try:
                await self.server.start(system)
            except StartError as error:
                rejection = error  # raise it outside the nursery, so that it is not wrapped in an ExceptionGroup
            else:
                system.start_soon(self._shared.watch_metadata, name="metadata log watch")
                self.is_serving = True
                on_ready(*self._first_address())
                await self._stop.wait()
                if self._waits_for_brokers:
                    await self._wait_for_brokers()
                await self.server.hand_over()
                await self.server.stop_serving(SHUTDOWN_TIMEOUT)
            system.cancel_scope.cancel()
        if rejection is not None:
            raise rejection

    async def _wait_for_brokers(self) -> None:
        from pykbroker.broker.controller_link.stop_order_loop import first_holder, wait_for_shutdowns

        publisher = self._shared.publisher
        if (holder := first_holder(publisher.newest, self.server.link.quorum_view())) is not None:
            with self._waiting:
                await wait_for_shutdowns(publisher, holder, trio.current_time())

    def _first_address(self) -> tuple[str, int]:
        """Returns the first listener's address for local clients, with localhost instead of a wildcard."""
        endpoint = self.server.bound[0].endpoint if self.server.bound else controller_listeners(self._shared.config)[0]
        return endpoint.host if endpoint.host not in WILDCARDS else "localhost", endpoint.port
