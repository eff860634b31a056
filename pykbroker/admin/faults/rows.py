"""Which group, topic and partition each row of a message is about, for any API: the schemas tell."""

from collections.abc import Callable, Iterator
from copy import copy
from functools import cache
from typing import TYPE_CHECKING, Any, NamedTuple

from pykbroker.errors import KafkaError
from pykbroker.protocol.schema import FieldSchema, schemas

if TYPE_CHECKING:
    from pykbroker.metadata.image import MetadataImage

_PARTITIONS = frozenset(("index", "partition", "partition_id", "partition_index", "partition_indexes", "partitions"))
# These fields name topics or partitions that the message is not about.
_ASIDE = frozenset(("forgotten_topics_data", "assignments"))
_COORDINATOR_KEYS = {0: "group", 1: "transactional_id"}
_CONFIG_RESOURCES = {2: "topic", 32: "group"}
_OTHER_KEYS = ("key", "resource_type", "resource_name")
_WITH_AN_ERROR = {
    "records": b"",
    **dict.fromkeys(("base_offset", "committed_offset", "high_watermark", "low_watermark", "start_offset"), -1),
    **dict.fromkeys(("leader_id", "node_id", "port"), -1),
}


class Place(NamedTuple):
    """What a row is about. As a filter, None stands for any."""

    topic: str | None = None
    partition: int | None = None
    group: str | None = None
    transactional_id: str | None = None

    def covers(self, other: "Place") -> bool:
        return all(mine is None or mine == theirs for mine, theirs in zip(self, other, strict=True))


ANYWHERE = Place()


def role_of(field: FieldSchema) -> str | None:
    """The member of Place that the field gives, if the schema alone tells."""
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
    """The members of Place that some version of the message gives."""
    if message.startswith("FindCoordinator"):
        return set(_COORDINATOR_KEYS.values())
    if message == "MetadataRequest":
        return {"topic", "partition"}
    if "Configs" in message:
        return set(_CONFIG_RESOURCES.values())
    structs = schemas()[message].structs

    def below(struct: str) -> Iterator[str | None]:
        for field in structs[struct]:
            if field.attribute not in _ASIDE and (field.array or not field.struct):
                yield from below(field.struct) if field.struct else [role_of(field)]

    return set(below(message))


@cache
def _fields(message: str, struct: str, version: int) -> list[FieldSchema]:
    return [one for one in schemas()[message].structs[struct] if one.is_in(version) and one.attribute not in _ASIDE]


class _Layout(NamedTuple):
    """Of a struct in one version: its lists, its other fields that may name a place, and its error code."""

    lists: list[FieldSchema]
    names: list[FieldSchema]
    error_field: str | None


@cache
def _layout(message: str, struct: str, version: int) -> _Layout:
    fields = _fields(message, struct, version)
    names = [one for one in fields if not one.array and (role_of(one) or one.attribute in ("key", "resource_name"))]
    errors = (name for name in ("error_code", "partition_error_code") if any(one.attribute == name for one in fields))
    return _Layout([one for one in fields if one.array], names, next(errors, None))


class Rows:
    """Reads messages of one name and version. `key_type`: of the request, for FindCoordinator."""

    def __init__(self, message: str, version: int, image: "MetadataImage", key_type: int = -1) -> None:
        self._message = message
        self._version = version
        self._image = image
        self._key_type = key_type

    def fields(self, struct: Any) -> list[FieldSchema]:
        return _fields(self._message, type(struct).__name__, self._version)

    def _layout(self, struct: Any) -> _Layout:
        return _layout(self._message, type(struct).__name__, self._version)

    def topic_name(self, topic: Any) -> str | None:
        """Of a name or an id."""
        if topic is None or isinstance(topic, str):
            return topic or None
        found = self._image.topics.by_id(topic)
        return None if found is None else found.name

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
        return [(one, rows) for one in self._layout(struct).lists if (rows := getattr(struct, one.attribute))]

    def children(self, struct: Any) -> list[Any]:
        return [row for field, rows in self._lists(struct) if field.struct for row in rows]

    def places(self, struct: Any, above: Place = ANYWHERE) -> Iterator[Place]:
        """The place of the struct and of each row below it."""
        yield (here := self.place(struct, above))
        for field, rows in self._lists(struct):
            for row in rows:
                yield from self.places(row, here) if field.struct else [self._with(here, struct, field, row)]

    def split(self, struct: Any, is_hit: Callable[[Place], bool], above: Place = ANYWHERE) -> tuple[Any, Any]:
        """The struct with only the rows that are hit, and with only the others; None for a half without rows."""
        here = self.place(struct, above)
        if is_hit(here):
            return struct, None
        hit, rest = copy(struct), copy(struct)
        has_hit = has_rest = False
        for field, rows in self._lists(struct):
            if field.struct:
                halves = [self.split(row, is_hit, here) for row in rows]
            else:
                halves = [(row, None) if is_hit(self._with(here, struct, field, row)) else (None, row) for row in rows]
            if hits := [row for row, _ in halves if row is not None]:
                others = [row for _, row in halves if row is not None]
                setattr(hit, field.attribute, hits)
                setattr(rest, field.attribute, others)
                has_hit, has_rest = True, has_rest or bool(others)
        return (hit, rest if has_rest else None) if has_hit else (None, struct)

    def merge(self, into: Any, other: Any) -> None:
        """Adds the rows of `other` that `into` lacks, so that a topic or group still has one row."""
        for field, rows in self._lists(other):
            if field.struct:
                present = getattr(into, field.attribute)
                by_place = {self.place(row): row for row in present}
                for row in rows:
                    if (place := self.place(row)) != ANYWHERE and place in by_place:
                        self.merge(by_place[place], row)
                    else:
                        present.append(row)

    def has(self, struct: Any, attribute: str) -> bool:
        return any(field.attribute == attribute for field in self.fields(struct))

    def error_field(self, struct: Any) -> str | None:
        return self._layout(struct).error_field

    def first_error(self, struct: Any) -> int:
        name = self.error_field(struct)
        own: int = getattr(struct, name) if name else 0
        return own or next(filter(None, map(self.first_error, self.children(struct))), 0)

    def add_missing(self, response: Any, places: list[Place], top: Place) -> None:
        """Gives the response a row for each of these topics and partitions; `top` is the request's own place."""
        present = set(self.places(response, top))
        for place in sorted(set(places) - present, key=lambda one: (one.topic or "", one.partition or 0)):
            struct = response
            for role in ("group", "transactional_id", "topic", "partition"):
                struct = self._row(struct, role, getattr(place, role)) or struct

    def _row(self, struct: Any, role: str, value: Any) -> Any:
        """Finds or adds the row with this value; None if the struct has no such rows."""
        for field in self.fields(struct):
            if value is None or not (field.struct and field.array):
                continue
            row = schemas()[self._message].struct_class(field.struct)()
            if names := [one.attribute for one in self.fields(row) if role_of(one) == role]:
                rows = getattr(struct, field.attribute)
                for one in rows:
                    if getattr(self.place(one), role) == value:
                        return one
                for name in names:
                    if name != "topic_id":
                        setattr(row, name, value)
                    elif topic := self._image.topics.get(value):
                        row.topic_id = topic.id
                rows.append(row)
                return row
        return None

    def put_error(self, struct: Any, wanted: Place, error: KafkaError, above: Place) -> None:
        """Puts the error into the outermost rows at `wanted` that can hold one, and takes their results out."""
        for row in self.children(struct):
            here, name = self.place(row, above), self.error_field(row)
            if name is None or not wanted.covers(here):
                self.put_error(row, wanted, error, here)
                continue
            empty = type(row)()
            instead = {**_WITH_AN_ERROR, name: error.code, "error_message": error.message}
            for field in self.fields(row):
                if role_of(field) is None and field.attribute not in _OTHER_KEYS:
                    setattr(row, field.attribute, instead.get(field.attribute, getattr(empty, field.attribute)))
