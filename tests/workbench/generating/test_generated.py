"""Random schemas and rules. The format's own library reads each record, and each rule comes with its own check."""

import json
import re
from datetime import UTC, date, datetime
from decimal import Decimal
from random import Random
from typing import Any, NamedTuple
from uuid import UUID

import pytest
from google.protobuf import json_format

from pykbroker.workbench.generating.generator import Generator, Recipe
from pykbroker.workbench.schemas.example import example_of
from pykbroker.workbench.serde.options import COMMAND
from pykbroker.workbench.serde.schema_records import Encoder
from tests.support.seeds import seeds
from tests.workbench.schemas.avro import builders as avro
from tests.workbench.schemas.avro import test_generated as random_avro
from tests.workbench.schemas.json_schema import support as json_schema
from tests.workbench.schemas.json_schema import test_properties as random_json
from tests.workbench.schemas.protobuf import support as protobuf
from tests.workbench.schemas.protobuf import test_properties as random_protobuf

NOW = datetime(2026, 3, 1, tzinfo=UTC)
KEYS = {"texts": ["a", "007", 'ä\n"', "null"], "longs": [-1, 7, 2**62]}
WORDS = {
    "DE": "DE",
    "New York": "New York",
    '"a, b"': "a, b",
    '"42"': "42",
    '"1..2"': "1..2",
    '"{*}"': "{*}",
    "5%s": "5%s",
}
AVRO_TYPES = {"string": "string", "integer": "long", "number": "double", "boolean": "boolean"}
PROTOBUF_TYPES = {"string": "string", "integer": "int64", "number": "double", "boolean": "bool"}


def generate(schema, rules, seed, count=20, key=None):
    encoders = schema and Encoder("subject", 1, schema), None
    now = int(NOW.timestamp() * 1000)
    return list(Generator(Recipe(rules, seed, count, key), encoders, KEYS.get, COMMAND, lambda: now).records())


def payloads(schema, seed, count=20):
    return [record.value[5:] for record in generate(schema, {}, seed, count)]


class Rule(NamedTuple):
    """`allows` takes a value and the number of its record."""

    text: str
    kind: str
    allows: Any


def random_rule(random):
    low, high = sorted(random.randrange(-(limit := 10 ** random.choice([1, 3, 9])), limit) for _ in range(2))
    start, end = Decimal(low).scaleb(-1), Decimal(high).scaleb(-1) + Decimal("0.05")
    first, last = sorted(date.fromordinal(random.randrange(700_000, 740_000)).isoformat() for _ in range(2))
    *words, never = random.sample(list(WORDS), random.randint(2, 4))
    weighted = ",".join([*(word + random.choice(["", "*9", "*0.5"]) for word in words), f"{never}*0"])
    rules = [
        (f"{low}..{high}", "integer", lambda value, _: low <= value <= high),
        (f"{start}..{end}", "number", lambda value, _: float(start) <= value == round(value, 2) <= float(end)),
        (f"{first}..{last}", "string", lambda value, _: first <= date.fromisoformat(value).isoformat() <= last),
        (weighted, "string", lambda value, _: value in map(WORDS.get, words)),
        (f"{low},{high}", "integer", lambda value, _: value in (low, high)),
        ("9.99,19.99", "number", lambda value, _: value in (9.99, 19.99)),
        ("10115,01067", "string", lambda value, _: value in ("10115", "01067")),
        ("true*9,false", "boolean", lambda value, _: value in (True, False)),
        ("{n}", "integer", lambda value, number: value == number),
        ("c-{n}-{1..3}{x,y}", "string", lambda value, number: re.fullmatch(f"c-{number}-[123][xy]", value)),
        ("{uuid}", "string", lambda value, _: str(UUID(value, version=4)) == value),
        ("{now}", "string", lambda value, _: datetime.fromisoformat(value) == NOW),
        ("keys:texts", "string", lambda value, _: value in KEYS["texts"]),
        ("keys:longs", "integer", lambda value, _: value in KEYS["longs"]),
    ]
    return Rule(*random.choice(rules))


# Each format returns a schema with these fields at the top, in `inner` and in the items of `items`, and its reader.


def without_schema(kinds, random):
    return None, json.loads


def in_avro(kinds, random):
    fields = {name: random.choice([AVRO_TYPES[kind], ["null", AVRO_TYPES[kind]]]) for name, kind in kinds.items()}
    free = random_avro.Generator(random.random()).schema(2)
    inner, items = ["null", avro.record("Inner", **fields)], avro.array("Inner")
    source = avro.record("Top", **fields, free=free, inner=inner, items=items)
    return avro.parse(source), lambda data: avro.stock_decode(data[5:], source)


def in_json_schema(kinds, random):
    fields = {name: {"type": random.choice([kind, ["null", kind]])} for name, kind in kinds.items()}
    inner = json_schema.closed(**fields)
    source = json_schema.closed(**fields, inner=inner, items={"type": "array", "items": inner})
    validator = random_json.stock(source)

    def read(data):
        validator.validate(value := json.loads(data[5:]))
        return value

    return json_schema.parse(source), read


def in_protobuf(kinds, random):
    fields = "".join(
        f"{random.choice(['', 'optional'])} {PROTOBUF_TYPES[kind]} {name} = {number};"
        for number, (name, kind) in enumerate(kinds.items(), 3)
    )
    schema = protobuf.proto3(f"message M {{ {fields} N inner = 1; repeated N items = 2; }} message N {{ {fields} }}")
    stock = protobuf.stock_class(schema)

    def plain(message):
        return {name: getattr(message, name) for name in kinds}

    def read(data):
        message = stock.FromString(data[6:])
        return plain(message) | {"inner": plain(message.inner), "items": list(map(plain, message.items))}

    return schema, read


@pytest.mark.parametrize("form", [without_schema, in_avro, in_json_schema, in_protobuf])
def test_each_record_obeys_its_rules_and_the_seed_repeats_it(form):
    types = {"string": [str], "integer": [int], "number": [float], "boolean": [bool]}
    for seed in seeds(25):
        random = Random(seed)
        rules = {name: random_rule(random) for name in "abcd"}
        schema, read = form({name: rule.kind for name, rule in rules.items()}, random)
        places = {name: random.choice(["", "inner.", "items."]) for name in rules} | {"a": ""}
        texts = {places[name] + name: rule.text for name, rule in rules.items()}
        records = generate(schema, texts, seed, key="a")
        assert records == generate(schema, texts, seed, key="a"), seed
        for number, record in enumerate(records, 1):
            row = read(record.value)
            assert (record.key.decode() if rules["a"].kind == "string" else json.loads(record.key)) == row["a"], seed
            for name, rule in rules.items():
                part = row[places[name][:-1]] if places[name] else row
                values = [each[name] for each in (part if isinstance(part, list) else [part])]
                assert values, (seed, texts)
                assert all(type(each) in types[rule.kind] and rule.allows(each, number) for each in values), (seed, row)


def test_fastavro_reads_the_records_of_any_schema():
    for seed in seeds(60):
        source = random_avro.Generator(seed, random_avro.PRIMITIVES + random_avro.LOGICAL).top()
        schema = avro.parse(source)
        for data in payloads(schema, seed, 10):
            assert avro.stock_decode(data, source) == schema.decode(data), seed


def test_jsonschema_accepts_the_records_of_any_schema_that_has_an_example():
    for seed in seeds(100):
        random = Random(seed)
        source = random_json.random_schema(random, random_json.SOUND + random_json.OTHERS, 7)
        if example_of(schema := json_schema.parse(source)) is not None:
            validator = random_json.stock(source)
            assert all(validator.is_valid(json.loads(data)) for data in payloads(schema, seed, 10)), seed


def test_protobuf_reads_the_records_of_any_schema():
    labels, types = ["", "optional", "repeated", "map", "oneof a", "oneof b"], list(random_protobuf.VALUES)
    for seed in seeds(40):
        random = Random(seed)
        schema = random_protobuf.schema_of({at: (random.choice(labels), random.choice(types)) for at in range(1, 6)})
        stock = protobuf.stock_class(schema)
        for data in payloads(schema, seed, 10):
            shown = schema.decode(data, as_json=True)
            assert stock.FromString(data[1:]) == json_format.ParseDict(shown, stock()), seed


@pytest.mark.parametrize(
    "schema",
    [
        avro.parse(avro.record("R", a=["null", "long", "string"])),
        json_schema.parse(json_schema.record(a={"type": ["null", "integer", "string"]})),
        json_schema.parse(json_schema.record(a={"oneOf": [{"type": kind} for kind in ("null", "integer", "string")]})),
        protobuf.proto3("message M { oneof o { int32 a = 1; string b = 2; bool c = 3; } }"),
    ],
)
def test_all_branches_of_a_union_occur(schema):
    rows = [schema.decode(data) for data in payloads(schema, 1, 100)]
    assert len({type(value) for row in rows for value in row.values()}) == 3


def test_the_items_of_a_tuple_vary():
    schema = json_schema.parse({"type": "array", "items": [{"const": 2}, {"type": "string"}], "minItems": 2})
    assert len({json.loads(data)[1] for data in payloads(schema, 1)}) > 10


def test_the_values_depend_on_the_seed_and_not_on_the_count():
    rules = {"id": "{uuid}", "size": "1..99", "name": "{name}"}
    assert generate(None, rules, 1, 210)[:3] == generate(None, rules, 1, 3) != generate(None, rules, 2, 3)
