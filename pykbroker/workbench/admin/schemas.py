"""The operations that register schemas and return their texts. The registry is imported when it is first needed."""

from collections.abc import Awaitable, Callable, Iterable, Sequence
from functools import partial
from importlib import import_module
from typing import TYPE_CHECKING, Any, NamedTuple

import trio

from pykbroker.broker.metadata.topic_names import SCHEMAS_TOPIC
from pykbroker.broker.pending import in_thread
from pykbroker.isolation.kit import get_logger
from pykbroker.text import json_text
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable
from pykbroker.workbench.admin.operation import operation
from pykbroker.workbench.admin.topics import topic_id
from pykbroker.workbench.schemas.base import AVRO
from pykbroker.workbench.serde.data_types import DataType, compared_versions
from pykbroker.workbench.serde.framing import SchemaKey, framed
from pykbroker.workbench.serde.schema_cache import Place, Reference, SchemaTexts, StoredSchema

if TYPE_CHECKING:
    from pykbroker.workbench.registry.records import Version
    from pykbroker.workbench.registry.service_loop import Registry
    from pykbroker.workbench.registry.state import State

LOG = get_logger("pykbroker.registry")


class LatestSchema(NamedTuple):
    id: int
    texts: SchemaTexts


class DeclaredSubjects:
    """The subjects of the project's schema files. After clear(), each is registered again when it is first used.

    clear() itself leaves them out, because a test may then register other schemas under their names.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._declared: dict[str, Callable[[str], Awaitable[None]]] = {}
        self._removed: set[str] = set()
        self._lock = trio.Lock()

    def declare(self, subjects: Iterable[str], register: Callable[[str], Awaitable[None]]) -> None:
        self._declared = dict.fromkeys(subjects, register)
        self._removed.intersection_update(self._declared)

    def note_removal(self) -> None:
        self._removed = set(self._declared)

    async def restore(self, subject: str) -> None:
        """Registers a subject that clear() has removed, unless it has a version again. Raises ValueError."""
        if subject not in self._removed:
            return
        async with self._lock:
            if await (await registry_of(self._cluster)).read(lambda state: state.latest(subject)) is None:
                await self._declared[subject](subject)
            self._removed.discard(subject)


@operation
async def register_schema(
    cluster: Cluster, subject: str, schema: Any, schema_type: str | None = None, references: Sequence[Reference] = ()
) -> int:
    """Registers a schema, which is a text, JSON or a body of the REST API, and returns its id.

    `schema_type` is AVRO, JSON or PROTOBUF. If it is null, it is inferred from the schema."""
    registry = await registry_of(cluster)
    from pykbroker.workbench.registry.rest import path_of
    from pykbroker.workbench.serde.schema_file import read_schema_file

    text = schema if isinstance(schema, str) else (await in_thread(lambda: json_text.dumps(schema))).decode()
    stated = schema_type.upper() if schema_type else None
    file = await in_thread(lambda: read_schema_file(text, partial(LOG.warning, "Subject %r: %s", subject), "", stated))
    body = file.request(references)
    return int((await registry.call("POST", path_of("subjects", subject, "versions"), body))["id"])


@operation(public=False)
async def register_import(cluster: Cluster, subject: str, body: dict[str, Any]) -> int:
    """Registers a body of the REST API, and returns its version, which need not be the latest."""
    registry = await registry_of(cluster)
    from pykbroker.workbench.registry.rest import path_of

    await registry.call("POST", path_of("subjects", subject, "versions"), body)
    return int((await registry.call("POST", path_of("subjects", subject), body))["version"])


@operation(public=False)
async def latest_schema(cluster: Cluster, subject: str) -> LatestSchema:
    """Returns the id of the subject's latest version, and its text with those of its references."""

    def read(state: State) -> LatestSchema:
        found = state.by_subject(subject)
        return LatestSchema(found.id, _texts(state, {found.id: state.version_at(found.subject, found.version)}))

    return await (await registry_with(cluster, subject)).read(read)


async def type_texts(cluster: Cluster, declared: DataType) -> SchemaTexts:
    """Returns the `texts` for the type of a subject. Raises ValueError or BrokerUnavailable."""
    return await (await registry_with(cluster, declared.name)).read(lambda state: type_texts_in(state, declared))


def type_texts_in(state: State, declared: DataType) -> SchemaTexts:
    """Returns the `texts` for the type of a subject. Raises ValueError."""
    from pykbroker.workbench.registry.subjects import DEFAULT_CONTEXT, within

    if declared.version:
        used = state.version_at(within(DEFAULT_CONTEXT, declared.name), declared.version, deleted=True)
        return _texts(state, {(used.subject, used.version): used})
    latest = state.by_subject(declared.name)
    versions = {each.version: each for each in state.newest_first(latest.subject, deleted=True)}
    numbers, problem = compared_versions(versions if latest.schema.TYPE == AVRO else (), latest.version)
    # _texts() starts with the last entry.
    chosen: dict[Place, Version] = {(latest.subject, each): versions[each] for each in (*numbers, latest.version)}
    return _texts(state, chosen)._replace(problem=problem)


@operation(public=False)
async def schema_texts(cluster: Cluster, topic: str, keys: list[SchemaKey]) -> SchemaTexts | None:
    """Returns the known schemas among the ids and GUIDs that the topic's records name, with their references.

    Returns null if no schema was ever registered."""

    def read(state: State) -> SchemaTexts:
        versions: dict[Place, Version] = {}
        for key in keys:
            try:
                versions[key] = find_version(state, topic, key)
            except ValueError:
                continue  # The decoder reports the missing schema for each record that names it.
        return _texts(state, versions)

    try:
        return await (await registry_of(cluster)).read(read) if await has_registry(cluster) else None
    # The problem is returned instead of raised, so that the caller can still show the records.
    except (ValueError, BrokerUnavailable) as error:
        return SchemaTexts(problem=str(error))


async def encode_with(
    cluster: Cluster, schema: str | int, value: Any, topic: str, message: str | None, option: str
) -> bytes:
    """Encodes a value with a subject's latest schema, or with the schema that has an id. Raises ValueError.

    `option` is the caller's name for `message`.
    """

    def read(state: State) -> Any:
        if isinstance(schema, str):
            return state.by_subject(schema)
        return state.by_id(schema, find_version(state, topic, schema).subject)

    registry = await (registry_with(cluster, schema) if isinstance(schema, str) else registry_of(cluster))
    found = await registry.read(read)
    found.schema.require_message(message, option)
    return framed(found.id, await in_thread(lambda: found.schema.encode(value, message=message)))


async def has_registry(cluster: Cluster) -> bool:
    return await cluster.brokers.call_any(topic_id, SCHEMAS_TOPIC) is not None


async def registry_of(cluster: Cluster) -> Registry:
    module = await in_thread(lambda: import_module("pykbroker.workbench.admin.registry"))
    registry: Registry = cluster.part(module.built_in)
    return registry


async def registry_with(cluster: Cluster, subject: str) -> Registry:
    """Returns the registry, which has the subject if the project declares it. Raises ValueError."""
    await cluster.part(DeclaredSubjects).restore(subject)
    return await registry_of(cluster)


def find_version(state: State, topic: str, key: SchemaKey) -> Version:
    """Returns a version with the id or GUID. Each context has its own ids, so the topic's subjects are preferred."""
    if isinstance(key, str):
        from pykbroker.workbench.registry.subjects import split

        first = state.version_with_guid(key)
        same = (version for version in state.with_guid(key) if version.content.guid() == first.content.guid())
        return next((version for version in same if split(version.subject)[1].rpartition("-")[0] == topic), first)
    for name in (f"{topic}-value", f"{topic}-key"):
        for subject in state.in_any_context(name):
            if (latest := state.latest(subject, deleted=True)) and any(state.holders(latest.context, key)):
                return state.version_with_id(key, subject)
    return state.version_with_id(key)


def _texts(state: State, versions: dict[Place, Version]) -> SchemaTexts:
    from pykbroker.workbench.registry.subjects import within

    stored: dict[Place, StoredSchema] = {}
    pending = list(versions.items())
    while pending:
        place, version = pending.pop()
        if place in stored:
            continue
        content = version.content
        references = [Reference(name, within(version.context, to), number) for name, to, number in content.references]
        stored[place] = StoredSchema(content.schema_type, content.text, tuple(references))
        for _, subject, number in references:
            if target := state.find(subject, number, deleted=True):
                pending.append(((subject, number), target))
    return SchemaTexts(tuple(stored.items()))
