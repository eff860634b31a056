"""Registers exported schemas in another registry, with their ids and versions where it can.

To choose an id, it sets the mode IMPORT for one subject during one request. It never changes the registry's own mode.

An existing subject keeps its latest version, so a schema that it lacks goes to the subject SUBJECT-loaded-HASH.
"""

import hashlib
import json
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from pykbroker.registry import subjects
from pykbroker.registry.errors import Code, RegistryError
from pykbroker.registry.rest import path_of
from pykbroker.registry.settings import IMPORT, READWRITE
from pykbroker.registry.transfer.calls import Call, Warn, find, is_outage
from pykbroker.registry.transfer.export import level_of
from pykbroker.registry.transfer.references import in_order, targets
from pykbroker.registry.transfer.responses import expect, expect_list, rejection, saved_schema
from pykbroker.serde.saved_schema import Place, SavedSchema
from pykbroker.text import words


class NotRestored(ValueError):
    """The registry responds, but has not taken schemas that records need. The caller must write no record."""


def restore(
    call: Call, schemas: Sequence[SavedSchema], warn: Warn, topic: str, *, keep_ids: bool = False
) -> dict[Place, SavedSchema]:
    """Registers the schemas of records that go to `topic`. Returns what each has become, by its former place.

    A schema that cannot be registered causes a warning, and is not in the result.
    """
    restorer, ordered = Restorer(call, schemas, warn, topic), in_order(schemas)
    for position, schema in enumerate(ordered):
        try:
            restorer.add(schema)
        except RegistryError as error:
            lost = ordered[position:] if is_outage(error) else [schema]
            warn(
                f"cannot register the schemas of {words.names(own.subject for own in lost)}, so the records keep ids "
                f"({words.names(str(own.id) for own in lost)}) that consumers may misread: {rejection(error)}"
            )
            if is_outage(error):
                break
    return restorer.restored


def topic_of(subject: str) -> str:
    """Returns the topic after which a subject may be named."""
    # The last part of a subject's name is "key", "value" or a record's name, which cannot contain a hyphen.
    return subjects.split(subject)[1].rpartition("-")[0]


def warn_of_renaming(schemas: Sequence[SavedSchema], former: str, topic: str, warn: Warn) -> None:
    """Warns if records go to another topic than the one after which their subjects are named."""
    named = {schema.subject for schema in schemas if topic_of(schema.subject) == former}
    if named and topic != former:
        warn(
            f"the subjects ({words.names(named)}) are not renamed for {words.name(topic)}. Consumers find schemas by "
            "id, but connectors and clients with use.latest.version need that topic's own subjects"
        )


class Restorer:
    """Registers schemas one by one, each after its references.

    With a `topic`, the schemas come with records, and an existing subject keeps its latest version. Without one, they
    are the declared history of their subjects, and are appended to a subject that has the start of that history.
    """

    def __init__(self, call: Call, schemas: Sequence[SavedSchema], warn: Warn, topic: str | None = None) -> None:
        self._call, self._warn, self._topic = call, warn, topic
        self._max_id = max((schema.id for schema in schemas), default=0)
        self._new_ids: dict[tuple[str, int], int] = {}  # by context and former id
        self._created: set[Place] = set()
        self._known: set[Place] = set()  # the places of the values of `restored`
        self._checked: set[str] = set()
        self.restored: dict[Place, SavedSchema] = {}

    def add(self, schema: SavedSchema) -> bool:
        """Registers the schema if the registry lacks it, and returns whether it did. Raises RegistryError."""
        wanted = self._with_new_references(schema)
        self._check_mode(wanted.subject)
        existing = self._existing(wanted)
        if existing is None and not self._has_room(wanted):
            digest = hashlib.sha256(json.dumps(wanted.request(), sort_keys=True).encode()).hexdigest()
            wanted = wanted._replace(subject=f"{schema.subject}-loaded-{digest[:8]}", version=1)
            existing = self._existing(wanted)
        result = self.restored[schema.place] = existing or self._register(wanted)
        self._known.add(result.place)
        if existing is None and wanted.subject != schema.subject:
            self._warn(
                f"{words.name(schema.subject)} keeps its latest version, so its saved version {schema.version} was "
                f"registered as {words.name(wanted.subject)}"
            )
        for subject in self._readers(schema):
            if (holder := self._holder(result.id, subject)) and holder.get("schema") != result.text:
                self._warn(
                    f"consumers of {self._topic} must use the context of {words.name(result.subject)}, because the id "
                    f"{result.id} is another schema elsewhere"
                )
        return existing is None

    def _readers(self, schema: SavedSchema) -> list[str]:
        """Returns the subjects with which deserializers will look up the id."""
        return [f"{self._topic}-{role}" for role in schema.used_by] if self._topic else []

    def _with_new_references(self, schema: SavedSchema) -> SavedSchema:
        references = []
        for reference, target in zip(schema.references, targets(schema), strict=True):
            if (new := self.restored.get(target)) is None:
                raise RegistryError(Code.INVALID_SCHEMA, f"it needs version {target[1]} of {words.name(target[0])}")
            references.append(reference if new.place == target else (reference[0], *new.place))
        return schema._replace(references=tuple(references))

    def _existing(self, schema: SavedSchema) -> SavedSchema | None:
        path = path_of("subjects", schema.subject)
        if response := find(self._call, "GET", f"{path}/versions/{schema.version}", deleted=True):
            same = saved_schema(response)
            if (same.subject, same.request()) == (schema.subject, schema.request()):
                return same
        if response := find(self._call, "POST", path, schema.request(), deleted=True):
            same = saved_schema(response)
            # The registry also searches other contexts. A saved history can have one schema in two versions.
            if same.subject == schema.subject and same.place not in self._created:
                return same
        return None

    def _versions(self, subject: str, **query: bool) -> list[int]:
        return expect_list(find(self._call, "GET", path_of("subjects", subject, "versions"), **query) or [], int)

    def _has_room(self, schema: SavedSchema) -> bool:
        """Returns whether the schema may become a version of its own subject."""
        own = self._created if self._topic else self._known
        return all((schema.subject, number) in own for number in self._versions(schema.subject))

    def _register(self, schema: SavedSchema) -> SavedSchema:
        path, taken = path_of("subjects", schema.subject), self._versions(schema.subject, deleted=True)
        if not taken and schema.compatibility and schema.compatibility != level_of(self._call, schema.subject):
            self._call("PUT", path_of("config", schema.subject), {"compatibility": schema.compatibility})
        number = schema.version if schema.version > 0 and schema.version not in taken else max(taken, default=0) + 1
        place = {"id": self._usable_id(schema), "version": number}
        with self._importing(schema.subject) as is_importing:
            self._call("POST", f"{path}/versions", schema.request() | (place if is_importing else {}))
        # Before Confluent's release 8, the response to a registration has only the id.
        if is_importing:
            result = saved_schema(self._call("GET", f"{path}/versions/{number}"))
        else:
            result = saved_schema(self._call("POST", path, schema.request()))
        self._created.add(result.place)
        self._new_ids[subjects.context_of(schema.subject), schema.id] = result.id
        if schema.is_deleted and is_importing:  # otherwise, no later schema could reference it
            self._call("DELETE", f"{path}/versions/{result.version}")
        elif any((schema.subject, old) not in self._created for old in taken) and result.version > max(taken):
            self._warn(f"version {result.version} is now the latest version of {words.name(schema.subject)}")
        return result

    def _holder(self, schema_id: int, subject: str) -> dict[str, Any]:
        response = find(self._call, "GET", path_of("schemas", "ids", schema_id), subject=subject, fetchMaxId=True)
        return dict(expect(response or {}, dict))

    def _usable_id(self, schema: SavedSchema) -> int:
        """Returns the schema's id unless another schema has it. A new id is above those that are still to be kept."""
        context = subjects.context_of(schema.subject)
        number = self._new_ids.get((context, schema.id), schema.id)
        place = {"subject": schema.subject, "version": schema.version, "id": schema.id}
        while True:
            holders = [self._holder(number, subject) for subject in (f":{context}:", *self._readers(schema))]
            others = [own for own in holders if own and saved_schema(own | place).request() != schema.request()]
            if not others:
                return number
            number = self._max_id = max(self._max_id, *(expect(own.get("maxId") or 0, int) for own in others)) + 1

    def _mode(self, subject: str, **query: bool) -> str | None:
        """Returns the subject's mode, or None if it has none or the user may not read it."""
        try:
            return str(expect(self._call("GET", path_of("mode", subject), **query), dict).get("mode"))
        except RegistryError:
            return None

    def _check_mode(self, subject: str) -> None:
        if subject not in self._checked and self._mode(subject) == IMPORT:
            self._warn(
                f"{words.name(subject)} is in the mode IMPORT, so producers cannot register new schemas. If an "
                f"interrupted load has left it so, send DELETE {path_of('mode', subject)} to the registry"
            )
        self._checked.add(subject)

    @contextmanager
    def _importing(self, subject: str) -> Iterator[bool]:
        """Yields whether ids can be chosen in the block. A read-only subject stays read-only."""
        path, mode = path_of("mode", subject), self._mode(subject, defaultToGlobal=True)
        if mode != READWRITE:
            yield mode == IMPORT
            return
        own = self._mode(subject)
        try:
            # Without `force`, the registry would permanently delete the subject's softly deleted versions.
            self._call("PUT", path, {"mode": IMPORT}, force=True)
        except RegistryError:  # many users may register schemas, but not change modes
            yield False
            return
        try:
            yield True
        finally:
            if own is None:
                self._call("DELETE", path)
            else:
                self._call("PUT", path, {"mode": own})
