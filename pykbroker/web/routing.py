"""Dispatches HTTP requests to their routes."""

import re
from collections.abc import Awaitable, Callable, Sequence
from functools import partial

import trio

from pykbroker.web import guard
from pykbroker.web.connection import Connection
from pykbroker.web.messages import HttpError, Request, Response, Route
from pykbroker.web.port import LOG, MAX_STREAMS

Serve = Callable[[trio.socket.SocketType], Awaitable[None]]


def server(token: str | None, routes: Sequence[Route], *, limits_body: bool = True) -> Serve:
    """Returns the function that serves one client."""
    streams = trio.CapacityLimiter(MAX_STREAMS)
    return lambda client: Connection(
        client, partial(guard.check, token), partial(_answer, routes), streams, limits_body=limits_body
    ).serve()


async def _answer(routes: Sequence[Route], request: Request) -> Response:
    try:
        return await _route(routes, request)
    except HttpError as refusal:
        return refusal.response
    except Exception as error:
        LOG.exception("%s %s has failed", request.method, request.path)
        return HttpError(500, f"{type(error).__name__}: {error}").response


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
    raise HttpError(404, f"there is no {path}: GET /api/openapi.json lists all paths")
