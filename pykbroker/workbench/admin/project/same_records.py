"""Finds whether a loaded topic has the records that its file gives now, after the file or its options have changed.

A load fills an empty topic, so each record's offset follows from its place in the file. Records that applications have
added since do not matter, and neither does a later version of the schema.
"""

from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import Any, NamedTuple

import trio

from pykbroker.record.damage import CorruptBatch
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.project.batches import placed
from pykbroker.workbench.admin.project.ledger import log_of, nearest, producer_id_for, target
from pykbroker.workbench.admin.project.opening import Destination, opened
from pykbroker.workbench.admin.project.schemas import Schemas
from pykbroker.workbench.admin.project.state import Loaded, StartRecords
from pykbroker.workbench.admin.records.loading import limits_of
from pykbroker.workbench.admin.schemas import registry_of
from pykbroker.workbench.project.model import ProjectError
from pykbroker.workbench.registry.content import LATEST
from pykbroker.workbench.registry.errors import RegistryError
from pykbroker.workbench.registry.state import Registered, State
from pykbroker.workbench.registry.transfer.calls import in_memory
from pykbroker.workbench.serde.framing import schema_id
from pykbroker.workbench.serde.record import NewRecord, name_bytes


class Stored(NamedTuple):
    offset: int
    timestamp: int
    key: bytes | None
    value: bytes | None
    headers: list[tuple[bytes, bytes | None]]


class _Partition:
    """Compares the stored records of a partition with those of the file, in their order. Use it in a thread."""

    def __init__(self, read: Callable[[int], tuple[list[Stored], int]]) -> None:
        self._stored = self._records(read)
        self.next = next(self._stored, None)
        self.offset = 0  # of the file's next record
        self._absent_keys: set[bytes | None] = set()

    @staticmethod
    def _records(read: Callable[[int], tuple[list[Stored], int]]) -> Iterator[Stored]:
        offset, reached = -1, 0
        while reached > offset:
            records, reached = read(offset := reached)
            yield from records

    def has(self, record: NewRecord, since: int) -> bool:
        """Returns whether the record may be the next one. If it is absent, is_explained() decides."""
        self.offset += 1
        if self.next is None or self.next.offset >= self.offset:
            if record.value is None and record.key is not None:  # compaction removes a tombstone with its key's records
                self._absent_keys.discard(record.key)
            else:
                self._absent_keys.add(record.key)
            return True
        _, timestamp, *content = self._take(self.next)
        is_on_time = timestamp >= since if record.timestamp is None else timestamp == record.timestamp
        return is_on_time and content == [record.key, record.value, _with_raw_names(record.headers or ())]

    def is_explained(self) -> bool:
        """Returns whether a later record has replaced each absent one, so that compaction can have removed it."""
        while self._absent_keys and self.next is not None:
            self._take(self.next)
        return not self._absent_keys

    def _take(self, stored: Stored) -> Stored:
        if stored.key is not None:
            self._absent_keys.discard(stored.key)
        self.next = next(self._stored, None)
        return stored


def _with_raw_names(headers: Iterable[tuple[str | bytes, bytes | None]]) -> list[tuple[bytes, bytes | None]]:
    return [(name_bytes(name), value) for name, value in headers]


async def has_same_records(cluster: Cluster, identity: str, records: StartRecords, loaded: Loaded) -> bool:
    """Changes nothing in the cluster. Raises KafkaError, BrokerUnavailable."""
    if not loaded.partitions or loaded.records not in (None, records.summary.records):
        return False
    file, name = records.file, records.file.topic
    leaders = (await target(cluster, name)).leaders[: loaded.partitions]
    destination, registry = Destination(len(leaders), *await limits_of(cluster, name)), await _registry_copy(cluster)

    def call(function: Callable[..., Any], number: int, *arguments: int) -> Any:
        leader = leaders[number]
        request = partial(cluster.brokers.call, nearest(cluster, leader), function, leader, name, number, *arguments)
        return trio.from_thread.run(request)

    def compare() -> bool:
        partitions = [_Partition(partial(call, read_stored, number)) for number in range(len(leaders))]
        schemas = _as_at_load(registry, (partition.next for partition in partitions if partition.next))
        content = opened(file, records.saved, destination, lambda _: None, schemas)
        if not all(
            partitions[number].has(record, loaded.since) for number, record in placed(content, file, len(leaders))
        ):
            return False
        # A file that has lost its last records leaves some of the project's after them.
        own = producer_id_for(identity)
        return all(
            call(ends_load, number, partition.offset, own) and partition.is_explained()
            for number, partition in enumerate(partitions)
        )

    try:
        return await trio.to_thread.run_sync(compare)
    except (ProjectError, CorruptBatch):  # the file does not fit the topic or its schemas, or the topic is damaged
        return False


async def _registry_copy(cluster: Cluster) -> State:
    """Returns a copy, because reading a saved topic registers its schemas."""
    try:
        return await (await registry_of(cluster)).read(lambda current: current.copy())
    except RegistryError as error:
        raise BrokerUnavailable(str(error)) from error


def _as_at_load(registry: State, first: Iterable[Stored]) -> Schemas:
    """Returns a registry whose latest versions are those that the first stored records use."""
    used = {schema_id(data) for record in first for data in (record.key, record.value) if data}

    def by_subject(subject: str, version: int) -> Registered:
        asked = registry.by_subject(subject, version)
        if version == LATEST and asked.id not in used:
            for earlier in registry.newest_first(asked.subject):
                if earlier.id in used:
                    return registry.by_subject(subject, earlier.version)
        return asked

    return Schemas(in_memory(registry), by_subject)


@broker_call
async def read_stored(
    local: LocalBroker, leader: int, topic: str, number: int, offset: int
) -> tuple[list[Stored], int]:
    """Returns some records, and the offset to continue at. That is `offset` if there are no more."""
    log = log_of(local, leader, topic, number)
    records, reached = await log.read(max(offset, await log.start()), await log.end())
    return [Stored(*record[:4], _with_raw_names(record.headers)) for record in records], reached


@broker_call
async def ends_load(local: LocalBroker, leader: int, topic: str, number: int, offset: int, producer_id: int) -> bool:
    """Returns whether the partition reaches `offset`, and has no record of the producer from there on."""
    log = log_of(local, leader, topic, number)
    offset, end = max(offset, await log.start()), await log.end()
    return offset == end or (offset < end and await log.producer_at(offset) != producer_id)
