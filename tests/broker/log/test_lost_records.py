"""Recovery ends a log at a hole or at damage, sets the rest aside, and keeps the gaps that are no loss."""

import os
import shutil
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from random import Random
from typing import Any
from zipfile import ZipFile

import pytest

from pykbroker.broker.log.directory.saved_copies import copies_in
from pykbroker.broker.log.follower_append import append_as_follower
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.record.batch import iterate_batches
from tests.broker.log.cleaner.cleaners import batches, clean, committed, end_transaction, keyed, put, put_transactional
from tests.broker.log.test_log_manager import RECOVERY, TP, LogStore
from tests.crash.faulty_files import Crash, FaultyFiles
from tests.support.topic_logs import NOW, append, batch, open_log

SIZE = len(batch())
COMPACT: dict[str, Any] = {"cleanup_policy": ["compact"]}


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    return tmp_path / "t-0"


def segment(folder: Path, base: int, suffix: str = ".log") -> Path:
    return folder / f"{base:020d}{suffix}"


def three_segments(folder: Path, **config: Any) -> UnifiedLog:
    """Writes the offsets 0 to 8, three in each segment."""
    log = open_log(folder, segment_bytes=3 * SIZE, **config)
    for _ in range(9):
        append(log, batch())
    return log


def flip(path: Path, position: int) -> None:
    data = bytearray(path.read_bytes())
    data[position] ^= 1
    path.write_bytes(data)


def offsets(log: UnifiedLog) -> list[int]:
    return [header.base_offset for header, _ in batches(log)]


def saved(folder: Path) -> dict[str, bytes]:
    """Returns the members of all copies."""
    members = {}
    for copy in copies_in(str(folder)):
        with ZipFile(copy.path) as archive:
            members.update({name: archive.read(name) for name in archive.namelist()})
    return members


def saved_offsets(folder: Path) -> list[int]:
    return sorted(header.base_offset for data in saved(folder).values() for header, _ in iterate_batches(data))


@pytest.mark.parametrize("config", [{}, COMPACT])
@pytest.mark.parametrize(
    ("lose", "end"),
    [(lambda path: os.truncate(path, SIZE), 4), (lambda path: os.truncate(path, 0), 3), (os.unlink, 3)],
    ids=["tail", "content", "file"],
)
def test_log_ends_at_a_hole(
    lose: Callable[[Path], None], end: int, config: dict[str, Any], folder: Path, caplog: pytest.LogCaptureFixture
) -> None:
    three_segments(folder, **config)
    lose(segment(folder, 3))
    log = open_log(folder, clean=False, recovery_point=3, **config)
    assert (offsets(log), log.log_end_offset, saved_offsets(folder)) == (list(range(end)), end, [6, 7, 8])
    (copy,) = copies_in(str(folder))
    assert f"offsets {end} to 5 are missing" in copy.reason
    assert copy.path in caplog.text


def test_lost_abort_marker_does_not_expose_its_records(folder: Path) -> None:
    log = open_log(folder)
    put_transactional(log, 9, (b"aborted", b""))
    size = log.size
    end_transaction(log, 9, commit=False)
    log.roll(NOW)
    put_transactional(log, 9, (b"committed", b""), sequence=1)
    end_transaction(log, 9, commit=True)
    os.truncate(segment(folder, 0), size)
    log = open_log(folder, clean=False)
    log.update_high_watermark(log.log_end_offset)
    assert [record.key for record in committed(log) if record.offset < log.last_stable_offset] == []


@pytest.mark.parametrize("known", [{"recovery_point": 6}, {"log_start_offset": 6}, {"clean": True}])
def test_gap_that_a_checkpoint_explains_is_kept(known: dict[str, Any], folder: Path) -> None:
    three_segments(folder).close()
    os.truncate(segment(folder, 3), SIZE)
    segment(folder, 3, ".index").unlink()
    log = open_log(folder, **{"clean": False, **known})
    assert (log.log_end_offset, saved(folder)) == (9, {})


def test_gap_below_the_cleaners_checkpoint_is_kept(tmp_path: Path) -> None:
    store = LogStore(tmp_path, segment_bytes=3 * SIZE)
    store.create(batches=9)
    os.truncate(segment(tmp_path / "t-0", 3), SIZE)
    (tmp_path / "cleaner-offset-checkpoint").write_text("0\n1\nt 0 6\n")
    assert [log.log_end_offset for log in store.restart(clean=False).all()] == [9]


@pytest.mark.parametrize("keys", [b"abcbef", b"aaaaaa", b"abcdae"])
def test_compacted_log_is_kept_without_any_checkpoint(keys: bytes, folder: Path) -> None:
    """The topic is no longer compacted either, so only the batches show why offsets are missing."""
    log = open_log(folder, segment_bytes=3 * len(keyed((b"k", b"v"))), **COMPACT)
    for key in keys + b"wxyz":
        put(log, (bytes([key]), b"v"))
    clean(log)
    assert len(offsets(log)) < log.log_end_offset
    assert offsets(open_log(folder, clean=False)) == offsets(log)


def test_damaged_base_offset_after_a_hole_does_not_pass_for_compaction(folder: Path) -> None:
    three_segments(folder)
    os.truncate(segment(folder, 3), SIZE)
    flip(segment(folder, 6), SIZE + 6)  # the offset 7 becomes 263, so the offset 8 is out of order
    log = open_log(folder, clean=False, recovery_point=3)
    assert (offsets(log), saved_offsets(folder)) == ([0, 1, 2, 3], [6, 8, 263])


@pytest.mark.parametrize("later", [10, 2**32])
def test_follower_of_a_compacted_topic_leaves_no_hole(later: int, folder: Path) -> None:
    log = open_log(folder, segment_bytes=SIZE)
    for offset in (0, later):
        append_as_follower(log, batch(base_offset=offset, leader_epoch=0), NOW)
    assert offsets(open_log(folder, clean=False)) == [0, later]


def test_deleted_records_are_flushed_with_the_later_ones(folder: Path) -> None:
    """Their deletion is not checkpointed yet, so their loss would be a hole before flushed records."""
    folder.mkdir()
    files = FaultyFiles(folder.parent, Random(1))
    log = three_segments(folder, files=files)
    log.increment_log_start_offset(7)
    log.flush()
    files.cut()
    assert offsets(open_log(folder, clean=False)) == list(range(9))


@pytest.mark.parametrize("position", [9, 16, SIZE - 2], ids=["length", "magic", "value"])
@pytest.mark.parametrize("base", [0, 6])
def test_records_after_a_flipped_bit_are_set_aside(base: int, position: int, folder: Path) -> None:
    three_segments(folder)
    flip(segment(folder, base), SIZE + position)
    before = b"".join(path.read_bytes() for path in sorted(folder.glob("*.log")))
    log = open_log(folder, clean=False)
    assert log.log_end_offset == base + 1
    assert b"".join([*(data for _, data in batches(log)), *saved(folder).values()]) == before


@pytest.mark.parametrize(("recovery_point", "is_saved"), [(8, False), (9, True)])
def test_torn_tail_is_saved_only_if_it_was_flushed(recovery_point: int, is_saved: bool, folder: Path) -> None:
    three_segments(folder)
    os.truncate(segment(folder, 6), 3 * SIZE - 5)
    log = open_log(folder, clean=False, recovery_point=recovery_point)
    assert (log.log_end_offset, bool(saved(folder))) == (8, is_saved)


@pytest.mark.parametrize("base", [3, 6])
def test_zeros_after_a_whole_segment_are_no_loss(base: int, folder: Path) -> None:
    three_segments(folder)
    os.truncate(segment(folder, base), 9000)
    assert (offsets(open_log(folder, clean=False)), saved(folder)) == (list(range(9)), {})


def damage_old_segment(folder: Path) -> None:
    flip(segment(folder, 0), 2 * SIZE - 2)
    segment(folder, 0, ".index").unlink()


@pytest.mark.parametrize(
    ("damage", "end"), [(damage_old_segment, 1), (lambda folder: os.truncate(segment(folder, 6), SIZE), 7)]
)
def test_broker_that_has_lost_records_does_not_claim_a_clean_shutdown(
    damage: Callable[[Path], None], end: int, tmp_path: Path
) -> None:
    store = LogStore(tmp_path, segment_bytes=3 * SIZE)
    store.create(batches=9)
    store.manager.shutdown(5)
    damage(tmp_path / str(TP))
    assert store.start().previous_broker_epoch() == -1
    assert (tmp_path / RECOVERY).read_text() == f"0\n1\nt 0 {end}\n"
    assert store.restart().previous_broker_epoch() == 5


def after_each_interruption(folder: Path, recovery_point: int) -> list[UnifiedLog]:
    """Cuts the power at each file operation of a recovery in turn. Returns the logs of the next starts."""
    logs = []
    for calls in range(1, 1000):
        copy = Path(shutil.copytree(folder, folder.parent / str(calls) / folder.name))
        files = FaultyFiles(copy.parent, Random(calls))
        files.plan("power", calls)
        with suppress(Crash):
            open_log(copy, clean=False, recovery_point=recovery_point, files=files, segment_index_bytes=120)
        files.cut()
        logs.append(open_log(copy, clean=False, recovery_point=recovery_point))
        if not files.is_over:
            break
    return logs


@pytest.mark.slow
@pytest.mark.parametrize(
    ("damage", "recovery_point"), [(damage_old_segment, 9), (lambda folder: os.truncate(segment(folder, 0), SIZE), 0)]
)
def test_second_power_failure_loses_nothing_more(
    damage: Callable[[Path], None], recovery_point: int, folder: Path
) -> None:
    three_segments(folder, segment_index_bytes=120).close()
    damage(folder)
    for log in after_each_interruption(folder, recovery_point):
        assert offsets(log) == [0]
        assert saved_offsets(Path(log.directory))[-6:] == [3, 4, 5, 6, 7, 8]


@pytest.mark.slow
def test_power_failure_while_an_old_index_is_rebuilt_exposes_no_aborted_record(folder: Path) -> None:
    log = open_log(folder, segment_index_bytes=120)
    put_transactional(log, 9, (b"aborted", b""))
    end_transaction(log, 9, commit=False)
    log.roll(NOW)
    log.close()
    segment(folder, 0, ".txnindex").write_bytes(b"damaged")
    for log in after_each_interruption(folder, 2):
        assert committed(log) == []


def test_records_of_a_killed_broker_are_flushed_if_flush_messages_requires_it(folder: Path) -> None:
    three_segments(folder)
    assert open_log(folder, clean=False, flush_messages=1).recovery_point == 9


@pytest.mark.parametrize("is_clean", [True, False])
@pytest.mark.parametrize(("interval", "size", "end"), [(1, 0, 3), (1, SIZE, 4), (4096, 0, 3)])
def test_log_ends_at_a_flushed_segment_whose_indexes_list_more(
    interval: int, size: int, end: int, is_clean: bool, folder: Path
) -> None:
    three_segments(folder, index_interval_bytes=interval).close()
    os.truncate(segment(folder, 3), size)
    log = open_log(folder, clean=is_clean, recovery_point=9, **COMPACT)
    assert (offsets(log), saved_offsets(folder), log.has_lost_records) == (list(range(end)), [6, 7, 8], True)


@pytest.mark.parametrize("position", [0, 3, 4, 7], ids=["far offset", "near offset", "far position", "near position"])
def test_flipped_bit_in_an_index_does_not_end_a_compacted_log(position: int, folder: Path) -> None:
    log = open_log(folder, segment_bytes=3 * len(keyed((b"k", b"v"))), index_interval_bytes=1, **COMPACT)
    for key in b"abcdecwxyz":
        put(log, (bytes([key]), b"v"))
    clean(log)
    log.close()
    kept = offsets(log)
    assert kept[:3] == [0, 1, 3]
    flip(segment(folder, 0, ".index"), position)
    assert offsets(open_log(folder, clean=True, recovery_point=10)) == kept


def test_emptied_segment_below_the_log_start_offset_is_no_loss(folder: Path) -> None:
    three_segments(folder).close()
    os.truncate(segment(folder, 3), 0)
    log = open_log(folder, clean=True, recovery_point=9, log_start_offset=6)
    assert (log.log_end_offset, saved(folder)) == (9, {})


@pytest.mark.parametrize("suffixes", [(".swap", ".swap", ".swap"), (".swap", ".cleaned", ".cleaned")])
def test_interrupted_swap_of_an_empty_segment_leaves_no_old_index(suffixes: tuple[str, ...], folder: Path) -> None:
    three_segments(folder, segment_index_bytes=120).close()
    for kind, suffix in zip((".log", ".index", ".timeindex"), suffixes, strict=True):
        segment(folder, 3, kind + suffix).touch()
    assert {log.log_end_offset for log in after_each_interruption(folder, 9)} == {9}


def test_indexes_forget_the_batches_that_a_closed_log_has_lost(folder: Path) -> None:
    log = open_log(folder)
    put_transactional(log, 9, (b"aborted", b""))
    size = log.size
    end_transaction(log, 9, commit=False)
    log.close()
    os.truncate(segment(folder, 0), size)
    active = open_log(folder, clean=True, recovery_point=2).active
    assert (active.transaction_index.entries, active.time_index.last_entry()[1]) == ([], 0)


@pytest.mark.parametrize("is_deleted", [False, True])
def test_log_that_was_deleted_before_a_kill_is_not_missing(is_deleted: bool, tmp_path: Path) -> None:
    store = LogStore(tmp_path)
    store.create(batches=3)
    store.manager.checkpoint_high_watermarks()
    store.manager.get(TP).flush()
    store.manager.checkpoint_recovery_points()
    store.manager.delete(TP) if is_deleted else shutil.rmtree(tmp_path / str(TP))
    assert list(store.restart(clean=False).directories[0].shortfalls) == ([] if is_deleted else [TP])


def test_gap_of_a_cleaning_that_an_earlier_release_did_not_finish_is_no_hole(folder: Path) -> None:
    three_segments(folder, **COMPACT).close()
    os.truncate(segment(folder, 0), SIZE)  # the cleaning has removed the segment's last two batches
    segment(folder, 3, ".log.cleaned").touch()
    assert (open_log(folder, clean=False, **COMPACT).log_end_offset, copies_in(str(folder))) == (9, [])


def zero_from(path: Path, position: int) -> None:
    data = path.read_bytes()
    path.write_bytes(data[:position].ljust(len(data), b"\0"))


@pytest.mark.parametrize("preallocate", [False, True])
@pytest.mark.parametrize("kept", [8, 12, 30, 70, 512 - SIZE])
@pytest.mark.parametrize(("recovery_point", "is_saved"), [(1, False), (2, True)])
def test_last_batch_that_ends_in_zeros_is_saved_only_if_it_was_flushed(
    recovery_point: int, is_saved: bool, kept: int, preallocate: bool, folder: Path
) -> None:
    config: dict[str, Any] = {"preallocate": preallocate, "segment_bytes": 20_000}
    log = open_log(folder, **config)
    append(log, batch())
    append(log, batch(value=b"v" * 330))
    assert 512 + 2 < log.size < 512 + 16
    zero_from(segment(folder, 0), SIZE + kept)
    log = open_log(folder, clean=False, recovery_point=recovery_point, **config)
    assert (log.log_end_offset, bool(saved(folder))) == (1, is_saved)


def test_batch_that_ends_in_zeros_is_saved_if_another_follows(folder: Path) -> None:
    three_segments(folder)
    data = segment(folder, 6).read_bytes()
    segment(folder, 6).write_bytes(data[: 2 * SIZE - 40] + bytes(40) + data[2 * SIZE :])
    assert (open_log(folder, clean=False).log_end_offset, bool(saved(folder))) == (7, True)


def test_damaged_last_batch_is_saved_although_its_value_ends_in_a_few_zeros(folder: Path) -> None:
    append(open_log(folder), batch(value=b"v" * 50 + bytes(8)))
    flip(segment(folder, 0), 80)
    assert (open_log(folder, clean=False).log_end_offset, bool(saved(folder))) == (0, True)


@pytest.mark.parametrize("was_clean", [True, False])
def test_transaction_index_of_a_later_run_hides_no_record_after_a_restore(was_clean: bool, folder: Path) -> None:
    log = open_log(folder)
    put(log, (b"old", b"v"))
    log.close()
    backup = shutil.copytree(folder, folder.parent / "backup")
    log = open_log(folder, recovery_point=1)
    put_transactional(log, 7, (b"aborted", b"v"))
    end_transaction(log, 7, commit=False)
    log.close()
    shutil.copytree(backup, folder, dirs_exist_ok=True)
    log = open_log(folder, clean=was_clean, recovery_point=1)
    put_transactional(log, 7, (b"new", b"v"))
    end_transaction(log, 7, commit=True)
    assert [record.key for record in committed(log)] == [b"old", b"new"]


@pytest.mark.parametrize("was_clean", [True, False])
def test_zeroed_time_index_of_a_rolled_segment_is_rebuilt(was_clean: bool, folder: Path) -> None:
    three_segments(folder).close()
    before = (index := segment(folder, 3, ".timeindex")).read_bytes()
    zero_from(index, 0)
    assert offsets(open_log(folder, clean=was_clean, recovery_point=9)) == list(range(9))
    assert index.read_bytes() == before


def test_time_index_of_a_record_with_timestamp_zero_is_valid(folder: Path) -> None:
    log = open_log(folder)
    append(log, batch([0]))
    log.close()
    assert segment(folder, 0, ".timeindex").read_bytes() == bytes(12)
    assert open_log(folder, recovery_point=1).is_placed, "the start has scanned the segment"
