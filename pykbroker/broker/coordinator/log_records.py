"""Coordinator records ↔ record batches of an internal topic (CoordinatorRecordSerde, CoordinatorLoaderImpl)."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import NamedTuple, TypeAlias

from pykbroker.broker.coordinator.shard import CoordinatorRecord, Producer, Shard
from pykbroker.errors import MalformedFrame
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.coordinator_records import UnknownRecordType, frame_record, parse_key, parse_value
from pykbroker.protocol.message import Message
from pykbroker.protocol.sentinels import NO_PRODUCER_EPOCH, NO_PRODUCER_ID
from pykbroker.record.batch import HEADER_SIZE, TRANSACTIONAL_BIT, crc_is_valid, iterate_batches, pack_fields
from pykbroker.record.builder import append_record
from pykbroker.record.compression import compress
from pykbroker.record.control import ControlType, control_type_of
from pykbroker.record.damage import CorruptBatch
from pykbroker.record.reader import iterate_batch

logger = get_logger(__name__)

# Encodes (key, value, value version) into (key bytes, value bytes).
FrameRecord: TypeAlias = "Callable[[Message, Message | None, int], tuple[bytes, bytes | bytearray | None]]"


class EndTransaction(NamedTuple):
    """A transaction marker."""

    committed: bool


class EncodedBatch:
    """Records together with their already encoded batch. Implements EncodedRecords."""

    __slots__ = ("batch", "count", "records")

    def __init__(self, records: Sequence[CoordinatorRecord], batch: bytearray) -> None:
        self.records = records
        self.batch = batch
        self.count = len(records)

    def replay(self, shard: Shard, offset: int) -> None:
        for at, record in enumerate(self.records, offset):
            shard.timeline.offset = at
            shard.replay(at, NO_PRODUCER_ID, record)


class LogEntry(NamedTuple):
    """One decoded log record.

    `content` is None for an unknown record type, and in the extra entry that reports the end of a batch.
    """

    offset: int
    next_offset: int
    producer_id: int
    content: CoordinatorRecord | EndTransaction | None


def encode_batch(
    records: Sequence[CoordinatorRecord],
    now_ms: int,
    codec: int,
    producer: Producer | None = None,
    frame: FrameRecord = frame_record,
) -> bytearray:
    """Encodes `records` as one batch, which is transactional if `producer` is given.

    Raises ValueError when a string does not fit its field.
    """
    out = bytearray(HEADER_SIZE)
    payload = bytearray() if codec else out
    for offset_delta, (key, value, version) in enumerate(records):
        append_record(payload, (*frame(key, value, version), (), now_ms), offset_delta, 0)
    if codec:
        out += compress(codec, payload)
    count = len(records)
    attributes, producer_id, producer_epoch = codec, NO_PRODUCER_ID, NO_PRODUCER_EPOCH
    if producer is not None:
        attributes, producer_id, producer_epoch = codec | TRANSACTIONAL_BIT, producer.producer_id, producer.epoch
    # Kafka's coordinators begin every batch with sequence 0, whether or not it has a producer.
    pack_fields(out, 0, -1, attributes, count - 1, now_ms, now_ms, producer_id, producer_epoch, 0, count)
    return out


def batch_sizes(parts: Iterable[Sequence[CoordinatorRecord]], frame: FrameRecord) -> Iterator[int]:
    """Yields the size of one uncompressed batch after each part is added. Raises ValueError as encode_batch does."""
    size, count = HEADER_SIZE, 0
    for records in parts:
        payload = bytearray()
        for offset_delta, (key, value, version) in enumerate(records, count):
            append_record(payload, (*frame(key, value, version), (), 0), offset_delta, 0)
        size, count = size + len(payload), count + len(records)
        yield size


def decode_batches(folder: str, buffer: bytes) -> Iterator[LogEntry]:
    """Yields the records in `buffer`, decoded with the schemas in `folder`. Raises MalformedFrame, KafkaError."""
    for header, position in iterate_batches(buffer):
        if not crc_is_valid(buffer, position, header):
            raise CorruptBatch(f"The batch at offset {header.base_offset} of the {folder} coordinator is damaged")
        producer_id = header.producer_id if header.is_transactional else NO_PRODUCER_ID
        is_control = header.is_control
        for record in iterate_batch(header, buffer, position):
            content = _marker(record.key) if is_control else decode_record(folder, record.key, record.value)
            yield LogEntry(record.offset, record.offset + 1, producer_id, content)
        # Report the batch's end offset separately, because compaction may have removed its last records, or all of
        # them.
        yield LogEntry(header.last_offset, header.next_offset, producer_id, None)


def decode_record(folder: str, key: bytes | None, value: bytes | None) -> CoordinatorRecord | None:
    """Decodes a record. Returns None for an unknown type, written by a newer version. Raises MalformedFrame."""
    if key is None:
        raise MalformedFrame("coordinator record without key")
    try:
        parsed = parse_key(folder, key)
    except UnknownRecordType as error:
        logger.warning("The %s coordinator skipped a record of unknown type %d", folder, error.record_type)
        return None
    if value is None:
        return CoordinatorRecord(parsed, None)
    return CoordinatorRecord(parsed, *parse_value(folder, parsed, value))


def _marker(key: bytes | None) -> EndTransaction | None:
    control_type = control_type_of(key)
    if control_type not in (ControlType.ABORT, ControlType.COMMIT):
        return None
    return EndTransaction(control_type == ControlType.COMMIT)
