"""A fast hand-written FetchResponse encoder that does not copy the records.

The response is a list of parts: bytes, and the segment file regions that hold each partition's records.
tests/protocol/test_fast_fetch.py compares it with the generated codec on golden vectors and random messages.
"""

from collections.abc import Sequence
from struct import Struct
from typing import Protocol

from pykbroker.ids import Uuid
from pykbroker.protocol.primitives import (
    write_compact_nullable_string,
    write_compact_string,
    write_string,
    write_uvarint,
)

FLEXIBLE_FROM = 12
TOPIC_IDS_FROM = 13
READ_REPLICA_FROM = 11
LOG_START_FROM = 5
SESSIONS_FROM = 7
BATCHES_FROM = 4  # Earlier versions have old message sets, and no transactions.

_TOP = Struct(">ihi")  # throttle time, error code, session id
_PARTITION = Struct(">ihqqq")  # index, error code, high watermark, last stable offset, log start offset
_PARTITION_V4 = Struct(">ihqq")
_PARTITION_V0 = Struct(">ihqi")  # index, error code, high watermark, length of the records
# A flexible partition without records, aborted transactions and tags: _PARTITION, 0 for null or 1 for no aborted
# transactions, the read replica, 1 for no records, and 0 for no tags.
_EMPTY_PARTITION = Struct(">ihqqqBiBx")
_INT32 = Struct(">i")
_ABORTED = Struct(">qq")
_DIVERGING = Struct(">BBiqB")  # tag 0, 13 bytes: epoch, end offset, no tags
_LEADER = Struct(">BBiiB")  # tag 1, 9 bytes: leader id, leader epoch, no tags


class Aborted(Protocol):
    @property
    def producer_id(self) -> int: ...
    @property
    def first_offset(self) -> int: ...


class Row(Protocol):
    """One partition of the response.

    `diverging` is (epoch, end offset) and `current_leader` is (id, epoch). `preferred_read_replica` is -1 for none.
    """

    @property
    def partition_index(self) -> int: ...
    @property
    def error_code(self) -> int: ...
    @property
    def high_watermark(self) -> int: ...
    @property
    def last_stable_offset(self) -> int: ...
    @property
    def log_start_offset(self) -> int: ...
    @property
    def aborted(self) -> Sequence[Aborted] | None: ...
    @property
    def regions(self) -> Sequence[object]: ...
    @property
    def size(self) -> int: ...
    @property
    def preferred_read_replica(self) -> int: ...
    @property
    def diverging(self) -> tuple[int, int] | None: ...
    @property
    def current_leader(self) -> tuple[int, int] | None: ...


Endpoint = tuple[int, str, int, str | None]  # node id, host, port, rack
# A topic with its partitions. Bytes are from encode_topic() or encode_without_records().
TopicResponse = bytes | tuple[str | Uuid, Sequence[Row | bytes]]


def encode_fetch_response(
    version: int,
    topics: Sequence[TopicResponse],
    *,
    error_code: int = 0,
    session_id: int = 0,
    endpoints: Sequence[Endpoint] = (),
) -> tuple[list[object], int]:
    """Returns (parts, total size) of a response body. `topics` are identified by id from version 13, else by name."""
    flexible = version >= FLEXIBLE_FROM
    # Before fetch sessions, only the throttle time precedes the topics. Version 0 lacks that too.
    out = bytearray(_TOP.pack(0, error_code, session_id) if version >= SESSIONS_FROM else 4 if version else 0)
    parts: list[object] = []
    size = 0
    _write_count(out, len(topics), flexible)
    for item in topics:
        if isinstance(item, bytes):
            out += item
            continue
        topic, entries = item
        _write_topic(out, topic, version)
        _write_count(out, len(entries), flexible)
        for entry in entries:
            if isinstance(entry, bytes):
                out += entry
            elif not entry.regions:
                out += encode_without_records(entry, version)
            else:
                _write_partition(out, entry, version, flexible)
                parts.append(out)
                parts += entry.regions
                size += len(out) + entry.size
                out = bytearray()
                if flexible:
                    _write_partition_tags(out, entry)
        if flexible:
            out.append(0)
    if flexible:
        _write_endpoints(out, endpoints)
    parts.append(out)
    return parts, size + len(out)


def encode_without_records(entry: Row, version: int) -> bytes:
    """Encodes a partition that has no regions."""
    flexible, aborted = version >= FLEXIBLE_FROM, entry.aborted
    if flexible and not (aborted or entry.diverging or entry.current_leader):
        return _EMPTY_PARTITION.pack(
            entry.partition_index,
            entry.error_code,
            entry.high_watermark,
            entry.last_stable_offset,
            entry.log_start_offset,
            aborted is not None,
            entry.preferred_read_replica,
            1,
        )
    out = bytearray()
    _write_partition(out, entry, version, flexible)
    if flexible:
        _write_partition_tags(out, entry)
    return bytes(out)


def encode_topic(topic: str | Uuid, partitions: Sequence[bytes], version: int) -> bytes:
    """Encodes a topic from the results of encode_without_records()."""
    out, flexible = bytearray(), version >= FLEXIBLE_FROM
    _write_topic(out, topic, version)
    _write_count(out, len(partitions), flexible)
    return b"".join((out, *partitions, b"\0" if flexible else b""))


def _write_count(out: bytearray, count: int, flexible: bool) -> None:
    if flexible:
        write_uvarint(out, count + 1)
    else:
        out += _INT32.pack(count)


def _write_topic(out: bytearray, topic: str | Uuid, version: int) -> None:
    if isinstance(topic, Uuid):
        out += topic
    elif version >= FLEXIBLE_FROM:
        write_compact_string(out, topic)
    else:
        write_string(out, topic)


def _write_partition(out: bytearray, entry: Row, version: int, flexible: bool) -> None:
    if version >= LOG_START_FROM:
        out += _PARTITION.pack(
            entry.partition_index,
            entry.error_code,
            entry.high_watermark,
            entry.last_stable_offset,
            entry.log_start_offset,
        )
    elif version < BATCHES_FROM:
        out += _PARTITION_V0.pack(entry.partition_index, entry.error_code, entry.high_watermark, entry.size)
        return
    else:
        out += _PARTITION_V4.pack(
            entry.partition_index, entry.error_code, entry.high_watermark, entry.last_stable_offset
        )
    _write_aborted(out, entry.aborted, flexible)
    if version >= READ_REPLICA_FROM:
        out += _INT32.pack(entry.preferred_read_replica)
    if flexible:
        write_uvarint(out, entry.size + 1)
    else:
        out += _INT32.pack(entry.size)


def _write_aborted(out: bytearray, aborted: Sequence[Aborted] | None, flexible: bool) -> None:
    if aborted is None:
        out += b"\0" if flexible else b"\xff\xff\xff\xff"
        return
    _write_count(out, len(aborted), flexible)
    for transaction in aborted:
        out += _ABORTED.pack(transaction.producer_id, transaction.first_offset)
        if flexible:
            out.append(0)


def _write_partition_tags(out: bytearray, entry: Row) -> None:
    if entry.diverging is None and entry.current_leader is None:
        out.append(0)
        return
    out.append((entry.diverging is not None) + (entry.current_leader is not None))
    if entry.diverging is not None:
        out += _DIVERGING.pack(0, 13, *entry.diverging, 0)
    if entry.current_leader is not None:
        out += _LEADER.pack(1, 9, *entry.current_leader, 0)


def _write_endpoints(out: bytearray, endpoints: Sequence[Endpoint]) -> None:
    if not endpoints:
        out.append(0)
        return
    body = bytearray()
    write_uvarint(body, len(endpoints) + 1)
    for node_id, host, port, rack in endpoints:
        body += _INT32.pack(node_id)
        write_compact_string(body, host)
        body += _INT32.pack(port)
        write_compact_nullable_string(body, rack)
        body.append(0)  # The endpoint has no tagged fields.
    out.append(1)
    out.append(0)
    write_uvarint(out, len(body))
    out += body
