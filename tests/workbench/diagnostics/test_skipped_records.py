"""A running group resets to the end of a new partition, or of a partition whose older records were purged."""

import re
import shlex
from contextlib import closing, contextmanager

import pytest
from confluent_kafka import Consumer, Producer

from pykbroker.cli.main import main
from pykbroker.ids import TopicPartition
from pykbroker.protocol.sentinels import EARLIEST, LATEST
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import Client
from pykbroker.workbench.client.admin import delete_records
from tests.support.waiting import eventually
from tests.workbench.diagnostics.stepped_consumers import SteppedConsumer, Unavailable

pytestmark = pytest.mark.slow
CASES = [
    (1, "consumer", "latest"),
    (1, "consumer", "earliest"),
    pytest.param(3, "consumer", "latest", marks=pytest.mark.full),
    pytest.param(1, "classic", "latest", marks=pytest.mark.full),
    pytest.param(3, "classic", "latest", marks=pytest.mark.full),
    pytest.param(3, "classic", "earliest", marks=pytest.mark.full),
]


def run(kafka, *words):
    assert main([*words, "-b", kafka.bootstrap_servers]) == 0


@contextmanager
def consumer(kafka, protocol, reset):
    settings = {"group.id": "g", "group.protocol": protocol, "auto.offset.reset": reset, "log_level": 0}
    settings |= {"enable.partition.eof": True, "fetch.wait.max.ms": 100, "fetch.error.backoff.ms": 10}
    with closing(Consumer(kafka.client_config() | settings)) as client:
        client.subscribe(["t"])
        yield client


def read(client, partitions):
    """Returns the values up to the end of each partition."""
    values, ended = [], set()
    while len(ended) < partitions:
        if (message := client.poll(60)).error():
            ended.add(message.partition())
        else:
            values.append(message.value().decode())
    return values


def skips(kafka):
    return [event for event in kafka.events() if event.rule == "starts_at_end" and not event.ended]


def begin(kafka, protocol):
    kafka.produce("t", "first")
    with consumer(kafka, protocol, "earliest") as client:
        assert read(client, 1) == ["first"]


def check(kafka, protocol, reset, partitions, cause):
    """The partition with the highest number has the record "waiting"."""
    with consumer(kafka, protocol, reset) as client:
        assert read(client, partitions) == ([] if reset == "latest" else ["waiting"])
        if reset == "earliest":
            assert not skips(kafka)
            return
        [event] = eventually(lambda: skips(kafka), describe=kafka.report)
    assert re.search(rf"skipped the records that were in t-{partitions - 1} at \d\d:\d\d:\d\d UTC. {cause}", event.text)
    assert [each.level for each in skips(kafka)] == ["warning"]
    run(kafka, *shlex.split(re.search(r"groups reset [^`]*start", event.text)[0]), "--yes")
    with consumer(kafka, protocol, reset) as client:
        assert read(client, partitions) == ["waiting"]
        eventually(lambda: not skips(kafka))


@pytest.mark.parametrize(("brokers", "protocol", "reset"), CASES)
def test_the_skip_of_a_new_partition_has_a_reset_that_works(brokers, protocol, reset):
    with KafkaBroker(brokers=brokers, topics=["t"]) as kafka:
        begin(kafka, protocol)
        run(kafka, "topics", "alter", "t", "-p", "2")
        eventually(lambda: kafka.describe_topic("t").partitions == 2)
        kafka.produce("t", "waiting", partition=1)
        if brokers > 1:
            kafka.move_coordinator("g", kafka.leader("t", 1) % brokers + 1)
        check(kafka, protocol, reset, 2, "It had no offset")


@pytest.mark.parametrize(("brokers", "protocol", "reset"), CASES)
def test_the_skip_after_a_purge_has_a_reset_that_works(brokers, protocol, reset):
    with KafkaBroker(brokers=brokers, topics=["t"]) as kafka:
        begin(kafka, protocol)
        kafka.produce("t", "purged")
        run(kafka, "topics", "purge", "t", "--yes")
        kafka.produce("t", "waiting")
        if brokers > 1:
            kafka.move_coordinator("g", kafka.leader("t") % brokers + 1)
        check(kafka, protocol, reset, 1, "The records at its offset had been deleted")


class ResettingConsumer(SteppedConsumer):
    """Leaves an offset that has been deleted with the requests of the client that its id names."""

    def _start(self, leader, numbers):
        super()._start(leader, numbers)
        if self.client_id == "sarama":
            self._list(leader, numbers, EARLIEST)
        else:
            with pytest.raises(Unavailable):
                self._read(leader, numbers)
        if self.client_id == "kafkajs":
            self._commit(dict.fromkeys(numbers, -1))
            super()._start(leader, numbers)
        self._positions |= self._list(leader, numbers, self._reset)


@pytest.mark.parametrize("client", ["sarama", "franz-go", "kafkajs"])
@pytest.mark.parametrize("brokers", [1, pytest.param(3, marks=pytest.mark.full)])
def test_each_way_to_leave_a_deleted_offset_gets_a_reset_of_the_skipped_partition(brokers, client):
    with KafkaBroker(brokers=brokers) as kafka:
        kafka.create_topic("t", partitions=brokers)
        run(kafka, "groups", "reset", "g", "t", "--to", "end", "--yes")
        for value in ("purged", "waiting"):
            run(kafka, "topics", "purge", "t", "--yes")
            for number in range(brokers):
                kafka.produce("t", value, partition=number)
        with closing(ResettingConsumer(kafka, "g", client, "t", reset=LATEST, commits=False)) as member:
            eventually(lambda: member.step() and member.owned)
            [event] = eventually(lambda: member.step() and skips(kafka), describe=kafka.report)
            assert "The records at its offset had been deleted" in event.text
            assert re.search(
                r"that were in t-(\d) at .* groups reset g t -p \1 --to start", event.text.replace("`", "")
            )
            assert ("check again" in event.text) == (brokers > 1)
            assert "did not fetch" not in kafka.report()
            # The fetches after the failed one are in the account.
            eventually(lambda: member.step() and "started at the end of t" in kafka.report(), describe=kafka.report)


def test_markers_and_aborted_records_are_not_counted_as_skipped():
    with KafkaBroker(topics=["t"]) as kafka:
        producer = Producer(kafka.client_config() | {"transactional.id": "shop", "retry.backoff.ms": 10})
        producer.list_topics("t", 60)
        producer.init_transactions(60)
        for end in (producer.commit_transaction, producer.abort_transaction, producer.commit_transaction):
            producer.begin_transaction()
            producer.produce("t", "v")
            assert producer.flush(60) == 0
            end(60)
        eventually(lambda: len(kafka.records("t")) == 2)
        with closing(SteppedConsumer(kafka, "g", "app", "t", reset=LATEST)) as member:
            eventually(lambda: member.step() and member.owned)
            kafka.events()
            kafka.clock.advance(seconds=6)
            [event] = eventually(lambda: skips(kafka), describe=kafka.report)
    assert "skips 2 older records" in event.text


def test_a_group_that_is_newer_than_the_partition_may_intend_its_start():
    with KafkaBroker(topics=["t"]) as kafka:
        run(kafka, "topics", "alter", "t", "-p", "2")
        kafka.produce("t", "old", partition=1)
        with consumer(kafka, "consumer", "latest") as client:
            assert read(client, 2) == []
            kafka.produce("t", "new", partition=0)
            assert read(client, 1) == ["new"]
            client.commit(asynchronous=False)
            assert not skips(kafka)


def test_an_aborted_transaction_in_a_new_partition_is_no_skip():
    with KafkaBroker(topics=["t"]) as kafka:
        begin(kafka, "consumer")
        run(kafka, "topics", "alter", "t", "-p", "2")
        producer = Producer(kafka.client_config() | {"transactional.id": "shop", "retry.backoff.ms": 10})
        producer.list_topics("t", 60)
        producer.init_transactions(60)
        producer.begin_transaction()
        producer.produce("t", "aborted", partition=1)
        assert producer.flush(60) == 0
        producer.abort_transaction(60)
        with consumer(kafka, "consumer", "latest") as client:
            assert read(client, 2) == []
            assert not skips(kafka)


def test_a_group_that_starts_at_the_end_of_all_partitions_each_time_intends_that():
    with KafkaBroker(topics=["t"]) as kafka:
        kafka.produce("t", "old")
        with consumer(kafka, "consumer", "latest") as client:
            assert read(client, 1) == []
        run(kafka, "topics", "alter", "t", "-p", "2")
        kafka.produce("t", "old", partition=1)
        with consumer(kafka, "consumer", "latest") as client:
            assert read(client, 2) == []
            assert not [event for event in skips(kafka) if "skipped the records" in event.text]


def test_records_that_an_earlier_consumer_has_only_fetched_can_be_skipped():
    with KafkaBroker(topics=["t"]) as kafka, Client([kafka.bootstrap_servers], {}) as client:
        for value in ("first", "purged", "waiting"):
            kafka.produce("t", value)
        with consumer(kafka, "consumer", "earliest") as earlier:
            assert read(earlier, 1) == ["first", "purged", "waiting"]
        run(kafka, "groups", "reset", "g", "t", "--to", "1", "--yes")
        delete_records(client, {TopicPartition("t", 0): 2})
        check(kafka, "consumer", "latest", 1, "The records at its offset had been deleted")


def test_a_consumer_that_continues_at_its_own_position_after_a_deletion_has_skipped_nothing():
    class Continuing(SteppedConsumer):
        def _start(self, leader, numbers):
            super()._start(leader, numbers)
            self._positions |= self._list(leader, numbers, LATEST)

    with KafkaBroker(topics=["t"]) as kafka, Client([kafka.bootstrap_servers], {}) as client:
        for value in ("committed", "deleted", "read"):
            kafka.produce("t", value)
        run(kafka, "groups", "reset", "g", "t", "--to", "1", "--yes")
        earlier = SteppedConsumer(kafka, "g", "app", "t", commits=False)
        eventually(lambda: earlier.step() and earlier.read)
        eventually(earlier.step)
        kafka.events()
        earlier.leave()
        delete_records(client, {TopicPartition("t", 0): 2})
        with closing(Continuing(kafka, "g", "app", "t", commits=False)) as member:
            eventually(lambda: member.step() and member.owned)
            assert not [event for event in skips(kafka) if "skipped the records" in event.text]
