"""Stock clients observe each request fault that the manual lists."""

from contextlib import closing

import pytest
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, ShareConsumer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic, ResourceType
from kafka import KafkaConsumer
from kafka.errors import TopicAuthorizationFailedError

from pykbroker.testing import KafkaBroker

pytestmark = pytest.mark.own_broker
SECONDS = 30


@pytest.fixture
def kafka():
    quick = {"group.share.min.heartbeat.interval.ms": 100, "group.share.heartbeat.interval.ms": 100}
    with KafkaBroker(settings=quick) as broker:
        broker.create_topic("orders", partitions=2)
        yield broker


def config(kafka, **settings):
    return {**kafka.client_config(), "log_level": 0, **{name.replace("_", "."): one for name, one in settings.items()}}


def consumer(kafka):
    made = Consumer(config(kafka, group_id="g", fetch_wait_max_ms=20, fetch_error_backoff_ms=10))
    made.assign([TopicPartition("orders", 0, 0)])
    return closing(made)


def send(producer, partition=0):
    """Produces one record. Returns the error code of the delivery, or None on success."""
    reports = []
    producer.produce("orders", b"v", partition=partition, on_delivery=lambda error, _: reports.append(error))
    producer.flush(SECONDS)
    return reports[0] and reports[0].code()


def errors(kafka, api):
    return [one.error for one in kafka.requests(api)]


def test_a_producer_retries_an_injected_error(kafka):
    kafka.fail("Produce", "NOT_LEADER_OR_FOLLOWER", times=2, topic="orders")
    assert send(Producer(config(kafka))) is None
    assert errors(kafka, "Produce") == ["NOT_LEADER_OR_FOLLOWER", "NOT_LEADER_OR_FOLLOWER", None]
    assert len(kafka.records("orders")) == 1


@pytest.mark.parametrize(
    ("rule", "failed"),
    [({"partition": 1}, [1, 3]), ({"skip": 2, "times": 1}, [2]), ({"probability": 0.5, "seed": 1}, [0, 3])],
)
def test_a_rule_selects_which_deliveries_fail(kafka, rule, failed):
    kafka.fail("Produce", KafkaError.INVALID_RECORD, **rule)
    producer = Producer(config(kafka))
    assert [number for number in range(4) if send(producer, number % 2) == KafkaError.INVALID_RECORD] == failed


def test_a_fault_can_be_limited_to_one_broker():
    with KafkaBroker(brokers=2) as kafka:
        kafka.create_topic("orders", partitions=2)
        kafka.fail("Produce", "INVALID_RECORD", broker=kafka.leader("orders", 1))
        producer = Producer(config(kafka))
        assert [send(producer, 0), send(producer, 1)] == [None, KafkaError.INVALID_RECORD]


@pytest.mark.parametrize(
    ("make", "idempotent", "copies"),
    [
        (lambda kafka: kafka.disconnect("Produce", times=1), False, 1),
        (lambda kafka: kafka.lose_answer("Produce", times=1), False, 2),
        (lambda kafka: kafka.lose_answer("Produce", times=1), True, 1),
        (lambda kafka: kafka.fail("Produce", "REQUEST_TIMED_OUT", times=1, after=True), False, 2),
    ],
)
def test_a_retry_duplicates_a_stored_record_unless_the_producer_is_idempotent(kafka, make, idempotent, copies):
    fault = make(kafka)
    assert send(Producer(config(kafka, enable_idempotence=idempotent))) is None
    assert (fault.fired, len(kafka.records("orders"))) == (1, copies)


def test_each_step_of_a_transaction_is_retried(kafka):
    apis = ["InitProducerId", "AddOffsetsToTxn", "TxnOffsetCommit", "EndTxn"]
    for api in apis:
        kafka.fail(api, "COORDINATOR_LOAD_IN_PROGRESS", transactional_id="t", times=1)
    lost = kafka.lose_answer("EndTxn", times=1)
    producer = Producer(config(kafka, transactional_id="t"))
    producer.init_transactions(SECONDS)
    producer.begin_transaction()
    with consumer(kafka) as reader:
        producer.send_offsets_to_transaction(
            [TopicPartition("orders", 0, 5)], reader.consumer_group_metadata(), SECONDS
        )
    send(producer)
    producer.commit_transaction(SECONDS)
    assert {(errors(kafka, api)[0], errors(kafka, api)[-1]) for api in apis} == {("COORDINATOR_LOAD_IN_PROGRESS", None)}
    assert len(kafka.wait_for_records("orders")) == lost.fired == 1


def test_librdkafka_aborts_a_transaction_whose_first_request_was_lost(kafka):
    """Before 2.17, it sent EndTxn at once, and got a fatal INVALID_TXN_STATE, as from Apache Kafka."""
    producer = Producer(config(kafka, transactional_id="t", metadata_recovery_strategy="none"))
    producer.init_transactions(SECONDS)
    lost = kafka.disconnect("AddPartitionsToTxn", times=3)
    producer.begin_transaction()
    producer.produce("orders", b"lost")
    lost.wait_until_fired(timeout=SECONDS)
    producer.abort_transaction(SECONDS)
    producer.begin_transaction()
    producer.produce("orders", b"next")
    producer.commit_transaction(SECONDS)
    assert [record.value for record in kafka.wait_for_records("orders")] == [b"next"]


def test_a_commit_of_one_group_fails(kafka):
    kafka.fail("OffsetCommit", "GROUP_AUTHORIZATION_FAILED", group="g")
    with consumer(kafka) as reader, pytest.raises(KafkaException, match="GROUP_AUTHORIZATION_FAILED"):
        reader.commit(offsets=[TopicPartition("orders", 0, 1)], asynchronous=False)
    assert kafka.committed("g", "orders") == {}


def test_a_fetch_fails_for_librdkafka(kafka):
    kafka.produce("orders", "one", partition=0)
    kafka.fail("Fetch", "TOPIC_AUTHORIZATION_FAILED", times=1)
    with consumer(kafka) as reader:
        assert reader.poll(SECONDS).error().code() == KafkaError.TOPIC_AUTHORIZATION_FAILED
        assert reader.poll(SECONDS).value() == b"one"


def test_a_fetch_session_of_kafka_python_recovers(kafka):
    settings = {"auto_offset_reset": "earliest", "consumer_timeout_ms": SECONDS * 1000, "fetch_max_wait_ms": 20}
    kafka.produce("orders", "one", partition=0)
    with closing(KafkaConsumer("orders", **settings, **kafka.client_kwargs())) as reader:
        assert next(reader).value == b"one"
        kafka.fail("Fetch", "FETCH_SESSION_ID_NOT_FOUND", times=1)
        kafka.produce("orders", "two", partition=0)
        assert next(reader).value == b"two"
        assert "FETCH_SESSION_ID_NOT_FOUND" in errors(kafka, "Fetch")
        kafka.fail("Fetch", "TOPIC_AUTHORIZATION_FAILED", topic="orders")
        with pytest.raises(TopicAuthorizationFailedError):
            next(reader)


def test_a_failed_share_fetch_locks_no_record(kafka):
    admin = AdminClient(config(kafka))
    earliest = [ConfigEntry("share.auto.offset.reset", "earliest", incremental_operation=AlterConfigOpType.SET)]
    resource = ConfigResource(ResourceType.GROUP, "g", incremental_configs=earliest)
    admin.incremental_alter_configs([resource])[resource].result(SECONDS)
    kafka.produce("orders", "one", partition=0)
    fault = kafka.fail("ShareFetch", "KAFKA_STORAGE_ERROR", topic="orders", partition=0, times=2)
    with closing(
        ShareConsumer({"bootstrap.servers": kafka.bootstrap_servers, "group.id": "g", "log_level": 0})
    ) as reader:
        reader.subscribe(["orders"])
        [message] = reader.poll(SECONDS)
        assert (message.value(), message.delivery_count(), fault.fired) == (b"one", 1, 2)


def test_one_resource_of_an_admin_request_fails(kafka):
    kafka.fail("CreateTopics,DescribeConfigs", "POLICY_VIOLATION", topic="bad")
    admin = AdminClient(config(kafka))
    made = admin.create_topics([NewTopic("good", 1), NewTopic("bad", 1)])
    described = admin.describe_configs([ConfigResource(ResourceType.TOPIC, name) for name in ("orders", "bad")])
    for good, bad in (made.values(), described.values()):
        assert good.exception(SECONDS) is None
        assert bad.exception(SECONDS).args[0].code() == KafkaError.POLICY_VIOLATION
    assert set(admin.list_topics(timeout=SECONDS).topics) == {"orders", "good"}


@pytest.mark.parametrize(
    ("make", "written"),
    [
        (lambda kafka: kafka.hold("Produce"), 0),
        (lambda kafka: kafka.delay("Produce", 3600, after=True), 1),
        (lambda kafka: kafka.cut_off("slow"), 0),
    ],
)
def test_a_delivery_waits_until_the_fault_is_lifted(kafka, make, written):
    with make(kafka) as fault:
        producer = Producer(config(kafka, client_id="slow"))
        producer.produce("orders", b"v")
        fault.wait_until_fired(timeout=SECONDS)
        assert (producer.flush(0.05), len(kafka.records("orders"))) == (1, written)
    assert (producer.flush(SECONDS), len(kafka.records("orders"))) == (0, 1)


def test_a_producer_receives_the_throttle_time(kafka):
    kafka.throttle("Produce", 0.25, times=1)
    events = []
    assert send(Producer({**config(kafka), "throttle_cb": events.append})) is None
    assert [one.throttle_time for one in events] == [0.25]


def test_a_failed_authentication_is_retried():
    with KafkaBroker(users={"alice": "secret"}) as kafka:
        kafka.fail("SaslAuthenticate", "SASL_AUTHENTICATION_FAILED", times=1)
        seen = []
        assert send(Producer({**config(kafka), "error_cb": seen.append})) is None
        assert KafkaError._AUTHENTICATION in [one.code() for one in seen]


def test_a_client_receives_a_custom_response(kafka):
    admin = AdminClient(config(kafka))
    kafka.answer("ListGroups", {"groups": [{"groupId": "made-up", "protocolType": "consumer"}]})
    assert [one.group_id for one in admin.list_consumer_groups().result(SECONDS).valid] == ["made-up"]
    kafka.answer("Metadata", {"clusterId": "another"}, after=True)
    found = AdminClient(config(kafka)).list_topics(timeout=SECONDS)
    assert (found.cluster_id, list(found.topics)) == ("another", ["orders"])
