"""A value that its type cannot hold is refused, and the console tools keep to each format's standard JSON."""

import json
from decimal import Decimal

import pytest
from google.protobuf import json_format
from google.protobuf.message import DecodeError

from pykbroker.workbench.schemas.avro.schema import AvroSchema
from pykbroker.workbench.schemas.base import DataError
from pykbroker.workbench.schemas.json_schema.schema import JsonSchema
from tests.workbench.schemas.protobuf.support import parse, stock_class
from tests.workbench.schemas.protobuf.test_values import single

UUID = "123e4567-e89b-42d3-a456-426614174000"
DIGITS = {"logicalType": "decimal", "precision": 9, "scale": 2}
FIXED = {"type": "fixed", "name": "Price", "size": 5}


def avro(field):
    return AvroSchema.parse(json.dumps({"type": "record", "name": "Row", "fields": [{"name": "v", **field}]}), {})


@pytest.mark.parametrize(
    ("kind", "name", "good", "bad"),
    [
        ("string", "uuid", UUID, "abc"),
        ("string", "uuid", UUID.upper(), UUID.replace("-", "")),
        ("long", "timestamp-millis", 253_402_300_799_999, 253_402_300_800_000),
        ("long", "timestamp-millis", -62_135_596_800_000, -62_135_596_800_001),
        ("long", "local-timestamp-micros", 10**17, 10**18),
        ("long", "timestamp-nanos", 2**63 - 1, 2**63),
        ("int", "date", 2_932_896, 20_260_331),
        ("int", "time-millis", 86_399_999, 86_400_000),
        ("long", "time-micros", 0, -1),
    ],
)
def test_avro_refuses_a_value_outside_its_logical_type(kind, name, good, bad):
    schema = avro({"type": {"type": kind, "logicalType": name}})
    for encode in (schema.encode, schema.encode_standard):
        assert schema.decode_standard(encode({"v": good})) == {"v": good}
        with pytest.raises(DataError, match=f"v: .*{name}|v: .*{kind}"):
            encode({"v": bad})


def test_a_default_is_written_as_the_schema_has_it():
    assert avro({"type": {"type": "string", "logicalType": "uuid"}, "default": ""}).encode({}) == b"\0"


def test_the_bytes_of_a_decimal_are_within_its_precision():
    schema = avro({"type": {"type": "bytes", **DIGITS}})
    largest, too_large = ((10**9 - offset).to_bytes(4) for offset in (1, 0))
    assert schema.decode(schema.encode_standard({"v": largest.decode("latin-1")})) == {"v": Decimal("9999999.99")}
    for text in (too_large.decode("latin-1"), "12.50", ""):
        with pytest.raises(DataError, match=r"decimal\(9, 2\)"):
            schema.encode_standard({"v": text})
    with pytest.raises(DataError, match="9 digits"):
        schema.encode({"v": too_large})


@pytest.mark.parametrize(
    ("field", "mistake"),
    [
        ({"type": "bytes", **DIGITS}, "not inside"),
        ({"type": ["null", "bytes"], **DIGITS}, "not inside"),
        ({"type": FIXED, **DIGITS}, "not inside"),
        ({"type": {"type": "bytes", "logicalType": "decimal"}, "precision": 9}, "not inside|no .precision"),
        ({"type": {"type": "bytes", "logicalType": "decimal", "scale": 2}}, 'no "precision"'),
        ({"type": {"type": "bytes", **DIGITS, "precision": "9"}}, '"precision" is not a number'),
        ({"type": {"type": "bytes", **DIGITS, "scale": 10}}, '"scale" is not a number from 0 to'),
        ({"type": {"type": "bytes", **DIGITS, "logicalType": "Decimal"}}, "not spelled"),
        ({"type": {**FIXED, **DIGITS, "precision": 20}}, "from 1 to 11"),
        ({"type": {"type": "bytes", "logicalType": "big-decimal"}}, "big-decimal"),
    ],
)
def test_a_number_is_not_stored_as_the_characters_of_an_ignored_decimal(field, mistake):
    schema = avro(field)
    for number in ("12.50", "12,50", "$1250", 12.5, 12, Decimal("12.50")):
        with pytest.raises(DataError, match=mistake):
            schema.encode({"v": number})
    for data in (b"12.50", b"\0\0\0\4\xe2"):
        stored = schema.encode({"v": data})
        assert schema.encode(schema.decode(stored, as_json=True)) == stored


def test_plain_bytes_beside_an_ignored_decimal_take_digits():
    fields = [{"name": "price", "type": "bytes", **DIGITS}, {"name": "code", "type": "bytes"}]
    schema = AvroSchema.parse(json.dumps({"type": "record", "name": "Row", "fields": fields}), {})
    assert schema.encode_standard({"price": "12", "code": "1.5"}) == b"\x0412\x061.5"
    with pytest.raises(DataError, match=r"price: .*Avro ignores"):
        schema.encode_standard({"price": "12.50", "code": ""})


@pytest.mark.parametrize(
    ("name", "good", "bad"),
    [
        ("uuid", [UUID], ["abc", ""]),
        ("date", ["2024-02-29"], ["2026-02-29", "20260131", "31.01.2026"]),
        ("date-time", ["2026-01-31T12:00:00.5+01:00", "2026-01-31 12:00:00"], ["2026-01-31", "2026-01-31T25:00:00Z"]),
        ("time", ["23:59:60Z", "12:00"], ["24:00:00", "1200"]),
        ("ipv4", ["192.0.2.1"], ["192.0.2.256"]),
        ("ipv6", ["::1"], ["192.0.2.1"]),
        ("phone", ["abc"], []),
    ],
)
def test_json_schema_refuses_a_string_outside_its_format(name, good, bad):
    schema = JsonSchema.parse(json.dumps({"format": name}), {})
    for value in (*good, 5):
        assert json.loads(schema.encode(value)) == value
    for value in bad:
        assert json.loads(schema.validated(value, checks_format=False)) == value
        with pytest.raises(DataError, match=f"expected the format {name}"):
            schema.encode(value)


@pytest.mark.parametrize(
    ("type_name", "value", "data"),
    [
        ("Timestamp", {"seconds": 2**40, "nanos": 0}, b"\x08\x80\x80\x80\x80\x80\x20"),
        ("Duration", {"seconds": 0, "nanos": 2**30}, b"\x10\x80\x80\x80\x80\x04"),
    ],
)
def test_a_protobuf_time_outside_its_range_is_only_shown(type_name, value, data):
    schema, record = single(type_name), b"\0\n" + bytes([len(data)]) + data
    assert schema.decode(record) == {"v": value}
    with pytest.raises(DataError, match="outside the range"):
        schema.encode({"v": value})
    with pytest.raises(DataError, match="no JSON form"):
        schema.decode_standard(record)


def test_a_closed_enum_holds_only_its_own_numbers():
    schema = parse('syntax = "proto2"; message M { optional E v = 1; } enum E { A = 1; }')
    assert schema.encode({"v": 1}) == b"\0\x08\1"
    with pytest.raises(DataError, match="expected a value of E"):
        schema.encode({"v": 2})


@pytest.mark.parametrize(
    ("text", "data"),
    [
        ('syntax = "proto3"; message M { string v = 1; }', b"\n\1\xff"),
        ('syntax = "proto3"; message M { repeated string v = 1; }', b"\n\1\xff"),
        ('syntax = "proto3"; message M { map<string, int32> v = 1; }', b"\n\3\n\1\xff"),
        ('edition = "2023"; message M { string v = 1; }', b"\n\1\xff"),
    ],
)
def test_a_string_that_is_not_utf8_is_undecodable(text, data):
    schema = parse(text)
    with pytest.raises(DecodeError):
        stock_class(schema).FromString(data)
    for decode in (schema.decode, schema.decode_typed, schema.decode_standard):
        with pytest.raises(DataError, match=r"v.*not UTF-8"):
            decode(b"\0" + data)


@pytest.mark.parametrize(
    "text",
    [
        'syntax = "proto2"; message M { optional string v = 1; }',
        'edition = "2023"; message M { string v = 1 [features.utf8_validation = NONE]; }',
    ],
)
def test_proto2_allows_any_bytes_in_a_string(text):
    schema, value, data = parse(text), {"v": {"base64": "/w=="}}, b"\0\n\1\xff"
    assert (schema.decode(data, as_json=True), schema.encode(value)) == (value, data)
    assert schema.decode_standard(data) == {"v": "\ufffd"}
    with pytest.raises(DataError, match="expected a string"):
        single("string").encode(value)


@pytest.mark.parametrize(
    ("type_name", "value"),
    [
        ("Any", {}),
        ("Any", {"@type": "x/confluent.type.Decimal", "value": "AQ==", "precision": 1, "scale": 1}),
        ("Any", {"@type": "x/google.protobuf.Int64Value", "value": "1"}),
        ("Timestamp", "2030-01-31T12:00:00Z"),
        ("FieldMask", "userName,a.b"),
        ("confluent.type.Decimal", {"value": "AQ==", "precision": 1, "scale": 1}),
    ],
)
def test_standard_json_is_that_of_the_runtime(type_name, value):
    schema = single(type_name)
    stock = stock_class(schema)()
    json_format.ParseDict({"v": value}, stock, descriptor_pool=stock.DESCRIPTOR.file.pool)
    data = b"\0" + stock.SerializeToString()
    assert schema.encode_standard({"v": value}) == data
    assert schema.decode_standard(data) == schema.decode_standard(data + b"\x10\5") == {"v": value}


@pytest.mark.parametrize(
    ("type_name", "value"),
    [
        ("Timestamp", {"v": "2030-01-31T12:00:00"}),
        ("Timestamp", {"v": "2030-01-31 12:00:00Z"}),
        ("Timestamp", {"v": {"seconds": 1}}),
        ("Duration", {"v": {"seconds": 1}}),
        ("Int32Value", {"v": {"value": 1}}),
        ("Any", {"v": {"type_url": "x/Other", "value": "CAE="}}),
        ("confluent.type.Decimal", {"v": "12.50"}),
        ("bool", {"v": "1"}),
        ("bool", {"2": {"uint64": 5}}),
    ],
)
def test_standard_json_has_none_of_our_own_forms(type_name, value):
    assert single(type_name).encode(value)
    with pytest.raises(DataError):
        single(type_name).encode_standard(value)


@pytest.mark.parametrize(("value", "text"), [(12, "12"), (1.5, "1.5"), (True, "true")])
def test_standard_json_takes_a_number_for_a_string_as_java_does(value, text):
    assert single("string").encode_standard({"v": value}) == single("string").encode({"v": text})
