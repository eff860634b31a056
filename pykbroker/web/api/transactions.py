"""GET /api/transactions: the coordinators' transactions, and the partitions where they block consumers."""

from heapq import nlargest, nsmallest
from operator import attrgetter
from typing import NamedTuple

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.admin.operation import broker_call
from pykbroker.coordinator.transaction.transaction_metadata import (
    IDLE_STATES,
    NEVER_MS,
    STATE_NAMES,
    TransactionMetadata,
)
from pykbroker.ids import TopicPartition
from pykbroker.metadata.topic_names import GROUP_METADATA_TOPIC
from pykbroker.pending import compute, pause_after
from pykbroker.web.api.endpoint import endpoint
from pykbroker.web.api.listing import MAX_ROWS, Listing

_MAX_PARTITIONS = 20
_MAX_HELD = 100


class Transaction(NamedTuple):
    """`age_ms` is null unless a transaction is open; `timeout_ms` is null for a two-phase commit. `partitions` has the
    first 20 of `partition_count`."""

    id: str
    state: str
    producer_id: int
    epoch: int
    coordinator: int
    age_ms: int | None
    timeout_ms: int | None
    partition_count: int
    partitions: list[TopicPartition]


class HeldPartition(NamedTuple):
    """A partition with an open transaction. read_committed consumers stop at `offset`, `records` offsets from the end.
    `transaction` is null if no reachable coordinator knows the producer.
    """

    topic: str
    partition: int
    offset: int
    records: int
    producer_id: int
    transaction: str | None = None


class Transactions(NamedTuple):
    """`held`: the 100 partitions where open transactions hold back most records, regardless of `match`."""

    total: int
    transactions: list[Transaction]
    held: list[HeldPartition]


class Coordinated(NamedTuple):
    total: int
    first: list[Transaction]
    ids: dict[int, str]  # the transactional id of each producer id


@broker_call
async def held_partitions(local: LocalBroker) -> list[HeldPartition]:
    held = []
    for count, partition in enumerate(local.broker.replicas, 1):
        await pause_after(count)
        if partition.is_leader and (oldest := partition.log.producer_state.oldest_open_transaction()):
            (offset, producer_id), (topic, index) = oldest, partition.topic_partition
            if topic != GROUP_METADATA_TOPIC and (records := partition.log.high_watermark - offset) > 0:
                held.append(HeldPartition(topic, index, offset, records, producer_id))
    return _worst(held)


def _worst(held: list[HeldPartition]) -> list[HeldPartition]:
    return nlargest(_MAX_HELD, held, key=attrgetter("records"))


@broker_call
async def coordinated(local: LocalBroker, listing: Listing, producer_ids: list[int]) -> Coordinated:
    runtime = local.broker.transactions.runtime
    # Skip shards that are still loading. transactions.all() would fail because of them.
    known = [one for at in runtime.partitions() if runtime.is_active(at) for one in runtime.shard(at).committed()]
    found, ids = [], {}
    for count, one in enumerate(known, 1):
        await pause_after(count)
        if one.producer_id in producer_ids:
            ids[one.producer_id] = one.transactional_id
        if listing.fits(one.transactional_id, STATE_NAMES[one.state]):
            found.append(one)
    first = await compute(lambda: nsmallest(listing.skip + listing.limit, found, key=_open_first), len(found))
    return Coordinated(len(found), [_described(local, one) for one in first], ids)


def _open_first(one: TransactionMetadata) -> tuple[bool, str]:
    return one.state in IDLE_STATES, one.transactional_id


def _described(local: LocalBroker, one: TransactionMetadata) -> Transaction:
    return Transaction(
        one.transactional_id,
        STATE_NAMES[one.state],
        one.producer_id,
        one.epoch,
        local.broker.node_id,
        None if one.state in IDLE_STATES else max(0, local.broker.clock.wall_ms() - one.start_timestamp),
        None if one.timeout_ms == NEVER_MS else one.timeout_ms,
        len(one.partitions),
        nsmallest(_MAX_PARTITIONS, one.partitions),
    )


@endpoint("GET", "/api/transactions")
async def transactions(cluster: Cluster, match: str = "", skip: int = 0, limit: int = 100) -> Transactions:
    """Lists up to 1,000 transactional ids whose id or state contains `match`. Open transactions come first."""
    listing = Listing(match, skip, limit).checked()
    if skip + limit > MAX_ROWS:
        raise ValueError(f"only the first {MAX_ROWS} transactional ids are listed: narrow the list with a filter")
    held = _worst([one for rows in (await cluster.brokers.call_all(held_partitions)).values() for one in rows])
    answers = (await cluster.brokers.call_all(coordinated, listing, [one.producer_id for one in held])).values()
    if not answers:
        raise BrokerUnavailable("no broker is available at the moment")
    ids = {producer: name for answer in answers for producer, name in answer.ids.items()}
    rows = sorted((one for answer in answers for one in answer.first), key=lambda one: (one.age_ms is None, one.id))
    named = [one._replace(transaction=ids.get(one.producer_id)) for one in held]
    return Transactions(sum(answer.total for answer in answers), listing.cut(rows), named)
