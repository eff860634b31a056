"""kafka-delete-records, kafka-reassign-partitions, kafka-dump-log and the offsets formatter, beyond the replay."""

import json
from pathlib import Path
from struct import pack

import pytest

from pykbroker.cli.client.screen import Failure
from pykbroker.cli.main import main
from pykbroker.cli.scripts.formats import json_file, offsets_formatter
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.serde.record import Record
from tests.broker.log.inspection.checking import flip
from tests.support.topic_logs import golden_directory
from tests.support.waiting import eventually

ENTRY = {"topic": "t", "partition": 0, "offset": 1}


@pytest.fixture
def run(capsys, tmp_path, monkeypatch):
    def call(line, *entries, code=0):
        Path("f.json").write_text(json.dumps({"partitions": entries}))
        actual, output = main(f"kafka-{line}".split()), "".join(capsys.readouterr())
        assert actual == code, output
        return output

    monkeypatch.chdir(tmp_path)
    return call


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le"])
def test_a_json_file_from_windows_is_read(encoding, tmp_path):
    path = tmp_path / "f.json"
    path.write_text(json.dumps({"partitions": [ENTRY]}, indent=1), encoding, newline="\r\n")
    assert json_file.read_partitions(str(path), "offset") == {("t", 0): ENTRY}


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("{“partitions”:[]}", "line 1 column 2.*“partitions”"),
        ("[]", "must have the form"),
        ('{"partitions":[{"topic":"t","partition":0}]}', 'needs "offset"'),
        ('{"partitions":[{"topic":"t","partition":4294967296,"offset":1}]}', 'needs "partition"'),
    ],
)
def test_an_invalid_json_file_is_rejected_with_the_cause(text, cause, tmp_path):
    (tmp_path / "f.json").write_text(text, "utf-8")
    with pytest.raises(Failure, match=cause):
        json_file.read_partitions(str(tmp_path / "f.json"), "offset")


def test_a_plan_with_log_directories_is_rejected(run):
    entry = ENTRY | {"replicas": [1], "log_dirs": ["/disk2"]}
    assert '"log_dirs" of t-0' in run("reassign-partitions --execute --reassignment-json-file f.json", entry, code=1)


def test_the_formatters_print_commits_and_skip_other_records():
    old, new = map(offsets_formatter.formatter, offsets_formatter.NAMES)
    commit = Record("__consumer_offsets", 0, 0, b"\0\1\0\1g\0\1t\0\0\0\2", pack(">hqihq", 3, 7, 4, 0, 99), [], 0)
    assert old(commit) == (
        b"[g,t,2]::OffsetAndMetadata(offset=7, leaderEpoch=Optional[4], metadata=, commitTimestamp=99, "
        b"expireTimestamp=None)\n"
    )
    assert new(commit) == (
        b'{"key":{"type":1,"data":{"group":"g","topic":"t","partition":2}},'
        b'"value":{"version":3,"data":{"offset":7,"leaderEpoch":4,"metadata":"","commitTimestamp":99}}}'
    )
    assert old(commit._replace(value=None)) == b"[g,t,2]::NULL\n"
    assert new(commit._replace(key=b"\0\2\0\1g")) == b""
    with pytest.raises(Failure, match="offset 0 is not an offset commit"):
        new(commit._replace(value=b"\0\3"))


@pytest.mark.slow
def test_dump_log_reports_damage(run, tmp_path):
    golden_directory("clean", tmp_path)
    segment = Path("data/txn-0/00000000000000000008.log")
    index = segment.with_suffix(".index")
    flip(index, 7)
    assert "no batch begins there" in run(f"dump-log --verify-index-only --files {index}")
    index.write_bytes(b"abc")
    assert "failed the sanity check" in run(f"dump-log --index-sanity-check --files {index}", code=1)
    segment.write_bytes(segment.read_bytes() + b"text" * 20)
    flip(segment, 70)
    for package in ("kafka", "org.apache.kafka"):
        output = run(f"run-class {package}.tools.DumpLogSegments --files {segment}")
        assert output.count("isvalid: false") == 1
        assert "Found 80 invalid bytes at the end" in output


@pytest.mark.slow
def test_a_stopped_broker_delays_only_its_own_partitions(run):
    with KafkaBroker(brokers=3) as kafka:
        server = f"--bootstrap-server {kafka.bootstrap_servers}"
        run(f"topics {server} --create --topic t --replica-assignment 3,1")
        kafka.produce("t", "a", partition=1)
        kafka.stop(3)
        Path("brief").write_text("default.api.timeout.ms=200\nrequest.timeout.ms=30000")
        entries = ENTRY, ENTRY | {"partition": 1}, ENTRY | {"topic": "absent"}
        output = run(f"delete-records {server} --command-config brief --offset-json-file f.json", *entries)
        assert output.count("\terror: ") == 2
        assert "t-1\tlow_watermark: 1" in output

        reassign, move = f"reassign-partitions {server} --reassignment-json-file f.json", ENTRY | {"replicas": [2]}
        run(f"{reassign} --execute", move)
        assert "t-0: replicas: 2,3. adding: 2. removing: 3." in run(f"reassign-partitions {server} --list")
        assert "--additional" in run(f"{reassign} --execute", move, code=1)
        assert run(f"{reassign} --verify", move).endswith("t-0 is still in progress.\n\n")
        assert "reassignments are active" in run(f"{reassign} --cancel --preserve-throttles", move | {"partition": 1})
        assert "unclean leader election" in run(f"{reassign} --cancel", move, code=1)
        kafka.start(3)
        eventually(lambda: "t-0 is completed" in run(f"{reassign} --verify", move))
