"""Requests of clients with quotas: what is counted, the throttle time in the response, and how long reading pauses."""

import struct
from importlib import import_module
from types import SimpleNamespace
from typing import Any

import pytest
import trio

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.controller.apis import SERVED_BY_CONTROLLER
from pykbroker.broker.dispatch.dispatcher import Dispatcher
from pykbroker.broker.dispatch.metered_request import MeteredRequest, is_for_nodes
from pykbroker.broker.dispatch.responses import LARGE_REQUEST
from pykbroker.broker.dispatch.served import FORWARDED, SERVED
from pykbroker.broker.dispatch.session import Session
from pykbroker.broker.handlers.authorization import require_cluster
from pykbroker.broker.quota.quota_managers import QuotaManagers
from pykbroker.broker.security.authorizer import StandardAuthorizer
from pykbroker.clock import ManualClock
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.enums import AclOperation
from pykbroker.protocol.headers import encode_request_header
from pykbroker.protocol.message import Message
from pykbroker.protocol.message_classes import response_class
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from pykbroker.protocol.messages.create_topics import CreateTopicsRequest, CreateTopicsResponse
from pykbroker.protocol.messages.heartbeat import HeartbeatRequest, HeartbeatResponse
from pykbroker.protocol.messages.list_groups import ListedGroup, ListGroupsRequest, ListGroupsResponse
from pykbroker.protocol.messages.produce import ProduceRequest
from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest, SaslHandshakeResponse
from pykbroker.protocol.messages.share_fetch import (
    PartitionData,
    ShareFetchableTopicResponse,
    ShareFetchRequest,
    ShareFetchResponse,
)
from pykbroker.protocol.messages.write_txn_markers import WriteTxnMarkersRequest, WriteTxnMarkersResponse


class Metered:
    """A dispatcher whose handlers return `response` after `seconds`. The quotas apply to client id `me`."""

    def __init__(self, response: Message | None = None, seconds: float = 0.0, **quotas: float) -> None:
        self.clock = ManualClock()
        self.seconds = seconds
        self.response = response
        broker = SimpleNamespace(controller=self)
        self.dispatcher = Dispatcher(broker, SERVED)
        self.dispatcher.enforce(QuotaManagers(BrokerConfig({}), self.clock))
        self.dispatcher.quotas.update({(("client-id", "me"),): quotas})
        self.session: Session = self.dispatcher.open_session("L", "PLAINTEXT", ("10.1.2.3", 5), ("10.0.0.1", 9092))

    def handle(self, *_: Any) -> Any:
        self.clock.advance(self.seconds)
        return self.response

    async def directories_reported(self) -> None:
        await trio.lowlevel.checkpoint()

    async def forward(self, *_: Any) -> Any:
        return self.response

    def begin(self, request: Message, version: int, client_id: str = "me", **row: Any) -> Any:
        api = self.dispatcher.apis[request.API_KEY]
        api.load()
        api.handle_frame = None
        for name, value in (row or {"handle": self.handle}).items():
            setattr(api, name, value)
        frame = bytearray()
        encode_request_header(frame, request.API_KEY, version, 77, client_id)
        request.encode_into(frame, version)
        return self.session.begin(memoryview(frame), self.clock.monotonic())


def finished(request: Any) -> Any:
    assert isinstance(request, MeteredRequest)
    return trio.run(request.finish)


def decoded(answer: bytearray, key: int, version: int, body: int = 9) -> Any:
    assert struct.unpack_from(">ii", answer) == (len(answer) - 4, 77)
    response, end = response_class(key).decode(answer, version, body)
    assert end == len(answer)
    return response


def test_a_client_within_its_quota_is_not_throttled() -> None:
    metered = Metered(HeartbeatResponse(), seconds=0.5, request_percentage=5.0)
    answer = metered.begin(HeartbeatRequest(), 4)
    assert decoded(answer, ApiKey.HEARTBEAT, 4).throttle_time_ms == 0
    assert isinstance(metered.begin(HeartbeatRequest(), 4, client_id="another"), bytearray)


@pytest.mark.parametrize(
    ("request_", "version", "response", "body"),
    [
        (HeartbeatRequest(), 4, HeartbeatResponse(error_code=25), 9),
        (HeartbeatRequest(), 0, HeartbeatResponse(error_code=25), 8),
        (ApiVersionsRequest("raw", "1"), 4, ApiVersionsResponse(error_code=25), 8),
        (SaslHandshakeRequest("PLAIN"), 1, SaslHandshakeResponse(error_code=25), 8),
        (ListGroupsRequest(), 5, ListGroupsResponse(0, 25, [ListedGroup("g" * 100)] * (LARGE_REQUEST // 100)), 9),
    ],
    ids=["first field", "too old for the field", "last field", "no such field", "much to tell"],
)
def test_a_client_over_its_quota_gets_a_throttle_time_and_is_muted(
    request_: Any, version: int, response: Any, body: int
) -> None:
    metered = Metered(response, seconds=0.5, request_percentage=1.0)
    request = metered.begin(request_, version, basis=None, handle=metered.handle)
    answer = decoded(finished(request), request_.API_KEY, version, body)
    assert request.throttle_time == 1
    assert not request.keeps_frame
    assert answer.error_code == 25
    assert getattr(answer, "throttle_time_ms", 1000) == (0 if version == 0 else 1000)


def test_an_async_request_is_charged_for_each_of_its_steps() -> None:
    metered = Metered(request_percentage=3.0)

    async def handle(*_: Any) -> Any:
        metered.clock.advance(0.2)
        await trio.lowlevel.checkpoint()
        metered.clock.advance(0.2)
        return HeartbeatResponse()

    request = metered.begin(HeartbeatRequest(), 4, handle=handle)
    assert decoded(finished(request), ApiKey.HEARTBEAT, 4).throttle_time_ms == 1000
    assert request.throttle_time == 1


def test_an_error_in_an_async_request_gets_an_error_response() -> None:
    async def handle(*_: Any) -> Any:
        raise ZeroDivisionError

    request = Metered(request_percentage=3.0).begin(HeartbeatRequest(), 4, handle=handle)
    assert decoded(finished(request), ApiKey.HEARTBEAT, 4).error_code == -1


def test_produce_with_acks_zero_is_throttled_only_by_its_bytes() -> None:
    metered = Metered(None, seconds=5.0, request_percentage=1.0, producer_byte_rate=1.0)
    request = metered.begin(ProduceRequest(acks=0), 9, handle_frame=metered.handle)
    size = 4 + 10 + 2 + 1 + len(ProduceRequest(acks=0).encode(9))
    assert finished(request) is None
    assert request.throttle_time == pytest.approx(size - 10)


def test_share_fetch_records_are_sent_even_over_the_quota() -> None:
    """The records are already acquired, so withholding them would also keep them from other members."""
    metered = Metered(consumer_byte_rate=10.0)
    partition = PartitionData(records=b"x" * 1000)

    async def handle(*_: Any) -> Any:
        return ShareFetchResponse(responses=[ShareFetchableTopicResponse(partitions=[partition])])

    request = metered.begin(ShareFetchRequest(), 1, handle=handle)
    answer = decoded(finished(request), ApiKey.SHARE_FETCH, 1)
    assert bytes(answer.responses[0].partitions[0].records) == b"x" * 1000
    assert 90_000 < answer.throttle_time_ms < 100_000


def test_inter_broker_requests_are_exempt() -> None:
    metered = Metered(WriteTxnMarkersResponse(), seconds=5.0, request_percentage=1.0)
    assert isinstance(metered.begin(WriteTxnMarkersRequest(), 1), bytearray)


@pytest.mark.parametrize("waits", [False, True])
def test_denied_inter_broker_request_is_throttled(waits: bool) -> None:
    metered = Metered(seconds=5.0, request_percentage=1.0)
    node = SimpleNamespace(authorizer=StandardAuthorizer(dict, (), allow_if_no_acl=False))

    def deny(_: Any, ctx: Any, __: Any) -> None:
        metered.clock.advance(5.0)
        require_cluster(node, ctx, AclOperation.CLUSTER_ACTION)

    async def deny_later(*arguments: Any) -> None:
        deny(*arguments)

    request = metered.begin(WriteTxnMarkersRequest(), 1, handle=deny_later if waits else deny)
    finished(request)
    assert request.throttle_time == 1


@pytest.mark.parametrize(("served", "package"), [(SERVED, "broker"), (SERVED_BY_CONTROLLER, "controller")])
def test_every_api_that_needs_cluster_action_is_exempt(served: Any, package: str) -> None:
    rows = Dispatcher(SimpleNamespace(), served, package=package).apis.values()
    expected = {"WriteTxnMarkers"} if package == "broker" else set()  # this API also accepts ALTER
    for row in rows:
        if row.module != FORWARDED:
            handler = import_module(f"pykbroker.broker.handlers.{package}.{row.module}")
            if getattr(handler, "CLUSTER_OPERATION", None) == "CLUSTER_ACTION":
                expected.add(row.name)
    assert {row.name for row in rows if is_for_nodes(row)} == expected


def test_the_controllers_throttle_time_is_applied() -> None:
    metered = Metered(CreateTopicsResponse(throttle_time_ms=700), controller_mutation_rate=1.0)
    request = metered.begin(CreateTopicsRequest(), 7, error_response=None)
    assert decoded(finished(request), ApiKey.CREATE_TOPICS, 7).throttle_time_ms == 700
    assert request.throttle_time == 0.7
