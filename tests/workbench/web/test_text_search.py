"""Tests that a text search skips the decoding of records, and never of one that has the text."""

import json
from datetime import UTC, datetime
from decimal import Decimal
from uuid import UUID

import pytest

from pykbroker.text import json_text
from pykbroker.workbench.admin.records import decoded
from pykbroker.workbench.admin.records.clues import Clue, clue_of
from pykbroker.workbench.admin.records.scanner import RecordFilter
from pykbroker.workbench.admin.records.search import Search
from pykbroker.workbench.schemas.formats import schema_class
from tests.workbench.serde.test_avro import record_type

TEXT = 'Kim\nlives\1in"Köln"\\Straße/Москва'
AVRO = record_type(
    "Sale",
    text="string",
    blob="bytes",
    status={"type": "enum", "name": "Status", "symbols": ["SHIPPED"]},
    at={"type": "long", "logicalType": "timestamp-millis"},
    price={"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2},
    token={"type": "fixed", "name": "Token", "size": 16, "logicalType": "uuid"},
    small="double",
    größe=["null", "boolean"],
    broken="string",
)
SALE = {"text": TEXT, "blob": "müde".encode("latin-1"), "status": "SHIPPED", "at": 1772373600123, "small": -1.5e-30}
SALE |= {"price": Decimal("1234.56"), "token": UUID(int=7**45), "größe": None, "broken": {"base64": "/+5rbG1ub3A="}}
PROTO = """syntax = "proto3"; import "google/protobuf/any.proto"; import "google/protobuf/timestamp.proto";
message Sale { string text = 1; bytes blob = 2; google.protobuf.Timestamp at = 3; google.protobuf.Any any = 4;
  double small = 5; map<bool, string> flags = 6; }"""
MESSAGE = {"text": TEXT, "blob": b"some more bytes!", "at": datetime(2026, 3, 1, tzinfo=UTC), "small": "-Infinity"}
MESSAGE |= {"any": {"type_url": "other", "value": b"opaque"}, "flags": {True: "yes"}}
MASK = 'syntax = "proto3"; import "google/protobuf/field_mask.proto"; message M { google.protobuf.FieldMask m = 1; }'


def encoded(kind, text, value, suffix=b""):
    return kind, text, schema_class(kind).parse(text, {}).encode(value) + suffix


@pytest.mark.parametrize(
    ("kind", "text", "data"),
    [
        encoded("AVRO", json.dumps(AVRO, ensure_ascii=False), SALE),
        encoded("PROTOBUF", PROTO, MESSAGE, b"\x4a\7\xffhidden\x50\7"),
        encoded("PROTOBUF", MASK, {"m": "homeTown"}),
        ("JSON", "{}", b'{"town": "Ro\\u006da"}'),
        ("JSON", "{}", b'{"path": "over\\/under", "n": [1234567.50, 1E+300, true]}'),
        ("JSON", "{}", json.dumps({"text": TEXT.replace("\1", "")}, ensure_ascii=False).encode("utf-16")),
    ],
    ids=["avro", "protobuf", "field mask", "escape", "slash", "utf-16"],
)
def test_every_part_of_the_decoded_json_is_still_found(kind, text, data):
    shown = json_text.dumps(schema_class(kind).parse(text, {}).decode(data, as_json=True), is_spaced=True).decode()
    parts = {shown[start : start + size] for start in range(len(shown)) for size in (1, 3, 4, 6, 9, 14)}
    for part in sorted(parts | set(map(str.upper, parts))):
        if RecordFilter(None, part).finds_text(None, shown.encode(), ()) and (
            clue := clue_of(part, [] if kind == "JSON" else [text])
        ):
            assert Clue(clue).is_in(data), part


@pytest.mark.parametrize("text", ["zimmermann", '"name": "Zimmermann', "MÜLLER"])
def test_only_the_records_with_the_text_are_decoded(kafka, monkeypatch, text):
    kafka.register_schema("s", record_type("User", name="string"))
    for name in ("Ann", "Zimmermann-Müller", "Bob"):
        kafka.produce("t", {"name": name}, schema="s")
    seen, decode = set(), decoded.decode
    monkeypatch.setattr(decoded, "decode", lambda data, *rest, **named: seen.add(data) or decode(data, *rest, **named))
    [record] = kafka._call(decoded.filtered_step, Search("t", text=text), "", decoded.Given()).records
    assert record.offset == 1
    assert seen <= {record.value.data}
