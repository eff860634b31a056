"""record_spans agrees with full decoding, and rejects only what decoding rejects."""

from itertools import compress

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pykbroker.broker.log.records.spans import END, HAS_VALUE, KEY, OFFSET_DELTA, START, TIMESTAMP_DELTA, record_spans
from pykbroker.errors import KafkaError
from pykbroker.record.batch import HEADER_SIZE, parse_header
from pykbroker.record.builder import build_batch
from pykbroker.record.damage import InvalidRecord
from pykbroker.record.reader import iterate_payload, iterate_records

BYTES = st.one_of(st.none(), st.binary(max_size=5), st.sampled_from([b"x" * 63, b"x" * 64, b"x" * 200, b"x" * 9000]))
RECORDS = st.lists(
    st.tuples(BYTES, BYTES, st.lists(st.tuples(st.text(max_size=3), BYTES), max_size=2), st.integers(0, 2**40)),
    min_size=1,
    max_size=70,
)


@pytest.mark.slow
@settings(max_examples=100)
@given(RECORDS)
def test_spans_match_the_decoded_records(
    records: list[tuple[bytes | None, bytes | None, list[tuple[str, bytes | None]], int]],
) -> None:
    data = build_batch(records)
    header = parse_header(data)
    spans = record_spans(bytes(data[HEADER_SIZE:]), header.record_count)
    assert [
        (span[OFFSET_DELTA], header.base_timestamp + span[TIMESTAMP_DELTA], span[KEY], span[HAS_VALUE])
        for span in spans
    ] == [(record.offset, record.timestamp, record.key, record.value is not None) for record in iterate_records(data)]
    assert [span[START] for span in spans] == [0, *[span[END] for span in spans[:-1]]]


@pytest.mark.slow
@settings(max_examples=50)
@given(RECORDS, st.data())
def test_only_the_wanted_spans_are_returned(
    records: list[tuple[bytes | None, bytes | None, list[tuple[str, bytes | None]], int]], data: st.DataObject
) -> None:
    payload, count = bytes(build_batch(records)[HEADER_SIZE:]), len(records)
    wanted = data.draw(st.lists(st.integers(0, 1), min_size=count, max_size=count).map(bytes))
    assert record_spans(payload, count, wanted) == list(compress(record_spans(payload, count), wanted))


@pytest.mark.slow
@settings(max_examples=300)
@given(st.integers(0, 60), st.integers(0, 255), st.integers(-1, 4))
def test_corrupt_payload_is_rejected_or_read_as_the_decoder_reads_it(position: int, value: int, count: int) -> None:
    """record_spans does not read values and headers, so it can accept a payload that the decoder rejects."""
    data = build_batch([(b"k1", b"value", [("h", b"1")], 5), (b"k2", None, [], 300), (None, b"", [], 7)])
    payload = bytearray(data[HEADER_SIZE:])
    payload[position % len(payload)] = value
    header = parse_header(data)._replace(record_count=count)
    try:
        decoded = list(iterate_payload(header, payload))
    except KafkaError:
        decoded = None
    try:
        spans = record_spans(bytes(payload), count)
    except InvalidRecord:
        assert decoded is None
        return
    if decoded is not None:
        assert [span[KEY] for span in spans] == [record.key for record in decoded]


@pytest.mark.parametrize("payload", [b"", b"\x0c", b"\x0c\0\0\0\1\1\0\0", b"\x04\0\0\0"])
def test_truncated_payload_is_rejected(payload: bytes) -> None:
    with pytest.raises(InvalidRecord):
        record_spans(payload, 1)
    assert record_spans(b"", 0) == []
