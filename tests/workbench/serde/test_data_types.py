"""Tests the types of data without a schema id, without a broker."""

import json

import pytest

from pykbroker.workbench.registry.transfer.files import FileError, read_type
from pykbroker.workbench.serde.data_types import TopicTypes, parse_type
from pykbroker.workbench.serde.decoding import decode
from pykbroker.workbench.serde.filtering.field_filter import FieldFilter
from pykbroker.workbench.serde.schema_cache import SchemaTexts, StoredSchema
from tests.support.typed_project import ORDER, ORDER_BYTES, write_schemas

REGISTRY = SchemaTexts(((1, StoredSchema("AVRO", '"string"')),)).cache().schema


@pytest.fixture
def type_of(tmp_path, monkeypatch):
    write_schemas(tmp_path)
    monkeypatch.chdir(tmp_path)

    def complete(text):
        declared = parse_type(text)
        return read_type(declared, pytest.fail)[0] if declared.kind == "file" else declared

    return complete


@pytest.mark.parametrize(
    ("text", "value", "data"),
    [
        ("long", -2, b"\xff" * 7 + b"\xfe"),
        ("Long", 2**63 - 1, b"\x7f" + b"\xff" * 7),
        ("integer", 258, b"\0\0\1\2"),
        ("user.avsc", {"name": "Al", "age": 3}, b"\4Al\6"),
        ("protos/shop/order.proto#Order", ORDER, ORDER_BYTES),
        ("protos/shop/order.proto#shop.Refund", {"reason": ""}, b""),
        ("protos/common/money.proto", {"cents": 1}, b"\x08\1"),
    ],
)
def test_a_type_writes_and_reads_the_bytes_of_its_own_library(type_of, text, value, data):
    assert type_of(text).encode(value, "value") == data
    decoded = decode(data, [], REGISTRY, declared=type_of(text))
    assert (decoded.value, decoded.problem, decoded.doubt) == (value, None, None)


@pytest.mark.parametrize(("text", "value"), [("integer", 2**31), ("long", 1.5), ("long", True), ("long", "7x")])
def test_a_number_is_never_changed_to_fit(type_of, text, value):
    with pytest.raises(ValueError, match=f"the key does not fit the type {text}"):
        type_of(text).encode(value, "key")


@pytest.mark.parametrize(
    ("text", "data", "headers", "problem"),
    [
        ("long", b"\0\0\0\7", [], "their length is 4, not 8"),
        ("long", b"", [], "their length is 0, not 8"),
        ("user.avsc", b"\4Al\6\0", [], "only 4 of 5 bytes"),
        ("user.avsc", b"\0\0\0\0\1\4Al\6", [], "schema id 1"),
        ("user.avsc", b"\4Al\6", [("__value_schema_id", b"\0\0\0\0\1")], "a header gives them a schema id"),
        ("protos/shop/order.proto#Order", b"\0\0\0\0\x09\0" + ORDER_BYTES, [], "schema id 9"),
        ("protos/shop/order.proto#Order", ORDER_BYTES[:-1], [], "only 1 are left"),
    ],
)
def test_bytes_that_do_not_fit_are_reported_and_match_no_filter(type_of, text, data, headers, problem):
    decoded = decode(data, headers, REGISTRY, declared=type_of(text))
    assert (decoded.value, decoded.has_schema) == (data, False)
    assert problem in decoded.problem
    field_filter = FieldFilter("$value != 1")
    assert not field_filter.matches(None, data, headers, REGISTRY, TopicTypes(value=type_of(text)))
    assert any(problem in notice.text for notice in field_filter.notices())


def test_eight_bytes_are_no_long_if_an_integer_is_declared(type_of):
    assert not FieldFilter("$key = 7").matches((7).to_bytes(8), None, [], REGISTRY, TopicTypes(type_of("integer")))


@pytest.mark.parametrize(
    ("text", "data", "doubt"),
    [("long", b"\0\0\0\0\1\4ab", "schema id 1"), ("protos/shop/order.proto#Refund", ORDER_BYTES, "a field 2")],
)
def test_bytes_that_may_fit_by_chance_are_read_with_a_doubt(type_of, text, data, doubt):
    decoded = decode(data, [], REGISTRY, declared=type_of(text))
    assert decoded.has_schema
    assert doubt in decoded.doubt


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("protos/shop/order.proto", "several messages.*#Order, #Refund"),
        ("protos/shop/order.proto#Ordre", "no message named 'Ordre'"),
        ("user.avsc#User", "Avro, which has no messages"),
        ("lost.proto", "the type B, .* nowhere/else.proto cannot be found"),
        ("body.avsc", "JSON Schema"),
        ("missing.avsc", "missing.avsc"),
        ("double", "is not a type"),
        ("subject:", "is not a type"),
    ],
)
def test_an_unusable_type_is_rejected(type_of, tmp_path, text, problem):
    (tmp_path / "lost.proto").write_text('syntax = "proto3"; import "nowhere/else.proto"; message A { B b = 1; }')
    (tmp_path / "body.avsc").write_text(json.dumps({"schemaType": "JSON", "schema": "{}"}))
    with pytest.raises((ValueError, FileError), match=problem):
        type_of(text)
