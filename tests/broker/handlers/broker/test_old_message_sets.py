"""Produce v0-2 and Fetch v0-3, with the responses of Kafka 3.9.1."""

import pytest

from pykbroker.broker.handlers import down_conversion
from pykbroker.protocol.enums import AclOperation, AclPermissionType, PatternType, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.headers import decode_request_header
from pykbroker.protocol.messages.alter_client_quotas import AlterClientQuotasRequest, EntityData, EntryData, OpData
from pykbroker.protocol.messages.create_acls import AclCreation, CreateAclsRequest
from pykbroker.protocol.messages.produce import ProduceRequest
from pykbroker.record.batch import MAGIC_OFFSET, iterate_frames, parse_header
from pykbroker.record.compression import Codec, compress
from pykbroker.record.legacy import MessageSet, codec_at, parse_message
from pykbroker.record.legacy_builder import message
from pykbroker.record.reader import iterate_records
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.capture import abridged
from tests.support.raw_client import RawClient
from tests.support.requests.asker import (
    TIMESTAMP,
    UNKNOWN_TOPIC,
    batch,
    bytes_of,
    fetch,
    produce,
    produce_request,
    rows_of,
    wants,
)
from tests.support.requests.restricted import SETTINGS, acls_of
from tests.support.requests.socket_asker import SocketAsker
from tests.support.waiting import eventually

VERSION = "3.9-zookeeper"


@pytest.fixture(scope="module")
def kit():
    with KafkaBroker(version=VERSION, settings={"log.retention.ms": -1}) as kit:
        yield kit


@pytest.fixture
def asker(kit):
    asker = SocketAsker(kit.bootstrap_servers)
    with asker.client:
        yield asker


def plain(magic=1, count=3, key=b"k", value=b"v", attributes=0):
    return b"".join(message(magic, attributes, offset, TIMESTAMP, key, value) for offset in range(count))


def wrapped(inner, codec=Codec.GZIP, magic=1, offset=0):
    return bytes(message(magic, codec, offset, TIMESTAMP, None, compress(codec, inner))) if codec else inner


def write(asker, topic, data, version=2):
    return produce(asker, topic, [(0, data)], version)[0]


def read(asker, topic, version, offset=0, max_bytes=1 << 20):
    return fetch(asker, (topic, [wants(0, offset, max_bytes)]), version=version).responses[0].partitions[0]


def records(data):
    return [record[:4] for at, _ in iterate_frames(data) for record in iterate_records(data, at)]


@pytest.mark.parametrize("codec", range(Codec.ZSTD))
@pytest.mark.parametrize("version", range(3))
def test_every_version_reads_what_an_old_producer_wrote(asker, version, codec):
    topic, magic = asker.create(), version // 2
    assert [write(asker, topic, wrapped(plain(magic), codec, magic), version).base_offset for _ in range(2)] == [0, 3]
    for fetch_version in range(5):
        data = read(asker, topic, fetch_version, 3).records
        assert data[MAGIC_OFFSET] == fetch_version // 2
        assert (parse_header(data).codec if fetch_version == 4 else codec_at(data, 0)) == codec
        timestamp = TIMESTAMP if magic and fetch_version >= 2 else -1
        assert records(data) == [(offset, timestamp, b"k", b"v") for offset in (3, 4, 5)]


def test_only_magic_0_has_the_wrong_lz4_checksum(asker):
    topic = asker.create()
    write(asker, topic, batch(codec=Codec.LZ4))
    sets = [bytes(read(asker, topic, version).records) for version in (1, 2)]
    assert [parse_message(data, 0, len(data)).value[4:7].hex() for data in sets] == ["60401a", "604082"]
    assert write(asker, topic, sets[0]).base_offset == 1


UNSTORED = {
    "empty": (b"", ErrorCode.NONE),
    "partial": (plain()[:20], ErrorCode.NONE),
    "checksum": (plain()[:-1] + b"?", ErrorCode.CORRUPT_MESSAGE),
    "inner checksum": (wrapped(plain()[:-1] + b"?"), ErrorCode.CORRUPT_MESSAGE),
    "mixed magic": (plain(0) + plain(1), ErrorCode.INVALID_RECORD),
    "two wrappers": (wrapped(plain()) * 2, ErrorCode.INVALID_RECORD),
    "wrapper offset": (wrapped(plain(), offset=1), ErrorCode.INVALID_RECORD),
    "zstd": (wrapped(plain(), Codec.ZSTD), ErrorCode.INVALID_RECORD),
    "no key": (plain(key=None), ErrorCode.INVALID_RECORD),
    "large message": (plain(value=bytes(1000)), ErrorCode.MESSAGE_TOO_LARGE),
    "large batch": (plain(value=bytes(400)), ErrorCode.MESSAGE_TOO_LARGE),
}


@pytest.mark.parametrize("case", UNSTORED)
def test_an_invalid_message_set_is_not_stored(asker, case):
    topic, (data, code) = asker.create(max_message_bytes="1000", cleanup_policy="compact"), UNSTORED[case]
    assert write(asker, topic, data).error_code == code
    assert write(asker, topic, plain()).base_offset == 0


@pytest.mark.parametrize("codec", [Codec.NONE, Codec.GZIP])
def test_log_append_time_replaces_the_timestamps(asker, codec):
    topic = asker.create(message_timestamp_type="LogAppendTime")
    now = write(asker, topic, wrapped(plain(), codec)).log_append_time_ms
    data = read(asker, topic, 2).records
    assert [timestamp for _, timestamp, *_ in records(data)] == [now] * 3
    assert parse_message(data, 0, len(data)).attributes == 8 | codec
    assert write(asker, topic, plain(attributes=8)).error_code == ErrorCode.INVALID_TIMESTAMP


def test_an_oversized_batch_is_returned_only_from_version_3(asker):
    topic = asker.create()
    write(asker, topic, batch(size=500))
    assert read(asker, topic, 2, max_bytes=100).records == b""
    assert len(records(read(asker, topic, 3, max_bytes=100).records)) == 1


def test_a_consumer_reads_up_to_a_zstd_batch(asker):
    topic = asker.create()
    for codec in Codec.NONE, Codec.ZSTD:
        write(asker, topic, batch(codec=codec), 7)
    assert len(records(read(asker, topic, 3).records)) == 1
    assert read(asker, topic, 3, 1).error_code == ErrorCode.UNSUPPORTED_COMPRESSION_TYPE


def test_topic_settings_rule_out_the_conversion(asker):
    assert read(asker, asker.create(compression_type="zstd"), 3).error_code == ErrorCode.UNSUPPORTED_COMPRESSION_TYPE
    topic = asker.create(message_downconversion_enable="false")
    assert [read(asker, topic, version).error_code for version in (3, 4)] == [ErrorCode.UNSUPPORTED_VERSION, 0]


def test_the_conversion_stops_when_the_response_has_outgrown_its_limit(asker, monkeypatch):
    topic, data = asker.create(2), batch(50, 0)
    produce(asker, topic, [(0, data), (1, data)])
    monkeypatch.setattr(down_conversion, "MAX_BYTES", 2 * len(data))
    response = fetch(asker, (topic, [wants(0, 0), wants(1, 0)]), version=2)
    assert [size for *_, size in rows_of(response)] == [50 * 37, 0]


def test_requests_without_acks_are_stored_after_the_producer_has_closed(kit, asker):
    topic = asker.create()
    with RawClient(kit.bootstrap_servers) as client:
        for number in range(20):
            client.send(produce_request(topic, [(0, plain(count=1, value=bytes([number])))], acks=0), 2)
    stored = eventually(lambda: records(read(asker, topic, 4).records), lambda found: len(found) == 20)
    assert [value[0] for *_, value in stored] == list(range(20))


@pytest.mark.parametrize("version", [0, 2])
def test_a_fault_fails_one_partition(kit, asker, version):
    topic, code = asker.create(2), ErrorCode.NOT_LEADER_OR_FOLLOWER
    with (
        kit.fail("Produce", code, topic=topic.name, partition=1),
        kit.fail("Fetch", code, topic=topic.name, partition=1),
    ):
        produce(asker, topic, [(0, plain()), (1, plain())], version)
        response = fetch(asker, (topic, [wants(0, 0), wants(1, 0)]), version=version)
    assert sorted(row[:3] for row in rows_of(response)) == [(0, 0, 3), (1, code, -1)]
    assert [(each.version, each.error) for each in kit.requests("Produce", topic=topic.name)] == [(version, code.name)]


def test_capture_abridges_message_sets():
    data = plain(value=bytes(100_000))
    frame = abridged.produce_request(memoryview(bytes_of(produce_request(UNKNOWN_TOPIC, [(0, data)]), 2, "old")), 2)
    request, _ = ProduceRequest.decode(frame, 2, decode_request_header(frame).body_position)
    assert abridged.records_of(request.topic_data[0].partition_data[0].records).size == len(data)
    response = abridged.response_from_parts([len(data).to_bytes(4), MessageSet(data)], False)
    assert abridged.records_of(response[4:]).size == len(data)


def test_acls_apply():
    with KafkaBroker(version="3.9", settings=SETTINGS) as kit:
        client = SocketAsker(kit.bootstrap_servers)
        with client.client:
            topic = client.create()
            assert write(client, topic, plain()).base_offset == 0
            denial = AclCreation(
                resource_type=ResourceType.TOPIC,
                resource_name=topic.name,
                resource_pattern_type=PatternType.LITERAL,
                principal="User:*",
                host="*",
                operation=AclOperation.ALL,
                permission_type=AclPermissionType.DENY,
            )
            assert client.ask(CreateAclsRequest(creations=[denial]), 3).results[0].error_code == 0
            eventually(lambda: client.ask(acls_of(None), 3).resources)
            assert write(client, topic, plain()).error_code == ErrorCode.TOPIC_AUTHORIZATION_FAILED
            denied = read(client, topic, 0)
            assert (denied.error_code, denied.records) == (ErrorCode.TOPIC_AUTHORIZATION_FAILED, b"")


def test_quotas_apply():
    limits = [OpData(key=f"{role}_byte_rate", value=1.0) for role in ("producer", "consumer")]
    quota = EntryData(entity=[EntityData(entity_type="client-id", entity_name=None)], ops=limits)
    with KafkaBroker(version=VERSION) as kit:
        writer, reader = SocketAsker(kit.bootstrap_servers), SocketAsker(kit.bootstrap_servers)
        with writer.client, reader.client:
            writer.ask(AlterClientQuotasRequest(entries=[quota]), 0)
            topic = writer.create(retention_ms="-1")
            assert writer.ask(produce_request(topic, [(0, plain())]), 1).throttle_time_ms > 0
            response = fetch(reader, (topic, [wants(0, 0)]), version=1)
            assert (response.throttle_time_ms > 0, response.responses) == (True, [])
