"""Decompression bombs and batches with false headers get Kafka's errors, and use a bounded amount of memory."""

import struct
from collections.abc import Callable

import pytest

from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData
from pykbroker.record.batch import compute_crc
from pykbroker.record.builder import build_batch
from pykbroker.record.compression import DEFAULT_LIMIT, Codec, compress
from tests.hostile.broker_process import MIB, WatchedBroker, framed, header
from tests.record.bombs import BOMBS

TIMESTAMP = 1_700_000_000_000
PLAIN = bytes(build_batch([(b"key", b"value", [], TIMESTAMP)] * 3))
KINDS = [(codec, build) for codec, builds in BOMBS.items() for build in builds]
# The codec library's block buffer comes on top. See tests/record/test_decompression_bombs.py.
MAX_MEMORY_BYTES = 2 * DEFAULT_LIMIT + 32 * MIB
_LENGTH, _CRC, _ATTRIBUTES, _COUNT = 8, 17, 21, 57


@pytest.fixture(scope="module", params=["producer", "zstd"])
def topic(shared_broker: WatchedBroker, request: pytest.FixtureRequest) -> str:
    """A topic that stores batches as they arrive, or one that recompresses them."""
    name = f"bombed-{request.param}"
    shared_broker.create(name, compression_type=request.param, max_message_bytes=str(64 * MIB))
    return name


def produce(broker: WatchedBroker, topic: str, records: bytes) -> int:
    data = TopicProduceData(name=topic, partition_data=[PartitionProduceData(index=0, records=records)])
    response = broker.ask(ProduceRequest(acks=-1, timeout_ms=5000, topic_data=[data]), 9)
    return int(response.responses[0].partition_responses[0].error_code)


def sealed(batch: bytearray) -> bytes:
    """Sets the correct length and checksum in `batch`."""
    batch[_LENGTH : _LENGTH + 4] = struct.pack(">i", len(batch) - 12)
    batch[_CRC : _CRC + 4] = compute_crc(batch, 0, len(batch)).to_bytes(4, "big")
    return bytes(batch)


@pytest.mark.slow
@pytest.mark.parametrize(("codec", "build"), KINDS, ids=lambda value: getattr(value, "__name__", ""))
def test_decompression_bombs_are_rejected_within_the_memory_limit(
    codec: Codec, build: Callable[[], bytes], topic: str, broker: WatchedBroker
) -> None:
    """Known cases: a false snappy header causes OOM (CVE-2023-34455), max.decompressed.message.bytes
    (apache/kafka#23429), false sizes (influxdata/rskafka#92, bluetape4k#306), many large batches (redpanda#10235).
    """
    batch = bytearray(PLAIN[:61]) + build()
    batch[_ATTRIBUTES : _ATTRIBUTES + 2] = struct.pack(">h", codec)
    broker.allowance = MAX_MEMORY_BYTES
    code = produce(broker, topic, sealed(batch))
    # Kafka 4.3.1 decompresses everything. We reject the batches on which it would throw OutOfMemoryError.
    assert code in (ErrorCode.UNKNOWN_SERVER_ERROR, ErrorCode.INVALID_RECORD, ErrorCode.MESSAGE_TOO_LARGE)
    assert broker.log() == []


@pytest.mark.slow
@pytest.mark.parametrize(
    "codec",
    [*(pytest.param(codec, marks=pytest.mark.full) for codec in (Codec.GZIP, Codec.SNAPPY, Codec.LZ4)), Codec.ZSTD],
)
@pytest.mark.parametrize(
    ("size", "end", "code"),
    [
        pytest.param(150_000_000, None, ErrorCode.MESSAGE_TOO_LARGE, id="too large"),
        pytest.param(90_000_000, None, ErrorCode.INVALID_RECORD, id="no records"),
        pytest.param(90_000_000, -9, ErrorCode.INVALID_RECORD, id="truncated"),
    ],
)
def test_a_rejected_batch_leaves_no_memory_behind(codec, size, end, code, broker):
    broker.create(name := f"rejected-{codec}-{size}{end}", max_message_bytes=str(64 * MIB))
    batch = bytearray(PLAIN[:61]) + compress(codec, b"a" * size)[:end]
    batch[_ATTRIBUTES : _ATTRIBUTES + 2] = struct.pack(">h", codec)
    broker.allowance = MAX_MEMORY_BYTES
    before = broker.memory()
    assert produce(broker, name, sealed(batch)) == code
    assert broker.memory() - before < 48 * MIB


@pytest.mark.slow
def test_a_malformed_frame_leaves_no_memory_behind(broker):
    broker.allowance = MAX_MEMORY_BYTES
    before = broker.memory()
    assert broker.is_closed_by(framed(header(ApiKey.PRODUCE, 9, tags=b"\0") + b"\xff" * (90 * MIB)))
    assert broker.is_serving()
    assert broker.memory() - before < 48 * MIB


@pytest.fixture(scope="module")
def plain_topic(shared_broker: WatchedBroker) -> str:
    shared_broker.create("lied-to")
    return "lied-to"


def altered(position: int, value: bytes, seal: bool = True) -> bytes:
    batch = bytearray(PLAIN)
    batch[position : position + len(value)] = value
    if not seal:
        return bytes(batch)
    batch[_CRC : _CRC + 4] = compute_crc(batch, 0, len(batch)).to_bytes(4, "big")
    return bytes(batch)


@pytest.mark.parametrize(
    ("records", "codes"),
    [
        (altered(_LENGTH, b"\xff\xff\xff\xff", seal=False), {87, 2, -1}),
        (altered(_LENGTH, b"\x80\x00\x00\x00", seal=False), {87, 2, -1}),
        (altered(_LENGTH, b"\x7f\xff\xff\xff", seal=False), {87, 2, -1}),
        (altered(_LENGTH, b"\x00\x00\x00\x00", seal=False), {87, 2, -1}),
        (altered(_COUNT, b"\x7f\xff\xff\xff"), {87}),
        (altered(_COUNT, b"\xff\xff\xff\xff"), {87}),
        (altered(23, b"\x7f\xff\xff\xff"), {87}),  # last offset delta
        (altered(61, b"\xff\xff\xff\xff\x0f"), {87}),  # length of the first record
        (altered(61, b"\x80" * 10), {87, -1}),
        (altered(_ATTRIBUTES, b"\x00\x05"), {-1}),  # no such codec
        (altered(_ATTRIBUTES, b"\x00\x20"), {87, 53}),  # a control batch
        (altered(_CRC, b"\0\0\0\0", seal=False), {2}),
        (PLAIN[:-1], {87, 2}),
        (PLAIN[:61], {87, 2}),
        (PLAIN[:11], {87, 2}),
        (b"", {87}),
        (PLAIN + PLAIN, {87}),
    ],
    ids=range(17),
)
def test_batches_with_false_header_fields_are_rejected(
    records: bytes, codes: set[int], plain_topic: str, broker: WatchedBroker
) -> None:
    """franz-go's hostile_broker_test.go has similar cases, such as a batch length with the high bit set."""
    assert produce(broker, plain_topic, records) in codes
    assert broker.log() == []
