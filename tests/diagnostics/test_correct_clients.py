"""Generates histories in which correct clients read everything. No front end may report a skip or advise a reset."""

import re
from contextlib import ExitStack, closing
from itertools import count
from random import Random

import pytest
from confluent_kafka import Producer

from pykbroker.admin.cluster import Cluster
from pykbroker.cli.main import main
from pykbroker.diagnostics.why_loop import Why
from pykbroker.protocol.messages.create_partitions import CreatePartitionsRequest, CreatePartitionsTopic
from pykbroker.testing import KafkaBroker
from pykbroker.web.api.flow.sampling import Flow
from pykbroker.web.diagnostics.report import diagnose
from tests.support.correct_consumers import LATEST, RealConsumer, SimulatedConsumer
from tests.support.raw_client import RawClient
from tests.support.seeds import seeds
from tests.support.waiting import eventually

FALSE_CLAIMS = re.compile(
    r"\bskip|\blos[est]\b|(began|started) at the end|past.the.end|past_end|beyond.end|starts_at_end"
    r"|[Rr]eset (its|the)|groups (reset|delete)|topics delete|broker-\d-why"
)
NOTHING = re.compile(r"receive[sd] nothing|has not fetched \d")


async def cards(cluster: Cluster) -> list[str]:
    """Returns what the page's cards show. An offset is past the end only in a second sample."""
    await cluster.part(Flow).picture(fresh=True)
    picture = await cluster.part(Flow).picture(fresh=True)
    groups = [f"{name}: {group.health} {group.rules}" for name, group in picture.groups.items()]
    return groups + [client for clients in picture.lone_readers.values() for client in clients]


class History:
    def __init__(self, kafka, brokers, consumer_type, random, stack, capsys):
        self.kafka, self.ids, self.random = kafka, list(range(1, brokers + 1)), random
        self._type, self._stack, self._capsys = consumer_type, stack, capsys
        self._names, self._lists_ends = map("member-{}".format, count()), random.random() < 0.5
        self.partitions, self.written, self.read, self.steps = 2, set(), set(), []
        kafka.create_topic("t", partitions=2, replicas=brokers)
        self.consumers = []
        self.add_consumer()

    def consumer(self, group, read, **options):
        return self._stack.enter_context(closing(self._type(self.kafka, group, next(self._names), read, **options)))

    def add_consumer(self):
        self.consumers.append(self.consumer("g", self.read, lists_ends=self._lists_ends))

    def write(self):
        for number in range(self.partitions):
            self.kafka.produce("t", "v", partition=number)
        self.written = {(record.partition, record.offset) for record in self.kafka.records("t")}

    def catch_up(self):
        def has_read_everything():
            is_idle = [consumer.poll() for _ in range(2) for consumer in self.consumers][-len(self.consumers) :]
            return all(is_idle) and self.written <= self.read

        eventually(has_read_everything)

    def restart(self):
        broker = self.random.choice(self.ids)
        self.random.choice([self.kafka.stop, self.kafka.kill])(broker)
        if len(self.ids) > 1:
            self.write_and_check()
        self.kafka.start(broker)

    def move_leader(self):
        number = self.random.randrange(self.partitions)
        first = self.kafka.leader("t", number)
        self.kafka.move_leader("t", number)
        if self.random.random() < 0.7:
            self.write_and_check()
            self.kafka.move_leader("t", number, first)

    def move_coordinator(self):
        self.kafka.move_coordinator("g")

    def stop_two(self):
        for broker in self.random.sample(self.ids, 2):
            self.kafka.kill(broker)
        for consumer in self.consumers:
            consumer.poll()
        self.check(is_available=False)
        self.kafka.start()

    def kill_consumer(self):
        self.consumers.pop(self.random.randrange(len(self.consumers))).close()
        self.add_consumer()
        self.pause()

    def pause(self):
        """Lets the sessions expire of all members that do not poll, or only of those that were killed."""
        polling = self.random.choice([self.consumers, self.consumers[1:]])
        for _ in range(2):
            self.kafka.clock.advance(seconds=25)
            for consumer in polling:
                consumer.poll()

    def add_partition(self):
        self.partitions += 1
        request = CreatePartitionsRequest([CreatePartitionsTopic("t", self.partitions, None)], 60_000)
        with RawClient(self.kafka.bootstrap_servers.split(",")[0], "g-app") as admin:
            assert admin.ask(request, 2).results[0].error_code == 0
        eventually(lambda: self.kafka.describe_topic("t").partitions == self.partitions)

    def abort(self):
        producer = Producer(self.kafka.client_config() | {"transactional.id": "aborts", "log_level": 0})
        producer.list_topics("t", 60)
        producer.init_transactions(60)
        producer.begin_transaction()
        producer.produce("t", "aborted", partition=0)
        assert producer.flush(60) == 0
        producer.abort_transaction(60)

    def write_and_check(self):
        if self.random.random() < 0.6:  # the consumers then come back while there is nothing to read
            self.catch_up()
        if self.random.random() < 0.6:
            self.write()
        self.catch_up()
        self.check()

    def why(self, name):
        result = self.kafka._call(diagnose, name)
        return [*(event["text"] for event in result["events"]), *result["about"]]

    def check(self, is_available=True):
        shown = [*self.why("g"), *self.kafka.report().splitlines(), *self.kafka._call(cards)]
        if is_available:
            assert main(["groups", "--bootstrap-server", self.kafka.bootstrap_servers]) == 0
            shown += self._capsys.readouterr().out.splitlines()
        wrong = [line for line in shown if FALSE_CLAIMS.search(line)]
        if is_available and len(self.consumers) == 1 and "kill_consumer" not in self.steps:
            wrong += [line for line in shown if NOTHING.search(line)]
        assert not wrong, "\n".join([f"after {self.steps}:", *wrong])

    def run(self, length):
        steps = [self.restart, self.restart, self.add_consumer, self.kill_consumer, self.pause, self.add_partition]
        steps += [self.abort]
        if len(self.ids) > 1:
            steps += [self.move_leader, self.move_leader, self.move_coordinator, self.stop_two]
        self.write()
        self.write_and_check()
        for step in self.random.choices(steps, k=length):
            self.steps.append(step.__name__)
            step()
            self.write_and_check()

    def check_that_a_real_skip_is_reported(self):
        late = self.consumer("late", set(), reset=LATEST)

        def is_reported():
            late.poll()
            return "began at the end of t" in " ".join(self.why("late"))

        eventually(is_reported, describe=self.kafka.report)


def run(seed, brokers, consumer_type, length, capsys):
    with pytest.MonkeyPatch.context() as patch, KafkaBroker(brokers=brokers) as kafka, ExitStack() as stack:
        if seed % 3:  # a broker forgets its clients at a restart, as it does in a process of its own
            patch.setattr(Why, "continue_account", lambda *_: None)
        history = History(kafka, brokers, consumer_type, Random(seed), stack, capsys)
        history.run(length)
        history.check_that_a_real_skip_is_reported()


@pytest.mark.slow
@pytest.mark.parametrize("brokers", [1, 3])
@pytest.mark.parametrize("seed", seeds(3))
def test_simulated_clients_that_read_everything_are_not_said_to_skip(seed, brokers, capsys):
    run(seed, brokers, SimulatedConsumer, 6, capsys)


@pytest.mark.full
@pytest.mark.parametrize("brokers", [1, 3])
@pytest.mark.parametrize("seed", seeds(2))
def test_real_clients_that_read_everything_are_not_said_to_skip(seed, brokers, capsys):
    run(seed, brokers, RealConsumer, 6, capsys)
