"""A cluster whose brokers run on this event loop: those of a KafkaBroker, or the one of `pykbroker serve`."""

from collections.abc import Awaitable, Callable, Sequence
from typing import TYPE_CHECKING, Any, cast

import trio

from pykbroker.broker.node.advanceable_clock import MACHINE, AdvanceableClock
from pykbroker.broker.pending import eventually
from pykbroker.workbench.admin.cluster import Brokers, Cluster, Find
from pykbroker.workbench.admin.local.listener_security import ListenerSecurity
from pykbroker.workbench.admin.local.node import Node
from pykbroker.workbench.admin.local.nodes import Nodes, together
from pykbroker.workbench.admin.local.options import Options
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.operation import BROKER_CALLS, DEFAULT_OPTIONS, AsyncFunction

if TYPE_CHECKING:
    from pykbroker.broker.controller.controller import Controller
    from pykbroker.broker.metadata.image import MetadataImage

_POLL_INTERVAL = 0.1  # seconds; separate nodes do not report their changes


class Part:
    """A part of a LocalCluster that needs to hook into each broker before the broker serves."""

    def __init__(self, kit: LocalCluster) -> None:
        self.kit = kit

    def on_broker(self, node: Node) -> None:
        """Called at each start, when the node has a new Broker. The broker may not be serving yet."""

    def on_test(self) -> None:
        """Called when `has_test` becomes true."""

    async def clear(self) -> None:
        """Resets this part for KafkaBroker.clear()."""


class _LocalBrokers(Brokers):
    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes
        self.by_id: dict[int, LocalBroker] = {}

    @property
    def ids(self) -> list[int]:
        return list(self._nodes.all)

    async def _call(self, number: int, function: AsyncFunction, args: Sequence[Any], kwargs: dict[str, Any]) -> Any:
        local = self.by_id.get(number)
        when_stopped = BROKER_CALLS.get(function, DEFAULT_OPTIONS).when_stopped
        if not when_stopped:
            self._nodes.check()
        if local is None or not (local.is_serving or when_stopped):
            raise BrokerUnavailable(f"broker {number} is not serving requests")
        return await function(local, *args, **kwargs)


class LocalCluster(Cluster):
    """A Cluster in this process, created by assemble(). Operations are rejected once `is_closing` is true."""

    brokers: _LocalBrokers

    def __init__(
        self,
        options: Options,
        nodes: Nodes,
        clock: AdvanceableClock,
        nursery: trio.Nursery,
        add_test_parts: Callable[[LocalCluster], None],
    ) -> None:
        super().__init__(_LocalBrokers(nodes), nursery, nodes.secured)
        self.options = options
        self.nodes = nodes
        self.clock = clock
        self.is_closing = False
        self._add_test_parts = add_test_parts
        nodes.on_broker = self._on_broker

    @staticmethod
    def of(local: LocalBroker) -> LocalCluster:
        """Returns the cluster in which a broker call runs."""
        return cast("LocalCluster", local.cluster)

    def start_recording(self) -> None:
        """Makes all brokers record requests and appends. It is the synchronous form of begin_test()."""
        self.has_test = self.nodes.has_test = True
        for node in self.nodes.serving():
            node.watch_appends()
        for part in self._hooks():
            part.on_test()
        self._add_test_parts(self)

    async def begin_test(self) -> None:
        if not self.has_test:
            self.start_recording()

    def _hooks(self) -> list[Part]:
        return [part for part in self.parts.values() if isinstance(part, Part)]

    def _on_part(self, part: object) -> None:
        if isinstance(part, Part):
            for node in self.nodes.serving():
                part.on_broker(node)

    def _on_broker(self, node: Node) -> None:
        self.brokers.by_id[node.number] = LocalBroker(node, self)
        for part in self._hooks():
            part.on_broker(node)

    def _image(self) -> MetadataImage | None:
        return next((node.broker.image for node in self.nodes.serving()), None)

    def listeners(self) -> dict[str, str]:
        return self.nodes.listeners()

    def listener_security(self) -> list[ListenerSecurity]:
        node = next(iter(self.nodes.all.values()))
        # There is no folder if the cluster has adopted the broker of `pykbroker serve`.
        chosen = self.options.settings if self.nodes.folder else node.config.texts
        return [ListenerSecurity(endpoint, self.secured, chosen) for endpoint in node.endpoints]

    @property
    def controller(self) -> Controller | None:
        self.nodes.check()
        return self.nodes.controller

    async def run[T](self, function: Callable[..., Awaitable[T]], arguments: dict[str, Any]) -> T:
        self._check_open()
        return await super().run(function, arguments)

    def _check_open(self) -> None:
        if self.is_closing:
            raise LookupError("pykbroker is stopping")

    async def stop(self, number: int | None = None) -> None:
        await together(Node.stop, self.nodes.named(number))

    async def kill(self, number: int | None = None) -> None:
        await together(Node.kill, self.nodes.named(number))

    async def start(self, number: int | None = None) -> None:
        self._check_open()
        await together(self._start, self.nodes.named(number))

    async def _start(self, node: Node) -> None:
        if await node.start():
            for callback in list(self.on_broker_start):
                await callback(node.number)

    async def add_broker(self) -> int:
        node = self.nodes.add()
        try:
            await self._start(node)
        except BaseException:
            del self.nodes.all[node.number]
            raise
        return node.number

    def check_brokers(self) -> None:
        self.nodes.check_once()

    async def spread(self) -> None:
        await self.nodes.spread()

    async def within[T](self, seconds: float, find: Find[T]) -> T | None:
        """Calls `find` after each change. Advancing the clock does not end the wait."""
        ends = MACHINE.monotonic() + seconds
        while (left := ends - MACHINE.monotonic()) > 0:
            with trio.move_on_after(left):
                while self.other_brokers:
                    if (result := await find()) is not None:
                        return result
                    await trio.sleep(_POLL_INTERVAL)
                return await self.nodes.changes.until(find)
        return await eventually(find())
