"""Which clients fetch from which partitions.

A fetch names neither group nor member, and comes on another connection than the member's own requests. Its client id
is often shared too. So a connection counts as a member's if it began to fetch a partition after the member had got it.
An older connection is the member's only if the consumer that has joined can have opened it.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Container, Iterable, Iterator, Mapping
from functools import cached_property
from math import inf
from operator import itemgetter
from typing import Any, NamedTuple

from pykbroker.broker.coordinator.group.group_types import SHARE, STREAMS
from pykbroker.broker.dispatch.session import Session
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.requests import Requests
from pykbroker.workbench.admin.local.cluster import LocalCluster, Part
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.state.groups import parse_classic
from pykbroker.workbench.state.model import Group, Member, Offsets

_NOTED_AT_START = (ApiKey.FETCH, ApiKey.SHARE_FETCH, ApiKey.LIST_OFFSETS, ApiKey.FIND_COORDINATOR)
_NOTED_AT_END = (ApiKey.SHARE_FETCH, ApiKey.JOIN_GROUP, ApiKey.SYNC_GROUP, ApiKey.CONSUMER_GROUP_HEARTBEAT)
_OUT_OF_RANGE = -1
_MAX_MEMBERS = 1_000  # members that are remembered per client id
_MAX_CONNECTIONS = 100  # connections that are remembered per client id and partition
FIRST_FETCH_SECONDS = 2.0  # how long a member usually needs to fetch from a partition that it has got
_START_SECONDS = 2.0  # how long a new consumer may need from finding its coordinator to connecting to it


class Tenure(NamedTuple):
    """When a member got its partitions, by name: `first` for the first time, and `held` for those that it has now.

    `is_whole`: the member's joining was seen, so `first` lacks nothing. `changed`: when this was last updated.
    `connected`: when the connection on which it has joined sent its first request.
    """

    group: str
    is_whole: bool
    changed: float
    connected: float
    first: dict[str, float]
    held: dict[str, float]

    def merged(self, other: Tenure) -> Tenure:
        earlier, later = sorted((self, other), key=lambda tenure: tenure.changed)
        return later._replace(is_whole=earlier.is_whole, connected=earlier.connected, first=later.first | earlier.first)

    def since(self, partition: str) -> float:
        """Returns the earliest time at which the member can have fetched the partition."""
        return self.first.get(partition, inf) if self.is_whole else -inf


class Activity(NamedTuple):
    """The requests of one client id. Times are MACHINE.monotonic(), which all processes of a machine share.

    `polled`: the last fetch, by API. `fetched`: the first and the last fetch, by partition name and connection.
    `offsets`: the last fetch offset, by partition name. `listed`: the last ListOffsets, by partition name and
    connection. `looked_up`: the last FindCoordinator, by group. `first_looked_up`: the first request on the connection
    that sent the first FindCoordinator, by group.
    `tenures`, and `sharing`: the last finished ShareFetch, are by member id. `reached`: the offset at which the last
    fetch has left the consumer, by partition name and connection, as far as it is known.
    """

    polled: dict[str, float]
    tenures: dict[str, Tenure]
    fetched: dict[str, dict[str, tuple[float, float]]]
    offsets: dict[str, int]
    sharing: dict[str, float]
    listed: dict[str, dict[str, float]]
    looked_up: dict[str, float]
    first_looked_up: dict[str, float]
    reached: dict[str, dict[str, int]]

    @classmethod
    def empty(cls) -> Activity:
        return cls({}, {}, {}, {}, {}, {}, {}, {}, {})

    def add(self, other: Activity) -> None:
        """Adds what another broker has seen."""
        for own, times in (
            (self.polled, other.polled),
            (self.looked_up, other.looked_up),
            (self.sharing, other.sharing),
        ):
            own.update({key: time for key, time in times.items() if time > own.get(key, -inf)})
        for group, time in other.first_looked_up.items():
            self.first_looked_up[group] = min(time, self.first_looked_up.get(group, inf))
        for partition, lookups in other.listed.items():
            self.listed.setdefault(partition, {}).update(lookups)
        for partition, offsets in other.reached.items():
            self.reached.setdefault(partition, {}).update(offsets)
        for member_id, tenure in other.tenures.items():
            self.tenures[member_id] = self.tenures.get(member_id, tenure).merged(tenure)
        for partition, spans in other.fetched.items():
            known = self.fetched.setdefault(partition, {})
            if partition in other.offsets and _last(spans) > _last(known):
                self.offsets[partition] = other.offsets[partition]
            known.update(spans)

    def without(self, groups: Container[str]) -> Activity:
        """Returns a copy without the lookups of these groups, whose consumers read only other topics."""
        return self._replace(looked_up={group: time for group, time in self.looked_up.items() if group not in groups})

    def of_open(self, connections: Container[str]) -> Activity:
        """Returns a copy in which any other connection still accounts for a rival, but never counts as a member's."""
        return self._counting(lambda _, connection: connection in connections)

    def in_range(self, logs: Mapping[str, Offsets]) -> Activity:
        """Works like of_open(), for the connections whose offset is in the partition's log."""

        def is_in_range(partition: str, connection: str) -> bool:
            offset, log = self.reached.get(partition, {}).get(connection), logs.get(partition)
            return offset is None or log is None or log.start <= offset <= max(log.end, log.log_end)

        return self._counting(is_in_range)

    def _counting(self, counts: Callable[[str, str], bool]) -> Activity:
        fetched = {
            partition: {
                name: (first, last if counts(partition, name) else -inf) for name, (first, last) in spans.items()
            }
            for partition, spans in self.fetched.items()
        }
        return self._replace(fetched=fetched)


def _last(spans: Mapping[str, tuple[float, float]]) -> float:
    return max((last for _, last in spans.values()), default=-inf)


class _Fetch:
    """A Fetch request. Its response may be large, so it is decoded only when a wait needs it."""

    def __init__(self, exchange: LoggedExchange) -> None:
        self._exchange = exchange

    def reached(self, partition: str, offset: int | None) -> int | None:
        """Returns the highest offset that the consumer can have afterwards, or _OUT_OF_RANGE."""
        return offset if self._exchange.ended is None else self._moved.get(partition, offset)

    @cached_property
    def _moved(self) -> dict[str, int]:
        moved: dict[str, int] = {}
        response, name_of = self._exchange.response, self._exchange.rows("Response").topic_name
        for topic in response.responses if response else ():
            for row in topic.partitions:
                name = f"{topic.topic or name_of(topic.topic_id)}-{row.partition_index}"
                if row.error_code == ErrorCode.OFFSET_OUT_OF_RANGE:
                    moved[name] = _OUT_OF_RANGE
                elif row.records:
                    moved[name] = row.high_watermark
        return moved


class Fetches(Part):
    """Observes the requests to the brokers of this process."""

    def __init__(self, kit: LocalCluster) -> None:
        super().__init__(kit)
        self.by_client: dict[str, Activity] = defaultdict(Activity.empty)
        self.sessions: set[Session] = set()  # the connections that have fetched, until the broker closes them
        self.heard: dict[str, Session] = {}  # the connection of the latest heartbeat, by member id
        self._connected: dict[Session, float] = {}  # the first request of each open connection
        # The last fetch and its offset, by client id, partition name and connection.
        self._last: dict[str, dict[str, dict[str, tuple[_Fetch, int | None]]]] = defaultdict(dict)
        requests = kit.part(Requests)
        for exchange in (*requests.kept, *requests.unanswered.values()):
            self._note_connection(exchange)
            self._note(exchange)
        requests.observers.append(self._observe)

    def activity(self, client: str) -> Activity:
        reached: dict[str, dict[str, int]] = {}
        for partition, fetches in self._last[client].items():
            offsets = {name: fetch.reached(partition, offset) for name, (fetch, offset) in fetches.items()}
            reached[partition] = {name: offset for name, offset in offsets.items() if offset is not None}
        # The copy keeps out a fetch that arrives before the caller reads this, because `reached` would lack it.
        fetched = {partition: dict(spans) for partition, spans in self.by_client[client].fetched.items()}
        return self.by_client[client]._replace(fetched=fetched, reached=reached)

    def _note_connection(self, exchange: LoggedExchange) -> None:
        if (session := exchange.session) not in self._connected and not session.has_hung_up:
            self._connected[session] = exchange.began
            session.add_close_listener(lambda: self._forget(session))

    def _forget(self, session: Session) -> None:
        self._connected.pop(session, None)
        self.sessions.discard(session)

    def _observe(self, exchange: LoggedExchange) -> None:
        self._note_connection(exchange)
        if exchange.key in (_NOTED_AT_START if exchange.ended is None else _NOTED_AT_END):
            self._note(exchange)
        if exchange.key in (ApiKey.HEARTBEAT, ApiKey.CONSUMER_GROUP_HEARTBEAT) and (request := exchange.request):
            self.heard[request.member_id] = exchange.session
            if len(self.heard) > _MAX_MEMBERS:
                del self.heard[next(iter(self.heard))]

    def _note(self, exchange: LoggedExchange) -> None:
        if exchange.key not in (*_NOTED_AT_START, *_NOTED_AT_END):
            return
        if (request := exchange.request) is None:
            return
        activity = self.by_client[exchange.client_id or ""]
        connected = self._connected.get(exchange.session, exchange.began)
        if exchange.key == ApiKey.FETCH:
            activity.polled[exchange.api] = exchange.began
            if exchange.session in self._connected:
                self.sessions.add(exchange.session)
            name_of = exchange.rows("Request").topic_name
            offsets: dict[str, int] = {}
            for topic in request.topics:
                name = topic.topic or name_of(topic.topic_id) or ""
                offsets.update({f"{name}-{row.partition}": row.fetch_offset for row in topic.partitions})
            activity.offsets.update(offsets)
            self._note_partitions(exchange, activity, offsets)
        elif exchange.key == ApiKey.SHARE_FETCH:
            activity.polled[exchange.api] = exchange.began
            # Count only finished fetches, because a share group's first fetch sets its start offset.
            if exchange.ended is not None:
                activity.sharing[request.member_id or ""] = exchange.began
        elif exchange.key == ApiKey.LIST_OFFSETS:
            for name in _partition_names(exchange):
                _note_latest(activity.listed.setdefault(name, {}), exchange.session.name, exchange.began)
        elif exchange.key == ApiKey.FIND_COORDINATOR:
            for group in filter(None, (place.group for place in exchange.places)):
                _note_latest(activity.looked_up, group, exchange.began)
                _note_latest(activity.first_looked_up, group, activity.first_looked_up.get(group, connected))
        elif exchange.ended is not None and (response := exchange.response) is not None:
            _note_tenure(exchange, request, response, activity.tenures, connected)

    def _note_partitions(self, exchange: LoggedExchange, activity: Activity, offsets: Mapping[str, int]) -> None:
        fetch, connection, now = _Fetch(exchange), exchange.session.name, exchange.began
        for name in _partition_names(exchange):
            spans = activity.fetched.setdefault(name, {})
            spans[connection] = spans.pop(connection, (now, now))[0], now
            fetches = self._last[exchange.client_id or ""].setdefault(name, {})
            # An incremental fetch leaves out the offsets that have not changed.
            fetches[connection] = fetch, offsets.get(name, fetches.get(connection, (None, None))[1])
            if len(spans) > _MAX_CONNECTIONS:
                oldest = next(iter(spans))
                del spans[oldest], fetches[oldest]


def _note_latest(times: dict[str, float], key: str, time: float) -> None:
    times.pop(key, None)
    times[key] = time
    if len(times) > _MAX_CONNECTIONS:
        del times[next(iter(times))]


def _partition_names(exchange: LoggedExchange) -> Iterator[str]:
    for place in exchange.places:
        if place.topic is not None and place.partition is not None:
            yield f"{place.topic}-{place.partition}"


def _note_tenure(
    exchange: LoggedExchange, request: Any, response: Any, tenures: dict[str, Tenure], connected: float
) -> None:
    """Notes the partitions that a response to JoinGroup, SyncGroup or ConsumerGroupHeartbeat leaves a member with."""
    assert exchange.ended is not None
    names: list[str] = []
    if response.error_code not in (ErrorCode.NONE, ErrorCode.MEMBER_ID_REQUIRED):
        return
    if exchange.key == ApiKey.JOIN_GROUP:
        member_id, is_new = response.member_id, not request.member_id
    elif exchange.key == ApiKey.SYNC_GROUP:
        member_id, is_new = request.member_id, False
        names += map(str, parse_classic(b"", response.assignment)[1])
    else:
        member_id, is_new = response.member_id or request.member_id, request.member_epoch == 0
        if response.assignment is None and not is_new:  # the assignment has not changed
            return
        for entry in response.assignment.topic_partitions if response.assignment else ():
            if (topic := exchange.broker.image.topics.by_id(entry.topic_id)) is not None:
                names += [f"{topic.name}-{number}" for number in entry.partitions]
    before = tenures.pop(member_id, None) or Tenure(request.group_id, is_new, exchange.ended, connected, {}, {})
    held = {name: exchange.ended if is_new else before.held.get(name, exchange.ended) for name in names}
    tenures[member_id] = before._replace(changed=exchange.ended, first=held | before.first, held=held)
    if len(tenures) > _MAX_MEMBERS:
        del tenures[next(iter(tenures))]


@broker_call
async def read_activity(local: LocalBroker, clients: list[str]) -> dict[str, Activity]:
    fetches = LocalCluster.of(local).part(Fetches)
    return {client: fetches.activity(client) for client in clients if client in fetches.by_client}


@broker_call
async def open_connections(local: LocalBroker) -> list[str]:
    return [session.name for session in LocalCluster.of(local).part(Fetches).sessions if not session.has_hung_up]


@broker_call
async def connected_members(local: LocalBroker) -> list[str]:
    return [member for member, session in LocalCluster.of(local).part(Fetches).heard.items() if not session.has_hung_up]


async def activity_of(cluster: Cluster, group: Group) -> dict[str, Activity]:
    """Returns what the clients of the group's members have sent to all brokers, by client id."""
    merged = {member.client: Activity.empty() for member in group.members}
    for reported in (await cluster.brokers.call_all(read_activity, list(merged))).values():
        for client, activity in reported.items():
            merged[client].add(activity)
    return merged


def given_up(group: Group, activities: Mapping[str, Activity]) -> set[str]:
    """Returns the names of the partitions that a current member has had, and that no member has now."""
    tenures = filter(None, (activities[member.client].tenures.get(member.id) for member in group.members))
    owned = {str(partition) for member in group.members for partition in member.partitions}
    return {name for tenure in tenures for name in tenure.first} - owned


def unfetched(
    group: Group, groups: Iterable[Group], activities: Mapping[str, Activity], delay: float = FIRST_FETCH_SECONDS
) -> Iterator[TopicPartition]:
    """Yields the assigned partitions that their member has not fetched since it got them. `groups` has all groups.

    A connection that is older than the assignment counts after `delay` seconds, if it can be the member's.
    """
    other_groups = [other for other in groups if other.name != group.name]
    others = [member for other in other_groups if other.type not in (SHARE, STREAMS) for member in other.members]
    for member in group.members if group.type != STREAMS else ():
        activity = activities[member.client]
        for partition in sorted(member.partitions):
            if group.type == SHARE:
                is_fetched = member.id in activity.sharing
            else:
                rivals = [other for other in others if other.client == member.client and partition in other.partitions]
                unrelated = {
                    other.name for other in other_groups if other.subscribed and partition.topic not in other.topics
                }
                is_fetched = _is_fetched(group, member, partition, rivals, activity.without(unrelated), delay)
            if not is_fetched:
                yield partition


def _is_fetched(
    group: Group, member: Member, partition: TopicPartition, rivals: list[Member], activity: Activity, delay: float
) -> bool:
    """`rivals` are the members of other groups with this client id and partition. Each needs its own connection."""
    name, tenure = str(partition), activity.tenures.get(member.id)
    got = -inf if tenure is None else tenure.held.get(name, inf)
    since, listed = _since(group, member, name, activity), activity.listed.get(name, {})
    has_commit = group.offset(*partition) is not None
    waiting = sorted(
        activity.tenures[other.id].since(name) if other.id in activity.tenures else -inf for other in rivals
    )
    candidates = 0
    for connection, (first, last) in sorted(activity.fetched.get(name, {}).items(), key=itemgetter(1)):
        # A consumer may have fetched the partition before it joined. Once the member's position is settled, by a commit
        # or by this connection's lookup of the offset, such an older connection counts too. A seek sends no request,
        # so a connection that can be the member's also counts once the member has had time to fetch.
        has_sought = last > got + delay and tenure is not None and _can_be_own(first, tenure, activity)
        is_settled = has_commit or got < listed.get(connection, -inf) < last or has_sought
        if last > got and (first > since or is_settled):
            candidates += 1
            if candidates > bisect_left(waiting, first):
                return True
        elif waiting and waiting[0] < first:
            del waiting[0]  # this connection is not the member's, so it accounts for a rival
    return False


def _can_be_own(first: float, tenure: Tenure, activity: Activity) -> bool:
    """Returns whether the member's consumer, and no consumer of another group, was running at the fetch at `first`.

    A consumer may connect to its coordinator only when it subscribes, and may look it up after its first fetch. So it
    has been running since it opened the connection for that lookup.
    """
    other = max((time for group, time in activity.looked_up.items() if group != tenure.group), default=-inf)
    starts = tenure.connected, activity.first_looked_up.get(tenure.group, inf)
    return any(other + _START_SECONDS < start < first for start in starts)


def _since(group: Group, member: Member, partition: str, activity: Activity) -> float:
    """Returns when the member's consumer first got the partition. It may have been a member that has left since."""
    if member.id not in activity.tenures:
        return -inf
    others = {other.id for other in group.members} - {member.id}
    own = (tenure for key, tenure in activity.tenures.items() if tenure.group == group.name and key not in others)
    return min((tenure.since(partition) for tenure in own), default=-inf)
