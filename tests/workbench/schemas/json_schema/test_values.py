"""Encoding and decoding with a JSON Schema."""

import datetime
import uuid
from decimal import Decimal
from typing import Any

import pytest

from pykbroker.text.json_text import dumps, loads
from pykbroker.workbench.schemas.base import DataError
from pykbroker.workbench.schemas.json_schema.schema import JsonSchema
from tests.workbench.schemas.json_schema.support import DRAFTS, INTEGER, STRING, closed, modern, parse, record

CUSTOMER = closed(id=INTEGER, phones={"type": "array", "items": STRING}) | {"required": ["id"]}
ORDER = parse(record(customer={"oneOf": [{"type": "null"}, CUSTOMER]}, price={"multipleOf": 0.01, "minimum": 0}))


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ([], "expected object, got []"),
        ({"customer": 1}, "customer: expected null or object, got 1"),
        ({"customer": {}}, "customer.id: the property is missing, but it is required"),
        ({"customer": {"id": True}}, "customer.id: expected integer, got true"),
        ({"customer": {"id": 1, "phones": ["", "", 3]}}, "customer.phones[2]: expected string, got 3"),
        ({"customer": {"id": 1, "x": 1}}, "customer.x: the schema does not allow this property"),
        ({"price": 0.075}, "price: expected a multiple of 0.01, got 0.075"),
        ({"price": Decimal("-1E-400")}, "price: expected at least 0, got -1E-400"),
        ({"price": float("nan")}, "price: the number must be finite, and have at most 600 digits"),
        ({"x": [{1}]}, "x[0]: JSON has no form for a set"),
        ({"x": {1: 2}}, "x: the keys of an object must be strings"),
    ],
)
def test_validation_error_includes_the_path(value: Any, message: str) -> None:
    with pytest.raises(DataError) as error:
        ORDER.encode(value)
    assert str(error.value) == message


def test_numbers_keep_their_digits() -> None:
    data = b'{"price":19.90,"x":[0.07,1e400,0.12345678901234567890123,12345678901234567890123]}'
    assert ORDER.encode(ORDER.decode(data, as_json=True)) == dumps(ORDER.decode(data, as_json=True)) == data
    assert ORDER.encode({"price": Decimal("0.070")}) == b'{"price":0.070}'
    numbers = [0.07, Decimal("1e400"), Decimal("0.12345678901234567890123"), 12345678901234567890123]
    assert ORDER.decode(data) == {"price": 19.9, "x": numbers}


def test_dates_uuids_and_bytes_are_encoded_as_strings() -> None:
    data = parse({"items": STRING}).encode((datetime.date(2020, 1, 2), uuid.UUID(int=0), b"\xff", "é"))
    assert data.decode() == '["2020-01-02","00000000-0000-0000-0000-000000000000","/w==","é"]'


def test_a_record_that_does_not_fit_is_still_decoded() -> None:
    assert ORDER.decode(b'{"customer": 1}') == {"customer": 1}


@pytest.mark.parametrize("data", [b"", b"{", b"\xff", b"NaN", b"1 2"])
def test_invalid_json_is_rejected(data: bytes) -> None:
    with pytest.raises(DataError, match="not valid JSON"):
        ORDER.decode(data)


def test_draft_4_has_exclusive_flags_and_strict_integers() -> None:
    schema = parse({"$schema": DRAFTS[4], "type": "integer", "minimum": 1, "exclusiveMinimum": True})
    assert schema.encode(2) == b"2"
    assert parse(INTEGER).encode(2.0) == b"2.0"
    for value in (1, 2.0):
        with pytest.raises(DataError):
            schema.encode(value)


def test_a_dynamic_ref_leads_to_the_main_schema() -> None:
    tree = parse(modern({"$dynamicAnchor": "node", **record(next={"$dynamicRef": "#node"})}))
    strict = parse(modern({"$dynamicAnchor": "node", "$ref": "tree", "unevaluatedProperties": False}), {"tree": tree})
    with pytest.raises(DataError, match=r"next\.x"):
        strict.encode({"next": {"x": 1}})


def test_unsupported_pattern_is_reported() -> None:
    with pytest.raises(DataError, match="is not supported"):
        parse({"pattern": r"a\X"}).encode("aa")


@pytest.mark.parametrize(
    ("low", "high"),
    [
        ("0.1", "0.10000000000000001"),
        ("9007199254740992.0", "9007199254740993"),
        ("99999999999999991611392", "1e+23"),
        ("1e400", "1e401"),
        ("-0", "1e-400"),
    ],
)
def test_limits_distinguish_numbers_that_round_to_the_same_float(low: str, high: str) -> None:
    for keyword, limit, other in (("maximum", low, high), ("minimum", high, low), ("const", low, high)):
        schema = JsonSchema.parse(f'{{"{keyword}":{limit}}}', {})
        assert schema.encode(loads(limit.encode())) == limit.encode()
        with pytest.raises(DataError, match="expected"):
            schema.encode(loads(other.encode()))


def test_the_closest_of_nested_alternatives_is_noted_once() -> None:
    either = {"anyOf": [{"minLength": 3}, {"pattern": "x"}]}
    with pytest.raises(DataError) as error:
        parse({"anyOf": [{"minProperties": 2}, {"propertyNames": either}]}).encode({"a": 1})
    assert str(error.value) == (
        "a: the property's name is not allowed: expected at least 3 characters, got 1 "
        "(in the closest of several alternatives)"
    )
