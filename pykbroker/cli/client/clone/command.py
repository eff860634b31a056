"""Builds and checks a clone in a temporary folder, so a failure or an omission replaces nothing."""

import errno
import os
import shlex
import shutil
import sys
from argparse import Namespace
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from pykbroker.broker.log.directory.log_dir import is_another_name
from pykbroker.broker.metadata.topic_names import SCHEMAS_TOPIC
from pykbroker.cli.client.clone import cluster, configs, release
from pykbroker.cli.client.clone.checking import Draft
from pykbroker.cli.client.clone.notes import Notes
from pykbroker.cli.client.clone.schemas import SchemaCopy
from pykbroker.cli.client.clone.topics import TopicCopy
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.screen import Failure, UsageError, confirm, remark, result
from pykbroker.cli.common.progress import Stages
from pykbroker.cli.schemas.rest import RESPONSE_TIMEOUT
from pykbroker.cli.schemas.retries import MAX_WAIT_SECONDS
from pykbroker.cli.schemas.sources import Source
from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.workbench.project.location import FILE_NAME
from pykbroker.workbench.project.model import Project
from pykbroker.workbench.registry.errors import RegistryError
from pykbroker.workbench.state.model import Topic

# The next clone replaces this folder as a whole, so it must not be one that a project has for its own files.
_FOLDER = "cloned"
_ENTRIES = (_FOLDER, FILE_NAME)
_MAX_SHOWN = 5  # omissions in the error


class _Summary(NamedTuple):
    kafka_version: str
    topics: int
    schemas: int
    records: int


def run(kafka: Kafka, options: Namespace) -> None:
    target, notes = Path(options.directory), Notes()
    if target.exists() and not target.is_dir():
        raise UsageError(f"{target} is a file: give the folder that will hold {FILE_NAME}")
    with Stages(sys.stderr) as stages:
        stages.begin("Listing the topics")
        listed = cluster.listed_topics(kafka)
        topics = cluster.chosen_topics(kafka, listed, options.topics or [], notes)
    if existing := [name for name in _ENTRIES if os.path.lexists(target / name)]:
        confirm(options, f"Replace {words.listed([str(target / name) for name in existing])}?")
    try:
        with Stages(sys.stderr) as stages, ExitStack() as stack:

            def registry(response_timeout: float, max_wait: float) -> Source:
                source = stack.enter_context(closing(Source(kafka, options, response_timeout, max_wait)))
                source.report_cut_lists(partial(notes.add, "uncertain"))
                return source

            stages.begin("Listing the subjects")
            source = registry(RESPONSE_TIMEOUT, MAX_WAIT_SECONDS)
            quick = partial(registry, options.timeout, 0) if source.has_url else None
            schemas = SchemaCopy(source, notes, options.subjects or (), has_topic=SCHEMAS_TOPIC in listed, quick=quick)
            if not schemas.has_registry and (target / _FOLDER / "schemas").exists():
                notes.add("left out", "the schemas that the former clone has (see --registry)")
            for folder in reversed([own for own in (target, *target.parents) if not own.exists()]):
                folder.mkdir(exist_ok=True)
                stack.callback(_remove_if_empty, folder)
            with TemporaryDirectory(prefix=".clone-", dir=target) as temporary:
                draft = Path(temporary).resolve()
                ignores_case = is_another_name(str(draft.with_name(draft.name.upper())), str(draft))
                topics = cluster.with_distinct_folders(topics, notes, ignores_case=ignores_case)
                summary = _write(kafka, options, topics, schemas, draft, notes, stages)
                if options.strict:
                    _check_complete(notes)
                stages.begin("Moving the files into place")
                _move(draft, target, existing)
    except RegistryError as error:
        raise Failure(f"cannot read the schemas: {error}") from None
    _report(options, target / FILE_NAME, summary, notes)


def _check_complete(notes: Notes) -> None:
    if omissions := [note.line(is_complete=False) for note in notes.all() if note.is_omission]:
        more = f"; and {len(omissions) - _MAX_SHOWN} more" if len(omissions) > _MAX_SHOWN else ""
        listed = words.ended("; ".join(omissions[:_MAX_SHOWN]) + more)
        raise Failure(f"the clone would be incomplete. {listed} Nothing was written; --no-strict accepts such a clone")


def _remove_if_empty(folder: Path) -> None:
    if not any(folder.iterdir()):
        folder.rmdir()


def _write(
    kafka: Kafka,
    options: Namespace,
    topics: list[Topic],
    schemas: SchemaCopy,
    draft: Path,
    notes: Notes,
    stages: Stages,
) -> _Summary:
    stages.begin("Reading the broker settings")
    responses = cluster.api_versions(kafka, notes)
    version = release.identify(responses.values(), notes)
    settings = configs.broker_settings(cluster.broker_configs(kafka, min(responses), notes), version, notes)
    copy = TopicCopy(kafka, configs.local_broker(version, settings), schemas, draft / _FOLDER / "records", notes)
    _copy_topics(copy, topics, options.records, stages)
    subjects = schemas.subjects_of(copy.declared if options.topics else None)
    stages.begin("subjects", len(subjects))
    for subject in subjects:
        schemas.add(subject)
        stages.add(1)
    stages.begin("Checking and writing the schemas")
    folder = draft / _FOLDER / "schemas"
    schemas.write(folder)
    stages.begin("Checking that the clone starts")
    checked = Draft(Project(draft / FILE_NAME, version, folder, settings, copy.declared), schemas.written, notes)
    checked.finish()
    for warning in checked.warnings:
        remark(f"Warning: {warning}")
    records = sum(copy.record_counts[name] for name, topic in checked.topics.items() if topic.records)
    return _Summary(version, len(checked.topics), len(checked.schemas), records)


def _copy_topics(copy: TopicCopy, topics: list[Topic], count: int, stages: Stages) -> None:
    stages.begin("topics", len(topics))
    for batch in cluster.batches(topics):
        copy.declare(batch)
        stages.add(len(batch))
    if not count:
        return
    topics, ranges = [topic for topic in topics if topic.name in copy.declared], []
    stages.begin("Reading the offsets")
    # One request covers all topics, so that partitions without a leader cost one timeout together.
    firsts, all_ends = copy.source.ranges(topics)
    stages.begin("topics", len(topics))
    for batch in cluster.batches(topics):
        partitions = (TopicPartition(topic.name, number) for topic in batch for number in topic.partitions)
        ends = {key: all_ends[key] for key in partitions if key in all_ends}
        ranges.append((copy.source.starts_of_last(firsts, ends, count), ends))
        stages.add(len(batch))
    stages.begin("records", sum(sum(ends.values()) - sum(starts.values()) for starts, ends in ranges))
    for starts, ends in ranges:
        copy.add_records(starts, ends, stages.add)


def _move(draft: Path, target: Path, replaced: list[str]) -> None:
    for name in _ENTRIES:
        if name in replaced:
            try:
                (target / name).rename(draft / f"former-{name}")
            except OSError as error:
                if error.errno != errno.EXDEV:
                    raise
                shutil.rmtree(target / name)  # overlayfs cannot rename a directory of an image's layer
        if (draft / name).exists():
            (draft / name).rename(target / name)


def _report(options: Namespace, path: Path, summary: _Summary, notes: Notes) -> None:
    for note in notes.all():
        remark(note.line(is_complete=False))
    counts = words.listed(list(map(words.count, summary[1:], ("topic", "schema", "record"))))
    start = f"pykbroker --project {shlex.quote(str(path))}"
    text = f"Cloned {counts} of Kafka {summary.kafka_version}. Start the clone with: {start}"
    result(options, text, file=str(path), **summary._asdict(), notes=[note._asdict() for note in notes.all()])
