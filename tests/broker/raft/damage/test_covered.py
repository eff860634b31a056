"""A start does not read the metadata log below the newest snapshot, and damage there still costs no record."""

import os
import shutil
from pathlib import Path
from random import Random

import pytest

from pykbroker.broker.node.unsynced_files import UnsyncedFiles
from pykbroker.broker.raft.metadata_fetch import snapshot_needed
from pykbroker.broker.raft.opening import check_for_damage
from pykbroker.broker.raft.quorum.leader_state import LeaderState
from pykbroker.broker.raft.quorum.single_voter import become_leader
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.broker.raft.snapshots.snapshot import SnapshotId
from pykbroker.cli.offline.repair import repair_directories
from pykbroker.protocol.metadata_records import frame_record
from pykbroker.record.batch import crc_is_valid, iterate_batches
from tests.broker.log.inspection.checking import flip
from tests.broker.raft.damage.test_repair import FILES, check, defects, is_rejected, loaded
from tests.broker.raft.test_metadata_fetch import ask, request
from tests.support.metadata_logs import PARTITION, append, latest, open_log, setting

pytestmark = pytest.mark.slow
COVERED, LATER = 400, list("efgh")
NAMES = list("abcdefgh")  # as in test_repair


class CountedReads(UnsyncedFiles):
    read = 0

    def pread(self, fd: int, length: int, position: int) -> bytes:
        data = super().pread(fd, length, position)
        self.read += len(data)
        return data

    def read_bytes(self, path: str) -> bytes:
        data = super().read_bytes(path)
        self.read += len(data)
        return data


def build(folder: Path, *, is_closed: bool = False, segment_bytes: int = 300_000) -> list[Path]:
    """Writes a long log, a snapshot with the first of NAMES, and LATER. Returns the segments."""
    log = open_log(folder, files=FILES, internal_metadata_log_segment_bytes=segment_bytes)
    become_leader(log, 1, -1)
    for _ in range(COVERED):
        log.append([setting("a", "x" * 2000)], latest)
    append(log, *NAMES[: -len(LATER)])
    log.sync()
    snapshot_id = SnapshotId(log.end_offset, 1)
    values = [frame_record(setting(name), 0) for name in NAMES[: -len(LATER)]]
    snapshot.write(log.snapshot_path(snapshot_id), values, epoch=1, timestamp=1, now_ms=1, mode=0o600, files=FILES)
    log.snapshot_written(snapshot_id)
    log.trim(max_bytes=-1, max_ms=-1, now_ms=1)
    for name in LATER:
        append(log, name)
    log.sync()
    log.close() if is_closed else log.close_files()
    return sorted((folder / PARTITION).glob("*.log"))


@pytest.mark.parametrize("is_closed", [False, True])
def test_start_reads_little_of_the_covered_log(tmp_path: Path, is_closed: bool) -> None:
    [segment] = build(tmp_path, is_closed=is_closed, segment_bytes=1 << 30)
    for _ in range(2):
        files = CountedReads()
        check_for_damage(str(tmp_path), files, [str(tmp_path)], voter_id=1)
        open_log(tmp_path, files=files).close_files()
        assert files.read < segment.stat().st_size / 5
    assert loaded(tmp_path) == NAMES
    assert not defects(tmp_path)


def test_damage_after_the_snapshot_is_still_rejected(tmp_path: Path) -> None:
    flip(build(tmp_path, is_closed=True)[-1], -100)
    assert is_rejected(tmp_path)


def test_no_damage_below_the_snapshot_loses_a_record_whatever_else_is_damaged(tmp_path: Path) -> None:
    """If a derived file is damaged too, recovery reads the covered batches, so the survey must read them first."""
    build(tmp_path / "source")
    source, folder, random = tmp_path / "source" / PARTITION, tmp_path / "copy", Random(1)
    derived = [path.name for path in source.iterdir() if path.suffix not in (".log", ".checkpoint")]
    derived.remove("quorum-state")
    for name in ["", *sorted(derived)]:
        for segment in sorted(source.glob("*.log")):
            shutil.rmtree(folder, ignore_errors=True)
            directory = shutil.copytree(source, folder / PARTITION)
            for position in (random.choice((7, 10, 16, 70)), random.randrange(segment.stat().st_size - 1000)):
                flip(directory / segment.name, position)
                if random.random() < 0.5:
                    break
            if name:
                os.truncate(directory / name, 0)
            assert loaded(folder) == NAMES, (name, segment.name)


@pytest.mark.parametrize("damage", ["bit", "zeros", "missing"])
def test_other_nodes_get_the_snapshot_instead_of_damaged_batches(
    tmp_path: Path, damage: str, caplog: pytest.LogCaptureFixture
) -> None:
    _, segment, _ = build(tmp_path, is_closed=True)
    if damage == "bit":
        flip(segment, 100_000)
    elif damage == "zeros":
        data = segment.read_bytes()
        segment.write_bytes(data[:100_000] + bytes(8192) + data[108_192:])
    else:
        segment.unlink()
    check(tmp_path)
    log = open_log(tmp_path, files=FILES)
    become_leader(log, 1, -1)
    offset = 1
    while data := log.read_committed(offset, 50_000):
        for header, at in iterate_batches(data):
            assert (header.base_offset, crc_is_valid(data, at)) == (offset, True)
            offset = header.next_offset
    assert snapshot_needed(log, offset, 1) == log.latest_snapshot()
    assert "No metadata is lost" in caplog.text
    log.close()
    assert defects(tmp_path)
    assert list(repair_directories([str(tmp_path)], FILES))
    assert loaded(tmp_path) == NAMES
    assert not defects(tmp_path)


def test_the_probe_that_finds_the_damage_gets_the_snapshot(tmp_path: Path) -> None:
    """A response without records would tell the follower that this log has another origin."""
    _, segment, _ = build(tmp_path, is_closed=True)
    flip(segment, 100)
    check(tmp_path)
    log = open_log(tmp_path, files=FILES)
    become_leader(log, 1, -1)
    probe = request(int(segment.stem), log.epoch, log.epoch)
    probe.replica_state.replica_id = -1
    [entry] = ask(LeaderState(log, 1, "cluster", {}), probe).response.responses[0].partitions
    assert (entry.snapshot_id.end_offset, entry.snapshot_id.epoch) == log.latest_snapshot()
    log.close()
