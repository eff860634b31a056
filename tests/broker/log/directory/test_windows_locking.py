"""With Windows file locking, open or held files cause no data loss and take no log directory offline."""

import math
import os
from pathlib import Path

import pytest
import trio

from pykbroker.broker.log.directory.log_copy import CopyError
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.held_files import HeldForNow
from pykbroker.broker.log.housekeeping_loop import unlink
from pykbroker.broker.log.leader_epochs import LeaderEpochFileCache
from pykbroker.broker.raft.quorum import quorum_state
from pykbroker.ids import Uuid
from tests.broker.log.cleaner import test_cleaner_loop as cleaning
from tests.broker.log.cleaner.cleaners import clean, records
from tests.broker.log.cleaner.test_swap import fill, reopen
from tests.broker.log.test_log_manager import RECOVERY, START, TP, WATERMARK, LogStore
from tests.broker.log.windows_files import windows
from tests.support.topic_logs import NOW, append, batch

__all__ = ["windows"]


@pytest.fixture
def store(windows, tmp_path):
    store = LogStore(tmp_path / "a", tmp_path / "b")
    store.create(batches=3)
    yield store
    assert store.failed == []


def folders(store):
    store.manager.remove_deleted_directories(math.inf)
    return [path.name for root in store.paths for path in root.iterdir() if path.is_dir()]


def test_topic_can_be_recreated_while_a_client_reads_the_old_log(store):
    reading = store.manager.get(TP).active.file
    before = os.pread(reading.fileno(), 1000, 0)
    store.manager.delete(TP)
    assert store.manager.create(TP, Uuid.random(), store.config).log_end_offset == 0
    assert folders(store) == ["t-0"]
    assert os.pread(reading.fileno(), 1000, 0) == before


@pytest.mark.parametrize("restarts", [False, True])
def test_topic_can_be_recreated_once_another_program_releases_its_file(store, windows, restarts):
    held = store.manager.get(TP).active.path(".log")
    windows.hold(held)
    store.manager.delete(TP)
    if restarts:
        assert store.restart(clean=False).get(TP) is None
    with pytest.raises(HeldForNow):
        store.create()
    windows.let_go(held)
    store.manager.retry_held()
    assert folders(store) == []
    store.create()
    assert store.restart().get(TP).log_end_offset == 0


def test_a_held_index_stops_neither_appends_nor_the_deletion(store, windows):
    log = store.manager.get(TP)
    windows.hold(log.active.path(".index"))
    while len(log.active.offset_index) < 2:
        append(log, batch())
    store.manager.delete(TP)
    windows.held.clear()
    store.manager.retry_held()
    assert folders(store) == []


def test_stray_log_with_a_held_file_keeps_all_its_files(store, windows):
    log = store.manager.get(TP)
    names = set(os.listdir(log.directory))
    windows.hold(log.active.path(".log"))
    store.manager.mark_stray(TP)
    windows.held.clear()
    store.restart()
    (stray,) = folders(store)
    assert set(os.listdir(store.paths[0] / stray)) == names


def test_a_log_moves_away_from_a_held_file_but_not_back_onto_it(store, windows):
    def move(index):
        target = store.manager.directories[index]
        copy = store.manager.begin_copy(TP, target)
        assert copy.next_round() is None
        store.manager.replace(copy, target)

    log = store.manager.get(TP)
    windows.hold(f"{log.directory}/partition.metadata")
    move(1)
    with pytest.raises(CopyError, match="Another program"):
        move(0)
    assert store.restart().get(TP).log_end_offset == log.log_end_offset


def test_topic_can_be_recreated_during_a_move(store):
    manager = store.manager
    manager.get(TP).roll(NOW)
    copy = manager.begin_copy(TP, manager.directories[1])
    steps = copy.next_round().steps
    next(steps)  # opens a file in both directories
    manager.delete(TP)
    manager.schedule_path_deletion(copy.directory, TP, manager.directories[1])
    store.create()
    assert folders(store) == ["t-0"]
    assert store.restart().get(TP).log_end_offset == 0


def test_held_offset_checkpoints_lose_no_update(store, windows):
    log = store.restart().get(TP)
    for name in (RECOVERY, START, WATERMARK):
        windows.hold(store.paths[0] / name)
    log.update_high_watermark(log.log_end_offset)
    log.increment_log_start_offset(1)
    again = store.restart().get(TP)
    assert (again.log_start_offset, again.high_watermark) == (1, log.log_end_offset)


def test_held_leader_epoch_checkpoint_loses_no_update(windows, tmp_path):
    epochs = LeaderEpochFileCache(Files(), str(tmp_path))
    epochs.assign(1, 0)
    windows.hold(epochs.path)
    epochs.assign(2, 5)
    assert LeaderEpochFileCache(Files(), str(tmp_path)).entries == [(1, 0), (2, 5)]
    windows.let_go(epochs.path)
    epochs.assign(3, 7)
    assert [path.read_text() for path in tmp_path.iterdir()] == ["0\n3\n1 0\n2 5\n3 7\n"]


def test_held_quorum_state_loses_no_vote(windows, tmp_path):
    quorum_state.write(str(tmp_path), quorum_state.QuorumState(1, 1))
    windows.hold(tmp_path / "quorum-state")
    voted = quorum_state.QuorumState(-1, 2, voted_id=3)
    quorum_state.write(str(tmp_path), voted)
    assert quorum_state.read(str(tmp_path)) == voted


@pytest.mark.parametrize(("suffix", "going"), [(".log", 1), (".index", 1), (".snapshot", 3)])
def test_retention_leaves_held_files_for_later(store, windows, suffix, going):
    log = store.manager.get(TP)
    for _ in range(3):
        log.roll(NOW)
        append(log, batch())
    held = Path(log.segments[1].path(suffix))
    windows.hold(held)
    assert log.remove_segments(log.segments[:-1], NOW) == going
    doomed = log.take_due_deletions(math.inf)
    windows.hold(doomed[0])
    trio.run(unlink, log, doomed)
    assert log.take_due_deletions(math.inf) == doomed[:1]
    assert held.exists()
    windows.let_go(held)
    log = store.restart().get(TP)  # with the .deleted file still held
    log.remove_segments(log.segments, NOW)
    assert not held.exists()


def test_cleaner_does_not_swap_a_held_segment(windows, tmp_path):
    log = fill(tmp_path / "t-0")
    log.flush()
    before = records(log)
    windows.hold(log.segments[0].path(".timeindex"))
    with pytest.raises(HeldForNow, match="a segment open"):
        clean(log)
    windows.held.clear()
    assert records(log) == before
    clean(log)
    assert records(reopen(tmp_path / "t-0")) == records(log) != before


async def test_topic_can_be_recreated_while_the_old_log_is_cleaned(windows, tmp_path):
    store = LogStore(tmp_path / "data", cleanup_policy=["compact"], segment_bytes=200)
    cleaning.fill(store)
    paused = cleaning.Paused(store)
    async with trio.open_nursery() as nursery:
        await paused.begin(nursery)
        try:
            store.manager.delete(TP)
            cleaning.fill(store, records=2)
        finally:
            paused.go_on.set()
    assert (store.failed, folders(store)) == ([], ["t-0"])
    assert cleaning.offsets(store.restart().get(TP)) == [0, 1]


def test_remove_tree_deletes_read_only_snapshots(windows, tmp_path):
    (tmp_path / "0.checkpoint").touch(0o400)
    Files().remove_tree(str(tmp_path))
    assert not tmp_path.exists()
