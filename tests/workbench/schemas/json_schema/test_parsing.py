"""Parsing of JSON Schemas: the canonical text, invalid schemas and references."""

import json
from pathlib import Path
from typing import Any

import pytest

from pykbroker.workbench.schemas.base import DataError, SchemaError
from pykbroker.workbench.schemas.json_schema.schema import JsonSchema
from tests.workbench.schemas.json_schema.support import DRAFTS, INTEGER, STRING, modern, parse, record


@pytest.mark.parametrize(
    ("text", "canonical"),
    [
        (" true ", "true"),
        ('{ "type" : "string",\n "title": "a  b" }', '{"type":"string","title":"a  b"}'),
        ('{"enum": [1.10, 1.0, 12345678901234567890.123456789]}', '{"enum":[1.10,1.0,12345678901234567890.123456789]}'),
        ('{"enum": [1e3, 0.0000001, -0, -0.0, 1e400]}', '{"enum":[1E+3,1E-7,0,0.0,1E+400]}'),
        (r'{"title": "\u00e9\/\u001f\\u001f"}', r'{"title":"é/\u001F\\u001f"}'),
        ('{"title": "a", "x": 1, "title": "b"}', '{"title":"b","x":1}'),
    ],
)
def test_the_canonical_text_is_what_jackson_writes(text: str, canonical: str) -> None:
    assert JsonSchema.parse(text, {}).text == canonical
    assert JsonSchema.parse(canonical, {}).text == canonical


def test_normalization_sorts_keys_but_not_arrays() -> None:
    schema = parse({"required": ["b", "a"], "anyOf": [{"type": "null", "title": "x"}]})
    assert schema.normalized() == '{"anyOf":[{"title":"x","type":"null"}],"required":["b","a"]}'


@pytest.mark.parametrize("text", ["", "{", "[]", '"string"', "1", "null", "{} x", '{"maximum": NaN}'])
def test_text_that_is_not_a_json_object_is_rejected(text: str) -> None:
    with pytest.raises(SchemaError):
        JsonSchema.parse(text, {})


@pytest.mark.parametrize(
    ("schema", "words"),
    [
        (record(a={"type": "int"}), "#/properties/a/type must be one of"),
        ({"type": "record", "name": "A", "fields": []}, "#/type"),
        (record(a="string"), "#/properties/a must be a schema"),
        ({"properties": []}, "must be an object"),
        (record(a={"required": True}), "array of property names"),
        ({"minLength": 1.5}, "an integer"),
        ({"multipleOf": 0}, "other than 0"),
        ({"exclusiveMinimum": True}, "a number"),
        ({"$schema": DRAFTS[4], "exclusiveMinimum": 1}, "true or false"),
        ({"oneOf": {}}, "array of schemas"),
        (modern({"items": [STRING]}), "must be a schema"),
        (modern({"$defs": {"unused": {"type": 1}}}), "unused/type"),
        ({"pattern": "(a"}, r"a \) is missing"),
        ({"patternProperties": {"*": {}}}, "nothing to repeat"),
        ({"$ref": "#/definitions/missing"}, "points to nothing"),
        ({"$ref": "#/title", "title": "x"}, "reference to a schema"),
        ({"$ref": "other.json"}, "add a reference with the name 'other.json'"),
        ({"$ref": "http://127.0.0.1:1/a.json"}, "never fetched"),
        ({"$ref": "http://[x"}, "'http://"),
    ],
)
def test_an_invalid_schema_is_rejected(schema: Any, words: str) -> None:
    with pytest.raises(SchemaError, match=words):
        parse(schema)


def test_ref_to_a_local_file_is_rejected(tmp_path: Path) -> None:
    (path := tmp_path / "a.json").write_text("{}")
    for ref in (str(path), path.as_uri()):
        with pytest.raises(SchemaError, match="never fetched"):
            parse({"$ref": ref})


@pytest.mark.parametrize(
    "schema",
    [
        {"$schema": "https://example.com/own", "own": {"type": 5}},
        {"definitions": {"unused": {"type": "int"}}},
        {"pattern": r"^(a)\1\p{Alpha}++$"},
        {"$ref": DRAFTS[7]},
        {"$ref": "#"},
        {"$ref": "#/$defs/a", "definitions": {"a": STRING}},
    ],
)
def test_irregular_schemas_that_confluent_accepts_are_accepted(schema: Any) -> None:
    assert json.loads(parse(schema).text) == schema


def test_a_stored_schema_may_have_a_wrong_keyword() -> None:
    assert JsonSchema.parse('{"type":"string","maxLength":"5"}', {}, is_new=False).encode("abcdefg") == b'"abcdefg"'


@pytest.mark.parametrize(
    "schema",
    [
        record(a={"$ref": "#/definitions/a~1b%20c"}) | {"definitions": {"a/b c": INTEGER}},
        record(a={"$ref": "#/x/1"}) | {"x": [STRING, INTEGER]},
        record(a={"$ref": "#n"}, default={"$id": "#n", **INTEGER}),
        record(a={"$ref": "#n"}, b={"id": "#n", **INTEGER}) | {"$schema": DRAFTS[4]},
        modern(record(a={"$ref": "#n"}, b={"$anchor": "n", **INTEGER})),
        record(a={"$ref": "urn:x:y#/properties/b"}, b=INTEGER) | {"$id": "urn:x:y"},
        record(a={"$ref": "n.json"}, b={"$id": "https://e.com/n.json", **INTEGER}) | {"$id": "https://e.com/m.json"},
    ],
)
def test_a_ref_inside_the_schema_is_resolved(schema: Any) -> None:
    assert JsonSchema.imports(json.dumps(schema)) == []
    with pytest.raises(DataError, match="a: expected integer"):
        parse(schema).encode({"a": "x"})


@pytest.mark.parametrize(
    ("base", "ref", "name"),
    [
        ("", "n.json", "n.json"),
        ("", "./n.json", "n.json"),
        ("", "../n.json", "../n.json"),
        ("https://e.com/a/m.json", "n.json", "n.json"),
        ("https://e.com/a/m.json", "n.json", "https://e.com/a/n.json"),
        ("https://e.com/a/m.json", "https://e.com/a/n.json", "n.json"),
        ("urn:m", "n", "n"),
    ],
)
def test_ref_to_another_registered_schema_is_resolved(base: str, ref: str, name: str) -> None:
    inner = parse({"definitions": {"n": {"$ref": "integer"}}}, {"integer": parse(INTEGER)})
    schema = parse({"$id": base, **record(a={"$ref": f"{ref}#/definitions/n"})}, {name: inner})
    with pytest.raises(DataError, match="a: expected integer"):
        schema.encode({"a": "x"})


def test_imports_lists_external_refs_and_names_lists_the_id() -> None:
    schema = record(a={"$ref": "b.json#/x"}, b={"$ref": "a.json"}, c={"$ref": "b.json"}, d={"const": {"$ref": "no"}})
    assert JsonSchema.imports(json.dumps(schema)) == ["b.json", "a.json"]
    assert parse({"$id": "https://e.com/a.json#"}).names() == ["https://e.com/a.json"]
    assert parse(True).names() == []
