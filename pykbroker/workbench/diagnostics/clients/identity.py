"""Decides whose connection it is, for the rules, the account and the page. Sans-I/O.

A client has several connections, which share only its client id, host, user and software. Many clients keep their
library's default id. So connections are joined only if a member id, a transactional id, or their times and partitions
link them. If a connection fits several clients, those become one entry that says how many clients it has.

A Fetch names no group. Owners finds the consumer that a connection fetches for, and find_clients() builds on that.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from heapq import heappop, heappush
from itertools import accumulate, chain
from math import inf
from typing import Final, NamedTuple

from pykbroker.events.history import PartitionName
from pykbroker.workbench.diagnostics.clients.model import Connection, MembershipFacts, closing_time
from pykbroker.workbench.state.model import Group

STARTING_SECONDS: Final = 2.0  # the longest pause between the connections of a client that starts
MAX_START_SECONDS: Final = 10.0  # from the assignment or OffsetFetch to the first Fetch
MAX_COMPARED: Final = 300  # connections with one id, because comparing them takes quadratic time
_CLOCK_ERROR_SECONDS: Final = 0.01  # between the brokers of one machine


class Consumer(NamedTuple):
    """The activity of one connection in a group. `looked_up` has the time of each partition's first OffsetFetch.

    `connection` is any key that the caller chooses. `left_at` is infinite until it leaves the group or closes.
    """

    connection: Hashable
    group: str
    member_id: str
    opened_at: float
    left_at: float
    looked_up: Mapping[PartitionName, float]
    assigned: Collection[PartitionName]
    assigned_at: float | None
    committed: Collection[PartitionName]

    def got_at(self, partition: PartitionName) -> float:
        """Returns when it got the partition, or infinity if only a commit shows that it has it."""
        if partition in self.looked_up:
            return self.looked_up[partition]
        return (self.assigned_at or -inf) if partition in self.assigned else inf


class Reader(NamedTuple):
    """A connection that fetches. `closed_at` is infinite while it is open."""

    connection: Hashable
    broker: int
    closed_at: float
    sought_groups: Collection[str]


_Fetch = tuple[float, Reader]  # a connection's first fetch of a partition


@dataclass(eq=False, slots=True)
class _Claim:
    """The connections of a consumer that has a partition, or those of `count` consumers that cannot be told apart.

    `readers` counts the connections that have fetched for it. `closings` is a heap of when the open ones close.
    """

    consumers: list[Consumer]
    groups: set[str]
    got_at: float
    left_at: float
    closings: list[float]
    count: int = 1
    readers: int = 0

    def fits(self, reader: Reader) -> bool:
        return not reader.sought_groups or not self.groups.isdisjoint(reader.sought_groups)

    def rank(self, time: float) -> tuple[bool, bool]:
        """A consumer that has just started fits best, then one that has never fetched, then one that reconnects."""
        is_waiting = self.readers < self.count
        return is_waiting, is_waiting and time - self.got_at <= MAX_START_SECONDS


class Owners:
    """Matches fetching connections to the consumers with the same client id, host and user.

    A consumer fetches a partition after it has got it, and on one connection to a broker at a time.
    Each partition is matched once, when it is first needed.
    """

    def __init__(self, consumers: Iterable[Consumer]) -> None:
        self._consumers: dict[PartitionName, list[Consumer]] = defaultdict(list)
        self._left_at: dict[Hashable, float] = {}  # when the last connection of each member left
        for each in consumers:
            self._left_at[_member(each)] = max(each.left_at, self._left_at.get(_member(each), -inf))
            for partition in {*each.looked_up, *each.assigned, *each.committed}:
                self._consumers[partition].append(each)
        self._fetches: dict[tuple[int, PartitionName], list[_Fetch]] = defaultdict(list)  # by broker and partition
        self._first: dict[Hashable, tuple[int, PartitionName]] = {}
        self._matched: dict[tuple[int, PartitionName], dict[Hashable, _Claim]] = {}

    def add(self, reader: Reader, started_at: Mapping[PartitionName, float]) -> None:
        """Adds a connection, with the time of its first fetch of each partition."""
        for partition, time in started_at.items():
            self._fetches[reader.broker, partition].append((time, reader))
            self._matched.pop((reader.broker, partition), None)
        if started_at:
            self._first[reader.connection] = reader.broker, min(started_at, key=started_at.__getitem__)

    def has_reader(self, connection: Hashable) -> bool:
        return connection in self._first

    def consumers_of(self, connection: Hashable) -> list[Consumer]:
        """Returns the consumers that a connection may fetch for, judged by its first partition."""
        claim = self._match(*self._first[connection]).get(connection) if self.has_reader(connection) else None
        return [] if claim is None else claim.consumers

    def group_of(self, connection: Hashable, partition: PartitionName) -> str | None:
        """Returns the group that a reader fetches a partition for, if exactly one fits."""
        broker, first = self._first[connection]
        claim = self._match(broker, first).get(connection)
        # The first partition usually decides, but consumers of several groups may share a connection.
        if claim is None or len(claim.groups) > 1 or all(each.got_at(partition) == inf for each in claim.consumers):
            claim = self._match(broker, partition).get(connection) or claim
        return next(iter(claim.groups)) if claim and len(claim.groups) == 1 else None

    def _match(self, broker: int, partition: PartitionName) -> dict[Hashable, _Claim]:
        if (key := (broker, partition)) not in self._matched:
            claims, fetches = self._claims(partition), sorted(self._fetches[key], key=lambda fetch: fetch[0])
            matched = _match_in_order(claims, fetches)
            # A consumer that chooses its own offset may contact its group only after its first fetch.
            late = [
                claim
                for claim in claims
                if not claim.readers
                and any(not each.member_id or partition in each.committed for each in claim.consumers)
            ]
            unmatched = [fetch for fetch in fetches if fetch[1].connection not in matched]
            self._matched[key] = matched | _match_by_overlap(late, unmatched)
        return self._matched[key]

    def _claims(self, partition: PartitionName) -> list[_Claim]:
        claims: dict[Hashable, _Claim] = {}
        for each in self._consumers[partition]:
            if (claim := claims.get(member := _member(each))) is None:
                claim = claims[member] = _Claim([], {each.group}, inf, self._left_at[member], [])
            claim.consumers.append(each)
            claim.got_at = min(claim.got_at, each.got_at(partition))
        return list(claims.values())


def _member(consumer: Consumer) -> Hashable:
    return consumer.group, consumer.member_id or consumer.connection


def _match_in_order(claims: list[_Claim], fetches: list[_Fetch]) -> dict[Hashable, _Claim]:
    """Gives each fetch to the consumers that had the partition by then, and no other connection that fetched it."""
    own: dict[Hashable, list[_Claim]] = defaultdict(list)
    for claim in claims:
        for consumer in claim.consumers:
            own[consumer.connection].append(claim)
    # Some clients fetch on their connection to the coordinator.
    matched = {each.connection: _take(own[each.connection], each) for _, each in fetches if each.connection in own}
    # Only the free claims are compared, so that hundreds of running consumers cost little.
    busy = sorted((claim.got_at - _CLOCK_ERROR_SECONDS, id(claim), claim) for claim in claims if not claim.readers)
    free: list[_Claim] = []
    for time, reader in fetches:
        while busy and busy[0][0] <= time:
            free.append(heappop(busy)[2])
        free = [claim for claim in free if time <= claim.left_at + _CLOCK_ERROR_SECONDS]
        ranks = {claim: claim.rank(time) for claim in free if claim.fits(reader)}
        if reader.connection in matched or not ranks:
            continue
        best = max(ranks.values())
        claim = matched[reader.connection] = _take([each for each in ranks if ranks[each] == best], reader)
        free = [each for each in free if ranks.get(each) != best]
        heappush(busy, (heappop(claim.closings) if len(claim.closings) >= claim.count else time, id(claim), claim))
    return matched


def _match_by_overlap(claims: list[_Claim], fetches: list[_Fetch]) -> dict[Hashable, _Claim]:
    """Gives each fetch to the consumers without a reader that were connected at the same time."""
    matched = {}
    for time, reader in fetches:
        fitting = [
            claim
            for claim in claims
            if time <= claim.left_at
            and claim.fits(reader)
            and any(each.opened_at < reader.closed_at for each in claim.consumers)
        ]
        if fitting:
            claim = matched[reader.connection] = _take(fitting, reader)
            taken = set(fitting)
            claims = [each for each in claims if each not in taken] + ([claim] if claim.readers < claim.count else [])
    return matched


def _take(claims: list[_Claim], reader: Reader) -> _Claim:
    """Gives the reader to a claim. Several are joined in a new one, so that their earlier readers keep their owner."""
    claim = claims[0]
    if len(claims) > 1:
        claim = _Claim(
            list(chain.from_iterable(each.consumers for each in claims)),
            set().union(*(each.groups for each in claims)),
            max(each.got_at for each in claims),
            max(each.left_at for each in claims),
            sorted(chain.from_iterable(each.closings for each in claims)),
            sum(each.count for each in claims),
            sum(each.readers for each in claims),
        )
    for each in {claim, *claims}:
        each.readers += 1
    heappush(claim.closings, reader.closed_at)
    return claim


def groups_by_client_id(groups: Iterable[Group], topic: str) -> dict[str, set[str]]:
    """Returns the groups that each client id may fetch a topic for. It serves figures that are kept only by id."""
    found: dict[str, set[str]] = defaultdict(set)
    for group in groups:
        for member in group.members:
            # The partitions of a member are unknown during a rebalance.
            if not member.partitions or topic in member.topics or any(name == topic for name, _ in member.partitions):
                found[member.client].add(group.name)
    return dict(found)


class Client:
    """`working` has the connections that write, fetch, or take part in a group or a transaction.

    `count` is the number of clients that cannot be told apart. If `is_crowd`, there may be more.
    `is_split`: some of its connections may be listed as another client.
    """

    def __init__(self, connections: list[Connection]) -> None:
        self.working = [connection for connection in connections if is_working(connection)]
        self.others = [connection for connection in connections if not is_working(connection)]
        self.name = connections[0].client, connections[0].host
        self.count = 1
        self.is_crowd = self.is_split = False

    @property
    def memberships(self) -> Iterator[MembershipFacts]:
        return (each for connection in self.working for each in connection.groups if not each.is_transactional)

    @property
    def topics(self) -> set[str]:
        of_groups = ((*each.subscribed, *(row[0] for row in each.stored)) for each in self.memberships)
        return set().union(*map(_topics_of, self.working), *of_groups)

    def absorb(self, other: Client) -> None:
        self.working += other.working
        self.others += other.others
        self.count += other.count
        self.is_split |= other.is_split


def is_working(connection: Connection) -> bool:
    return bool(connection.written or connection.fetched_at or connection.groups or connection.transactions)


def find_clients(connections: Iterable[Connection]) -> Iterator[Client]:
    by_name: dict[tuple[str, ...], list[Connection]] = defaultdict(list)
    for connection in sorted(connections, key=lambda each: each.opened_at):
        by_name[connection.client, connection.host, connection.user, connection.software].append(connection)
    for namesakes in by_name.values():
        if len(namesakes) <= MAX_COMPARED:
            yield from _clients_among(namesakes)
            continue
        consuming = [each for each in namesakes if each.groups or each.fetched_at]
        if others := [each for each in namesakes if not (each.groups or each.fetched_at)]:
            yield _crowd(others)
        yield from _clients_among(consuming) if len(consuming) <= MAX_COMPARED else [_crowd(consuming)]


def _crowd(connections: list[Connection]) -> Client:
    """Returns one entry for too many connections to compare. Its count is a lower bound."""
    crowd = Client(connections)
    members = {(each.group, each.member_id) for each in crowd.memberships if each.member_id}
    crowd.count = max(len(members), _most_at_one_broker([each for each in connections if each.written or each.reads]))
    crowd.is_crowd = True
    return crowd


def _clients_among(connections: list[Connection]) -> list[Client]:
    in_groups, readers = [], []
    writers: list[Connection] = []
    others: list[Connection] = []
    # Nothing links administrative requests to another connection, so each such connection is a client of its own.
    admins: list[Client] = []
    for connection in connections:
        if any(not each.is_transactional for each in connection.groups):
            in_groups.append(connection)
        elif connection.fetched_at:
            readers.append(connection)
        elif is_working(connection):
            writers.append(connection)
        elif connection.requests:
            admins.append(Client([connection]))
        else:
            others.append(connection)
    clients = _linked(in_groups, _is_same_member)
    readers = [each for each in _attach_readers(readers, clients) if not _attach_session_end(each, clients)]
    for client in (*_linked(readers, _is_same_client), *_linked(writers, _is_same_client)):
        client.count = _most_at_one_broker([each for each in client.working if each.written or each.reads])
        clients.append(client)
    topics = [client.topics for client in clients]
    # The latest come first, so that a consumer has its own bootstrap connection before an earlier one is compared.
    others = [other for other in reversed(others) if not _attach_other(other, zip(clients, topics, strict=True))]
    idle = (each for each in _linked(others, _is_same_start) if not _attach_to_admin(each, admins))
    return clients + admins + [each for each in idle if not _attach_bootstrap(each, clients)]


def _linked(connections: list[Connection], are_linked: Callable[[Connection, Connection], bool]) -> list[Client]:
    """Returns a client for each set of connections that are linked directly or through others."""
    sets: list[list[Connection]] = []
    for connection in connections:
        joined = [each for each in sets if any(are_linked(other, connection) for other in each)]
        sets = [each for each in sets if not any(each is linked for linked in joined)]
        sets.append([*(other for each in joined for other in each), connection])
    return list(map(Client, sets))


def _is_same_member(first: Connection, second: Connection) -> bool:
    ids = {(each.group, each.member_id) for each in first.groups if each.member_id}
    return any((each.group, each.member_id) in ids for each in second.groups)


def _is_same_client(first: Connection, second: Connection) -> bool:
    if not _overlap(first, second):
        return False
    if first.transactions or second.transactions:
        return bool(first.transactions and second.transactions and first.transactions.id == second.transactions.id)
    return first.broker != second.broker and not _topics_of(first).isdisjoint(_topics_of(second))


def _is_same_start(first: Connection, second: Connection) -> bool:
    """Returns whether two connections that only look things up may be one client's bootstrap and a later one."""
    topics = [{lookup.topic for lookup in each.lookups} for each in (first, second)]
    is_near = abs(second.opened_at - first.opened_at) <= STARTING_SECONDS
    is_elsewhere = first.broker != second.broker and _overlap(first, second)
    return (is_near or is_elsewhere) and (not all(topics) or not topics[0].isdisjoint(topics[1]))


def _attach_to_admin(idle: Client, admins: list[Client]) -> bool:
    """Adds connections that show nothing of their own to the admin client whose bootstrap they may be."""
    if any(each.lookups or each.errors or each.sought_groups for each in idle.others):
        return False
    for admin in admins:
        if any(_is_same_start(own, each) for own in admin.others for each in idle.others):
            admin.others += idle.others
            return True
    return False


def _attach_readers(readers: list[Connection], clients: list[Client]) -> list[Connection]:
    """Adds each fetching connection to the consumer that it fetches for. Returns those that have none."""
    in_groups = [connection for client in clients for connection in client.working]
    client_of: dict[Hashable, Client] = {id(each): client for client in clients for each in client.working}
    owners = Owners(consumer for connection in in_groups for consumer in _consumers(connection))
    for each in (*in_groups, *readers):
        started_at = {(read.topic, read.partition): read.time for read in each.reads}
        owners.add(Reader(id(each), each.broker, closing_time(each), each.sought_groups), started_at)
    alone = []
    for reader in readers:
        if not (consumers := owners.consumers_of(id(reader))):
            alone.append(reader)
            continue
        client, *others = dict.fromkeys(client_of[consumer.connection] for consumer in consumers)
        has_several_groups = bool(others) and len({each.group for each in consumers}) > 1
        if has_several_groups and all(_has_read(each, reader) for each in (client, *others)):
            # Members of several groups have reconnected together. One entry would mix up what they did before.
            for member in (client, *others):
                member.is_split = True
            alone.append(reader)
            continue
        for other in others:
            client.absorb(other)
            clients.remove(other)
            client_of.update((id(each), client) for each in other.working)
        client.working.append(reader)
    return alone


def _has_read(client: Client, reader: Connection) -> bool:
    """Returns whether the client is a member that fetched on another connection before this one did."""
    began_at = min(read.time for read in reader.reads)
    is_member = any(each.member_id for each in client.memberships)
    return is_member and any(read.time < began_at for each in client.working for read in each.reads)


def _attach_session_end(reader: Connection, clients: list[Client]) -> bool:
    """Adds a connection that fetched no partition to the consumer whose reader had just closed, if there is one.

    A consumer that hangs up to cancel its last fetch needs a new connection to close its fetch session.
    """
    if reader.reads or reader.acquired or reader.errors or closing_time(reader) - reader.opened_at > STARTING_SECONDS:
        return False
    for client in clients:
        own = (each for each in client.working if each.reads and each.broker == reader.broker)
        if any(abs(reader.opened_at - closing_time(each)) <= STARTING_SECONDS for each in own):
            client.working.append(reader)
            return True
    return False


def _consumers(connection: Connection) -> Iterator[Consumer]:
    for membership in connection.groups:
        if not membership.is_transactional:
            yield Consumer(
                id(connection),
                membership.group,
                membership.member_id,
                opened_at=connection.opened_at,
                left_at=min(closing_time(connection), membership.left_at or inf),
                looked_up={(topic, number): at for topic, number, _, at in membership.stored},
                assigned=set(membership.assigned or ()),
                assigned_at=membership.assigned_at,
                committed={(topic, number) for topic, number, _ in membership.committed},
            )


def _attach_other(other: Connection, clients: Iterable[tuple[Client, set[str]]]) -> bool:
    """Adds a connection that only looks things up to the client that it fits best. Returns False if it fits none."""
    moments = [other.opened_at, *(lookup.time for lookup in other.lookups)]
    looked_up = {lookup.topic for lookup in other.lookups}
    distances = []
    for client, topics in clients:
        groups = {membership.group for membership in client.memberships}
        if (looked_up and looked_up.isdisjoint(topics)) or (groups and not groups.issuperset(other.sought_groups)):
            continue
        if groups and looked_up and not other.sought_groups and _has_started_after(client, closing_time(other)):
            continue
        if closing_time(other) > max(map(closing_time, client.working)) + STARTING_SECONDS:
            continue
        distance = min(abs(moment - own.opened_at) for moment in moments for own in client.working)
        # In a cluster, a client may later ask a broker that it has not needed so far.
        if all(own.broker != other.broker and _overlap(own, other) for own in client.working):
            distance = min(distance, STARTING_SECONDS)
        if distance <= STARTING_SECONDS:
            distances.append((distance, client))
    if distances:
        min(distances, key=lambda entry: entry[0])[1].others.append(other)
    return bool(distances)


def _has_started_after(client: Client, time: float) -> bool:
    """Returns whether the client has a bootstrap connection that it opened only after this time."""
    working_at = min(own.opened_at for own in client.working)
    return any(time + _CLOCK_ERROR_SECONDS < own.opened_at <= working_at for own in client.others)


def _attach_bootstrap(idle: Client, clients: list[Client]) -> bool:
    """Adds idle connections to a producer that began while they were open and has no other bootstrap connection.

    Some producers connect to a leader only for their first record, which may come at any time.
    """
    if any(each.lookups or each.errors or each.sought_groups for each in idle.others):
        return False
    opened_at, closed_at = min(each.opened_at for each in idle.others), max(map(closing_time, idle.others))
    for client in clients:
        working_at = min(own.opened_at for own in client.working)
        if not any(own.written for own in client.working) or any(own.opened_at < working_at for own in client.others):
            continue
        if opened_at < working_at < closed_at <= max(map(closing_time, client.working)) + STARTING_SECONDS:
            client.others += idle.others
            return True
    return False


def _most_at_one_broker(connections: list[Connection]) -> int:
    """Returns the largest number of these connections that were open to one broker at the same time, at least 1."""
    changes = sorted(
        (each.broker, *change) for each in connections for change in ((each.opened_at, 1), (closing_time(each), -1))
    )
    return max((1, *accumulate(change for _, _, change in changes)))


def _topics_of(connection: Connection) -> set[str]:
    return {entry[0] for entries in (connection.written, connection.reads, connection.acquired) for entry in entries}


def _overlap(first: Connection, second: Connection) -> bool:
    # The times are whole milliseconds, and the connections of a short producer overlap by less than one.
    return first.opened_at <= closing_time(second) and second.opened_at <= closing_time(first)
