"""Follows the references among exported schemas, and compares such schemas."""

from collections import ChainMap, deque
from collections.abc import Iterable, Mapping, Sequence

from pykbroker.workbench.registry import subjects
from pykbroker.workbench.registry.content import Content, read_references
from pykbroker.workbench.registry.errors import Code, RegistryError
from pykbroker.workbench.registry.records import Version, schema_record
from pykbroker.workbench.registry.rest import path_of
from pykbroker.workbench.registry.state import DEFAULT_LEVEL, State
from pykbroker.workbench.registry.transfer.calls import in_memory
from pykbroker.workbench.schemas.base import MAX_REFERENCE_DEPTH, DataError, SchemaError
from pykbroker.workbench.serde import schema_cache
from pykbroker.workbench.serde.saved_schema import KEY, Place, SavedSchema
from pykbroker.workbench.serde.schema_cache import Reference, SchemaCache, StoredSchema
from pykbroker.workbench.serde.type_codecs.windows import layout_of


def targets(schema: SavedSchema) -> list[Place]:
    """Returns the version that each reference means, with its context."""
    context = subjects.context_of(schema.subject)
    return [(subjects.within(context, subject), version) for _, subject, version in schema.references]


def in_order(schemas: Iterable[SavedSchema]) -> list[SavedSchema]:
    """Sorts by version, and moves each schema after those that it references and after their earlier versions."""
    waiting = {schema.place: schema for schema in schemas}
    ordered = []
    histories: dict[str, deque[Place]] = {}
    for place in sorted(waiting):
        histories.setdefault(place[0], deque()).append(place)

    def add(place: Place, depth: int) -> None:
        while depth <= MAX_REFERENCE_DEPTH and (history := histories.get(place[0])) and history[0] < place:
            add(history.popleft(), depth)
        if depth <= MAX_REFERENCE_DEPTH and (schema := waiting.pop(place, None)):
            for target in targets(schema):
                add(target, depth + 1)
            ordered.append(schema)

    referenced = {subject for schema in waiting.values() for subject, _ in targets(schema)}
    for place in sorted(waiting, key=lambda place: (place[0] not in referenced, place)):
        add(place, 0)
    return ordered


def with_references(places: Iterable[Place], schemas: Iterable[SavedSchema]) -> set[Place]:
    """Returns the places, and those among `schemas` that they reference directly or indirectly."""
    remaining, waiting, reached = {schema.place: schema for schema in schemas}, list(places), set()
    while waiting:
        if schema := remaining.pop(waiting.pop(), None):
            reached.add(schema.place)
            waiting += targets(schema)
    return reached


def are_equal(first: SavedSchema, second: SavedSchema, known: dict[Place, SavedSchema]) -> bool:
    """Returns whether two schemas differ at most in the spelling of their texts. `known` has their references."""
    if first.request() | {"schema": ""} != second.request() | {"schema": ""}:
        return False
    if first.text == second.text:
        return True
    parser = parser_of(ChainMap({("", 1): first, ("", 2): second}, known))
    try:
        return parser.schema(("", 1)).normalized() == parser.schema(("", 2)).normalized()
    except SchemaError:
        return False


def is_compatible(history: Sequence[SavedSchema], schemas: Sequence[SavedSchema], level: str | None) -> bool:
    """Returns whether a registry with this level accepts a subject's versions. `schemas` has their references."""
    state, subject = State(level or DEFAULT_LEVEL), history[0].subject
    referenced = with_references([schema.place for schema in history], schemas)
    for number, schema in enumerate(schemas, 1):
        if schema.place in referenced and schema.subject != subject:
            content = Content(schema.schema_type, schema.text, read_references(schema.request()["references"]))
            state.replay(*schema_record(Version(*schema.place, number, content)), 0)
    for schema in history:
        try:
            in_memory(state)("POST", path_of("subjects", subject, "versions"), schema.request())
        except RegistryError as error:  # an invalid version is no obstacle to the others
            if error.code == Code.INCOMPATIBLE:
                return False
    return True


def parser_of(schemas: Mapping[Place, SavedSchema]) -> SchemaCache:
    """Returns a cache that parses the schemas by subject and version."""

    def stored(place: schema_cache.Place) -> StoredSchema:
        assert isinstance(place, tuple)
        if (schema := schemas.get(place)) is None:
            raise SchemaError(f"version {place[1]} of {place[0]!r} is missing")
        pairs = zip(schema.references, targets(schema), strict=True)
        return StoredSchema(schema.schema_type, schema.text, tuple(Reference(own[0], *to) for own, to in pairs))

    return SchemaCache(stored)


def can_check(parser: SchemaCache, schema: SavedSchema) -> bool:
    """Returns whether fits() recognizes the schema's data. It cannot if rules encrypt or compress the payload."""
    if isinstance(rules := dict(schema.contract).get("ruleSet"), dict) and rules.get("encodingRules"):
        return False
    try:
        parser.schema(schema.place)
    except SchemaError:
        return False
    return True


def fits(parser: SchemaCache, place: Place, payload: bytes, role: str) -> bool:
    """Returns whether the schema decodes the payload. That of a key may end with a window."""
    try:
        schema = parser.schema(place)
        schema.decode(payload, as_json=True)
    except SchemaError:
        return False
    except DataError:
        return role == KEY and layout_of(payload, schema.decode) is not None
    return True
