"""Copies schemas from the source's registry, or from its topic `_schemas`.

Versions, references and ids are kept. With --topics, it copies only the subjects that are named after those topics, are
used by the copied records, or match --subjects.
"""

from collections.abc import Collection
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

from pykbroker.cli.client.clone.notes import Notes
from pykbroker.cli.client.screen import Failure
from pykbroker.cli.schemas.rest import Denied
from pykbroker.cli.schemas.sources import Source
from pykbroker.registry.errors import Code, RegistryError
from pykbroker.registry.state import DEFAULT_LEVEL, State
from pykbroker.registry.transfer.calls import find, in_memory, is_outage
from pykbroker.registry.transfer.export import export_subjects, export_used
from pykbroker.registry.transfer.folder import folder_files
from pykbroker.registry.transfer.frames import Uses
from pykbroker.registry.transfer.references import in_order
from pykbroker.registry.transfer.responses import expect, expect_list
from pykbroker.registry.transfer.restore import Restorer, topic_of
from pykbroker.serde.saved_schema import Place, SavedSchema
from pykbroker.text import words


class SchemaCopy:
    """Collects the schemas of a clone. A denied read becomes a note. Other errors raise Failure or RegistryError."""

    def __init__(self, source: Source, notes: Notes, globs: Collection[str] = ()) -> None:
        """Reads the list of subjects. Those that match `globs` are copied whichever topics are chosen."""
        self._source, self._notes = source, notes
        self._schemas: dict[Place, SavedSchema] = {}
        self._subjects: list[str] = []
        self._has_registry = True
        try:
            self._subjects = expect_list(source.get("/subjects"), str)
        except Denied:
            notes.add("not allowed", "the registry's list of subjects")
        except Failure as failure:
            if source.has_url:
                raise
            self._has_registry = False
            notes.add("left out", str(failure))
        self._requested: set[str] = set()
        for glob in globs:
            if not (matching := {subject for subject in self._subjects if fnmatchcase(subject, glob)}):
                raise Failure(f"--subjects {words.name(glob)} matches no subject that this user may list")
            self._requested |= matching
        if self._has_registry:
            self._note_global_level()

    def _note_global_level(self) -> None:
        """Reports a level that only the copied subjects keep, because a project does not declare it."""
        try:
            level = expect(find(self._call, "GET", "/config") or {}, dict).get("compatibilityLevel")
        except RegistryError as error:
            if is_outage(error):
                raise
            self._notes.add("not allowed", "the registry's global compatibility level")
            return
        if level not in (None, DEFAULT_LEVEL):
            self._notes.add("changed", f"the compatibility level of new subjects from {level} to {DEFAULT_LEVEL}")

    def used_by(self, topic: str, uses: Uses) -> list[SavedSchema]:
        """Adds the schemas of a topic's records, and returns them."""

        def warn(_: str) -> None:
            self._notes.add("left out", "schemas that records seem to use, so consumers may misread them", topic)

        if not self._has_registry:
            uses.warn_of_missing((), "", warn)
            return []
        schemas = self._accepted(export_used(self._call, topic, uses, warn))
        self._schemas |= {schema.place: schema for schema in schemas}
        return schemas

    def subjects_of(self, topics: Collection[str] | None) -> list[str]:
        """Returns all subjects, or those that are requested, named after `topics` or used by their records."""
        used = self._requested | {subject for subject, _ in self._schemas}
        return [
            subject for subject in self._subjects if topics is None or subject in used or topic_of(subject) in topics
        ]

    def add(self, subject: str) -> None:
        self._subjects.remove(subject)
        for schema in export_subjects(self._call, [subject], lambda text: self._notes.add("not allowed", text)):
            # A schema that is only referenced lacks its compatibility level.
            if schema.subject == subject or schema.place not in self._schemas:
                self._schemas[schema.place] = schema

    def write(self, folder: Path) -> int:
        """Writes the folder if there are schemas, and returns their number."""
        others = set(self._subjects) - {subject for subject, _ in self._schemas}
        self._notes.add_each("left out", "subjects that do not belong to the chosen topics (see --subjects)", others)
        if schemas := self._accepted(in_order(self._schemas.values())):
            folder.mkdir(parents=True)
            for name, text in folder_files(schemas).items():
                (folder / name).write_bytes(text.encode())
        return len(schemas)

    def _accepted(self, schemas: list[SavedSchema]) -> list[SavedSchema]:
        """Returns the schemas that an empty registry of pykbroker accepts, because any other would stop the start."""
        restorer = Restorer(in_memory(State()), schemas, lambda text: self._notes.add("changed", text))
        for schema in schemas:
            try:
                restorer.add(schema)
            except RegistryError as error:
                self._notes.add("left out", f"version {schema.version} ({error})", schema.subject)
        return [schema for schema in schemas if schema.place in restorer.restored]

    def _call(self, method: str, path: str, body: Any = None, /, **query: bool | str) -> Any:
        assert method == "GET"
        try:
            return self._source.get(path, **query)
        except Denied as denial:
            raise RegistryError(Code.FORBIDDEN, str(denial)) from None
