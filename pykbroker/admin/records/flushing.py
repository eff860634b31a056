"""Broker calls that flush a topic whose records must survive a power failure. They skip temporary data."""

from pykbroker.admin.local_broker import LocalBroker
from pykbroker.admin.operation import broker_call
from pykbroker.log.flush_loop import flush_appended
from pykbroker.record.batch import unpack_header

_TIMEOUT = 300.0  # seconds; a segment has up to a gigabyte to flush


@broker_call(timeout=_TIMEOUT)
async def flush_topic(local: LocalBroker, topic: str) -> None:
    """Flushes this broker's replicas of the topic. Raises KafkaError."""
    broker = local.broker
    if (image := broker.image.topics.get(topic)) is None or not broker.dynamic_config.has_persistent_data:
        return
    for number in image.partitions:
        if (replica := broker.replicas.find(topic, number)) is not None:
            await flush_appended(replica.log)


@broker_call(timeout=_TIMEOUT)
async def flush_before_roll(local: LocalBroker, topic: str, partition: int, batch_header: bytes) -> None:
    """Flushes the partition if the batch will begin a segment. Raises KafkaError.

    Otherwise a power failure could keep the new segment and lose the end of the old one, and the log's end offset would
    no longer count its records.
    """
    broker = local.broker
    if (replica := broker.replicas.find(topic, partition)) is None or not broker.dynamic_config.has_persistent_data:
        return
    log, header, now = replica.log, unpack_header(batch_header), broker.clock.wall_ms()
    timestamp = now if log.config.message_timestamp_type == "LogAppendTime" else header.max_timestamp
    if log.active.should_roll(header.size_in_bytes, timestamp, log.log_end_offset + header.last_offset_delta, now):
        await flush_appended(log)
