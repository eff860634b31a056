"""The first request of an API waits while a thread imports its handler. Later requests are handled immediately."""

from typing import Any

import pytest

from pykbroker.broker.dispatch import responses
from pykbroker.broker.dispatch.dispatcher import Dispatcher
from pykbroker.broker.dispatch.responses import FirstRequest
from pykbroker.broker.dispatch.served import SERVED, ServedApi
from pykbroker.errors import MalformedFrame
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.messages.heartbeat import HeartbeatResponse
from tests.broker.dispatch.test_dispatcher import heartbeat_frame, heartbeat_response


class Fresh(Dispatcher):
    """A dispatcher whose handler is not loaded yet. The handler returns the request count as throttle_time_ms."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        super().__init__(None, {ApiKey.HEARTBEAT: SERVED[ApiKey.HEARTBEAT]})
        self.row = self.apis[ApiKey.HEARTBEAT]
        self.session = self.open_session("LISTENER", "PLAINTEXT", ("10.1.2.3", 5), ("10.0.0.1", 9092))
        load = ServedApi.load

        def load_with_another_handler(row: ServedApi) -> None:
            load(row)
            row.handle_frame = None
            row.handle = lambda *_: HeartbeatResponse(throttle_time_ms=sum(self.row.requests))

        monkeypatch.setattr(ServedApi, "load", load_with_another_handler)

    def begin(self, frame: memoryview) -> Any:
        return self.session.begin(frame, 0.0)


async def test_the_first_request_is_handled_after_the_import(monkeypatch: pytest.MonkeyPatch) -> None:
    fresh = Fresh(monkeypatch)
    first = fresh.begin(heartbeat_frame())
    assert isinstance(first, FirstRequest)
    assert fresh.session.last_request == "Heartbeat v4 #77"
    assert not fresh.row.loaded
    assert heartbeat_response(await first.finish()).throttle_time_ms == 1
    assert heartbeat_response(fresh.begin(heartbeat_frame())).throttle_time_ms == 2


async def test_the_import_is_unfinished_work(monkeypatch: pytest.MonkeyPatch) -> None:
    fresh, seen = Fresh(monkeypatch), []
    load = ServedApi.load
    monkeypatch.setattr(ServedApi, "load", lambda row: (seen.append(fresh.session.has_unfinished_work), load(row)))
    monkeypatch.setattr(responses, "_IMPORTED", set())
    await fresh.begin(heartbeat_frame()).finish()
    assert (seen, fresh.session.has_unfinished_work) == ([True], False)


async def test_two_requests_may_wait_for_the_same_import(monkeypatch: pytest.MonkeyPatch) -> None:
    fresh = Fresh(monkeypatch)
    waiting = [fresh.begin(heartbeat_frame()) for _ in range(2)]
    assert [heartbeat_response(await first.finish()).throttle_time_ms for first in waiting] == [1, 2]


async def test_a_malformed_first_request_closes_the_connection(monkeypatch: pytest.MonkeyPatch) -> None:
    fresh = Fresh(monkeypatch)
    first = fresh.begin(heartbeat_frame()[:-3])
    with pytest.raises(MalformedFrame, match="Heartbeat v4 #77"):
        await first.finish()


async def test_an_async_handler_is_awaited_after_the_import(monkeypatch: pytest.MonkeyPatch) -> None:
    fresh = Fresh(monkeypatch)
    first = fresh.begin(heartbeat_frame())
    fresh.row.load()

    async def later(*_: object) -> HeartbeatResponse:
        return HeartbeatResponse(throttle_time_ms=5)

    fresh.row.handle, fresh.row.handle_frame = later, None
    monkeypatch.setattr(ServedApi, "load", lambda row: None)
    assert heartbeat_response(await first.finish()).throttle_time_ms == 5
