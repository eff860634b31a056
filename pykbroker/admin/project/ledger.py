"""The compacted topic that lists the loads of records files, and the broker calls that find how far a load has got.

It is an ordinary topic, so all nodes share it, and Apache Kafka can open it. A key is `TOPIC_ID begun` or
`TOPIC_ID ended`, and the value is the file's digest. A topic that is created again has a new id, and is loaded again.
"""

from typing import Final, NamedTuple

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.admin.operation import broker_call
from pykbroker.admin.project.state import StartTopic, Warn
from pykbroker.admin.project.topics import create_missing, survey_topics
from pykbroker.admin.records.remote_log import RemoteLog
from pykbroker.admin.records.remote_partitions import log_at
from pykbroker.admin.records.sending import Batch, Target, send, target_of
from pykbroker.admin.topics import topic_id
from pykbroker.controller_link.internal_replicas import KAFKAS_REPLICAS
from pykbroker.ids import TopicPartition
from pykbroker.metadata.topic_names import PROJECT_TOPIC
from pykbroker.serde.batches import batch_of
from pykbroker.serde.record import NewRecord

BEGUN, ENDED = "begun", "ended"
_CONFIG: Final = {"cleanup.policy": "compact"}


class Ledger:
    """The methods raise KafkaError and BrokerUnavailable."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._entries: dict[str, str] = {}
        self._offset = 0

    async def refresh(self) -> None:
        [leader, *_] = (await target(self._cluster, PROJECT_TOPIC)).leaders
        caller = _nearest(self._cluster, leader)
        entries, self._offset = await self._cluster.brokers.call(caller, read_entries, leader, self._offset)
        self._entries |= entries

    def get(self, identity: str, stage: str) -> str | None:
        return self._entries.get(f"{identity} {stage}")

    async def add(self, identity: str, stage: str, digest: str) -> None:
        own = await target(self._cluster, PROJECT_TOPIC)
        record = NewRecord(digest.encode(), f"{identity} {stage}".encode())
        await send(self._cluster, own, Batch(0, [0], batch_of([record], own.now)))


class End(NamedTuple):
    """The end of a partition. `producer_id` is that of its last batch, or None if it has no records."""

    offset: int
    producer_id: int | None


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
    return [await call(_nearest(cluster, leader), read_end, leader, topic, number) for number, leader in leaders]


def _nearest(cluster: Cluster, leader: int) -> int:
    return leader if leader in cluster.brokers.ids else cluster.brokers.ids[0]


def _log(local: LocalBroker, leader: int, topic: str, number: int) -> RemoteLog:
    if leader == local.broker.node_id:
        return RemoteLog(local.client.ask, TopicPartition(topic, number), committed=False)
    return log_at(local, leader, topic, number, committed=False)


@broker_call
async def read_entries(local: LocalBroker, leader: int, offset: int) -> tuple[dict[str, str], int]:
    log, entries = _log(local, leader, PROJECT_TOPIC, 0), {}
    offset, end = max(offset, await log.start()), await log.end()
    while offset < end:
        records, offset = await log.read(offset, end)
        for record in records:
            entries[str(record.key or b"", "latin-1")] = str(record.value or b"", "latin-1")
    return entries, offset


@broker_call
async def read_end(local: LocalBroker, leader: int, topic: str, number: int) -> End:
    log = _log(local, leader, topic, number)
    end = await log.end()
    return End(end, await log.producer_at(end - 1) if end and end > await log.start() else None)
