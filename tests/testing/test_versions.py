"""KafkaBroker(version=...) at the protocol level. compat_tests/testing/test_versions.py uses stock clients."""

import socket

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.dispatch.served import TELEMETRY
from pykbroker.protocol import LATEST_KAFKA
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.headers import decode_response_header, encode_request_header
from pykbroker.protocol.message_classes import response_class
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from pykbroker.protocol.messages.fetch import FetchRequest
from pykbroker.protocol.messages.metadata import MetadataRequest
from pykbroker.protocol.messages.produce import ProduceRequest
from pykbroker.protocol.messages.update_features import FeatureUpdateKey, UpdateFeaturesRequest
from pykbroker.protocol.releases.release import ABSENT, RELEASES, release_of
from pykbroker.testing import KafkaBroker

HELLO = ApiVersionsRequest("test", "1")
# Each API key with its highest version, from the ApiVersions response of Apache Kafka 3.9.1.
REAL_3_9 = """
0:11 1:17 2:9 3:12 8:9 9:9 10:6 11:9 12:4 13:5 14:5 15:5 16:5 17:1 18:4 19:7 20:6 21:2 22:5 23:4 24:5 25:4 26:4 27:1
28:4 29:3 30:3 31:3 32:4 33:2 34:2 35:4 36:2 37:3 38:3 39:2 40:2 41:3 42:2 43:2 44:1 45:0 46:0 47:0 48:1 49:1 50:0
51:0 55:2 57:1 60:1 61:0 64:0 65:0 66:1 68:0 69:0 74:0 75:0 80:0 81:0
"""


def ask(kafka, request, version, response_version=None):
    """Sends a request and returns the response, or None if the broker closes the connection."""
    frame = bytearray()
    encode_request_header(frame, request.API_KEY, version, 1, "test")
    request.encode_into(frame, version)
    host, port = kafka.bootstrap_servers.split(",")[0].split(":")
    with socket.create_connection((host, int(port)), 30) as connection, connection.makefile("rb") as stream:
        connection.sendall(len(frame).to_bytes(4, "big") + frame)
        answer = stream.read(int.from_bytes(stream.read(4), "big"))
    if not answer:
        return None
    _, position = decode_response_header(answer, request.API_KEY, version)
    return response_class(request.API_KEY).decode(
        answer, version if response_version is None else response_version, position
    )[0]


def highest(answer):
    return {api.api_key: api.max_version for api in answer.api_keys}


def finalized(answer):
    return {one.name.removesuffix(".version"): one.max_version_level for one in answer.finalized_features}


@pytest.mark.parametrize("version", RELEASES)
def test_each_release_advertises_its_api_versions_and_features(version) -> None:
    release = release_of(version)
    with KafkaBroker(version=version) as kafka:
        answer = ask(kafka, HELLO, release.apis[ApiKey.API_VERSIONS])
        kafka.produce("t", "by the kit")
        assert [record.value for record in kafka.records("t")] == [b"by the kit"]
    assert highest(answer) == {
        key: high for key, high in release.apis.items() if high != ABSENT and key not in TELEMETRY
    }
    assert {one.name: one.max_version for one in answer.supported_features} == release.features
    assert finalized(answer).get("metadata") == release.features.get("metadata.version")
    for api in answer.api_keys:
        assert api.api_key == ApiKey.PRODUCE or api.min_version == (
            0 if version < "4" else API_TABLE[api.api_key].min_version
        )


def test_3_9_advertises_the_same_versions_as_apache_kafka_3_9() -> None:
    with KafkaBroker(version="3.9") as kafka:
        answer = ask(kafka, HELLO, 4)
        assert [f"{key}:{high}" for key, high in highest(answer).items()] == REAL_3_9.split()
        assert finalized(answer) == {"metadata": 21}
        rejection = ask(kafka, HELLO, 5, response_version=0)
        assert (rejection.error_code, highest(rejection)) == (ErrorCode.UNSUPPORTED_VERSION, {ApiKey.API_VERSIONS: 4})


def test_messages_and_help_name_the_latest_release() -> None:
    assert RELEASES[-1] == LATEST_KAFKA


def test_the_latest_release_equals_the_default_broker() -> None:
    with KafkaBroker(version=RELEASES[-1]) as named, KafkaBroker() as plain:
        one, other = ask(named, HELLO, 5), ask(plain, HELLO, 5)
    assert (one.api_keys, one.supported_features) == (other.api_keys, other.supported_features)
    assert finalized(one) == finalized(other)


@pytest.mark.slow
def test_too_new_requests_close_the_connection_also_after_a_restart() -> None:
    with KafkaBroker(version="3.6") as kafka:
        for _ in range(2):
            for request, version in (MetadataRequest(), 12), (FetchRequest(), 15), (ProduceRequest(acks=1), 9):
                assert ask(kafka, request, version) is not None
                assert ask(kafka, request, version + 1) is None
            assert ask(kafka, ConsumerGroupHeartbeatRequest(), 0) is None
            kafka.stop()
            kafka.start()


@pytest.mark.parametrize(
    ("version", "error"), [("3.9", ErrorCode.UNSUPPORTED_VERSION), ("4.0", ErrorCode.INVALID_REQUEST)]
)
def test_the_consumer_protocol_is_off_before_4_0(version, error) -> None:
    with KafkaBroker(version=version) as kafka:
        assert ask(kafka, ConsumerGroupHeartbeatRequest(), 0).error_code == error


def test_only_features_that_the_release_supports_can_be_enabled() -> None:
    with KafkaBroker(version="4.1") as kafka:
        levels = {"metadata": 27, "group": 1, "transaction": 2, "eligible.leader.replicas": 1}
        assert finalized(ask(kafka, HELLO, 4)) == levels
        for name, error in ("streams.version", ErrorCode.INVALID_UPDATE_VERSION), ("share.version", ErrorCode.NONE):
            request = UpdateFeaturesRequest(feature_updates=[FeatureUpdateKey(name, 1)])
            assert ask(kafka, request, 2).error_code == error


@pytest.mark.parametrize("text", ["3.6.1", " 3.6\n", "V3.6.x", 3.6])
def test_a_release_can_be_written_in_several_ways(text) -> None:
    assert release_of(text).name == "3.6"


@pytest.mark.parametrize("text", ["2.7", "3", "3.10", "", "3.6.banana"])
def test_an_unknown_release_is_rejected_with_the_list_of_releases(text) -> None:
    with pytest.raises(ConfigError, match=r"2\.8, 3\.0, .*, 4\.4"):
        KafkaBroker(version=text).start()
