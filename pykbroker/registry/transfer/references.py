"""Follows the references among exported schemas."""

from collections.abc import Iterable, Mapping

from pykbroker.registry import subjects
from pykbroker.schemas.base import MAX_REFERENCE_DEPTH, DataError, SchemaError
from pykbroker.serde import schema_cache
from pykbroker.serde.saved_schema import Place, SavedSchema
from pykbroker.serde.schema_cache import Reference, SchemaCache, StoredSchema


def targets(schema: SavedSchema) -> list[Place]:
    """Returns the version that each reference means, with its context."""
    context = subjects.context_of(schema.subject)
    return [(subjects.within(context, subject), version) for _, subject, version in schema.references]


def in_order(schemas: Iterable[SavedSchema]) -> list[SavedSchema]:
    """Sorts by version, and moves each schema after those that it references."""
    waiting = {schema.place: schema for schema in schemas}
    ordered = []

    def add(place: Place, depth: int) -> None:
        if depth <= MAX_REFERENCE_DEPTH and (schema := waiting.pop(place, None)):
            for target in targets(schema):
                add(target, depth + 1)
            ordered.append(schema)

    referenced = {subject for schema in waiting.values() for subject, _ in targets(schema)}
    for place in sorted(waiting, key=lambda place: (place[0] not in referenced, place)):
        add(place, 0)
    return ordered


def parser_of(schemas: Mapping[Place, SavedSchema]) -> SchemaCache:
    """Returns a cache that parses the schemas by subject and version."""

    def stored(place: schema_cache.Place) -> StoredSchema:
        assert isinstance(place, tuple)
        if (schema := schemas.get(place)) is None:
            raise SchemaError(f"version {place[1]} of {place[0]!r} is missing")
        pairs = zip(schema.references, targets(schema), strict=True)
        return StoredSchema(schema.schema_type, schema.text, tuple(Reference(own[0], *to) for own, to in pairs))

    return SchemaCache(stored)


def fits(parser: SchemaCache, place: Place, payload: bytes) -> bool:
    """Returns whether the schema decodes the payload."""
    try:
        parser.schema(place).decode(payload, as_json=True)
    except (DataError, SchemaError):
        return False
    return True
