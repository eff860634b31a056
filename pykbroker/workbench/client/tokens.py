"""Gets OAuth access tokens, and renews them before they expire. Kafka: HttpJwtRetriever, FileJwtRetriever.

The request to a token server follows no redirect, and uses a proxy only with --use-proxy, so that the secret goes only
where the user sends it.
"""

import json
import re
import threading
import time
from base64 import b64encode
from collections.abc import Callable, Iterable
from contextlib import closing, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple
from urllib.parse import quote, quote_plus, urlencode, urlsplit

from pykbroker.broker.config.redaction import HIDDEN, redact_text
from pykbroker.broker.security.sasl.oauthbearer import TOKEN, BadToken, expiry
from pykbroker.text.files import decode_unchecked
from pykbroker.workbench.client.errors import LoginFailed, TokenUnavailable
from pykbroker.workbench.discovery.http_client import (
    Connection,
    InvalidResponse,
    Response,
    describe_failure,
    requested_wait,
)
from pykbroker.workbench.discovery.proxy import explain_route, proxy_for

if TYPE_CHECKING:
    import ssl

_RENEWAL_SHARE = 0.7  # of a token's lifetime. It is less than a SASL session's share, so a new session gets a new token
_UNKNOWN_LIFETIME_SECONDS = 60.0
_BACKOFF_SECONDS = (0.1, 0.4, 1.0)
_THROTTLED_FACTOR = 5  # lengthens the backoff after HTTP 429
_MIN_PAUSE_SECONDS = 10.0  # after the last HTTP 429 of an attempt
_MAX_RESPONSE_BYTES = 1 << 20
_MAX_MESSAGE_LENGTH = 300
# The fields that describe an error: in OAuth, at Okta, in RFC 9457, and at API gateways.
_ERROR_FIELDS = ("error", "error_description", "errorCode", "errorSummary", "errorCauses", "title", "detail", "message")

# Returns a token, and its lifetime in seconds if the issuer states it. Raises LoginFailed.
Fetch = Callable[[], tuple[str, float | None]]


class _Dropped(TokenUnavailable):
    """The token server has closed the connection without a whole response."""


class _Throttled(TokenUnavailable):
    """The token server must get no request for `seconds`."""

    def __init__(self, message: str, seconds: float) -> None:
        super().__init__(message)
        self.seconds = seconds


class Tokens:
    """The token that all connections and threads of a client share. `subject` names the client in messages."""

    def __init__(self, subject: str, fetch: Fetch, clock: Callable[[], float] | None = None) -> None:
        self.subject = subject
        self._fetch = fetch
        self._clock = clock or time.time  # the wall clock, because a token also ages while the machine is suspended
        self._lock = threading.Lock()
        self._token = ""
        self._renew_at = self._expires_at = self._paused_until = float("-inf")
        self._pause_reason = ""

    def current(self) -> str:
        """Returns the token, which it first renews if that is due. Raises LoginFailed."""
        with self._lock:
            if self._clock() >= self._renew_at:
                try:
                    self._renew()
                except TokenUnavailable:
                    now = self._clock()
                    if now >= self._expires_at:
                        raise
                    self._renew_at = (now + self._expires_at) / 2  # the old token is valid until the next attempt
            return self._token

    def discard(self) -> None:
        """Makes current() get a new token, after a server has rejected this one."""
        with self._lock:
            self._renew_at = self._expires_at = float("-inf")

    def redact(self, message: str) -> str:
        """Hides the token in a server's message."""
        return _without(message, [self._token])

    def _renew(self) -> None:
        now = self._clock()
        if now < self._paused_until:
            raise TokenUnavailable(self._pause_reason)
        try:
            self._token, stated = self._fetch()
        except _Throttled as error:
            self._paused_until, self._pause_reason = self._clock() + error.seconds, str(error)
            raise
        lifetimes = [stated or 0.0]
        with suppress(BadToken):  # a token need not be a JWT
            lifetimes.append((expiry(self._token) or 0) / 1000 - now)
        lifetime = min((seconds for seconds in lifetimes if seconds > 0), default=_UNKNOWN_LIFETIME_SECONDS)
        self._renew_at, self._expires_at = now + lifetime * _RENEWAL_SHARE, now + lifetime


class ClientCredentials(NamedTuple):
    """A client credentials grant (RFC 6749, 4.4). `parameters` has the scope and other fields of the form."""

    url: str
    client_id: str
    secret: str
    parameters: dict[str, str]
    encodes_header: bool
    tls: ssl.SSLContext | None
    tls_advice: str
    timeout: float
    uses_proxy: bool = False

    def __repr__(self) -> str:
        return f"the token server {redact_text(self.url)}"

    def fetch(self, sleep: Callable[[float], object] | None = None) -> tuple[str, float | None]:
        """Returns a new token and its lifetime. Retries a temporary failure briefly. Raises LoginFailed."""
        response = self._exchange_with_retries(sleep)
        try:
            body = json.loads(response.body)
        except (ValueError, RecursionError):
            body = None
        fields = body if isinstance(body, dict) else {}
        if response.status >= 300 or (fields.keys() & {"error", "errorCode"} and "access_token" not in fields):
            raise self._rejection(response, fields)
        token = fields.get("access_token") or fields.get("id_token")
        if not (isinstance(token, str) and re.fullmatch(TOKEN, token)):
            raise LoginFailed(f"{self} responds without a valid access_token: check that the URL is its token endpoint")
        lifetime = str(fields.get("expires_in"))  # some servers send the number as a string
        return token, float(lifetime) if re.fullmatch(r"[0-9]{1,12}(\.[0-9]+)?", lifetime) else None

    def _basic(self) -> str:
        parts = self.client_id, self.secret
        encoded = [quote_plus(part, errors="replace") for part in parts] if self.encodes_header else parts
        return b64encode(":".join(encoded).encode(errors="replace")).decode()

    def _exchange_with_retries(self, sleep: Callable[[float], object] | None) -> Response:
        """Returns the last response. Waits as long as the server asks, unless that exceeds the timeout."""
        waited = 0.0
        for wait in _BACKOFF_SECONDS:
            with suppress(_Dropped):  # the last attempt reports it
                if not _is_overloaded(response := self._exchange()):
                    return response
                requested = _requested_wait(response)
                if requested and waited + requested > self.timeout:
                    return response
                wait = max(requested, wait * (_THROTTLED_FACTOR if response.status == 429 else 1))
            (sleep or time.sleep)(wait)
            waited += wait
        return self._exchange()

    def _exchange(self) -> Response:
        url = urlsplit(self.url)
        target = quote((url.path or "/") + (f"?{url.query}" if url.query else ""), "/%:?&=@+,;~", errors="replace")
        form = urlencode({"grant_type": "client_credentials", **self.parameters}, errors="replace").encode()
        headers = {
            "Accept": "application/json",
            "Authorization": f"Basic {self._basic()}",
            "Content-Type": "application/x-www-form-urlencoded",
        }
        address = url.scheme, url.hostname or "", url.port
        proxy = proxy_for(*address)
        try:
            server = Connection(*address, self.timeout, self.timeout, self.tls, proxy if self.uses_proxy else None)
        except OSError as error:
            raise LoginFailed(str(error)) from None
        try:
            with closing(server):
                return server.exchange("POST", target, form, headers, _MAX_RESPONSE_BYTES)
        except (OSError, UnicodeError) as error:
            problem = f"cannot reach {self} ({describe_failure(error)})"
            route = explain_route(proxy, is_used=self.uses_proxy)
            if hasattr(error, "verify_message"):
                raise LoginFailed(f"{problem}: {self.tls_advice}{route}") from None
            failure = _Dropped if isinstance(error, ConnectionResetError) else TokenUnavailable
            raise failure(f"{problem}: check the URL, and that the server runs{route}") from None
        except InvalidResponse as error:
            raise LoginFailed(f"{self} sends an invalid response ({error}): check the URL") from None

    def _rejection(self, response: Response, fields: dict[str, Any]) -> LoginFailed:
        texts = _error_texts(fields)
        is_oauth_error = bool(fields.keys() & {"error", "error_description", "errorCode"})
        if not fields and response.headers.get("Content-Type", "").startswith("text/plain") and response.body.strip():
            texts = [response.body.decode(errors="replace")]
        secrets = self._basic(), self.secret, quote_plus(self.secret, errors="replace")
        cause = " ".join(_without(": ".join([f"HTTP {response.status}", *texts]), secrets).split())
        cause = cause[:_MAX_MESSAGE_LENGTH]
        if _is_overloaded(response) and ((requested := _requested_wait(response)) or response.status == 429):
            pause = max(requested, _MIN_PAUSE_SECONDS)
            return _Throttled(f"{self} is unavailable ({cause}): no request is sent to it for {pause:,.0f} s", pause)
        if _is_overloaded(response):
            return TokenUnavailable(f"{self} is unavailable ({cause})")
        if 300 <= response.status < 400:
            return LoginFailed(f"{self} redirects, which is not followed: give the final URL")
        if response.status in (401, 403) or (is_oauth_error and response.status not in (404, 405)):
            return LoginFailed(f"{self} denies {self.client_id} a token ({cause}): check client id, secret and scope")
        return LoginFailed(f"{self} issues no token ({cause}): check that the URL is its token endpoint")


def read_token(path: str) -> tuple[str, None]:
    """Returns the token in a file, which another program may replace before it expires. Raises LoginFailed."""
    try:
        with Path(path).open("rb") as file:
            token = decode_unchecked(file.read(_MAX_RESPONSE_BYTES)).strip()
    except (OSError, ValueError) as error:
        raise LoginFailed(f"cannot read the token file {path} ({describe_failure(error)})") from None
    if not re.fullmatch(TOKEN, token):
        raise LoginFailed(f"the token file {path} must contain one access token and nothing else")
    return token, None


def _is_overloaded(response: Response) -> bool:
    return response.status == 429 or response.status >= 500


def _requested_wait(response: Response) -> float:
    return requested_wait(response.status, response.headers, time.time())


def _error_texts(fields: dict[str, Any]) -> list[str]:
    """Returns the server's description of an error, also from an object or a list of objects one level down."""
    texts: list[object] = []
    for value in map(fields.get, _ERROR_FIELDS):
        for entry in value if isinstance(value, list) else [value]:
            texts += map(entry.get, ("code", *_ERROR_FIELDS)) if isinstance(entry, dict) else [entry]
    return list(dict.fromkeys(text for text in texts if isinstance(text, str) and text))


def _without(message: str, secrets: Iterable[str]) -> str:
    for secret in filter(None, secrets):
        message = message.replace(secret, HIDDEN)
    return message
