import json

import pytest

from pykbroker.workbench.schemas.avro import resolution
from pykbroker.workbench.schemas.avro.compatibility import MAX_FINDINGS
from tests.support.golden_data import golden_path
from tests.support.work_meter import WorkMeter
from tests.workbench.schemas.avro.builders import array, decimal, doubling, enum, fixed, logical, parse, record

VECTORS = json.loads(golden_path("reference", "registry-vectors.json").read_text(encoding="utf-8"))["cases"]


def problems(old, new):
    return parse(new).incompatibilities(parse(old))


@pytest.mark.parametrize("case", [case for case in VECTORS if case["format"] == "AVRO"], ids=lambda case: case["id"])
def test_compatibility_result_matches_confluent(case):
    assert (not problems(case["old"], case["new"])) == case["backward"]


@pytest.mark.parametrize(
    ("old", "new", "code", "pointer", "words"),
    [
        ("long", "int", "TYPE_MISMATCH", "", "is int in v2, which cannot read the long of v1"),
        (record("a.A"), record("b.B"), "NAME_MISMATCH", "/name", '"aliases": ["a.A"] in v2'),
        (record("A"), record("b.B"), "NAME_MISMATCH", "/name", "Keep the name. You may still add or remove"),
        (record("A"), record("B"), "NAME_MISMATCH", "/name", '"aliases": ["A"] in v2'),
        (fixed("F", 1), fixed("F", 2), "FIXED_SIZE_MISMATCH", "/size", "2 bytes in v2 but 1 in v1"),
        (enum("E", "A", "B"), enum("E", "A"), "MISSING_ENUM_SYMBOLS", "/symbols", "can be B in v1"),
        (["null", "int"], ["null"], "MISSING_UNION_BRANCH", "/1", "needs a branch for int"),
        (record("A"), record("A", id="int"), "READER_FIELD_MISSING_DEFAULT_VALUE", "/fields/0", "'items[].id' has no"),
    ],
)
def test_a_rejection_names_the_field_both_versions_and_a_remedy(old, new, code, pointer, words):
    (problem,) = problems(record("R", items=array(old)), record("R", items=array(new)))
    assert (problem.code, problem.path) == (code, "/fields/0/type/items" + pointer)
    assert words in problem.describe("v2", "v1")
    assert "field 'items[]" in problem.problem


def test_incompatible_union_branch_reports_the_inner_cause():
    found = problems(["null", record("A", x="long")], ["null", record("A", x="int")])
    assert [problem.code for problem in found] == ["MISSING_UNION_BRANCH", "TYPE_MISMATCH"]


def test_any_union_branch_with_the_same_short_name_may_match():
    assert not problems(record("a.R", x="long"), [record("a.R", x="int"), record("b.R", x="long")])


def test_an_alias_is_in_the_namespace_of_its_type():
    assert problems(record("Old"), record("a.New") | {"aliases": ["Old"]})
    renamed = parse(record("a.New") | {"aliases": [".Old"]})
    assert not parse(json.loads(renamed.text)).incompatibilities(parse(record("Old")))


def test_a_field_may_match_only_one_field():
    new = record("R") | {"fields": [{"name": "a", "type": "int", "aliases": ["b"]}]}
    assert [problem.code for problem in problems(record("R", a="int", b="int"), new)] == ["AMBIGUOUS_FIELD_ALIAS"]


def test_incompatibility_is_found_in_recursive_types():
    def schema(kind):
        return record("A", b=["null", record("B", a=["null", "A"])], x=kind)

    assert problems(schema("long"), schema("int"))
    assert not problems(schema("int"), schema("long"))


def test_shared_types_are_compared_once():
    old, new = (parse(doubling(60, record("R0", x=kind))) for kind in ("long", "int"))
    meter = WorkMeter()
    with meter.counting():
        assert len(new.incompatibilities(old)) == 1
        assert not old.hazards(new)
    assert meter.lines < 50_000


def test_large_unions_are_compared_in_linear_time():
    old, new = (parse([record(f"R{at}") for at in range(300)]) for _ in range(2))
    meter = WorkMeter()
    with meter.counting():
        assert not new.incompatibilities(old)
    assert meter.lines < 300 * 300


def test_findings_and_comparison_steps_are_limited(monkeypatch):
    assert len(problems(record("R"), record("R", **{f"f{at}": "int" for at in range(200)}))) == MAX_FINDINGS
    monkeypatch.setattr(resolution, "MAX_STEPS", 1000)
    namesakes = [record(f"n{at}.R") for at in range(50)]
    assert [problem.code for problem in problems(namesakes, namesakes)] == ["SCHEMA_TOO_COMPLEX"]
    assert "not compared" in parse(namesakes).hazards(parse(namesakes))[0]


MILLIS = logical("long", "timestamp-millis")


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        (decimal(9, 2), decimal(9, 4), "100 times too small"),
        (decimal(9, 2), decimal(5, 2), "precision 5"),
        (MILLIS, logical("long", "timestamp-micros"), "1,000 times too small"),
        (logical("long", "timestamp-nanos"), MILLIS, "1,000,000 times too large"),
        (logical("int", "time-millis"), logical("long", "time-micros"), "1,000 times too small"),
        (logical("int", "date"), MILLIS, "not converted"),
        ("long", MILLIS, "gains"),
        (MILLIS, "long", "loses"),
    ],
)
def test_changed_logical_type_is_reported_as_a_hazard(old, new, words):
    before, after = parse(record("R", at=old)), parse(record("R", at=["null", new]))
    assert not after.incompatibilities(before)
    (hazard,) = after.hazards(before)
    assert "'at'" in hazard
    assert words in hazard
    assert not after.hazards(parse(record("R", at=["null", new])))
