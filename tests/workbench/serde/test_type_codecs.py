"""Tests framings and second readings of data without a schema id."""

import io
import json
import random
from contextlib import suppress

import fastavro
import pytest
from fastavro.schema import fingerprint, to_parsing_canonical_form

from pykbroker.workbench.schemas.avro.schema import AvroSchema
from pykbroker.workbench.schemas.protobuf.wire import varint
from pykbroker.workbench.serde.data_types import TopicTypes, parse_type
from pykbroker.workbench.serde.decoding import decode
from pykbroker.workbench.serde.filtering.field_filter import FieldFilter
from pykbroker.workbench.serde.schema_cache import SchemaTexts, StoredSchema
from tests.support.typed_project import USER

NO_REGISTRY = SchemaTexts().cache().schema
AL, AL_BYTES = {"name": "Al", "age": 3}, b"\4Al\6"
FLOW = """syntax = "proto3"; message Flow { enum Kind { NONE = 0; SFLOW = 1; } Kind kind = 1; uint64 time = 2;
uint64 rate = 3; uint32 sequence = 4; bytes source = 6; bytes target = 7; uint64 size = 9; string note = 10; }"""


def record(name="R", **fields):
    return {"type": "record", "name": name, "fields": [{"name": key, "type": kind} for key, kind in fields.items()]}


def enum(*symbols):
    return {"type": "enum", "name": "Status", "symbols": symbols}


def subject(*versions, problem=None):
    """Returns the type of a subject with these versions, the oldest first."""
    stored = [
        (("s", number), StoredSchema("PROTOBUF", each) if each == FLOW else StoredSchema("AVRO", json.dumps(each)))
        for number, each in enumerate(versions, 1)
    ]
    return parse_type("subject:s")._replace(texts=SchemaTexts(tuple(reversed(stored)), problem))


def read(declared, data):
    return decode(data, [], NO_REGISTRY, declared=declared)


def header(schema):
    return b"\xc3\1" + bytes.fromhex(fingerprint(to_parsing_canonical_form(schema), "CRC-64-AVRO"))


def container(schema, *values):
    fastavro.writer(file := io.BytesIO(), schema, values, codec="deflate")
    return file.getvalue()


@pytest.mark.parametrize(
    "schema",
    [
        "int",
        {"type": "long", "logicalType": "timestamp-millis"},
        record("shop.Tree", left=["null", "Tree"], tags={"type": "map", "values": enum("A", "B")}, again="Status")
        | {"doc": "A tree.", "aliases": ["Bush"]},
        {"type": "array", "items": {"type": "fixed", "name": "Id", "namespace": "a.b", "size": 16}},
    ],
)
def test_the_fingerprint_is_that_of_another_library(schema):
    assert AvroSchema.parse(json.dumps(schema), {}).single_object_header == header(schema)


@pytest.mark.parametrize(
    ("data", "value"),
    [(header(USER) + AL_BYTES, AL), (container(USER, AL), AL), (container(USER, AL, AL), [AL, AL])],
    ids=["single object", "container", "container of two"],
)
def test_avros_framings_are_read_by_a_type_and_by_a_pasted_schema(data, value):
    declared = subject(USER)
    for decoded in read(declared, data), decode(data, [], NO_REGISTRY, given=declared.codec().schema):
        assert (decoded.value, decoded.problem, decoded.doubt) == (value, None, None)


@pytest.mark.parametrize(
    ("data", "problem"),
    [
        (header("int") + AL_BYTES, f"its fingerprint is {header('int')[2:].hex()}, not {header(USER)[2:].hex()}"),
        (header(USER) + AL_BYTES[:-1], "the bytes end too early"),
        (container(USER, AL)[:-1], "start like an Avro container file, but"),
    ],
    ids=["another schema", "cut single object", "cut container"],
)
def test_a_framing_that_does_not_fit_is_named(data, problem):
    assert problem in read(subject(USER), data).problem


@pytest.mark.parametrize(
    ("schema", "value", "start"),
    [
        (record(a="long", b="string"), {"a": -98, "b": "twelve bytes"}, b"\xc3\1"),
        (record(a="int", b="int", c="int", d="int"), {"a": -40, "b": 49, "c": 53, "d": -1}, b"Obj\1"),
    ],
)
def test_a_plain_value_may_start_like_a_framing(schema, value, start):
    declared = subject(schema)
    decoded = read(declared, data := declared.encode(value, "value"))
    assert data.startswith(start)
    assert (decoded.value, decoded.doubt) == (value, None)
    assert declared.encode(value, "value", like=data) == data


def test_a_single_object_selects_its_version_and_keeps_it_when_it_is_edited():
    old, new = record(status=enum("NEW", "PAID")), record(status=enum("NEW", "CANCELLED", "PAID"))
    declared, data = subject(old, new), header(old) + b"\2"
    assert (read(declared, data).value, read(declared, data).doubt) == ({"status": "PAID"}, None)
    assert read(declared, header(new) + b"\2").doubt is None
    assert declared.encode({"status": "PAID"}, "value", like=data) == data
    with pytest.raises(ValueError, match="container file cannot be written"):
        declared.encode({"status": "PAID"}, "value", like=container(new))


def time(unit):
    return {"type": "long", "logicalType": f"timestamp-{unit}"}


@pytest.mark.parametrize(
    ("old", "new", "data", "part"),
    [
        (
            record(status=enum("NEW", "PAID")),
            record(status=enum("NEW", "CANCELLED", "PAID")),
            b"\2",
            "the field status",
        ),
        (record(status=enum("NEW", "PAID")), record(status=enum("NEW", "CANCELLED", "PAID")), b"\0", None),
        (record(status=enum("NEW", "PAID")), record(status=enum("NEW", "PAID", "CANCELLED")), b"\2", None),
        (record(a="int", b="int"), record(b="int", a="int"), b"\2\4", "the field b"),
        (record(a="int"), record(a="long"), b"\2", None),
        (record(a="int"), record(a="int", b="int"), b"\2\4", None),
        (record(a=["int", "boolean"]), record(a=["boolean", "int"]), b"\0\0", "the field a"),
        (record(a=record("I", at=time("millis"))), record(a=record("I", at=time("micros"))), b"\2", "the field a.at"),
        (
            record(a=record("I", x="int"), b=["null", "int"]),
            record(a=record("I", x="int", y="int"), b=["null", "int"]),
            b"\2\2\0",
            "the field a.y",
        ),
        (enum("A", "B"), enum("B", "A"), b"\0", "the value"),
    ],
)
def test_bytes_that_versions_read_differently_are_not_decoded(old, new, data, part):
    decoded = read(subject(old, new), data)
    assert decoded.value == (data if part else read(subject(new), data).value)
    assert decoded.problem == (
        part
        and f"The bytes are not read: they fit versions 1 and 2 of s, which read {part} differently. "
        "To choose, use a type such as subject@1:s or subject@2:s."
    )


def test_a_filter_reports_the_doubt_of_a_record_that_it_rejects():
    types = TopicTypes(value=subject(record(status=enum("PAID")), record(status=enum("CANCELLED", "PAID"))))
    field_filter = FieldFilter("status = PAID")
    assert not field_filter.matches(None, b"\0", [], NO_REGISTRY, types)
    assert any("subject@1:s" in notice.text for notice in field_filter.notices())


def test_bytes_that_fit_only_an_earlier_version_name_it():
    assert "They fit version 1 of the subject" in read(subject(record(a="int"), USER), b"\2").problem


def test_versions_that_could_not_be_compared_give_a_doubt():
    assert "may read them differently: access denied." in read(subject(USER, problem="access denied"), AL_BYTES).doubt


@pytest.mark.parametrize(
    ("text", "parts"),
    [
        ("subject@12:a", ("a", 12, None)),
        ("subject@1::.context:shop/a.proto#M", (":.context:shop/a.proto", 1, "M")),
        ("subject:a@3", ("a@3", None, None)),
        ("subject:a:3", ("a:3", None, None)),
    ],
)
def test_a_version_is_never_taken_from_the_name_of_a_subject(text, parts):
    declared = parse_type(text)
    assert (declared.name, declared.version, declared.message) == parts


def flows():
    choose, declared = random.Random(1), subject(FLOW)
    for _ in range(600):
        value = {"kind": "SFLOW", "time": choose.getrandbits(30), "rate": choose.randrange(100), "sequence": 7}
        value |= {"source": choose.randbytes(4), "target": choose.randbytes(4), "note": "n" * choose.randrange(70)}
        yield declared.encode(value, "value")


def test_length_delimited_protobuf_is_never_shown_as_other_values():
    declared, misread = subject(FLOW), 0
    schema = declared.codec().schema
    for data in flows():
        assert read(declared, data)[2:] == (None, None, "Flow", "subject:s", None)
        delimited = varint(len(data)) + data
        assert "only after a length prefix" in read(declared, delimited).problem
        with suppress(ValueError):
            misread += bool(schema.decode_bare(delimited, as_json=True, is_typed=False))
    assert misread  # some of them fit without the prefix too


@pytest.mark.parametrize("data", [b"\2\x10\5\2\x10\6", b"\0\0\0\2\x10\5", b"\0\0\0\0\2\x10\5", b"\0"])
def test_other_length_prefixes_are_named(data):
    assert "only after a length prefix" in read(subject(FLOW), data).problem


def test_a_plain_message_may_start_with_its_length_by_chance():
    decoded = read(subject(FLOW), b"\x52\x51" + b"n" * 0x51)
    assert (decoded.value["note"], decoded.doubt) == ("n" * 0x51, None)


def test_protobuf_that_fits_both_ways_is_read_as_plain_with_a_doubt():
    # The length, 50, is also the tag of `source`, and the tag of `kind` is then its length, 8.
    decoded = read(subject(FLOW), b"\x32\x08\1\x10\x81\1\x18\1\x20\1\x52\x27" + b"n" * 0x27)
    assert decoded.value["kind"] == "NONE"
    assert "also fit after a length prefix" in decoded.doubt
