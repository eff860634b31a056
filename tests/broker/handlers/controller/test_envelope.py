"""A forwarded request gets the same response as a direct one, and an invalid envelope is rejected."""

from pathlib import Path
from typing import Any

import pytest
import trio

from pykbroker.broker.dispatch.responses import LargeRequest, Suspended
from pykbroker.broker.quota.quota_managers import QuotaManagers
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.create_delegation_token import CreateDelegationTokenRequest
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreateTopicsRequest
from pykbroker.protocol.messages.describe_quorum import DescribeQuorumRequest
from pykbroker.protocol.messages.envelope import EnvelopeRequest, EnvelopeResponse
from pykbroker.protocol.messages.metadata import MetadataRequest
from pykbroker.protocol.messages.unregister_broker import UnregisterBrokerRequest
from tests.broker.controller.wire import Wire, frame, response
from tests.support.controller_nodes import ControllerNode

ANONYMOUS = bytes.fromhex("0000 05") + b"User" + bytes.fromhex("0a") + b"ANONYMOUS" + bytes.fromhex("0000")
LOCALHOST = bytes((127, 0, 0, 1))


@pytest.fixture
def wire(tmp_path: Path) -> Wire:
    node = ControllerNode(tmp_path).start()
    node.bring_up(1)
    return Wire(node)


def envelope(inner: bytes, principal: bytes | None = ANONYMOUS, address: bytes = LOCALHOST) -> EnvelopeRequest:
    return EnvelopeRequest(request_data=inner, request_principal=principal, client_host_address=address)


def forwarded(wire: Wire, request: Message, version: int, **fields: Any) -> Any:
    """Sends `request` in an envelope and returns the inner response."""
    answer: EnvelopeResponse = wire.ask(envelope(bytes(frame(request, version)), **fields), 0)
    assert answer.error_code == 0
    assert answer.response_data is not None
    return response(request.API_KEY, version, bytes(4) + bytes(answer.response_data))


def refused(wire: Wire, inner: bytes, **fields: Any) -> int:
    answer: EnvelopeResponse = wire.ask(envelope(inner, **fields), 0)
    assert answer.response_data is None
    return answer.error_code


@pytest.mark.parametrize("address", [LOCALHOST, bytes(15) + b"\1"])
def test_the_inner_request_is_executed(wire: Wire, address: bytes) -> None:
    topic = CreatableTopic(name="t", num_partitions=2, replication_factor=1)
    made = forwarded(wire, CreateTopicsRequest(topics=[topic], timeout_ms=1000), 7, address=address)
    assert [(row.name, row.error_code, row.num_partitions) for row in made.topics] == [("t", 0, 2)]
    assert wire.node.image.topics.get("t") is not None


@pytest.mark.slow
def test_a_large_inner_request_is_executed(wire: Wire) -> None:
    topics = [CreatableTopic(name=f"{number:0100}", num_partitions=1, replication_factor=1) for number in range(400)]
    request = CreateTopicsRequest(topics=topics, timeout_ms=1000, validate_only=True)
    answer: EnvelopeResponse = trio.run(eventually_answered, wire, envelope(bytes(frame(request, 7))))
    assert answer.response_data is not None
    made = response(request.API_KEY, 7, bytes(4) + bytes(answer.response_data))
    assert [row.error_code for row in made.topics] == [0] * 400


async def eventually_answered(wire: Wire, request: EnvelopeRequest) -> Any:
    answer = wire.session.begin(memoryview(frame(request, 0)), 0.0)
    assert isinstance(answer, (LargeRequest, Suspended))
    return response(request.API_KEY, 0, await answer.finish())


def test_quotas_apply_to_the_original_client(wire: Wire) -> None:
    quotas = QuotaManagers(wire.node.config, wire.node.clock)
    quotas.update({(("client-id", "client"), ("user", "ANONYMOUS")): {"controller_mutation_rate": 1.0}})
    wire.controller._quotas = lambda: quotas
    wanted = [CreatableTopic(name=name, num_partitions=15, replication_factor=1) for name in ("a", "b")]
    made = forwarded(wire, CreateTopicsRequest(topics=wanted, timeout_ms=1000), 7)
    assert [row.error_code for row in made.topics] == [0, ErrorCode.THROTTLING_QUOTA_EXCEEDED]
    assert made.throttle_time_ms == 4000
    alice = ANONYMOUS.replace(b"\x0aANONYMOUS", b"\x06alice")
    made = forwarded(wire, CreateTopicsRequest(topics=wanted[1:], timeout_ms=1000), 7, principal=alice)
    assert (made.topics[0].error_code, made.throttle_time_ms) == (0, 0)


def test_an_error_is_returned_in_the_inner_response(wire: Wire) -> None:
    answer = forwarded(wire, UnregisterBrokerRequest(broker_id=9), 0)
    assert answer.error_code == ErrorCode.BROKER_ID_NOT_REGISTERED


@pytest.mark.parametrize(
    ("has_token", "code"),
    [(0, ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED), (1, ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED)],
)
def test_a_client_authenticated_by_a_token_cannot_create_tokens(wire: Wire, has_token: int, code: int) -> None:
    principal = ANONYMOUS[:-2] + bytes((has_token, 0))
    assert forwarded(wire, CreateDelegationTokenRequest(), 3, principal=principal).error_code == code


def test_every_version_of_the_inner_request_is_supported(wire: Wire) -> None:
    for version in range(2, 8):
        topic = CreatableTopic(name=f"v{version}", num_partitions=1, replication_factor=1)
        made = forwarded(wire, CreateTopicsRequest(topics=[topic], timeout_ms=1000), version)
        assert made.topics[0].error_code == 0


@pytest.mark.parametrize(
    "principal",
    [None, b"", ANONYMOUS[:9], bytes.fromhex("0001") + ANONYMOUS[2:], bytes.fromhex("ffff") + ANONYMOUS[2:]],
)
def test_an_unreadable_principal_is_rejected(wire: Wire, principal: bytes | None) -> None:
    inner = bytes(frame(DescribeQuorumRequest(), 2))
    assert refused(wire, inner, principal=principal) == ErrorCode.PRINCIPAL_DESERIALIZATION_FAILURE


@pytest.mark.parametrize("length", [0, 3, 5, 17])
def test_an_address_of_invalid_length_is_rejected(wire: Wire, length: int) -> None:
    inner = bytes(frame(DescribeQuorumRequest(), 2))
    assert refused(wire, inner, address=bytes(length)) == ErrorCode.INVALID_REQUEST


def test_apis_that_are_not_forwardable_are_rejected(wire: Wire) -> None:
    assert refused(wire, bytes(frame(MetadataRequest(), 12))) == ErrorCode.INVALID_REQUEST
    assert refused(wire, bytes(frame(envelope(b""), 0))) == ErrorCode.INVALID_REQUEST


@pytest.mark.parametrize(
    "inner",
    [
        b"",
        bytes(5),
        b"\x7f\xff" + bytes(frame(DescribeQuorumRequest(), 2))[2:],
        bytes(frame(DescribeQuorumRequest(), 2))[:-1],
        b"\x00\x37\x00\x63" + bytes(frame(DescribeQuorumRequest(), 2))[4:],
    ],
    ids=["empty", "short", "unknown API", "cut off", "unknown version"],
)
def test_an_unreadable_inner_request_returns_unsupported_version(wire: Wire, inner: bytes) -> None:
    assert refused(wire, inner) == ErrorCode.UNSUPPORTED_VERSION
