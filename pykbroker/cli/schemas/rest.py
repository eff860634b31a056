"""A blocking client of Confluent's REST API. It follows no redirect, and limits each response.

It reads a list to its end, repeats a request whose failure is temporary, and names the registry before it changes it.
"""

import json
import re
import ssl
import time
from collections.abc import Callable
from http.client import responses
from typing import Any
from urllib.parse import unquote, urlencode

from pykbroker.cli.client import client_config
from pykbroker.cli.client.screen import Failure, UsageError, remark
from pykbroker.cli.schemas import paging, retries
from pykbroker.cli.schemas.location import Location
from pykbroker.ids import COMMANDS_CLIENT_ID
from pykbroker.text import words
from pykbroker.workbench.client.errors import LoginFailed
from pykbroker.workbench.discovery.http_client import (
    Connection,
    InvalidResponse,
    Response,
    describe_failure,
    requested_wait,
)
from pykbroker.workbench.discovery.proxy import explain_route
from pykbroker.workbench.registry.errors import Code, RegistryError

_START_POLL_SECONDS = 0.1
MAX_RESPONSE_BYTES = 32 << 20
RESPONSE_TIMEOUT = 30.0  # seconds; a registration may first have to create the topic _schemas
_LONG_WAIT_SECONDS = 2.0
_MAX_MESSAGE_LENGTH = 4000
_CONTENT_TYPE = "application/vnd.schemaregistry.v1+json"
_TOKEN_SETTINGS = "check the OAuth scope, bearer.auth.logical.cluster and bearer.auth.identity.pool.id"
_STILL_THERE = (Code.SUBJECT_NOT_SOFT_DELETED, Code.VERSION_NOT_SOFT_DELETED)


class Denied(Failure):
    """The registry does not allow this user to make the call."""


class HttpFailure(Failure):
    """The response has an error status that is not about a schema or a subject."""

    def __init__(self, message: str, status: int | None) -> None:
        super().__init__(message)
        self.status = status


class Unreachable(Failure):
    """No registry is known, or the connection fails to a registry that has never responded to this client."""


class _Temporary(Exception):
    """An attempt has failed, and the next may succeed. `status` is None if the connection has failed."""

    def __init__(self, message: str, status: int | None = None, requested_wait: float = 0) -> None:
        super().__init__(message)
        self.status, self.requested_wait = status, requested_wait


class Client:
    """One connection to a registry. The times are in seconds. The constructor raises UsageError.

    The retries of a request wait for at most `max_wait` in all. Without `retries_500`, an internal error is final.
    `is_named` means that the user knows which registry this is, so that it is not printed.
    With `awaits_start`, a closed port is tried again until `connect_timeout` is over.
    `on_cut_list` gets a message about each list that may be incomplete, and by default prints it as a warning.
    """

    # The options that errors advise. A command with other options overrides them.
    URL_OPTION, SETTINGS_OPTION = "--registry", "--config"
    CREDENTIALS = "--config with the broker's client file or with basic.auth.user.info=NAME:PASSWORD"

    def __init__(
        self,
        location: Location,
        connect_timeout: float,
        response_timeout: float = RESPONSE_TIMEOUT,
        *,
        max_wait: float = retries.MAX_WAIT_SECONDS,
        retries_500: bool = True,
        is_named: bool = False,
        awaits_start: bool = False,
        sleep: Callable[[float], object] | None = None,
    ) -> None:
        self._location = location
        self._max_wait, self._retries_500, self._sleep = max_wait, retries_500, sleep or time.sleep
        self._is_named = is_named
        self._start_deadline = time.monotonic() + (connect_timeout if awaits_start else 0)
        self._has_responded = self._has_given_up = False
        self.on_cut_list: Callable[[str], object] = lambda message: remark(f"Warning: {message}.")
        tls = None
        if location.scheme == "https":
            tls = client_config.tls_context(dict(location.tls)) if location.tls else ssl.create_default_context()
        timeouts = connect_timeout, max(connect_timeout, response_timeout)
        proxy = self._proxy = location.proxy if location.uses_proxy else None
        try:
            self._connection = Connection(
                location.scheme, location.host.strip("[]"), location.port, *timeouts, tls, proxy
            )
        except OSError as error:
            raise UsageError(str(error)) from None

    @property
    def url(self) -> str:
        return str(self._location)

    def close(self) -> None:
        self._connection.close()

    def name_registry(self) -> None:
        """Prints which registry is used, unless that has been printed."""
        if not self._is_named:
            self._is_named = True
            origin = f", which {self._location.file} names" if self._location.file else ""
            remark(f"Using the schema registry at {self._location}{origin}.")

    def call(self, method: str, path: str, body: Any = None, /, **query: bool | str) -> Any:
        """Returns the JSON response. Raises RegistryError if a schema or subject is at fault, and otherwise Failure."""
        if method != "GET":
            if method != "POST" or re.fullmatch(r"/subjects/[^/]+/versions", path):  # other POSTs only look up
                self.name_registry()
            return self._request(method, path, json.dumps(body).encode() if body is not None else None, query)
        is_apicurio = "/ccompat/" in self._location.path
        result, may_be_cut = paging.read_all(self._get, path, query, hides_entries=is_apicurio)
        if may_be_cut:
            advice = ". In Apicurio, raise ccompat.max-subjects" if path == "/subjects" else ""
            self.on_cut_list(
                f"the list {unquote(path)} may be incomplete, because {self._location} returns {len(result):,} entries "
                f"and no further page{advice}"
            )
        return result

    def _get(self, path: str, query: dict[str, bool | str]) -> Any:
        return self._request("GET", path, None, query)

    def _request(self, method: str, path: str, payload: bytes | None, query: dict[str, bool | str]) -> Any:
        flags = urlencode({name: "true" if value is True else value for name, value in query.items() if value})
        target = self._location.path + path + (f"?{flags}" if flags else "")
        # If the registry stays down, each further read must not take as long. A write may be a cleanup, so it may.
        budget = retries.Retries(self._max_wait, 1 if self._has_given_up and method == "GET" else retries.MAX_RETRIES)
        may_have_run = False
        while True:
            try:
                response = self._attempt(method, target, payload)
                break
            except _Temporary as failure:
                may_have_run |= failure.status != 429
                # Every other write has the same result if it runs twice.
                if may_have_run and method == "DELETE" and path.endswith(("/versions/latest", "/versions/-1")):
                    raise Failure(str(failure)) from None
                self._wait(budget, failure)
        self._has_given_up = False
        try:
            return self._result(response)
        except RegistryError as error:
            if may_have_run and method == "DELETE" and error.status == 404 and error.code not in _STILL_THERE:
                return None  # an earlier attempt has deleted it
            raise

    def _wait(self, budget: retries.Retries, failure: _Temporary) -> None:
        """Waits for the next attempt. Raises Failure if there is none."""
        was_long = budget.waited >= _LONG_WAIT_SECONDS
        wait = budget.next_wait(failure.requested_wait, is_throttled=failure.status == 429)
        if wait is None:
            self._has_given_up = True
            requested = f"; it asks for a wait of {failure.requested_wait:,.0f} s" if failure.requested_wait else ""
            raise Failure(f"{failure} (after {words.count(budget.attempts, 'attempt')}{requested})") from None
        if budget.waited >= _LONG_WAIT_SECONDS and (not was_long or failure.requested_wait >= _LONG_WAIT_SECONDS):
            remark(f"Waiting {wait:.0f} s to retry: {failure}")
        self._sleep(wait)

    def _attempt(self, method: str, target: str, payload: bytes | None) -> Response:
        response = self._exchange(method, target, payload)
        if response.status == 401 and self._location.tokens:  # the token may have been revoked
            self._location.tokens.discard()
            response = self._exchange(method, target, payload)
        self._has_responded = True
        if retries.is_temporary(response.status) and (response.status != 500 or self._retries_500):
            wait = requested_wait(response.status, response.headers, time.time())
            raise _Temporary(self._cause(response), response.status, wait)
        return response

    def _result(self, response: Response) -> Any:
        status = response.status
        if status == 401 and self._location.tokens:
            raise Failure(f"{self._location} rejects the OAuth token: {_TOKEN_SETTINGS} in {self.SETTINGS_OPTION}")
        if status == 401:
            problem = "rejects the credentials" if self._location.authorization else "needs credentials"
            raise Failure(f"{self._location} {problem}: give {self.CREDENTIALS}")
        if status == 403 or status >= 500:
            raise Denied(self._cause(response)) if status == 403 else HttpFailure(self._cause(response), status)
        if 300 <= status < 400:
            raise Failure(
                f"{self._location} redirects, which is not followed: give the final URL with {self.URL_OPTION}"
            )
        try:
            body = json.loads(response.body)
        except (ValueError, RecursionError):
            raise self._foreign(f"HTTP {status}, no JSON", status) from None
        if status < 300:
            return body
        match body:
            case {"error_code": int(code), "message": str(message)} if status in (404, 409, 422) and code > 404:
                raise RegistryError(code, message[:_MAX_MESSAGE_LENGTH])
            case {"error_code": int(), "message": str()} if status != 404:
                raise HttpFailure(self._cause(response), status)
        raise self._foreign(f"HTTP {status}", status)

    def _cause(self, response: Response) -> str:
        """Describes an error response, which may come from a gateway and so may not be JSON."""
        try:
            body = json.loads(response.body)
        except (ValueError, RecursionError):
            body = None
        message = body.get("message") if isinstance(body, dict) else None
        if not isinstance(message, str):
            message = responses.get(response.status, "no message")
        if self._location.tokens:
            message = self._location.tokens.redact(message)
        return f"{self._location} responds with HTTP {response.status}: {message[:_MAX_MESSAGE_LENGTH]}"

    def _foreign(self, detail: str, status: int | None = None) -> Failure:
        return HttpFailure(
            f"{self._location} does not respond as a schema registry ({detail}): "
            "check the URL, which on pykbroker's HTTP port ends in /registry",
            status,
        )

    def _headers(self) -> dict[str, str]:
        headers = {"Accept": f"{_CONTENT_TYPE}, application/json", "Content-Type": _CONTENT_TYPE}
        headers["User-Agent"] = COMMANDS_CLIENT_ID
        if self._location.authorization:
            headers["Authorization"] = self._location.authorization
        elif self._location.tokens:
            try:
                headers["Authorization"] = f"Bearer {self._location.tokens.current()}"
            except LoginFailed as error:
                raise Failure(f"cannot authenticate to {self._location}: {error}") from None
        return headers | dict(self._location.headers)

    def _exchange_once_started(self, method: str, target: str, payload: bytes | None) -> Response:
        while True:
            try:
                return self._connection.exchange(method, target, payload, self._headers(), MAX_RESPONSE_BYTES)
            except ConnectionRefusedError:
                if self._has_responded or time.monotonic() >= self._start_deadline:
                    raise
            self._sleep(_START_POLL_SECONDS)

    def _exchange(self, method: str, target: str, payload: bytes | None) -> Response:
        try:
            return self._exchange_once_started(method, target, payload)
        except (OSError, UnicodeError) as error:
            problem = f"cannot reach the registry at {self._location} ({describe_failure(error)})"
            if self._has_responded:
                # A timeout is not retried, because it has already taken long.
                raise (Failure if isinstance(error, TimeoutError) else _Temporary)(problem) from None
            advice = f"schema.registry.ssl.ca.location in {self.SETTINGS_OPTION}"
            if not isinstance(error, ssl.SSLError):
                advice = "that the registry runs"
            route = explain_route(self._location.proxy, is_used=self._location.uses_proxy)
            # `load` continues without an unreachable registry. Behind a proxy, the registry may well be running.
            failure = Failure if self._proxy else Unreachable
            raise failure(f"{problem}: check the URL, and {advice}{route}") from None
        except InvalidResponse as error:
            raise self._foreign(str(error)) from None
