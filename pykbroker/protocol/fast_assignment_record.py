"""Hand-written twin of the encoder of what a member of a consumer group has, which may be partitions of thousands of
topics. Equal to the generated codec on random records (tests/protocol/test_fast_assignment_record.py).
"""

from struct import Struct
from typing import TYPE_CHECKING

from pykbroker.protocol.primitives import write_uvarint

if TYPE_CHECKING:
    from pykbroker.protocol.persisted.group.consumer_group_current_member_assignment import (
        ConsumerGroupCurrentMemberAssignmentValue,
        TopicPartitions,
    )

CURRENT_ASSIGNMENT = 8  # type of the record, among those of the group coordinator
_MAX_PARTITIONS = 31  # partitions with whose epochs the length of a tagged field takes one byte

_pack_start = Struct(">hiib").pack  # version, member epoch, the one before, state
# Topic id, partitions; one tagged field, its tag and length; as many epochs.
_rows = [Struct(f">16sB{count}iBBBB{count}i").pack for count in range(_MAX_PARTITIONS + 1)]


def frame_assignment(value: "ConsumerGroupCurrentMemberAssignmentValue") -> bytearray | None:
    """None: it has something that the generated codec must write. Raises struct.error as that does."""
    if value.unknown_tags:
        return None
    out = bytearray(_pack_start(0, value.member_epoch, value.previous_member_epoch, value.state))
    for rows in (value.assigned_partitions, value.partitions_pending_revocation):
        write_uvarint(out, len(rows) + 1)
        if not _write(out, rows):
            return None
    out.append(0)
    return out


def _write(out: bytearray, rows: "list[TopicPartitions]") -> bool:
    for row in rows:
        partitions, epochs = row.partitions, row.assignment_epochs
        count = len(partitions)
        if not epochs or len(epochs) != count or count > _MAX_PARTITIONS or row.unknown_tags:
            return False
        out += _rows[count](row.topic_id, count + 1, *partitions, 1, 0, 4 * count + 1, count + 1, *epochs)
    return True
