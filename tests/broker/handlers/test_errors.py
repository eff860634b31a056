"""The default error response, for APIs whose handler does not build its own."""

from typing import Any

import pytest

from pykbroker.broker.handlers.errors import MAX_MESSAGE_LENGTH, error_response, shorten_messages
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.create_topics import CreatableTopicResult, CreateTopicsResponse
from pykbroker.protocol.messages.describe_cluster import DescribeClusterResponse
from pykbroker.protocol.messages.heartbeat import HeartbeatResponse
from pykbroker.protocol.messages.metadata import MetadataResponse
from pykbroker.protocol.messages.offset_for_leader_epoch import OffsetForLeaderEpochResponse

ERROR = KafkaError(ErrorCode.INVALID_REQUEST, "no")


def test_sets_the_top_level_error_code_and_message() -> None:
    response: Any = error_response(DescribeClusterResponse, None, ERROR, 2)
    assert (response.error_code, response.error_message) == (ErrorCode.INVALID_REQUEST, "no")


@pytest.mark.parametrize("response_class", [HeartbeatResponse, MetadataResponse])
def test_sets_only_the_code_if_the_response_has_no_message(response_class: type) -> None:
    response: Any = error_response(response_class, None, ERROR, 4)
    assert response.error_code == ErrorCode.INVALID_REQUEST


def test_a_response_without_an_error_field_raises_instead_of_succeeding() -> None:
    with pytest.raises(MalformedFrame, match="has no error_code field for INVALID_REQUEST: no"):
        error_response(OffsetForLeaderEpochResponse, None, ERROR, 4)


@pytest.mark.parametrize("character", ["a", "\U0001f600"])
@pytest.mark.parametrize("version", [2, 7])
def test_overlong_error_messages_are_truncated(character: str, version: int) -> None:
    """Found by the fuzzer: a message that quotes a topic name of 32,767 bytes exceeds the protocol's string limit."""
    quoted = f"'{character * 32_767}' is invalid"
    rows = [CreatableTopicResult(name="a", error_message=quoted), CreatableTopicResult(name="b", error_message="short")]
    response = CreateTopicsResponse(topics=rows)
    assert shorten_messages(response)
    first, second = CreateTopicsResponse.decode(response.encode(version), version)[0].topics
    assert first.error_message == quoted[: MAX_MESSAGE_LENGTH - 1] + "…"
    assert second.error_message == "short"


def test_a_response_without_long_messages_is_unchanged() -> None:
    assert not shorten_messages(CreateTopicsResponse(topics=[CreatableTopicResult(name="a", error_message=None)]))
