"""Committed offsets → their records (GroupCoordinatorRecordHelpers)."""

from typing import TYPE_CHECKING, Final

from pykbroker.broker.coordinator.group.offset.offset_and_metadata import NO_EXPIRATION
from pykbroker.broker.coordinator.shard import CoordinatorRecord
from pykbroker.ids import ZERO_UUID, Uuid
from pykbroker.protocol.persisted.group.offset_commit import OffsetCommitKey, OffsetCommitValue
from pykbroker.protocol.sentinels import NO_LEADER_EPOCH

if TYPE_CHECKING:
    from pykbroker.protocol.releases.release import Release

OFFSET_COMMIT_VERSION: Final = 4
_VERSION_WITHOUT_TOPIC_ID: Final = 3
# The only value version with an expire timestamp, which OffsetCommit versions 2–4 can request.
OFFSET_COMMIT_EXPIRING_VERSION: Final = 1


def offset_commit_version(release: Release | None) -> int:
    """Returns the value version that a release writes. Monitors such as Burrow skip a version that they do not know."""
    is_old = release is not None and "commits_without_topic_id" in release.behaviours
    return _VERSION_WITHOUT_TOPIC_ID if is_old else OFFSET_COMMIT_VERSION


def offset_record(
    group_id: str,
    topic: str,
    partition: int,
    *,
    offset: int,
    leader_epoch: int,
    metadata: str,
    committed_at: int,
    expires_at: int = NO_EXPIRATION,
    topic_id: Uuid = ZERO_UUID,
    version: int = OFFSET_COMMIT_VERSION,
) -> CoordinatorRecord:
    """Builds the record of a committed offset. Timestamps are wall-clock milliseconds."""
    # Drop the fields that the version lacks, so that memory matches the log.
    if expires_at != NO_EXPIRATION:
        version, leader_epoch = OFFSET_COMMIT_EXPIRING_VERSION, NO_LEADER_EPOCH
    if version < OFFSET_COMMIT_VERSION:
        topic_id = ZERO_UUID
    # Positional arguments, because keywords cost twice as much on this hot path.
    value = OffsetCommitValue(offset, leader_epoch, metadata, committed_at, expires_at, topic_id)
    return CoordinatorRecord(OffsetCommitKey(group_id, topic, partition), value, version)


def offset_tombstone(group_id: str, topic: str, partition: int) -> CoordinatorRecord:
    return CoordinatorRecord(OffsetCommitKey(group=group_id, topic=topic, partition=partition), None)
