"""A connection over TLS, behind the same names as a plain one. Kafka: SslTransportLayer.

OpenSSL sees no socket: received records go to it a few at a time, and what it has encrypted leaves in one call. On a
socket of its own it would read on for as long as a client sends records without data (renewed keys: 27 bytes for 0.1 ms
of work), and nobody else would be served.
"""

import contextlib
import socket
import ssl
from collections.abc import Callable
from typing import Final, cast

import trio

from pykbroker.errors import AuthenticationFailed, TlsHandshakeFailed
from pykbroker.network.file_region import FileCutShort, FileRegion, read_piece
from pykbroker.network.transport import Bytes, set_options

_HEADER: Final = 5  # bytes: type, version, length of the rest
_START: Final = 256  # bytes that hold the header of a request sent without TLS
_RECORD: Final = 16 * 1024  # bytes of data, at most
_AT_ONCE: Final = 32 * 1024  # bytes that OpenSSL gets; it keeps the memory for more
_OVERHEAD: Final = 256  # bytes that encryption may add to a record
_GROUP: Final = 32  # records that OpenSSL gets at once; no client has more than that without data
# Bytes that are encrypted before others have their turn, which takes a tenth of a millisecond; also of a file region
# that are read at a time.
_SHARE: Final = 256 * 1024
_PIECES_OF_A_FILE: Final = 4  # shares of a file after which others go on, though the client reads as fast


class TlsWork:
    """What the connections of a listener share. `turn`: a step of a handshake takes a millisecond and thousands may be
    due: whoever takes the lock lets everything else in the broker go on first."""

    __slots__ = ("received", "turn")

    def __init__(self) -> None:
        self.turn = trio.Lock()
        self.received = memoryview(bytearray(_SHARE + _HEADER + _OVERHEAD))


class TlsTransport:
    """handshake() before all else."""

    __slots__ = (
        "_barren",
        "_body",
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
        """`principal_of`: a client's certificate, in DER, or None → who it is; `host`: on the client's side, whom it
        wants to reach; `work`: of its listener. Raises OSError."""
        set_options(connection)
        self._socket = connection
        self._principal_of = principal_of
        self._work = work or TlsWork()
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_side=host is None, server_hostname=host)
        self._read = cast("Callable[[int, memoryview], int]", self._tls.read)
        # Received and not with OpenSSL yet, from the header of a record on; what is to come of the record before it.
        self._rest = b""
        self._body = 0
        self._barren = 0  # records without data, of late
        self._has_ended = False
        # Encrypted and not sent yet, and from how many bytes.
        self._sealed: Bytes = b""
        self._taken = 0

    def fileno(self) -> int:
        return self._socket.fileno()

    async def handshake(self) -> str | None:
        """Who the client is; None on its own side. Raises AuthenticationFailed, OSError, trio.ClosedResourceError."""
        start = await self._receive_more() if self._tls.server_side else b""  # a silent client costs little memory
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
        self._barren = 0
        if self._principal_of is None:
            return None
        try:
            return self._principal_of(self._tls.getpeercert(binary_form=True))
        except ValueError as error:
            raise AuthenticationFailed(str(error)) from error

    async def _take_step(self, start: bytes) -> bool:
        """Whether it was the last one."""
        async with self._work.turn:
            try:
                self._tls.do_handshake()
            except ssl.SSLWantReadError:
                return False
            except ssl.SSLError as error:
                raise TlsHandshakeFailed(explain(error), start) from error
        return True

    async def _receive_more(self) -> bytes:
        """For the handshake; returns the first bytes. Raises ConnectionResetError when the client has gone."""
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
            self._rest = bytes(self._give(data))
            if self._incoming.pending:
                return bytes(data[:_START])

    def _receive(self, rest: Bytes, wanted: int) -> tuple[memoryview, bool]:
        """`rest` and what the socket has behind it, not much more than `wanted` bytes; whether it has no more. Raises
        OSError."""
        received, have = self._work.received, len(rest)
        received[:have] = rest
        space = received[have : have + wanted + _OVERHEAD]
        count = self._socket.recv_into(space)
        return received[: have + count], count < len(space)

    def _give(self, data: memoryview) -> memoryview:
        """Gives OpenSSL the first records, whole or not, and returns the others."""
        position, end, count = self._body, len(data), 0
        while position + _HEADER <= end and count < _GROUP and position < _AT_ONCE:
            position += _HEADER + (data[position + 3] << 8 | data[position + 4])
            count += 1
        self._barren += count
        self._incoming.write(data[:position])
        self._body = max(position - end, 0)
        return data[position:]

    def recv_into(self, buffer: memoryview, /) -> int:
        """All that is there, as from a plain socket."""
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
                        if self._barren > _GROUP:
                            raise ConnectionAbortedError("the peer sent too many TLS records without data") from None
                    else:
                        if not count:
                            self._end_reading()
                            break
                        total += count
                        if self._barren:
                            self._barren -= 1
                        continue
                if len(data) < _HEADER:
                    if is_drained and total:
                        break
                    had = len(data)
                    data, is_drained = self._receive(data, wanted - total)
                    if len(data) == had:
                        break  # the end, which the socket tells again and again
                data = self._give(data)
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
        """The client has said goodbye or broken off, behind what is told first: the socket must seem to have more, or
        nobody would ask again."""
        self._has_ended = True
        with contextlib.suppress(OSError):  # it has gone for good
            self._socket.shutdown(socket.SHUT_RD)

    def send(self, data: Bytes, flags: int = 0, /) -> int:
        """What is refused with BlockingIOError must be sent again, whatever follows it."""
        view, total = memoryview(data)[:_SHARE], 0
        try:
            while total < len(view):
                if not self._sealed:
                    self._taken = self._tls.write(view[total : total + _AT_ONCE])
                self._send_sealed(flags)
                total += self._taken
        except BlockingIOError:
            if not total:
                raise
        return total

    def _send_sealed(self, flags: int = 0) -> None:
        """Raises BlockingIOError while there is more."""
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
            data = memoryview(await read_piece(file_fd, min(_SHARE, end - position), position))
            if not data:
                raise FileCutShort(f"segment file ends {end - position} bytes before the end of the region")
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
        """Whoever waits gets trio.ClosedResourceError; closing stays with the owner."""
        if self._socket.fileno() >= 0:
            trio.lowlevel.notify_closing(self._socket)

    def close(self) -> None:
        """Says goodbye, or why not, so that the client does not take the end for an attack, and waits for no answer."""
        self.wake()
        with contextlib.suppress(OSError, ValueError):  # it has not answered, or never got through
            self._tls.unwrap()
        if self._outgoing.pending and not self._sealed:
            with contextlib.suppress(OSError):  # it has gone, or reads nothing: nobody is left to hear it
                self._socket.send(self._outgoing.read())
        self._socket.close()


def explain(error: ssl.SSLError) -> str:
    """For the log: what the client did, and what to do."""
    reason = error.reason or ""
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"its certificate is not accepted: {error.verify_message}{_ADVICE.get(error.verify_code, '')}"
    for sign, told in _REASONS.items():
        if sign in reason:
            return told
    return reason.lower().replace("_", " ") or str(error)


# By OpenSSL's verification error. 26 is X509_V_ERR_INVALID_PURPOSE.
_ADVICE: Final = {
    26: ": the extended key usage of the certificate, and of each intermediate CA that is not in the trust store, "
    "must include clientAuth for a client and serverAuth for a server",
}
_REASONS: Final = {
    "HTTP_REQUEST": "it speaks HTTP to a TLS listener",
    "WRONG_VERSION_NUMBER": "it speaks plaintext to a TLS listener: set its security.protocol to SSL or SASL_SSL",
    "UNKNOWN_CA": "it does not trust the broker's certificate: give it the authority that has signed it, "
    "as its truststore or ssl.ca.location",
    "CERTIFICATE_UNKNOWN": "it does not accept the broker's certificate: it may not trust the CA, or the name "
    "by which it connects is not in the certificate",
    "BAD_CERTIFICATE": "it does not accept the broker's certificate: the name by which it connects may not be in it",
    "CERTIFICATE_EXPIRED": "it reports that the broker's certificate has expired",
    "PEER_DID_NOT_RETURN_A_CERTIFICATE": "it sends no certificate, and ssl.client.auth=required",
    "UNSUPPORTED_PROTOCOL": "it speaks an older TLS than ssl.enabled.protocols allows",
    "NO_SHARED_CIPHER": "it supports none of the cipher suites that ssl.cipher.suites allows",
}
