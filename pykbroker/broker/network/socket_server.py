"""All listeners of a broker and the connections on them. Kafka: SocketServer."""

import errno
import socket
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING

import trio

from pykbroker.broker.config.definitions import BROKER
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listener_config import ListenerConfig
from pykbroker.broker.config.listeners import SASL_PROTOCOLS, TLS_PROTOCOLS, WILDCARDS, inter_broker_listener
from pykbroker.broker.config.sources.hosts import is_loopback
from pykbroker.broker.network.connection import Connection, Session, SharedState
from pykbroker.broker.network.connection_limits import UNLIMITED, ConnectionLimits
from pykbroker.broker.network.ip_overrides import by_address, has_names
from pykbroker.broker.network.listener import Address, BindError, Listener, bind
from pykbroker.broker.network.memory_budget import DEFAULT_LIMIT, MemoryBudget
from pykbroker.broker.network.sweep import Sweep
from pykbroker.broker.network.transport import PlainTransport, Transport
from pykbroker.broker.network.turn_loop import make_turn_loop
from pykbroker.broker.observability.slow import SlowReports
from pykbroker.isolation.kit import get_logger, is_in_kit

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.metadata.image import QuotaEntity
    from pykbroker.broker.network.address_quotas import AddressQuotas
    from pykbroker.broker.security.tls.ssl_factory import SslFactory
    from pykbroker.clock import Clock
    from pykbroker.ids import Endpoint

LOG = get_logger("pykbroker.network")

_BUFFERS = {"socket.send.buffer.bytes": socket.SO_SNDBUF, "socket.receive.buffer.bytes": socket.SO_RCVBUF}

OpenSession = Callable[[str, str, Address], Session]


class BoundListener:
    """A listener that is bound and has loaded its TLS key, but does not accept yet. Raises BindError, ConfigError."""

    __slots__ = ("_config", "_tls", "endpoint", "sockets")

    def __init__(self, endpoint: Endpoint, config: BrokerConfig, *, may_have_stored_keys: bool = False) -> None:
        """With `may_have_stored_keys`, unusable TLS settings are not an error until load_stored_keys()."""
        self._config = config
        self._tls: SslFactory | ConfigError | None
        try:
            self._tls = _ssl_factory(endpoint, config)
        except ConfigError as error:
            if not may_have_stored_keys:
                raise
            self._tls = error
        self.sockets: list[socket.socket] = bind(endpoint.host, endpoint.port, config.socket_listen_backlog_size)
        self.endpoint = endpoint._replace(port=self.sockets[0].getsockname()[1])

    @property
    def ssl_factory(self) -> SslFactory | None:
        """The listener's keys, or None if it does not use TLS. Raises ConfigError if they are unusable."""
        if isinstance(self._tls, ConfigError):
            raise self._tls
        return self._tls

    def load_stored_keys(self, config: BrokerConfig) -> bool:
        """Applies the TLS settings that were changed dynamically before this start. Raises ConfigError.

        Returns False if they are unusable, but those of the config file work.
        """
        name = self.endpoint.listener
        if ListenerConfig(config, name).texts("ssl.") != ListenerConfig(self._config, name).texts("ssl."):
            try:
                self._tls = _ssl_factory(self.endpoint, config)
            except ConfigError as error:
                if isinstance(self._tls, ConfigError):
                    raise
                LOG.error("Listener %s ignores its dynamic TLS settings: %s", name, error)
                return False
        elif isinstance(self._tls, ConfigError):
            raise self._tls
        return True

    @property
    def is_exposed(self) -> bool:
        """Whether other machines may be able to reach this listener."""
        return any(not is_loopback(sock.getsockname()[0]) for sock in self.sockets)

    def warn_of_exposure(self) -> None:
        protocol, factory = self.endpoint.security_protocol, self.ssl_factory
        if not self.is_exposed or protocol in SASL_PROTOCOLS:
            return
        if factory is not None and factory.requires_certificates:
            return
        LOG.warning(
            "Listener %s (port %d) is open to other machines without authentication%s: "
            "anyone who can connect can read, change and delete everything",
            self.endpoint.listener,
            self.endpoint.port,
            "" if factory is not None else " or encryption",
        )

    def close(self) -> None:
        for sock in self.sockets:
            sock.close()


class SocketServer:
    """Serves all listeners. `open_session(listener, security protocol, address)` creates a connection's Session."""

    def __init__(
        self,
        bound: Sequence[BoundListener],
        config: BrokerConfig,
        clock: Clock,
        open_session: OpenSession,
        client_quotas: Callable[[], Mapping[QuotaEntity, Mapping[str, float]]] = dict,
    ) -> None:
        """`client_quotas` returns the cluster's current quotas."""
        limit = config.queued_max_request_bytes
        budget = MemoryBudget(limit if limit > 0 else DEFAULT_LIMIT)
        on_slow = None if is_in_kit() else SlowReports(clock)
        self.shared = SharedState(clock, budget, config.socket_request_max_bytes, on_slow)
        self.connections: set[Connection] = set()
        self._config = config
        self._ssl_factories: dict[str, SslFactory] = {}
        windows = config.quota_window_num, config.quota_window_size_seconds
        self._limits = ConnectionLimits(*_limits(config, self._overrides(config) or {}), windows)
        self._client_quotas = client_quotas
        self._address_quotas: AddressQuotas | None = None
        for sock in bound:
            _size_buffers(sock.sockets, config)
        self._listeners = [self._listener(sock, open_session) for sock in bound]
        for listener in self._listeners:
            if len(self._listeners) > 1 and listener.name == inter_broker_listener(config):
                listener.push_out_client = self._push_out_client
        self._limit_listeners(config)
        idle = config.connections_max_idle_ms
        self._sweep = Sweep(self.connections, self.shared, idle / 1000 if idle >= 0 else None)
        self._scope = trio.CancelScope()
        self._sweeping = trio.CancelScope()

    def connection_counts(self) -> dict[str, int]:
        """Returns the number of open connections of each listener."""
        return {listener.name: listener.own_limits.count for listener in self._listeners}

    def update(self, config: BrokerConfig) -> None:
        """Applies changed connection limits and TLS settings. Limits with host names apply after the DNS lookup."""
        self._config = config
        self._limit_listeners(config)
        self.read_stores_again(config)
        if has_names(config.max_connections_per_ip_overrides):
            trio.lowlevel.spawn_system_task(self._look_up, config, name="addresses of max.connections.per.ip.overrides")
        else:
            self._limits.change(*_limits(config, by_address(config.max_connections_per_ip_overrides)))

    def _limit_listeners(self, config: BrokerConfig) -> None:
        """Applies the per-listener connection limits, which apply in addition to the broker-wide ones."""
        for listener in self._listeners:
            prefix = f"listener.name.{listener.name.lower()}."
            total, rate = (
                int(config.texts.get(prefix + name, UNLIMITED))
                for name in ("max.connections", "max.connection.creation.rate")
            )
            listener.own_limits.change(total, UNLIMITED, {}, rate)

    def check(self, config: BrokerConfig) -> None:
        """Raises ConfigError if update() could not apply the TLS settings of `config`."""
        for name, factory in self._ssl_factories.items():
            factory.check(ListenerConfig(config, name))

    def read_stores_again(self, config: BrokerConfig) -> None:
        """Reloads keystores and truststores whose settings or files changed. Open connections are not affected."""
        for name, factory in self._ssl_factories.items():
            try:
                factory.reconfigure(ListenerConfig(config, name))
            except ConfigError as error:
                LOG.error("Listener %s keeps its previous key and certificates: %s", name, error)

    async def _look_up(self, config: BrokerConfig) -> None:
        overrides = await trio.to_thread.run_sync(self._overrides, config)
        if overrides is not None and config is self._config:
            self._limits.change(*_limits(config, overrides))

    @staticmethod
    def _overrides(config: BrokerConfig) -> dict[str, int] | None:
        """Resolves the per-IP overrides. Logs an error and returns None if a host name does not resolve."""
        try:
            return by_address(config.max_connections_per_ip_overrides)
        except BindError as error:
            LOG.error("Keeping the previous connection limits: %s", error)
            return None

    def _listener(self, bound: BoundListener, open_session: OpenSession) -> Listener:
        protocol, factory = bound.endpoint.security_protocol, bound.ssl_factory
        if factory is not None:
            self._ssl_factories[bound.endpoint.listener] = factory
        return Listener(
            bound.endpoint.listener,
            bound.sockets,
            self.shared,
            self._limits,
            self.connections,
            lambda name, address: open_session(name, protocol, _with_listener_host(address, bound)),
            PlainTransport if factory is None else _open_tls(factory),
            self._throttle_time,
        )

    def _push_out_client(self) -> None:
        """Closes the client connection that has been idle the longest, if max.connections is exceeded."""
        if not self._limits.excess:
            return
        clients = [
            connection
            for listener in self._listeners
            if listener.push_out_client is None
            for connection in listener.own_connections
        ]
        staying = [connection for connection in clients if connection.why_closed is None]
        if staying and len(clients) - len(staying) < self._limits.excess:
            idlest = min(staying, key=lambda connection: connection.last_active)
            idlest.close("the inter-broker listener needs its place, because max.connections is reached")

    def _throttle_time(self, host: str, now: float) -> float:
        quotas = self._client_quotas()
        if not quotas:
            return 0.0
        if self._address_quotas is None:
            from pykbroker.broker.network.address_quotas import AddressQuotas

            self._address_quotas = AddressQuotas(*self._limits.windows)
        return self._address_quotas.throttle_time(quotas, host, now)

    async def run(self, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Serves until the connections have ended after stop(), or until cancelled."""
        turn_loop = self.shared.turn_loop = make_turn_loop(self.shared.clock)
        try:
            async with trio.open_nursery() as outer:
                if turn_loop is not None:
                    outer.start_soon(turn_loop.run, name="turns of connections")
                with self._scope:
                    await self._run_listeners(task_status)
                outer.cancel_scope.cancel()
        finally:
            if turn_loop is not None:
                turn_loop.close()

    async def _run_listeners(self, task_status: trio.TaskStatus[None]) -> None:
        async with trio.open_nursery() as nursery:
            for listener in self._listeners:
                nursery.start_soon(listener.run, nursery, name=f"listener {listener.name}")
            nursery.start_soon(self._run_sweep, name="sweep of connections")
            task_status.started()

    async def _run_sweep(self) -> None:
        with self._sweeping:
            await self._sweep.run()

    def stop(self, timeout: float) -> None:
        """Stops accepting connections and requests. Requests in progress get `timeout` seconds to complete."""
        for listener in self._listeners:
            listener.close()
        for connection in list(self.connections):
            connection.drain()
        self._sweeping.cancel()
        self._scope.deadline = trio.current_time() + timeout


def _with_listener_host(address: Address, bound: BoundListener) -> Address:
    """Replaces the local IP address with the listener's host name for TLS, so that it matches the certificate."""
    host = bound.endpoint.host
    return address if bound.ssl_factory is None or host in WILDCARDS else address._replace(local_host=host)


def _ssl_factory(endpoint: Endpoint, config: BrokerConfig) -> SslFactory | None:
    """Returns the listener's SslFactory, or None if it does not use TLS. Raises ConfigError."""
    if endpoint.security_protocol not in TLS_PROTOCOLS:
        return None
    from pykbroker.broker.security.tls.ssl_factory import SslFactory

    checks_peers = endpoint.listener == inter_broker_listener(config)
    return SslFactory(ListenerConfig(config, endpoint.listener), endpoint.security_protocol, checks_peers=checks_peers)


def _open_tls(factory: SslFactory) -> Callable[[socket.socket], Transport]:
    from pykbroker.broker.network.tls_transport import TlsTransport, TlsWork

    work = TlsWork()
    return lambda client: TlsTransport(client, factory.context, factory.principal, work=work)


def _size_buffers(listening: Sequence[socket.socket], config: BrokerConfig) -> None:
    """Sets the buffer sizes of the listening sockets, which accepted connections inherit.

    A size equal to Kafka's default counts as unset, because nearly every server.properties contains it. The kernel then
    tunes the size itself, which makes large requests up to twice as fast.
    """
    for name, option in _BUFFERS.items():
        size = config.get(name)
        if size > 0 and size != BROKER[name][1]:
            for sock in listening:
                _size_buffer(sock, option, size)


def _size_buffer(sock: socket.socket, option: int, size: int) -> None:
    """Sets a buffer's size, or nearly the largest allowed one. Linux caps the size itself, but macOS rejects it."""
    while size:
        try:
            sock.setsockopt(socket.SOL_SOCKET, option, size)
        except OSError as error:
            if error.errno != errno.ENOBUFS:
                raise
            size = size * 7 // 8
        else:
            return


def _limits(config: BrokerConfig, overrides: dict[str, int]) -> tuple[int, int, dict[str, int], int]:
    return (
        config.max_connections,
        config.max_connections_per_ip,
        overrides,
        config.max_connection_creation_rate,
    )
