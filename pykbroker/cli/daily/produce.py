"""pykbroker produce: in place of kafka-console-producer and kcat -P."""

import os
import sys
from argparse import Namespace
from collections import deque
from collections.abc import Iterator
from contextlib import closing

from pykbroker.cli.daily import source, topic_facts
from pykbroker.cli.daily.connection import Kafka
from pykbroker.cli.daily.screen import remark
from pykbroker.cli.daily.writer import Writer
from pykbroker.testing import saved_topic, tables
from pykbroker.testing.record import NewRecord


def run(kafka: Kafka, options: Namespace) -> None:
    if source.can_be_read_twice(options.file):
        with source.opened(options.file) as file:
            deque(_read(file, options), maxlen=0)
    with source.opened(options.file) as file, closing(Writer(kafka, options.topic, options.compression)) as writer:
        if options.partition is not None:
            topic_facts.chosen([writer.topic], [options.partition])
        if options.file == "-" and sys.stdin.isatty():
            remark("Each line that you type is a record. Ctrl-C ends it.")
        writer.write(
            NewRecord(one.value, options.key if one.key is None else one.key, options.header, options.partition)
            for one in _read(file, options)
        )
    writer.report(options)
    if options.key and options.file.lower().endswith(tables.SUFFIXES):
        remark(f"All records have the key {os.fsdecode(options.key)!r}; --key FIELD takes each from a field.")


def _read(file: source.File, options: Namespace) -> Iterator[NewRecord]:
    """Values and keys. Raises ValueError."""
    head = file.peek(1)
    if not options.input and head.startswith(f'{{"format": "{saved_topic.FORMAT}"'.encode()):
        raise ValueError("it is a saved topic, which `pykbroker load` brings back")
    suffix = f".{options.input}" if options.input else os.path.splitext(options.file)[1].lower()
    if options.separator or not (options.field or suffix in tables.SUFFIXES):
        yield from _lines(file, options)
        return
    if options.file == "-" and not options.input and head.partition(b"\n")[0].rstrip().endswith(b"}"):
        suffix = ".jsonl"  # the first line of a pipe must not wait for the second
    record = None
    for record in tables.records_of(tables.text_lines(file), suffix, options.field):
        yield record
    if record is None and suffix not in tables.SUFFIXES and head.strip():
        raise ValueError("--key names a field of JSON or CSV, and there is no row; -k gives the key itself")


def _lines(file: source.File, options: Namespace) -> Iterator[NewRecord]:
    for number, line in enumerate(source.plain_lines(file), 1):
        if line and options.separator:
            key, found, value = line.partition(options.separator)
            if not found:
                raise ValueError(f"line {number} has no {os.fsdecode(options.separator)!r} between key and value")
            yield NewRecord(None if options.tombstones and not value else value, key)
        elif line:
            yield NewRecord(line)
