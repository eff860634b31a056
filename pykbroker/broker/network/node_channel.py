"""The client side of a connection to another node. Kafka: NetworkClient, InterBrokerSendThread.

As between Kafka's nodes, only one request is in flight at a time. Concurrent requests need separate channels.
"""

import errno
import math
import os
import socket
from collections.abc import Mapping
from functools import partial
from struct import Struct
from typing import TYPE_CHECKING, Final, NamedTuple

import trio

from pykbroker import __version__
from pykbroker.broker.network.node_security import Login, NodeSecurity
from pykbroker.broker.network.open_sockets import OPEN_SOCKETS
from pykbroker.broker.network.transport import PlainTransport, Transport
from pykbroker.errors import AuthenticationFailed, MalformedFrame, NodeUnreachable
from pykbroker.ids import Endpoint
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.headers import decode_response_header, encode_request_header
from pykbroker.protocol.message import Message
from pykbroker.protocol.message_classes import error_of, response_class
from pykbroker.verify import ENABLED as VERIFY

if TYPE_CHECKING:
    from pykbroker.broker.channel import Connect
    from pykbroker.broker.config.broker_config import BrokerConfig

MAX_RESPONSE: Final = 100 * 1024 * 1024
SMALL: Final = 16 * 1024
# A receive buffer larger than this many bytes is kept only as long as the responses fill a good part of it.
_LARGE: Final = 1 << 20
_SESSION_SHARE: Final = 0.8  # of a SASL session's lifetime, after which the connection is replaced (KIP-368)
_INT32: Final = Struct(">i")


class ConnectTimeout(NamedTuple):
    """The connection setup timeout in seconds: the initial value, and the maximum after failures (KIP-601)."""

    first: float = 10.0
    longest: float = 30.0

    def after(self, failures: int) -> float:
        return min(self.first * 2.0 ** min(failures, 30), max(self.first, self.longest))


class SocketChannel:
    """Implements channel.NodeChannel over TCP."""

    def __init__(
        self,
        where: Endpoint | tuple[str, int],
        client_id: str,
        max_response: int = MAX_RESPONSE,
        connect_timeout: ConnectTimeout = ConnectTimeout(),  # noqa: B008 - immutable
        security: NodeSecurity | None = None,
    ) -> None:
        """`max_response` is the maximum response size in bytes. If `security` is None, uses plaintext."""
        self._where = where
        self._security = security
        self.host, self.port = where[-2:]
        self._client_id = client_id
        self._max_response = max_response
        self._connect_timeout = connect_timeout
        self._failures = 0  # consecutive connection failures
        self._turn = trio.Lock()
        self._transport: Transport | None = None
        self._expires_at = math.inf  # when the connection must be replaced, because its SASL session ends soon
        self._scope = trio.CancelScope()  # cancels the request in flight
        self._is_closing = False
        self._correlation_id = 0
        self._buffer = memoryview(bytearray(SMALL))
        self._versions: Mapping[int, tuple[int, int]] | None = None

    def __repr__(self) -> str:
        return f"<SocketChannel {self._client_id} to {self}>"

    def __str__(self) -> str:
        return f"{self.host}:{self.port}"

    # The public interface (channel.NodeChannel)

    async def send(self, api_key: int, version: int, request: Message, *, timeout: float) -> Message:
        async with self._turn:
            return await self._exchange(api_key, version, request.encode(version), timeout)

    async def send_frame(self, api_key: int, version: int, body: bytes, *, timeout: float) -> memoryview:
        try:
            # Try to take the lock without a task switch. A replica fetcher always finds it free.
            self._turn.acquire_nowait()
        except trio.WouldBlock:
            await self._turn.acquire()
        try:
            return await self._send_request(api_key, version, body, timeout)
        finally:
            self._turn.release()

    async def api_versions(self, *, timeout: float) -> Mapping[int, tuple[int, int]]:
        async with self._turn:
            if self._transport is not None and self._has_ended(self._transport):
                self._drop()
            if self._versions is None:
                self._versions = await self._request_versions(timeout)
            return self._versions

    def postpone(self, seconds: float) -> None:
        self._scope.deadline += seconds

    def close(self) -> None:
        self._is_closing = True
        self._scope.cancel()
        self._drop()

    # Sending one request

    async def _exchange(self, api_key: int, version: int, body: bytes | bytearray, timeout: float) -> Message:
        response = bytes(await self._send_request(api_key, version, body, timeout))
        try:
            return response_class(api_key).decode(response, version)[0]
        except MalformedFrame:
            self._drop()
            raise

    async def _send_request(self, api_key: int, version: int, body: bytes | bytearray, timeout: float) -> memoryview:
        self._is_closing = False
        try:
            with trio.CancelScope(deadline=trio.current_time() + timeout) as self._scope:
                return await self._round_trip(await self._connected(), api_key, version, body)
            raise self._unreachable(f"no response to {API_TABLE[api_key].name} within {timeout:g} s")
        except OSError as error:
            raise self._unreachable(error.strerror or str(error)) from error
        except AuthenticationFailed as error:
            raise self._unreachable(f"authentication was rejected: {error}") from error
        except trio.ClosedResourceError:
            raise self._unreachable("closed") from None
        # Drop the connection on cancellation too, or a late response would be mistaken for the next response.
        except BaseException:
            self._drop()
            raise

    async def _round_trip(
        self, transport: Transport, api_key: int, version: int, body: bytes | bytearray
    ) -> memoryview:
        self._correlation_id = self._correlation_id + 1 & 0x7FFFFFFF
        await _send_all(transport, self._frame(api_key, version, body))
        return self._body(await self._receive(transport), api_key, version)

    def _unreachable(self, reason: str) -> NodeUnreachable:
        self._drop()
        problem = "the connection was closed by this side" if self._is_closing else reason
        return NodeUnreachable(f"{self.host}:{self.port}: {problem}")

    def _frame(self, api_key: int, version: int, body: bytes | bytearray) -> bytearray:
        out = bytearray(4)
        encode_request_header(out, api_key, version, self._correlation_id, self._client_id)
        out += body
        _INT32.pack_into(out, 0, len(out) - 4)
        return out

    def _body(self, response: memoryview, api_key: int, version: int) -> memoryview:
        """Returns the response without its header. Raises MalformedFrame if the correlation id is wrong."""
        correlation_id, position = decode_response_header(response, api_key, version)
        if correlation_id != self._correlation_id:
            raise MalformedFrame(
                f"{self.host}:{self.port} sent correlation id {correlation_id} instead of {self._correlation_id}"
            )
        return response[position:]

    async def _receive(self, transport: Transport) -> memoryview:
        """Receives a frame and returns a view of it without the length prefix. Raises MalformedFrame, OSError."""
        if VERIFY:  # Overwrite the previous response, so that tests notice code that still uses it.
            self._buffer[:] = b"\xdd" * len(self._buffer)
        await transport.wait_readable()
        have = await _receive_at_least(transport, self._buffer, 0, 4)
        size: int = _INT32.unpack_from(self._buffer)[0]
        if not 0 <= size <= self._max_response:
            raise MalformedFrame(f"{self.host}:{self.port} sent a response of {size} bytes, limit {self._max_response}")
        end = 4 + size
        if have > end:
            raise MalformedFrame(f"{self.host}:{self.port} sent {have - end} unexpected bytes after its response")
        if end > len(self._buffer):
            larger = memoryview(bytearray(end))
            larger[:have] = self._buffer[:have]
            self._buffer = larger
        elif len(self._buffer) > _LARGE and end * 8 < len(self._buffer):
            self._buffer = memoryview(bytearray(self._buffer[: max(end, SMALL)]))
        await _receive_at_least(transport, self._buffer[:end], have, end)
        return self._buffer[4:end]

    async def _request_versions(self, timeout: float) -> dict[int, tuple[int, int]]:
        from pykbroker.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse

        version = API_TABLE[ApiKey.API_VERSIONS].max_version
        request = ApiVersionsRequest(client_software_name="pykbroker", client_software_version=__version__)
        reply = bytes(await self._send_request(ApiKey.API_VERSIONS, version, request.encode(version), timeout))
        if _INT32.size <= len(reply) and reply[:2] == b"\0\x23":
            # UNSUPPORTED_VERSION: the node is older, so retry with version 0 (KIP-511).
            reply = bytes(await self._send_request(ApiKey.API_VERSIONS, version := 0, b"", timeout))
        try:
            response = ApiVersionsResponse.decode(reply, version)[0]
        except MalformedFrame:
            self._drop()
            raise
        if response.error_code:
            raise self._unreachable(f"ApiVersions returned {error_of(response.error_code).name}")
        return {entry.api_key: (entry.min_version, entry.max_version) for entry in response.api_keys}

    # The connection

    async def _connected(self) -> Transport:
        """Returns the connection, reconnecting if it has ended while it was idle. Raises OSError."""
        if self._transport is not None and self._has_ended(self._transport):
            self._drop()
        if self._transport is None:
            timeout = self._connect_timeout.after(self._failures)
            self._failures += 1
            await self._open(timeout)
            self._failures = 0
        assert self._transport is not None
        return self._transport

    async def _open(self, timeout: float) -> None:
        """Connects and authenticates. Raises OSError, AuthenticationFailed."""
        login = None if self._security is None else self._security.login_for(self._where)
        if login is None or login.tls is None:
            self._transport = await open_transport(self.host, self.port, timeout)
        else:
            from pykbroker.broker.network.tls_transport import TlsTransport

            connection = await open_socket(self.host, self.port, timeout)
            self._transport = TlsTransport(connection, login.tls, host=self.host)
            await self._transport.handshake()
        if login is not None and login.mechanism is not None:
            await self._log_in(self._transport, login)

    async def _log_in(self, transport: Transport, login: Login) -> None:
        from pykbroker.protocol.messages.sasl_authenticate import SaslAuthenticateRequest, SaslAuthenticateResponse
        from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest, SaslHandshakeResponse

        assert login.mechanism is not None
        handshake = SaslHandshakeRequest(login.mechanism).encode(1)
        reply = bytes(await self._round_trip(transport, ApiKey.SASL_HANDSHAKE, 1, handshake))
        hello = SaslHandshakeResponse.decode(reply, 1)[0]
        if hello.error_code:
            raise AuthenticationFailed(f"the node supports {', '.join(hello.mechanisms)}, not {login.mechanism}")
        steps = login.steps()
        message = next(steps)
        while message is not None:
            request, sent_at = SaslAuthenticateRequest(message).encode(2), trio.current_time()
            reply = bytes(await self._round_trip(transport, ApiKey.SASL_AUTHENTICATE, 2, request))
            response = SaslAuthenticateResponse.decode(reply, 2)[0]
            if response.error_code:
                raise AuthenticationFailed(response.error_message or error_of(response.error_code).name)
            if response.session_lifetime_ms > 0:
                self._expires_at = sent_at + response.session_lifetime_ms / 1000 * _SESSION_SHARE
            try:
                message = steps.send(response.auth_bytes)
            except StopIteration:
                return

    def _has_ended(self, transport: Transport) -> bool:
        """Returns whether an idle connection is unusable, because it was closed, expires or has unexpected data."""
        if self._expires_at != math.inf and trio.current_time() >= self._expires_at:
            return True
        try:
            transport.recv_into(self._buffer[:1])
        except BlockingIOError:
            return False
        except OSError:
            pass
        return True

    def _drop(self) -> None:
        transport, self._transport, self._versions = self._transport, None, None
        self._expires_at = math.inf
        if transport is not None:
            transport.close()


def connector(config: BrokerConfig, security: NodeSecurity | None = None) -> Connect:
    """Returns a channel factory for this config. Pass `security` if the TLS or SASL settings can change later."""
    first, timeouts = config.socket_connection_setup_timeout_ms, config.socket_connection_setup_timeout_max_ms
    return partial(
        SocketChannel,
        connect_timeout=ConnectTimeout(first / 1000, timeouts / 1000),
        security=security or NodeSecurity(config),
    )


async def open_transport(host: str, port: int, timeout: float = math.inf) -> PlainTransport:
    """Opens a plaintext connection. Raises OSError."""
    return PlainTransport(await open_socket(host, port, timeout))


async def open_socket(host: str, port: int, timeout: float = math.inf) -> socket.socket:
    """Connects to the first address of `host` that accepts within `timeout` seconds, or raises the last OSError."""
    addresses = await trio.socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    for family, kind, protocol, _, address in addresses[:-1]:
        try:
            return await _open_address(family, kind, protocol, address, timeout)
        except OSError:
            continue
    family, kind, protocol, _, address = addresses[-1]
    return await _open_address(family, kind, protocol, address, timeout)


async def _open_address(
    family: int, kind: int, protocol: int, address: tuple[object, ...], timeout: float
) -> socket.socket:
    connection = socket.socket(family, kind, protocol)
    OPEN_SOCKETS.add(connection)
    try:
        connection.setblocking(False)
        try:
            connection.connect(address)
        except BlockingIOError:
            with trio.move_on_after(timeout) as waiting:
                await trio.lowlevel.wait_writable(connection)
            if waiting.cancelled_caught:
                raise OSError(errno.ETIMEDOUT, f"no connection within {timeout:g} s") from None
            error = connection.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
            if error:
                raise OSError(error, os.strerror(error)) from None
        return connection
    except BaseException:  # Close the socket on cancellation too, because no other code has a reference to it.
        connection.close()
        raise


async def _send_all(transport: Transport, frame: bytearray) -> None:
    with memoryview(frame) as left:
        sent = 0
        while sent < len(frame):
            try:
                sent += transport.send(left[sent:])
            except BlockingIOError:
                await transport.wait_writable()


async def _receive_at_least(transport: Transport, buffer: memoryview, have: int, wanted: int) -> int:
    """Receives until the buffer holds at least `wanted` bytes, and returns the count. Raises OSError at EOF."""
    while have < wanted:
        try:
            count = transport.recv_into(buffer[have:])
        except BlockingIOError:
            await transport.wait_readable()
            continue
        if not count:
            raise ConnectionResetError("the connection was closed by the other side")
        have += count
    return have
