"""A fast hand-written encoder for offset commit records, the group coordinator's most frequent write.

Tests compare it with the generated codec (tests/protocol/test_fast_offset_record.py) and with Kafka's bytes
(tests/broker/coordinator/test_log_records.py).
"""

from functools import lru_cache
from struct import Struct, error
from typing import TYPE_CHECKING, Any

from pykbroker.ids import ZERO_UUID
from pykbroker.protocol.coordinator_records import frame_record

if TYPE_CHECKING:
    from pykbroker.protocol.persisted.group.offset_commit import OffsetCommitKey, OffsetCommitValue

OFFSET_COMMIT = 1  # the group coordinator's record type
VALUE_VERSION = 4
_MAX_METADATA_BYTES = 126  # the longest metadata with a one-byte length prefix

_pack_key = Struct(">hh").pack  # record type, length of the group id
_pack_int16 = Struct(">h").pack
_pack_int32 = Struct(">i").pack
_pack_value = Struct(">hqiB").pack  # version, offset, leader epoch, length of the metadata plus one
_pack_rest = Struct(">qBBB16s").pack  # commit timestamp; one tagged field, tag 0, 16 bytes: the topic id


def frame_group_record(key: Any, value: Any, version: int) -> tuple[bytes, bytes | bytearray | None]:
    """Like frame_record(), with a fast path for offset commits."""
    if version == VALUE_VERSION and key.API_KEY == OFFSET_COMMIT and value is not None:
        try:
            framed = _plain(key, value)
        except (error, ValueError):
            framed = None  # fall back to the generated codec, which raises a clearer error
        if framed is not None:
            return framed
    return frame_record(key, value, version)


def _plain(key: OffsetCommitKey, value: OffsetCommitValue) -> tuple[bytes, bytes] | None:
    metadata, topic_id = value.metadata.encode(), value.topic_id
    if len(metadata) > _MAX_METADATA_BYTES or topic_id == ZERO_UUID or value.unknown_tags:
        return None
    start = _pack_value(VALUE_VERSION, value.offset, value.leader_epoch, len(metadata) + 1)
    rest = _pack_rest(value.commit_timestamp, 1, 0, 16, topic_id)
    return offset_key(key.group, key.topic, key.partition), b"".join((start, metadata, rest))


@lru_cache(maxsize=1024)
def offset_key(group: str, topic: str, partition: int) -> bytes:
    """Encodes an offset commit's key. Cached, because groups commit the same partitions repeatedly."""
    raw_group, raw_topic = group.encode(), topic.encode()
    parts = (_pack_key(OFFSET_COMMIT, len(raw_group)), raw_group, _pack_int16(len(raw_topic)), raw_topic)
    return b"".join((*parts, _pack_int32(partition)))
