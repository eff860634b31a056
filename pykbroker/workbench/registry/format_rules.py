"""The rules of Confluent's registry that look into one format. Each imports its format only when it gets such a schema.

They are not part of parsing, because a schema that breaks them is still usable, and may be registered already.

`validateFields` rejects a field listed in `confluent:reserved`, a name removed from that list, a JSON property that
starts with `$$`, and a Protobuf type whose file is not imported.
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING, cast

from pykbroker.workbench.schemas.base import AVRO, JSON, PROTOBUF, Schema, SchemaError

if TYPE_CHECKING:
    from pykbroker.workbench.schemas.avro.schema import AvroSchema
    from pykbroker.workbench.schemas.json_schema.schema import JsonSchema
    from pykbroker.workbench.schemas.protobuf.schema import ProtobufSchema


def whole_text(schema: Schema) -> str | None:
    """Returns the normalized text of an Avro schema with the types of its references in it. Other formats have none."""
    if schema.TYPE != AVRO:
        return None
    from pykbroker.workbench.schemas.avro.printer import schema_text

    avro = cast("AvroSchema", schema)
    return schema_text(avro.root, avro.types, normalize=True)


def check(schema: Schema, config: Mapping[str, object]) -> None:
    """Raises SchemaError if the schema may not become a new version under the subject's config."""
    if config.get("validateNewSchemas") is True:
        _check_namespaces(schema)
    if config.get("validateFields") is True:
        _check_fields(schema)


def warnings(schema: Schema) -> list[str]:
    """Returns the faults that Confluent's registry rejects by default. Stored projects may have them."""
    try:
        _check_namespaces(schema)
    except SchemaError as error:
        return [f"Confluent's registry rejects this schema unless validateNewSchemas is false: {error}"]
    return []


def _check_namespaces(schema: Schema) -> None:
    if schema.TYPE == AVRO:
        from pykbroker.workbench.schemas.avro.parser import check_namespace

        for full_name in schema.names():
            check_namespace(full_name.rpartition(".")[0])


def _check_fields(schema: Schema) -> None:
    """Raises SchemaError if the schema may not become a new version while `validateFields` is on."""
    if schema.TYPE == JSON:
        if name := next((name for name in top_level_fields(schema) if name.startswith("$$")), None):
            raise SchemaError(f"validateFields forbids the property {name[:200]!r}, which starts with $$. Rename it")
    elif schema.TYPE == PROTOBUF:
        file = cast("ProtobufSchema", schema).file
        imported = {path for path, _ in file.imports}
        if path := next((path for path in file.dependencies if path not in imported), None):
            raise SchemaError(f"validateFields requires an import of {path[:200]!r}, whose types are used. Add it")


def top_level_fields(schema: Schema) -> list[str]:
    """Returns the field names that `confluent:reserved` applies to."""
    if schema.TYPE == AVRO:
        from pykbroker.workbench.schemas.avro.model import RecordSchema

        root = cast("AvroSchema", schema).root
        return list(root.fields) if isinstance(root, RecordSchema) else []
    if schema.TYPE == JSON:
        document = cast("JsonSchema", schema).document.root
        properties = document.get("properties") if isinstance(document, dict) else None
        return list(properties) if isinstance(properties, dict) else []
    messages = cast("ProtobufSchema", schema).file.messages
    return [field.name for message in messages for field in message.fields if field.oneof is None]
