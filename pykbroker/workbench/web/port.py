"""The socket of the HTTP port. The HTTP server's modules are imported when the first client connects."""

import os
import socket
import sys
from collections.abc import Awaitable, Callable
from importlib import import_module
from typing import TYPE_CHECKING, NamedTuple

import trio

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listeners import listeners, security_protocols
from pykbroker.broker.config.sources.hosts import is_loopback
from pykbroker.broker.network.listener import BindError, bind, bind_if_free
from pykbroker.broker.node.shared_server import StartError, start_error
from pykbroker.broker.observability.line_writer import say
from pykbroker.isolation.kit import get_logger
from pykbroker.text.addresses import bracketed

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.workbench.admin.cluster import Cluster

LOG = get_logger("pykbroker.http")
MAX_CONNECTIONS = 384  # further clients wait in the backlog
MAX_STREAMS = 128  # event streams never end, so they may take only a part of the connections
REGISTRY_SITE = "pykbroker.workbench.web.registry.own_site"
_RETRY_DELAY = 5.0  # seconds after a failure


def port_error(error: BindError, options: str) -> StartError:
    """Returns the error for an HTTP port that cannot be opened. `options` are the flags that choose another one."""
    return start_error(error.for_option(options))


def _restricts_clients(config: BrokerConfig) -> bool:
    protocols = security_protocols(config)
    certificates = {text.strip().lower() for name, text in config.texts.items() if name.endswith("ssl.client.auth")}
    has_logins = any(protocols[endpoint.listener].startswith("SASL") for endpoint in listeners(config))
    return has_logins or bool(config.authorizer_class_name or certificates - {"none"})


class Page(NamedTuple):
    url: str
    token: str | None


class HttpPort:
    """The page's port and the registry's own port, either of which may be missing. They listen until close()."""

    def __init__(self, host: str, token: str | None, config: BrokerConfig) -> None:
        """Raises ConfigError if `host` is not a loopback address and there is no token."""
        if token is None and not is_loopback(host):
            advice = "give --http-token, or set PYKBROKER_HTTP_TOKEN"
            raise ConfigError(f"--http-host {host} lets other machines read and break everything: {advice}")
        # Generate a token, because the HTTP port would otherwise bypass the broker's authentication and ACLs.
        if token is None and _restricts_clients(config):
            token = os.urandom(16).hex()
        self._host, self._token = host, token
        self._sites: dict[str, list[socket.socket]] = {}
        self._is_chosen = False
        self.page: Page | None = None
        self.registry_url: str | None = None

    def listen_for_page(self, site: str, port: int, *, is_chosen: bool) -> None:
        """Opens the page's port, which serves the module `site`. Raises StartError.

        `is_chosen` means that the user has named the port. Otherwise a free port is used if `port` is taken.
        """
        url = self._listen(site, bind if is_chosen else _bind_or_free, port, "--http-port")
        self.page, self._is_chosen = Page(url, self._token), is_chosen

    def listen_for_registry(self, port: int) -> None:
        """Opens the port of --registry-port. Raises StartError."""
        self.registry_url = self._listen(REGISTRY_SITE, bind, port, "--registry-port")

    def _listen(self, site: str, open_sockets: Callable[[str, int], list[socket.socket]], port: int, flag: str) -> str:
        host = self._host
        try:
            self._sites[site] = open_sockets(host, port)
        except BindError as error:
            raise port_error(error, f"{flag} or --http-host") from error
        host = "localhost" if host in ("", "0.0.0.0", "::") else bracketed(host)
        return f"http://{host}:{self._sites[site][0].getsockname()[1]}"

    def close(self) -> None:
        for sockets in self._sites.values():
            for listener in sockets:
                listener.close()

    async def serve(self, get_cluster: Callable[[], Cluster]) -> None:
        """Prints the URLs, and serves until cancelled."""
        if self.page is not None:
            # Print the URL only if the user named the port, because scripts may expect only the ready line on standard
            # output.
            if self._is_chosen:
                say(f"pykbroker http: {self.page.url}", sys.stdout)
            if not sys.stderr.isatty():  # on a terminal, the banner already shows the URL
                LOG.info("The page is at %s", self.page.url)
        if self.registry_url is not None:
            say(f"pykbroker registry: {self.registry_url}", sys.stdout)
        async with trio.open_nursery() as nursery:
            for site, sockets in self._sites.items():
                nursery.start_soon(serve_forever, sockets, site, self._token, get_cluster, name="http")


async def serve_forever(bound: list[socket.socket], module: str, *arguments: object) -> None:
    """Runs serve_site() until cancelled, and starts it again after a failure."""
    while True:
        try:
            await serve_site(bound, module, *arguments)
        except Exception:  # e.g. no file descriptors left for an import; the broker must keep running
            LOG.exception("The HTTP port has failed and will be restarted")
        await trio.sleep(_RETRY_DELAY)


def _bind_or_free(host: str, port: int) -> list[socket.socket]:
    return bind_if_free(host, port) or bind(host, 0)


async def serve_site(bound: list[socket.socket], module: str, *arguments: object) -> None:
    """Imports the module when the first client connects, and serves its open_site(*arguments) until cancelled."""
    sockets = [trio.socket.from_stdlib_socket(listener) for listener in bound]
    async with trio.open_nursery() as nursery:
        for listener in sockets:
            nursery.start_soon(_await_client, listener, nursery.cancel_scope)
    site = await trio.to_thread.run_sync(import_module, module)  # in a thread, so that the broker keeps serving
    room = trio.Semaphore(MAX_CONNECTIONS)
    async with site.open_site(*arguments) as serve, trio.open_nursery() as nursery:
        for listener in sockets:
            nursery.start_soon(_accept, listener, serve, room, nursery)


async def _await_client(listener: trio.socket.SocketType, waiting: trio.CancelScope) -> None:
    await trio.lowlevel.wait_readable(listener)
    waiting.cancel()


async def _accept(
    listener: trio.socket.SocketType,
    serve: Callable[[trio.socket.SocketType], Awaitable[None]],
    room: trio.Semaphore,
    nursery: trio.Nursery,
) -> None:
    async def run(client: trio.socket.SocketType) -> None:
        try:
            with client:
                await serve(client)
        except Exception:  # an HTTP client must never crash the broker
            LOG.exception("An HTTP connection has failed")
        finally:
            room.release()

    while True:
        await trio.lowlevel.wait_readable(listener)
        await room.acquire()
        try:
            client, _ = await listener.accept()
        except ConnectionError:  # macOS reports here that a client has already disconnected
            room.release()
        except OSError as error:
            room.release()
            LOG.warning("The HTTP port cannot accept a connection: %s", error.strerror)
            await trio.sleep(1)
        else:
            nursery.start_soon(run, client)
