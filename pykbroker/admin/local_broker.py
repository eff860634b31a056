"""A probe runs on the event loop of one broker. Its arguments and its result must have a form in JSON."""

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any, TypeVar, cast

import trio

from pykbroker.admin.local_client import LocalClient

if TYPE_CHECKING:
    from pykbroker.node.broker import Broker
    from pykbroker.web.port import Owner

T = TypeVar("T")
F = TypeVar("F", bound=Callable[..., Awaitable[Any]])
PROBES: dict[str, Callable[..., Awaitable[Any]]] = {}


class BrokerUnavailable(LookupError):
    """The broker that was asked does not serve."""


def name_of(function: Callable[..., Any]) -> str:
    return f"{function.__module__}.{function.__name__}"


def probe(function: F) -> F:
    """Lets `async def name(inside, ...)` be run by Brokers."""
    PROBES[name_of(function)] = function
    return function


class LocalBroker:
    """One broker from its start to its stop. `client` sends it Kafka requests, past faults and ACLs.

    `call_kit` runs an operation of the test kit, which from then on sees every request.
    `nursery` outlives the broker, so a task in it must end by itself.
    """

    def __init__(self, broker: "Broker", address: tuple[str, int], owner: "Owner", nursery: trio.Nursery) -> None:
        self.broker = broker
        self.address = address
        self.client = LocalClient(broker.dispatcher, address, trio.lowlevel.checkpoint)
        self.call_kit = owner.call
        self._owner = owner
        self.nursery = nursery
        self._parts: dict[object, object] = {}

    @property
    def has_kit(self) -> bool:
        return self._owner.has_kit

    def part(self, kind: Callable[["LocalBroker"], T]) -> T:
        """State that probes keep in this broker, made at its first use."""
        if kind not in self._parts:
            self._parts[kind] = kind(self)
        return cast("T", self._parts[kind])
