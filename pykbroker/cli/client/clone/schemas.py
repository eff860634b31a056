"""Copies schemas from the source's registry, or from its topic `_schemas`.

Versions, references and ids are kept. With --topics, it copies only the subjects that are named after those topics, are
used by the copied records, or match --subjects.
"""

from collections.abc import Callable, Collection
from http import HTTPStatus
from pathlib import Path

from pykbroker.cli.client.clone.notes import Notes
from pykbroker.cli.client.clone.registry import RegistryReads
from pykbroker.cli.client.screen import Failure
from pykbroker.cli.schemas.rest import Denied
from pykbroker.cli.schemas.sources import Source
from pykbroker.text import words
from pykbroker.text.globs import check_unmatched, matches_glob
from pykbroker.workbench.registry.errors import RegistryError
from pykbroker.workbench.registry.rest import path_of
from pykbroker.workbench.registry.settings import LEVEL, MEMBERS
from pykbroker.workbench.registry.state import DEFAULT_LEVEL, State
from pykbroker.workbench.registry.transfer.calls import NotRestored, find, in_memory
from pykbroker.workbench.registry.transfer.export import export_subjects, export_used
from pykbroker.workbench.registry.transfer.folder import folder_files
from pykbroker.workbench.registry.transfer.frames import Uses
from pykbroker.workbench.registry.transfer.references import in_order
from pykbroker.workbench.registry.transfer.responses import expect, expect_list
from pykbroker.workbench.registry.transfer.restore import Restorer, topic_of
from pykbroker.workbench.serde.saved_schema import Place, SavedSchema


class SchemaCopy:
    """Collects the schemas of a clone. What concerns one subject or setting becomes a note.

    It raises Failure if the registry is gone, and RegistryError if the server is no registry.
    """

    def __init__(
        self,
        source: Source,
        notes: Notes,
        globs: Collection[str] = (),
        *,
        has_topic: bool = True,
        quick: Callable[[], Source] | None = None,
    ) -> None:
        """Reads the list of subjects. Those that match `globs` are copied whichever topics are chosen.

        `has_topic` says whether the source lists `_schemas`. RegistryReads describes `quick`.
        """
        self._reads, self._notes = RegistryReads(source, quick), notes
        self._schemas: dict[Place, SavedSchema] = {}
        self._subjects: list[str] = []
        self._has_topic = has_topic
        self._added: set[str] = set()
        self.has_registry = True
        self.written: list[SavedSchema] = []
        try:
            self._subjects = list(dict.fromkeys(expect_list(source.get("/subjects"), str)))
        except Denied:
            notes.add("not allowed", "the registry's list of subjects")
        except Failure as failure:
            if source.has_url:
                raise
            self.has_registry = False
            notes.add("left out", str(failure), by_design=not has_topic)  # a cluster need not have a registry
        self._requested: set[str] = set()
        for glob in globs:
            if not (matching := {subject for subject in self._subjects if matches_glob(subject, glob)}):
                check_unmatched(glob)
                raise Failure(f"--subjects {words.name(glob)} matches no subject that this user may list")
            self._requested |= matching
        if self.has_registry:
            self._note_global_level()

    def _note_global_level(self) -> None:
        """Reports a level that only the copied subjects keep, because a project does not declare it."""
        try:
            config = expect(find(self._reads.call, "GET", "/config") or {}, dict)
        except RegistryError as error:
            if error.status == HTTPStatus.FORBIDDEN:
                self._notes.add("not allowed", "the registry's global compatibility level")
            else:
                self._notes.add("left out", f"the registry's global compatibility level ({error})")
            return
        self._note_configs(config, "all subjects")
        if (level := config.get(LEVEL)) not in (None, DEFAULT_LEVEL):
            text = f"the compatibility level of new subjects from {level} to {DEFAULT_LEVEL}"
            self._notes.add("changed", text, by_design=True)

    def _note_configs(self, config: dict[str, object], owner: str) -> None:
        """Reports the configs that have an effect, because a project keeps only the compatibility level."""
        for name in MEMBERS:
            if name != LEVEL and config.get(name) not in (None, False, "STRICT", {}):
                self._notes.add("left out", f"the registry's config {name}", owner)

    def used_by(self, topic: str, uses: Uses) -> list[SavedSchema]:
        """Adds the schemas of a topic's records, and returns them."""

        def warn(_: str) -> None:
            text = "schemas that records seem to use, so consumers may misread them"
            self._notes.add("left out", text, topic, by_design=not (self.has_registry or self._has_topic))

        schemas = []
        if self.has_registry:
            # The warnings are about versions that add() reads too, or about ids, which are checked below.
            exported = export_used(self._reads.call, topic, uses, lambda _: None, lambda _: None)
            schemas = [own for own, _ in self._accepted(exported)]
        uses.warn_of_missing(schemas, "", warn)
        self._schemas |= {schema.place: schema._replace(is_earlier=False) for schema in schemas}
        return schemas

    def subjects_of(self, topics: Collection[str] | None) -> list[str]:
        """Returns all subjects, or those that are requested, named after `topics` or used by their records."""
        used = self._requested | {subject for subject, _ in self._schemas}
        return [
            subject for subject in self._subjects if topics is None or subject in used or topic_of(subject) in topics
        ]

    def add(self, subject: str) -> None:
        self._added.add(subject)
        warnings: list[str] = []
        try:
            schemas = export_subjects(self._reads.call, [subject], warnings.append)
        except RegistryError:  # RegistryReads raises no outage, so the shape of a response is wrong
            self._notes.add("left out", "subjects (the registry's response is not valid)", subject)
            return
        if warnings and self._reads.last_failure:
            path, error = self._reads.last_failure
            if error.status == HTTPStatus.FORBIDDEN:
                self._notes.add("not allowed", warnings[0], subject)
            else:
                part = "the compatibility levels" if path.startswith("/config") else "some or all versions"
                self._notes.add("left out", f"{part} of subjects ({error})", subject)
        elif not schemas:
            self._notes.add("left out", "subjects that the registry lists, but for which it has no version", subject)
        else:  # export_subjects() has read this response too
            config = find(self._reads.call, "GET", path_of("config", subject), defaultToGlobal=True)
            self._note_configs(config or {}, subject)
        for schema in schemas:
            # A schema that is only referenced lacks its compatibility level.
            if schema.subject == subject or schema.place not in self._schemas:
                self._schemas[schema.place] = schema

    def write(self, folder: Path) -> int:
        """Writes the folder if there are schemas, and returns their number."""
        others = set(self._subjects) - self._added - {subject for subject, _ in self._schemas}
        text = "subjects that do not belong to the chosen topics (see --subjects)"
        self._notes.add_each("left out", text, others, by_design=True)
        for schema, new_id in self._accepted(in_order(self._schemas.values())):
            self.written.append(schema)
            if new_id != schema.id:
                self._notes.add("changed", f"the schema id {schema.id} to {new_id}", schema.subject)
        if self.written:
            write_folder(folder, self.written)
        return len(self.written)

    def _accepted(self, schemas: list[SavedSchema]) -> list[tuple[SavedSchema, int]]:
        """Returns the schemas that an empty registry of pykbroker accepts, each with the id that it gets there."""
        restorer = Restorer(in_memory(State()), schemas, lambda text: self._notes.add("changed", text))
        for schema in schemas:
            try:
                restorer.add(schema)
            except (RegistryError, NotRestored) as error:
                self._notes.add("left out", f"version {schema.version} ({error})", schema.subject)
        return [(own, restorer.restored[own.place].id) for own in schemas if own.place in restorer.restored]


def write_folder(folder: Path, schemas: list[SavedSchema]) -> None:
    folder.mkdir(parents=True)
    for name, text in folder_files(schemas).items():
        (folder / name).write_bytes(text.encode())
