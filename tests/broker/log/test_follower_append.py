"""What a follower stores from its leader's fetch responses, and what it rejects."""

import errno
import os
from pathlib import Path

import pytest

from pykbroker.broker.log.follower_append import NOTHING, UnexpectedAppendOffset, append_as_follower
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.primitives import INT32_MAX
from pykbroker.record.batch import iterate_frames
from pykbroker.record.builder import build_batch
from pykbroker.record.control import end_transaction_batch
from pykbroker.record.damage import CorruptBatch, InvalidRecord
from pykbroker.record.legacy_builder import message
from pykbroker.record.reader import iterate_records
from tests.support.topic_logs import NOW, FailingFiles, append, batch, open_log


@pytest.fixture
def log(tmp_path: Path) -> UnifiedLog:
    return open_log(tmp_path / "t-0")


def content(log: UnifiedLog) -> bytes:
    return b"".join(Path(segment.path(".log")).read_bytes()[: segment.size] for segment in log.segments)


def offsets(log: UnifiedLog) -> list[int]:
    data = content(log)
    return [record.offset for position, _ in iterate_frames(data) for record in iterate_records(data, position)]


def test_followers_keep_offsets_epochs_and_bytes(log: UnifiedLog) -> None:
    data = batch((1, 2), base_offset=5, leader_epoch=2) + batch((3,), base_offset=9, leader_epoch=3)
    info = append_as_follower(log, data, NOW)
    assert info == (5, 9, 3, len(data))
    assert (log.log_end_offset, offsets(log)) == (10, [5, 6, 9])
    assert log.leader_epochs.entries == [(2, 5), (3, 9)]
    assert content(log) == data


def test_batch_below_the_log_end_is_rejected(log: UnifiedLog) -> None:
    append_as_follower(log, batch((1, 2, 3), base_offset=5), NOW)
    with pytest.raises(UnexpectedAppendOffset) as raised:
        append_as_follower(log, batch((1, 2, 3), base_offset=7), NOW)
    assert (raised.value.first_offset, raised.value.last_offset) == (7, 9)
    assert offsets(log) == [5, 6, 7]


def test_empty_response_and_partial_batches_append_nothing(log: UnifiedLog) -> None:
    assert append_as_follower(log, bytearray(), NOW) == NOTHING
    cut = batch()[:-1]
    assert append_as_follower(log, cut, NOW) == NOTHING, "a batch cut off by the size of the answer is none"
    assert append_as_follower(log, batch() + batch(base_offset=1)[:40], NOW).last_offset == 0


def test_malformed_marker_is_not_stored(log: UnifiedLog) -> None:
    """The checksum is valid. If the follower stored the marker and then failed, every retry would add another copy."""
    for key, value in ((b"\0", b"\0\0\0\0\0\0"), (b"\0\0\0\1", b"\0")):
        marker = build_batch(
            [(key, value, (), NOW)],
            base_offset=1,
            producer_id=7,
            producer_epoch=0,
            is_transactional=True,
            is_control=True,
        )
        with pytest.raises(InvalidRecord):
            append_as_follower(log, batch() + marker, NOW)
        assert (log.log_end_offset, log.size) == (0, 0)


@pytest.mark.parametrize("position", [17, 30, 64, -1])
def test_response_with_a_corrupt_batch_stores_nothing(log: UnifiedLog, position: int) -> None:
    broken = batch(base_offset=1)
    broken[position] ^= 1
    with pytest.raises(CorruptBatch):
        append_as_follower(log, batch() + broken, NOW)
    assert (log.log_end_offset, log.size, log.leader_epochs.entries) == (0, 0, [])
    append_as_follower(log, batch() + batch(base_offset=1), NOW)
    assert offsets(log) == [0, 1]


def test_offsets_out_of_order_are_rejected(log: UnifiedLog) -> None:
    with pytest.raises(KafkaError, match="Out of order offsets found in append to t-0: 3 after 4"):
        append_as_follower(log, batch(base_offset=4) + batch(base_offset=3), NOW)
    assert log.log_end_offset == 0


def test_batches_of_a_newer_leader_epoch_than_requested_are_dropped(log: UnifiedLog) -> None:
    """KAFKA-18723: the sender of a delayed response may be a follower by now, and may truncate those batches."""
    data = batch(leader_epoch=1) + batch(base_offset=1, leader_epoch=2) + batch(base_offset=2, leader_epoch=1)
    assert append_as_follower(log, data, NOW, leader_epoch=1).last_offset == 0
    assert offsets(log) == [0]
    assert append_as_follower(log, batch(base_offset=1, leader_epoch=2), NOW, leader_epoch=1) == NOTHING


def test_follower_updates_its_producer_state(log: UnifiedLog) -> None:
    """The state includes the aborted transaction, and the sequence that this replica would expect as leader."""
    data = batch(producer_id=7, producer_epoch=0, base_sequence=0, is_transactional=True)
    marker = end_transaction_batch(commit=False, producer_id=7, producer_epoch=0, coordinator_epoch=3, timestamp=NOW)
    marker[:8] = (1).to_bytes(8, "big")
    append_as_follower(log, data + marker, NOW)
    log.update_high_watermark(2)
    assert [(one.producer_id, one.first_offset, one.last_offset) for one in log.aborted_transactions(0, 2)] == [
        (7, 0, 1)
    ]
    entry = log.producer_state.producers[7]
    assert (entry.last_sequence, entry.coordinator_epoch, log.last_stable_offset) == (0, 3, 2)


def test_append_larger_than_a_segment_rolls(tmp_path: Path) -> None:
    one = len(batch())
    log = open_log(tmp_path / "t-0", segment_bytes=2 * one)
    append_as_follower(log, b"".join(bytes(batch(base_offset=at)) for at in range(5)), NOW)
    assert [segment.base_offset for segment in log.segments] == [0, 2, 4]
    assert offsets(log) == [0, 1, 2, 3, 4]


def test_offset_gap_beyond_int32_rolls_a_new_segment(log: UnifiedLog) -> None:
    """This happens when a new follower reads a heavily compacted log."""
    append_as_follower(log, batch(base_offset=0), NOW)
    far = INT32_MAX + 1
    append_as_follower(log, batch(base_offset=far), NOW)
    assert [segment.base_offset for segment in log.segments] == [0, far]
    assert offsets(log) == [0, far]
    assert os.path.exists(f"{log.directory}/{far:020d}.snapshot")


@pytest.mark.parametrize("magic", [0, 1])
def test_legacy_messages_are_stored_and_clear_the_leader_epochs(log: UnifiedLog, magic: int) -> None:
    """A leader may still have magic 0 or 1 messages. They carry no leader epoch, so earlier epochs become invalid."""
    append(log, batch(), leader_epoch=2)
    data = message(magic, 0, 1, NOW, b"k", b"v") + message(magic, 0, 3, NOW, b"k", b"w")
    info = append_as_follower(log, data, NOW)
    assert info == (1, 3, -1, len(data))
    assert (offsets(log), log.leader_epochs.entries) == ([0, 1, 3], [])
    assert content(log).endswith(data)
    data[-1] ^= 1
    with pytest.raises(CorruptBatch):
        append_as_follower(open_log(Path(log.directory).parent / "t-1"), data, NOW)


def test_flush_messages_applies_to_followers(tmp_path: Path) -> None:
    log = open_log(tmp_path / "t-0", flush_messages=2)
    for at, recovery_point in [(0, 0), (1, 2), (2, 2)]:
        append_as_follower(log, batch(base_offset=at), NOW)
        assert log.recovery_point == recovery_point


@pytest.mark.parametrize("operation", ["overwrite", "pwrite"])
def test_full_disk_is_a_storage_error(tmp_path: Path, operation: str) -> None:
    files = FailingFiles()
    log = open_log(tmp_path / "t-0", files=files)
    files.failing[operation] = errno.ENOSPC
    with pytest.raises(KafkaError) as raised:
        append_as_follower(log, batch(leader_epoch=3), NOW)
    assert raised.value.code == ErrorCode.KAFKA_STORAGE_ERROR
