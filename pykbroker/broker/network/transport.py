"""The Transport interface and its plaintext implementation. tls_transport.py has the TLS one.

Raw non-blocking sockets need half the CPU of Trio's SocketStream for a tiny request, and a third for a large one.
"""

import socket
from contextlib import suppress
from typing import Protocol

import trio

from pykbroker.broker.network.file_region import FileRegion, sendfile_region

Bytes = bytes | bytearray | memoryview
Part = Bytes | FileRegion


class Transport(Protocol):
    """A non-blocking byte stream. On BlockingIOError, wait and retry. Any other OSError means that it is closed."""

    def fileno(self) -> int: ...
    async def handshake(self) -> str | None:
        """Performs the TLS handshake, if any, and returns the client's principal or None."""

    def recv_into(self, buffer: memoryview, /) -> int: ...
    def send(self, data: Bytes, flags: int = 0, /) -> int: ...
    async def wait_readable(self) -> None: ...
    async def wait_writable(self) -> None: ...
    async def send_region(self, region: FileRegion) -> None: ...
    def wake(self) -> None: ...
    def close(self) -> None: ...


def set_options(connection: socket.socket) -> None:
    """Makes the socket non-blocking and sets TCP_NODELAY and SO_KEEPALIVE. Raises OSError."""
    connection.setblocking(False)
    if connection.family != getattr(socket, "AF_UNIX", None):
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        # As in Kafka, keepalive detects dead peers even if there is no idle timeout.
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)


def close_socket(connection: socket.socket) -> None:
    """Closes a connection. If the peer has reset it, close() may report an error, but still frees the descriptor."""
    with suppress(OSError):
        connection.close()


class PlainTransport:
    """A plaintext connection. recv_into and send are the socket's own methods, to avoid a wrapper call."""

    __slots__ = ("_fd", "_socket", "recv_into", "send")

    def __init__(self, connection: socket.socket) -> None:
        """Takes ownership of the socket and sets its options. Raises OSError."""
        set_options(connection)
        self._socket = connection
        self._fd = connection.fileno()
        self.recv_into = connection.recv_into
        self.send = connection.send

    def fileno(self) -> int:
        return self._fd

    async def handshake(self) -> str | None:
        return None

    async def wait_readable(self) -> None:
        """Returns when there is something to read. Raises trio.ClosedResourceError after wake()."""
        await trio.lowlevel.wait_readable(self._fd)

    async def wait_writable(self) -> None:
        """Returns when there is room to write. Raises trio.ClosedResourceError after wake()."""
        await trio.lowlevel.wait_writable(self._fd)

    async def send_region(self, region: FileRegion) -> None:
        """Sends a large slice of a file. Raises FileCutShort, OSError, trio.ClosedResourceError."""
        await sendfile_region(self._fd, region, self.wait_writable)

    def wake(self) -> None:
        """Raises trio.ClosedResourceError in tasks that wait for the socket, without closing it."""
        if self._socket.fileno() < 0:
            return
        trio.lowlevel.notify_closing(self._fd)

    def close(self) -> None:
        self.wake()
        close_socket(self._socket)
