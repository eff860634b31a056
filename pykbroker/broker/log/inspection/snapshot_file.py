"""Parses a producer snapshot into entries with byte positions. (ProducerStateManager.readSnapshot)"""

from struct import Struct
from typing import NamedTuple

from pykbroker.broker.log.inspection.text_files import FlawedFile
from pykbroker.record.crc32c import crc32c

_HEADER = Struct(">hIi")
_CHECKED_FROM = 6
_ENTRY = Struct(">qhiqiqiq")
_VERSION = 1


class SnapshotEntry(NamedTuple):
    """One producer in a snapshot. Absent values are -1. `timestamp` is in milliseconds."""

    position: int
    producer_id: int
    producer_epoch: int
    last_sequence: int
    last_offset: int
    offset_delta: int
    timestamp: int
    coordinator_epoch: int
    transaction_first_offset: int


def read_entries(data: bytes) -> list[SnapshotEntry]:
    """Raises FlawedFile."""
    if len(data) < _HEADER.size:
        raise FlawedFile(len(data), f"{len(data)} bytes are too few for a header of {_HEADER.size}")
    version, stored, count = _HEADER.unpack_from(data)
    if version != _VERSION:
        raise FlawedFile(0, f"unknown version {version}, expected {_VERSION}")
    computed = crc32c(memoryview(data)[_CHECKED_FROM:])
    if len(data) != _HEADER.size + count * _ENTRY.size:
        raise FlawedFile(_CHECKED_FROM, f"the entry count {count} does not match the file size of {len(data)} bytes")
    if computed != stored:
        raise FlawedFile(2, f"checksum is {computed:#010x}, but the file stores {stored:#010x}")
    positions = range(_HEADER.size, len(data), _ENTRY.size)
    return [SnapshotEntry(position, *_ENTRY.unpack_from(data, position)) for position in positions]
