"""The TLS implementation of Transport. Kafka: SslTransportLayer.

OpenSSL works on memory buffers and gets a few records at a time. With direct access to the socket, it would block the
event loop for as long as a client sends records without data (a 27-byte key update costs 0.1 ms).
"""

import contextlib
import socket
import ssl
from collections.abc import Callable
from typing import Final, cast

import trio

from pykbroker.broker.network.file_region import FileCutShort, FileRegion, read_piece
from pykbroker.broker.network.transport import Bytes, close_socket, set_options
from pykbroker.errors import AuthenticationFailed, TlsHandshakeFailed

_HEADER: Final = 5  # bytes in a TLS record header: type, version, length
_START: Final = 256  # first bytes kept, enough for the header of a Kafka request that was sent without TLS
_RECORD: Final = 16 * 1024  # maximum payload bytes of a TLS record
_MAX_FEED_BYTES: Final = 32 * 1024  # bytes passed to OpenSSL at a time, because its buffers never shrink
_OVERHEAD: Final = 256  # bytes that encryption may add to a record
# The number of TLS records passed to OpenSSL at a time. It also limits how many records without application data are
# read in a row.
_GROUP: Final = 32
# Bytes to encrypt (about 0.1 ms) before other tasks run. Also the read size for file regions.
_MAX_TURN_BYTES: Final = 256 * 1024
_PIECES_OF_A_FILE: Final = 4  # reads of a file region between yields to the event loop, even for a fast client


class TlsWork:
    """State shared by the TLS connections of a listener.

    Each handshake step takes the lock `turn`, so that other tasks run between steps. A step takes a millisecond, and
    thousands of steps may be pending.
    """

    __slots__ = ("received", "turn")

    def __init__(self) -> None:
        self.turn = trio.Lock()
        self.received = memoryview(bytearray(_MAX_TURN_BYTES + _HEADER + _OVERHEAD))


class TlsTransport:
    """A TLS connection. Call handshake() first."""

    __slots__ = (
        "_body",
        "_empty_records",
        "_has_ended",
        "_incoming",
        "_outgoing",
        "_principal_of",
        "_read",
        "_rest",
        "_sealed",
        "_socket",
        "_taken",
        "_tls",
        "_work",
    )

    def __init__(
        self,
        connection: socket.socket,
        context: ssl.SSLContext,
        principal_of: Callable[[bytes | None], str] | None = None,
        host: str | None = None,
        work: TlsWork | None = None,
    ) -> None:
        """`principal_of` maps a client's DER certificate (or None) to its principal. Raises OSError.

        `host` is the server's name, given only on the client side. `work` is the listener's shared state.
        """
        set_options(connection)
        self._socket = connection
        self._principal_of = principal_of
        self._work = work or TlsWork()
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_side=host is None, server_hostname=host)
        self._read = cast("Callable[[int, memoryview], int]", self._tls.read)
        # `_rest`: received bytes not yet passed to OpenSSL, starting at a record header. `_body`: bytes still missing
        # from the previous record.
        self._rest = b""
        self._body = 0
        self._empty_records = 0  # recent records without application data
        self._has_ended = False
        # `_sealed`: encrypted bytes not yet sent. `_taken`: their plaintext length.
        self._sealed: Bytes = b""
        self._taken = 0

    def fileno(self) -> int:
        return self._socket.fileno()

    async def handshake(self) -> str | None:
        """Performs the handshake. Returns the client's principal, or None on the client side.

        Raises AuthenticationFailed, OSError, trio.ClosedResourceError.
        """
        # A server waits for the first bytes before it starts OpenSSL's handshake, so silent clients use less memory.
        start = await self._receive_more() if self._tls.server_side else b""
        while True:
            is_done = await self._take_step(start)
            while self._outgoing.pending or self._sealed:
                try:
                    self._send_sealed()
                except BlockingIOError:
                    await self.wait_writable()
            if is_done:
                break
            await self._receive_more()
        self._empty_records = 0
        if self._principal_of is None:
            return None
        try:
            return self._principal_of(self._tls.getpeercert(binary_form=True))
        except ValueError as error:
            raise AuthenticationFailed(str(error)) from error

    async def _take_step(self, start: bytes) -> bool:
        """Runs one handshake step and returns whether the handshake is complete."""
        async with self._work.turn:
            try:
                self._tls.do_handshake()
            except ssl.SSLWantReadError:
                return False
            except ssl.SSLError as error:
                raise TlsHandshakeFailed(explain(error), start) from error
        return True

    async def _receive_more(self) -> bytes:
        """Passes more handshake data to OpenSSL and returns its first bytes. Raises ConnectionResetError at EOF."""
        while True:
            try:
                data = memoryview(self._rest)
                if len(data) < _HEADER:
                    data, _ = self._receive(data, _RECORD)
                    if len(data) == len(self._rest):
                        raise ConnectionResetError("the peer disconnected during the TLS handshake")
            except BlockingIOError:
                await self.wait_readable()
                continue
            self._rest = bytes(self._feed_records(data))
            if self._incoming.pending:
                return bytes(data[:_START])

    def _receive(self, rest: Bytes, wanted: int) -> tuple[memoryview, bool]:
        """Returns `rest` plus up to about `wanted` new bytes, and whether the socket is now empty. Raises OSError."""
        received, have = self._work.received, len(rest)
        received[:have] = rest
        space = received[have : have + wanted + _OVERHEAD]
        count = self._socket.recv_into(space)
        return received[: have + count], count < len(space)

    def _feed_records(self, data: memoryview) -> memoryview:
        """Passes the first few records to OpenSSL, even if the last is incomplete, and returns the remaining bytes."""
        position, end, count = self._body, len(data), 0
        while position + _HEADER <= end and count < _GROUP and position < _MAX_FEED_BYTES:
            position += _HEADER + (data[position + 3] << 8 | data[position + 4])
            count += 1
        self._empty_records += count
        self._incoming.write(data[:position])
        self._body = max(position - end, 0)
        return data[position:]

    def recv_into(self, buffer: memoryview, /) -> int:
        """Decrypts all available data that fits into `buffer`, with the semantics of socket.recv_into."""
        total, wanted = 0, len(buffer)
        if self._has_ended:
            return 0
        tls, incoming, data, is_drained = self._tls, self._incoming, memoryview(self._rest), False
        try:
            while total < wanted:
                if incoming.pending or tls.pending():
                    try:
                        count = self._read(wanted - total, buffer[total:])
                    except ssl.SSLWantReadError:
                        if self._empty_records > _GROUP:
                            raise ConnectionAbortedError("the peer sent too many TLS records without data") from None
                    else:
                        if not count:
                            self._end_reading()
                            break
                        total += count
                        if self._empty_records:
                            self._empty_records -= 1
                        continue
                if len(data) < _HEADER:
                    if is_drained and total:
                        break
                    had = len(data)
                    data, is_drained = self._receive(data, wanted - total)
                    if len(data) == had:
                        break  # The peer has closed the connection. The next read detects that again and reports it.
                data = self._feed_records(data)
        except BlockingIOError:
            if not total:
                raise
        except OSError:
            if not total:
                raise
            self._end_reading()
        finally:
            self._rest = bytes(data)
        return total

    def _end_reading(self) -> None:
        """Marks EOF, and shuts down the read side so that the socket stays readable and the caller sees the EOF."""
        self._has_ended = True
        with contextlib.suppress(OSError):  # This fails if the peer has already disconnected.
            self._socket.shutdown(socket.SHUT_RD)

    def send(self, data: Bytes, flags: int = 0, /) -> int:
        """Encrypts and sends like socket.send. The next call must start with the bytes that were not accepted."""
        view, total = memoryview(data)[:_MAX_TURN_BYTES], 0
        try:
            while total < len(view):
                if not self._sealed:
                    self._taken = self._tls.write(view[total : total + _MAX_FEED_BYTES])
                self._send_sealed(flags)
                total += self._taken
        except BlockingIOError:
            if not total:
                raise
        return total

    def _send_sealed(self, flags: int = 0) -> None:
        """Sends the pending encrypted bytes. Raises BlockingIOError if some remain."""
        self._sealed = sealed = self._sealed or self._outgoing.read()
        sent = self._socket.send(sealed, flags)
        if sent < len(sealed):
            self._sealed = memoryview(sealed)[sent:]
            raise BlockingIOError
        self._sealed = b""

    async def wait_readable(self) -> None:
        """Returns when there is something to read. Raises trio.ClosedResourceError after wake()."""
        await trio.lowlevel.wait_readable(self._socket)

    async def wait_writable(self) -> None:
        """Returns when there is room to write. Raises trio.ClosedResourceError after wake()."""
        await trio.lowlevel.wait_writable(self._socket)

    async def send_region(self, region: FileRegion) -> None:
        """Sends a large slice of a file. Raises FileCutShort, OSError, trio.ClosedResourceError."""
        file_fd, position, end = region.file.fileno(), region.position, region.position + region.length
        pieces = 0
        while position < end:
            data = memoryview(await read_piece(file_fd, min(_MAX_TURN_BYTES, end - position), position))
            if not data:
                raise FileCutShort(
                    f"segment file is truncated: it ends {end - position} bytes before the end of the region"
                )
            position += len(data)
            while data:
                try:
                    data = data[self.send(data) :]
                except BlockingIOError:
                    await self.wait_writable()
                    pieces = 0
            pieces += 1
            if pieces % _PIECES_OF_A_FILE == 0:
                await trio.lowlevel.checkpoint()

    def wake(self) -> None:
        """Raises trio.ClosedResourceError in tasks that wait for the socket, without closing it."""
        if self._socket.fileno() >= 0:
            trio.lowlevel.notify_closing(self._socket)

    def close(self) -> None:
        """Sends close_notify or a pending alert, and closes the socket without waiting for the peer's close_notify."""
        self.wake()
        # unwrap() raises if the peer has not sent its close_notify yet, or if the handshake did not complete.
        with contextlib.suppress(OSError, ValueError):
            self._tls.unwrap()
        if self._outgoing.pending and not self._sealed:
            with contextlib.suppress(OSError):  # the peer has disconnected or is not reading
                self._socket.send(self._outgoing.read())
        close_socket(self._socket)


def explain(error: ssl.SSLError) -> str:
    """Describes a TLS error for the log: what the peer did, and how to fix it."""
    reason = error.reason or ""
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"its certificate is not accepted: {error.verify_message}{_ADVICE.get(error.verify_code, '')}"
    for sign, problem in _REASONS.items():
        if sign in reason:
            return problem
    return reason.lower().replace("_", " ") or str(error)


# Advice by OpenSSL verification error code. 18 to 20 mean an unknown CA, and 26 is X509_V_ERR_INVALID_PURPOSE.
_ADVICE: Final = {
    **dict.fromkeys(
        (18, 19, 20), ": to accept it, add the certificate that has signed it to this node's ssl.truststore.location"
    ),
    26: ": the extended key usage of the certificate, and of each intermediate CA that is not in the trust store, "
    "must include clientAuth for a client and serverAuth for a server",
}
_REASONS: Final = {
    "HTTP_REQUEST": "it speaks HTTP to a TLS listener",
    "WRONG_VERSION_NUMBER": "it speaks plaintext to a TLS listener: set its security.protocol to SSL or SASL_SSL",
    "UNKNOWN_CA": "it does not trust the broker's certificate: give it the CA certificate, "
    "as its truststore or ssl.ca.location",
    "CERTIFICATE_UNKNOWN": "it does not accept the broker's certificate: it may not trust the CA, or the name "
    "by which it connects is not in the certificate",
    "BAD_CERTIFICATE": "it does not accept the broker's certificate: the name by which it connects may not be in it",
    "CERTIFICATE_EXPIRED": "it reports that the broker's certificate has expired",
    "PEER_DID_NOT_RETURN_A_CERTIFICATE": "it sends no certificate, and ssl.client.auth=required",
    "UNSUPPORTED_PROTOCOL": "it speaks an older TLS than ssl.enabled.protocols allows",
    "NO_SHARED_CIPHER": "it supports none of the cipher suites that ssl.cipher.suites allows",
}
