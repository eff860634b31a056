"""Stock clients see each mishap, and the broker reports what happened to their records."""

import asyncio
import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory
from time import monotonic
from uuid import uuid4

import pytest
import trio
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from kafka import KafkaConsumer
from kafka import TopicPartition as Partition

from compat_tests.shake.margins import wide_margins as wide_margins  # the fixture
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.shake.mishaps import NAMES
from tests.support.internal_operations import internal

pytestmark = pytest.mark.own_broker
SECONDS = 30
everywhere = pytest.mark.parametrize(
    ("protocol", "kafka"),
    [("classic", {}), ("consumer", {"brokers": 3})],
    indirect=["kafka"],
    ids=["classic", "consumer-cluster"],
)


@pytest.fixture
def kafka(request):
    with KafkaBroker(**getattr(request, "param", {})) as broker:
        yield broker


def config(kafka, **settings):
    return {**kafka.client_config(), "log_level": 0, **{name.replace("_", "."): one for name, one in settings.items()}}


def send(kafka, topic, values, **settings):
    """Queues all values, each with itself as the key, then flushes. Returns the error codes of failed deliveries."""
    errors = []
    producer = Producer(config(kafka, **{"linger_ms": 10_000, "retry_backoff_ms": 10} | settings))
    producer.list_topics(topic, SECONDS)
    for value in values:
        producer.produce(topic, value, value, on_delivery=lambda error, _: error and errors.append(error.code()))
    assert not producer.flush(SECONDS)
    return errors


def member(kafka, topic="orders", protocol="classic", on_revoke=None, **settings):
    defaults = {"group_id": "g", "auto_offset_reset": "earliest", "enable_auto_commit": False, "fetch_wait_max_ms": 20}
    if protocol == "classic":
        defaults["heartbeat_interval_ms"] = 50
    consumer = Consumer(config(kafka, group_protocol=protocol, **defaults | settings))
    consumer.subscribe([topic], **({"on_revoke": on_revoke} if on_revoke else {}))
    return closing(consumer)


def read(consumer, count):
    return "".join(consumer.poll(SECONDS).value().decode() for _ in range(count))


def stored(kafka, topic):
    return "".join(record.text for record in kafka.records(topic))


def fill(kafka, topic="orders", values="abc"):
    for value in values:
        kafka.produce(topic, value)


def bill(kafka, orders="orders", bills="bills", group="g"):
    """Runs a service that writes one bill for each of two orders, and commits each order."""
    fill(kafka, orders, "ab")
    with member(kafka, orders, group_id=group) as consumer:
        for _ in range(2):
            message = consumer.poll(SECONDS)
            send(kafka, bills, [message.value()])
            consumer.commit(message, asynchronous=False)


# Writes


@pytest.mark.parametrize("kafka", [{"process": True}], indirect=True)
def test_an_unconfirmed_write_is_written_twice(kafka):
    internal(kafka).inject_mishap("write-unconfirmed topic=bills nth=2")
    send(kafka, "others", "xy")
    send(kafka, "bills", "a")
    assert not internal(kafka).mishap_state().reached
    send(kafka, "bills", "b")
    state = internal(kafka).mishap_state()
    assert (stored(kafka, "others"), stored(kafka, "bills")) == ("xy", "abb")
    assert state.what == 'The write of the 2nd record for "bills" was stored, but the producer got REQUEST_TIMED_OUT.'
    assert state.records == ["Offsets 1 and 2 of bills are the same record, written twice."]


@pytest.mark.parametrize("text", ["write-unconfirmed", "write-rejected seconds=0.05", "write-outage seconds=0.1"])
def test_an_idempotent_producer_survives_each_write_mishap(kafka, text):
    internal(kafka).inject_mishap(text)
    assert not send(kafka, "bills", "abc", enable_idempotence=True, batch_num_messages=1)
    state = internal(kafka).mishap_state()
    assert (stored(kafka, "bills"), state.reached, state.records) == ("abc", True, [])


@pytest.mark.parametrize(
    ("text", "error", "expected"),
    [
        ("write-unconfirmed", "KAFKA_STORAGE_ERROR", "aa"),
        ("write-rejected seconds=0.01", "NOT_LEADER_OR_FOLLOWER", "a"),
    ],
)
def test_acks_1_gets_only_errors_that_do_not_involve_followers(kafka, text, error, expected):
    async def produce():
        async with AIOKafkaProducer(**kafka.client_kwargs(), acks=1) as producer:
            await producer.send_and_wait("bills", b"a")

    internal(kafka).inject_mishap(text)
    asyncio.run(produce())
    assert (kafka.requests("Produce")[0].error, stored(kafka, "bills")) == (error, expected)


def test_a_rejected_write_is_reordered_after_the_next_one(kafka):
    def count_sent(statistics):
        sent.append(sum(broker["req"]["Produce"] for broker in json.loads(statistics)["brokers"].values()))

    internal(kafka).inject_mishap("write-rejected seconds=600")
    kafka.create_topic("bills")
    sent, settings = [], config(kafka, batch_num_messages=1, retry_backoff_ms=10, statistics_interval_ms=20)
    producer = Producer(settings | {"stats_cb": count_sent})
    for value in "ab":
        producer.produce("bills", value)
    while 2 not in sent:
        producer.poll(SECONDS)
    kafka.wait_for_request("Produce", timeout=SECONDS)
    kafka.lift(1)  # The first request is rejected only now, when the second has been sent.
    assert not producer.flush(SECONDS)
    state = internal(kafka).mishap_state()
    assert (stored(kafka, "bills"), state.is_only_late) == ("ba", False)
    assert state.records == ["Offset 1 of bills was sent before offset 0, but written after it."]


def test_a_rejected_write_without_a_retry_does_not_count_as_late(kafka):
    internal(kafka).inject_mishap("write-rejected seconds=0.01")
    assert send(kafka, "bills", "a", retries=0) == [KafkaError.NOT_ENOUGH_REPLICAS]
    assert not internal(kafka).mishap_state().is_only_late


@pytest.mark.parametrize("name", ["write-outage", "write-rejected"])
def test_records_count_as_only_late_until_the_test_uses_a_wait_of_the_kit(kafka, name):
    internal(kafka).use_shaken_waits(internal(kafka).inject_mishap(f"{name} seconds=0.1").seconds)
    fill(kafka, values="ab")
    with member(kafka) as consumer:
        consumer.commit(consumer.poll(SECONDS), asynchronous=False)
        send(kafka, "bills", read(consumer, 1))
    assert internal(kafka).mishap_state().records == ["Group g has not committed the record at offset 1 of orders."]
    assert internal(kafka).mishap_state().is_only_late
    assert "timeout of its own" in internal(kafka).mishap_state().remedy
    kafka.wait_for_records("bills")
    assert not internal(kafka).mishap_state().is_only_late


def test_an_outage_loses_the_records_of_a_producer_that_gives_up(kafka):
    internal(kafka).inject_mishap("write-outage topic=bills seconds=600")
    fill(kafka, values="ab")
    with member(kafka) as consumer:
        for _ in range(2):
            assert send(kafka, "bills", read(consumer, 1), retries=0) == [KafkaError.NOT_ENOUGH_REPLICAS]
        consumer.commit(asynchronous=False)
    assert internal(kafka).mishap_state().records == [
        "2 records for bills (key 'a', 'b') were rejected with NOT_ENOUGH_REPLICAS, and never written.",
        "After that rejection, group g committed orders through the record at offset 1.",
    ]


# Groups and transactions


@everywhere
def test_an_evicted_member_cannot_commit_and_gets_the_record_again(kafka, protocol):
    internal(kafka).inject_mishap("evict-before-commit group=g nth=2")
    fill(kafka, values="ab")
    with member(kafka, protocol=protocol) as consumer:
        first = consumer.poll(SECONDS)
        for _ in range(2):  # A repeated commit does not count.
            consumer.commit(first, asynchronous=False)
        with pytest.raises(KafkaException, match="UNKNOWN_MEMBER_ID"):
            consumer.commit(consumer.poll(SECONDS), asynchronous=False)
        assert read(consumer, 1) == "b"
        consumer.commit(asynchronous=False)
    assert internal(kafka).mishap_state().records == [
        "Group g got UNKNOWN_MEMBER_ID when it tried to commit orders through the record at offset 1.",
        "Offset 1 of orders was delivered twice to the same consumer.",
    ]


def test_the_response_to_a_stored_commit_waits_until_the_delay_after_the_eviction_is_over(kafka):
    internal(kafka).inject_mishap("evict-after-commit seconds=600")
    fill(kafka, values="a")
    with member(kafka) as consumer, ThreadPoolExecutor() as threads:
        commit = threads.submit(consumer.commit, consumer.poll(SECONDS), asynchronous=False)
        try:
            kafka.wait_until_fired(1, timeout=SECONDS)
            assert (kafka.committed("g", "orders"), commit.done()) == ({0: 1}, False)
        finally:
            kafka.lift(1)
        commit.result()


def test_an_evicted_member_cannot_commit_in_a_transaction(kafka):
    internal(kafka).inject_mishap("evict-before-commit")
    fill(kafka, values="a")
    producer = Producer(config(kafka, transactional_id="t"))
    producer.init_transactions(SECONDS)
    with member(kafka) as consumer:
        read(consumer, 1)
        producer.begin_transaction()
        with pytest.raises(KafkaException, match="UNKNOWN_MEMBER_ID"):
            producer.send_offsets_to_transaction(
                [TopicPartition("orders", 0, 1)], consumer.consumer_group_metadata(), SECONDS
            )
        producer.abort_transaction(SECONDS)
    assert "Group g has not committed the record at offset 0 of orders." in internal(kafka).mishap_state().records


async def test_settling_waits_until_the_evicted_group_has_committed(kafka, monkeypatch):
    monkeypatch.setattr("pykbroker.workbench.shake.observation.settling.MAX_SECONDS", 600)
    internal(kafka).inject_mishap("evict-before-commit")
    fill(kafka, values="a")

    async def settle():
        await trio.to_thread.run_sync(internal(kafka).settle_after_mishap)
        committed.append(kafka.committed("g", "orders"))

    committed = []
    with member(kafka) as consumer:
        with pytest.raises(KafkaException):
            consumer.commit(consumer.poll(SECONDS), asynchronous=False)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(settle)
            await kafka.aio.wait_until_quiet(0.3, timeout=SECONDS)
            consumer.commit(consumer.poll(SECONDS), asynchronous=False)
    assert committed == [{0: 1}]


def test_an_evicted_member_cannot_commit_without_its_member_id(kafka):
    """aiokafka tries such a commit before it rejoins. If the empty group accepted it, nothing would be redelivered."""

    async def receive_two():
        settings = {"group_id": "g", "auto_offset_reset": "earliest", "auto_commit_interval_ms": 50}
        async with AIOKafkaConsumer("orders", **kafka.client_kwargs(), **settings, fetch_max_wait_ms=20) as consumer:
            return [(await asyncio.wait_for(consumer.getone(), SECONDS)).value for _ in range(2)]

    internal(kafka).inject_mishap("evict-before-commit")
    fill(kafka, values="a")
    assert asyncio.run(receive_two()) == [b"a", b"a"]


def test_an_automatic_commit_also_triggers_the_eviction(kafka):
    internal(kafka).inject_mishap("evict-before-commit")
    fill(kafka, values="a")
    with member(kafka, enable_auto_commit=True, auto_commit_interval_ms=20) as consumer:
        assert read(consumer, 2) == "aa"


@everywhere
def test_the_rest_of_the_input_comes_after_a_rebalance(kafka, protocol):
    internal(kafka).inject_mishap("rebalance-mid-input topic=orders seconds=600")
    send(kafka, "orders", "abc")
    seen = []
    with member(kafka, protocol=protocol, on_revoke=lambda *_: seen.append("|")) as consumer:
        while seen[-1:] != ["c"]:
            seen.append(read(consumer, 1))
        # On a busy machine, the partition may be revoked before the first record is polled.
        assert "".join(seen) in ("a|abc", "|abc")
    assert "to the same consumer" in internal(kafka).mishap_state().records[0]


def test_a_loading_coordinator_rejects_one_commit(kafka):
    internal(kafka).inject_mishap("coordinator-loading group=g")
    bill(kafka)
    assert [request.error for request in kafka.requests("OffsetCommit")] == ["COORDINATOR_LOAD_IN_PROGRESS", None, None]


def test_a_rejected_async_commit_counts_as_consumed_while_the_member_stays(kafka, monkeypatch):
    monkeypatch.setattr("pykbroker.workbench.shake.mishaps.coordinator_loading.RETRY_SECONDS", 0.05)
    internal(kafka).inject_mishap("coordinator-loading")
    fill(kafka, values="a")
    settings = {"group_id": "g", "auto_offset_reset": "earliest", "enable_auto_commit": False}
    with closing(KafkaConsumer("orders", **kafka.client_kwargs(), **settings, fetch_max_wait_ms=20)) as consumer:
        next(consumer)
        consumer.commit_async()
        kafka.wait_until_consumed("g", timeout=SECONDS)
        assert not kafka.committed("g", "orders")
    with pytest.raises(TimeoutError):  # the consumer may have ended because of the error
        kafka.wait_until_consumed("g", "orders", timeout=0)


def test_a_late_retry_of_a_rejected_commit_does_not_undo_the_next_one(kafka, monkeypatch):
    """librdkafka sends its asynchronous commits in this order."""
    monkeypatch.setattr("pykbroker.workbench.shake.mishaps.coordinator_loading.RETRY_SECONDS", 0.05)
    internal(kafka).inject_mishap("coordinator-loading")
    fill(kafka, values="ab")
    with member(kafka) as consumer:
        first, second = consumer.poll(SECONDS), consumer.poll(SECONDS)
        for message in (first, second, first):
            consumer.commit(message, asynchronous=False)
        kafka.wait_until_consumed("g", timeout=SECONDS)
        assert kafka.committed("g", "orders") == {0: 1}


@pytest.mark.parametrize("kafka", [{"brokers": 3}], indirect=True)
def test_a_transaction_times_out_before_its_commit(kafka):
    internal(kafka).inject_mishap("transaction-timeout transactional_id=#1")
    producer = Producer(config(kafka, transactional_id="t"))
    producer.list_topics("bills", SECONDS)
    producer.init_transactions(SECONDS)
    producer.begin_transaction()
    producer.produce("bills", "a")
    with pytest.raises(KafkaException, match="FENCED"):
        producer.commit_transaction(SECONDS)
    assert internal(kafka).mishap_state().records == [
        "Offset 0 of bills was written in a transaction that was not committed, and no committed record has the same "
        "key and value."
    ]


# Delivery


@pytest.mark.parametrize(
    ("write", "kafka"), [(fill, {"users": {"ann": "secret"}}), (send, {"brokers": 3})], indirect=["kafka"]
)
def test_only_read_uncommitted_sees_the_aborted_input(kafka, write):
    internal(kafka).inject_mishap("aborted-input topic=orders")
    write(kafka, "others", "x")
    write(kafka, "orders", "ab")
    assert (stored(kafka, "orders"), len(kafka.records("others", committed=False))) == ("ab", 1)
    with member(kafka) as consumer:
        assert read(consumer, 2) == "ab"
    assert internal(kafka).mishap_state().records == []
    with member(kafka, group_id="h", isolation_level="read_uncommitted") as consumer:
        assert read(consumer, 3) == "aab"
    [sentence] = internal(kafka).mishap_state().records
    assert sentence.startswith("Offset 0 of orders was written in a transaction that was not committed, but delivered")


def test_more_partitions_delays_the_partition_of_the_first_record(kafka):
    internal(kafka).inject_mishap("more-partitions topic=orders seconds=600")
    send(kafka, "orders", "a")
    send(kafka, "orders", "b")
    assert [record.partition for record in kafka.records("orders")] == [0, 2]
    with member(kafka) as consumer:
        assert read(consumer, 1) == "b"
        kafka.lift(1)
        assert read(consumer, 1) == "a"
    assert (
        "Records of orders-2 were delivered before the first record of orders-0."
        in internal(kafka).mishap_state().records
    )


def test_a_pause_follows_the_first_record_of_a_batch(kafka):
    internal(kafka).inject_mishap("delivery-pause seconds=600")
    send(kafka, "orders", "abc", compression_type="lz4")
    with member(kafka, check_crcs=True) as consumer:
        assert read(consumer, 1) == "a"
        kafka.wait_for_request("Fetch", len(kafka.requests("Fetch")) + 2, timeout=SECONDS)
        assert consumer.poll(0) is None
    state = internal(kafka).mishap_state()
    assert (state.is_batch_cut, "A batch was cut" in state.remedy) == (True, True)
    assert (state.records, state.is_only_late) == (["Offsets 1 and 2 of orders were never delivered."], False)


def fill_one_batch(kafka, topic, values):
    with TemporaryDirectory() as folder:
        (file := Path(folder, "rows.json")).write_text(json.dumps([{"id": value} for value in values]))
        kafka.fill(topic, file, key="id")


@pytest.mark.parametrize(
    ("text", "write", "batches", "expected", "is_batch_cut"),
    [
        ("small-fetches", send, ["abc"], ["a", "b", "c"], True),
        ("small-fetches", send, ["ab", "c"], ["ab", "c"], False),
        ("small-fetches", fill_one_batch, ["abc"], ["a", "b", "c"], False),
        ("delivery-pause seconds=0.1", send, ["abc"], ["a", "bc"], True),
    ],
)
def test_a_consumer_with_a_fetch_session_gets_all_records_in_pieces(
    kafka, text, write, batches, expected, is_batch_cut
):
    internal(kafka).inject_mishap(text)
    for values in batches:
        write(kafka, "orders", values)
    with closing(
        KafkaConsumer(**kafka.client_kwargs(), auto_offset_reset="earliest", fetch_max_wait_ms=20)
    ) as consumer:
        consumer.assign([Partition("orders", 0)])
        polls, deadline = [], monotonic() + SECONDS
        while len("".join(polls)) < 3 and monotonic() < deadline:
            polls += ["".join(record.key.decode() for record in records) for records in consumer.poll(100).values()]
    assert (polls, internal(kafka).mishap_state().is_batch_cut) == (expected, is_batch_cut)
    assert "never delivered" not in str(internal(kafka).mishap_state().records)


# Plans


def test_the_plan_is_derived_from_a_run_without_mishaps(kafka):
    internal(kafka).watch_for_mishaps()
    bill(kafka)
    assert internal(kafka).plan_mishaps().mishaps == [
        "write-failed topic=bills nth=1",
        "evict-before-commit group=g nth=1",
        "evict-before-commit group=g nth=2",
        "write-unconfirmed topic=bills nth=1",
        "write-unconfirmed topic=bills nth=2",
        "write-rejected topic=bills nth=1",
        "write-rejected topic=bills nth=2",
        "aborted-input topic=orders",
        "more-partitions topic=orders order=kept",
        "rebalance-mid-input topic=orders",
        "delivery-pause topic=orders",
        "write-outage topic=bills",
        "small-fetches topic=orders",
        "coordinator-loading group=g",
        "evict-after-commit group=g nth=1",
        "transactional-input topic=orders nth=2",
    ]
    plan = internal(kafka).plan_mishaps([name for name in NAMES if name != "write-unconfirmed"])
    assert plan.numbered == [f"write-unconfirmed topic=#2 nth={nth}" for nth in (1, 2)]
    assert internal(kafka).plan_mishaps(list(NAMES)).not_shaken == "all its mishaps are left out"
    kafka.committed("g", "orders")
    plan = internal(kafka).plan_mishaps()
    assert "aborted-input topic=orders" not in plan.mishaps
    names = "aborted-input, more-partitions and transactional-input"
    assert plan.left_out[0].startswith(f"{names} were left out, because the test reads the offsets of orders")


def test_only_a_topic_without_a_partition_count_gets_more_partitions(kafka):
    internal(kafka).watch_for_mishaps()
    kafka.create_topic("declared", partitions=1)
    kafka.create_topic("open")
    for topic in ("declared", "open", "automatic"):
        send(kafka, topic, "ab")
        with member(kafka, topic, group_id=topic) as consumer:
            read(consumer, 2)
    planned = [text for text in internal(kafka).plan_mishaps().mishaps if text.startswith("more-partitions")]
    assert planned == ["more-partitions topic=open order=kept", "more-partitions topic=automatic"]


def test_a_planned_mishap_also_applies_when_names_are_random(kafka):
    def names():
        return [f"{name}-{uuid4()}" for name in ("orders", "bills", "group")]

    internal(kafka).watch_for_mishaps()
    bill(kafka, *names())
    with KafkaBroker() as second:
        internal(second).inject_mishap(internal(kafka).plan_mishaps().mishaps[4])
        bill(second, *(chosen := names()))
        assert stored(second, chosen[1]) == "abb"


def test_a_mishap_that_was_not_reached_is_reported(kafka):
    internal(kafka).inject_mishap("write-unconfirmed topic=bills")
    assert internal(kafka).mishap_state().is_name_unused
    send(kafka, "bills", "a", acks=0)
    kafka.wait_for_records("bills", timeout=SECONDS)
    state = internal(kafka).mishap_state()
    assert (state.reached, state.is_name_unused) == (False, False)
    assert state.what == "The mishap was not reached, because no producer with acks=1 or acks=all wrote that record."
    with pytest.raises(ValueError, match="one mishap only"):
        internal(kafka).inject_mishap("small-fetches")


def test_a_test_that_injects_its_own_faults_is_not_shaken(kafka):
    with pytest.raises(ValueError, match="call watch_for_mishaps"):
        internal(kafka).plan_mishaps()
    internal(kafka).watch_for_mishaps()
    fill(kafka)
    assert internal(kafka).plan_mishaps().not_shaken == "it uses no client"
    kafka.advance_clock(1)
    assert internal(kafka).plan_mishaps().not_shaken == "it advances the clock"
    kafka.stop()
    kafka.start()
    assert internal(kafka).plan_mishaps().not_shaken == "it stops or starts a broker"
    kafka.fail("Produce", "NOT_LEADER_OR_FOLLOWER")
    assert internal(kafka).plan_mishaps()[:2] == ([], "it injects faults")


def test_a_lifted_aborted_input_writes_nothing(kafka):
    internal(kafka).inject_mishap("aborted-input topic=orders")
    [fault] = kafka.faults()
    fault.lift()
    fill(kafka, "orders", "ab")
    assert len(kafka.records("orders", committed=False)) == 2
