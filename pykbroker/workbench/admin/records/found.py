"""A record as a search returns it, with long keys, values and headers cut."""

from collections.abc import Iterable
from functools import cache
from typing import NamedTuple

from pykbroker.record.builder import decode_header_name
from pykbroker.record.compression import Codec
from pykbroker.workbench.admin.records.scanner import Hit
from pykbroker.workbench.serde.record import NewRecord, exact_name, name_bytes, new_record
from pykbroker.workbench.serde.shown import header_number

# Pass this as the size limit `cut` to truncate nothing. Header names that are not UTF-8 then stay bytes.
UNCUT = 2**31
_HEADER_OVERHEAD_BYTES = 20


class Content(NamedTuple):
    """A key or a value. `data` may be cut. `size` is the uncut size.

    `avro` is the content as JSON text, if it was decoded with a schema of any `format`: AVRO, JSON or PROTOBUF.
    A numeric header of Spring has its number there.
    Content that is cut has the `format` of the schema that it names, but no `avro`.
    `problem` says why decoding failed. `schema_id`, `subject` and `version` are those of a registered schema, and
    `message` is the name of a Protobuf message.

    `type` is the project's `key_type` or `value_type`, which adds the formats Long and Integer. `warning` says why the
    content may fit it only by chance.
    """

    data: bytes
    size: int
    avro: str | None = None
    problem: str | None = None
    format: str | None = None
    schema_id: int | None = None
    subject: str | None = None
    version: int | None = None
    message: str | None = None
    type: str | None = None
    warning: str | None = None


_NOT_DECODED = Content(b"", 0)[2:]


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
    """Converts a hit to a FoundRecord. The key and the value get `cut` bytes each. All headers share another `cut`."""
    (offset, timestamp, key, value, pairs, _), batch = hit
    headers, is_cut = _headers(pairs, cut) if pairs else ([], False)
    is_cut = is_cut or len(key or b"") > cut or len(value or b"") > cut
    compression = _compression(batch.codec) if batch else None
    fields = partition, offset, timestamp, _content(key, cut), _content(value, cut), headers, compression, transaction
    return tuple.__new__(FoundRecord, (*fields, is_cut))  # twice as fast as the constructor


@cache
def _compression(codec: int) -> str | None:
    return Codec(codec).name.lower() if codec else None


def cut_record(record: FoundRecord, cut: int) -> FoundRecord:
    """Cuts a record that was found with UNCUT, as found_record() does."""
    pairs = [(decode_header_name(name_bytes(name)), content and content.data) for name, content in record.headers]
    headers, are_headers_cut = _headers(pairs, cut)
    key, value = (content and _content(content.data, cut) for content in (record.key, record.value))
    is_cut = are_headers_cut or any(content and content.size > cut for content in (key, value))
    return record._replace(key=key, value=value, headers=headers, is_cut=is_cut)


def whole_record(record: FoundRecord) -> NewRecord:
    """Converts a record that was found with UNCUT, so that it can be written."""
    partition, _, timestamp, key, value, pairs, _, _, _ = record
    headers = [(name, content and content.data) for name, content in pairs] if pairs else []
    return new_record((value and value.data, key and key.data, headers, partition, timestamp, None))


def _headers(
    pairs: Iterable[tuple[str, bytes | None]], cut: int
) -> tuple[list[tuple[str | bytes, Content | None]], bool]:
    """Returns the headers that fit into `cut` bytes, and whether anything is left out."""
    headers, room = [], cut
    for name, data in pairs:
        room -= len(name) + _HEADER_OVERHEAD_BYTES
        if room < 0:
            break
        content = _content(data, room)
        if content and (number := header_number(name, data)) is not None:
            content = content._replace(avro=str(number))
        headers.append((exact_name(name) if cut == UNCUT else name, content))
        room -= len(data or b"")
    return headers, room < 0


def _content(data: bytes | None, cut: int) -> Content | None:
    if data is None:
        return None
    end, size = cut, len(data)
    while size > end > max(0, cut - 3) and data[end] & 0xC0 == 0x80:  # do not split a UTF-8 character
        end -= 1
    return tuple.__new__(Content, (data[:end], size) + _NOT_DECODED)  # noqa: RUF005 (unpacking is slower)
