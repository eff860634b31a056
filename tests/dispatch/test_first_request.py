"""The first request of an API waits until a thread has imported its code; all others are answered at once."""

from typing import Any

import pytest

from pykbroker.dispatch.dispatcher import Dispatcher
from pykbroker.dispatch.responses import FirstRequest
from pykbroker.dispatch.served import SERVED, ServedApi
from pykbroker.errors import MalformedFrame
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.messages.heartbeat import HeartbeatResponse
from tests.dispatch.test_dispatcher import heartbeat_answer, heartbeat_frame


class Fresh(Dispatcher):
    """Its handler answers with how often it has been asked."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        super().__init__(None, {ApiKey.HEARTBEAT: SERVED[ApiKey.HEARTBEAT]})
        self.row = self.apis[ApiKey.HEARTBEAT]
        self.session = self.open_session("LISTENER", "PLAINTEXT", ("10.1.2.3", 5), ("10.0.0.1", 9092))
        load = ServedApi.load

        def load_with_another_handler(row: ServedApi) -> None:
            load(row)
            row.handle = lambda *_: HeartbeatResponse(throttle_time_ms=sum(self.row.requests))

        monkeypatch.setattr(ServedApi, "load", load_with_another_handler)

    def begin(self, frame: memoryview) -> Any:
        return self.session.begin(frame, 0.0)


async def test_it_is_answered_when_the_code_is_there(monkeypatch: pytest.MonkeyPatch) -> None:
    fresh = Fresh(monkeypatch)
    first = fresh.begin(heartbeat_frame())
    assert isinstance(first, FirstRequest)
    assert fresh.session.last_request == "Heartbeat v4 #77"
    assert not fresh.row.loaded
    assert heartbeat_answer(await first.finish()).throttle_time_ms == 1
    assert heartbeat_answer(fresh.begin(heartbeat_frame())).throttle_time_ms == 2


async def test_two_may_come_first(monkeypatch: pytest.MonkeyPatch) -> None:
    fresh = Fresh(monkeypatch)
    waiting = [fresh.begin(heartbeat_frame()) for _ in range(2)]
    assert [heartbeat_answer(await first.finish()).throttle_time_ms for first in waiting] == [1, 2]


async def test_a_damaged_one_closes_the_connection(monkeypatch: pytest.MonkeyPatch) -> None:
    fresh = Fresh(monkeypatch)
    first = fresh.begin(heartbeat_frame()[:-3])
    with pytest.raises(MalformedFrame, match="Heartbeat v4 #77"):
        await first.finish()


async def test_one_that_waits_is_waited_for(monkeypatch: pytest.MonkeyPatch) -> None:
    fresh = Fresh(monkeypatch)
    first = fresh.begin(heartbeat_frame())
    fresh.row.load()

    async def later(*_: object) -> HeartbeatResponse:
        return HeartbeatResponse(throttle_time_ms=5)

    fresh.row.handle = later
    monkeypatch.setattr(ServedApi, "load", lambda row: None)
    assert heartbeat_answer(await first.finish()).throttle_time_ms == 5
