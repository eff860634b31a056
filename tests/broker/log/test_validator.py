"""Validation of produced batches: comparison with Kafka's results, and memory use.

data/mutated_batches.jsonl.gz holds 1,500 batches, most of them corrupt. `kind` says what was changed: p… the records
before compression, c… the compressed bytes, h a header field. Each batch was sent to Kafka 4.3.1 with Produce v8 and
acks=-1, to a topic with `config`. A line records the response, the time (`now_ms`) and, for an accepted batch, what
Fetch returned.
"""

import gzip
import json
import tracemalloc
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.broker.log.records.walk import STEP_HEADERS
from pykbroker.broker.log.validator import (
    AT_ONCE_STEPS,
    NeedsThread,
    RecordValidationError,
    ValidationResult,
    check,
    validate_and_stamp,
)
from pykbroker.broker.replica.produce_checks import check_one_batch
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.record.batch import crc_is_valid, parse_header
from pykbroker.record.builder import build_batch
from pykbroker.record.damage import InvalidRecord
from pykbroker.record.reader import iterate_records

NOW = 1_700_000_000_000
TOPIC = TopicPartition("t", 0)
COMPRESSED = [1, 2, 3, 4]
MUTATED = Path(__file__).parent / "data" / "mutated_batches.jsonl.gz"


def config(**overrides: str) -> TopicConfig:
    return TopicConfig.build(BrokerConfig(), {name.replace("_", "."): value for name, value in overrides.items()})


def validate(batch: bytes | bytearray, *, now_ms: int = NOW, **overrides: Any) -> ValidationResult:
    fields: dict[str, Any] = {"config": config(), "next_offset": 100, "leader_epoch": 7, **overrides}
    return validate_and_stamp(bytearray(batch), topic_partition=TOPIC, now_ms=now_ms, **fields)


def mutated() -> Iterator[dict[str, Any]]:
    with gzip.open(MUTATED, "rt") as lines:
        yield from map(json.loads, lines)


def produce_result(line: dict[str, Any]) -> tuple[int, list[int], ValidationResult | None]:
    raw = bytearray.fromhex(line["hex"])
    fields = {"config": config(**line["config"]), "next_offset": line.get("base_offset", 0), "leader_epoch": 0}
    try:
        check_one_batch(memoryview(raw), 8)
        return 0, [], validate(raw, now_ms=line["now_ms"], **fields)
    except RecordValidationError as error:
        return error.code, [index for index, _ in error.record_errors], None
    except KafkaError as error:
        return error.code, [], None


@pytest.mark.slow
def test_error_codes_and_stored_bytes_match_kafka() -> None:
    count = 0
    for line in mutated():
        code, record_errors, result = produce_result(line)
        assert (code, record_errors) == (line["error_code"], line["record_errors"]), line
        if result is not None:
            assert result.first_offset == line["base_offset"]
            if "stored_hex" in line:
                assert result.records.hex() == line["stored_hex"], line
            else:
                assert parse_header(result.records).attributes == line["stored_attributes"]
        count += 1
    assert count == 1500


def rows(count: int, size: int = 10) -> list[tuple[bytes | None, bytes, list[Any], int]]:
    return [(b"k", b"v" * size, [], NOW + index) for index in range(count)]


@pytest.mark.parametrize("codec", [0, *COMPRESSED])
def test_batch_is_stamped_in_place_without_changing_its_records(codec: int) -> None:
    batch = build_batch(rows(3), codec=codec)
    buffer = memoryview(bytearray(batch))
    result = validate_and_stamp(
        buffer, topic_partition=TOPIC, config=config(), next_offset=100, leader_epoch=7, now_ms=NOW
    )
    assert result.records is buffer
    assert (result.first_offset, result.last_offset, result.max_timestamp) == (100, 102, NOW + 2)
    assert result.log_append_time == -1
    assert bytes(buffer[16:]) == batch[16:]
    stored = parse_header(buffer)
    assert (stored.base_offset, stored.partition_leader_epoch) == (100, 7)


@pytest.mark.parametrize("source", [0, *COMPRESSED])
@pytest.mark.parametrize("target", ["uncompressed", "gzip", "snappy", "lz4", "zstd"])
def test_batch_is_recompressed_to_the_topic_compression_type(source: int, target: str) -> None:
    batch = build_batch(rows(3), codec=source, producer_id=9, producer_epoch=2, base_sequence=5)
    result = validate(batch, config=config(compression_type=target))
    header = parse_header(result.records)
    assert header.codec == ["uncompressed", "gzip", "snappy", "lz4", "zstd"].index(target)
    assert crc_is_valid(result.records)
    assert (header.producer_id, header.producer_epoch, header.base_sequence) == (9, 2, 5)
    records = list(iterate_records(result.records))
    assert [(r.key, r.value, r.timestamp) for r in records] == [(k, v, t) for k, v, _, t in rows(3)]
    assert [r.offset for r in records] == [100, 101, 102]


@pytest.mark.parametrize("codec", [0, *COMPRESSED])
def test_log_append_time_is_written_into_the_header(codec: int) -> None:
    result = validate(build_batch(rows(2), codec=codec), config=config(message_timestamp_type="LogAppendTime"))
    assert result.log_append_time == result.max_timestamp == NOW
    assert crc_is_valid(result.records)
    assert [record.timestamp for record in iterate_records(result.records)] == [NOW, NOW]


def rejection(batch: bytes | bytearray, **overrides: Any) -> KafkaError:
    with pytest.raises(KafkaError) as raised:
        validate(batch, **overrides)
    return raised.value


def test_key_and_timestamp_errors_are_reported_together() -> None:
    batch = build_batch([(None, b"v", [], NOW), (b"k", b"v", [], NOW + 10_000), (b"k", b"v", [], NOW)])
    error = rejection(batch, config=config(cleanup_policy="compact", message_timestamp_after_max_ms="1000"))
    assert isinstance(error, RecordValidationError)
    assert error.code == ErrorCode.INVALID_TIMESTAMP
    assert [index for index, _ in error.record_errors] == [0, 1]
    assert error.message == "One or more records have been rejected due to invalid timestamp"


def test_size_limit_applies_before_and_after_recompression() -> None:
    small = config(max_message_bytes="300", compression_type="uncompressed")
    assert rejection(build_batch(rows(1, 300)), config=small).code == ErrorCode.MESSAGE_TOO_LARGE
    assert rejection(build_batch(rows(1, 300), codec=1), config=small).code == ErrorCode.MESSAGE_TOO_LARGE


def sized(*sizes: int, codec: int) -> bytearray:
    """Returns a batch whose records have these sizes, not counting their length prefixes."""
    return build_batch([(b"k", bytes(size - 8), [], NOW) for size in sizes], codec=codec)


@pytest.mark.parametrize("target", ["producer", "uncompressed", "gzip"])
@pytest.mark.parametrize("codec", COMPRESSED)
def test_oversized_compressed_record_is_rejected(codec: int, target: str) -> None:
    """As measured on Kafka: INVALID_RECORD at the first oversized record, without per-record errors."""
    bounded = config(max_decompressed_message_bytes="1000", compression_type=target)
    for sizes in ((1000,), (500, 500, 500)):
        assert validate(sized(*sizes, codec=codec), config=bounded).last_offset == 99 + len(sizes)
    for sizes in ((1001,), (100, 2000), (2000, 100), (100, 100, 1001)):
        error = rejection(sized(*sizes, codec=codec), config=bounded)
        assert (error.code, type(error)) == (ErrorCode.INVALID_RECORD, InvalidRecord)
    assert validate(sized(5000, codec=0), config=bounded).last_offset == 100


def test_record_size_error_takes_precedence_over_other_record_errors() -> None:
    bounded = config(max_decompressed_message_bytes="1000", cleanup_policy="compact")
    batch = build_batch([(None, b"v", [], NOW), (b"k", bytes(2000), [], NOW)], codec=1)
    assert type(rejection(batch, config=bounded)) is InvalidRecord


@pytest.mark.slow
@pytest.mark.parametrize("codec", COMPRESSED)
def test_a_record_that_is_too_large_is_never_in_memory(codec: int) -> None:
    bomb = build_batch([(b"k", bytes(64 << 20), [], NOW)], codec=codec)
    bounded = config(max_message_bytes=str(len(bomb)), max_decompressed_message_bytes="100000")
    tracemalloc.start()
    error = rejection(bomb, config=bounded)
    _, peak = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert error.code == ErrorCode.INVALID_RECORD
    assert peak < len(bomb) * 3 + (10 << 20)


@pytest.mark.slow
@pytest.mark.parametrize("codec", COMPRESSED)
def test_decompression_bomb_is_rejected_before_it_is_in_memory(codec: int) -> None:
    bomb = build_batch([(b"k", bytes(64 << 20), [], NOW)], codec=codec)
    lenient = config(max_message_bytes=str(len(bomb)))
    tracemalloc.start()
    error = rejection(bomb, config=lenient, max_decompressed=1 << 20)
    _, peak = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert error.code == ErrorCode.MESSAGE_TOO_LARGE
    assert peak < len(bomb) * 3 + (40 << 20)


@pytest.mark.slow
@pytest.mark.parametrize("policy", ["delete", "compact"])
def test_many_tiny_records_do_not_become_objects(policy: str) -> None:
    count = 20_000
    batch = build_batch([(b"", None, [], NOW)] * count, codec=1)
    tracemalloc.start()
    lz4 = config(cleanup_policy=policy, compression_type="lz4")
    assert validate(batch, config=lz4).last_offset == 100 + count - 1
    _, peak = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert peak < count * 60


@pytest.mark.parametrize(("count", "headers"), [(1, 40_000), (AT_ONCE_STEPS + 1, STEP_HEADERS)])
def test_a_small_batch_with_very_many_headers_is_accepted_in_a_thread(count: int, headers: int) -> None:
    batch = build_batch([(b"k", b"v", [("", None)] * headers, NOW)] * count, codec=4)
    run = partial(check, batch, topic_partition=TOPIC, config=config(), now_ms=NOW)
    with pytest.raises(NeedsThread) as raised:
        run(must_not_block=True)
    assert raised.value.steps is None
    assert run().max_timestamp == NOW
