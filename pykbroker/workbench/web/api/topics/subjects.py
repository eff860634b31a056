"""Relates topics to subjects by the serializers' naming strategies, and lists the schemas for a new record.

The list has the latest schemas of TOPIC-value, TOPIC-key and TOPIC-RecordName, and those of the newest 100 records,
with an entry for each Protobuf message. Each has a newly generated example, unless the schema is too intricate or
allows only huge values.
"""

from collections.abc import Iterator
from itertools import islice
from secrets import randbits
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.pending import in_thread
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.records.decoded import Given, with_decoded
from pykbroker.workbench.admin.records.found import Content
from pykbroker.workbench.admin.records.search import Search, step
from pykbroker.workbench.admin.records.types import topic_types
from pykbroker.workbench.admin.schemas import has_registry, registry_of
from pykbroker.workbench.schemas.base import PROTOBUF, DataError, SchemaError
from pykbroker.workbench.schemas.example import MAX_EXAMPLE_BYTES, example_of
from pykbroker.workbench.serde.data_types import DataType
from pykbroker.workbench.serde.options import PAGE
from pykbroker.workbench.web.api.endpoint import endpoint

if TYPE_CHECKING:
    from pykbroker.workbench.registry.records import Version
    from pykbroker.workbench.registry.state import Registered, State
    from pykbroker.workbench.serde.schema_records import Encoder

_KEY, _VALUE = "key", "value"
_MAX_LISTED = 20
_MAX_CHOICES = 40  # a Protobuf schema is a choice for each of its messages
_RECENT_RECORDS = 100


class TopicSubject(NamedTuple):
    """A subject that is named after a topic. `role` is key or value, and `id` is that of its latest version."""

    name: str
    role: str
    id: int


class SchemaChoice(NamedTuple):
    """A schema for a new record. `example` is random JSON text that fits it, or null if none was found.

    `is_deleted`: this version is softly deleted, and is offered because records use it.
    """

    id: int
    subject: str
    version: int
    format: str
    message: str | None
    example: str | None
    is_deleted: bool


class TypeChoice(NamedTuple):
    """A type that the project declares. `format` and `example` are null if its subject cannot be read."""

    type: str
    format: str | None
    example: str | None


class SchemaChoices(NamedTuple):
    """The schemas for a topic's keys and values, the likeliest first. A type is null unless it is declared."""

    key: list[SchemaChoice]
    value: list[SchemaChoice]
    key_type: TypeChoice | None = None
    value_type: TypeChoice | None = None


@endpoint("GET", "/api/topics/subjects")
async def topic_subjects(cluster: Cluster, topic: str) -> list[TopicSubject]:
    """Lists up to 20 subjects that are named TOPIC-value, TOPIC-key, or TOPIC- and their record's name."""

    def named(state: State) -> Iterator[TopicSubject]:
        usual = [name for role in (_VALUE, _KEY) for name in state.in_any_context(f"{topic}-{role}")]
        others = [name for name in state.subject_names() if f"{topic}-" in name]
        for name in dict.fromkeys(usual + others):
            if _split(name)[0] == topic and (latest := state.latest(name)) and topic_of(state, latest):
                yield TopicSubject(name, _KEY if _split(name)[1] == _KEY else _VALUE, latest.id)

    if not await has_registry(cluster):
        return []
    return await (await registry_of(cluster)).read(lambda state: list(islice(named(state), _MAX_LISTED)))


@endpoint("GET", "/api/topics/schemas")
async def schema_choices(cluster: Cluster, topic: str) -> SchemaChoices:
    """Lists the latest schemas of the topic's subjects, then those of its newest records, each with an example."""
    subjects = await topic_subjects(cluster, topic)
    newest = await step(cluster, Search(topic, limit=_RECENT_RECORDS))
    records = await with_decoded(cluster, topic, newest.records, await Given().for_topic(cluster, topic))

    async def choices(role: str, contents: list[Content | None]) -> list[SchemaChoice]:
        used = [content for content in contents if content and content.avro]
        places = {subject.id: subject.name for subject in subjects if subject.role == role}
        for content in used:
            if content.schema_id is not None and content.subject is not None:
                places.setdefault(content.schema_id, content.subject)
        if not places:
            return []
        registry, first = await registry_of(cluster), list(places.items())[:_MAX_LISTED]
        schemas = await registry.read(lambda state: [_registered(state, *place) for place in first])
        return await in_thread(lambda: _choices(schemas, [content.message for content in used]))

    types = await topic_types(cluster, topic)
    return SchemaChoices(
        await choices(_KEY, [record.key for record in records]),
        await choices(_VALUE, [record.value for record in records]),
        *await in_thread(lambda: [declared and _type_choice(declared) for declared in types]),
    )


def _type_choice(declared: DataType) -> TypeChoice:
    from pykbroker.workbench.serde.schema_records import Encoder

    try:
        codec = declared.codec()
    except SchemaError:  # writing reports the reason
        return TypeChoice(declared.text, None, None)
    # A window's schema does not say that its numbers are times, so generated windows would be in 1970.
    example = example_of(codec.schema) if declared.window else _generated(Encoder.of_codec(declared.text, codec))
    return TypeChoice(declared.text, codec.format, example)


def topic_of(state: State, version: Version) -> str | None:
    """Returns the topic that the version's subject is named after, which may not exist."""
    topic, suffix = _split(version.subject)
    if not topic or suffix in (_KEY, _VALUE):
        return topic or None
    try:
        return topic if suffix in state.parser.stored(version).names() else None
    except ValueError:  # another registry may have stored a text that ours cannot parse
        return None


def _split(subject: str) -> tuple[str, str]:
    """Returns the parts before and after the subject's last hyphen, without its context."""
    from pykbroker.workbench.registry.subjects import split

    topic, _, suffix = split(subject)[1].rpartition("-")
    return topic, suffix


def _registered(state: State, schema_id: int, subject: str) -> tuple[Registered, bool]:
    """Returns the schema, and whether its version is softly deleted."""
    found = state.by_id(schema_id, subject)
    return found, state.find(found.subject, found.version) is None


def _choices(schemas: list[tuple[Registered, bool]], used: list[str | None]) -> list[SchemaChoice]:
    return [
        SchemaChoice(found.id, found.subject, found.version, found.schema.TYPE, name, _example(found, name), is_deleted)
        for found, is_deleted in schemas
        for name in _messages(found, used)[: _MAX_CHOICES // len(schemas)]
    ]


def _example(found: Registered, message: str | None) -> str | None:
    from pykbroker.workbench.serde.schema_records import Encoder

    lacks_message = found.schema.TYPE == PROTOBUF and message is None
    return None if lacks_message else _generated(Encoder(found.subject, found.id, found.schema, message))


def _generated(encoder: Encoder) -> str | None:
    """Returns a value as `pykbroker generate` draws it without rules, or None if it finds none that can be edited."""
    from pykbroker.workbench.generating.generator import Generator, Recipe

    try:
        generator = Generator(Recipe({}, randbits(31), 1), (encoder, None), lambda _: [], PAGE)
        text = generator.shown(next(generator.records()))
    except ValueError:  # the dialog says so, and the user can still write a value
        return None
    return text if len(text) <= MAX_EXAMPLE_BYTES else None


def _messages(found: Registered, used: list[str | None]) -> list[str | None]:
    """Returns a Protobuf schema's messages, those of the newest records first. Other formats have only None.

    The list starts with None if the user has to choose, because no record shows which of several messages is meant.
    """
    if found.schema.TYPE != PROTOBUF:
        return [None]
    names = dict.fromkeys(found.schema.names())
    likeliest = [name for name in used if name in names]
    try:
        found.schema.require_message(likeliest[0] if likeliest else None, "message")
    except DataError:
        return [None, *names]
    return list(dict.fromkeys([*likeliest, *names]))
