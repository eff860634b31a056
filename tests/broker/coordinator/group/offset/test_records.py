"""Tests the records of committed offsets. A record must not hold fields that its version cannot encode."""

from pykbroker.broker.coordinator.group.offset import records
from pykbroker.ids import ZERO_UUID, Uuid
from pykbroker.protocol.persisted.group.offset_commit import OffsetCommitKey, OffsetCommitValue

TOPIC_ID = Uuid(15 * b"\1" + b"\1")


def test_offset_record_has_version_4_and_all_fields() -> None:
    record = records.offset_record(
        "g", "t", 1, offset=5, leader_epoch=3, metadata="m", committed_at=100, topic_id=TOPIC_ID
    )
    assert record.key == OffsetCommitKey(group="g", topic="t", partition=1)
    assert record.version == 4
    expected = OffsetCommitValue(offset=5, leader_epoch=3, metadata="m", commit_timestamp=100, topic_id=TOPIC_ID)
    assert record.value == expected


def test_offset_with_an_expiry_time_uses_version_1_without_epoch_or_topic_id() -> None:
    record = records.offset_record(
        "g", "t", 1, offset=5, leader_epoch=3, metadata="m", committed_at=100, expires_at=200, topic_id=TOPIC_ID
    )
    assert record.version == 1
    assert isinstance(record.value, OffsetCommitValue)
    assert (record.value.expire_timestamp, record.value.leader_epoch, record.value.topic_id) == (200, -1, ZERO_UUID)
    decoded, _ = OffsetCommitValue.decode(bytes(record.value.encode(1)), 1)
    assert decoded == record.value


def test_tombstone_has_no_value() -> None:
    assert records.offset_tombstone("g", "t", 1).value is None
