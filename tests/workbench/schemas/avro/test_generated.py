"""Compares with fastavro on generated schemas, and fuzzes the parser, the encoder and the decoder."""

import contextlib
import copy
import json
from datetime import UTC, date, datetime
from decimal import Decimal
from io import BytesIO
from itertools import count
from random import Random

import fastavro
import pytest

from pykbroker.text.json_text import loads
from pykbroker.workbench.schemas.avro.container import read_container
from pykbroker.workbench.schemas.avro.schema import AvroSchema
from pykbroker.workbench.schemas.base import DataError, SchemaError
from tests.workbench.schemas.avro.builders import (
    array,
    decimal,
    enum,
    fixed,
    logical,
    mapping,
    parse,
    record,
    stock_decode,
    stock_encode,
)

pytestmark = pytest.mark.slow

SEEDS = range(500)
SAMPLES = {
    "null": [None],
    "boolean": [True, False],
    "int": [0, -1, 64, 2**31 - 1, -(2**31)],
    "long": [0, 2**63 - 1, -(2**63)],
    "float": [0.0, -1.5, 2.0**100],
    "double": [0.1, 1e300, float("inf")],
    "bytes": [b"", b"12", "ä".encode()],  # valid UTF-8, because a reader schema may promote bytes to string
    "string": ["", "A", "12", "2024-01-01", "früh"],
    "decimal": [Decimal("-1.27"), Decimal("0.00"), Decimal("9999999.99")],
    "date": [date(1, 1, 1), date(2024, 1, 1)],
    "timestamp-micros": [datetime(1960, 1, 1, 1, 1, 1, 1, UTC)],
}
PRIMITIVES = list(SAMPLES)[:8]
LOGICAL = [decimal(9, 2), logical("int", "date"), logical("long", "timestamp-micros")]
JUNK = [None, True, -1, 2**70, 1.5, "", "x.", "int", "record", "T1", "\ud800", [], [[]], {}, {"type": "map"}, {"a": 1}]


class Generator:
    def __init__(self, seed, leaves=PRIMITIVES):
        self.random = Random(seed)
        self._leaves = leaves
        self._names = (f"T{number}" for number in count())

    def top(self):
        return record("Top", a=self.schema(3), b=self.schema(2), next=["null", "Top"])

    def schema(self, depth, may_be_union=True):
        random = self.random
        match random.randrange(9 if depth else 4):
            case 3 if random.random() < 0.5:
                return fixed(next(self._names), random.randrange(1, 3))
            case 3:
                return enum(next(self._names), *random.sample("ABC", random.randint(1, 3)))
            case 4:
                return random.choice([array, mapping])(self.schema(depth - 1))
            case 5 | 6:
                return record(next(self._names), **{name: self.schema(depth - 1) for name in random.sample("xyz", 2)})
            case 7 | 8 if may_be_union:
                branches = [self.schema(depth - 1, may_be_union=False) for _ in range(3)]
                return list({label(branch): branch for branch in branches}.values())
        return random.choice(self._leaves)

    def value(self, schema):
        """Returns a random value. Union values are (branch name, value) tuples."""
        random = self.random
        if isinstance(schema, list):
            branch = random.choice([branch for branch in schema if branch != "Top"])
            return label(branch), self.value(branch)
        match schema if isinstance(schema, str) else schema.get("logicalType", schema["type"]):
            case "record":
                return {field["name"]: self.value(field["type"]) for field in schema["fields"]}
            case "array":
                return [self.value(schema["items"]) for _ in range(random.randrange(3))]
            case "map":
                return {key: self.value(schema["values"]) for key in random.sample(["x", "y", "int"], 1)}
            case "enum":
                return random.choice(schema["symbols"])
            case "fixed":
                return random.randbytes(schema["size"])
            case kind:
                return random.choice(SAMPLES[kind])

    def evolve(self, schema):
        random = self.random
        if schema == "Top":
            return schema
        if random.random() < 0.08:
            return random.choice([self.schema(1), random.choice(PRIMITIVES), ["null", schema], "double"])
        if isinstance(schema, list):
            branches = [self.evolve(branch) for branch in schema if random.random() < 0.95]
            return random.sample(branches, len(branches))
        if isinstance(schema, str):
            return schema
        schema = {key: self.evolve(inner) if key in ("items", "values") else inner for key, inner in schema.items()}
        if "name" in schema and schema["name"] != "Top" and random.random() < 0.2:
            schema |= {"name": next(self._names), "aliases": random.choice([[], [schema["name"]]])}
        if "symbols" in schema and random.random() < 0.5:
            schema["symbols"] = symbols = random.sample("ABC", 2)
            schema |= random.choice([{}, {"default": symbols[0]}])
        if "fields" in schema:
            schema["fields"] = [self._evolve_field(field) for field in schema["fields"] if random.random() < 0.9]
            if random.random() < 0.2:
                schema["fields"].insert(0, {"name": "new", "type": "int"} | random.choice([{}, {"default": 1}]))
        return schema

    def _evolve_field(self, field):
        renamed = {"name": field["name"] * 2, "aliases": [field["name"]]} if self.random.random() < 0.1 else {}
        return field | {"type": self.evolve(field["type"])} | renamed

    def damage(self, value):
        """Returns a copy of a JSON value in which one part is replaced."""
        root = [copy.deepcopy(value)]
        parent, key = root, 0
        while isinstance(parent[key], dict | list) and parent[key] and self.random.random() < 0.9:
            parent = parent[key]
            key = self.random.choice(list(parent) if isinstance(parent, dict) else range(len(parent)))
        parent[key] = self.random.choice(JUNK)
        return root[0]

    def damage_bytes(self, data):
        at = self.random.randrange(len(data) + 1)
        return data[:at] + self.random.randbytes(self.random.randrange(3)) + data[at + self.random.randrange(3) :]


def label(schema):
    return schema if isinstance(schema, str) else schema.get("name", schema["type"])


def test_fastavro_reads_old_data_after_a_compatible_change():
    verdicts = []
    for seed in SEEDS:
        generator = Generator(seed)
        old = generator.top()
        new = generator.evolve(old)
        try:
            verdicts.append(not parse(new).incompatibilities(parse(old)))
        except SchemaError:  # such as a union in a union
            continue
        for _ in range(5 if verdicts[-1] else 0):
            stock_decode(stock_encode(old, generator.value(old)), old, new)
    assert min(verdicts.count(True), verdicts.count(False)) > len(SEEDS) // 5


def test_round_trips_agree_with_fastavro():
    for seed in SEEDS:
        generator = Generator(seed, PRIMITIVES + LOGICAL)
        source = generator.top()
        schema, named = parse(source), generator.value(source)
        data = schema.encode(named)
        value = stock_decode(data, source)
        assert schema.decode(data) == value, seed
        assert stock_decode(data, json.loads(schema.normalized())) == value, seed
        shown = json.dumps(schema.decode(data, as_json=True), allow_nan=False)
        again = schema.encode(loads(shown.encode()))
        assert stock_decode(again, source) == value, seed
        assert schema.decode_standard(again) == schema.decode_standard(data), seed  # which names each branch
        plain = Generator(seed)
        source = plain.top()
        named = plain.value(source)
        assert parse(source).encode(named) == stock_encode(source, named), seed


def test_fuzzed_schemas_raise_only_schema_errors():
    accepted = 0
    for seed in SEEDS:
        generator = Generator(seed, PRIMITIVES + LOGICAL)
        source = generator.evolve(generator.top())
        texts = [json.dumps(generator.damage(source)), generator.damage_bytes(json.dumps(source).encode()).decode("l1")]
        for text in texts:
            try:
                AvroSchema.imports(text)
                schema = AvroSchema.parse(text, {}, is_new=seed % 2 == 0)
            except SchemaError:
                continue
            accepted += 1
            again = AvroSchema.parse(schema.text, {}, is_new=False)
            assert again.text == schema.text, seed
            assert AvroSchema.parse(schema.normalized(), {}, is_new=False).normalized() == schema.normalized(), seed
            assert not again.incompatibilities(schema), seed
    assert accepted > len(SEEDS) // 10


def test_fuzzed_data_raises_only_data_errors():
    for seed in SEEDS:
        generator = Generator(seed, PRIMITIVES + LOGICAL)
        source = generator.top()
        schema = parse(source)
        data = schema.encode(generator.value(source))
        shown = schema.decode(data, as_json=True)
        for _ in range(6):
            with contextlib.suppress(DataError):
                json.dumps(schema.decode(generator.damage_bytes(data), as_json=True), allow_nan=False)
            try:
                encoded = schema.encode(generator.damage(shown))
            except DataError:
                continue
            schema.decode(encoded)


@pytest.mark.parametrize("codec", ["null", "deflate", "snappy", "bzip2", "xz"])
def test_fuzzed_containers_raise_only_data_errors(codec):
    fastavro.writer(out := BytesIO(), "string", ["some text"] * 9, codec, sync_marker=b"S" * 16)
    for seed in SEEDS:
        with contextlib.suppress(DataError):
            read_container(Generator(seed).damage_bytes(out.getvalue()))
