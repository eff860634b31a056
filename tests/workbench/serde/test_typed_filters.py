"""Each case is a filter, whether the record matches, and a part of the notice, or None if there must be none."""

import json
import struct

import pytest

from pykbroker.workbench.serde.decoding import decode, encode
from pykbroker.workbench.serde.filtering.field_filter import FieldFilter
from pykbroker.workbench.serde.schema_cache import SchemaTexts, StoredSchema
from tests.workbench.serde.test_avro import record_type

UUID = "0f0e0d0c-0b0a-0908-0706-050403020100"


def logical(kind, name, **more):
    return {"type": kind, "logicalType": name, **more}


EVENTS = [record_type(f"shop.{name}", id="string") for name in ("Created", "Deleted")]
AVRO = record_type(
    "Order",
    at=["null", logical("long", "timestamp-millis")],
    fine=logical("long", "timestamp-nanos"),
    local=logical("long", "local-timestamp-micros"),
    day=logical("int", "date"),
    clock=logical("int", "time-millis"),
    price="float",
    total=logical("bytes", "decimal", precision=9, scale=2),
    big="long",
    level={"type": "enum", "name": "Level", "symbols": ["LOW", "MID", "HIGH"]},
    event=EVENTS,
    data="bytes",
    uuid=logical("string", "uuid"),
    paid="boolean",
    note=["null", "string"],
    nan="double",
    born={"type": "int", "connect.name": "io.debezium.time.Date"},
)
PROTO = """syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/duration.proto";
import "google/protobuf/wrappers.proto"; import "confluent/type/decimal.proto";
enum Level { LOW = 0; MID = 1; HIGH = 2; }
message Order { google.protobuf.Timestamp at = 1; google.protobuf.Timestamp fine = 2; float price = 3;
  confluent.type.Decimal total = 4; int64 big = 5; Level level = 6; oneof event { E Created = 7; E Deleted = 8; }
  bytes data = 9; string uuid = 10; google.protobuf.BoolValue paid = 11; optional string note = 12;
  google.protobuf.Duration took = 13; map<int64, Level> by_id = 14; int32 item_count = 15; }
message E { string id = 1; }"""
STORED = {
    1: StoredSchema("AVRO", json.dumps(AVRO)),
    2: StoredSchema("PROTOBUF", PROTO),
    3: StoredSchema("JSON", '{"type": "object"}'),
    4: StoredSchema("AVRO", '["null", "float", "double"]'),
}
lookup = SchemaTexts(tuple(STORED.items())).cache().schema
COMMON = {
    "at": "2026-03-01T16:00:00+01:00",
    "fine": "2026-03-01T15:00:00.000000001Z",
    "price": 19.99,
    "total": "12.50",
    "big": 2**53 + 1,
    "level": "MID",
    "uuid": UUID,
    "paid": True,
}
TIMES = {"local": "2026-03-01T15:00:00", "day": "2026-03-01", "clock": "09:30:00"}
AVRO_ORDER = COMMON | TIMES | {"event": {"Deleted": {"id": "a"}}, "data": "é".encode(), "note": None, "nan": "NaN"}
AVRO_ORDER["born"] = 20_513
PROTO_ORDER = COMMON | {"Deleted": {"id": "a"}, "data": "é".encode(), "took": "90s", "by_id": {2**40: "HIGH"}}
JSON_ORDER = COMMON | TIMES | {"note": None, "items": [{"n": 1}, {"n": 5}], "state": "None", "count": "9"}
VALUES = {
    "avro": encode(AVRO_ORDER, 1, lookup(1)),
    "protobuf": encode(PROTO_ORDER, 2, lookup(2)),
    "json schema": encode(JSON_ORDER, 3, lookup(3)),
    "json": json.dumps(JSON_ORDER).encode(),
}
EVERY_FORMAT = [
    ("at > 2026-03-01T14:00:00Z and at < 2026-03-01T15:30:00Z", True, None),
    ("at < 2026-03-01T14:00:00Z", False, None),
    ("at = 2026-03-01T10:00-05:00 and at = 2026-03-01 15:00:00+00:00 and at >= '2026-03-01 15:00'", True, None),
    ("at = 2026-03-01 and at != 2026-03-02 and at >= 2026-03 and at < 2027 and at contains 2026-03", True, None),
    ("at <= 2026-03-01", False, "first moment of 2026-03-01"),
    ("at = 2026 and at != 2025", True, None),
    ("fine = 2026-03-01T15:00:00Z", False, "shortly after"),
    ("at > yesterday", False, "cannot be compared"),
    ("at > 2026-02-30 and price = 0", False, "cannot be compared"),
    ("fine > 2026-03-01T15:00:00Z and fine < 2026-03-01T15:00:00.000000002Z", True, None),
    ("price = 19.99 and price >= 19.99 and price > .5 and price < 1e3 and price > +5. and price <> 20", True, None),
    ("price > 19.99", False, None),
    ("price > 12,5", False, "price holds a number, which cannot be compared with '12,5'"),
    ("total = \u201c12.50\u201d && level = \u2018MID\u2019 AND level = `MID`", True, None),
    ("total = 12.5 and total > 9 and total = '12.50' and total != '12.5'", True, None),
    ("price = '19.99'", False, "Quotes mean text"),
    ("price > '1'", False, "Quotes mean text"),
    ("paid = 'true'", False, "holds a boolean"),
    ("big = 9007199254740993 and big != '9007199254740993' and big != 9007199254740992", True, "Quotes mean text"),
    (f"uuid = {UUID.upper()}", True, None),
    ("paid = True and paid != FALSE and note = NULL and note = None and price != Null", True, None),
    ("note != NULL", False, None),
    ("paid = yes", False, "holds a boolean"),
    ("Price > 10", False, "No record has the field Price. Did you mean price?"),
    ("paid = false and Note != x", False, "Did you mean note?"),
    ("key = 1", False, "Did you mean $key?"),
    ("uuid = 0f*", False, "Wildcards and lists are not supported"),
]
WITH_TYPES = [
    ("price = 19.989999771118164", True, None),
    ("level > LOW and level < HIGH", True, None),
    ("level = mid", False, "without the symbol mid. Did you mean MID?"),
    ("event.id = a and event.Deleted.id = a and event.Deleted != null and event contains Deleted", True, None),
    ("event.Created.id = a", False, "No record has the field event.Created.id"),
    ("data = é and data = 0xC3A9 and data contains 0xa9", True, None),
    ("at = '2026-03-01 15:00'", True, None),
    ("at > 1772373600", False, "Write it like 2026-03-01T14:00:00Z"),
    ("at > 14:00", False, "holds a timestamp"),
    ("big > 2026-03-01", False, "Its unit is unknown"),
]
WITH_LOCAL_TIMES = [
    ("day = 2026-03-01 and day < 2026-03-01T10:00:00Z and day >= 2026-03-01T00:00:00-05:00", True, None),
    ("clock > 9:00 and clock = 09:30 and local > 2026-03-01T14:00", True, None),
    ("local = 2026-03-01T15:00:00Z", True, "has no time zone"),
]
CASES = [
    *((name, *case) for name in VALUES for case in EVERY_FORMAT),
    *((name, *case) for name in ("avro", "protobuf") for case in WITH_TYPES),
    *((name, *case) for name in ("avro", "json") for case in WITH_LOCAL_TIMES),
    ("avro", "event.shop.Deleted.id = a and event.'shop.Deleted'.id = a", True, None),
    ("avro", "at = 1772377200000 and fine = 1772377200000000001", True, None),
    ("avro", "day = 20260301", False, "holds a date"),
    ("avro", "nan = NaN and nan != 1", True, None),
    ("avro", "born = 2026-03-01 and born < 2027 and born = 20513", True, None),
    ("avro", "nan > 1", False, None),
    ("protobuf", "took > 1m and took = 1m30s and took = PT90S and took < 100s and took > 0", True, None),
    ("protobuf", "took > 60", False, "holds a duration"),
    ("protobuf", "level = 1 and by_id[1099511627776] = HIGH and byId[*] > MID and itemCount = 0", True, None),
    ("protobuf", "data = 'w6k=' and Created = null and Deleted.id = a", True, None),
    ("json", "items.n = 5 and items.0.n = 1 and count < 10", True, None),
    ("json", "count < '10'", False, "alphabetically"),
    ("json", "at = '2026-03-01'", False, "remove the quotes"),
    ("protobuf", "level = '1'", False, "without the symbol 1"),
    ("json", "day = 01.03.2026", False, "not in ISO 8601 format"),
    ("json", "items = 5", False, "Write items[*]"),
    ("json", "state = None", True, "Quote it"),
    ("json", "level > 5", False, "text that is not a number"),
    ("json", "$value contains MID", False, "looks for a field named MID"),
]


def check(field_filter, notice):
    texts = [each.text for each in field_filter.notices()]
    assert texts == [] if notice is None else any(notice in text for text in texts), texts


@pytest.mark.parametrize(("name", "text", "is_match", "notice"), CASES)
def test_a_condition_compares_in_the_type_of_the_field_or_gives_a_notice(name, text, is_match, notice):
    field_filter = FieldFilter(text)
    assert field_filter.matches(None, VALUES[name], [], lookup) == is_match
    check(field_filter, notice)


@pytest.mark.parametrize(
    ("data", "condition", "is_match", "notice"),
    [
        (b"7", "= 7", True, None),
        (b"7", "= '7'", True, None),
        (b"7", "= '007'", False, None),
        (b"7", "= abc", False, None),
        (b"007", "= 7", False, None),
        (b"123", "contains 2", True, None),
        (b"10", "> 9", True, None),
        (b"True", "= true", True, None),
        (b"1E3", "= 1000", False, None),
        (b"PAID", "= paid", False, "holds PAID, not paid"),
        (b"9,50", "> 10,00", True, "alphabetically"),
        (b"01.03.2026", "> 15.02.2026", False, "alphabetically"),
        (b"Bea", "> Ann", True, None),
        (b"", "!= null", True, "can be empty"),
        (None, "= NULL", True, None),
        (b'{"id":1}', "= '{\"id\": 1}'", True, None),
        (b"2026-03-01T16:00:00+01:00", "< 2026-03-01T15:30:00Z", True, None),
        (struct.pack(">i", 7), "= 7", True, None),
        (struct.pack(">i", 7), "= '7'", False, None),
        (struct.pack(">i", -7), "< 0", True, None),
        (struct.pack(">i", 1094861636), "= 1094861636", True, None),
        (struct.pack(">q", 7), "> 6", True, None),
        (struct.pack(">q", 7), "= 8", False, None),
        (struct.pack(">q", 1772373600000), "= 1772373600000", True, None),
        (bytes.fromhex(UUID.replace("-", "")), f"= {UUID}", True, None),
        (b"\xff\0\1", "= 0xff0001", True, None),
        (b"\xff\0\1", "> 1", False, "holds binary data"),
    ],
)
@pytest.mark.parametrize("part", ["$key", "$headers.trace.id"])
def test_keys_and_headers_without_a_schema(part, data, condition, is_match, notice):
    field_filter = FieldFilter(f"{part} {condition}")
    assert field_filter.matches(data, b"", [("other", b"1"), ("trace.id", data)], lookup) == is_match
    check(field_filter, notice)


@pytest.mark.parametrize(
    ("text", "notice"),
    [
        ("$key = c1", "cannot be decoded does not match. The schema with the id 99"),
        ("$key = 5", "is read as a 64-bit integer. The schema with the id 99"),
        ("$headers.Trace = 1", "No record has the header $headers.Trace. Did you mean trace?"),
        ("id = 1", "No record was decoded to fields"),
    ],
)
def test_a_filter_that_could_not_look_says_so(text, notice):
    field_filter = FieldFilter(text)
    assert not field_filter.matches(b"\0\0\0\0\x63\4c1", b"text", [("trace", b"1")], lookup)
    check(field_filter, notice)


@pytest.mark.parametrize("branch", ["Created", "Deleted"])
def test_both_branches_of_a_union_have_both_paths(branch):
    value = encode(AVRO_ORDER | {"event": {branch: {"id": "a"}}}, 1, lookup(1))
    assert FieldFilter("event.id = a", f"event.{branch}.id = a").matches(None, value, [], lookup)


def test_a_later_record_disproves_that_no_record_has_the_field():
    field_filter = FieldFilter("a = 1 and b = 1")
    field_filter.matches(None, b'{"a": 1}', [], lookup)
    ((_, doubt),) = field_filter.notices()
    field_filter.matches(None, b'{"a": 2, "b": 2}', [], lookup)
    assert field_filter.notices() == []
    assert doubt in field_filter.resolved()


@pytest.mark.parametrize(
    ("text", "other", "same"),
    [
        ('t = "1776"', '"11:14"', '"1776"'),
        ('t = "1776"', "1776", '"1776"'),
        ("t = Avatar", "1776", '"Avatar"'),
        ("t != Avatar", "1776", '"Up"'),
        ("t = Missing", '"11:14"', '"Up"'),
        ("t > A", '"11:14"', '"Up"'),
        ("t contains Star", "1776", '"Up"'),
        ("t contains Star", "[1776]", '["Up"]'),
    ],
)
def test_a_value_of_the_compared_kind_disproves_the_notice_about_another_kind(text, other, same):
    def after(*values):
        field_filter = FieldFilter(f"n = 1 and {text}")
        for n, value in values:
            field_filter.matches(None, f'{{"n": {n}, "t": {value}}}'.encode(), [], lookup)
        return field_filter

    merged = after((1, other), (1, "null"))
    [(_, doubt)] = merged.notices()
    merged.merge(after((1, same)).findings())
    for field_filter in merged, after((1, other), (2, same)), after((2, "null"), (2, same), (1, other)):
        assert field_filter.notices() == []
        assert doubt in field_filter.resolved()


@pytest.mark.parametrize(
    ("text", "values", "notice"),
    [
        ("t = 01.03.2026", ["2026-03-01", ""], "not in ISO 8601 format"),
        ("t > 01.03.2026", ["2026-03-01", "unknown"], "except alphabetically"),
        ("t > 100", ["50", "1,200.00"], "text that is not a number"),
        ("t = avatar", ["Avatar", "11:14"], "Case and spaces count"),
    ],
)
def test_a_field_of_mixed_kinds_keeps_the_notices_that_explain_a_wrong_result(text, values, notice):
    field_filter = FieldFilter(text)
    for value in values:
        field_filter.matches(None, f'{{"t": "{value}"}}'.encode(), [], lookup)
    check(field_filter, notice)


def test_a_float_is_shown_with_its_shortest_digits_and_with_its_branch_if_another_would_change_it():
    assert decode(VALUES["avro"], [], lookup).value["price"] == 19.99
    assert decode(VALUES["avro"], [], lookup, as_json=False).value["price"] == 19.989999771118164
    assert decode(encode({"float": 19.99}, 4, lookup(4)), [], lookup).value == {"float": 19.99}
