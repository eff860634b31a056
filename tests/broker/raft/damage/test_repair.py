"""Damage anywhere in the metadata log is rejected, healed or harmless. It never costs a record silently."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from pykbroker.broker.log.directory.saved_copies import copies_in
from pykbroker.broker.node.unsynced_files import UnsyncedFiles
from pykbroker.broker.raft.damage.lost_end import UNKNOWN
from pykbroker.broker.raft.opening import check_for_damage
from pykbroker.broker.raft.quorum.quorum_state import QuorumState, write
from pykbroker.broker.raft.quorum.single_voter import become_leader
from pykbroker.broker.raft.replicated_log import MetadataLost
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.broker.raft.snapshots.snapshot import SnapshotId
from pykbroker.cli.offline.repair import repair_directories
from pykbroker.protocol.metadata_records import frame_record
from pykbroker.record.batch import iterate_frames
from pykbroker.system.terminal import for_shell
from tests.broker.log.inspection.checking import Inspected, flip
from tests.support.metadata_logs import PARTITION, append, names, open_log, setting

pytestmark = pytest.mark.slow
FILES = UnsyncedFiles()
NAMES = list("abcdefgh")
# Bytes of the offset, length, epoch, magic, checksum and records.
BYTES = (0, 7, 9, 11, 15, 16, 18, 66, -1)


def build(folder: Path, *, is_closed: bool, snapshot_after: str = "", is_trimmed: bool = False) -> Path:
    """Writes NAMES into three segments, and returns the log's directory."""
    log = open_log(folder, files=FILES, internal_metadata_log_segment_bytes=300)
    become_leader(log, 1, -1)
    for count, name in enumerate(NAMES, 1):
        append(log, name)
        log.sync()
        if name == snapshot_after:
            values = [frame_record(setting(each), 0) for each in NAMES[:count]]
            path = log.snapshot_path(SnapshotId(log.end_offset, 1))
            snapshot.write(path, values, epoch=1, timestamp=1, now_ms=1, mode=0o600, files=FILES)
    if is_trimmed:
        log.trim(max_bytes=0, max_ms=-1, now_ms=1)
    log.close() if is_closed else log.close_files()
    return folder / PARTITION


def content(folder: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def check(folder: Path, *, has_other_voters: bool = False) -> None:
    check_for_damage(str(folder), FILES, [str(folder)], voter_id=1, has_other_voters=has_other_voters)


def loaded(folder: Path) -> list[str]:
    check(folder)
    log = open_log(folder, files=FILES)
    try:
        return [name for batch in names(log) for name in batch]
    finally:
        log.close_files()


def is_rejected(folder: Path) -> bool:
    before = content(folder)
    try:
        assert loaded(folder) == NAMES
    except MetadataLost as error:
        message = str(error)
    else:
        return False
    assert f"check-dir --repair {for_shell(str(folder))}`" in message
    assert content(folder) == before
    return True


def defects(folder: Path) -> list[str]:
    return [str(each) for each in Inspected(folder).check().defects if PARTITION in each.path]


def flipped_copies(source: Path, copy: Path) -> Iterator[tuple[str, int]]:
    paths = sorted(path for path in source.iterdir() if path.suffix == ".log" or path.name.endswith("1.checkpoint"))
    for path in paths:
        frames = list(iterate_frames(path.read_bytes()))
        for position, size in {frames[0], frames[-1]}:
            for byte in BYTES:
                shutil.rmtree(copy, ignore_errors=True)
                shutil.copytree(source, copy / PARTITION)
                flip(copy / PARTITION / path.name, position + byte % size, 1 << (position + byte) % 8)
                yield path.name, byte


@pytest.mark.parametrize(("is_closed", "snapshot_after"), [(False, ""), (True, "d")])
def test_no_flipped_bit_loses_a_record(tmp_path: Path, is_closed: bool, snapshot_after: str) -> None:
    source = build(tmp_path / "source", is_closed=is_closed, snapshot_after=snapshot_after, is_trimmed=is_closed)
    assert not defects(source.parent)
    copy, rejections = tmp_path / "copy", 0
    for place in flipped_copies(source, copy):
        assert defects(copy), place
        if is_rejected(copy):
            rejections += 1
            assert list(repair_directories([str(copy)], FILES))
            assert loaded(copy) == NAMES, place
    assert rejections > 25


def damage(path: Path, kind: str) -> None:
    data = path.read_bytes()
    if kind == "missing":
        path.unlink()
    else:
        last = list(iterate_frames(data))[-1][0]
        path.write_bytes({"short": data[:-9], "without a batch": data[:last], "zeroed": bytes(len(data))}[kind])


@pytest.mark.parametrize("kind", ["missing", "short", "without a batch", "zeroed"])
@pytest.mark.parametrize("index", [0, 1, -1])
def test_lost_bytes_are_rejected_until_the_log_is_cut(tmp_path: Path, kind: str, index: int) -> None:
    directory = build(tmp_path, is_closed=True)
    damage(sorted(directory.glob("*.log"))[index], kind)
    assert defects(tmp_path)
    assert is_rejected(tmp_path)
    [change] = repair_directories([str(tmp_path)], FILES)
    assert copies_in(str(directory))[0].path in change
    rest = loaded(tmp_path)
    assert rest == NAMES[: len(rest)] != NAMES


def test_a_torn_tail_is_cut_unless_a_partition_proves_that_it_was_committed(tmp_path: Path) -> None:
    last = max(build(tmp_path, is_closed=False).glob("*.log"))
    data = last.read_bytes()
    for length in range(list(iterate_frames(data))[-1][0], len(data)):
        for torn in (data[:length], data[:length].ljust(len(data), b"\0")):
            last.write_bytes(torn)
            check(tmp_path)
    last.write_bytes(data[:-9])
    (tmp_path / "t-0").mkdir()
    (tmp_path / "t-0" / "partition.metadata").write_text("version: 0\ntopic_id: MkU3OEVBNTcwNTJENDM2Qg")
    assert is_rejected(tmp_path)


def test_a_damaged_snapshot_is_set_aside_if_the_log_has_its_records(tmp_path: Path) -> None:
    directory = build(tmp_path, is_closed=True, snapshot_after="d")
    flip(max(directory.glob("*.checkpoint")), 100)
    assert loaded(tmp_path) == NAMES
    assert not defects(tmp_path)
    assert [each.kind for each in Inspected(tmp_path).check() if "saved-" in each.path] == ["saved copy"]


@pytest.mark.parametrize(("index", "position", "end"), [(1, 70, (1, 9)), (-1, -2, (1, 9)), (-1, 13, UNKNOWN)])
def test_a_voter_votes_by_its_lost_log_until_it_has_fetched_it(
    tmp_path: Path, index: int, position: int, end: tuple[int, int]
) -> None:
    directory = build(tmp_path, is_closed=True)
    write(str(directory), QuorumState(1, 1, voters=(1, 2, 3)))
    whole = b"".join(path.read_bytes() for path in sorted(directory.glob("*.log")))
    flip(sorted(directory.glob("*.log"))[index], position)
    if end != UNKNOWN:
        with pytest.raises(MetadataLost, match="Add the other controllers"):
            check(tmp_path)
    for _ in range(2):  # a restart changes nothing
        check(tmp_path, has_other_voters=True)
        log = open_log(tmp_path, files=FILES)
        log.start_following()
        assert (log.end_offset < 9, log.acknowledged_end, len(copies_in(str(directory)))) == (True, end, 1)
    log.commit(9)
    log.append_as_follower(bytearray(whole[list(iterate_frames(whole))[log.end_offset][0] :]), 1)
    log.commit(9)
    assert log.lost_end is not None
    log.sync()
    log.commit(9)
    assert log.lost_end is None
    assert open_log(tmp_path, files=FILES).lost_end is None
