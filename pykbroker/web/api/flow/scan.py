"""LocalBroker a broker: what has changed since the last sample."""

from collections.abc import Callable, Mapping
from math import inf
from secrets import token_hex
from typing import Generic, NamedTuple, TypeVar

import trio

from pykbroker.admin.local_broker import LocalBroker, probe
from pykbroker.coordinator.group.group_types import SHARE
from pykbroker.protocol.messages.describe_share_group_offsets import (
    DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsRequestGroup,
)
from pykbroker.replica.topic_stats import Flow
from pykbroker.web.api.flow.group_state import GroupState, state_of
from pykbroker.web.api.flow.steps import Steps, run

T = TypeVar("T")
# The topic's id, its number of partitions, and number, start, end and bytes of each that the broker leads.
TopicState = tuple[str, int, list[tuple[int, int, int, int]]]
Moved = tuple[str, str, int]  # client id, topic, and records written or bytes fetched since the last sample

_MOST_ROWS = 500  # of each kind in an answer, which becomes JSON in one step
_LEASE = 60.0  # seconds after the last sample for which the broker counts by client
_SHARE_PATIENCE = 1.0  # seconds for the offsets of all share groups, whose keeper may be down
_SHARE_COST = 0.0005  # estimated CPU seconds for a share group's topic, spent in other tasks


class Trouble(NamedTuple):
    """An open warning or error."""

    rule: str
    group: str | None
    topic: str | None
    client: str | None


class Changes(NamedTuple):
    """None stands for a topic or group that is gone. `is_first`: earlier answers no longer count."""

    token: str
    is_first: bool
    has_more: bool
    cost: float
    topics: dict[str, TopicState | None]
    groups: dict[str, GroupState | None]
    written: list[Moved]
    fetched: list[Moved]
    troubles: list[Trouble]


class _Table(Generic[T]):
    def __init__(self, rows_of: Callable[[T], int]) -> None:
        self.known: dict[str, T] = {}
        self.untold: dict[str, T | None] = {}
        self._rows_of = rows_of

    def put(self, name: str, value: T) -> None:
        if self.known.get(name) != value:
            self.known[name] = self.untold[name] = value

    def keep(self, names: list[str]) -> None:
        for name in self.known.keys() - names:
            del self.known[name]
            self.untold[name] = None

    def take(self) -> dict[str, T | None]:
        taken, rows = {}, 0
        while self.untold and rows < _MOST_ROWS:
            name, value = self.untold.popitem()
            taken[name] = value
            rows += 1 + (0 if value is None else self._rows_of(value))
        return taken


class _Clients:
    def __init__(self, amount_of: Callable[[Flow], int]) -> None:
        self.untold: list[Moved] = []
        self._amount_of = amount_of
        self._known: dict[tuple[str, str], tuple[int, int]] | None = None

    def scan(self, flows: Mapping[tuple[str, str], Flow]) -> Steps:
        before, self._known = self._known, {}
        for key, flow in list(flows.items()):
            counts = self._known[key] = self._amount_of(flow), flow.requests
            if before is not None and counts != (old := before.get(key, (0, 0))):
                self.untold.append((*key, max(counts[0] - old[0], 0)))
            yield

    def take(self) -> list[Moved]:
        taken, self.untold = self.untold[:_MOST_ROWS], self.untold[_MOST_ROWS:]
        return taken


class _Scan:
    def __init__(self, inside: LocalBroker) -> None:
        self._broker = inside.broker
        self._client = inside.client
        self._token = token_hex(8)
        self._nursery = inside.nursery
        self._lease = trio.CancelScope()
        self.lock = trio.Lock()
        self._forget()

    def _forget(self) -> None:
        self._topics: _Table[TopicState] = _Table(lambda one: len(one[2]))
        self._groups: _Table[GroupState] = _Table(lambda one: 4 + len(one.members) + 2 * len(one.offsets))
        self._written, self._fetched = _Clients(lambda one: one.records), _Clients(lambda one: one.bytes)

    @property
    def _has_more(self) -> bool:
        return bool(self._topics.untold or self._groups.untold or self._written.untold or self._fetched.untold)

    async def changes(self, token: str) -> Changes:
        if self._lease.deadline == inf:
            self._nursery.start_soon(self._count_clients_while_asked)
        self._lease.deadline = trio.current_time() + _LEASE
        if is_first := token != self._token:
            self._forget()
        self._token = token_hex(8)
        cost = 0.0 if self._has_more else await self._scan()
        taken = self._topics.take(), self._groups.take(), self._written.take(), self._fetched.take()
        events = [] if self._has_more else self._broker.why.open_events()
        troubles = [Trouble(e.rule, e.group, e.topic, e.client) for e in events if e.id and e.level != "info"]
        return Changes(self._token, is_first, self._has_more, cost, *taken, troubles)

    async def _scan(self) -> float:
        shares: dict[str, GroupState] = {}
        writers, readers = self._broker.replicas.stats.watch_clients()
        scans = self._scan_groups(shares), self._scan_topics(), self._written.scan(writers), self._fetched.scan(readers)
        cost = sum([await run(steps) for steps in scans])
        with trio.move_on_after(_SHARE_PATIENCE):
            for name, state in shares.items():
                await self._add_share_offsets(name, state)
                cost += _SHARE_COST * len(state.offsets)
        for name, state in shares.items():
            self._groups.put(name, state)
        return cost

    def _scan_topics(self) -> Steps:
        topics, find = self._broker.image.topics, self._broker.replicas.find
        for name, topic_id, partitions in topics:
            led = [
                (number, one.log.log_start_offset, one.log.high_watermark, one.log.size)
                for number in partitions
                if (one := find(name, number)) and one.is_leader
            ]
            self._topics.put(name, (topic_id.hex(), len(partitions), led))
            yield
        if len(self._topics.known) > len(topics):
            self._topics.keep(topics.names())

    def _scan_groups(self, shares: dict[str, GroupState]) -> Steps:
        runtime, view = self._broker.groups.runtime, self._broker.why.view()
        shards = [runtime.shard(number) for number in runtime.partitions() if runtime.is_active(number)]
        names = [name for shard in shards for name in shard.groups.ids()]
        self._groups.keep(names)
        for name in names:
            if group := view.group(name):
                if (state := state_of(group)).type == SHARE:
                    shares[name] = state
                else:
                    self._groups.put(name, state)
            yield

    async def _add_share_offsets(self, name: str, state: GroupState) -> None:
        asked = DescribeShareGroupOffsetsRequestGroup(group_id=name, topics=None)
        answer = await self._client.ask(DescribeShareGroupOffsetsRequest(groups=[asked]))
        for topic in answer.groups[0].topics:
            rows = [row for row in topic.partitions if not row.error_code and row.start_offset >= 0]
            state.offsets[topic.topic_name] = {row.partition_index: row.start_offset for row in rows}
            state.lags[topic.topic_name] = {row.partition_index: row.lag for row in rows if row.lag >= 0}

    async def _count_clients_while_asked(self) -> None:
        with self._lease:
            await trio.sleep_forever()
        async with self.lock:
            self._broker.replicas.stats.ignore_clients()
            self._token, self._lease = token_hex(8), trio.CancelScope()
            self._forget()


@probe
async def changes(inside: LocalBroker, token: str) -> Changes:
    """`token`: of the last answer. With any other the broker tells everything again."""
    scan = inside.part(_Scan)
    async with scan.lock:
        return await scan.changes(token)
