"""Finds what has changed in one broker since the last sample."""

from collections.abc import Callable, Mapping
from math import inf
from secrets import token_hex
from typing import NamedTuple

import trio

from pykbroker.broker.coordinator.group.group_types import SHARE
from pykbroker.broker.replica.topic_stats import Flow
from pykbroker.workbench.admin.groups import with_share_offsets
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.state.groups import coordinated_groups
from pykbroker.workbench.state.model import Group, Offsets
from pykbroker.workbench.state.topics import RecordCounter, led_logs, offsets_of, with_count
from pykbroker.workbench.web.api.flow.steps import Steps, run

# The topic's id, its number of partitions, the offsets of those that the broker leads, and their running counts of
# transaction markers, if they have any.
TopicState = tuple[str, int, dict[int, Offsets], dict[int, int]]
Moved = tuple[str, str, int]  # client id, topic, and records written or bytes fetched since the last sample

_MAX_ROWS = 500  # per kind in one response, because encoding it as JSON blocks the event loop
_MAX_HEADERS = 5_000  # batch headers that one sample may read to count records, which takes about 15 ms
_LEASE = 60.0  # seconds after the last sample until the broker stops counting traffic per client
_SHARE_TIMEOUT = 1.0  # seconds for the offsets of all share groups, whose share coordinator may be down
_SHARE_COST = 0.0005  # estimated CPU seconds that other tasks spend on reading a share group's offsets in one topic


class Trouble(NamedTuple):
    """An open warning or error."""

    rule: str
    group: str | None
    topic: str | None
    client: str | None


class Changes(NamedTuple):
    """A broker's changes since the last sample. None marks a deleted topic or group.
    `is_first`: this starts a full snapshot, which replaces earlier responses.
    `rejected`: the client id, topic and error code of each entry in `written` whose latest batch has failed.
    """

    token: str
    is_first: bool
    has_more: bool
    cost: float
    topics: dict[str, TopicState | None]
    groups: dict[str, Group | None]
    written: list[Moved]
    fetched: list[Moved]
    troubles: list[Trouble]
    rejected: tuple[tuple[str, str, int], ...] = ()


class _Table[T]:
    def __init__(self, rows_of: Callable[[T], int]) -> None:
        self.known: dict[str, T] = {}
        self.unsent: dict[str, T | None] = {}
        self._rows_of = rows_of

    def put(self, name: str, value: T) -> None:
        if self.known.get(name) != value:
            self.known[name] = self.unsent[name] = value

    def keep(self, names: list[str]) -> None:
        for name in self.known.keys() - names:
            del self.known[name]
            self.unsent[name] = None

    def take(self) -> dict[str, T | None]:
        taken, rows = {}, 0
        while self.unsent and rows < _MAX_ROWS:
            name, value = self.unsent.popitem()
            taken[name] = value
            rows += 1 + (0 if value is None else self._rows_of(value))
        return taken


class _Clients:
    def __init__(self, amount_of: Callable[[Flow], int]) -> None:
        self.unsent: list[Moved] = []
        self.errors: dict[tuple[str, str], int] = {}
        self._amount_of = amount_of
        self._known: dict[tuple[str, str], tuple[int, int]] | None = None

    def scan(self, flows: Mapping[tuple[str, str], Flow]) -> Steps:
        before, self._known, self.errors = self._known, {}, {}
        for key, flow in list(flows.items()):
            counts = self._known[key] = self._amount_of(flow), flow.requests
            if before is not None and counts != (old := before.get(key, (0, 0))):
                self.unsent.append((*key, max(counts[0] - old[0], 0)))
                self.errors[key] = flow.error
            yield

    def take(self) -> list[Moved]:
        taken, self.unsent = self.unsent[:_MAX_ROWS], self.unsent[_MAX_ROWS:]
        return taken


class _Scan:
    def __init__(self, local: LocalBroker) -> None:
        self._broker = local.broker
        self._client = local.client
        self._token = token_hex(8)
        self._nursery = local.nursery
        self._lease = trio.CancelScope()
        self.lock = trio.Lock()
        self._forget()

    def _forget(self) -> None:
        self._topics: _Table[TopicState] = _Table(lambda topic: len(topic[2]))
        self._groups: _Table[Group] = _Table(lambda group: 4 + len(group.members) + 2 * len(group.offsets))
        self._written, self._fetched = _Clients(lambda counts: counts.records), _Clients(lambda counts: counts.bytes)

    @property
    def _has_more(self) -> bool:
        return bool(self._topics.unsent or self._groups.unsent or self._written.unsent or self._fetched.unsent)

    async def changes(self, token: str) -> Changes:
        if self._lease.deadline == inf:
            self._nursery.start_soon(self._count_clients_while_asked)
        self._lease.deadline = trio.current_time() + _LEASE
        if is_first := token != self._token:
            self._forget()
        self._token = token_hex(8)
        cost = 0.0 if self._has_more else await self._scan()
        written, errors = self._written.take(), self._written.errors
        taken = self._topics.take(), self._groups.take(), written, self._fetched.take()
        rejected = tuple((client, topic, code) for client, topic, _ in written if (code := errors.get((client, topic))))
        events = [] if self._has_more else self._broker.why.open_events()
        troubles = [Trouble(e.rule, e.group, e.topic, e.client) for e in events if e.id and e.level != "info"]
        return Changes(self._token, is_first, self._has_more, cost, *taken, troubles, rejected)

    async def _scan(self) -> float:
        shares: dict[str, Group] = {}
        writers, readers = self._broker.replicas.stats.watch_clients()
        scans = self._scan_groups(shares), self._scan_topics(), self._written.scan(writers), self._fetched.scan(readers)
        cost = sum([await run(steps) for steps in scans])
        with trio.move_on_after(_SHARE_TIMEOUT):
            for name, state in shares.items():
                shares[name] = await with_share_offsets(self._broker, self._client, state)
                cost += _SHARE_COST * len(shares[name].offsets)
        for name, state in shares.items():
            self._groups.put(name, state)
        return cost

    def _scan_topics(self) -> Steps:
        topics, counter = self._broker.image.topics, RecordCounter(self._broker, _MAX_HEADERS)
        for name, topic_id, partitions in topics:
            known = self._topics.known.get(name)
            earlier = known[2] if known and known[0] == topic_id.hex() else {}
            yield from counter.catch_up(name)
            led, markers = {}, {}
            for number, log in led_logs(self._broker, name):
                led[number] = with_count(log, offsets_of(log, earlier.get(number)))
                if log.producer_state.markers:
                    markers[number] = log.producer_state.markers
                if number not in earlier:
                    log.close_files()  # otherwise sampling would keep a file open for every idle partition
                yield
            count = max(len(partitions), max(led, default=-1) + 1)  # partitions can be added between the steps
            self._topics.put(name, (topic_id.hex(), count, led, markers))
            yield
        if len(self._topics.known) > len(topics):
            self._topics.keep(topics.names())

    def _scan_groups(self, shares: dict[str, Group]) -> Steps:
        names = []
        for view in coordinated_groups(self._broker):
            names.append(view.name)
            if (group := view.describe()).type == SHARE:
                shares[group.name] = group
            else:
                self._groups.put(group.name, group)
            yield
        self._groups.keep(names)

    async def _count_clients_while_asked(self) -> None:
        with self._lease:
            await trio.sleep_forever()
        async with self.lock:
            self._broker.replicas.stats.ignore_clients()
            self._token, self._lease = token_hex(8), trio.CancelScope()
            self._forget()


@broker_call
async def changes(local: LocalBroker, token: str) -> Changes:
    """Returns the changes since the response that carried `token`. Any other token gets a full snapshot."""
    scan = local.part(_Scan)
    async with scan.lock:
        return await scan.changes(token)
