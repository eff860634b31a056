"""load with the real output of kcat -J and consume --json."""

import subprocess
import sys
from pathlib import Path

import pytest
from confluent_kafka import Producer

from pykbroker.workbench.serde.partitioners import MURMUR2

pytestmark = pytest.mark.own_broker


@pytest.fixture(autouse=True)
def source(kit):
    kit.create_topic("t", 4)
    producer = Producer({"bootstrap.servers": kit.bootstrap_servers})
    producer.produce("t", bytes(range(255, -1, -1)), b"\xc3", 2, headers=[("a", b"\xff\0"), ("a", None), ("ö", b"")])
    producer.produce("t", None, "größe\u2028", 2)
    producer.produce("t", b"", None, 0)
    assert producer.flush(60) == 0


def contents(kit, topic):
    return sorted(record[1:] for record in kit.records(topic))


@pytest.mark.program("kcat")
def test_a_pipe_from_kcat_restores_every_byte(kit, address):
    dump = subprocess.check_output(["kcat", "-b", address, "-CJeq", "-t", "t"], timeout=60)
    command = [sys.executable, "-m", "pykbroker", "load", "-", "copy", "-b", address]
    done = subprocess.run(command, input=dump, capture_output=True, timeout=60, check=True)
    assert contents(kit, "copy") == contents(kit, "t")
    assert b"4 partitions" in done.stderr  # Java's hash explains the keys with that count


def test_the_command_and_the_kit_restore_consume_json(cli, kit):
    Path("dump").write_text(cli("consume t -e --json"), encoding="utf-8")
    kit.create_topic("wide", 9)
    kit.create_topic("narrow", 1)
    cli("load dump copy")
    assert kit.load("dump", "wide", by_key=True) == 3
    assert contents(kit, "copy") == contents(kit, "t")
    keyed = [record for record in kit.records("wide") if record.key]
    assert [record.partition for record in keyed] == [MURMUR2.partition(record.key, 9) for record in keyed]
    assert {record.value for record in kit.records("wide")} == {record.value for record in kit.records("t")}
    assert cli.json("load dump narrow")["records"] == 3
    with pytest.warns(UserWarning, match="too few partitions"):
        assert kit.load("dump", "narrow") == 3


def test_produce_and_fill_store_envelopes_only_on_request(cli, kit):
    Path("dump").write_text(cli("consume t -e --json"), encoding="utf-8")
    assert f"restore with `pykbroker load -b {kit.bootstrap_servers}`" in cli("produce produced dump", 1)
    cli("produce produced dump --input json")
    with pytest.raises(ValueError, match=r"restore with load\(\)"):
        kit.fill("filled", "dump")
    kit.fill("filled", "dump", input="json")
    for topic in ("produced", "filled"):
        assert [record.value for record in kit.records(topic)] == Path("dump").read_bytes().splitlines()
