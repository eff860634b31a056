"""One connection to a broker. Kafka: NetworkClient, KafkaChannel."""

import selectors
import socket
import sys
import time
from collections import deque
from collections.abc import Callable, Collection
from typing import TYPE_CHECKING, Any, TypeAlias

from pykbroker import __version__
from pykbroker.errors import AuthenticationFailed, KafkaError, MalformedFrame
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.frame import PREFIX, FrameReader
from pykbroker.protocol.headers import decode_response_header, encode_request_header
from pykbroker.protocol.message import Message
from pykbroker.protocol.message_classes import response_class
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.text.addresses import host_and_port
from pykbroker.workbench.client.errors import (
    BrokerError,
    ConnectionFailed,
    LoginFailed,
    NoResponse,
    TlsFailed,
    Unreachable,
)

if TYPE_CHECKING:
    import ssl

    from pykbroker.workbench.client.security import Security

Versions: TypeAlias = dict[int, tuple[int, int]]  # the lowest and the highest version, by API key

_READ_BYTES = 256 * 1024
_MAX_GREETING_BYTES = 1024 * 1024  # the first bytes from a server that is not Kafka read as a much larger length
_MIN_WAIT_SECONDS = 0.001  # a timeout of 0 would make the socket non-blocking
_SESSION_SHARE = 0.8  # of a SASL session's lifetime, after which the connection is replaced (KIP-368)


class Connection:
    """An open, authenticated connection. Requests may be pipelined, and their responses arrive in the same order.

    A method that raises ConnectionFailed has closed the connection. A broker reads no requests during the throttle time
    of its latest response (KIP-219), so timeouts begin after it. `on_throttle` gets the time at which it ends.
    """

    def __init__(self, host: str, port: int, security: Security, client_id: str, timeout: float) -> None:
        """Connects, and waits up to `timeout` seconds for each step. Raises ClientError."""
        self.address = host_and_port(host, port)
        self.client_id = client_id
        self.versions: Versions = {}
        self.is_closed = False
        self._frames = FrameReader(_MAX_GREETING_BYTES)
        self.on_throttle: Callable[[float], None] = lambda until: None
        self._throttled_until = float("-inf")
        # The correlation id, API key, version, time of sending and timeout of each request.
        self._pending: deque[tuple[int, int, int, float, float]] = deque()
        self._correlation_id = 0
        self._expires_at = float("inf")
        try:
            self._socket = socket.create_connection((host, port), max(timeout, _MIN_WAIT_SECONDS))
        except (OSError, UnicodeError) as error:
            raise Unreachable(self.address, error) from None
        try:
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if security.tls:
                self._start_tls(security.tls, host)
            self._negotiate(timeout)
            if security.mechanism:
                self._authenticate(security, timeout)
        except OSError as error:
            raise self._lost(error) from None
        except BaseException:  # the caller never gets this connection, so it cannot close the socket
            self.close()
            raise
        self._frames.max_size = sys.maxsize

    @property
    def in_flight(self) -> int:
        return len(self._pending)

    @property
    def is_expiring(self) -> bool:
        """Returns whether the SASL session ends soon, so that new requests need a new connection."""
        return time.monotonic() > self._expires_at

    @property
    def deadline(self) -> float:
        """Returns the time at which the oldest pending request times out."""
        *_, sent_at, timeout = self._pending[0]
        return max(sent_at, self._throttled_until) + timeout

    def version(self, api_key: int, max_version: int | None = None) -> int:
        """Returns the newest version that both sides support. Raises BrokerError if there is none."""
        api = API_TABLE[api_key]
        lowest, highest = self.versions.get(api_key, (0, -1))
        version = min(highest, api.max_version if max_version is None else max_version)
        if version < max(lowest, api.min_version):
            raise BrokerError(ErrorCode.UNSUPPORTED_VERSION, f"{self.address} does not support {api.name} requests")
        return version

    def ask(self, request: Message, timeout: float, max_version: int | None = None) -> Any:
        """Sends a request and returns its response. No other request may be pending. Raises ClientError."""
        self.send(request, self.version(request.API_KEY, max_version), timeout)
        return self.receive()

    def send(self, request: Message, version: int, timeout: float, *, has_response: bool = True) -> None:
        """Sends a request, whose response is due in `timeout` seconds. Raises ClientError."""
        self._correlation_id = (self._correlation_id + 1) % 2**31
        frame = bytearray(PREFIX)
        try:
            encode_request_header(frame, request.API_KEY, version, self._correlation_id, self.client_id)
            request.encode_into(frame, version)
        except KafkaError as error:
            raise BrokerError(error.code, f"{self.address} is too old: {error.message}") from None
        except ValueError as error:
            raise BrokerError(ErrorCode.INVALID_REQUEST, str(error)) from None
        frame[:PREFIX] = (len(frame) - PREFIX).to_bytes(PREFIX)
        try:
            throttled = max(self._throttled_until - time.monotonic(), 0)
            self._socket.settimeout(max(throttled + timeout, _MIN_WAIT_SECONDS))
            self._socket.sendall(frame)
        except OSError as error:
            raise self._lost(error) from None
        except BaseException:  # after Ctrl-C, a part of the frame may have been sent
            self.close()
            raise
        if has_response:
            self._pending.append((self._correlation_id, request.API_KEY, version, time.monotonic(), timeout))

    def receive(self) -> Any:
        """Waits for the response to the oldest pending request, and returns it. Raises ConnectionFailed."""
        (expected, api_key, version, *_), deadline = self._pending[0], self.deadline
        try:
            while (frame := self._frames.take()) is None:
                self._socket.settimeout(max(deadline - time.monotonic(), _MIN_WAIT_SECONDS))
                if not (data := self._socket.recv(_READ_BYTES)):
                    raise self._lost("the broker closed the connection")
                self._frames.feed(data)
            self._pending.popleft()
            correlation_id, position = decode_response_header(frame, api_key, version)
            if correlation_id != expected:
                raise MalformedFrame("a response has the wrong correlation id")
            if api_key == ApiKey.API_VERSIONS and int.from_bytes(frame[4:6]) == ErrorCode.UNSUPPORTED_VERSION:
                version = 0  # KIP-511
            response = response_class(api_key).decode(frame, version, position)[0]
            if (milliseconds := getattr(response, "throttle_time_ms", 0)) > 0:
                self._throttled_until = time.monotonic() + milliseconds / 1000
                self.on_throttle(self._throttled_until)
            return response
        except (OSError, MalformedFrame) as error:
            raise self._lost(error) from None
        except BaseException:  # after Ctrl-C, bytes that were read may be lost
            self.close()
            raise

    def has_buffered_data(self) -> bool:
        """Returns whether a response has begun to arrive although the socket may not be readable."""
        decrypted: Callable[[], int] = getattr(self._socket, "pending", int)
        return bool(self._frames.pending() or decrypted())

    def close_if_lost(self) -> None:
        """Closes an idle connection that the broker has closed, so that no request is sent into it."""
        if not (self.is_closed or self._pending):
            with selectors.DefaultSelector() as selector:
                selector.register(self, selectors.EVENT_READ)
                is_readable = bool(selector.select(0))
            if is_readable:
                self.close()

    def fileno(self) -> int:
        return self._socket.fileno()

    def close(self) -> None:
        self.is_closed = True
        self._socket.close()

    def _lost(self, cause: object) -> ConnectionFailed:
        self.close()
        return (NoResponse if isinstance(cause, TimeoutError) else ConnectionFailed)(self.address, cause)

    def _start_tls(self, context: ssl.SSLContext, host: str) -> None:
        import ssl

        try:
            self._socket = context.wrap_socket(self._socket, server_hostname=host)
        except (OSError, UnicodeError) as error:
            failure = TlsFailed(self.address, error)
            failure.is_retriable = not isinstance(error, ssl.SSLCertVerificationError)
            raise failure from None

    def _negotiate(self, timeout: float) -> None:
        self.send(ApiVersionsRequest("pykbroker", __version__), 3, timeout)
        response = self.receive()
        if response.error_code == ErrorCode.UNSUPPORTED_VERSION:
            self.send(ApiVersionsRequest(), 0, timeout)
            response = self.receive()
        if response.error_code:
            raise BrokerError(response.error_code)
        self.versions = {api.api_key: (api.min_version, api.max_version) for api in response.api_keys}

    def _authenticate(self, security: Security, timeout: float) -> None:
        from pykbroker.protocol.messages.sasl_authenticate import SaslAuthenticateRequest
        from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest

        assert security.mechanism is not None
        started_at = time.monotonic()
        failed = f"{self.address} did not authenticate {security.user} with {security.mechanism}"
        failed += f" over {security.protocol}"
        hello = self.ask(SaslHandshakeRequest(security.mechanism), timeout)
        if hello.error_code == ErrorCode.UNSUPPORTED_SASL_MECHANISM:
            raise LoginFailed(f"{failed}: set sasl.mechanism to one that it supports ({', '.join(hello.mechanisms)})")
        if hello.error_code:
            raise LoginFailed(f"{failed}: the listener does not use SASL, so check security.protocol and the port")
        steps = security.steps()
        message = next(steps)
        while True:
            response = self.ask(SaslAuthenticateRequest(message), timeout)
            if response.error_code:
                raise LoginFailed(f"{failed}: {security.explain_rejection(response.error_message)}")
            try:
                message = steps.send(response.auth_bytes)
            except AuthenticationFailed as error:
                raise LoginFailed(f"{failed}: {error}") from None
            except StopIteration:
                break
        if response.session_lifetime_ms:
            self._expires_at = started_at + response.session_lifetime_ms / 1000 * _SESSION_SHARE


def wait_for_responses(connections: Collection[Connection], timeout: float) -> list[Connection]:
    """Waits up to `timeout` seconds, and returns the connections whose receive() has a response or an error to report.

    Each connection must have a pending request.
    """
    ready = [connection for connection in connections if connection.is_closed or connection.has_buffered_data()]
    if ready:
        return ready
    with selectors.DefaultSelector() as selector:
        for connection in connections:
            selector.register(connection, selectors.EVENT_READ, connection)
        first_deadline = min(connection.deadline for connection in connections)
        events = selector.select(min(timeout, first_deadline - time.monotonic()))
    now = time.monotonic()
    return [key.data for key, _ in events] or [connection for connection in connections if connection.deadline <= now]
