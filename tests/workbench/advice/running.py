"""Gives a case to a front end. Each front end's options come from its own code, and not from FrontEnd."""

import inspect
import json
import os
import re
import sys
import tomllib
from contextlib import ExitStack, contextmanager
from functools import cache, partial
from typing import Any, NamedTuple
from unittest.mock import patch

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.cli import commands
from pykbroker.cli.common.parser import ParserReached
from pykbroker.errors import KafkaError
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.project.lifting import check_new
from pykbroker.workbench.admin.project.preparing import prepare
from pykbroker.workbench.project.configs import assumed_broker
from pykbroker.workbench.project.keys import TOPIC_KEYS
from pykbroker.workbench.project.reader import read_project
from pykbroker.workbench.serde.options import COMMAND, KIT, PAGE, PROJECT
from tests.support.kit_notices import captured_notices
from tests.workbench.advice.case import SUBJECT
from tests.workbench.advice.places import WORKBENCH, spellings
from tests.workbench.loading import front_ends
from tests.workbench.loading.front_ends import SETTINGS, TOPIC, Failed, _listening

_SPELLINGS = {"command": COMMAND, "pipe": COMMAND, "kit": KIT, "page": PAGE, "project": PROJECT}


class Attempt(NamedTuple):
    """`options` are named as the front end names them."""

    front_end: str
    content: str | bytes
    options: dict[str, Any]
    config: dict[str, Any]
    declared: str | None
    loads: bool
    prepare: Any

    def own_name(self, option):
        return _SPELLINGS[self.front_end].name(option).strip("`")

    def changed(self, options):
        return self.with_own({self.own_name(option): value for option, value in options.items()})

    def with_own(self, options):
        return self._replace(options={key: each for key, each in (self.options | options).items() if each is not None})

    @property
    def known_options(self):
        if self.front_end == "kit":
            return inspect.signature(KafkaBroker.load if self.loads else KafkaBroker.fill).parameters
        if self.front_end in ("page", "project"):
            return _form() if self.front_end == "page" else TOPIC_KEYS
        return flags_of("load" if self.loads else "produce")


class Result(NamedTuple):
    said: str
    spelled: list
    has_loaded: bool


def attempts(case):
    """Yields the first attempt in each front end that has the case's options."""
    selects = case.schema and case.declared is None and not case.loads
    for front_end in case.only.split():
        attempt = Attempt(front_end, case.content, {}, case.config, case.declared, case.loads, case.prepare)
        attempt = attempt.changed({"schema": SUBJECT if selects else None} | case.options)
        if attempt.options.keys() <= set(attempt.known_options):
            yield attempt


@cache
def flags_of(command):
    with patch.dict(os.environ, {commands.COMPLETING: "1"}), pytest.raises(ParserReached) as reached:
        commands.run([command, "--help"])
    return reached.value.parser.option_names


@cache
def _form():
    """Returns the fields of the dialog for files, each with the function that converts what the user has typed."""
    script = (WORKBENCH / "web/page/views/topic/produce.js").read_text(encoding="utf-8")
    dialog = script[script.index("function produceFile") :]
    fields = dict.fromkeys(re.findall(r'(?:input|select|oneOf|checkbox)\("(\w+)"', dialog), _unchanged)
    fields |= dict.fromkeys(re.findall(r'(?m)^  (\w+): "', script.partition("SWITCHES")[2].partition("}")[0]), bool)
    chosen = re.findall(r"\$\{prefix\}(\w+)", script)  # by the lists of schemas
    fields |= {prefix + name: _unchanged for name in chosen for prefix in ("", "key_")}
    fields |= dict.fromkeys(re.findall(r'input\("(\w+)", \{ type: "number"', dialog), int)
    return fields | dict.fromkeys(re.findall(r'area\("(\w+)"', dialog), as_list)


def _unchanged(value):
    return value


def as_list(value):
    return value if isinstance(value, list) else [value]


class Bench:
    """Runs the attempts of one case. The command, the kit and the page share a broker."""

    def __init__(self, case, folder, stack):
        self._case, self._folder, self._stack = case, folder, stack
        self._brokers = {}
        self._ready = None  # the broker and the config of a topic that can take the next attempt

    def run(self, attempt):
        path, content = self._folder / self._case.file, attempt.content
        path.write_bytes(content if isinstance(content, bytes) else content.encode())
        if attempt.front_end == "project":
            load = partial(self._check_project, attempt)
        else:
            load = partial(self._load, self._prepared(attempt), path, attempt)
        with _listening() as said, spellings() as spelled:
            try:
                has_loaded = load()
            except (Failed, ValueError, ConfigError, KafkaError) as error:
                has_loaded = False
                print(error, file=said)
        if "save" in self._case.files and content == self._case.files["save"]:
            self._brokers.clear()  # the next attempt must not find the schemas of that file
        return Result(said.getvalue().replace(str(self._folder), ""), spelled, has_loaded)

    def _broker(self, attempt):
        key = None if attempt.declared is None else str(attempt.config)
        if key not in self._brokers:
            project = key and self._project(attempt, {})
            kafka = self._brokers[key] = self._stack.enter_context(KafkaBroker(project=project, settings=SETTINGS))
            if self._case.schema and not project:
                kafka.register_schema(SUBJECT, self._case.schema)
        return self._brokers[key]

    def _prepared(self, attempt):
        case, kafka = self._case, self._broker(attempt)
        if self._ready != (kafka, attempt.config):
            if TOPIC in kafka.topics():
                kafka.delete_topic(TOPIC)
            if case.partitions:
                kafka.create_topic(TOPIC, case.partitions, settings=attempt.config)
            if attempt.prepare:
                attempt.prepare(kafka)
        self._ready = None if case.loads else (kafka, attempt.config)  # a load depends on the topic's records
        return kafka

    def _load(self, kafka, path, attempt):
        options, count = attempt.options, _size(kafka) if self._case.partitions else 0
        if attempt.front_end == "page":
            front_ends.page(kafka, path, {name: _form()[name](value) for name, value in options.items()})
        elif attempt.front_end == "pipe":
            front_ends.pipe(kafka, path, attempt, _command)
        elif attempt.front_end == "command":
            _command(kafka, path, attempt)
        elif attempt.loads:
            kafka.load(path, TOPIC, **options)
        else:
            kafka.fill(TOPIC, path, **options)
        return _size(kafka) > count

    def _check_project(self, attempt):
        """Reads, encodes and validates the records as `up` does. Starting a broker too would take far longer."""
        keys = {"records": self._case.file, "partitions": self._case.partitions} | attempt.options
        config = assumed_broker(project := read_project(self._project(attempt, keys)))
        topic = prepare(project, {}, partial(print, file=sys.stderr), config=config).topics[TOPIC]
        check_new(TOPIC, topic, config)
        return topic.records.summary.records > 0

    def _project(self, attempt, keys):
        lines = []
        if schema := self._case.schema:
            name = "s.proto" if isinstance(schema, str) else "s.json" if "properties" in schema else "s.avsc"
            (self._folder / name).write_text(schema if name == "s.proto" else json.dumps(schema), encoding="utf-8")
            lines += [f"subjects.{SUBJECT if attempt.declared is None else f'{TOPIC}-value'} = '{name}'"]
        configs = {f'config."{name}"': value for name, value in attempt.config.items()}
        keys = tomllib.loads(attempt.declared or "") | keys | configs
        lines += [f"[topics.{TOPIC}]", *(f"{key} = {json.dumps(keys[key])}" for key in keys if keys[key] is not None)]
        (path := self._folder / "pykbroker.toml").write_text("\n".join(lines), encoding="utf-8")
        return path


def _size(kafka):
    return sum(end - start for start, end in kafka.describe_topic(TOPIC).offsets.values())


def _command(kafka, path, attempt):
    words = ["load", path, TOPIC] if attempt.loads else ["produce", TOPIC, path]
    if attempt.loads or "--schema" in attempt.options:
        words += ["--registry", kafka.schema_registry_url]
    for flag, values in attempt.options.items():
        words += [flag if value is True else f"{flag}={value}" for value in as_list(values)]
    front_ends.run(kafka, *words)


@contextmanager
def bench_for(case, folder):
    with captured_notices(), ExitStack() as stack:
        yield Bench(case, folder, stack)
