"""How GET /api/events and its streams query the brokers."""

import json
from types import SimpleNamespace

import pytest
import trio

from pykbroker.workbench.admin.events import BrokerEvents
from pykbroker.workbench.diagnostics.event import Event
from pykbroker.workbench.supervisor.exited_brokers import ExitedBrokers
from pykbroker.workbench.supervisor.findings import LOG, Findings, ToSupervisor
from pykbroker.workbench.web.diagnostics.routes import MAX_POLLS_PER_SECOND, diagnostic_routes
from pykbroker.workbench.web.messages import HttpError, Request


async def sweeps(query):
    asked = []

    async def call_all(_, sweep):
        asked.append(sweep)
        return {}

    brokers = SimpleNamespace(call_all=call_all)
    cluster = SimpleNamespace(brokers=brokers, part=lambda kind: kind(None), stop_causes=dict)
    [route] = [one for one in diagnostic_routes(cluster) if one.path.endswith("/events")]
    await route.answer(Request("GET", "/api/events", query, {}), None)
    return asked


async def test_events_run_the_checks_first_unless_fresh_is_false():
    assert [await sweeps(query) for query in ("", "fresh=1", "fresh=False")] == [[True], [True], [False]]
    with pytest.raises(HttpError, match="fresh must be true or false"):
        await sweeps("fresh=perhaps")


async def test_the_problems_of_a_broker_outlast_its_process(capsys):
    exited, findings, running = ExitedBrokers(None), Findings(), {}
    findings.on_exit = exited.keep

    async def call_all(*_):
        return dict(running)

    async def listed():
        brokers = SimpleNamespace(call_all=call_all)
        cluster = SimpleNamespace(brokers=brokers, part=lambda _: exited, direct=str, stop_causes=findings.stop_causes)
        [route] = [route for route in diagnostic_routes(cluster) if route.path.endswith("/events")]
        response = await route.answer(Request("GET", "/api/events", "", {}), None)
        return [(event["broker"], event["text"], event["ended"]) for event in json.loads(response.body)]

    def event(text, time):  # each process gives its first event the id 1
        return Event(1, "too_large", text, time, "error", 1, ended=False, group=None, topic="t", client="shop")

    long, broker = "A long text. " * 40, ToSupervisor()
    LOG.removeFilter(broker)
    for text, time in (long, 0), ("second", 100):
        broker.report(event(text, time))
        assert findings.take(2, capsys.readouterr().out)
        findings.exited(2)
    assert await listed() == [(2, long, True), (2, "second", True)]
    running[2] = BrokerEvents("third run", is_serving=True, events=[event("third", 200)], earlier=[])
    assert await listed() == [(2, long, True), (2, "second", True), (2, "third", False)]


@pytest.mark.parametrize(("streams", "polls_per_second"), [(1, 4), (128, MAX_POLLS_PER_SECOND)])
async def test_many_streams_share_a_limited_number_of_polls(autojump_clock, streams, polls_per_second):
    sweeps = []

    async def call_all(_, sweep):
        sweeps.append(sweep)
        return {}

    async def read():
        response = await route.answer(Request("GET", "/api/events/stream", "", {}), None)
        async for _ in response.body:
            pass

    [route] = [
        one
        for one in diagnostic_routes(SimpleNamespace(brokers=SimpleNamespace(call_all=call_all), stop_causes=dict))
        if one.path.endswith("/stream")
    ]
    with trio.move_on_after(10):
        async with trio.open_nursery() as nursery:
            for _ in range(streams):
                nursery.start_soon(read)
    assert sweeps.count(False) / 10 == pytest.approx(polls_per_second, rel=0.05)
