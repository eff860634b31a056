"""Registers exported schemas in another registry, with their ids and versions where that is safe.

To choose an id, it sets the mode IMPORT for one subject during one request. It never changes the registry's own mode.

An existing subject keeps its latest version, so a schema that it lacks goes to the subject SUBJECT-loaded-HASH.
"""

import hashlib
import json
from collections.abc import Iterable, Sequence
from contextlib import nullcontext
from http import HTTPStatus
from typing import Any

from pykbroker.text import words
from pykbroker.workbench.registry import subjects
from pykbroker.workbench.registry.content import MAX_NUMBER
from pykbroker.workbench.registry.errors import Code, RegistryError
from pykbroker.workbench.registry.rest import path_of
from pykbroker.workbench.registry.transfer.calls import Call, NoRegistry, NotRestored, Warn, find, is_rejection
from pykbroker.workbench.registry.transfer.export import level_of
from pykbroker.workbench.registry.transfer.references import (
    are_equal,
    in_order,
    is_compatible,
    targets,
    with_references,
)
from pykbroker.workbench.registry.transfer.responses import expect, expect_list, rejection, saved_schema
from pykbroker.workbench.registry.transfer.target import Target
from pykbroker.workbench.serde.saved_schema import KEY, Place, SavedSchema

__all__ = ["NotRestored", "Restorer", "forecast", "restore", "topic_of", "warn_of_renaming"]


def restore(
    call: Call, schemas: Sequence[SavedSchema], warn: Warn, topic: str, *, keep_ids: bool = False
) -> dict[Place, SavedSchema]:
    """Registers the schemas of records that go to `topic`. Returns what each has become, by its former place.

    Raises NotRestored if there is no registry, or if it does not take a schema that records need.
    With `keep_ids`, it keeps each id that no other schema has now, even one that the registry may have issued before.
    """
    restorer = Restorer(call, schemas, warn, topic, keep_ids=keep_ids)
    ordered = in_order(schemas)
    needed = with_references([schema.place for schema in ordered if schema.used_by], ordered)
    try:
        restorer.check(schema for schema in ordered if schema.place in needed)
        _add_all(restorer, restorer.without_needless(ordered), needed, warn)
    except RegistryError as error:
        lost = [schema for schema in ordered if not schema.is_earlier and schema.place not in restorer.restored]
        missing = [own for own in lost if own.place in needed]
        if missing or isinstance(error, NoRegistry):
            raise NotRestored(f"{_cannot_register(missing or ordered)}: {rejection(error)}") from None
        if lost:
            _warn_of_skipped({own.subject: error for own in lost}, warn)
    return restorer.restored


def forecast(
    call: Call, schemas: Sequence[SavedSchema], topic: str, *, keep_ids: bool = False
) -> dict[Place, SavedSchema]:
    """Predicts the ids that restore() gives to the schemas of keys. Writes nothing. Raises NotRestored.

    An id that the registry has yet to issue is predicted as some id that no schema has.
    """
    restorer = Restorer(call, schemas, lambda _: None, topic, keep_ids=keep_ids)
    ordered = in_order(schemas)
    of_keys = [schema for schema in ordered if KEY in schema.used_by]
    needed = with_references([schema.place for schema in of_keys], ordered)
    try:
        restorer.check(schema for schema in ordered if schema.place in needed)
        return {schema.place: restorer.predicted(schema) for schema in of_keys}
    except RegistryError as error:
        raise NotRestored(f"{_cannot_register(of_keys)}: {rejection(error)}") from None


def _add_all(restorer: Restorer, schemas: Sequence[SavedSchema], needed: set[Place], warn: Warn) -> None:
    skipped: dict[str, RegistryError] = {}
    is_failing = False  # further calls might each wait for a timeout
    for schema in schemas:
        if is_failing and schema.place not in needed:
            skipped.setdefault(schema.subject, next(reversed(skipped.values())))
            continue
        try:
            restorer.add(schema)
        except NoRegistry:
            raise
        except RegistryError as error:
            if schema.place not in needed:
                skipped[schema.subject], is_failing = error, not is_rejection(error)
            elif not (is_rejection(error) and restorer.reuse(schema)):
                raise
    if skipped:
        _warn_of_skipped(skipped, warn)


def _warn_of_skipped(errors: dict[str, RegistryError], warn: Warn) -> None:
    cause = next(iter(errors.values()))
    warn(f"cannot register versions of {words.names(errors)} that no record needs: {rejection(cause)}")


def _is_invalid(error: RegistryError) -> bool:
    """Returns whether the registry finds fault with the schema itself."""
    statuses = HTTPStatus.BAD_REQUEST, Code.BODY_TOO_LARGE, Code.UNPROCESSABLE
    return error.status in statuses and error.code != Code.NOT_PERMITTED


def _cannot_register(schemas: Iterable[SavedSchema]) -> str:
    return f"cannot register the schemas of {words.names({schema.subject for schema in schemas})}"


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
    """Registers schemas one by one, each after its references. The methods raise RegistryError.

    With a `topic`, the schemas come with records, and an existing subject keeps its latest version. Without one, they
    are the declared history of their subjects, and are appended to a subject that has the start of that history.
    """

    def __init__(
        self,
        call: Call,
        schemas: Sequence[SavedSchema],
        warn: Warn,
        topic: str | None = None,
        *,
        keep_ids: bool = False,
    ) -> None:
        self._call, self._warn, self._topic, self._keep_ids = call, warn, topic, keep_ids
        self._target = Target(call, warn, keep_ids=keep_ids)
        self._max_id = max((schema.id for schema in schemas), default=0)
        self._new_ids: dict[tuple[str, int], int] = {}  # by context and former id
        self._created: dict[str, set[int]] = {}  # the versions that it has registered, by subject
        self._known: dict[Place, SavedSchema] = {}  # the values of `restored`, by their own places
        self._checked: set[str] = set()
        self._has_warned_of_mirror = False
        self._first_versions = {schema.subject: schema.version for schema in reversed(in_order(schemas))}
        self._last_versions = {schema.subject: schema.version for schema in in_order(schemas)}
        self._referenced = {target for schema in schemas for target in targets(schema)}
        self.restored: dict[Place, SavedSchema] = {}

    def check(self, schemas: Iterable[SavedSchema]) -> None:
        """Raises RegistryError if a mode would prevent add() for one of the schemas. Writes nothing."""
        for schema in schemas:
            self._check_mode(schema.subject)
            try:
                if all(target in self.restored for target in targets(schema)):
                    wanted, existing = self._locate(schema)
                else:
                    wanted, existing = (schema if self._has_room(schema) else _moved(schema)), None
                if existing is None:
                    self._target.check_writable(wanted.subject)
                    if self._target.may_be_mirror(wanted.subject):
                        self._chosen(wanted)
                else:
                    self._remember(schema, existing)
            except RegistryError as error:
                if not (_is_invalid(error) or (is_rejection(error) and self.reuse(schema))):
                    raise

    def predicted(self, schema: SavedSchema) -> SavedSchema:
        """Returns the schema with the id that add() will give it. Call check() first. Writes nothing."""
        if existing := self.restored.get(schema.place):
            return existing
        if all(target in self.restored for target in targets(schema)):
            schema = self._with_new_references(schema)
        return self._chosen(schema) or schema._replace(id=self._present_id(schema) or MAX_NUMBER)

    def without_needless(self, schemas: Sequence[SavedSchema]) -> list[SavedSchema]:
        """Leaves out the earlier versions of subjects that the registry has, and what only those versions reference."""
        histories: dict[str, list[SavedSchema]] = {}
        for schema in schemas:
            histories.setdefault(schema.subject, []).append(schema)
        places, seen = {schema.place for schema in schemas if not schema.is_earlier}, set[str]()
        while names := {subject for subject, _ in places} - seen:
            seen |= names
            for history in map(histories.__getitem__, sorted(names)):
                if len(history) > 1 and self._takes_history(history, schemas):
                    places |= with_references([schema.place for schema in history], schemas)
        return [schema for schema in schemas if schema.place in places]

    def _takes_history(self, history: Sequence[SavedSchema], schemas: Sequence[SavedSchema]) -> bool:
        subject = history[0].subject
        if not any(schema.is_earlier for schema in history) or self._target.versions(subject):
            return False
        if all(schema.place in self.restored for schema in history if not schema.is_earlier):
            return False  # the registry has the needed versions in another way
        if self._target.may_choose_ids(subject):
            with self._target.importing(subject) as is_importing:
                if is_importing:
                    return True
        # An earlier version must not make the registry reject a needed one as incompatible.
        if is_compatible(history, schemas, self._level(subject)):
            return True
        with self._target.unchecked(subject) as is_unchecked:
            if not is_unchecked:
                self._warn(
                    f"the earlier versions of {words.name(subject)} are not registered, because they do not meet its "
                    "compatibility level, which this user cannot change"
                )
            return is_unchecked

    def _level(self, subject: str) -> str | None:
        try:
            return level_of(self._call, subject)
        except RegistryError as error:
            if not is_rejection(error):
                raise
            return None

    def add(self, schema: SavedSchema) -> bool:
        """Registers the schema if the registry lacks it, and returns whether it did. Can also raise NotRestored."""
        self._check_mode(schema.subject)
        existing = self.restored.get(schema.place) if self._topic else None
        wanted, existing = (schema, existing) if existing else self._locate(schema)
        if existing is None and wanted.subject != schema.subject and self._topic and schema.is_earlier:
            raise RegistryError(Code.NOT_PERMITTED, f"{words.name(schema.subject)} keeps its latest version")
        try:
            result = self._remember(schema, existing or self._register(wanted))
        except RegistryError as error:
            if error.status != HTTPStatus.CONFLICT or not self._topic or schema.is_earlier:
                raise
            wanted = _moved(wanted)  # it is incompatible with another saved version
            result = self._remember(schema, self._existing(wanted) or self._register(wanted))
        if existing is None and wanted.subject != schema.subject:
            self._warn(
                f"{words.name(schema.subject)} keeps its latest version, so its saved version {schema.version} was "
                f"registered as {words.name(wanted.subject)}"
            )
        for subject in self._readers(schema):
            is_elsewhere = subjects.context_of(subject) != subjects.context_of(result.subject)
            holder = self._target.holder(result.id, subject) if is_elsewhere else None
            if holder and not self._is_held(holder, result):
                self._warn(
                    f"consumers of {self._topic} must use the context of {words.name(result.subject)}, because the id "
                    f"{result.id} is another schema elsewhere"
                )
        return existing is None

    def reuse(self, schema: SavedSchema) -> bool:
        """Looks for the schema in the topic's subjects and in those that have its id. Returns whether it is there."""
        context = subjects.context_of(schema.subject)
        try:
            wanted = self._with_new_references(schema)
            path = path_of("schemas", "ids", schema.id, "versions")
            entries = expect_list(find(self._call, "GET", path, subject=f":{context}:", deleted=True) or [], dict)
            for subject in [*(expect(entry.get("subject"), str) for entry in entries), *self._readers(schema)]:
                if existing := self._existing(wanted._replace(subject=subjects.within(context, subject))):
                    self._remember(schema, existing)
                    self._warn(
                        f"{words.name(schema.subject)} cannot be registered, so the records use the same schema in "
                        f"{words.name(existing.subject)}"
                    )
                    return True
        except RegistryError as error:
            if not is_rejection(error):
                raise
        return False

    def _check_mode(self, subject: str) -> None:
        if subject not in self._checked:
            self._checked.add(subject)
            self._target.warn_if_importing(subject)

    def _remember(self, schema: SavedSchema, result: SavedSchema) -> SavedSchema:
        self.restored[schema.place] = self._known[result.place] = result
        return result

    def _locate(self, schema: SavedSchema) -> tuple[SavedSchema, SavedSchema | None]:
        """Returns the schema as it is to be registered, and the version that already has it."""
        wanted = self._with_new_references(schema)
        if (existing := self._existing(wanted)) or self._has_room(wanted):
            return wanted, existing and self._of_producers(wanted, existing)
        existing = self._existing(_moved(wanted))
        return _moved(wanted), existing and self._of_producers(wanted, existing)

    def _of_producers(self, wanted: SavedSchema, existing: SavedSchema) -> SavedSchema:
        """Returns `existing`, unless the topic's own subject for keys has the same schema with another id."""
        subject = f"{self._topic}-{KEY}"
        if self._topic and KEY in wanted.used_by and subject != existing.subject:
            same = (own for own in self._target.similar(wanted) if own.subject == subject and own.id != existing.id)
            return next((own for own in same if are_equal(own, wanted, self._known)), existing)
        return existing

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
            if same.subject == schema.subject and are_equal(same, schema, self._known):
                return same
        if response := find(self._call, "POST", path, schema.request(), deleted=True):
            same = saved_schema(response)
            # The registry also searches other contexts. A saved history can have one schema in two versions.
            if same.subject == schema.subject and same.version not in self._created.get(same.subject, ()):
                return same
        return None

    def _has_room(self, schema: SavedSchema) -> bool:
        """Returns whether the schema may become a version of its own subject."""
        numbers = self._target.versions(schema.subject)
        if self._topic:
            return self._created.get(schema.subject, set()).issuperset(numbers)
        return all((schema.subject, number) in self._known for number in numbers)

    def _register(self, schema: SavedSchema) -> SavedSchema:
        subject = schema.subject
        self._target.check_writable(subject)
        path, taken = path_of("subjects", subject), self._target.versions(subject, deleted=True)
        if schema.version in taken and (existing := self._existing(schema)):
            return existing  # another load has registered it meanwhile
        if not taken and schema.compatibility and schema.compatibility != level_of(self._call, subject):
            self._call("PUT", path_of("config", subject), {"compatibility": schema.compatibility})
        created = self._created.get(subject, set())
        is_free = schema.version > max(created, default=0) and schema.version not in taken
        number = schema.version if is_free else max(taken, default=0) + 1
        chosen = self._chosen(schema)
        with self._target.importing(subject) if chosen else nullcontext(False) as is_importing:
            if chosen and is_importing:
                self._post(subject, chosen.request() | {"id": chosen.id, "version": number})
        if not is_importing:
            if self._target.may_be_mirror(subject):
                raise _mirror_error("this user cannot choose the id")
            self._post(subject, schema.request())
        # Before Confluent's release 8, the response to a registration has only the id. Apicurio accepts the mode
        # IMPORT, but ignores the requested id and version.
        imported = find(self._call, "GET", f"{path}/versions/{number}") if is_importing else None
        result = saved_schema(imported or self._call("POST", path, schema.request()))
        is_imported = bool(imported and chosen and result.id == chosen.id)
        if lost := [name for name, value in schema.contract if value and name not in dict(result.contract)]:
            self._warn(f"this registry has not stored the {' and '.join(lost)} of {words.name(subject)}")
        self._created[subject] = created | {result.version}
        self._new_ids[subjects.context_of(subject), schema.id] = result.id
        # Only an import can reference a deleted version.
        if schema.is_deleted and (is_imported or not (schema.place in self._referenced or result.version in taken)):
            self._delete(result)
        elif result.version < max(created, default=0) and schema.version == self._last_versions.get(subject):
            self._warn(
                f"this registry keeps a repeated schema only once, so the latest version of {words.name(subject)} is "
                f"not the saved version {schema.version}, but an earlier one"
            )
        elif not created.issuperset(taken) and result.version > max(taken):
            self._warn(f"version {result.version} is now the latest version of {words.name(subject)}")
        elif self._topic and not taken and schema.used_by and 1 < schema.version == self._first_versions[subject]:
            self._warn(
                f"the file has no version of {words.name(subject)} before {schema.version}. If an earlier version is "
                "registered now, it becomes the latest"
            )
        return result

    def _delete(self, schema: SavedSchema) -> None:
        try:
            self._call("DELETE", path_of("subjects", schema.subject, "versions", schema.version))
        except RegistryError as error:
            if not is_rejection(error):
                raise
            self._warn(f"version {schema.version} of {words.name(schema.subject)} is not deleted here: {error}")

    def _post(self, subject: str, body: dict[str, Any]) -> None:
        """Registers a schema. Some registries check its compatibility even in the mode IMPORT."""
        path = path_of("subjects", subject, "versions")
        try:
            self._call("POST", path, body)
        except RegistryError as error:
            if error.status != HTTPStatus.CONFLICT:
                raise
            # The subject has only saved versions, which their source has accepted under another compatibility level.
            with self._target.unchecked(subject) as is_unchecked:
                if not is_unchecked:
                    raise
                self._call("POST", path, body)

    def _is_held(self, holder: dict[str, object], schema: SavedSchema) -> bool:
        """Returns whether the result of Target.holder() is this schema."""
        return are_equal(_held(holder, schema), schema, self._known)

    def _highest_ids(self, schema: SavedSchema) -> tuple[int, int]:
        """Works like Target.highest_ids(), for all contexts in which the id is looked up. Unknown values are 0."""
        contexts = {subjects.context_of(subject) for subject in (schema.subject, *self._readers(schema))}
        pairs = [self._target.highest_ids(context) or (0, 0) for context in contexts]
        return max(issued for issued, _ in pairs), max(deleted for _, deleted in pairs)

    def _chosen(self, schema: SavedSchema) -> SavedSchema | None:
        """Works like _with_usable_id(), but raises RegistryError instead of choosing a new id in a mirror."""
        target, subject = self._target, schema.subject
        chosen = self._with_usable_id(schema) if target.may_choose_ids(subject) else None
        if not target.may_be_mirror(subject):
            return chosen
        if chosen is None:
            raise _mirror_error(f"the saved id {schema.id} may belong to another schema")
        highest = target.highest_ids(subjects.context_of(subject))
        # A migration has this mode too, and relies on keeping its free ids.
        if self._topic and highest and chosen.id > highest[0] and not self._has_warned_of_mirror:
            self._has_warned_of_mirror = True
            self._warn(
                "the registry is in the mode IMPORT, and gets the saved ids. If it mirrors another registry, that one "
                "may issue the same ids"
            )
        return chosen

    def _present_id(self, schema: SavedSchema) -> int | None:
        """Returns the id that any subject of the schema's context had for it before this load."""
        readers = self._readers(schema)
        same = [own for own in self._target.similar(schema) if are_equal(own, schema, self._known)]
        same.sort(key=lambda own: (own.subject not in readers, own.text != schema.text, own.id != schema.id, own.id))
        return same[0].id if same else None

    def _with_usable_id(self, schema: SavedSchema) -> SavedSchema | None:
        """Returns the schema with an id that has never meant another, or None if the registry must assign one.

        A new id is above those that are still to be kept.
        """
        context = subjects.context_of(schema.subject)
        number = self._new_ids.get((context, schema.id), schema.id)
        max_id, max_deleted_id = self._highest_ids(schema)
        # Producers use the id that the registry has for the schema, and a second id would give their keys other bytes.
        present = self._present_id(schema) if self._topic else None
        if present and not self._keep_ids:
            number, present = present, None
        while True:
            responses = (self._target.holder(number, subject) for subject in (f":{context}:", *self._readers(schema)))
            holders = [holder for holder in responses if holder]
            if holders and all(self._is_held(holder, schema) for holder in holders):
                return schema._replace(id=number, text=_held(holders[0], schema).text)  # an id has only one spelling
            if not holders and (number > max_deleted_id or not max_deleted_id):
                return schema._replace(id=number)
            if present:
                number, present = present, None
                continue
            if not self._target.may_invent_ids(schema.subject) or self._target.may_be_mirror(schema.subject):
                return None
            highest = (expect(holder.get("maxId") or 0, int) for holder in holders)
            number = self._max_id = max(self._max_id, max_id, *highest) + 1


def _mirror_error(problem: str) -> RegistryError:
    return RegistryError(
        Code.NOT_PERMITTED,
        f"the registry is in the mode IMPORT, as a mirror is, and {problem}. Use the original registry, or end that "
        "mode if there is none",
    )


def _held(holder: dict[str, object], schema: SavedSchema) -> SavedSchema:
    return saved_schema(holder | {"subject": schema.subject, "version": schema.version, "id": schema.id})


def _moved(schema: SavedSchema) -> SavedSchema:
    """Returns the schema in a subject of its own."""
    digest = hashlib.sha256(json.dumps(schema.request(), sort_keys=True).encode()).hexdigest()
    return schema._replace(subject=f"{schema.subject}-loaded-{digest[:8]}", version=1)
