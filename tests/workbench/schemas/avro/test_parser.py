import json

import pytest

from pykbroker.workbench.schemas.avro.schema import AvroSchema
from pykbroker.workbench.schemas.base import MAX_REFERENCE_DEPTH, MAX_SCHEMA_DEPTH, MAX_SCHEMA_LENGTH, SchemaError
from tests.workbench.schemas.avro.builders import array, decimal, enum, fixed, mapping, parse, record

CANONICAL = {
    "a primitive": ('{ "type": "int" }', '"int"'),
    "comments": ('/* a */ {"type": "int", // b\n "url": "x://y/*"}', '{"type":"int","url":"x://y/*"}'),
    "order of attributes": (
        '{"own":1,"aliases":["a.Old","b.Old"],"fields":[{"z":1,"aliases":["g"],"order":"IGNORE","default":1,"doc":"d",'
        '"type":{"type":"int"},"name":"f"}],"doc":"D","name":"a.R","type":"record"}',
        '{"type":"record","name":"R","namespace":"a","doc":"D","fields":[{"name":"f","type":"int","doc":"d",'
        '"default":1,"order":"ignore","aliases":["g"],"z":1}],"own":1,"aliases":["Old","b.Old"]}',
    ),
    "namespaces": (
        json.dumps(record("a.R", x=fixed("a.F", 1), y="a.F", z=enum("E", "A") | {"namespace": ""}, w={"type": "E"})),
        '{"type":"record","name":"R","namespace":"a","fields":[{"name":"x","type":{"type":"fixed","name":"F",'
        '"size":1}},{"name":"y","type":"F"},{"name":"z","type":{"type":"enum","name":"E","namespace":"",'
        '"symbols":["A"]}},{"name":"w","type":"E"}]}',
    ),
    "a name before its definition": (
        json.dumps(record("R", a="F", b=fixed("F", 1))),
        json.dumps(record("R", a=fixed("F", 1), b="F"), separators=(",", ":")),
    ),
    "Java's numbers and escapes": (
        r'{"type":"int","x":[1.50,1e7,0.00012,-1e400,"\u001f\u00e4\\u001f\ud800"]}',
        r'{"type":"int","x":[1.5,1.0E7,1.2E-4,"-Infinity","\u001Fä\\u001f\uD800"]}',
    ),
}


@pytest.mark.parametrize(("text", "canonical"), CANONICAL.values(), ids=CANONICAL)
def test_schema_is_rewritten_as_canonical_text(text, canonical):
    assert AvroSchema.parse(text, {}).text == canonical
    assert AvroSchema.parse(canonical, {}).text == canonical


def test_normalization_sorts_properties_and_aliases():
    money = {"scale": 2, "a": 1, "precision": 4, "type": "bytes", "logicalType": "decimal"}
    schema = record("R", m=money, d=("double", 1)) | {"z": {"b": 1, "a": 2}, "y": 0, "aliases": ["B", "A"], "doc": ""}
    assert parse(schema).normalized() == (
        '{"type":"record","name":"R","fields":[{"name":"m","type":{"type":"bytes","logicalType":"decimal",'
        '"precision":4,"scale":2,"a":1}},{"name":"d","type":"double","default":1.0}],"y":0,"z":{"a":2,"b":1},'
        '"aliases":["A","B"]}'
    )


INVALID = [
    (7, "type of the schema is invalid"),
    ({"type": {"type": "int"}}, "is invalid"),
    ("Nothing", 'Undefined name "Nothing"'),
    (record("a.R", f="Other"), 'Undefined name "a.Other" in the field "f"'),
    (record("R", f="array"), "only the word"),
    ({"type": "array"}, '"items"'),
    ({"type": "record", "fields": []}, "no name"),
    ({"type": "record", "name": "R"}, '"fields"'),
    (record("R") | {"fields": [{"name": "f"}]}, '"type" of the field "f"'),
    (record("R") | {"fields": [{"name": "f", "type": "int"}] * 2}, "Duplicate field"),
    (record("R") | {"fields": [{"name": "f", "type": "int", "order": "up"}]}, '"order"'),
    (record("R") | {"aliases": "S"}, '"aliases"'),
    (record("my-record"), "my-record"),
    (record("R", **{"1st": "int"}), "1st"),
    (record("int"), "primitive"),
    (record("n" * 1001), "1,000 characters"),
    (record("R", a=record("R")), "Can't redefine: R"),
    (record("R", a=fixed("F", 1), b=fixed("F", 2)), "Can't redefine: F"),
    (enum("E", "A", "A"), "Duplicate symbol"),
    (enum("E", "a b"), "a b"),
    (enum("E", "A") | {"default": "B"}, "default"),
    (fixed("F", -1), '"size"'),
    (fixed("F", "1"), '"size"'),
    (["int", ["long"]], "another union"),
    ([array("int"), array("long")], "Duplicate in union: array"),
    (record("R", f=("int", "x")), "Invalid default for field f"),
    (record("R", f=("int", 2**31)), "Invalid default"),
    (record("R", f=("long", True)), "Invalid default"),
    (record("R", f=("string", None)), "Invalid default"),
    (record("R", f=(mapping("int"), {"a": 1.0})), "Invalid default"),
    (record("R", f=(record("S", g="int"), {})), "Invalid default"),
    (record("R", f=("R", {})), "contains itself"),
]


@pytest.mark.parametrize(("schema", "words"), INVALID)
def test_an_invalid_schema_is_rejected(schema, words):
    with pytest.raises(SchemaError, match=words):
        parse(schema)


@pytest.mark.parametrize("text", ["", "{", '"int" "int"', "/* ", '{"type":"int","x":NaN}', "9" * 5000, "[" * 5000])
def test_broken_json_is_rejected(text):
    with pytest.raises(SchemaError):
        AvroSchema.parse(text, {})


@pytest.mark.parametrize(
    "schema",
    [
        record("R", f=(["string", "null"], None)),
        record("R", f=("double", "NaN")),
        record("R", größe=decimal(2, 5)),
        record("my-server.db.R", a=enum("E", "A"), b=enum("E", "A")),
        [],
    ],
)
def test_irregular_schemas_that_confluent_accepts_are_accepted(schema):
    parse(schema)


def test_a_stored_schema_may_have_wrong_names_and_defaults():
    schema = parse(record("my-record", f=("int", "x")), is_new=False)
    assert schema.decode(b"\2") == {"f": 1}
    with pytest.raises(ValueError, match="f: the field is missing and its default is invalid"):
        schema.encode({})


def test_references_stay_names_unless_resolved():
    address = record("geo.Address", kind=enum("Kind", "HOME"))
    customer, shop = (parse(record(name, at="geo.Address"), parse(address)) for name in ("a.Customer", "a.Shop"))
    events = parse(["a.Customer", "a.Shop", "geo.Kind"], customer, shop)
    assert events.text == events.normalized() == events.formatted("other") == '["a.Customer","a.Shop","geo.Kind"]'
    inline = [record("a.Customer", at=address), record("a.Shop", at="geo.Address"), "geo.Kind"]
    assert events.formatted("resolved") == parse(inline).text
    assert parse(inline).names() == ["a.Customer", "geo.Address", "geo.Kind", "a.Shop"]
    assert customer.names() == ["a.Customer"]


def test_conflicting_references_are_rejected():
    with pytest.raises(SchemaError, match="two ways"):
        parse("A", parse(record("A", x="int")), parse(record("A", x="long")))


def test_imports_are_the_undefined_names():
    schema = record("a.R", x=["null", "R", "S"], y=array("b.T"), z="S", e=enum("E", "A"), f="E")
    assert AvroSchema.imports(json.dumps(schema)) == ["a.S", "b.T"]


def nested(depth, innermost="int", prefix="R"):
    for level in range(depth):
        innermost = record(f"{prefix}{level}", f=["null", innermost])
    return innermost


def test_schema_size_and_depth_are_limited():
    parse(nested(MAX_SCHEMA_DEPTH))
    with pytest.raises(SchemaError, match="levels deep"):
        parse(nested(MAX_SCHEMA_DEPTH + 1))
    with pytest.raises(SchemaError, match="characters"):
        AvroSchema.parse('"int"' + " " * MAX_SCHEMA_LENGTH, {})


def test_a_schema_is_rejected_if_its_canonical_text_is_too_deep():
    with pytest.raises(SchemaError, match="levels deep"):
        parse([record(f"R{at}", f=f"R{at + 1}") for at in range(200)] + [record("R200")])


def test_defaults_of_shared_types_are_checked_once():
    schema = record("R0")
    for level in range(1, 60):
        schema = record(f"R{level}", a=(schema, {}), b=(f"R{level - 1}", {}))
    assert len(parse(schema).names()) == 60


@pytest.mark.slow
def test_the_longest_chain_of_references_needs_no_recursion():
    def chain(innermost):
        schema = parse(nested(30, innermost, "L0_"))
        for link in range(1, MAX_REFERENCE_DEPTH + 1):
            schema = parse(nested(30, schema.names()[0], f"L{link}_"), schema)
        return schema

    old, new = chain("long"), chain("int")
    assert old.formatted("resolved").count("record") == 30 * (MAX_REFERENCE_DEPTH + 1)
    assert new.incompatibilities(old)
    assert not old.incompatibilities(new)
    with pytest.raises(SchemaError, match="chain of references"):
        parse(old.names()[0], old)
