"""The endpoints that write records. They create no topic."""

import json
from collections.abc import Iterator
from itertools import count
from pathlib import PurePath
from secrets import randbelow
from typing import NamedTuple

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.json_values import to_json
from pykbroker.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.admin.operation import broker_call
from pykbroker.admin.writer import partition_for, send_batch
from pykbroker.errors import KafkaError
from pykbroker.metadata.topic_names import is_internal
from pykbroker.pending import in_thread
from pykbroker.serde import file_records, saved_topic
from pykbroker.serde.batches import batch_of, fitting_batch, size_of
from pykbroker.serde.options import ReadOptions
from pykbroker.serde.record import NewRecord
from pykbroker.serde.text import in_memory, plain_lines, text_lines
from pykbroker.web.api.endpoint import endpoint
from pykbroker.web.api.records.search import NoSuchTopic
from pykbroker.web.messages import Response, json_response

_LARGEST_FILE, _MOST_RECORDS = 10_000_000, 200_000
_MAX_RECORD_BYTES = 200_000_000  # of all records: each row of CSV repeats the column names
_BATCH_BYTES = 200_000


class Written(NamedTuple):
    partition: int
    offset: int


class Produced(NamedTuple):
    """`warnings` has the guesses about the file that may be wrong."""

    records: int
    warnings: list[str]


class _Target(NamedTuple):
    topic: str
    leaders: list[int]
    max_message_bytes: int
    now: int


class _Batch(NamedTuple):
    partition: int
    records: int
    data: bytes


@endpoint("POST", "/api/records/produce")
async def produce_record(
    cluster: Cluster,
    topic: str,
    value: bytes | None,
    key: bytes | None = None,
    headers: list[tuple[str, bytes | None]] | None = None,
    partition: int | None = None,
) -> Written:
    """Writes a record with acks=all. A null value is a tombstone. A key chooses the partition as in Java's client."""
    target = await cluster.brokers.call_any(target_of, topic)
    [batch] = await in_thread(lambda: list(_batches(target, [NewRecord(value, key, headers, partition)])))
    return Written(batch.partition, await _send(cluster, target, batch))


@endpoint("POST", "/api/records/produce_file", int | Produced)
async def produce_file(
    cluster: Cluster,
    topic: str,
    name: str,
    content: bytes,
    key: str = "",
    delimiter: str | None = None,
    header_row: int | None = None,
    encoding: str | None = None,
    details: bool = False,
) -> Response:
    """Writes the records of a file, and returns their number. At most 10 MB and 200,000 records.

    `name` is the file's name, which helps to tell lines of text, JSON, CSV and a saved topic apart. `key` names a field
    or column. Nothing is written of a file that cannot be read.

    `delimiter`, `header_row` (a line number from 1) and `encoding` are guessed if they are null. Guesses that may be
    wrong are listed in the response header Pykbroker-Warnings, as JSON. With `details`, the body has them too.
    """
    if len(content) > _LARGEST_FILE:
        raise ValueError(f"{name} has more than 10 MB: use pykbroker produce")
    warnings: list[str] = []
    options = await in_thread(lambda: ReadOptions(warnings.append, delimiter, header_row, encoding))  # imports a codec
    target = await cluster.brokers.call_any(target_of, topic)
    batches = await in_thread(lambda: _file_batches(target, name, content, key if key.strip() else None, options))
    written, total = 0, sum(one.records for one in batches)
    for batch in batches:
        try:
            await _send(cluster, target, batch)
        except (KafkaError, BrokerUnavailable) as error:
            raise LookupError(f"Stopped after {written:,} of {total:,} records: {error}") from error
        written += batch.records
    headers = (("Pykbroker-Warnings", json.dumps(warnings)),) if warnings else ()
    return json_response(to_json(Produced(written, warnings)) if details else written, headers=headers)


@broker_call
async def target_of(local: LocalBroker, topic: str) -> _Target:
    broker = local.broker
    if is_internal(topic):
        raise ValueError(f"{topic} is an internal topic, which only the brokers write")
    if (found := broker.image.topics.get(topic)) is None:
        raise NoSuchTopic(topic)
    leaders = [found.partitions[number].leader for number in sorted(found.partitions)]
    return _Target(topic, leaders, broker.dynamic_config.topic_config(topic).max_message_bytes, broker.clock.wall_ms())


@broker_call
async def append(local: LocalBroker, topic: str, partition: int, batch: bytes) -> int:
    return (await send_batch(local.client, topic, partition, batch)).base_offset


async def _send(cluster: Cluster, target: _Target, batch: _Batch) -> int:
    if (leader := target.leaders[batch.partition]) < 0:
        raise BrokerUnavailable(f"partition {batch.partition} of {target.topic} has no leader")
    return await cluster.brokers.call(leader, append, target.topic, batch.partition, batch.data)


def _file_batches(target: _Target, name: str, content: bytes, key: str | None, options: ReadOptions) -> list[_Batch]:
    try:
        is_saved = f'"{saved_topic.FORMAT}"' in next(filter(str.strip, text_lines(in_memory(content), options)), "")
        if is_saved and key:
            raise ValueError("a saved topic has its own keys: name no field for the key")
        stream = _saved_records(content, target, options) if is_saved else _records_in(name, content, key, options)
        records = list(_within_limits(stream))
    except ValueError as error:
        raise ValueError(f"{name}: {error}") from None
    if not records:
        raise ValueError(f"{name} holds no records")
    return list(_batches(target, records, may_compress=is_saved))


def _within_limits(records: Iterator[NewRecord]) -> Iterator[NewRecord]:
    size = 0
    for number, record in enumerate(records, 1):
        size += len(record.value or b"") + len(record.key or b"")
        if number > _MOST_RECORDS:
            raise ValueError(f"it has more than {_MOST_RECORDS:,} records: use pykbroker produce")
        if size > _MAX_RECORD_BYTES:
            raise ValueError("its records have more than 200 MB: use pykbroker produce")
        yield record


def _saved_records(content: bytes, target: _Target, options: ReadOptions) -> Iterator[NewRecord]:
    # A saved topic is Unicode, so its encoding is not guessed.
    saved, records = saved_topic.stream(text_lines(in_memory(content), options if options.encoding else None))
    return records if saved.partitions == len(target.leaders) else (one._replace(partition=None) for one in records)


def _records_in(name: str, content: bytes, key: str | None, options: ReadOptions) -> Iterator[NewRecord]:
    file, suffix = in_memory(content), PurePath(name).suffix.lower()
    if key or options.implies_csv or suffix in file_records.SUFFIXES:
        return file_records.records_of(file, suffix, key, options)
    return (NewRecord(line, line=number) for number, line in plain_lines(file, options, keeps_bytes=False))


def _batches(target: _Target, records: list[NewRecord], *, may_compress: bool = False) -> Iterator[_Batch]:
    """Keeps the order of each partition's records. With `may_compress`, compresses a record that is too large."""
    partitions, limit = len(target.leaders), target.max_message_bytes
    turns, room = count(randbelow(partitions)), [0] * partitions
    groups: dict[int, list[list[NewRecord]]] = {}
    for record in records:
        number, size = partition_for(target.topic, partitions, record, turns), size_of(record)
        if size > room[number]:
            groups.setdefault(number, []).append([])
            room[number] = min(_BATCH_BYTES, limit)
        groups[number][-1].append(record)
        room[number] -= size
    for number, some in groups.items():
        for group in some:
            data = fitting_batch(group, target.now, limit) if may_compress else batch_of(group, target.now)
            if len(data) > limit:  # such a record is alone in its batch
                place = f" in line {group[0].line}" if group[0].line else ""
                raise ValueError(f"The record{place} is larger than the topic's max.message.bytes, {limit:,}")
            yield _Batch(number, len(group), data)
