"""A consumer that lists the end for its lag, and continues there on a new connection, has not skipped anything."""

from contextlib import closing

import pytest

from pykbroker.protocol.sentinels import LATEST
from pykbroker.testing import KafkaBroker
from tests.support.waiting import eventually
from tests.workbench.diagnostics.stepped_consumers import SteppedConsumer

pytestmark = pytest.mark.slow


def test_a_consumer_without_a_commit_continues_at_a_new_leader():
    with KafkaBroker(brokers=3, settings={"auto.leader.rebalance.enable": False}) as kafka:
        kafka.create_topic("t", replicas=3)
        kafka.produce("t", "v")
        with closing(SteppedConsumer(kafka, "g", "app", "t", commits=False, lists_ends=True)) as consumer:
            eventually(lambda: consumer.step() and consumer.read)
            for _ in range(2):
                kafka.clock.advance(seconds=20)
                eventually(consumer.step)
            kafka.move_leader("t", 0, min({1, 2, 3} - {kafka.leader("t"), kafka.coordinator("g")}))
            for _ in range(5):
                eventually(consumer.step)
                assert [event.text for event in kafka.events() if event.rule == "starts_at_end"] == []
                kafka.clock.advance(seconds=4)


def test_a_consumer_continues_at_its_coordinator_before_the_rules_have_seen_its_start(monkeypatch):
    monkeypatch.setattr("pykbroker.workbench.diagnostics.why_loop.INTERVAL", 600)
    with KafkaBroker(brokers=2, settings={"auto.leader.rebalance.enable": False}) as kafka:
        kafka.create_topic("t", replicas=2)
        kafka.produce("t", "v")
        with closing(SteppedConsumer(kafka, "g", "app", "t", fetches=False, lists_ends=True)) as consumer:
            eventually(lambda: consumer.step() and consumer.owned)
            kafka.move_leader("t", 0, 3 - kafka.coordinator("g"))
            consumer.fetches = True
            eventually(lambda: consumer.step() and consumer.read)
            kafka.move_leader("t", 0, kafka.coordinator("g"))
            for _ in range(4):
                eventually(consumer.step)
                assert [event.text for event in kafka.events() if event.rule == "starts_at_end"] == []
                kafka.clock.advance(seconds=4)


def test_a_consumer_that_first_fetches_long_after_its_assignment_does_start_there():
    with KafkaBroker(brokers=3) as kafka:
        kafka.create_topic("t", replicas=1)
        kafka.produce("t", "v")
        with closing(SteppedConsumer(kafka, "g", "app", "t", reset=LATEST, fetches=False)) as consumer:
            eventually(lambda: consumer.step() and consumer.owned)
            if kafka.coordinator("g") == kafka.leader("t"):
                kafka.move_coordinator("g")
            kafka.clock.advance(seconds=16)
            consumer.fetches = True

            def is_reported():
                consumer.step()
                kafka.clock.advance(seconds=1)
                return any(event.rule == "starts_at_end" for event in kafka.events())

            eventually(is_reported)
