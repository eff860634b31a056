"""The kit's wait methods, tested without a client, and clear()."""

from functools import partial

import pytest
import trio

from pykbroker.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.timing import timeouts
from tests.support.kit_notices import captured_notices
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually


def join_with_the_consumer_protocol(kafka):
    request = ConsumerGroupHeartbeatRequest(
        group_id="g", rebalance_timeout_ms=60_000, subscribed_topic_names=["t"], topic_partitions=[]
    )
    with RawClient(kafka.bootstrap_servers) as client:
        client.ask(FindCoordinatorRequest(key="g"), 3)
        eventually(lambda: client.ask(request, 0).error_code == 0)


def test_only_a_default_timeout_grows_for_a_group_with_the_consumer_protocol(kafka, monkeypatch):
    monkeypatch.setattr(timeouts, "DEFAULT_TIMEOUT", 0.01)
    monkeypatch.setattr(timeouts, "REBALANCE_SECONDS", 0.02)
    waits = [
        partial(kafka.wait_for_records, "t"),
        partial(kafka.wait_for_records, "t", where=bool),
        partial(kafka.wait_until_assigned, "g", 2),
        partial(kafka.wait_until_consumed, "g"),
        partial(kafka.wait_for_event, "below_min_isr"),
        partial(kafka.wait_for_request, "Produce"),
        kafka.fail("Produce", "NOT_ENOUGH_REPLICAS").wait_until_fired,
    ]

    def assert_all_end_after(seconds, **options):
        for wait in waits:
            with pytest.raises(TimeoutError, match=f"not within {seconds} s"):
                wait(**options)

    assert_all_end_after(0.01)
    join_with_the_consumer_protocol(kafka)
    assert_all_end_after(0.03)
    assert_all_end_after(0.01, timeout=0.01)


@pytest.mark.parametrize(("has_kafka_timing", "seconds"), [(False, 0.01), (True, 0.03)])
def test_with_kafkas_timings_a_default_timeout_grows_for_any_group(has_kafka_timing, seconds, monkeypatch):
    request = ShareGroupHeartbeatRequest(group_id="g", member_id="m", subscribed_topic_names=["t"])
    settings = {"pykbroker.kafka.timing": has_kafka_timing}
    with KafkaBroker(settings=settings) as kafka, RawClient(kafka.bootstrap_servers) as client:
        client.ask(FindCoordinatorRequest(key="g"), 3)
        eventually(lambda: client.ask(request, 1).error_code == 0)
        monkeypatch.setattr(timeouts, "DEFAULT_TIMEOUT", 0.01)
        monkeypatch.setattr(timeouts, "REBALANCE_SECONDS", 0.02)
        with pytest.raises(TimeoutError, match=f"not within {seconds} s"):
            kafka.wait_until_assigned("g", 2)


def test_a_timeout_suggests_a_topic_with_a_similar_name(kafka):
    kafka.produce("bills", 1)
    with pytest.raises(TimeoutError, match="bill has 0 of 1 records; there is no topic 'bill', but 'bills'"):
        kafka.wait_for_records("bill", timeout=0)


def test_where_sees_each_record_once_and_may_call_the_kit(kafka):
    seen = []

    def is_third(record):
        seen.append(record.json)
        return record.json == 3 or not kafka.produce("chain", record.json + 1)

    kafka.produce("chain", 1)
    assert [record.json for record in kafka.wait_for_records("chain", where=is_third)] == [3]
    assert seen == [1, 2, 3]
    with pytest.raises(TimeoutError, match="chain has 1 of 2 records that fit `where`, among 3"):
        kafka.wait_for_records("chain", 2, where=lambda record: record.json == 1, timeout=0.01)


async def test_wait_until_quiet_returns_only_after_writes_stop(kafka):
    async def write():
        while True:
            await kafka.aio.produce("busy", 1)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(write)
        with pytest.raises(TimeoutError, match="writes or commits continue on: partition busy-0"):
            await kafka.aio.wait_until_quiet(10, timeout=10)
        nursery.cancel_scope.cancel()
    await kafka.aio.wait_until_quiet(0.01)


@pytest.mark.parametrize("policy", ["delete", "compact"])
def test_records_from_before_clear_are_not_counted(kafka, policy):
    topic = kafka.create_topic(settings={"cleanup.policy": policy})
    kafka.produce(topic, "old", key=1)
    kafka.clear()
    kafka.produce(topic, "new", key=2)
    assert [(record.offset, record.text) for record in kafka.wait_for_records(topic)] == [(1, "new")]


def test_a_wait_takes_a_field_filter_and_reports_its_notices(kafka):
    kafka.register_schema("t", {"type": "record", "name": "R", "fields": [{"name": "price", "type": "float"}]})
    records = [kafka.produce("t", {"price": price}, schema="t") for price in (5, 19.99)]
    assert kafka.wait_for_records("t", where="price = 19.99") == records[1:]
    with pytest.raises(TimeoutError, match=r"No record has the field Price\. Did you mean price"):
        kafka.wait_for_records("t", where="Price > 10", timeout=0)
    with captured_notices() as lines:
        assert kafka.wait_for_records("t", where="Price != 5") == records
    assert "No record has the field Price" in lines[0]
