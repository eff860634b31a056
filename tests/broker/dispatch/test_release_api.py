"""Brokers that act as an older release. The expected bytes follow the schemas in the jars of Kafka 3.9.1."""

import socket
import struct
from contextlib import contextmanager

import pytest

from pykbroker.broker.config.parse import load
from pykbroker.broker.raft.formatting import read_bootstrap
from pykbroker.cli.offline.storage import format_fresh
from pykbroker.ids import ZERO_UUID
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.json_form import to_json
from pykbroker.protocol.messages.list_offsets import ListOffsetsRequest
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from pykbroker.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from pykbroker.protocol.persisted.group.offset_commit import OffsetCommitValue
from pykbroker.protocol.releases.release import release_of
from pykbroker.testing import KafkaBroker
from tests.testing.test_versions import HELLO, ask, finalized, highest

ZOOKEEPER = {"zookeeper.connect": "127.0.0.1:2181"}


def pack(layout, *values):
    """Packs like `struct`, except that `s` is a Kafka string."""
    return b"".join(
        struct.pack(">h", len(value)) + value.encode() if code == "s" else struct.pack(f">{code}", value)
        for code, value in zip(layout, values, strict=True)
    )


@contextmanager
def connected(kafka):
    host, port = kafka.bootstrap_servers.split(",")[0].split(":")
    with socket.create_connection((host, int(port)), 30) as connection, connection.makefile("rb") as stream:

        def exchange(frame):
            connection.sendall(pack("i", len(frame)) + frame)
            return stream.read(struct.unpack(">i", stream.read(4))[0])

        yield exchange


def send(kafka, key, version, body):
    with connected(kafka) as exchange:
        return exchange(pack("hhis", key, version, 1, "old") + body)[4:]


@pytest.fixture(scope="module")
def old():
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    settings = {"authorizer.class.name": authorizer, "super.users": "User:ANONYMOUS"}
    with KafkaBroker(version="3.9-zookeeper", settings=settings) as kafka:
        for value in "abc":
            kafka.produce("t", value)
        yield kafka


@pytest.mark.parametrize(
    ("timestamp", "limit", "offsets"),
    [(-1, 1, [3]), (-1, 9, [3, 0]), (-2, 9, [0]), (1, 9, []), (2**62, 9, [3, 0]), (-1, 0, [])],
)
def test_list_offsets_0_returns_the_boundaries_of_segments(old, timestamp, limit, offsets):
    response = send(old, ApiKey.LIST_OFFSETS, 0, pack("iisiiqi", -1, 1, "t", 1, 0, timestamp, limit))
    assert response == pack("isiihi" + "q" * len(offsets), 1, "t", 1, 0, 0, len(offsets), *offsets)


def test_offset_commit_1_stores_the_offset_and_version_0_fails(old):
    send(old, ApiKey.FIND_COORDINATOR, 0, pack("s", "g"))
    commit = pack("sisisiiqqs", "g", -1, "", 1, "t", 1, 0, 2, -1, "note")
    assert send(old, ApiKey.OFFSET_COMMIT, 1, commit) == pack("isiih", 1, "t", 1, 0, 0)
    error = ErrorCode.UNSUPPORTED_VERSION
    commit = pack("sisiiqs", "g", 1, "t", 1, 0, 3, "")
    assert send(old, ApiKey.OFFSET_COMMIT, 0, commit) == pack("isiih", 1, "t", 1, 0, error)
    fetch = pack("sisii", "g", 1, "t", 1, 0)
    assert send(old, ApiKey.OFFSET_FETCH, 0, fetch) == pack("isiiqsh", 1, "t", 1, 0, -1, "", error)
    assert send(old, ApiKey.OFFSET_FETCH, 1, fetch) == pack("isiiqsh", 1, "t", 1, 0, 2, "note", 0)


@pytest.mark.parametrize(
    ("options", "error", "operations"),
    [
        ({"version": "3.9"}, ErrorCode.ILLEGAL_GENERATION, 328),
        ({"settings": ZOOKEEPER}, ErrorCode.GROUP_ID_NOT_FOUND, 3400),
    ],
)
def test_only_an_older_release_has_the_old_group_coordinator(options, error, operations):
    topics = [OffsetCommitRequestTopic("t", partitions=[OffsetCommitRequestPartition()])]
    with KafkaBroker(**options) as kafka:
        kafka.create_topic("t")
        send(kafka, ApiKey.FIND_COORDINATOR, 0, pack("s", "g"))
        assert (
            ask(kafka, OffsetCommitRequest("g", 1, "m", topics=topics), 9).topics[0].partitions[0].error_code == error
        )
        assert send(kafka, ApiKey.DESCRIBE_GROUPS, 3, pack("is?", 1, "g", True)).endswith(pack("i", operations))


@pytest.mark.parametrize(("version", "value_version"), [("2.8", 3), ("4.0", 3), ("4.1", 4)])
@pytest.mark.parametrize("metadata", ["", "note"])
def test_a_commit_is_stored_in_the_value_version_of_the_release(version, value_version, metadata):
    with KafkaBroker(version=version, topics=["t"]) as kafka:
        commit_offset(kafka, 7, metadata)
        record = kafka.records("__consumer_offsets")[-1]
        stored, end = OffsetCommitValue.decode(record.value, value_version, 2)
        assert (record.value[:2], end) == (pack("h", value_version), len(record.value))
        assert (stored.offset, stored.metadata, stored.topic_id == ZERO_UUID) == (7, metadata, value_version == 3)


def commit_offset(kafka, offset, metadata=""):
    send(kafka, ApiKey.FIND_COORDINATOR, 0, pack("s", "g"))
    partitions = [OffsetCommitRequestPartition(0, offset, committed_metadata=metadata)]
    response = ask(kafka, OffsetCommitRequest("g", topics=[OffsetCommitRequestTopic("t", partitions=partitions)]), 8)
    assert response.topics[0].partitions[0].error_code == 0


def test_commits_of_both_value_versions_survive_a_change_of_the_release(tmp_path):
    for offset, version in enumerate(["3.9", "4.1", "3.9", "4.4"]):
        with KafkaBroker(version=version, topics=["t"], settings={"log.dirs": tmp_path}) as kafka:
            send(kafka, ApiKey.FIND_COORDINATOR, 0, pack("s", "g"))
            stored = send(kafka, ApiKey.OFFSET_FETCH, 1, pack("sisii", "g", 1, "t", 1, 0))
            assert stored == pack("isiiqsh", 1, "t", 1, 0, offset - 1, "", 0)
            commit_offset(kafka, offset)


def test_acls_of_version_0_have_no_pattern_type(old):
    acl = pack("bsssbb", 2, "t", "User:a", "*", 3, 3)
    assert send(old, ApiKey.CREATE_ACLS, 0, pack("i", 1) + acl).startswith(pack("iih", 0, 1, 0))
    assert send(old, ApiKey.DESCRIBE_ACLS, 0, acl).endswith(pack("ibsissbb", 1, 2, "t", 1, "User:a", "*", 3, 3))
    assert send(old, ApiKey.DELETE_ACLS, 0, pack("i", 1) + acl).endswith(acl)


def test_sasl_handshake_0_is_followed_by_a_raw_token():
    with KafkaBroker(version="2.8", users={"ann": "secret"}) as kafka, connected(kafka) as exchange:
        assert exchange(pack("hhiss", ApiKey.SASL_HANDSHAKE, 0, 1, "old", "PLAIN")).startswith(pack("ih", 1, 0))
        assert exchange(b"\0ann\0secret") == b""
        assert exchange(pack("hhisii", ApiKey.LIST_OFFSETS, 0, 2, "old", -1, 0)) == pack("ii", 2, 0)


@pytest.mark.slow
@pytest.mark.parametrize("version", ["2.8", "3.3"])
def test_a_cluster_forwards_removed_versions_to_its_controller_and_replicates(version):
    with KafkaBroker(version=version, brokers=2) as kafka:
        assert send(kafka, ApiKey.CREATE_TOPICS, 0, pack("isihiii", 1, "t", 1, 2, 0, 0, 30000)) == pack(
            "ish", 1, "t", 0
        )
        kafka.produce("t", "a")
        assert [record.value for record in kafka.records("t")] == [b"a"]
        assert send(kafka, ApiKey.DELETE_TOPICS, 0, pack("isi", 1, "t", 30000)) == pack("ish", 1, "t", 0)


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({"version": "3.9"}, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
        ({"version": "3.9-zookeeper"}, ErrorCode.LEADER_NOT_AVAILABLE),
        ({"version": "3.2"}, ErrorCode.LEADER_NOT_AVAILABLE),
        ({"settings": ZOOKEEPER}, ErrorCode.LEADER_NOT_AVAILABLE),
    ],
)
def test_with_zookeeper_an_auto_created_topic_has_no_leader_at_first(options, error):
    topics = [MetadataRequestTopic(name=name) for name in ("new", "a b")]
    with KafkaBroker(**options) as kafka:
        for creates, expected in (False, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION), (True, error), (True, ErrorCode.NONE):
            response = ask(kafka, MetadataRequest(topics, allow_auto_topic_creation=creates), 6)
            assert [topic.error_code for topic in response.topics] == [expected, ErrorCode.INVALID_TOPIC_EXCEPTION]


@pytest.mark.parametrize("unstable", ["false", "true"])
def test_zookeeper_settings_only_add_old_versions(unstable):
    settings = {"unstable.api.versions.enable": unstable, "unstable.feature.versions.enable": unstable}
    with KafkaBroker(settings=settings | ZOOKEEPER) as both, KafkaBroker(settings=settings) as default:
        offered, expected = ask(both, HELLO, 5), ask(default, HELLO, 5)
        assert ask(both, ListOffsetsRequest(), 0) is not None
        assert ask(default, ListOffsetsRequest(), 0) is None
    assert (highest(offered), finalized(offered)) == (highest(expected), finalized(expected))
    assert offered.supported_features == expected.supported_features
    assert {api.min_version for api in offered.api_keys if api.api_key < ApiKey.VOTE} == {0}


@pytest.mark.parametrize(("first", "second"), [("3.6", None), (None, "3.6")])
def test_a_directory_opens_with_and_without_the_option(tmp_path, first, second):
    settings = {"log.dirs": str(tmp_path)}
    with KafkaBroker(version=first, settings=settings) as kafka:
        kafka.produce("t", "a")
    with KafkaBroker(version=second, settings=settings) as kafka:
        assert [record.value for record in kafka.records("t")] == [b"a"]
        assert finalized(ask(kafka, HELLO, 3)) == {"metadata": 14}


def test_formatting_with_a_cluster_id_uses_the_levels_of_the_release(tmp_path):
    format_fresh(load(None, {}, [f"log.dirs={tmp_path}", "pykbroker.kafka.version=3.6"]), "cluster")
    levels = {record.name: record.feature_level for record in read_bootstrap(str(tmp_path))}
    assert levels == {"metadata.version": 14}


def test_a_removed_version_has_a_json_form():
    assert to_json(ListOffsetsRequest(-1), 0) == {"replicaId": -1, "topics": []}


@pytest.mark.parametrize("text", ["4.0-zookeeper", "2.8-kraft"])
def test_a_mode_that_the_release_lacks_is_rejected(text):
    with pytest.raises(ValueError, match="can have the suffix"):
        release_of(text)
