"""The reader and the writer of the commands follow a cluster that changes, or report the change."""

from contextlib import closing

import pytest

from pykbroker.cli.client import topic_facts
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.reader import Reader
from pykbroker.cli.client.screen import Failure
from pykbroker.cli.client.writer import Writer
from pykbroker.ids import TopicPartition
from pykbroker.protocol.messages import delete_records
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import admin, topic_watch
from pykbroker.workbench.serde.record import NewRecord
from tests.support.metadata_propagation import wait_for_metadata_at

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def kit():
    with KafkaBroker(brokers=3) as cluster:
        yield cluster


@pytest.fixture
def kafka(kit, monkeypatch):
    monkeypatch.setattr(topic_watch, "MAX_AGE_MS", 10)
    monkeypatch.setattr(topic_watch, "DELETED_AFTER_SECONDS", 0)
    with Kafka(kit.bootstrap_servers.split(","), {}, 60) as client:
        client.settings = {**client.settings, "fetch.max.wait.ms": "10", "heartbeat.interval.ms": "10"}
        yield client


def take(reader, count):
    values = []
    while len(values) < count:
        values += [record.text for record in reader.poll(count - len(values))]
    return values


def fill(kit, topic, values, partition=0):
    for value in values:
        kit.produce(topic, value, partition=partition)


def start(reader, topic, mode):
    reader.takes_new_partitions = True
    if mode == "group":
        reader.subscribe(topic, [TopicPartition(topic, 0)])
        reader.poll()
    else:
        reader.assign({TopicPartition(topic, 0): 0})


@pytest.mark.parametrize("mode", ["alone", "group"])
def test_a_new_partition_is_read_from_its_start(kit, kafka, mode):
    topic = kit.create_topic()
    with closing(Reader(kafka, None, "read_committed", "latest")) as reader:
        start(reader, topic, mode)
        admin.add_partitions(kafka, {topic: admin.NewPartitions(2)})
        wait_for_metadata_at(*kit.bootstrap_servers.split(","))
        fill(kit, topic, "a", partition=1)
        assert take(reader, 1) == ["a"]


@pytest.mark.parametrize("mode", ["alone", "group"])
def test_a_recreated_topic_is_read_from_its_start(kit, kafka, mode, capsys):
    topic = kit.create_topic()
    with closing(Reader(kafka, None, "read_committed", "latest")) as reader:
        start(reader, topic, mode)
        fill(kit, topic, "ab")
        assert take(reader, 2) == ["a", "b"]
        kit.delete_topic(topic)
        fill(kit, kit.create_topic(topic), "xyz")
        assert take(reader, 3) == ["x", "y", "z"]
    assert "was deleted and created again" in capsys.readouterr().err


def test_reading_to_an_end_fails_if_the_topic_is_replaced(kit, kafka):
    topic = kit.create_topic()
    with closing(Reader(kafka, {TopicPartition(topic, 0): 2}, "read_committed")) as reader:
        start(reader, topic, "alone")
        kit.delete_topic(topic)
        fill(kit, kit.create_topic(topic), "xy")
        with pytest.raises(Failure, match="was deleted while it was read"):
            take(reader, 1)


def test_records_that_are_deleted_before_they_are_read_are_reported(kit, kafka, capsys):
    topic = kit.create_topic()
    fill(kit, topic, "abc")
    entry = delete_records.DeleteRecordsTopic(topic, [delete_records.DeleteRecordsPartition(0, 2)])
    kafka.send(delete_records.DeleteRecordsRequest([entry], 60_000), kit.leader(topic))
    with closing(Reader(kafka, None, "read_committed", "latest")) as reader:
        start(reader, topic, "alone")
        assert take(reader, 1) == ["c"]
    assert f"offsets 0 to 1 of partition 0 of {topic} were deleted before they were read" in capsys.readouterr().err


def writer_of(kafka, name):
    return closing(Writer(kafka, topic_facts.find(kafka, [name])[name]))


def test_records_without_a_key_avoid_a_partition_until_its_leader_returns(kit, kafka):
    topic = kit.create_topic(partitions=3)
    offline = next(number for number in range(3) if kit.leader(topic, number) == 3)
    with writer_of(kafka, topic) as earlier:
        earlier.write([NewRecord(b"first")])
        kit.kill(3)
        try:
            for _ in range(6):
                earlier.write([NewRecord(b"during")])
                with writer_of(kafka, topic) as writer:
                    writer.write([NewRecord(b"during")])
        finally:
            kit.start(3)
        assert sum(record.text == "during" for record in kit.records(topic)) == 12
        with writer_of(kafka, topic) as writer:
            for _ in range(3):
                writer.write([NewRecord(b"after")])
        assert kit.records(topic, offline)[-1].text == "after"


def test_the_writer_reports_a_recreated_topic(kit, kafka, capsys):
    topic = kit.create_topic()
    with writer_of(kafka, topic) as writer:
        writer.write([NewRecord(b"lost")])
        kit.delete_topic(topic)
        kit.create_topic(topic)
        while not writer.was_deleted or not kit.records(topic):
            writer.write([NewRecord(b"kept")])
    assert "was deleted" in capsys.readouterr().err


def test_the_writer_creates_a_deleted_topic_again(kit, kafka):
    topic = kit.create_topic()
    with writer_of(kafka, topic) as writer:
        kit.delete_topic(topic)
        writer.write([NewRecord(b"kept")])
    assert [record.text for record in kit.records(topic)] == ["kept"]


def test_reading_a_chosen_partition_fails_if_the_new_topic_lacks_it(kit, kafka):
    topic = kit.create_topic(partitions=2)
    with closing(Reader(kafka, None, "read_committed")) as reader:
        reader.assign({TopicPartition(topic, 1): 0})
        kit.delete_topic(topic)
        kit.create_topic(topic, partitions=1)
        with pytest.raises(Failure, match="now has no partition 1"):
            take(reader, 1)


def test_reading_continues_where_an_unclean_leader_has_truncated_the_log(kit, kafka, capsys):
    topic = kit.create_topic(replicas=2, settings={"unclean.leader.election.enable": "true"})
    fill(kit, topic, "a")
    leader, follower = kafka.metadata([topic]).topics[0].partitions[0].replica_nodes
    with closing(Reader(kafka, None, "read_committed")) as reader:
        start(reader, topic, "alone")
        kit.stop(follower)
        fill(kit, topic, "bc")
        assert take(reader, 3) == ["a", "b", "c"]
        kit.kill(leader)
        kit.start(follower)
        fill(kit, topic, "xyz")
        assert take(reader, 3) == ["x", "y", "z"]
    kit.start(leader)
    assert "was truncated before offset 3. Reading continues at offset 1" in capsys.readouterr().err
