"""Which connections get early responses to empty fetches, and that a fault restores Kafka's waits."""

import pytest

from pykbroker.broker.handlers import empty_fetches
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.list_offsets import ListOffsetsRequest
from pykbroker.testing import KafkaBroker
from tests.support.kit_client import Wire, fetch

WAIT_MS = 100_000


@pytest.fixture(autouse=True)
def long_default_wait(monkeypatch):
    """Keeps a full wait from ending by itself on a slow machine."""
    monkeypatch.setattr(empty_fetches, "DEFAULT_WAIT_MS", WAIT_MS)


def name_software(wire, name="librdkafka"):
    wire.ask(ApiVersionsRequest(client_software_name=name, client_software_version="1"), 3)


def responds_early(kafka, wire):
    """Returns whether a fetch has its response before a record that is produced two seconds later."""
    earlier = len(kafka.requests("Fetch"))
    wire.send(fetch("a", max_wait_ms=WAIT_MS, min_bytes=1))
    kafka.wait_for_request("Fetch", earlier + 1)
    kafka.clock.advance(seconds=2)
    kafka.produce("a", partition=0)
    return not wire.receive().responses


def ask_empty(wire):
    """Raises a timeout unless the response is early."""
    return wire.ask(fetch("a", max_wait_ms=WAIT_MS, min_bytes=1)).responses


def test_librdkafka_gets_an_early_response_without_partitions(kafka, wire):
    kafka.delay("ApiVersions", 0)  # a fault on another API changes nothing
    name_software(wire)
    assert ask_empty(wire) == []


def test_another_client_without_a_fetch_session_waits_in_full(kafka, wire):
    name_software(wire, "rskafka")
    assert not responds_early(kafka, wire)


def test_a_client_without_a_software_name_waits_in_full(kafka, wire):
    wire.ask(ApiVersionsRequest(), 2)
    assert not responds_early(kafka, wire)


def test_kafka_timing_keeps_the_full_wait():
    with KafkaBroker(topics=["a"], kafka_timing=True) as kafka, Wire(kafka) as wire:
        name_software(wire)
        assert not responds_early(kafka, wire)


def test_a_fault_on_fetch_applies_to_the_response_with_records(kafka, wire):
    name_software(wire)
    fault = kafka.delay("Fetch", 0, times=1)
    assert not responds_early(kafka, wire)
    assert fault.fired == 1


def test_an_offset_lookup_makes_an_idle_connections_wait_short_again(kafka, wire):
    name_software(wire)
    ask_empty(wire)
    kafka.clock.advance(seconds=WAIT_MS / 1000)
    wire.ask(ListOffsetsRequest(replica_id=-1), 7)
    assert ask_empty(wire) == []


def test_librdkafka_gets_kafkas_heartbeat_interval_while_a_fault_may_delay_its_heartbeats():
    def interval_ms(member):
        join = {"rebalance_timeout_ms": 60_000, "subscribed_topic_names": ["missing"], "topic_partitions": []}
        return wire.ask(ConsumerGroupHeartbeatRequest(group_id="g", member_id=member, **join), 1).heartbeat_interval_ms

    with KafkaBroker(settings={"group.consumer.min.heartbeat.interval.ms": 100}) as kafka, Wire(kafka) as wire:
        name_software(wire, "librdkafka")
        wire.ask(FindCoordinatorRequest(key="g"), 3)
        with kafka.delay("ConsumerGroupHeartbeat", 0):
            assert interval_ms("first") == 5000
        assert interval_ms("second") == 1000
