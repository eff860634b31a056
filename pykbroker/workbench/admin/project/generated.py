"""Makes the records of a topic's `generate`. Only a project that has one imports it. Raises ProjectError.

The keys for `keys:` come from the project's own records, and not from a broker, so every start gets the same ones.
"""

import zlib
from collections.abc import Callable, Iterator, Mapping
from graphlib import CycleError, TopologicalSorter
from itertools import islice
from typing import Final

from pykbroker.text import json_text, words
from pykbroker.workbench.generating.generator import Generator, Recipe, key_topics
from pykbroker.workbench.generating.topic_keys import live_keys
from pykbroker.workbench.project.model import Project, ProjectError, RecordsFile
from pykbroker.workbench.project.records import naming
from pykbroker.workbench.registry.content import LATEST
from pykbroker.workbench.registry.errors import RegistryError
from pykbroker.workbench.registry.state import State
from pykbroker.workbench.schemas.base import Schema
from pykbroker.workbench.serde.data_types import NO_TYPES, TopicTypes, WriteRules
from pykbroker.workbench.serde.decoding import Decoded, decode
from pykbroker.workbench.serde.encoders import Encoders
from pykbroker.workbench.serde.framing import SchemaKey
from pykbroker.workbench.serde.options import PROJECT
from pykbroker.workbench.serde.record import NewRecord, Record, name_bytes
from pykbroker.workbench.serde.type_codecs import codec_of

MAX_AGE_MS: Final = 5 * 60_000  # for which checked records are reused, because their times must be recent
_COMPARED_KEYS: Final = 20
_OTHER_TIME_MS: Final = 40_000_000_001  # changes the date, and each part of the time

Readers = Mapping[str, Callable[[], Iterator[NewRecord]]]  # of the topics that are checked already


def filling_order(project: Project) -> list[str]:
    """Returns the topics, each after those that its rules name."""
    files = {name: topic.records for name, topic in project.topics.items() if topic.records and topic.records.generate}
    sources = {name: _sources(file) for name, file in files.items()}
    try:
        ordered = [name for name in TopologicalSorter(sources).static_order() if name in files]
    except CycleError as error:
        cycle = error.args[1][::-1]
        problem = f"the rule for {words.name(sources[cycle[0]][cycle[1]])}: keys: forms the cycle {' -> '.join(cycle)}"
        raise ProjectError(f"{files[cycle[0]].origin}: {problem}. Use another rule for one of those fields") from None
    return [name for name in project.topics if name not in files] + ordered


def _sources(file: RecordsFile) -> dict[str, str]:
    """Returns the topics that the rules name, each with one of those fields."""
    assert file.generate is not None
    with naming(file):
        return {topic: name for name, rule in file.generate.rules.items() for topic in key_topics({name: rule})}


def completed(
    file: RecordsFile, rules: WriteRules, readers: Readers, types: Mapping[str, TopicTypes], registry: State
) -> RecordsFile:
    """Adds the topic's schemas, and the keys that the rules name."""

    def schema_of(key: SchemaKey) -> Schema:
        try:
            return registry.by_id(int(key)).schema
        except RegistryError as error:
            raise LookupError(str(error)) from None

    def keys_of(topic: str) -> bytes:
        declared, codec = types.get(topic, NO_TYPES).key, None
        if declared and declared.kind == "subject" and declared.name in registry.subject_names():
            schema = registry.by_subject(declared.name, declared.version or LATEST).schema
            codec = declared.around(codec_of(schema, declared.message))

        def decoded(record: Record) -> Decoded:
            if codec:
                return Decoded(codec.decode(record.key or b"", as_json=True, is_typed=False).value, codec.format)
            return decode(record.key, record.headers, schema_of, is_key=True, declared=declared)

        stored = (_stored(topic, *each) for each in enumerate(readers[topic]() if topic in readers else ()))
        return json_text.dumps(live_keys(stored, decoded))

    assert file.generate is not None
    with naming(file):
        generate = file.generate._replace(keys={topic: keys_of(topic) for topic in _sources(file)})
    key_schema = rules.key_schema if file.key else file.key_schema
    return file._replace(generate=generate, schema=rules.schema, key_schema=key_schema)


def _stored(topic: str, offset: int, record: NewRecord) -> Record:
    headers = [(name_bytes(name).decode(errors="replace"), value) for name, value in record.headers or ()]
    return Record(topic, record.partition or 0, offset, record.key, record.value, headers, 0)


def records(file: RecordsFile, encoders: Encoders, now: int) -> Iterator[NewRecord]:
    """Yields the records of a completed() file. They differ between starts only in their times."""
    assert file.generate is not None
    rules, total, keys = file.generate
    recipe = Recipe(rules, zlib.crc32(file.topic.encode()), total, file.key)

    def at(time: int) -> Iterator[NewRecord]:
        return Generator(recipe, encoders, lambda topic: json_text.loads(keys[topic]), PROJECT, lambda: time).records()

    with naming(file):
        made = at(now)
        first = list(islice(made, _COMPARED_KEYS))
        # A start that completes an interrupted load must put each record into the same partition.
        if file.key and any(own.key != other.key for own, other in zip(first, at(now - _OTHER_TIME_MS), strict=False)):
            raise ValueError(f"the key {words.name(file.key)} depends on the time, but each start needs the same keys")
        yield from first
        yield from made
