"""The fast key walk returns the same keys as record_spans, for records of any shape."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pykbroker.broker.log.records.keys import Keys, walk_keys
from pykbroker.broker.log.records.spans import HAS_VALUE, KEY, OFFSET_DELTA, record_spans
from pykbroker.record.batch import HEADER_SIZE
from pykbroker.record.builder import build_batch

KEYS = st.one_of(st.binary(max_size=63), st.just(b"k" * 64), st.just(b"k" * 8191))
VALUES = st.one_of(st.none(), st.binary(max_size=5), st.sampled_from([b"x" * 63, b"x" * 64, b"x" * 200, b"x" * 9000]))
HEADERS = st.lists(st.tuples(st.text(max_size=3), VALUES), max_size=2)
TIMESTAMPS = st.sampled_from([0, 1, 63, 64, 8191, 8192, 2**40])
Rows = list[tuple[bytes, bytes | None, list[tuple[str, bytes | None]], int]]
KEYED = st.lists(st.tuples(KEYS, VALUES, HEADERS, TIMESTAMPS), min_size=1, max_size=70)


def keys_are_those_of_the_spans(payload: bytes, count: int) -> bool:
    """Asserts that walk_keys agrees with record_spans or gives up. Returns false if it gave up."""
    found = walk_keys(payload, count)
    if found is not None:
        spans = record_spans(payload, count)
        assert found.keys == [span[KEY] for span in spans]
        assert found.is_consecutive == ([span[OFFSET_DELTA] for span in spans] == list(range(count)))
        assert found.has_tombstone == (not all(span[HAS_VALUE] for span in spans))
    return found is not None


@pytest.mark.slow
@settings(max_examples=100)
@given(KEYED, st.integers(0, 10_000), st.integers(0, 255))
def test_walk_finds_keys_of_any_length(records: Rows, position: int, value: int) -> None:
    payload = bytearray(build_batch(records)[HEADER_SIZE:])
    assert keys_are_those_of_the_spans(bytes(payload), len(records))
    assert not keys_are_those_of_the_spans(bytes(payload), len(records) + 1)
    assert not keys_are_those_of_the_spans(bytes(payload), len(records) - 1)
    payload[position % len(payload)] = value
    keys_are_those_of_the_spans(bytes(payload), len(records))


def test_walk_gives_up_on_a_null_key_and_detects_offset_gaps() -> None:
    keyless = build_batch([(b"k", b"v", [], 1), (None, b"v", [], 1)])
    assert walk_keys(bytes(keyless[HEADER_SIZE:]), 2) is None
    with_gaps = build_batch([(b"a", b"v", [], 1), (b"b", None, [], 1)], offsets=[0, 2])
    assert walk_keys(bytes(with_gaps[HEADER_SIZE:]), 2) == Keys([b"a", b"b"], is_consecutive=False, has_tombstone=True)


@pytest.mark.slow
@settings(max_examples=200)
@given(
    st.integers(1, 150),
    st.sampled_from([0, 3, 63, 64]),
    st.sampled_from([None, 0, 30, 100]),
    st.lists(st.tuples(st.integers(0, 10_000), st.integers(0, 255)), max_size=2),
)
def test_walk_finds_the_keys_of_equally_sized_records(
    count: int, key: int, value: int | None, damage: list[tuple[int, int]]
) -> None:
    """The result must also be correct if any byte is changed, so that the records only look alike."""
    content = None if value is None else b"v" * value
    records = [((b"%d" % index).rjust(key, b"k")[:key], content, (), index % 64) for index in range(count)]
    payload = bytearray(build_batch(records)[HEADER_SIZE:])
    assert walk_keys(bytes(payload), count) == Keys([record[0] for record in records], True, value is None)
    assert walk_keys(bytes(payload), count + 1) is walk_keys(bytes(payload), count - 1) is None
    for position, byte in damage:
        payload[position % len(payload)] = byte
    keys_are_those_of_the_spans(bytes(payload), count)
