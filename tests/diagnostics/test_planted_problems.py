"""A planted problem is reported, whatever harmless events came before it."""

from contextlib import closing
from random import Random

import pytest
from confluent_kafka import Producer

from pykbroker.client import Client, admin
from pykbroker.testing import KafkaBroker
from tests.diagnostics.stepped_consumers import Processes, SteppedConsumer
from tests.support.seeds import seeds
from tests.support.waiting import eventually

SETTINGS = {"pykbroker.kafka.sessions": False}  # a member whose process has ended is removed immediately
STEP_SECONDS = 5
MAX_STEPS = 18  # the slowest rule needs about a minute


class Scene:
    """The group `billing` reads `orders` correctly, until a problem is planted."""

    def __init__(self, kafka, brokers, random, processes):
        self.kafka, self.brokers, self.random, self.processes = kafka, brokers, random, processes
        self.consumers, self.partitions = [], 1
        self.start("billing", "biller", "orders")

    def close(self):
        for consumer in self.consumers:
            consumer.close()

    def start(self, *names, **options):
        self.consumers.append(consumer := SteppedConsumer(self.kafka, *names, **options))
        return consumer

    def run(self, steps=1):
        for _ in range(steps):
            for number in range(self.partitions):
                self.kafka.produce("orders", "x", partition=number)
            for consumer in self.consumers:
                consumer.step()
            self.kafka.clock.advance(seconds=STEP_SECONDS)

    def open_events(self, rule, group):
        return [each for each in self.kafka.events() if (each.rule, each.group, each.ended) == (rule, group, False)]

    def run_until(self, rule, group="billing"):
        for _ in range(MAX_STEPS):
            self.run()
            if events := self.open_events(rule, group):
                return events[0]
        raise AssertionError(f"{rule} is not among {self.kafka.events()}")

    def any_broker(self):
        return self.random.randint(1, self.brokers)

    def add_partition(self):
        self.partitions += 1
        with Client(self.kafka.bootstrap_servers.split(","), {}) as client:
            admin.add_partitions(client, {"orders": admin.NewPartitions(self.partitions)})
        eventually(lambda: self.kafka.describe_topic("orders").partitions == self.partitions)


def kill_consumer(scene):
    scene.kafka.events()
    scene.consumers.pop().kill(scene.processes)
    eventually(lambda: scene.open_events("dead_member", "billing"))
    scene.start("billing", "biller", "orders")


def lose_consumer(scene):
    """The broker cannot see the process, so the member stays until its session expires."""
    scene.consumers.pop().close()
    scene.start("billing", "biller", "orders")
    scene.run(9)


def restart_consumer(scene):
    scene.consumers.pop().leave()
    scene.start("billing", "biller", "orders")


def restart_broker(scene):
    scene.random.choice((scene.kafka.stop, scene.kafka.kill))(broker := scene.any_broker())
    scene.kafka.start(broker)


def move_leader(scene):
    scene.kafka.move_leader("orders", scene.random.randrange(scene.partitions), scene.any_broker())


def move_coordinator(scene):
    scene.kafka.move_coordinator("billing", scene.any_broker())


def abort_transaction(scene):
    producer = Producer(scene.kafka.client_config() | {"transactional.id": "shop", "log_level": 0})
    producer.list_topics("orders", 60)
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce("orders", "x", partition=0)
    assert producer.flush(60) == 0
    producer.abort_transaction(60)
    producer.close()


HARMLESS = (
    *[kill_consumer] * 3,
    lose_consumer,
    restart_consumer,
    restart_broker,
    Scene.add_partition,
    abort_transaction,
)
HARMLESS_IN_CLUSTER = (*HARMLESS, move_leader, move_coordinator)


def idle_member(scene):
    for _ in range(scene.partitions):
        scene.start("billing", "biller", "orders")
    scene.run_until("idle_member")


def shared_group_id(scene):
    scene.add_partition()
    scene.start("billing", "mailer", "orders")
    scene.run_until("shared_group_id")


def stalled_member(scene):
    scene.consumers[0].fetches = False
    scene.run_until("stalled_member")


def member_that_never_fetches(scene):
    if scene.brokers > 1:
        scene.kafka.move_coordinator("audit", scene.kafka.leader("orders"))  # only then can one broker see this
    auditor = scene.start("audit", "auditor", "orders", fetches=False)
    event = scene.run_until("stalled_member", "audit")
    assert (event.level, event.client) == ("info", "auditor")
    assert "has fetched none of its partitions" in event.text
    auditor.fetches = True
    scene.run(2)
    assert not scene.open_events("stalled_member", "audit")


def misspelt_topic(scene):
    scene.start("billing", "biller", "ordres")
    scene.run_until("unknown_topic")
    with Client(scene.kafka.bootstrap_servers.split(","), {"client.id": "other"}) as other:
        other.metadata(["ordres"], auto_create=True)
    eventually(lambda: "ordres" in scene.kafka.topics())
    scene.run()
    assert "reads the empty topic ordres" in scene.run_until("unknown_topic").text
    assert not [event for event in scene.kafka.events() if event.rule == "unknown_topic" and event.resolved]


def no_commits(scene):
    scene.start("audit", "auditor", "orders", commits=False)
    scene.run(3)
    scene.consumers.pop().leave()
    scene.run()
    scene.start("audit", "auditor", "orders", commits=False)
    assert "enable.auto.commit" not in scene.run_until("no_commits", "audit").text


PROBLEMS = idle_member, shared_group_id, stalled_member, member_that_never_fetches, misspelt_topic, no_commits


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(len(PROBLEMS)))
def test_one_broker_reports_a_planted_problem(seed, monkeypatch):
    check(seed, 1, monkeypatch)


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(2))
def test_three_brokers_report_a_planted_problem(seed, monkeypatch):
    check(seed, 3, monkeypatch)


@pytest.mark.full
@pytest.mark.parametrize("seed", seeds(2 * len(PROBLEMS)))
def test_three_brokers_report_each_kind_of_problem(seed, monkeypatch):
    check(seed + 2, 3, monkeypatch)


def check(seed, brokers, monkeypatch):
    random, processes = Random(f"{seed} {brokers}"), Processes(monkeypatch)
    with (
        KafkaBroker(brokers=brokers, topics=["orders"], settings=SETTINGS) as kafka,
        closing(Scene(kafka, brokers, random, processes)) as scene,
    ):
        scene.run(2)
        for happen in random.choices(HARMLESS if brokers == 1 else HARMLESS_IN_CLUSTER, k=random.randint(2, 5)):
            happen(scene)
            scene.run(2)
        events = kafka.events()
        assert {event.rule for event in events} <= {"dead_member"}, events
        PROBLEMS[seed % len(PROBLEMS)](scene)
