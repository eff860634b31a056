"""Removes records from one v2 batch during compaction. (MemoryRecords.filterTo, MemoryRecordsBuilder, KIP-534)

Offsets, producer id, epoch, sequence and the batch's last offset are preserved. Records are copied as bytes. If the
base timestamp changes, only their timestamp deltas are re-encoded.
"""

from collections.abc import Callable, Sequence
from enum import IntEnum
from typing import NamedTuple

from pykbroker.broker.log.records.spans import END, OFFSET_DELTA, START, TAIL, TIMESTAMP_DELTA, Span, record_spans
from pykbroker.protocol.primitives import write_varint, write_varlong
from pykbroker.protocol.sentinels import NO_TIMESTAMP
from pykbroker.record.batch import (
    CODEC_MASK,
    CONTROL_BIT,
    DELETE_HORIZON_BIT,
    HEADER_SIZE,
    LOG_APPEND_TIME_BIT,
    TRANSACTIONAL_BIT,
    BatchHeader,
    Buffer,
    pack_header,
    set_max_timestamp,
    unpack_header,
)
from pykbroker.record.builder import empty_batch
from pykbroker.record.compression import compress
from pykbroker.record.reader import MAX_RECORD_BYTES, check_sizes, decompress_records
from pykbroker.record.varints import wrap_int64

_KEPT_BITS = CODEC_MASK | LOG_APPEND_TIME_BIT | TRANSACTIONAL_BIT | CONTROL_BIT


class Retention(IntEnum):
    """Whether the cleaner keeps or deletes a batch (RecordFilter.BatchRetention)."""

    DELETE = 0  # delete the batch without reading its records
    RETAIN_EMPTY = 1  # keep the header even if no record is left
    DELETE_EMPTY = 2


class Filtered(NamedTuple):
    """A filtered batch. `data` is None if there is nothing to write. `read` and `kept` count records."""

    data: Buffer | None
    header: BatchHeader
    read: int
    kept: int


Select = Callable[[BatchHeader, list[Span]], Sequence[Span]]


def filter_batch(
    data: Buffer,
    header: BatchHeader,
    retention: Retention,
    select: Select,
    new_horizon_ms: int,
    *,
    ends_empty_transaction: bool = False,
    payload: bytes | None = None,
) -> Filtered:
    """Returns the batch `data` with only the records that `select` picks.

    `payload` is the result of `records_of`, if the caller has it. If the batch retains a tombstone or the marker of an
    empty transaction, its delete horizon (the time after which these may be removed) is set to `new_horizon_ms`, unless
    it already has one. Raises InvalidRecord, Undecompressable, TooLargeDecompressed.
    """
    if retention == Retention.DELETE:
        return Filtered(None, header, 0, 0)
    if payload is None:
        payload = records_of(data, header)
    spans = record_spans(payload, header.record_count)
    kept = select(header, spans)
    return with_records(data, header, retention, payload, kept, new_horizon_ms, ends_empty_transaction)


def with_records(
    data: Buffer,
    header: BatchHeader,
    retention: Retention,
    payload: bytes,
    kept: Sequence[Span],
    new_horizon_ms: int,
    ends_empty_transaction: bool = False,
) -> Filtered:
    """Returns the batch with only the records in `kept`."""
    if not kept:
        return without_records(header, retention)
    needs_horizon = not header.has_delete_horizon and (ends_empty_transaction or has_tombstone(kept))
    if len(kept) == header.record_count and not needs_horizon:
        return as_it_is(data, header)
    horizon = new_horizon_ms if needs_horizon else header.base_timestamp if header.has_delete_horizon else None
    rebuilt = _rebuild(header, payload, kept, horizon)
    return Filtered(rebuilt, unpack_header(rebuilt), header.record_count, len(kept))


def from_offset(data: bytes, header: BatchHeader, offset: int) -> bytes:
    """Returns the batch without its records below `offset`. Raises as filter_batch() does.

    Unlike compaction, this sets no delete horizon, and keeps the max timestamp, which the time index may have.
    """
    if header.base_offset >= offset:
        return data
    spans = record_spans(payload := records_of(data, header), header.record_count)
    if not (kept := [span for span in spans if header.base_offset + span[OFFSET_DELTA] >= offset]):
        return bytes(empty_batch(header))
    rebuilt = _rebuild(header, payload, kept, header.base_timestamp if header.has_delete_horizon else None)
    set_max_timestamp(rebuilt, 0, header.is_log_append_time, header.max_timestamp)
    return bytes(rebuilt)


def as_it_is(data: Buffer, header: BatchHeader) -> Filtered:
    return Filtered(data, header, header.record_count, header.record_count)


def without_records(header: BatchHeader, retention: Retention) -> Filtered:
    """Returns the result for a batch that loses all its records: an empty batch, or nothing."""
    if retention != Retention.RETAIN_EMPTY:
        return Filtered(None, header, header.record_count, 0)
    emptied = empty_batch(header)
    return Filtered(emptied, unpack_header(emptied), header.record_count, 0)


def has_tombstone(spans: Sequence[Span]) -> bool:
    return any(not has_value for _, _, _, _, _, _, has_value in spans)


def records_of(data: Buffer, header: BatchHeader, largest: int = MAX_RECORD_BYTES) -> bytes:
    """Returns the decompressed records.

    Raises Undecompressable, TooLargeDecompressed, or InvalidRecord if a compressed record exceeds `largest` bytes.
    """
    if header.record_count == 0:
        return b""
    if not header.codec:
        return bytes(data[HEADER_SIZE:])
    payload = bytes(decompress_records(header, memoryview(data)[HEADER_SIZE:], largest))
    check_sizes(payload, header.record_count, largest)
    return payload


def _rebuild(header: BatchHeader, payload: bytes, kept: Sequence[Span], horizon: int | None) -> bytearray:
    append_time = header.max_timestamp if header.is_log_append_time else None
    first = _timestamp(header, kept[0]) if append_time is None else append_time
    base = first if horizon is None else horizon
    if append_time is None and base == header.base_timestamp:
        records = b"".join([payload[span[START] : span[END]] for span in kept])
    else:
        records = bytes(_with_new_base(header, payload, kept, base, append_time))
    newest = max([_timestamp(header, span) for span in kept]) if append_time is None else append_time
    attributes = header.attributes & _KEPT_BITS | (0 if horizon is None else DELETE_HORIZON_BIT)
    out = bytearray(HEADER_SIZE)
    out += compress(header.codec, records) if header.codec else records
    pack_header(
        out,
        header._replace(
            attributes=attributes,
            base_timestamp=base,
            max_timestamp=max(newest, NO_TIMESTAMP),
            record_count=len(kept),
        ),
    )
    return out


def _timestamp(header: BatchHeader, span: Span) -> int:
    return wrap_int64(header.base_timestamp + span[TIMESTAMP_DELTA])


def _with_new_base(
    header: BatchHeader, payload: bytes, kept: Sequence[Span], base: int, append_time: int | None
) -> bytearray:
    """Re-encodes the records with timestamp deltas relative to `base`. The remaining fields are copied."""
    out = bytearray()
    shift = header.base_timestamp - base
    for span in kept:
        delta = span[TIMESTAMP_DELTA] + shift if append_time is None else append_time - base
        prefix = bytearray(1)  # the record's attributes byte, which is unused
        write_varlong(prefix, wrap_int64(delta))
        write_varint(out, len(prefix) + span[END] - span[TAIL])
        out += prefix
        out += payload[span[TAIL] : span[END]]
    return out
