"""GET /api/events, /api/events/stream and /api/why, also below /api/kits/ID."""

import json
import math
import os
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from time import monotonic
from typing import Any, NamedTuple
from urllib.parse import parse_qsl

import trio

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.events import BrokerEvents, events_by_broker
from pykbroker.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.admin.operation import AsyncFunction, broker_call
from pykbroker.diagnostics.event import BUG_RULE, OUT_OF_SYNC_RULE
from pykbroker.supervisor.merging import EventFields, Merger
from pykbroker.text import words
from pykbroker.web.diagnostics.cluster_state import ClusterState, cluster_state
from pykbroker.web.diagnostics.missing_files import missing_files
from pykbroker.web.diagnostics.notes import (
    early_rebalance_note,
    failed_checks,
    rebalanced_early,
    saved_metadata,
    stray_partitions,
    unused_volume,
)
from pykbroker.web.diagnostics.obstacles import fault_notes, group_notes, replica_notes
from pykbroker.web.diagnostics.status import status
from pykbroker.web.diagnostics.tail import Tail
from pykbroker.web.messages import STREAM, STREAM_COMMENT, HttpError, Request, Response, Route, json_response
from pykbroker.web.port import LOG
from pykbroker.web.statuses import status_of

_LEVELS = ("error", "warning", "info")
# Runs `function(cluster, **arguments)` on the event loop of a cluster.
_Run = Callable[[AsyncFunction, dict[str, Any]], Awaitable[Any]]
# A stream polls its brokers, so it survives their restarts, and a slow reader does not block them.
_POLL_INTERVAL = 0.25
_KEEP_ALIVE_INTERVAL = 5.0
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

    pace = _Pace()
    paths: dict[str, Callable[[_Run, Request], Awaitable[Response]]]
    paths = {"events": partial(_events, pace), "events/stream": partial(_stream, pace), "why": _why}
    return [Route("GET", rf"/api(?:/kits/(\w+))?/{path}", partial(answer, respond)) for path, respond in paths.items()]


@broker_call(timeout=10.0)
async def take_requests(local: LocalBroker, watcher: str) -> dict[str, Any]:
    return await Tail.of(local.broker, watcher).take()


async def _poll(cluster: Cluster, sweep: bool, watcher: str | None = None) -> _Poll:
    requests = {} if watcher is None else await cluster.brokers.call_all(take_requests, watcher)
    return _Poll(await events_by_broker(cluster, sweep=sweep), list(requests.values()))


def _news(merger: Merger, by_broker: dict[int, BrokerEvents]) -> list[EventFields]:
    """Returns the events that have begun or ended. All events of a stopped broker count as ended."""
    events = [
        (own.incarnation, event._asdict() | {"broker": number, "ended": event.ended or not own.is_serving})
        for number, own in by_broker.items()
        for event in own.events
    ]
    return merger.take_all(sorted(events, key=lambda pair: float(pair[1]["time"])))


def _merged(by_broker: dict[int, BrokerEvents]) -> list[EventFields]:
    _news(merger := Merger(), by_broker)
    return merger.events()


def _flag(request: Request, name: str, *, default: bool) -> bool:
    given = dict(parse_qsl(request.query)).get(name, str(default)).strip().lower()
    if given not in ("true", "1", "false", "0"):
        raise HttpError(400, f"{name} must be true or false")
    return given in ("true", "1")


async def _events(pace: _Pace, run: _Run, request: Request) -> Response:
    if STREAM in request.headers.get("accept", ""):
        return await _stream(pace, run, request)
    poll = await run(_poll, {"sweep": _flag(request, "fresh", default=True)})
    return json_response(_merged(poll.events))


async def _why(run: _Run, request: Request) -> Response:
    return json_response(await run(_diagnose, {"name": dict(parse_qsl(request.query)).get("name")}))


class _Checks:
    """Keeps a bug in one check of the report from hiding the results of the others."""

    def __init__(self) -> None:
        self.has_crashed = False

    @contextmanager
    def of(self, subject: str) -> Iterator[None]:
        try:
            yield
        except Exception as error:
            if status_of(error) is not None:
                raise
            LOG.exception("The check of %s for `pykbroker why` failed", subject)
            self.has_crashed = True


async def _diagnose(cluster: Cluster, name: str | None) -> dict[str, Any]:
    by_broker = await events_by_broker(cluster, sweep=True)
    absent = [number for number in cluster.brokers.ids if number not in by_broker or not by_broker[number].is_serving]
    if absent == cluster.brokers.ids:
        raise HttpError(409, "no broker is available at the moment")
    state, checks = ClusterState([], {}, []), _Checks()
    with checks.of("the nodes"), suppress(BrokerUnavailable):
        serving = next(number for number in cluster.brokers.ids if number not in absent)
        state = await cluster.brokers.call(serving, cluster_state, cluster.brokers.ids)
    absent = sorted([*absent, *state.absent])
    events = [
        event | {"text": state.problems.get(event["rule"], event["text"])}  # the check has the more recent text
        for event in _merged(by_broker)
        if not event["ended"]
    ]
    events.sort(key=lambda event: _LEVELS.index(event["level"]))
    obstacles = fault_notes(cluster)
    unchecked: list[str] = []
    missing: list[str] = []
    hints = [unused_volume()]
    if not absent:  # an absent broker would delay each further call by another timeout
        unchecked = [note for notes in (await cluster.brokers.call_all(failed_checks)).values() for note in notes]
        if all(event["rule"] != OUT_OF_SYNC_RULE for event in events):
            with checks.of("the replicas"):
                lagging, wrong_address = await cluster.brokers.call_any(replica_notes)
                if wrong_address or obstacles:
                    obstacles += filter(None, [*lagging, wrong_address])
                else:  # every restart has such replicas, so only the rule out_of_sync may call them a problem
                    hints += lagging
        with checks.of("the groups"):
            obstacles += await group_notes(cluster, name)
            by_coordinator = await cluster.brokers.call_all(rebalanced_early, name)
            if early := [group for groups in by_coordinator.values() for group in groups]:
                hints.append(early_rebalance_note(early))
    if set(absent).isdisjoint(cluster.brokers.ids):
        with checks.of("the files"):
            missing = list(filter(None, (await cluster.brokers.call_all(missing_files)).values()))
            for note in (stray_partitions, saved_metadata):
                hints += (await cluster.brokers.call_all(note)).values()
    about: list[str] = []
    similar: list[str] = []
    if name is not None:
        has_doubts = absent or obstacles or unchecked or missing or checks.has_crashed
        may_be_well = not has_doubts and "no_controller" not in state.problems
        with checks.of(words.name(name)):
            events, about, similar = await status(cluster, name, events, may_be_well=may_be_well)
    if checks.has_crashed:
        latest = _merged(await events_by_broker(cluster, sweep=True))
        bugs = [event for event in latest if event["rule"] == BUG_RULE and not event["ended"]]
        events = bugs + [event for event in events if event["rule"] != BUG_RULE]
    reported = {event["rule"] for event in events}
    problems = [*missing, *(text for rule, text in state.problems.items() if rule not in reported)]
    result = {"events": events, "about": about, "absent_brokers": absent, "similar": similar, "cluster": problems}
    notes = list(filter(None, [*obstacles, *unchecked, *hints]))
    optional = {"obstacles": obstacles, "notes": notes, "partial": _partial_notice(cluster, state.voters)}
    return {**result, **{key: value for key, value in optional.items() if value}}


def _partial_notice(cluster: Cluster, voters: list[int]) -> str:
    """Names the nodes whose diagnoses and exceptions the report lacks. Returns an empty text if there are none."""
    controllers = set(voters).difference(cluster.brokers.ids, cluster.other_brokers)
    if cluster.controller is not None or not controllers:
        return cluster.partial_notice
    named = f"controller{'s' if len(controllers) > 1 else ''} {words.names(map(str, controllers))}"
    return f"{cluster.partial_notice} Exceptions on the separate {named} appear only in the log there.".lstrip()


async def _stream(pace: _Pace, run: _Run, request: Request) -> Response:
    watcher = os.urandom(8).hex() if _flag(request, "requests", default=False) else None
    return Response(200, _follow(pace, run, watcher, await run(_poll, {"sweep": True, "watcher": watcher})), STREAM)


async def _follow(pace: _Pace, run: _Run, watcher: str | None, poll: _Poll) -> AsyncGenerator[bytes, None]:
    _news(merger := Merger(), poll.events)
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
        news = _news(merger, poll.events)


def _messages(news: list[EventFields], tails: list[dict[str, Any]]) -> Iterator[bytes]:
    for request in sorted((row for tail in tails for row in tail["requests"]), key=lambda row: row["time"]):
        yield _message("request", request)
    if skipped := sum(tail["skipped"] for tail in tails):
        yield _message("skipped", {"skipped": skipped})
    for event in news:
        yield _message("message", event)


def _message(kind: str, value: object) -> bytes:
    return f"event: {kind}\ndata: {json.dumps(value)}\n\n".encode()
