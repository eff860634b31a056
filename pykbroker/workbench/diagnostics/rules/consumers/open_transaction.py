"""A consumer is blocked by a transaction that stays open, and has records of its topic or offsets of its group."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.sentinels import READ_COMMITTED
from pykbroker.text import words
from pykbroker.workbench.diagnostics.error_rows import error_rows
from pykbroker.workbench.diagnostics.fetch_positions import group_of, positions
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.requests import Closed, Peer, SampledRequest, SampledResponse
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.workbench.diagnostics.view import View

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.transaction.transaction_metadata import TransactionMetadata

CERTAIN_AFTER = 5.0


@dataclass
class _Wait:
    """The transaction begins at `offset` of `partition`. If that is in __consumer_offsets, it has the group's offset
    for the partition `pending`."""

    peer: Peer
    partition: TopicPartition
    offset: int
    since: float
    is_certain: bool = False
    group: str | None = None
    transaction: TransactionMetadata | None = None
    pending: TopicPartition | None = None


class OpenTransaction(Rule):
    APIS = (ApiKey.FETCH, ApiKey.OFFSET_FETCH)
    EVENTS = (Closed,)

    def __init__(self) -> None:
        self._waits: Recent[tuple[str, ...], _Wait] = Recent(100)  # by client id, host, topic and any group
        # By topic: the longest wait that did not end in a timeout. Such waits are normal, because some producers commit
        # only once a minute.
        self._usual: Recent[str, float] = Recent()
        # The partitions that were checked since the last sweep, and the open transactions' first offsets in them.
        self._checked: set[TopicPartition] = set()
        self._held: dict[TopicPartition, int] = {}

    def on_request(self, sampled: SampledRequest, view: View) -> Findings:
        if sampled.key != ApiKey.FETCH or sampled.query is None or sampled.query.isolation_level != READ_COMMITTED:
            return ()
        peer, offsets = sampled.peer, positions(sampled, view) or {}
        if not self._checked.issuperset(offsets):
            self._checked.update(offsets)
            self._held.update({tp: first for tp in offsets if (first := _first_held(tp, view)) is not None})
        for partition, offset in offsets.items() if self._held else ():
            first = self._held.get(partition)
            if first is None or offset < first:
                continue
            self._note((peer.client, peer.host, partition.topic), _Wait(peer, partition, first, view.now), view)
        return ()

    def on_response(self, sampled: SampledResponse, view: View) -> Findings:
        if sampled.key == ApiKey.OFFSET_FETCH and (wait := _wait_for_offsets(sampled, view)):
            self._note((wait.peer.client, wait.peer.host, wait.partition.topic, wait.group or ""), wait, view)
        return ()

    def _note(self, key: tuple[str, ...], seen: _Wait, view: View) -> None:
        if (wait := self._waits.get(key)) is None:
            self._waits[key] = seen
        elif not wait.is_certain and (wait.partition, wait.offset) == (seen.partition, seen.offset):
            wait.is_certain = view.now - wait.since >= CERTAIN_AFTER + 2 * self._usual.get(_topic(wait), 0)
            if wait.is_certain:
                wait.group = wait.group or group_of(seen.peer, seen.partition, view)
                wait.transaction = _transaction(wait, view)

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, Closed)
        for key in [key for key, wait in self._waits.items() if wait.peer == event.peer]:
            del self._waits[key]
            yield Over(key)

    def sweep(self, view: View) -> Findings:
        self._checked, self._held = set(), {}
        for key, wait in list(self._waits.items()):
            topic = _topic(wait)
            if not _is_open(wait, view):
                del self._waits[key]
                yield Over(key, is_cured=view.broker.replicas.find(*wait.partition) is not None)
                held = wait.transaction
                if held is None or view.broker.clock.wall_ms() - held.start_timestamp < held.timeout_ms:
                    self._usual[topic] = max(self._usual.get(topic, 0), view.now - wait.since)
            elif wait.is_certain:
                yield Finding(key, _text(wait, view), group=wait.group, topic=topic, client=wait.peer.client)


def _topic(wait: _Wait) -> str:
    return (wait.pending or wait.partition).topic


def _is_open(wait: _Wait, view: View) -> bool:
    if wait.group is None or wait.pending is None:
        return _first_held(wait.partition, view) == wait.offset
    return _first_pending(wait.group, wait.pending, view) == wait.offset


def _wait_for_offsets(sampled: SampledResponse, view: View) -> _Wait | None:
    """Returns a wait if the coordinator has withheld a group's offset, because a transaction may still change it."""
    request = sampled.sampled_request.request
    entry = next((each for each in error_rows(sampled) if each.code == ErrorCode.UNSTABLE_OFFSET_COMMIT), None)
    if request is None or entry is None or entry.within is None or len(request.groups) > 1:
        return None
    group, topic = (request.groups or [request])[0].group_id, entry.topic(view) or ""
    rows = getattr(entry.within, "partitions", ())
    for pending in (TopicPartition(topic, row.partition_index) for row in rows if row.error_code == entry.code):
        if (first := _first_pending(group, pending, view)) is not None:
            peer = sampled.sampled_request.peer
            return _Wait(peer, _log_of(group, view), first, view.now, group=group, pending=pending)
    return None


def _log_of(group: str, view: View) -> TopicPartition:
    return TopicPartition(GROUP_METADATA_TOPIC, view.broker.groups.partition_for(group))


def _first_pending(name: str, partition: TopicPartition, view: View) -> int | None:
    """Returns where the oldest open transaction with the group's offset for `partition` begins in the group's log."""
    group, replica = view.group(name), view.broker.replicas.find(*_log_of(name, view))
    if group is None or replica is None:
        return None
    entries = map(replica.log.producer_state.producers.get, group.shard.offsets.producers(name, partition))
    return min((entry.first_offset for entry in entries if entry and entry.first_offset >= 0), default=None)


def _first_held(partition: TopicPartition, view: View) -> int | None:
    replica = view.broker.replicas.find(*partition)
    if replica is None or replica.log.last_stable_offset >= replica.log.high_watermark:
        return None
    return replica.log.last_stable_offset


def _transaction(wait: _Wait, view: View) -> TransactionMetadata | None:
    """Returns the transaction that blocks the consumer, or None if another broker coordinates it."""
    runtime, replica = view.broker.transactions.runtime, view.broker.replicas.find(*wait.partition)
    for number in filter(runtime.is_active, runtime.partitions()):
        for _, metadata in runtime.shard(number).table.items():
            if replica is not None and wait.partition in metadata.partitions:
                entry = replica.log.producer_state.producers.get(metadata.producer_id)
                if entry is not None and entry.first_offset == wait.offset:
                    return metadata
    return None


def _text(wait: _Wait, view: View) -> str:
    from pykbroker.broker.coordinator.transaction.transaction_metadata import NEVER_MS

    description, limit = "an open transaction", ""
    if (held := wait.transaction) is not None:
        description = f"the open transaction of {words.name(held.transactional_id)}"
        if held.timeout_ms != NEVER_MS:
            timeout = words.duration(held.timeout_ms / 1000)
            limit = f"; the broker aborts it at its first check after {timeout} (transaction.timeout.ms)"
    reason = "(isolation.level=read_committed)"
    if wait.group is not None and wait.pending is not None:
        reason = f"to end, because it has an offset of group {words.name(wait.group)} (UNSTABLE_OFFSET_COMMIT)"
    topic, number = wait.pending or wait.partition
    return (
        f"{words.client(wait.peer.client, wait.peer.host)} has waited {words.duration(view.now - wait.since)} at "
        f"{words.name(topic)}-{number} for {description} {reason}. "
        f"Commit or abort the transaction{limit}.{_if_hanging(wait, view)}"
    )


def _if_hanging(wait: _Wait, view: View) -> str:
    """Returns the remedy for a transaction that no coordinator will end, unless this broker's coordinator knows it."""
    if wait.transaction is not None:
        return ""
    tool = "kafka-transactions.sh --bootstrap-server HOST:PORT"
    where = f"--topic {wait.partition.topic} --partition {wait.partition.partition}"
    return (
        f" If `{tool} find-hanging {where} --max-transaction-timeout 0` lists it, its coordinator has lost it, as "
        f"after a power failure, and no timeout ends it. Then run `{tool} abort {where} --start-offset {wait.offset}`."
    )
