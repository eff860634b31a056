"""Moving a log between directories, and choosing between two copies. A crash at any step leaves one complete log."""

import errno
import itertools
import os
from pathlib import Path

import pytest

from pykbroker.broker.log.directory.log_copy import CopyError
from pykbroker.broker.log.directory.log_dir import RENAME_JOURNAL
from pykbroker.broker.log.directory.saved_copies import save_copy
from pykbroker.broker.log.files import Buffer
from pykbroker.broker.log.log_manager import LogDirectory, LogManager
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.clock import ManualClock
from pykbroker.ids import DIRECTORY_UNASSIGNED, TopicPartition, Uuid
from tests.support.topic_logs import NOW, Unsynced, append, batch, read_all, topic_config

TP = TopicPartition("t", 0)
TOPIC_ID = Uuid.parse("PEXy-nNgToGi2RBdUPHsjQ")
CONFIG = topic_config(segment_bytes=1000, index_interval_bytes=200)


class Killed(Exception):
    """Simulates the death of the process."""


class KillingFiles(Unsynced):
    """Raises Killed before the n-th write, rename or unlink."""

    def __init__(self, calls: int = -1) -> None:
        self.calls = calls

    def _step(self) -> None:
        self.calls -= 1
        if self.calls == 0:
            raise Killed

    def pwrite(self, fd: int, data: Buffer, position: int) -> int:
        self._step()
        return super().pwrite(fd, data, position)

    def rename(self, old: str, new: str) -> None:
        self._step()
        super().rename(old, new)

    def unlink(self, path: str) -> None:
        self._step()
        super().unlink(path)


class TwoDirectories:
    def __init__(self, folder: Path, files: Unsynced | None = None) -> None:
        self.folder = folder
        self.manager = self.start(files or Unsynced())

    def start(self, files: Unsynced, assigned: int | None = None) -> LogManager:
        """Starts a log manager. `assigned` is the directory number that the metadata has for the partition."""
        paths = [str(self.folder / "one"), str(self.folder / "two")]
        self.manager = LogManager(paths, clock=ManualClock(wall_ms=NOW), files=files)
        self.manager.open(node_id=1, cluster_id=None, new_cluster_id=lambda: "cluster")
        directory = DIRECTORY_UNASSIGNED if assigned is None else self.directory(assigned).id
        self.manager.load(lambda topic: CONFIG, lambda tp: directory)
        return self.manager

    def restart(self, assigned: int | None = None, *, clean: bool = False) -> LogManager:
        self.manager.shutdown(5) if clean else self.manager.release()
        return self.start(Unsynced(), assigned)

    def directory(self, number: int) -> LogDirectory:
        return self.manager.directories[number - 1]

    def create(self, batches: int) -> UnifiedLog:
        log = self.manager.create(TP, TOPIC_ID, CONFIG, self.directory(1).id)
        for number in range(batches):
            append(log, batch((NOW + number,)))
        return log

    def move(self, to: int = 2) -> UnifiedLog:
        copy = self.manager.begin_copy(TP, self.directory(to))
        while (copying := copy.next_round()) is not None:
            copying.job()
            copy.copied(copying)
        return self.manager.replace(copy, self.directory(to))

    @property
    def log(self) -> UnifiedLog:
        log = self.manager.get(TP)
        assert log is not None
        return log

    def place(self) -> int:
        directory = self.manager.directory_of(TP)
        assert directory is not None
        return self.manager.directories.index(directory) + 1

    def names(self, number: int) -> set[str]:
        """Returns the partition's folder names in directory `number`, except those marked for deletion."""
        names = os.listdir(self.folder / ("one" if number == 1 else "two"))
        return {name for name in names if name.startswith("t-0") and not name.endswith("-delete")}


@pytest.fixture
def store(tmp_path: Path) -> TwoDirectories:
    return TwoDirectories(tmp_path)


def contents(log: UnifiedLog) -> list[bytes]:
    return [data for _, data in read_all(log)]


def test_moved_log_keeps_its_records_and_accepts_appends(store: TwoDirectories) -> None:
    old = store.create(30)
    old.increment_log_start_offset(11)
    before = contents(old)
    new = store.move()
    assert (contents(new), new.high_watermark, new.log_start_offset) == (before, 30, 11)
    assert (store.place(), store.names(1), store.names(2)) == (2, set(), {"t-0"})
    append(new, batch())
    for clean in (True, False):
        manager = store.restart(2, clean=clean)
        assert (store.place(), store.log.log_start_offset, store.log.log_end_offset) == (2, 11, 31)
        assert contents(store.log)[: len(before)] == before
        assert manager.interrupted_copies == {}
    store.move(1)
    assert (store.place(), store.names(1), store.names(2)) == (1, {"t-0"}, set())
    assert contents(store.log)[: len(before)] == before


def test_error_on_the_replaced_log_takes_no_directory_offline(store: TwoDirectories) -> None:
    old = store.create(3)
    store.move()
    with pytest.raises(OSError, match="No such file"):
        old.roll(NOW + 1)
    old.on_io_error(OSError("of a log that is gone"))
    assert all(directory.is_online for directory in store.manager.directories)


@pytest.mark.slow
@pytest.mark.parametrize("assigned", [1, 2, None])
def test_move_survives_a_kill_at_any_step(tmp_path: Path, assigned: int | None) -> None:
    """Normally the metadata assigns directory 2 before the swap. The other cases arise with an old metadata.version."""
    step, survived = 0, False
    while not survived:
        step += 1
        store = TwoDirectories(tmp_path / str(step), KillingFiles())
        old = store.create(12)
        old.increment_log_start_offset(4)
        store.manager.checkpoint_log_start_offsets()
        before = contents(old)
        store.manager.files = old.files = KillingFiles(step)
        try:
            store.move()
            survived = True
        except Killed:
            pass
        manager = store.restart(assigned)
        assert (contents(store.log), store.log.log_start_offset) == (before, 4), step
        assert len(store.names(1) | store.names(2)) == 1, step
        assert store.names(store.place()) == {"t-0"}
        assert set(manager.interrupted_copies) <= {TP}
        if manager.interrupted_copies:
            assert (store.place(), manager.interrupted_copies[TP]) == (1, store.directory(2))
        manager.release()
    assert step > 10


def test_assigned_directory_wins_if_both_logs_are_complete(store: TwoDirectories) -> None:
    """A kill between the two renames leaves two complete logs."""
    for assigned in (2, 1):
        store.create(5)
        duplicate_log(store, longer=False)
        store.restart(assigned)
        assert (store.place(), store.names(3 - assigned)) == (assigned, set())
        store.manager.delete(TP)


def test_longer_log_wins_without_an_assignment(store: TwoDirectories) -> None:
    store.create(5)
    duplicate_log(store, longer=True)
    store.restart(None)
    assert (store.place(), store.log.log_end_offset) == (2, 5)
    assert store.names(1) == set()


def duplicate_log(store: TwoDirectories, longer: bool) -> None:
    """Creates a second copy of the log in directory two. If `longer` is true, truncates the original."""
    copy = store.manager.begin_copy(TP, store.directory(2))
    while (copying := copy.next_round()) is not None:
        copying.job()
        copy.copied(copying)
    copy.finish()
    os.rename(copy.directory, store.folder / "two" / "t-0")
    if longer:
        store.log.truncate_to(3)


def start_without_directory_one(store: TwoDirectories, topic_id: Uuid = TOPIC_ID) -> UnifiedLog:
    """Returns the empty log that such a start creates in directory two."""
    store.manager.shutdown(5)
    store.manager = LogManager([str(store.folder / "two")], clock=ManualClock(wall_ms=NOW), files=Unsynced())
    store.manager.open(node_id=1, cluster_id=None, new_cluster_id=lambda: "cluster")
    store.manager.load(lambda topic: CONFIG)
    return store.manager.create(TP, topic_id, CONFIG)


def strays(store: TwoDirectories) -> list[Path]:
    return list(store.folder.glob("*/t-0.*-stray"))


def stored_bytes(path: Path | str) -> bytes:
    return b"".join(file.read_bytes() for file in sorted(Path(path).glob("*.log")))


@pytest.mark.parametrize("copied", [0, 17], ids=["empty", "beginning"])
def test_returned_log_is_served_if_it_continues_the_assigned_one(store: TwoDirectories, copied: int) -> None:
    old = store.create(30)
    old.increment_log_start_offset(11)
    before = contents(old)
    new = start_without_directory_one(store)
    for number in range(copied):
        append(new, batch((NOW + number,)))
    store.restart(2, clean=True)
    assert (store.place(), store.names(1), store.names(2)) == (1, {"t-0"}, set())
    assert (contents(store.log), store.log.log_start_offset, store.log.high_watermark) == (before, 11, 30)


def test_returned_log_is_deleted_if_the_assigned_one_has_its_records(store: TwoDirectories) -> None:
    store.create(20)
    new = start_without_directory_one(store)
    for number in range(30):
        append(new, batch((NOW + number,)))
    store.restart(2, clean=True)
    assert (store.place(), store.names(1)) == (2, set())


@pytest.mark.parametrize("written", [1, 20, 30])
@pytest.mark.parametrize("assigned", [1, 2, None])
def test_two_logs_with_different_records_both_stay(store: TwoDirectories, written: int, assigned: int | None) -> None:
    old, new = store.create(20), start_without_directory_one(store)
    for number in range(written):
        append(new, batch((NOW + 100 + number,)))
    records = [stored_bytes(old.directory), stored_bytes(new.directory)]
    assert store.restart(assigned, clean=True).has_new_strays
    served = assigned or (2 if written > 20 else 1)
    assert (store.place(), stored_bytes(store.log.directory)) == (served, records.pop(served - 1))
    assert [stored_bytes(path) for path in strays(store)] == records


def test_returned_log_of_an_earlier_topic_does_not_replace_an_empty_one(store: TwoDirectories) -> None:
    store.create(3)
    start_without_directory_one(store, topic_id := Uuid.random())
    store.restart(2, clean=True)
    assert (store.log.topic_id, len(strays(store))) == (topic_id, 1)


def test_second_log_stays_if_only_it_has_a_saved_copy(store: TwoDirectories) -> None:
    saved = Path(save_copy(store.manager.files, store.create(5).directory, 0, [("0.log", [b"records"])], "a repair"))
    duplicate_log(store, longer=False)
    store.restart(2)
    assert [(path / saved.name).exists() for path in strays(store)] == [True]


FUTURE = "t-0.0123456789abcdef0123456789abcdef-future"


def leave_future_log(store: TwoDirectories) -> None:
    copy = store.manager.begin_copy(TP, store.directory(2))
    copy.finish()
    os.rename(copy.directory, store.folder / "two" / FUTURE)


def test_interrupted_copy_restarts_from_the_beginning(store: TwoDirectories) -> None:
    store.create(3)
    leave_future_log(store)
    manager = store.restart(2, clean=True)
    assert manager.interrupted_copies == {TP: store.directory(2)}
    assert (store.place(), store.names(2)) == (1, set())


@pytest.mark.parametrize(("assigned", "is_taken"), [(2, True), (1, False), (None, False)])
def test_future_log_without_its_original_is_used_only_if_assigned(
    store: TwoDirectories, assigned: int | None, is_taken: bool
) -> None:
    """Kafka renames in the opposite order, so a crash there leaves this state. So does a replaced disk."""
    store.create(3)
    leave_future_log(store)
    store.manager.delete(TP)
    manager = store.restart(assigned)
    assert manager.interrupted_copies == {}
    assert store.names(2) == ({"t-0"} if is_taken else set())
    assert (manager.get(TP) is not None) == is_taken
    if is_taken:
        assert store.log.log_end_offset == 3


def broken(*_: object) -> None:
    raise OSError(5, "broken")


@pytest.mark.parametrize("method", ["rename", "fsync_directory"])
def test_a_swap_that_fails_leaves_the_old_log(
    store: TwoDirectories, monkeypatch: pytest.MonkeyPatch, method: str
) -> None:
    old = store.create(3)
    copy = store.manager.begin_copy(TP, store.directory(2))
    monkeypatch.setattr(store.manager.files, method, broken)
    with pytest.raises(CopyError):
        store.manager.replace(copy, store.directory(2))
    assert (store.manager.get(TP), store.place()) == (old, 1)
    assert contents(old)


def test_new_log_goes_to_the_assigned_or_preferred_directory(store: TwoDirectories) -> None:
    def place(index: int, assigned: Uuid = DIRECTORY_UNASSIGNED) -> LogDirectory | None:
        tp = TopicPartition("new", index)
        store.manager.create(tp, TOPIC_ID, CONFIG, assigned)
        return store.manager.directory_of(tp)

    one, two = store.manager.directories
    store.manager.preferred = {TopicPartition("new", index): two for index in (0, 1, 2)}
    assert place(0) is two
    assert place(1) is two, "though it has more logs"
    assert place(2, one.id) is one, "what the cluster knows comes first"
    assert store.manager.preferred == {}
    assert place(3) is one


class LayerFiles(KillingFiles):
    """Renames no directory, like overlayfs in an image's layer. It is also killed around changes to directories."""

    def rename(self, old: str, new: str) -> None:
        if os.path.isdir(old):
            raise OSError(errno.EXDEV, os.strerror(errno.EXDEV))
        super().rename(old, new)

    def fsync_directory(self, path: str) -> None:
        self._step()

    def remove_tree(self, path: str) -> None:
        for file in sorted(Path(path).glob("*.*")):
            self.unlink(str(file))
        self._step()
        super().remove_tree(path)


@pytest.mark.slow
@pytest.mark.parametrize("change", ["delete", "mark_stray", "adopt_future"])
def test_a_kill_during_a_rename_in_a_layer_leaves_no_partial_log(tmp_path: Path, change: str) -> None:
    for calls in itertools.count(1):
        store = TwoDirectories(tmp_path / str(calls), files := LayerFiles())
        path = Path(store.create(30).directory)
        (path / "notes").mkdir()
        (path / "notes" / "own.log").write_bytes(b"a user's file")
        before = {file.name: file.read_bytes() for file in path.rglob("*.log")}
        files.calls = calls
        try:
            if change == "adopt_future":
                store.manager.release()
                path.rename(path.with_name(FUTURE))
                store.start(files, 1)
            else:
                getattr(store.manager, change)(TP)
        except Killed:
            store.manager.release()
            store.start(LayerFiles(), 1)
        assert store.directory(1).is_online
        store.manager.release()
        left = [{file.name: file.read_bytes() for file in each.rglob("*.log")} for each in path.parent.glob("t-0*")]
        assert left == ([] if change == "delete" and not path.exists() else [before])
        assert not (path.parent / RENAME_JOURNAL).exists()
        if files.calls > 0:
            break
    assert calls > 10
    assert path.exists() == (change == "adopt_future")


@pytest.mark.parametrize("journal", [b"", b"/t-0.1-delete", b"t-0/t-0.\0\0"])
def test_a_damaged_rename_journal_changes_no_log(store: TwoDirectories, journal: bytes) -> None:
    store.create(3)
    (store.folder / "one" / RENAME_JOURNAL).write_bytes(journal)
    store.restart()
    assert (store.directory(1).is_online, store.names(1)) == (False, {"t-0"})
