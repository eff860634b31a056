"""The site of a registry that runs without a broker. Like Confluent's, it serves any Host and needs no credentials."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from fnmatch import fnmatchcase
from typing import NamedTuple

from pykbroker.workbench.registry.service_loop import Registry
from pykbroker.workbench.web import guard
from pykbroker.workbench.web.messages import Headers, HttpError, Request, Response
from pykbroker.workbench.web.registry.service import ACCEPTED_TYPES, error_response, respond
from pykbroker.workbench.web.routing import Serve, server


class Cors(NamedTuple):
    """The CORS settings. `origins` are in lower case, and may contain `*`."""

    origins: tuple[str, ...] = ()
    methods: str = "GET,POST,HEAD"
    headers: str = "X-Requested-With,Content-Type,Accept,Origin"

    def response_headers(self, request: Request) -> Headers:
        origin = request.headers.get("origin", "")
        patterns = (pattern.replace("[", "[[]") for pattern in self.origins)  # brackets enclose an IPv6 address
        if not origin or not any(fnmatchcase(origin.lower(), pattern) for pattern in patterns):
            return ()
        allowed = (("Access-Control-Allow-Origin", origin), ("Access-Control-Allow-Credentials", "true"))
        if request.method != "OPTIONS":
            return allowed
        # With credentials allowed, browsers do not treat * as a wildcard.
        method = request.headers.get("access-control-request-method", "") if self.methods == "*" else self.methods
        headers = request.headers.get("access-control-request-headers", "") if self.headers == "*" else self.headers
        return (*allowed, ("Access-Control-Allow-Methods", method), ("Access-Control-Allow-Headers", headers))


class _Service:
    def __init__(self, registry: Registry, cors: Cors) -> None:
        self._registry = registry
        self._cors = cors

    def serves(self, request: Request) -> bool:
        return True

    async def check(self, request: Request) -> None:
        # Origin is not checked, because the proxies of web UIs pass it on. Browsers enforce CORS themselves.
        guard.check_content_type(request, ACCEPTED_TYPES)

    async def answer(self, request: Request) -> Response:
        is_preflight = request.method == "OPTIONS"
        response = Response(200, b"") if is_preflight else await respond(request, request.path, self._registry.request)
        return response._replace(headers=self._cors.response_headers(request))

    def rejection(self, error: HttpError) -> Response:
        return error_response(error)


@asynccontextmanager
async def open_site(registry: Registry, cors: Cors) -> AsyncIterator[Serve]:
    yield server(None, [], service=_Service(registry, cors))
