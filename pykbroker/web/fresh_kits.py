"""Test kits (KafkaBroker) that HTTP clients create and delete, called fresh kits.

Each kit runs in its own thread, because each has its own clock.
"""

import math
import re
import secrets
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, NamedTuple, Protocol

import trio

from pykbroker.admin.client_settings import bootstrap_servers
from pykbroker.admin.local.options import Options, as_texts, as_topics
from pykbroker.config.definitions import BROKER
from pykbroker.testing.remote.call import Call
from pykbroker.testing.thread_link import ThreadLink
from pykbroker.web.messages import HttpError

MAX_KITS, MAX_BROKERS = 32, 9
_NUMBERS_AND_SWITCHES = {1, 3, 4, 5, 6}  # the types boolean, int, short, long and double of DescribeConfigs
# String settings that are safe over HTTP, because they name no file, address or code to load.
_HARMLESS_TEXTS = {
    "authorizer.class.name",
    "allow.everyone.if.no.acl.found",
    "super.users",
    "broker.rack",
    "compression.type",
    "group.consumer.assignors",
    "group.consumer.migration.policy",
    "group.coordinator.rebalance.protocols",
    "log.cleanup.policy",
    "log.message.timestamp.type",
    "sasl.enabled.mechanisms",
    "ssl.client.auth",
    "inter.broker.listener.name",
    "listener.security.protocol.map",
}
_OF_ONE_LISTENER = re.compile(r"listener\.name\.[\w-]+\.(ssl\.client\.auth|sasl\.enabled\.mechanisms)")
# Listeners must use loopback, so that an HTTP client cannot expose a kit to other machines. `port` fixes a port.
_ADDRESSES = ("listeners", "advertised.listeners")
_FREE_LOCAL_PORT = re.compile(r"[\w-]+://(127\.0\.0\.1|localhost):0")
MAX_LISTENERS = 8


class KitOptions(NamedTuple):
    """The arguments of KafkaBroker that a caller may choose."""

    settings: Mapping[str, str] = {}
    users: Mapping[str, str] = {}
    tls: bool = False
    version: str | None = None
    brokers: int = 1
    port: int = 0
    topics: Sequence[str] | Mapping[str, int] = ()


class FreshKit(NamedTuple):
    id: str
    path: str
    bootstrap_servers: str


class KitObserver(Protocol):
    """Is called in a worker thread: before the HTTP client learns of a new kit, and before a kit is deleted."""

    def started(self, link: ThreadLink, options: Options) -> None: ...

    def ending(self, link: ThreadLink) -> None: ...


class KitHook:
    """The part of a cluster that names the observer of its fresh kits. Set it before the HTTP port serves."""

    def __init__(self, _: object) -> None:
        self.observer: KitObserver | None = None


class FreshKits:
    def __init__(self, observer: KitObserver | None = None) -> None:
        self._observer = observer
        self._kits: dict[str, tuple[FreshKit, ThreadLink]] = {}
        self._starting = 0
        # The connection limit already bounds these threads. Trio's default limiter is reserved for the broker.
        self._threads = trio.CapacityLimiter(math.inf)

    def all(self) -> list[FreshKit]:
        return [kit for kit, _ in self._kits.values()]

    async def make(self, options: KitOptions) -> FreshKit:
        """Starts a new kit. Raises HttpError, ValueError, ConfigError, StartError."""
        settings = as_texts(options.settings)
        for setting, text in settings.items():
            _check_setting(setting, text)
        chosen = Options(**options._asdict())._replace(settings=settings, topics=as_topics(options.topics))
        if not 1 <= options.brokers <= MAX_BROKERS:
            raise ValueError(f"brokers: a test kit must have 1 to {MAX_BROKERS} brokers")
        if len(self._kits) + self._starting >= MAX_KITS:
            raise HttpError(
                429,
                f"{MAX_KITS} kits are already running, which is the limit: list them with GET /api/kits, and "
                "stop one with DELETE on its path",
            )
        self._starting += 1
        try:
            link = await trio.to_thread.run_sync(ThreadLink, chosen, limiter=self._threads)
            try:
                if self._observer:
                    await trio.to_thread.run_sync(self._observer.started, link, chosen, limiter=self._threads)
                servers = await self._call(link, Call(bootstrap_servers, {}))
            except BaseException:  # e.g. the client has disconnected, and so would never delete the kit
                await self._close(link)
                raise
        finally:
            self._starting -= 1
        name = secrets.token_hex(6)
        kit = FreshKit(name, f"/api/kits/{name}", servers)
        self._kits[name] = kit, link
        return kit

    async def call(self, name: str, operation: Callable[..., Awaitable[Any]], arguments: dict[str, Any]) -> Any:
        link = self._link(name)
        try:
            return await self._call(link, Call(operation, arguments))
        except Exception:
            if name not in self._kits:
                raise HttpError(404, f"kit {name} was ended during this call") from None
            raise

    async def end(self, name: str) -> None:
        link = self._link(name)
        del self._kits[name]
        await self._close(link)

    async def close(self) -> None:
        for name in list(self._kits):
            await self.end(name)

    def _link(self, name: str) -> ThreadLink:
        if name not in self._kits:
            raise HttpError(404, f"there is no kit {name}: POST /api/kits makes one")
        return self._kits[name][1]

    async def _call(self, link: ThreadLink, call: Call) -> Any:
        try:
            return await trio.to_thread.run_sync(
                lambda: link.call(call.run), abandon_on_cancel=True, limiter=self._threads
            )
        except trio.Cancelled:
            call.cancel()
            raise

    async def _close(self, link: ThreadLink) -> None:
        with trio.CancelScope(shield=True):
            try:
                if self._observer:
                    await trio.to_thread.run_sync(self._observer.ending, link, limiter=self._threads)
            finally:
                await trio.to_thread.run_sync(link.close, limiter=self._threads)


def _check_setting(name: str, text: str) -> None:
    if name in _HARMLESS_TEXTS or _OF_ONE_LISTENER.fullmatch(name):
        return
    if name in _ADDRESSES:
        entries = text.split(",")
        if len(entries) > MAX_LISTENERS or not all(_FREE_LOCAL_PORT.fullmatch(entry.strip()) for entry in entries):
            raise ValueError(
                f"this value of {name} cannot be given over HTTP: write at most {MAX_LISTENERS} entries, "
                "each NAME://127.0.0.1:0 or NAME://localhost:0"
            )
        return
    if name not in BROKER:
        raise ValueError(f"{name} is not a broker setting that can be given over HTTP")
    if BROKER[name][0] not in _NUMBERS_AND_SWITCHES:
        others = ", ".join(sorted({*_HARMLESS_TEXTS, *_ADDRESSES}))
        raise ValueError(f"{name} cannot be given over HTTP: only numbers, booleans and {others}")
