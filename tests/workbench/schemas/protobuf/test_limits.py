"""Large and deep schemas and values."""

import base64

import pytest

from pykbroker.workbench.schemas.base import (
    MAX_REFERENCE_DEPTH,
    MAX_SCHEMA_DEPTH,
    MAX_SCHEMA_LENGTH,
    MAX_VALUE_DEPTH,
    DataError,
    SchemaError,
)
from pykbroker.workbench.schemas.protobuf import wire
from tests.support.work_meter import WorkMeter
from tests.workbench.schemas.protobuf.support import parse, proto3

pytestmark = pytest.mark.slow

NESTINGS = {
    "messages": lambda depth: "message A {" * depth + "}" * depth,
    "groups": lambda depth: "message A {" + "oneof o { group G = 1 {" * (depth - 1) + "}}" * (depth - 1) + "}",
    "option values": lambda depth: "option (a) = " + "{ b: [1, " * (depth - 1) + "1" + "] }" * (depth - 1) + ";",
    "option paths": lambda depth: "option a" + ".b" * (depth - 1) + " = 1;",
}


@pytest.mark.parametrize("name", NESTINGS)
def test_nesting_is_limited(name):
    schema = parse(NESTINGS[name](MAX_SCHEMA_DEPTH))
    assert parse(schema.normalized(), is_new=False).text == schema.normalized()
    assert not parse(schema.formatted("serialized")).incompatibilities(schema)
    for depth in (MAX_SCHEMA_DEPTH + 1, 5000):
        with pytest.raises(SchemaError, match="levels deep"):
            parse(NESTINGS[name](depth))


def test_the_nesting_of_a_descriptor_is_limited():
    message = b"\x0a\x01A"
    for _ in range(2000):
        message = b"\x0a\x01A" + wire.tagged(3, wire.LENGTH, message)
    with pytest.raises(SchemaError, match="levels deep"):
        parse(base64.b64encode(wire.tagged(4, wire.LENGTH, message)).decode())


@pytest.mark.parametrize(
    ("text", "error"),
    [
        (" " * MAX_SCHEMA_LENGTH + "message A {}", "longer than 1,000,000"),
        (f"message {'A' * 1001} {{}}", "longer than 1000"),
        (f"package {'a' * 999}; message AB {{}}", "longer than 1000"),
        (f"message A {{ A a = {'9' * 100_000}; }}", "Expected an integer"),
        (f"option a = {'9' * 100_000}x;", "Expected a value"),
        ("option a = " + "[" * 100_000, "not a list"),
        ("/* " * 100_000, "not closed"),
        (
            f"package {'p' * 900}; message A {{ {''.join(f'A a{n} = {n};' for n in range(1, 5000))} }}",
            "formatted schema",
        ),
    ],
    ids=range(8),
)
def test_sizes_are_limited(text, error):
    with pytest.raises(SchemaError, match=error):
        proto3(text)


def test_shared_references_are_compared_once_and_their_depth_is_limited():
    def chain(type_name):
        schema = proto3(f"message M0 {{ {type_name} a = 1; }}")
        for n in range(1, MAX_REFERENCE_DEPTH + 1):
            text = f'import public "a"; import public "b"; message M{n} {{ M{n - 1} a = 1; M{n - 1} b = 2; }}'
            schema = proto3(text, {"a": schema, "b": schema})
        return schema

    old, new, meter = chain("int32"), chain("string"), WorkMeter()
    with meter.counting():
        assert len(new.incompatibilities(old)) == 1 + 2 * MAX_REFERENCE_DEPTH
    assert meter.lines < 1000 * MAX_REFERENCE_DEPTH
    with pytest.raises(SchemaError, match="chain of references"):
        proto3("message A {}", {"a": old})


def test_work_grows_linearly_with_a_chain_of_messages():
    def work(count):
        messages = "".join(f"message M{n} {{ M{(n + 1) % count} a = 1; }}" for n in range(count))
        meter = WorkMeter()
        with meter.counting():
            old, new = (proto3('import "a"; message T { M0 m = 1; }', {"a": proto3(messages)}) for _ in range(2))
            assert not new.incompatibilities(old)
        return meter.lines

    assert work(1200) < 11 * work(120)


@pytest.mark.parametrize("wrap", [lambda value: {"list": [value]}, lambda value: {"by_key": {"k": value}}])
def test_the_nesting_of_a_value_is_limited(wrap):
    schema = proto3("message A { repeated A list = 1; map<string, A> by_key = 2; }")
    value = {}
    for _ in range(MAX_VALUE_DEPTH - 1):
        value = wrap(value)
    data = schema.encode(value)
    assert schema.encode(schema.decode(data, as_json=True)) == data
    with pytest.raises(DataError, match="levels deep"):
        schema.encode(wrap(value))
    with pytest.raises(DataError, match="levels deep"):
        schema.decode(b"\0" + wire.tagged(1, wire.LENGTH, data[1:]))


def test_the_items_of_a_value_are_limited(monkeypatch):
    monkeypatch.setattr(wire, "MAX_VALUE_ITEMS", 1000)
    schema = proto3(
        f"message A {{ repeated A a = 1; repeated bool b = 2; {''.join(f'bool c{n} = {n};' for n in range(3, 99))} }}"
    )
    for data in (b"\x0a\0" * 20, wire.tagged(2, wire.LENGTH, bytes(1001)), b"\x0b" * 1001):
        with pytest.raises(DataError, match="more than 1,000 fields"):
            schema.decode(b"\0" + data)
    with pytest.raises(DataError, match="more than 1,000 fields"):
        schema.encode({"b": [True] * 1001})
    with pytest.raises(DataError, match="only 0 are left"):
        schema.decode(b"\0\x0a" + wire.varint(2**62))
