"""Checks and serves the requests for a schema registry, with errors in Confluent's form."""

import re
import sys
from collections.abc import Awaitable, Callable
from contextlib import suppress
from importlib import import_module
from typing import Any, Final
from urllib.parse import quote

from pykbroker.broker.network.listener import plain_host
from pykbroker.broker.pending import in_thread
from pykbroker.broker.request import ANONYMOUS
from pykbroker.ids import COMMANDS_CLIENT_ID
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable
from pykbroker.workbench.admin.registry_rejections import RegistryRejections
from pykbroker.workbench.web import guard
from pykbroker.workbench.web.messages import JSON, HttpError, Request, Response, json_response
from pykbroker.workbench.web.registry.passwords import is_user, name_and_password

KitCall = Callable[[str, Callable[..., Awaitable[Any]], dict[str, Any]], Awaitable[Any]]
CONTENT_TYPE: Final = "application/vnd.schemaregistry.v1+json"
# A browser sends none of these to another origin without a CORS preflight.
ACCEPTED_TYPES: Final = (CONTENT_TYPE, "application/vnd.schemaregistry+json", JSON, "application/octet-stream")
_BELOW_PREFIX: Final = re.compile(r"(?:/+api/+kits/+(?P<kit>\w+))?/+registry(?P<path>/.*|)")
_AT_ROOT: Final = re.compile(r"(?P<kit>)(?P<path>.*)")
# Matches the requests of a client whose URL lacks /registry. The page has its own routes below /api/schemas.
_WITHOUT_PREFIX: Final = re.compile(
    r"(?:/+api(?:/+kits/+(?P<kit>\w+))?(?=/+subjects/|/+schemas/+ids/))?"
    r"(?P<path>/+(?:subjects|schemas|config|mode|compatibility|contexts)(?:/.*)?)"
)
_CHALLENGE: Final = (("WWW-Authenticate", 'Basic realm="pykbroker", charset="UTF-8"'),)
_REGISTRY_MODULE: Final = "pykbroker.workbench.admin.registry"


class RegistryService:
    """Serves the registry of `cluster` at the root of a port.

    With `call_kit` it serves /registry instead, and /api/kits/ID/registry for fresh kits. If there is a `token`, a
    request needs it, or the name and password of a user of the cluster whose registry it calls.
    """

    def __init__(self, cluster: Cluster, token: str | None, call_kit: KitCall | None = None) -> None:
        self._cluster = cluster
        self._token = token
        self._call_kit = call_kit
        self._paths = _AT_ROOT if call_kit is None else _BELOW_PREFIX
        self._wrong_paths = _BELOW_PREFIX if call_kit is None else _WITHOUT_PREFIX

    def serves(self, request: Request) -> bool:
        return self._match(request) is not None

    async def check(self, request: Request) -> None:
        try:
            await self._check(request)
        except HttpError as error:
            with suppress(HttpError):  # the path names no kit, which this client must not learn
                await self._note(request, error.response.status, str(error))
            raise

    async def _check(self, request: Request) -> None:
        scheme, credentials = _authorization(request)
        has_basic = self._token is not None and scheme == "basic"
        try:
            guard.check(self._token, request, types=ACCEPTED_TYPES, has_public_paths=False, is_authenticated=has_basic)
        except HttpError as error:
            if error.response.status != 401 or scheme == "bearer":
                raise
            message = f"Unauthorized: use HTTP Basic with a user of the broker, or {error}"
            raise HttpError(401, message, _CHALLENGE) from None
        if has_basic and not await self._is_user(request, credentials):
            raise HttpError(401, "Unauthorized: the user name or the password is wrong", _CHALLENGE)

    async def answer(self, request: Request) -> Response:
        if self._wrong_paths.fullmatch(request.path):
            message = f"This is not the schema registry's URL. Set schema.registry.url to {self._url(request)}"
            await self._note(request, 404, message)
            raise HttpError(404, message)
        principal = await self._principal(request)

        async def call(**arguments: Any) -> Any:
            host = plain_host(request.client_host)
            status, body = await self._run(request, _request, principal=principal, host=host, **arguments)
            if status >= 400:
                await self._note(request, status, body["message"])
            return status, body

        return await respond(request, self._part(request, "path"), call)

    async def _note(self, request: Request, status: int, message: str) -> None:
        if request.headers.get("user-agent") == COMMANDS_CLIENT_ID:
            return  # our commands expect some errors, and show the others to their user
        path = self._part(request, "path") or "/"
        await self._run(request, _note_rejection, method=request.method, path=path, status=status, message=message)

    async def _principal(self, request: Request) -> str | None:
        """Returns the principal for ACLs, or None for a caller that may use the whole HTTP API, which bypasses them."""
        scheme, credentials = _authorization(request)
        if scheme != "basic":
            return None if self._token is not None or self._call_kit is not None else ANONYMOUS
        # Without a token, check() has not verified the password. A read needs no principal.
        is_known = self._token is not None or (request.method != "GET" and await self._is_user(request, credentials))
        return f"User:{name_and_password(credentials)[0]}" if is_known else ANONYMOUS

    async def _is_user(self, request: Request, credentials: str) -> bool:
        try:
            return bool(await self._run(request, is_user, credentials=credentials))
        except BrokerUnavailable as error:
            raise HttpError(503, f"The password cannot be checked: {error}") from None

    def rejection(self, error: HttpError) -> Response:
        return error_response(error)

    def _url(self, request: Request) -> str:
        """Returns the registry's URL, with the host and the port by which the client has reached this one."""
        origin, kit = f"http://{request.headers.get('host', 'HOST:PORT')[:300]}", self._part(request, "kit")
        if self._call_kit is None:
            return origin
        return f"{origin}/api/kits/{kit}/registry" if kit else f"{origin}/registry"

    def _match(self, request: Request) -> re.Match[str] | None:
        return self._paths.fullmatch(request.path) or self._wrong_paths.fullmatch(request.path)

    def _part(self, request: Request, name: str) -> str:
        match = self._match(request)
        return match[name] or "" if match else ""

    async def _run(self, request: Request, function: Callable[..., Awaitable[Any]], /, **arguments: Any) -> Any:
        if self._call_kit is not None and (kit := self._part(request, "kit")):
            return await self._call_kit(kit, function, arguments)
        return await function(self._cluster, **arguments)


async def respond(request: Request, path: str, call: Callable[..., Awaitable[Any]]) -> Response:
    """Serves a request with `call`, which works like Registry.request(). `path` is relative to the registry's root."""
    method = "GET" if request.method == "HEAD" else request.method
    path, query = _percent_encoded(path), _percent_encoded(request.query)
    status, body = await call(method=method, path=path, query=query, body=request.body)
    response = Response(status, body.encode(errors="replace")) if isinstance(body, str) else json_response(body, status)
    accepted = request.headers.get("accept", "")
    return response._replace(content_type=JSON if JSON in accepted and "vnd." not in accepted else CONTENT_TYPE)


def error_response(error: HttpError) -> Response:
    status, headers = error.response.status, error.response.headers
    response = json_response({"error_code": status, "message": str(error)}, status, headers)
    return response._replace(content_type=CONTENT_TYPE)


def _authorization(request: Request) -> tuple[str, str]:
    """Returns the scheme in lower case, and the credentials."""
    scheme, _, credentials = request.headers.get("authorization", "").partition(" ")
    return scheme.lower(), credentials.strip()


async def _request(cluster: Cluster, **arguments: Any) -> Any:
    """Returns the status and the body of the registry's response. A body that is a string is a schema's own text."""
    if not hasattr(sys.modules.get(_REGISTRY_MODULE), "request_as"):
        await in_thread(lambda: import_module(_REGISTRY_MODULE))
    from pykbroker.workbench.admin.registry import request_as

    return await request_as(cluster, **arguments)


async def _note_rejection(cluster: Cluster, **arguments: Any) -> None:
    cluster.part(RegistryRejections).add(**arguments)


def _percent_encoded(text: str) -> str:
    """Encodes the bytes above ASCII, which some clients send as they are."""
    return text if text.isascii() else quote(text, safe=bytes(range(128)), encoding="latin-1")
