"""The slow record parser, which reproduces the errors of Kafka's iterators exactly.

It is used when the fast parser in `walk.py` returns None. Kafka has three record readers. The error depends on which
reader Kafka would use, and on which fault that reader finds first.
"""

from collections.abc import Callable, Iterator
from typing import NamedTuple

from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.record.damage import InvalidRecord
from pykbroker.record.varints import read_varint, read_varlong


class ScannedRecord(NamedTuple):
    """The fields of one record that LogValidator checks."""

    timestamp_delta: int
    offset_delta: int
    has_key: bool


def scan_buffer(data: bytes, count: int) -> Iterator[ScannedRecord]:
    """Yields uncompressed records (DefaultRecordBatch.uncompressedIterator). Raises InvalidRecord, KafkaError."""
    pos = 0
    for _ in range(count):
        try:
            length, pos = read_varint(data, pos)
        except IndexError:
            raise InvalidRecord("Incorrect declared batch size, premature EOF reached") from None
        # Kafka does not catch its equivalent of this exception, so the client gets UNKNOWN_SERVER_ERROR.
        except MalformedFrame as error:
            raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, str(error)) from None
        record, pos = _read_whole(data, pos, length)
        yield record
    if pos != len(data):
        raise InvalidRecord("Incorrect declared batch size, records still remaining in file")


def scan_stream(data: bytes, count: int, failure: KafkaError | None) -> Iterator[ScannedRecord]:
    """Yields decompressed records that will be re-encoded (DefaultRecord.readFrom on a stream).

    `failure` is the decompression error, if any, to raise at the end of `data`.
    """
    return _scan_stream(data, count, failure, _read_from_stream)


def scan_skipping(data: bytes, count: int, failure: KafkaError | None) -> Iterator[ScannedRecord]:
    """Yields the decompressed records of a batch that will be stored unchanged (readPartiallyFrom).

    As in Kafka, a record's length is not checked against its fields. Raises InvalidRecord. Raises `failure`, the
    decompression error, at the end of `data`.
    """
    return _scan_stream(data, count, failure, _read_partially)


class _Ended(Exception):
    """A read went past the end of the stream."""


def _scan_stream(
    data: bytes, count: int, failure: KafkaError | None, read: Callable[[bytes, int], tuple[ScannedRecord, int]]
) -> Iterator[ScannedRecord]:
    pos = 0
    for _ in range(count):
        try:
            record, pos = read(data, pos)
        except (IndexError, _Ended):
            raise failure or InvalidRecord("Reached end of input stream before skipping all bytes.") from None
        except MalformedFrame as error:
            raise InvalidRecord(f"Found invalid record structure: {error}") from None
        yield record
    if pos < len(data):
        raise InvalidRecord("Incorrect declared batch size, records still remaining in file")
    if failure:
        raise failure


def _read_from_stream(data: bytes, pos: int) -> tuple[ScannedRecord, int]:
    length, pos = read_varint(data, pos)
    if length < 0:
        raise InvalidRecord(f"Invalid record size {length}")
    if pos + length > len(data):
        raise _Ended
    record, _ = _read_whole(data[pos : pos + length], 0, length)
    return record, pos + length


def _read_whole(data: bytes, pos: int, length: int) -> tuple[ScannedRecord, int]:
    """Parses all fields of the record of `length` bytes at `pos`. Raises InvalidRecord."""
    end = pos + length
    if end > len(data):
        raise InvalidRecord(f"Invalid record size: expected {length} bytes, {len(data) - pos} are left")
    try:
        data[pos]  # raises IndexError if the attributes byte is missing
        record, pos = _read_fields(data, pos + 1)
    except (IndexError, MalformedFrame, _Ended):
        raise InvalidRecord("Found invalid record structure") from None
    if pos != end:
        raise InvalidRecord(f"Invalid record size: expected {length} bytes, read {length + pos - end}")
    return record, pos


def _read_partially(data: bytes, pos: int) -> tuple[ScannedRecord, int]:
    _, pos = read_varint(data, pos)
    return _read_fields(data, pos + 1, is_whole=False)


def _read_fields(data: bytes, pos: int, is_whole: bool = True) -> tuple[ScannedRecord, int]:
    timestamp_delta, pos = read_varlong(data, pos)
    offset_delta, pos = read_varint(data, pos)
    key_size, pos = read_varint(data, pos)
    pos = _skip(data, pos, key_size)
    value_size, pos = read_varint(data, pos)
    pos = _skip(data, pos, value_size)
    count, pos = read_varint(data, pos)
    if count < 0 or (is_whole and count > len(data) - pos):
        raise InvalidRecord(f"Found invalid number of record headers {count}")
    for _ in range(count):
        size, pos = read_varint(data, pos)
        if size < 0:
            raise InvalidRecord(f"Invalid negative header key size {size}")
        pos = _skip(data, pos, size)
        size, pos = read_varint(data, pos)
        pos = _skip(data, pos, size)
    return ScannedRecord(timestamp_delta, offset_delta, key_size >= 0), pos


def _skip(data: bytes, pos: int, size: int) -> int:
    if size <= 0:
        return pos
    if pos + size > len(data):
        raise _Ended
    return pos + size
