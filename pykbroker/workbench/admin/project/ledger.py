"""The compacted topic that lists the loads of records files, and the broker calls that find how far a load has got.

It is an ordinary topic, so all nodes share it, and Apache Kafka can open it. A key is `TOPIC_ID begun` or
`TOPIC_ID ended`. The value is the file's digest, which `begun` follows with the number of partitions. A topic that is
created again has a new id, and is loaded again.
"""

import hashlib
from collections.abc import Mapping
from itertools import count
from typing import Final, NamedTuple

from pykbroker.broker.controller_link.internal_replicas import KAFKAS_REPLICAS
from pykbroker.broker.metadata.topic_names import PROJECT_TOPIC
from pykbroker.ids import TopicPartition
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.project.state import Loaded, StartTopic, Warn
from pykbroker.workbench.admin.project.topics import create_missing, survey_topics
from pykbroker.workbench.admin.records.remote_log import RemoteLog
from pykbroker.workbench.admin.records.remote_partitions import log_at
from pykbroker.workbench.admin.records.sending import Target, encode_batches, leaders_of, send, target_of
from pykbroker.workbench.admin.topics import topic_id
from pykbroker.workbench.registry.claims import producer_id_at
from pykbroker.workbench.registry.store import TailPosition
from pykbroker.workbench.serde.record import NewRecord

BEGUN, ENDED = "begun", "ended"
_CONFIG: Final = {"cleanup.policy": "compact"}


class Note(NamedTuple):
    text: str
    timestamp: int


class Ledger:
    """The methods raise KafkaError and BrokerUnavailable."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._entries: dict[str, Note] = {}
        self._offset = 0

    async def refresh(self) -> None:
        [leader, *_] = (await target(self._cluster, PROJECT_TOPIC)).leaders
        caller = nearest(self._cluster, leader)
        entries, self._offset = await self._cluster.brokers.call(caller, read_entries, leader, self._offset)
        self._entries |= entries

    def get(self, identity: str, stage: str) -> str | None:
        note = self._entries.get(f"{identity} {stage}")
        return note.text if note else None

    def loaded(self, identity: str) -> Loaded | None:
        """Returns the load that has ended."""
        if (digest := self.get(identity, ENDED)) is None:
            return None
        plan, since = self._entries.get(f"{identity} {BEGUN}", Note("", 0))
        return Loaded(digest, int(plan.partition(" ")[2] or 0), since)

    async def add(self, stage: str, digests: Mapping[str, str]) -> None:
        """Notes the digests, which are by topic id."""
        if digests:
            own = await target(self._cluster, PROJECT_TOPIC)
            records = [
                NewRecord(text.encode(), f"{identity} {stage}".encode(), None, 0) for identity, text in digests.items()
            ]
            for batch in encode_batches(own, records, count()):
                await send(self._cluster, own, batch)


class End(NamedTuple):
    """The end of a partition. `producer_id` is that of its last batch, or None if it has no records."""

    offset: int
    producer_id: int | None


def producer_id_for(identity: str) -> int:
    """Returns the producer id with which all nodes load the topic that has this id."""
    return producer_id_at(TailPosition(identity, 0, 0))


async def ensure_compacted(cluster: Cluster, name: str, warn: Warn) -> None:
    """Creates the topic of the ledger or the registry, unless it exists."""
    survey = await cluster.brokers.call_any(survey_topics, [name])
    if not survey.existing:
        topic = StartTopic("the project", 1, min(survey.brokers, KAFKAS_REPLICAS), _CONFIG)
        await create_missing(cluster, {name: topic}, warn)


async def identity_of(cluster: Cluster, topic: str) -> str:
    if (identity := await cluster.brokers.call_any(topic_id, topic)) is None:
        raise BrokerUnavailable(f"the topic {topic} was deleted")
    return identity


async def target(cluster: Cluster, topic: str) -> Target:
    """Returns the topic for writing. Raises BrokerUnavailable unless each partition has a leader."""
    found = await cluster.brokers.call_any(target_of, topic)
    if found is None or min(found.leaders) < 0:
        raise BrokerUnavailable(f"a partition of {topic} has no leader")
    return found


async def ends_of(cluster: Cluster, topic: str) -> list[End]:
    leaders = enumerate((await target(cluster, topic)).leaders)
    call = cluster.brokers.call
    return [await call(nearest(cluster, leader), read_end, leader, topic, number) for number, leader in leaders]


async def end_offsets(cluster: Cluster, topic: str) -> list[int]:
    """Returns the offsets of ends_of(), with one call for each leader."""
    if not (leaders := await cluster.brokers.call_any(leaders_of, topic)) or min(leaders) < 0:
        raise BrokerUnavailable(f"a partition of {topic} has no leader")
    offsets: dict[int, int] = {}
    for leader in set(leaders):
        numbers = [number for number, own in enumerate(leaders) if own == leader]
        found = await cluster.brokers.call(nearest(cluster, leader), read_end_offsets, leader, topic, numbers)
        offsets.update(zip(numbers, found, strict=True))
    return [offsets[number] for number in range(len(leaders))]


async def content_digest(cluster: Cluster, topic: str) -> str:
    """Returns a digest of the records in the topic's first partition."""
    [leader, *_] = (await target(cluster, topic)).leaders
    return await cluster.brokers.call(nearest(cluster, leader), read_digest, leader, topic)


def nearest(cluster: Cluster, leader: int) -> int:
    return leader if leader in cluster.brokers.ids else cluster.brokers.ids[0]


def log_of(local: LocalBroker, leader: int, topic: str, number: int) -> RemoteLog:
    if leader == local.broker.node_id:
        return RemoteLog(local.client.ask, TopicPartition(topic, number), committed=False)
    return log_at(local, leader, topic, number, committed=False)


@broker_call
async def read_entries(local: LocalBroker, leader: int, offset: int) -> tuple[dict[str, Note], int]:
    log, entries = log_of(local, leader, PROJECT_TOPIC, 0), {}
    offset, end = max(offset, await log.start()), await log.end()
    while offset < end:
        records, offset = await log.read(offset, end)
        for record in records:
            entries[str(record.key or b"", "latin-1")] = Note(str(record.value or b"", "latin-1"), record.timestamp)
    return entries, offset


@broker_call
async def read_end(local: LocalBroker, leader: int, topic: str, number: int) -> End:
    log = log_of(local, leader, topic, number)
    end = await log.end()
    return End(end, await log.producer_at(end - 1) if end and end > await log.start() else None)


@broker_call
async def read_end_offsets(local: LocalBroker, leader: int, topic: str, numbers: list[int]) -> list[int]:
    offsets = []
    for number in numbers:
        own = local.broker.replicas.find(topic, number)
        # ListOffsets waits for a new leader whose high watermark lags, but it costs too much for each partition.
        if own is not None and own.is_leader and own.log.high_watermark == own.log.log_end_offset:
            offsets.append(own.log.high_watermark)
        else:
            offsets.append(await log_of(local, leader, topic, number).end())
    return offsets


@broker_call
async def read_digest(local: LocalBroker, leader: int, topic: str) -> str:
    log, digest = log_of(local, leader, topic, 0), hashlib.sha256()
    offset, end = await log.start(), await log.end()
    while offset < end:
        records, offset = await log.read(offset, end)
        for part in (part for record in records for part in (record.key, record.value)):
            digest.update(b"-" if part is None else b"%d:%b" % (len(part), part))
    return digest.hexdigest()
