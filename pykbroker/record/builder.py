"""Builds v2 batches: for coordinators, markers, the metadata log, recompression, tests. (MemoryRecordsBuilder)"""

from collections.abc import Callable, Iterable, Sequence
from typing import Any, NamedTuple, TypeAlias

from pykbroker.protocol.primitives import write_varint, write_varlong
from pykbroker.protocol.sentinels import NO_TIMESTAMP
from pykbroker.record.batch import (
    CONTROL_BIT,
    DELETE_HORIZON_BIT,
    HEADER_SIZE,
    LOG_APPEND_TIME_BIT,
    TRANSACTIONAL_BIT,
    BatchHeader,
    pack_fields,
    pack_header,
)
from pykbroker.record.compression import compress
from pykbroker.record.varints import wrap_int64

Headers: TypeAlias = Sequence[tuple[str, bytes | None]] | bytes


class BinaryName(str):
    """A record header's name that is not valid UTF-8.

    As in Java, the string has U+FFFD in place of invalid bytes. `raw` holds the original bytes.
    """

    raw: bytes


def decode_header_name(raw: bytes) -> str:
    try:
        return raw.decode()
    except UnicodeDecodeError:
        name = BinaryName(raw, "utf-8", "replace")
        name.raw = raw
        return name


class SimpleRecord(NamedTuple):
    """A record without an offset. A plain (key, value, headers, timestamp) tuple can be used instead."""

    key: bytes | None
    value: bytes | None
    headers: Sequence[tuple[str, bytes | None]] = ()
    timestamp: int = NO_TIMESTAMP


RecordLike = SimpleRecord | tuple[bytes | None, bytes | bytearray | None, Headers, int]


def build_batch(
    records: Iterable[RecordLike],
    *,
    base_offset: int = 0,
    codec: int = 0,
    level: int | None = None,
    leader_epoch: int = -1,
    producer_id: int = -1,
    producer_epoch: int = -1,
    base_sequence: int = -1,
    is_transactional: bool = False,
    is_control: bool = False,
    log_append_time: int | None = None,
    delete_horizon_ms: int | None = None,
    offsets: Sequence[int] | None = None,
    last_offset: int | None = None,
) -> bytearray:
    """Builds one v2 batch, including its checksum. Times are in milliseconds.

    Offsets are consecutive from `base_offset`, unless `offsets` lists them (compaction leaves gaps). `last_offset`
    preserves the original batch's last offset. Passing `log_append_time` selects the LogAppendTime type.
    """
    out = bytearray(HEADER_SIZE)
    payload = bytearray() if codec else out
    record_count, base_timestamp, max_timestamp = _append_all(payload, records, offsets, base_offset, delete_horizon_ms)
    last_delta = offsets[record_count - 1] - base_offset if offsets and record_count else record_count - 1
    if codec:
        out += compress(codec, payload, level)
    attributes = codec
    attributes |= TRANSACTIONAL_BIT if is_transactional else 0
    attributes |= CONTROL_BIT if is_control else 0
    attributes |= LOG_APPEND_TIME_BIT if log_append_time is not None else 0
    attributes |= DELETE_HORIZON_BIT if delete_horizon_ms is not None else 0
    pack_fields(
        out,
        base_offset,
        leader_epoch,
        attributes,
        last_offset - base_offset if last_offset is not None else max(last_delta, 0),
        base_timestamp if base_timestamp is not None else NO_TIMESTAMP,
        log_append_time if log_append_time is not None else max_timestamp,
        producer_id,
        producer_epoch,
        base_sequence,
        record_count,
    )
    return out


def empty_batch(header: BatchHeader) -> bytearray:
    """Returns a batch without records that preserves offsets and sequences, for compaction (writeEmptyHeader)."""
    out = bytearray(HEADER_SIZE)
    keep = LOG_APPEND_TIME_BIT | TRANSACTIONAL_BIT | CONTROL_BIT
    attributes = header.attributes & keep
    pack_header(out, header._replace(attributes=attributes, base_timestamp=NO_TIMESTAMP, record_count=0))
    return out


def append_record(out: bytearray, record: RecordLike, offset_delta: int, timestamp_delta: int) -> None:
    """Appends one record, preceded by its length (DefaultRecord.writeTo). Its headers may be encoded already."""
    _append_all(out, (record,), (offset_delta,), 0, record[3] - timestamp_delta)


def _append_all(
    out: bytearray,
    records: Iterable[RecordLike],
    offsets: Sequence[int] | None,
    base_offset: int,
    base_timestamp: int | None,
) -> tuple[int, int | None, int]:
    """Appends the records. Returns their number, the base timestamp (default: the first one's) and the highest one."""
    index, max_timestamp, previous, start = -1, NO_TIMESTAMP, None, b""
    # The lookups are written out, because calls would take a third of the time.
    for index, (key, value, headers, timestamp) in enumerate(records):
        if timestamp != previous:
            previous = timestamp
            if base_timestamp is None:
                base_timestamp = timestamp
            if timestamp > max_timestamp:
                max_timestamp = timestamp
            delta = timestamp - base_timestamp
            # The first byte has the attributes, which are unused.
            start = b"\0" + (_VARINTS[delta] if 0 <= delta < _READY else _varlong(wrap_int64(delta)))
        delta = index if offsets is None else offsets[index] - base_offset
        key_size, value_size = -1 if key is None else len(key), -1 if value is None else len(value)
        body = b"".join(
            (
                start,
                _VARINTS[delta] if 0 <= delta < _READY else _varint(delta),
                _VARINTS[key_size] if key_size < _READY else _varint(key_size),
                key or b"",
                _VARINTS[value_size] if value_size < _READY else _varint(value_size),
                value or b"",
                encode_headers(headers) if headers else _NO_HEADERS,
            )
        )
        out += _VARINTS[size] if (size := len(body)) < _READY else _varint(size)
        out += body
    return index + 1, base_timestamp, max_timestamp


def encode_headers(
    headers: Sequence[tuple[Any, bytes | None]] | bytes, encode_name: Callable[[Any], bytes] = str.encode
) -> bytes:
    """Encodes the number of headers, then the headers."""
    if isinstance(headers, bytes):
        return headers
    parts = [_varint(len(headers))]
    for name, content in headers:
        raw = encode_name(name)
        parts += _varint(len(raw)), raw, _varint(-1 if content is None else len(content)), content or b""
    return b"".join(parts)


# The varints for numbers below this value are precomputed, which covers most lengths and deltas.
_READY = 2048
_VARINTS = [bytes((n << 1,)) if n < 64 else bytes((n << 1 & 127 | 128, n >> 6)) for n in range(_READY)]
_VARINTS.append(b"\1")  # at the index -1, which is the length of null
_NO_HEADERS = _VARINTS[0]


def _varint(value: int) -> bytes | bytearray:
    if -1 <= value < _READY:
        return _VARINTS[value]
    if 0 <= value < 8192:
        return (value << 9 & 0x7F00 | 0x8000 | value >> 6).to_bytes(2)
    out = bytearray()
    write_varint(out, value)
    return out


def _varlong(value: int) -> bytes | bytearray:
    out = bytearray()
    write_varlong(out, value)
    return out
