"""Accepts the connections of one Kafka listener, and starts a task for each. Kafka: Acceptor (SocketServer)."""

import errno
import os
import socket
from collections.abc import Callable
from typing import NamedTuple

import trio

from pykbroker import system
from pykbroker.broker.log.descriptors import SHORTAGE, first_spare, make_room
from pykbroker.broker.network.connection import Connection, Session, SharedState
from pykbroker.broker.network.connection_limits import ConnectionLimits
from pykbroker.broker.network.open_sockets import OPEN_SOCKETS
from pykbroker.broker.network.transport import Transport, close_socket
from pykbroker.broker.observability.repeats import once
from pykbroker.isolation.kit import get_logger
from pykbroker.system import ports
from pykbroker.text.addresses import host_and_port

LOG = get_logger("pykbroker.network")
BACKLOG = 1024  # minimum listen backlog; the kernel caps it at somaxconn
_BURST = 64  # connections accepted before yielding to other tasks
_OUT_OF_RESOURCES = frozenset((errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM))
# The errors that binding an IPv6 address raises on a machine without IPv6.
_NO_SUCH_FAMILY = frozenset((errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT))
_ATTEMPTS = 100  # attempts to find a port that is free on all addresses of a host name
_MIN_THROTTLE = 0.5  # seconds; an otherwise idle Kafka closes throttled connections only this often
_RETRY_AFTER = 0.1  # seconds before accepting again when the process has no file descriptors left


class Address(NamedTuple):
    """The IP addresses and ports of both ends of a connection. IPv4-mapped IPv6 addresses are converted to IPv4."""

    client_host: str
    client_port: int
    local_host: str
    local_port: int


class BindError(OSError):
    """A listener's address cannot be used. The message is a single line for the user: the cause, and any advice.

    `port` is set only if another socket has that port. `option` is the flag that chooses the listener's port.
    """

    def __init__(
        self, number: int | None, cause: str, advice: str = "", port: int | None = None, option: str = "--port"
    ) -> None:
        super().__init__(number, f"{cause}; {advice}" if advice else cause)
        self.cause, self.advice, self.port, self.option = cause, advice, port, option

    def __str__(self) -> str:
        return str(self.strerror)

    def for_option(self, option: str) -> BindError:
        """Returns the same error, whose only advice is to change `option`."""
        return BindError(self.errno, self.cause, f"choose another {option}", self.port, option)


class _PartlyInUse(OSError):
    """The port is free on one of the listener's addresses but in use on another."""

    def __init__(self, host: str, port: int) -> None:
        super().__init__(errno.EADDRINUSE, os.strerror(errno.EADDRINUSE))
        self.address = (host, port)


def bind(host: str, port: int, backlog: int = BACKLOG) -> list[socket.socket]:
    """Returns listening sockets for all addresses of `host`. Raises BindError.

    "" means all interfaces, and "localhost" both loopback addresses. Port 0 picks one port that is free on all of them.
    If any address is in use, none is bound, because some clients would reach the other program.
    """
    attempts = 1 if port else _ATTEMPTS
    while True:
        attempts -= 1
        try:
            return _bind_all(host, port, backlog)
        except OSError as error:
            if not (attempts and isinstance(error, _PartlyInUse)):
                raise _explained(host, port, error) from error


def bind_if_free(host: str, port: int) -> list[socket.socket]:
    """Binds like bind(), but returns no sockets if that fails. It skips the slow search for the port's holder."""
    try:
        return _bind_all(host, port, BACKLOG)
    except OSError:
        return []


def _bind_all(host: str, port: int, backlog: int) -> list[socket.socket]:
    sockets: list[socket.socket] = []
    try:
        for family, address in addresses_of(host):
            bound = sockets[0].getsockname()[1] if sockets else port
            try:
                sockets.append(_listen(family, address, bound, backlog))
            except OSError as error:
                if sockets and error.errno == errno.EADDRINUSE:
                    raise _PartlyInUse(address, bound) from error
                if not sockets or error.errno not in _NO_SUCH_FAMILY:
                    raise
    except OSError:
        for sock in sockets:
            sock.close()
        raise
    return sockets


class Listener:
    """Accepts connections on a listener's sockets and keeps the set of open `connections` up to date."""

    def __init__(
        self,
        name: str,
        sockets: list[socket.socket],
        shared: SharedState,
        limits: ConnectionLimits,
        connections: set[Connection],
        open_session: Callable[[str, Address], Session],
        open_transport: Callable[[socket.socket], Transport],
        throttle_time: Callable[[str, float], float],
    ) -> None:
        """`limits` are shared by all listeners. `open_session(listener name, address)` creates the dispatcher's state
        for a connection.

        If a host exceeds its connection rate quota, `throttle_time(host, now)` returns the seconds after which its new
        connection is closed without being served.
        """
        self.name = name
        self.own_limits = ConnectionLimits(windows=limits.windows)
        self.own_connections: set[Connection] = set()
        # Set for the inter-broker listener, which is exempt from the broker-wide limits, so that clients cannot block
        # replication. It is called after each new connection, and closes a client's if there are too many.
        self.push_out_client: Callable[[], None] | None = None
        self._sockets = sockets
        self._shared = shared
        self._limits = limits
        self._connections = connections
        self._open_session = open_session
        self._open_transport = open_transport
        self._throttle_time = throttle_time
        self._closing = False
        self._scope = trio.CancelScope()

    @property
    def address(self) -> tuple[str, int]:
        """Host and port of the first socket."""
        host, port = self._sockets[0].getsockname()[:2]
        return host, port

    async def run(self, connections: trio.Nursery) -> None:
        """Accepts until close(); each connection is a task of the given nursery."""
        with self._scope:
            await self._accept(connections)

    async def _accept(self, connections: trio.Nursery) -> None:
        async with trio.open_nursery() as accepting:
            for listening in self._sockets:
                accepting.start_soon(self._accept_loop, listening, connections, accepting, name=f"accept {self.name}")

    def close(self) -> None:
        """Stops accepting connections. Open connections continue."""
        self._closing = True
        self._scope.cancel()
        for listening in self._sockets:
            listening.close()

    async def _accept_loop(self, listening: socket.socket, nursery: trio.Nursery, accepting: trio.Nursery) -> None:
        while not self._closing:
            try:
                await trio.lowlevel.wait_readable(listening)
                await self._accept_burst(listening, nursery, accepting)
            except trio.ClosedResourceError:
                return
            except OSError as error:
                if self._closing or listening.fileno() < 0:
                    return
                if error.errno in SHORTAGE:
                    make_room()  # Free some file descriptors by closing files, or log how to raise the limit.
                else:
                    LOG.warning("Cannot accept connections on %s: %s", self.name, error)
                await trio.sleep(_RETRY_AFTER)

    async def _accept_burst(self, listening: socket.socket, nursery: trio.Nursery, accepting: trio.Nursery) -> None:
        turn_loop = self._shared.turn_loop
        while turn_loop is not None and turn_loop.new_connections >= _BURST:
            # Accept no more clients while many still wait for their first request to be handled. New clients wait in
            # the kernel's backlog meanwhile.
            await trio.lowlevel.checkpoint()
        for _ in range(_BURST):
            await self._wait_for_slot()
            try:
                client, peer = listening.accept()
            except BlockingIOError:
                return
            except OSError as error:
                if error.errno in _OUT_OF_RESOURCES or error.errno == errno.EBADF:
                    raise
                continue  # the client disconnected before it was accepted
            OPEN_SOCKETS.add(client)
            if system.SOCKETS_ARE_FILES and client.fileno() >= first_spare(2) and not make_room(first_spare(2)):
                close_socket(client)
                raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))
            if peer is None:  # macOS gives no address if an IPv6 client has already reset the connection
                close_socket(client)
                continue
            try:
                await self._admit(client, peer, nursery, accepting)
            except OSError:  # the client has already reset the connection
                close_socket(client)
            except Exception:
                LOG.exception("Closed a new connection on %s because of a bug", self.name)
                close_socket(client)

    async def _admit(
        self, client: socket.socket, peer: tuple[str, int], nursery: trio.Nursery, accepting: trio.Nursery
    ) -> None:
        """Applies the limits on the connection rate, and starts the connection's task. Raises OSError."""
        now = self._shared.clock.monotonic()
        if throttle_time := self._throttle_time(plain_host(peer[0]), now):
            accepting.start_soon(_close_later, client, max(throttle_time, _MIN_THROTTLE), name="throttled connection")
            return
        pause = self.own_limits.pause_after_accepting(now)
        if self.push_out_client is None:
            pause = max(pause, self._limits.pause_after_accepting(now))
        if pause:
            await _delay_connection(client, pause)
        self._start(client, peer, nursery)

    async def _wait_for_slot(self) -> None:
        while (full := self._full_limits()) is not None and not self._closing:
            slot_free = trio.Event()
            full.when_free(slot_free.set)
            await slot_free.wait()

    def _full_limits(self) -> ConnectionLimits | None:
        if self._limits.is_full and self.push_out_client is None:
            return self._limits
        return self.own_limits if self.own_limits.is_full else None

    def _start(self, client: socket.socket, peer: tuple[str, int], nursery: trio.Nursery) -> None:
        address = _address(client, peer)
        if not self._limits.admit(address.client_host):
            self._shared.metrics.connections_rejected += 1
            host, reason = address.client_host, "max.connections.per.ip reached"
            LOG.info("Rejected connection from %s: %s", host, reason, extra=once(host, reason))
            close_socket(client)
            return
        try:
            transport = self._open_transport(client)
            connection = Connection(transport, self._open_session(self.name, address), self._shared)
        except Exception:
            self._limits.forget(address.client_host)
            raise
        self._connections.add(connection)
        self.own_connections.add(connection)
        self.own_limits.admit(address.client_host)
        nursery.start_soon(self._run, connection, address.client_host, name=connection.name)
        if self.push_out_client is not None:
            self.push_out_client()

    async def _run(self, connection: Connection, client_host: str) -> None:
        try:
            await connection.run()
        except Exception:  # no error of one connection may stop the node
            LOG.exception("Cannot clean up after %s because of a bug", connection.name)
        finally:
            self._connections.discard(connection)
            self.own_connections.discard(connection)
            self.own_limits.forget(client_host)
            self._limits.forget(client_host)


async def _delay_connection(client: socket.socket, seconds: float) -> None:
    """Delays a rate-limited connection, and closes it if the listener stops meanwhile."""
    try:
        await trio.sleep(seconds)
    except trio.Cancelled:
        close_socket(client)
        raise


async def _close_later(client: socket.socket, seconds: float) -> None:
    """Closes a throttled connection after a delay, so that the client does not reconnect immediately."""
    try:
        await trio.sleep(seconds)
    finally:
        close_socket(client)


def addresses_of(host: str) -> list[tuple[int, str]]:
    """Resolves `host` to (family, address) pairs, without DNS for localhost. Raises OSError."""
    if host in ("", "0.0.0.0"):
        # Listen on both IPv4 and IPv6 if possible, as Java does, because a client may resolve localhost to either.
        return [(socket.AF_INET6, "::")] if socket.has_dualstack_ipv6() else [(socket.AF_INET, "0.0.0.0")]
    if host == "localhost":
        return [(socket.AF_INET, "127.0.0.1"), (socket.AF_INET6, "::1")]
    address_infos = socket.getaddrinfo(host.encode(), None, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)
    return list(dict.fromkeys((int(family), str(address[0])) for family, _, _, _, address in address_infos))


def _is_listening(family: int, host: str, port: int) -> bool:
    """Returns whether a process already accepts connections at this address and port."""
    with socket.socket(family, socket.SOCK_STREAM) as client:
        client.settimeout(0.05)  # local connects are immediate, but Windows takes seconds to report a refusal
        return client.connect_ex((host, port)) == 0


def _listen(family: int, host: str, port: int, backlog: int) -> socket.socket:
    may_overlap = ports.ALLOWS_OVERLAPPING_BINDS and port
    if may_overlap and _is_listening(family, host, port):
        raise OSError(errno.EADDRINUSE, os.strerror(errno.EADDRINUSE))
    # A dual-stack socket also serves IPv4, which the check above does not try.
    is_shadowed = may_overlap and host == "::" and _is_listening(socket.AF_INET, "127.0.0.1", port)
    listening = socket.socket(family, socket.SOCK_STREAM)
    OPEN_SOCKETS.add(listening)
    try:
        listening.setblocking(False)
        listening.setsockopt(socket.SOL_SOCKET, system.LISTENER_SOCKET_OPTION, 1)
        if family == socket.AF_INET6:
            listening.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0 if host == "::" else 1)
        listening.bind((host, port))
        listening.listen(max(backlog, BACKLOG))
    except BaseException:
        listening.close()
        raise
    if is_shadowed:
        LOG.warning(
            "127.0.0.1:%d is in use by another program, which clients on this machine may reach instead of this "
            "broker. Stop that program, or choose another port",
            port,
        )
    return listening


def _address(client: socket.socket, peer: tuple[str, int]) -> Address:
    try:
        local = client.getsockname()
    except OSError:
        local = ("", 0)
    return Address(plain_host(peer[0]), peer[1], plain_host(local[0]), local[1])


def plain_host(host: str) -> str:
    """Returns an IPv4 address without the prefix that a dual-stack socket gives it."""
    return host[7:] if host.startswith("::ffff:") and "." in host else host


def _explained(host: str, port: int, error: OSError) -> BindError:
    where = host_and_port(host or "0.0.0.0", port)
    if isinstance(error, _PartlyInUse):
        holder, advice = _explain_use(taken := error.address[1])
        cause = f"{host_and_port(*error.address)} is in use by {holder}, which some clients of {where} would reach"
        return BindError(error.errno, cause, advice, taken)
    if error.errno == errno.EADDRINUSE:
        holder, advice = _explain_use(port)
        return BindError(error.errno, f"{where} is in use by {holder}", advice, port)
    if error.errno == errno.EACCES:
        return BindError(error.errno, f"{where}: not allowed", ports.WHY_FORBIDDEN)
    if isinstance(error, socket.gaierror):
        return BindError(error.errno, f"{host!r} is not an address of this machine: {error.strerror}")
    return BindError(error.errno, f"cannot listen on {where}: {error.strerror or error}")


def _explain_use(port: int) -> tuple[str, str]:
    """Returns a description of the process that uses the port, and advice for the user."""
    from pykbroker.broker.network.port_holder import port_holder

    holder = port_holder(port)
    if holder is None:
        return "another program", "choose another port with --port or listeners="
    if holder.is_container:
        port_user = f"a container (docker ps --filter publish={port} names it)"
        return port_user, "stop that one, or choose another port with --port or listeners="
    if not holder.is_pykbroker:
        port_user = f"another program ({holder.program}, pid {holder.pid})"
        return port_user, "choose another port with --port or listeners="
    facts = ", ".join([f"pid {holder.pid}", *(f"data in {directory}" for directory in holder.directories)])
    way = "use that one, stop it, or give this one a port and a directory of its own with --port and --data-dir"
    return f"another pykbroker ({facts})", way
