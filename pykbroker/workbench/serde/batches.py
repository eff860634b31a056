"""Encodes new records as batches, for the test kit, the web page and the commands."""

from collections.abc import Sequence

from pykbroker.record.builder import build_batch, encode_headers
from pykbroker.record.compression import Codec
from pykbroker.workbench.serde.record import NewRecord, name_bytes

_OVERHEAD = 100  # an upper bound for the framing bytes of a one-record batch, and of each header
# gzip comes first, because every client can read it. zstd is the fallback: like snappy and lz4, it finds repetitions
# that are too far apart for gzip.
_CODECS = ((Codec.GZIP, 9), (Codec.ZSTD, 19))  # each with a slow, high compression level
_MAX_GAIN_OF_LEVEL = 2


def size_of(record: NewRecord) -> int:
    """Returns an upper bound for the size of a batch with only this record."""
    size = _OVERHEAD + len(record.key or b"") + len(record.value or b"")
    for name, value in record.headers or ():
        size += _OVERHEAD + len(name_bytes(name)) + len(value or b"")
    return size


def batch_of(records: Sequence[NewRecord], now: int, codec: int = Codec.NONE, level: int | None = None) -> bytes:
    """Encodes the records. Those without a timestamp get `now`."""
    rows = (
        (key, value, encode_headers(headers, name_bytes) if headers else b"", now if timestamp is None else timestamp)
        for value, key, headers, _, timestamp, _ in records
    )
    return bytes(build_batch(rows, codec=codec, level=level))


def fitting_batch(records: Sequence[NewRecord], now: int, max_bytes: int) -> bytes:
    """Encodes the records, and compresses them only if they exceed `max_bytes`. The result may still be too large."""
    batch = batch_of(records, now)
    for codec, _ in _CODECS:
        if len(batch) > max_bytes:
            batch = min(batch, batch_of(records, now, codec), key=len)
    for codec, level in _CODECS:
        if max_bytes < len(batch) < max_bytes * _MAX_GAIN_OF_LEVEL:
            batch = min(batch, batch_of(records, now, codec, level), key=len)
    return batch
