"""Dispatches HTTP requests to their routes."""

import re
from collections.abc import Awaitable, Callable, Sequence
from typing import Protocol

import trio

from pykbroker.broker.pending import NowOrLater
from pykbroker.workbench.web import guard
from pykbroker.workbench.web.connection import Connection
from pykbroker.workbench.web.messages import JSON, UPLOAD, HttpError, Request, Response, Route
from pykbroker.workbench.web.port import LOG, MAX_STREAMS

Serve = Callable[[trio.socket.SocketType], Awaitable[None]]
LoadRoutes = Callable[[], Awaitable[Sequence[Route]]]


class Service(Protocol):
    """Serves a part of a port with its own checks, paths and form of errors. Its coroutines may raise HttpError."""

    def serves(self, request: Request) -> bool: ...

    async def check(self, request: Request) -> None: ...

    async def answer(self, request: Request) -> Response: ...

    def rejection(self, error: HttpError) -> Response: ...


def server(
    token: str | None, routes: Sequence[Route] | LoadRoutes, *, limits_body: bool = True, service: Service | None = None
) -> Serve:
    """Returns the function that serves one client."""
    streams = trio.CapacityLimiter(MAX_STREAMS)
    has_logged_host = False

    def check(request: Request) -> NowOrLater[None]:
        if service and service.serves(request):
            return service.check(request)
        guard.check(token, request, types=(UPLOAD if request.is_upload else JSON,))
        return None

    def rejection(request: Request, error: HttpError) -> Response:
        nonlocal has_logged_host
        if isinstance(error, guard.UnknownHost) and not has_logged_host:  # many clients show only the status
            has_logged_host = True
            LOG.warning("Rejected an HTTP request: %s", error)
        return service.rejection(error) if service and service.serves(request) else error.response

    async def answer(request: Request) -> Response:
        try:
            if service and service.serves(request):
                return await service.answer(request)
            return await _route(await routes() if callable(routes) else routes, request)
        except HttpError as error:
            return rejection(request, error)
        except Exception as error:
            route = f"{request.method} {request.path}"
            LOG.exception("%s %s has failed", request.method, request.path, extra={"failed": route})
            return rejection(request, HttpError(500, f"{type(error).__name__}: {error}"))

    return lambda client: Connection(
        client, check, answer, streams, limits_body=limits_body, rejection=rejection
    ).serve()


async def _route(routes: Sequence[Route], request: Request) -> Response:
    path = re.sub("/+", "/", request.path).rstrip("/") or "/"
    method = "GET" if request.method == "HEAD" else request.method
    others = set()
    for route in routes:
        if found := re.fullmatch(route.path, path):
            if route.method == method:
                return await route.answer(request, *found.groups())
            others.add(route.method)
    if allowed := ", ".join(sorted(others)):
        raise HttpError(405, f"{path} takes {allowed}", (("Allow", allowed),))
    raise HttpError(404, f"there is no {path}: GET /api/openapi.json lists the public paths")
