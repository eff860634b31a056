"""How a project's schemas encode decoded dumps and records written by hand. test_generated_dumps.py has the usual."""

import json

import pytest

from pykbroker.workbench.schemas.formats import schema_class
from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.data_types import parse_type
from pykbroker.workbench.serde.schema_records import Encoder
from pykbroker.workbench.serde.text import in_memory
from pykbroker.workbench.serde.type_codecs import codec_of

FRAME = b"\0\0\0\0\7"
PLACE = {"topic": "t", "partition": 0, "offset": 0, "timestamp": 1}
CONFLUENT = PLACE | {"timestampType": "CREATE_TIME", "__confluent_index": 0}
UI = {"partition": 0, "offset": 0, "timestamp": "2024-05-01T12:00:00Z", "timestampType": "CREATE_TIME", "headers": {}}
MILLIS = {"type": "long", "logicalType": "timestamp-millis"}


def avro(schema):
    return Encoder("t-value", 7, schema_class("AVRO").parse(json.dumps(schema), {}))


def record_of(field_type):
    return avro({"type": "record", "name": "R", "fields": [{"name": "a", "type": field_type}]})


def redpanda(payload, size):
    value = {"payload": payload, "encoding": "avro", "schemaId": 99, "size": size}
    return {"partitionID": 0, "offset": 0, "timestamp": 1, "value": value}


def read(*rows, encoder=None, topic="t", **options):
    text = "".join(f"{row if isinstance(row, str) else json.dumps(row)}\n" for row in rows)
    options.setdefault("encoders", lambda _: (encoder, None))
    return saved_topic.stream_file(in_memory(text.encode()), topic, pytest.fail, **options)[0]


PROTOBUF = schema_class("PROTOBUF").parse('syntax = "proto3"; message M { bytes the_data = 1; }', {})
LOADED = {
    "consume": (PLACE | {"key": None, "value": {"a": 1}, "headers": [], "value_schema": 9}, record_of("int"), b"\2"),
    "kcat": (
        {"topic": "t", "partition": 0, "offset": 0, "key": None, "payload": None, "value_schema_id": 9},
        avro(["null", "int"]),
        b"\0",
    ),
    "kafka-ui's API": (UI | {"value": '{"a":1}', "valueSerde": "SchemaRegistry"}, record_of("int"), b"\2"),
    "Confluent's string": (CONFLUENT | {"value": "12"}, avro("string"), b"\x0412"),
    "an unnamed branch": (redpanda({"a": 1.5}, 10), record_of(["long", "float"]), b"\2\0\0\xc0\x3f"),
    "a map with the key map": (
        redpanda({"a": {"map": 1}}, 13),
        record_of(["null", {"type": "map", "values": "int"}]),
        b"\2\2\6map\2\0",
    ),
    "Go's fixed": (redpanda({"a": [1, 2]}, 7), record_of({"type": "fixed", "name": "F", "size": 2}), b"\1\2"),
    "by hand": ({"value": {"a": "1970-01-01T00:00:00.001Z"}}, record_of(MILLIS), b"\2"),
    "by hand, a string": ({"value": "x"}, avro("string"), b"\2x"),
    "by hand, with an id": ({"value": FRAME.decode() + "\2"}, record_of("int"), b"\2"),
}


@pytest.mark.parametrize("case", LOADED)
def test_the_declared_schema_encodes_a_value(case):
    row, encoder, payload = LOADED[case]
    assert [record.value for record in read(row, encoder=encoder).records] == [FRAME + payload]


def test_a_declared_type_has_no_schema_id():
    encoder = Encoder.of_codec("m.proto", codec_of(PROTOBUF))
    (record,) = read(CONFLUENT | {"value": {"theData": "/w=="}}, encoder=encoder).records
    assert record.value == b"\n\1\xff"
    (record,) = read({"value": "7"}, encoder=Encoder.of_type(parse_type("integer"))).records
    assert record.value == b"\0\0\0\7"


@pytest.mark.parametrize(
    ("row", "value"),
    [
        (CONFLUENT | {"value": "no JSON"}, b"no JSON"),
        (PLACE | {"key": None, "value": '{"a":1}', "headers": []}, b'{"a":1}'),
        ({"value": {"base64": "/w=="}}, b"\xff"),
    ],
)
def test_data_that_was_not_decoded_stays_as_it_is(row, value):
    assert [record.value for record in read(row, encoder=record_of("int")).records] == [value]


@pytest.mark.parametrize(
    "row", [PLACE | {"key": "k", "value": FRAME.decode()}, {"value": None}, {"value": {"base64": ""}}]
)
def test_the_encoders_are_not_looked_up_without_need(row):
    assert len(list(read(row, encoders=pytest.fail).records)) == 1


def test_the_encoders_are_those_of_the_target_and_are_looked_up_once():
    for rows in ([CONFLUENT | {"value": {}, "offset": offset} for offset in (0, 1)], [{"value": 1}] * 2):
        topics = []
        read(*rows, topic="other", encoders=lambda name, topics=topics: topics.append(name) or (None, None))
        assert topics == ["other"]


REJECTED = {
    "line 1: the value does not fit t-value: b: .* no such field": (CONFLUENT | {"value": {"b": 1}}, "int"),
    "a: 1 fits several branches": (redpanda({"a": 1}, 7), ["int", "long"]),
    "can be read in two ways": (
        redpanda({"a": "12"}, 8),
        {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2},
    ),
    "line 1: the value does not fit t-value: expected record R, but got 'x'": ({"value": "x"}, "int"),
    "Write it in a clear form, such as ISO 8601": ({"value": {"a": 1714564800}}, MILLIS),
}


@pytest.mark.parametrize("message", REJECTED)
def test_a_value_that_the_schema_cannot_restore_is_rejected(message):
    row, field_type = REJECTED[message]
    with pytest.raises(ValueError, match=message):
        read(row, encoder=record_of(field_type))
