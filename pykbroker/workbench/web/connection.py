"""HTTP/1.1 on one socket."""

import socket
from collections.abc import Awaitable, Callable
from contextlib import aclosing, suppress
from functools import partial
from http import HTTPStatus
from time import monotonic
from typing import Any, NoReturn

import h11
import trio

from pykbroker.broker.pending import NowOrLater, eventually, in_thread
from pykbroker.workbench.serde.temporary.spool import Spool
from pykbroker.workbench.web.messages import MAX_SAVED_TOPIC_BYTES, STREAM, STREAM_COMMENT, HttpError, Request, Response

MAX_BODY_BYTES = 16 * 2**20
TRANSFER_TIMEOUT = 60.0  # seconds to receive a whole request, or to send a response or one chunk of a stream
_LINGER = 2.0
_CHUNK = 2**16
_PROBE_DELAY = 1.0  # seconds; most responses are ready sooner, and then arrive in one piece
_RESET_CHECK_INTERVAL = 0.1
_FIRST_BYTE = b"H"  # every HTTP response starts with this byte
_NO_REQUEST = Request("", "", "", {})
_ALWAYS = (("Cache-Control", "no-store"), ("X-Content-Type-Options", "nosniff"), ("X-Frame-Options", "DENY"))


class Connection:
    """Serves the requests of one client.

    `check` sees a request before its body is read, and may raise HttpError. `streams` limits open event streams.
    `rejection` returns the response to a request that fails a check or exceeds a limit.
    """

    def __init__(
        self,
        client: trio.socket.SocketType,
        check: Callable[[Request], NowOrLater[None]],
        answer: Callable[[Request], Awaitable[Response]],
        streams: trio.CapacityLimiter,
        *,
        limits_body: bool = True,
        rejection: Callable[[Request, HttpError], Response] = lambda _, error: error.response,
    ) -> None:
        self._rejection = rejection
        self._request = _NO_REQUEST
        self._limits_body = limits_body
        self._socket = client
        self._check = check
        self._answer = answer
        self._streams = streams
        self._http = h11.Connection(h11.SERVER)
        self._sending = trio.Lock()
        self._sent_early = 0  # bytes of the next response that were already sent as a probe
        self._is_streaming = False
        self._wants_body = True

    async def serve(self) -> None:
        with suppress(OSError):  # the client has disconnected, or is too slow
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            try:
                while request := await self._receive():
                    await self._answer_while_wanted(request)
                    if request.file:
                        request.file.close()  # an idle connection must not keep the disk space
                    if self._http.our_state is not h11.DONE or self._http.their_state is not h11.DONE:
                        return
                    self._http.start_next_cycle()
            except h11.RemoteProtocolError as error:
                await self._refuse(HttpError(error.error_status_hint, f"this port speaks HTTP/1.1: {error}"))
            except HttpError as refusal:
                await self._refuse(refusal)

    async def _receive(self) -> Request | None:
        deadline = monotonic() + TRANSFER_TIMEOUT
        self._wants_body, self._request = True, _NO_REQUEST
        head = await self._next(deadline)
        if not isinstance(head, h11.Request):
            return None
        self._wants_body = head.method != b"HEAD"
        path, _, query = head.target.decode("latin-1").partition("?")
        headers = {name.decode(): value.decode("latin-1") for name, value in head.headers}
        host = self._socket.getpeername()[0]
        request = self._request = Request(head.method.decode(), path, query, headers, client_host=host)
        await eventually(self._check(request))
        self._check_size(int(headers.get("content-length", 0)))
        if self._http.they_are_waiting_for_100_continue:
            await self._send(h11.InformationalResponse(status_code=100, headers=[], reason="Continue"))
        body, size, file = bytearray(), 0, None
        while isinstance(event := await self._next(deadline), h11.Data):
            self._check_size(size := size + len(event.data))
            if file:
                await _append(file, event.data)
            elif request.is_upload and b"\n" in event.data:
                body, _, rest = (body + event.data).partition(b"\n")
                await _append(file := Spool(), bytes(rest))
            else:
                body += event.data
            if request.is_upload:  # A large upload needs no faster connection than the largest other request.
                deadline += TRANSFER_TIMEOUT * len(event.data) / MAX_BODY_BYTES
        return request._replace(body=bytes(body), file=file)

    def _check_size(self, size: int) -> None:
        limit = MAX_BODY_BYTES + (MAX_SAVED_TOPIC_BYTES if self._request.is_upload else 0)
        if self._limits_body and size > limit:
            raise HttpError(413, f"a body may have at most {limit} bytes")

    async def _next(self, deadline: float) -> object:
        while (event := self._http.next_event()) is h11.NEED_DATA:
            self._http.receive_data(await _before(deadline, self._socket.recv, _CHUNK))
        return event

    async def _answer_while_wanted(self, request: Request) -> None:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._watch_client, nursery.cancel_scope)
            response = await self._answer(request)
            try:
                await (self._stream(response) if response.content_type == STREAM else self._respond(response))
            except OSError:
                self._http.send_failed()
            nursery.cancel_scope.cancel()

    async def _watch_client(self, answering: trio.CancelScope) -> None:
        """Cancels the response if the client closes the connection, or pipelines too much data."""
        ahead = len(self._http.trailing_data[0])
        with suppress(OSError):
            while ahead <= MAX_BODY_BYTES and (data := await self._socket.recv(_CHUNK)):
                ahead += len(data)
                self._http.receive_data(data)
            if ahead <= MAX_BODY_BYTES:
                await self._wait_for_reset()
        self._http.send_failed()
        answering.cancel()

    async def _wait_for_reset(self) -> NoReturn:
        """Raises OSError if a client that has stopped sending has closed its socket completely.

        A half-closed and a closed socket look the same until they get data: the closed one resets the connection. So
        this sends bytes that do not change the meaning of the response.
        """
        if not self._is_streaming:
            await trio.sleep(_PROBE_DELAY)
        async with self._sending:
            if self._http.our_state is h11.SEND_RESPONSE:
                await self._write(_FIRST_BYTE)
                self._sent_early = len(_FIRST_BYTE)
            elif self._is_streaming and self._wants_body and self._http.our_state is h11.SEND_BODY:
                await self._write(self._http.send(h11.Data(STREAM_COMMENT)) or b"")
        while True:
            await trio.sleep(_RESET_CHECK_INTERVAL)
            async with self._sending:
                await self._socket.send(b"")

    async def _stream(self, response: Response) -> None:
        try:
            self._streams.acquire_nowait()
        except trio.WouldBlock:
            problem = f"{self._streams.total_tokens} event streams are open, which is the limit"
            await self._respond(HttpError(503, f"{problem}. Close one, or poll GET /api/events").response)
            return
        self._is_streaming = True
        try:
            # Without this header, nginx holds events back until its buffer is full.
            await self._respond(response._replace(headers=(*response.headers, ("X-Accel-Buffering", "no"))))
        finally:
            self._is_streaming = False
            self._streams.release()

    async def _respond(self, response: Response) -> None:
        status, body = response.status, response.body
        headers = [("Content-Type", response.content_type), *_ALWAYS, *response.headers]
        if isinstance(body, bytes):
            headers.append(("Content-Length", str(len(body))))
        await self._send(h11.Response(status_code=status, headers=headers, reason=HTTPStatus(status).phrase))
        if self._wants_body:
            if isinstance(body, bytes):
                await self._send(h11.Data(body))
            else:
                async with aclosing(body):
                    async for chunk in body:
                        if chunk:  # an empty chunk would end the response
                            await self._send(h11.Data(chunk))
        await self._send(h11.EndOfMessage())

    async def _refuse(self, refusal: HttpError) -> None:
        response = self._rejection(self._request, refusal)
        await self._respond(response._replace(headers=(*response.headers, ("Connection", "close"))))
        # Drain the socket first. Closing with unread bytes resets it, and the client could lose the response.
        self._socket.shutdown(socket.SHUT_WR)
        deadline = monotonic() + _LINGER
        while await _before(deadline, self._socket.recv, _CHUNK):
            pass

    async def _send(self, event: h11.Event) -> None:
        async with self._sending:
            await trio.lowlevel.checkpoint_if_cancelled()  # the client may have disconnected meanwhile
            sent_early, self._sent_early = self._sent_early, 0
            await self._write((self._http.send(event) or b"")[sent_early:])

    async def _write(self, data: bytes) -> None:
        left = memoryview(data)
        deadline = monotonic() + TRANSFER_TIMEOUT
        while left:
            left = left[await _before(deadline, self._socket.send, left) :]


async def _before[T](deadline: float, step: Callable[[Any], Awaitable[T]], argument: object) -> T:
    """Runs `step(argument)`, or raises TimeoutError at `deadline`.

    Uses real time, as tests can advance Trio's clock.
    """
    while (left := deadline - monotonic()) > 0:
        with trio.move_on_after(left):
            return await step(argument)
    raise TimeoutError


async def _append(file: Spool, data: bytes) -> None:
    try:
        await in_thread(partial(file.append, data))
    except ValueError as error:
        raise HttpError(507, str(error)) from None
