"""The log of one partition: append, read, transactions, truncation, deletion, failures of the disk."""

import errno
import os
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

from pykbroker.broker.log.files import Files
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.record.control import end_transaction_batch
from pykbroker.record.reader import iterate_records
from tests.support.descriptors import path_of
from tests.support.topic_logs import NOW, FailingFiles, append, batch, open_log, read_all

BATCH_BYTES = len(batch())


@pytest.fixture
def log(tmp_path: Path) -> UnifiedLog:
    return open_log(tmp_path / "t-0")


def offsets(log: UnifiedLog) -> list[int]:
    return [record.offset for _, data in read_all(log) for record in iterate_records(data)]


def code(raised: pytest.ExceptionInfo[KafkaError]) -> int:
    return raised.value.code


def produce(log: UnifiedLog, *timestamps: int, **fields: Any) -> int:
    return append(log, batch(timestamps or (NOW,), **fields), origin="client")


def marker(log: UnifiedLog, producer_id: int, *, commit: bool, coordinator_epoch: int = 0) -> None:
    append(
        log,
        end_transaction_batch(
            commit=commit, producer_id=producer_id, producer_epoch=0, coordinator_epoch=coordinator_epoch, timestamp=NOW
        ),
    )


def in_transaction(log: UnifiedLog, producer_id: int, sequence: int = 0) -> int:
    return produce(log, producer_id=producer_id, producer_epoch=0, base_sequence=sequence, is_transactional=True)


class TestAppend:
    def test_offsets_and_epoch_are_stamped(self, log: UnifiedLog) -> None:
        for first in (0, 3):
            info = log.append_as_leader(batch((NOW, NOW + 5, NOW + 1)), 4, NOW)
            assert (info.first_offset, info.last_offset, info.max_timestamp) == (first, first + 2, NOW + 5)
            assert (info.log_append_time, info.log_start_offset, info.duplicate) == (-1, 0, False)
        headers = [header for header, _ in read_all(log)]
        assert [(header.base_offset, header.partition_leader_epoch) for header in headers] == [(0, 4), (3, 4)]
        assert log.leader_epochs.entries == [(4, 0)]
        assert log.size == sum(header.size_in_bytes for header in headers)

    def test_coordinator_can_append_several_batches_in_one_call(self, log: UnifiedLog) -> None:
        data = batch((1, 2)) + batch((9,)) + batch((3, 4))
        info = log.append_as_leader(data, 1, NOW, origin="coordinator")
        assert (info.first_offset, info.last_offset, info.max_timestamp) == (0, 4, 9)
        assert offsets(log) == [0, 1, 2, 3, 4]
        assert [log.active.locate(offset) for offset in (1, 2, 3)] == [
            (0, len(batch((1, 2)))), (len(batch((1, 2))), len(batch((9,)))),
            (len(batch((1, 2)) + batch((9,))), len(batch((3, 4)))),
        ]  # fmt: skip

    def test_duplicate_batch_returns_its_offsets_and_is_not_written(self, log: UnifiedLog) -> None:
        fields: dict[str, Any] = {"producer_id": 7, "producer_epoch": 0, "base_sequence": 0}
        produce(log, NOW, NOW + 1, **fields)
        produce(log)
        info = log.append_as_leader(batch((NOW, NOW + 1), **fields), 0, NOW)
        assert (info.first_offset, info.last_offset, info.duplicate, info.num_bytes) == (0, 1, True, 0)
        assert log.log_end_offset == 3

    @pytest.mark.parametrize("sequence", [0, 2], ids=["duplicate", "gap"])
    def test_batch_that_is_not_written_still_rolls_the_segment(self, tmp_path: Path, sequence: int) -> None:
        log = open_log(tmp_path / "t-0", segment_bytes=len(batch((NOW,))) + 1)
        produce(log, NOW, producer_id=7, producer_epoch=0, base_sequence=0)
        with suppress(KafkaError):
            produce(log, NOW, producer_id=7, producer_epoch=0, base_sequence=sequence)
        assert (log.active.base_offset, log.log_end_offset) == (1, 1)

    def test_sequence_gap_is_rejected(self, log: UnifiedLog) -> None:
        produce(log, producer_id=7, producer_epoch=0, base_sequence=0)
        with pytest.raises(KafkaError) as raised:
            produce(log, producer_id=7, producer_epoch=0, base_sequence=2)
        assert code(raised) == ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
        assert log.log_end_offset == 1

    def test_batch_larger_than_a_segment_is_rejected(self, tmp_path: Path) -> None:
        log = open_log(tmp_path / "t-0", segment_bytes=BATCH_BYTES - 1)
        with pytest.raises(KafkaError) as raised:
            produce(log)
        assert code(raised) == ErrorCode.RECORD_LIST_TOO_LARGE
        assert log.log_end_offset == 0


class TestTransactions:
    def test_the_last_stable_offset_waits_for_the_marker(self, log: UnifiedLog) -> None:
        produce(log)
        in_transaction(log, 1)
        in_transaction(log, 2)
        assert log.last_stable_offset == 1
        marker(log, 1, commit=True)
        assert log.last_stable_offset == 2
        marker(log, 2, commit=False)
        assert log.last_stable_offset == log.log_end_offset == 5
        assert log.aborted_transactions(0, 5) == [(2, 2, 4, 5)]

    def test_a_marker_must_be_replicated(self, log: UnifiedLog) -> None:
        in_transaction(log, 1)
        data = end_transaction_batch(commit=True, producer_id=1, producer_epoch=0, coordinator_epoch=0, timestamp=NOW)
        log.append_as_leader(data, 0, NOW, origin="coordinator")
        log.update_high_watermark(1)
        assert log.last_stable_offset == 0
        log.update_high_watermark(2)
        assert log.last_stable_offset == 2

    def test_an_open_transaction_stays_open_when_its_start_is_deleted(self, log: UnifiedLog) -> None:
        """DeleteRecords does not commit, so records after the new log start must not be read as committed."""
        in_transaction(log, 1)
        in_transaction(log, 1, sequence=1)
        assert log.increment_log_start_offset(1)
        assert log.last_stable_offset == 1
        marker(log, 1, commit=False)
        assert log.last_stable_offset == 3
        assert log.aborted_transactions(1, 3) == [(1, 0, 2, 3)]

    def test_aborted_transactions_across_segments(self, tmp_path: Path) -> None:
        log = open_log(tmp_path / "t-0", segment_bytes=3 * BATCH_BYTES)
        for number in range(6):
            in_transaction(log, 1, sequence=number)
            marker(log, 1, commit=number % 2 == 0)
        assert len(log.segments) > 2
        assert [each.first_offset for each in log.aborted_transactions(0, 12)] == [2, 6, 10]
        assert [each.first_offset for each in log.aborted_transactions(4, 8)] == [6]

    def test_a_zombie_coordinator_is_fenced(self, log: UnifiedLog) -> None:
        in_transaction(log, 1)
        marker(log, 1, commit=True, coordinator_epoch=5)
        with pytest.raises(KafkaError) as raised:
            marker(log, 1, commit=True, coordinator_epoch=4)
        assert code(raised) == ErrorCode.TRANSACTION_COORDINATOR_FENCED

    def test_an_open_transaction_survives_a_restart(self, tmp_path: Path) -> None:
        log = open_log(tmp_path / "t-0")
        produce(log)
        in_transaction(log, 1)
        log.close()
        again = open_log(tmp_path / "t-0")
        again.update_high_watermark(2)
        assert again.last_stable_offset == 1


class TestOffsets:
    def test_read_outside_the_log_is_offset_out_of_range(self, tmp_path: Path) -> None:
        log = open_log(tmp_path / "t-0", segment_bytes=2 * BATCH_BYTES)
        for _ in range(5):
            produce(log)
        log.increment_log_start_offset(2)
        for offset in (1, 6):
            with pytest.raises(KafkaError) as raised:
                log.read(offset, 1, upper_bound=5)
            assert code(raised) == ErrorCode.OFFSET_OUT_OF_RANGE
            assert "in the range 2 to 5" in str(raised.value)

    def test_the_high_watermark_stays_within_the_log(self, log: UnifiedLog) -> None:
        for _ in range(4):
            produce(log)
        log.increment_log_start_offset(2)
        for asked, kept in [(0, 2), (3, 3), (99, 4)]:
            log.update_high_watermark(asked)
            assert log.high_watermark == kept

    def test_the_start_cannot_pass_the_high_watermark(self, log: UnifiedLog) -> None:
        log.append_as_leader(batch((1, 2, 3)), 0, NOW)
        log.update_high_watermark(2)
        assert log.increment_log_start_offset(2)
        assert not log.increment_log_start_offset(1)
        with pytest.raises(KafkaError) as raised:
            log.increment_log_start_offset(3)
        assert code(raised) == ErrorCode.OFFSET_OUT_OF_RANGE

    def test_epochs_end_where_the_next_begins(self, log: UnifiedLog) -> None:
        for epoch in (1, 1, 4):
            append(log, batch(), leader_epoch=epoch)
        assert [log.end_offset_for_epoch(epoch) for epoch in (0, 1, 3, 4, 5, -1)] == [
            (0, 0), (1, 2), (1, 2), (4, 3), (-1, -1), (-1, -1),
        ]  # fmt: skip
        log.truncate_to(2)
        assert log.leader_epochs.entries == [(1, 0)]


class TestSegments:
    def test_roll_seals_the_segment_and_writes_a_producer_snapshot(self, tmp_path: Path) -> None:
        log = open_log(tmp_path / "t-0", segment_bytes=2 * BATCH_BYTES)
        for sequence in range(3):
            produce(log, producer_id=7, producer_epoch=0, base_sequence=sequence)
        assert sorted(os.listdir(log.directory)) == sorted(
            [f"{offset:020d}{suffix}" for offset in (0, 2) for suffix in (".log", ".index", ".timeindex")]
            + [f"{2:020d}.snapshot", "leader-epoch-checkpoint"]
        )
        assert os.path.getsize(f"{log.directory}/{0:020d}.timeindex") == 12

    def test_an_empty_segment_with_full_indexes_starts_over(self, tmp_path: Path) -> None:
        log = open_log(tmp_path / "t-0", segment_index_bytes=12)
        assert log.active.time_index.is_full
        produce(log)
        produce(log)
        assert [segment.base_offset for segment in log.segments] == [0, 1]
        assert offsets(log) == [0, 1]

    def test_removing_all_segments_leaves_a_new_one(self, log: UnifiedLog) -> None:
        produce(log)
        log.remove_segments(log.segments, NOW)
        assert [segment.base_offset for segment in log.segments] == [1]
        assert (log.log_start_offset, log.log_end_offset) == (1, 1)
        assert produce(log) == 1


class TestTruncation:
    def test_truncation_resets_offsets_segments_and_producer_state(self, tmp_path: Path) -> None:
        log = open_log(tmp_path / "t-0", segment_bytes=2 * BATCH_BYTES)
        for sequence in range(5):
            produce(log, producer_id=7, producer_epoch=0, base_sequence=sequence)
        assert not log.truncate_to(5)
        assert log.truncate_to(3)
        assert (log.log_end_offset, log.high_watermark, log.recovery_point) == (3, 3, 0)
        assert [segment.base_offset for segment in log.segments] == [0, 2]
        assert log.producer_state.producers[7].last_sequence == 2
        assert not os.path.exists(f"{log.directory}/{4:020d}.log")
        assert produce(log, producer_id=7, producer_epoch=0, base_sequence=3) == 3

    def test_truncation_removes_an_epoch_without_batches(self, log: UnifiedLog) -> None:
        """KAFKA-10706: the epoch of a leader that appended nothing must not cover the records of the next leader."""
        produce(log)
        log.leader_epochs.assign(5, 1)
        assert not log.truncate_to(1)
        assert log.leader_epochs.entries == [(0, 0)]
        log.leader_epochs.assign(5, 1)
        assert not log.truncate_to(7)
        assert log.leader_epochs.entries == [(0, 0)]

    def test_truncation_inside_a_batch_ends_the_log_before_that_batch(self, log: UnifiedLog) -> None:
        """This leaves no offset gap, because a follower resumes fetching at its log end."""
        produce(log)
        produce(log, NOW, NOW, NOW)
        assert log.truncate_to(2)
        assert (log.log_end_offset, offsets(log)) == (1, [0])

    def test_truncation_below_the_first_segment_restarts_the_log_there(self, log: UnifiedLog) -> None:
        log.truncate_fully_and_start_at(10)
        produce(log)
        assert log.truncate_to(7)
        assert (log.log_start_offset, log.log_end_offset, log.leader_epochs.entries) == (7, 7, [])
        assert produce(log) == 7

    def test_truncating_an_abort_marker_reopens_the_transaction(self, log: UnifiedLog) -> None:
        in_transaction(log, 1)
        marker(log, 1, commit=False)
        assert log.truncate_to(1)
        log.update_high_watermark(1)
        assert log.aborted_transactions(0, 1) == []
        assert log.last_stable_offset == 0


class RecordingFiles(Files):
    def __init__(self) -> None:
        self.synced: list[str] = []

    def fsync(self, fd: int) -> None:
        self.synced.append(path_of(fd))

    def fsync_directory(self, path: str) -> None:
        self.synced.append(path)


class TestFlushing:
    def test_flush_covers_the_segments_after_the_recovery_point(self, tmp_path: Path) -> None:
        log = open_log(tmp_path / "t-0", segment_bytes=2 * BATCH_BYTES)
        for _ in range(5):
            produce(log)
        assert [segment.base_offset for segment in log.segments_to_flush(4)] == [0, 2]
        log.flush_job(4)()
        log.flushed(4)
        assert log.recovery_point == 4
        assert [segment.base_offset for segment in log.segments_to_flush(5)] == [4]
        log.flush()
        assert log.recovery_point == 5
        assert log.segments_to_flush(5) == []

    def test_flush_of_a_log_deleted_meanwhile_does_not_raise(self, tmp_path: Path) -> None:
        log = open_log(tmp_path / "t-0", files=Files())
        produce(log)
        job = log.flush_job(1)
        for segment in log.segments:
            segment.release()
        os.rename(log.directory, log.directory + "-delete")
        job()

    def test_log_is_flushed_after_flush_messages(self, tmp_path: Path) -> None:
        log = open_log(tmp_path / "t-0", flush_messages=3)
        for count, recovery_point in [(2, 0), (1, 3), (1, 3), (5, 9)]:
            append(log, batch([NOW] * count), origin="coordinator")
            assert log.recovery_point == recovery_point

    def test_client_append_reports_that_a_flush_is_due(self, tmp_path: Path) -> None:
        log = open_log(tmp_path / "t-0", flush_messages=2)
        same: dict[str, Any] = {"producer_id": 5, "producer_epoch": 0, "base_sequence": 0}
        first = log.append_as_leader(batch(**same), 0, NOW)
        second = log.append_as_leader(batch(), 0, NOW)
        again = log.append_as_leader(batch(**same), 0, NOW)
        assert [info.flush_due for info in (first, second, again)] == [False, True, True]
        assert (again.duplicate, log.recovery_point) == (True, 0)
        log.flush()
        again = log.append_as_leader(batch(**same), 0, NOW)
        assert (again.duplicate, again.flush_due) == (True, False)

    def test_flush_syncs_the_producer_snapshot_of_each_roll(self, tmp_path: Path) -> None:
        files = RecordingFiles()
        log = open_log(tmp_path / "t-0", files=files, segment_bytes=2 * BATCH_BYTES)
        for _ in range(5):
            produce(log)
        log.flush()
        assert {log.producer_state.snapshot_path(offset) for offset in (2, 4)} <= set(files.synced)

    def test_flush_does_not_rely_on_an_unfinished_flush(self, tmp_path: Path) -> None:
        files = RecordingFiles()
        log = open_log(tmp_path / "t-0", files=files)
        produce(log)
        unfinished = log.flush_job(1)
        log.flush_job(1)()
        assert {log.directory, str(tmp_path), log.leader_epochs.path} <= set(files.synced)
        unfinished()

    def test_directories_are_synced_where_kafka_does_it(self, tmp_path: Path) -> None:
        files = RecordingFiles()
        log = open_log(tmp_path / "t-0", files=files, segment_bytes=2 * BATCH_BYTES)
        seen = []
        for _ in range(4):
            produce(log)
            files.synced.clear()
            log.flush()
            seen.append([path for path in files.synced if path in (log.directory, str(tmp_path))])
        # As in Kafka (UnifiedLog.flush), directories are synced at the first flush of a partition and of a segment.
        assert seen == [[log.directory, str(tmp_path)], [], [log.directory], []]


class TestFailingDisk:
    @pytest.mark.parametrize("error", [errno.ENOSPC, errno.EIO])
    @pytest.mark.parametrize("operation", ["pwrite", "open"])
    def test_a_failed_write_is_kafka_storage_error(self, operation: str, error: int, tmp_path: Path) -> None:
        files = FailingFiles()
        log = open_log(tmp_path / "t-0", files=files, segment_bytes=BATCH_BYTES)
        failures: list[OSError] = []
        log.on_io_error = failures.append
        produce(log)
        files.failing[operation] = error
        with pytest.raises(KafkaError) as raised:
            produce(log)
        assert code(raised) == ErrorCode.KAFKA_STORAGE_ERROR
        assert [failure.errno for failure in failures] == [error]
        assert log.log_end_offset == 1

    def test_a_failed_read_is_kafka_storage_error(self, tmp_path: Path) -> None:
        files = FailingFiles()
        log = open_log(tmp_path / "t-0", files=files)
        produce(log)
        log = open_log(tmp_path / "t-0", files=files)
        files.failing["pread"] = errno.EIO
        with pytest.raises(KafkaError) as raised:
            log.read(0, 100, upper_bound=1)
        assert code(raised) == ErrorCode.KAFKA_STORAGE_ERROR

    def test_failed_required_flush_is_kafka_storage_error(self, tmp_path: Path) -> None:
        files = FailingFiles()
        log = open_log(tmp_path / "t-0", files=files, flush_messages=1)
        append(log, batch(), origin="coordinator")
        files.failing["fsync"] = errno.EIO
        with pytest.raises(KafkaError) as raised:
            append(log, batch(), origin="coordinator")
        assert code(raised) == ErrorCode.KAFKA_STORAGE_ERROR

    def test_full_disk_when_moving_the_log_start_is_kafka_storage_error(self, tmp_path: Path) -> None:
        files = FailingFiles()
        log = open_log(tmp_path / "t-0", files=files)
        produce(log)
        files.failing["overwrite"] = errno.ENOSPC
        with pytest.raises(KafkaError) as raised:
            log.increment_log_start_offset(1)
        assert code(raised) == ErrorCode.KAFKA_STORAGE_ERROR

    def test_full_disk_for_the_transaction_index_is_kafka_storage_error(self, tmp_path: Path) -> None:
        files = FailingFiles()
        log = open_log(tmp_path / "t-0", files=files)
        in_transaction(log, 1)
        files.failing["open"] = errno.ENOSPC
        with pytest.raises(KafkaError) as raised:
            marker(log, 1, commit=False)
        assert code(raised) == ErrorCode.KAFKA_STORAGE_ERROR
