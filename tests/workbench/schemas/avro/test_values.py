import json
import math
from datetime import UTC, date, datetime, time
from decimal import Decimal
from io import BytesIO
from uuid import UUID

import fastavro
import pytest

from pykbroker.text.json_text import loads
from pykbroker.workbench.schemas.avro import encoder
from pykbroker.workbench.schemas.avro.container import read_container
from pykbroker.workbench.schemas.base import MAX_VALUE_DEPTH, MAX_VALUE_ITEMS, DataError
from tests.support.work_meter import WorkMeter
from tests.workbench.schemas.avro.builders import (
    array,
    decimal,
    doubling,
    enum,
    fixed,
    logical,
    mapping,
    parse,
    record,
    stock_encode,
)

MILLIS = logical("long", "timestamp-millis")
MONEY = decimal(9, 2)
ID = "123e4567-e89b-12d3-a456-426614174000"
LINK = record("Link", next=["null", "Link"])


def field(schema):
    return parse(record("R", f=schema))


@pytest.mark.parametrize(
    ("schema", "value", "shown"),
    [
        ("long", -(2**63), -(2**63)),
        ("bytes", b"\0\xff", "\0ÿ"),
        ("double", -math.inf, "-Infinity"),
        (MONEY, Decimal("-12.50"), "-12.50"),
        (decimal(38, 10), Decimal("0E-10"), "0.0000000000"),
        (decimal(38, 2), Decimal("9" * 36 + ".01"), "9" * 36 + ".01"),
        (MONEY | fixed("F", 8), Decimal("-0.01"), "-0.01"),
        (logical("string", "uuid"), UUID(ID), ID),
        (logical("int", "date"), date(1, 1, 1), "0001-01-01"),
        (logical("int", "time-millis"), time(1, 2, 3, 4000), "01:02:03.004000"),
        (logical("long", "time-micros"), time(23, 59, 59, 999999), "23:59:59.999999"),
        (MILLIS, datetime(1969, 12, 31, 1, 2, 3, 4000, UTC), "1969-12-31 01:02:03.004000+00:00"),
        (logical("long", "local-timestamp-micros"), datetime(2024, 2, 29, 1), "2024-02-29 01:00:00"),
    ],
)
def test_values_round_trip_as_python_types_and_as_json(schema, value, shown):
    data, ours = stock_encode(record("R", f=schema), {"f": value}), field(schema)
    assert ours.decode(data) == {"f": value}
    assert ours.decode(data, as_json=True) == {"f": shown}
    assert ours.encode({"f": value}) == ours.encode({"f": shown}) == data


@pytest.mark.parametrize(
    ("schema", "base", "raw", "shown"),
    [
        (MILLIS, "long", 2**63 - 1, 2**63 - 1),
        (logical("int", "date"), "int", -(2**31), -(2**31)),
        (logical("int", "time-millis"), "int", 86_400_000, 86_400_000),
        (logical("long", "timestamp-nanos"), "long", 1, 1),
        (logical("string", "uuid"), "string", "", ""),
        (logical("string", "uuid"), "bytes", b"\xff", {"base64": "/w=="}),
        ("string", "bytes", b"\xff", {"base64": "/w=="}),
        (MONEY, "bytes", b"", {"base64": ""}),
        (MONEY, "bytes", b"111" * 200, {"base64": "MTEx" * 200}),
        (decimal(2, 5), "bytes", b"1", {"base64": "MQ=="}),
    ],
)
def test_invalid_logical_value_is_shown_raw(schema, base, raw, shown):
    data, ours = stock_encode(base, raw), field(schema)
    assert ours.decode(data) == {"f": raw}
    assert ours.decode(data, as_json=True) == {"f": shown}


def test_an_overprecise_decimal_is_not_rounded():
    assert parse(decimal(3, 2)).decode(stock_encode(MONEY, Decimal("1234.56"))) == Decimal("1234.56")


def test_a_key_that_is_not_utf8_is_escaped():
    assert parse(mapping("int")).decode(b"\2\2\xff\2\0") == {"\\xff": 1}


def test_top_level_bytes_have_no_length_prefix():
    schema = parse("bytes")
    assert schema.encode(b"\2a") == schema.decode(b"\2a") == b"\2a"
    assert schema.decode(b"\xff", as_json=True) == "ÿ"
    assert parse(MONEY).decode(b"\4\xe2") == Decimal("12.50")


def test_array_blocks_with_byte_sizes_are_decoded():
    assert parse(array("int")).decode(b"\3\4\2\4\2\6\0") == [1, 2, 3]


@pytest.mark.parametrize(
    ("schema", "given", "value"),
    [
        (decimal(30, 20), loads(b"0.10000000000000000001"), Decimal("0.10000000000000000001")),
        (MONEY, 0.1, Decimal("0.1")),
        (MONEY, "1.2300e2", Decimal(123)),
        ("long", loads(b"9007199254740993.0"), 2**53 + 1),
        (MILLIS, "2024-01-01T01:00:00+01:00", datetime(2024, 1, 1, tzinfo=UTC)),
        (MILLIS, "2024-01-01", datetime(2024, 1, 1, tzinfo=UTC)),
        (MILLIS, datetime(2024, 1, 1, microsecond=999, tzinfo=UTC), datetime(2024, 1, 1, tzinfo=UTC)),
        (logical("long", "timestamp-nanos"), "1970-01-01T00:00:01.000000001Z", 10**9 + 1),
        (logical("fixed", "uuid") | fixed("F", 16), ID, UUID(ID)),
        ("bytes", {"base64": "/w=="}, b"\xff"),
    ],
)
def test_encoder_accepts_alternative_input_forms(schema, given, value):
    assert field(schema).decode(field(schema).encode({"f": given})) == {"f": value}


def test_omitted_fields_get_their_defaults():
    inner = record("S", x=("int", 1), y="string")
    schema = parse(record("R", a=(MONEY, "12"), b=(inner, {"y": "z"}), c=(["string", "null"], None), d=["int", "null"]))
    assert schema.decode(schema.encode({})) == {"a": Decimal("125.94"), "b": {"x": 1, "y": "z"}, "c": None, "d": None}


A, B = record("n.A", x="int"), record("n.B", x="int", y=("int", 0))


@pytest.mark.parametrize(
    ("union", "value", "position"),
    [
        (["float", "double"], 0.1, 1),
        (["double", "long"], 2**60 + 1, 1),
        (["int", "long"], 2**31, 1),
        (["int", "boolean"], True, 1),
        (["double", decimal(30, 20)], loads(b"0.10000000000000000001"), 1),
        (["bytes", "string"], "x", 1),
        (["string", enum("E", "A")], "A", 1),
        ([enum("E", "A"), "string"], "B", 1),
        ([logical("int", "time-millis"), logical("long", "time-micros")], time(microsecond=1), 1),
        ([logical("int", "date"), MILLIS], datetime(2024, 1, 1, 1, tzinfo=UTC), 1),
        ([A, B], {"x": 1, "y": 2}, 1),
        ([B, A], {"x": 1}, 1),
        ([A, mapping("int")], {"x": 1, "z": 2}, 1),
        ([record("F", x="float"), record("D", x="double")], {"x": 0.1}, 1),
        (["null", "string"], {"string": "x"}, 1),
        (["int", "long"], {"long": 1}, 1),
        ([A, B], {"n.B": {"x": 1}}, 1),
        ([A, B], ("B", {"x": 1}), 1),
        (["string", mapping("int")], {"string": 1}, 1),
    ],
)
def test_encoder_picks_the_lossless_union_branch(union, value, position):
    assert parse(union).encode(value)[0] == 2 * position


@pytest.mark.parametrize(
    ("union", "value", "shown"),
    [
        (["int", "long"], 4, 4),
        (["int", "long"], {"long": 4}, {"long": 4}),
        (["int", "long"], 2**31, 2**31),
        (["null", "long", "double"], 4, 4),
        (["long", "double"], 4.0, 4.0),
        (["long", "float"], 1.5, 1.5),
        (["float", "double"], 1.5, 1.5),
        (["float", "double"], {"float": 0.1}, {"float": 0.1}),
        (["string", "bytes"], "x", "x"),
        (["string", "bytes"], b"x", {"bytes": "x"}),
        (["string", MONEY], Decimal(1), {"bytes": "1.00"}),
        ([A, B], {"x": 1, "y": 2}, {"x": 1, "y": 2}),
        ([A, record("C", x="int")], {"C": {"x": 1}}, {"C": {"x": 1}}),
        (["int", mapping("int")], {"map": {"int": 1}}, {"map": {"int": 1}}),
    ],
)
def test_json_names_a_branch_only_if_it_is_ambiguous(union, value, shown):
    data = parse(union).encode(value)
    assert parse(union).decode(data, as_json=True) == shown
    assert parse(union).encode(shown) == data


@pytest.mark.parametrize(
    ("schema", "value", "path", "words"),
    [
        ("int", "7", "f", "expected int, but got '7'"),
        ("int", True, "f", "expected int"),
        ("int", 1.5, "f", "expected int"),
        ("int", 2**31, "f", "range"),
        pytest.param("long", 10**5000, "f", "huge", id="huge"),
        ("float", 1e39, "f", "range"),
        ("string", b"x", "f", "expected string"),
        ("string", "\ud800", "f", "surrogate"),
        ("bytes", "€", "f", "base64"),
        (fixed("F", 2), b"x", "f", "2 bytes"),
        (enum("E", "A"), "B", "f", "use one of A"),
        (MONEY, "0.001", "f", "2 digits after"),
        (MONEY, "1e999999999", "f", "7 digits before"),
        (MONEY, "abc", "f", "expected decimal"),
        (MILLIS, "2024-13-01", "f", "month"),
        (MILLIS, "2024-01-01T00:00:00.0001Z", "f", "more precise"),
        (logical("long", "local-timestamp-millis"), "2024-01-01T00:00Z", "f", "time zone"),
        (A, {}, "f.x", "missing"),
        (["null", A], {"x": 1, "typo": 2}, "f.typo", "no such field"),
        (["null", array(A)], [{"x": 1}, {"x": None}], "f[1].x", "got null"),
        ([A, B], {"x": "1"}, "f.x", "expected int"),
        (mapping("int"), {"a b": "1"}, "f['a b']", "expected int"),
        (mapping("int"), {1: 1}, "f", "keys"),
        (["null", "int"], "x", "f", "no branch of"),
    ],
)
def test_a_value_that_does_not_fit_is_rejected_with_its_path(schema, value, path, words):
    with pytest.raises(DataError, match=words) as caught:
        field(schema).encode({"f": value})
    assert caught.value.path == path


MISFITS = {
    "endless nulls": (array("null"), stock_encode("long", 2**60), "too many"),
    "a huge string": ("string", stock_encode("long", 2**60), "too early"),
    "a negative length": ("string", b"\1", "negative"),
    "an endless number": ("long", b"\xff" * 1000, "64 bits"),
    "a long for an int": ("int", stock_encode("long", 2**31), "32 bits"),
    "a negative branch": (["null", "int"], b"\1", "index -1"),
    "endless nesting": (LINK, b"\2" * 100_000, "levels deep"),
    "empty records": (doubling(60), b"x", "too many"),
    "long names": (array(record("R", **{"n" * 100_000: "null"})), b"\x7e\0", "too many"),
    "bytes left over": ("int", b"plain text", "only 1 of 10"),
    "a path": (record("R", f=array(A)), b"\4\2", r"f\[1\].x: the bytes end"),
}


@pytest.mark.parametrize(("schema", "data", "words"), MISFITS.values(), ids=MISFITS)
def test_bytes_that_do_not_fit_are_rejected(schema, data, words):
    with pytest.raises(DataError, match=words):
        parse(schema).decode(data)


def test_encoder_limits_depth_items_and_size(monkeypatch):
    schema, value = parse(LINK), None
    for _ in range(MAX_VALUE_DEPTH):
        value = {"next": value}
    assert schema.decode(schema.encode(value)) == value
    with pytest.raises(DataError, match="levels deep"):
        schema.encode({"next": value})
    with pytest.raises(DataError, match="too many"):
        parse(array("null")).encode([None] * (MAX_VALUE_ITEMS + 1))
    monkeypatch.setattr(encoder, "MAX_ENCODED_BYTES", 1000)
    with pytest.raises(DataError, match="1,000 bytes"):
        parse(array(record("R", f=("string", "x" * 100)))).encode([{}] * 10)


def test_nested_unions_of_similar_records_encode_in_linear_time():
    schema = parse(record("A", next=["null", "A", record("B", next=["null", "A", "B"], x="string")], x="int"))
    value = None
    for _ in range(MAX_VALUE_DEPTH - 1):
        value = {"next": value, "x": "s"}
    meter = WorkMeter()
    with meter.counting():
        data = schema.encode({"next": value, "x": 1})
    assert meter.lines < 200_000
    assert schema.decode(data) == {"next": value, "x": 1}


def container(schema, values, codec="null"):
    fastavro.writer(out := BytesIO(), schema, values, codec, sync_interval=20, sync_marker=b"S" * 16)
    return out.getvalue()


def container_of_block(codec, count, block):
    metadata = {"avro.schema": b'"null"' if not block else b'"int"', "avro.codec": codec.encode()}
    parts = [stock_encode(mapping("bytes"), metadata), stock_encode("long", count) + stock_encode("bytes", block), b""]
    return b"Obj\1" + (b"S" * 16).join(parts)


@pytest.mark.slow
@pytest.mark.parametrize("codec", ["null", "deflate", "snappy", "bzip2", "xz"])
def test_container_files_are_read_with_every_codec(codec):
    values = [{"f": Decimal(number)} for number in range(20)]
    data = container(record("R", f=MONEY), values, codec)
    assert read_container(data) == values
    assert json.dumps(read_container(data, as_json=True)[1]) == '{"f": "1.00"}'
    with pytest.raises(DataError, match="1,000,000 bytes"):
        read_container(container("bytes", [bytes(600_000)] * 2, codec))
    with pytest.raises(DataError, match="damaged"):
        read_container(container_of_block(codec, 1, b"garbage"))


def test_zstandard_container_is_read():
    frame = b"\x28\xb5\x2f\xfd\x20\2\x11\0\0\2\4"  # one uncompressed block of two bytes
    assert read_container(container_of_block("zstandard", 2, frame)) == [1, 2]


@pytest.mark.parametrize(
    ("data", "words"),
    [
        (container_of_block("null", 2**60, b""), "too many"),
        (container_of_block("lzo", 1, b"\0"), "unknown"),
        (container("int", [1])[:-1] + b"x", "damaged"),
        (b"Obj\1\0", "no schema"),
    ],
)
def test_a_broken_container_is_rejected(data, words):
    with pytest.raises(DataError, match=words):
        read_container(data)
