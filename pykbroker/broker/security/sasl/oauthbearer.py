"""SASL OAUTHBEARER (RFC 7628): authentication with a bearer token. Kafka: OAuthBearerSaslServer.

This module also handles unsecured tokens, which Kafka accepts by default. Any client can forge one, so they are for
development only (KIP-255, OAuthBearerUnsecuredValidatorCallbackHandler). See signed_tokens.py for signed tokens.
"""

import base64
import json
import math
import re
from collections.abc import Callable, Mapping
from typing import Any, Final

from pykbroker.broker.security.sasl.conversation import Identity, Refused

# The maximum characters in a client message. A token with many groups has tens of thousands.
_MAX_MESSAGE_BYTES: Final = 64 * 1024
_NAME: Final = r"(?:[^=,\0\x80-\uffff]|=2C|=3D){1,1000}"
_FIRST: Final = re.compile(rf"n,(?:a=({_NAME}))?,\x01((?:[A-Za-z]+=[\x21-\x7E \t\r\n]+\x01){{0,100}})\x01")
TOKEN: Final = r"[-_~+/.a-zA-Z0-9]+=*"  # RFC 6750
_BEARER: Final = re.compile(rf"(?i:bearer) +({TOKEN})")
_AUTH: Final = "auth"
# The message with which a client acknowledges the server's error response.
_UNDERSTOOD: Final = b"\x01"
_ROUNDING_MS: Final = 1  # a client may round its time up, which Kafka is too slow to notice
_OPTION: Final = "unsecuredValidator"


class BadToken(Exception):
    """A rejected token.

    The message is for the log and omits the token. `scope` is set if a required scope is missing.
    """

    def __init__(self, reason: str, scope: str | None = None) -> None:
        super().__init__(reason)
        self.scope = scope

    def client_message(self) -> str:
        """Returns the JSON error response for the client."""
        if self.scope is None:
            return '{"status":"invalid_token"}'
        return f'{{"status":"insufficient_scope", "scope":"{self.scope}"}}'


class OAuthBearerServer:
    """The server side of OAUTHBEARER. `check(token)` returns the token's identity, or raises BadToken."""

    def __init__(self, check: Callable[[str], Identity]) -> None:
        self._check = check
        self._token_error: BadToken | None = None
        self.identity: Identity | None = None
        self.user = ""

    def respond(self, message: bytes) -> bytes:
        """Authenticates the client's token. Returns a JSON error for a bad token, after which the client may retry."""
        if message == _UNDERSTOOD and self._token_error is not None:
            raise Refused(str(self._token_error), self._token_error.client_message())
        self._token_error = None
        authorization_id, token = _parse(message.decode("utf-8", "replace"))
        try:
            identity = self._check(token)
        except BadToken as error:
            self._token_error = error
            return error.client_message().encode()
        name = identity.principal.partition(":")[2]
        if authorization_id not in (None, name):
            reason = (
                f"Client requested an authorization id ({authorization_id}) that is different from the token's "
                f"principal name ({name})"
            )
            raise Refused(reason, f"Authentication failed: {reason}")
        self.identity = identity
        return b""


def _parse(message: str) -> tuple[str | None, str]:
    """Returns the authorization id and the token in the client's first message. Raises Refused."""
    match = _FIRST.fullmatch(message) if len(message) <= _MAX_MESSAGE_BYTES else None
    if match is None:
        raise Refused("Invalid OAUTHBEARER client first message")
    fields = dict(pair.split("=", 1) for pair in match[2].split("\x01") if pair)
    bearer = _BEARER.fullmatch(fields.get(_AUTH, ""))
    if bearer is None:
        raise Refused("Invalid OAUTHBEARER client first message: it has no bearer token")
    return match[1], bearer[1]


class UnsecuredTokens:
    """Validates unsigned tokens, as configured by the JAAS options whose names start with unsecuredValidator."""

    def __init__(self, options: Mapping[str, str], wall_ms: Callable[[], int]) -> None:
        """Raises ValueError."""
        own = {name.removeprefix(_OPTION): value.strip() for name, value in options.items() if name.startswith(_OPTION)}
        self._principal_claim = own.get("PrincipalClaimName") or "sub"
        self._scope_claim = own.get("ScopeClaimName") or "scope"
        self._required_scopes = own.get("RequiredScope", "").split()
        skew = own.get("AllowableClockSkewMs") or "0"
        if not skew.isdecimal():
            raise ValueError(f"{_OPTION}AllowableClockSkewMs={skew} must be a number of milliseconds, 0 or more")
        self._skew = int(skew)
        self._wall_ms = wall_ms

    def check(self, token: str) -> Identity:
        """Raises BadToken."""
        parts = token.split(".")
        if len(parts) != 3:
            raise BadToken("the token does not have three parts")
        if _decoded(parts[0]).get("alg") != "none" or parts[2]:
            raise BadToken(
                "the token is signed, which the listener accepts only with "
                "oauthbearer.sasl.server.callback.handler.class=OAuthBearerValidatorCallbackHandler"
            )
        claims = _decoded(parts[1])
        now = self._wall_ms()
        expires, issued = _time(claims, "exp"), _time(claims, "iat")
        if expires is None:
            raise BadToken("the token has no exp claim")
        if now - self._skew >= expires:
            raise BadToken("the token has expired")
        if issued is not None and (issued > now + self._skew + _ROUNDING_MS or issued >= expires):
            raise BadToken("the token was issued in the future, or after its expiry")
        principal = claims.get(self._principal_claim)
        if not isinstance(principal, str) or not principal.strip():
            raise BadToken(f"the token lacks the principal claim {self._principal_claim}")
        self._check_scopes(claims.get(self._scope_claim))
        return Identity(f"User:{principal}", expires)

    def _check_scopes(self, claim: object) -> None:
        """Raises BadToken if a required scope is missing. A string claim is a single scope, even if it has spaces."""
        if not isinstance(claim, (str, list, type(None))):
            raise BadToken(f"the claim {self._scope_claim} of the token is not a valid scope")
        scopes = {str(each).strip() for each in (claim if isinstance(claim, list) else [claim]) if each is not None}
        for required in self._required_scopes:
            if required not in scopes:
                raise BadToken(f"the token lacks the scope {required}", f"[{', '.join(self._required_scopes)}]")


def unsecured_token(options: Mapping[str, str], now: int) -> str:
    """Builds an unsigned token from the unsecuredLogin* JAAS options. `now` is in epoch seconds. Raises ValueError."""
    claims: dict[str, Any] = {"iat": now, "exp": now + int(options.get("unsecuredLoginLifetimeSeconds", "3600"))}
    for name, value in options.items():
        match = re.fullmatch(r"unsecuredLogin(String|Number|List)Claim_(.+)", name)
        if match is not None and match[1] == "List":
            # The value is a list whose first character is its separator, as in Kafka.
            claims[match[2]] = value[1:].split(value[0]) if value else []
        elif match is not None:
            claims[match[2]] = value if match[1] == "String" else float(value)
    if options.get("unsecuredLoginPrincipalClaimName", "sub") not in claims:
        raise ValueError('unsecuredLoginStringClaim_sub="NAME" is missing')
    return f"{_encoded({'alg': 'none'})}.{_encoded(claims)}."


def expiry(token: str) -> int | None:
    """Returns the exp claim of a JWT in epoch milliseconds, without validating the token. Raises BadToken."""
    return _time(_decoded(token.partition(".")[2].partition(".")[0]), "exp")


def _encoded(part: Mapping[str, Any]) -> str:
    return base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=")


def _decoded(part: str) -> dict[str, Any]:
    """Decodes the base64url JSON header or payload of a token. Raises BadToken."""
    try:
        decoded = json.loads(
            base64.urlsafe_b64decode(part.replace("+", "-").replace("/", "_") + "=" * (-len(part) % 4))
        )
    except (ValueError, RecursionError):
        decoded = None
    if not isinstance(decoded, dict):
        raise BadToken("the token cannot be read")
    return decoded


def _time(claims: Mapping[str, Any], name: str) -> int | None:
    """Returns a time claim in epoch milliseconds, or None if it is missing. Raises BadToken.

    It is rounded down like the clock, because a token of the current millisecond is not from the future.
    """
    value = claims.get(name)
    if value is None:
        return None
    if type(value) not in (int, float) or not abs(value) < 1e15:
        raise BadToken(f"the claim {name} of the token is not a valid time")
    return math.floor(float(value) * 1000)
