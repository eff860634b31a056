"""Turns a handler's result into a response frame, immediately or after a wait."""

import struct
from collections.abc import Callable, Coroutine
from functools import partial
from typing import Any, Final, Protocol

from pykbroker.broker.dispatch.served import ServedApi
from pykbroker.broker.handlers.errors import UNEXPECTED, error_response, shorten_messages
from pykbroker.broker.handlers.large_messages import GC_TUNING, count_entries, free_gradually
from pykbroker.broker.pending import eventually, in_thread
from pykbroker.broker.request import RawResponse, RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError, MalformedFrame, drop_traceback
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.headers import decode_request_header
from pykbroker.protocol.message import Message

LOG = get_logger("pykbroker.dispatch")
LARGE_REQUEST = 32 * 1024  # decoding this many bytes takes about ten milliseconds
MANY_ENTRIES = 1000  # encoding this many entries takes a few milliseconds
PREFIX = struct.Struct(">ii")  # frame length, correlation id
# These requests wait for other clients, and nothing is lost if that wait is cancelled.
LONG_WAITS: Final = frozenset((ApiKey.FETCH, ApiKey.SHARE_FETCH, ApiKey.JOIN_GROUP, ApiKey.SYNC_GROUP))
_IMPORTED: set[tuple[str, str, str]] = set()  # the handlers that any broker in this process has imported

# A response frame: its bytes, or its parts (bytes and file regions) with their total size. None for no response.
Answer = bytearray | tuple[list[Any], int] | None


class Later(Protocol):
    """A request whose response is not ready yet. Its members are documented in network.connection.Suspended."""

    @property
    def keeps_frame(self) -> bool: ...
    @property
    def throttle_time(self) -> float: ...
    async def finish(self) -> Answer: ...


class Named(Protocol):
    """The part of a Session that log lines need."""

    name: str


class Interceptable(Named, Protocol):
    """The part of a Session that a waiting request needs. The members are documented there."""

    has_unfinished_work: bool

    @property
    def has_missed_interceptor(self) -> bool: ...
    async def review(self, frame: memoryview, received_at: float, response: Answer) -> tuple[Answer, float]: ...


class Suspended:
    """A request whose handler has returned a coroutine. The coroutine does not start until finish() is called."""

    __slots__ = ("_api", "_coroutine", "_ctx", "_frame", "_request", "_session", "keeps_frame", "throttle_time")

    def __init__(
        self,
        session: Interceptable,
        api: ServedApi,
        ctx: RequestContext,
        frame: memoryview,
        request: Any,
        coroutine: Coroutine[Any, Any, Any],
    ) -> None:
        self._session = session
        self._api = api
        self._ctx = ctx
        self._frame = frame
        self._request = request
        self._coroutine = coroutine
        self.keeps_frame = api.keeps_frame
        self.throttle_time = 0.0

    def on_wake(self, listener: Callable[[Callable[[], Answer]], None]) -> None:
        """Calls `listener` when the request stops waiting, if its handler can respond early (see EarlyResponder).

        The listener gets a function that returns the response, or None if finish() is going to return it.
        """
        if (early := self._ctx.early) is not None:
            early.on_wake(partial(listener, self._try_finish))

    def _try_finish(self) -> Answer:
        early = self._ctx.early
        if early is None or self._session.has_missed_interceptor:
            return None
        return encode_response_frame(self._api, self._ctx, early.try_respond())

    async def finish(self) -> Answer:
        """Runs the coroutine and returns the response. Raises MalformedFrame."""
        session, api, ctx = self._session, self._api, self._ctx
        session.has_unfinished_work = ctx.api_key not in LONG_WAITS
        try:
            result = await self._coroutine
        except MalformedFrame as error:
            raise MalformedFrame(f"{request_name(api, ctx)}: {error}") from error
        except Exception as error:
            response = encode_error(session, api, ctx, self._frame, self._request, error)
        else:
            if not isinstance(result, Message) or count_entries(result) < MANY_ENTRIES:
                response = _encode_or_fail(session, api, ctx, self._frame, self._request, result)
            else:
                messages = [self._request, result]
                del result
                response = await in_thread(partial(_encode_and_free, session, api, ctx, self._frame, messages))
        session.has_unfinished_work = False
        # The frame is valid unless the handler has got a decoded request and has released the receive buffer.
        if response is not None and session.has_missed_interceptor and (self.keeps_frame or self._request is None):
            response, self.throttle_time = await session.review(self._frame, ctx.received_at, response)
        return response


class LargeRequest:
    """A request that a thread must decode. `frame` is a copy, so that the receive buffer can be reused."""

    __slots__ = ("_api", "_broker", "_ctx", "_frame", "_position", "_session")

    keeps_frame = False
    throttle_time = 0.0

    def __init__(
        self, broker: Services, session: Interceptable, api: ServedApi, ctx: RequestContext, frame: bytes, position: int
    ) -> None:
        self._broker = broker
        self._session = session
        self._api = api
        self._ctx = ctx
        self._frame = memoryview(frame)
        self._position = position

    async def finish(self) -> Answer:
        """Decodes and handles the request, and returns the response. Raises MalformedFrame."""
        self._session.has_unfinished_work = self._ctx.api_key not in LONG_WAITS
        with GC_TUNING:
            response = await self._finish()
        self._session.has_unfinished_work = False
        return response

    async def _finish(self) -> Answer:
        api, ctx, frame = self._api, self._ctx, self._frame
        handle = api.handle_large or api.handle
        # This list holds the only references to the request and the response, so that they can be freed gradually.
        messages: list[Any] = []
        try:
            messages += (await in_thread(partial(api.request_class.decode, frame, ctx.api_version, self._position)))[:1]
            messages.append(await eventually(handle(self._broker, ctx, messages[0])))
        except MalformedFrame as error:
            raise MalformedFrame(f"{request_name(api, ctx)}: {error}") from error
        except Exception as error:
            return await in_thread(partial(self._fail, messages, error))
        return await in_thread(partial(_encode_and_free, self._session, api, ctx, frame, messages))

    def _fail(self, messages: list[Any], error: Exception) -> Answer:
        response = encode_error(
            self._session, self._api, self._ctx, self._frame, messages[0] if messages else None, error
        )
        free_gradually(messages)
        return response


class FirstRequest:
    """The first request of an API. A thread imports the API's handler, so that other clients are not blocked."""

    __slots__ = ("_api", "_begin", "_session")

    keeps_frame = True
    throttle_time = 0.0

    def __init__(self, session: Interceptable, api: ServedApi, begin: Callable[[], Answer | Later]) -> None:
        self._session = session
        self._api = api
        self._begin = begin

    async def finish(self) -> Answer:
        """Loads the handler and returns the response. Raises MalformedFrame."""
        code = self._api.package, self._api.module, self._api.name
        if code in _IMPORTED:
            self._api.load()
        else:
            self._session.has_unfinished_work = True
            await in_thread(self._api.load)
            self._session.has_unfinished_work = False
            _IMPORTED.add(code)
        response = self._begin()
        if response is None or isinstance(response, (bytearray, tuple)):
            return response
        return await response.finish()


def encode_response_frame(api: ServedApi, ctx: RequestContext, response: Any) -> Answer:
    """Returns the frame of a response.

    A bytearray `response` is already encoded, and lacks only its length and correlation id.
    """
    if isinstance(response, bytearray):
        PREFIX.pack_into(response, 0, len(response) - 4, ctx.correlation_id)
        return response
    if response is None:
        return None
    out = bytearray(9 if ctx.api_version >= api.response_flexible else 8)
    if isinstance(response, RawResponse):
        parts, size = response
        size = len(out) + (size if size >= 0 else sum(map(_length, parts)))
        PREFIX.pack_into(out, 0, size - 4, ctx.correlation_id)
        return [out, *parts], size
    body = len(out)
    try:
        response.encode_into(out, ctx.api_version)
    except ValueError:
        if not shorten_messages(response):
            raise
        del out[body:]
        response.encode_into(out, ctx.api_version)
    except KafkaError:
        # The handler has set a field that this version lacks. The client gets UNSUPPORTED_VERSION, as from Kafka.
        LOG.exception("The response to %s cannot be encoded", request_name(api, ctx))
        raise
    PREFIX.pack_into(out, 0, len(out) - 4, ctx.correlation_id)
    return out


def _length(part: Any) -> int:
    return len(part) if isinstance(part, (bytes, bytearray, memoryview)) else int(part.length)


def encode_error(
    session: Named, api: ServedApi, ctx: RequestContext, frame: memoryview, request: Any, error: Exception
) -> Answer:
    """Logs the error and returns the error response. Raises MalformedFrame if this API has no error response."""
    if isinstance(error, KafkaError):
        LOG.debug("%s from %s: %s", request_name(api, ctx), session.name, error)
        drop_traceback(error)
    else:
        LOG.error("%s from %s failed", request_name(api, ctx), session.name, exc_info=error, extra={"failed": api.name})
        drop_traceback(error)
        error = KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, UNEXPECTED)
    if request is None:
        request, _ = api.request_class.decode(frame, ctx.api_version, decode_request_header(frame).body_position)
    try:
        response = error_message(api, request, error, ctx.api_version)
    except MalformedFrame:
        if ctx.history is not None:  # the connection closes, so no sampled response shows this error
            ctx.history.on_error(ctx.api_key, error.code)
        raise
    return encode_response_frame(api, ctx, response)


def error_message(api: ServedApi, request: Any, error: KafkaError, version: int) -> Message:
    """Returns the response to a request that fails as a whole."""
    if api.error_response is not None:
        return api.error_response(request, error, version)
    return error_response(api.response_class, request, error, version)


def request_name(api: ServedApi, ctx: RequestContext) -> str:
    return f"{api.name} v{ctx.api_version} #{ctx.correlation_id}"


def _encode_or_fail(
    session: Named, api: ServedApi, ctx: RequestContext, frame: memoryview, request: Any, response: Any
) -> Answer:
    try:
        return encode_response_frame(api, ctx, response)
    except Exception as error:
        return encode_error(session, api, ctx, frame, request, error)


def _encode_and_free(
    session: Named, api: ServedApi, ctx: RequestContext, frame: memoryview, messages: list[Any]
) -> Answer:
    """Encodes the response, then frees `messages`, which holds the request and the response.

    Runs in a thread, so no other code may modify the messages meanwhile.
    """
    response = _encode_or_fail(session, api, ctx, frame, *messages)
    free_gradually(messages)
    return response
