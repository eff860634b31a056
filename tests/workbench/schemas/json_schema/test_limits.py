"""Large, deep and diamond-shaped schemas and values quickly give either a result or a clear error."""

from typing import Any

import pytest

from pykbroker.workbench.schemas.base import (
    MAX_SCHEMA_DEPTH,
    MAX_SCHEMA_LENGTH,
    MAX_VALUE_DEPTH,
    DataError,
    SchemaError,
)
from pykbroker.workbench.schemas.json_schema import compare, values
from pykbroker.workbench.schemas.json_schema import schema as schema_module
from pykbroker.workbench.schemas.json_schema.schema import JsonSchema
from tests.support.work_meter import WorkMeter
from tests.workbench.schemas.json_schema.support import INTEGER, STRING, parse, record


def chain(length: int, link: Any, last: Any) -> JsonSchema:
    """Returns a schema with `length` chained definitions. `link` builds each one from a $ref to the next."""
    definitions = {str(index): link({"$ref": f"#/definitions/{index + 1}"}) for index in range(length)}
    return parse({"$ref": "#/definitions/0", "definitions": definitions | {str(length): last}})


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("{}" + " " * MAX_SCHEMA_LENGTH, "longer than"),
        ('{"not":' * 100_000, "nested"),
        ('{"not":' * 300 + "{}" + "}" * 300, "nested"),
        ('{"maximum":' + "9" * 5000 + "}", "out of range"),
        ('{"maximum":1e' + "9" * 30 + "}", "out of range"),
        ('{"$id":"' + "a" * 3000 + '"}', "longer than"),
    ],
    ids=lambda text: text[:12],
)
def test_a_schema_beyond_a_limit_is_rejected(text: str, words: str) -> None:
    with pytest.raises(SchemaError, match=words):
        JsonSchema.parse(text, {})


def test_the_deepest_schema_and_value_work() -> None:
    source: Any = STRING
    value: Any = "x"
    for _ in range(MAX_SCHEMA_DEPTH):
        source, value = record(a=source), {"a": value}
    schema = parse({"anyOf": [source["properties"]["a"]]})
    assert schema.incompatibilities(JsonSchema.parse(schema.normalized(), {})) == []
    assert schema.decode(parse(source).encode(value)) == value


def test_a_value_beyond_a_limit_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    schema, cycle = parse(True), list[Any]()
    cycle.append(cycle)
    with pytest.raises(DataError, match="nested"):
        schema.encode(cycle)
    for depth in (MAX_VALUE_DEPTH + 2, 100_000):
        with pytest.raises(DataError, match="nested"):
            schema.decode(b"[" * depth + b"]" * depth)
    monkeypatch.setattr(values, "MAX_VALUE_ITEMS", 3)
    assert schema.decode(schema.encode([1, 2, 3])) == [1, 2, 3]
    with pytest.raises(DataError, match="fields and items"):
        schema.encode([1, 2, [3]])
    with pytest.raises(DataError, match="fields and items"):
        schema.decode(b"[1,2,[3]]")


@pytest.mark.slow
@pytest.mark.parametrize("keyword", ["anyOf", "oneOf", "allOf", "properties"])
def test_shared_subschemas_are_compared_in_linear_time(keyword: str) -> None:
    def link(ref: Any) -> Any:
        return record(a=ref, b=ref) if keyword == "properties" else {keyword: [ref, {**ref, "title": "x"}]}

    old, new = chain(60, link, STRING), chain(60, link, INTEGER)
    meter = WorkMeter()
    with meter.counting():
        assert len(new.incompatibilities(old)) == 1
        assert old.incompatibilities(old) == []
        assert new.hazards(old) == []
        with pytest.raises(DataError):
            new.encode("x")
    assert meter.lines < 60 * 5000


@pytest.mark.slow
def test_long_ref_chain_does_not_overflow_the_stack() -> None:
    old, new = (chain(3000, lambda ref: {"allOf": [ref]}, last) for last in (STRING, INTEGER))
    assert new.incompatibilities(old)
    assert new.encode(1) == b"1"
    assert new.columns(()).whole.has("integer")


@pytest.mark.slow
def test_alternatives_in_the_same_order_are_compared_in_linear_time() -> None:
    old, new = (parse({"oneOf": [{"const": index} for index in range(first, 500)]}) for first in (1, 0))
    meter = WorkMeter()
    with meter.counting():
        assert new.incompatibilities(old) == []
    assert meter.lines < 500 * 1000


@pytest.mark.slow
@pytest.mark.parametrize("pattern", ["^(a+)+$", "(a|aa)*b", "^(?=(a*)*b)", "a*a*a*a*a*b", "(a?){999999999}b"])
def test_a_pattern_does_not_backtrack(pattern: str) -> None:
    meter = WorkMeter()
    with meter.counting(), pytest.raises(DataError, match="does not match"):
        parse({"pattern": pattern}).encode("a" * 200 + "!")
    assert meter.lines < 200 * 500


def test_a_huge_exponent_is_not_expanded() -> None:
    schema = JsonSchema.parse('{"type":"integer","multipleOf":2e-999999999,"maximum":1e999999999}', {})
    assert schema.encode(schema.decode(b"1e99999999", as_json=True)) == b"1e99999999"


def test_a_ref_that_leads_only_to_itself_is_reported() -> None:
    schema = parse({"$ref": "#"})
    assert schema.incompatibilities(schema) == []
    with pytest.raises(DataError, match="leads back to itself"):
        schema.encode(1)


def test_work_beyond_the_budget_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(compare, "MAX_COMPARISON_STEPS", 100)
    monkeypatch.setattr(schema_module, "MAX_VALIDATION_STEPS", 100)
    schema = parse({"oneOf": [{"const": index} for index in range(50)]})
    assert [each.code for each in schema.incompatibilities(schema)] == ["SCHEMA_TOO_COMPLEX"]
    with pytest.raises(DataError, match="more than 100 steps"):
        schema.encode(1)


def test_a_subschema_is_prepared_once_and_only_if_a_value_needs_it() -> None:
    schema = parse(record(a={"enum": list(range(500))}, b=STRING))

    def lines(value: Any) -> int:
        meter = WorkMeter()
        with meter.counting():
            schema.encode(value)
        return meter.lines

    assert lines({"b": ""}) < 500 < lines({"a": 1})
    assert lines({"a": 2}) < 500
