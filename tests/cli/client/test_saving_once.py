"""`save` and `load` read their input once, and give the same result if the temporary folder cannot keep it."""

import errno
import io
import shutil
import tempfile
import tracemalloc
from types import SimpleNamespace

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.cli.client.clone import topics
from pykbroker.cli.client.saving import save
from pykbroker.cli.main import main
from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.framing import framed
from pykbroker.workbench.serde.record import NewRecord, Record
from pykbroker.workbench.serde.temporary import spool

HEADERS = [("kept", b"\xff"), (b"\xfe", None), ("dropped", b"x")]
RECORDS = [NewRecord(framed(1, b"\2%d" % (n % 10)), b"key %d" % n, HEADERS, 0, 1000 + n) for n in range(600)]


class FullFile(io.RawIOBase):
    def __init__(self, **_):
        super().__init__()

    def write(self, _):
        raise OSError(errno.ENOSPC, "No space left on device")


def read_only(**_):
    raise OSError(errno.EROFS, "Read-only file system")


@pytest.fixture(params=["memory", "file", "too large", "little space", "full", "read-only"])
def passes(request, monkeypatch):
    """Prepares a spool's storage, and returns how often the input must be read."""
    if request.param != "memory":
        monkeypatch.setattr(spool, "MAX_MEMORY_BYTES", 2000)
        monkeypatch.setattr(spool, "_BLOCK_BYTES", 1000)
        monkeypatch.setattr(spool, "_WRITE_BYTES", 1000)
    if request.param == "too large":
        monkeypatch.setattr(spool, "MAX_OPTIONAL_BYTES", 5000)
    if request.param == "little space":  # enough for the spool, but not for a few more copies of the records
        monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=150_000))
    if failing := {"full": FullFile, "read-only": read_only}.get(request.param):
        monkeypatch.setattr(tempfile, "TemporaryFile", failing)
    return 1 if request.param in ("memory", "file") else 2


def calls_of(monkeypatch, owner, name):
    calls, function = [], getattr(owner, name)
    monkeypatch.setattr(owner, name, lambda *arguments: calls.append(arguments) or function(*arguments))
    return calls


def written(path, records, last=saved_topic.END_LINE):
    head = saved_topic.head_line("t", 1, {"retention.ms": "-1"})
    path.write_text("".join([head, *map(saved_topic.record_line, records), last]), "utf-8")
    return str(path)


def test_save_with_schemas(kafka, tmp_path, monkeypatch, passes):
    kafka.register_schema("t-value", '"string"')
    kafka.load(written(tmp_path / "source", RECORDS), no_schemas=True)
    readers = calls_of(monkeypatch, save, "_WholeReader")
    assert main(["save", "t", str(tmp_path / "saved"), "-b", kafka.bootstrap_servers]) == 0
    saved = saved_topic.read(tmp_path / "saved")
    assert [record._replace(line=None) for record in saved.records] == RECORDS
    assert ([schema.subject for schema in saved.schemas], len(readers)) == (["t-value"], passes)


def test_load(kafka, tmp_path, monkeypatch, passes):
    reads, file = calls_of(monkeypatch, saved_topic, "stream"), written(tmp_path / "source", RECORDS)
    assert main(["load", file, "--drop-headers", "dropped", "-b", kafka.bootstrap_servers]) == 0
    assert list(map(NewRecord.of, kafka.records("t"))) == [record._replace(headers=HEADERS[:2]) for record in RECORDS]
    assert len(reads) == passes


@pytest.mark.usefixtures("passes")
def test_load_writes_nothing_if_the_last_line_is_invalid(kafka, tmp_path, capsys):
    file = written(tmp_path / "source", RECORDS, '{"value": "a"} b\n')
    assert main(["load", file, "-b", kafka.bootstrap_servers]) == 1
    assert "line 602 is not a valid record" in capsys.readouterr().err
    assert "t" not in kafka.topics()


@pytest.mark.usefixtures("passes")
def test_a_file_on_standard_input_is_loaded_after_its_keys_are_compared(kafka, tmp_path, monkeypatch):
    kafka.create_topic("t", partitions=2, settings={"retention.ms": "-1"})
    kafka.produce("t", b"value", key=b"other", partition=1)
    head = saved_topic.head_line("t", 2, {})
    (tmp_path / "source").write_text("".join([head, *map(saved_topic.record_line, RECORDS), saved_topic.END_LINE]))
    with (tmp_path / "source").open() as file:
        monkeypatch.setattr("sys.stdin", file)
        assert main(["load", "-", "-b", kafka.bootstrap_servers]) == 0
    assert len(kafka.records("t", 0)) == len(RECORDS)


def test_large_headers_do_not_pile_up_in_a_block():
    kept = spool.RecordSpool()
    list(kept.passing([NewRecord(headers=[("trace", bytes(200_000))])] * 3))
    assert [len(columns[0]) for columns in kept.blocks() if columns] == [1, 1, 1]


def test_a_load_into_another_partition_count_needs_one_temporary_file(kafka, tmp_path, monkeypatch):
    monkeypatch.setattr(spool, "MAX_MEMORY_BYTES", 2000)
    kafka.create_topic("t", partitions=1, settings={"retention.ms": "-1"})
    lines = [saved_topic.record_line(record._replace(partition=1)) for record in RECORDS]
    (tmp_path / "source").write_text("".join([saved_topic.head_line("t", 2, {}), *lines, saved_topic.END_LINE]))
    files, create = [], tempfile.TemporaryFile
    monkeypatch.setattr(tempfile, "TemporaryFile", lambda **options: files.append(create(**options)) or files[-1])
    assert main(["load", str(tmp_path / "source"), "-b", kafka.bootstrap_servers]) == 0
    assert (len(kafka.records("t")), len(files)) == (len(RECORDS), 1)


@pytest.mark.parametrize("command", ["save", "clone"])
def test_the_lines_of_a_large_poll_are_not_all_in_memory(tmp_path, command):
    poll = [Record("t", 0, 0, None, b"v" * 50_000, [], 0)] * 100
    with (tmp_path / "saved").open("wb") as file:
        copy = topics._Spool(file, TopicConfig.build(BrokerConfig(), {}))
        tracemalloc.start()
        try:
            if command == "clone":
                copy.add(poll)
            else:
                file.writelines(lines.encode() for _, lines in save._pieces(poll))
            peak = tracemalloc.get_traced_memory()[1]
        finally:
            tracemalloc.stop()
        assert peak < 1_000_000 < 5_000_000 < file.tell()
