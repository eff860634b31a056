"""The caches of the Heartbeat handler. tests/broker/coordinator/group/ tests what a heartbeat does."""

from types import SimpleNamespace

import pytest

from pykbroker.broker.dispatch.dispatcher import Dispatcher
from pykbroker.broker.dispatch.served import SERVED
from pykbroker.broker.handlers.broker.heartbeat import MAX_CACHED_BYTES
from pykbroker.broker.request import RequestContext
from pykbroker.errors import MalformedFrame
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.headers import encode_request_header
from pykbroker.protocol.messages.heartbeat import HeartbeatRequest, HeartbeatResponse

REQUEST = HeartbeatRequest(group_id="g", generation_id=3, member_id="m")


class Member:
    """A connection to a coordinator that records its requests and responds with `code`."""

    def __init__(self) -> None:
        self.code = ErrorCode.NONE
        self.seen: list[HeartbeatRequest] = []
        broker = SimpleNamespace(authorizer=None, groups=SimpleNamespace(heartbeat=self._heartbeat))
        dispatcher = Dispatcher(broker, {ApiKey.HEARTBEAT: SERVED[ApiKey.HEARTBEAT]})
        dispatcher.apis[ApiKey.HEARTBEAT].load()
        self.session = dispatcher.open_session("LISTENER", "PLAINTEXT", ("10.1.2.3", 5), ("10.0.0.1", 9092))

    def _heartbeat(self, ctx: RequestContext, request: HeartbeatRequest) -> HeartbeatResponse:
        self.seen.append(request)
        return HeartbeatResponse(error_code=self.code)

    def send(self, request: HeartbeatRequest, version: int = 4, correlation_id: int = 1) -> object:
        return self.session.begin(frame_of(request, version, correlation_id), 0)


def frame_of(request: HeartbeatRequest, version: int, correlation_id: int) -> memoryview:
    out = bytearray()
    encode_request_header(out, ApiKey.HEARTBEAT, version, correlation_id, "me")
    request.encode_into(out, version)
    return memoryview(out)


@pytest.mark.parametrize(("version", "size"), [(0, 6), (1, 10), (2, 10), (3, 10), (4, 12)])
def test_each_success_has_its_own_frame(version: int, size: int) -> None:
    member = Member()
    responses = [member.send(REQUEST, version, correlation_id) for correlation_id in (1, 2)]
    assert responses == [bytes([0, 0, 0, size, 0, 0, 0, number]) + bytes(size - 4) for number in (1, 2)]


def test_a_repeated_request_is_decoded_once_but_checked_each_time() -> None:
    member = Member()
    assert member.send(REQUEST, 0) == bytes.fromhex("00000006 00000001 0000")
    member.code = ErrorCode.REBALANCE_IN_PROGRESS
    assert member.send(REQUEST, 0, 2) == bytes.fromhex("00000006 00000002 001b")
    member.send(HeartbeatRequest(group_id="g", generation_id=4, member_id="m"), 0)
    assert member.seen[0] is member.seen[1]
    assert [request.generation_id for request in member.seen] == [3, 3, 4]


def test_a_long_request_is_not_cached() -> None:
    member, request = Member(), HeartbeatRequest(group_id="g" * MAX_CACHED_BYTES)
    member.send(request)
    member.send(request)
    assert member.seen == [request, request]
    assert member.seen[0] is not member.seen[1]


def test_a_malformed_request_names_the_position_in_the_frame() -> None:
    frame = frame_of(REQUEST, 0, 1)
    with pytest.raises(MalformedFrame, match=rf"MemberId.* {len(frame) - 1}\b"):
        Member().session.begin(frame[:-1], 0)
