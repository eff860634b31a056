"""`pykbroker check-dir`: its output, its exit codes, and that it modifies no file."""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from pykbroker.broker.log.directory.stored_partitions import partitions_with_records
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.node.stray_partitions import describe_strays
from pykbroker.cli.offline.check_dir import main
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from pykbroker.protocol.metadata_records import frame_record
from pykbroker.protocol.persisted.metadata.remove_topic_record import RemoveTopicRecord
from pykbroker.record.builder import SimpleRecord, build_batch
from tests.broker.log.inspection.checking import flip
from tests.broker.log.inspection.test_lock import answer, broker
from tests.broker.node.recovering_cluster import BROKER, cluster_in
from tests.broker.node.test_broker import Client, create, produce, running
from tests.support.topic_logs import golden_directory

Run = Callable[..., tuple[int, list[str], str]]
LOG = "txn-0/00000000000000000008.log"


@pytest.fixture
def run(capsys: pytest.CaptureFixture[str]) -> Run:
    """Returns a function that runs the command and returns (exit code, stdout lines, stderr)."""

    def run(*arguments: object) -> tuple[int, list[str], str]:
        code = main([str(argument) for argument in arguments])
        captured = capsys.readouterr()
        return code, captured.out.splitlines(), captured.err

    return run


def golden(state: str, folder: Path) -> Path:
    return golden_directory(state, folder)[0]


@pytest.mark.slow
def test_a_clean_directory_is_reported_as_sound(run: Run, tmp_path: Path) -> None:
    code, lines, errors = run(golden("clean", tmp_path), "--deep")
    assert (code, errors) == (0, "")
    assert lines == ["sound: 26 logs with 113450 bytes"]


@pytest.mark.slow
def test_the_directory_of_a_killed_broker_only_needs_recovery(run: Run, tmp_path: Path) -> None:
    code, lines, _ = run(golden("killed", tmp_path))
    assert code == 0
    assert len(lines) == 1
    assert lines[0].startswith("needs recovery, no defects: ")
    assert lines[0].endswith("finds nothing lost")


@pytest.mark.slow
def test_torn_logs_are_reported_but_are_not_defects(run: Run, tmp_path: Path) -> None:
    path = golden("torn", tmp_path)
    code, lines, _ = run(path)
    assert code == 0
    assert all(line.startswith("needs recovery") for line in lines)
    assert lines[-1].endswith(f"repairs the {len(lines) - 1} findings above")
    torn = [line for line in lines if "plain-0" in line]
    assert torn == [
        f"needs recovery: {path}/plain-0/00000000000000000111.log, byte 2247, offset 144: torn: a batch of 148 bytes, "
        "but only 141 are left in the file; the next start truncates the log there, removing 141 bytes"
    ]


@pytest.mark.slow
def test_a_defect_is_one_line_with_file_byte_and_offset(run: Run, tmp_path: Path) -> None:
    path = golden("clean", tmp_path)
    flip(path / LOG, 200)
    code, lines, _ = run(f"{path}/")
    assert code == 1
    assert lines[0].startswith(f"defect: {path}/{LOG}, byte 156, offset 10: checksum: ")
    assert lines[-1] == "1 defect in 26 logs with 113450 bytes"
    assert len(lines) == 2


@pytest.mark.slow
def test_json_output_has_a_line_per_finding_and_a_summary(run: Run, tmp_path: Path) -> None:
    path = golden("clean", tmp_path)
    flip(path / LOG, 200)
    code, lines, _ = run("--json", path)
    finding, summary = map(json.loads, lines)
    assert code == 1
    assert {key: finding[key] for key in ("severity", "kind", "path", "position", "offset")} == {
        "severity": "defect",
        "kind": "checksum",
        "path": f"{path}/{LOG}",
        "position": 156,
        "offset": 10,
    }
    assert (summary["defects"], summary["logs"], summary["clean_shutdown"]) == (1, 26, True)


@pytest.mark.slow
def test_no_file_is_modified(run: Run, tmp_path: Path) -> None:
    path = golden("torn", tmp_path)

    def state() -> dict[str, tuple[int, int]]:
        return {str(file): (file.stat().st_size, file.stat().st_mtime_ns) for file in path.rglob("*")}

    before = state()
    run(path, "--deep")
    assert state() == before


@pytest.mark.slow
def test_a_directory_in_use_by_a_broker_is_rejected(run: Run, tmp_path: Path) -> None:
    path = golden("clean", tmp_path)
    with broker(path) as process:
        assert answer(process) == "held"
        code, lines, errors = run(path)
        process.communicate()
    assert (code, lines) == (2, [])
    assert errors == (f"pykbroker check-dir: the data directory {path} is in use by a running broker: stop it first\n")


def test_a_path_that_is_not_a_data_directory_is_rejected(run: Run, tmp_path: Path) -> None:
    code, _, errors = run(tmp_path)
    assert code == 2
    assert "is not a data directory" in errors
    code, _, errors = run(tmp_path / "gone")
    assert code == 2
    assert errors == f"pykbroker check-dir: {tmp_path}/gone: No such file or directory\n"


@pytest.mark.slow
async def test_our_own_data_has_no_defects_after_a_shutdown_or_a_kill(tmp_path: Path, run: Run) -> None:
    for _ in range(2):
        async with running(tmp_path) as (_, client):
            await make_group_topic(client)
            for number in range(20):
                await produce(client, "ours", b"%d" % number)
            copied = shutil.copytree(tmp_path / "data", tmp_path / "killed", dirs_exist_ok=True)
        code, lines, _ = run(tmp_path / "data", "--deep")
        assert (code, len(lines)) == (0, 1)
        assert lines[0].startswith("sound: ")
    code, lines, _ = run(copied)
    assert (code, len(lines)) == (0, 1)
    assert lines[0].startswith("needs recovery, no defects: ")


async def make_group_topic(client: Client) -> None:
    names = [MetadataRequestTopic(name="ours"), MetadataRequestTopic(name="__consumer_offsets")]
    await client.ask(MetadataRequest(topics=names, allow_auto_topic_creation=True), 8)


@pytest.mark.slow
def test_check_dir_runs_as_a_subprocess(tmp_path: Path) -> None:
    path = golden("clean", tmp_path)
    command = [sys.executable, "-m", "pykbroker", "check-dir", str(path)]
    assert subprocess.run(command, capture_output=True, check=True).stdout.startswith(b"sound: ")


@pytest.mark.slow
def test_a_directory_without_its_metadata_log_is_not_sound_and_is_not_served(run: Run, tmp_path: Path) -> None:
    path = golden("clean", tmp_path)
    shutil.rmtree(path / "__cluster_metadata-0")
    code, lines, _ = run(path)
    assert (code, [line.split(":")[0] for line in lines]) == (0, ["note", "incomplete"])
    assert run(path, "--whole-node")[0] == 1
    folders = set(path.glob("*/"))
    command = [sys.executable, "-m", "pykbroker", "--port", "0", "--data-dir", str(path)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 2
    assert "__cluster_metadata-0, is missing or empty. Restore it" in done.stderr
    assert set(path.glob("*/")) == folders


@pytest.mark.slow
def test_check_dir_and_why_report_a_stray_partition_with_records(run: Run, tmp_path: Path) -> None:
    folder = golden("killed", tmp_path)
    log = folder / "__cluster_metadata-0"
    assert describe_strays([str(folder)], MetadataImage.empty(), 1, log) is None
    stray = shutil.copytree(folder / "txn-0", folder / f"gone-0.{32 * '0'}-stray")
    _, (note, verdict), _ = run(folder)
    assert "may be the only copy" in note
    assert "1 stray partition" in verdict
    assert "nothing lost" not in verdict
    assert str(stray) in describe_strays([str(folder)], MetadataImage.empty(), 1, log)
    (stored,) = partitions_with_records([str(folder)], stray=True)
    deletion = SimpleRecord(None, frame_record(RemoveTopicRecord(topic_id=stored.topic_id), 0), (), 5)
    (log / f"{9999:020}.log").write_bytes(build_batch([deletion], base_offset=9999))
    assert describe_strays([str(folder)], MetadataImage.empty(), 1, log) is None


@pytest.mark.slow
async def test_each_node_in_the_directory_of_a_cluster_is_checked(run: Run, tmp_path: Path) -> None:
    async with cluster_in(tmp_path) as cluster:
        await cluster.stop(BROKER)
    (folder := tmp_path / "cluster").mkdir()
    cluster.data(1).rename(folder / "controller")
    cluster.data(BROKER).rename(folder / "broker-1")
    code, lines, _ = run(folder)
    assert (code, [line.partition(" with ")[0] for line in lines]) == (0, ["sound: 3 logs"])
    flip(damaged := folder / f"controller/__cluster_metadata-0/{0:020}.log", 200)
    code, lines, _ = run(folder)
    assert (code, lines[0].startswith(f"defect: {damaged}")) == (1, True)
    assert run(folder, "--repair")[0] == 0


@pytest.mark.slow
@pytest.mark.parametrize("content", [b"", bytes(56)], ids=["empty", "zeros"])
def test_a_producer_snapshot_that_a_power_failure_has_emptied_is_a_note(run: Run, tmp_path: Path, content) -> None:
    path = golden("clean", tmp_path)
    min(path.glob("txn-0/*.snapshot")).write_bytes(content)
    code, lines, _ = run(path)
    assert (code, [line.split(":")[0] for line in lines]) == (0, ["note", "sound"])


@pytest.mark.slow
async def test_a_kill_while_a_partition_is_created_only_needs_recovery(run: Run, tmp_path: Path) -> None:
    async with running(tmp_path) as (_, client):
        await create(client, "t")
        killed = shutil.copytree(tmp_path / "data", tmp_path / "killed")
    for file in (killed / "t-0").iterdir():
        file.unlink()
    assert run(killed)[0] == 0
    (tmp_path / "data/t-0/partition.metadata").unlink()
    assert run(tmp_path / "data")[0] == 1


@pytest.mark.slow
async def test_a_repair_that_truncates_the_metadata_log_succeeds(run: Run, tmp_path: Path) -> None:
    segment, sizes = tmp_path / f"data/__cluster_metadata-0/{0:020}.log", []
    for name in ("kept", "dropped"):
        async with running(tmp_path) as (_, client):
            await create(client, name)
            await produce(client, name, b"record")
        sizes.append(segment.stat().st_size)
    os.truncate(segment, sizes[0] + 10)
    code, lines, errors = run(tmp_path / "data", "--repair")
    assert (code, errors) == (0, "")
    assert lines[-1].startswith("needs recovery, no defects")
    async with running(tmp_path) as (_, client):
        assert await produce(client, "kept", b"record") == 1
    assert run(tmp_path / "data")[0] == 0
