"""Compatibility of JSON Schemas: results and errorTypes as in Confluent, error messages, and hazards."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.workbench.schemas.json_schema.support import DRAFTS, INTEGER, STRING, closed, modern, parse, record

VECTORS = Path(__file__).parents[3] / "golden" / "reference" / "registry-vectors.json"
CASES = [case for case in json.loads(VECTORS.read_text(encoding="utf-8"))["cases"] if case["format"] == "JSON"]
NULL = {"type": "null"}


def reasons(old: Any, new: Any, *, is_lenient: bool = False) -> list[str]:
    return [f"{each.code} {each.path}" for each in parse(new).incompatibilities(parse(old), is_lenient=is_lenient)]


def sentence(old: Any, new: Any) -> str:
    return parse(new).incompatibilities(parse(old))[0].describe("the new schema", "version 1")


@pytest.mark.parametrize("case", CASES, ids=lambda case: case["id"])
def test_compatibility_result_matches_confluent(case: dict[str, Any]) -> None:
    lenient = case.get("differs", {}).get("confluent-lenient", case["backward"])
    assert (not reasons(case["old"], case["new"])) == case["backward"]
    assert (not reasons(case["old"], case["new"], is_lenient=True)) == lenient


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        (record(), record(a=STRING), "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL #/properties/a"),
        (
            record(),
            record(a={**STRING, "default": ""}) | {"required": ["a"]},
            "REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL #/properties/a",
        ),
        (closed(a=STRING), closed(), "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL #/properties/a"),
        (record(), closed(), "ADDITIONAL_PROPERTIES_REMOVED #/additionalProperties"),
        (
            record(),
            record() | {"additionalProperties": STRING},
            "ADDITIONAL_PROPERTIES_NARROWED #/additionalProperties",
        ),
        (
            modern(record()),
            modern(record() | {"unevaluatedProperties": False}),
            "UNEVALUATED_PROPERTIES_REMOVED #/unevaluatedProperties",
        ),
    ],
)
def test_change_is_allowed_only_by_the_lenient_policy(old: Any, new: Any, expected: str) -> None:
    assert reasons(old, new) == [expected]
    assert reasons(old, new, is_lenient=True) == []


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        (
            record(),
            record(a=STRING) | {"required": ["a"]},
            "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL #/properties/a",
        ),
        (record(a=STRING), record(a=STRING) | {"required": ["a"]}, "REQUIRED_ATTRIBUTE_ADDED #/required/a"),
        (
            {"dependencies": {"a": ["b"]}},
            {"dependencies": {"a": ["b", "c"]}},
            "DEPENDENCY_ARRAY_EXTENDED #/dependencies/a",
        ),
        (record(), record() | {"dependencies": {"a": record()}}, "DEPENDENCY_SCHEMA_ADDED #/dependencies/a"),
        ({"const": 1}, {"const": True}, "ENUM_ARRAY_CHANGED #/const"),
        ({"const": 1}, {"enum": [1, 2]}, "TYPE_CHANGED #/"),
        (STRING, {**STRING, "enum": ["a"]}, "TYPE_CHANGED #/"),
        (INTEGER, {**INTEGER, "format": "int32"}, "TYPE_CHANGED #/"),
        ({"exclusiveMaximum": 5}, {"exclusiveMaximum": 4}, "EXCLUSIVE_MAXIMUM_DECREASED #/exclusiveMaximum"),
        ({"multipleOf": 0.3}, {"multipleOf": 0.2}, "MULTIPLE_OF_CHANGED #/multipleOf"),
        ({"anyOf": [STRING, NULL]}, {"oneOf": [STRING, NULL]}, "COMBINED_TYPE_CHANGED #/"),
        ({"oneOf": [STRING, NULL]}, {"oneOf": [INTEGER, NULL]}, "COMBINED_TYPE_SUBSCHEMAS_CHANGED #/"),
        (
            {"items": [STRING]},
            {"items": [STRING], "additionalItems": False},
            "ADDITIONAL_ITEMS_REMOVED #/additionalItems",
        ),
        (
            modern({"prefixItems": [STRING, STRING], "items": False}),
            modern({"prefixItems": [STRING], "items": False}),
            "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL #/items/1",
        ),
        (
            modern({"contains": STRING}),
            modern({"contains": STRING, "minContains": 2}),
            "MIN_CONTAINS_INCREASED #/minContains",
        ),
    ],
)
def test_incompatible_change_is_rejected_by_both_policies(old: Any, new: Any, expected: str) -> None:
    assert reasons(old, new) == reasons(old, new, is_lenient=True) == [expected]


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (record(), record(a={})),
        (closed(a=False), closed()),
        (record(ab=INTEGER), record() | {"patternProperties": {"^a": {"type": "number"}}}),
        (
            modern(record() | {"unevaluatedProperties": False}),
            modern(record(a=STRING) | {"unevaluatedProperties": False}),
        ),
        ({**STRING, "enum": ["a"]}, STRING),
        ({"multipleOf": 0.3}, {"multipleOf": 0.1}),
        ({"oneOf": [STRING, NULL]}, {"type": ["null", "integer", "string"]}),
        ({"anyOf": [STRING, STRING, NULL]}, {"anyOf": [NULL, STRING]}),
        # The integer branch first matches the number branch, so the matching has to backtrack.
        ({"anyOf": [INTEGER, {"type": "number"}]}, {"anyOf": [{"type": "number"}, INTEGER]}),
        ({**STRING, "connect.type": "bytes"}, {"type": "number", "connect.type": "bytes"}),
    ],
)
def test_compatible_change_is_accepted(old: Any, new: Any) -> None:
    assert reasons(old, new) == []


def test_a_change_in_a_reference_is_found() -> None:
    old, new = (parse(record(a={"$ref": "r"}), {"r": parse(record(b=inner))}) for inner in (STRING, INTEGER))
    assert [each.path for each in new.incompatibilities(old)] == ["#/properties/a/properties/b"]


def test_incompatibility_inside_a_reference_cycle_is_found() -> None:
    """B is assumed compatible while A is compared. A then fails, but its anyOf has another matching branch."""

    def schema(leaf: Any, *others: Any) -> Any:
        a, b = {"$ref": "#/definitions/A"}, {"$ref": "#/definitions/B"}
        return record(first={"anyOf": [a, *others]}, second=b) | {
            "definitions": {"A": record(b=b, v=leaf), "B": record(a=a)}
        }

    assert reasons(schema(STRING), schema(INTEGER, {})) == [
        "TYPE_CHANGED #/properties/second/properties/a/properties/v"
    ]


def test_error_for_a_new_property_in_an_open_object_names_both_fixes() -> None:
    text = sentence(record(customer=record()), record(customer=record(email=STRING)))
    assert text.startswith("The new schema has the optional property 'customer.email', but version 1 does not")
    assert '"compatibilityPolicy": "LENIENT"' in text
    assert '"additionalProperties": false' in text


def test_a_change_inside_an_alternative_names_the_property() -> None:
    old, new = (record(a={"oneOf": [NULL, record(b={**STRING, "enum": values})]}) for values in (["x", "y"], ["x"]))
    assert reasons(old, new) == ["COMBINED_TYPE_SUBSCHEMAS_CHANGED #/properties/a"]
    assert sentence(old, new).startswith("Version 1 allows \"y\" for property 'a.b', but the new schema does not.")


def test_braces_in_a_property_name_are_not_treated_as_a_placeholder() -> None:
    assert r"'<name>\u007breader}'" in sentence(record(), record(**{"<name>{reader}": STRING}))


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        (
            record(a={**STRING, "format": "date"}),
            record(a={"oneOf": [NULL, {**STRING, "format": "date-time"}]}),
            'The format of property \'a\' changed from "date" to "date-time"',
        ),
        ({"items": {"default": 1}}, {"items": {"default": 2}}, "The default of item '[]' changed from 1 to 2"),
        ({"connect.parameters": {"scale": "2"}}, {"connect.parameters": {"scale": "4"}}, "decimal scale"),
        (closed(), closed(a={"default": 1}) | {"required": ["a"]}, "Validators do not fill in its default"),
        (record(), record() | {"required": ["a"]}, "'a' is now required"),
        (record(), record() | {"propertyNames": {"maxLength": 1}}, '"propertyNames" of the root value changed'),
        (
            {"$schema": DRAFTS[4], "minimum": 1},
            {"$schema": DRAFTS[4], "minimum": 1, "exclusiveMinimum": True},
            "exclusive",
        ),
        (record(), record(a={}) | {"required": ["a"]}, "'a' is now required"),
        (record(name=STRING), record(title=STRING), "If it was renamed"),
    ],
)
def test_a_hazard_is_reported(old: Any, new: Any, words: str) -> None:
    assert reasons(old, new, is_lenient=True) == []
    (hazard,) = parse(new).hazards(parse(old))
    assert words in hazard
    assert parse(new).hazards(parse(new)) == []
