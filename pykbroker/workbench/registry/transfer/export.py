"""Reads schemas from a registry with their ids, versions and references. It makes only GET requests."""

from collections.abc import Iterable

from pykbroker.text import words
from pykbroker.workbench.registry import subjects
from pykbroker.workbench.registry.errors import RegistryError
from pykbroker.workbench.registry.rest import path_of
from pykbroker.workbench.registry.transfer.calls import Call, Warn, find, is_outage
from pykbroker.workbench.registry.transfer.frames import Use, Uses
from pykbroker.workbench.registry.transfer.references import can_check, fits, in_order, parser_of, targets
from pykbroker.workbench.registry.transfer.responses import expect, expect_list, saved_schema
from pykbroker.workbench.serde.framing import SchemaKey
from pykbroker.workbench.serde.saved_schema import KEY, VALUE, Place, SavedSchema

_MAX_EARLIER_CHARACTERS = 2_000_000  # of all earlier versions, so that the file can still be uploaded


def export_subjects(call: Call, names: Iterable[str], warn: Warn | None = None) -> list[SavedSchema]:
    """Returns all versions of the subjects, also softly deleted ones, and their references. Raises RegistryError.

    With `warn`, it skips a subject or a compatibility level that the registry denies.
    """
    export = _Export(call)
    for name in names:
        what = "the subject"
        try:
            numbers = expect_list(find(call, "GET", path_of("subjects", name, "versions"), deleted=True) or [], int)
            for number in numbers:
                export.add((name, number), _role_of(name))
            what = "the compatibility level of"
            export.levels[name] = level_of(call, name)
        except RegistryError as error:
            if warn is None or is_outage(error):
                raise
            warn(f"cannot read {what} {words.name(name)}: {error}")
    return export.result()


def export_used(call: Call, topic: str, uses: Uses, warn: Warn, on_failure: Warn | None = None) -> list[SavedSchema]:
    """Returns the schemas of a topic's records, and the earlier versions of their subjects.

    If a failure of the registry leaves out some of them, it raises ValueError, or else tells `on_failure` why.
    """
    export, failure = _Export(call), None
    for use in sorted(uses.samples, key=lambda use: not use.is_likely):
        try:
            export.add_if_used(topic, use, uses)
        except RegistryError as error:
            if use.is_likely and not uses.are_numbers(use):  # a Long must not need a registry
                failure = error
            if is_outage(error):
                break
    else:
        failure = export.add_earlier_versions(warn) or failure
    schemas = export.result()
    if failure is None:
        uses.warn_of_missing(schemas, "The registry has no schemas that fit these records", warn)
    elif on_failure is None:
        raise ValueError(f"cannot read the schemas of {words.name(topic)}: {failure}")
    else:
        on_failure(str(failure))
    return schemas


def level_of(call: Call, subject: str) -> str | None:
    """Returns the compatibility level that applies to the subject. Raises RegistryError."""
    config = find(call, "GET", path_of("config", subject), defaultToGlobal=True) or find(call, "GET", "/config")
    return expect(expect(config or {}, dict).get("compatibilityLevel") or "", str) or None


def _role_of(subject: str) -> str:
    return KEY if subject.endswith("-key") else VALUE


def _relation(subject: str, topic: str, role: str) -> int:
    """Returns 1 for the topic's own subject for this role, -1 for any subject of the other role, and otherwise 0."""
    if subjects.split(subject)[1] == f"{topic}-{role}":
        return 1
    return -1 if subject.endswith("-value" if role == KEY else "-key") else 0


class _Export:
    def __init__(self, call: Call) -> None:
        self._call = call
        self._read: dict[Place, SavedSchema] = {}
        self._parser = parser_of(self._read)
        self._live: dict[str, list[int]] = {}
        self._roles: dict[Place, set[str]] = {}  # has each exported version
        self._earlier: set[Place] = set()
        self.levels: dict[str, str | None] = {}

    def result(self) -> list[SavedSchema]:
        return in_order(
            self._read[place]._replace(
                used_by=tuple(sorted(roles)), compatibility=self.levels.get(place[0]), is_earlier=place in self._earlier
            )
            for place, roles in self._roles.items()
        )

    def add(self, place: Place, *roles: str) -> None:
        for needed in self._fetch(place):
            self._roles.setdefault(needed, set())
        self._roles[place].update(roles)

    def add_earlier_versions(self, warn: Warn) -> RegistryError | None:
        """Exports the live versions that precede a used or referenced one, so that none of them becomes the latest.

        Returns the registry's failure, if any.
        """
        needed, room = set(self._roles), _MAX_EARLIER_CHARACTERS
        places = [place for used, roles in self._roles.items() if roles for place in self._fetch(used)]
        done: dict[str, int] = {}  # the highest version whose predecessors are exported, by subject
        too_long: set[str] = set()
        failure = None
        for subject, version in places:  # the list grows
            numbers = [number for number in self._live[subject] if done.get(subject, 0) < number < version]
            done[subject] = max(version, done.get(subject, 0))
            try:
                for number in sorted(numbers, reverse=True):
                    if room < 0:
                        too_long.add(subject)
                        break
                    added = [place for place in self._fetch((subject, number)) if place not in self._roles]
                    self.add((subject, number))
                    room -= sum(len(self._read[place].text) for place in added)
                    places += added
            except RegistryError as error:
                failure = error
                if is_outage(error):
                    break
        self._earlier = set(self._roles) - needed
        if too_long:
            cause = f"they have more than {_MAX_EARLIER_CHARACTERS:,} characters"
            warn(f"the file lacks earlier versions of {words.names(too_long)}: {cause}")
        return failure

    def add_if_used(self, topic: str, use: Use, uses: Uses) -> None:
        """Exports the schema if the data may have it, but marks it as used only if nothing contradicts that."""
        if (place := self.locate(topic, use.role, use.key)) is None:
            return
        relation = _relation(place[0], topic, use.role)
        if use.is_in_header or isinstance(use.key, str) or relation > 0:
            self.add(place, use.role)
            if isinstance(use.key, str):  # records of pykbroker 0.3 can have a GUID that is no longer given out
                self._read[place] = self._read[place]._replace(guid=use.key)
            return
        if uses.are_numbers(use):  # a number can fit a schema by chance
            return
        self._fetch(place)
        fitting = [fits(self._parser, place, sample, use.role) for sample in uses.samples[use]]
        # Some broken records must not hide the others. Rewriter checks each record again.
        is_usual = 2 * sum(fitting) >= len(fitting) or not can_check(self._parser, self._read[place])
        if relation == 0 and (all(fitting) or (use.is_likely and is_usual)):
            self.add(place, use.role)
        elif any(fitting):
            self.add(place)

    def locate(self, topic: str, role: str, key: SchemaKey) -> Place | None:
        """Returns the version that a deserializer would use."""
        places = self._holders(topic, role, key)
        return max(places, key=lambda place: (_relation(place[0], topic, role), place[1]), default=None)

    def _holders(self, topic: str, role: str, key: SchemaKey) -> list[Place]:
        """Returns the versions with the id or GUID. Each context has its own ids."""
        if isinstance(key, str):
            entries = expect_list(find(self._call, "GET", path_of("schemas", "guids", key, "ids")) or [], dict)
            searches = [(expect(entry.get("id"), int), f":{entry.get('context') or '.'}:") for entry in entries]
        else:
            searches = [(key, f"{topic}-{role}"), (key, "")] if key < 2**31 else []
        for number, subject in searches:
            path = path_of("schemas", "ids", number, "versions")
            entries = expect_list(find(self._call, "GET", path, subject=subject, deleted=True) or [], dict)
            places = [(expect(entry.get("subject"), str), expect(entry.get("version"), int)) for entry in entries]
            if places:
                return places
        return []

    def _fetch(self, start: Place) -> list[Place]:
        """Reads a version and all that it references, and returns their places."""
        places = [start]
        for place in places:  # the list grows
            if place not in self._read:
                self._read[place] = self._version(*place)
            places += [target for target in targets(self._read[place]) if target not in places]
        return places

    def _version(self, subject: str, number: int) -> SavedSchema:
        path = path_of("subjects", subject, "versions")
        schema = saved_schema(self._call("GET", f"{path}/{number}", deleted=True))
        if subject not in self._live:  # older registries do not mark a deleted version
            self._live[subject] = expect_list(find(self._call, "GET", path) or [], int)
        return schema._replace(subject=subject, version=number, is_deleted=schema.version not in self._live[subject])
