"""The fast path for plain batches gives the same result as the full validator, or declines."""

from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.broker.log.records import plain_batch
from pykbroker.broker.log.records.plain_batch import stamp_own, stamp_plain
from pykbroker.broker.log.validator import QUICK_BYTES, Decompressed, NeedsThread, check, validate_and_stamp
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.record import compression
from pykbroker.record.batch import HEADER_SIZE, compute_crc, parse_header, set_max_timestamp, stamp
from pykbroker.record.builder import build_batch
from pykbroker.record.compression import Codec, compress
from tests.support.golden_data import golden_lines
from tests.support.topic_logs import open_log

NOW = 1_700_000_000_000
OFFSET, EPOCH = 77, 5
CONFIGS: list[dict[str, str]] = [
    {},
    {"cleanup.policy": "compact"},
    {"message.timestamp.type": "LogAppendTime"},
    {"compression.type": "lz4"},
    {"compression.type": "uncompressed"},
    {"max.message.bytes": "150"},
    {"max.decompressed.message.bytes": "100"},
    {"message.timestamp.before.max.ms": "1000", "message.timestamp.after.max.ms": "1000"},
]
BUILT = [TopicConfig.build(BrokerConfig(), overrides) for overrides in CONFIGS]


def outcome(raw: bytes, config: TopicConfig, now_ms: int, content: Decompressed | None) -> object:
    partition = TopicPartition("t", 0)
    try:
        return check(bytearray(raw), topic_partition=partition, config=config, now_ms=now_ms, content=content)
    except KafkaError as error:
        return error.code, str(error)


def with_payload(batch: bytearray, payload: bytes) -> bytearray:
    raw = batch[:HEADER_SIZE] + payload
    raw[8:12] = (len(raw) - 12).to_bytes(4, "big")
    raw[17:21] = compute_crc(raw, 0, len(raw)).to_bytes(4, "big")
    return raw


def assert_agrees(raw: bytes, config: TopicConfig, now_ms: int = NOW) -> bool:
    """Asserts that the fast path agrees with the validator. Returns false if the fast path declined."""
    short = bytearray(raw)
    plain = stamp_plain(short, config, OFFSET, EPOCH, now_ms)
    if isinstance(plain, Decompressed):
        assert outcome(raw, config, now_ms, plain) == outcome(raw, config, now_ms, None)
    if plain is None or isinstance(plain, Decompressed):
        assert short == raw, "nothing is changed by a look"
        return False
    full = bytearray(raw)
    result = validate_and_stamp(
        full,
        topic_partition=TopicPartition("t", 0),
        config=config,
        next_offset=OFFSET,
        leader_epoch=EPOCH,
        now_ms=now_ms,
    )
    assert (bytes(result.records), result.log_append_time) == (short, -1)
    assert plain == (result.last_offset, result.max_timestamp, result.header.producer_id)
    return True


records = st.lists(
    st.tuples(
        st.none() | st.binary(max_size=20),
        st.none() | st.binary(max_size=200),
        st.lists(st.tuples(st.text(max_size=5), st.none() | st.binary(max_size=5)), max_size=2),
        st.integers(NOW - 5000, NOW + 5000),
    ),
    min_size=1,
    max_size=5,
)
producers = st.sampled_from(
    [{}, {"producer_id": 4, "producer_epoch": 0, "base_sequence": 7}, {"codec": 4}, {"is_transactional": True}]
)


@pytest.mark.slow
@settings(max_examples=300)
@given(records, producers, st.sampled_from(BUILT))
def test_fast_path_agrees_on_valid_batches(rows: list[Any], fields: dict[str, Any], config: TopicConfig) -> None:
    raw = bytes(build_batch(rows, **fields))
    try:
        assert_agrees(raw, config)
    except KafkaError as error:
        pytest.fail(f"the validator refuses what the short way takes: {error}")


@pytest.mark.slow
@settings(max_examples=500)
@given(records, st.integers(0, 500), st.integers(0, 255), st.booleans(), st.sampled_from(BUILT))
def test_fast_path_agrees_on_corrupt_batches(
    rows: list[Any], position: int, value: int, mends_checksum: bool, config: TopicConfig
) -> None:
    raw = build_batch(rows)
    raw[position % len(raw)] = value
    if mends_checksum:
        raw[17:21] = compute_crc(raw, 0, len(raw)).to_bytes(4, "big")
    assert_agrees(bytes(raw), config)


def test_fast_path_agrees_on_all_golden_batches() -> None:
    taken = 0
    for name in ("records/batches.jsonl.gz", "records/broken.jsonl.gz"):
        for line in golden_lines(name):
            raw = bytes.fromhex(line["hex"])
            for candidate in (raw, bytes(8) + raw[8:]):
                taken += sum(assert_agrees(candidate, config) for config in BUILT)
    assert taken > 20


@pytest.mark.slow
@settings(max_examples=150)
@given(records, st.sampled_from(list(Codec)[1:]), st.integers(0, 1000), st.integers(1, 255), st.sampled_from(BUILT))
def test_fast_path_agrees_on_cut_damaged_and_concatenated_streams(
    rows: list[Any], codec: Codec, position: int, mask: int, config: TopicConfig
) -> None:
    def damaged(data: bytes) -> bytes:
        changed = bytearray(data)
        changed[position % len(data)] ^= mask
        return bytes(changed)

    batch, data = build_batch(rows, codec=codec), bytes(build_batch(rows)[HEADER_SIZE:])
    whole, middle = compress(codec, data), position % len(data)
    halves = compress(codec, data[:middle]) + compress(codec, data[middle:])
    cut = whole[: position % len(whole)]
    for payload in (whole, cut, damaged(whole), compress(codec, damaged(data)), halves, whole * 2, whole + cut):
        assert_agrees(bytes(with_payload(batch, payload)), config)


def test_fast_path_declines_a_timestamp_that_the_validator_replaces() -> None:
    batch = build_batch([(b"k", b"v", [], NOW)], codec=Codec.LZ4)
    batch[27:43] = (-5).to_bytes(8, "big", signed=True) * 2
    assert not assert_agrees(bytes(with_payload(batch, batch[HEADER_SIZE:])), BUILT[0])


def test_a_declined_batch_is_decompressed_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    unlz4 = Mock(wraps=compression.decompress_lz4)
    for module in (compression, plain_batch):
        monkeypatch.setattr(module, "decompress_lz4", unlz4)
    log, batch = open_log(tmp_path / "t-0"), build_batch([(b"k", b"v", [], NOW)], codec=Codec.LZ4)
    for payload in (batch[HEADER_SIZE:-8], compress(Codec.LZ4, b"no record")):
        with pytest.raises(KafkaError):
            log.append_as_leader(with_payload(batch, payload), EPOCH, NOW)
    with pytest.raises(NeedsThread):
        log.append_as_leader(with_payload(batch, compress(Codec.LZ4, bytes(QUICK_BYTES + 1))), EPOCH, NOW)
    set_max_timestamp(batch, 0, False, -1)
    assert log.append_as_leader(batch, EPOCH, NOW).max_timestamp == NOW
    assert [call.args[1] for call in unlz4.call_args_list] == [QUICK_BYTES] * 4


@pytest.mark.parametrize("codec", Codec)
def test_fast_path_takes_typical_batches(codec: Codec) -> None:
    for fields in ({}, {"producer_id": 4, "producer_epoch": 0, "base_sequence": 7}):
        raw = bytes(build_batch([(None, b"value", [], NOW)] * 3, codec=codec, **fields))
        assert assert_agrees(raw, BUILT[0])
        assert assert_agrees(raw, BUILT[CONFIGS.index({"compression.type": "lz4"})]) == (codec == Codec.LZ4)


def test_stamp_own_takes_only_a_single_batch_without_a_producer_id() -> None:
    records = [(b"key", b"value", [], NOW + number) for number in range(3)]
    batch, expected = build_batch(records), build_batch(records)
    stamp(expected, 0, OFFSET, EPOCH)
    assert stamp_own(batch, OFFSET, EPOCH) == (parse_header(expected).last_offset, NOW + 2)
    assert batch == expected
    for other in (build_batch(records, producer_id=5, producer_epoch=0, base_sequence=0), build_batch(records) * 2):
        before = bytes(other)
        assert stamp_own(other, OFFSET, EPOCH) is None
        assert other == before
