"""Produces the dump-log lines for a segment or metadata snapshot. (DumpLogSegments.dumpLog)"""

from collections.abc import Iterator

from pykbroker.broker.log.inspection.batches import BadBytes, ByteFile, FoundBatch, scan, walk
from pykbroker.broker.log.inspection.decoding import decode_control, decoder_of, error_message
from pykbroker.broker.log.inspection.output_line import DumpOptions, Row, damage
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.record.compression import Codec
from pykbroker.record.legacy import parse_message
from pykbroker.record.reader import BatchRecord, iterate_records


def dump_batches(path: str, base_offset: int, records: str, options: DumpOptions) -> Iterator[Row]:
    """Yields a line per batch, record or corrupt range. Raises OSError.

    `records` names the record decoder, or is "" for plain keys and values.
    """
    shows_records = options.records if options.records is not None else records not in ("", "none")
    count = 0
    with ByteFile(path) as file:
        for batch in _each_batch(file, base_offset):
            if isinstance(batch, BadBytes):
                yield damage(batch.position, f"{batch.kind}: {batch.message}", length=batch.length)
                continue
            if batch.last_offset < options.offset:
                continue
            if options.maximum is not None and count >= options.maximum:
                return
            count += 1
            try:
                yield _batch_row(batch)
            except KafkaError as error:  # a message of magic 0 or 1 whose fields exceed its size
                yield damage(batch.position, error_message(error), length=batch.size)
                continue
            if shows_records:
                yield from _records(batch, records, options.offset)


def _each_batch(file: ByteFile, base_offset: int) -> Iterator[FoundBatch | BadBytes]:
    """Works like scan(), but splits a corrupt range into its batches, and also yields those that are only misplaced."""
    for found in scan(file, base_offset):
        for part in _split(found, base_offset) if isinstance(found, BadBytes) else [found]:
            yield part
            if isinstance(part, BadBytes) and part.batch and part.kind == "offsets":
                yield part.batch


def _split(bad: BadBytes, base_offset: int) -> Iterator[FoundBatch | BadBytes]:
    """Yields the parts of a corrupt range. Bytes that are no whole batch belong to the invalid batch before them."""
    end = bad.position + bad.length
    last: FoundBatch | BadBytes = bad
    if bad.batch and bad.batch.size < bad.length:
        for found in walk(bad.batch.file, base_offset, start=bad.position + bad.batch.size):
            batch = found.batch if isinstance(found, BadBytes) else found
            is_whole = batch is not None and batch.position + batch.size <= end
            if found.position == end or (isinstance(last, BadBytes) and not is_whole):
                break
            yield _up_to(found.position, last)
            last = found
            if not is_whole:
                break
    yield _up_to(end, last)


def _up_to(end: int, found: FoundBatch | BadBytes) -> FoundBatch | BadBytes:
    return found._replace(length=end - found.position) if isinstance(found, BadBytes) else found


def _batch_row(batch: FoundBatch) -> Row:
    header = batch.header
    row: Row = {"row": "batch", "position": batch.position, "size": batch.size}
    if header is None:
        message = parse_message(batch.data(), 0, batch.size)
        row |= {"last_offset": batch.last_offset, "magic": batch.magic, "codec": codec_name(message.attributes & 7)}
        return row | {"max_timestamp": batch.max_timestamp, "crc": message.crc}
    row |= {
        "base_offset": batch.base_offset,
        "last_offset": batch.last_offset,
        "count": header.record_count,
        "leader_epoch": header.partition_leader_epoch,
        "magic": batch.magic,
        "codec": codec_name(header.codec),
        "timestamp_type": "LogAppendTime" if header.is_log_append_time else "CreateTime",
        "max_timestamp": header.max_timestamp,
        "crc": header.crc,
    }
    if header.has_producer_id or header.base_sequence >= 0:
        row |= {
            "producer_id": header.producer_id,
            "producer_epoch": header.producer_epoch,
            "base_sequence": header.base_sequence,
            "last_sequence": header.last_sequence,
        }
    row |= {"transactional": header.is_transactional, "control": header.is_control}
    if header.has_delete_horizon:
        row["delete_horizon_ms"] = header.base_timestamp
    return row


def codec_name(number: int) -> str:
    return Codec(number).name.lower() if number in set(Codec) else f"unknown {number}"


def _records(batch: FoundBatch, records: str, from_offset: int) -> Iterator[Row]:
    is_control = batch.header is not None and batch.header.is_control
    decode = decode_control if is_control else decoder_of(records)
    offset = batch.base_offset
    try:
        for record in iterate_records(batch.data()):
            offset = record.offset
            if offset >= from_offset:
                yield {**_head(record), **decode(record)}
    except (KafkaError, MalformedFrame) as error:
        yield damage(batch.position, f"record at offset {offset}: {error_message(error)}", offset=offset)


def _head(record: BatchRecord) -> Row:
    row: Row = {"row": "record", "offset": record.offset, "timestamp": record.timestamp}
    return row if record.sequence < 0 else {**row, "sequence": record.sequence}
