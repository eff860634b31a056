"""Infers the format of a schema from its text, and recognizes JSON that is no schema at all."""

import re
from typing import Any

from pykbroker.workbench.schemas.avro import source
from pykbroker.workbench.schemas.base import AVRO, JSON, PROTOBUF, SchemaError

_ONLY_AVRO_TYPES = ("record", "error", "enum", "fixed", "map", "int", "long", "float", "double", "bytes")
_ONLY_JSON_TYPES = ("object", "integer", "number")
_JSON_TYPES = (*_ONLY_JSON_TYPES, "string", "array", "boolean", "null")
AVRO_TYPES = (*_ONLY_AVRO_TYPES, "string", "array", "boolean", "null")
_JSON_KEYWORDS = {"$schema", "$id", "$ref", "$defs", "definitions", "title", "description", "enum", "const", "format"}
_JSON_KEYWORDS |= {"pattern", "minLength", "maxLength", "minItems", "maxItems", "uniqueItems", "prefixItems"}
_JSON_KEYWORDS |= {"contains", "additionalItems", "allOf", "anyOf", "oneOf", "not"}

_SUBSCHEMA = (dict, bool)
_NUMBER = (int, float)
# The keywords that show that a document is a JSON Schema, with the types of their values.
_EVIDENCE: dict[str, type | tuple[type, ...]] = {
    **dict.fromkeys(("$id", "$ref", "$dynamicRef", "$recursiveRef", "pattern"), str),
    **dict.fromkeys(("allOf", "anyOf", "oneOf", "enum", "required", "prefixItems"), list),
    **dict.fromkeys(("items", "contains", "not", "if", "propertyNames", "uniqueItems"), _SUBSCHEMA),
    **dict.fromkeys(("additionalProperties", "unevaluatedProperties", "unevaluatedItems"), _SUBSCHEMA),
    **dict.fromkeys(("minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"), _NUMBER),
    **dict.fromkeys(("minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties"), _NUMBER),
    "const": object,
}
_MAPS = {"properties", "patternProperties", "definitions", "$defs"}
_MAPS |= {"dependencies", "dependentSchemas", "dependentRequired"}
_ANNOTATIONS = {"$comment", "title", "description", "default", "examples", "format", "deprecated"}
_KEYWORDS = {"type", *_ANNOTATIONS, *_MAPS, *_EVIDENCE}
_EXTENSION = re.compile(r"[$]|x-|connect[.]|confluent:|(?:existingJ|j)ava[A-Z]|(?:id|readOnly|writeOnly|then|else)$")
_LEADING_COMMENTS = re.compile(r"(?:\s++|//[^\r\n]*+|/\*.*?\*/)*+", re.DOTALL)


class NotJson:
    """The result of parse() for a text that is not JSON."""


def parse(text: str) -> Any:
    """Returns the JSON value of a text that may have comments, or an instance of NotJson."""
    try:
        return source.load(text)
    except SchemaError:  # the parser of the likeliest format reports the error later
        return NotJson()


def guess_type(text: str, ambiguous: str = AVRO) -> str:
    """Returns AVRO, JSON or PROTOBUF. A text such as {"type": "string"} fits two formats, and gets `ambiguous`."""
    schema = parse(text)
    if isinstance(schema, NotJson):
        return ambiguous if _LEADING_COMMENTS.sub("", text, count=1).startswith(("{", "[", '"')) else PROTOBUF
    while isinstance(schema, dict):
        if is_only_avro(schema):
            return AVRO
        kind = schema.get("type")
        if not isinstance(kind, str) or kind in _ONLY_JSON_TYPES or schema.keys() & _JSON_KEYWORDS:
            return JSON
        if kind != "array":
            return ambiguous
        schema = schema.get("items", True)
    return JSON if isinstance(schema, bool) else AVRO


def is_only_avro(schema: dict[str, Any]) -> bool:
    """Returns whether a JSON object is meant as an Avro schema, and cannot be a JSON Schema."""
    kind = schema.get("type")
    if kind == "error" and "fields" not in schema:  # a common shape of an error response
        return False
    return kind in _ONLY_AVRO_TYPES or ("fields" in schema and isinstance(kind, str) and kind not in _JSON_TYPES)


def is_json_schema(document: Any) -> bool:
    """Returns whether a JSON object is meant as a JSON Schema.

    Validators ignore unknown keywords, so they take almost any object, such as package.json, for a schema.
    """
    if not isinstance(document, dict):
        return isinstance(document, bool)
    kind = document.get("type")
    return (
        document.keys() <= _KEYWORDS
        or _names_a_draft(document)
        or any(name in _JSON_TYPES for name in (kind if isinstance(kind, list) else [kind]))
        or any(isinstance(value, _EVIDENCE.get(name, ())) and _may_be_schema(value) for name, value in document.items())
        or any(_is_map_of_schemas(document.get(name)) for name in _MAPS)
    )


def unknown_keys(schema: dict[str, Any]) -> list[str]:
    """Returns the keys that suggest that a JSON Schema is really a record, which has a keyword by chance."""
    if _names_a_draft(schema) or any(_is_map_of_schemas(schema.get(name)) for name in _MAPS):
        return []
    return [name for name in schema if name not in _KEYWORDS and not _EXTENSION.match(name)]


def _names_a_draft(document: dict[str, Any]) -> bool:
    return "json-schema.org/" in str(document.get("$schema"))


def _is_map_of_schemas(value: Any) -> bool:
    if not isinstance(value, dict) or not all(isinstance(each, dict | list | bool) for each in value.values()):
        return False
    return any(not isinstance(each, bool) and _may_be_schema(each) for each in value.values())


def _may_be_schema(value: Any) -> bool:
    return not isinstance(value, dict) or not value or not _KEYWORDS.isdisjoint(value)
