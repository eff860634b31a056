"""The state of one KafkaBroker on its event loop, and the table of the operations on it."""

from collections.abc import Awaitable, Callable
from typing import Any, TypeVar, cast

import trio

from pykbroker.admin.local.node import Node
from pykbroker.admin.local.nodes import Nodes
from pykbroker.node.advanceable_clock import MACHINE, AdvanceableClock
from pykbroker.pending import NowOrLater, eventually
from pykbroker.testing.options import Options

T = TypeVar("T")
P = TypeVar("P", bound="Part")
F = TypeVar("F", bound=Callable[..., Awaitable[Any]])
_MOST_REASONS = 10
OPERATIONS: dict[str, Callable[..., Awaitable[Any]]] = {}


def operation(function: F) -> F:
    """Offers `async def name(kit, ...)` to KafkaBroker and over HTTP; its types and docstring describe it there."""
    OPERATIONS[function.__name__] = function
    return function


class Part:
    """One kind of state of a kit, such as its faults."""

    def __init__(self, kit: "LocalCluster") -> None:
        self.kit = kit

    def on_broker(self, node: Node) -> None:
        """The node has a new Broker, at each start; the broker may or may not serve already."""

    def on_test(self) -> None:
        """A test has begun to use the kit: see Nodes.has_test."""

    async def clear(self) -> None:
        """Does this part's share of KafkaBroker.clear()."""


class LocalCluster:
    """`nursery` owns the tasks that live as long as the kit."""

    def __init__(self, options: Options, nodes: Nodes, clock: AdvanceableClock, nursery: trio.Nursery) -> None:
        self.options = options
        self.nodes = nodes
        self.clock = clock
        self.nursery = nursery
        self.has_persistent_data = False  # true for `pykbroker serve` without --ephemeral
        self.parts: dict[type[Part], Part] = {}
        nodes.on_broker = self._on_broker

    def part(self, kind: type[P]) -> P:
        """Made at its first use."""
        if kind not in self.parts:
            made = self.parts[kind] = kind(self)
            for node in self.nodes.serving():
                made.on_broker(node)
        return cast("P", self.parts[kind])

    async def run(self, function: Callable[..., Awaitable[T]], arguments: dict[str, Any]) -> T:
        """Runs a function of the page, or an operation. The first operation makes the kit record."""
        if not self.nodes.has_test and function in OPERATIONS.values():
            self.nodes.has_test = True
            for node in self.nodes.serving():
                node.watch_appends()
            for part in self.parts.values():
                part.on_test()
        return await function(self, **arguments)

    def _on_broker(self, node: Node) -> None:
        for part in list(self.parts.values()):
            part.on_broker(node)

    async def wait(
        self, find: Callable[[], NowOrLater[T | None]], missing: Callable[[], NowOrLater[str]], timeout: float
    ) -> T:
        """What `find` gives as soon as that is not None. Raises TimeoutError with what `missing` says."""
        found = await self.within(timeout, find)
        if found is None:
            told = f"not within {timeout:g} s: {await eventually(missing())}"
            raise TimeoutError("\n".join([told, *await self.reasons()]))
        return found

    async def reasons(self) -> list[str]:
        """What the brokers find wrong now; a test is often over before they are certain."""
        lines = []
        for node in self.nodes.serving():
            await node.broker.why.sweep()
            lines += [f"{'why' if one.id else 'perhaps'}: {one.text}" for one in node.broker.why.open_events()]
        return sorted(dict.fromkeys(lines), key=lambda line: line.startswith("perhaps"))[:_MOST_REASONS]

    async def within(self, seconds: float, find: Callable[[], NowOrLater[T | None]]) -> T | None:
        """Asks `find` after each change, for so many real seconds: advancing the clock ends no wait."""
        ends = MACHINE.monotonic() + seconds
        while (left := ends - MACHINE.monotonic()) > 0:
            with trio.move_on_after(left):
                return await self.nodes.changes.until(find)
        return await eventually(find())
