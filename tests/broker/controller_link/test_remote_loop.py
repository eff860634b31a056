"""Tests requests to a remote controller: forwarding in envelopes, and retries when the controller changes."""

from typing import Any

import pytest
import trio
import trio.testing
from trio.testing import wait_all_tasks_blocked

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.controller_link.remote_loop import RETRY_PAUSE, RemoteControllerLink
from pykbroker.broker.metadata.delta import MetadataDelta
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.publisher import MetadataPublisher
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError, MalformedFrame, NodeUnreachable
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.headers import decode_request_header, encode_response_header
from pykbroker.protocol.message import Message
from pykbroker.protocol.message_classes import request_class
from pykbroker.protocol.messages import describe_quorum
from pykbroker.protocol.messages.allocate_producer_ids import AllocateProducerIdsRequest, AllocateProducerIdsResponse
from pykbroker.protocol.messages.alter_partition import AlterPartitionRequest, AlterPartitionResponse
from pykbroker.protocol.messages.broker_heartbeat import BrokerHeartbeatRequest, BrokerHeartbeatResponse
from pykbroker.protocol.messages.broker_registration import BrokerRegistrationRequest
from pykbroker.protocol.messages.delete_topics import DeleteTopicsRequest, DeleteTopicsResponse
from pykbroker.protocol.messages.envelope import EnvelopeRequest, EnvelopeResponse
from tests.broker.controller.images import broker
from tests.broker.controller_link.scripted_channels import Address, Controllers
from tests.broker.raft.conversations import exchanges

A, B = ("a", 1), ("b", 2)
HEARTBEAT = BrokerHeartbeatRequest(broker_id=2)
DELETE = RequestContext(ApiKey.DELETE_TOPICS, 6, 77, "me", client_host="10.1.2.3")


class LinkHarness:
    def __init__(self, answer: Any, leader: Address | None = A, **settings: int) -> None:
        self.controllers = Controllers(answer)
        self.leader = leader
        self.image = MetadataImage.empty("c")
        self.publisher = MetadataPublisher("c")
        self.link = RemoteControllerLink(
            node_id=2,
            config=BrokerConfig({name.replace("_", "."): str(value) for name, value in settings.items()}),
            connect=self.controllers.connect,
            leader=lambda: self.leader,
            image=lambda: self.image,
            wait_for_offset=self.publisher.wait_for_offset,
            versions=lambda: self.controllers.versions,
        )

    def move(self, leader: Address | None) -> None:
        self.leader = leader
        self.link.leader_changed()

    @property
    def asked(self) -> list[Address]:
        return [where for _, where, *_ in self.controllers.asked]


def inner(response: Message, ctx: RequestContext = DELETE, version: int = 6) -> EnvelopeResponse:
    frame = bytearray()
    encode_response_header(frame, ctx.api_key, version, ctx.correlation_id)
    response.encode_into(frame, version)
    return EnvelopeResponse(response_data=bytes(frame))


def with_high_watermark(offset, version, error_code=0):
    partition = describe_quorum.DescribeQuorumResponsePartitionData(high_watermark=offset)
    topic = describe_quorum.DescribeQuorumResponseTopicData("__cluster_metadata", [partition])
    quorum = describe_quorum.DescribeQuorumResponse(error_code=error_code, topics=[topic])
    responses = iter([inner(DeleteTopicsResponse()), quorum])
    return LinkHarness(lambda *_: next(responses), pykbroker_kafka_version=version)


# Forwarding


async def test_in_zookeeper_mode_the_response_waits_for_the_committed_metadata():
    harness = with_high_watermark(8, "3.9-zookeeper")
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.link.forward, DELETE, DeleteTopicsRequest())
        for offset in (6, 7):
            await wait_all_tasks_blocked()
            assert nursery.child_tasks
            delta = MetadataDelta(harness.publisher.newest)
            harness.publisher.publish(delta, delta.apply(offset, 1))
        await wait_all_tasks_blocked()
        assert not nursery.child_tasks


@pytest.mark.parametrize("error_code", [0, ErrorCode.CLUSTER_AUTHORIZATION_FAILED])
async def test_a_broker_that_cannot_catch_up_still_responds(error_code, autojump_clock):
    harness = with_high_watermark(8, "3.9-zookeeper", error_code)
    assert await harness.link.forward(DELETE, DeleteTopicsRequest()) == DeleteTopicsResponse()


async def test_in_kraft_mode_the_response_does_not_wait():
    harness = with_high_watermark(8, "3.9")
    await harness.link.forward(DELETE, DeleteTopicsRequest())
    assert harness.asked == [A]


async def test_envelopes_match_those_of_kafka_brokers() -> None:
    """The recordings are client requests that a Kafka broker forwarded to a Kafka controller."""
    recorded = [
        each
        for name, broker in (("controller-static", "1"), ("controller-dynamic", "2"), ("4.4-controller", "1"))
        for each in exchanges(f"kraft-{name}", broker)
        if each.api_key == ApiKey.ENVELOPE
    ]
    assert len(recorded) == 6
    for each in recorded:
        envelope = each.request
        assert isinstance(envelope, EnvelopeRequest)
        header = decode_request_header(envelope.request_data)
        request = request_class(header.api_key).decode(envelope.request_data, header.api_version, header.body_position)[
            0
        ]
        ctx = RequestContext(header.api_key, header.api_version, header.correlation_id, header.client_id)
        harness = LinkHarness(lambda *_, response=each.response: response)
        response = await harness.link.forward(ctx, request)
        assert harness.controllers.asked[0][2:] == (ApiKey.ENVELOPE, 0, envelope)
        assert isinstance(each.response, EnvelopeResponse)
        assert inner(response, ctx, header.api_version).response_data == each.response.response_data


async def test_envelope_carries_the_client_principal_and_address() -> None:
    harness = LinkHarness(lambda *_: inner(DeleteTopicsResponse()))
    await harness.link.forward(DELETE, DeleteTopicsRequest())
    ctx = RequestContext(ApiKey.DELETE_TOPICS, 6, 77, None, client_host="fe80::1%eth0", principal="User:an:na")
    await harness.link.forward(ctx, DeleteTopicsRequest())
    envelopes = [row[4] for row in harness.controllers.asked]
    assert envelopes[0].client_host_address == bytes([10, 1, 2, 3])
    assert envelopes[1].client_host_address == b"\xfe\x80" + bytes(13) + b"\1"
    assert envelopes[0].request_principal == b"\0\0\5User\x0aANONYMOUS\0\0"
    assert envelopes[1].request_principal == b"\0\0\5User\6an:na\0\0"


async def test_request_is_downgraded_to_a_version_that_the_controller_supports() -> None:
    harness = LinkHarness(lambda *_: inner(DeleteTopicsResponse(), version=5))
    harness.controllers.versions[ApiKey.DELETE_TOPICS] = (1, 5)
    await harness.link.forward(DELETE, DeleteTopicsRequest())
    assert decode_request_header(harness.controllers.asked[0][4].request_data).api_version == 5


async def test_version_unsupported_by_the_controller_closes_the_client_connection() -> None:
    harness = LinkHarness(lambda *_: EnvelopeResponse(error_code=ErrorCode.UNSUPPORTED_VERSION))
    with pytest.raises(MalformedFrame, match="the controller does not support DeleteTopics version 6"):
        await harness.link.forward(DELETE, DeleteTopicsRequest())


async def test_other_envelope_errors_become_unknown_server_error() -> None:
    harness = LinkHarness(lambda *_: EnvelopeResponse(error_code=ErrorCode.PRINCIPAL_DESERIALIZATION_FAILURE))
    with pytest.raises(KafkaError, match="PRINCIPAL_DESERIALIZATION_FAILURE") as caught:
        await harness.link.forward(DELETE, DeleteTopicsRequest())
    assert caught.value.code == ErrorCode.UNKNOWN_SERVER_ERROR


async def test_response_with_a_wrong_correlation_id_is_rejected() -> None:
    other = RequestContext(ApiKey.DELETE_TOPICS, 6, 78)
    harness = LinkHarness(lambda *_: inner(DeleteTopicsResponse(), other))
    with pytest.raises(MalformedFrame, match="has correlation id 78, not 77"):
        await harness.link.forward(DELETE, DeleteTopicsRequest())


# Controller changes


async def test_request_is_retried_at_the_new_controller_after_not_controller(
    nursery: trio.Nursery, autojump_clock: trio.testing.MockClock
) -> None:
    def answer(where: Address, *_: Any) -> Message:
        if where == A:
            harness.leader = B
            return EnvelopeResponse(error_code=ErrorCode.NOT_CONTROLLER)
        return inner(DeleteTopicsResponse(throttle_time_ms=5))

    harness = LinkHarness(answer)
    response = await harness.link.forward(DELETE, DeleteTopicsRequest())
    assert isinstance(response, DeleteTopicsResponse)
    assert (response.throttle_time_ms, harness.asked, trio.current_time()) == (5, [A, B], pytest.approx(RETRY_PAUSE))
    assert [channel.is_closed for channel in harness.controllers.channels] == [True, False]


@pytest.mark.parametrize("failure", [NodeUnreachable("closed"), MalformedFrame("nonsense")])
async def test_connection_failures_are_retried(failure: Exception, autojump_clock: trio.testing.MockClock) -> None:
    answers = [failure, failure, BrokerHeartbeatResponse()]
    harness = LinkHarness(lambda *_: answers.pop(0))
    await harness.link.call(ApiKey.BROKER_HEARTBEAT, HEARTBEAT)
    assert trio.current_time() == pytest.approx(2 * RETRY_PAUSE)


async def test_request_hanging_at_the_old_controller_is_resent_to_the_new_one(
    nursery: trio.Nursery, autojump_clock: trio.testing.MockClock
) -> None:
    harness = LinkHarness(lambda where, *_: BrokerHeartbeatResponse() if where == B else None)

    async def move() -> None:
        await trio.sleep(1)
        harness.move(B)

    nursery.start_soon(move)
    await harness.link.call(ApiKey.BROKER_HEARTBEAT, HEARTBEAT)
    assert (harness.asked, trio.current_time()) == ([A, B], pytest.approx(1 + RETRY_PAUSE))


async def test_without_a_controller_a_request_waits_for_one(
    nursery: trio.Nursery, autojump_clock: trio.testing.MockClock
) -> None:
    harness = LinkHarness(lambda *_: BrokerHeartbeatResponse(), leader=None)

    async def move() -> None:
        await trio.sleep(1)
        harness.move(B)

    nursery.start_soon(move)
    await harness.link.call(ApiKey.BROKER_HEARTBEAT, HEARTBEAT)
    assert (harness.asked, trio.current_time()) == ([B], pytest.approx(1))


@pytest.mark.parametrize(
    ("leader", "answer", "reason"),
    [
        (None, None, "the active controller is unknown"),
        (A, None, "a:1 has not responded"),
        (A, NodeUnreachable("a:1: refused"), "a:1: refused"),
        (A, EnvelopeResponse(error_code=41), "the node is not the active controller"),
    ],
)
async def test_request_times_out_with_the_last_error(
    leader: Address | None, answer: Any, reason: str, autojump_clock: trio.testing.MockClock
) -> None:
    harness = LinkHarness(lambda *_: answer, leader)
    with pytest.raises(KafkaError, match="No controller responded to DeleteTopics within 30 s: ") as caught:
        await harness.link.forward(DELETE, DeleteTopicsRequest())
    assert (caught.value.code, trio.current_time()) == (ErrorCode.REQUEST_TIMED_OUT, pytest.approx(30))
    assert reason in str(caught.value)


@pytest.mark.parametrize(
    ("request_", "name", "seconds"),
    [(HEARTBEAT, "BrokerHeartbeat", 2), (BrokerRegistrationRequest(broker_id=2), "BrokerRegistration", 9)],
)
async def test_heartbeat_times_out_after_an_interval_and_registration_after_a_session(
    request_: Message, name: str, seconds: float, autojump_clock: trio.testing.MockClock
) -> None:
    """The short heartbeat timeout leaves time for another heartbeat within the session."""
    harness = LinkHarness(lambda *_: None)
    with pytest.raises(KafkaError, match=f"No controller responded to {name} within {seconds} s"):
        await harness.link.call(request_.API_KEY, request_)
    assert trio.current_time() == pytest.approx(seconds)


@pytest.mark.parametrize(
    ("interval_ms", "session_ms", "seconds"), [(100, 60_000, 2), (100, 2000, 0.5), (3000, 9000, 3)]
)
async def test_heartbeat_timeout_has_a_minimum_that_depends_on_the_session_timeout(
    interval_ms: int, session_ms: int, seconds: float, autojump_clock: trio.testing.MockClock
) -> None:
    harness = LinkHarness(
        lambda *_: None, broker_heartbeat_interval_ms=interval_ms, broker_session_timeout_ms=session_ms
    )
    with pytest.raises(KafkaError, match="No controller responded to BrokerHeartbeat"):
        await harness.link.call(ApiKey.BROKER_HEARTBEAT, HEARTBEAT)
    assert trio.current_time() == pytest.approx(seconds)


async def test_a_hanging_request_does_not_hold_up_heartbeats(
    nursery: trio.Nursery, autojump_clock: trio.testing.MockClock
) -> None:
    harness = LinkHarness(lambda _, key, __: BrokerHeartbeatResponse() if key == ApiKey.BROKER_HEARTBEAT else None)

    async def delete() -> None:
        with pytest.raises(KafkaError):
            await harness.link.forward(DELETE, DeleteTopicsRequest())

    nursery.start_soon(delete)
    await trio.sleep(1)
    await harness.link.call(ApiKey.BROKER_HEARTBEAT, HEARTBEAT)
    assert trio.current_time() == pytest.approx(1)
    assert [channel.client_id for channel in harness.controllers.channels] == ["2", "2"]
    harness.link.close()
    assert all(channel.is_closed for channel in harness.controllers.channels)


# A broker's own requests


async def test_top_level_error_code_is_raised() -> None:
    harness = LinkHarness(lambda *_: AlterPartitionResponse(error_code=ErrorCode.STALE_BROKER_EPOCH))
    with pytest.raises(KafkaError) as caught:
        await harness.link.call(ApiKey.ALTER_PARTITION, AlterPartitionRequest())
    assert caught.value.code == ErrorCode.STALE_BROKER_EPOCH


async def test_unknown_error_code_becomes_unknown_server_error() -> None:
    harness = LinkHarness(lambda *_: AlterPartitionResponse(error_code=999))
    with pytest.raises(KafkaError) as caught:
        await harness.link.call(ApiKey.ALTER_PARTITION, AlterPartitionRequest())
    assert caught.value.code == ErrorCode.UNKNOWN_SERVER_ERROR


async def test_producer_id_request_uses_the_broker_epoch_from_the_image() -> None:
    harness = LinkHarness(lambda *_: AllocateProducerIdsResponse(producer_id_start=5000, producer_id_len=1000))
    assert await harness.link.allocate_producer_ids() == (5000, 1000)
    harness.image = harness.image._replace(brokers={2: broker(2, epoch=13)})
    await harness.link.allocate_producer_ids()
    requests = [row[4] for row in harness.controllers.asked]
    assert requests == [AllocateProducerIdsRequest(2, -1), AllocateProducerIdsRequest(2, 13)]


async def test_controller_versions_come_from_the_metadata_observer() -> None:
    harness = LinkHarness(lambda *_: None)
    assert harness.link.controller_versions is harness.controllers.versions
