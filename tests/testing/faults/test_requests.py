"""requests(): the list of requests that clients have sent."""

import pytest

from pykbroker.protocol.json_form import from_json
from pykbroker.protocol.messages.alter_configs import AlterableConfig, AlterConfigsRequest, AlterConfigsResource
from pykbroker.protocol.messages.metadata import MetadataRequest
from pykbroker.protocol.messages.sasl_authenticate import SaslAuthenticateRequest
from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.faults import requests
from tests.support.kit_client import Wire, fetch, produce


def test_requests_are_listed_in_order_with_their_errors(kafka, wire):
    kafka.produce("a", bytes(100_000), partition=0)
    wire.ask(produce("missing"), 9)
    wire.ask(fetch("a"))
    assert [(one.api, one.version, one.client_id, one.error, one.topics) for one in kafka.requests()] == [
        ("Produce", 9, "wire", "UNKNOWN_TOPIC_OR_PARTITION", ["missing"]),
        ("Fetch", 12, "wire", None, ["a"]),
    ]
    with pytest.raises(TimeoutError, match="0 of 1 Fetch requests with client_id='x' arrived; client 'wire' sent"):
        kafka.wait_for_request("Fetch", client_id="x", timeout=0)


def test_a_request_with_a_topic_id_is_found_by_topic_name(kafka, wire):
    request = produce("")
    request.topic_data[0].topic_id = wire.ask(MetadataRequest(topics=None)).topics[0].topic_id
    wire.ask(request, 13)
    assert [len(kafka.requests("Produce", topic=topic)) for topic in "ab"] == [1, 0]


@pytest.mark.parametrize(("bound", "value"), [("MAX_REQUESTS", 3), ("MAX_BYTES", 25_000)])
def test_a_list_that_lacks_dropped_requests_raises(kafka, wire, monkeypatch, bound, value):
    monkeypatch.setattr(requests, bound, value)
    wire.ask(MetadataRequest(topics=[]))
    for _ in range(3):
        wire.ask(produce("a", value=bytes(10_000)))
    for call in (kafka.requests, lambda: kafka.requests("Produce"), lambda: kafka.requests(client_id="wire")):
        with pytest.raises(LookupError, match=r"dropped its oldest Produce requests.*also deletes all records"):
            call()
    assert kafka.requests(client_id="other") == kafka.requests(group="g") == []
    assert len(kafka.wait_for_request("Produce", 2)) == 2
    with pytest.raises(TimeoutError, match=r"2 of 3 Produce requests arrived.*were dropped"):
        kafka.wait_for_request("Produce", 3, timeout=0)
    assert len(kafka.requests("Metadata")) == 1
    kafka.clear()
    wire.ask(produce("a"))
    assert len(kafka.requests()) == 1


def test_a_throttled_request_is_listed_once(kafka, wire):
    entry = {
        "entity": [{"entityType": "client-id", "entityName": "wire"}],
        "ops": [{"key": "producer_byte_rate", "value": 1000.0, "remove": False}],
    }
    wire.ask(from_json("AlterClientQuotasRequest", 1, {"entries": [entry], "validateOnly": False}), 1)
    kafka.create_topic()  # When this returns, the broker has also applied the quota.
    assert wire.ask(produce("a", value=bytes(100_000))).throttle_time_ms > 0
    assert len(kafka.requests("Produce")) == 1


def test_passwords_are_hidden():
    with KafkaBroker(users={"alice": "sesame"}) as kafka, Wire(kafka) as wire:
        wire.ask(SaslHandshakeRequest(mechanism="PLAIN"), 1)
        wire.ask(SaslAuthenticateRequest(auth_bytes=b"\0alice\0sesame"), 2)
        resource = AlterConfigsResource(4, "1", [AlterableConfig("ssl.key.password", "sesame")])
        wire.ask(AlterConfigsRequest(resources=[resource], validate_only=True), 2)
        _, login, change = kafka.requests()
    assert login.body == {"authBytes": "[hidden]"}
    assert change.body["resources"][0]["configs"] == [{"name": "ssl.key.password", "value": "[hidden]"}]


@pytest.mark.slow
def test_a_failed_authentication_is_listed_with_its_error():
    with KafkaBroker(users={"alice": "sesame"}) as kafka, Wire(kafka) as wire:
        wire.ask(SaslHandshakeRequest(mechanism="PLAIN"), 1)
        wire.ask(SaslAuthenticateRequest(auth_bytes=b"\0alice\0wrong"), 2)
        (login,) = kafka.requests("SaslAuthenticate")
    assert (login.is_answered, login.error) == (True, "SASL_AUTHENTICATION_FAILED")


@pytest.mark.slow
def test_inter_broker_requests_are_not_listed_and_bypass_faults():
    with KafkaBroker(brokers=3) as kafka:
        fault = kafka.disconnect("*")
        kafka.produce(kafka.create_topic(replicas=3), "copied")
        assert (kafka.requests(), fault.fired) == ([], 0)
