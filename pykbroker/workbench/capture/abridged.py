"""Copies frames without the bulk of their records, in a form that the codecs still decode.

Long records are replaced by a stand-in: a mark, their true size, and their first bytes.
"""

from itertools import groupby
from struct import Struct
from typing import Any, NamedTuple

from pykbroker import system
from pykbroker.broker.network.file_region import FileRegion
from pykbroker.errors import MalformedFrame
from pykbroker.protocol import primitives as wire
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.arrays import read_tags
from pykbroker.protocol.fast_produce import BATCHES_FROM, FLEXIBLE_FROM, TOPIC_IDS_FROM
from pykbroker.protocol.headers import decode_request_header
from pykbroker.record.batch import HEADER_SIZE, BatchHeader, unpack_header
from pykbroker.record.legacy import MessageSet
from pykbroker.workbench.capture.exchange import BYTES, Arrival, Exchange

MAX_FRAME_BYTES = 256 * 1024  # not counting its records
MAX_WHOLE_RECORDS_BYTES = 1024
_MAX_ENTRIES = 2000  # topic and partition entries per frame
_MAX_READS = 8  # segment file reads per response
_ACKS_AND_TIMEOUT = 6  # bytes
# Starts a stand-in. Real records never start with these bytes, because a batch's base offset is never negative.
_MARK = b"\xffabridge"
_PLACEHOLDER = Struct(">8sI")


class AbridgedExchange(Exchange):
    """An exchange whose records are abridged. The subscriber sets `id`."""

    def __init__(self, arrival: Arrival, number: int = 0) -> None:
        super().__init__(arrival)
        self.id = number

    def _copy_request(self, frame: memoryview) -> bytes:
        if self.key == ApiKey.PRODUCE and len(frame) > MAX_WHOLE_RECORDS_BYTES:
            return produce_request(frame, self.version) or b""
        return bytes(frame) if len(frame) <= MAX_FRAME_BYTES else b""

    def _copy_response(self, parts: list[Any]) -> list[bytes | int]:
        return [response_from_parts(parts, self.version >= API_TABLE[self.key].response_flexible) or b""]


class Records(NamedTuple):
    """A summary of abridged records: their `size` in bytes, and the batch headers that were kept."""

    size: int
    batches: list[BatchHeader]

    @property
    def is_whole(self) -> bool:
        return sum(batch.size_in_bytes for batch in self.batches) == self.size


def records_of(data: wire.Buffer) -> Records:
    """Reads records or their stand-in."""
    size, position, batches = len(data), 0, []
    if size >= _PLACEHOLDER.size and data[: len(_MARK)] == _MARK:
        size, position = _PLACEHOLDER.unpack_from(data)[1], _PLACEHOLDER.size
    while position + HEADER_SIZE <= len(data):
        header = unpack_header(data, position)
        if header.magic != 2 or header.size_in_bytes < HEADER_SIZE:
            break
        batches.append(header)
        position += header.size_in_bytes
    return Records(size, batches)


def produce_request(frame: memoryview, version: int) -> bytes | None:
    """Returns the abridged request, or None if it is malformed or still too large."""
    try:
        spans = _record_spans(frame, version)
    except MalformedFrame:
        return None
    if spans is None or len(frame) - sum(size for _, size in spans) > MAX_FRAME_BYTES:
        return None
    out, copied = bytearray(), 0
    for start, size in spans:
        out += frame[copied:start]
        _append_placeholder(out, size, bytes(frame[start : start + HEADER_SIZE]), version >= FLEXIBLE_FROM)
        copied = start + size
    return bytes(out + frame[copied:])


def _record_spans(frame: memoryview, version: int) -> list[tuple[int, int]] | None:
    """Returns position and size of each partition's records. Unlike the codecs, it gives up after _MAX_ENTRIES."""
    is_flexible, spans = version >= FLEXIBLE_FROM, []
    read_string = wire.read_compact_nullable_string if is_flexible else wire.read_nullable_string

    def read_count(position: int) -> tuple[int, int]:
        number, position = (wire.read_uvarint if is_flexible else wire.read_int32)(frame, position)
        return max(0, number - is_flexible), position

    def skip_tags(position: int) -> int:
        return read_tags(frame, position)[1] if is_flexible else position

    position = decode_request_header(frame).body_position
    if version >= BATCHES_FROM:
        _, position = read_string(frame, position)
    topics, position = read_count(position + _ACKS_AND_TIMEOUT)
    entries = topics
    for _topic in range(topics):
        position = (wire.read_uuid if version >= TOPIC_IDS_FROM else read_string)(frame, position)[1]
        partitions, position = read_count(position)
        if (entries := entries + partitions) > _MAX_ENTRIES:
            return None
        for _partition in range(partitions):
            size, position = read_count(wire.read_int32(frame, position)[1])
            if position + size > len(frame):
                return None
            if size > HEADER_SIZE:
                spans.append((position, size))
            position = skip_tags(position + size)
        position = skip_tags(position)
    return spans


def response_from_parts(parts: list[Any], is_flexible: bool) -> bytes | None:
    """Returns the abridged response, or None if it is still too large. `parts` has bytes and file regions."""
    if len(parts) > 2 * _MAX_ENTRIES:
        return None
    out, reads = bytearray(), 0
    for is_bytes, group in groupby(parts, lambda part: isinstance(part, BYTES) and not isinstance(part, MessageSet)):
        run = list(group)  # the records of one partition may come from several segments
        if isinstance(run[0], MessageSet):
            _append_placeholder(out, len(run[0]), b"", is_flexible)
        elif not is_bytes:
            reads += 1
            head = _first_bytes(run[0]) if reads <= _MAX_READS else b""
            _append_placeholder(out, sum(region.length for region in run), head, is_flexible)
        elif len(out) + sum(map(len, run)) > MAX_FRAME_BYTES:
            return None
        else:
            out += b"".join(run)
    return bytes(out)


def _first_bytes(region: FileRegion) -> bytes:
    """Returns the first bytes of a file region, or b"" if reading them would block on the disk."""
    size = region.length if region.length <= MAX_WHOLE_RECORDS_BYTES else HEADER_SIZE
    try:
        file = region.file.fileno()
        return system.read_at(file, size, region.position) if system.is_cached(file, region.position, size) else b""
    except OSError:  # the connection meets the same error when it sends the region, and reports it
        return b""


def _append_placeholder(out: bytearray, size: int, head: bytes, is_flexible: bool) -> None:
    """Appends a stand-in for records. `out` must end with the records' length field, which is rewritten."""
    placeholder = _PLACEHOLDER.pack(_MARK, size) + head
    length_bytes = ((size + 1).bit_length() + 6) // 7 if is_flexible else 4
    del out[-length_bytes:]
    (wire.write_compact_bytes if is_flexible else wire.write_bytes)(out, placeholder)
