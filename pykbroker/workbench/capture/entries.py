"""Finds the groups, topics, partitions and errors in a message of any API."""

from collections.abc import Callable, Iterator
from copy import copy
from functools import cache
from typing import TYPE_CHECKING, Any, NamedTuple

from pykbroker.errors import KafkaError
from pykbroker.protocol.message import Struct
from pykbroker.protocol.response_errors import errors_in
from pykbroker.protocol.schema import FieldSchema, schemas

if TYPE_CHECKING:
    from pykbroker.broker.metadata.image import MetadataImage

_PARTITIONS = frozenset(("index", "partition", "partition_id", "partition_index", "partition_indexes", "partitions"))
# These fields name topics or partitions that the message is not about.
_SKIPPED_FIELDS = frozenset(("forgotten_topics_data", "assignments"))
_COORDINATOR_KEYS = {0: "group", 1: "transactional_id"}
_CONFIG_RESOURCES = {2: "topic", 32: "group"}
_OTHER_KEYS = ("key", "resource_type", "resource_name")
_WITH_AN_ERROR = {
    "records": b"",
    **dict.fromkeys(("base_offset", "committed_offset", "high_watermark", "low_watermark", "start_offset"), -1),
    **dict.fromkeys(("leader_id", "node_id", "port"), -1),
}


class Place(NamedTuple):
    """The topic, partition, group and transactional id of a message entry. In a filter, None matches anything."""

    topic: str | None = None
    partition: int | None = None
    group: str | None = None
    transactional_id: str | None = None

    def covers(self, other: Place) -> bool:
        return all(mine is None or mine == theirs for mine, theirs in zip(self, other, strict=True))


ANYWHERE = Place()


def first_error(response: Struct | None) -> int:
    """Returns the first error code of a response, or 0."""
    return 0 if response is None else next((code for code, _ in errors_in(response)), 0)


def role_of(field: FieldSchema) -> str | None:
    """Returns the member of Place that the field holds, if the schema alone determines it."""
    if field.struct is not None:
        return None
    if "topicName" in field.shown_type or field.attribute == "topic_id":
        return "topic"
    if "groupId" in field.shown_type:
        return "group"
    if "transactionalId" in field.shown_type:
        return "transactional_id"
    return "partition" if field.attribute in _PARTITIONS else None


def roles_in(message: str) -> set[str | None]:
    """Returns the members of Place that any version of the message has."""
    if message.startswith("FindCoordinator"):
        return set(_COORDINATOR_KEYS.values())
    if message == "MetadataRequest":
        return {"topic", "partition"}
    if "Configs" in message:
        return set(_CONFIG_RESOURCES.values())
    structs = schemas()[message].structs

    def below(struct: str) -> Iterator[str | None]:
        for field in structs[struct]:
            if field.attribute not in _SKIPPED_FIELDS and (field.array or not field.struct):
                yield from below(field.struct) if field.struct else [role_of(field)]

    return set(below(message))


@cache
def _fields(message: str, struct: str, version: int) -> list[FieldSchema]:
    return [
        spec
        for spec in schemas()[message].structs[struct]
        if spec.is_in(version) and spec.attribute not in _SKIPPED_FIELDS
    ]


class _Layout(NamedTuple):
    """A struct's fields in one version: its lists, the fields that may name a topic or group, and its error code."""

    lists: list[FieldSchema]
    names: list[FieldSchema]
    error_field: str | None


@cache
def _layout(message: str, struct: str, version: int) -> _Layout:
    fields = _fields(message, struct, version)
    names = [
        spec for spec in fields if not spec.array and (role_of(spec) or spec.attribute in ("key", "resource_name"))
    ]
    errors = (name for name in ("error_code", "partition_error_code") if any(spec.attribute == name for spec in fields))
    return _Layout([spec for spec in fields if spec.array], names, next(errors, None))


class Entries:
    """Reads and edits the entries of one message type in one version.

    `key_type` is the key type of a FindCoordinator request.
    """

    def __init__(self, message: str, version: int, image: MetadataImage, key_type: int = -1) -> None:
        self._message = message
        self._version = version
        self._image = image
        self._key_type = key_type

    def fields(self, struct: Any) -> list[FieldSchema]:
        return _fields(self._message, type(struct).__name__, self._version)

    def _layout(self, struct: Any) -> _Layout:
        return _layout(self._message, type(struct).__name__, self._version)

    def topic_name(self, topic: Any) -> str | None:
        """Returns the name of a topic, given its name or its id."""
        if topic is None or isinstance(topic, str):
            return topic or None
        known = self._image.topics.by_id(topic)
        return None if known is None else known.name

    def _with(self, place: Place, struct: Any, field: FieldSchema, value: Any) -> Place:
        role = role_of(field)
        if field.attribute in ("key", "coordinator_keys"):
            role = _COORDINATOR_KEYS.get(self._key_type)
        elif field.attribute == "resource_name" and "Configs" in self._message:
            role = _CONFIG_RESOURCES.get(struct.resource_type)
        if role == "topic":
            value = self.topic_name(value)
        return place if role is None or value is None else place._replace(**{role: value})

    def place(self, struct: Any, above: Place = ANYWHERE) -> Place:
        for field in self._layout(struct).names:
            above = self._with(above, struct, field, getattr(struct, field.attribute))
        return above

    def _lists(self, struct: Any) -> list[tuple[FieldSchema, list[Any]]]:
        return [(spec, entries) for spec in self._layout(struct).lists if (entries := getattr(struct, spec.attribute))]

    def children(self, struct: Any) -> list[Any]:
        return [entry for field, entries in self._lists(struct) if field.struct for entry in entries]

    def places(self, struct: Any, above: Place = ANYWHERE) -> Iterator[Place]:
        """Yields the place of the struct and of each entry below it."""
        yield (location := self.place(struct, above))
        for field, entries in self._lists(struct):
            for entry in entries:
                yield from (
                    self.places(entry, location) if field.struct else [self._with(location, struct, field, entry)]
                )

    def split(self, struct: Any, is_hit: Callable[[Place], bool], above: Place = ANYWHERE) -> tuple[Any, Any]:
        """Splits `struct` into the entries that match `is_hit` and the others. A result without entries is None."""
        location = self.place(struct, above)
        if is_hit(location):
            return struct, None
        hit, rest = copy(struct), copy(struct)
        has_hit = has_rest = False
        for field, entries in self._lists(struct):
            if field.struct:
                halves = [self.split(entry, is_hit, location) for entry in entries]
            else:
                halves = [
                    (entry, None) if is_hit(self._with(location, struct, field, entry)) else (None, entry)
                    for entry in entries
                ]
            if hits := [entry for entry, _ in halves if entry is not None]:
                others = [entry for _, entry in halves if entry is not None]
                setattr(hit, field.attribute, hits)
                setattr(rest, field.attribute, others)
                has_hit, has_rest = True, has_rest or bool(others)
        return (hit, rest if has_rest else None) if has_hit else (None, struct)

    def merge(self, into: Any, other: Any) -> None:
        """Adds the entries of `other` that `into` lacks, so that a topic or group still has a single entry."""
        for field, entries in self._lists(other):
            if field.struct:
                present = getattr(into, field.attribute)
                by_place = {self.place(entry): entry for entry in present}
                for entry in entries:
                    if (place := self.place(entry)) != ANYWHERE and place in by_place:
                        self.merge(by_place[place], entry)
                    else:
                        present.append(entry)

    def has(self, struct: Any, attribute: str) -> bool:
        return any(field.attribute == attribute for field in self.fields(struct))

    def error_field(self, struct: Any) -> str | None:
        return self._layout(struct).error_field

    def add_missing(self, response: Any, places: list[Place], top: Place) -> None:
        """Adds an entry for each of these topics and partitions. `top` is the request's own place."""
        present = set(self.places(response, top))
        for place in sorted(set(places) - present, key=lambda place: (place.topic or "", place.partition or 0)):
            struct = response
            for role in ("group", "transactional_id", "topic", "partition"):
                struct = self._entry(struct, role, getattr(place, role)) or struct

    def _entry(self, struct: Any, role: str, value: Any) -> Any:
        """Finds or adds the entry with this value; None if the struct has no such entries."""
        for field in self.fields(struct):
            if value is None or not (field.struct and field.array):
                continue
            entry = schemas()[self._message].struct_class(field.struct)()
            if names := [spec.attribute for spec in self.fields(entry) if role_of(spec) == role]:
                entries = getattr(struct, field.attribute)
                for present in entries:
                    if getattr(self.place(present), role) == value:
                        return present
                for name in names:
                    if name != "topic_id":
                        setattr(entry, name, value)
                    elif topic := self._image.topics.get(value):
                        entry.topic_id = topic.id
                entries.append(entry)
                return entry
        return None

    def put_error(self, struct: Any, wanted: Place, error: KafkaError, above: Place) -> None:
        """Sets the error in the outermost entries that match `wanted` and have an error code. Clears their results."""
        for entry in self.children(struct):
            location, name = self.place(entry, above), self.error_field(entry)
            if name is None or not wanted.covers(location):
                self.put_error(entry, wanted, error, location)
                continue
            empty = type(entry)()
            instead = {**_WITH_AN_ERROR, name: error.code, "error_message": error.message}
            for field in self.fields(entry):
                if role_of(field) is None and field.attribute not in _OTHER_KEYS:
                    setattr(entry, field.attribute, instead.get(field.attribute, getattr(empty, field.attribute)))
