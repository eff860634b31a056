"""Finds the brokers of a cluster and sends requests to them. Kafka: AdminClient, Metadata."""

import copy
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, Self

from pykbroker.ids import SCRIPTS_CLIENT_ID
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.error_codes import RETRIABLE, ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic, MetadataResponse
from pykbroker.protocol.primitives import INT32_MAX
from pykbroker.text.addresses import split_address
from pykbroker.workbench.client.connection import Connection, Versions
from pykbroker.workbench.client.errors import (
    BrokerError,
    ClientError,
    ConnectionFailed,
    InvalidSettings,
    NoResponse,
    Unreachable,
    check,
)
from pykbroker.workbench.client.security import Security, choice
from pykbroker.workbench.client.waits import Waits

MAX_BACKOFF_SECONDS = 0.5
_FIRST_BACKOFF_SECONDS = 0.01
_MAX_FIND_COORDINATOR_VERSION = 3  # later versions only add batching
_MAX_DROPS = 7  # attempts at an optional request, which take about 0.6 s
_SPARE = ("", 0)  # the key of a second connection to some broker


class Client:
    """A client of one cluster, for one thread. It connects on first use. All methods raise ClientError.

    `brokers` has the advertised host and port of each node id, as of the latest metadata. `listed` is the same, but
    keeps a broker whose connection has failed. send_to_all() leaves out the brokers in `skipped`.
    """

    def __init__(
        self, bootstrap: Sequence[str], settings: Mapping[str, str], *, prefers_bootstrap: bool = False
    ) -> None:
        """`bootstrap` has HOST:PORT strings. `settings` has Java's property names, and unknown names are ignored.

        With `prefers_bootstrap`, send_to_controller() uses the controller's advertised address only if the connected
        broker rejects the request with NOT_CONTROLLER.
        """
        self._prefers_bootstrap = prefers_bootstrap
        self.settings = settings
        self.security = Security(settings)
        self.client_id = settings.get("client.id", SCRIPTS_CLIENT_ID)
        self.timeout = self.number("default.api.timeout.ms", 60_000) / 1000
        request_ms = self.number("request.timeout.ms", min(30_000, int(self.timeout * 1000)))
        self.request_timeout = request_ms / 1000
        self._connect_timeout = self.number("socket.connection.setup.timeout.ms", min(10_000, request_ms)) / 1000
        self._has_expired = False
        self.brokers: dict[int, tuple[str, int]] = {}
        self.listed: Mapping[int, tuple[str, int]] = {}
        self.skipped: set[int] = set()
        self.waits = Waits()
        self.set_bootstrap(bootstrap)
        self._connections: dict[tuple[str, int], Connection] = {}
        self._coordinators: dict[str, int] = {}
        self._unanswered: set[str] = set()  # the `subject` of each optional request that gets no response

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        while self._connections:
            self._connections.popitem()[1].close()

    def set_bootstrap(self, addresses: Sequence[str]) -> None:
        self._bootstrap = [_parse_address(address) for address in addresses]
        if not self._bootstrap:
            raise InvalidSettings("bootstrap.servers is empty: give a broker's address, such as localhost:9092")

    def clone(self, timeout: float | None = None) -> Self:
        """Returns a client with its own connections, for another thread or for long requests.

        `timeout` replaces default.api.timeout.ms and request.timeout.ms, in seconds.
        """
        other = copy.copy(self)
        other.brokers, other._connections, other._coordinators = dict(self.brokers), {}, {}  # noqa: SLF001 (same class)
        if timeout is not None:
            other.timeout = other.request_timeout = timeout
            other._has_expired = False  # noqa: SLF001 (same class)
        return other

    @property
    def retry_seconds(self) -> float:
        """How long a call is retried, unless it has a timeout of its own."""
        return 0 if self._has_expired else self.timeout

    def expire(self) -> None:
        """Notes that the time has run out, which leaves one attempt for each further call."""
        self._has_expired = True

    @contextmanager
    def without_retries(self) -> Iterator[None]:
        """Works like expire(), but only for the calls in the block."""
        had_expired = self._has_expired
        self.expire()
        try:
            yield
        finally:
            self._has_expired = had_expired

    @property
    def broker_timeout_ms(self) -> int:
        """Returns the timeout to put in a request. The broker then reports a timeout before the client gives up."""
        return min(int(self.request_timeout * 800), INT32_MAX)

    def number(self, name: str, default: int) -> int:
        """Returns a setting that is a whole number and not negative."""
        text = self.settings.get(name, str(default)).strip()
        if not (text.isascii() and text.isdigit()):
            raise InvalidSettings(f"{name}={text} is not valid: give a whole number, such as {default}")
        return int(text)

    def choice(self, name: str, known: tuple[str, ...]) -> str:
        """Returns a setting that has one of the `known` values. The first is the default."""
        return choice(self.settings, name, known)

    def connection(self, node_id: int | None = None) -> Connection:
        """Returns a connection to a broker, by default an idle one to any broker. Tries each address only once."""
        if node_id is None:
            return self._any_connection()
        if node_id not in self.brokers:
            self.fetch_metadata([])
        if node_id not in self.brokers:
            raise ConnectionFailed(f"broker {node_id}", "it is not among the cluster's running brokers")
        try:
            return self._connection_to(self.brokers[node_id])
        except ConnectionFailed:
            del self.brokers[node_id]  # the next attempt looks the address up again
            raise

    def retry[T](self, attempt: Callable[[], T], timeout: float | None = None, *, purpose: str | None = None) -> T:
        """Calls `attempt` until it raises no retriable error. After `timeout` seconds, raises the last error.

        `purpose` says in `waits` what the attempts wait for.
        """
        deadline = self._deadline(timeout)
        backoff = _FIRST_BACKOFF_SECONDS
        key = object()
        if purpose is not None:
            self.waits.note(key, purpose)
        try:
            while True:
                try:
                    return attempt()
                except ClientError as error:
                    if error.code == ErrorCode.THROTTLING_QUOTA_EXCEEDED and self.waits.is_throttled:
                        deadline = self._deadline(timeout)  # the broker has said when it accepts the request
                    if not error.is_retriable or time.monotonic() + backoff > deadline:
                        raise
                    self.waits.note(key, purpose or "the brokers", error)
                time.sleep(backoff)
                backoff = min(backoff * 2, MAX_BACKOFF_SECONDS)
        finally:
            self.waits.end(key)

    def retry_optional[T](self, attempt: Callable[[], T], subject: str, timeout: float | None = None) -> T:
        """Works like retry(), for a request that a cluster need not support. `subject` names what is requested.

        Raises BrokerError if the cluster runs but does not provide it, and ConnectionFailed if a broker is down.
        Some services close the connection or stay silent instead of sending an error. They get no further request.
        """
        deadline, drops = self._deadline(timeout), 0

        def checked() -> T:
            nonlocal drops
            if subject not in self._unanswered:
                try:
                    return attempt()
                except Unreachable:
                    raise
                except ConnectionFailed as failure:
                    self.fetch_metadata([])  # raises if other requests fail too
                    drops += 1
                    is_late = drops > 1 and time.monotonic() + MAX_BACKOFF_SECONDS > deadline
                    if not (is_late or drops == _MAX_DROPS or isinstance(failure, NoResponse)):
                        raise
                self._unanswered.add(subject)
            raise BrokerError(ErrorCode.UNSUPPORTED_VERSION, f"the broker does not respond to requests for {subject}")

        return self.retry(checked, timeout)

    def send(self, request: Message, node_id: int | None = None, *, max_version: int | None = None) -> Any:
        """Returns the response, whose error codes the caller checks. Retries if a connection fails."""
        return self.retry(lambda: self.send_once(request, node_id, max_version=max_version))

    def send_once(
        self,
        request: Message,
        node_id: int | None = None,
        *,
        max_version: int | None = None,
        timeout: float | None = None,
    ) -> Any:
        """Like send(), but does not retry. Use it inside retry()."""
        self.waits.note(self, f"the response to {API_TABLE[request.API_KEY].name}")
        try:
            connection = self.connection(node_id)
            if connection.in_flight:  # an interrupted call has left its response unread
                connection.close()
                connection = self.connection(node_id)
            return connection.ask(request, self.request_timeout if timeout is None else timeout, max_version)
        finally:
            self.waits.end(self)

    def send_to_coordinator(
        self,
        request: Message,
        group: str,
        error_code: Callable[[Any], int] = lambda response: response.error_code,
        *,
        max_version: int | None = None,
        timeout: float | None = None,
    ) -> Any:
        """Sends a request to the group's coordinator. Also retries while `error_code(response)` is retriable."""

        def attempt() -> Any:
            try:
                node_id = self._find_coordinator(group)
                response = self.send_once(request, node_id, max_version=max_version, timeout=timeout)
                if (code := error_code(response)) in RETRIABLE:
                    raise BrokerError(code)
            except ClientError:
                self._coordinators.pop(group, None)
                raise
            return response

        return self.retry(attempt, purpose=f"the coordinator of group {group}")

    def send_to_all(self, request: Message) -> dict[int, Any]:
        """Returns the response of each running broker, by node id."""
        return self.retry(lambda: self.send_to_all_once(request))

    def send_to_all_once(self, request: Message) -> dict[int, Any]:
        """Like send_to_all(), but does not retry."""
        node_ids = [broker.node_id for broker in self.fetch_metadata([]).brokers]
        return {node_id: self.send_once(request, node_id) for node_id in node_ids if node_id not in self.skipped}

    def send_to_controller(
        self, request: Message, error_code: Callable[[Any], int], *, max_version: int | None = None
    ) -> Any:
        """Sends a request to the broker that the metadata names as the controller, which Kafka with ZooKeeper needs."""
        if self._prefers_bootstrap:
            response = self.send(request, max_version=max_version)
            if error_code(response) != ErrorCode.NOT_CONTROLLER:
                return response

        def attempt() -> Any:
            controller = self.fetch_metadata([]).controller_id
            response = self.send_once(request, self._if_reachable(controller), max_version=max_version)
            if (code := error_code(response)) in (ErrorCode.NOT_CONTROLLER, ErrorCode.THROTTLING_QUOTA_EXCEEDED):
                raise BrokerError(code)
            return response

        return self.retry(attempt, purpose="the controller")

    def metadata(self, topics: Iterable[str] | None = None, *, auto_create: bool = False) -> MetadataResponse:
        """Returns the brokers and the given topics, by default all. The caller checks each topic's error code."""
        names = None if topics is None else list(topics)
        return self.retry(lambda: self.fetch_metadata(names, auto_create=auto_create))

    def fetch_metadata(self, topics: Iterable[str] | None, *, auto_create: bool = False) -> MetadataResponse:
        """Like metadata(), but does not retry."""
        entries = None if topics is None else [MetadataRequestTopic(name=name) for name in topics]
        response: MetadataResponse = self.send_once(MetadataRequest(entries, auto_create))
        if not response.brokers:
            raise BrokerError(ErrorCode.LEADER_NOT_AVAILABLE, "the cluster has no running broker yet")
        self.brokers = {broker.node_id: (broker.host, broker.port) for broker in response.brokers}
        self.listed = dict(self.brokers)
        return response

    def coordinator(self, group: str) -> int:
        """Returns the node id of the group's coordinator."""
        self._coordinators.pop(group, None)
        return self.retry(lambda: self._find_coordinator(group))

    def api_versions(self, node_id: int | None = None) -> Versions:
        """Returns a broker's lowest and highest version of each API, by API key."""
        return self.retry(lambda: self.connection(node_id)).versions

    def _deadline(self, timeout: float | None) -> float:
        seconds, now = self.retry_seconds if timeout is None else timeout, time.monotonic()
        return max(now, self.waits.throttled_until) + seconds if seconds else now

    @property
    def _setup_timeout(self) -> float:
        return min(self._connect_timeout, self.request_timeout)

    def _if_reachable(self, node_id: int) -> int | None:
        """Returns None, which selects any broker, if this broker is down. With KRaft, all brokers forward requests."""
        if node_id not in self.brokers:
            return None
        try:
            self.connection(node_id)
        except ConnectionFailed:
            return None
        return node_id

    def _find_coordinator(self, group: str) -> int:
        from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest

        if group not in self._coordinators:
            response = self.send_once(FindCoordinatorRequest(group), max_version=_MAX_FIND_COORDINATOR_VERSION)
            check(response.error_code, response.error_message)
            self.brokers[response.node_id] = (response.host, response.port)
            self._coordinators[group] = response.node_id
        return self._coordinators[group]

    def _connection_to(self, address: tuple[str, int]) -> Connection:
        connection = self._connections.get(address)
        if connection and connection.is_expiring and not connection.in_flight:
            connection.close()
        if connection is None or connection.is_closed:
            connection = self._connections[address] = self._connect(address)
        return connection

    def _connect(self, address: tuple[str, int]) -> Connection:
        connection = Connection(*address, self.security, self.client_id, self._setup_timeout)
        connection.on_throttle = self.waits.note_throttle
        return connection

    def _any_connection(self) -> Connection:
        """Prefers an open connection. If all brokers are busy with pipelined requests, opens one more connection."""
        for connection in self._connections.values():
            if not (connection.is_closed or connection.in_flight or connection.is_expiring):
                return connection
        if spare := self._connections.pop(_SPARE, None):
            spare.close()
        failures: list[ConnectionFailed] = []
        for address in dict.fromkeys([*self._bootstrap, *self.brokers.values(), *self.listed.values()]):
            try:
                connection = self._connect(address)
            except ConnectionFailed as failure:
                failures.append(failure)
                continue
            previous = self._connections.get(address)
            self._connections[address if previous is None or previous.is_closed else _SPARE] = connection
            return connection
        raise _most_informative(failures)


def _most_informative(failures: list[ConnectionFailed]) -> ConnectionFailed:
    """Prefers the failure at an address that accepts connections. Otherwise the message lists all addresses."""
    for failure in failures:
        if not isinstance(failure, Unreachable):
            return failure
    failures[0].args = (", ".join(map(str, failures)),)
    return failures[0]


def _parse_address(address: str) -> tuple[str, int]:
    host, port = split_address(address.strip().rpartition("://")[2])
    if not (host and port.isascii() and port.isdigit() and int(port) < 2**16):
        raise InvalidSettings(f"{address!r} is not a broker's address, such as localhost:9092")
    return host, int(port)
