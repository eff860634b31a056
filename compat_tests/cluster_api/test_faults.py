"""Faults and the list of requests under `--brokers 3`, over HTTP."""

import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from random import Random
from types import SimpleNamespace

import pytest

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.metadata import MetadataRequest
from tests.support.http_broker import served
from tests.support.kit_client import Wire, errors, produce
from tests.support.waiting import eventually

pytestmark = pytest.mark.own_broker
REJECTION = {"api": "Produce", "error": "POLICY_VIOLATION"}


@pytest.fixture(autouse=True)
def cleared(api):
    yield
    api.call("clear")


def connect(api, broker, client_id="wire"):
    return Wire(SimpleNamespace(bootstrap_servers=api.bootstrap.split(",")[broker - 1]), client_id)


def is_listening(api, broker):
    host, port = api.bootstrap.split(",")[broker - 1].split(":")
    with socket.socket() as probe:
        return probe.connect_ex((host, int(port))) == 0


def write(api, broker, topic="missing"):
    with connect(api, broker) as wire:
        return errors(wire.ask(produce(topic)))[topic, 0]


def rejected(api, brokers):
    return [write(api, broker) == ErrorCode.POLICY_VIOLATION for broker in brokers]


def topic_with_leader(api, name, **options):
    api.call("create_topic", name=name, partitions=1, replicas=3, **options)
    return api.call("leader", topic=name)


def test_skip_and_times_count_for_the_whole_cluster(api):
    fault = api.call("fail", skip=1, times=2, **REJECTION)
    assert rejected(api, [1, 2, 3, 1, 2]) == [False, True, True, False, False]
    assert api.call("faults") == [api.call("fault", id=fault["id"])] == [fault | {"fired": 2}]
    assert [(row["id"], row["is_on"]) for row in api.get("faults/list")["faults"]] == [(fault["id"], False)]


def test_times_is_exact_with_concurrent_requests_to_all_brokers(api):
    api.call("fail", times=50, **REJECTION)
    with ExitStack() as stack:
        wires = [stack.enter_context(connect(api, broker)) for broker in (1, 2, 3)]
        for wire in wires * 40:
            wire.send(produce("missing"))
        codes = [errors(wire.receive())["missing", 0] for wire in wires * 40]
    assert codes.count(ErrorCode.POLICY_VIOLATION) == 50


def test_a_seed_selects_the_same_requests_as_in_one_process(api):
    api.call("fail", probability=0.5, seed=7, **REJECTION)
    random = Random(7)
    assert rejected(api, [1, 2, 3] * 4) == [random.random() < 0.5 for _ in range(12)]


def test_fault_applies_only_to_its_broker_until_it_is_lifted(api):
    fault = api.call("fail", broker=2, **REJECTION)
    assert rejected(api, [1, 2, 3]) == [False, True, False]
    assert api.call("lift", id=fault["id"])["is_lifted"]
    assert rejected(api, [2]) == [False]


def test_restarted_broker_keeps_its_faults_and_their_counts(api):
    kept, lifted = api.call("fail", times=2, **REJECTION), api.call("disconnect", api="Metadata")
    assert rejected(api, [2]) == [True]
    api.call("kill", id=2)
    api.call("lift", id=lifted["id"])
    with ThreadPoolExecutor() as pool:
        started = pool.submit(api.call, "start", id=2)
        eventually(lambda: is_listening(api, 2))  # a client does not wait for start() to return
        assert rejected(api, [2, 2]) == [True, False]
        started.result()
    assert api.call("fault", id=kept["id"])["fired"] == 2
    with connect(api, 2) as wire:
        assert wire.ask(MetadataRequest()) is not None


@pytest.mark.parametrize(
    ("kind", "arguments"),
    [("hold", {"api": "Produce"}), ("delay", {"api": "Produce", "seconds": 600}), ("slow_disk", {"seconds": 600})],
)
def test_held_request_gets_its_response_when_the_fault_is_lifted(api, kind, arguments):
    fault = api.call(kind, **arguments)
    with connect(api, 3) as wire:
        wire.send(produce("missing"))
        api.call("wait_until_fired", id=fault["id"])
        assert [(row["is_answered"], row["fault"]) for row in api.call("requests")] == [(False, fault["description"])]
        api.call("lift", id=fault["id"])
        assert wire.receive() is not None


@pytest.mark.parametrize("kind", ["disconnect", "lose_answer"])
def test_disconnect_and_lose_answer_close_the_connection(api, kind):
    api.call(kind, api="Metadata")
    with connect(api, 2) as wire:
        assert wire.ask(MetadataRequest()) is None


def test_cut_off_affects_only_the_named_client(api):
    fault = api.call("cut_off", client_id="lost")
    with connect(api, 1, "lost") as lost, connect(api, 1) as other:
        lost.send(MetadataRequest())
        api.call("wait_until_fired", id=fault["id"])
        assert other.ask(MetadataRequest()) is not None
        api.call("lift", id=fault["id"])
        assert lost.receive() is None


def test_answer_and_throttle_modify_the_response(api):
    api.call("throttle", api="Metadata", seconds=0.01)
    api.call("answer", api="Metadata", body={"clusterId": "other"}, after=True)
    with connect(api, 3) as wire:
        response = wire.ask(MetadataRequest())
    assert (response.cluster_id, response.throttle_time_ms, len(response.brokers)) == ("other", 10, 3)


def test_requests_of_all_brokers_are_listed_in_order(api):
    for broker in (3, 1, 2):
        write(api, broker)
    listed = api.call("wait_for_request", api="Produce", count=3, topic="missing")
    assert [(row["broker"], row["error"]) for row in listed] == [(n, "UNKNOWN_TOPIC_OR_PARTITION") for n in (3, 1, 2)]
    _, failure = api.ask("/api/wait_for_request", {"api": "Fetch", "timeout": 0})
    assert "0 of 1 Fetch requests arrived; client 'wire' sent 3 Produce" in failure["message"]
    api.call("clear")
    assert api.call("requests") == []


def test_requests_fails_after_a_process_has_ended_with_its_list(api):
    write(api, 2)
    api.call("stop", id=2)
    assert "broker 2 is stopped" in api.ask("/api/clear", {})[1]["message"]
    api.call("start", id=2)
    assert "the process of broker 2 has ended" in api.ask("/api/requests", {})[1]["message"]
    assert api.call("wait_for_request", api="Produce", count=0) == []
    api.call("clear")
    write(api, 2)
    assert len(api.call("requests", api="Produce")) == 1


def test_below_min_isr_rejects_writes_until_it_is_lifted(api):
    leader = topic_with_leader(api, "strict", settings={"min.insync.replicas": 2})
    fault = api.call("below_min_isr", topic="strict")
    assert write(api, leader, "strict") == ErrorCode.NOT_ENOUGH_REPLICAS
    assert api.call("lift", id=fault["id"])["fired"] == 1
    assert write(api, leader, "strict") == 0


def test_a_broker_with_a_full_disk_returns_when_the_fault_is_lifted(api):
    leader = topic_with_leader(api, "large")
    fault = api.call("full_disk", id=leader)
    with connect(api, leader) as wire:
        wire.send(produce("large"))
        api.call("wait_until_fired", id=fault["id"])

    def full_disks():
        return [(each["ended"], each["resolved"]) for each in api.get("events") if each["rule"] == "full_disk"]

    eventually(full_disks)
    api.call("kill", id=leader)  # so that its process has certainly exited
    assert full_disks() == [(False, False)]
    assert "full_disk" in [event["rule"] for event in api.get("why")["events"]]
    api.call("lift", id=fault["id"])
    assert full_disks() == [(True, True)]
    with connect(api, leader) as wire:
        assert wire.ask(MetadataRequest()) is not None
    assert write(api, api.call("leader", topic="large"), "large") == 0


def test_an_invalid_fault_is_rejected_and_not_listed(api):
    status, failure = api.ask("/api/answer", {"api": "Metadata", "body": {"nope": 1}})
    assert (status, "has no field 'nope'" in failure["message"], api.call("faults")) == (400, True, [])


def test_a_restarted_broker_admits_clients_as_soon_as_it_has_its_faults(tmp_path):
    with (tmp_path / "log").open("wb") as log, served("--brokers", "2", stderr=log) as cluster:
        cluster.call("fail", **REJECTION)
        cluster.call("kill", id=2)
        cluster.call("start", id=2)
        assert rejected(cluster, [2]) == [True]
    assert b"The faults were not restored" not in (tmp_path / "log").read_bytes()
