"""The endpoints that write records. They create no topic."""

from collections.abc import Iterator
from itertools import count, islice
from pathlib import PurePath
from random import randrange
from typing import NamedTuple

from pykbroker.errors import KafkaError
from pykbroker.metadata.topic_names import is_internal
from pykbroker.pending import in_thread
from pykbroker.testing import saved_topic, tables
from pykbroker.testing.inside.writer import batch_of, partition_for, send_batch, size_of
from pykbroker.testing.record import NewRecord
from pykbroker.web.api.endpoint import Site, endpoint
from pykbroker.web.api.records.search import NoSuchTopic
from pykbroker.web.probing.probe import Absent, Inside, probe

_LARGEST_FILE, _MOST_RECORDS = 10_000_000, 200_000
_BATCH_BYTES = 200_000


class Written(NamedTuple):
    partition: int
    offset: int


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
    site: Site,
    topic: str,
    value: bytes | None,
    key: bytes | None = None,
    headers: list[tuple[str, bytes | None]] | None = None,
    partition: int | None = None,
) -> Written:
    """Writes a record with acks=all. A null value is a tombstone. A key chooses the partition as in Java's client."""
    target = await site.brokers.ask_any(target_of, topic)
    [batch] = await in_thread(lambda: list(_batches(target, [NewRecord(value, key, headers, partition)])))
    return Written(batch.partition, await _send(site, target, batch))


@endpoint("POST", "/api/records/produce_file")
async def produce_file(site: Site, topic: str, name: str, content: bytes, key: str = "") -> int:
    """Writes the records of a file, and returns their number. At most 10 MB and 200,000 records.

    `name`, the file's, helps to tell lines of text, JSON, CSV and a saved topic apart. `key` names a field or column.
    Nothing is written of a file that cannot be read.
    """
    if len(content) > _LARGEST_FILE:
        raise ValueError(f"{name} has more than 10 MB: use pykbroker produce")
    target = await site.brokers.ask_any(target_of, topic)
    batches = await in_thread(lambda: list(_batches(target, _read(name, content, key.strip(), len(target.leaders)))))
    written, total = 0, sum(one.records for one in batches)
    for batch in batches:
        try:
            await _send(site, target, batch)
        except (KafkaError, Absent) as error:
            raise LookupError(f"Stopped after {written:,} of {total:,} records: {error}") from error
        written += batch.records
    return written


@probe
async def target_of(inside: Inside, topic: str) -> _Target:
    broker = inside.broker
    if is_internal(topic):
        raise ValueError(f"{topic} is an internal topic, which only the brokers write")
    if (found := broker.image.topics.get(topic)) is None:
        raise NoSuchTopic(topic)
    leaders = [found.partitions[number].leader for number in sorted(found.partitions)]
    return _Target(topic, leaders, broker.dynamic_config.topic_config(topic).max_message_bytes, broker.clock.wall_ms())


@probe
async def append(inside: Inside, topic: str, partition: int, batch: bytes) -> int:
    return (await send_batch(inside.client, topic, partition, batch)).base_offset


async def _send(site: Site, target: _Target, batch: _Batch) -> int:
    if (leader := target.leaders[batch.partition]) < 0:
        raise Absent(f"partition {batch.partition} of {target.topic} has no leader")
    return await site.brokers.ask(leader, append, target.topic, batch.partition, batch.data)


def _read(name: str, content: bytes, key: str, partitions: int) -> list[NewRecord]:
    try:
        records = list(islice(_records_in(name, content, key, partitions), _MOST_RECORDS + 1))
    except ValueError as error:
        raise ValueError(f"{name}: {error}") from None
    if not records:
        raise ValueError(f"{name} holds no records")
    if len(records) > _MOST_RECORDS:
        raise ValueError(f"{name} has more than {_MOST_RECORDS:,} records: use pykbroker produce")
    return records


def _records_in(name: str, content: bytes, key: str, partitions: int) -> Iterator[NewRecord]:
    lines, suffix = tables.lines_in(content), PurePath(name).suffix.lower()
    if f'"{saved_topic.FORMAT}"' in next(filter(str.strip, tables.lines_in(content)), ""):
        if key:
            raise ValueError("a saved topic has its own keys: name no field for the key")
        saved, records = saved_topic.stream(lines)
        return records if saved.partitions == partitions else (one._replace(partition=None) for one in records)
    if key or suffix in tables.SUFFIXES:
        return tables.records_of(lines, suffix, key or None)
    return (NewRecord(line.removesuffix("\n").encode()) for line in lines if line.strip())


def _batches(target: _Target, records: list[NewRecord]) -> Iterator[_Batch]:
    """Each partition keeps the order of its records."""
    partitions, limit = len(target.leaders), target.max_message_bytes
    turns, room = count(randrange(partitions)), [0] * partitions
    groups: dict[int, list[list[NewRecord]]] = {}
    for at, record in enumerate(records, 1):
        number, size = partition_for(target.topic, partitions, record, turns), size_of(record)
        if size > limit and len(batch_of([record], target.now)) > limit:
            which = f"Record {at:,}" if len(records) > 1 else "The record"
            raise ValueError(f"{which} is larger than the topic's max.message.bytes, {limit:,}")
        if size > room[number]:
            groups.setdefault(number, []).append([])
            room[number] = min(_BATCH_BYTES, limit)
        groups[number][-1].append(record)
        room[number] -= size
    for number, some in groups.items():
        yield from (_Batch(number, len(group), batch_of(group, target.now)) for group in some)
