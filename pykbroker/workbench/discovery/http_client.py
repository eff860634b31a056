"""Blocking HTTP: a connection to any server, and a client for the HTTP port or the private port of a pykbroker.

Neither follows a redirect, and only a connection that is given a proxy uses one.
"""

import json
import re
import time
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from datetime import UTC
from email.message import Message
from email.utils import parsedate_to_datetime
from http.client import (
    HTTPConnection,
    HTTPException,
    HTTPMessage,
    HTTPResponse,
    HTTPSConnection,
    IncompleteRead,
    responses,
)
from ssl import SSLContext
from typing import TYPE_CHECKING, Any, NamedTuple
from urllib.parse import urlsplit

from pykbroker.broker.config.redaction import redact_text
from pykbroker.text.addresses import host_and_port

if TYPE_CHECKING:
    from pykbroker.workbench.discovery.proxy import Proxy

_RESET_HEADERS = ("RateLimit-Reset", "X-RateLimit-Reset", "X-Rate-Limit-Reset")
_MIN_EPOCH_SECONDS = 10**9  # some gateways send the time of the reset instead of the seconds until then


class RequestFailed(Exception):
    """An HTTP request has failed. The message is meant for the user."""

    def __str__(self) -> str:
        return redact_text(super().__str__())


class RequestTimedOut(RequestFailed):
    """The server has not accepted the connection, or has not responded, in time."""


class InvalidResponse(Exception):
    """The response is not HTTP, or is too large."""


class Response(NamedTuple):
    status: int
    headers: HTTPMessage
    body: bytes


def describe_failure(error: Exception) -> str:
    """Returns why a connection has failed, without Python's error number."""
    return str(getattr(error, "verify_message", None) or getattr(error, "strerror", None) or error)


def requested_wait(status: int, headers: Message, now: float) -> float:
    """Returns the seconds that a response asks the client to wait, or 0. `now` is in epoch seconds."""
    now = _date(headers.get("Date", "")) or now  # the server's clock may differ from this machine's
    for name in ("Retry-After", *(_RESET_HEADERS if status == 429 else ())):
        text = str(headers.get(name, "")).strip()
        if re.fullmatch(r"[0-9]{1,12}(\.[0-9]+)?", text):
            return float(text) if float(text) < _MIN_EPOCH_SECONDS else max(float(text) - now, 0)
        if (date := _date(text)) is not None:
            return max(date - now, 0)
    return 0


def _date(text: str) -> float | None:
    try:
        date = parsedate_to_datetime(str(text))
        return date.replace(tzinfo=date.tzinfo or UTC).timestamp()
    except (ValueError, OverflowError):
        return None


class Connection:
    """A connection that opens on first use, and again when it has been closed. The timeouts are in seconds.

    `scheme` is http or https. Without `tls`, https trusts the system's certificates.
    """

    def __init__(
        self,
        scheme: str,
        host: str,
        port: int | None,
        connect_timeout: float,
        response_timeout: float,
        tls: SSLContext | None = None,
        proxy: Proxy | None = None,
    ) -> None:
        """Raises OSError if the proxy's URL is invalid."""
        self._response_timeout = response_timeout
        port = port or (80 if scheme == "http" else 443)
        next_host, next_port, proxy_headers = proxy.endpoint() if proxy else (host, port, {})
        # A proxy forwards plain HTTP by its whole URL, and TLS through a tunnel.
        self._origin = ""
        self._proxy_headers: dict[str, str] = {}
        if scheme == "http":
            self._connection = HTTPConnection(next_host, next_port, connect_timeout)
            if proxy:
                self._origin, self._proxy_headers = f"http://{host_and_port(host, port)}", proxy_headers
        else:
            self._connection = HTTPSConnection(next_host, next_port, timeout=connect_timeout, context=tls)
            if proxy:
                self._connection.set_tunnel(host, port, proxy_headers)

    def close(self) -> None:
        self._connection.close()

    def send(self, method: str, target: str, payload: bytes | None, headers: Mapping[str, str]) -> HTTPResponse:
        """Returns the response with its body unread. Raises OSError, HTTPException or ValueError."""
        self._open()
        self._connection.request(method, self._origin + target, payload, {**headers, **self._proxy_headers})
        response = self._connection.getresponse()
        # Registries and token servers respond with JSON, so any other denial is the proxy's.
        if self._origin and response.status in (403, 407) and "json" not in response.headers.get_content_type():
            response.close()
            raise OSError(f"the proxy responds with {response.status} {responses[response.status]}")
        return response

    def exchange(
        self, method: str, target: str, payload: bytes | None, headers: Mapping[str, str], max_bytes: int
    ) -> Response:
        """Returns the whole response. Raises OSError, InvalidResponse, or UnicodeError for an invalid name."""
        if method != "GET":
            # Use a new connection, because only a GET can be repeated if the old connection turns out to be stale.
            self.close()
        is_reused = self._connection.sock is not None
        try:
            self._open()
            deadline = time.monotonic() + self._response_timeout
            with self.send(method, target, payload, headers) as response:
                return Response(response.status, response.headers, self._read(response, deadline, max_bytes))
        except (OSError, UnicodeError) as error:
            self.close()
            if is_reused and not isinstance(error, TimeoutError):
                return self.exchange(method, target, payload, headers, max_bytes)
            raise
        except IncompleteRead:
            self.close()
            raise ConnectionResetError("the connection was closed during the response") from None
        except (HTTPException, ValueError):
            self.close()
            raise InvalidResponse("invalid HTTP") from None

    def _open(self) -> None:
        if self._connection.sock is None:
            self._connection.connect()
        self._connection.sock.settimeout(self._response_timeout)

    def _read(self, response: HTTPResponse, deadline: float, max_bytes: int) -> bytes:
        data = bytearray()
        while piece := response.read1(1 << 16):
            data += piece
            if time.monotonic() > deadline:
                raise TimeoutError("timed out")
            if len(data) > max_bytes:
                self.close()
                raise InvalidResponse(f"more than {max_bytes >> 20} MiB")
        if response.length:  # read1() does not report that the body is shorter than its Content-Length
            raise IncompleteRead(b"", response.length)
        return bytes(data)


class Client:
    """An HTTP client for pykbroker's API. Its methods raise RequestFailed."""

    def __init__(self, url: str, token: str | None, timeout: float = 30.0) -> None:
        self._url = url if "://" in url else f"http://{url}"
        self._token = token
        self._timeout = timeout

    def ask(self, path: str, body: object = None) -> Any:
        """Returns the JSON response. `path` is relative to /api, or to the fresh kit that the URL names."""
        with self._response(path, body, "application/json") as response:
            return json.load(response)

    def follow(self, path: str) -> Iterator[tuple[str, Any]]:
        """Yields the type and the data of each server-sent event, until the connection ends."""
        with self._response(path, None, "text/event-stream") as response:
            kind = "message"
            for line in response:
                field, _, value = line.decode().strip().partition(": ")
                if field == "event":
                    kind = value
                elif field == "data":
                    yield kind, json.loads(value)
                    kind = "message"

    @contextmanager
    def _response(self, path: str, body: object, expected: str) -> Iterator[HTTPResponse]:
        headers = {"Content-Type": "application/json"}
        if self._token is not None:
            headers["Authorization"] = f"Bearer {self._token}"
        try:
            url = urlsplit(self._url)
            if url.scheme not in ("http", "https") or not url.hostname:
                raise RequestFailed(f"{self._url} is not a URL such as http://localhost:9080")
            base = url.path.rstrip("/")
            path = (base if "/api/" in f"{base}/" else f"{base}/api") + path
            method, payload = ("POST", json.dumps(body).encode()) if body else ("GET", None)
            with (
                closing(Connection(url.scheme, url.hostname, url.port, self._timeout, self._timeout)) as connection,
                connection.send(method, path, payload, headers) as response,
            ):
                self._check(response, expected)
                yield response
        except (ConnectionResetError, IncompleteRead):  # http.client reports both as an HTTPException
            cause = "The broker has died, or this is not its --http-port"
            raise RequestFailed(f"{self._url} does not respond: it has closed the connection. {cause}") from None
        except (HTTPException, ValueError, LookupError, TypeError):
            raise RequestFailed(f"{self._url} responded, but is not the --http-port of a pykbroker") from None
        except OSError as error:
            kind = RequestTimedOut if isinstance(error, TimeoutError) else RequestFailed
            raise kind(f"{self._url} does not respond: {error.strerror or error}") from None

    def _check(self, response: HTTPResponse, expected: str) -> None:
        if response.status == 401:
            raise RequestFailed(
                f"{self._url} needs the broker's --http-token: give it by --token or PYKBROKER_HTTP_TOKEN"
            )
        if response.status >= 300:
            raise RequestFailed(json.load(response)["message"])
        if response.headers.get_content_type() != expected:
            raise HTTPException
