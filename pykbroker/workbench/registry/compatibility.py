"""Compares a new schema with earlier versions, as the compatibility level of its subject demands."""

from collections.abc import Iterable, Iterator
from itertools import chain, islice
from typing import Final

from pykbroker.workbench.registry.content import Content
from pykbroker.workbench.registry.contracts import Json, reserved_fields
from pykbroker.workbench.registry.errors import Code, RegistryError
from pykbroker.workbench.registry.format_rules import top_level_fields
from pykbroker.workbench.registry.records import Version
from pykbroker.workbench.registry.settings import LEVEL
from pykbroker.workbench.registry.state import State
from pykbroker.workbench.schemas.base import Schema, SchemaError

MAX_PROBLEMS: Final = 20  # in one response
_NEW: Final = "the new schema"


def problems(state: State, config: Json, content: Content, schema: Schema, earlier: Iterable[Version]) -> list[str]:
    """Returns why `schema` may not follow the `earlier` versions, which come newest first. Raises RegistryError.

    As in Confluent's registry, the comparison ends at the first version that is incompatible.
    """
    level = str(config[LEVEL]).upper()
    if config.get("validateFields") is True:
        earlier = iter(earlier)
        latest = list(islice(earlier, 1))
        if messages := list(islice(_reservation_problems(content, schema, latest), MAX_PROBLEMS)):
            return [*messages, f"{{validateFields: 'true', compatibility: '{level}'}}"]
        earlier = chain(latest, earlier)
    if level == "NONE":
        return []
    if group := config.get("compatibilityGroup"):
        own = content.properties.get(group)
        earlier = (version for version in earlier if version.content.properties.get(group) == own)
    is_lenient = config.get("compatibilityPolicy") == "LENIENT"
    for version in islice(earlier, None if level.endswith("_TRANSITIVE") else 1):
        try:
            messages = list(islice(_compare(state, level, schema, version, is_lenient=is_lenient), MAX_PROBLEMS))
        except SchemaError as error:
            message = f"Invalid schema: it cannot be compared with version {version.version}: {error}"
            raise RegistryError(Code.INVALID_SCHEMA, message) from None
        if messages:
            return [*messages, f"{{oldSchemaVersion: {version.version}}}", f"{{compatibility: '{level}'}}"]
    return []


def _reservation_problems(content: Content, schema: Schema, previous: list[Version]) -> Iterator[str]:
    reserved = reserved_fields(content.metadata)
    for version in previous:
        for name in sorted(reserved_fields(version.content.metadata) - reserved):
            yield f"Version {version.version} reserves the field {name[:200]!r}. Keep it in confluent:reserved."
    for name in sorted(reserved.intersection(top_level_fields(schema))):
        yield f"The field {name[:200]!r} is listed in confluent:reserved. Give it another name."


def _compare(state: State, level: str, schema: Schema, version: Version, *, is_lenient: bool) -> Iterator[str]:
    name = f"version {version.version}"
    if version.content.schema_type != schema.TYPE:
        yield (
            f"Incompatible because of different schema type: {name} is {version.content.schema_type}, and {_NEW} is "
            f"{schema.TYPE}. Use another subject, or set the compatibility level NONE."
        )
        return
    old = state.parser.stored(version)
    backward, forward = (schema, _NEW, old, name), (old, name, schema, _NEW)
    directions = {"BACKWARD": [backward], "FORWARD": [forward]}.get(level.partition("_")[0], [backward, forward])
    for reader, reader_name, writer, writer_name in directions:
        for reason in reader.incompatibilities(writer, is_lenient=is_lenient):
            description = reason.describe(reader_name, writer_name)
            yield f"{{errorType:'{reason.code}', description:'{description}', additionalInfo:'{reason.path}'}}"


def hazards(state: State, schema: Schema, previous: Version | None) -> list[str]:
    """Returns the changes from `previous` that alter the meaning of data."""
    if previous is None or previous.content.schema_type != schema.TYPE:
        return []
    try:
        return schema.hazards(state.parser.stored(previous))[:MAX_PROBLEMS]
    except (RegistryError, SchemaError):  # with the level NONE, a schema may follow one that cannot be compared
        return []
