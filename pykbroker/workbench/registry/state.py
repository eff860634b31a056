"""The replayed records of `_schemas`, with an index for each kind of look-up.

Several threads may read a State concurrently, but none while replay() runs.
"""

from bisect import bisect_left, insort
from collections.abc import Iterator, Sequence
from functools import partial
from typing import NamedTuple

from pykbroker.record.schemas_mark import LOSS_KEY
from pykbroker.workbench.registry import records, subjects
from pykbroker.workbench.registry.content import LATEST, Content, is_number
from pykbroker.workbench.registry.contracts import Json, read_metadata, read_rule_set
from pykbroker.workbench.registry.errors import Code, RegistryError, subject_not_found, version_not_found
from pykbroker.workbench.registry.parsing import Parser
from pykbroker.workbench.registry.records import Key, RegistryRecord, Version
from pykbroker.workbench.registry.spellings import Form, SpellingIndex, spelled
from pykbroker.workbench.schemas.base import Schema

DEFAULT_LEVEL = "BACKWARD"
Place = tuple[str, int]  # a subject and a version
Places = dict[Place, None]  # an ordered set


class Registered(NamedTuple):
    """A parsed schema, and one of the versions that have it."""

    id: int
    guid: str
    subject: str
    version: int
    schema: Schema


class _Subject:
    """The versions of a subject. `numbers` is sorted."""

    __slots__ = ("numbers", "spellings", "versions")

    def __init__(self, versions: dict[int, Version], spellings: SpellingIndex) -> None:
        self.versions = versions
        self.numbers = sorted(versions)
        self.spellings = spellings


class State:
    """`configs` and `modes` are by subject, or by `:.context:`. None is the default context."""

    def __init__(self, default_level: str = DEFAULT_LEVEL) -> None:
        self.default_level = default_level  # applies where no config sets a compatibility level
        self.configs: dict[str | None, Json] = {}
        self.modes: dict[str | None, str] = {}
        self.contexts: set[str] = set()  # except the default one
        self.max_ids: dict[str, int] = {}  # by context
        self.id_floor = 0  # in every context, a lost schema may have had any id up to this one
        self.has_gaps = False  # compaction has removed records, perhaps those of permanently deleted ids
        self._max_deleted_ids: dict[str, int] = {}  # by context
        self.parser = Parser(partial(self.find, deleted=True))
        self._subjects: dict[str, _Subject] = {}
        self._by_id: dict[tuple[str, int], Places] = {}
        self._by_content: dict[tuple[str, Content], Places] = {}
        self._by_guid: dict[str, Places] | None = None  # is built by the first look-up, to keep the load fast
        self._referrers: dict[Place, Places] = {}
        self._other_spellings: dict[Key, set[bytes]] = {}

    def copy(self) -> State:
        """Returns a state that can replay further records while other threads still read this one."""
        other = State(self.default_level)
        other.configs, other.modes = dict(self.configs), dict(self.modes)
        other.contexts, other.max_ids = set(self.contexts), dict(self.max_ids)
        other.has_gaps, other._max_deleted_ids = self.has_gaps, dict(self._max_deleted_ids)
        other.id_floor = self.id_floor
        other.parser = self.parser.copy(partial(other.find, deleted=True))
        other._subjects = {
            name: _Subject(dict(own.versions), own.spellings.copy()) for name, own in self._subjects.items()
        }
        other._by_id, other._by_content = _copied(self._by_id), _copied(self._by_content)
        other._by_guid = None if self._by_guid is None else _copied(self._by_guid)
        other._referrers = _copied(self._referrers)
        other._other_spellings = {key: set(spellings) for key, spellings in self._other_spellings.items()}
        return other

    def replay(self, key_bytes: bytes, value_bytes: bytes | None, timestamp: int) -> None:
        """Applies a record. Raises ValueError, and changes nothing, if the record is invalid."""
        if key_bytes == records.DELETED_IDS_KEY:
            for context, schema_id in records.read_deleted_ids(value_bytes).items():
                self._note_deleted(context, schema_id)
        elif key_bytes == LOSS_KEY:
            self.id_floor = max(self.id_floor, records.read_id_floor(value_bytes))
        if (key := records.read_key(key_bytes)) is None:
            return
        value = records.read_value(value_bytes)
        if key.kind == records.SCHEMA:
            self._replay_schema(key, None if value is None else records.read_version(key, value, timestamp))
        elif key.kind == records.CONTEXT:
            (self.contexts.discard if value is None else self.contexts.add)(key.name or subjects.DEFAULT_CONTEXT)
        elif value is None:
            if key.kind in (records.CONFIG, records.MODE):
                (self.configs if key.kind == records.CONFIG else self.modes).pop(key.name, None)
        else:
            self._replay_subject(key, value)
        if value is not None and key_bytes != key.encode():
            self._other_spellings.setdefault(key, set()).add(key_bytes)

    def tombstones(self, key: Key) -> list[RegistryRecord]:
        """Returns a tombstone for each spelling of the key. Otherwise compaction would bring an old value back."""
        return [RegistryRecord(data, None) for data in (*sorted(self._other_spellings.get(key, ())), key.encode())]

    def max_id(self, context: str) -> int:
        """Returns the highest id that may have been given, or 0."""
        return max(self.max_ids.get(context, 0), self.id_floor)

    def max_deleted_id(self, context: str) -> int:
        """Returns the highest id that may have belonged to a permanently deleted or lost schema, or 0."""
        return max((self.max_ids if self.has_gaps else self._max_deleted_ids).get(context, 0), self.id_floor)

    def retirement(self, versions: Sequence[Version]) -> list[RegistryRecord]:
        """Returns the record that must precede the removal of these versions, so that their ids are not reused."""
        leaving, ids = {version.key for version in versions}, dict(self._max_deleted_ids)
        for version in versions:
            if all(holder.key in leaving for holder in self.holders(version.context, version.id)):
                ids[version.context] = max(ids.get(version.context, 0), version.id)
        return [] if ids == self._max_deleted_ids else [records.deleted_ids_record(ids)]

    def reservation(self, max_ids: dict[str, int]) -> list[RegistryRecord]:
        """Returns the record that makes each context's new ids higher than `max_ids`, unless they are already."""
        higher = {context: number for context, number in max_ids.items() if number > self.max_ids.get(context, 0)}
        return [records.deleted_ids_record(self._max_deleted_ids | higher)] if higher else []

    def _note_deleted(self, context: str, schema_id: int) -> None:
        for highest in self.max_ids, self._max_deleted_ids:
            highest[context] = max(highest.get(context, 0), schema_id)

    def _replay_subject(self, key: Key, value: Json) -> None:
        if key.kind == records.CONFIG:
            self.configs[key.name] = _read_config(value)
        elif key.kind == records.MODE:
            if not isinstance(value.get("mode"), str):
                raise ValueError("the value has no mode")
            self.modes[key.name] = value["mode"]
        elif key.kind == records.DELETE_SUBJECT:
            if not is_number(value.get("version"), 0):
                raise ValueError("the value has no version")
            for version in self.versions(key.name or ""):
                if version.version <= value["version"]:
                    self._subjects[version.subject].versions[version.version] = version._replace(is_deleted=True)
        else:
            for version in self.versions_in_scope(key.name):
                if version.is_deleted:
                    self._remove(version)

    def _replay_schema(self, key: Key, new: Version | None) -> None:
        old = self.find(key.name or "", key.version, deleted=True)
        if new is not None and old is not None and (old.id, old.content) == (new.id, new.content):
            self._subjects[new.subject].versions[new.version] = new
            return
        places = None if new is None else self._by_id.get((new.context, new.id))
        if new is not None and places and next(self._at(places)).content.text != new.content.text:
            raise ValueError(f"the id {new.id} belongs to another schema")
        if old is not None:
            self._remove(old)
        if new is not None:
            self._add(new)

    def _add(self, version: Version) -> None:
        if (subject := self._subjects.get(version.subject)) is None:
            subject = self._subjects[version.subject] = _Subject({}, SpellingIndex())
        subject.versions[version.version] = version
        insort(subject.numbers, version.version)
        subject.spellings.add(version.version)
        context, place = version.context, (version.subject, version.version)
        self.max_ids[context] = max(self.max_ids.get(context, 0), version.id)
        if context != subjects.DEFAULT_CONTEXT:
            self.contexts.add(context)
        self._by_id.setdefault((context, version.id), {})[place] = None
        self._by_content.setdefault((context, version.content), {})[place] = None
        if self._by_guid is not None:
            for guid in version.guids():
                self._by_guid.setdefault(guid, {})[place] = None
        for _, name, number in version.content.references:
            self._referrers.setdefault((subjects.within(context, name), number), {})[place] = None

    def _remove(self, version: Version) -> None:
        subject = self._subjects[version.subject]
        del subject.versions[version.version], subject.numbers[bisect_left(subject.numbers, version.version)]
        subject.spellings = SpellingIndex()
        if not subject.versions:
            del self._subjects[version.subject]
        context, place = version.context, (version.subject, version.version)
        _unindex(self._by_id, (context, version.id), place)
        if (context, version.id) not in self._by_id:
            self._note_deleted(context, version.id)
        _unindex(self._by_content, (context, version.content), place)
        if self._by_guid is not None:
            for guid in version.guids():
                _unindex(self._by_guid, guid, place)
        for _, name, number in version.content.references:
            _unindex(self._referrers, (subjects.within(context, name), number), place)
        self.parser.forget()

    def subject_names(self) -> list[str]:
        """Returns all subjects in order, including softly deleted ones."""
        return sorted(self._subjects)

    def newest_first(self, subject: str, *, deleted: bool = False) -> Iterator[Version]:
        if (own := self._subjects.get(subject)) is not None:
            yield from (v for n in reversed(own.numbers) if not (v := own.versions[n]).is_deleted or deleted)

    def versions(self, subject: str, *, deleted: bool = False) -> list[Version]:
        return list(self.newest_first(subject, deleted=deleted))[::-1]

    def versions_in_scope(self, scope: str | None) -> list[Version]:
        """Returns all versions of a subject or a context, including softly deleted ones."""
        is_subject = scope is not None and subjects.split(scope)[1]
        names = [scope or ""] if is_subject else [name for name in self._subjects if subjects.is_in_scope(name, scope)]
        return [version for name in names for version in self.versions(name, deleted=True)]

    def latest(self, subject: str, *, deleted: bool = False) -> Version | None:
        return next(self.newest_first(subject, deleted=deleted), None)

    def find(self, subject: str, number: int, *, deleted: bool = False) -> Version | None:
        """Returns a version. LATEST is a softly deleted one only if the subject has no other."""
        if number == LATEST:
            return self.latest(subject) or self.latest(subject, deleted=deleted)
        own = self._subjects.get(subject)
        version = None if own is None else own.versions.get(number)
        return version if version is not None and (deleted or not version.is_deleted) else None

    def in_any_context(self, subject: str) -> Iterator[str]:
        """Yields `subject`, and then, if it names no context, the subjects of that name in other contexts."""
        yield subject
        if subjects.context_of(subject) == subjects.DEFAULT_CONTEXT:
            names = (subjects.join(context, subject) for context in sorted(self.contexts))
            yield from (name for name in names if name in self._subjects)

    def holders(self, context: str, schema_id: int) -> Iterator[Version]:
        """Yields the versions that have the id, including softly deleted ones."""
        return self._at(self._by_id.get((context, schema_id), {}))

    def with_content(self, context: str, content: Content) -> Iterator[Version]:
        return self._at(self._by_content.get((context, content), {}))

    def referrers(self, version: Version) -> Iterator[Version]:
        return self._at(self._referrers.get((version.subject, version.version), {}))

    def _at(self, places: Places) -> Iterator[Version]:
        return (self._subjects[subject].versions[number] for subject, number in places)

    def with_spelling(self, subject: str, spelling: Content, form: Form) -> list[Version]:
        """Returns the subject's versions whose schema is `spelling` in that form or as stored, the newest first."""
        if (own := self._subjects.get(subject)) is None:
            return []
        numbers = own.spellings.find(spelling, form, own.numbers, lambda n: self._spellings(own.versions[n], form))
        return [own.versions[number] for number in sorted(numbers, reverse=True)]

    def _spellings(self, version: Version, form: Form) -> list[Content]:
        stored = version.content.with_contract(None, None)
        try:
            return [stored, spelled(stored, self.parser.stored(version), form) or stored]
        except RegistryError:  # a schema that does not parse can only be found by its stored text
            return [stored]

    def version_at(self, subject: str, number: int, *, deleted: bool = False) -> Version:
        """Returns a version of the subject, or of its namesake in another context. Raises RegistryError."""
        for name in self.in_any_context(subject):
            if version := self.find(name, number, deleted=deleted):
                return version
        raise version_not_found(number) if self.latest(subject, deleted=deleted) else subject_not_found(subject)

    def version_with_id(self, schema_id: int, subject: str | None = None) -> Version:
        """Returns a version with the id. One of `subject` is preferred, then its context. Raises RegistryError."""
        context, name = subjects.split(subject or "")
        contexts = [context]
        for candidate in self.in_any_context(subjects.join(context, name)) if name else ():
            own = subjects.context_of(candidate)
            holder = next(self.holders(own, schema_id), None)
            if holder is not None and holder.subject != candidate:
                versions = self.newest_first(candidate, deleted=True)
                holder = next((version for version in versions if version.id == schema_id), None)
            if holder is not None:
                return holder
        if not subject and (context, schema_id) not in self._by_id:
            contexts = sorted(self.contexts)
        for own in contexts:
            if holder := next(self.holders(own, schema_id), None):
                return holder
        raise RegistryError(Code.SCHEMA_NOT_FOUND, f"Schema {schema_id} not found")

    def with_guid(self, guid: str) -> Iterator[Version]:
        """Yields the versions that have the GUID, including softly deleted ones."""
        if self._by_guid is None:
            index: dict[str, Places] = {}  # other threads must not see it before it is complete
            for (_, content), places in self._by_content.items():
                for own in content.guids():
                    index.setdefault(own, {}).update(places)
                for version in self._at(places):
                    if version.former_guid:
                        index.setdefault(version.former_guid, {})[version.subject, version.version] = None
            self._by_guid = index
        return self._at(self._by_guid.get(guid.lower(), {}))

    def version_with_guid(self, guid: str) -> Version:
        """Returns a version with the GUID, or else one that had it earlier. Raises RegistryError."""
        current = (version for version in self.with_guid(guid) if version.content.guid() == guid.lower())
        if version := next(current, None) or next(self.with_guid(guid), None):
            return version
        raise RegistryError(Code.SCHEMA_NOT_FOUND, f"Schema {guid[:100]} not found")

    def by_id(self, schema_id: int, subject: str | None = None) -> Registered:
        """Returns the parsed schema, as by_subject() does. Both raise RegistryError."""
        return self._registered(self.version_with_id(schema_id, subject))

    def by_subject(self, subject: str, version: int = LATEST) -> Registered:
        return self._registered(self.version_at(subjects.within(subjects.DEFAULT_CONTEXT, subject), version))

    def _registered(self, version: Version) -> Registered:
        schema = self.parser.stored(version)
        return Registered(version.id, version.content.guid(), version.subject, version.version, schema)


def _copied[K](index: dict[K, Places]) -> dict[K, Places]:
    return {key: dict(places) for key, places in index.items()}


def _unindex[K](index: dict[K, Places], key: K, place: Place) -> None:
    places = index.get(key, {})
    places.pop(place, None)
    if not places:
        index.pop(key, None)


def _read_config(value: Json) -> Json:
    config: Json = {}
    for name, member in value.items():
        if member is None or name in ("subject", "offset", "ts"):
            continue
        if name.endswith(("Metadata", "RuleSet")):
            config[name] = (read_metadata if name.endswith("Metadata") else read_rule_set)(member)
        elif isinstance(member, (str, bool)):
            config[name] = member
    return config
