"""pykbroker sql."""

import sys
from argparse import Namespace
from collections import Counter
from collections.abc import Collection, Iterator
from contextlib import ExitStack, closing
from functools import cached_property
from itertools import batched, chain, groupby
from operator import itemgetter
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any

from pykbroker.broker.metadata.topic_names import SCHEMAS_TOPIC
from pykbroker.cli.client import topic_facts
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.reader import Reader
from pykbroker.cli.client.records import bounds
from pykbroker.cli.client.records.window import Window
from pykbroker.cli.client.screen import Failure, remark, table
from pykbroker.cli.common.output import as_json
from pykbroker.cli.common.progress import Stages, shown_if_slow
from pykbroker.cli.schemas.types import types_of
from pykbroker.text import words
from pykbroker.text.escaping import escape_json
from pykbroker.workbench.client import ClientError
from pykbroker.workbench.client.offsets import END, list_offsets
from pykbroker.workbench.schemas.base import Schema
from pykbroker.workbench.serde.data_types import NO_TYPES, TopicTypes
from pykbroker.workbench.serde.framing import SchemaKey
from pykbroker.workbench.serde.position import Position
from pykbroker.workbench.serde.record import Record
from pykbroker.workbench.sql.engine import columns_of, run_query
from pykbroker.workbench.sql.model import (
    LISTED_RECORDS,
    MissingEngine,
    QueryError,
    Result,
    TableSummary,
    UndecodableRecord,
    gaps_of,
)
from pykbroker.workbench.sql.statement import quoted
from pykbroker.workbench.sql.values import json_row, text_of
from pykbroker.workbench.state.model import Topic

if TYPE_CHECKING:
    from pykbroker.cli.schemas.sources import Source

_ISOLATION = "read_committed"
_SHOWN_CHARACTERS = 60  # of a cell on a terminal, except in the last column
_PIPED_ROWS = 2048
_NUMBER_TYPES = ("INT", "INTEGER", "FLOAT", "DOUBLE")


def run(kafka: Kafka, options: Namespace) -> None:
    with TemporaryDirectory(prefix="pykbroker-sql-") as folder, closing(_Topics(kafka, options)) as topics:
        try:
            if options.query is None:
                _list_tables(topics, Path(folder), options)
            else:
                _query(topics, Path(folder), options)
        except UndecodableRecord as error:
            raise Failure(f"{words.ended(error)} --skip-undecodable leaves such records out") from None
        except QueryError as error:
            raise Failure(str(error)) from None


def _query(topics: _Topics, folder: Path, options: Namespace) -> None:
    with ExitStack() as stack:
        with shown_if_slow("Starting the query") as topics.progress:
            query = run_query(topics, options.query, folder=folder, skip_undecodable=options.skip_undecodable)
            result = stack.enter_context(query)
        count = _print_json(result) if options.json else _print_table(result)
    remark(" ".join([f"{words.count(count, 'row')}.", *map(_summary, result.tables)]))
    for gap in gaps_of(result.tables):
        remark(gap)


def _summary(read: TableSummary) -> str:
    tombstones = f" and {words.count(read.tombstones, 'tombstone')}" * bool(read.tombstones)
    return f"Read {words.count(read.records, 'record')}{tombstones} of {words.name(read.topic)}."


def _print_json(result: Result) -> int:
    count = 0
    for row in result.rows:
        count += 1
        sys.stdout.write(escape_json(json_row(result.columns, row)) + "\n")
    return count


def _print_table(result: Result) -> int:
    header = [[column.name for column in result.columns]]
    if sys.stdout.isatty():
        rows = [[*(_cut(_cell(value)) for value in row[:-1]), _cell(row[-1])] for row in result.rows]
        kinds = [column.type for column in result.columns]
        numbers = [at for at, kind in enumerate(kinds) if kind.endswith(_NUMBER_TYPES) or kind.startswith("DECIMAL")]
        table(header + rows, figures=numbers)
        return len(rows)
    count = -1
    for some in batched(chain(header, result.rows), _PIPED_ROWS, strict=False):
        table(list(map(_cell, row)) for row in some)
        count += len(some)
    return count


def _cell(value: Any) -> str:
    return "NULL" if value is None else text_of(value)


def _cut(text: str) -> str:
    return text[:_SHOWN_CHARACTERS] + "..." if len(text) > _SHOWN_CHARACTERS else text


def _list_tables(topics: _Topics, folder: Path, options: Namespace) -> None:
    names = [name for name, topic in topics.known.items() if not topic_facts.is_hidden(topic) and name != SCHEMAS_TOPIC]
    topics.max_offsets = LISTED_RECORDS
    rows, failures = [("TABLE", "COLUMN", "TYPE")], []
    for name in names:
        try:
            columns = columns_of(topics, name, folder=folder)
        except MissingEngine:
            raise
        except (QueryError, Failure, ClientError) as error:  # ACLs may deny reading one topic
            failures.append(f"Cannot list the columns of {words.name(name)}: {words.ended(error)}")
            continue
        if options.json:
            print(as_json({"table": name, "columns": [column._asdict() for column in columns]}))
        rows += [(quoted(name), quoted(column.name), column.type) for column in columns]
    if not options.json and names:
        table(rows)
    for failure in failures:
        remark(failure)
    sample = f"These columns fit the last {LISTED_RECORDS:,} records of each partition. `describe TOPIC` reads all."
    remark(sample if names else "There are no topics.")


class _Topics:
    """The Source of sql/model.py for any Kafka. `max_offsets` limits reading to the end of each partition."""

    def __init__(self, kafka: Kafka, options: Namespace) -> None:
        self.progress: Stages | None = None
        self.max_offsets = sys.maxsize
        self._kafka, self._options = kafka, options
        self._hidden: Counter[str] = Counter()
        self._registry: Source | None = None

    def close(self) -> None:
        if self._registry:
            self._registry.close()

    @cached_property
    def known(self) -> dict[str, Topic]:
        return topic_facts.find(self._kafka)

    def topics(self) -> Collection[str]:
        return self.known.keys()

    def read(self, topics: list[str]) -> Iterator[list[Record]]:
        kafka, start, until = self._kafka, self._options.offset or Position("start"), self._options.until
        partitions = topic_facts.chosen(self.known[name] for name in topics)
        written, ends = list_offsets(kafka, partitions, END), list_offsets(kafka, partitions, END, _ISOLATION)
        stops = bounds.stops_at(kafka, until, ends, _ISOLATION, commits=False) if until else ends
        for partition, end in ends.items():
            self._hidden[partition.topic] += max(0, written[partition] - end) * (stops[partition] == end)
        starts = bounds.starts_at(kafka, start, ends, _ISOLATION)
        starts = {partition: max(offset, stops[partition] - self.max_offsets) for partition, offset in starts.items()}
        window = None
        if until and until.kind == "time":
            window = Window(start.number if start.kind == "time" else None, until.number)
        if self.progress:
            self.progress.begin("offsets", sum(max(0, stops[key] - offset) for key, offset in starts.items()))
        with closing(Reader(kafka, stops, _ISOLATION)) as reader:
            reader.assign(starts)
            while not reader.is_done:
                records = window.select(reader.poll()) if window else reader.poll()
                yield from (list(own) for _, own in groupby(records, itemgetter(0)))
                if self.progress:
                    self.progress.add(reader.passed)
        if self.progress:
            self.progress.begin("Running the query")

    def hidden(self, topic: str) -> int:
        return self._hidden[topic]

    def types(self, topic: str) -> TopicTypes:
        return types_of(self._kafka, self._options, [topic], keys=True, values=True).get(topic, NO_TYPES)

    def schema(self, subject: str, key: SchemaKey) -> Schema:
        from pykbroker.cli.schemas.location import NoRegistry

        try:
            return self._opened().schema(key, subject)
        except NoRegistry as error:  # the data may only look as if it had a schema id
            raise LookupError(str(error)) from None

    def version(self, subject: str, number: int) -> int:
        from pykbroker.workbench.registry.errors import RegistryError
        from pykbroker.workbench.registry.rest import path_of

        try:
            uses = self._opened().get(path_of("schemas", "ids", number, "versions"), deleted=True)
        except RegistryError:  # not every registry has this route, and its ACLs may deny it
            return 0
        return max((int(use["version"]) for use in uses if use["subject"] == subject), default=0)

    def latest_schema(self, subject: str) -> Schema | None:
        from pykbroker.cli.schemas.location import NoRegistry
        from pykbroker.workbench.registry.errors import RegistryError
        from pykbroker.workbench.registry.rest import path_of

        try:
            return self.schema(subject, self._opened().get(path_of("subjects", subject, "versions", "latest"))["id"])
        except NoRegistry, RegistryError:
            return None

    def _opened(self) -> Source:
        from pykbroker.cli.schemas.sources import Source

        self._registry = self._registry or Source(self._kafka, self._options, self._options.timeout)
        return self._registry
