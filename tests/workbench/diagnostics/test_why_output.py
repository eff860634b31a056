"""Tests the output of `pykbroker why` below the diagnoses: the choice of clients, and the sample of a topic."""

import re
import socket
from contextlib import ExitStack

import pytest

from pykbroker.broker.node.advanceable_clock import MACHINE, AdvanceableClock
from pykbroker.cli.main import main
from pykbroker.cli.why import _unknown
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.protocol.messages.metadata import MetadataRequest
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.registry_rejections import RegistryRejections
from pykbroker.workbench.diagnostics.clients import text
from pykbroker.workbench.diagnostics.clients.model import Transactions
from pykbroker.workbench.serde.framing import framed
from pykbroker.workbench.web.diagnostics import topic_sample
from pykbroker.workbench.web.diagnostics.report import diagnose
from tests.broker.coordinator.group.classic.test_adaptive_delay import DELAY, assignment
from tests.support import http_broker
from tests.support.kit_client import Wire, produce
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually
from tests.workbench.diagnostics.test_group_advice import form_group
from tests.workbench.diagnostics.test_recent_clients import all_have_left, commit, fetch, look_up, look_up_offset


def why(kafka, name=None):
    return kafka._call(diagnose, name)


@pytest.mark.slow
def test_the_account_follows_a_diagnosis_and_standard_output_has_only_problems(capsys):
    with http_broker.served("--topic=t", "--set=message.max.bytes=100") as api:
        for name, value in (("healthy", b"x"), ("shop", b"x" * 1000)):
            with RawClient(api.bootstrap, name) as client:
                client.ask(produce("t", value=value), 9)
        assert main(["why", "--url", api.url]) == 1
        output, errors = capsys.readouterr()
        assert [line.split()[:2] for line in output.splitlines()] == [["Client", "shop"]]
        assert errors.startswith("These clients were here")
        assert "wrote 1 record to t" in errors
        assert main(["why", "t", "--url", api.url]) == 1
        assert "\nA sample of 1 recent record has no keys. Its values are text.\n" in capsys.readouterr().out


def test_idle_helpers_and_producers_leave_room_for_the_consumers():
    with KafkaBroker(topics=["t", "empty"]) as kafka, ExitStack() as stack:

        def connect(name):
            return stack.enter_context(RawClient(kafka.bootstrap_servers, name))

        kafka.produce("t", "v")
        fetch(connect("working"), 0)
        fetch(connect("waiting"), 0, "empty")
        for number in range(14):
            look_up(connect(f"helper-{number}"), "t")
            connect(f"shop-{number}").ask(produce("t"), 9)
        names = [line.split()[0].partition("-")[0] for line in why(kafka)["recent"]["lines"]]
    assert names == [*["helper"] * 5, "waiting", *["shop"] * 5, "working", "and"]


def test_the_sample_names_each_format():
    with KafkaBroker(topics=["t"]) as kafka:
        assert "sample" not in why(kafka, "t")
        number = kafka.register_schema("t-value", '"string"')
        formats = {
            f"Avro with schema id {number}": framed(number, b"\x02a"),
            f"undecoded with schema id {number}": framed(number, b"\x7e"),
            "binary (perhaps with an unknown schema id)": framed(99, b"\x02a"),
            "binary": (7).to_bytes(8, "big"),
            "plain JSON": b'{"id": 1}',
            "text": b"12",
            "empty": b"",
            "null": None,
        }
        for value in formats.values():
            kafka.produce("t", value, key=None if value else b"k")
        sample = why(kafka, "t")["sample"]
    assert list(sample["value_formats"].items()) == [(name, 1) for name in reversed(formats)]
    assert sample["text"] == (
        "A sample of 8 recent records has 1 distinct key (text), and 6 records without a key. "
        "Its values are 1× null, 1× empty, 1× text and 5 other formats."
    )


@pytest.mark.slow
def test_the_sample_has_the_newest_records_of_all_brokers(monkeypatch):
    monkeypatch.setattr(topic_sample, "_MAX_RECORDS", 3)
    with KafkaBroker(brokers=3, topics={"t": 3}) as kafka:
        for value in ("old", "{}"):
            for partition in range(3):
                kafka.produce("t", value, key=f"k{partition}", partition=partition)
            kafka.advance_clock(1)
        text = why(kafka, "t")["sample"]["text"]
    assert text == "A sample of 3 recent records has 3 distinct keys (text). Its values are plain JSON."


def test_an_unreadable_topic_gives_a_note_and_keeps_the_report(monkeypatch):
    async def fail(*_):
        raise LookupError("t cannot be read")

    monkeypatch.setattr(topic_sample, "step", fail)
    with KafkaBroker(topics=["t"]) as kafka:
        report = why(kafka, "t")
    assert (len(report["about"]), report["events"]) == (1, [])
    assert report["notes"] == ["No records of t were sampled: t cannot be read"]


def test_the_sample_names_the_compression():
    with KafkaBroker() as kafka, Wire(kafka) as wire:
        kafka.create_topic("t", settings={"compression.type": "snappy"})
        wire.ask(produce("t"), 9)
        assert why(kafka, "t")["sample"]["text"].endswith("Its compression is snappy.")


@pytest.mark.parametrize(
    ("names", "ending"),
    [
        (["adminclient-1", "adminclient-2", "adminclient-10"], "records (the same for 2 more clients with such an id)"),
        (["rdkafka"] * 3, "to write or fetch (the same for 2 more clients with this id)"),
        (["pykbroker"], "nor fetched records"),
        (["shop"], "did not come back there to write or fetch"),
    ],
)
def test_a_health_check_has_one_line_with_an_address_only_if_it_may_have_failed(names, ending):
    with socket.socket() as unreachable:
        unreachable.bind(("127.0.0.1", 0))
        address = f"PLAINTEXT://127.0.0.1:{unreachable.getsockname()[1]}"
        with KafkaBroker(settings={"advertised.listeners": address}) as kafka:
            for name in names:
                with Wire(kafka, name) as wire:
                    wire.ask(MetadataRequest(None), 9)
                all_have_left(kafka)
                kafka.advance_clock(10)
            [line] = why(kafka)["recent"]["lines"]
    assert line.endswith(ending)


def test_a_group_is_not_well_after_its_member_has_disconnected():
    with KafkaBroker(topics=["t"], settings={DELAY: 0}) as kafka:
        with Wire(kafka) as wire:
            form_group(wire, assignment("t"))
            assert why(kafka, "g")["about"][0].startswith("Group g is well")
        all_have_left(kafka)
        [about] = why(kafka, "g")["about"]
    assert about.startswith("Group g: 1 member")
    assert about.endswith("a member has disconnected without leaving.")


def test_a_group_that_uses_assign_is_a_reader_of_its_topic():
    with KafkaBroker(topics=["t"]) as kafka, Wire(kafka) as wire:
        look_up_offset(wire, "g")
        eventually(lambda: commit(wire, 0) == 0)
        fetch(wire, 0)
        assert why(kafka, "t")["about"][0].endswith("read by g.")


@pytest.mark.slow
@pytest.mark.parametrize("stopped", [1, 2, 3])
def test_nothing_is_denied_for_a_stopped_broker(stopped):
    scope, leader = "at the brokers that responded", stopped % 3 + 1
    with KafkaBroker(brokers=3) as kafka:
        kafka.create_topic("t", replicas=3)
        kafka.move_leader("t", 0, leader)
        with RawClient(kafka.bootstrap_servers.split(",")[leader - 1], "app") as client:
            fetch(client, 0)
            kafka.stop(stopped)
            assert why(kafka)["recent"]["lines"][0].endswith(f"received nothing {scope}")
            assert why(kafka, "t")["about"][0].endswith(f"no group {scope} reads it now.")
            assert why(kafka, "app")["about"][0].endswith(f"in no group {scope}.")


@pytest.mark.slow
def test_counts_say_at_least_while_a_broker_is_stopped_and_stay_numbers_in_json():
    with KafkaBroker(brokers=2) as kafka:
        kafka.create_topic("t", replicas=2)
        kafka.move_leader("t", 0, 1)
        with RawClient(kafka.bootstrap_servers.split(",")[0], "app") as client:
            client.ask(produce("t"), 9)
            fetch(client, 0)
            assert re.search("wrote 1 record to t; .* was sent 1 record", why(kafka)["recent"]["lines"][0])
            kafka.stop(2)
            recent = why(kafka)["recent"]
    assert re.search("wrote at least 1 record to t; .* was sent at least 1 record", recent["lines"][0])
    [client] = recent["clients"]
    assert client["writes"][0]["records"] == client["reads"][0]["sent"] == {"least": 1, "most": 1}
    assert not client["is_complete"]


def test_a_separate_node_gives_exact_counts_of_its_own_clients(monkeypatch):
    with KafkaBroker(topics=["t"]) as kafka, RawClient(kafka.bootstrap_servers, "app") as client:
        client.ask(produce("t"), 9)
        look_up_offset(client, "g")
        fetch(client, 0)
        eventually(lambda: commit(client, 0) == 0)
        with monkeypatch.context() as patch:
            patch.setattr(Cluster, "other_brokers", [2])
            recent = why(kafka)["recent"]
    [entry] = recent["clients"]
    assert re.search("at this broker: wrote 1 record to t; .* was sent 1 record", entry["text"])
    assert entry["writes"][0]["records"] == entry["reads"][0]["sent"] == {"least": 1, "most": 1}
    assert (entry["groups"][0]["uncommitted"], entry["is_complete"]) == (1, False)


@pytest.mark.slow
def test_the_account_allows_for_earlier_reads_from_a_stopped_broker():
    with KafkaBroker(brokers=3) as kafka:
        kafka.create_topic("t", replicas=3)
        kafka.move_leader("t", 0, 1)
        kafka.produce("t", "v")
        kafka.stop(2)
        with RawClient(kafka.bootstrap_servers.split(",")[0], "app") as client:
            fetch(client, 1)
            assert "from offset 1, which was the end, and received no later" in why(kafka)["recent"]["lines"][0]


def test_an_unknown_name_is_reported_as_possibly_known_to_a_stopped_broker():
    with KafkaBroker(brokers=3) as kafka:
        kafka.stop(2)
        report = why(kafka, "other")
    assert "has not responded may know it" in _unknown("other", "The cluster", report, is_remembered=False)


def test_a_transaction_is_not_called_uncommitted_because_its_coordinator_may_have_restarted():
    transactions = Transactions("x", committed=0, aborted=0, is_open=False)
    assert [*text._transactions(transactions, is_partial=False)] == ["worked with transactional.id x"]
    [clause] = text._transactions(transactions._replace(committed=2), is_partial=True)
    assert clause == "committed at least 2 transactions with transactional.id x"


def test_seeks_back_name_each_partition_and_its_offset():
    with KafkaBroker(topics={"t": 2}) as kafka, Wire(kafka) as wire:
        for partition in (0, 1):
            kafka.produce("t", "v", partition=partition)
        for offset in (1, 0):
            partitions = [FetchPartition(each, fetch_offset=offset, partition_max_bytes=1000) for each in (0, 1)]
            wire.ask(FetchRequest(topics=[FetchTopic("t", partitions=partitions)]), 12)
        partitions = [FetchPartition(1, fetch_offset=0, partition_max_bytes=1000)]
        wire.ask(FetchRequest(topics=[FetchTopic("t", partitions=partitions)]), 12)
        assert why(kafka)["recent"]["lines"][0].endswith(
            "its fetches went back at least 2 times in t-1, last to offset 0; its fetches went back to offset 0 of t-0"
        )


def test_a_start_that_was_the_end_is_not_called_the_end_after_further_writes():
    with KafkaBroker(topics=["t"]) as kafka, Wire(kafka) as wire:
        kafka.produce("t", "v")
        look_up_offset(wire, "g")
        eventually(lambda: commit(wire, 1) == 0)
        with Wire(kafka, "restarted") as restarted:
            look_up_offset(restarted, "g")
            fetch(restarted, 1)
            kafka.produce("t", "later")
            assert "from its committed offset 1, which was the end" in "".join(why(kafka)["recent"]["lines"])


def test_a_sleep_of_the_machine_ages_a_rejection_and_does_not_move_a_diagnosis(monkeypatch):
    async def reject(cluster):
        cluster.part(RegistryRejections).add("GET", "/subjects/x", 404, "not found")

    wall_ms, time_ns, hour = AdvanceableClock.wall_ms, MACHINE.time_ns, 3600
    with KafkaBroker(topics=["t"], settings={"message.max.bytes": 100}) as kafka, Wire(kafka) as wire:
        wire.ask(produce("t", value=b"x" * 1000), 9)
        kafka._call(reject)
        [before] = kafka.events()
        assert why(kafka)["recent"]["registry_errors"]
        monkeypatch.setattr(AdvanceableClock, "wall_ms", lambda clock: wall_ms(clock) + 14 * hour * 1000)
        monkeypatch.setattr(MACHINE, "time_ns", lambda: time_ns() + 14 * hour * 10**9)
        assert kafka.events()[0].time == pytest.approx(before.time, abs=hour)
        assert not why(kafka)["recent"]["registry_errors"]
