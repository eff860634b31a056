"""Fast path for the usual offset commit, which has no metadata: encodes the record batch directly.

The records and their effect are identical to those of records.offset_record.
"""

from functools import lru_cache
from struct import Struct
from typing import TYPE_CHECKING, Final, TypeAlias

from pykbroker.broker.coordinator.group.offset.offset_and_metadata import NO_EXPIRATION, OffsetAndMetadata
from pykbroker.broker.metadata.topics import TopicImage
from pykbroker.ids import ZERO_UUID, TopicPartition, Uuid
from pykbroker.protocol.fast_offset_record import VALUE_VERSION, offset_key
from pykbroker.record.batch import HEADER_SIZE, pack_fields
from pykbroker.record.builder import append_record

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.group_shard import GroupShard

# (topic, partition, offset, leader epoch)
PartitionCommit: TypeAlias = tuple[TopicImage, int, int, int]

# Record value: version, offset, leader epoch, empty metadata, commit timestamp, one tagged field (tag 0, 16 bytes of
# topic id). The last byte is the record's header count of 0.
_VALUE: Final = Struct(">hqiBqBBB16sB")
_pack_value = _VALUE.pack
# The same in version 3, which has a longer length of the metadata and no tagged field.
_OLD_VALUE: Final = Struct(">hqihqB")
# Builds a named tuple faster than the class's own constructor, which costs an extra Python call.
_new = tuple.__new__


class PlainCommit:
    """The encoded batch of one offset commit. Implements EncodedRecords."""

    __slots__ = ("_entries", "_group_id", "_now_ms", "batch", "count")

    def __init__(self, group_id: str, places: list[PartitionCommit], now_ms: int, version: int) -> None:
        self._group_id = group_id
        self._now_ms = now_ms
        self._entries: list[tuple[TopicPartition, int, int, Uuid]] = []
        self.count = count = len(places)
        self.batch = batch = bytearray(HEADER_SIZE)
        is_old = version != VALUE_VERSION
        size = _OLD_VALUE.size if is_old else _VALUE.size
        for delta, (topic, partition, offset, leader_epoch) in enumerate(places):
            start, topic_partition = _start(group_id, topic.name, partition, delta, size)
            batch += start
            if is_old:
                batch += _OLD_VALUE.pack(version, offset, leader_epoch, 0, now_ms, 0)
            else:
                batch += _pack_value(version, offset, leader_epoch, 1, now_ms, 1, 0, 16, topic.id, 0)
            self._entries.append((topic_partition, offset, leader_epoch, ZERO_UUID if is_old else topic.id))
        pack_fields(batch, 0, -1, 0, count - 1, now_ms, now_ms, -1, -1, 0, count)

    def replay(self, shard: GroupShard, offset: int) -> None:
        group_id, now_ms, put = self._group_id, self._now_ms, shard.offsets.offsets.put
        if shard.groups.get(group_id) is None:
            shard.add_simple_group(group_id)
        for at, (partition, committed, leader_epoch, topic_id) in enumerate(self._entries, offset):
            shard.timeline.offset = at
            values = (committed, leader_epoch, "", now_ms, NO_EXPIRATION, topic_id, at)
            put(group_id, partition, _new(OffsetAndMetadata, values))


@lru_cache(maxsize=1024)
def _start(group_id: str, topic: str, partition: int, offset_delta: int, size: int) -> tuple[bytes, TopicPartition]:
    """Encodes the part of a record before its value. Cached, because groups commit the same partitions repeatedly."""
    out = bytearray()
    append_record(out, (offset_key(group_id, topic, partition), bytes(size - 1), (), 0), offset_delta, 0)
    return bytes(out[:-size]), TopicPartition(topic, partition)
