"""Diagnoses for group members that are idle, dead, conflicting or flapping, and cases that need none."""

import json
import re
import subprocess
import sys
import time
from contextlib import contextmanager

import pytest
from confluent_kafka import Consumer
from kafka import KafkaConsumer

from pykbroker.cli.main import main

QUICK = {"group.consumer.heartbeat.interval.ms": 50, "group.consumer.min.heartbeat.interval.ms": 50}
pytestmark = [pytest.mark.own_broker, pytest.mark.kafka(settings=QUICK)]
both_protocols = pytest.mark.parametrize("protocol", ["classic", "consumer"])
STATIC = {"group.instance.id": "worker-1"}
PROGRAM = """
import json, sys, confluent_kafka
consumer = confluent_kafka.Consumer(json.loads(sys.argv[1]))
consumer.subscribe(["orders"])
while True:
    consumer.poll(0.1)
"""


class Billing:
    """The consumers of one group."""

    def __init__(self, kafka, protocol):
        self.kafka = kafka
        self.running = []
        self.config = {
            "bootstrap.servers": kafka.bootstrap_servers,
            "group.id": "billing",
            "group.protocol": protocol,
            "auto.offset.reset": "earliest",
            "fetch.wait.max.ms": 20,
        } | ({"heartbeat.interval.ms": 50} if protocol == "classic" else {})

    def start(self, client, topics=("orders",), **config):
        consumer = Consumer(self.config | {"client.id": client} | config)
        self.running.append(consumer)
        consumer.subscribe(list(topics))
        return consumer

    def join(self, client, topics=("orders",), **config):
        consumer = self.start(client, topics, **config)
        self.settle()
        return consumer

    def stop(self, consumer):
        self.running.remove(consumer)
        consumer.close()

    def poll_until(self, done):
        deadline = time.monotonic() + 60
        while not (found := done()):
            assert time.monotonic() < deadline, self.kafka.report()
            for consumer in self.running:
                consumer.poll(0.005)
        return found

    def settle(self):
        def is_settled():
            try:
                self.kafka.wait_until_assigned("billing", len(self.running), timeout=0.02)
            except TimeoutError:
                return False
            return True

        self.poll_until(is_settled)

    def wait_for_diagnosis(self, rule):
        return self.poll_until(lambda: [one.text for one in self.kafka.events() if one.rule == rule])[0]

    def rules_after(self, seconds):
        self.kafka.events()  # the first check sees the new generation, and the second starts the timer
        self.kafka.events()
        self.kafka.clock.advance(seconds=seconds)
        return [one.rule for one in self.kafka.events()]

    @contextmanager
    def program(self, client, **more):
        """Runs a consumer in a separate process, and kills it at the end of the block."""
        config = json.dumps(self.config | {"client.id": client} | more)
        with subprocess.Popen([sys.executable, "-c", PROGRAM, config]) as process:
            try:
                yield
            finally:
                process.kill()

    def crash(self, client):
        with self.program(client):
            self.kafka.wait_until_assigned("billing", timeout=30)


@pytest.fixture
def protocol():
    return "classic"


@pytest.fixture
def billing(kafka, protocol):
    kafka.create_topic("orders", partitions=2)
    kafka.create_topic("refunds")
    group = Billing(kafka, protocol)
    yield group
    for consumer in group.running:
        consumer.close()


@both_protocols
def test_member_without_partitions_is_reported_once_records_arrive(kafka, billing):
    billing.start("app-1", ["refunds"])
    billing.join("app-2", ["refunds"])
    assert billing.rules_after(31) == []
    kafka.produce("refunds", "one")
    assert billing.rules_after(6) == ["idle_member"]
    assert "2 members for 1 partition of refunds, which leaves 1 without" in billing.wait_for_diagnosis("idle_member")


@both_protocols
def test_killed_member_is_reported_once_while_its_successor_waits(kafka, billing, protocol):
    billing.crash("app-1")
    successor = billing.start("app-2")
    kafka.wait_for_request("JoinGroup" if protocol == "classic" else "ConsumerGroupHeartbeat", 2, client_id="app-2")
    assert billing.rules_after(6) == ["dead_member"]
    assert "app-1 has probably ended without leaving group billing" in billing.wait_for_diagnosis("dead_member")
    assert billing.rules_after(40) == ["dead_member"]
    assert "app-1 was removed from group billing: no heartbeat for 45 s" in billing.wait_for_diagnosis("dead_member")
    billing.poll_until(successor.assignment)  # close() can hang while an assignment is queued


@both_protocols
def test_the_advised_eviction_gives_the_successor_its_records(kafka, billing, protocol):
    billing.crash("app-1")
    kafka.produce("orders", "one")
    successor = billing.start("app-2")
    kafka.wait_for_request("JoinGroup" if protocol == "classic" else "ConsumerGroupHeartbeat", 2, client_id="app-2")
    assert billing.rules_after(6) == ["dead_member"]
    advised = re.search("`pykbroker (.+?)`", billing.wait_for_diagnosis("dead_member"))[1]
    assert main([*advised.split(), "-b", kafka.bootstrap_servers, "--yes"]) == 0
    assert successor.poll(30).value() == b"one"  # the session has 39 s left


def test_killed_member_without_a_successor_is_not_reported(billing):
    billing.crash("app-1")
    assert billing.rules_after(6) == billing.rules_after(46) == []


def test_two_applications_in_one_group_are_reported(billing):
    billing.start("web")
    billing.join("mailer")
    assert billing.rules_after(11) == ["shared_group_id"]
    assert "(mailer and web), so each gets only a part of orders" in billing.wait_for_diagnosis("shared_group_id")


def test_differing_subscriptions_are_reported_only_after_a_rolling_update(billing):
    billing.start("app-7d9f8-xkqzp")
    billing.join("app-55c6b-mwrtt", ["orders", "refunds"])
    assert billing.rules_after(30) == []
    assert billing.rules_after(31) == ["shared_group_id"]
    assert "only some members subscribe to refunds" in billing.wait_for_diagnosis("shared_group_id")


def test_slow_poll_loop_is_reported_in_the_classic_protocol(kafka, billing):
    timers = {"max_poll_interval_ms": 500, "heartbeat_interval_ms": 50, "fetch_max_wait_ms": 20}
    consumer = KafkaConsumer("orders", bootstrap_servers=kafka.bootstrap_servers, group_id="billing", **timers)
    try:
        billing.poll_until(lambda: consumer.poll(50) or consumer.assignment())
        kafka.wait_for_request("LeaveGroup")
        billing.poll_until(lambda: consumer.poll(50) or kafka.events())
    finally:
        consumer.close()
    assert "more than 500 ms between two polls (max.poll.interval.ms)" in billing.wait_for_diagnosis("slow_poll")


@pytest.mark.parametrize("protocol", ["consumer"])
@pytest.mark.kafka(settings={"group.consumer.heartbeat.interval.ms": 2000})
def test_slow_poll_loop_is_reported_in_the_consumer_protocol(kafka, billing, capfd):
    """The rule needs one connection, and librdkafka reconnects if a heartbeat takes longer than the interval."""
    billing.join("app-1", **{"max.poll.interval.ms": 500})
    # librdkafka only logs the overrun and stops its heartbeats; it leaves with the next poll.
    while "MAXPOLL" not in capfd.readouterr().err:
        kafka.wait_until_quiet(0.05)
    assert "app-1 dropped out of group billing: it probably took more than 500 ms" in billing.wait_for_diagnosis(
        "slow_poll"
    )


def test_a_long_lived_member_may_change_its_topics_and_restart(kafka, billing):
    consumer = billing.join("app-1")
    kafka.clock.advance(minutes=6)
    consumer.unsubscribe()
    billing.poll_until(lambda: kafka.requests("LeaveGroup"))
    consumer.subscribe(["refunds"])
    billing.settle()
    kafka.clock.advance(minutes=6)
    billing.stop(consumer)
    billing.join("app-1", ["refunds"])
    assert billing.rules_after(6) == []


@both_protocols
def test_member_that_keeps_joining_and_leaving_is_reported(billing):
    billing.join("app-1")
    for _ in range(4):
        billing.stop(billing.join("app-2"))
    assert "keeps rebalancing: app-2 joined and left 4 times" in billing.wait_for_diagnosis("frequent_rebalances")


@both_protocols
@pytest.mark.kafka(settings={"group.consumer.heartbeat.interval.ms": 500})
def test_scaling_and_a_rolling_restart_are_not_reported(billing):
    """librdkafka disconnects if a heartbeat takes longer than the interval, and may then close without leaving."""
    old = [billing.start("app") for _ in range(5)]
    billing.settle()
    for consumer in reversed(old):
        billing.stop(consumer)
        billing.join("app")
    for consumer in billing.running[1:]:
        billing.stop(consumer)
    billing.settle()
    assert billing.rules_after(61) == []


def test_members_without_a_common_assignor_are_reported(billing):
    billing.join("app-1", **{"partition.assignment.strategy": "range"})
    billing.start("app-2", **{"partition.assignment.strategy": "roundrobin"})
    assert "it offers roundrobin, the members use range" in billing.wait_for_diagnosis("no_common_assignor")


@both_protocols
def test_two_clients_with_one_instance_id_are_reported(kafka, billing):
    # librdkafka's close() can hang after a fatal error.
    with billing.program("app-1", **STATIC):
        kafka.wait_until_assigned("billing", timeout=30)
        with billing.program("app-2", **STATIC):
            assert "group.instance.id=worker-1" in billing.wait_for_diagnosis("shared_instance_id")


@both_protocols
def test_static_member_that_returns_in_time_is_not_reported(billing):
    billing.start("app-1")
    billing.stop(billing.join("app-2", **STATIC))
    assert billing.rules_after(15) == []
    billing.poll_until(billing.start("app-2", **STATIC).assignment)
    assert billing.rules_after(61) == []
