"""produce, consume, save and load with realistic input."""

import subprocess
import sys
import time
from pathlib import Path

import pytest
from confluent_kafka import Producer

from pykbroker.cli.client import reader, source, topic_facts

pytestmark = pytest.mark.own_broker
ROW = '{"id":"é","n":"1"}'


@pytest.mark.parametrize(
    ("name", "content", "options"),
    [
        ("a.CSV", "Orders\r\n\r\nid;n\r\né;1\r\n;\r\n".encode("cp1252"), "--key ID --encoding cp1252"),
        ("a.jsonl", f"\r\n{ROW}\r\n".encode("utf-16"), "--key id"),
        ("a.json", f"[\n{ROW}\n]".encode("utf-8-sig"), "--key id"),
        ("a.txt", f"{ROW}\r\n\r\n".encode("utf-16"), "-k é"),
        ("a", f"é\t{ROW}\r\n".encode("utf-8-sig"), r"-K '\t'"),
        ("a", "id,n\né,1".encode(), "--input csv -k é"),
    ],
)
def test_each_file_format_and_encoding_gives_the_same_record(cli, kit, name, content, options):
    Path(name).write_bytes(content)
    cli(f"produce t {name} {options}")
    assert [(one.key, one.value) for one in kit.records("t")] == [("é".encode(), ROW.encode())]


def test_a_bad_file_writes_nothing(cli):
    Path("a.jsonl").write_text('{"id":1}\n{"id":\n')
    Path("word").write_text("hello\n")
    Path("a.csv").write_text("id,100%\n" + "1,a\n" * 2000 + "2,b,c\n")
    assert "line 2002 has a value in a column" in cli("produce t a.csv --key id", 1)
    assert "a.jsonl: line 2 is not valid JSON" in cli("produce t a.jsonl", 1)
    assert "line 1 has no field 'x'" in cli("produce t a.jsonl --key x", 1)
    assert "use -k for a fixed key" in cli("produce t word --key me", 1)
    assert "line 1 has no ':'" in cli("produce t word -K :", 1)
    assert "gone: No such file" in cli("produce t gone", 1)
    assert "not a saved topic" in cli("load a.jsonl", 1)
    assert "there is no topic t" in cli("consume t", 1)
    assert cli("topics") == ""
    assert "topics create" in cli.remarks


@pytest.mark.parametrize("exists", [False, True])
def test_the_step_for_a_large_record_lets_the_whole_file_in(cli, exists):
    if exists:
        cli("topics create t")
    Path("a").write_text("x" * 1_100_000 + "\n" + "y" * 1_200_000)
    cli(cli("produce t a", 1).split("`")[1].removeprefix("pykbroker "))
    assert cli.json("produce t a")["records"] == 2


def test_a_rejection_by_the_broker_is_reported(cli, monkeypatch):
    cli("topics create t -c max.message.bytes=1kB")
    monkeypatch.setattr(topic_facts, "configs", lambda *_, **__: {})  # otherwise the file is rejected beforehand
    Path("a").write_text("small\n" * 500 + "x" * 2000)
    assert "larger than max.message.bytes of t allows; 500 records written" in cli("produce t a", 1)
    assert "t has no partition 1" in cli("produce t a -p 1", 1)
    assert "'a b' is not a valid topic name" in cli("produce 'a b' a", 1)


def test_no_line_after_a_rejected_one_is_written_to_any_partition(cli, kit, monkeypatch):
    monkeypatch.setattr(source, "_is_regular", lambda _: False)  # as for a pipe
    cli("topics create t -p 3 -c max.message.bytes=1kB")
    values = [b"%05d" % number for number in range(2000)]
    Path("a").write_bytes(b"\n".join([*values, b"x" * 2000, *values]))
    message = cli("produce t a", 1)
    assert "line 2001: the record is larger than max.message.bytes of t allows; 2,000 records written" in message
    assert sorted(record.value for record in kit.records("t")) == values


def test_produce_fits_a_size_limit_that_the_user_cannot_describe(cli, monkeypatch):
    cli("topics create t -c max.message.bytes=1kB")
    monkeypatch.setattr(topic_facts, "configs", lambda *_, **__: {})
    Path("a").write_text("".join(f"{number}\n" for number in range(500)))
    assert cli.json("produce t a")["records"] == 500
    assert cli("consume t -e") == Path("a").read_text()


def test_consume_applies_start_positions_and_filters(cli, kit):
    cli("topics create t -p 2")
    for number in range(6):
        kit.produce("t", number, key=number % 2, partition=0, timestamp=int(time.time() - (5.5 - number) * 3600) * 1000)
    wanted = {"": "012345", "-o -2": "45", "-o 3": "345", "-o -1h": "5", "-o 1m": "", "-k 1 -n 2": "13", "-p 1": ""}
    assert {options: cli(f"consume -C -t t -e -f %v {options}") for options in wanted} == wanted


def test_consume_reaches_the_end_of_a_compacted_topic(cli, kit):
    cli("topics create t -c cleanup.policy=compact -c segment.ms=1h")
    Path("a").write_text("a:1\nb:2\na:3\nb:\n")
    assert "needs a key. Take the keys from a field that is never null with --key FIELD" in cli("produce t a", 1)
    Path("keyless").write_text('{"value": "a"}')
    assert "needs a key. Add the keys to the file" in cli("load keyless t", 1)
    cli("produce t a -K : -Z")
    kit.clock.advance(hours=2)
    assert cli("consume t -e -f '%o:%k:%V '") == "2:a:1 3:b:-1 "


@pytest.mark.parametrize("kind", ["gzip", "snappy", "lz4", "zstd"])
def test_each_codec_is_written_and_read(cli, kind):
    Path("a").write_text("a" * 5000)
    cli(f"produce t a -z {kind}")
    producer = Producer({"bootstrap.servers": cli.address, "compression.type": kind})
    producer.list_topics("t", 60)
    producer.produce("t", "b" * 5000)
    assert producer.flush(60) == 0
    assert cli("consume t -e").split() == ["a" * 5000, "b" * 5000]
    assert cli.json("topics t")["bytes"] < 2000


def test_saved_files_have_the_test_kits_format(cli, kit):
    cli("topics create t -p 2")
    kit.produce("t", b"\xff\0", key="\x7f\u2028\n", headers={"a": b"\xfe"}, partition=1, timestamp=5)
    kit.save("t", "kit")
    cli("save t ours")
    assert Path("ours").read_bytes() == Path("kit").read_bytes()
    assert "pykbroker load" in cli("produce t ours", 1)
    cli("load kit old")
    assert "old gets retention.ms=-1" in cli.remarks
    cli("load kit new --now")
    record = cli.json("consume new -e")
    assert (record["value"], record["key"], record["partition"]) == ({"base64": "/wA="}, "\x7f\u2028\n", 1)
    assert record["timestamp"] > 5
    cli("topics create narrow")
    assert cli.json("load kit narrow --now")["records"] == 1


def test_an_interrupted_save_keeps_the_previous_file(cli, kit, monkeypatch):
    def interrupt(_):
        raise KeyboardInterrupt

    kit.produce("t", "a")
    Path("t.kafka").write_text("former")
    assert "--yes" in cli("save t", 2)
    monkeypatch.setattr(reader.Reader, "poll", interrupt)
    cli("save t --yes", 130)
    assert [path.read_text() for path in Path().iterdir()] == ["former"]


@pytest.mark.full
def test_memory_does_not_grow_with_the_file(cli):
    script = (
        "import resource, subprocess, sys; subprocess.run(sys.argv[1:], check=True);"
        "print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss * (1 if sys.platform == 'darwin' else 1024))"
    )
    with Path("big").open("w") as file:
        file.writelines(["x" * 50_000 + "\n"] * 2000)
    for line in ("produce t big", "save t big --yes", "load big copy"):
        told = subprocess.check_output([sys.executable, "-c", script, *cli.process(line)], text=True).split()
        assert told[0] == "2,000"
        assert int(told[-1]) < Path("big").stat().st_size
    Path("big").unlink()
