"""Which requests a fault matches, and its effect on them."""

import pytest
import trio

from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from pykbroker.testing import KafkaBroker
from tests.support.kit_client import Wire, errors, fetch, produce

NOT_LEADER, TIMED_OUT = ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.REQUEST_TIMED_OUT


def codes(wire, count=1):
    return [errors(wire.ask(produce("a")))["a", 0] for _ in range(count)]


def fetched(response):
    return {one.topic: (row.error_code, bool(row.records)) for one in response.responses for row in one.partitions}


def test_skip_and_times_select_the_requests_that_fail(kafka, wire):
    fault = kafka.fail("Produce", NOT_LEADER, skip=1, times=2)
    assert codes(wire, 4) == [0, NOT_LEADER, NOT_LEADER, 0]
    assert (fault.fired, len(kafka.records("a"))) == (2, 2)


def test_the_same_seed_fails_the_same_requests(kafka, wire):
    def pattern(seed):
        with kafka.fail("Produce", NOT_LEADER, probability=0.5, seed=seed):
            return codes(wire, 20)

    assert pattern(1) == pattern(1) != pattern(2)


def test_other_clients_and_the_kits_own_calls_are_unaffected(kafka, wire):
    kafka.fail("*", NOT_LEADER, client_id="wire", broker=1)
    with Wire(kafka, "other") as other:
        assert codes(other) + codes(wire) == [0, NOT_LEADER]
    kafka.disconnect("*")
    assert kafka.produce("a", partition=0).offset == 1


@pytest.mark.parametrize("after", [False, True])
def test_only_the_named_partition_fails(kafka, wire, after):
    kafka.fail("Produce", TIMED_OUT, topic="a", partition=1, after=after)
    response = wire.ask(produce("a", "b", partitions=(0, 1)))
    assert errors(response) == {("a", 0): 0, ("a", 1): TIMED_OUT, ("b", 0): 0, ("b", 1): 0}
    assert len(response.responses) == len(kafka.records("b")) == 2
    assert sorted(one.partition for one in kafka.records("a")) == ([0, 1] if after else [0])


def test_two_faults_for_one_partition_apply_in_sequence(kafka, wire):
    for error in (NOT_LEADER, TIMED_OUT):
        kafka.fail("Produce", error, topic="a", times=1)
    assert [errors(wire.ask(produce("a", "b")))["a", 0] for _ in range(3)] == [NOT_LEADER, TIMED_OUT, 0]


@pytest.mark.parametrize("rule", [{}, {"topic": "a"}, {"after": True}])
def test_an_error_disconnects_a_producer_with_acks_0(kafka, wire, rule):
    kafka.fail("Produce", NOT_LEADER, **rule)
    assert wire.ask(produce("a", "b", acks=0)) is None
    assert len(kafka.records("b")) == len(rule)


def test_only_the_named_group_fails(kafka, wire):
    kafka.fail("FindCoordinator", TIMED_OUT, group="g")
    rows = wire.ask(FindCoordinatorRequest(coordinator_keys=["g", "h"]), 4).coordinators
    assert {one.key: one.error_code == TIMED_OUT for one in rows} == {"g": True, "h": False}


def test_failed_metadata_creates_no_topic_and_still_names_the_brokers(kafka, wire):
    with kafka.fail("Metadata", TIMED_OUT):
        response = wire.ask(MetadataRequest(topics=[MetadataRequestTopic(name="new")]))
    assert (len(response.brokers), response.topics[0].error_code) == (1, TIMED_OUT)
    kafka.fail("Metadata", "LEADER_NOT_AVAILABLE", topic="a", partition=1)
    topics = wire.ask(MetadataRequest(topics=None)).topics
    assert {one.name: [row.leader_id for row in one.partitions] for one in topics} == {"a": [1, -1], "b": [1, 1]}


def test_a_fetch_session_survives_an_error_on_an_unlisted_partition(kafka, wire):
    session = wire.ask(fetch("a", "b", session_epoch=0)).session_id
    wire.ask(produce("a", "b"))
    kafka.fail("Fetch", NOT_LEADER, topic="a", times=1)
    assert fetched(wire.ask(fetch(session_id=session, session_epoch=1))) == {"a": (NOT_LEADER, False), "b": (0, True)}
    assert fetched(wire.ask(fetch(session_id=session, session_epoch=2)))["a"] == (0, True)


def test_a_fault_also_applies_to_a_fetch_that_is_already_waiting(kafka, wire):
    wire.send(fetch("a", max_wait_ms=60_000, min_bytes=1))
    kafka.wait_for_request("Fetch")
    kafka.fail("Fetch", NOT_LEADER)
    kafka.produce("a", partition=0)
    assert fetched(wire.receive()) == {"a": (NOT_LEADER, False)}


@pytest.mark.parametrize("after", [False, True])
def test_a_request_is_held_until_the_fault_is_lifted(kafka, wire, after):
    with kafka.hold("Produce", after=after) as fault:
        wire.send(produce("a"))
        fault.wait_until_fired()
        assert len(kafka.records("a")) == after
        assert not kafka.requests()[0].is_answered
    assert errors(wire.receive()) == {("a", 0): 0}
    assert len(kafka.records("a")) == 1


@pytest.mark.slow
def test_advancing_the_clock_ends_a_delay(kafka, wire):
    fault = kafka.delay("Produce", 3600)
    wire.send(produce("a"))
    fault.wait_until_fired()
    kafka.clock.advance(minutes=30)
    assert kafka.records("a") == []
    kafka.clock.advance(minutes=31)
    assert errors(wire.receive()) == {("a", 0): 0}


def test_a_stop_drops_held_requests_and_keeps_the_rule(kafka, wire):
    fault = kafka.hold("Produce")
    wire.send(produce("a"))
    fault.wait_until_fired()
    kafka.stop()
    assert wire.receive() is None
    kafka.start()
    with Wire(kafka) as again:
        again.send(produce("a"))
        fault.wait_until_fired(2)
    assert kafka.records("a") == []


def test_cut_off_drops_the_response_to_a_pending_request(kafka, wire):
    wire.send(fetch("a", max_wait_ms=60_000, min_bytes=1))
    kafka.wait_for_request("Fetch")
    with kafka.cut_off("wire") as fault:
        kafka.produce("a", partition=0)
        fault.wait_until_fired()
    assert wire.receive() is None


def test_a_custom_response_gets_defaults_and_fits_each_version(kafka, wire):
    kafka.answer("Metadata", {"clusterId": "mine", "brokers": [{"nodeId": 7, "rack": "r"}]})
    for version, rack in ((0, None), (12, "r")):
        assert [(one.node_id, one.rack) for one in wire.ask(MetadataRequest(), version).brokers] == [(7, rack)]


def test_clear_lifts_all_faults(kafka, wire):
    fault = kafka.fail("Produce", NOT_LEADER)
    assert codes(wire) == [NOT_LEADER]
    kafka.clear()
    assert (kafka.faults(), kafka.requests(), codes(wire), fault.fired) == ([], [], [0], 1)


@pytest.mark.parametrize(
    ("api", "error"), [(" offset_commit", "Request timed out"), (8, 7), (ApiKey.OFFSET_COMMIT, TIMED_OUT)]
)
def test_apis_and_errors_can_be_given_by_name_number_or_enum(kafka, api, error):
    assert repr(kafka.fail(api, error, group="g")) == "<Fault fail(OffsetCommit, REQUEST_TIMED_OUT, group='g')>"


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda kafka: kafka.hold("Prodcue"), "did you mean Produce"),
        (lambda kafka: kafka.fail("Fetch", "NOT_COORDINATER"), "did you mean NOT_COORDINATOR"),
        (lambda kafka: kafka.fail("Fetch", 0), "means success"),
        (lambda kafka: kafka.hold("Produce", topic="orders,payments"), "Name one topic"),
        (lambda kafka: kafka.hold("Fetch", group="g"), "Fetch requests have no group field"),
        (lambda kafka: kafka.hold("Fetch", times=0), "times must be"),
        (lambda kafka: kafka.hold("Fetch", probability=50), "between 0 and 1"),
        (lambda kafka: kafka.hold("Fetch", broker=2), "no broker 2"),
        (lambda kafka: kafka.delay("Fetch", -1), "seconds must be"),
        (lambda kafka: kafka.answer("Heartbeat", {"error": 1}), "it has throttleTimeMs, errorCode"),
        (lambda kafka: kafka.answer("Heartbeat", {"errorCode": "x"}), "errorCode: expected an integer"),
    ],
)
def test_invalid_fault_arguments_are_rejected_with_the_cause(kafka, make, message):
    with pytest.raises(ValueError, match=message):
        make(kafka)
    assert kafka.faults() == []


def test_a_timeout_reports_the_requests_that_arrived_instead(kafka, wire):
    codes(wire)
    with pytest.raises(TimeoutError, match=r"hold\(Fetch\) fired 0 of 1 times; client 'wire' sent 1 Produce"):
        kafka.hold("Fetch").wait_until_fired(timeout=0)


def test_a_fault_can_be_used_through_aio(kafka, wire):
    async def main():
        async with await kafka.aio.hold("Produce") as fault:
            wire.send(produce("a"))
            await fault.aio.wait_until_fired()

    trio.run(main)
    assert errors(wire.receive()) == {("a", 0): 0}


@pytest.mark.slow
def test_faults_work_with_a_broker_in_another_process():
    with KafkaBroker(process=True) as kafka, Wire(kafka) as wire:
        kafka.create_topic("a")
        with kafka.fail(ApiKey.PRODUCE, TIMED_OUT, topic="a", after=True) as fault:
            assert (codes(wire), fault.fired) == ([TIMED_OUT], 1)
        assert [(one.error, one.body["acks"]) for one in kafka.requests("Produce")] == [(TIMED_OUT.name, -1)]
