"""Saved topics: incomplete files, files of the last release, and what the kit's save, load and copy keep."""

import errno
import json
import os
import random
import subprocess
import sys
from pathlib import Path

import pytest

from pykbroker.errors import KafkaError
from pykbroker.record.batch import parse_header
from pykbroker.record.compression import Codec
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.batches import fitting_batch
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.text import in_memory, text_lines

RELEASED = Path(__file__).parents[1] / "golden" / "released" / "2" / "orders.kafka"  # from `pykbroker save orders -`
LIMIT = {"max.message.bytes": "1000"}


def saved(records, settings=None):
    lines = [saved_topic.head_line("t", 1, settings or {}), *map(saved_topic.record_line, records)]
    return "".join([*lines, saved_topic.END_LINE]).encode()


def read(data):
    return [record.value for record in saved_topic.stream(text_lines(in_memory(data)))[1]]


def test_a_file_truncated_anywhere_is_reported_as_incomplete():
    data = saved([NewRecord("größe €".encode()), NewRecord(b"\xff")])
    for size in range(len(data) - 1):
        with pytest.raises(ValueError, match="the file is incomplete"):
            read(data[:size])


@pytest.mark.parametrize(
    "change",
    [bytes.strip, lambda data: data.replace(b"\n", b"\r\n\r\n"), lambda data: data.decode().encode("utf-16")],
    ids=["no last line feed", "CRLF and blank lines", "PowerShell"],
)
def test_a_complete_file_survives_editors_and_shells(change):
    assert read(change(saved([NewRecord("ö".encode())]))) == ["ö".encode()]


def test_records_that_were_appended_by_hand_are_read():
    assert read(saved([NewRecord(b"a")]) + b'{"value": "b"}\n') == [b"a", b"b"]


@pytest.mark.parametrize("line", ['{"value": 1}', '{"line": 1}', '{"headers": [[null, "a"]]}', "null", "[]", "{"])
def test_an_invalid_record_is_named_by_its_line(line):
    with pytest.raises(ValueError, match="line 4 is not a valid record"):
        read(saved([NewRecord(b"a")]).replace(b'{"end"', f'\n{line}\n{{"end"'.encode()))


def test_a_file_of_the_last_release_loads(kafka):
    assert kafka.load(RELEASED) == 2
    assert [record[1:] for record in kafka.records("orders")] == [
        (0, 0, b"a", "größe".encode(), [("h", b"\xff"), ("n", None)], 5),
        (1, 0, b"\xfe", None, [], 6),
    ]


def test_an_incomplete_file_writes_nothing(kafka, tmp_path):
    (tmp_path / "cut").write_bytes(saved([NewRecord(b"a")]).removesuffix(saved_topic.END_LINE.encode()))
    with pytest.raises(ValueError, match="cut: the file is incomplete"):
        kafka.load(tmp_path / "cut")
    assert kafka.topics() == []


def test_a_full_disk_keeps_the_previous_file(kafka, tmp_path, monkeypatch):
    def fail(_):
        raise OSError(errno.ENOSPC, "No space left on device")

    kafka.produce("t", "a")
    (tmp_path / "saved").write_text("former")
    with monkeypatch.context() as patch:
        patch.setattr(os, "fsync", fail)
        with pytest.raises(OSError, match="No space left") as caught:
            kafka.save("t", tmp_path / "saved")
    assert str(caught.value).endswith(repr(str(tmp_path / "saved")))
    assert [path.read_text() for path in tmp_path.iterdir()] == ["former"]


@pytest.mark.parametrize(
    ("value", "codec"),
    [
        (b"a" * 50_000, Codec.NONE),
        (b"a" * 500_000, Codec.GZIP),
        (random.Random(1).randbytes(40_000) * 3, Codec.ZSTD),
    ],
    ids=["small", "repetitive", "distant repetitions"],
)
def test_a_batch_is_compressed_only_as_needed(value, codec):
    batch = fitting_batch([NewRecord(value)], 0, 60_000)
    assert (parse_header(batch, 0).codec, len(batch) <= 60_000) == (codec, True)


@pytest.mark.slow
@pytest.mark.parametrize("process", [False, True], ids=["thread", "process"])
def test_a_large_record_and_a_binary_header_name_survive(process, tmp_path):
    data = saved([NewRecord(b"a" * 2_600_000, None, [(b"\xffa", b"1"), ("ö", None)], 0, 5)], {"retention.ms": "-1"})
    (tmp_path / "first").write_bytes(data)
    with KafkaBroker(process=process) as kafka:
        assert kafka.load(tmp_path / "first", "source") == kafka.copy("source", "t") == 1
        assert kafka.records("t")[0].headers == [("\ufffda", b"1"), ("ö", None)]
        assert kafka.save("t", tmp_path / "second") == 1
    assert (tmp_path / "second").read_bytes() == data


def test_rejected_configs_are_left_out_with_a_warning(kafka, tmp_path):
    rejected = {"message.format.version": "3.0-IV1", "confluent.tier.enable": "true", "segment.bytes": "1000"}
    (tmp_path / "saved").write_bytes(saved([NewRecord(b"a")], rejected | LIMIT))
    with pytest.warns(UserWarning, match="Left out the config") as warned:
        assert kafka.load(tmp_path / "saved") == 1
    assert [str(warning.message).split()[4] for warning in warned] == [f"{k}={v}," for k, v in rejected.items()]
    assert {warning.filename for warning in warned} == {__file__}
    assert kafka.describe_topic("t").settings == LIMIT


@pytest.mark.parametrize(
    ("record", "error"),
    [
        (NewRecord(random.Random(1).randbytes(2000)), "MESSAGE_TOO_LARGE: line 3: .*; 0 records written"),
        (NewRecord(b"a", timestamp=2**60), "INVALID_TIMESTAMP: line 3: .*; 0 records written"),
    ],
    ids=["too large", "future timestamp"],
)
def test_a_rejected_record_is_named_by_its_line(kafka, tmp_path, record, error):
    (tmp_path / "saved").write_bytes(saved([NewRecord(b"a"), record, NewRecord(b"b")]))
    kafka.create_topic("t", settings=LIMIT)
    with pytest.raises(KafkaError, match=error):
        kafka.load(tmp_path / "saved")


def test_the_source_line_number_is_not_saved():
    assert "line" not in json.loads(saved_topic.record_line(NewRecord(b"a", line=1)))


def test_joined_files_are_named_as_the_cause():
    with pytest.raises(ValueError, match=r"line 4 .* another saved topic"):
        read(saved([NewRecord(b"a")]) * 2)


def test_an_earlier_release_accepts_an_inherited_min_isr(tmp_path):
    settings = {"min.insync.replicas": "2"}
    (file := tmp_path / "t.kafka").write_bytes(saved([NewRecord(value=b"x")], settings))
    (project := tmp_path / "pykbroker.toml").write_text('[topics.t]\nrecords = "t.kafka"\n')
    with KafkaBroker(version="3.6", project=project) as kafka:
        kafka.copy("t", "copied")
        kafka.load(file, "loaded")
        command = [sys.executable, "-m", "pykbroker", "load", str(file), "by-command", "-b", kafka.bootstrap_servers]
        done = subprocess.run(command, capture_output=True, text=True, check=True, timeout=120)
        assert "by-command gets min.insync.replicas=1" in done.stderr
        for topic in ("t", "copied", "loaded", "by-command"):
            kafka.produce(topic, "y")
            assert [record.value for record in kafka.records(topic)] == [b"x", b"y"]


def test_a_copy_stops_if_no_hash_is_evident():
    with KafkaBroker(topics={"source": 3, "t": 5}) as kafka:
        for number in range(30):
            kafka.produce("source", key=f"k{number}", partition=number % 3)
        with pytest.raises(ValueError, match=r"which hash .* use save\(\) and load\(\)"):
            kafka.copy("source", "t")
        assert kafka.records("t") == []


def test_a_copy_of_the_kits_own_keys_needs_no_proof():
    with KafkaBroker(topics={"source": 3, "t": 6}) as kafka:
        kafka.produce("source", key="user-3-0")
        assert kafka.copy("source", "t") == 1
        assert kafka.records("t")[0].partition == kafka.produce("t", key="user-3-0").partition
