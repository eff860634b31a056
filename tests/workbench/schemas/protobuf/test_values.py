"""Encoding and decoding, compared with Google's runtime."""

import json
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from functools import cache

import pytest
from google.protobuf import json_format

from pykbroker.workbench.schemas.base import DataError
from tests.workbench.schemas.protobuf.support import EDITION, PROTO2, PROTO3, parse, proto3, stock_class


@cache
def single(type_name):
    names = ("any", "duration", "field_mask", "struct", "timestamp", "wrappers")
    imports = "".join(f'import "google/protobuf/{name}.proto";' for name in names)
    imports += 'import "confluent/types/decimal.proto";'
    return proto3(f"package google.protobuf; {imports} message M {{ {type_name} v = 1; enum E {{ A = 0; B = 1; }} }}")


@pytest.mark.parametrize(
    ("type_name", "as_json", "native"),
    [
        ("int32", -1, -1),
        ("int64", "-9223372036854775808", -(2**63)),
        ("uint64", "18446744073709551615", 2**64 - 1),
        ("sint64", 2**53 - 1, 2**53 - 1),
        ("float", 0.1, 0.1),
        ("double", "-Infinity", float("-inf")),
        ("bytes", "/wA=", b"\xff\0"),
        ("E", "B", "B"),
        ("E", 7, 7),
        ("repeated sfixed32", [-1, 2], [-1, 2]),
        ("map<bool, string>", {"true": "é"}, {True: "é"}),
        ("Timestamp", "1969-12-31T23:59:59.500Z", datetime(1969, 12, 31, 23, 59, 59, 500_000, UTC)),
        ("Timestamp", "0001-01-01T00:00:00.000000001Z", "0001-01-01T00:00:00.000000001Z"),
        ("Duration", "-0.250s", timedelta(seconds=-0.25)),
        ("FieldMask", "userName,a.b", "userName,a.b"),
        ("Int32Value", 0, 0),
        ("Value", None, None),
        ("Struct", {"a": [1.5, "", None, {"b": False}]}, {"a": [1.5, "", None, {"b": False}]}),
        (
            "Any",
            {"@type": "x/google.protobuf.Duration", "value": "1s"},
            {"@type": "x/google.protobuf.Duration", "value": timedelta(seconds=1)},
        ),
        ("Any", {"@type": "x/google.protobuf.M"}, {"@type": "x/google.protobuf.M"}),
    ],
)
def test_encoded_bytes_match_the_runtime(type_name, as_json, native):
    schema = single(type_name)
    stock = stock_class(schema)()
    json_format.ParseDict({"v": as_json}, stock, descriptor_pool=stock.DESCRIPTOR.file.pool)
    data = b"\0" + stock.SerializeToString()
    assert schema.encode({"v": as_json}) == schema.encode({"v": native}) == data
    assert schema.decode(data) == {"v": native}
    assert schema.decode(data, as_json=True) == {"v": as_json}


@pytest.mark.parametrize("text", ["-1.280", "0.00", "1E+3", "123456789012345678901234567890123456789.5"])
def test_a_decimal_keeps_its_digits(text):
    schema = single("confluent.type.Decimal")
    data = schema.encode({"v": Decimal(text)})
    assert schema.decode(data, as_json=True) == {"v": text}
    assert schema.encode({"v": text}) == data


@pytest.mark.parametrize(
    ("type_name", "value"),
    [
        ("confluent.type.Decimal", {"value": "AQ==", "precision": 0, "scale": 2**31 - 1}),
        ("Any", {"type_url": "x/Other", "value": "CAE="}),
        ("Any", {"type_url": "x/google.protobuf.M", "value": "/w=="}),
    ],
)
def test_invalid_well_known_value_is_shown_raw(type_name, value):
    schema = single(type_name)
    assert schema.decode(schema.encode({"v": value}), as_json=True) == {"v": value}


def test_unknown_fields_are_visible_and_encoded_again():
    data = b"\0\x0a\x02hi\x10\x05\x10\x06\x1d\1\0\0\0\x22\x01\xff\x2b\x08\x01\x2c"
    value = single("int32").decode(data, as_json=True)
    assert value == {
        "v": 0,
        "1": {"string": "hi"},
        "2": [{"uint64": 5}, {"uint64": 6}],
        "3": {"fixed32": 1},
        "4": {"bytes": "/w=="},
        "5": {"group": "CAE="},
    }
    assert single("int32").encode(json.loads(json.dumps(value))) == data


@pytest.mark.parametrize(
    ("text", "name", "value"),
    [
        (
            PROTO2,
            "old.Search",
            {"query": "", "result": [{"url": "u", "seen": {"1": False}}], "codes": [1], "[old.rank]": 0},
        ),
        (EDITION, "Event", {"plain": 0, "tracked": 0, "spread": [1, 2], "inner": {"plain": 1, "spread": []}}),
    ],
    ids=["proto2", "edition"],
)
def test_groups_extensions_and_edition_features_round_trip(text, name, value):
    schema = parse(text)
    data = schema.encode(value, message=name)
    assert data.endswith(json_format.ParseDict(value, stock_class(schema, name)()).SerializeToString())
    assert schema.decode(data, as_json=True) == value


def test_message_indexes_select_the_message():
    schema = parse(PROTO3)
    assert schema.encode({}, message="Empty") == b"\2\2"
    assert schema.encode({"count": -1}, message="Order.Line") == b"\4\0\0\x08\x01"
    assert schema.decode(b"\4\0\0\x08\x01") == {"count": -1}
    assert schema.message_name(b"\2\0") == schema.message_name(b"\0") == "shop.v1.Order"
    for data in (b"", b"\2\4", b"\4\0\2", b"\1", b"\2\1"):
        with pytest.raises(DataError, match="indexes"):
            schema.decode(data)
    with pytest.raises(DataError, match="no message named 'Other'"):
        schema.encode({}, message="Other")


def test_repeated_occurrences_are_merged():
    schema = parse(PROTO3)
    parts = [{"id": 1, "card": "c"}, {"voucher": {"count": 2}}, {"ID": 2, "voucher": {"none": {}}}]
    value = schema.decode(b"\0" + b"".join(schema.encode(part)[1:] for part in parts))
    assert value == {"id": 2, "voucher": {"count": 2, "none": {}}, "lines": [], "by_name": {}, "state": "NEW"}


@pytest.mark.parametrize(
    ("value", "error"),
    [
        ({"lines": [{}, {"count": 2**31}]}, "lines[1].count: expected an integer from -2147483648"),
        ({"by_name": {"k": {"count": 1.5}}}, "by_name['k'].count: expected an integer"),
        ({"id": True}, "id: expected an integer"),
        ({"id": 1e17}, "id: expected an integer or a string"),
        ({"idd": 1}, "idd: shop.v1.Order has no such field: use one of card"),
        ({"id": 1, "ID": 1}, "ID: the field id is given twice"),
        ({"card": "", "voucher": {}}, "voucher: card is set too"),
        ({"state": "GONE"}, "state: expected a value of shop.v1.State (NEW, LOST, PAID)"),
        ({"at": "2030-02-30T00:00:00Z"}, "at: '2030-02-30T00:00:00Z' is not a valid time"),
        ({"card": 5}, "card: expected a string"),
        ({"lines": [None]}, "lines[0]: expected an object"),
        ([], "expected an object with the fields of shop.v1.Order"),
    ],
)
def test_encoding_error_includes_the_path(value, error):
    with pytest.raises(DataError) as caught:
        parse(PROTO3).encode(value)
    assert str(caught.value).startswith(error)


def test_a_required_field_needs_a_value():
    with pytest.raises(DataError, match=r"result\[0\]\.url: the field is required"):
        parse(PROTO2).encode({"query": "q", "result": [{}]}, message="Search")


def test_decoding_error_includes_the_path():
    with pytest.raises(DataError, match=r"lines\[0\]: the data ends within a number"):
        parse(PROTO3).decode(b"\0\x0a\x01\x08")
