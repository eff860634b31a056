"""Shortcuts and generators for the tests of JSON Schema."""

import json
from random import Random
from typing import Any

from pykbroker.workbench.schemas.json_schema.schema import JsonSchema

DRAFTS = {
    4: "http://json-schema.org/draft-04/schema#",
    6: "http://json-schema.org/draft-06/schema#",
    7: "http://json-schema.org/draft-07/schema#",
    2019: "https://json-schema.org/draft/2019-09/schema",
    2020: "https://json-schema.org/draft/2020-12/schema",
}
STRING = {"type": "string"}
INTEGER = {"type": "integer"}
NAMES = ["a", "b", "ab"]
SCALARS = [None, True, False, -1, 0, 1, 2, 3, 4, 6, 0.5, 2.5, "", "a", "b", "ab", "bab"]
TYPES = ["null", "boolean", "integer", "number", "string", "array", "object"]


def parse(schema: Any, references: dict[str, JsonSchema] | None = None) -> JsonSchema:
    return JsonSchema.parse(json.dumps(schema), references or {})


def modern(schema: dict[str, Any]) -> dict[str, Any]:
    return {"$schema": DRAFTS[2020], **schema}


def record(**properties: Any) -> dict[str, Any]:
    return {"type": "object", "properties": properties}


def closed(**properties: Any) -> dict[str, Any]:
    return record(**properties) | {"additionalProperties": False}


def random_value(random: Random, depth: int = 2) -> Any:
    kind = random.randrange(4) if depth else 0
    if kind == 2:
        return [random_value(random, depth - 1) for _ in range(random.randrange(4))]
    if kind == 3:
        return {name: random_value(random, depth - 1) for name in random.sample(NAMES, random.randrange(4))}
    return random.choice(SCALARS)
