"""pykbroker produce: a replacement for kafka-console-producer and kcat -P."""

import os
from argparse import Namespace
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, closing
from functools import cached_property
from itertools import chain, islice
from typing import Any

from pykbroker.cli.client import source, topic_facts
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.destination import RemoteTopic
from pykbroker.cli.client.records.shown_spool import ShownSpool
from pykbroker.cli.client.schema_source import RemoteSchemas
from pykbroker.cli.client.screen import Failure, UsageError, remark
from pykbroker.cli.client.writer import ValueRun
from pykbroker.cli.schemas.types import rules_of
from pykbroker.system.terminal import is_input_typed
from pykbroker.text import words
from pykbroker.workbench.loading.content import Rows
from pykbroker.workbench.serde import partitioners
from pykbroker.workbench.serde.csv_layout.summary import TableSummary
from pykbroker.workbench.serde.data_types import TopicTypes, WriteRules, parse_type
from pykbroker.workbench.serde.encoders import Choice, OptionError, encoders_for_rows
from pykbroker.workbench.serde.framing import frame_of
from pykbroker.workbench.serde.input_file import InputFormat, InputReader, with_common_fields
from pykbroker.workbench.serde.options import COMMAND, ReadOptions
from pykbroker.workbench.serde.record import NewRecord

_MAX_SHOWN_NAMES = 20


def run(kafka: Kafka, options: Namespace) -> None:
    rules, file = rules_of(kafka, options, options.topic), source.Input(options.file)
    reader = _reader(kafka, options, rules, file)
    try:
        common_key = None if options.key is None else reader.encode_key(options.key)
    except ValueError as error:
        raise UsageError(str(error)) from None
    if options.key_type:
        rules = rules._replace(window=TopicTypes(parse_type(options.key_type)).window)
    with closing(_Records(file, reader, options, common_key)) as records:
        rows = Rows(
            records,
            rules,
            COMMAND,
            options.compression or "none",
            extremes=records.extremes,
            placed=[] if options.partition is None else [NewRecord(partition=options.partition)],
            has_event_time=bool(options.timestamp_field),
            is_streamed=not file.is_regular,
        )
        writer = _Topic(kafka, options, rules, records).fill(rows, options.file)
    if reader.table:
        _show_table(reader.table)
    writer.report(options)


def _show_table(table: TableSummary) -> None:
    if table.names:
        shown, others = ", ".join(map(words.name, table.names[:_MAX_SHOWN_NAMES])), table.names[_MAX_SHOWN_NAMES:]
        remark(f"Column names from line {table.header_row}: {shown}{f' and {len(others)} more' if others else ''}")
    counts = {"comment": table.comments, "repeated header": table.repeated_headers}
    if skipped := [words.count(count, kind) for kind, count in counts.items() if count]:
        remark(f"Skipped {words.listed(skipped)}.")


class _Records:
    """The records of the input. A regular file is read once, and kept in a spool if it fits there.

    A pipe can be iterated only once. Plain lines are kept as runs, because that is much faster.
    """

    def __init__(self, file: source.Input, reader: InputReader, options: Namespace, key: bytes | None) -> None:
        self.file, self._reader, self._options, self._key = file, reader, options, key
        self._has_common_fields = key is not None or bool(options.header) or options.partition is not None
        self._stack = ExitStack()
        self._spool = self._stack.enter_context(closing(ShownSpool(is_optional=True)))
        self._has_lines = self._has_only_values = False
        self._piped: Iterator[Any] = iter(())

    def extremes(self) -> Iterable[NewRecord]:
        return self._completed(self._extremes)

    @cached_property
    def _extremes(self) -> list[NewRecord]:
        """Reads all of a file, or the start of a pipe."""
        if not self.file.is_regular:
            return self._start_of_pipe()
        with self.file.opened() as file:
            pieces = self._pieces_of(file)
            if not self._has_lines:
                extremes, self._has_only_values = _extremes_of(self._spool.passing(pieces))
                return extremes
            longest = b""
            for run in pieces:
                self._spool.add(run)
                longest = max(longest, *run[1], key=len)
            return [NewRecord(longest)] if self._spool.size or longest else []

    def _start_of_pipe(self) -> list[NewRecord]:
        if self.file.path == "-" and is_input_typed():
            ending = "Ctrl-C ends it." if self._options.repeat == 1 else "--repeat writes them when the input ends."
            remark(f"Each line that you type is a record. {ending}")
        pieces = self._pieces_of(self._stack.enter_context(self.file.opened()))
        first = list(islice(pieces, 1))
        self._piped = chain(first, pieces)
        return list(islice(self._records_of(first), 1))

    def _pieces_of(self, file: source.File) -> Iterator[Any]:
        """Returns runs of plain lines, or else records."""
        self._has_lines = self._reader.has_plain_lines(file)
        return self._reader.line_runs(file) if self._has_lines else self._reader.records(file)

    def _pieces(self) -> Iterator[Any]:
        if not self.file.is_regular:
            return self._piped
        if self._spool.is_complete:
            return self._spool.blocks() if self._has_lines else iter(self._spool)
        return self._pieces_of(self._stack.enter_context(self.file.opened()))

    def _records_of(self, pieces: Iterable[Any]) -> Iterable[NewRecord]:
        if not self._has_lines:
            return pieces
        return (NewRecord(line, line=number) for first, lines in pieces for number, line in enumerate(lines, first))

    def _completed(self, records: Iterable[NewRecord]) -> Iterable[NewRecord]:
        options = self._options
        if not self._has_common_fields:
            return records
        return with_common_fields(records, self._key, options.header, options.partition)

    def __iter__(self) -> Iterator[NewRecord]:
        return iter(self._completed(self._records_of(self._pieces())))

    def value_runs(self) -> Iterator[ValueRun] | None:
        """Returns the values with their lines, if each record has nothing but a value."""
        if self._has_common_fields:
            return None
        if self._has_lines:
            return ((range(first, first + len(lines)), lines) for first, lines in self._pieces())
        if self.file.is_regular and self._spool.is_complete and self._has_only_values:
            return ((columns[-1], columns[0]) for columns in self._spool.blocks() if columns)
        return None

    def close(self) -> None:
        self._stack.close()


def _extremes_of(records: Iterator[NewRecord]) -> tuple[list[NewRecord], bool]:
    """Returns the largest record, one without a key, the oldest and the newest, and whether all are only values."""
    largest = keyless = oldest = newest = None
    most, low, high, has_only_values = -1, 2**63, -1, True
    for record in records:
        value, key, headers, _, timestamp, _ = record
        if value is None or key is not None or headers or timestamp is not None:
            has_only_values = False
        if key is None:
            keyless = record
        if (size := len(value or b"") + len(key or b"")) > most:
            largest, most = record, size
        if timestamp is not None:
            if timestamp < low:
                oldest, low = record, timestamp
            if timestamp > high:
                newest, high = record, timestamp
    return [record for record in (largest, keyless, oldest, newest) if record], has_only_values


class _Topic(RemoteTopic):
    _key_advice = "Take the keys from a field that is never null with --key FIELD, or from each line with -K SEPARATOR"

    def __init__(self, kafka: Kafka, options: Namespace, rules: WriteRules, records: _Records) -> None:
        super().__init__(kafka, options, options.topic, has_timestamps=bool(options.timestamp_field))
        self._partitioner, self._records = partitioners.chosen(options.partitioner, rules), records

    def write(self, records: Iterable[NewRecord]) -> int:
        options = self._options
        if self.is_new:
            self._announce_creation()
        if options.partition is not None:
            topic_facts.chosen([self._existing], [options.partition])
        if options.repeat > 1 or options.rate is not None:
            records = _paced(records, options)
        with closing(self._start_writer(options.compression, partitioner=self._partitioner)) as writer:
            if records is self._records and (runs := self._records.value_runs()):
                writer.write_values(runs)
            else:
                writer.write(records, is_ready=self._records.file.is_regular and options.rate is None)
        return writer.written


def _paced(records: Iterable[NewRecord], options: Namespace) -> Iterable[NewRecord]:
    from pykbroker.cli.client.records import pacing

    if options.repeat > 1:
        records = pacing.repeated(records, options.repeat)
    return records if options.rate is None else pacing.paced(records, options.rate)


def _reader(kafka: Kafka, options: Namespace, rules: WriteRules, file: source.Input) -> InputReader:
    headers = options.header or ()  # a header can name the schema of bytes that are encoded already
    values = Choice(options.schema, options.message, bool(options.value_type or frame_of(b"", headers)))
    keys = Choice(
        options.key_schema, options.key_message, bool(options.key_type or frame_of(b"", headers, is_key=True))
    )
    has_keys = options.key is not None or bool(options.field or options.separator)
    try:
        reading = ReadOptions.of(options, COMMAND, has_types=True)
    except ValueError as error:
        raise UsageError(str(error)) from None
    form = InputFormat(
        options.file,
        options.input,
        options.field,
        options.separator,
        options.tombstones,
        is_pipe=options.file == "-" and not file.is_regular,
        doubtful_key=os.fsdecode(options.key) if options.key and options.fixed_key is None else None,
    )
    try:
        with closing(RemoteSchemas(kafka, options, options.topic)) as schemas:
            encoders = encoders_for_rows(schemas, rules, values, keys, reading, has_keys=has_keys)
        if options.registry is not None and not (any(encoders) or options.value_type or options.key_type):
            raise UsageError("--registry needs --schema or --key-schema")
        return InputReader(form, reading, *encoders)
    except OptionError as error:
        raise UsageError(str(error)) from None
    except ValueError as error:
        raise Failure(str(error)) from None
