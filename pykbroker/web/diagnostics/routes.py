"""GET /api/events, /api/events/stream and /api/why, also below /api/kits/ID."""

import json
import math
import os
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterator
from functools import partial
from time import monotonic
from typing import Any
from urllib.parse import parse_qsl

import trio

from pykbroker.supervisor.merging import Merger, Told
from pykbroker.web.diagnostics.question import Question, Report, Source
from pykbroker.web.diagnostics.sources import reports as collect_reports
from pykbroker.web.diagnostics.status import similar_names, standing, topics_of
from pykbroker.web.messages import STREAM, STREAM_COMMENT, Refusal, Request, Response, Route, json_response

_LEVELS = ("error", "warning", "info")
# A stream asks its brokers again and again, so it outlives their restarts and a slow reader holds nothing up.
_PAUSE = 0.25
_KEEP_ALIVE = 5.0
MAX_POLLS_PER_SECOND = 32  # of all streams together, so that the brokers have time for other requests


class _Pace:
    """Spaces out the polls of a port's streams."""

    def __init__(self) -> None:
        self._last_poll = -math.inf

    async def wait(self) -> None:
        self._last_poll = max(trio.current_time() + _PAUSE, self._last_poll + 1 / MAX_POLLS_PER_SECOND)
        await trio.sleep_until(self._last_poll)


class TellingRoutes:
    """`call_kit`: FreshKits.call, where there are fresh kits."""

    def __init__(self, own: Source, call_kit: Callable[..., Awaitable[Any]] | None = None) -> None:
        self._own = own
        self._call_kit = call_kit

    def routes(self) -> list[Route]:
        pace = _Pace()
        answers: dict[str, Callable[[Source, Request], Awaitable[Response]]]
        answers = {"events": partial(_events, pace), "events/stream": partial(_stream, pace), "why": _why}
        return [
            Route("GET", rf"/api(?:/kits/(\w+))?/{path}", partial(self._answer, answer))
            for path, answer in answers.items()
        ]

    async def _answer(
        self, answer: Callable[[Source, Request], Awaitable[Response]], request: Request, kit: str | None
    ) -> Response:
        if kit is None:
            return await answer(self._own, request)
        if (call := self._call_kit) is None:
            raise Refusal(404, "this port has no kits")
        return await answer(lambda question: call(kit, collect_reports, {"question": question}), request)


def _news(merger: Merger, reports: list[Report]) -> list[Told]:
    found = sorted(((one["life"], event) for one in reports for event in one.get("events", ())), key=_time)
    return merger.take_all(found)


def _time(row: tuple[str, Told]) -> float:
    return float(row[1]["time"])


def _merged(reports: list[Report]) -> list[Told]:
    _news(merger := Merger(), reports)
    return merger.events()


def _flag(request: Request, name: str, *, default: bool) -> bool:
    given = dict(parse_qsl(request.query)).get(name, str(default)).strip().lower()
    if given not in ("true", "1", "false", "0"):
        raise Refusal(400, f"{name} must be true or false")
    return given in ("true", "1")


async def _events(pace: _Pace, source: Source, request: Request) -> Response:
    if STREAM in request.headers.get("accept", ""):
        return await _stream(pace, source, request)
    return json_response(_merged(await source(Question(sweep=_flag(request, "fresh", default=True)))))


async def _why(source: Source, request: Request) -> Response:
    name = dict(parse_qsl(request.query)).get("name")
    reports = await source(Question(sweep=True, name=name))
    if not any(one["serves"] for one in reports):
        raise Refusal(409, "no broker serves at the moment")
    events = sorted((one for one in _merged(reports) if not one["ended"]), key=lambda one: _LEVELS.index(one["level"]))
    about: list[str] = []
    if name is not None:
        if topics := topics_of(name, reports):
            reports = await source(Question(name=name, topics=topics))
        events, about = standing(name, reports, events)
    absent = [one["broker"] for one in reports if not one["serves"]]
    similar = similar_names(name, reports)
    return json_response({"events": events, "about": about, "absent_brokers": absent, "similar": similar})


async def _stream(pace: _Pace, source: Source, request: Request) -> Response:
    question = Question(watcher=os.urandom(8).hex() if _flag(request, "requests", default=False) else None)
    return Response(200, _follow(pace, source, question, await source(question._replace(sweep=True))), STREAM)


async def _follow(
    pace: _Pace, source: Source, question: Question, reports: list[Report]
) -> AsyncGenerator[bytes, None]:
    _news(merger := Merger(), reports)
    news = [one for one in merger.events() if not one["ended"]]
    yield _message("ready", {})
    sent_at = monotonic()
    while True:
        if (chunk := b"".join(_messages(news, reports))) or monotonic() - sent_at > _KEEP_ALIVE:
            yield chunk or STREAM_COMMENT
            sent_at = monotonic()
        await pace.wait()
        try:
            reports = await source(question)
        except Refusal:  # the fresh kit has ended
            return
        news = _news(merger, reports)


def _messages(news: list[Told], reports: list[Report]) -> Iterator[bytes]:
    for request in sorted((row for one in reports for row in one.get("requests", ())), key=lambda row: row["time"]):
        yield _message("request", request)
    if skipped := sum(one.get("skipped", 0) for one in reports):
        yield _message("skipped", {"skipped": skipped})
    for event in news:
        yield _message("message", event)


def _message(kind: str, value: object) -> bytes:
    return f"event: {kind}\ndata: {json.dumps(value)}\n\n".encode()
