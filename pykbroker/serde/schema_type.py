"""Infers the format of a schema from its text."""

import json

from pykbroker.schemas.base import AVRO, JSON, PROTOBUF

_ONLY_AVRO_TYPES = ("record", "error", "enum", "fixed", "map", "int", "long", "float", "double", "bytes")
_ONLY_JSON_TYPES = ("object", "integer", "number")
_JSON_KEYWORDS = {"$schema", "$id", "$ref", "$defs", "definitions", "title", "description", "enum", "const", "format"}
_JSON_KEYWORDS |= {"pattern", "minLength", "maxLength", "minItems", "maxItems", "uniqueItems", "prefixItems"}
_JSON_KEYWORDS |= {"contains", "additionalItems", "allOf", "anyOf", "oneOf", "not"}


def guess_type(text: str) -> str:
    """Returns AVRO, JSON or PROTOBUF. A text such as {"type": "string"}, which fits Avro and JSON Schema, is AVRO."""
    try:
        schema = json.loads(text)
    # The text is not JSON. The likeliest format is returned, and its parser reports any error.
    except (ValueError, RecursionError):
        return AVRO if text.lstrip().startswith(("{", "[", '"')) else PROTOBUF
    while isinstance(schema, dict):
        kind = schema.get("type")
        if kind in _ONLY_AVRO_TYPES or "fields" in schema:
            return AVRO
        if not isinstance(kind, str) or kind in _ONLY_JSON_TYPES or schema.keys() & _JSON_KEYWORDS:
            return JSON
        if kind != "array":
            return AVRO
        schema = schema.get("items", True)
    return JSON if isinstance(schema, bool) else AVRO
