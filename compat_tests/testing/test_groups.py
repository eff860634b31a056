"""The kit's waits and reports for groups, with stock consumers of every group type."""

import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from threading import Event
from typing import Any

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, ShareConsumer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, ResourceType

from pykbroker.testing import KafkaBroker

QUIET = {"log_level": 0}


@pytest.fixture(scope="module")
def kafka() -> Iterator[KafkaBroker]:
    with KafkaBroker() as broker:
        yield broker


def consumer(kafka: KafkaBroker, group: str, topic: str, **settings: Any) -> Consumer:
    names = {name.replace("_", "."): value for name, value in settings.items()}
    servers = {"bootstrap.servers": kafka.bootstrap_servers, "group.id": group, **QUIET}
    made = Consumer({**servers, "auto.offset.reset": "earliest", "enable.auto.commit": False, **names})
    made.subscribe([topic])
    return made


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_wait_until_consumed_waits_for_all_offsets_to_be_committed(kafka: KafkaBroker, protocol: str) -> None:
    topic, group = kafka.create_topic(partitions=2), f"all-{protocol}"
    for number in range(6):
        kafka.produce(topic, number, partition=number % 2)
    with pytest.raises(TimeoutError, match=f"group {group}: no such group"):
        kafka.wait_until_consumed(group, timeout=0.01)
    with closing(consumer(kafka, group, topic, group_protocol=protocol)) as reader:
        first = [reader.poll(60) for _ in range(3)]
        reader.commit(first[0], asynchronous=False)
        with pytest.raises(TimeoutError, match=rf"group {group}: partition {topic}-0 at .* of 3"):
            kafka.wait_until_consumed(group, timeout=0.01)
        for _ in range(3):
            reader.poll(60)
        reader.commit(asynchronous=False)
        kafka.wait_until_consumed(group)
        kafka.wait_until_consumed(group, topic=topic)
        assert kafka.committed(group, topic) == {0: 3, 1: 3}


def test_wait_until_consumed_ignores_markers_and_aborted_records(kafka: KafkaBroker) -> None:
    topic = kafka.create_topic()
    producer = Producer({"bootstrap.servers": kafka.bootstrap_servers, "transactional.id": "t", **QUIET})
    producer.init_transactions(60)
    for value, commits in ((b"kept", True), (b"gone", False)):
        producer.begin_transaction()
        producer.produce(topic, value)
        producer.flush(60)
        assert [record.text for record in kafka.records(topic, committed=False)][-1] == value.decode()
        (producer.commit_transaction if commits else producer.abort_transaction)(10)
    assert [record.text for record in kafka.records(topic)] == ["kept"]
    with closing(consumer(kafka, "after", topic)) as reader:
        assert reader.poll(60).value() == b"kept"
        reader.commit(offsets=[TopicPartition(topic, 0, 1)], asynchronous=False)
        kafka.wait_until_consumed("after")


def test_wait_until_consumed_waits_for_a_share_groups_acknowledgements(kafka: KafkaBroker) -> None:
    topic = kafka.create_topic()
    admin = AdminClient({"bootstrap.servers": kafka.bootstrap_servers, **QUIET})
    earliest = [ConfigEntry("share.auto.offset.reset", "earliest", incremental_operation=AlterConfigOpType.SET)]
    resource = ConfigResource(ResourceType.GROUP, "sharers", incremental_configs=earliest)
    admin.incremental_alter_configs([resource])[resource].result(60)
    kafka.produce(topic, "one")
    with closing(
        ShareConsumer({"bootstrap.servers": kafka.bootstrap_servers, "group.id": "sharers", **QUIET})
    ) as reader:
        reader.subscribe([topic])
        assert [message.value() for message in reader.poll(60)] == [b"one"]
        with pytest.raises(TimeoutError, match=f"group sharers: partition {topic}-0 at .* of 1"):
            kafka.wait_until_consumed("sharers", timeout=0.01)
        reader.commit_sync(10)
        kafka.wait_until_consumed("sharers")


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_consumer_from_latest_misses_nothing_after_wait_until_assigned(kafka: KafkaBroker, protocol: str) -> None:
    topic, group = kafka.create_topic(partitions=2), f"latest-{protocol}"
    settings = {"group_protocol": protocol, "auto_offset_reset": "latest", "client_id": f"{protocol}-1"}
    with closing(consumer(kafka, group, topic, **settings)) as reader, ThreadPoolExecutor() as pool:
        polled = pool.submit(reader.poll, 20)
        kafka.wait_until_assigned(group)
        kafka.clear()
        kafka.produce(topic, "new")
        assert polled.result().value() == b"new"
        with pytest.raises(TimeoutError, match=f"1 of 2 members, member {protocol}-1 last polled .* s ago"):
            kafka.wait_until_assigned(group, 2, timeout=0)
        kafka.wait_for_request("Fetch", 2, client_id=f"{protocol}-1")
        with pytest.raises(TimeoutError, match=r"fetches have reached the end, but its commits have not$"):
            kafka.wait_until_consumed(group, timeout=0)
        with kafka.fail("OffsetCommit", "GROUP_AUTHORIZATION_FAILED"), pytest.raises(KafkaException):
            reader.commit(asynchronous=False)
        report = kafka.report()
    assert f"group {group}: Stable, lag unknown" in report
    assert re.search(rf"client {protocol}-1\n(  .*\n)*  .*OffsetCommit.*GROUP_AUTHORIZATION_FAILED", report)


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_an_older_consumer_with_the_default_client_id_does_not_end_the_wait(protocol: str) -> None:
    is_assigned, may_fetch = Event(), Event()

    def hold(*_: object) -> None:
        is_assigned.set()
        may_fetch.wait(60)

    with KafkaBroker(topics={"t": 1}) as kafka, ThreadPoolExecutor() as pool:
        settings = {"bootstrap.servers": kafka.bootstrap_servers, "fetch.wait.max.ms": 20, **QUIET}
        with (
            closing(Consumer(settings | {"group.id": "older"})) as older,
            closing(Consumer(settings | {"group.id": "g", "group.protocol": protocol})) as member,
        ):
            older.assign([TopicPartition("t", 0, 0)])
            kafka.wait_for_request("Fetch")
            member.subscribe(["t"], on_assign=hold)
            polled = pool.submit(member.poll, 60)
            assert is_assigned.wait(60)
            try:
                kafka.wait_for_request("Fetch", len(kafka.requests("Fetch")) + 2)
                with pytest.raises(TimeoutError, match="if several consumers have the client id 'rdkafka'"):
                    kafka.wait_until_assigned("g", timeout=0)
            finally:
                may_fetch.set()
                kafka.wait_until_assigned("g")
                kafka.produce("t", "new")
                assert polled.result().value() == b"new"


@pytest.mark.parametrize("reads_offsets", [True, False])
def test_a_consumer_that_subscribes_after_assign_and_then_seeks_ends_the_wait(reads_offsets: bool) -> None:
    with KafkaBroker(topics={"t": 1}) as kafka, ThreadPoolExecutor() as pool:
        settings = {"bootstrap.servers": kafka.bootstrap_servers, "group.id": "g", **QUIET}
        with closing(Consumer(settings)) as member:
            start = [TopicPartition("t", 0, 0)]
            if reads_offsets:  # otherwise it connects to its coordinator only when it subscribes
                member.committed(start, 60)
            member.assign(start)
            kafka.wait_for_request("Fetch")
            member.unassign()
            member.subscribe(["t"], on_assign=lambda *_: member.assign(start))
            polled = pool.submit(member.poll, 60)
            kafka.wait_until_assigned("g")
            kafka.produce("t", "new")
            assert polled.result().value() == b"new"


def test_a_group_that_reads_another_topic_does_not_keep_a_consumer_that_seeks_from_ending_the_wait() -> None:
    with KafkaBroker(topics={"t": 1, "u": 1}) as kafka, ThreadPoolExecutor() as pool:
        settings = {"bootstrap.servers": kafka.bootstrap_servers, "group.id": "g", **QUIET}
        with closing(Consumer(settings)) as member, closing(Consumer(settings | {"group.id": "h"})) as other:
            start = [TopicPartition("t", 0, 0)]
            other.subscribe(["u"])
            member.assign(start)
            kafka.wait_for_request("Fetch", topic="t")
            member.unassign()
            member.subscribe(["t"], on_assign=lambda *_: member.assign(start))
            polled = pool.submit(member.poll, 60)
            kafka.wait_until_assigned("g")
            kafka.produce("t", "new")
            assert polled.result().value() == b"new"
