"""The event loop keeps running while very large requests and responses are decoded, handled and encoded."""

import gc
import logging
import threading
import weakref
from collections.abc import Callable
from typing import Any

import pytest
import trio

from pykbroker.broker.dispatch.responses import LARGE_REQUEST, MANY_ENTRIES, LargeRequest, Suspended
from pykbroker.broker.handlers.large_messages import GcTuning, count_entries, free_gradually
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.describe_groups import DescribedGroup, DescribeGroupsRequest, DescribeGroupsResponse
from pykbroker.protocol.messages.offset_for_leader_epoch import (
    EpochEndOffset,
    OffsetForLeaderEpochResponse,
    OffsetForLeaderTopicResult,
)
from tests.broker.dispatch.test_dispatcher import frame, open_session

VERSION = 6
GROUPS = [f"a group {number}" for number in range(LARGE_REQUEST // 10)]
LARGE = DescribeGroupsRequest(groups=GROUPS)
SMALL = DescribeGroupsRequest(groups=["g"])


def framed(request: Message) -> memoryview:
    return memoryview(bytearray(frame(ApiKey.DESCRIBE_GROUPS, VERSION, request)))


def rows(answer: Any) -> list[DescribedGroup]:
    response, end = DescribeGroupsResponse.decode(bytes(answer), VERSION, 9)
    assert end == len(answer)
    return response.groups


class Threads:
    """Records the threads in which requests are decoded and responses are encoded."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.decoding: list[threading.Thread] = []
        self.encoding: list[threading.Thread] = []
        self._watch(monkeypatch, DescribeGroupsRequest, "decode", self.decoding)
        self._watch(monkeypatch, DescribeGroupsResponse, "encode_into", self.encoding)

    def _watch(self, monkeypatch: pytest.MonkeyPatch, owner: type, name: str, seen: list[threading.Thread]) -> None:
        original: Callable[..., Any] = getattr(owner, name)

        def watched(*args: Any) -> Any:
            seen.append(threading.current_thread())
            return original(*args)

        monkeypatch.setattr(owner, name, staticmethod(watched) if name == "decode" else watched)


@pytest.fixture
def threads(monkeypatch: pytest.MonkeyPatch) -> Threads:
    return Threads(monkeypatch)


async def echo(broker: Any, ctx: RequestContext, request: DescribeGroupsRequest) -> DescribeGroupsResponse:
    return DescribeGroupsResponse(groups=[DescribedGroup(group_id=group_id) for group_id in request.groups])


async def test_a_large_request_is_decoded_and_encoded_in_threads(threads: Threads) -> None:
    buffer = framed(LARGE)
    begun = open_session(ApiKey.DESCRIBE_GROUPS, handle=echo).begin(buffer, 0)
    assert isinstance(begun, LargeRequest)
    assert not begun.keeps_frame
    buffer[:] = bytes(len(buffer))  # the buffer is reused by another connection
    assert [row.group_id for row in rows(await begun.finish())] == GROUPS
    assert threading.main_thread() not in threads.decoding + threads.encoding


async def test_a_large_response_to_a_small_request_is_encoded_in_a_thread(threads: Threads) -> None:
    async def handle(broker: Any, ctx: RequestContext, request: Any) -> Any:
        await trio.lowlevel.checkpoint()
        return DescribeGroupsResponse(groups=[DescribedGroup()] * MANY_ENTRIES)

    begun = open_session(ApiKey.DESCRIBE_GROUPS, handle=handle).begin(framed(SMALL), 0)
    assert isinstance(begun, Suspended)
    assert len(rows(await begun.finish())) == MANY_ENTRIES
    assert threads.decoding == [threading.main_thread()]
    assert threads.encoding != [threading.main_thread()]


async def test_small_requests_and_responses_need_no_thread(threads: Threads) -> None:
    async def handle(broker: Any, ctx: RequestContext, request: Any) -> Any:
        await trio.lowlevel.checkpoint()
        return DescribeGroupsResponse(groups=[DescribedGroup()] * 100)

    begun = open_session(ApiKey.DESCRIBE_GROUPS, handle=handle).begin(framed(SMALL), 0)
    assert isinstance(begun, Suspended)
    await begun.finish()
    assert [*threads.decoding, *threads.encoding] == [threading.main_thread()] * 2


@pytest.mark.parametrize("late", [False, True])
async def test_a_handler_error_is_returned_for_every_entry(late: bool, caplog: pytest.LogCaptureFixture) -> None:
    async def handle(broker: Any, ctx: RequestContext, request: Any) -> Any:
        if late:
            await trio.lowlevel.checkpoint()
        raise KafkaError(ErrorCode.COORDINATOR_NOT_AVAILABLE)

    begun = open_session(ApiKey.DESCRIBE_GROUPS, handle=handle).begin(framed(LARGE), 0)
    assert isinstance(begun, LargeRequest)
    with caplog.at_level(logging.INFO):
        answer = rows(await begun.finish())
    assert {row.error_code for row in answer} == {ErrorCode.COORDINATOR_NOT_AVAILABLE}
    assert len(answer) == len(GROUPS)
    assert not caplog.records


async def test_a_malformed_large_request_closes_its_connection() -> None:
    begun = open_session(ApiKey.DESCRIBE_GROUPS, handle=echo).begin(framed(LARGE)[:-5], 0)
    assert isinstance(begun, LargeRequest)
    with pytest.raises(MalformedFrame, match=r"^DescribeGroups v6 #77: "):
        await begun.finish()


async def test_old_generation_gc_is_deferred_during_large_requests() -> None:
    before = gc.get_threshold()
    seen = []
    second = trio.Event()

    async def handle(broker: Any, ctx: RequestContext, request: DescribeGroupsRequest) -> DescribeGroupsResponse:
        seen.append(gc.get_threshold())
        if len(seen) == 1:
            await second.wait()
        second.set()
        return DescribeGroupsResponse()

    async def ask() -> None:
        begun = open_session(ApiKey.DESCRIBE_GROUPS, handle=handle).begin(framed(LARGE), 0)
        assert isinstance(begun, LargeRequest)
        await begun.finish()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(ask)
        nursery.start_soon(ask)
    assert seen == [(min(before[0], GcTuning.YOUNG), GcTuning.RARELY, GcTuning.RARELY)] * 2
    assert gc.get_threshold() == before


@pytest.mark.parametrize(("overdue", "expected"), [(0, []), (1, [1])])
def test_a_deferred_collection_runs_when_the_large_request_ends(
    monkeypatch: pytest.MonkeyPatch, overdue: int, expected: list[int]
) -> None:
    """Otherwise a later request pays for the objects that many large requests have left."""
    generations: list[int] = []
    young_collections = gc.get_threshold()[1] + overdue
    with monkeypatch.context() as patch, GcTuning():
        patch.setattr(gc, "get_count", lambda: (0, young_collections, 0))
        patch.setattr(gc, "collect", generations.append)
    assert generations == expected


@pytest.mark.parametrize(("topics", "partitions"), [(1, 6000), (6, 1000), (100, 60), (3000, 2), (3000, 0)])
def test_count_rows_includes_nested_entries(topics: int, partitions: int) -> None:
    topic = OffsetForLeaderTopicResult(topic="t", partitions=[EpochEndOffset()] * partitions)
    response = OffsetForLeaderEpochResponse(topics=[topic] * topics)
    assert count_entries(response) == topics * (1 + partitions)


def test_free_gradually_does_not_empty_lists_that_are_still_referenced() -> None:
    """Other code may keep a list, as a group keeps the data that its members sent."""
    kept = [DescribedGroup(group_id=group_id) for group_id in GROUPS]
    only_ours = weakref.ref(thread := threading.Thread())
    messages = [DescribeGroupsResponse(groups=kept), DescribeGroupsRequest(groups=[thread]), None]
    del thread
    free_gradually(messages)
    assert messages == []
    assert [row.group_id for row in kept] == GROUPS
    assert only_ours() is None
