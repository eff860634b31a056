"""Routes a request frame to its handler: header, version check, decoding. Kafka: KafkaApis.handle.

A handler that need not wait is a plain function, and its response wakes no task. A coroutine becomes a Suspended, which
wakes the connection's task. Work that would block the event loop runs elsewhere: a thread decodes large requests and
encodes responses with many entries, and handlers that build many entries pause (pending.pause_after). A plain handler
may also define `handle_large`, a coroutine function for requests of more than LARGE_REQUEST bytes.

A producer's requests begin with the same bytes, apart from the correlation id. A connection remembers the starts that a
handler has decoded, and passes later such requests straight to its `handle_known`.
"""

import struct
from collections.abc import Callable
from functools import lru_cache, partial
from types import CoroutineType
from typing import TYPE_CHECKING, Any, Final, Protocol

from pykbroker.broker.dispatch.responses import (
    LARGE_REQUEST,
    PREFIX,
    Answer,
    FirstRequest,
    LargeRequest,
    Later,
    Suspended,
    encode_error,
    encode_response_frame,
    request_name,
)
from pykbroker.broker.dispatch.served import ServedApi
from pykbroker.broker.handlers.empty_fetches import EmptyFetches
from pykbroker.broker.handlers.response_cache import MAX_CACHED_REQUEST_BYTES
from pykbroker.broker.request import (
    ANONYMOUS,
    FIRST_VERSION_WITH_SOFTWARE,
    NODE,
    RawResponse,
    RequestContext,
    RequestStart,
)
from pykbroker.broker.services import Services
from pykbroker.errors import MalformedFrame, VersionRemoved
from pykbroker.events.connections import MAX_NAME_LENGTH, Caller, SentRemovedVersion
from pykbroker.events.history import MAX_ID_LENGTH, ConnectionHistory, Room
from pykbroker.events.journal import note
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.headers import decode_request_header
from pykbroker.protocol.message import Message

if TYPE_CHECKING:
    from pykbroker.broker.quota.quota_managers import QuotaManagers, Usage

MAX_CONTROL_REQUEST_BYTES: Final = 8 * 1024 * 1024  # bytes; the limit for every request except Produce
_CARRIES_RECORDS: Final = frozenset((ApiKey.PRODUCE,))

MAX_KNOWN_STARTS: Final = 256  # for each connection
MAX_KNOWN_START_BYTES: Final = 512
MAX_MISSES: Final = 5000  # after this many starts without room, a connection forgets the known ones

_API_VERSIONS: Final = int(ApiKey.API_VERSIONS)
HEADER: Final = struct.Struct(">hhih")  # API key, version, correlation id, length of the client id
_INT16: Final = struct.Struct(">h")
# The types that a handler's `handle_frame` may return, besides bytearray, None and coroutines.
_RESPONSE_TYPES: Final = (RawResponse, Message)

Serve = Callable[[], Answer | Later]
# A function that the dispatcher calls instead of Session.begin.
Intercept = Callable[["Session", memoryview, float], Answer | Later]


class RequestTap(Protocol):
    """The methods that the dispatcher calls on the tap (capture.tap.Tap), the object that records requests."""

    def sample(self, session: Session, frame: memoryview, received_at: float, serve: Serve) -> Answer | Later: ...
    def watch(self, session: Session, frame: memoryview, received_at: float, serve: Serve) -> Answer | Later: ...
    def closed(self, session: Session) -> None: ...
    async def review(
        self, session: Session, frame: memoryview, received_at: float, response: Answer
    ) -> tuple[Answer, float]: ...


class SessionHost(Protocol):
    """The members of Dispatcher that a session uses."""

    broker: Services
    apis: dict[int, ServedApi]
    on_close: Callable[[object], None] | None
    tap: RequestTap | None
    intercept: Intercept | None
    has_detour: bool
    history_room: Room

    @property
    def quotas(self) -> QuotaManagers | None: ...


class Session:
    """The state of one connection. It handles one request at a time."""

    __slots__ = (
        "_broker",
        "_client_id_bytes",
        "_close_listeners",
        "_dispatcher",
        "_empty_fetches",
        "_identity",
        "_known",
        "_last",
        "_layouts",
        "_misses",
        "_on_close",
        "_size_at",
        "apis",
        "client_host",
        "client_id",
        "client_port",
        "has_unfinished_work",
        "history",
        "introduction",
        "is_intercepted",
        "listener_name",
        "local_host",
        "local_port",
        "name",
        "principal",
        "security_protocol",
        "untapped",
    )

    def __init__(
        self,
        dispatcher: SessionHost,
        listener_name: str,
        security_protocol: str,
        client: tuple[str, int],
        local: tuple[str, int],
        principal: str,
    ) -> None:
        self.apis = dispatcher.apis
        self._on_close = dispatcher.on_close
        self._broker = dispatcher.broker
        self._dispatcher = dispatcher
        self.is_intercepted = False  # true if the dispatcher's `intercept` has seen the current request
        self.has_unfinished_work = False  # see network.connection.Session
        self._close_listeners: tuple[Callable[[], None], ...] = ()
        self.untapped: frozenset[int] = frozenset()  # the APIs whose requests the tap does not record
        self.client_id: str | None = None
        self._client_id_bytes = b""
        self._last: tuple[int, int, int] | None = None  # API key, version, correlation id
        self.introduction: tuple[int, bytes] | None = None  # version and body of the client's ApiVersions request
        self._empty_fetches: EmptyFetches | None = None
        # The key is the API key, the version, and the start's bytes after the correlation id. The int is the position
        # of the body.
        self._known: dict[tuple[int, int, bytes], tuple[ServedApi, RequestContext, int, RequestStart]] = {}
        # The byte at `_size_at` of a frame selects the function that unpacks its start.
        self._layouts: dict[int, Callable[[memoryview], tuple[Any, ...]]] = {}
        self._size_at = self._misses = 0
        self.history = None if principal == NODE else ConnectionHistory(dispatcher.history_room, client[0])
        self.listener_name = listener_name
        self.security_protocol = security_protocol
        self.client_host, self.client_port = client
        self.local_host, self.local_port = local
        self.principal = principal
        self.name = f"connection from {self.client_host}:{self.client_port} on {listener_name}"
        # Together with the request body, these values form the key of a cached response.
        self._identity = listener_name, security_protocol, principal, client[0], local

    @property
    def may_stay(self) -> bool:
        """Returns true, because an open connection needs no authentication on a listener without SASL."""
        return True

    @property
    def caller(self) -> Caller:
        return Caller(
            (self.client_id or "")[:MAX_NAME_LENGTH], self.client_host, self.local_port, self.security_protocol
        )

    @property
    def last_request(self) -> str:
        """API, version and correlation id of the latest request."""
        if self._last is None:
            return "the first bytes"
        key, version, correlation_id = self._last
        return f"{self.apis[key].name} v{version} #{correlation_id}"

    def named_history(self) -> ConnectionHistory | None:
        """Returns the history with the client's current id and software, or None before its first request."""
        if (history := self.history) is None or history.opened_at is None:
            return None
        history.client, history.introduction = (self.client_id or "")[:MAX_ID_LENGTH], self.introduction
        return history

    def check_size(self, size: int) -> None:
        """Accepts a frame of any size. Only SaslSession limits the size, until its client has authenticated."""

    def admit(self, start: memoryview, size: int) -> None:
        """Checks the first bytes of a large frame before the rest is received. Raises MalformedFrame to reject it."""
        if len(start) < 2:
            return
        (key,) = _INT16.unpack_from(start)
        api = self.apis.get(key)
        if api is None:
            raise MalformedFrame(f"request of {size} bytes for API key {key}, which is not served")
        if size > MAX_CONTROL_REQUEST_BYTES and key not in _CARRIES_RECORDS:
            raise MalformedFrame(f"{api.name} request of {size} bytes exceeds the limit of {MAX_CONTROL_REQUEST_BYTES}")

    def begin(self, frame: memoryview, received_at: float, usage: Usage | None = None) -> Answer | Later:
        """Starts a request. Returns the response frame, None for no response, or a `Later` if the response must wait.

        The caller must always await finish() of a `Later` next. On MalformedFrame, it must close the connection.
        """
        if self._dispatcher.has_detour and usage is None:
            if self._dispatcher.intercept is not None and not self.is_intercepted:
                return self._dispatcher.intercept(self, frame, received_at)
            if (quotas := self._dispatcher.quotas) is not None:
                from pykbroker.broker.dispatch.metered_request import begin_metered

                return begin_metered(Session.begin, self, quotas, frame, received_at)
        if self._known:
            try:
                key, version, correlation_id, start = self._layouts[frame[self._size_at]](frame)
                known = self._known.get((key, version, start))
            except (LookupError, struct.error):
                known = None
            if known is not None and (key in self.untapped or self._dispatcher.tap is None):
                served, ctx, position, decoded = known
                self._last = key, version, correlation_id
                served.requests[version] += 1
                ctx.correlation_id, ctx.received_at, ctx.usage = correlation_id, received_at, usage
                try:
                    result = served.handle_known(self._broker, ctx, frame, position, decoded)
                except Exception as error:
                    return self._failed(served, ctx, frame, None, error)
                if result is None:
                    return None
                if not isinstance(result, bytearray):
                    return Suspended(self, served, ctx, frame, None, result)
                PREFIX.pack_into(result, 0, len(result) - 4, correlation_id)
                return result
        try:
            header: tuple[int, int, int, int] = HEADER.unpack_from(frame)
        except struct.error:
            raise MalformedFrame(f"frame of {len(frame)} bytes is too short for a request header") from None
        key, version, correlation_id, client_id_length = header
        api = self.apis.get(key)
        if api is None:
            raise MalformedFrame(f"request for API key {key} version {version}, which is not served")
        if not api.min_version <= version <= api.max_version:
            return self._unsupported(api, version, correlation_id, frame)
        self._last = key, version, correlation_id
        if not api.loaded:
            # Call Session.begin, not self.begin, so that a subclass does not check this request twice.
            return FirstRequest(self, api, partial(Session.begin, self, frame, received_at, usage))
        if key not in self.untapped and self._dispatcher.tap is not None:
            serve = partial(Session.begin, self, frame, received_at, usage)
            return self._dispatcher.tap.sample(self, frame, received_at, serve)
        api.requests[version] += 1
        position = self._read_header(frame, client_id_length, version >= api.request_flexible)
        question = None
        if api.basis is not None and len(frame) <= MAX_CACHED_REQUEST_BYTES:
            question = version, self._identity, bytes(frame[position:])
            if key == _API_VERSIONS:
                self.introduction = version, question[2]
                # A library names its software, and repeats an empty fetch. A hand-written client may fetch only once.
                if version >= FIRST_VERSION_WITH_SOFTWARE and self._empty_fetches is None:
                    self._empty_fetches = EmptyFetches()
            wanted = question, api.variant(self._broker, None)
            prepared = api.prepared.find(api.basis(self._broker), wanted, received_at)
            if prepared is not None:
                return _with_prefix(prepared, correlation_id)
        ctx = RequestContext(
            key,
            version,
            correlation_id,
            self.client_id,
            self.listener_name,
            self.security_protocol,
            self.principal,
            self.client_host,
            self.client_port,
            self.local_host,
            self.local_port,
            received_at,
            usage,
            self.introduction,
            self._empty_fetches,
            self.history,
        )
        request = None
        try:
            if api.handle_frame is not None and (api.handle_large is None or len(frame) <= LARGE_REQUEST):
                result = api.handle_frame(self._broker, ctx, frame, position)
                if ctx.start is not None:
                    self._remember(api, ctx, frame, position, ctx.start)
                if isinstance(result, bytearray):
                    return _with_prefix(result, correlation_id)
                if result is None or isinstance(result, _RESPONSE_TYPES):
                    return encode_response_frame(api, ctx, result)
                coroutine = result
            elif len(frame) > LARGE_REQUEST:
                return LargeRequest(self._broker, self, api, ctx, bytes(frame), position)
            else:
                request, _ = api.request_class.decode(frame, version, position)
                result = api.handle(self._broker, ctx, request)
                if not isinstance(result, CoroutineType):
                    response = encode_response_frame(api, ctx, result)
                    if question is not None and isinstance(response, bytearray):
                        api.prepared.keep((question, api.variant(self._broker, result)), response)
                    return response
                coroutine = result
        except Exception as error:
            return self._failed(api, ctx, frame, request, error)
        if request is None and not api.keeps_frame:
            # Copy the frame, because an error response may need it after the receive buffer has been reused.
            frame = memoryview(bytes(frame))
        return Suspended(self, api, ctx, frame, request, coroutine)

    def _remember(
        self, api: ServedApi, ctx: RequestContext, frame: memoryview, position: int, start: RequestStart
    ) -> None:
        if len(self._known) >= MAX_KNOWN_STARTS:
            # A producer writes its partitions in turn, so an evicted start would be needed before the new one.
            self._misses += 1
            if self._misses >= MAX_MISSES:
                self._known.clear()
        elif (size := position + start.size) <= MAX_KNOWN_START_BYTES:
            self._known[ctx.api_key, ctx.api_version, frame[8:size].tobytes()] = api, ctx, position, start
            self._size_at, self._misses = position + start.size_at, 0
            self._layouts[frame[self._size_at]] = _start_layout(size).unpack_from

    def _failed(self, api: ServedApi, ctx: RequestContext, frame: memoryview, request: Any, error: Exception) -> Answer:
        """Returns the response to a request whose handler has raised `error`. Raises MalformedFrame."""
        if isinstance(error, MalformedFrame):
            raise MalformedFrame(f"{request_name(api, ctx)}: {error}") from error
        return encode_error(self, api, ctx, frame, request, error)

    @property
    def has_missed_interceptor(self) -> bool:
        """Whether an interceptor was installed while the current request waited."""
        return self._dispatcher.intercept is not None and not self.is_intercepted

    async def review(self, frame: memoryview, received_at: float, response: Answer) -> tuple[Answer, float]:
        """Shows a response to the interceptor that its request has missed. Returns the response and a throttle time."""
        assert self._dispatcher.tap is not None
        return await self._dispatcher.tap.review(self, frame, received_at, response)

    def authenticated(self, principal: str) -> None:
        """Sets the principal of all later requests."""
        self.principal = principal
        self._known.clear()
        self._identity = self.listener_name, self.security_protocol, principal, self.client_host, self._identity[-1]
        if self.history is not None and principal != ANONYMOUS:
            self.history.user = principal.removeprefix("User:")[:MAX_ID_LENGTH]

    def add_close_listener(self, listener: Callable[[], None]) -> None:
        """Calls `listener` when the connection has closed."""
        self._close_listeners += (listener,)

    @property
    def has_hung_up(self) -> bool:
        return self.history is not None and self.history.closed_at is not None

    def hung_up(self) -> None:
        """Notes when the client left. A fetch that is still waiting no longer sends it anything."""
        if self.history is not None and self.history.closed_at is None:
            self.history.closed_at = self._broker.clock.monotonic()

    def closed(self) -> None:
        """Calls the close listeners, so that they release the resources that this connection's client held."""
        listeners, self._close_listeners = self._close_listeners, ()
        for listener in listeners:
            listener()
        if self._dispatcher.tap is not None:
            self._dispatcher.tap.closed(self)
        if self.history is not None:
            self.history.release()
        if self._on_close is not None:
            self._on_close((self.local_host, self.local_port, self.client_host, self.client_port))

    def _read_header(self, frame: memoryview, client_id_length: int, flexible: bool) -> int:
        """Stores the client id and returns the position of the body. Raises MalformedFrame."""
        position = 10 + client_id_length
        if client_id_length >= 0 and position + flexible <= len(frame) and not (flexible and frame[position]):
            raw = frame[10:position]
            if raw != self._client_id_bytes or self.client_id is None:
                self.client_id = _client_id(raw)
                self._client_id_bytes = bytes(raw)
                self._known.clear()
            return position + flexible
        header = decode_request_header(frame)
        if header.client_id != self.client_id:
            self._known.clear()
        self.client_id = header.client_id
        self._client_id_bytes = (header.client_id or "").encode()
        return header.body_position

    def _caller_of(self, frame: memoryview) -> Caller:
        """Identifies the client of a request that is rejected before its header is read."""
        length = min(HEADER.unpack_from(frame)[3], MAX_NAME_LENGTH)
        return self.caller._replace(client=_client_id(frame[10 : 10 + max(length, 0)]))

    def _unsupported(self, api: ServedApi, version: int, correlation_id: int, frame: memoryview) -> Answer:
        """Raises an error that closes the connection, as in Kafka. ApiVersions gets a v0 error response (KIP-511)."""
        if api.info.key != ApiKey.API_VERSIONS:
            reason = f"{api.name} v{version} is not supported, only versions {api.min_version} to {api.max_version}"
            if 0 <= version < api.min_version:
                caller = self._caller_of(frame)
                note(SentRemovedVersion(caller, api.info.key, version))
                if version >= api.info.oldest_version:
                    from pykbroker.text.release_option import release_option

                    api.note_removed_version(caller.client, version, was_accepted=False)
                    reason += f". A broker with {release_option('3.9')} has this version"
                raise VersionRemoved(reason)
            raise MalformedFrame(reason)
        out = bytearray(8)
        out += _UNSUPPORTED_API_VERSIONS.pack(
            ErrorCode.UNSUPPORTED_VERSION, 1, ApiKey.API_VERSIONS, api.min_version, api.max_version
        )
        return _with_prefix(out, correlation_id)


@lru_cache(maxsize=MAX_KNOWN_START_BYTES)
def _start_layout(size: int) -> struct.Struct:
    """Returns the layout of a start of `size` bytes. A handler may read the two bytes after it without a check."""
    return struct.Struct(f">hhi{size - 8}s2x")


def _with_prefix(response: bytearray, correlation_id: int) -> bytearray:
    """Fills in the first 8 bytes of a response frame, and returns the frame."""
    PREFIX.pack_into(response, 0, len(response) - 4, correlation_id)
    return response


def _client_id(raw: memoryview) -> str:
    try:
        return str(raw, "utf-8")
    except UnicodeDecodeError:
        return str(raw, "utf-8", "replace")  # Replace invalid bytes, as Java's decoder does.


_UNSUPPORTED_API_VERSIONS: Final = struct.Struct(">hihhh")  # error code, entry count (1), API key, min and max version
