"""On macOS only F_FULLFSYNC makes data durable, and it is slow. These tests check its count and its order."""

import errno
import os
from types import SimpleNamespace

import pytest

from pykbroker import system
from pykbroker.broker.log.directory.log_dir import CLEAN_SHUTDOWN
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.flushing import MAX_SERIAL_JOBS
from pykbroker.ids import TopicPartition
from tests.broker.log.test_log_manager import TP, LogStore

macos = pytest.importorskip("tests.support.like_macos.macos_imitation")  # Windows has no fcntl


class Drive:
    """Tracks which inodes are only in the drive's cache, and which are durable."""

    def __init__(self):
        self.cached, self.durable, self.flushes, self.is_broken = set(), set(), 0, False

    def fsync(self, fd):
        self.cached.add(os.fstat(fd).st_ino)

    def full_sync(self, fd, command):
        if self.is_broken:
            self.is_broken = False
            raise OSError(errno.EIO, os.strerror(errno.EIO))
        self.fsync(fd)
        self.durable |= self.cached
        self.cached.clear()
        self.flushes += 1

    def has(self, paths):
        return not self.cached and {path.stat().st_ino for path in paths} <= self.durable


@pytest.fixture
def drive(monkeypatch):
    drive = Drive()
    macos.imitate_flushes(monkeypatch, drive.fsync, drive.full_sync)
    return drive


@pytest.fixture
def store(drive, tmp_path):
    store = LogStore(tmp_path)
    store.files = Files()
    store.restart()
    drive.flushes = 0
    drive.durable.clear()
    yield store
    store.manager.release()


@pytest.mark.parametrize(("partitions", "batches"), [(1, 1), (20, 0), (100, 1), (MAX_SERIAL_JOBS + 1, 1)])
def test_a_stop_flushes_once_for_all_logs_before_any_checkpoint(
    partitions, batches, drive, store, tmp_path, monkeypatch
):
    for number in range(partitions):
        store.create(TopicPartition("t", number), batches)
    needed = [*tmp_path.glob("t-*/partition.metadata")]
    if batches:
        needed += [*tmp_path.glob("t-*"), *tmp_path.glob("t-*/*.log"), *tmp_path.glob("t-*/leader-epoch-*")]
    was_durable = []

    def write_checkpoint(*arguments, **options):
        was_durable.append(drive.has(needed))
        Files().write_atomically(*arguments, **options)

    monkeypatch.setattr(store.files, "write_atomically", write_checkpoint)
    store.manager.shutdown(5)
    assert set(was_durable) == {True}
    assert drive.has([tmp_path / CLEAN_SHUTDOWN])
    assert drive.flushes == 1 + 4 * 2  # three checkpoints and the clean-shutdown file, before and after each rename


def test_a_logs_files_share_one_flush(drive, store, tmp_path):
    store.create(batches=1)
    store.manager.get(TP).flush()
    assert drive.flushes == 1
    assert drive.has([tmp_path, tmp_path / "t-0", *tmp_path.glob("t-0/*.log"), *tmp_path.glob("t-0/partition*")])


def test_a_stop_is_not_clean_if_the_shared_flush_fails(drive, store, tmp_path):
    store.create(batches=1)
    log = store.manager.get(TP)
    drive.is_broken = True
    store.manager.shutdown(5)
    assert log.recovery_point == 0
    assert not (tmp_path / CLEAN_SHUTDOWN).exists()


def test_each_device_gets_its_own_flush(drive, monkeypatch):
    with monkeypatch.context() as patch, system.shared_drive_flush():
        patch.setattr(os, "fstat", lambda fd: SimpleNamespace(st_dev=fd, st_ino=fd))
        for fd in (1, 2, 1, 2):
            system.sync_file(fd)
    assert drive.flushes == 2


def test_without_a_free_descriptor_the_drive_is_flushed_immediately(drive, monkeypatch):
    def fail(fd):
        raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))

    with monkeypatch.context() as patch, system.shared_drive_flush():
        patch.setattr(os, "dup", fail)
        system.sync_file(1)
        assert drive.flushes == 1
