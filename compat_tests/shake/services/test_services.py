"""The tests that the services' authors would write. They do not mention mishaps."""

from importlib import import_module

import pytest
from client import Client

CONFLUENT = ["confluent_kafka", "confluent_kafka_848"]
LIBRARIES = ["confluent_kafka", "kafka_python", "aiokafka"]
TIMEOUT = 30  # for a busy machine


def on(*clients):
    return pytest.mark.parametrize("client", dict.fromkeys(clients), indirect=True)


@pytest.fixture
def client(request, kafka):
    library = request.param.removesuffix("_848")
    more = {} if library == request.param else {"group.protocol": "consumer"}
    return Client(kafka, import_module(f"on_{library}"), more)


def produce(kafka, topic, *values):
    for value in values:
        kafka.produce(topic, value)


def consumed(kafka, group):
    return lambda: kafka.wait_until_consumed(group, timeout=TIMEOUT)


@on(*CONFLUENT, *LIBRARIES)
def test_mails(kafka, client):
    produce(kafka, "signups", "ann", "bob")
    sent = []
    client.serve("send_mails", sent, until=consumed(kafka, "mailer"))
    assert sent == [b"ann", b"bob"]


@on(*CONFLUENT, *LIBRARIES)
def test_automatic_commits(kafka, client):
    produce(kafka, "signups", "ann", "bob")
    sent = []
    client.serve("send_mails", sent, auto_commit=True, until=consumed(kafka, "mailer"))
    assert sent == [b"ann", b"bob"]


@on(*CONFLUENT, *LIBRARIES)
def test_shipments(kafka, client):
    produce(kafka, "orders", 1, 2)
    kafka.create_topic("shipments")
    client.serve("ship", until=consumed(kafka, "shipping"))
    assert {shipment.json for shipment in kafka.records("shipments")} == {1, 2}


@on(*CONFLUENT)
def test_parcels(kafka, client):
    produce(kafka, "orders", 1, 2, 3)
    client.serve("pack", until=lambda: kafka.wait_for_records("parcels", timeout=TIMEOUT))
    assert {parcel.text for parcel in kafka.records("parcels")} == {"[1, 2, 3]"}


@on(*CONFLUENT, *LIBRARIES)
def test_bills(kafka, client):
    produce(kafka, "orders", 1, 2)
    kafka.create_topic("bills")
    client.serve("bill", until=consumed(kafka, "billing"))
    assert [bill.json for bill in kafka.records("bills")] == [1, 2]


@on(*LIBRARIES)
def test_each_state_once(kafka, client):
    client.call("publish", b"ann", [b"opened", b"closed"])
    assert sorted(state.text for state in kafka.records("accounts")) == ["closed", "opened"]


@on(*LIBRARIES)
def test_states_in_order(kafka, client):
    states = [b"state %d" % number for number in range(12)]
    client.call("publish", b"ann", states)
    assert list(dict.fromkeys(client.call("export", "accounts"))) == states


@on(*LIBRARIES)
def test_export(kafka, client):
    produce(kafka, "prices", "tea", "milk", "rum")
    assert client.call("export", "prices") == [b"tea", b"milk", b"rum"]


@on("kafka_python")
def test_job(kafka, client):
    produce(kafka, "prices", "tea")
    assert client.call("first_price") == [b"tea"]
