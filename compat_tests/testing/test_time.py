"""Advancing the kit's clock while stock clients are connected."""

from contextlib import closing

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, ShareConsumer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, ResourceType
from kafka import KafkaConsumer

from pykbroker.testing import KafkaBroker

pytestmark = pytest.mark.own_broker
PROTOCOLS = {"classic": {"heartbeat.interval.ms": 50}, "consumer": {"group.protocol": "consumer"}}
QUICK = {f"group.{kind}.{least}heartbeat.interval.ms": 50 for kind in ("consumer", "share") for least in ("", "min.")}


@pytest.fixture
def kafka(request):
    with KafkaBroker(settings=QUICK, brokers=getattr(request, "param", 1)) as broker:
        broker.create_topic("t", replicas=getattr(request, "param", 1), settings={"retention.ms": -1})
        broker.produce("t", "first")
        yield broker


def consumer(kafka, name, protocol="classic"):
    own = {"group.id": "g", "client.id": name, "auto.offset.reset": "earliest", "enable.auto.commit": False}
    made = Consumer({**kafka.client_config(), **own, "fetch.wait.max.ms": 20, **PROTOCOLS[protocol]})
    made.subscribe(["t"])
    return closing(made)


def write(producer, value):
    errors = []
    producer.produce("t", value, on_delivery=lambda error, _: errors.append(error))
    producer.flush(60)
    assert errors == [None]


@pytest.mark.parametrize(("protocol", "kafka"), [("classic", 1), ("consumer", 1), ("classic", 3)], indirect=["kafka"])
def test_healthy_clients_are_unaffected_by_an_advance(kafka, protocol):
    producer = Producer({**kafka.client_config(), "enable.idempotence": True})
    with consumer(kafka, "a", protocol) as reader:
        assert reader.poll(60).value() == b"first"
        for value in (b"second", b"third"):
            kafka.clock.advance(days=30)
            write(producer, value)
            assert reader.poll(60).value() == value
        reader.commit(asynchronous=False)
    assert not [
        one for one in kafka.requests("Heartbeat,ConsumerGroupHeartbeat,Produce") if one.error == "UNKNOWN_MEMBER_ID"
    ]
    assert kafka.committed("g", "t") == {0: 3}


def test_kafka_python_is_unaffected_by_an_advance(kafka):
    own = {"group_id": "g", "auto_offset_reset": "earliest", "consumer_timeout_ms": 20_000}
    with closing(KafkaConsumer("t", **kafka.client_kwargs(), **own)) as reader:
        assert next(reader).value == b"first"
        kafka.clock.advance(hours=1)
        reader.commit()
    assert kafka.committed("g", "t") == {0: 1}


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_another_member_takes_over_from_one_that_is_cut_off(kafka, protocol):
    with consumer(kafka, "a", protocol) as first:
        assert first.poll(60).value() == b"first"
        with kafka.cut_off("a"), consumer(kafka, "b", protocol) as second:
            kafka.clock.advance(minutes=1)
            assert second.poll(60).value() == b"first"


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_an_evicted_member_cannot_commit_and_later_rejoins(kafka, protocol):
    with consumer(kafka, "a", protocol) as first:
        record = first.poll(60)
        with kafka.evict("g", client_id="a"), consumer(kafka, "b", protocol) as second:
            assert second.poll(60).value() == b"first"
            with pytest.raises(KafkaException):
                first.commit(record, asynchronous=False)
        assert first.poll(60).value() == b"first"


def test_the_offsets_of_an_empty_group_expire(kafka):
    with consumer(kafka, "a") as reader:
        reader.commit(reader.poll(60), asynchronous=False)
    kafka.wait_for_request("LeaveGroup")
    kafka.clock.advance(days=7, minutes=-1)
    assert kafka.committed("g", "t") == {0: 1}
    kafka.clock.advance(minutes=1)
    assert kafka.committed("g", "t") == {}


@pytest.mark.parametrize("kafka", [1, 3], indirect=True)
def test_a_transaction_times_out(kafka):
    producer = Producer({**kafka.client_config(), "transactional.id": "x", "transaction.timeout.ms": 60_000})
    producer.init_transactions(60)
    producer.begin_transaction()
    write(producer, b"never")
    kafka.produce("t", "behind")
    kafka.clock.advance(seconds=40)
    assert [record.text for record in kafka.records("t")] == ["first"]
    kafka.clock.advance(seconds=21)
    assert [record.text for record in kafka.wait_for_records("t", 2, timeout=30)] == ["first", "behind"]
    with pytest.raises(KafkaException, match="FENCED"):
        producer.commit_transaction(60)


def test_the_record_lock_of_a_share_consumer_expires(kafka):
    earliest = [ConfigEntry("share.auto.offset.reset", "earliest", incremental_operation=AlterConfigOpType.SET)]
    resource = ConfigResource(ResourceType.GROUP, "g", incremental_configs=earliest)
    admin = AdminClient(kafka.client_config())
    admin.incremental_alter_configs([resource])[resource].result(60)
    config = {"bootstrap.servers": kafka.bootstrap_servers, "group.id": "g"}
    with closing(ShareConsumer(config)) as first, closing(ShareConsumer(config)) as second:
        for reader in (first, second):
            reader.subscribe(["t"])
            assert [record.value() for record in reader.poll(60)] == [b"first"]
            kafka.clock.advance(minutes=1)
