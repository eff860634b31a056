"""pykbroker generate."""

import secrets
from argparse import Namespace
from collections.abc import Iterable, Iterator
from contextlib import closing
from functools import partial
from typing import Any

from pykbroker.cli.client import topic_facts
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.destination import RemoteTopic
from pykbroker.cli.client.schema_source import RemoteSchemas
from pykbroker.cli.client.screen import Failure, UsageError, remark
from pykbroker.cli.schemas.types import rules_of, types_of
from pykbroker.text import words
from pykbroker.text.escaping import escape_json
from pykbroker.workbench.client.offsets import END, START, list_offsets
from pykbroker.workbench.generating.generator import DEFAULT_COUNT, MAX_SEED, Generator, Recipe, first_number
from pykbroker.workbench.generating.rules import Placeholder, parse, parts_of
from pykbroker.workbench.serde import partitioners
from pykbroker.workbench.serde.data_types import TopicTypes, WriteRules, parse_type
from pykbroker.workbench.serde.encoders import Choice, OptionError, encoders_for_rows
from pykbroker.workbench.serde.options import COMMAND, ReadOptions
from pykbroker.workbench.serde.record import NewRecord, Record

_ISOLATION = "read_committed"


def run(kafka: Kafka, options: Namespace) -> None:
    rules = rules_of(kafka, options, options.topic)
    if options.key_type:
        rules = rules._replace(window=TopicTypes(parse_type(options.key_type)).window)
    seed = secrets.randbelow(MAX_SEED) if options.seed is None else options.seed
    count = options.count or (None if options.rate else DEFAULT_COUNT)
    recipe = Recipe(options.rules, seed, count, options.key, _first_number(kafka, options), options.over)
    pace = None
    if options.rate:
        from pykbroker.cli.client.records.pacing import paced

        pace = partial(paced, rate=options.rate)
    try:
        generator = _generator(kafka, options, rules, recipe)
        if recipe.first > 1:
            remark(f"{{n}} starts at {recipe.first}, after the records that {words.name(options.topic)} has had.")
        if options.dry_run or count is None:  # such a run has no summary
            remark(f"The seed is {seed}.{' Ctrl-C ends it.' * (count is None)}")
        if options.dry_run:
            for record in generator.records(pace):
                print(escape_json(generator.shown(record)), flush=bool(pace))
            return
        content = generator.content(rules, pace)
    except OptionError as error:
        raise UsageError(str(error)) from None
    except ValueError as error:
        raise Failure(str(error)) from None
    _Topic(kafka, options, rules).fill(content, None).report(options, {"seed": seed})


def _generator(kafka: Kafka, options: Namespace, rules: WriteRules, recipe: Recipe) -> Generator:
    values = Choice(options.schema, options.message, bool(options.value_type))
    keys = Choice(options.key_schema, options.key_message, bool(options.key_type))
    with closing(RemoteSchemas(kafka, options, options.topic)) as schemas:
        reading = ReadOptions(front_end=COMMAND)
        encoders = encoders_for_rows(schemas, rules, values, keys, reading, has_keys=bool(options.key))
    return Generator(recipe, encoders, partial(_keys_of, kafka, options), COMMAND)


def _first_number(kafka: Kafka, options: Namespace) -> int:
    if not any(Placeholder("n") in parts_of(parse(text)) for text in options.rules.values()):
        return 1
    partitions = topic_facts.chosen(topic_facts.find(kafka, [options.topic]).values())
    starts, ends = (list_offsets(kafka, partitions, at) for at in (START, END))
    return first_number((starts[partition], ends[partition]) for partition in partitions)


def _keys_of(kafka: Kafka, options: Namespace, topic: str) -> list[Any]:
    from pykbroker.cli.client.reader import Reader
    from pykbroker.cli.schemas.decoding import Decoder
    from pykbroker.workbench.generating.topic_keys import live_keys

    def records() -> Iterator[Record]:
        with closing(Reader(kafka, list_offsets(kafka, partitions, END, _ISOLATION), _ISOLATION)) as reader:
            reader.assign(list_offsets(kafka, partitions, START))
            while not reader.is_done:
                yield from reader.poll()

    partitions = topic_facts.chosen(topic_facts.require(kafka, [topic]))
    declared = Namespace(**vars(options) | {"key_type": None, "value_type": None, "where": None})
    with closing(Decoder(kafka, declared, types_of(kafka, declared, [topic], keys=True, values=False))) as decoder:
        return live_keys(records(), partial(decoder.quietly_decoded, is_key=True, is_typed=False))


class _Topic(RemoteTopic):
    _key_advice = "Take the keys from a field that is never null with --key FIELD"

    def __init__(self, kafka: Kafka, options: Namespace, rules: WriteRules) -> None:
        super().__init__(kafka, options, options.topic, has_timestamps=bool(options.over))
        self._partitioner = partitioners.chosen(options.partitioner, rules)

    def write(self, records: Iterable[NewRecord]) -> int:
        if self.is_new:
            self._announce_creation()
        with closing(self._start_writer(None, partitioner=self._partitioner)) as writer:
            writer.write(records, is_ready=self._options.rate is None)
        return writer.written
