"""Generated and fuzzed schemas and data, checked with Google's runtime."""

import base64
import json
import random
import re
from contextlib import suppress

import pytest
from google.protobuf import json_format
from hypothesis import given, settings
from hypothesis import strategies as st

from pykbroker.workbench.schemas.base import DataError, SchemaError
from pykbroker.workbench.schemas.protobuf import wire
from pykbroker.workbench.schemas.protobuf.tree import SCALAR_TYPES
from tests.workbench.schemas.protobuf.support import SAMPLES, parse, proto3, stock_class

pytestmark = pytest.mark.slow

VALUES = {
    **{name: st.integers(valid.start, valid.stop - 1) for name, valid in wire.INTEGER_RANGES.items()},
    "float": st.floats(width=32, allow_nan=False),
    "double": st.floats(allow_nan=False),
    "bool": st.booleans(),
    "string": st.text("aé\0😀", max_size=4),
    "bytes": st.binary(max_size=4),
    "E": st.integers(0, 2),
    "N": st.fixed_dictionaries({"n": st.integers(0, 9)}),
}
TYPES = st.sampled_from([*SCALAR_TYPES, "E", "N"])
LABELS = st.sampled_from(["", "optional", "repeated", "map", "oneof a", "oneof b"])


def schema_of(fields):
    lines, oneofs = [], {}
    for number, (label, type_name) in fields.items():
        declaration = f"map<string, {type_name}>" if label == "map" else f"{label} {type_name}"
        if label.startswith("oneof"):
            oneofs.setdefault(label, []).append(f"{type_name} f{number} = {number};")
        else:
            lines.append(f"{declaration} f{number} = {number};")
    lines += [f"{label} {{ {' '.join(members)} }}" for label, members in oneofs.items()]
    return proto3(f"message M {{ {' '.join(lines)} }} message N {{ int32 n = 1; }} enum E {{ X = 0; Y = 1; }}")


def draw_value(data, fields):
    value, oneofs = {}, set()
    for number, (label, type_name) in data.draw(st.permutations(list(fields.items()))):
        strategy = VALUES[type_name]
        if label in ("map", "repeated"):
            strategy = st.dictionaries(st.just("k"), strategy) if label == "map" else st.lists(strategy, max_size=3)
        if label not in oneofs:
            value[f"f{number}"] = data.draw(strategy)
        if label.startswith("oneof"):
            oneofs.add(label)
    return value


FIELDS = st.dictionaries(st.integers(1, 5), st.tuples(LABELS, TYPES), min_size=1)


@settings(max_examples=80, deadline=None)
@given(FIELDS, st.data())
def test_values_agree_with_the_runtime(fields, data):
    schema, value = schema_of(fields), draw_value(data, fields)
    stock = stock_class(schema)
    message = stock(**value)
    assert stock.FromString(schema.encode(value)[1:]) == message
    shown = json.loads(json.dumps(schema.decode(b"\0" + message.SerializeToString(), as_json=True), allow_nan=False))
    assert schema.encode(shown) == schema.encode(value)
    assert schema.encode(json_format.MessageToDict(message)) == schema.encode(value)


@settings(max_examples=200, deadline=None)
@given(FIELDS, st.data())
def test_the_runtime_reads_old_data_after_a_compatible_change(fields, data):
    changed = dict(fields)
    number = data.draw(st.sampled_from([*fields, 6]))
    label, type_name = fields.get(number, ("", "int32"))
    changed[number] = data.draw(st.tuples(LABELS, st.just(type_name)) | st.tuples(st.just(label), TYPES) | st.none())
    changed = {number: field for number, field in changed.items() if field}
    old, new = schema_of(fields), schema_of(changed)
    hazards = new.hazards(old)
    if new.incompatibilities(old) or any("UTF-8" in hazard for hazard in hazards):
        return
    written = stock_class(old)(**draw_value(data, fields))
    read = stock_class(new).FromString(written.SerializeToString())
    if not hazards:  # then no value is lost or changed, except that of a removed field
        read.DiscardUnknownFields()
        if number in fields and number not in changed:
            written.ClearField(f"f{number}")
        back = type(written).FromString(read.SerializeToString())
        for field in written.DESCRIPTOR.fields:
            assert getattr(back, field.name) == getattr(written, field.name)


def mutate(generator, items, alphabet):
    items = list(items)
    for _ in range(generator.randint(1, 3)):
        at = generator.randrange(len(items) + 1)
        items[at : at + generator.randint(0, 2)] = generator.choices(alphabet, k=generator.randint(0, 2))
    return items


def exercise(text, original):
    try:
        schema = parse(text)
    except SchemaError:
        return
    assert parse(schema.text, is_new=False).text == schema.text
    assert not parse(schema.normalized(), is_new=False).incompatibilities(schema)
    assert not parse(schema.formatted("serialized"), is_new=False).incompatibilities(schema)
    schema.incompatibilities(original)
    schema.hazards(original)
    with suppress(DataError):
        schema.decode(b"\0\x08\x01\x1a\x00")


@pytest.mark.parametrize("name", SAMPLES)
def test_mutated_schemas_are_rejected_or_usable(name):
    generator, original = random.Random(name), parse(SAMPLES[name])
    tokens = re.findall(r'"[^"]*"|\w+|\s+|.', SAMPLES[name])
    alphabet = [*tokens, "\\", "\ud800", "9" * 50, "-", ".", "map", "group", "1e999", '"\\U99999999"', '"\\ud83d"']
    serialized = base64.b64decode(original.formatted("serialized"))
    for _ in range(200):
        exercise("".join(mutate(generator, tokens, alphabet)), original)
        data = bytearray(serialized)
        data[generator.randrange(len(data))] = generator.choice([generator.randrange(256), generator.randrange(20)])
        exercise(base64.b64encode(data).decode(), original)


def test_mutated_data_is_rejected_or_round_trips():
    schema = proto3(
        "package google.protobuf; message M { Timestamp t = 1; Duration d = 2; Struct s = 3; Any a = 4; "
        "FieldMask k = 5; confluent.type.Decimal c = 6; map<sint32, M> m = 7; repeated float f = 8; "
        "oneof o { StringValue w = 9; M n = 10; } }"
    )
    value = {
        "t": "2030-01-01T00:00:00.1Z",
        "d": "-3.5s",
        "s": {"a": [1, None]},
        "k": "aB",
        "c": "1.5",
        "f": [0.1],
        "w": "é",
    }
    seed = schema.encode(value | {"a": {"@type": "/google.protobuf.M", "d": "1s"}, "m": {1: {"n": value}}})
    generator = random.Random(1)
    for index in range(1500):
        data = bytearray(mutate(generator, seed, range(256)) if index % 2 else seed)
        data[generator.randrange(len(data))] = generator.randrange(256)
        try:
            shown = json.dumps(schema.decode(bytes(data), as_json=True), allow_nan=False)
        except DataError:
            continue
        if '"seconds"' not in shown:  # a time outside its range is shown raw, and cannot be written again
            assert schema.decode(schema.encode(json.loads(shown)), as_json=True) == json.loads(shown)


KEYS = st.sampled_from(
    ["id", "lines", "by_name", "at", "state", "voucher", "count", "seconds", "9", "uint64", "[x]", 1]
)
ANYTHING = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.decimals() | st.binary() | st.datetimes() | KEYS,
    lambda inner: st.lists(inner, max_size=2) | st.dictionaries(KEYS, inner, max_size=2),
    max_leaves=5,
)


@settings(max_examples=80, deadline=None)
@given(st.dictionaries(KEYS, ANYTHING, max_size=1))
def test_any_value_is_encoded_or_rejected(value):
    with suppress(DataError):
        parse(SAMPLES["proto3"]).encode(value)
