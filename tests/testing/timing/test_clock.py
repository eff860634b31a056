"""clock.advance() skips hours in milliseconds, and runs the timers that were due in that time."""

import re

import pytest

from pykbroker.broker.node.advanceable_clock import AdvanceableClock, ProcessClock
from pykbroker.broker.node.loop_clock import LoopClock
from pykbroker.clock import SystemClock
from pykbroker.protocol.messages import alter_client_quotas as quotas
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.timing.peers import postpone_peer_timeouts
from tests.testing.timing.client import Client


@pytest.mark.slow
def test_an_advance_deletes_only_the_records_past_retention() -> None:
    with KafkaBroker() as kafka:
        topic = kafka.create_topic(settings={"retention.ms": 7 * 24 * 3600 * 1000})
        kafka.produce(topic, "old")
        kafka.clock.advance(days=4)
        assert [record.text for record in kafka.records(topic)] == ["old"]
        kafka.clock.advance(days=4)
        assert kafka.records(topic) == []
        kafka.produce(topic, "new")
        kafka.clock.advance(days=4)
        assert [record.text for record in kafka.records(topic)] == ["new"]
        kafka.clock.advance(days=4)
        assert kafka.records(topic) == []


def test_a_negative_advance_is_rejected() -> None:
    with KafkaBroker() as kafka, pytest.raises(ValueError, match="by a negative time"):
        kafka.clock.advance(hours=-1)


def test_the_clock_is_the_machines_time_plus_the_advance() -> None:
    clock = AdvanceableClock()
    before = clock.monotonic(), clock.wall_ms()
    clock.advanced_seconds += 60
    assert clock.current_time() >= before[0] + 60
    assert clock.wall_ms() >= before[1] + 60_000
    assert clock.deadline_to_sleep_time(clock.current_time() + 5) <= 5


async def test_the_clock_can_be_advanced_through_aio(kafka):
    topic = await kafka.aio.create_topic(settings={"retention.ms": 60_000})
    await kafka.aio.produce(topic, "old")
    await kafka.aio.clock.advance(seconds=61)
    assert await kafka.aio.records(topic) == []


def test_an_advance_beyond_100_years_is_rejected(kafka):
    with pytest.raises(ValueError, match="at most 100 years"):
        kafka.clock.advance(days=40_000)


@pytest.mark.slow
@pytest.mark.kafka(settings={"connections.max.idle.ms": 600_000})
def test_an_advance_neither_closes_idle_connections_nor_logs_a_stall(kafka, caplog):
    topic = kafka.create_topic()
    with Client(kafka) as client:
        client.write(topic, b"before")
        kafka.clock.advance(days=1)
        client.write(topic, b"after")
    assert not re.search(r"blocked for \d{7,} ms", caplog.text)


@pytest.mark.slow
def test_an_advance_ends_a_quota_throttle(kafka):
    topic = kafka.create_topic()
    quota = quotas.EntryData([quotas.EntityData("client-id", "greedy")], [quotas.OpData("producer_byte_rate", 100.0)])
    with Client(kafka) as admin, Client(kafka, "greedy") as client:
        assert admin.ask(quotas.AlterClientQuotasRequest([quota]), 1).entries[0].error_code == 0
        assert client.write(topic, bytes(100_000)).throttle_time_ms > 600_000
        kafka.clock.advance(hours=1)
        assert client.write(topic, b"").throttle_time_ms == 0


@pytest.mark.slow
@pytest.mark.kafka(brokers=3, settings={"broker.session.timeout.ms": 60_000, "replica.lag.time.max.ms": 30_000})
def test_an_advance_changes_no_leader_or_isr_in_a_cluster(kafka, caplog):
    async def partitions(kit):
        rows = kit.nodes.controller.image.topics.get(topic).partitions.values()
        return [(row.leader, row.isr, row.partition_epoch) for row in rows]

    topic = kafka.create_topic(partitions=3, replicas=3)
    for partition in range(3):
        kafka.produce(topic, "old", partition=partition)
    before = kafka._call(partitions)
    kafka.clock.advance(days=365)
    kafka.produce(topic, "new")
    assert kafka._call(partitions) == before
    assert [record.text for record in kafka.records(topic)] == ["new"]
    assert "no response" not in caplog.text


@pytest.mark.slow
@pytest.mark.kafka(brokers=3, settings={"controller.quorum.fetch.timeout.ms": 60_000})
def test_an_advance_does_not_count_as_time_without_a_controller(kafka):
    async def leaderless_seconds(kit):
        """Does not yield, as on a busy machine, where no response arrives between two steps of an advance."""
        postpone_peer_timeouts(kit.nodes, 3600)
        kit.clock.advance(3600)
        views = [node.broker.controller.quorum_view() for node in kit.nodes.serving()]
        return {view.leaderless_seconds for view in views if view}

    assert kafka._call(leaderless_seconds) == {0}


def test_the_process_clock_advances_both_loop_time_and_wall_time(monkeypatch):
    for name in ("monotonic", "left_out", "advancement"):
        monkeypatch.setattr(SystemClock, name, vars(SystemClock)[name])
    loop = LoopClock()
    before = loop.current_time(), SystemClock().wall_ms()
    ProcessClock(loop).advance(3600)
    assert loop.current_time() >= before[0] + 3599
    assert SystemClock().wall_ms() >= before[1] + 3_599_000
