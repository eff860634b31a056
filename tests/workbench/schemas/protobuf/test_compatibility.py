"""Protobuf compatibility results, compared with Confluent's, and the hazards of compatible changes."""

import json
from pathlib import Path

import pytest

from tests.workbench.schemas.protobuf.support import parse, proto3

VECTORS = json.loads((Path(__file__).parents[3] / "golden/reference/registry-vectors.json").read_text("utf-8"))
CASES = [case for case in VECTORS["cases"] if case["format"] == "PROTOBUF"]


def codes(new, old):
    return [f"{problem.code} {problem.path}" for problem in new.incompatibilities(old)]


@pytest.mark.parametrize("case", CASES, ids=lambda case: case["id"])
def test_compatibility_result_matches_confluent(case):
    new, old = parse(case["new"]), parse(case["old"])
    assert (not new.incompatibilities(old)) == case["backward"]
    assert codes(parse(new.formatted("serialized")), old) == codes(new, old)


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("int32 a = 1;", "oneof o { string a = 1; }", ["FIELD_SCALAR_KIND_CHANGED #/M/o/1"]),
        ("M a = 1;", "map<int32, M> a = 1;", ["FIELD_KIND_CHANGED #/M/1"]),
        ("map<int32, M> a = 1;", "map<string, M> a = 1;", ["FIELD_SCALAR_KIND_CHANGED #/M/1"]),
        ("map<int32, M> a = 1;", "", []),
        ("repeated bool a = 1;", "optional bool a = 1;", ["FIELD_NUMERIC_LABEL_CHANGED #/M/1"]),
        ("message N { message O {} }", "message N {}", ["MESSAGE_REMOVED #/M/N/O"]),
        ("oneof o { M a = 1; M b = 2; }", "oneof p { M a = 1; }", ["ONEOF_FIELD_REMOVED #/M/o/2"]),
        ("oneof o { M a = 1; M b = 2; }", "oneof p { M a = 1; M b = 2; }", []),
        ("M a = 1; M b = 2;", "oneof o { M a = 1; M b = 2; }", ["MULTIPLE_FIELDS_MOVED_TO_ONEOF #/M/o"]),
        (
            "oneof o { M a = 1; } oneof p { M b = 2; }",
            "oneof o { M a = 1; M b = 2; }",
            ["FIELD_MOVED_TO_EXISTING_ONEOF #/M/o"],
        ),
    ],
)
def test_error_types_match_confluent(old, new, expected):
    assert codes(proto3(f"message M {{ {new} }}"), proto3(f"message M {{ {old} }}")) == expected


def test_a_rejection_names_the_field_and_both_versions():
    (problem,) = proto3("message M { string id = 1; }").incompatibilities(proto3("message M { int32 id = 1; }"))
    assert problem.describe("the new schema", "version 2").startswith(
        "The field M.id (number 1) is string in the new schema, but int32 in version 2. Leave it"
    )


def test_only_used_messages_of_referenced_schemas_are_compared():
    def schema(used, unused):
        base = proto3(
            f"package b; message A {{ B b = 1; }} message B {{ A a = 1; {used} x = 2; }} message {unused} {{}}"
        )
        return proto3('import "b.proto"; message M { map<int32, b.A> a = 7; }', {"b.proto": base})

    assert codes(schema("int64", "C"), schema("int32", "D")) == []
    assert codes(schema("string", "C"), schema("int32", "C"))[:2] == [
        "FIELD_SCALAR_KIND_CHANGED #/B/2",
        "FIELD_NAMED_TYPE_CHANGED #/M/7",
    ]


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        ("int32 a = 1;", "int32 a = 2;", "M.a moved from number 1 to 2, so its old values are lost"),
        ("int32 a = 1; int32 b = 2;", "int32 b = 1; int32 a = 2;", "the old values of a are read as b"),
        ("int32 a = 1;", "bool b = 1;", "has the number 1, which a had"),
        ("reserved 1 to 9;", "int32 b = 5;", "reuses the reserved number 5"),
        ("map<bool, int64> a = 1;", "map<bool, uint32> a = 1;", "outside 0 to 4294967295"),
        ("bytes a = 1;", "string a = 1;", "not UTF-8"),
        ("repeated int32 a = 1;", "int32 a = 1;", "no longer repeated"),
        ("E e = 1; enum E { A = 0; B = 1; }", "E e = 1; enum E { A = 0; C = 1; B = 2; }", "are read as C"),
    ],
)
def test_a_compatible_change_can_be_a_hazard(old, new, words):
    new, old = proto3(f"message M {{ {new} }}"), proto3(f"message M {{ {old} }}")
    assert not new.incompatibilities(old)
    assert words in new.hazards(old)[0]


def test_safe_change_reports_no_hazard():
    old = proto3("message M { int32 a = 1; string b = 2; float c = 3; uint32 e = 5; }")
    assert proto3("message M { int64 a = 1; bytes b = 2; reserved 3; M d = 4; int64 e = 5; }").hazards(old) == []
