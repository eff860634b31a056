import json

import pytest

from pykbroker.workbench.schemas.example import example_of
from tests.workbench.schemas.avro import builders as avro
from tests.workbench.schemas.json_schema import support as json_schema
from tests.workbench.schemas.protobuf import support as protobuf

STRING = {"type": "string"}
REFERENCE = {"$ref": "#"}


def example(schema, message=None):
    text = example_of(schema, message)
    assert text is not None
    schema.encode(value := json.loads(text), message=message)
    return value


def test_an_avro_example_fills_optional_fields_and_shows_logical_types_as_text():
    source = avro.record(
        "Order",
        note=(["null", "string"], None),
        day=avro.logical("int", "date"),
        price=avro.decimal(5, 2),
        state=avro.enum("State", "NEW", "PAID"),
        counts=avro.mapping(avro.array("long")),
    )
    expected = {"note": "text", "day": "2026-01-31", "price": "1.00", "state": "NEW", "counts": {"key": [1]}}
    assert example(avro.parse(source)) == expected


@pytest.mark.parametrize(
    "source",
    [
        *("null", "boolean", "float", "bytes", "string", ["null"], avro.fixed("F", 3), avro.decimal(2, 2)),
        *(
            avro.logical("long", f"{kind}-{unit}")
            for kind in ("timestamp", "local-timestamp")
            for unit in ("millis", "nanos")
        ),
        avro.logical("long", "time-micros"),
        avro.logical("string", "uuid"),
        avro.logical("bytes", "big-decimal"),
        avro.fixed("F", 16) | {"logicalType": "uuid"},
        avro.fixed("F", 12) | {"logicalType": "duration"},
        avro.fixed("F", 4) | {"logicalType": "decimal", "precision": 4, "scale": 1},
        [avro.record("A", id="int"), avro.record("B", id="int")],
    ],
)
def test_each_avro_type_has_an_example(source):
    example(avro.parse(source))


def test_a_recursive_avro_example_ends():
    source = avro.record("Tree", parent=["Tree", "null"], children=avro.array("Tree"), leaf=["Tree", "int"])
    assert example(avro.parse(source)) == {"parent": None, "children": [], "leaf": 1}


@pytest.mark.parametrize("source", [avro.record("Loop", next="Loop"), avro.doubling(25), avro.fixed("F", 2**30)])
def test_an_avro_schema_with_only_endless_or_huge_values_has_no_example(source):
    assert example_of(avro.parse(source)) is None


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        (json_schema.record(id={"type": "integer"}, on={"type": ["null", "boolean"]}), {"id": 1, "on": True}),
        ({"type": "string", "format": "date"}, "2026-01-31"),
        ({"type": "string", "examples": [7, "Ann"]}, "Ann"),
        ({"pattern": r"^[A-Z]{2}-\d+(x|y)$", "minLength": 6}, "AA-11x"),
        ({"type": "string", "maxLength": 2}, "te"),
        ({"type": "integer", "exclusiveMinimum": 100, "multipleOf": 7}, 105),
        ({"type": "number", "exclusiveMinimum": 0, "exclusiveMaximum": 1}, 0.5),
        ({"enum": ["a", "b", "c"], "not": {"const": "a"}}, "b"),
        ({"items": {"enum": [1, 2, 3]}, "minItems": 2, "uniqueItems": True}, [1, 2]),
        ({"allOf": [json_schema.record(a=STRING), {"required": ["b"]}]}, {"a": "text", "b": "text"}),
        (json_schema.record(a=STRING, b=STRING) | {"oneOf": [{"required": ["a"]}, {"required": ["b"]}]}, {"a": "text"}),
        ({"type": "object", "if": {"required": ["a"]}, "then": {"required": ["b"]}}, {"a": "text", "b": "text"}),
        ({"patternProperties": {"^x-": {"const": 1}}, "minProperties": 1}, {"x-": 1}),
        (json_schema.record(next=REFERENCE), {"next": {}}),
        (json_schema.record(a={"anyOf": [REFERENCE, {"type": "null"}]}) | {"required": ["a"]}, {"a": None}),
    ],
)
def test_a_json_schema_example_obeys_the_keywords(source, expected):
    assert example(json_schema.parse(source)) == expected


@pytest.mark.parametrize(
    "source",
    [
        False,
        json_schema.record(next=REFERENCE) | {"required": ["next"]},
        {"type": "string", "minLength": 10**12},
        {"type": "string", "pattern": "a{2000000000}"},
        {"type": "array", "minItems": 10**12},
    ],
)
def test_a_json_schema_with_only_endless_or_huge_values_has_no_example(source):
    assert example_of(json_schema.parse(source)) is None


def test_a_protobuf_example_has_one_field_of_each_oneof():
    value = example(protobuf.parse(protobuf.PROTO3))
    assert (value["card"], value["at"], value["lines"][0]["count"]) == ("text", "2026-01-31T12:00:00Z", 1)
    assert "voucher" not in value


@pytest.mark.parametrize("name", protobuf.SAMPLES)
def test_each_protobuf_message_has_an_example(name):
    schema = protobuf.parse(protobuf.SAMPLES[name])
    for message in schema.names():
        example(schema, message)


def test_each_well_known_protobuf_type_has_an_example():
    names = ("Any", "Duration", "Struct", "Value", "ListValue", "FieldMask", "BytesValue", "Int64Value", "Empty")
    fields = "".join(f"google.protobuf.{name} f{number} = {number};" for number, name in enumerate(names, 1))
    assert len(example(protobuf.proto3(f"message M {{ {fields} confluent.type.Decimal d = 20; }}"))) == len(names) + 1


def test_a_protobuf_message_that_requires_itself_has_no_example():
    assert example_of(protobuf.parse('syntax = "proto2"; message M { required M a = 1; required M b = 2; }')) is None
