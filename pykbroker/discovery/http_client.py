"""Blocking HTTP: a connection to any server, and a client for the HTTP port or the private port of a pykbroker.

Neither uses a proxy or follows a redirect.
"""

import json
import time
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from http.client import HTTPConnection, HTTPException, HTTPMessage, HTTPResponse, HTTPSConnection, IncompleteRead
from ssl import SSLContext
from typing import Any, NamedTuple
from urllib.parse import urlsplit

from pykbroker.config.redaction import redact_text


class RequestFailed(Exception):
    """An HTTP request has failed. The message is meant for the user."""

    def __str__(self) -> str:
        return redact_text(super().__str__())


class InvalidResponse(Exception):
    """The response is not HTTP, or is too large."""


class Response(NamedTuple):
    status: int
    headers: HTTPMessage
    body: bytes


def describe_failure(error: Exception) -> str:
    """Returns why a connection has failed, without Python's error number."""
    return str(getattr(error, "verify_message", None) or getattr(error, "strerror", None) or error)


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
    ) -> None:
        self._response_timeout = response_timeout
        if scheme == "http":
            self._connection = HTTPConnection(host, port or 80, connect_timeout)
        else:
            self._connection = HTTPSConnection(host, port or 443, timeout=connect_timeout, context=tls)

    def close(self) -> None:
        self._connection.close()

    def send(self, method: str, target: str, payload: bytes | None, headers: Mapping[str, str]) -> HTTPResponse:
        """Returns the response with its body unread. Raises OSError, HTTPException or ValueError."""
        self._open()
        self._connection.request(method, target, payload, headers)
        return self._connection.getresponse()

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
        except (HTTPException, ValueError, LookupError, TypeError):
            raise RequestFailed(f"{self._url} responded, but is not the --http-port of a pykbroker") from None
        except OSError as error:
            raise RequestFailed(f"{self._url} does not respond: {error.strerror or error}") from None

    def _check(self, response: HTTPResponse, expected: str) -> None:
        if response.status == 401:
            raise RequestFailed(
                f"{self._url} needs the broker's --http-token: give it by --token or PYKBROKER_HTTP_TOKEN"
            )
        if response.status >= 300:
            raise RequestFailed(json.load(response)["message"])
        if response.headers.get_content_type() != expected:
            raise HTTPException
