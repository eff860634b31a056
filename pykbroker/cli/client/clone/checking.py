"""Writes the draft of a clone and reads it as a start does. What would stop the start is left out, with a note."""

import os
import shutil
from bisect import bisect_left
from collections.abc import Iterator, Mapping
from pathlib import Path

from pykbroker.broker.config.errors import ConfigError
from pykbroker.cli.client.clone import configs
from pykbroker.cli.client.clone.notes import Notes
from pykbroker.cli.client.clone.schemas import write_folder
from pykbroker.cli.client.screen import Failure
from pykbroker.workbench.admin.project import prepare
from pykbroker.workbench.project.model import DeclaredTopic, Project
from pykbroker.workbench.project.reader import read_project
from pykbroker.workbench.project.writer import format_project
from pykbroker.workbench.registry.transfer.references import targets
from pykbroker.workbench.serde.saved_schema import SavedSchema

_REASON = "with which the clone would not start"


class Draft:
    """A project whose folder of schemas has `schemas`, which are in the order of their references.

    `warnings` has those of the latest check.
    """

    def __init__(self, project: Project, schemas: list[SavedSchema], notes: Notes) -> None:
        assert project.schemas is not None
        self._project, self._folder, self._notes = project, project.schemas, notes
        self.topics, self.schemas = dict(project.topics), schemas
        self.warnings: list[str] = []

    def finish(self) -> None:
        """Writes a project that starts, with the notes at its top. Raises Failure if there is none."""
        if self._problem(self.topics):
            self._require_start({}, [])
            self._remove_schemas()
            for name in list(self._rejected(list(self.topics))):
                self._reduce(name)
            self._require_start(self.topics, self.schemas)
        self._write(self.topics, [note.line(is_complete=True) for note in self._notes.all()])

    def _require_start(self, topics: Mapping[str, DeclaredTopic], schemas: list[SavedSchema]) -> None:
        self._write_schemas(schemas)
        if problem := self._problem(topics):
            raise Failure(f"nothing was written, because the clone would not start: {problem}")

    def _remove_schemas(self) -> None:
        def problem_of_first(count: int) -> str | None:
            self._write_schemas(self.schemas[:count])
            return self._problem({})

        while problem_of_first(len(self.schemas)):
            count = bisect_left(range(len(self.schemas)), True, key=lambda count: bool(problem_of_first(count)))
            problem, lost = problem_of_first(count), {self.schemas[count - 1].place}
            for schema in self.schemas:
                if schema.place in lost or not lost.isdisjoint(targets(schema)):
                    lost.add(schema.place)
                    self._notes.add("left out", f"version {schema.version}, {_REASON} ({problem})", schema.subject)
            self.schemas = [schema for schema in self.schemas if schema.place not in lost]

    def _rejected(self, names: list[str]) -> Iterator[str]:
        """Yields the topics that stop a start. It halves the list, because each check registers all schemas."""
        if not (names and self._problem({name: self.topics[name] for name in names})):
            return
        if len(names) == 1:
            yield names[0]
        else:
            yield from self._rejected(names[: len(names) // 2])
            yield from self._rejected(names[len(names) // 2 :])

    def _reduce(self, name: str) -> None:
        """Leaves out as little of the topic as possible."""
        topic = self.topics.pop(name)
        problem = self._problem({name: topic})
        choices = [
            ("records", topic._replace(records=None)),
            *(
                (key, topic._replace(config={k: v for k, v in topic.config.items() if k != key}))
                for key in topic.config
            ),
            ("configs", topic._replace(config={})),
            ("configs and records", topic._replace(config={}, records=None)),
        ]
        part, rest = next((choice for choice in choices if not self._problem({name: choice[1]})), ("topics", None))
        self._notes.add("left out", f"{part}, {_REASON} ({problem})", name)
        if rest is not None:
            self.topics[name] = rest
        if topic.records and not (rest and rest.records):
            topic.records.path.unlink()

    def _problem(self, topics: Mapping[str, DeclaredTopic]) -> str | None:
        """Returns why a project with these topics and the schemas that were written last would not start."""
        path, self.warnings = self._write(topics, []), []

        def relative(text: str) -> str:
            return text.replace(f"{path.parent}{os.sep}", "")

        try:
            project = read_project(path)
            config = configs.local_broker(project.kafka_version or "", project.settings)
            prepare(project, {}, lambda text: self.warnings.append(relative(text)), config=config)
        except ConfigError as error:
            return relative(str(error))
        return None

    def _write(self, topics: Mapping[str, DeclaredTopic], comments: list[str]) -> Path:
        project = self._project._replace(topics=dict(topics), schemas=self._folder if self._folder.exists() else None)
        project.path.write_bytes(format_project(project, ["Written by `pykbroker clone`.", *comments]).encode())
        return project.path

    def _write_schemas(self, schemas: list[SavedSchema]) -> None:
        if self._folder.exists():
            shutil.rmtree(self._folder)
        if schemas:
            write_folder(self._folder, schemas)
