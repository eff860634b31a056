"""A damaged batch in flushed data takes no directory offline, at a start after a kill or in a move."""

from pathlib import Path

import pytest

from pykbroker.broker.log.directory.log_copy import CopyError, LogCopy
from pykbroker.broker.log.unified_log import UnifiedLog
from tests.broker.log.directory.test_log_copy import run
from tests.broker.log.producer.test_earlier_batches import send
from tests.broker.log.test_log_manager import TP, LogStore

BATCHES = 10
LENGTHS = pytest.mark.parametrize("length", [3, 100, 300, 1 << 20, -1])


def damaged(store: LogStore, length: int, *, is_sealed: bool = True) -> UnifiedLog:
    """Returns a flushed log of an idempotent producer, whose second batch has a wrong length."""
    store.create()
    log = store.manager.get(TP)
    for number in range(BATCHES):
        send(log, 2 * number)
    with open(log.active.path(".log"), "r+b") as file:
        file.seek(log.active.size // BATCHES + 8)
        file.write(length.to_bytes(4, signed=True))
    if is_sealed:
        log.roll(0)
    log.flush()
    store.manager.checkpoint_recovery_points()
    return log


def assert_retries_are_recognised(log: UnifiedLog) -> None:
    retried = list(range(2 * (BATCHES - 5), 2 * BATCHES, 2))
    assert [send(log, sequence) for sequence in retried] == retried
    assert log.log_end_offset == 2 * BATCHES


def copied(store: LogStore) -> LogCopy:
    copy = store.manager.begin_copy(TP, store.manager.directories[1])
    run(copy)
    return copy


@LENGTHS
def test_a_start_after_a_kill_recognises_retries_of_the_batches_after_the_damage(tmp_path: Path, length: int) -> None:
    store = LogStore(tmp_path / "data")
    damaged(store, length)
    assert_retries_are_recognised(store.restart(clean=False).get(TP))
    store.manager.release()


@LENGTHS
def test_a_replica_with_a_damaged_sealed_segment_moves(tmp_path: Path, length: int) -> None:
    store = LogStore(tmp_path / "data", tmp_path / "other")
    damaged(store, length)
    assert_retries_are_recognised(store.manager.replace(copied(store), store.manager.directories[1]))
    store.manager.release()


def test_a_copy_that_cannot_replace_its_log_can_be_deleted(tmp_path: Path) -> None:
    """The copy's active segment is recovered, so it ends at the damage."""
    store = LogStore(tmp_path / "data", tmp_path / "other")
    log, target = damaged(store, 3, is_sealed=False), store.manager.directories[1]
    copy = copied(store)
    with pytest.raises(CopyError, match="copy ends at 2, source at 20"):
        store.manager.replace(copy, target)
    store.manager.schedule_path_deletion(copy.directory, TP, target)
    assert not store.failed
    assert store.manager.get(TP) is log
    assert [path.suffix[-7:] for path in store.paths[1].glob("t-0*")] == ["-delete"]
    store.manager.release()
