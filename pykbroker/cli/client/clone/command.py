"""Builds and checks a clone in a temporary folder, so a failure replaces nothing."""

import os
import shlex
import sys
from argparse import Namespace
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from pykbroker.admin.project import prepare
from pykbroker.cli.client.clone import cluster, configs, records, release
from pykbroker.cli.client.clone.notes import Notes
from pykbroker.cli.client.clone.schemas import SchemaCopy
from pykbroker.cli.client.clone.topics import TopicCopy
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.screen import Failure, UsageError, confirm, remark, result
from pykbroker.cli.progress import Progress
from pykbroker.cli.schemas.rest import RESPONSE_TIMEOUT
from pykbroker.cli.schemas.sources import Source
from pykbroker.config.errors import ConfigError
from pykbroker.project.location import FILE_NAME
from pykbroker.project.model import Project
from pykbroker.project.reader import read_project
from pykbroker.project.writer import format_project
from pykbroker.registry.errors import RegistryError
from pykbroker.state.model import Topic
from pykbroker.text import words

# The next clone replaces this folder as a whole, so it must not be one that a project has for its own files.
_FOLDER = "cloned"
_ENTRIES = (_FOLDER, FILE_NAME)


class _Summary(NamedTuple):
    kafka_version: str
    topics: int
    schemas: int
    records: int


def run(kafka: Kafka, options: Namespace) -> None:
    target, notes = Path(options.directory), Notes()
    if target.exists() and not target.is_dir():
        raise UsageError(f"{target} is a file: give the folder that will hold {FILE_NAME}")
    topics = cluster.chosen_topics(kafka, options.topics or [], notes)
    if existing := [name for name in _ENTRIES if os.path.lexists(target / name)]:
        confirm(options, f"Replace {words.listed([str(target / name) for name in existing])}?")
    try:
        with closing(Source(kafka, options, RESPONSE_TIMEOUT)) as registry:
            schemas = SchemaCopy(registry, notes, options.subjects or ())
            target.mkdir(parents=True, exist_ok=True)
            with TemporaryDirectory(prefix=".clone-", dir=target) as temporary:
                draft = Path(temporary).resolve()
                summary = _write(kafka, options, topics, schemas, draft, notes)
                _check(draft, summary.kafka_version)
                _move(draft, target, existing)
    except RegistryError as error:
        raise Failure(f"cannot read the schemas: {error}") from None
    _report(options, target / FILE_NAME, summary, notes)


def _write(
    kafka: Kafka, options: Namespace, topics: list[Topic], schemas: SchemaCopy, draft: Path, notes: Notes
) -> _Summary:
    responses = cluster.api_versions(kafka, notes)
    version = release.identify(responses.values(), notes)
    settings = configs.broker_settings(cluster.broker_configs(kafka, min(responses), notes), version, notes)
    copy = TopicCopy(kafka, configs.local_broker(version, settings), schemas, draft / _FOLDER / "records", notes)
    _copy_topics(copy, topics, options.records)
    subjects = schemas.subjects_of(copy.declared if options.topics else None)
    with Progress(len(subjects), sys.stderr, "subjects") as bar:
        for subject in subjects:
            schemas.add(subject)
            bar.add(1)
    folder = draft / _FOLDER / "schemas"
    schema_count = schemas.write(folder)
    project = Project(draft / FILE_NAME, version, folder if schema_count else None, settings, copy.declared)
    comments = ["Written by `pykbroker clone`.", *(note.line(is_complete=True) for note in notes.all())]
    project.path.write_bytes(format_project(project, comments).encode())
    return _Summary(version, len(topics), schema_count, copy.record_count)


def _copy_topics(copy: TopicCopy, topics: list[Topic], count: int) -> None:
    ranges = []
    with Progress(len(topics), sys.stderr, "topics") as bar:
        for batch in cluster.batches(topics):
            copy.declare(batch)
            if count:
                ends = records.readable_ends(copy.kafka, batch, copy.notes)
                ranges.append((records.starts_of_last(copy.kafka, ends, count, lambda _: bar.add(0)), ends))
            bar.add(len(batch))
    total = sum(sum(ends.values()) - sum(starts.values()) for starts, ends in ranges)
    with Progress(total, sys.stderr, "records") as bar:
        for starts, ends in ranges:
            copy.add_records(starts, ends, bar.add)


def _check(draft: Path, version: str) -> None:
    """Reads the project as a start does."""

    def relative(text: str) -> str:
        return text.replace(f"{draft}{os.sep}", "")

    try:
        project = read_project(draft / FILE_NAME)
        config = configs.local_broker(version, project.settings)
        prepare(project, {}, lambda text: remark(f"Warning: {relative(text)}"), config=config)
    except ConfigError as error:
        raise Failure(f"nothing was written, because the clone would not start: {relative(str(error))}") from None


def _move(draft: Path, target: Path, replaced: list[str]) -> None:
    for name in _ENTRIES:
        if name in replaced:
            (target / name).rename(draft / f"former-{name}")
        if (draft / name).exists():
            (draft / name).rename(target / name)


def _report(options: Namespace, path: Path, summary: _Summary, notes: Notes) -> None:
    for note in notes.all():
        remark(note.line(is_complete=False))
    counts = words.listed(list(map(words.count, summary[1:], ("topic", "schema", "record"))))
    start = f"pykbroker --project {shlex.quote(str(path))}"
    text = f"Cloned {counts} of Kafka {summary.kafka_version}. Start the clone with: {start}"
    result(options, text, file=str(path), **summary._asdict(), notes=[note._asdict() for note in notes.all()])
