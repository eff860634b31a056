"""GET /api/events, /api/events/stream and /api/why, also below /api/kits/ID."""

import json
import math
import os
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterator
from functools import partial
from time import monotonic
from typing import Any, NamedTuple
from urllib.parse import parse_qsl

import trio

from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.events import BrokerEvents, events_by_broker, history, news_of
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import AsyncFunction, broker_call
from pykbroker.workbench.diagnostics.merging import EventFields, Merger
from pykbroker.workbench.supervisor.exited_brokers import ExitedBrokers
from pykbroker.workbench.web.diagnostics.report import diagnose
from pykbroker.workbench.web.diagnostics.tail import Tail
from pykbroker.workbench.web.messages import STREAM, STREAM_COMMENT, HttpError, Request, Response, Route, json_response
from pykbroker.workbench.web.statuses import with_status

# Runs `function(cluster, **arguments)` on the event loop of a cluster.
_Run = Callable[[AsyncFunction, dict[str, Any]], Awaitable[Any]]
# A stream polls its brokers, so it survives their restarts, and a slow reader does not block them.
_POLL_INTERVAL = 0.25
_KEEP_ALIVE_INTERVAL = 5.0
_ABSENT = BrokerEvents("", is_serving=False, events=[], earlier=[])
MAX_POLLS_PER_SECOND = 32  # for all streams together, so that the brokers have time for other requests


class _Pace:
    """Spaces out the polls of a port's streams."""

    def __init__(self) -> None:
        self._last_poll = -math.inf

    async def wait(self) -> None:
        self._last_poll = max(trio.current_time() + _POLL_INTERVAL, self._last_poll + 1 / MAX_POLLS_PER_SECOND)
        await trio.sleep_until(self._last_poll)


class _Poll(NamedTuple):
    """The results of one poll of all brokers. `requests` has each broker's result of take_requests()."""

    events: dict[int, BrokerEvents]
    requests: list[dict[str, Any]]


def diagnostic_routes(cluster: Cluster, call_kit: Callable[..., Awaitable[Any]] | None = None) -> list[Route]:
    """Returns the routes. `call_kit` is FreshKits.call, if the port has fresh kits."""

    async def answer(
        respond: Callable[[_Run, Request], Awaitable[Response]], request: Request, kit: str | None
    ) -> Response:
        if kit is None:
            return await respond(lambda function, arguments: function(cluster, **arguments), request)
        if call_kit is None:
            raise HttpError(404, "this port does not serve test kits (/api/kits)")
        return await respond(partial(call_kit, kit), request)

    paths: dict[str, Callable[[_Run, Request], Awaitable[Response]]]
    paths = {"events": _events, "events/stream": partial(_stream, _Pace()), "why": partial(with_status, _why)}
    return [Route("GET", rf"/api(?:/kits/(\w+))?/{path}", partial(answer, respond)) for path, respond in paths.items()]


@broker_call(timeout=10.0)
async def take_requests(local: LocalBroker, watcher: str) -> dict[str, Any]:
    return await Tail.of(local.broker, watcher).take()


async def _poll(cluster: Cluster, sweep: bool, watcher: str | None = None) -> _Poll:
    requests = {} if watcher is None else await cluster.brokers.call_all(take_requests, watcher)
    return _Poll(await events_by_broker(cluster, sweep=sweep), list(requests.values()))


def _flag(request: Request, name: str, *, default: bool) -> bool:
    given = dict(parse_qsl(request.query)).get(name, str(default)).strip().lower()
    if given not in ("true", "1", "false", "0"):
        raise HttpError(400, f"{name} must be true or false")
    return given in ("true", "1")


async def _events(run: _Run, request: Request) -> Response:
    return json_response(await run(_directed_events, {"sweep": _flag(request, "fresh", default=True)}))


async def _directed_events(cluster: Cluster, sweep: bool) -> list[EventFields]:
    by_broker = await events_by_broker(cluster, sweep=sweep)
    for number, earlier in cluster.part(ExitedBrokers).events.items():
        by_broker[number] = by_broker.get(number, _ABSENT)._replace(earlier=list(earlier))
    return [event | {"text": cluster.direct(event["text"])} for event in history(by_broker)]


async def _why(run: _Run, request: Request) -> Response:
    return json_response(await run(diagnose, {"name": dict(parse_qsl(request.query)).get("name")}))


async def _stream(pace: _Pace, run: _Run, request: Request) -> Response:
    watcher = os.urandom(8).hex() if _flag(request, "requests", default=False) else None
    return Response(200, _follow(pace, run, watcher, await run(_poll, {"sweep": True, "watcher": watcher})), STREAM)


async def _follow(pace: _Pace, run: _Run, watcher: str | None, poll: _Poll) -> AsyncGenerator[bytes]:
    news_of(merger := Merger(), poll.events)
    news = [event for event in merger.events() if not event["ended"]]
    yield _message("ready", {})
    sent_at = monotonic()
    while True:
        if (chunk := b"".join(_messages(news, poll.requests))) or monotonic() - sent_at > _KEEP_ALIVE_INTERVAL:
            yield chunk or STREAM_COMMENT
            sent_at = monotonic()
        await pace.wait()
        try:
            poll = await run(_poll, {"sweep": False, "watcher": watcher})
        except HttpError:  # the kit that this stream watches no longer exists
            return
        news = news_of(merger, poll.events)


def _messages(news: list[EventFields], tails: list[dict[str, Any]]) -> Iterator[bytes]:
    for request in sorted((row for tail in tails for row in tail["requests"]), key=lambda row: row["time"]):
        yield _message("request", request)
    if skipped := sum(tail["skipped"] for tail in tails):
        yield _message("skipped", {"skipped": skipped})
    for event in news:
        yield _message("message", event)


def _message(kind: str, value: object) -> bytes:
    return f"event: {kind}\ndata: {json.dumps(value)}\n\n".encode()
