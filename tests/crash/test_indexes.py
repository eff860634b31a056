"""A start skips flushed segments, so their indexes must be complete after a power failure, or be rebuilt."""

from itertools import product
from pathlib import Path

import pytest

from pykbroker.broker.log.closed_logs import close_all
from pykbroker.record.control import end_transaction_batch
from tests.crash.broker.disk import Disk
from tests.support.topic_logs import NOW, append, batch, open_log

INDEXES = (".index", ".timeindex", ".txnindex")
# Values of index.interval.bytes. The offset index stays empty with the first, as in a small segment.
SPARSE, DENSE = 4096, 100


class History:
    """One log on a simulated disk. Each public method without arguments is a step. Every append is flushed."""

    def __init__(self, root: Path, interval: int) -> None:
        self.root, self.interval, self.time, self.is_clean = root, interval, NOW, False
        (root / "live" / "t-0").mkdir(parents=True)
        self.disk = Disk(root / "live")
        self._open(clean=True, recovery_point=0)

    def _open(self, **state) -> None:
        self.log = open_log(self.root / "live" / "t-0", files=self.disk, index_interval_bytes=self.interval, **state)
        self.is_clean = False

    def write(self) -> None:
        for _ in range(3):
            self.time += 1
            append(self.log, batch([self.time]))
        self.log.flush()

    def abort(self) -> None:
        self.time += 1
        producer = {"producer_id": self.time, "producer_epoch": 0}
        append(self.log, batch([self.time], base_sequence=0, is_transactional=True, **producer))
        append(self.log, end_transaction_batch(commit=False, coordinator_epoch=0, timestamp=self.time, **producer))
        self.log.flush()

    def truncate(self) -> None:
        self.log.truncate_to(self.log.log_end_offset - 2)

    def roll(self) -> None:
        self.log.roll(NOW)

    def seal(self) -> None:
        """Does the part of a roll that precedes its sync."""
        self.log.producer_state.take_snapshot()
        self.log.active.seal()

    def stop(self) -> None:
        close_all([self.log])
        self.is_clean = True

    def start(self) -> None:
        """Opens the log again. Without stop(), that follows a kill."""
        self._open(clean=self.is_clean, recovery_point=self.log.recovery_point)

    def writeback(self) -> None:
        self.disk.sync()

    def after_power_failures(self, state):
        """Yields the log for each choice of the indexes and the directory that lose their unsynced changes."""
        folder, outcomes = state.now["t-0"], set()
        for names, *losses in product((folder.now, folder.durable), *(("", suffix) for suffix in INDEXES)):
            outcomes.add(
                tuple(
                    (name, file.durable if Path(name).suffix in filter(None, losses) else _whole(file))
                    for name, file in sorted(names.items())
                )
            )
        for files in sorted(outcomes):
            copy = self.root / str(len(list(self.root.iterdir()))) / "t-0"
            copy.mkdir(parents=True)
            for name, data in files:
                (copy / name).write_bytes(data)
            yield open_log(
                copy, clean=self.is_clean, recovery_point=self.log.recovery_point, index_interval_bytes=self.interval
            )


def _whole(file) -> bytes:
    return bytes(file.after(len(file.pending)))


def indexed(log):
    """Returns the first segment's aborted transactions, and the last entries of its other indexes."""
    first = log.segments[0]
    return first.transaction_index.entries, first.time_index.last(), first.offset_index.last()


@pytest.mark.parametrize("last_step", ["roll", "stop"])
@pytest.mark.parametrize(
    ("steps", "interval"),
    [
        ("write", SPARSE),
        ("write stop writeback start write", SPARSE),  # the time index has an older entry
        ("write stop writeback start write start", SPARSE),  # recovery replaces the index files
        ("abort start", SPARSE),  # recovery writes the transaction index again
        ("write abort", SPARSE),  # the transaction index is newer than the directory's sync
        ("write abort truncate", SPARSE),
        ("write write seal start", DENSE),  # recovery finds nothing to change in the unsynced indexes
    ],
)
def test_indexes_are_complete_after_a_power_failure(steps: str, interval: int, last_step: str, tmp_path: Path) -> None:
    history = History(tmp_path, interval)
    for step in (*steps.split(), last_step):
        getattr(history, step)()
    for log in history.after_power_failures(history.disk.state()):
        assert indexed(log) == indexed(history.log)


def states_during(history: History, step) -> list:
    """Runs `step`, and returns the state of the disk before each change."""
    states = []
    history.disk.before_change = lambda: states.append(history.disk.state())
    step()
    history.disk.before_change = lambda: None
    return states


@pytest.mark.slow
def test_interrupted_truncation_keeps_the_aborted_transactions_of_the_remaining_batches(tmp_path: Path) -> None:
    history = History(tmp_path, DENSE)
    for step in (history.write, history.abort, history.stop, history.writeback, history.start):
        step()
    states = states_during(history, history.truncate)
    history.log.recovery_point = 5  # the checkpoint is written after the truncation
    logs = [log for state in states for log in history.after_power_failures(state)]
    assert {(log.log_end_offset, len(log.aborted_transactions(0, 5))) for log in logs} == {(5, 1), (3, 0)}


def test_offset_index_is_not_synced_before_the_time_index(tmp_path: Path) -> None:
    """Only the batches after the offset index's last entry are compared with the time index."""
    history = History(tmp_path, DENSE)
    history.write()
    history.write()
    folders = [state.now["t-0"].now for state in states_during(history, history.roll)]
    sizes = [tuple(len(folder[f"{0:020}{suffix}"].durable) for suffix in INDEXES[:2]) for folder in folders]
    assert list(dict.fromkeys(sizes)) == [(8, 12), (8, 60), (40, 60)]


def test_first_seal_of_a_small_segment_syncs_no_index(tmp_path: Path) -> None:
    history = History(tmp_path, SPARSE)
    history.write()
    history.roll()
    assert history.disk.state().now["t-0"].now[f"{0:020}.timeindex"].durable == b""


@pytest.mark.parametrize("is_clean", [True, False])
def test_stale_time_index_of_an_earlier_release_changes_no_result(is_clean: bool, tmp_path: Path) -> None:
    history = History(tmp_path, SPARSE)
    for step in (history.write, history.stop, history.start, history.write, history.roll, history.stop):
        step()
    path = Path(history.log.segments[0].path(".timeindex"))
    path.write_bytes(path.read_bytes()[:12])
    log = open_log(path.parent, clean=is_clean, recovery_point=6, retention_ms=100)
    log.update_high_watermark(6)
    assert [log.offset_for_timestamp(NOW + 1 + offset).offset for offset in range(6)] == list(range(6))
    assert log.offset_of_max_timestamp().offset == 5
    assert [log.delete_old_segments(NOW + age) for age in (106, 107)] == [0, 1]
