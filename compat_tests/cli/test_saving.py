"""save and load keep what a broker stores, and report what they could not do. These tests also run on Apache Kafka."""

import json
import random
import signal
import subprocess
import sys
from base64 import b64encode
from contextlib import contextmanager
from pathlib import Path

import pytest
from confluent_kafka import Producer

END = '{"end": true}\n'
SIGNALS = [signal.SIGTERM, signal.SIGHUP, signal.SIGINT]
# A test run in the background or under nohup ignores signals, which its children would inherit.
RESET = "import os, signal as s, sys; [s.signal(n, s.SIG_DFL) for n in (1, 2, 15)]; os.execv(sys.argv[1], sys.argv[1:])"


@pytest.fixture
def address(bootstrap):
    return bootstrap


def saved(topic, records, settings=None):
    head = {"format": "pykbroker topic 1", "topic": topic, "partitions": 1, "settings": settings or {}, "has_end": True}
    return "".join(json.dumps(line) + "\n" for line in (head, *records)) + END


@contextmanager
def started(command, **pipes):
    with subprocess.Popen([sys.executable, "-c", RESET, *command], stderr=subprocess.PIPE, text=True, **pipes) as child:
        try:
            yield child
        finally:
            child.kill()


def stop(child, number):
    """Returns the last line on standard error."""
    child.send_signal(number)
    assert child.wait(60) == -number
    return child.stderr.read().splitlines()[-1]


def test_old_records_get_a_topic_that_keeps_them_or_are_rejected(cli, topic):
    Path("a").write_text(saved(topic, [{"value": "a", "timestamp": 1000}]))
    cli("load a")
    assert "retention.ms=-1" in cli(f"topics {topic}")
    cli(f"topics create {topic}-2")
    advice = cli(f"load a {topic}-2", 1).split("`")[1]
    cli(advice.removeprefix("pykbroker "))
    cli(f"load a {topic}-2")
    assert cli(f"consume {topic}-2 -e").split() == ["a"]


@pytest.mark.parametrize("codec", ["gzip", "zstd"])
def test_a_record_that_fitted_only_compressed_is_loaded(cli, topic, codec):
    cli(f"topics create {topic}")
    producer = Producer({"bootstrap.servers": cli.address, "compression.type": codec, "message.max.bytes": 10**7})
    value = random.Random(1).randbytes(50 if codec == "gzip" else 100_000).hex()
    for one in ("first", value * (2_600_000 // len(value)), "last"):
        producer.produce(topic, one)
        assert producer.flush(60) == 0
    assert cli.json(f"save {topic} a")["records"] == 3
    for copy, option in ((f"{topic}-needed", ""), (f"{topic}-all", f"--compression {codec}")):
        cli(f"load a {copy} {option}")
        cli(f"save {copy} b --yes")
        assert Path("b").read_text().splitlines()[1:] == Path("a").read_text().splitlines()[1:]


def test_only_the_option_compresses_small_records(cli, topic):
    Path("a").write_text(saved(topic, [{"value": "a" * 100_000}]))
    cli("load a")
    cli(f"load a {topic}-z -z lz4")
    assert cli.json(f"topics {topic}-z")["bytes"] < 10_000 < cli.json(f"topics {topic}")["bytes"]


def test_configs_that_the_broker_rejects_are_left_out(cli, topic):
    rejected = {"message.format.version": "3.0-IV1", "segment.bytes": "1000", "remote.storage.enable": "true"}
    kept = {"min.insync.replicas": "2", "retention.ms": "-1"}
    Path("a").write_text(saved(topic, [{"value": "a"}], rejected | kept))
    assert cli.json("load a")["records"] == 1
    assert [line.split()[4] for line in cli.remarks.splitlines()] == [f"{k}={v}," for k, v in rejected.items()]
    assert json.loads(cli(f"save {topic} -").partition("\n")[0])["settings"] == kept


@pytest.mark.parametrize("option", ["", "-z gzip"])
def test_a_header_name_that_is_not_utf8_is_kept(cli, topic, option):
    headers = [[[{"base64": "/2E="}, "1"], ["ö", "2"]], [["plain", "3"]]]
    Path("a").write_text(saved(topic, [{"value": "v", "headers": one} for one in headers]))
    cli(f"load a {option}")
    for line, records in ((f"consume {topic} -e --json", slice(None)), (f"save {topic} -", slice(1, -1))):
        assert [json.loads(one)["headers"] for one in cli(line).splitlines()[records]] == headers
    assert subprocess.check_output(cli.process(f"consume {topic} -e -n 1 -f %h")) == b"\xffa=1," + "ö=2".encode()


@pytest.mark.parametrize(
    ("record", "problem"),
    [
        ({"value": b64encode(random.Random(1).randbytes(3000)).decode()}, "the record is larger than max.message"),
        ({"value": "a", "timestamp": 2**60}, "the timestamp"),
    ],
    ids=["too large", "future timestamp"],
)
@pytest.mark.parametrize("option", ["", "-z gzip"])
def test_only_an_existing_topic_rejects_a_record(cli, topic, record, problem, option):
    Path("a").write_text(saved(topic, [{"value": "a"}, record, {"value": "b"}], {"max.message.bytes": "2000"}))
    cli(f"topics create {topic} -c max.message.bytes=2000")
    assert f"line 3: {problem}" in cli(f"load a {option}", 1)
    assert not cli(f"consume {topic} -e")
    assert cli.json(f"load a {topic}-new {option}")["records"] == 3


def test_the_limits_of_a_new_topic_are_lifted_while_a_pipe_is_loaded(cli, topic):
    large = b64encode(random.Random(1).randbytes(2_000_000)).decode()
    records = [{"key": "k"}, {"key": "k", "timestamp": 2**60}, {"key": "k", "value": large}, {"value": "no key"}]
    text = saved(topic, records, {"cleanup.policy": "compact"})
    piped = subprocess.run(cli.process("load - --json"), input=text, capture_output=True, text=True)
    assert (piped.returncode, json.loads(piped.stdout)["records"]) == (0, 4), piped.stderr


def test_the_output_of_an_interrupted_save_is_rejected(cli, topic):
    Path("a").write_text(saved(topic, [{"value": "a" * 1000}] * 3000))
    cli("load a")
    with started(cli.process(f"save {topic} -"), stdout=subprocess.PIPE) as child:
        lines = [child.stdout.readline() for _ in range(3)]  # the pipe fills up, so the command cannot finish
        assert stop(child, signal.SIGTERM).endswith("; the output is incomplete.")
        Path("cut").write_text("".join(lines) + child.stdout.read())
    assert "cut: the file is incomplete" in cli(f"load cut {topic}-file", 1)
    assert "there is no topic" in cli(f"consume {topic}-file -e", 1)
    piped = subprocess.run(cli.process(f"load - {topic}-pipe"), input="".join(lines), capture_output=True, text=True)
    assert piped.returncode == 1
    assert "the file is incomplete" in piped.stderr
    assert "there is no topic" in cli(f"consume {topic}-pipe -e", 1)


@pytest.mark.parametrize("number", SIGNALS)
def test_a_signal_during_save_keeps_the_former_file(cli, topic, number):
    script = (
        "import sys, time; from pykbroker.cli.client.reader import Reader; from pykbroker.cli.main import entry_point;"
        "Reader.assign = lambda *_: [print(flush=True), *iter(lambda: time.sleep(0.01), 0)];"
        "entry_point()"
    )
    cli(f"topics create {topic}")
    Path("a").write_text("former")
    with started([sys.executable, "-c", script, *cli.words(f"save {topic} a --yes")], stdout=subprocess.PIPE) as child:
        child.stdout.readline()
        assert len(list(Path().glob("*.part"))) == 1
        assert stop(child, number) == "Stopped after 0 records; a was not saved."
    assert [path.read_text() for path in Path().iterdir()] == ["former"]


@pytest.mark.parametrize("number", SIGNALS)
def test_a_signal_during_writing_prints_the_count(cli, topic, number):
    cli(f"topics create {topic}")
    with started(cli.process(f"produce {topic}"), stdin=subprocess.PIPE) as child:
        child.stdin.write("a\nb\n")
        child.stdin.flush()
        cli(f"consume {topic} -o start -n 2")
        assert stop(child, number) == "Stopped; 2 records written."


@pytest.mark.parametrize("number", SIGNALS)
def test_a_signal_while_load_reads_a_pipe_changes_nothing(cli, topic, number):
    with started(cli.process("load -"), stdin=subprocess.PIPE) as child:
        # This is more than a pipe holds, so the command has begun to read when the call returns.
        child.stdin.write(saved(topic, [{"value": "a" * 1000}] * 3000).removesuffix(END))
        child.stdin.flush()
        assert stop(child, number) == "Stopped; 0 records written."
    assert "there is no topic" in cli(f"consume {topic} -e", 1)


@pytest.mark.own_broker
def test_the_kit_reports_the_records_that_an_open_transaction_hides(kit, tmp_path, caplog):
    producer = Producer({"bootstrap.servers": kit.bootstrap_servers, "transactional.id": "open"})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce("t", "open")
    assert producer.flush(60) == 0
    kit.produce("t", "hidden")
    assert kit.save("t", tmp_path / "a") == 0
    assert "left out the last 2 records" in caplog.text
