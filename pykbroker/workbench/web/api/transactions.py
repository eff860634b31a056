"""GET /api/transactions: the coordinators' transactions, and the partitions where they block consumers."""

from heapq import nlargest, nsmallest
from typing import NamedTuple

from pykbroker.broker.coordinator.transaction.transaction_metadata import (
    IDLE_STATES,
    NEVER_MS,
    STATE_NAMES,
    TransactionMetadata,
)
from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC
from pykbroker.broker.pending import compute, give_way, pause_after
from pykbroker.ids import TopicPartition
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.state.model import Count
from pykbroker.workbench.state.topics import RecordCounter
from pykbroker.workbench.web.api.endpoint import endpoint
from pykbroker.workbench.web.api.listing import MAX_ROWS, Listing

_MAX_PARTITIONS = 20
_MAX_HELD = 100
_MAX_HEADERS = 20_000  # batch headers that one request may read in each broker


class Transaction(NamedTuple):
    """`age_ms` is null unless a transaction is open; `timeout_ms` is null for a two-phase commit. `partitions` has the
    first 20 of `partition_count`.

    `blocks`: the records from its first one on, in all partitions. `groups`: those with offsets in the transaction.
    """

    id: str
    state: str
    producer_id: int
    epoch: int
    coordinator: int
    age_ms: int | None
    timeout_ms: int | None
    partition_count: int
    partitions: list[TopicPartition]
    blocks: Count = Count()
    groups: tuple[str, ...] = ()


class HeldPartition(NamedTuple):
    """A partition with an open transaction. read_committed consumers stop at `offset`, with `records` after it.
    `transaction` is null if no reachable coordinator knows the producer.
    """

    topic: str
    partition: int
    offset: int
    records: Count
    producer_id: int
    transaction: str | None = None


class Transactions(NamedTuple):
    """`held`: the 100 of `held_total` partitions where most records are held back, regardless of `match`."""

    total: int
    transactions: list[Transaction]
    held: list[HeldPartition]
    held_total: int


class Blocked(NamedTuple):
    """The records and groups that open transactions block in one broker. Both are by producer id."""

    worst: list[HeldPartition]
    partitions: int
    records: dict[int, Count]
    groups: dict[int, list[str]]


class Coordinated(NamedTuple):
    total: int
    first: list[Transaction]
    ids: dict[int, str]  # the transactional id of each producer id


@broker_call
async def blocked(local: LocalBroker) -> Blocked:
    held, records, counter = [], dict[int, Count](), RecordCounter(local.broker, _MAX_HEADERS)
    for number, partition in enumerate(local.broker.replicas.awake(), 1):
        await pause_after(number)
        if not partition.is_leader or partition.topic_partition.topic == GROUP_METADATA_TOPIC:
            continue
        if opened := partition.log.producer_state.open_transactions():
            counts = counter.blocked(partition.log, [offset for offset, _ in opened])
            for (_, producer_id), count in zip(opened, counts, strict=True):
                records[producer_id] = Count.total([records.get(producer_id, Count()), count])
            if counts[0].records:
                offset, producer_id = opened[0]
                held.append(HeldPartition(*partition.topic_partition, offset, counts[0], producer_id))
            await give_way()
    runtime, groups = local.broker.groups.runtime, dict[int, list[str]]()
    for number in filter(runtime.is_active, runtime.partitions()):
        for producer_id, name in runtime.shard(number).offsets.pending_groups():
            groups.setdefault(producer_id, []).append(name)
    return Blocked(_worst(held), len(held), records, groups)


def _worst(held: list[HeldPartition]) -> list[HeldPartition]:
    return nlargest(_MAX_HELD, held, key=lambda row: row.records.records)


def _with_blocked(transaction: Transaction, reports: list[Blocked]) -> Transaction:
    producer_id = transaction.producer_id
    return transaction._replace(
        blocks=Count.total(report.records.get(producer_id, Count()) for report in reports),
        groups=tuple(sorted(name for report in reports for name in report.groups.get(producer_id, ()))),
    )


@broker_call
async def coordinated(local: LocalBroker, listing: Listing, producer_ids: list[int]) -> Coordinated:
    runtime = local.broker.transactions.runtime
    # Skip shards that are still loading. transactions.all() would fail because of them.
    known = [
        metadata for at in runtime.partitions() if runtime.is_active(at) for metadata in runtime.shard(at).committed()
    ]
    found, ids = [], {}
    for count, metadata in enumerate(known, 1):
        await pause_after(count)
        if metadata.producer_id in producer_ids:
            ids[metadata.producer_id] = metadata.transactional_id
        if listing.fits(metadata.transactional_id, STATE_NAMES[metadata.state]):
            found.append(metadata)
    first = await compute(lambda: nsmallest(listing.skip + listing.limit, found, key=_open_first), len(found))
    return Coordinated(len(found), [_described(local, metadata) for metadata in first], ids)


def _open_first(metadata: TransactionMetadata) -> tuple[bool, str]:
    return metadata.state in IDLE_STATES, metadata.transactional_id


def _described(local: LocalBroker, metadata: TransactionMetadata) -> Transaction:
    age_ms = metadata.age_ms(local.broker.clock.wall_ms(), local.broker.restored_ms())
    return Transaction(
        metadata.transactional_id,
        STATE_NAMES[metadata.state],
        metadata.producer_id,
        metadata.epoch,
        local.broker.node_id,
        None if metadata.state in IDLE_STATES else age_ms,
        None if metadata.timeout_ms == NEVER_MS else metadata.timeout_ms,
        len(metadata.partitions),
        nsmallest(_MAX_PARTITIONS, metadata.partitions),
    )


@endpoint("GET", "/api/transactions")
async def transactions(cluster: Cluster, match: str = "", skip: int = 0, limit: int = 100) -> Transactions:
    """Lists up to 1,000 transactional ids whose id or state contains `match`. Open transactions come first."""
    listing = Listing(match, skip, limit).checked()
    if skip + limit > MAX_ROWS:
        raise ValueError(f"only the first {MAX_ROWS} transactional ids are listed: narrow the list with a filter")
    reports = list((await cluster.brokers.call_all(blocked)).values())
    held = _worst([row for report in reports for row in report.worst])
    answers = (await cluster.brokers.call_all(coordinated, listing, [row.producer_id for row in held])).values()
    if not answers:
        raise BrokerUnavailable("no broker is available at the moment")
    ids = {producer: name for answer in answers for producer, name in answer.ids.items()}
    rows = sorted((row for answer in answers for row in answer.first), key=lambda row: (row.age_ms is None, row.id))
    named = [row._replace(transaction=ids.get(row.producer_id)) for row in held]
    listed = [_with_blocked(row, reports) for row in listing.cut(rows)]
    total, held_total = sum(answer.total for answer in answers), sum(report.partitions for report in reports)
    return Transactions(total, listed, named, held_total)
