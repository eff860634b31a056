"""From a request frame to its answer: header, version, decoding, handler, errors, encoding. Kafka: KafkaApis.handle.

served.py says what is served. A thread imports a handler and what it names in NEEDS with the first request.

What keeps a handler cheap: as long as it need not wait it is a plain function, whose answer wakes no task; a coroutine
becomes a Suspended, for which the task of its connection wakes. What would hold the loop for long leaves it to others:
large requests are decoded, and answers of many rows encoded, in a thread, and handlers that make many rows pause
(pending.pause_after). A plain one may have a `handle_large` beside it, a coroutine function for requests of more than
LARGE_REQUEST bytes.
"""

import logging
import struct
from collections.abc import Callable, Coroutine, Mapping
from functools import partial
from importlib import import_module
from types import CoroutineType
from typing import TYPE_CHECKING, Any, Protocol

from pykbroker.diagnostics.events.connections import LONGEST_NAME, Caller, SentRemovedVersion
from pykbroker.diagnostics.events.journal import note
from pykbroker.dispatch.first_request import FirstRequest
from pykbroker.dispatch.served import FORWARDED as FORWARDED
from pykbroker.dispatch.served import SERVED as SERVED
from pykbroker.errors import KafkaError, MalformedFrame, VersionRemoved, drop_traceback
from pykbroker.handlers.cluster_operation import guarded
from pykbroker.handlers.errors import UNEXPECTED, error_response, shorten_messages
from pykbroker.handlers.large_messages import GC_TUNING, count_rows, free_gradually
from pykbroker.handlers.response_cache import MAX_CACHED_REQUEST_BYTES, ResponseCache
from pykbroker.pending import eventually, in_thread
from pykbroker.protocol.apis import API_TABLE, ApiInfo, ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.headers import decode_request_header
from pykbroker.protocol.message import Message
from pykbroker.request import ANONYMOUS, RawResponse, RequestContext
from pykbroker.services import Services

if TYPE_CHECKING:
    from pykbroker.diagnostics.sampling import Sampler
    from pykbroker.quota.quota_managers import QuotaManagers, Usage
    from pykbroker.security.sasl.login import SaslListener

LOG = logging.getLogger("pykbroker.dispatch")

# Kafka advertises Produce 0–2 for old librdkafka, though it refuses them (KIP-896, KAFKA-18659).
_ADVERTISED_FROM = {ApiKey.PRODUCE: 0}
LARGEST_CONTROL_REQUEST = 8 * 1024 * 1024  # bytes; only requests that carry records may be as large as sockets allow
_CARRIES_RECORDS = frozenset((ApiKey.PRODUCE,))
LARGE_REQUEST = 32 * 1024  # bytes that are decoded in some ten milliseconds
MANY_ROWS = 1000  # that are encoded in some milliseconds

EVERY_API = frozenset(map(int, API_TABLE))
_API_VERSIONS = int(ApiKey.API_VERSIONS)
_HEADER = struct.Struct(">hhih")  # api key, version, correlation id, length of the client id
_PREFIX = struct.Struct(">ii")  # frame length, correlation id
_INT16 = struct.Struct(">h")

Answer = bytearray | tuple[list[Any], int] | None
_ANSWERS = (bytearray, RawResponse, Message)  # what handle_frame gives besides None and coroutines
Tap = Callable[["Session", memoryview, float], "Answer | Later"]  # stands in for Session.begin


class Later(Protocol):
    """A request whose answer comes later; network.connection.Suspended explains the members."""

    @property
    def keeps_frame(self) -> bool: ...
    @property
    def throttle_time(self) -> float: ...
    async def finish(self) -> Answer: ...


def advertised(served: Mapping[ApiKey, str] = SERVED, unstable: bool = False) -> list[tuple[int, int, int]]:
    """(api key, lowest, highest version) of what is served, by key."""
    rows = []
    for key in sorted(served):
        info = API_TABLE[key]
        rows.append((int(key), _ADVERTISED_FROM.get(key, info.min_version), _highest(info, unstable)))
    return rows


def _highest(info: ApiInfo, unstable: bool) -> int:
    return info.latest_version if unstable else info.max_version


class ServedApi:
    """One row of the table; `requests` counts since start, by version."""

    __slots__ = (
        "basis",
        "error_response",
        "handle",
        "handle_frame",
        "handle_large",
        "info",
        "keeps_frame",
        "loaded",
        "max_version",
        "min_version",
        "module",
        "name",
        "package",
        "prepared",
        "request_class",
        "request_flexible",
        "requests",
        "response_class",
        "response_flexible",
        "variant",
    )

    def __init__(self, info: ApiInfo, module: str, unstable: bool, package: str = "broker") -> None:
        self.info = info
        self.package = package
        self.name = info.name
        self.module = module
        self.min_version = info.min_version
        self.max_version = _highest(info, unstable)
        self.request_flexible = info.request_flexible
        # A client must understand this answer before it knows our versions (KIP-511).
        self.response_flexible = 32767 if info.key == ApiKey.API_VERSIONS else info.response_flexible
        self.requests = [0] * (info.latest_version + 1)
        self.loaded = False
        self.keeps_frame = False
        self.basis: Callable[[Services], object] | None = None
        self.variant: Callable[[Services, Any], object] = _only
        self.prepared = ResponseCache()
        self.handle: Callable[[Services, RequestContext, Any], Any] = _forward
        # For requests that are decoded in a thread, where they are handled otherwise.
        self.handle_large: Callable[[Services, RequestContext, Any], Any] | None = None
        self.handle_frame: Callable[[Services, RequestContext, memoryview, int], Any] | None = None
        self.error_response: Callable[[Any, KafkaError, int], Message] | None = None
        self.request_class: type[Message]
        self.response_class: type[Message]

    def load(self) -> None:
        """Imports the messages, the handler, and what that would import while the loop waits."""
        messages = import_module(f"pykbroker.protocol.messages.{self.info.module}")
        self.request_class = getattr(messages, f"{self.name}Request")
        self.response_class = getattr(messages, f"{self.name}Response")
        if self.module == FORWARDED:
            # The handler runs in the controller; how its API tells an error is known here too.
            handler = import_module(f"pykbroker.handlers.controller.{self.info.module}")
        else:
            handler = import_module(f"pykbroker.handlers.{self.package}.{self.module}")
            if getattr(handler, "FAST", False):
                self.handle_frame = handler.handle_frame
                self.keeps_frame = getattr(handler, "KEEPS_FRAME", True)
            else:
                self.handle = guarded(handler)
            self.handle_large = getattr(handler, "handle_large", None)
        for name in getattr(handler, "NEEDS", ()):
            import_module(f"pykbroker.{name}")
        self.error_response = getattr(handler, "error_response", None)
        self.basis = getattr(handler, "basis", None)
        self.variant = getattr(handler, "variant", _only)
        self.loaded = True


def _only(broker: Services, response: Any) -> None:
    """There is one answer to each question."""


async def _forward(broker: Services, ctx: RequestContext, request: Any) -> Any:
    response = await broker.controller.forward(ctx, request)
    if ctx.usage is not None:
        ctx.usage.throttle(getattr(response, "throttle_time_ms", 0))  # what the client may change is known there
    return response


class Dispatcher:
    """The table of one node, and the sessions that use it. `package`: where in handlers/ the modules are.

    `logins`: by listener, where there is SASL; `on_close` is told of connections that have gone, by both ends."""

    def __init__(
        self,
        broker: Services,
        served: Mapping[ApiKey, str] = SERVED,
        unstable: bool = False,
        package: str = "broker",
    ) -> None:
        self.broker = broker
        self.logins: Mapping[str, SaslListener] = {}
        self.on_close: Callable[[object], None] | None = None
        self.apis = {int(key): ServedApi(API_TABLE[key], module, unstable, package) for key, module in served.items()}
        self._quotas: QuotaManagers | None = None
        self.sampler: Sampler | None = None  # notes requests for the rules in why/
        self._tap: Tap | None = None
        self.has_detour = False  # quotas or a tap: a plain request pays one test for both

    @property
    def quotas(self) -> "QuotaManagers | None":
        """The quotas of clients; None as long as there are none."""
        return self._quotas

    def enforce(self, quotas: "QuotaManagers | None") -> None:
        self._quotas = quotas
        self.has_detour = quotas is not None or self._tap is not None

    def attach(self, tap: Tap | None) -> None:
        """Sends the requests of all sessions to `tap`, which sets a session's `is_past_tap` to have one served.

        None takes the tap away."""
        self._tap = tap
        self.has_detour = tap is not None or self._quotas is not None

    def open_session(
        self,
        listener_name: str,
        security_protocol: str,
        client: tuple[str, int],
        local: tuple[str, int],
        principal: str = ANONYMOUS,
    ) -> "Session":
        """What is kept per connection; `client` and `local` are (host, port)."""
        if listener_name in self.logins:
            from pykbroker.dispatch.sasl_session import SaslSession

            return SaslSession(self, self.logins[listener_name], security_protocol, client, local)
        return Session(self, listener_name, security_protocol, client, local, principal)


class Session:
    """One connection as dispatch sees it. Its requests come one after the other, each when the last is answered."""

    __slots__ = (
        "_broker",
        "_client_id_bytes",
        "_dispatcher",
        "_introduction",
        "_last",
        "_on_close",
        "_who",
        "apis",
        "client_host",
        "client_id",
        "client_port",
        "is_past_tap",
        "listener_name",
        "local_host",
        "local_port",
        "name",
        "principal",
        "security_protocol",
        "unnoted",
    )

    def __init__(
        self,
        dispatcher: Dispatcher,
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
        self.is_past_tap = False
        self.unnoted: frozenset[int] = frozenset()  # APIs that pass by the sampler
        self.client_id: str | None = None
        self._client_id_bytes = b""
        self._last: tuple[int, int, int] | None = None  # API key, version, correlation id
        self._introduction: tuple[int, bytes] | None = None  # as RequestContext has it
        self.listener_name = listener_name
        self.security_protocol = security_protocol
        self.client_host, self.client_port = client
        self.local_host, self.local_port = local
        self.principal = principal
        self.name = f"connection from {self.client_host}:{self.client_port} on {listener_name}"
        # All that an answer may hang on besides the question.
        self._who = listener_name, security_protocol, principal, client[0], local

    @property
    def may_stay(self) -> bool:
        """Nobody has to log in here."""
        return True

    @property
    def caller(self) -> Caller:
        return Caller((self.client_id or "")[:LONGEST_NAME], self.client_host, self.local_port, self.security_protocol)

    @property
    def last_request(self) -> str:
        """API, version and correlation id of the latest request."""
        if self._last is None:
            return "the first bytes"
        key, version, correlation_id = self._last
        return f"{self.apis[key].name} v{version} #{correlation_id}"

    def check_size(self, size: int) -> None:
        """Accepts a frame of any size: clients need not authenticate here."""

    def admit(self, start: memoryview, size: int) -> None:
        """Refuses a large frame by its first bytes, before the rest is received. Raises MalformedFrame."""
        if len(start) < 2:
            return
        (key,) = _INT16.unpack_from(start)
        api = self.apis.get(key)
        if api is None:
            raise MalformedFrame(f"request of {size} bytes for API key {key}, which is not served")
        if size > LARGEST_CONTROL_REQUEST and key not in _CARRIES_RECORDS:
            raise MalformedFrame(f"{api.name} request of {size} bytes, more than {LARGEST_CONTROL_REQUEST}")

    def begin(self, frame: memoryview, received_at: float, usage: "Usage | None" = None) -> "Answer | Later":
        """The answer frame; None: no answer; else await its finish() next, whatever happens.

        Raises MalformedFrame: close the connection.
        """
        if self._dispatcher.has_detour and usage is None:
            if self._dispatcher._tap is not None and not self.is_past_tap:
                return self._dispatcher._tap(self, frame, received_at)
            if (quotas := self._dispatcher.quotas) is not None:
                from pykbroker.dispatch.metered_request import begin_metered

                return begin_metered(self, quotas, frame, received_at)
        try:
            key, version, correlation_id, client_id_length = _HEADER.unpack_from(frame)
        except struct.error:
            raise MalformedFrame(f"frame of {len(frame)} bytes is too short for a request header") from None
        api = self.apis.get(key)
        if api is None:
            raise MalformedFrame(f"request for API key {key} version {version}, which is not served")
        if not api.min_version <= version <= api.max_version:
            return self._unsupported(api, version, correlation_id, frame)
        self._last = key, version, correlation_id
        if not api.loaded:
            return FirstRequest(self, api, frame, received_at, usage)
        if key not in self.unnoted and self._dispatcher.sampler is not None:
            return self._dispatcher.sampler.begin(self, key, version, frame, received_at, usage)
        api.requests[version] += 1
        position = self._read_header(frame, client_id_length, version >= api.request_flexible)
        question = None
        if api.basis is not None and len(frame) <= MAX_CACHED_REQUEST_BYTES:
            question = version, self._who, bytes(frame[position:])
            if key == _API_VERSIONS:
                self._introduction = version, question[2]
            wanted = question, api.variant(self._broker, None)
            prepared = api.prepared.find(api.basis(self._broker), wanted, received_at)
            if prepared is not None:
                _PREFIX.pack_into(prepared, 0, len(prepared) - 4, correlation_id)
                return prepared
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
            self._introduction,
        )
        request = None
        try:
            if api.handle_frame is not None and (api.handle_large is None or len(frame) <= LARGE_REQUEST):
                result = api.handle_frame(self._broker, ctx, frame, position)
                if result is None or isinstance(result, _ANSWERS):
                    return encode_answer(api, ctx, result)
                coroutine = result
            elif len(frame) > LARGE_REQUEST:
                return LargeRequest(self, api, ctx, bytes(frame), position)
            else:
                request, _ = api.request_class.decode(frame, version, position)
                result = api.handle(self._broker, ctx, request)
                if not isinstance(result, CoroutineType):
                    answer = encode_answer(api, ctx, result)
                    if question is not None and isinstance(answer, bytearray):
                        api.prepared.keep((question, api.variant(self._broker, result)), answer)
                    return answer
                coroutine = result
        except MalformedFrame as error:
            raise MalformedFrame(f"{_name(self.apis, ctx)}: {error}") from error
        except Exception as error:
            return self._fail(api, ctx, frame, request, error)
        if request is None and not api.keeps_frame:
            frame = memoryview(bytes(frame))  # an error may need it after the buffer has gone
        return Suspended(self, api, ctx, frame, request, coroutine)

    def authenticated(self, principal: str) -> None:
        """From now on the client is `principal`."""
        self.principal = principal
        self._who = self.listener_name, self.security_protocol, principal, self.client_host, self._who[-1]

    def closed(self) -> None:
        """The connection is gone: what its client held is free."""
        if self._dispatcher.sampler is not None:
            self._dispatcher.sampler.closed(self)
        if self._on_close is not None:
            self._on_close((self.local_host, self.local_port, self.client_host, self.client_port))

    def _answer_and_let_go(self, api: ServedApi, ctx: RequestContext, frame: memoryview, messages: list[Any]) -> Answer:
        """Of the request and its response; for a thread. Nobody else may change a response that has many rows."""
        answer = self._answer(api, ctx, frame, *messages)
        free_gradually(messages)
        return answer

    def _answer(self, api: ServedApi, ctx: RequestContext, frame: memoryview, request: Any, response: Any) -> Answer:
        try:
            return encode_answer(api, ctx, response)
        except Exception as error:
            return self._fail(api, ctx, frame, request, error)

    def _fail(self, api: ServedApi, ctx: RequestContext, frame: memoryview, request: Any, error: Exception) -> Answer:
        """The error response. Raises MalformedFrame when Kafka has none for this API."""
        if isinstance(error, KafkaError):
            LOG.debug("%s from %s: %s", _name(self.apis, ctx), self.name, error)
            drop_traceback(error)
        else:
            LOG.error("%s from %s failed", _name(self.apis, ctx), self.name, exc_info=error)
            drop_traceback(error)
            error = KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, UNEXPECTED)
        if request is None:
            header = decode_request_header(frame)
            request, _ = api.request_class.decode(frame, ctx.api_version, header.body_position)
        if api.error_response is not None:
            response = api.error_response(request, error, ctx.api_version)
        else:
            response = error_response(api.response_class, request, error, ctx.api_version)
        return encode_answer(api, ctx, response)

    def _read_header(self, frame: memoryview, client_id_length: int, flexible: bool) -> int:
        """Takes the client id; the position of the body. Raises MalformedFrame."""
        position = 10 + client_id_length
        if client_id_length >= 0 and position + flexible <= len(frame) and not (flexible and frame[position]):
            raw = frame[10:position]
            if raw != self._client_id_bytes or self.client_id is None:
                self.client_id = _client_id(raw)
                self._client_id_bytes = bytes(raw)
            return position + flexible
        header = decode_request_header(frame)
        self.client_id = header.client_id
        self._client_id_bytes = (header.client_id or "").encode()
        return header.body_position

    def _caller_of(self, frame: memoryview) -> Caller:
        """For a request that is refused before its header is read."""
        length = min(_HEADER.unpack_from(frame)[3], LONGEST_NAME)
        return self.caller._replace(client=_client_id(frame[10 : 10 + max(length, 0)]))

    def _unsupported(self, api: ServedApi, version: int, correlation_id: int, frame: memoryview) -> Answer:
        """Kafka closes the connection, but for ApiVersions: version 0 of its answer tells the range (KIP-511)."""
        if api.info.key != ApiKey.API_VERSIONS:
            reason = f"{api.name} v{version}, supported are {api.min_version} to {api.max_version}"
            if 0 <= version < api.min_version:
                note(SentRemovedVersion(self._caller_of(frame), api.info.key, version))
                raise VersionRemoved(reason)
            raise MalformedFrame(reason)
        out = bytearray(8)
        out += _UNSUPPORTED_API_VERSIONS.pack(
            ErrorCode.UNSUPPORTED_VERSION, 1, ApiKey.API_VERSIONS, api.min_version, api.max_version
        )
        _PREFIX.pack_into(out, 0, len(out) - 4, correlation_id)
        return out


class Suspended:
    """A request whose handler may wait: a coroutine that has not begun."""

    __slots__ = ("_api", "_coroutine", "_ctx", "_frame", "_request", "_session", "keeps_frame")

    throttle_time = 0.0

    def __init__(
        self,
        session: Session,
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

    async def finish(self) -> Answer:
        """Waits and answers. Raises MalformedFrame."""
        session, api, ctx = self._session, self._api, self._ctx
        try:
            result = await self._coroutine
        except MalformedFrame as error:
            raise MalformedFrame(f"{session.last_request}: {error}") from error
        except Exception as error:
            return session._fail(api, ctx, self._frame, self._request, error)
        if not isinstance(result, Message) or count_rows(result) < MANY_ROWS:
            return session._answer(api, ctx, self._frame, self._request, result)
        messages = [self._request, result]
        del result
        return await in_thread(partial(session._answer_and_let_go, api, ctx, self._frame, messages))


class LargeRequest:
    """A request that is not even decoded yet; `frame`: its own copy, so that the buffer can go."""

    __slots__ = ("_api", "_ctx", "_frame", "_position", "_session")

    keeps_frame = False
    throttle_time = 0.0

    def __init__(self, session: Session, api: ServedApi, ctx: RequestContext, frame: bytes, position: int) -> None:
        self._session = session
        self._api = api
        self._ctx = ctx
        self._frame = memoryview(frame)
        self._position = position

    async def finish(self) -> Answer:
        """Handles and answers. Raises MalformedFrame."""
        with GC_TUNING:
            return await self._finish()

    async def _finish(self) -> Answer:
        session, api, ctx, frame = self._session, self._api, self._ctx, self._frame
        handle = api.handle_large or api.handle
        messages: list[Any] = []  # the request and its response: nobody else holds them, so that they go bit by bit
        try:
            messages += (await in_thread(partial(api.request_class.decode, frame, ctx.api_version, self._position)))[:1]
            messages.append(await eventually(handle(session._broker, ctx, messages[0])))
        except MalformedFrame as error:
            raise MalformedFrame(f"{session.last_request}: {error}") from error
        except Exception as error:
            return await in_thread(partial(self._fail, messages, error))
        return await in_thread(partial(session._answer_and_let_go, api, ctx, frame, messages))

    def _fail(self, messages: list[Any], error: Exception) -> Answer:
        answer = self._session._fail(self._api, self._ctx, self._frame, messages[0] if messages else None, error)
        free_gradually(messages)
        return answer


def encode_answer(api: ServedApi, ctx: RequestContext, response: Any) -> Answer:
    """The frame of a response, with length and header. Bytes are the whole frame, but for length and correlation id."""
    if isinstance(response, bytearray):
        _PREFIX.pack_into(response, 0, len(response) - 4, ctx.correlation_id)
        return response
    if response is None:
        return None
    out = bytearray(9 if ctx.api_version >= api.response_flexible else 8)
    if isinstance(response, RawResponse):
        parts, size = response
        size = len(out) + (size if size >= 0 else sum(map(_length, parts)))
        _PREFIX.pack_into(out, 0, size - 4, ctx.correlation_id)
        return [out, *parts], size
    body = len(out)
    try:
        response.encode_into(out, ctx.api_version)
    except ValueError:
        if not shorten_messages(response):
            raise
        del out[body:]
        response.encode_into(out, ctx.api_version)
    _PREFIX.pack_into(out, 0, len(out) - 4, ctx.correlation_id)
    return out


def _length(part: Any) -> int:
    return len(part) if isinstance(part, (bytes, bytearray, memoryview)) else int(part.length)


def _client_id(raw: memoryview) -> str:
    try:
        return str(raw, "utf-8")
    except UnicodeDecodeError:
        return str(raw, "utf-8", "replace")  # as Java's decoder does


def _name(apis: Mapping[int, ServedApi], ctx: RequestContext) -> str:
    return f"{apis[ctx.api_key].name} v{ctx.api_version} #{ctx.correlation_id}"


_UNSUPPORTED_API_VERSIONS = struct.Struct(">hihhh")  # error, one row: key, lowest, highest
