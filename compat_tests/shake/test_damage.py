"""For each check without assertions, a service with that bug gets the warning, and its correct twin gets none."""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from dataclasses import dataclass
from itertools import count
from threading import Event
from typing import NamedTuple

import pytest
import trio
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

from compat_tests.shake.margins import wide_margins as wide_margins  # the fixture
from compat_tests.testing.test_mishaps import member, read
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.testing import KafkaBroker
from pykbroker.testing.link import method
from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake.mishaps import rebalance_mid_input
from pykbroker.workbench.shake.observation import settling
from pykbroker.workbench.shake.runs import run as shaken
from pykbroker.workbench.shake.runs.operations import MishapState
from pykbroker.workbench.shake.runs.service import declare_service
from pykbroker.workbench.shake.runs.table import Ruling, decide
from tests.support.internal_operations import internal
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually

pytestmark = pytest.mark.own_broker
SECONDS = 30
EVICTION = "evict-before-commit group=billing nth=1"


@dataclass
class Billing:
    """Writes one bill for each order. With the defaults it is correct, and each other value plants a bug."""

    deduplicates: bool = True
    checks_reports: bool = True
    writes_first: bool = True
    survives_eviction: bool = True
    keeps_buffer: bool = True
    resumes_at_commit: bool = True
    plus: int = 1

    def serve(self, kafka, stopping):
        settings = {**kafka.client_config(), "log_level": 0}
        reading = {"auto.offset.reset": "earliest", "enable.auto.commit": False, "fetch.wait.max.ms": 20}
        self.producer, self.billed, self.joins = Producer(settings | {"retries": 0, "linger.ms": 0}), set(), 0
        group = {"group.id": "billing", "heartbeat.interval.ms": 50}
        with closing(Consumer(settings | reading | group)) as consumer:
            consumer.subscribe(["orders"], on_assign=self.on_assign)
            while not stopping.is_set():
                if (order := consumer.poll(0.01)) is not None and not self.handle(consumer, order):
                    return

    def on_assign(self, consumer, partitions):
        self.joins += 1
        if self.joins > 1 and not self.resumes_at_commit:
            consumer.assign([TopicPartition("orders", 0, 3)])

    def handle(self, consumer, order):
        """Returns whether the service continues."""
        while self.writes_first and not self.write(order) and self.checks_reports:
            pass
        try:
            consumer.commit(offsets=[TopicPartition("orders", 0, order.offset() + self.plus)], asynchronous=False)
        except KafkaException:
            if not self.keeps_buffer:
                self.billed.add(order.offset() + 1)
            # The client drops its buffered records by itself. After unassign(), close() can hang (librdkafka#4041).
            return self.survives_eviction
        return self.writes_first or self.write(order)

    def write(self, order):
        if self.deduplicates and order.offset() in self.billed:
            return True
        errors = []
        self.producer.produce("bills", order.value(), on_delivery=lambda error, _: errors.append(error))
        self.producer.flush(SECONDS)
        if errors[0] is None:
            self.billed.add(order.offset())
        return errors[0] is None


class Outcome(NamedTuple):
    damage: dict[str, str]
    state: MishapState | None
    baseline: object


def at_eviction(kafka):
    kafka.wait_until_fired(1, timeout=SECONDS)


def when_evicted_after_a_bill(kafka):
    kafka.wait_for_records("bills", timeout=SECONDS)
    at_eviction(kafka)


def when_resumed(kafka):
    when_evicted_after_a_bill(kafka)
    eventually(lambda: "resumed at" in str(internal(kafka).mishap_state().records))


def when_consumed(kafka):
    kafka.wait_until_consumed("billing", timeout=SECONDS)


@contextmanager
def serving(kafka, service):
    stopping = Event()
    with ThreadPoolExecutor() as threads:
        served = threads.submit(service.serve, kafka, stopping)
        try:
            yield
        finally:
            stopping.set()
            served.result()


def observe(service, mishap=None, baseline=None, *, test: Callable, orders="abb"):
    """Runs a test whose service is a fixture, as the runners do."""
    with KafkaBroker() as kafka:
        method(shaken.prepare_shaken_run)(kafka, mishap, baseline)
        kafka.create_topic("bills")
        for order in orders:
            kafka.produce("orders", order)
        with serving(kafka, service):
            test(kafka)
            method(shaken.settle_clients)(kafka)
        damage = {each.kind: each.text for each in method(shaken.find_damage)(kafka)}
        return Outcome(damage, internal(kafka).mishap_state() if mishap else None, method(shaken.take_baseline)(kafka))


@pytest.fixture(scope="module")
def baseline():
    clean = observe(Billing(), test=when_consumed)
    assert clean.damage == {}
    return clean.baseline


@pytest.mark.parametrize("mishap", [EVICTION, "write-rejected topic=bills nth=1 seconds=0.01"])
def test_the_correct_service_gets_no_warning(baseline, mishap):
    outcome = observe(Billing(), mishap, baseline, test=when_consumed)
    assert (outcome.state.reached, outcome.damage) == (True, {})
    assert ("delivered again" in (outcome.state.excuse or "")) == (mishap == EVICTION)


@pytest.mark.parametrize(
    ("bug", "mishap", "kind", "text", "advice"),
    [
        ({"deduplicates": False}, EVICTION, "written-twice", "Offsets 0 and 1 of bills have the same", "At-least-once"),
        ({"keeps_buffer": False}, EVICTION, "never-written", "3 records to bills, and 1 of them was", "only buffered"),
        ({"survives_eviction": False}, EVICTION, "left-group", "offsets 0 to 2 of orders", "Keep polling"),
        ({"resumes_at_commit": False}, EVICTION, "skipped-input", "resumed at offset 3", "resume at the committed"),
        (
            {"checks_reports": False},
            "write-rejected topic=bills nth=1 seconds=0.01",
            "committed-unwritten",
            "group billing has committed orders through the record at offset 2",
            "delivery report",
        ),
    ],
    ids=["written-twice", "never-written", "left-group", "skipped-input", "committed-unwritten"],
)
def test_a_bug_is_found_although_the_test_passes(baseline, monkeypatch, bug, mishap, kind, text, advice):
    monkeypatch.setattr("pykbroker.workbench.shake.observation.settling.LOSS_SECONDS", 0.1)
    monkeypatch.setattr("pykbroker.workbench.shake.observation.damage.RETURN_SECONDS", 0)
    if kind == "skipped-input":  # This group never commits again.
        monkeypatch.setattr("pykbroker.workbench.shake.observation.settling.MAX_SECONDS", 0)
    test = {"left-group": when_evicted_after_a_bill, "skipped-input": when_resumed}.get(kind, when_consumed)
    outcome = observe(Billing(**bug), mishap, baseline, test=test)
    assert list(outcome.damage) == [kind]
    assert text in outcome.damage[kind]
    assert (advice in outcome.state.remedy, "idempotent" in outcome.state.remedy) == (True, False)
    assert (outcome.state.excuse, outcome.state.is_only_late) == (None, False)


@pytest.mark.parametrize(
    ("bug", "kind"), [({"plus": 0}, "commit-one-short"), ({"writes_first": False}, "output-after-commit")]
)
def test_a_bug_is_found_in_the_clean_run(bug, kind):
    def test(kafka):
        kafka.wait_for_records("bills", 3, timeout=SECONDS)
        kafka.wait_for_request("OffsetCommit", 3, timeout=SECONDS)

    assert list(observe(Billing(**bug), test=test).damage) == [kind]


@pytest.mark.parametrize("is_in_fixture", [True, False])
@pytest.mark.parametrize("deleted", ["topic", "group", "records"])
def test_a_loss_is_found_or_reported_as_unchecked_after_a_clean_up(baseline, monkeypatch, deleted, is_in_fixture):
    monkeypatch.setattr(settling, "LOSS_SECONDS", 0)
    monkeypatch.setattr(settling, "RETRY_SECONDS", 0)
    with KafkaBroker() as kafka:
        method(shaken.prepare_shaken_run)(kafka, "write-failed topic=bills", baseline)
        for order in "abb":
            kafka.produce("orders", order)
        with serving(kafka, Billing(checks_reports=False)):
            when_consumed(kafka)
        if is_in_fixture:
            method(shaken.settle_clients)(kafka)
        admin = AdminClient(kafka.client_config())
        {
            "topic": lambda: kafka.delete_topic("bills"),
            "group": lambda: admin.delete_consumer_groups(["billing"])["billing"].result(SECONDS),
            "records": kafka.clear,
        }[deleted]()
        [damage] = method(shaken.find_damage)(kafka)
        assert damage.kind == ("committed-unwritten" if is_in_fixture or deleted == "group" else "not-checked")


@pytest.mark.parametrize(("test", "ruling"), [(at_eviction, Ruling.DOUBT), (when_consumed, Ruling.PASSED)])
def test_a_test_passes_only_if_it_has_waited_for_the_redelivery(baseline, test, ruling):
    facts = observe(Billing(), EVICTION, baseline, test=test).state.facts
    assert decide(Service(groups=("billing",)), True, facts).ruling is ruling


def test_a_consumer_gets_time_to_return(baseline, monkeypatch):
    is_awaited, wait_for_return = Event(), settling.wait_for_return

    async def announce(*arguments):
        is_awaited.set()
        await wait_for_return(*arguments)

    class Returning(Billing):
        def serve(self, kafka, stopping):
            super().serve(kafka, stopping)
            assert is_awaited.wait(SECONDS)
            super().serve(kafka, stopping)

    monkeypatch.setattr(settling, "wait_for_return", announce)
    outcome = observe(Returning(survives_eviction=False), EVICTION, baseline, test=at_eviction)
    assert list(outcome.damage) == ["written-twice"]


def reader(kafka, **settings):
    defaults = {"group.id": "g", "auto.offset.reset": "earliest", "fetch.wait.max.ms": 20, "log_level": 0}
    consumer = Consumer({**kafka.client_config(), **defaults, **settings})
    consumer.subscribe(["orders"])
    return closing(consumer)


def test_a_consumer_that_gives_up_before_it_can_learn_of_a_rebalance_is_only_late():
    with KafkaBroker() as kafka:
        method(shaken.prepare_shaken_run)(kafka, "rebalance-mid-input seconds=600")
        kafka.produce("orders", "a")
        kafka.produce("orders", "b")
        kafka.wait_for_records("orders")  # A wait of the kit before the mishap does not lengthen a later timeout.
        with reader(kafka, **{"heartbeat.interval.ms": 40_000, "enable.auto.commit": False}) as consumer:
            assert consumer.poll(SECONDS).value() == b"a"
            kafka.wait_until_fired(1, timeout=SECONDS)
        method(shaken.settle_clients)(kafka)
        assert (internal(kafka).mishap_state().is_only_late, method(shaken.find_damage)(kafka)) == (True, [])


def test_a_consumer_that_waits_for_the_initial_rebalance_delay_is_only_late(monkeypatch):
    monkeypatch.setattr("pykbroker.workbench.shake.observation.facts.TIMEOUT_SECONDS", 0)
    has_polled, remove_members = Event(), rebalance_mid_input.remove_members

    async def remove_after_the_poll(*arguments):
        await trio.to_thread.run_sync(has_polled.wait, SECONDS)
        await remove_members(*arguments)

    monkeypatch.setattr(rebalance_mid_input, "remove_members", remove_after_the_poll)
    # The records stay held back, even if the join ends before the test looks at the state.
    monkeypatch.setattr(rebalance_mid_input.RebalanceMidInput, "is_over", False)
    joins = count()  # Each join has two requests, and only the return after the eviction is delayed.
    monkeypatch.setattr(
        "pykbroker.broker.coordinator.group.classic.join.needs_kafkas_delay", lambda *_: next(joins) >= 2
    )
    with KafkaBroker() as kafka:
        method(shaken.prepare_shaken_run)(kafka, "rebalance-mid-input seconds=600")
        kafka.produce("orders", "a")
        kafka.produce("orders", "b")
        with reader(kafka, **{"heartbeat.interval.ms": 50, "enable.auto.commit": False}) as consumer:
            assert consumer.poll(SECONDS).value() == b"a"
            has_polled.set()
            while len(kafka.requests("JoinGroup")) < 4:
                consumer.poll(0.01)
            assert internal(kafka).mishap_state().is_only_late


@pytest.mark.parametrize(("timeout_seconds", "is_only_late"), [(0.1, True), (600, False)])
def test_a_pause_is_blamed_only_if_the_consumer_has_not_waited(monkeypatch, timeout_seconds, is_only_late):
    monkeypatch.setattr("pykbroker.workbench.shake.observation.facts.TIMEOUT_SECONDS", timeout_seconds)
    with KafkaBroker() as kafka:
        method(shaken.prepare_shaken_run)(kafka, "delivery-pause seconds=600")
        kafka.produce("orders", "a")
        kafka.produce("orders", "b")
        with reader(kafka) as consumer:
            assert consumer.poll(SECONDS).value() == b"a"
            assert consumer.poll(0.2) is None
        state = internal(kafka).mishap_state()
        assert (state.is_only_late, "empty poll" in state.remedy) == (is_only_late, not is_only_late)


def test_a_failure_of_the_commit_of_close_is_excused(monkeypatch):
    def read_and_close(mishap, baseline):
        with KafkaBroker() as kafka:
            method(shaken.prepare_shaken_run)(kafka, mishap, baseline)
            kafka.produce("orders", "a")
            kafka.produce("orders", "b")
            with reader(kafka, **{"auto.commit.interval.ms": 600_000}) as consumer:
                assert len(consumer.consume(2, SECONDS)) == 2
            method(shaken.settle_clients)(kafka)
            assert method(shaken.find_damage)(kafka) == []
            return internal(kafka).mishap_state() if mishap else method(shaken.take_baseline)(kafka)

    monkeypatch.setattr("pykbroker.workbench.shake.observation.history._CLOSE_SECONDS", SECONDS)
    assert "that of close()" in read_and_close("evict-before-commit", read_and_close(None, None)).excuse


@pytest.mark.parametrize("commits", [False, True])
def test_a_program_that_stops_at_a_refused_write_is_excused_unless_it_commits(commits):
    with KafkaBroker() as kafka:
        method(shaken.prepare_shaken_run)(kafka, "write-outage topic=bills seconds=600")
        kafka.produce("orders", "a")
        with reader(kafka, **{"enable.auto.commit": commits}) as consumer:
            producer = Producer({**kafka.client_config(), "log_level": 0, "retries": 0})
            producer.produce("bills", consumer.poll(SECONDS).value())
            producer.flush(SECONDS)
        assert ("a restart" in (internal(kafka).mishap_state().excuse or "")) != commits


def test_a_broker_is_shaken_again_without_its_earlier_records():
    with KafkaBroker() as kafka:
        producer, baseline = Producer({**kafka.client_config(), "log_level": 0, "retry.backoff.ms": 10}), None
        for mishap, kinds in [
            (None, []),
            ("write-unconfirmed", ["written-twice"]),
            ("write-rejected seconds=0.01", []),
        ]:
            method(shaken.prepare_shaken_run)(kafka, mishap, baseline)
            producer.produce("bills", "a")
            producer.flush(SECONDS)
            method(shaken.settle_clients)(kafka)
            assert [each.kind for each in method(shaken.find_damage)(kafka)] == kinds
            assert method(shaken.why_stuck)(kafka) is None
            baseline = baseline or method(shaken.take_baseline)(kafka)
            method(shaken.end_shaken_run)(kafka)
        assert internal(kafka).extra_wait_seconds() == 0


def test_the_broker_does_not_wait_for_a_consumer_that_the_test_closes_before_its_result():
    """That wait would count as the consumer's absence."""
    baseline = None
    for mishap in (None, EVICTION):
        with KafkaBroker() as kafka:
            method(declare_service)(kafka, Service(groups=("billing",)))
            method(shaken.prepare_shaken_run)(kafka, mishap, baseline)
            kafka.produce("orders", "a")
            with RawClient(kafka.bootstrap_servers) as other_client:
                other_client.ask(ApiVersionsRequest(), 0)
                with member(kafka, group_id="billing", enable_auto_commit=True) as consumer:
                    read(consumer, 1)
                method(shaken.settle_after_test)(kafka)
                method(shaken.settle_clients)(kafka)
            assert method(shaken.find_damage)(kafka) == []
            assert mishap is None or internal(kafka).mishap_state().reached
            baseline = method(shaken.take_baseline)(kafka)


def test_a_run_is_stuck_only_after_its_mishap_is_over(monkeypatch):
    monkeypatch.setattr(shaken, "IDLE_SECONDS", 0)
    with KafkaBroker() as kafka:
        method(shaken.prepare_shaken_run)(kafka, "write-outage seconds=600")
        assert method(shaken.why_stuck)(kafka).startswith("no client is connected, and nothing was written")
        producer = Producer({**kafka.client_config(), "log_level": 0, "retries": 0})
        producer.produce("bills", "a")
        producer.flush(SECONDS)
        assert method(shaken.why_stuck)(kafka) is None
