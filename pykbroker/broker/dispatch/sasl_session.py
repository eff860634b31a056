"""The Session of a listener with SASL. It accepts only authentication requests until the client is known."""

import struct
from functools import partial
from typing import TYPE_CHECKING, Any, Final, cast

from pykbroker.broker.dispatch.responses import Answer, Later, encode_error, encode_response_frame
from pykbroker.broker.dispatch.served import ServedApi
from pykbroker.broker.dispatch.session import HEADER, Session, SessionHost
from pykbroker.broker.request import ANONYMOUS, RequestContext
from pykbroker.broker.security.sasl.conversation import Refused, RepeatedNonce
from pykbroker.broker.security.sasl.login import NOT_YET, AuthenticationRejected, Login, SaslListener, Step
from pykbroker.errors import AuthenticationFailed, KafkaError, MalformedFrame
from pykbroker.events.connections import MAX_NAME_LENGTH, CredentialsRejected, LoginMismatch
from pykbroker.events.history import MAX_ID_LENGTH
from pykbroker.events.journal import note
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.quota.quota_managers import Usage

_INT32: Final = struct.Struct(">i")
_LOGIN: Final = frozenset((ApiKey.SASL_HANDSHAKE, ApiKey.SASL_AUTHENTICATE))


class SaslSession(Session):
    """A connection that authenticates with SASL. `_ends` is the time by which it must reauthenticate."""

    __slots__ = ("_ends", "_listener", "_login")

    def __init__(
        self,
        dispatcher: SessionHost,
        listener: SaslListener,
        security_protocol: str,
        client: tuple[str, int],
        local: tuple[str, int],
    ) -> None:
        super().__init__(dispatcher, listener.name, security_protocol, client, local, ANONYMOUS)
        self._listener = listener
        self._login = Login(listener, dispatcher.broker.clock)
        self._ends = self._login.ends

    @property
    def may_stay(self) -> bool:
        """False until the client has authenticated."""
        return self._login.identity is not None

    def authenticated(self, principal: str) -> None:
        """Ignores the TLS certificate's principal, because SASL determines the principal on this listener."""

    def admit(self, start: memoryview, size: int) -> None:
        self.check_size(size)
        super().admit(start, size)

    def check_size(self, size: int) -> None:
        """Applies sasl.server.max.receive.size until authentication or reauthentication is complete."""
        limit = self._listener.max_receive_size
        if self._login.step is not Step.LOGGED_IN and size > limit:
            raise AuthenticationFailed(
                f"the client's authentication request has {size} bytes, more than sasl.server.max.receive.size={limit}"
            )

    def begin(self, frame: memoryview, received_at: float, usage: Usage | None = None) -> Answer | Later:
        # Fast check for a non-SASL request: the SASL API keys are below 256, so their first byte is 0.
        if received_at < self._ends and len(frame) > 1 and (frame[0] or frame[1] not in _LOGIN):
            return super().begin(frame, received_at, usage)
        return self._log_in(frame, received_at)

    def _log_in(self, frame: memoryview, now: float) -> Answer | Later:
        login = self._login
        self.check_size(len(frame))
        if login.step is Step.RAW_TOKENS:
            return self._take_token(bytes(frame))
        try:
            key, version, correlation_id, _ = HEADER.unpack_from(frame)
        except struct.error:
            raise AuthenticationFailed("the client sent data that is not a SASL request") from None
        intercept = self._dispatcher.intercept
        if intercept is not None and not self.is_intercepted and (key in _LOGIN or key == ApiKey.API_VERSIONS):
            return intercept(self, frame, now)
        if login.step is Step.LOGGED_IN:
            if key != ApiKey.SASL_HANDSHAKE and now >= self._ends:
                raise AuthenticationFailed("the client's SASL session has expired, and it has not re-authenticated")
            if key != ApiKey.SASL_HANDSHAKE or not login.may_renew(now):
                # Handle the request normally. If it is a SaslHandshake that came too early, the ordinary handler
                # rejects it.
                return super().begin(frame, now)
        elif key == ApiKey.API_VERSIONS and login.step is Step.VERSIONS_OR_HANDSHAKE:
            self.apis[key].load()  # Import the handler now, so that begin() returns the response without waiting.
            response = super().begin(frame, now)
            if isinstance(response, bytearray) and response[8:10] == b"\0\0":  # the response's error code is NONE
                login.step = Step.HANDSHAKE
            return response
        log_in = partial(self._serve_authentication, key, version, correlation_id, frame, now)
        tap = self._dispatcher.tap
        return log_in() if tap is None else tap.watch(self, frame, now, log_in)

    def _serve_authentication(
        self, key: int, version: int, correlation_id: int, frame: memoryview, now: float
    ) -> Answer:
        login = self._login
        expected = ApiKey.SASL_AUTHENTICATE if login.step in _AUTHENTICATING else ApiKey.SASL_HANDSHAKE
        api = self.apis.get(key)
        if api is None or (key != expected and expected == ApiKey.SASL_HANDSHAKE):
            if api is not None and key not in _LOGIN and key != ApiKey.API_VERSIONS:
                note(LoginMismatch(self._caller_of(frame), None, tuple(self._listener.mechanisms)))
            raise AuthenticationFailed(
                f"the client sent {API_TABLE[key].name if key in API_TABLE else f'API {key}'} before authenticating: "
                f"listener {self.listener_name} takes {', '.join(self._listener.mechanisms)}, "
                f"so its security.protocol must be {self.security_protocol}"
            )
        if not api.min_version <= version <= api.max_version:
            raise MalformedFrame(
                f"{api.name} v{version} is not supported, only versions {api.min_version} to {api.max_version}"
            )
        api.load()
        ctx, request = self._decode(api, version, correlation_id, frame, now)
        if key != expected:
            message = f"Unexpected Kafka request of type {ApiKey(key).name} during SASL authentication."
            reply = encode_error(self, api, ctx, frame, request, KafkaError(ErrorCode.ILLEGAL_SASL_STATE, message))
            raise self._authentication_error(f"the client sent {api.name} during SASL authentication", reply)
        try:
            response = (
                login.authenticate(request) if key == ApiKey.SASL_AUTHENTICATE else login.handshake(request, version)
            )
        except AuthenticationRejected as error:
            if key == ApiKey.SASL_HANDSHAKE:
                note(LoginMismatch(self.caller, request.mechanism[:MAX_NAME_LENGTH], tuple(self._listener.mechanisms)))
            elif login.step is Step.AUTHENTICATE:
                note(CredentialsRejected(self.caller, login.mechanism, isinstance(error.__cause__, RepeatedNonce)))
            reply = None if error.response is None else encode_response_frame(api, ctx, error.response)
            raise self._authentication_error(str(error), reply) from None
        self._take_identity()
        return encode_response_frame(api, ctx, response)

    def _take_token(self, data: bytes) -> Answer:
        try:
            response = self._login.token(data)
        except Refused as error:
            note(CredentialsRejected(self.caller, self._login.mechanism, isinstance(error, RepeatedNonce)))
            raise self._authentication_error(str(error), None) from None
        self._take_identity()
        return bytearray(_INT32.pack(len(response)) + response)

    def _take_identity(self) -> None:
        """Updates the principal. While a client reauthenticates, it may not send any other request."""
        login = self._login
        if login.step is not Step.LOGGED_IN:
            self._ends = NOT_YET
        elif login.identity is not None:
            self._ends = login.ends
            super().authenticated(login.identity.principal)

    def _decode(
        self, api: ServedApi, version: int, correlation_id: int, frame: memoryview, now: float
    ) -> tuple[RequestContext, Any]:
        position = self._read_header(frame, HEADER.unpack_from(frame)[3], version >= api.request_flexible)
        ctx = RequestContext(api.info.key, version, correlation_id, listener_name=self.listener_name, received_at=now)
        return ctx, api.request_class.decode(frame, version, position)[0]

    def _authentication_error(self, reason: str, response: Answer) -> AuthenticationFailed:
        if self.history is not None:
            self.history.user = self.history.user or self._login.claimed_user[:MAX_ID_LENGTH]
            self.history.on_error(ApiKey.SASL_AUTHENTICATE, ErrorCode.SASL_AUTHENTICATION_FAILED)
        return AuthenticationFailed(reason, cast("bytearray | None", response), self._listener.failure_delay)


_AUTHENTICATING: Final = (Step.AUTHENTICATE, Step.OTHER_MECHANISM)
