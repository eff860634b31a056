"""pykbroker produce: a replacement for kafka-console-producer and kcat -P."""

import os
import sys
from argparse import Namespace
from collections import deque
from collections.abc import Iterator
from contextlib import closing

from pykbroker.cli.client import source, topic_facts
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.screen import UsageError, remark
from pykbroker.cli.client.writer import Writer, before_writing
from pykbroker.serde import file_records, saved_topic
from pykbroker.serde.options import ReadOptions
from pykbroker.serde.record import NewRecord
from pykbroker.serde.text import plain_lines


def run(kafka: Kafka, options: Namespace) -> None:
    reading = _read_options(options)
    if source.can_be_read_twice(options.file):
        with before_writing(), source.opened(options.file) as file:
            deque(_read(file, options, reading), maxlen=0)
    with source.opened(options.file) as file, closing(Writer(kafka, options.topic, options.compression)) as writer:
        if options.partition is not None:
            topic_facts.chosen([writer.topic], [options.partition])
        if options.file == "-" and sys.stdin.isatty():
            remark("Each line that you type is a record. Ctrl-C ends it.")
        writer.write(
            NewRecord(value, options.key if key is None else key, options.header, options.partition, line=line)
            for value, key, _, _, _, line in _read(file, options, reading)
        )
    writer.report(options)
    if options.key and options.file.lower().endswith(file_records.SUFFIXES):
        remark(f"All records have the key {os.fsdecode(options.key)!r}; --key FIELD takes each from a field.")


def _read_options(options: Namespace) -> ReadOptions:
    def warn(message: str) -> None:
        remark(f"Warning: {source.name_of(options.file)}: {message}.")

    try:
        return ReadOptions(warn, options.delimiter, options.header_row, options.encoding, is_command=True)
    except ValueError as error:
        raise UsageError(str(error)) from None


def _read(file: source.File, options: Namespace, reading: ReadOptions) -> Iterator[NewRecord]:
    """Yields the values and keys of the file. Raises ValueError."""
    head = file.peek(1)
    if not options.input and head.startswith(f'{{"format": "{saved_topic.FORMAT}"'.encode()):
        raise ValueError("it is a saved topic, which you can restore with `pykbroker load`")
    suffix = f".{options.input}" if options.input else os.path.splitext(options.file)[1].lower()
    if options.separator or not (options.field or reading.implies_csv or suffix in file_records.SUFFIXES):
        yield from _lines(file, options, reading)
        return
    first_line = head.partition(b"\n")[0].strip()
    is_object = first_line.startswith(b"{") and first_line.endswith(b"}")
    if options.file == "-" and is_object and not options.input and not reading.implies_csv:
        suffix = ".jsonl"  # detecting the format would delay the first line of a pipe until the second arrives
    record = None
    for record in file_records.records_of(file, suffix, options.field, reading):
        yield record
    if record is None and options.field and suffix not in file_records.SUFFIXES and head.strip():
        raise ValueError("--key names a field of JSON or CSV, and there is no row; -k gives the key itself")


def _lines(file: source.File, options: Namespace, reading: ReadOptions) -> Iterator[NewRecord]:
    for number, line in plain_lines(file, reading, keeps_bytes=True, is_literal=options.input == "lines"):
        if options.separator:
            key, found, value = line.partition(options.separator)
            if not found:
                raise ValueError(f"line {number} has no {os.fsdecode(options.separator)!r} between key and value")
            yield NewRecord(None if options.tombstones and not value else value, key, line=number)
        else:
            yield NewRecord(line, line=number)
