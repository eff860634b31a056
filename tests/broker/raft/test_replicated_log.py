"""A follower's metadata log: appends, commits, truncation, and the state after a crash."""

from pathlib import Path

import pytest

from pykbroker.broker.log.files import Files
from pykbroker.broker.raft import control
from pykbroker.broker.raft.metadata_log import LoadedBatch
from pykbroker.broker.raft.opening import open_observer_log
from pykbroker.broker.raft.quorum.voter_set import VoterNode, to_record
from pykbroker.broker.raft.replicated_log import MetadataLost, ReplicatedLog
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.broker.raft.snapshots.snapshot import SnapshotId
from pykbroker.clock import ManualClock
from pykbroker.errors import MalformedFrame
from pykbroker.record.damage import CorruptBatch
from tests.broker.raft.test_observer import SNAPSHOT, batch
from tests.support.metadata_logs import NOW, PARTITION, WatchedFiles, config


def open_log(folder: Path, files: Files | None = None) -> ReplicatedLog:
    folder.mkdir(exist_ok=True)
    return open_observer_log(str(folder), files=files or Files(), clock=ManualClock(wall_ms=NOW), config=config())


def offsets(batches: list[LoadedBatch]) -> list[int]:
    return [each.last_offset for each in batches]


def test_new_log_is_empty_and_not_formatted(tmp_path: Path) -> None:
    log = open_log(tmp_path)
    assert (log.end_offset, log.last_epoch, log.high_watermark, log.latest_snapshot()) == (0, 0, 0, None)
    assert [each.name for each in tmp_path.iterdir()] == [PARTITION]


def test_batches_are_stored_unchanged(tmp_path: Path) -> None:
    log = open_log(tmp_path)
    sent = batch(0, "a", "b") + batch(2, "c", epoch=4)
    log.append_as_follower(bytearray(sent), 4)
    assert (tmp_path / PARTITION / f"{0:020}.log").read_bytes() == sent
    assert (log.end_offset, log.last_epoch) == (3, 4)


def test_batches_of_a_later_epoch_than_the_leaders_are_dropped(tmp_path: Path) -> None:
    log = open_log(tmp_path)
    log.append_as_follower(bytearray(batch(0, "a") + batch(1, "b", epoch=4)), 3)
    assert (log.end_offset, log.last_epoch) == (1, 1)


def test_corrupt_batch_is_rejected(tmp_path: Path) -> None:
    log, damaged = open_log(tmp_path), bytearray(batch(0, "a"))
    damaged[-1] ^= 1
    with pytest.raises(CorruptBatch):
        log.append_as_follower(damaged, 1)
    assert log.end_offset == 0


def test_committed_yields_each_batch_once_and_in_order(tmp_path: Path) -> None:
    log = open_log(tmp_path)
    log.append_as_follower(bytearray(batch(0, "a") + batch(1, "b", "c") + batch(3, "d")), 1)
    assert offsets(list(log.committed())) == []
    log.commit(3)
    assert offsets(list(log.committed())) == [0, 2]
    assert offsets(list(log.committed())) == []
    log.commit(99)
    assert (offsets(list(log.committed())), log.high_watermark) == ([3], 4)


def test_control_batch_is_loaded_without_records(tmp_path: Path) -> None:
    log = open_log(tmp_path)
    change = control.leader_change(100, [100])
    log.append_as_follower(
        control.control_batch([(control.LEADER_CHANGE, change)], base_offset=0, epoch=1, timestamp=5), 1
    )
    log.commit(1)
    assert [(each.last_offset, each.records, each.is_snapshot) for each in log.committed()] == [(0, [], False)]


def test_the_high_watermark_does_not_fall(tmp_path: Path) -> None:
    log = open_log(tmp_path)
    log.append_as_follower(bytearray(batch(0, "a") + batch(1, "b")), 1)
    log.commit(2)
    log.commit(1)
    log.commit(-1)
    assert log.high_watermark == 2


@pytest.mark.parametrize(
    ("epoch", "end", "expected"),
    [(1, 1, 1), (1, 9, 2), (2, 3, 2), (0, 1, 1), (3, 2, 2), (3, 9, 4), (5, 9, 4)],
    ids=["inside", "ours is shorter", "an epoch we do not have", "no epoch", "the last", "beyond the end", "unknown"],
)
def test_log_is_truncated_to_the_diverging_epoch(tmp_path: Path, epoch: int, end: int, expected: int) -> None:
    log = open_log(tmp_path)
    log.append_as_follower(
        bytearray(batch(0, "a") + batch(1, "b") + batch(2, "c", epoch=3) + batch(3, "d", epoch=3)), 3
    )
    assert (log.truncate(epoch, end), log.end_offset) == (expected, expected)


def test_committed_records_are_never_truncated(tmp_path: Path) -> None:
    log = open_log(tmp_path)
    log.append_as_follower(bytearray(batch(0, "a") + batch(1, "b")), 1)
    log.commit(2)
    with pytest.raises(MetadataLost, match=r"up to 2: .*__cluster_metadata-0 is newer, so the controllers have lost"):
        log.truncate(1, 1)


def test_snapshot_below_the_high_watermark_is_rejected(tmp_path: Path) -> None:
    log = open_log(tmp_path)
    log.append_as_follower(bytearray(batch(0, "a") + batch(1, "b")), 1)
    log.commit(2)
    with pytest.raises(MetadataLost, match=r"snapshot ends at offset 1, .* up to 2: .*__cluster_metadata-0"):
        log.start_download(SnapshotId(1, 1))
    assert (log.end_offset, log.snapshots()) == (2, [])


@pytest.mark.parametrize("name", [SnapshotId(-1, 1), SnapshotId(1, -1)])
def test_snapshot_id_with_a_negative_field_is_rejected(tmp_path: Path, name: SnapshotId) -> None:
    with pytest.raises(MalformedFrame):
        open_log(tmp_path).start_download(name)


def test_log_whose_start_no_snapshot_covers_is_rejected(tmp_path: Path) -> None:
    log = open_log(tmp_path)
    download = log.start_download(SnapshotId(40, 3))
    download.add(SNAPSHOT)
    download.finish()
    log.append_as_follower(bytearray(batch(40, "a", epoch=3)), 3)
    log.close()
    (tmp_path / PARTITION / SnapshotId(40, 3).file_name).unlink()
    with pytest.raises(MetadataLost, match="starts at offset 40, but no snapshot in it covers the earlier offsets"):
        open_log(tmp_path)


def test_snapshot_ahead_of_the_log_replaces_the_log(tmp_path: Path) -> None:
    """A power cut lost the unsynced log, but not the synced snapshot."""
    log = open_log(tmp_path)
    log.append_as_follower(bytearray(batch(0, "a")), 1)
    log.close()
    (tmp_path / PARTITION / SnapshotId(40, 3).file_name).write_bytes(SNAPSHOT)
    log = open_log(tmp_path)
    assert (log.start_offset, log.end_offset, log.last_epoch, log.high_watermark) == (40, 40, 3, 40)
    loaded = list(log.committed())
    assert [(each.last_offset, each.epoch, each.is_snapshot, len(each.records)) for each in loaded] == [
        (39, 3, True, 2)
    ]


def test_partial_download_is_deleted_at_startup(tmp_path: Path) -> None:
    log = open_log(tmp_path)
    log.start_download(SnapshotId(40, 3)).add(SNAPSHOT[:50])
    log.close()
    log = open_log(tmp_path)
    assert log.latest_snapshot() is None
    assert not list((tmp_path / PARTITION).glob("*checkpoint*"))[1:], "leader-epoch-checkpoint alone"


def test_log_is_synced_before_its_snapshot_is_written(tmp_path: Path) -> None:
    """A restart does not check the log below a snapshot."""
    files = WatchedFiles()
    log = open_log(tmp_path, files)
    log.append_as_follower(bytearray(batch(0, "a")), 1)
    log.commit(1)
    files.take()

    def write() -> SnapshotId:
        path = log.snapshot_path(SnapshotId(1, 1))
        snapshot.write(path, [], epoch=1, timestamp=0, now_ms=0, files=files)
        return SnapshotId(1, 1)

    assert log.durable_snapshot_job(write)() == SnapshotId(1, 1)
    synced = files.take()
    assert synced[0] == f"{0:020}.log"
    assert any("checkpoint" in name for name in synced[1:])


def voters_batch(offset: int, *ids: int, epoch: int = 1) -> bytearray:
    records = control.voters_change(1, to_record(VoterNode(number) for number in ids))
    return control.control_batch(records, base_offset=offset, epoch=epoch, timestamp=NOW)


def test_a_voter_change_applies_when_it_is_appended_and_is_undone_by_truncation(tmp_path: Path) -> None:
    log = open_log(tmp_path)
    log.append_as_follower(voters_batch(0, 1) + voters_batch(2, 1, 2), 1)
    assert (list(log.quorum.voter_set), list(log.quorum_at(1).voter_set)) == ([1, 2], [1])
    log.truncate(1, 2)
    assert list(log.quorum.voter_set) == [1]


def test_the_voters_before_an_uncommitted_change_are_known_after_a_restart(tmp_path: Path) -> None:
    """A leader that has removed itself must still stand for election, because only it may have the newest log."""
    log = open_log(tmp_path)
    log.append_as_follower(voters_batch(0, 1) + voters_batch(2, 1, 2) + voters_batch(4, 1), 1)
    log.close()
    log = open_log(tmp_path)
    assert list(log.previous_voters) == [1, 2]
    log.commit(log.end_offset)
    assert not log.previous_voters


@pytest.mark.parametrize(("snapshot_epoch", "start"), [(1, 2), (3, 0)], ids=["diverged", "equal"])
def test_a_log_that_contradicts_its_newest_snapshot_is_emptied(tmp_path: Path, snapshot_epoch: int, start: int) -> None:
    log = open_log(tmp_path)
    log.append_as_follower(bytearray(batch(0, "a", "b", epoch=3)), 3)
    snapshot.write(log.snapshot_path(SnapshotId(2, snapshot_epoch)), [], epoch=snapshot_epoch, timestamp=0, now_ms=0)
    log.close()
    log = open_log(tmp_path)
    assert (log.start_offset, log.end_offset, log.last_epoch) == (start, 2, snapshot_epoch)
