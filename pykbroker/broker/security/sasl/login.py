"""The SASL state machine of a connection, for authentication and re-authentication (KIP-368). Sans-I/O.

Kafka: SaslServerAuthenticator. It maps SASL requests to responses, and SaslSession handles the framing.
"""

from collections.abc import Mapping
from enum import Enum, auto
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from pykbroker.broker.security.sasl.conversation import Identity, Refused
from pykbroker.errors import AuthenticationFailed
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.sasl_authenticate import SaslAuthenticateRequest, SaslAuthenticateResponse
from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest, SaslHandshakeResponse

if TYPE_CHECKING:
    from pykbroker.broker.security.sasl.conversation import Conversation
    from pykbroker.clock import Clock
    from pykbroker.protocol.message import Message

FOR_EVER: Final = float("inf")
NOT_YET: Final = float("-inf")
# The minimum seconds between re-authentications. An earlier SaslHandshake is treated as an unexpected request.
_MIN_REAUTHENTICATION_INTERVAL: Final = 1.0


class Step(Enum):
    """The authentication state, which determines what the client may send next."""

    VERSIONS_OR_HANDSHAKE = auto()
    HANDSHAKE = auto()
    AUTHENTICATE = auto()
    RAW_TOKENS = auto()  # raw SASL tokens without a Kafka header, from clients older than KIP-152
    OTHER_MECHANISM = auto()
    LOGGED_IN = auto()


class SaslListener(Protocol):
    """The part of a listener's current settings that is needed for authentication."""

    @property
    def name(self) -> str: ...
    @property
    def mechanisms(self) -> Mapping[str, object]:
        """The enabled mechanisms by name, in the order of sasl.enabled.mechanisms."""

    @property
    def failure_delay(self) -> float:
        """connection.failed.authentication.delay.ms, in seconds."""

    @property
    def max_receive_size(self) -> int: ...
    def start_conversation(self, mechanism: str) -> Conversation: ...
    def max_session_ms(self, mechanism: str) -> int:
        """Returns connections.max.reauth.ms for the mechanism. 0 means that sessions do not expire."""


class _PreviousSession(NamedTuple):
    """The mechanism and identity of the session that is being re-authenticated."""

    mechanism: str
    identity: Identity


class AuthenticationRejected(AuthenticationFailed):
    """Authentication failed. `response`, if not None, is sent to the client before the connection is closed.

    If the mechanism has rejected the client, `__cause__` is its Refused.
    """

    def __init__(self, reason: str, response: Message | None = None) -> None:
        super().__init__(reason)
        self.response = response


class Login:
    """The SASL state of one connection. `ends` is when its session expires, in clock.monotonic() time."""

    def __init__(self, listener: SaslListener, clock: Clock) -> None:
        self._listener = listener
        self._clock = clock
        self._conversation: Conversation | None = None
        self._mechanism = ""
        self._before: _PreviousSession | None = None
        self._renewed_at = NOT_YET
        self.step = Step.VERSIONS_OR_HANDSHAKE
        self.ends = NOT_YET
        self.identity: Identity | None = None

    @property
    def mechanism(self) -> str:
        return self._mechanism

    @property
    def claimed_user(self) -> str:
        """The name in an exchange that has not succeeded, or an empty text."""
        return "" if self._conversation is None else self._conversation.user

    def may_renew(self, now: float) -> bool:
        """Returns whether a SaslHandshake may start re-authentication now.

        Always false for a session without expiry.
        """
        return self.ends != FOR_EVER and now - self._renewed_at >= _MIN_REAUTHENTICATION_INTERVAL

    def handshake(self, request: SaslHandshakeRequest, version: int) -> SaslHandshakeResponse:
        """Selects the SASL mechanism that the client requests. Raises AuthenticationRejected."""
        mechanisms = list(self._listener.mechanisms)
        if request.mechanism not in mechanisms:
            response = SaslHandshakeResponse(ErrorCode.UNSUPPORTED_SASL_MECHANISM, mechanisms)
            raise AuthenticationRejected(
                f"it requested {request.mechanism}, but listener {self._listener.name} "
                f"supports only {', '.join(mechanisms)}",
                response if self.identity is None else None,
            )
        if self.identity is not None:
            self._before = _PreviousSession(self._mechanism, self.identity)
            self._renewed_at = self._clock.monotonic()
        if self._before is not None and request.mechanism != self._before.mechanism:
            self.step = Step.OTHER_MECHANISM
        else:
            self.step = Step.AUTHENTICATE if version else Step.RAW_TOKENS
            self._conversation = self._listener.start_conversation(request.mechanism)
        self._mechanism = request.mechanism
        return SaslHandshakeResponse(mechanisms=mechanisms)

    def authenticate(self, request: SaslAuthenticateRequest) -> SaslAuthenticateResponse:
        """Passes the client's SASL message to the mechanism and returns the response. Raises AuthenticationRejected."""
        if self.step is Step.OTHER_MECHANISM and self._before is not None:
            raise AuthenticationRejected(
                f"the client re-authenticates with {self._mechanism} instead of {self._before.mechanism}"
            )
        try:
            response = self.token(request.auth_bytes)
        except Refused as error:
            kind = "authentication" if self._before is None else "re-authentication"
            # The generic message does not reveal whether the user exists.
            message = (
                f"Authentication failed during {kind} due to invalid credentials with SASL mechanism {self._mechanism}"
            )
            raise _rejection(error.client_message or message, str(error)) from error
        lifetime = 0 if self.step is not Step.LOGGED_IN or self.ends == FOR_EVER else self._left()
        return SaslAuthenticateResponse(auth_bytes=response, session_lifetime_ms=lifetime)

    def token(self, data: bytes) -> bytes:
        """Passes a SASL token from the client to the mechanism, and returns the response token. Raises Refused."""
        assert self._conversation is not None
        response = self._conversation.respond(data)
        identity = self._conversation.identity
        if identity is not None:
            self._conversation = None
            self._complete(identity)
        return response

    def _complete(self, identity: Identity) -> None:
        if self._before is not None and identity.principal != self._before.identity.principal:
            old, new = (
                each_identity.principal.replace(":", ".", 1) for each_identity in (self._before.identity, identity)
            )
            reason = f"Cannot change principals during re-authentication from {old}: {new}"
            raise Refused(reason, reason)
        self.identity = identity
        self.step = Step.LOGGED_IN
        max_duration = self._listener.max_session_ms(self._mechanism)
        limits = [max_duration] if max_duration > 0 else []
        if identity.expires is not None:
            limits.append(max(identity.expires - self._clock.wall_ms(), 0))
        self.ends = self._clock.monotonic() + min(limits) / 1000 if limits else FOR_EVER

    def _left(self) -> int:
        return max(round((self.ends - self._clock.monotonic()) * 1000), 0)


def _rejection(client_message: str, reason: str | None = None) -> AuthenticationRejected:
    response = SaslAuthenticateResponse(error_code=ErrorCode.SASL_AUTHENTICATION_FAILED, error_message=client_message)
    return AuthenticationRejected(reason or client_message, response)
