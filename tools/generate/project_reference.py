"""Generates the JSON Schema and the manual's reference of pykbroker.toml from pykbroker/workbench/project/keys.py."""

import json
import re
import tomllib
from collections.abc import Iterator, Mapping
from typing import Any

from pykbroker.broker.config.documentation import DOCUMENTATION
from pykbroker.protocol.releases.release import RELEASES
from pykbroker.workbench.project.keys import PROJECT_KEYS, Key

PAGE = "pykbroker/manual/reference-project.md"
SCHEMA = "pykbroker/workbench/project/pykbroker.schema.json"
_MARK = "Generated from pykbroker/workbench/project/keys.py by `python3 tools/dev.py generate`; do not edit."
_INTRODUCTION = f"""\
<!-- {_MARK} -->
# Project file reference

Every key of `pykbroker.toml`.

All keys are optional, and a list with one entry may be a plain string. For a guide, see [project](project.md).
The pages on [files](files.md) and [cells](cells.md) explain the options for CSV and JSON."""

Schema = dict[str, Any]


def generate() -> dict[str, str]:
    schema = {"$comment": _MARK, "$schema": "http://json-schema.org/draft-07/schema#", "title": "pykbroker.toml"}
    text = json.dumps(schema | _object(PROJECT_KEYS), indent=2)
    one_line_per_config = re.sub(r'\{\n *("description": .*")\n *\}', r"{\1}", text)
    page = "\n\n".join([_INTRODUCTION, *_sections("Top level", PROJECT_KEYS)])
    return {PAGE: page + "\n", SCHEMA: one_line_per_config + "\n"}


def _sections(title: str, keys: Mapping[str, Key]) -> Iterator[str]:
    yield f"## {title}"
    yield "\n".join(["| key | example | description |", "|---|---|---|", *(_row(*entry) for entry in keys.items())])
    for name, key in keys.items():
        if key.keys:
            yield from _sections(f"`[{name}.NAME]`" if key.kind == "tables" else f"`[{name}]`", key.keys)


def _row(name: str, key: Key) -> str:
    choices = f" The choices are {', '.join(key.choices)}." if key.choices else ""
    return f"| `{name}` | `{key.example}` | {key.description}{choices} |"


def _object(keys: Mapping[str, Key]) -> Schema:
    properties = {
        name: {"description": key.description, **_type(key), "examples": [tomllib.loads(f"x = {key.example}")["x"]]}
        for name, key in keys.items()
    }
    return {"type": "object", "additionalProperties": False, "properties": properties}


def _type(key: Key) -> Schema:
    match key.kind:
        case "string" | "path":
            return {"enum": key.choices} if key.choices else {"type": "string", "minLength": 1}
        case "list" | "folders":
            return {"type": ["array", "string"], "items": {"type": "string"}}
        case "files":  # a name with an unquoted dot makes a table
            return {"type": "object", "additionalProperties": {"type": ["string", "object"], "minLength": 1}}
        case "rules":
            return {"type": "object", "additionalProperties": {"type": ["string", "number", "boolean", "object"]}}
        case "integer":
            return {"type": "integer", "minimum": key.limits[0], "maximum": key.limits[1]}
        case "boolean":
            return {"type": "boolean"}
        case "version":
            releases = "|".join(map(re.escape, RELEASES))
            return {"type": ["string", "number"], "pattern": f"^v?({releases})([.-].+)?$"}
        case "table":
            return _object(key.keys or {})
        case "tables":
            return {"type": "object", "additionalProperties": _object(key.keys or {})}
        case "broker" | "topic":
            # The names are only suggestions, because the valid ones depend on the release and may be unquoted.
            names = {name: {"description": text} for name, (_, text) in DOCUMENTATION[key.kind].items()}
            return {"type": "object", "properties": names}
