"""pykbroker consume: a replacement for kafka-console-consumer and kcat -C.

Without -e, it reads added partitions from their start, unless -p is given. It waits for a deleted topic and reads the
new one from its start, and continues where a truncated log differs. With -e, like save, it ignores added partitions,
and fails in the other two cases. It always skips deleted records. Each change that affects it gets a notice.

In a group, it works with the assignors range, roundrobin, sticky, cooperative-sticky and kafkajs's, and with KIP-848
unless `group.consumer.migration.policy` is `disabled`. It pauses all its partitions during a rebalance, and reports how
many partitions other members read. If its output is blocked during a rebalance, it leaves the group until the output
continues.
"""

import json
import sys
from argparse import Namespace
from collections.abc import Iterator
from contextlib import ExitStack, closing
from functools import lru_cache, partial
from itertools import islice
from json.encoder import encode_basestring as quoted
from typing import TYPE_CHECKING

from pykbroker.cli.client import topic_facts
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.reader import Reader
from pykbroker.cli.client.records import bounds
from pykbroker.cli.client.records.origin import OriginFields
from pykbroker.cli.client.records.window import Window
from pykbroker.cli.client.screen import UsageError, remark
from pykbroker.cli.client.template import Column, Template
from pykbroker.cli.common.output import drop_blocked_output, goes_to_file
from pykbroker.cli.common.progress import Progress
from pykbroker.cli.schemas.types import types_of
from pykbroker.text import words
from pykbroker.text.advice import command
from pykbroker.text.escaping import escape_json
from pykbroker.workbench.client.offsets import END, list_offsets
from pykbroker.workbench.serde.framing import FRAME_BYTES
from pykbroker.workbench.serde.json_bytes import bytes_text, headers_text
from pykbroker.workbench.serde.position import Position
from pykbroker.workbench.serde.record import Record
from pykbroker.workbench.serde.shown import TypedKey

if TYPE_CHECKING:
    from pykbroker.cli.client.records.peek import Peek
    from pykbroker.cli.schemas.decoding import Decoder
    from pykbroker.workbench.serde.data_types import TopicTypes
    from pykbroker.workbench.serde.framing import SchemaKey


def run(kafka: Kafka, options: Namespace) -> None:
    peek = None
    if options.peek:
        from pykbroker.cli.client.records.peek import Peek

        peek = Peek(kafka, options.group)
        options.topic = options.topic or peek.topics()
    if options.decode is None:
        has_type = any(text and text.lower() != "none" for text in (options.key_type, options.value_type))
        options.decode = has_type or sys.stdout.isatty()
    decodes, has_key = bool(options.decode or options.where), options.key is not None
    types = types_of(kafka, options, options.topic, keys=decodes or has_key, values=decodes)
    options.keys = _keys(options.key, types) if has_key and types else {}
    if not (decodes or any(isinstance(key, TypedKey) for key in options.keys.values())):
        _consume(kafka, options, None, peek)
        return
    from pykbroker.cli.schemas.decoding import Decoder

    with closing(Decoder(kafka, options, types)) as decoder:
        try:
            _consume(kafka, options, decoder, peek)
        finally:  # also after Ctrl-C
            decoder.report_on_filter(is_final=True)
        decoder.require_all_decoded()


def _keys(key: bytes, types: dict[str, TopicTypes]) -> dict[str, bytes | TypedKey]:
    """Returns -k for each topic with a key type: as it is stored, or as it is decoded if the type cannot encode."""
    from pykbroker.workbench.serde.options import COMMAND
    from pykbroker.workbench.serde.schema_records import stored_key
    from pykbroker.workbench.serde.type_codecs.windows import shown_key

    try:
        return {
            topic: TypedKey(shown_key(own.window, key))
            if own.window and own.has_schema_id
            else stored_key(own, key, COMMAND)
            for topic, (own, _) in types.items()
            if own
        }
    except ValueError as error:
        raise UsageError(f"{error}. `--key-type none` compares the stored bytes") from None


def _consume(kafka: Kafka, options: Namespace, decoder: Decoder | None, peek: Peek | None) -> None:
    isolation = options.isolation_level or kafka.config.get("isolation.level", "read_committed").lower()
    if isolation not in ("read_committed", "read_uncommitted"):
        raise UsageError(f"isolation.level={isolation}: must be read_committed or read_uncommitted")
    partitions = topic_facts.chosen(topic_facts.require(kafka, options.topic), options.partition)
    ends = list_offsets(kafka, partitions, END, isolation)
    until, commits = options.until, bool(options.group and not peek)
    stops = bounds.stops_at(kafka, until, ends, isolation, commits=commits) if until else ends
    if options.exit and isolation == "read_committed":
        topic_facts.remark_on_open_transactions(kafka, [key for key in partitions if stops[key] == ends[key]])
    position = options.offset or Position("start" if options.exit else "end")
    window = None
    if until and until.kind == "time" and not commits:
        window = Window(position.number if position.kind == "time" else None, until.number)
    reset = "latest" if options.group and position.kind == "end" else "earliest"
    with closing(Reader(kafka, stops if options.exit else None, isolation, reset)) as reader, ExitStack() as stack:
        origin = stack.enter_context(closing(OriginFields(kafka, options))) if options.json else None
        reader.on_new_topic = partial(_forget_cluster, decoder, origin)
        reader.takes_new_partitions = not (options.partition or options.exit)
        if decoder and not window and options.key is None:  # a window needs every timestamp, and -k may decode all keys
            reader.use_prefilters(decoder.prefilters(options.topic))
        total = 0
        if commits:
            reader.subscribe(options.group, partitions)
        else:
            starts = peek.starts(position, ends) if peek else bounds.starts_at(kafka, position, ends, isolation)
            reader.assign(starts)
            total = sum(max(0, stops[key] - start) for key, start in starts.items())
        if sys.stderr.isatty() and not options.exit and position.kind == "end":
            how = f"as {words.name(options.group)}" if options.group else "from now on (-o start shows all)"
            remark(f"Reading {words.names(options.topic)} {how}. Ctrl-C ends it.")
        has_bar = bool(total and options.exit and goes_to_file())
        with Progress(total, sys.stderr, "records", is_wanted=has_bar) as bar:
            shown = _format(options, decoder if options.decode else None, origin)
            count = _print_all(reader, options, bar, decoder, window, shown)
    if window and window.too_old and not (options.count or options.where or options.key is not None):
        remark(f"The output has {words.count(window.too_old, 'record')} from before -o, because newer ones came first.")
    has_key = options.key is not None
    if not count and (sys.stderr.isatty() or has_key or (options.where and decoder and not decoder.has_filtered)):
        look = command("groups", [options.group]) if options.group else command("topics", options.topic[:1])
        which = " that match --where" if decoder and decoder.has_filtered else " with this key" if has_key else ""
        remark(f"No records{which} there. {look} shows the offsets.")


def _forget_cluster(decoder: Decoder | None, origin: OriginFields | None) -> None:
    if decoder:
        decoder.forget_schemas()
    if origin:
        origin.refresh()


def _print_all(
    reader: Reader, options: Namespace, bar: Progress, decoder: Decoder | None, window: Window | None, shown: Column
) -> int:
    count, most = 0, options.count or sys.maxsize
    has_key = partial(_has_key, options.keys, TypedKey(options.key or b"") if options.decode else options.key, decoder)
    is_redirected = not (options.json or sys.stdout.isatty())
    hides_tombstones = is_redirected and (not options.format or options.format.hides_tombstones)
    while count < most and not reader.is_done:
        # A consumer in a group commits everything that it has polled, so it must not poll more than it prints.
        records = reader.poll(most - count) if reader.is_member else reader.poll()
        if window:
            records = window.select(records)
        if options.key is not None:
            records = list(filter(has_key, records))
        records = list(islice(filter(decoder.matches, records) if decoder and options.where else records, most - count))
        try:
            count += reader.write_out(records, shown(records), sys.stdout.buffer)
        except KeyboardInterrupt:
            drop_blocked_output()  # a last remark would wait for it
            raise
        if hides_tombstones and (tombstones := [record for record in records if record.value is None]):
            hides_tombstones, (topic, partition, offset, *_) = False, tombstones[0]
            remark(
                f"Tombstones, first at {topic}:{partition}:{offset}, are printed as empty values. "
                "`produce` needs -Z to write them as tombstones."
            )
        bar.add(reader.passed)
        if decoder:
            decoder.report_on_filter(is_idle=not (options.exit or reader.passed))
    return count


def _has_key(
    keys: dict[str, bytes | TypedKey], default: bytes | TypedKey, decoder: Decoder | None, record: Record
) -> bool:
    """Returns whether the record has the key of -k, as it is stored or as it is printed."""
    key = keys.get(record.topic, default)
    if not isinstance(key, TypedKey):
        return record.key == key
    if key.is_stored_as(record.key):
        return True
    decoded = decoder.decoded(record, True) if decoder else None
    return decoded is not None and key.is_decoded_as(decoded[0].encode())


def _format(options: Namespace, decoder: Decoder | None, origin: OriginFields | None) -> Column:
    if origin:
        return partial(_as_json, decoder, origin)
    template: Template = options.format or Template(r"%v\n")
    if decoder:
        template.show_with(decoder.readable)
    return template.for_terminal if sys.stdout.isatty() else template.raw


def _as_json(decoder: Decoder | None, origin: OriginFields, records: list[Record]) -> Iterator[bytes]:
    """Yields lines of JSON. A decoded key or value is JSON data, and key_schema or value_schema has its id."""
    for record in records:
        topic, partition, offset, key, value, headers, timestamp = record
        key_text = value_text = schemas = ""
        # The decoded text is inserted as it is, so that numbers keep their digits.
        if decoder and (decoded := decoder.decoded(record, True)):
            key_text, schemas = decoded[0], _schema_member("key", decoded[1])
        if decoder and (decoded := decoder.decoded(record, False)):
            value_text, schemas = decoded[0], schemas + _schema_member("value", decoded[1])
        header_text, end = headers_text(headers), origin.plain_end
        key_start = key[:FRAME_BYTES] if key and not key[0] else None
        value_start = value[:FRAME_BYTES] if value and not value[0] else None
        if headers and "_schema_id" in header_text:
            end = origin.end(topic, key, value, headers)
        elif key_start or value_start:
            end = origin.cached_end(topic, key_start, value_start)
        line = (
            f'{{"topic": {quoted(topic)}, "partition": {partition}, "offset": {offset}, "timestamp": {timestamp}, '
            f'"key": {key_text or bytes_text(key)}, "value": {value_text or bytes_text(value)}, '
            f'"headers": {header_text}{schemas}'
        )
        yield escape_json(line).encode() + end


@lru_cache
def _schema_member(part: str, schema: SchemaKey | None) -> str:
    return f', "{part}_schema": {json.dumps(schema)}'
