"""Evidence from this machine: all processes that have held a member's connections have ended.

They can be found only while a connection is open. There is none for a process that is not visible, as in another
container, or that is behind a relay, whose end is not the member's end.
"""

import time
from collections.abc import Callable, Collection
from functools import cache
from typing import TYPE_CHECKING, Final
from weakref import WeakKeyDictionary

import trio

from pykbroker.broker.coordinator.group.ended_members.evidence import Connection, Evidence, Member, Verdict
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.system.relays import relayed
from pykbroker.system.socket_holders import Addresses, Holder, find_holders, has_ended

if TYPE_CHECKING:
    from pykbroker.broker.request import RequestContext
    from pykbroker.broker.services import Services

logger = get_logger(__name__)

# After a search for processes, the next one waits this many times its CPU time. That limits them to 4 % of a core.
SEARCH_PAUSE: Final = 25
MAX_SEARCH_PAUSE: Final = 1.0  # seconds; a member that is killed before its search keeps its session
# These forward a port from another machine or container, where it can have the advertised address.
TUNNELS: Final = frozenset({"ssh", "sshd", "sshd-session", "socat", "nc", "ncat"})
_LOOPBACK: Final = ("127.0.0.1", "::1")


class LocalProcesses(Evidence):
    def __init__(self, broker: Services, changed: Callable[[], None]) -> None:
        super().__init__(broker, changed)
        self._holders = WeakKeyDictionary[Connection, set[Holder]]()  # has no entry while the process is unknown
        self._earlier = WeakKeyDictionary[Member, set[Holder]]()  # the holders of a member's earlier connections
        self._sought: dict[Addresses, Connection] = {}
        self._in_search: set[Connection] = set()
        self._has_sought = trio.Event()
        self._is_ended = cache(has_ended)
        self.on_found: Callable[[], None] = lambda: None  # is called after each search

    def opened(self, connection: Connection) -> None:
        if self._is_direct(connection.ctx):
            self._seek(connection)

    def moved(self, member: Member, earlier: Connection | None) -> None:
        if earlier is not None:
            self.add_earlier(member, self._holders.get(earlier, ()))

    def add_earlier(self, member: Member, holders: Collection[Holder]) -> None:
        if holders:
            self._earlier.setdefault(member, set()).update(holders)

    def closed(self, connection: Connection) -> None:
        self._sought.pop(_addresses(connection), None)  # another process may get its port
        if self._holders.get(connection):
            self._changed()

    def refresh(self) -> None:
        self._is_ended.cache_clear()
        for connection, holders in self._holders.items():
            if connection.is_open and holders and all(map(self._is_ended, holders)):
                self._seek(connection)  # a child may have inherited the socket

    def verdict(self, member: Member) -> Verdict:
        return self.verdict_on(self.holders_of(member))

    def verdict_on(self, holders: Collection[Holder]) -> Verdict:
        if not holders:
            return Verdict.UNKNOWN
        return Verdict.ENDED if all(map(self._is_ended, holders)) else Verdict.RUNNING

    def holders_of(self, member: Member) -> set[Holder]:
        """Returns the processes that have held the member's connections, or none if its latest ones are unknown."""
        if not (holders := self._holders.get(member.connection)) or member.connection in self._in_search:
            return set()
        return holders | self._earlier.get(member, set())

    def _is_direct(self, ctx: RequestContext) -> bool:
        """Returns whether the connection is from this machine to the advertised address, and so not a proxy's."""
        if ctx.client_host not in (ctx.local_host, *_LOOPBACK):
            return False
        try:
            host, port = self._broker.endpoint_for(ctx, self._broker.node_id)
        except KafkaError:
            return False
        hosts = (host, *_LOOPBACK) if host == "localhost" else (host,)
        return port == ctx.local_port and ctx.local_host in hosts

    def _seek(self, connection: Connection) -> None:
        self._sought[_addresses(connection)] = connection
        self._has_sought.set()

    async def run(self) -> None:
        likely: set[int] = set()  # an application often opens several connections in a row
        while True:
            await self._has_sought.wait()
            sought, self._sought, self._has_sought = self._sought, {}, trio.Event()
            if not sought:  # the connections have closed during the pause
                continue
            self._in_search = set(sought.values())
            found, seconds = await trio.to_thread.run_sync(_timed_search, sought, likely, abandon_on_cancel=True)
            self._in_search = set()
            for addresses, connection in sought.items():
                if (holders := found.get(addresses)) is not None:
                    is_tunnel = any(holder.name.lower().removesuffix(".exe") in TUNNELS for holder in holders)
                    self._holders[connection] = set() if is_tunnel else holders
                    logger.debug("Port %d of a group member belongs to %s", addresses[3], holders)
                if self._holders.get(connection) and not connection.is_open:
                    self._changed()
            self.on_found()
            likely = {holder.pid for holders in found.values() for holder in holders} or likely
            await trio.sleep(min(seconds * SEARCH_PAUSE, MAX_SEARCH_PAUSE))


def _addresses(connection: Connection) -> Addresses:
    ctx = connection.ctx
    return ctx.local_host, ctx.local_port, ctx.client_host, ctx.client_port


def _timed_search(sought: dict[Addresses, Connection], likely: set[int]) -> tuple[dict[Addresses, set[Holder]], float]:
    """Returns the holders of the connections, which are none for a proxy's, and the CPU seconds of the search."""
    began = time.thread_time()
    try:
        found = find_holders(sought, likely, lambda addresses: sought[addresses].is_open)
        found.update((addresses, set()) for addresses in relayed(found))
    except Exception as error:  # such as a sandbox that hides the processes
        logger.debug("Cannot find the processes of group members: %r", error)
        found = {}
    return found, time.thread_time() - began
