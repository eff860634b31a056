"""A blocking client of Confluent's REST API. It uses no proxy, follows no redirect, and limits each response."""

import json
import ssl
from typing import Any
from urllib.parse import urlencode

from pykbroker.cli.client import client_config
from pykbroker.cli.client.screen import Failure
from pykbroker.cli.schemas.location import Location
from pykbroker.discovery.http_client import Connection, InvalidResponse
from pykbroker.registry.errors import RegistryError

MAX_RESPONSE_BYTES = 32 << 20
RESPONSE_TIMEOUT = 30.0  # seconds; a registration may first have to create the topic _schemas
_MAX_MESSAGE_LENGTH = 4000
_CONTENT_TYPE = "application/vnd.schemaregistry.v1+json"
_CREDENTIALS = "give --config with the broker's client file or with basic.auth.user.info=NAME:PASSWORD"


class Denied(Failure):
    """The registry does not allow this user to make the call."""


class Unreachable(Failure):
    """No registry is known, or no connection can be made to a registry that has never responded to this client."""


class Client:
    """One connection to a registry. The timeouts are in seconds. The constructor raises UsageError."""

    def __init__(self, location: Location, connect_timeout: float, response_timeout: float = RESPONSE_TIMEOUT) -> None:
        self._location = location
        self._has_responded = False
        tls = None
        if location.scheme == "https":
            tls = client_config.tls_context(dict(location.tls)) if location.tls else ssl.create_default_context()
        timeouts = connect_timeout, max(connect_timeout, response_timeout)
        self._connection = Connection(location.scheme, location.host.strip("[]"), location.port, *timeouts, tls)

    def close(self) -> None:
        self._connection.close()

    def call(self, method: str, path: str, body: Any = None, /, **query: bool | str) -> Any:
        """Returns the JSON response. Raises RegistryError if a schema or subject is at fault, and otherwise Failure."""
        flags = urlencode({name: "true" if value is True else value for name, value in query.items() if value})
        target = self._location.path + path + (f"?{flags}" if flags else "")
        payload = None if body is None else json.dumps(body).encode()
        status, data = self._exchange(method, target, payload)
        self._has_responded = True
        return self._result(status, data)

    def _result(self, status: int, data: bytes) -> Any:
        if status == 401:
            problem = "rejects the credentials" if self._location.authorization else "needs credentials"
            raise Failure(f"{self._location} {problem}: {_CREDENTIALS}")
        if status == 403:
            raise Denied(f"{self._location} responds with {_cause(status, data)}")
        if 300 <= status < 400:
            raise Failure(f"{self._location} redirects, which is not followed: give the final URL with --registry")
        try:
            body = json.loads(data)
        except (ValueError, RecursionError):
            raise self._foreign(f"HTTP {status}, no JSON") from None
        if status < 300:
            return body
        match body:
            case {"error_code": int(code), "message": str(message)} if status in (404, 409, 422) and code > 404:
                raise RegistryError(code, message[:_MAX_MESSAGE_LENGTH])
            case {"error_code": int(), "message": str(message)} if status != 404:
                raise Failure(f"{self._location} responds with HTTP {status}: {message[:_MAX_MESSAGE_LENGTH]}")
        raise self._foreign(f"HTTP {status}")

    def _foreign(self, detail: str) -> Failure:
        return Failure(
            f"{self._location} does not respond as a schema registry ({detail}): "
            "check the URL, which on pykbroker's HTTP port ends in /registry"
        )

    def _exchange(self, method: str, target: str, payload: bytes | None) -> tuple[int, bytes]:
        headers = {"Accept": f"{_CONTENT_TYPE}, application/json", "Content-Type": _CONTENT_TYPE}
        if self._location.authorization:
            headers["Authorization"] = self._location.authorization
        try:
            return self._connection.exchange(method, target, payload, headers, MAX_RESPONSE_BYTES)
        except (OSError, UnicodeError) as error:
            cause = getattr(error, "verify_message", None) or getattr(error, "strerror", None) or error
            advice = "check the URL, and that the registry runs"
            if isinstance(error, ssl.SSLError):
                advice = "check the URL, and schema.registry.ssl.ca.location in --config"
            failure = Failure if self._has_responded else Unreachable
            raise failure(f"cannot reach the registry at {self._location} ({cause}): {advice}") from None
        except InvalidResponse as error:
            raise self._foreign(str(error)) from None


def _cause(status: int, data: bytes) -> str:
    """Returns the status of a response, with its message if it has one."""
    try:
        body = json.loads(data)
    except (ValueError, RecursionError):
        body = None
    match body:
        case {"message": str(message)}:
            return f"HTTP {status}: {message[:_MAX_MESSAGE_LENGTH]}"
    return f"HTTP {status}"
