"""Decodes the first batches of a sampled Produce request from the bytes that were copied."""

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from itertools import islice
from weakref import WeakKeyDictionary

from pykbroker.broker.metadata.topics import TopicsImage
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.protocol import primitives as wire
from pykbroker.protocol.arrays import read_tags
from pykbroker.protocol.fast_produce import BATCHES_FROM, FLEXIBLE_FROM, TOPIC_IDS_FROM
from pykbroker.protocol.headers import decode_request_header
from pykbroker.record.batch import HEADER_SIZE, BatchHeader, unpack_header
from pykbroker.record.compression import Codec, decompress
from pykbroker.record.legacy import is_message_set
from pykbroker.record.reader import RecordPrefix, iterate_prefixes
from pykbroker.workbench.diagnostics.requests import SampledRequest, SampledResponse
from pykbroker.workbench.diagnostics.view import View

_MAX_BATCHES = 12
_MAX_RECORDS = 4
_MAX_DECOMPRESSED_BYTES = 32 * 1024
_MAX_RESPONSE_BYTES = 4096  # enough for a Produce response with about a hundred partitions
_VALUE_PREFIX_BYTES = 16
_ACKS_AND_TIMEOUT = 6  # bytes


@dataclass
class Batch:
    """A produced batch. `is_alone`: the request has no other batch. `payload`: the copied bytes after the header."""

    partition: TopicPartition
    topic_id: Uuid
    header: BatchHeader
    is_alone: bool
    payload: bytes

    @cached_property
    def records(self) -> list[RecordPrefix]:
        """Returns the first records. Returns none for a large compressed batch."""
        return self.first_records(_MAX_RECORDS)

    def first_records(self, limit: int) -> list[RecordPrefix]:
        try:
            data = bytes(decompress(self.header.codec, self.payload, _MAX_DECOMPRESSED_BYTES)) if self.payload else b""
        except (MalformedFrame, KafkaError):  # The batch is damaged, or too large to decompress.
            return []
        return list(islice(iterate_prefixes(self.header, data, _VALUE_PREFIX_BYTES), limit))


# Caches the batches of each response, because several rules read the same response.
_ALREADY_READ: WeakKeyDictionary[SampledResponse, list[Batch]] = WeakKeyDictionary()


def stored_batch(sampled: SampledResponse, view: View) -> Batch | None:
    """Returns the first of stored_batches(), if there is one."""
    return next(iter(stored_batches(sampled, view)), None)


def stored_batches(sampled: SampledResponse, view: View) -> list[Batch]:
    """Returns the first batches of a request. Returns none if it is unreadable or any of its batches was rejected."""
    if sampled not in _ALREADY_READ:
        _ALREADY_READ[sampled] = _read(sampled, view.broker.image.topics)
    return _ALREADY_READ[sampled]


def _read(sampled: SampledResponse, topics: TopicsImage) -> list[Batch]:
    if sampled.size > _MAX_RESPONSE_BYTES:
        return []
    response = sampled.response  # None for acks=0
    if response is not None and any(
        entry.error_code for topic in response.responses for entry in topic.partition_responses
    ):
        return []
    batches: list[Batch] = []
    try:
        for batch in islice(_batches(sampled.sampled_request, topics), _MAX_BATCHES):
            batches.append(batch)
    # Only the start of the request was copied, so the remaining batches are missing.
    except (MalformedFrame, KafkaError):
        return batches
    return batches


def _batches(sampled: SampledRequest, topics: TopicsImage) -> Iterator[Batch]:
    """Parses the copied start of the request manually, because the codecs reject a truncated frame."""
    head, is_flexible = sampled.head, sampled.version >= FLEXIBLE_FROM
    read_string = wire.read_compact_nullable_string if is_flexible else wire.read_nullable_string
    read_count = _read_compact_count if is_flexible else wire.read_int32
    position = decode_request_header(head).body_position
    if sampled.version >= BATCHES_FROM:
        _, position = read_string(head, position)
    topic_count, position = read_count(head, position + _ACKS_AND_TIMEOUT)
    for _ in range(topic_count):
        key, position = (
            wire.read_uuid(head, position) if sampled.version >= TOPIC_IDS_FROM else read_string(head, position)
        )
        topic = topics.by_id(key) if isinstance(key, Uuid) else topics.get(key or "")
        partition_count, position = read_count(head, position)
        if topic is None or partition_count < 1:
            return
        for _ in range(partition_count):
            index, position = wire.read_int32(head, position)
            size, position = read_count(head, position)
            end, is_alone = position + max(size, 0), topic_count == partition_count == 1
            data, is_whole = head[position:end], end <= len(head)
            if is_message_set(data):
                from pykbroker.record.legacy_conversion import up_convert

                data = bytes(up_convert(data, Codec.NONE, limit=_MAX_DECOMPRESSED_BYTES))
                is_alone &= is_whole  # Other messages may follow those that were copied.
            header = unpack_header(wire.take(data, 0, HEADER_SIZE))
            payload = data[HEADER_SIZE:] if not header.codec or is_whole else b""
            yield Batch(TopicPartition(topic.name, index), topic.id, header, is_alone, payload)
            position = read_tags(head, end)[1] if is_flexible else end
        position = read_tags(head, position)[1] if is_flexible else position


def _read_compact_count(head: bytes, position: int) -> tuple[int, int]:
    number, position = wire.read_uvarint(head, position)
    return number - 1, position
