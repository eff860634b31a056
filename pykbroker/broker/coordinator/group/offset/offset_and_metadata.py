"""One committed offset of a group (OffsetAndMetadata)."""

from typing import NamedTuple

from pykbroker.ids import ZERO_UUID, Uuid
from pykbroker.protocol.sentinels import NO_LEADER_EPOCH

INVALID_OFFSET = -1
NO_EXPIRATION = -1


class OffsetAndMetadata(NamedTuple):
    """A committed offset. `record_offset` is its record's offset in `__consumer_offsets`, or -1 if unwritten.

    Timestamps are wall-clock milliseconds, or -1 if unset.
    """

    offset: int
    leader_epoch: int = NO_LEADER_EPOCH
    metadata: str = ""
    commit_timestamp: int = -1
    expire_timestamp: int = NO_EXPIRATION
    topic_id: Uuid = ZERO_UUID
    record_offset: int = -1

    def is_of(self, topic_id: Uuid) -> bool:
        """Returns whether the offset belongs to `topic_id`, and not to an older topic of the same name.

        Also returns True if either topic id is zero (unknown).
        """
        return self.topic_id == topic_id or self.topic_id == ZERO_UUID or topic_id == ZERO_UUID
