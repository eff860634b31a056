"""Random schemas and values, compared with the `jsonschema` package and Python's `re`."""

import contextlib
import copy
import json
import re
from random import Random
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from jsonschema.validators import validator_for

from pykbroker.workbench.schemas.base import DataError, SchemaError
from pykbroker.workbench.schemas.json_schema.patterns import Pattern
from pykbroker.workbench.schemas.json_schema.schema import JsonSchema
from pykbroker.workbench.schemas.json_schema.work import Budget
from tests.workbench.schemas.json_schema.support import (
    DRAFTS,
    INTEGER,
    NAMES,
    SCALARS,
    STRING,
    TYPES,
    closed,
    modern,
    parse,
    random_value,
    record,
)

pytestmark = pytest.mark.slow

SEEDS = st.integers(0, 2**32)
COUNTS = [end + what for end in ("min", "max") for what in ("Length", "Items", "Properties", "imum")]
PLAIN = [*COUNTS, "type", "type", "enum", "const", "pattern", "multipleOf", "uniqueItems", "exclusiveMinimum"]
# The keywords for which Confluent's rules are sound.
SOUND = [*PLAIN, "properties", "properties", "additionalProperties", "items", "anyOf", "not", "dependencies"]
OTHERS = ["required", "patternProperties", "propertyNames", "contains", "oneOf", "allOf", "if", "then", "else", "tuple"]
MODERN = ["unevaluatedProperties", "unevaluatedItems", "minContains", "maxContains", "dependentSchemas"]
KEYWORDS_OF_TYPE = {
    "string": "Length|pattern",
    "number": "imum|multipleOf",
    "array": "[Ii]tems",
    "object": "[Pp]roperties|required|depend",
}
# Changes that Confluent and this registry accept as compatible, although the new schema rejects an old value.
UNSOUND: dict[str, tuple[Any, Any, Any]] = {
    "a default excuses a required property": (closed(), closed(a={"default": 1}) | {"required": ["a"]}, {}),
    "required is compared only for declared properties": (record(), record() | {"required": ["a"]}, {}),
    "a required property may be added if it allows anything": (record(), record(a={}) | {"required": ["a"]}, {}),
    "patternProperties is not compared": (record(), record() | {"patternProperties": {"a": STRING}}, {"a": 1}),
    "propertyNames is not compared": (record(), record() | {"propertyNames": False}, {"a": 1}),
    "contains is not compared": ({"contains": INTEGER}, {"contains": STRING}, [1]),
    "conditions are not compared": ({"if": True, "then": INTEGER}, {"if": True, "then": STRING}, 1),
    "alternatives of oneOf may overlap": (INTEGER, {"oneOf": [INTEGER, {"type": "number"}]}, 1),
    "a keyword implies its type": ({"minLength": 0}, STRING, 1),
    "a keyword of another type matches that type": ({**INTEGER, "minLength": 0}, STRING, 1),
    "an allOf may become any anyOf of its size": ({"allOf": []}, {"anyOf": [STRING]}, 1),
    "the flags of draft 4 are not compared": (
        {"$schema": DRAFTS[4], "minimum": 1},
        {"$schema": DRAFTS[4], "minimum": 1, "exclusiveMinimum": True},
        1,
    ),
    "additionalItems counts without a tuple": ({"additionalItems": False}, {"items": [STRING]}, [1]),
    "unevaluatedProperties ignores other parts": (
        modern({"allOf": [record(a=STRING), record(b=STRING)], "unevaluatedProperties": False}),
        modern({"allOf": [record(a=STRING)], "unevaluatedProperties": False}),
        {"b": ""},
    ),
}


def random_schema(random: Random, keywords: list[str], draft: int, depth: int = 2) -> dict[str, Any]:
    schema: dict[str, Any] = {}
    for _ in range(random.randrange(1, 4)):
        schema |= random_keyword(random, keywords, draft, depth)
    return schema


def random_keyword(random: Random, keywords: list[str], draft: int, depth: int) -> dict[str, Any]:
    def child() -> Any:
        return random.random() < 0.5 if random.random() < 0.2 else random_schema(random, keywords, draft, depth - 1)

    def member() -> Any:
        return {"$ref": "#"} if random.random() < 0.15 else child()

    keyword = random.choice(keywords if depth else PLAIN)
    names = random.sample(NAMES, random.randrange(1, 3))
    plain = {
        **dict.fromkeys([*COUNTS, "exclusiveMinimum", "minContains", "maxContains"], random.randrange(4)),
        "type": random.choice([random.choice(TYPES), random.sample(TYPES, 3)]),
        "enum": [random_value(random, 1) for _ in range(3)],
        "const": random.choice(SCALARS),
        "pattern": random.choice(["^a", "b$", "a"]),
        "multipleOf": random.choice([0.5, 1, 2, 3]),
        "uniqueItems": random.random() < 0.7,
        "required": names,
    }
    if keyword in plain:
        return {keyword: plain[keyword]}
    if keyword == "dependencies":
        return {keyword if draft < 2019 else "dependentRequired": {random.choice(NAMES): names}}
    if keyword == "tuple":
        first, rest = ("prefixItems", "items") if draft == 2020 else ("items", "additionalItems")
        return {first: [child() for _ in names], rest: child()}
    if keyword.endswith("Of"):
        return {keyword: [child() for _ in range(random.randrange(1, 4))]}
    if keyword in ("properties", "patternProperties", "dependentSchemas"):
        return {keyword: {name: member() if keyword == "properties" else child() for name in names}}
    return {keyword: random_schema(random, keywords, draft, depth - 1) if keyword == "items" else child()}


def subschemas(schema: Any) -> list[dict[str, Any]]:
    if not isinstance(schema, dict) or "$ref" in schema:
        return []
    children = [*schema.get("properties", {}).values(), *schema.get("anyOf", ())]
    children += [schema.get(keyword) for keyword in ("items", "additionalProperties", "not")]
    return [schema, *(each for child in children for each in subschemas(child))]


def typed(schema: dict[str, Any], random: Random) -> dict[str, Any]:
    """Gives each subschema a type and only that type's keywords, and requires some of its declared properties."""
    for each in subschemas(schema):
        each.setdefault("type", TYPES)
        required = each.pop("required", None) if random.random() < 0.8 else None
        declared = [name for name, child in each.get("properties", {}).items() if child is not True]
        each["required"] = [name for name in declared if (name in required if required else random.random() < 0.2)]
        for kind, keywords in KEYWORDS_OF_TYPE.items():
            if kind not in str(each["type"]).replace("integer", "number"):
                for keyword in list(filter(re.compile(keywords).search, each)):
                    del each[keyword]
    return schema


def stock(schema: Any) -> Any:
    return validator_for(schema, validator_for({"$schema": DRAFTS[7]}))(schema)


def fits(schema: JsonSchema, value: Any) -> bool:
    try:
        schema.encode(value)
    except DataError:
        return False
    return True


@settings(max_examples=25)
@given(SEEDS)
def test_old_data_validates_after_a_compatible_change(seed: int) -> None:
    random = Random(seed)
    checked = 0
    while checked < 100:
        draft = random.choice([7, 2020])
        old = typed(random_schema(random, SOUND, draft), random) | {"$schema": DRAFTS[draft]}
        new = copy.deepcopy(old)
        changed = random.choice(subschemas(new))
        if random.random() < 0.3:
            del changed[random.choice(sorted(changed.keys() - {"$schema"}))]
        else:
            changed |= random_keyword(random, SOUND, draft, 1)
        if parse(typed(new, random)).incompatibilities(parse(old)):
            continue
        writer, reader = stock(old), stock(new)
        for value in filter(writer.is_valid, [random_value(random) for _ in range(15)]):
            assert reader.is_valid(value), (old, new, value)
            checked += 1


@pytest.mark.parametrize("rule", UNSOUND)
def test_an_unsound_rule_of_confluent_is_kept(rule: str) -> None:
    old, new, value = UNSOUND[rule]
    assert parse(new).incompatibilities(parse(old)) == []
    assert stock(old).is_valid(value)
    assert not stock(new).is_valid(value)


@settings(max_examples=30)
@given(SEEDS)
def test_validation_agrees_with_the_jsonschema_package(seed: int) -> None:
    random = Random(seed)
    for draft in (6, 7, 2019, 2020) * 4:
        # In draft 2019-09, `jsonschema` mishandles additionalProperties when it collects evaluated names.
        keywords = SOUND + OTHERS + (MODERN[2:] if draft == 2019 else MODERN)
        source = random_schema(random, keywords, draft) | {"$schema": DRAFTS[draft]}
        ours, theirs = parse(source), stock(source)
        assert ours.incompatibilities(parse(source)) == []
        for value in [random_value(random) for _ in range(12)]:
            assert fits(ours, value) == theirs.is_valid(value), (source, value)


def random_pattern(random: Random, depth: int) -> str:
    if not depth:
        return random.choice(["a", "b", ".", "[^a]", r"\w", r"\u0061", "ab"])
    inner, other = (random_pattern(random, random.randrange(depth)) for _ in range(2))
    count = random.choice(["*", "+", "?", "{2}", "{1,2}", "{2,}", "*?"])
    simple = random_pattern(random, 0)
    forms = [f"({inner}){count}", simple + count, f"({inner}|{other})", inner + other, f"^{inner}", f"{inner}$"]
    looks = [f"(?={inner})", f"(?!{inner})", f"(?<={simple}{{2}})", f"(?<!{simple})", r"\b"]
    return random.choice([*forms, random.choice(looks) + other])


@settings(max_examples=30)
@given(SEEDS)
def test_patterns_agree_with_re(seed: int) -> None:
    random = Random(seed)
    for _ in range(30):
        source = random_pattern(random, 4) + random_pattern(random, 3)
        pattern = Pattern(source)
        for length in range(8):
            text = "".join(random.choices("aab ", k=length))
            assert pattern.is_in(text, Budget(10**6)) == bool(re.search(source, text)), (source, text)


@settings(max_examples=30)
@given(SEEDS)
def test_a_damaged_schema_raises_only_the_declared_errors(seed: int) -> None:
    random = Random(seed)
    keywords = SOUND + OTHERS + MODERN
    names = [*keywords, "$ref", "$id", "$schema", "$defs", "$dynamicRef", "$anchor", "default", "title", "prefixItems"]
    odd = [
        "#",
        "#/properties/a",
        "#/anyOf/0",
        "#a",
        "//[",
        "\ud800",
        "(?<",
        "[",
        1e308,
        -1,
        [[]],
        [{}],
        *DRAFTS.values(),
    ]
    for draft in [*DRAFTS] * 6:
        source = random_schema(random, keywords, draft) | {"$schema": DRAFTS[draft]}
        other = JsonSchema.parse(json.dumps(source), {}, is_new=False)
        for target in random.choices(subschemas(source), k=2):
            target[random.choice(names)] = random.choice([random.choice(odd), random_value(random)])
        text = json.dumps(source)
        if random.random() < 0.1:
            text = text.replace(random.choice(text), random.choice(text), 1)
        with contextlib.suppress(SchemaError, DataError):
            JsonSchema.imports(text)
            schema = JsonSchema.parse(text, {}, is_new=random.random() < 0.5)
            assert JsonSchema.parse(schema.text, {}, is_new=False).normalized() == schema.normalized()
            for reader, writer in ((schema, other), (other, schema)):
                reader.incompatibilities(writer)
                reader.hazards(writer)
            schema.decode(schema.encode(random_value(random)))
