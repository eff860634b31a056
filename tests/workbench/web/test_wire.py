"""The recorded requests and the clients, through the HTTP API."""

import json
from functools import partial
from types import SimpleNamespace

import pytest

from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.embedded.consumer_protocol import ConsumerProtocolSubscription
from pykbroker.protocol.headers import encode_request_header, encode_response_header
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreatableTopicConfig, CreateTopicsRequest
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.leave_group import LeaveGroupRequest
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from pykbroker.protocol.messages.sasl_authenticate import SaslAuthenticateRequest
from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest
from pykbroker.protocol.primitives import read_compact_bytes, write_uvarint
from pykbroker.protocol.schema import schemas
from pykbroker.record.builder import build_batch
from pykbroker.workbench.capture.abridged import AbridgedExchange, records_of, response_from_parts
from pykbroker.workbench.capture.exchange import Arrival
from pykbroker.workbench.web.api.wire.decoded import decode
from pykbroker.workbench.web.api.wire.summary import summarize
from tests.support.http_broker import served
from tests.support.kit_client import Wire, fetch, produce
from tests.support.waiting import eventually
from tests.support.work_meter import WorkMeter

SECRET = "hunter2"
TOKEN = "a-token-for-this-test"
NO_TOPICS = MetadataImage.empty()


@pytest.fixture(scope="module")
def broker():
    with served("--set", "group.initial.rebalance.delay.ms=0") as running:
        yield running


@pytest.fixture
def kafka(broker):
    broker.call("wire/record")
    return broker


def connect(kafka, client):
    return Wire(SimpleNamespace(bootstrap_servers=kafka.bootstrap), client)


def create(wire, topic):
    configs = [CreatableTopicConfig("retention.ms", "123456789")]
    wire.ask(CreateTopicsRequest([CreatableTopic(topic, 2, 1, configs=configs)], 30_000), 7)
    eventually(lambda: not wire.ask(fetch(topic)).responses[0].partitions[0].error_code)


def rows(kafka, client, **filters):
    return kafka.get("wire/requests", client=client, **filters)["requests"]


@pytest.mark.slow
def test_all_requests_of_a_client_are_recorded_decoded_and_filterable(kafka):
    with connect(kafka, "shop") as wire:
        create(wire, "orders")
        for _ in range(40):
            wire.ask(produce("orders"))
        far = fetch("orders")
        far.topics[0].partitions[0].fetch_offset = 2**63 - 1
        wire.ask(far)
        wire.ask(MetadataRequest([MetadataRequestTopic(name="orders")]))
        wire.ask(produce("nowhere"))
    produced = rows(kafka, "shop", api=" produce", topic="ORD")
    assert [one["answer"] for one in produced] == [f"1 record at offset {number}" for number in reversed(range(40))]
    assert {(one["about"], one["version"]) for one in produced} == {("orders-0", 12)}
    unknown, failed, *_ = rows(kafka, "shop", errors_only=True)
    assert unknown["error"] == "UNKNOWN_TOPIC_OR_PARTITION"
    messages = kafka.get("wire/request", broker=failed["broker"], id=failed["id"])["messages"]
    assert "fetchOffset: 9223372036854775807" in messages["request"]
    assert "errorCode: 1 (OFFSET_OUT_OF_RANGE)" in messages["response"]
    assert " (orders)" in rows(kafka, "shop", api="Metadata", decoded=True)[0]["messages"]["response"]
    assert "123456789" in rows(kafka, "shop", api="CreateTopics", decoded=True)[0]["messages"]["request"]
    everything, first = rows(kafka, "shop"), kafka.get("wire/requests", client="shop", limit=7)
    assert first["requests"] + rows(kafka, "shop", before=first["older"]) == everything
    shown = rows(kafka, "shop", hide_routine=True)
    assert [one["answer"] for one in everything if one not in shown] == ["no records"]


@pytest.mark.parametrize("version", [7, 12])
def test_large_requests_and_responses_are_kept_without_their_records(kafka, version):
    with connect(kafka, "large") as wire:
        create(wire, topic := f"large-{version}")
        wire.ask(produce(topic, partitions=(0, 1), value=bytes(600_000)), version)
        wire.ask(fetch(topic), version)
    fetched, produced, *_ = rows(kafka, "large", decoded=True)
    assert (produced["about"], produced["answer"], fetched["answer"]) == (
        topic,
        "2 records in 2 partitions",
        "1 record",
    )
    assert produced["messages"]["request"].count("bytes: 600072") == 2
    assert "bytes: 600072" in fetched["messages"]["response"]


def test_records_from_several_segments_get_one_placeholder(tmp_path):
    batch = bytes(build_batch([(None, bytes(100), [], -1)]))
    (tmp_path / "segment").write_bytes(batch)
    write_uvarint(length := bytearray(), 2 * len(batch) + 1)
    with (tmp_path / "segment").open("rb") as file:
        region = SimpleNamespace(file=file, position=0, length=len(batch))
        kept = response_from_parts([length, region, region, b"rest"], is_flexible=True)
    records, end = read_compact_bytes(kept, 0)
    assert (records_of(records).size, records_of(records).is_whole, kept[end:]) == (2 * len(batch), False, b"rest")


def test_pending_join_group_is_shown_as_waiting(kafka):
    protocol = JoinGroupRequestProtocol("range", b"\0\0" + ConsumerProtocolSubscription(["orders"]).encode(0))
    join = JoinGroupRequest("billing", 60_000, 60_000, protocol_type="consumer", protocols=[protocol])
    with connect(kafka, "first") as first, connect(kafka, "second") as second:
        first.ask(FindCoordinatorRequest("billing"), 2)
        member = eventually(lambda: first.ask(join, 3).member_id)
        second.send(join, 3)
        (waiting,) = eventually(lambda: rows(kafka, "second", decoded=True))
        assert (waiting["about"], waiting["answer"], waiting["is_waiting"]) == ("billing", "waiting", True)
        assert 'topics: ["orders"]' in waiting["messages"]["request"]
        first.ask(LeaveGroupRequest("billing", member), 1)
        second.receive()
    assert [(one["id"], one["answer"]) for one in rows(kafka, "second")] == [(waiting["id"], "leader of generation 2")]


def test_errors_include_dropped_connections_but_no_normal_steps(kafka):
    with connect(kafka, "careless") as wire:
        create(wire, "dropped")
        wire.ask(
            JoinGroupRequest("g", 30_000, 30_000, "", None, "consumer", [JoinGroupRequestProtocol("range", b"")]), 5
        )
        assert wire.ask(produce("dropped", acks=0, value=bytes(1_500_000))) is None
    kafka.call("faults/on", kind="disconnect", api="Metadata", client_id="careless", times=1)
    with connect(kafka, "careless") as wire:
        assert wire.ask(MetadataRequest([])) is None
    with connect(kafka, "careless") as wire:  # a client that leaves during a fetch has no error
        wire.send(fetch("dropped", max_wait_ms=600_000, min_bytes=1))
        eventually(lambda: rows(kafka, "careless")[0]["is_waiting"])
    eventually(lambda: not rows(kafka, "careless")[0]["is_waiting"])
    disconnected, too_large = rows(kafka, "careless", errors_only=True)
    assert (disconnected["api"], disconnected["error"]) == ("Metadata", "NETWORK_EXCEPTION")
    assert "MESSAGE_TOO_LARGE" in too_large["answer"]
    assert rows(kafka, "careless", api="JoinGroup")[0]["answer"] == "MEMBER_ID_REQUIRED (a normal step of joining)"
    assert [client["errors"] for client in kafka.get("clients", match="care*")["clients"]] == [2]


def test_failed_login_has_no_user():
    bearer = {"Authorization": f"Bearer {TOKEN}"}
    with served("--user", "admin:sesame", "--http-token", TOKEN) as secured:
        assert secured.ask("/api/wire/record", {}, bearer)[0] == 200
        with connect(secured, "typo") as wire:
            wire.ask(SaslHandshakeRequest("PLAIN"), 1)
            assert wire.ask(SaslAuthenticateRequest(b"\0admin\0wrong"), 2).error_code
        _, listed = secured.ask("/api/clients?match=typo", headers=bearer, method="GET")
        assert [client["users"] for client in listed["clients"]] == [[]]


def test_disconnected_client_is_listed_until_the_recording_ends(kafka):
    with connect(kafka, "Visitor") as wire:
        wire.ask(ApiVersionsRequest("franz", "1.2"), 3)
        wire.ask(produce("nowhere"))
        assert kafka.get("clients", match=" visit")["clients"][0]["connections"] == 1
    rows(kafka, "Visitor", errors_only=True)
    (client,) = eventually(
        lambda: [one for one in kafka.get("clients", match="visit")["clients"] if not one["connections"]]
    )
    assert (client["software"], client["users"], client["errors"]) == (["franz 1.2"], ["User:ANONYMOUS"], 1)
    kafka.call("wire/record", seconds=0.01)
    eventually(lambda: not kafka.get("wire/requests")["is_recording"])
    assert (kafka.get("clients", match="visit")["total"], rows(kafka, "Visitor")) == (0, [])


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("wire/requests?api=Prod", "no API"),
        ("wire/requests?limit=0", "limit"),
        ("clients?skip=-1", "skip"),
        ("wire/request?broker=1&id=5", "no longer"),
    ],
)
def test_invalid_query_is_rejected_with_the_reason(kafka, path, expected):
    status, answer = kafka.ask(f"/api/{path}", method="GET")
    assert status in (400, 409)
    assert expected in answer["message"]


@pytest.mark.slow
def test_authentication_and_injected_faults_are_recorded_without_secrets():
    module = "org.apache.kafka.common.security.plain.PlainLoginModule"
    settings = [
        "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT",
        "inter.broker.listener.name=PLAINTEXT",
        "sasl.enabled.mechanisms=PLAIN",
        "sasl.mechanism.inter.broker.protocol=PLAIN",
        f'listener.name.plaintext.plain.sasl.jaas.config={module} required username="alice" password="{SECRET}" '
        f'user_alice="{SECRET}";',
    ]
    with served("--http-token", TOKEN, *(f"--set={one}" for one in settings)) as kafka:
        kafka.ask = partial(kafka.ask, headers={"Authorization": f"Bearer {TOKEN}"})
        kafka.call("wire/record")
        with connect(kafka, "wrong") as wrong, connect(kafka, "right") as right:
            for wire, password in ((wrong, f"{SECRET}!"), (right, SECRET)):
                wire.ask(SaslHandshakeRequest("PLAIN"), 1)
                wire.ask(SaslAuthenticateRequest(f"\0alice\0{password}".encode()), 2)
            kafka.call("fail", api="Produce", error="NOT_ENOUGH_REPLICAS", times=1)
            right.ask(produce("nowhere"))
            right.ask(produce("nowhere"))
        assert [one["answer"] for one in rows(kafka, "wrong")] == ["SASL_AUTHENTICATION_FAILED", "ok"]
        recorded = rows(kafka, "right", decoded=True)
        assert [one["error"] for one in recorded] == ["UNKNOWN_TOPIC_OR_PARTITION", "NOT_ENOUGH_REPLICAS", None, None]
        assert recorded[2]["messages"]["request"] == "authBytes: [hidden]"
        assert SECRET not in json.dumps(kafka.get("wire/requests", decoded=True))
        assert kafka.get("clients", match="right")["clients"][0]["users"] == ["User:alice"]


def filled(schema, struct, version, setting):
    """Returns a message with one entry in each array, and SECRET in every bytes field and config value."""
    made = schema.struct_class(struct)()
    texts = {
        "name": setting,
        "value": SECRET,
        "error_message": f"bad {SECRET}" if "AlterConfigs" in schema.name else "",
    }
    for field in schema.structs[struct]:
        if not field.is_in(version):
            continue
        if field.struct:
            value = filled(schema, field.struct, version, setting)
        elif field.type == "bytes":
            value = SECRET.encode()
        elif field.type == "string":
            value = texts.get(field.attribute, "x")
        else:
            continue
        setattr(made, field.attribute, [value] if field.array else value)
    return made


def filled_exchange(api, version, setting):
    request, response = bytearray(), bytearray(4)
    encode_request_header(request, api.key, version, 1, "c")
    encode_response_header(response, api.key, version, 1)
    for out, name in ((request, f"{api.name}Request"), (response, f"{api.name}Response")):
        filled(schemas()[name], name, version, setting).encode_into(out, version)
    session = SimpleNamespace(client_host="h", client_port=1)
    exchange = AbridgedExchange(Arrival(session, memoryview(request), 0.0, api.key, version, 1, "c"))
    exchange.end(response)
    return exchange


def test_a_fetch_is_formatted_with_little_work_for_each_line():
    exchange, meter = filled_exchange(API_TABLE[1], 16, ""), WorkMeter()
    lines = "\n".join(decode(exchange, NO_TOPICS)).splitlines()
    with meter.counting():
        decode(exchange, NO_TOPICS)
    assert meter.lines < 60 * len(lines)


def shown(api, version, setting):
    exchange = filled_exchange(api, version, setting)
    text = str([*summarize(exchange, NO_TOPICS), *decode(exchange, NO_TOPICS)])
    assert "too large" not in text
    return text


@pytest.mark.slow
@pytest.mark.parametrize("setting", ["ssl.key.password", "listener.name.a.plain.sasl.jaas.config", "a.plugins.pin"])
def test_every_api_version_is_decoded_without_revealing_secrets(setting):
    telling = set()
    for api in API_TABLE.values():
        for version in range(api.min_version, api.max_version + 1):
            text = shown(api, version, setting)
            if SECRET in text or SECRET.encode()[:4].hex() in text:
                telling.add(api.name)
    groups = {"JoinGroup", "SyncGroup", "DescribeGroups", "StreamsGroupHeartbeat", "StreamsGroupDescribe"}
    assert telling == {*groups, "PushTelemetry"}
