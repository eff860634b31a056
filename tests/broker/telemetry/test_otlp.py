import math

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pykbroker.broker.telemetry.otlp import MAX_ATTRIBUTES, MAX_ROWS, MAX_TEXT, Metric, read_metrics
from tests.broker.telemetry.payloads import attribute, field, fixed64, payload, varint
from tests.support.golden_data import golden_lines

NANOSECONDS = 1_700_000_000_123_456_789
AT = fixed64(3, NANOSECONDS)
MS = 1_700_000_000_123
POINT = field(1, [fixed64(2, 1), AT, field(4, 2.5)])


def test_gauge_is_decoded():
    data = payload([field(1, "queue.time"), field(2, "how long"), field(3, "ms"), field(5, [POINT])])
    assert read_metrics(data) == [Metric("queue.time", (), 2.5, MS, False, False)]


@pytest.mark.parametrize(("temporality", "is_delta"), [(1, True), (2, False), (0, False)])
def test_sum_is_decoded_with_its_temporality(temporality, is_delta):
    points = [field(1, [AT, fixed64(6, -7)]), field(2, temporality), field(3, 1)]
    for order in (points, points[::-1]):
        assert read_metrics(payload([field(1, "bytes"), field(7, order)])) == [
            Metric("bytes", (), -7, MS, True, is_delta)
        ]


def test_histogram_is_decoded_as_count_and_sum():
    point = field(1, [attribute(9, "broker", "1"), AT, fixed64(4, 3), field(5, 0.5), field(7, b"\0" * 16)])
    assert read_metrics(payload([field(1, "latency"), field(9, [point, field(2, 1)])])) == [
        Metric("latency.count", (("broker", "1"),), 3, MS, True, True),
        Metric("latency.sum", (("broker", "1"),), 0.5, MS, True, True),
    ]


def test_resource_attributes_are_added_to_each_data_point():
    points = [
        field(1, [attribute(7, "topic", "b"), attribute(7, "group", "mine"), field(4, 1.0)]),
        field(1, [attribute(7, "topic", "a"), field(4, 2.0)]),
        field(1, [field(4, 3.0)]),
    ]
    rows = read_metrics(payload([field(1, "lag"), field(5, points)], resource=[attribute(1, "group", "all")]))
    assert [(row.attributes, row.value, row.time_ms) for row in rows] == [
        ((("group", "mine"), ("topic", "b")), 1.0, 0),
        ((("group", "all"), ("topic", "a")), 2.0, 0),
        ((("group", "all"),), 3.0, 0),
    ]


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (field(1, "żółw"), "żółw"),
        (field(2, 1), "true"),
        (field(2, 0), "false"),
        (field(3, -5), "-5"),
        (field(3, 1 << 40), str(1 << 40)),
        (field(4, 1.5), "1.5"),
        (field(7, b"\1\xff"), "01ff"),
        (field(5, [field(1, [field(1, "a")])]), "0a030a0161"),
        (b"", ""),
    ],
)
def test_values_of_attributes_become_text(value, text):
    point = field(1, [field(7, [field(1, "key"), field(2, value)]), field(4, 1.0)])
    assert read_metrics(payload([field(1, "m"), field(5, [point])]))[0].attributes == (("key", text),)


def test_unknown_fields_are_skipped():
    unknown = [field(99, 1 << 60), field(98, "text"), fixed64(97, 1), varint(96 << 3 | 5) + b"abcd"]
    metric = [
        *unknown,
        field(1, "m"),
        field(11, [POINT]),
        field(5, [*unknown, field(1, [*unknown, AT, field(4, 1.0)])]),
    ]
    data = b"".join(unknown) + payload(metric, resource=unknown) + field(7, "m")
    assert read_metrics(data) == [Metric("m", (), 1.0, MS, False)]


def test_data_point_without_a_value_is_skipped():
    assert read_metrics(payload([field(1, "m"), field(5, [field(1, [AT, field(8, 1)])])])) == []
    assert read_metrics(b"") == []


@pytest.mark.parametrize(
    ("damage", "reason"),
    [
        (b"\x0a", "byte 1"),
        (b"\x0a\x05abc", "extends past its message"),
        (b"\x09abc", "extends past its message"),
        (b"\x0b", "unknown type 3"),
        (b"\x02\x00", "number 0"),
        (b"\xff" * 20, "varint"),
        (payload([field(1, b"\xff\xfe"), field(5, [POINT])]), "utf-8"),
        (payload([field(1, "m"), field(5, [POINT[:-1]])]), "extends past its message"),
        (payload([field(1, "m"), field(5, [POINT])])[:-1], "extends past its message"),
    ],
)
def test_malformed_payload_is_rejected(damage, reason):
    with pytest.raises(ValueError, match=reason):
        read_metrics(damage)


def test_field_must_end_within_its_enclosing_message():
    """The truncated double would still fit in the payload, by reading into the next field."""
    cut = field(5, [field(1, [varint(4 << 3 | 1) + b"\0" * 7])])
    with pytest.raises(ValueError, match="extends past its message"):
        read_metrics(payload([field(1, "m"), cut]) + field(9, b"\0" * 50))


def test_recorded_pushes_of_java_and_librdkafka_clients_are_decoded():
    """The values are compared by repr, so that NaN equals NaN."""
    clients = set()
    for push in golden_lines("telemetry/pushes.jsonl.gz"):
        clients.add(push["client"])
        rows = read_metrics(bytes.fromhex(push["hex"]))
        assert repr([[row.name, [[*pair] for pair in row.attributes], *row[2:]] for row in rows]) == repr(push["rows"])
    assert clients == {"java", "librdkafka"}


WHOLE = payload(
    [field(1, "gauge"), field(5, [POINT])],
    [field(1, "sum"), field(7, [field(1, [attribute(7, "topic", "a"), AT, fixed64(6, 7)]), field(2, 1)])],
    [field(1, "histogram"), field(9, [field(1, [AT, fixed64(4, 3), field(5, 0.5)]), field(2, 2)])],
    resource=[attribute(1, "group", "g")],
)


@pytest.mark.slow
@given(st.data())
def test_mutated_payload_is_decoded_or_raises_value_error(data):
    damaged = bytearray(WHOLE)
    for _ in range(data.draw(st.integers(1, 4))):
        at = data.draw(st.integers(0, len(damaged) - 1))
        how_many = data.draw(st.integers(0, 3))
        damaged[at : at + how_many] = data.draw(st.binary(max_size=3))
        if not damaged:
            return
    check(bytes(damaged))


@given(st.binary(max_size=200))
def test_random_bytes_are_decoded_or_raise_value_error(data):
    check(data)


def check(data):
    try:
        rows = read_metrics(data)
    except ValueError:
        return
    for row in rows:
        assert isinstance(row.name, str)
        assert isinstance(row.value, (int, float))
        assert row.time_ms >= 0
        hash(row)


@pytest.mark.slow
def test_decoded_size_is_limited():
    """Each of many data points repeats the metric name and the resource attributes."""
    resource = [attribute(1, f"{n}", "x" * 5_000) for n in range(100)]
    points = [field(1, [field(4, math.nan)])] * (MAX_ROWS + 10)
    rows = read_metrics(payload([field(1, "n" * 100_000), field(5, points)], resource=resource))
    assert len(rows) == MAX_ROWS
    assert len(rows[-1].name) == MAX_TEXT
    assert [len(value) for _, value in rows[-1].attributes] == [MAX_TEXT] * MAX_ATTRIBUTES
