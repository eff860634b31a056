"""Turns the message set of a Produce v0-2 request into a batch, which is then validated like any other."""

from pykbroker.broker.log.log_config import LogConfig
from pykbroker.broker.log.validator import LOG_APPEND_TIME, check_size, compression_level, target_codec
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.sentinels import NO_TIMESTAMP
from pykbroker.record import legacy
from pykbroker.record.batch import LOG_APPEND_TIME_BIT, MAGIC_OFFSET, Buffer, iterate_frames
from pykbroker.record.legacy_conversion import up_convert


def batch_of(messages: Buffer, topic_partition: TopicPartition, config: LogConfig) -> memoryview:
    """Converts at least one whole message to a batch in the topic's codec. Thread-safe. Raises KafkaError."""
    for position, size in iterate_frames(messages):
        check_size(size, topic_partition, config)
        if (
            messages[position + MAGIC_OFFSET] == 1
            and messages[position + legacy.ATTRIBUTES_OFFSET] & LOG_APPEND_TIME_BIT
            and (
                config.message_timestamp_type == LOG_APPEND_TIME
                or legacy.parse_message(messages, position, size).timestamp == NO_TIMESTAMP
            )
        ):
            raise KafkaError(ErrorCode.INVALID_TIMESTAMP, "A producer must not set the timestamp type LogAppendTime")
    codec = target_codec(config, legacy.codec_at(messages, 0))
    return memoryview(up_convert(messages, codec, compression_level(config, codec)))
