"""Evidence from Docker's name server: the container at the other end of a member's connection has stopped.

The container's name is looked up while the connection is open. After the close, the container has stopped if no
container has its address. Another name at that address is not enough, because a running container can be renamed.
Then the old name must also be back at another address, as happens when several containers restart together.

A broker that restarts with the container misses the time in which the name is unknown. But since Docker 28, each start
of a container gives it a random MAC address. So a remembered container has also stopped if its name connects later
with another MAC address. The IP address is not compared, because containers that restart together may swap theirs.
"""

import time
from collections.abc import Awaitable, Callable
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Final, NamedTuple
from weakref import WeakKeyDictionary, WeakSet, WeakValueDictionary

import trio

from pykbroker.broker.config.sources.hosts import is_local_host, is_loopback
from pykbroker.broker.coordinator.group.ended_members.evidence import Connection, Evidence, Member, Verdict
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.system import docker_names
from pykbroker.system.mac_addresses import mac_address

if TYPE_CHECKING:
    from pykbroker.broker.services import Services

logger = get_logger(__name__)

# In seconds. Docker drops a name soon after the container's connections have closed, and a restart brings it back.
SHORT_INTERVAL: Final = 0.025
SHORT_INTERVAL_PERIOD: Final = 3.0
LONG_INTERVAL: Final = 1.0
MAX_THREADS: Final = 32  # a limit of their own, so that queries without a reply do not delay the broker's other threads


class Container(NamedTuple):
    name: str  # ends with the network's name, so a container on two networks has a name for each MAC address
    mac: str | None
    seen_at: float  # time.monotonic(), which all brokers of a machine share

    def replaces(self, earlier: Container) -> bool:
        """Returns whether this is a later start of a container with the same name."""
        is_comparable = self.name == earlier.name and None not in (self.mac, earlier.mac)
        return is_comparable and self.mac != earlier.mac and self.seen_at > earlier.seen_at


def is_query_due(since_close: float, since_query: float) -> bool:
    return since_close < SHORT_INTERVAL_PERIOD or since_query >= LONG_INTERVAL


class Containers(Evidence):
    def __init__(self, broker: Services, changed: Callable[[], None]) -> None:
        super().__init__(broker, changed)
        self._containers = WeakKeyDictionary[Connection, Container]()  # has no entry while the container is unknown
        self._latest = WeakValueDictionary[str, Connection]()  # by the container's name
        self._closed_at = WeakKeyDictionary[Connection, float]()
        self._ended = WeakSet[Connection]()
        self._awaited: dict[str, set[Connection]] = {}  # those that needed a verdict in the last round, by address
        self._watched: set[str] = set()
        self._new_tasks, self._tasks = trio.open_memory_channel[Callable[[], Awaitable[None]]](inf)
        self._threads = trio.CapacityLimiter(MAX_THREADS)
        self.on_found: Callable[[], None] = lambda: None  # is called when a connection's container becomes known

    def opened(self, connection: Connection) -> None:
        ctx = connection.ctx
        if ctx.client_host == ctx.local_host or is_loopback(ctx.client_host):
            return
        try:
            host, port = self._broker.endpoint_for(ctx, self._broker.node_id)
        except KafkaError:
            return
        if port == ctx.local_port and not is_loopback(host):  # otherwise a proxy or a published port is in between
            self._new_tasks.send_nowait(partial(self._identify, connection, host))

    def closed(self, connection: Connection) -> None:
        self._closed_at[connection] = trio.current_time()
        if connection in self._containers:
            self._changed()

    def refresh(self) -> None:
        self._awaited = {}

    def verdict(self, member: Member) -> Verdict:
        if member.connection in self._ended:
            return Verdict.ENDED
        if member.connection in self._containers:
            address = member.connection.ctx.client_host
            self._awaited.setdefault(address, set()).add(member.connection)
            if address not in self._watched:
                self._watched.add(address)
                self._new_tasks.send_nowait(partial(self._watch, address))
        return Verdict.UNKNOWN

    def container_of(self, member: Member) -> Container | None:
        """Returns the container of the member's latest connection, if its MAC address is known."""
        container = self._containers.get(member.connection)
        return container if container and container.mac else None

    def verdict_on(self, remembered: Container) -> Verdict:
        latest = self._latest.get(remembered.name)
        return Verdict.ENDED if latest and self._containers[latest].replaces(remembered) else Verdict.UNKNOWN

    async def run(self) -> None:
        async with trio.open_nursery() as nursery:
            async for task in self._tasks:
                nursery.start_soon(task)

    async def _identify(self, connection: Connection, advertised_host: str) -> None:
        if container := await self._query(partial(_look_up, connection, advertised_host)):
            name = container.name
            self._containers[connection], self._latest[name] = container, connection
            logger.debug("Port %d of a group member belongs to the container %s", connection.ctx.client_port, name)
            self.on_found()
            if not connection.is_open:
                self._changed()

    async def _watch(self, address: str) -> None:
        """Queries one address for all its closed connections, while a member waits for a verdict on one of them."""
        queried_at = -inf
        while connections := self._awaited.get(address):
            now, closed_at = trio.current_time(), max(self._closed_at[connection] for connection in connections)
            if is_query_due(now - closed_at, now - queried_at):
                queried_at, names = now, {connection: self._containers[connection].name for connection in connections}
                if stopped := await self._query(partial(docker_names.stopped, set(names.values()), address)):
                    self._ended.update(connection for connection, name in names.items() if name in stopped)
                    self._changed()
            await trio.sleep(SHORT_INTERVAL)
        self._watched.remove(address)

    async def _query[T](self, query: Callable[[], T]) -> T | None:
        try:
            return await trio.to_thread.run_sync(query, abandon_on_cancel=True, limiter=self._threads)
        except docker_names.NoReply as error:
            logger.debug("Docker's name server gave no result for %s", error)
        except Exception:  # missing evidence must not stop the broker
            logger.warning("Cannot check whether a group member's container has stopped", exc_info=True)
        return None


def _look_up(connection: Connection, advertised_host: str) -> Container | None:
    """Returns the client's container, unless the advertised host is a proxy. Blocks."""
    if connection.is_open and docker_names.is_available() and is_local_host(advertised_host):
        address, now = connection.ctx.client_host, time.monotonic()  # first, so that a slow lookup is not the later one
        if name := docker_names.container_at(address):
            return Container(name, mac_address(address), now)
    return None
