"""`evict` works with `--brokers 3`, where each broker is a process."""

import time

import pytest
from confluent_kafka import Consumer

pytestmark = pytest.mark.own_broker

TIMEOUT_SECONDS = 60


def poll_until(consumer: Consumer, condition) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not condition():
        assert time.monotonic() < deadline
        consumer.poll(0.05)


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_an_evicted_client_stays_out_until_the_fault_is_lifted(api, protocol: str) -> None:
    topic = group = f"evict-{protocol}"
    api.call("create_topic", name=topic)
    settings = {"bootstrap.servers": api.bootstrap, "group.id": group, "client.id": "a", "group.protocol": protocol}
    consumer = Consumer(settings | ({"heartbeat.interval.ms": 100} if protocol == "classic" else {}))
    try:
        consumer.subscribe([topic])
        poll_until(consumer, consumer.assignment)
        status, error = api.ask("/api/evict", {"group": group, "client_id": "b"})
        assert (status, "it has 'a'" in str(error)) == (400, True)

        fault = api.call("evict", group=group, client_id="a")
        assert (fault["description"], fault["fired"] >= 1) == (f"evict({group!r}, 'a')", True)
        poll_until(consumer, lambda: api.call("fault", id=fault["id"])["fired"] > 1)  # a rejected join
        assert consumer.assignment() == []

        api.call("lift", id=fault["id"])
        poll_until(consumer, consumer.assignment)
    finally:
        consumer.close()


def test_the_clock_cannot_be_advanced(api) -> None:
    assert api.ask("/api/advance_clock", {"seconds": 1})[0] == 501
