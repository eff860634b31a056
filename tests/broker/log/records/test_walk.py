"""The fast record walk agrees with the full scan, or gives up."""

import random
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pykbroker.broker.log.records.scan import scan_buffer, scan_skipping, scan_stream
from pykbroker.broker.log.records.walk import (
    AT_ONCE_HEADERS,
    STEP_HEADERS,
    STEP_RECORDS,
    Walked,
    walk_in_steps,
    walk_records,
)
from pykbroker.errors import KafkaError
from pykbroker.protocol.primitives import write_varint, write_varlong
from pykbroker.record.builder import build_batch

TIMESTAMP = 1_700_000_000_000
nullable = st.none() | st.binary(max_size=300)
records = st.lists(
    st.tuples(
        nullable,
        nullable,
        st.lists(st.tuples(st.text(max_size=3), nullable), max_size=3),
        st.integers(TIMESTAMP - 20_000, TIMESTAMP + 20_000) | st.integers(0, 1 << 62),
    ),
    min_size=1,
    max_size=5,
)


def payload(rows: list[Any]) -> bytes:
    return bytes(build_batch(rows)[61:])


def assert_agrees(data: bytes, count: int) -> bool:
    """Asserts that the fast walk agrees with all three scanners. Returns false if it gave up."""
    walked = walk_records(data, count)
    if walked is None:
        return False
    for seen in (
        list(scan_buffer(data, count)),
        list(scan_stream(data, count, None)),
        list(scan_skipping(data, count, None)),
    ):
        deltas = [record.timestamp_delta for record in seen]
        assert walked == (max(deltas), min(deltas), not all(record.has_key for record in seen))
        assert [record.offset_delta for record in seen] == list(range(count))
    return True


@pytest.mark.slow
@settings(max_examples=300)
@given(records)
def test_walk_accepts_every_valid_batch(rows: list[Any]) -> None:
    assert assert_agrees(payload(rows), len(rows))


@pytest.mark.slow
@settings(max_examples=1000)
@given(
    records,
    st.integers(0, 2000),
    st.integers(0, 255),
    st.sampled_from(["set", "insert", "delete", "cut"]),
    st.integers(-1, 1),
)
def test_walk_never_accepts_what_the_full_scan_rejects(
    rows: list[Any], position: int, value: int, change: str, more: int
) -> None:
    data = bytearray(payload(rows))
    position %= len(data)
    if change == "set":
        data[position] = value
    elif change == "insert":
        data.insert(position, value)
    elif change == "delete":
        del data[position]
    else:
        del data[position:]
    try:
        assert_agrees(bytes(data), len(rows) + more or 1)
    except KafkaError as error:
        pytest.fail(f"the thorough scan says {error}")


@pytest.mark.parametrize("seed", range(3))
def test_a_remembered_layout_of_headers_accepts_only_valid_headers(seed: int) -> None:
    rng = random.Random(seed)
    for _ in range(8):
        sizes = [(rng.randrange(4), rng.choice([None, 0, 1, 3, 70])) for _ in range(rng.choice([1, 2, 3, 64]))]

        def row(sizes: Any = sizes) -> Any:
            shuffled = rng.sample(sizes, len(sizes)) if rng.random() < 0.1 else sizes  # another layout of that size
            return (
                None,
                b"v",
                [("k" * key, None if value is None else rng.randbytes(value)) for key, value in shuffled],
                0,
            )

        valid = payload([row() for _ in range(20)])
        assert assert_agrees(valid, 20)
        short = payload([row(), row()])
        for position in rng.sample(range(len(short)), min(len(short), 40)):
            for byte in (0, 1, 2, 3, short[position] ^ 2, short[position] ^ 128):
                assert_agrees(short[:position] + bytes([byte]) + short[position + 1 :], 2)
            assert not assert_agrees(short[:position], 2)


@pytest.mark.parametrize("count", [1, 63, 64, 65, 127, 128, 129, 8191, 8192, 8193, 9000])
def test_offsets_of_all_lengths(count: int) -> None:
    assert assert_agrees(payload([(None, b"v", [], TIMESTAMP)] * count), count)


@pytest.mark.parametrize("size", [0, 55, 63, 64, 65, 8100, 8191, 8192, 8193, 100_000, 2_000_000])
def test_values_and_keys_of_all_lengths(size: int) -> None:
    assert assert_agrees(payload([(b"k", b"x" * size, [], TIMESTAMP)] * 2), 2)
    assert assert_agrees(payload([(b"x" * size, None, [], TIMESTAMP)] * 2), 2)


@pytest.mark.parametrize("delta", [0, 63, 64, 8191, 8192, 1 << 40])
def test_timestamps_of_all_lengths(delta: int) -> None:
    for first, second in ((TIMESTAMP, TIMESTAMP + delta), (TIMESTAMP + delta, TIMESTAMP)):
        assert assert_agrees(payload([(b"k", b"v", [], first), (b"k", b"v", [], second)]), 2)


def record(*, offset: int = 0, key: int = 0, value: int = 0, delta: int = 0, length: int | None = None) -> bytes:
    """Returns a record with the given key and value lengths, but without key or value bytes."""
    body = bytearray(b"\0")
    write_varlong(body, delta)
    for number in (offset, key, value, 0):
        write_varint(body, number)
    out = bytearray()
    write_varint(out, len(body) if length is None else length)
    return bytes(out + body)


def test_walk_gives_up_on_malformed_records() -> None:
    assert walk_records(record(), 1) == (0, 0, False)
    assert walk_records(record(key=-1, value=-1, delta=-5), 1) == (-5, -5, True)
    for odd in (record(offset=1), record(key=-2), record(value=-2), record(key=-100), record(length=-1)):
        assert walk_records(odd, 1) is None
    assert walk_records(record() + b"\0", 1) is None
    assert walk_records(record(), 2) is None
    assert walk_records(b"", 1) is None
    assert walk_records(b"\xff" * 20, 1) is None


def test_walk_gives_up_on_offset_gaps_and_an_impossible_count() -> None:
    batch = build_batch([(b"k", b"v", [], 1), (b"k", b"v", [], 1)], offsets=[0, 2])
    assert walk_records(bytes(batch[61:]), 2) is None
    assert walk_records(bytes(20), 0x7FFFFFFF) is None


def walk_all_steps(data: bytes, count: int) -> tuple[Walked | None, int]:
    """Returns the result and the number of pauses."""
    results = []

    def steps() -> Any:
        results.append((yield from walk_in_steps(data, count)))

    pauses = len(list(steps()))
    return results[0], pauses


@pytest.mark.parametrize("special", [0, STEP_RECORDS - 1, STEP_RECORDS, 2 * STEP_RECORDS])
def test_walk_in_steps_matches_a_single_walk(special: int) -> None:
    count = 2 * STEP_RECORDS + 1
    rows = [(None, b"v", [], TIMESTAMP + 7) if at == special else (b"k", b"v", [], TIMESTAMP) for at in range(count)]
    data = payload(rows)
    assert walk_records(data, count) == ((7, 0, True) if special else (0, -7, True))
    assert walk_all_steps(data, count) == (walk_records(data, count), 2)
    for damaged in (data[:-1], data + b"\0", b"\2" + data[1:], data[:-1] + b"\1"):
        assert walk_all_steps(damaged, count)[0] is None


def varint(number: int) -> bytes:
    out = bytearray()
    write_varint(out, number)
    return bytes(out)


def with_length(body: bytes) -> bytes:
    return varint(len(body)) + body


def with_headers(count: int, headers: int) -> bytes:
    """Returns `count` records that have `headers` empty headers each."""
    tail = b"\0\0" + varint(headers) + bytes(2 * headers)
    return b"".join(with_length(b"\0\0" + varint(offset) + tail) for offset in range(count))


def test_one_call_parses_a_limited_number_of_headers() -> None:
    count = AT_ONCE_HEADERS // STEP_HEADERS + 1
    data = with_headers(count, STEP_HEADERS)
    assert walk_records(data, count) is None
    assert walk_all_steps(data, count) == ((0, 0, False), count - 1)
    assert walk_all_steps(data, count + 1)[0] is None
    assert walk_records(with_headers(count - 1, STEP_HEADERS), count) is None


@pytest.mark.parametrize("headers", [STEP_HEADERS + 1, 2_000_000])
def test_a_record_with_too_many_headers_for_a_step_is_left_to_the_scan(headers: int) -> None:
    data = with_headers(1, headers)
    assert walk_records(data, 1) is None
    assert walk_all_steps(data, 1) == (None, 0)


@pytest.mark.parametrize("size", [0, 63, 64, 8191, 8192])
def test_headers_of_all_lengths(size: int) -> None:
    assert assert_agrees(payload([(b"k", b"v", [("k" * size, None), ("k", b"v" * size)], TIMESTAMP)] * 2), 2)


def test_a_header_key_must_not_be_null() -> None:
    assert assert_agrees(with_length(bytes(5) + b"\2\0\1"), 1)
    assert walk_records(with_length(bytes(5) + b"\2\1\1"), 1) is None


@pytest.mark.parametrize("field", range(2, 8), ids=["offset", "key", "value", "count", "header key", "header value"])
def test_walk_gives_up_on_negative_and_overflowing_varints(field: int) -> None:
    body = bytes(5) + b"\2\0\0"
    assert assert_agrees(with_length(body), 1)
    too_long = [b"\x80" * 4 + b"\x10", b"\x80" * 5 + b"\0", b"\x80" * 9 + b"\2", b"\xff" * 11]
    for odd in (*map(varint, (-2, -65, -113, -(1 << 31), (1 << 31) - 1)), *too_long):
        assert walk_records(with_length(body[:field] + odd + body[field + 1 :]), 1) is None
        assert walk_records(odd + body, 1) is None


def test_timestamp_deltas_have_64_bits() -> None:
    for delta in (-(1 << 63), -113, 1 << 62, (1 << 63) - 1):
        assert walk_records(record(delta=delta), 1) == (delta, delta, False)
    for odd in (b"\x80" * 9 + b"\2", b"\x80" * 10 + b"\0"):
        assert walk_records(with_length(b"\0" + odd + bytes(4)), 1) is None


@pytest.mark.parametrize("kind", [bytes, bytearray, memoryview])
def test_walk_accepts_every_kind_of_buffer(kind: type) -> None:
    assert walk_records(kind(record()), 1) == walk_all_steps(kind(record()), 1)[0] == (0, 0, False)
