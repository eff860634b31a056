"""Gives one file to the command, the kit, the page, a project or `clone`, and returns what the topic then has."""

import io
import json
import logging
import os
import sys
import warnings
from collections import defaultdict
from contextlib import ExitStack, closing, contextmanager, redirect_stderr, redirect_stdout
from pathlib import Path
from tempfile import TemporaryFile
from threading import Thread
from typing import NamedTuple
from unittest.mock import patch

from pykbroker.broker.config.errors import ConfigError
from pykbroker.cli.main import main
from pykbroker.errors import KafkaError
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.web.api.records.uploading import produce_file
from tests.support.kit_notices import captured_notices

# Tests write records with old timestamps, which the first retention check would delete.
SETTINGS = {"log.initial.task.delay.ms": 86_400_000}
TOPIC = "t"


class Failed(Exception):
    pass


class Outcome(NamedTuple):
    """`partitions` has the records of each partition that has any. `said` has all notices, and the error."""

    partitions: dict[int, list[NewRecord]]
    configs: dict[str, str]
    said: str
    has_failed: bool

    @property
    def records(self):
        return [record for _, records in sorted(self.partitions.items()) for record in records]


def run(kafka, *words):
    """Runs a command in this process, and returns its output. Raises Failed."""
    with TemporaryFile("w+", encoding="utf-8") as output, redirect_stdout(output):
        try:
            status = main([words[0], "-b", kafka.bootstrap_servers, "--timeout", "60", *map(str, words[1:])])
        except ValueError as error:  # the other front ends reject a file in this way
            raise AssertionError("the command prints a traceback") from error
        if status:
            raise Failed
        output.seek(0)
        return output.read()


def _flags(options):
    return [f"--{name.replace('_', '-')}" + ("" if value is True else f"={value}") for name, value in options.items()]


def command(kafka, path, options):
    run(kafka, "load", path, TOPIC, "--registry", kafka.schema_registry_url, *_flags(options))


def pipe(kafka, path, options, front_end=command):
    def feed():
        with open(writing, "wb") as file:
            file.write(path.read_bytes())

    reading, writing = os.pipe()
    (feeder := Thread(target=feed)).start()
    with open(reading) as stdin, patch.object(sys, "stdin", stdin):
        try:
            front_end(kafka, "-", options)
        finally:
            stdin.buffer.read()
            feeder.join()


def kit(kafka, path, options):
    kafka.load(path, TOPIC, **options)


def page(kafka, path, options):
    arguments = {"details": True, "load_dump": True, **options}
    response = kafka._call(produce_file, TOPIC, path.name, path.read_bytes(), **arguments)
    print(*json.loads(response.body)["warnings"], sep="\n", file=sys.stderr)


def plain_command(kafka, path, options):
    run(kafka, "produce", TOPIC, path, *_flags(options))


def plain_pipe(kafka, path, options):
    pipe(kafka, path, options, plain_command)


def plain_kit(kafka, path, options):
    kafka.fill(TOPIC, path, **options)


def outcome_of(front_end, path: Path, *, partitions=None, options=(), version=None, prepare=None, project=None):
    """Loads into a topic with `partitions` partitions, or lets the front end create it. `prepare` gets the kit.

    `options` lists switches, or maps options to their values."""
    options = options if isinstance(options, dict) else dict.fromkeys(options, True)
    with captured_notices(), ExitStack() as stack, _listening() as said:
        kafka, has_failed = None, False
        try:
            if front_end in ("project", "clone"):
                project = _declared(path, partitions, options)
                if front_end == "clone":
                    project = _cloned(project, version)
                kafka = stack.enter_context(KafkaBroker(project=project, version=version, settings=SETTINGS))
            else:
                kafka = stack.enter_context(KafkaBroker(project=project, version=version, settings=SETTINGS))
                if partitions:
                    kafka.create_topic(TOPIC, partitions)
                if prepare:
                    prepare(kafka)
                globals()[front_end](kafka, path, options)
        except (Failed, ValueError, ConfigError, KafkaError) as error:
            has_failed = True
            print(error, file=said)
        if kafka is None or TOPIC not in kafka.topics():
            return Outcome({}, {}, said.getvalue(), has_failed)
        return Outcome(by_partition(kafka), kafka.describe_topic(TOPIC).settings, said.getvalue(), has_failed)


def said_by(front_end, kafka, path: Path):
    """Returns the notices and the error for a file. Every front end except a project uses the running kit."""
    if front_end == "project":
        return outcome_of(front_end, path, partitions=1).said
    with _listening() as said:
        try:
            globals()[front_end](kafka, path, {})
        except (Failed, ValueError) as error:
            print(error, file=said)
    return said.getvalue()


def by_partition(kafka):
    partitions = defaultdict(list)
    for record in kafka.records(TOPIC):
        partitions[record.partition].append(NewRecord.of(record))
    return dict(partitions)


def _declared(path, partitions, options):
    lines = [f"[topics.{TOPIC}]", f"records = '{path.name}'"]
    lines += [f"{name} = {json.dumps(value)}" for name, value in options.items()]
    (project := path.with_name("pykbroker.toml")).write_text(
        "\n".join([*lines, f"partitions = {partitions}"] if partitions else lines)
    )
    return project


def _cloned(project, version):
    with KafkaBroker(project=project, version=version, settings=SETTINGS) as source:
        run(source, "clone", project.parent / "clone", "--records", 1000, "--yes")
    return project.parent / "clone" / "pykbroker.toml"


@contextmanager
def _listening():
    """Collects standard error, Python's warnings, the kit's notices and the log."""
    said, logger = io.StringIO(), logging.getLogger("pykbroker")
    with closing(logging.StreamHandler(said)) as handler, redirect_stderr(said), warnings.catch_warnings():
        warnings.simplefilter("always")
        warnings.showwarning = lambda message, *_: print(message, file=said)
        logger.addHandler(handler)
        try:
            with patch("pykbroker.testing.notices.show", lambda notice: print(notice, file=said)):
                yield said
        finally:
            logger.removeHandler(handler)
