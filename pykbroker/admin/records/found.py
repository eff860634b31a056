"""A record as a search returns it, with long keys, values and headers cut."""

from typing import NamedTuple

from pykbroker.admin.records.scanner import Hit
from pykbroker.record.compression import Codec
from pykbroker.serde.record import exact_name

UNCUT = 2**31  # a `cut` that truncates nothing, and keeps header names that are not UTF-8 as bytes
_HEADER_OVERHEAD_BYTES = 20


class Content(NamedTuple):
    """A key or a value. `data` may be cut. `size` is the uncut size.

    `avro` is the content as JSON text, if it was decoded as Avro. `problem` says why decoding failed.
    """

    data: bytes
    size: int
    avro: str | None = None
    problem: str | None = None


class FoundRecord(NamedTuple):
    """A record. `value` is null for a tombstone. `transaction` is committed, aborted, open, or null outside of one.

    `is_cut` is true if a part of the key, the value or the headers is left out.
    """

    partition: int
    offset: int
    timestamp: int
    key: Content | None
    value: Content | None
    headers: list[tuple[str | bytes, Content | None]]
    compression: str | None
    transaction: str | None
    is_cut: bool


def found_record(partition: int, hit: Hit, transaction: str | None, cut: int) -> FoundRecord:
    """Limits the key, the value and all headers together to `cut` bytes each."""
    record, room = hit.record, cut
    headers = []
    for name, data in record.headers:
        room -= len(name) + _HEADER_OVERHEAD_BYTES
        if room < 0:
            break
        headers.append((exact_name(name) if cut == UNCUT else name, _content(data, room)))
        room -= len(data or b"")
    return FoundRecord(
        partition,
        record.offset,
        record.timestamp,
        _content(record.key, cut),
        _content(record.value, cut),
        headers,
        Codec(hit.batch.codec).name.lower() if hit.batch and hit.batch.codec else None,
        transaction,
        is_cut=room < 0 or max(len(record.key or b""), len(record.value or b"")) > cut,
    )


def _content(data: bytes | None, cut: int) -> Content | None:
    if data is None:
        return None
    end = cut
    while max(0, cut - 3) < end < len(data) and data[end] & 0xC0 == 0x80:  # do not split a UTF-8 character
        end -= 1
    return Content(data[:end], len(data))
