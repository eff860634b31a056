"""The dispatcher's reaction to requests that it cannot decode or does not serve."""

import struct

import pytest

from pykbroker.broker.dispatch.session import MAX_CONTROL_REQUEST_BYTES
from pykbroker.errors import MalformedFrame
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from pykbroker.protocol.messages.produce import ProduceRequest
from tests.broker.dispatch.test_dispatcher import frame, handler, heartbeat_frame, open_session

# Requests that close the connection


@pytest.mark.parametrize("size", [0, 1, 9])
def test_a_frame_too_short_for_a_header_is_malformed(size: int) -> None:
    with pytest.raises(MalformedFrame, match=f"frame of {size} bytes is too short"):
        open_session().begin(heartbeat_frame()[:size], 0)


@pytest.mark.parametrize("key", [-1, ApiKey.METADATA, 93, 32767])
def test_an_unserved_api_key_is_malformed(key: int) -> None:
    raw = bytearray(heartbeat_frame())
    struct.pack_into(">h", raw, 0, key)
    with pytest.raises(MalformedFrame, match=f"API key {key} version 4, which is not served"):
        open_session().begin(memoryview(raw), 0)


@pytest.mark.parametrize("version", [-1, 5, 99, 32767])
def test_an_unsupported_version_is_malformed(version: int) -> None:
    raw = bytearray(heartbeat_frame())
    struct.pack_into(">h", raw, 2, version)
    with pytest.raises(MalformedFrame, match=f"Heartbeat v{version} is not supported, only versions 0 to 4"):
        open_session().begin(memoryview(raw), 0)


def test_produce_below_3_is_advertised_but_rejected() -> None:
    raw = bytearray(frame(ApiKey.PRODUCE, 3, ProduceRequest(acks=1)))
    struct.pack_into(">h", raw, 2, 2)
    with pytest.raises(MalformedFrame, match="Produce v2 is not supported, only versions 3 to"):
        open_session(ApiKey.PRODUCE).begin(memoryview(raw), 0)


@pytest.mark.parametrize("length", range(10, len(heartbeat_frame())))
def test_every_truncated_frame_is_rejected(length: int) -> None:
    called = []
    session = open_session(handle=lambda *arguments: called.append(arguments))
    with pytest.raises(MalformedFrame):
        session.begin(heartbeat_frame()[:length], 0)
    assert not called


def test_the_error_for_a_malformed_body_names_the_request() -> None:
    with pytest.raises(MalformedFrame, match=r"^Heartbeat v4 #77: .* at byte \d+$"):
        open_session().begin(heartbeat_frame()[:-3], 0)


def test_a_handler_may_find_the_request_malformed() -> None:
    session = open_session(handle=handler(error=MalformedFrame("odd records", 5)))
    with pytest.raises(MalformedFrame, match=r"^Heartbeat v4 #77: odd records at byte 5$"):
        session.begin(heartbeat_frame(), 0)


@pytest.mark.parametrize("key", [ApiKey.METADATA, -5])
def test_a_large_frame_of_an_unknown_api_is_rejected_by_its_first_bytes(key: int) -> None:
    with pytest.raises(MalformedFrame, match=f"request of 100000 bytes for API key {key}"):
        open_session().admit(memoryview(struct.pack(">h", key)), 100_000)


def test_only_requests_that_carry_records_may_be_very_large() -> None:
    large = MAX_CONTROL_REQUEST_BYTES + 1
    heartbeat, produce = (memoryview(struct.pack(">h", key)) for key in (ApiKey.HEARTBEAT, ApiKey.PRODUCE))
    open_session().admit(heartbeat, MAX_CONTROL_REQUEST_BYTES)
    open_session(ApiKey.PRODUCE).admit(produce, large)
    with pytest.raises(MalformedFrame, match=f"Heartbeat request of {large} bytes"):
        open_session().admit(heartbeat, large)


def test_a_frame_is_admitted_until_its_api_key_is_complete() -> None:
    open_session().admit(memoryview(b"\0"), 100_000)


# ApiVersions of an unknown version


@pytest.mark.parametrize("version", [6, 99, 32767, -1])
def test_api_versions_of_an_unknown_version_gets_a_version_0_response(version: int) -> None:
    request = ApiVersionsRequest(client_software_name="c", client_software_version="1")
    raw = bytearray(frame(ApiKey.API_VERSIONS, 3, request))
    struct.pack_into(">h", raw, 2, version)
    answer = open_session(ApiKey.API_VERSIONS).begin(memoryview(raw), 0)
    assert isinstance(answer, bytearray)
    assert struct.unpack_from(">ii", answer) == (len(answer) - 4, 77)
    response, position = ApiVersionsResponse.decode(answer, 0, 8)
    assert position == len(answer)
    assert response.error_code == ErrorCode.UNSUPPORTED_VERSION
    assert [(row.api_key, row.min_version, row.max_version) for row in response.api_keys] == [(18, 0, 5)]
