"""Every path from a request frame to a response, to no response, or to a closed connection."""

import logging
import struct
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest
import trio
import trio.testing

from pykbroker.broker.dispatch.dispatcher import Dispatcher
from pykbroker.broker.dispatch.responses import LARGE_REQUEST, Suspended, encode_response_frame
from pykbroker.broker.dispatch.served import FORWARDED, SERVED, TELEMETRY, ServedApi, advertised
from pykbroker.broker.dispatch.session import Session
from pykbroker.broker.handlers.errors import UNEXPECTED
from pykbroker.broker.request import ANONYMOUS, RawResponse, RequestContext
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.headers import encode_request_header
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.create_topics import CreatableTopicResult, CreateTopicsRequest, CreateTopicsResponse
from pykbroker.protocol.messages.delete_records import DeleteRecordsRequest, DeleteRecordsTopic
from pykbroker.protocol.messages.describe_cluster import DescribeClusterBroker, DescribeClusterResponse
from pykbroker.protocol.messages.heartbeat import HeartbeatRequest, HeartbeatResponse

HEARTBEAT = HeartbeatRequest(group_id="g", generation_id=3, member_id="m")
VERSION = 4
Handle = Callable[[Any, RequestContext, Any], Any]


def frame(key: int, version: int, request: Message, client_id: str | None = "me", correlation_id: int = 77) -> bytes:
    out = bytearray()
    encode_request_header(out, ApiKey(key), version, correlation_id, client_id)
    request.encode_into(out, version)
    return bytes(out)


def heartbeat_frame(**header: Any) -> memoryview:
    return memoryview(bytearray(frame(ApiKey.HEARTBEAT, VERSION, HEARTBEAT, **header)))


def open_session(served: ApiKey = ApiKey.HEARTBEAT, broker: Any = None, **changes: Any) -> Session:
    """Opens a session on a dispatcher that serves one API. `changes` override attributes of its ServedApi."""
    dispatcher = Dispatcher(broker, {served: SERVED[served]})
    row = dispatcher.apis[served]
    row.load()
    if "handle" in changes:
        row.handle_frame = row.handle_large = None
    for name, value in changes.items():
        setattr(row, name, value)
    return dispatcher.open_session("LISTENER", "PLAINTEXT", ("10.1.2.3", 5), ("10.0.0.1", 9092))


def heartbeat_response(answer: object) -> HeartbeatResponse:
    assert isinstance(answer, bytearray)
    length, correlation_id, tags = struct.unpack_from(">iib", answer)
    assert (length, correlation_id, tags) == (len(answer) - 4, 77, 0)
    response, position = HeartbeatResponse.decode(answer, VERSION, 9)
    assert position == len(answer)
    return response


def handler(result: object = None, error: Exception | None = None) -> Handle:
    def handle(broker: Any, ctx: RequestContext, request: Any) -> Any:
        if error is not None:
            raise error
        return result

    return handle


# The API table


def test_served_apis_are_advertised_with_kafkas_version_ranges() -> None:
    rows = {key: (low, high) for key, low, high in advertised()}
    assert set(rows) == set(SERVED)
    assert rows.pop(ApiKey.PRODUCE)[0] == 0  # advertised but rejected: KAFKA-18659
    for key, (low, high) in rows.items():
        info = API_TABLE[ApiKey(key)]
        assert (low, high) == (info.min_version, info.max_version)


def test_all_broker_apis_except_telemetry_are_served_by_default() -> None:
    """Clients push no metrics if GetTelemetrySubscriptions is not advertised."""
    of_brokers = {ApiKey(key) for key, info in API_TABLE.items() if "broker" in info.listeners}
    assert of_brokers - set(SERVED) == set(TELEMETRY)
    assert len(SERVED) == 77


def test_unstable_versions_are_advertised_when_enabled() -> None:
    unstable = {key: high for key, _, high in advertised(unstable=True)}
    for key, _, high in advertised():
        info = API_TABLE[ApiKey(key)]
        assert unstable[key] == info.latest_version >= high


@pytest.mark.parametrize("key", sorted({**SERVED, **TELEMETRY}), ids=lambda key: key.name)
def test_every_served_api_has_its_messages_and_its_handler(key: ApiKey) -> None:
    row = Dispatcher(SimpleNamespace(), {**SERVED, **TELEMETRY}).apis[key]
    row.load()
    assert key == row.request_class.API_KEY
    assert row.response_class.__name__ == f"{row.name}Response"
    assert callable(row.handle_frame or row.handle)
    if row.module != FORWARDED:
        module = (row.handle_frame or row.handle).__module__
        assert module == f"pykbroker.broker.handlers.broker.{row.module}"


# Successful requests


def test_the_handler_gets_the_request_and_its_context() -> None:
    seen = []

    def handle(broker: Any, ctx: RequestContext, request: Any) -> Any:
        seen.append((broker, ctx, request))
        return HeartbeatResponse(throttle_time_ms=12)

    session = open_session(handle=handle, broker="the broker")
    assert heartbeat_response(session.begin(heartbeat_frame(), 4.5)).throttle_time_ms == 12
    ((broker, ctx, request),) = seen
    assert broker == "the broker"
    assert request == HEARTBEAT
    assert (ctx.api_key, ctx.api_version, ctx.correlation_id, ctx.client_id) == (12, VERSION, 77, "me")
    assert (ctx.client_host, ctx.client_port, ctx.local_host, ctx.local_port) == ("10.1.2.3", 5, "10.0.0.1", 9092)
    assert (ctx.listener_name, ctx.principal, ctx.received_at) == ("LISTENER", ANONYMOUS, 4.5)
    assert session.last_request == "Heartbeat v4 #77"


@pytest.mark.parametrize("client_id", ["a", "b", None, "", "ü" * 40])
def test_the_client_id_may_change_from_request_to_request(client_id: str | None) -> None:
    seen = []

    def handle(broker: Any, ctx: RequestContext, request: Any) -> Any:
        seen.append(ctx.client_id)
        return HeartbeatResponse()

    session = open_session(handle=handle)
    for one in ("a", client_id, client_id, "a"):
        session.begin(heartbeat_frame(client_id=one), 0)
    assert seen == ["a", client_id, client_id, "a"]


def test_invalid_utf8_in_a_client_id_is_replaced_as_in_java() -> None:
    seen = []

    def handle(broker: Any, ctx: RequestContext, request: Any) -> Any:
        seen.append(ctx.client_id)
        return HeartbeatResponse()

    raw = bytes(heartbeat_frame(client_id="xy")).replace(b"xy", b"\xffy", 1)
    open_session(handle=handle).begin(memoryview(bytearray(raw)), 0)
    assert seen == ["\ufffdy"]


def test_tagged_fields_of_the_header_are_skipped() -> None:
    raw = bytes(heartbeat_frame())
    position = 10 + len("me")
    assert raw[position] == 0
    tagged = raw[:position] + bytes([1, 9, 2, 0xAB, 0xCD]) + raw[position + 1 :]
    session = open_session(handle=handler(HeartbeatResponse(throttle_time_ms=1)))
    assert heartbeat_response(session.begin(memoryview(bytearray(tagged)), 0)).throttle_time_ms == 1


def test_bytes_after_the_request_are_tolerated() -> None:
    session = open_session(handle=handler(HeartbeatResponse()))
    assert heartbeat_response(session.begin(memoryview(bytearray(heartbeat_frame()) + b"more"), 0)).error_code == 0


def test_no_response_is_sent_if_the_handler_returns_none() -> None:
    assert open_session(handle=handler(None)).begin(heartbeat_frame(), 0) is None


def test_raw_response_parts_follow_the_header_unchanged() -> None:
    region = SimpleNamespace(file=None, position=0, length=1000)
    raw = RawResponse([b"abc", region])
    answer = open_session(handle=handler(raw)).begin(heartbeat_frame(), 0)
    assert isinstance(answer, tuple)
    (header, *parts), size = answer
    assert parts == [b"abc", region]
    assert size == len(header) + 1003
    assert bytes(header) == struct.pack(">iib", size - 4, 77, 0)


def test_a_raw_response_may_give_its_own_size() -> None:
    answer = open_session(handle=handler(RawResponse([b"abc"], 3))).begin(heartbeat_frame(), 0)
    assert isinstance(answer, tuple)
    assert answer[1] == 9 + 3


def test_requests_are_counted() -> None:
    dispatcher = Dispatcher(None, {ApiKey.HEARTBEAT: "heartbeat"})
    dispatcher.apis[ApiKey.HEARTBEAT].load()
    dispatcher.apis[ApiKey.HEARTBEAT].handle_frame = lambda *_: HeartbeatResponse()
    for _ in range(3):
        dispatcher.open_session("L", "PLAINTEXT", ("h", 1), ("h", 2)).begin(heartbeat_frame(), 0)
    assert sum(dispatcher.apis[ApiKey.HEARTBEAT].requests) == 3


# Errors


@pytest.mark.parametrize("suspends", [False, True], ids=["at once", "after waiting"])
async def test_a_kafka_error_becomes_the_apis_error_response(suspends: bool, caplog: pytest.LogCaptureFixture) -> None:
    error = KafkaError(ErrorCode.REBALANCE_IN_PROGRESS, "soon")

    async def later(broker: Any, ctx: RequestContext, request: Any) -> Any:
        await trio.lowlevel.checkpoint()
        raise error

    answer = open_session(handle=later if suspends else handler(error=error)).begin(heartbeat_frame(), 0)
    if suspends:
        assert isinstance(answer, Suspended)
        answer = await answer.finish()
    assert heartbeat_response(answer).error_code == ErrorCode.REBALANCE_IN_PROGRESS
    assert not [record for record in caplog.records if record.levelno > logging.DEBUG]


@pytest.mark.parametrize("suspends", [False, True], ids=["at once", "after waiting"])
async def test_a_bug_is_an_unknown_server_error_with_one_traceback(
    suspends: bool, caplog: pytest.LogCaptureFixture
) -> None:
    error = ZeroDivisionError()

    async def later(broker: Any, ctx: RequestContext, request: Any) -> Any:
        await trio.lowlevel.checkpoint()
        raise error

    answer = open_session(handle=later if suspends else handler(error=error)).begin(heartbeat_frame(), 0)
    if suspends:
        assert isinstance(answer, Suspended)
        answer = await answer.finish()
    assert heartbeat_response(answer).error_code == ErrorCode.UNKNOWN_SERVER_ERROR
    (record,) = caplog.records
    assert record.levelno == logging.ERROR
    assert record.exc_info is not None
    assert record.getMessage() == "Heartbeat v4 #77 from connection from 10.1.2.3:5 on LISTENER failed"


def test_a_response_that_cannot_be_encoded_is_a_bug_too(caplog: pytest.LogCaptureFixture) -> None:
    answer = open_session(handle=handler(HeartbeatResponse(throttle_time_ms="late"))).begin(heartbeat_frame(), 0)
    assert heartbeat_response(answer).error_code == ErrorCode.UNKNOWN_SERVER_ERROR
    assert len(caplog.records) == 1


def test_a_field_that_the_version_lacks_is_logged_as_a_bug(caplog: pytest.LogCaptureFixture) -> None:
    unencodable = DescribeClusterResponse(brokers=[DescribeClusterBroker(is_fenced=True)])
    api = ServedApi(API_TABLE[ApiKey.DESCRIBE_CLUSTER], "describe_cluster", unstable=False)
    with pytest.raises(KafkaError, match="is_fenced is set but does not exist in version 1"):
        encode_response_frame(api, RequestContext(ApiKey.DESCRIBE_CLUSTER, 1, 77), unencodable)
    (record,) = caplog.records
    assert (record.levelname, record.message) == ("ERROR", "The response to DescribeCluster v1 #77 cannot be encoded")


def test_a_handler_may_build_its_own_error_response() -> None:
    def error_response(request: Any, error: KafkaError, version: int) -> Message:
        return HeartbeatResponse(throttle_time_ms=len(request.group_id), error_code=error.code + version)

    error = KafkaError(ErrorCode.UNKNOWN_MEMBER_ID)
    session = open_session(handle=handler(error=error), error_response=error_response)
    response = heartbeat_response(session.begin(heartbeat_frame(), 0))
    assert (response.throttle_time_ms, response.error_code) == (1, ErrorCode.UNKNOWN_MEMBER_ID + VERSION)


def test_an_unexpected_exceptions_text_is_not_sent_to_the_client() -> None:
    told = []

    def error_response(request: Any, error: KafkaError, version: int) -> Message:
        told.append((error.code, error.message))
        return HeartbeatResponse()

    open_session(handle=handler(error=ValueError("secret")), error_response=error_response).begin(heartbeat_frame(), 0)
    assert told == [(ErrorCode.UNKNOWN_SERVER_ERROR, UNEXPECTED)]


def test_an_error_closes_the_connection_if_the_response_has_no_error_field() -> None:
    topics = [DeleteRecordsTopic(name="t")]
    raw = bytearray(frame(ApiKey.DELETE_RECORDS, 2, DeleteRecordsRequest(topics=topics, timeout_ms=1)))
    session = open_session(
        ApiKey.DELETE_RECORDS, handle=handler(error=KafkaError(ErrorCode.NOT_CONTROLLER)), error_response=None
    )
    with pytest.raises(MalformedFrame, match="DeleteRecordsResponse v2 has no error_code field for NOT_CONTROLLER"):
        session.begin(memoryview(raw), 0)


# Requests that wait


async def test_a_waiting_request_gets_its_response_when_it_completes() -> None:
    gate = trio.Event()
    finished = []

    async def handle(broker: Any, ctx: RequestContext, request: Any) -> Any:
        await gate.wait()
        return HeartbeatResponse(throttle_time_ms=5)

    async def finish(suspended: Suspended) -> None:
        finished.append(await suspended.finish())

    session = open_session(handle=handle)
    async with trio.open_nursery() as nursery:

        async def connection() -> None:
            suspended = session.begin(heartbeat_frame(), 0)
            assert isinstance(suspended, Suspended)
            assert not suspended.keeps_frame
            await finish(suspended)

        nursery.start_soon(connection)
        await trio.testing.wait_all_tasks_blocked()
        assert finished == []
        gate.set()
    assert heartbeat_response(finished[0]).throttle_time_ms == 5


async def test_a_request_may_wait_more_than_once() -> None:
    async def handle(broker: Any, ctx: RequestContext, request: Any) -> Any:
        for _ in range(3):
            await trio.lowlevel.checkpoint()
        return HeartbeatResponse()

    suspended = open_session(handle=handle).begin(heartbeat_frame(), 0)
    assert isinstance(suspended, Suspended)
    assert heartbeat_response(await suspended.finish()).error_code == 0


async def test_an_async_handler_does_not_start_before_finish_is_awaited() -> None:
    begun = []

    async def handle(broker: Any, ctx: RequestContext, request: Any) -> Any:
        begun.append(ctx)
        return HeartbeatResponse()

    suspended = open_session(handle=handle).begin(heartbeat_frame(), 0)
    assert isinstance(suspended, Suspended)
    assert not begun
    await suspended.finish()
    assert begun


async def test_a_cancelled_request_cleans_up_and_gets_no_response() -> None:
    left = []

    async def handle(broker: Any, ctx: RequestContext, request: Any) -> Any:
        try:
            await trio.sleep_forever()
        finally:
            left.append(ctx.correlation_id)

    with trio.CancelScope() as scope:
        suspended = open_session(handle=handle).begin(heartbeat_frame(), 0)
        assert isinstance(suspended, Suspended)
        scope.cancel()
        await suspended.finish()
    assert scope.cancelled_caught
    assert left == [77]


async def test_an_async_handler_may_find_the_request_malformed() -> None:
    async def handle(broker: Any, ctx: RequestContext, request: Any) -> Any:
        await trio.lowlevel.checkpoint()
        raise MalformedFrame("odd")

    suspended = open_session(handle=handle).begin(heartbeat_frame(), 0)
    assert isinstance(suspended, Suspended)
    with pytest.raises(MalformedFrame, match=r"^Heartbeat v4 #77: odd$"):
        await suspended.finish()


# The fast path: handlers that decode the frame themselves


def test_a_fast_handler_gets_the_frame_and_the_body_position() -> None:
    seen = []

    def handle_frame(broker: Any, ctx: RequestContext, given: memoryview, position: int) -> Any:
        request, _ = HeartbeatRequest.decode(given, ctx.api_version, position)
        seen.append(request)
        return RawResponse([b"raw"])

    answer = open_session(handle_frame=handle_frame).begin(heartbeat_frame(), 0)
    assert isinstance(answer, tuple)
    assert answer[0][1:] == [b"raw"]
    assert seen == [HEARTBEAT]


def test_a_fast_handler_may_return_no_response() -> None:
    assert open_session(handle_frame=lambda *_: None).begin(heartbeat_frame(), 0) is None


def test_a_fast_handlers_error_becomes_the_apis_error_response() -> None:
    def handle_frame(*_: Any) -> Any:
        raise KafkaError(ErrorCode.GROUP_ID_NOT_FOUND)

    answer = open_session(handle_frame=handle_frame).begin(heartbeat_frame(), 0)
    assert heartbeat_response(answer).error_code == ErrorCode.GROUP_ID_NOT_FOUND


@pytest.mark.parametrize("keeps_frame", [True, False])
async def test_a_fast_handlers_late_error_survives_reuse_of_the_buffer(keeps_frame: bool) -> None:
    async def later() -> Any:
        await trio.lowlevel.checkpoint()
        raise KafkaError(ErrorCode.GROUP_ID_NOT_FOUND)

    given = heartbeat_frame()
    suspended = open_session(handle_frame=lambda *_: later(), keeps_frame=keeps_frame).begin(given, 0)
    assert isinstance(suspended, Suspended)
    assert suspended.keeps_frame is keeps_frame
    if not keeps_frame:
        given[:] = bytes(len(given))  # the buffer is reused by another connection
    assert heartbeat_response(await suspended.finish()).error_code == ErrorCode.GROUP_ID_NOT_FOUND


# Forwarding


async def test_controller_requests_are_forwarded_unchanged() -> None:
    asked = []

    async def forward(ctx: RequestContext, request: Message) -> Message:
        asked.append((ctx.correlation_id, request))
        await trio.lowlevel.checkpoint()
        return CreateTopicsResponse(throttle_time_ms=3)

    link = SimpleNamespace(forward=forward, directories_reported=trio.lowlevel.checkpoint)
    request = CreateTopicsRequest(timeout_ms=9)
    session = open_session(ApiKey.CREATE_TOPICS, SimpleNamespace(controller=link))
    suspended = session.begin(memoryview(bytearray(frame(ApiKey.CREATE_TOPICS, 7, request))), 0)
    assert isinstance(suspended, Suspended)
    answer = await suspended.finish()
    assert isinstance(answer, bytearray)
    response, _ = CreateTopicsResponse.decode(answer, 7, 9)
    assert response.throttle_time_ms == 3
    assert asked == [(77, request)]


def test_last_request_has_a_placeholder_before_the_first_request() -> None:
    assert open_session().last_request == "the first bytes"


def test_an_overlong_error_message_is_truncated_in_the_response() -> None:
    """Found by the fuzzer: an error message that quotes a topic name of 32,767 bytes cannot be encoded."""
    rows = [CreatableTopicResult(name="a", error_message="'" + "a" * 32_767 + "'")]
    session = open_session(
        ApiKey.CREATE_TOPICS, handle=handler(CreateTopicsResponse(topics=rows)), error_response=lambda *_: None
    )
    raw = frame(ApiKey.CREATE_TOPICS, 2, CreateTopicsRequest())
    answer = session.begin(memoryview(bytearray(raw)), 0.0)
    assert isinstance(answer, bytearray)
    response, position = CreateTopicsResponse.decode(answer, 2, 8)
    assert position == len(answer)
    assert response.topics[0].error_message.endswith("…")


# Cached responses, which depend only on the metadata


def test_a_response_is_cached_until_its_basis_changes() -> None:
    asked = []
    basis = ["image 1"]

    def handle(broker: Any, ctx: RequestContext, request: Any) -> Any:
        asked.append(ctx.correlation_id)
        return HeartbeatResponse(throttle_time_ms=len(asked))

    dispatcher = Dispatcher(None, {ApiKey.HEARTBEAT: "heartbeat"})
    row = dispatcher.apis[ApiKey.HEARTBEAT]
    row.load()
    row.handle, row.handle_frame, row.basis = handle, None, lambda _: basis[0]

    def ask(listener: str = "L", host: str = "h", local: str = "l") -> int:
        session = dispatcher.open_session(listener, "PLAINTEXT", (host, 1), (local, 2))
        return heartbeat_response(session.begin(heartbeat_frame(), 0)).throttle_time_ms

    assert [ask(), ask(), ask()] == [1, 1, 1]
    assert [ask("other"), ask(host="other"), ask(local="other"), ask()] == [2, 3, 4, 1]
    basis[0] = "image 2"
    assert [ask(), ask()] == [5, 5]
    # One response is cached for each variant of a request.
    drawn = iter([0, 1, 0, 1])
    row.variant = lambda _, response: next(drawn) if response is None else response.throttle_time_ms % 2
    basis[0] = "image 3"
    assert [ask(), ask(), ask(), ask()] == [6, 7, 6, 7]


def test_a_cached_response_gets_the_requests_correlation_id() -> None:
    session = open_session(handle=handler(HeartbeatResponse()), basis=lambda _: "image")
    for correlation_id in (5, 6):
        answer = session.begin(heartbeat_frame(correlation_id=correlation_id), 0)
        assert isinstance(answer, bytearray)
        assert struct.unpack_from(">ii", answer) == (len(answer) - 4, correlation_id)


async def test_responses_of_async_handlers_are_not_cached() -> None:
    times = []

    async def handle(broker: Any, ctx: RequestContext, request: Any) -> Any:
        times.append(1)
        return HeartbeatResponse()

    session = open_session(handle=handle, basis=lambda _: "image")
    for _ in range(2):
        suspended = session.begin(heartbeat_frame(), 0)
        assert isinstance(suspended, Suspended)
        await suspended.finish()
    assert len(times) == 2


@pytest.mark.parametrize("size", [1, LARGE_REQUEST // 2 + 1], ids=["small", "large"])
@pytest.mark.parametrize(("api", "is_work"), [(ApiKey.LEAVE_GROUP, True), (ApiKey.SYNC_GROUP, False)])
async def test_a_handler_is_unfinished_work_unless_it_waits_for_other_clients(api, is_work, size) -> None:
    seen = []

    async def handle(*_: object) -> Message:
        seen.append(session.has_unfinished_work)
        return session.apis[api].response_class()

    session = open_session(api, handle=handle)
    request = session.apis[api].request_class(group_id="g" * size, member_id="m" * size)
    await session.begin(memoryview(frame(api, 0, request)), 0.0).finish()
    assert (seen, session.has_unfinished_work) == ([is_work], False)
