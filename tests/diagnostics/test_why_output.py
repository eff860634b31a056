"""Tests the output of `pykbroker why` below the diagnoses: the choice of clients, and the sample of a topic."""

from contextlib import ExitStack

import pytest

from pykbroker.cli.main import main
from pykbroker.serde.framing import framed
from pykbroker.testing import KafkaBroker
from pykbroker.web.diagnostics import topic_sample
from pykbroker.web.diagnostics.report import diagnose
from tests.diagnostics.test_recent_clients import fetch, look_up
from tests.support import http_broker
from tests.support.kit_client import produce
from tests.support.raw_client import RawClient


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
