"""Diagnoses for consumers that skip records or receive them again."""

import time
from contextlib import closing, contextmanager
from uuid import uuid4

import pytest
from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import AdminClient
from kafka import KafkaConsumer

from pykbroker.cli.main import main
from pykbroker.workbench.web.diagnostics.report import diagnose

pytestmark = pytest.mark.own_broker
both_protocols = pytest.mark.parametrize("protocol", ["classic", "consumer"])
RULES = {"starts_at_end", "missed_records", "no_commits", "changing_group_id", "expired_offsets", "stuck_record"}


@pytest.fixture(autouse=True)
def orders(kafka):
    kafka.create_topic("orders", settings={"retention.ms": 3_600_000})
    for number in range(3):
        kafka.produce("orders", number)


@contextmanager
def consumer(kafka, group="billing", *, reset="earliest", client="report", protocol="classic", at=None):
    settings = {"group.id": group, "client.id": client, "auto.offset.reset": reset, "group.protocol": protocol}
    settings |= {"enable.auto.commit": False, "enable.partition.eof": True, "fetch.wait.max.ms": 20}
    with closing(Consumer(kafka.client_config() | settings)) as one:
        if at is None:
            one.subscribe(["orders"])
        else:
            one.committed([TopicPartition("orders", 0)], 60)
            one.assign([TopicPartition("orders", 0, at)])
        yield one


def read(one):
    """Reads to the end of the partition, and returns the offsets."""
    offsets = []
    while not (message := one.poll(60)).error():
        offsets.append(message.offset())
    return offsets


def commit(one, offset):
    one.commit(offsets=[TopicPartition("orders", 0, offset)], asynchronous=False)


def run(kafka, group="billing", *, commits=None, **options):
    with consumer(kafka, group, **options) as one:
        offsets = read(one)
        if commits is not None:
            commit(one, commits)
    return offsets


def events_by_rule(kafka):
    kafka.events()
    kafka.clock.advance(seconds=6)
    return {one.rule: one for one in kafka.events() if one.rule in RULES}


def retry(kafka, one, offset):
    kafka.events()  # runs the checks, after which the connection is sampled again
    one.seek(TopicPartition("orders", 0, offset))
    assert read(one)[0] == offset


@both_protocols
def test_group_that_starts_at_the_end_is_reported(kafka, protocol):
    with consumer(kafka, reset="latest", protocol=protocol) as one:
        assert read(one) == []
        assert (
            "billing began at the end of orders and skips 3 older records"
            in events_by_rule(kafka)["starts_at_end"].text
        )
        kafka.produce("orders", "new")
        assert read(one) == [3]
        event = events_by_rule(kafka)["starts_at_end"]
        assert (event.level, event.ended, "skips 3 older records" in event.text) == ("info", False, True)
        retry(kafka, one, 0)
        assert events_by_rule(kafka)["starts_at_end"].resolved


def test_a_restart_with_earliest_does_not_end_the_warning_but_a_reset_does(kafka):
    with consumer(kafka, reset="latest") as one:
        read(one)
        commit(one, 3)
        assert not events_by_rule(kafka)["starts_at_end"].ended
    assert not events_by_rule(kafka)["starts_at_end"].resolved
    with consumer(kafka) as one:
        assert read(one) == []
        event = events_by_rule(kafka)["starts_at_end"]
        assert (event.level, event.ended) == ("warning", False)
    assert main(["groups", "reset", "billing", "--to", "start", "--yes", "-b", kafka.bootstrap_servers]) == 0
    with consumer(kafka) as one:
        assert read(one) == [0, 1, 2]
        commit(one, 3)
        assert events_by_rule(kafka)["starts_at_end"].ended
        assert "is well" in kafka._call(diagnose, "billing")["about"][0]


def test_a_start_at_the_end_of_many_partitions_is_reported(kafka):
    kafka.create_topic("wide", partitions=150)
    for partition in (0, 149):
        kafka.produce("wide", "old", partition=partition)
    with consumer(kafka, reset="latest") as one:
        one.subscribe(["wide"])
        for _ in range(150):
            assert read(one) == []
        kafka.events()  # samples the connection again, for the partitions that its first requests lacked
        one.seek(TopicPartition("wide", 0, 1))
        assert read(one) == []
        assert "began at the end of wide and skips 2 older records" in events_by_rule(kafka)["starts_at_end"].text


def test_kafka_python_group_that_starts_at_the_end_is_reported(kafka):
    with closing(KafkaConsumer("orders", group_id="billing", fetch_max_wait_ms=20, **kafka.client_kwargs())) as one:
        deadline = time.monotonic() + 60
        while not kafka.requests("Fetch") and time.monotonic() < deadline:
            one.poll(200)
        assert events_by_rule(kafka)["starts_at_end"].group == "billing"


def test_start_at_the_end_is_not_reported_if_records_arrive(kafka):
    with consumer(kafka, reset="latest") as one:
        read(one)
        kafka.produce("orders", "new")
        assert not events_by_rule(kafka)
        assert read(one) == [3]
        commit(one, 4)
        [about] = kafka._call(diagnose, "billing")["about"]
    assert about.startswith("Group billing: ")
    assert about.endswith("0 behind, began at the end of orders and skipped the older records.")


def test_a_group_with_the_same_client_id_is_not_blamed(kafka):
    with consumer(kafka, "audit") as healthy:
        read(healthy)
        with consumer(kafka, reset="latest") as one:
            read(one)
            events_by_rule(kafka)
            assert [event.group for event in kafka.events() if event.rule in RULES] == ["billing"]


def test_records_lost_to_retention_by_time_are_reported(kafka):
    run(kafka, commits=1)
    kafka.clock.advance(hours=2)
    assert not events_by_rule(kafka)
    assert run(kafka) == []
    assert (
        "2 records of orders-0: records are removed after 1 h (retention.ms)"
        in events_by_rule(kafka)["missed_records"].text
    )


@pytest.mark.kafka(settings={"log.retention.bytes": 0})
def test_records_lost_to_retention_by_size_are_reported(kafka):
    run(kafka, commits=1)
    kafka.clock.advance(minutes=6)
    assert run(kafka) == []
    assert "(retention.bytes)" in events_by_rule(kafka)["missed_records"].text


def test_records_deleted_on_purpose_are_not_reported(kafka):
    run(kafka, commits=1)
    admin = AdminClient(kafka.client_config())
    [deleted] = admin.delete_records([TopicPartition("orders", 0, 3)]).values()
    deleted.result(60)
    kafka.clock.advance(hours=2)
    assert run(kafka) == []
    assert not events_by_rule(kafka)


@both_protocols
def test_group_that_rereads_because_it_never_commits_is_reported(kafka, protocol):
    run(kafka, protocol=protocol)
    assert not events_by_rule(kafka)
    run(kafka, protocol=protocol)
    assert "Group billing gets orders from the start once more" in events_by_rule(kafka)["no_commits"].text


def test_consumer_that_stores_its_own_offsets_is_not_reported(kafka):
    run(kafka)
    assert run(kafka, at=2) == [2]
    assert not events_by_rule(kafka)


def test_rereading_after_a_group_deletion_is_not_reported(kafka):
    run(kafka, commits=3)
    admin = AdminClient(kafka.client_config())
    admin.delete_consumer_groups(["billing"])["billing"].result(60)
    assert run(kafka) == [0, 1, 2]
    assert not events_by_rule(kafka)


def test_new_group_id_at_each_start_is_reported(kafka):
    for _ in range(3):
        assert not events_by_rule(kafka)
        run(kafka, f"report-{uuid4()}")
    assert "Client report came with 3 new group.ids within 10 min" in events_by_rule(kafka)["changing_group_id"].text


@pytest.mark.parametrize(
    ("stem", "options"),
    [("test", {}), ("console-consumer", {}), ("report", {"client": "rdkafka"}), ("report", {"reset": "latest"})],
)
def test_throwaway_groups_are_not_reported(kafka, stem, options):
    for _ in range(3):
        run(kafka, f"{stem}-{uuid4()}", **options)
    assert "changing_group_id" not in events_by_rule(kafka)


@both_protocols
@pytest.mark.kafka(settings={"offsets.retention.minutes": 10})
def test_expired_offsets_are_reported(kafka, protocol):
    run(kafka, commits=3, protocol=protocol)
    kafka.clock.advance(minutes=20)
    with closing(Consumer(kafka.client_config() | {"group.id": "billing"})) as tool:
        assert tool.committed([TopicPartition("orders", 0)], 60)[0].offset < 0
    assert not events_by_rule(kafka)
    with consumer(kafka, protocol=protocol) as one:
        assert read(one) == [0, 1, 2]
        [event] = events_by_rule(kafka).values()
    assert "billing lost its offsets of orders after 10 min without use (offsets.retention.minutes)" in event.text


def test_consumer_that_keeps_seeking_to_one_record_is_reported(kafka):
    with consumer(kafka) as one:
        read(one)
        for _ in range(50):  # a retry may go unsampled
            retry(kafka, one, 1)
            if events_by_rule(kafka):
                break
        assert "Group billing got offset 1 of orders-0 at least 5 times" in events_by_rule(kafka)["stuck_record"].text
        commit(one, 2)
        assert events_by_rule(kafka)["stuck_record"].resolved


def test_consumer_that_keeps_restarting_at_one_record_is_reported(kafka):
    run(kafka, commits=1)
    for _ in range(5):
        assert not events_by_rule(kafka)
        run(kafka)
    assert "offset 1 of orders-0" in events_by_rule(kafka)["stuck_record"].text


def test_few_retries_of_each_record_are_not_reported(kafka):
    with consumer(kafka) as one:
        read(one)
        for offset in (1, 1, 1, 2, 2, 2):
            retry(kafka, one, offset)
            assert not events_by_rule(kafka)


@pytest.mark.parametrize("has_fixed_id", [True, False])
def test_a_consumer_that_rebuilds_a_table_is_named_as_an_exception(kafka, has_fixed_id):
    kafka.delete_topic("orders")
    kafka.create_topic("orders", settings={"cleanup.policy": "compact"})
    kafka.produce("orders", "v", key="k")
    for _ in range(5):
        assert run(kafka, "table" if has_fixed_id else f"table-{uuid4()}") == [0]
        events = events_by_rule(kafka)
    assert "rebuilds a table" in events["no_commits" if has_fixed_id else "changing_group_id"].text
    assert {event.level for event in events.values()} == {"info"}


def test_a_consumer_that_seeks_back_without_a_commit_is_told_that_a_table_needs_every_record(kafka):
    with consumer(kafka) as one:
        read(one)
        for _ in range(6):
            retry(kafka, one, 0)
            events_by_rule(kafka)
        event = events_by_rule(kafka)["stuck_record"]
    assert (event.level, "rebuilds a table" in event.text) == ("info", True)


@pytest.mark.parametrize("restarts", [True, False])
def test_a_stuck_record_is_a_note_after_rebalances_and_keeps_the_group_from_being_well(kafka, restarts):
    run(kafka, commits=1)
    for _ in range(5 if restarts else 0):
        run(kafka)
        events_by_rule(kafka)
    with consumer(kafka) as one:
        read(one)
        for _ in range(0 if restarts else 5):
            retry(kafka, one, 1)
            events_by_rule(kafka)
        event = events_by_rule(kafka)["stuck_record"]
        assert (event.level, "has rebalanced" in event.text) == ("info" if restarts else "warning", restarts)
        assert "rebuilds a table" not in event.text
        assert "groups reset" not in event.text
        commit(one, 3)
        events_by_rule(kafka)
        [about] = kafka._call(diagnose, "billing")["about"]
    assert about == "Group billing: 1 member, 1 partition of orders, 0 behind, stuck at a record earlier."


def test_a_retry_loop_with_automatic_commits_has_its_record_named(kafka):
    kafka.create_topic("payments", partitions=3)
    kafka.produce("payments", "good", partition=1)
    kafka.produce("payments", "bad", partition=1)
    settings = {"group.id": "billing", "auto.offset.reset": "earliest", "auto.commit.interval.ms": 10}
    with closing(Consumer(kafka.client_config() | settings | {"fetch.wait.max.ms": 20})) as one:
        one.subscribe(["payments"])
        assert one.poll(60).value() == b"good"
        for _ in range(4):
            assert one.poll(60).value() == b"bad"
            one.seek(TopicPartition("payments", 1, 1))
        assert one.poll(60).value() == b"bad"
        kafka.wait_until_consumed("billing")  # the commit has passed the record
        with pytest.raises(TimeoutError) as timeout:
            kafka.wait_for_records("orders", 4, timeout=0)
        with pytest.raises(TimeoutError) as filtered:
            kafka.wait_for_records("orders", where=lambda _: False, timeout=0)
        report = kafka._call(diagnose, "billing")
    for text in (str(timeout.value), str(filtered.value), *report["recent"]["lines"]):
        assert " times in payments-1, last to offset 1" in text
    assert report["about"][0].endswith("0 behind, its fetches went back repeatedly in payments-1.")
    assert not report["events"]
