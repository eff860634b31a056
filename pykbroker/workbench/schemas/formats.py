"""Finds the class of a schema format, and imports it when it is first used."""

from importlib import import_module
from typing import Final, cast

from pykbroker.workbench.schemas.base import AVRO, JSON, PROTOBUF, Schema, SchemaError

_CLASSES: Final = {
    AVRO: ("avro", "AvroSchema"),
    JSON: ("json_schema", "JsonSchema"),
    PROTOBUF: ("protobuf", "ProtobufSchema"),
}
TYPES: Final = tuple(_CLASSES)
TYPE_OF_SUFFIX: Final = {".avsc": AVRO, ".json": JSON, ".proto": PROTOBUF}


def schema_class(schema_type: str) -> type[Schema]:
    """Returns the class for a `schemaType`. Raises SchemaError."""
    if schema_type not in _CLASSES:
        raise SchemaError(f"Invalid schema type {schema_type[:100]!r}: use one of {', '.join(TYPES)}")
    package, name = _CLASSES[schema_type]
    return cast("type[Schema]", getattr(import_module(f"pykbroker.workbench.schemas.{package}.schema"), name))
