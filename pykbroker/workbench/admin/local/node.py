"""One broker of a LocalCluster, which can be stopped and restarted."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Protocol

import trio

from pykbroker.broker.config.listeners import WILDCARDS, advertised_listeners
from pykbroker.broker.config.sources.hosts import is_local_host, is_number
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.housekeeping_loop import wake_in_turns
from pykbroker.broker.node.broker import Broker
from pykbroker.broker.node.shared_server import BrokerFailure, StartError
from pykbroker.ids import Endpoint
from pykbroker.text.addresses import host_and_port
from pykbroker.workbench.admin.local.arrivals import Arrivals, Changes, Watcher
from pykbroker.workbench.admin.local.node_settings import on_ports
from pykbroker.workbench.admin.local_client import LocalClient

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.metadata.delta import MetadataDelta
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.node.advanceable_clock import AdvanceableClock


class Host(Protocol):
    """The part of Nodes that a Node uses."""

    nursery: trio.Nursery
    clock: AdvanceableClock
    arrivals: Arrivals
    changes: Changes
    has_test: bool
    on_broker: Callable[[Node], None]
    on_metadata: list[Callable[[Node], None]]

    def failed(self, name: str, error: Exception) -> None: ...

    def fence(self, node: Node) -> None: ...

    async def spread(self) -> None: ...


class Node:
    """Runs a new Broker at each start, with the same data and the same ports."""

    def __init__(self, nodes: Host, config: BrokerConfig, host: str, files: Files) -> None:
        self.number = config.node_id
        self.host, self.port = host, 0
        self.endpoints: list[Endpoint] = []  # the listeners for clients, with the ports that they got
        self.addresses: dict[str, str] = {}  # where clients connect, by listener
        self.files = files
        self.is_serving = False
        self.is_stopped_by_test = False
        self.has_met_full_disk = False
        self.metadata_offset = -1  # offset of the latest metadata that the broker has applied
        self.broker: Broker
        self.client: LocalClient
        self._nodes = nodes
        self.config = config
        self._scope = trio.CancelScope()
        self._ended = trio.Event()
        self._starting = trio.Lock()

    @property
    def is_end_expected(self) -> bool:
        return self.is_stopped_by_test or self.has_met_full_disk

    async def start(self) -> bool:
        """Starts the broker and waits until it serves. Returns False if it was serving. Raises StartError."""
        async with self._starting:
            if self.is_serving and (self.broker.is_stopping or self._scope.cancel_called):
                await self._ended.wait()
            if self.is_serving:
                return False
            config = on_ports(self.config, self.endpoints)
            broker = Broker(config, self._nodes.clock, files=self.files, starts_with_all_brokers=True)
            if self.endpoints:  # the node has served before
                broker.why.continue_account(self.broker.why)
            self._begin(broker, trio.CancelScope())
            try:
                await self._nodes.nursery.start(self._run)
            except BaseException:
                # The broker may have registered before it failed. Its session would block the next start unless it is
                # fenced.
                self._nodes.fence(self)
                raise
            return True

    def adopt(self, broker: Broker, port: int, scope: trio.CancelScope) -> None:
        """Adopts a broker that is already serving inside `scope`. The task that runs it must call ended()."""
        self._begin(broker, scope)
        self._serves(port)

    def _begin(self, broker: Broker, scope: trio.CancelScope) -> None:
        self.broker, self._scope, self._ended = broker, scope, trio.Event()
        self.is_stopped_by_test = self.has_met_full_disk = False
        self.metadata_offset = -1
        self._nodes.on_broker(self)

    def _serves(self, port: int) -> None:
        nodes, broker = self._nodes, self.broker
        self.port, self.endpoints = port, broker.bound_endpoints
        self.addresses = {each.listener: host_and_port(self._host_of(each), each.port) for each in self.endpoints}
        self.client = LocalClient(broker.dispatcher, (self.host, port), nodes.spread)
        self.is_serving = True
        broker.why.resolve_earlier_stop()
        if nodes.has_test:
            self.watch_appends()
        broker.follow_metadata(self)

    def _host_of(self, endpoint: Endpoint) -> str:
        """Returns the advertised host, unless the advertised address belongs to a proxy or another machine."""
        host, port = (advertised_listeners(self.config) or {}).get(endpoint.listener, ("", 0))
        if port not in (0, endpoint.port) or (is_number(host) and not is_local_host(host)):
            host = ""
        return next((each for each in (host, endpoint.host, self.host) if each not in WILDCARDS), "127.0.0.1")

    def watch_appends(self) -> None:
        nodes = self._nodes
        self.broker.follow_metadata(Watcher(self.broker.replicas, nodes.arrivals, nodes.changes, nodes.clock))

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> None:
        self.metadata_offset = image.offset
        for observer in self._nodes.on_metadata:
            observer(self)
        self._nodes.changes.happened()

    async def _run(self, task_status: trio.TaskStatus[None]) -> None:
        def ready(_: str, port: int) -> None:
            if not self.broker.is_stopping:
                self._serves(port)
                task_status.started()

        try:
            with self._scope:
                await self.broker.run(ready)
        except Exception as error:  # even a bug must reach the test, instead of crashing the kit's event loop
            if self.is_serving:
                self.ended(error)
            elif isinstance(error, BrokerFailure):
                raise StartError(str(error)) from error
            else:
                raise
        else:
            self.ended(None)

    def ended(self, error: Exception | None) -> None:
        """Records that the broker's run() has returned, was cancelled, or has raised `error`."""
        self.is_serving = False
        self.client.close()
        self._ended.set()
        if error is not None and not (self.has_met_full_disk and _is_of_disk(error)):
            self._nodes.failed(f"broker {self.number}", error)
        self._nodes.fence(self)
        self._nodes.changes.happened()

    async def stop(self) -> None:
        """Stops the broker gracefully."""
        await self._wake_topics()
        self.is_stopped_by_test = True
        if self.is_serving:
            self.broker.stop()
            await self._ended.wait()

    async def kill(self) -> None:
        """Ends the broker as a crash of its process would."""
        await self._wake_topics()
        self.is_stopped_by_test = True
        if self.is_serving:
            self._scope.cancel()
            await self._ended.wait()

    async def _wake_topics(self) -> None:
        """Gives the dormant topics their files, because the next start knows nothing else."""
        if self.is_serving:
            await wake_in_turns(self.broker.logs)


def _is_of_disk(error: Exception) -> bool:
    if isinstance(error, ExceptionGroup):
        return all(map(_is_of_disk, error.exceptions))
    return isinstance(error, BrokerFailure | OSError)
