"""The log manager: loading, creating and deleting logs, checkpoints, shutdown, and directory failures."""

import errno
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from pykbroker.broker.log import flushing
from pykbroker.broker.log.directory.log_dir import LogDirError
from pykbroker.broker.log.log_manager import LogManager
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.clock import ManualClock
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.protocol.error_codes import ErrorCode
from tests.support.topic_logs import NOW, FailingFiles, append, batch, topic_config

TP = TopicPartition("t", 0)
OTHER = TopicPartition("t", 1)
TOPIC_ID = Uuid.parse("PEXy-nNgToGi2RBdUPHsjQ")
RECOVERY, WATERMARK, START = (
    "recovery-point-offset-checkpoint",
    "replication-offset-checkpoint",
    "log-start-offset-checkpoint",
)


class LogStore:
    """A log manager that a test can restart on the same directories."""

    def __init__(self, *paths: Path, **config: Any) -> None:
        self.paths = paths
        self.config = topic_config(**config)
        self.clock = ManualClock(wall_ms=NOW)
        self.files = FailingFiles()
        self.failed: list[str] = []
        self.manager = self.start()

    def start(self) -> LogManager:
        self.manager = LogManager([str(path) for path in self.paths], clock=self.clock, files=self.files)
        self.manager.on_directory_failure = self.failed.append
        self.manager.open(node_id=1, cluster_id=None, new_cluster_id=lambda: "new-cluster")
        self.manager.load(lambda topic: self.config)
        return self.manager

    def restart(self, *, clean: bool = True) -> LogManager:
        self.manager.shutdown(5) if clean else self.manager.release()
        return self.start()

    def create(self, tp: TopicPartition = TP, batches: int = 0) -> None:
        log = self.manager.create(tp, TOPIC_ID, self.config)
        for _ in range(batches):
            append(log, batch())


@pytest.fixture
def store(tmp_path: Path) -> LogStore:
    return LogStore(tmp_path / "data")


def state_of(log: UnifiedLog) -> dict[str, Any]:
    producers = log.producer_state
    return {
        "offsets": (log.log_start_offset, log.log_end_offset, log.high_watermark, log.recovery_point),
        "bases": [segment.base_offset for segment in log.segments],
        "topic id": log.topic_id,
        "is placed": log.is_placed,
        "epochs": log.leader_epochs.entries,
        "producers": (producers.map_end_offset, producers.last_snapshot_offset, sorted(producers.producers)),
        "files": {entry.name: entry.stat().st_size for entry in os.scandir(log.directory)},
    }


def storage_error(action: Callable[[], object]) -> None:
    with pytest.raises(KafkaError) as raised:
        action()
    assert raised.value.code == ErrorCode.KAFKA_STORAGE_ERROR


class TestOpening:
    def test_a_fresh_directory_is_formatted(self, store: LogStore) -> None:
        (directory,) = store.manager.directories
        assert directory.cluster_id == "new-cluster"
        assert store.manager.directory_ids == [directory.id]
        assert sorted(os.listdir(directory.path)) == [".lock", "meta.properties"]
        assert store.restart().directories[0].id == directory.id

    def test_a_second_directory_joins_the_cluster_of_the_first(self, tmp_path: Path) -> None:
        LogStore(tmp_path / "b").manager.release()
        store = LogStore(tmp_path / "a", tmp_path / "b")
        assert {directory.cluster_id for directory in store.manager.directories} == {"new-cluster"}
        assert len(set(store.manager.directory_ids)) == 2

    def test_previous_broker_epoch_needs_a_clean_shutdown_of_all_directories(self, tmp_path: Path) -> None:
        store = LogStore(tmp_path / "a", tmp_path / "b")
        assert store.manager.previous_broker_epoch() == -1
        assert store.restart().previous_broker_epoch() == 5
        assert store.restart(clean=False).previous_broker_epoch() == -1
        store.manager.shutdown(6)
        (tmp_path / "b" / ".kafka_cleanshutdown").write_text('{"version":0,"brokerEpoch":7}')
        assert store.start().previous_broker_epoch() == -1


class TestLogs:
    def test_created_log_is_found_and_loaded_after_a_restart(self, store: LogStore) -> None:
        store.create(batches=3)
        log = store.manager.get(TP)
        assert log is not None
        assert log.topic_id == TOPIC_ID
        assert store.manager.create(TP, TOPIC_ID, store.config) is log
        assert store.manager.get(OTHER) is None
        for clean in (True, False):
            again = store.restart(clean=clean).get(TP)
            assert again is not None
            assert (again.log_end_offset, again.topic_id) == (3, TOPIC_ID)

    def test_new_log_equals_one_loaded_from_an_empty_directory(self, store: LogStore) -> None:
        (store.paths[0] / "t-1").mkdir()
        new, loaded = (store.manager.create(tp, TOPIC_ID, store.config) for tp in (TP, OTHER))
        for log in (new, loaded):
            log.close()
        assert state_of(new) == state_of(loaded)
        for log in (new, loaded):
            append(log, batch(producer_id=7, producer_epoch=0, base_sequence=0), leader_epoch=3)
            log.roll(NOW)
        assert state_of(new) == state_of(loaded)
        assert "00000000000000000001.snapshot" in state_of(new)["files"]

    def test_creating_a_new_log_reads_no_file(self, store: LogStore) -> None:
        store.files.failing = {"read_bytes": errno.EIO, "size_of": errno.EIO}
        store.create()
        (store.paths[0] / "t-1").mkdir()
        storage_error(lambda: store.create(OTHER))

    def test_create_loads_an_existing_partition_directory(self, store: LogStore) -> None:
        store.create(batches=3)
        store.manager.release()
        manager = LogManager([str(path) for path in store.paths], clock=store.clock, files=store.files)
        manager.open(node_id=1, cluster_id=None, new_cluster_id=lambda: "another")
        assert manager.create(TP, TOPIC_ID, store.config).log_end_offset == 3

    def test_directory_with_another_topic_id_is_rejected(self, store: LogStore) -> None:
        store.create()
        with pytest.raises(KafkaError) as raised:
            store.manager.create(TP, Uuid.random(), store.config)
        assert raised.value.code == ErrorCode.INCONSISTENT_TOPIC_ID

    def test_missing_topic_id_is_written_on_create(self, store: LogStore) -> None:
        store.create()
        os.unlink(f"{store.paths[0]}/t-0/partition.metadata")
        store.restart()
        store.create()
        assert (store.paths[0] / "t-0" / "partition.metadata").exists()

    def test_new_log_goes_to_the_directory_with_the_fewest_logs(self, tmp_path: Path) -> None:
        store = LogStore(tmp_path / "a", tmp_path / "b")
        for partition in range(6):
            store.create(TopicPartition("t", partition))
        assert len(list((tmp_path / "a").glob("t-*"))) == len(list((tmp_path / "b").glob("t-*"))) == 3

    def test_deleted_log_is_renamed_and_removed_after_a_delay(self, store: LogStore) -> None:
        store.create(batches=1)
        store.manager.delete(TP)
        assert store.manager.get(TP) is None
        (name,) = [name for name in os.listdir(store.paths[0]) if name.startswith("t-0")]
        assert name.endswith("-delete")
        store.manager.remove_deleted_directories(store.clock.monotonic() + 59)
        assert name in os.listdir(store.paths[0])
        store.manager.remove_deleted_directories(store.clock.monotonic() + 60)
        assert name not in os.listdir(store.paths[0])
        store.manager.delete(TP)

    def test_a_deletion_is_finished_after_a_restart(self, store: LogStore) -> None:
        store.create(batches=1)
        store.manager.delete(TP)
        assert list(store.restart().all()) == []
        store.manager.remove_deleted_directories(store.clock.monotonic())
        assert not [name for name in os.listdir(store.paths[0]) if name.startswith("t-0")]

    def test_recreated_topic_starts_empty(self, store: LogStore) -> None:
        store.create(batches=3)
        store.manager.delete(TP)
        store.create(batches=1)
        log = store.manager.get(TP)
        assert log is not None
        assert log.log_end_offset == 1

    def test_recreated_log_ignores_the_checkpoints_of_the_deleted_log(self, store: LogStore) -> None:
        """This holds even if the broker is killed before the next checkpoint write."""
        store.create(batches=3)
        log = store.manager.get(TP)
        assert log is not None
        log.increment_log_start_offset(2)
        log.flush()
        store.manager.checkpoint_log_start_offsets()
        store.manager.checkpoint_recovery_points()
        store.manager.delete(TP)
        store.create(batches=3)
        log = store.restart(clean=False).get(TP)
        assert log is not None
        assert (log.log_start_offset, log.recovery_point) == (0, 0)

    def test_checkpoints_of_a_deleted_log_can_be_cleared_in_advance(self, store: LogStore) -> None:
        """A thread does this, so that creating the new log needs no fsync."""
        store.create(batches=3)
        log = store.manager.get(TP)
        assert log is not None
        log.increment_log_start_offset(2)
        store.manager.checkpoint_log_start_offsets()
        store.manager.delete(TP)
        works = [work() for work in store.manager.forget_earlier([TP])]
        assert len(works) == 1
        store.files.failing = dict.fromkeys(("fsync", "fsync_directory"), errno.EIO)
        store.create(batches=3)
        assert list(store.manager.forget_earlier([OTHER])) == []
        store.files.failing = {}
        log = store.restart(clean=False).get(TP)
        assert log is not None
        assert log.log_start_offset == 0

    def test_failure_to_clear_checkpoints_takes_the_directory_offline(self, store: LogStore) -> None:
        store.create(batches=1)
        store.manager.delete(TP)
        store.files.failing = {"fsync_directory": errno.EIO}
        for work in store.manager.forget_earlier([TP]):
            work()
        assert store.failed == [str(store.paths[0])]

    def test_entries_that_are_not_partitions_are_ignored(self, store: LogStore) -> None:
        for name in ("__cluster_metadata-0", "lost+found", "t-0.0123456789abcdef0123456789abcdef-stray"):
            (store.paths[0] / name).mkdir()
        (store.paths[0] / "file-0").touch()
        assert list(store.restart().all()) == []
        assert (store.paths[0] / "__cluster_metadata-0").is_dir()


class TestCheckpoints:
    def read(self, store: LogStore, name: str) -> str:
        return (store.paths[0] / name).read_text()

    def test_checkpoint_files_hold_the_offsets_of_each_log(self, store: LogStore) -> None:
        store.create(batches=3)
        log = store.manager.get(TP)
        assert log is not None
        store.manager.checkpoint_recovery_points()
        store.manager.checkpoint_high_watermarks()
        store.manager.checkpoint_log_start_offsets()
        assert self.read(store, RECOVERY) == "0\n1\nt 0 0\n"
        assert self.read(store, WATERMARK) == "0\n1\nt 0 3\n"
        assert self.read(store, START) == "0\n0\n"
        log.flush()
        log.increment_log_start_offset(2)
        store.manager.checkpoint_recovery_points()
        store.manager.checkpoint_log_start_offsets()
        assert self.read(store, RECOVERY) == "0\n1\nt 0 3\n"
        assert self.read(store, START) == "0\n1\nt 0 2\n"

    @pytest.mark.parametrize("clean", [True, False])
    def test_offsets_are_restored_from_the_checkpoints(self, clean: bool, store: LogStore) -> None:
        store.create(batches=5)
        log = store.manager.get(TP)
        assert log is not None
        log.high_watermark = 3
        log.increment_log_start_offset(2)
        log.high_watermark = 4
        store.manager.checkpoint_log_start_offsets()
        store.manager.checkpoint_high_watermarks()
        again = store.restart(clean=clean).get(TP)
        assert again is not None
        assert (again.log_start_offset, again.high_watermark, again.log_end_offset) == (2, 4, 5)
        assert again.recovery_point == (5 if clean else 0)

    @pytest.mark.parametrize("name", [RECOVERY, WATERMARK, START])
    def test_corrupt_checkpoint_is_ignored(self, name: str, store: LogStore) -> None:
        store.create(batches=5)
        store.manager.shutdown(5)
        (store.paths[0] / name).write_text("nonsense")
        again = store.start().get(TP)
        assert again is not None
        assert again.log_end_offset == 5

    @pytest.mark.parametrize("fully", [False, True])
    def test_truncation_lowers_the_checkpointed_recovery_point(self, fully: bool, store: LogStore) -> None:
        """Records that a follower appends after the truncation are not synced, so recovery must check them."""
        store.create(batches=3)
        log = store.manager.get(TP)
        assert log is not None
        log.flush()
        store.manager.checkpoint_recovery_points()
        if fully:
            store.manager.truncate_fully_and_start_at(log, 1)
        else:
            assert store.manager.truncate_to(log, 1)
        append(log, batch((NOW,) * 5))
        assert (log.recovery_point, log.log_end_offset) == (1, 6)
        again = store.restart(clean=False).get(TP)
        assert again is not None
        assert again.recovery_point == 1
        assert not store.manager.truncate_to(again, 6)

    def test_log_start_offset_is_checkpointed_with_the_recovery_point(self, tmp_path: Path) -> None:
        """Segments below the log start offset were never synced, so they can hold anything after a power cut."""
        store = LogStore(tmp_path / "data", segment_bytes=300)
        store.create(batches=10)
        log = store.manager.get(TP)
        assert log is not None
        last = log.active.base_offset
        log.increment_log_start_offset(last)
        log.flush()
        store.manager.checkpoint_recovery_points()
        assert self.read(store, START) == f"0\n1\nt 0 {last}\n"
        for segment in log.segments[:-1]:
            os.truncate(segment.path(".log"), segment.size - 1)
            os.unlink(segment.path(".index"))
        for name in os.listdir(log.directory):
            if name.endswith(".snapshot"):
                os.unlink(f"{log.directory}/{name}")
        again = store.restart(clean=False).get(TP)
        assert again is not None
        assert (again.log_start_offset, again.log_end_offset) == (last, 10)

    def test_each_directory_has_its_own_checkpoints(self, tmp_path: Path) -> None:
        store = LogStore(tmp_path / "a", tmp_path / "b")
        store.create()
        store.create(OTHER)
        store.manager.checkpoint_high_watermarks()
        texts = [(path / WATERMARK).read_text() for path in store.paths]
        assert sorted(texts) == ["0\n1\nt 0 0\n", "0\n1\nt 1 0\n"]


class TestStopping:
    def test_a_deleted_log_leaves_the_cleaner_checkpoint(self, store: LogStore) -> None:
        store.create(batches=3)
        store.create(OTHER, batches=3)
        checkpoint = store.paths[0] / "cleaner-offset-checkpoint"
        checkpoint.write_text("0\n2\nt 0 1\nt 1 2\n")
        manager = store.restart()
        manager.delete(TP)
        manager.shutdown(5)
        assert checkpoint.read_text() == "0\n1\nt 1 2\n"

    def test_clean_shutdown_leaves_the_same_files_as_kafka(self, store: LogStore) -> None:
        store.create(batches=3)
        store.create(OTHER)
        store.manager.shutdown(12)
        assert sorted(os.listdir(store.paths[0])) == sorted(
            [".kafka_cleanshutdown", ".lock", "meta.properties", "t-0", "t-1", RECOVERY, WATERMARK, START]
        )
        first = f"{0:020d}"
        logs = {f"{first}.log", f"{first}.index", f"{first}.timeindex", "partition.metadata"}
        assert set(os.listdir(store.paths[0] / "t-0")) == {*logs, "leader-epoch-checkpoint", f"{3:020d}.snapshot"}
        assert set(os.listdir(store.paths[0] / "t-1")) == logs

    def test_many_logs_are_flushed_concurrently(self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(flushing, "MAX_SERIAL_JOBS", 1)
        store = LogStore(tmp_path / "data")
        for index in range(20):
            store.create(TopicPartition("t", index), batches=index)
        logs = {log.topic_partition: log for log in store.restart().all()}
        assert [logs["t", index].recovery_point for index in range(20)] == list(range(20))
        append(logs[TP], batch())
        store.files.failing["fsync"] = errno.EIO
        store.manager.shutdown(5)
        assert store.failed == [str(store.paths[0])]

    def test_clean_shutdown_file_is_removed_before_logs_are_loaded(self, store: LogStore) -> None:
        """KAFKA-10471: a crash during loading must not look like a clean shutdown."""
        store.create(batches=1)
        store.manager.shutdown(5)

        def crash(topic: str) -> Any:
            raise RuntimeError("crash")

        manager = LogManager([str(store.paths[0])], clock=store.clock, files=store.files)
        manager.open(node_id=1, cluster_id=None, new_cluster_id=lambda: "x")
        with pytest.raises(RuntimeError, match="crash"):
            manager.load(crash)
        assert not (store.paths[0] / ".kafka_cleanshutdown").exists()


class TestFailures:
    @pytest.fixture
    def two(self, tmp_path: Path) -> LogStore:
        """Two directories with one log each."""
        store = LogStore(tmp_path / "a", tmp_path / "b")
        store.create(batches=1)
        store.create(OTHER, batches=1)
        return store

    def fail(self, store: LogStore, operation: str, error: int = errno.ENOSPC) -> None:
        store.files.failing[operation] = error

    @pytest.mark.parametrize("error", [errno.ENOSPC, errno.EIO])
    def test_a_failed_append_takes_the_directory_offline_and_no_other(self, error: int, two: LogStore) -> None:
        log = two.manager.get(TP)
        assert log is not None
        self.fail(two, "pwrite", error)
        storage_error(lambda: append(log, batch()))
        two.files.failing.clear()
        assert two.failed == [str(two.paths[0])]
        assert (two.manager.get(TP), two.manager.is_offline(TP)) == (None, True)
        assert not two.manager.is_offline(OTHER)
        other = two.manager.get(OTHER)
        assert other is not None
        append(other, batch())
        assert len(two.manager.directory_ids) == 1
        storage_error(lambda: two.create(TP))

    def test_a_failed_directory_is_not_marked_clean(self, two: LogStore) -> None:
        log = two.manager.get(TP)
        assert log is not None
        self.fail(two, "pwrite")
        storage_error(lambda: append(log, batch()))
        two.files.failing.clear()
        again = two.restart()
        assert again.previous_broker_epoch() == -1
        assert {log.topic_partition: log.log_end_offset for log in again.all()} == {TP: 1, OTHER: 1}

    def test_a_torn_write_of_a_full_disk_is_cut_at_the_next_start(self, store: LogStore) -> None:
        store.create(batches=2)
        log = store.manager.get(TP)
        assert log is not None
        os.pwrite(log.active.file.fileno(), bytes(batch())[:50], log.active.size)
        self.fail(store, "pwrite")
        storage_error(lambda: append(log, batch()))
        store.files.failing.clear()
        again = store.restart().get(TP)
        assert again is not None
        assert (again.log_end_offset, again.size) == (2, 2 * len(batch()))

    def test_failed_checkpoint_takes_the_directory_offline(self, store: LogStore) -> None:
        store.create()
        self.fail(store, "fsync", errno.EIO)
        store.manager.checkpoint_high_watermarks()
        assert store.failed == [str(store.paths[0])]
        assert store.manager.is_offline(TP)

    def test_failed_log_creation_takes_the_directory_offline_once(self, store: LogStore) -> None:
        self.fail(store, "rename")
        storage_error(store.create)
        storage_error(store.create)
        assert len(store.failed) == 1

    def test_failed_deletion_takes_the_directory_offline(self, store: LogStore) -> None:
        store.create()
        self.fail(store, "rename", errno.EIO)
        store.manager.delete(TP)
        assert store.failed == [str(store.paths[0])]

    @pytest.mark.parametrize("operation", ["fsync", "pwrite", "rename"])
    def test_disk_error_during_shutdown_leaves_no_clean_shutdown_file(self, operation: str, store: LogStore) -> None:
        store.create(batches=1)
        self.fail(store, operation, errno.EIO)
        store.manager.shutdown(5)
        assert store.failed == [str(store.paths[0])]
        assert not (store.paths[0] / ".kafka_cleanshutdown").exists()

    @pytest.mark.parametrize(
        ("file", "content"),
        [
            ("partition.metadata", b"nonsense"),
            ("leader-epoch-checkpoint", b"0\n5\n"),
        ],
    )
    def test_a_damaged_log_takes_its_directory_offline_and_no_other(
        self, file: str, content: bytes, two: LogStore, caplog: pytest.LogCaptureFixture
    ) -> None:
        """The file was corrupted after a clean shutdown, so the broker cannot know which data to trust."""
        two.manager.shutdown(5)
        (two.paths[0] / "t-0" / file).write_bytes(content)
        manager = two.start()
        assert [log.topic_partition for log in manager.all()] == [OTHER]
        assert [directory.is_online for directory in manager.directories] == [False, True]
        assert str(two.paths[0]) in caplog.text

    def test_startup_fails_if_no_directory_is_usable(self, store: LogStore) -> None:
        store.create()
        store.manager.shutdown(5)
        (store.paths[0] / "t-0" / "partition.metadata").write_text("nonsense")
        with pytest.raises(LogDirError, match="none of the data directories"):
            store.start()


def test_producer_id_expiration_applies_to_existing_and_new_logs(store: LogStore) -> None:
    store.create(TP)
    store.manager.update_producer_id_expiration(5)
    store.create(OTHER)
    assert [log.producer_state.expiration_ms for log in store.manager.all()] == [5, 5]


def test_a_followers_start_offset_survives_a_kill(tmp_path: Path) -> None:
    store, tp = LogStore(tmp_path / "data"), TopicPartition("t", 0)
    store.create(tp, 3)
    (log := store.manager.get(tp)).update_high_watermark(3)
    with store.manager.truncations():
        log.increment_log_start_offset(2)
        store.manager.save_start_offset(log)
    assert store.restart(clean=False).get(tp).log_start_offset == 2
    store.manager.release()
