"""Parses the schemas of any registry with their references, and keeps the most recently used ones."""

import threading
from collections import OrderedDict
from collections.abc import Callable
from functools import lru_cache
from typing import Any, NamedTuple

from pykbroker.workbench.schemas.base import AVRO, MAX_REFERENCE_DEPTH, Schema, SchemaError
from pykbroker.workbench.schemas.formats import schema_class
from pykbroker.workbench.serde.framing import SchemaKey

MAX_CACHED_CHARACTERS = 16_000_000
MAX_REFERENCED_SCHEMAS = 1000  # the most schemas that one schema may reference, directly or indirectly
# Each entry counts as this many extra characters, so that the size limit also limits the number of entries.
_ENTRY_CHARACTERS = 1000
NO_REGISTRY = "the registry does not have it"

Version = tuple[str, int]  # subject and version
Place = SchemaKey | Version


class Reference(NamedTuple):
    """A name that a schema imports. The version -1 is the latest."""

    name: str
    subject: str
    version: int = -1


class StoredSchema(NamedTuple):
    """A schema as a registry returns it."""

    schema_type: str
    text: str
    references: tuple[Reference, ...] = ()

    @classmethod
    def of(cls, response: Any) -> StoredSchema:
        """Converts the JSON of a registry's response. Raises SchemaError."""
        try:
            listed = response.get("references") or ()
            references = tuple(
                Reference(str(version["name"]), str(version["subject"]), int(version["version"])) for version in listed
            )
            if isinstance(text := response["schema"], str):
                return cls(str(response.get("schemaType") or AVRO), text, references)
        except (AttributeError, KeyError, TypeError, ValueError, OverflowError) as error:
            raise SchemaError("The registry's response is not a schema.") from error
        raise SchemaError("The registry's response is not a schema.")


class SchemaTexts(NamedTuple):
    """Schemas by id, GUID or subject and version. `problem` says why the registry could not be read."""

    schemas: tuple[tuple[Place, StoredSchema], ...] = ()
    problem: str | None = None

    def cache(self) -> SchemaCache:
        """Returns a cache with these schemas as its source. Equal SchemaTexts objects share one cache."""
        return _cache_of(self)


class SchemaCache:
    """Caches schemas, and also failures, so that a topic with an unknown id does not cause a request for each record.

    `source` gets an id, a GUID or (subject, version). It raises LookupError or ValueError if there is no such schema.
    Its other exceptions reach the caller and are not cached.
    """

    def __init__(self, source: Callable[[Place], StoredSchema]) -> None:
        self._source = source
        self._entries: OrderedDict[Place, tuple[Schema | str, int]] = OrderedDict()
        self._size = 0
        self._lock = threading.Lock()

    def schema(self, place: Place) -> Schema:
        """Returns the parsed schema. Raises SchemaError."""
        with self._lock:
            if (entry := self._entries.pop(place, None)) is not None:
                self._entries[place] = entry
            else:
                try:
                    entry = self._load(place, {}, 0)
                except (LookupError, ValueError) as error:
                    entry = str(error), _ENTRY_CHARACTERS
                self._keep(place, entry)
        if isinstance(entry[0], str):
            raise SchemaError(entry[0])
        return entry[0]

    def _load(self, place: Place, loaded: dict[Place, tuple[Schema, int]], depth: int) -> tuple[Schema, int]:
        """Returns the schema and the size of all that was loaded for it. `loaded` lets references share a schema."""
        if depth > MAX_REFERENCE_DEPTH:
            raise SchemaError(f"The references form a cycle, or a chain of more than {MAX_REFERENCE_DEPTH} schemas.")
        if len(loaded) > MAX_REFERENCED_SCHEMAS:
            raise SchemaError(f"The schema refers to more than {MAX_REFERENCED_SCHEMAS:,} others.")
        stored = self._source(place)
        references, size = {}, len(stored.text) + _ENTRY_CHARACTERS
        for name, subject, version in stored.references:
            if (subject, version) not in loaded:
                loaded[subject, version] = self._load((subject, version), loaded, depth + 1)
                size += loaded[subject, version][1]
            references[name] = loaded[subject, version][0]
        return schema_class(stored.schema_type).parse(stored.text, references, is_new=False), size

    def _keep(self, place: Place, entry: tuple[Schema | str, int]) -> None:
        self._entries[place] = entry
        self._size += entry[1]
        while self._size > MAX_CACHED_CHARACTERS and len(self._entries) > 1:
            self._size -= self._entries.popitem(last=False)[1][1]


@lru_cache(maxsize=16)
def _cache_of(texts: SchemaTexts) -> SchemaCache:
    stored = dict(texts.schemas)

    def source(place: Place) -> StoredSchema:
        if place not in stored:
            missing = f"version {place[1]} of {place[0]!r} is missing" if isinstance(place, tuple) else NO_REGISTRY
            raise SchemaError(texts.problem or missing)
        return stored[place]

    return SchemaCache(source)
