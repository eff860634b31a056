"""When an observer writes its own snapshot, and which old files it then deletes."""

from pathlib import Path

from pykbroker.broker.metadata.publisher import MetadataPublisher
from pykbroker.broker.raft.metadata_loader import MetadataLoader
from pykbroker.broker.raft.replicated_log import ReplicatedLog
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.broker.raft.snapshots.snapshot import SnapshotId
from pykbroker.broker.raft.snapshots.snapshot_generator import SnapshotGenerator
from pykbroker.clock import ManualClock
from tests.broker.raft.test_observer import batch
from tests.broker.raft.test_replicated_log import open_log
from tests.support.metadata_logs import config


class SnapshottingObserver:
    def __init__(self, folder: Path, **settings: object) -> None:
        self.clock = ManualClock()
        self.log: ReplicatedLog = open_log(folder)
        self.publisher = MetadataPublisher("c")
        self.loader = MetadataLoader(self.log, self.publisher)
        self.generator = SnapshotGenerator(self.log, lambda: self.publisher.image, config(**settings), self.clock)

    def take(self, *names: str) -> None:
        self.log.append_as_follower(bytearray(batch(self.log.end_offset, *names)), 1)
        self.log.commit(self.log.end_offset)
        self.loader.catch_up()
        self.generator.published()

    def snapshot(self) -> SnapshotId:
        made = self.generator.job()()
        self.generator.done(made)
        return made


def test_snapshot_is_due_after_max_record_bytes(tmp_path: Path) -> None:
    node = SnapshottingObserver(tmp_path, metadata_log_max_record_bytes_between_snapshots=len(batch(0, "a")) + 1)
    assert not node.generator.is_due()
    node.take("a")
    assert not node.generator.is_due()
    node.take("b")
    assert node.generator.is_due()
    assert node.snapshot() == SnapshotId(2, 1)
    assert not node.generator.is_due()
    node.take("c")
    assert not node.generator.is_due(), "the count began anew"


def test_snapshot_is_due_one_interval_after_the_first_change(tmp_path: Path) -> None:
    node = SnapshottingObserver(tmp_path)
    node.clock.advance(4000)
    node.take("a")
    node.clock.advance(3599)
    node.take("b")
    assert not node.generator.is_due()
    node.clock.advance(1)
    assert node.generator.is_due()
    assert node.snapshot() == SnapshotId(2, 1)
    node.clock.advance(4000)
    assert not node.generator.is_due(), "nothing has changed"


def test_interval_of_zero_disables_time_based_snapshots(tmp_path: Path) -> None:
    node = SnapshottingObserver(tmp_path, metadata_log_max_snapshot_interval_ms=0)
    node.take("a")
    node.clock.advance(1e6)
    assert not node.generator.is_due()


def test_a_snapshot_holds_the_image_and_the_next_start_begins_with_it(tmp_path: Path) -> None:
    node = SnapshottingObserver(tmp_path)
    node.take("a", "b")
    made = node.snapshot()
    read = snapshot.read(node.log.snapshot_path(made))
    assert (len(read.values), read.timestamp) == (2, 5)
    node.log.close()
    again = SnapshottingObserver(tmp_path)
    assert not again.generator.is_due()
    assert again.loader.catch_up()
    assert again.publisher.image == node.publisher.image


def test_old_snapshots_and_segments_are_deleted_by_retention(tmp_path: Path) -> None:
    node = SnapshottingObserver(tmp_path, metadata_max_retention_bytes=0)
    node.take("a")
    node.snapshot()
    node.take("b")
    assert node.snapshot() == SnapshotId(2, 1)
    assert (node.log.snapshots(), node.log.start_offset) == ([SnapshotId(2, 1)], 2)
