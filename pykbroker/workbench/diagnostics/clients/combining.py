"""Turns the connections of each client into its entry in the account. Sans-I/O."""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from math import inf

from pykbroker.ids import COMMANDS_CLIENT_ID
from pykbroker.workbench.diagnostics.clients import health_checks, text
from pykbroker.workbench.diagnostics.clients.addresses import Addresses
from pykbroker.workbench.diagnostics.clients.fellows import Fellows
from pykbroker.workbench.diagnostics.clients.identity import Client, find_clients
from pykbroker.workbench.diagnostics.clients.model import (
    Account,
    BrokerClients,
    Connection,
    Figure,
    GroupUse,
    MembershipFacts,
    PartitionFacts,
    RecentClient,
    RegistryError,
    SeekBack,
    Standing,
    TimeLookup,
    TopicRead,
    TopicWrite,
    Transactions,
)
from pykbroker.workbench.diagnostics.clients.origins import Origins
from pykbroker.workbench.diagnostics.clients.throttles import throttled_clients

_STREAMS_HELPER = re.compile(r"-restore-consumer$|-[0-9a-f]{12}-admin$")  # the default ids include a UUID


def account_of(
    parts: list[BrokerClients],
    registry_errors: list[RegistryError],
    seconds: float,
    *,
    is_complete: bool,
    has_absent: bool = False,
) -> Account:
    """Merges the brokers' parts. The figures count what these brokers have seen.

    `is_complete` is false if the cluster has further brokers, as it has for a separate node.
    `has_absent` is true if a broker that belongs in this account has not responded.
    """
    now = max((part.now for part in parts), default=0.0)
    since = now - seconds
    ended = sorted((each for part in parts for each in part.ended if each.time >= since), key=lambda each: each.time)
    restarted_at = max((part.started_at for part in parts if part.had_data), default=None)
    found = list(find_clients(_connections(parts, restarted_at or -inf)))
    return Account(
        now,
        max((part.started_at for part in parts), default=0.0),
        None if seconds == inf else seconds,
        len(parts),
        is_complete,
        any(part.dropped_at is not None and part.dropped_at >= since for part in parts),
        restarted_at,
        _clients(found, parts, now, since, is_complete=is_complete, has_absent=has_absent),
        [each._replace(text=text.describe_rebalance(each, now)) for part in parts for each in part.rebalances],
        [error for error in registry_errors if error.seconds_ago <= seconds],
        sorted({problem.text: problem for problem in ended}.values(), key=lambda problem: -problem.time),
        throttled_clients(found),
    )


def _connections(parts: list[BrokerClients], restarted_at: float) -> Iterator[Connection]:
    for part in parts:
        for connection in part.connections:
            yield connection._replace(has_gaps=True) if connection.opened_at < restarted_at else connection


def _clients(
    found: list[Client], parts: list[BrokerClients], now: float, since: float, *, is_complete: bool, has_absent: bool
) -> list[RecentClient]:
    """Returns first the clients that have neither written nor been sent records, and among those the most recent."""
    counts = {topic: count for part in parts for topic, count in part.partition_counts.items()}
    fellows, addresses = Fellows(found), Addresses(found)
    by_name: dict[tuple[str, str], list[Client]] = defaultdict(list)
    for client in found:
        by_name[client.name].append(client)
    origins = Origins(parts, is_complete=is_complete)
    entries = [
        _Entry(client, by_name[client.name], fellows, origins, counts, now).build(addresses, is_complete=is_complete)
        for client in found
    ]
    entries = [entry for entry in entries if (entry.left_at or inf) >= since and not _is_own_command(entry)]
    entries.sort(key=lambda each: (_is_helper(each), each.has_moved_records, -(each.left_at or now), -each.arrived_at))
    scope = text.scope_of(len(parts), is_complete=is_complete)
    shown = map(health_checks.without_needless_addresses, entries)
    texts = (text.describe(entry, now, scope, has_absent=has_absent) for entry in shown)
    distinct = _without_repeats(entry._replace(text=each) for entry, each in zip(entries, texts, strict=True))
    return [
        each._replace(presence=text.presence(each, now), text=each.text + text.repetition(each)) for each in distinct
    ]


def _is_helper(entry: RecentClient) -> bool:
    """Returns whether this is a healthy client that Kafka Streams needs only now and then."""
    # Its admin client gets a retriable error for each internal topic that it has yet to create.
    return all(error.is_retriable for error in entry.errors) and _STREAMS_HELPER.search(entry.name) is not None


def _is_own_command(entry: RecentClient) -> bool:
    """Returns whether this is one of our commands, unless it has taken partitions or moved a group's offsets."""
    # `groups evict` leaves on behalf of other members, without having subscribed.
    uses = (use for use in entry.groups if use.standing != "left" or use.subscribed or use.committed)
    affects_group = any(use.standing not in ("unknown", "assign") or use.committed for use in uses)
    return entry.name.startswith(COMMANDS_CLIENT_ID) and not affects_group


def _without_repeats(entries: Iterable[RecentClient]) -> list[RecentClient]:
    latest: dict[object, RecentClient] = {}
    for entry in entries:
        key = entry.name, entry.host, entry.left_at is None, entry.text
        latest[key] = latest[key]._replace(times=latest[key].times + 1) if key in latest else entry
    return list(latest.values())


class _Entry:
    """`namesakes` have this client's id and host."""

    def __init__(
        self,
        client: Client,
        namesakes: list[Client],
        fellows: Fellows,
        origins: Origins,
        counts: Mapping[str, int],
        now: float,
    ) -> None:
        self._client, self._namesakes, self._fellows = client, namesakes, fellows
        self._origins, self._counts, self._now = origins, counts, now
        self._connections = sorted((*client.working, *client.others), key=lambda each: each.opened_at)
        self._created = {topic for connection in self._connections for topic in connection.created}
        self._has_gaps = any(connection.has_gaps for connection in self._connections)
        self._reads = sorted((read for each in client.working for read in each.reads), key=lambda read: read.time)
        closings = [connection.closed_at or inf for connection in client.working or client.others]
        self._arrived_at, self._left_at = self._connections[0].opened_at, max(closings)
        self._is_split = client.is_split or self._may_be_part_of_another() or self._may_be_fetched_for()

    def build(self, addresses: Addresses, *, is_complete: bool) -> RecentClient:
        first, connections = self._connections[0], self._connections
        writes, reads, groups = list(self._writes()), [*self._topic_reads(), *self._acquired()], list(self._groups())
        used = {entry.topic for entries in (writes, reads) for entry in entries}
        by_time = sorted((lookup for each in connections for lookup in each.lookups), key=lambda lookup: lookup.time)
        requests: dict[str, list[str]] = {}
        for api, topics in (request for connection in connections for request in connection.requests.items()):
            requests[api] = sorted({*requests.get(api, ()), *topics})
        is_complete &= not (self._has_gaps or self._is_split or self._client.is_crowd)
        return RecentClient(
            first.client,
            first.host,
            first.software,
            self._arrived_at,
            None if self._left_at == inf else self._left_at,
            max((connection.fetched_at for connection in connections if connection.fetched_at), default=None),
            self._client.count,
            is_complete,
            has_no_group=bool(reads) and is_complete and not groups and not self._may_fetch_for_another(),
            may_be_another=not self._client.working and any(each.working for each in self._namesakes),
            writes=writes,
            reads=reads,
            groups=groups,
            transactions=self._transactions(),
            lookups=[
                each for topic, each in sorted({each.topic: each for each in by_time}.items()) if topic not in used
            ],
            has_listed_topics=any(connection.has_listed_topics for connection in connections),
            requests=requests,
            errors=list(dict.fromkeys(error for connection in connections for error in connection.errors)),
            fetch_min_bytes=max(connection.min_bytes for connection in connections),
            time_lookups=self._time_lookups(),
            unused_addresses=tuple(addresses.unused(self._client)) if is_complete else (),
        )

    def _time_lookups(self) -> tuple[TimeLookup, ...]:
        """Returns a lookup for each topic. It has found a record if it did so at any broker."""
        lookups = (lookup for connection in self._connections for lookup in connection.time_lookups)
        return tuple({lookup.topic: lookup for lookup in sorted(lookups)}.values())

    def _overlaps(self, connection: Connection) -> bool:
        return connection.opened_at < self._left_at and self._arrived_at < (connection.closed_at or inf)

    def _may_be_part_of_another(self) -> bool:
        """Returns whether a consumer with this id was connected meanwhile, whose connections are not all linked.

        A broker that restarts forgets the requests that link a consumer's connections to the other brokers.
        """
        if not any(map(_consumes, self._client.working)):
            return False
        return any(
            (other.is_split or each.has_gaps) and _consumes(each) and self._overlaps(each)
            for other in self._namesakes
            if other is not self._client
            for each in other.working
        )

    def _may_be_fetched_for(self) -> bool:
        """Returns whether this member has no fetches, but a namesake without a group may have fetched for it.

        A connection whose fetches have all failed has no partitions that would link it to a member.
        """
        assigned = {partition for each in self._client.memberships for partition in each.assigned or ()}
        if self._reads or not assigned:
            return False
        readers = (each for other in self._namesakes if not any(other.memberships) for each in other.working)
        fetching = [each for each in readers if each.fetched_at and self._overlaps(each)]
        if any(each.errors and not each.reads for each in fetching):
            return True
        return self._origins.has_unseen_reads and any(read[:2] in assigned for each in fetching for read in each.reads)

    def _may_fetch_for_another(self) -> bool:
        """Returns whether these fetches may belong to a member that could not be linked to any."""
        members = (each for each in self._namesakes if any(each.memberships) and any(map(self._overlaps, each.working)))
        return any(not any(connection.reads for connection in client.working) for client in members)

    def _at_least(self, figure: Figure) -> Figure:
        """Drops the upper bound if records may be uncounted."""
        return figure._replace(most=None) if self._has_gaps or self._is_split else figure

    def _writes(self) -> Iterator[TopicWrite]:
        by_topic: dict[str, list[tuple[int, int]]] = defaultdict(list)
        for topic, number, records in (row for connection in self._connections for row in connection.written):
            by_topic[topic].append((number, records))
        for topic, rows in sorted(by_topic.items()):
            total, numbers = sum(records for _, records in rows), sorted({number for number, _ in rows})
            yield TopicWrite(
                topic, numbers, self._counts[topic], self._at_least(Figure(total, total)), topic in self._created
            )

    def _topic_reads(self) -> Iterator[TopicRead]:
        has_no_group = not (any(self._client.memberships) or self._is_split or self._may_fetch_for_another())
        origin_of = self._origins.of(self._client, has_no_group=has_no_group)
        has_several_groups = len({each.group for each in self._client.memberships}) > 1
        by_topic: dict[str, list[PartitionFacts]] = defaultdict(list)
        for read in self._reads:
            by_topic[read.topic].append(read)
        for topic, reads in sorted(by_topic.items()):
            firsts = list({read.partition: read for read in reversed(reads)}.values())
            lasts = list({read.partition: read for read in reads}.values())
            starts = firsts if self._client.count == 1 else reads  # several clients may have started differently
            # With gaps, the first remembered fetch may be one that continued.
            origins = {origin_of(read) for read in starts if not (read.was_empty or self._has_gaps)}
            is_start_unseen = "offset" in origins or ("committed" in origins and self._origins.has_unseen_reads)
            is_single = len(firsts) == 1
            is_handover = self._fellows.is_handover(self._client, lasts[0], lasts[0].seek_offset)
            # With gaps, a broker may have forgotten that it sent the records to this client or to another member.
            kept = [] if self._has_gaps or self._is_split else filter(self._still_has, lasts)
            # It is not known which of several groups has started at the end.
            skipping = [] if has_several_groups and len(origins) > 1 else firsts
            yield TopicRead(
                topic,
                sorted(read.partition for read in firsts),
                self._counts[topic],
                sorted(origins),
                offset=starts[0].start if is_single and len({read.start for read in starts}) == 1 else None,
                at_beginning=all(read.at_beginning for read in starts) and not self._has_gaps,
                at_end=all(read.at_end for read in starts) and not self._has_gaps,
                skipped=Figure.total(read.skipped for read in skipping),
                has_responses=any(read.has_responses for read in reads),
                sent=self._at_least(Figure.total(read.sent for read in reads)),
                unsent=Figure.total(self._fellows.unsent(self._client, read, self._left_at) for read in kept),
                is_held_back=any(read.is_held_back for read in lasts),
                seeks_back=sum(read.seeks_back for read in reads),
                seeks_forward=sum(self._fellows.skips(self._client, read) for read in reads if not self._has_gaps),
                seek_offset=lasts[0].seek_offset if is_single and not is_handover else None,
                is_created=topic in self._created,
                is_replaced=any(read.is_replaced for read in lasts),
                has_aborted=any(read.has_aborted for read in reads),
                may_have_continued=is_start_unseen,
                went_back=_went_back(reads),
            )

    def _still_has(self, read: PartitionFacts) -> bool:
        """Returns false if a rebalance may have given the partition to another member."""
        assignments = [each.assigned for each in self._client.memberships if each.assigned is not None]
        if self._client.count > 1 or not assignments:
            return self._client.count == 1 and not self._may_fetch_for_another()
        return (read.topic, read.partition) in assignments[-1]

    def _acquired(self) -> Iterator[TopicRead]:
        """Yields the reads of a share consumer, which has no position of its own."""
        by_topic: dict[str, list[tuple[int, Figure]]] = defaultdict(list)
        for topic, number, figure in (row for connection in self._connections for row in connection.acquired):
            by_topic[topic].append((number, figure))
        for topic, rows in sorted(by_topic.items()):
            sent = self._at_least(Figure.total(figure for _, figure in rows))
            numbers = sorted({number for number, _ in rows})
            yield TopicRead(topic, numbers, self._counts[topic], ["shared"], sent.most != 0, sent)

    def _groups(self) -> Iterator[GroupUse]:
        by_group: dict[str, list[MembershipFacts]] = defaultdict(list)
        for membership in (each for connection in self._connections for each in connection.groups):
            by_group[membership.group].append(membership)
        yield from (self._group(name, memberships) for name, memberships in sorted(by_group.items()))
        sought = {group for connection in self._connections for group in connection.sought_groups}
        if not by_group and len(sought) == 1 and not any(each.written or each.requests for each in self._connections):
            yield GroupUse(sought.pop(), "unknown", [], "", None, 0, 0.0, {}, None, is_transactional=False)

    def _group(self, name: str, memberships: list[MembershipFacts]) -> GroupUse:
        """`memberships` are in the order of their connections."""
        left = [each.left_at for each in memberships if each.left_at is not None]
        joins = [each.joined_at for each in memberships if each.joined_at is not None]
        standing = _standing(memberships)
        has_left = standing == "left"
        assigned = next((each.assigned for each in reversed(memberships) if each.assigned is not None), None)
        committed = {(topic, number): offset for each in memberships for topic, number, offset in each.committed}
        is_transactional = any(each.is_transactional for each in memberships)
        is_transactional = is_transactional or self._fellows.has_producer(self._client, name)
        subscribed = {topic for each in memberships for topic in each.subscribed}
        return GroupUse(
            name,
            standing,
            sorted(subscribed),
            next((each.pattern for each in memberships if each.pattern), ""),
            None if assigned is None or self._client.count > 1 else _numbers_by_topic(assigned),
            sum(each.assignments for each in memberships),
            round((max(left) if has_left else min(self._left_at, self._now)) - min(joins), 3) if joins else 0.0,
            _offsets_by_topic(committed),
            None if is_transactional or self._client.count > 1 else self._uncommitted(committed),
            is_transactional,
            _rebalanced_at(memberships),
            tuple(sorted(self._fellows.subscribed(self._client, name) - subscribed)) if subscribed else (),
        )

    def _uncommitted(self, committed: Mapping[tuple[str, int], int]) -> int | None:
        """Returns the offsets that the client was sent after its last commit, in the partitions that it still has."""
        latest = {(read.topic, read.partition): read for read in self._reads if read.has_responses}
        reads = [read for read in latest.values() if self._still_has(read)]
        is_partial = self._has_gaps or self._is_split
        if is_partial or not reads or any(read.position is None or read.is_replaced for read in reads):
            return None
        total = 0
        for read in reads:
            offset = committed.get((read.topic, read.partition), read.seek_offset)
            if self._fellows.is_handover(self._client, read, read.seek_offset):
                offset = max(offset, read.seek_offset)
            total += max((read.position or 0) - offset, 0)
        return total

    def _transactions(self) -> Transactions | None:
        own = [connection.transactions for connection in self._connections if connection.transactions]
        if not own:
            return None
        committed, aborted = sum(each.committed for each in own), sum(each.aborted for each in own)
        # A member's connection may only have sent the offsets. The entry of its producer then has the transactions.
        others = (each for client in self._namesakes if client is not self._client for each in client.working)
        ids = (each.transactions.id for each in others if each.transactions and self._overlaps(each))
        if not (committed or aborted) and any(self._client.memberships) and own[-1].id in ids:
            return None
        return Transactions(own[-1].id, committed, aborted, any(each.is_open for each in own))


def _went_back(reads: list[PartitionFacts]) -> tuple[SeekBack, ...]:
    """`reads` are those of one topic, in order of time."""
    found: dict[int, SeekBack] = {}
    for read in reads:
        if read.seeks_back:
            earlier = found[read.partition].times if read.partition in found else 0
            found[read.partition] = SeekBack(read.partition, read.went_back_to, earlier + read.seeks_back)
    return tuple(sorted(found.values(), key=lambda each: (-each.times, each.partition)))


def _consumes(connection: Connection) -> bool:
    return bool(connection.fetched_at) or any(not each.is_transactional for each in connection.groups)


def _standing(memberships: list[MembershipFacts]) -> Standing:
    """Returns the latest standing of a member that has not left. A member may have left on another connection."""
    joined_at = {each.member_id: each.joined_at for each in memberships if each.joined_at is not None}
    left = {each.member_id for each in memberships if each.left_at and each.left_at >= joined_at.get(each.member_id, 0)}
    staying = [each.standing for each in memberships if each.member_id not in left]
    default: Standing = "left" if left else "assign"
    return next((each for each in reversed(staying) if each not in ("assign", "left")), default)


def _rebalanced_at(memberships: list[MembershipFacts]) -> float | None:
    """Returns the time of the latest assignment after the first. A member may rejoin on a new connection."""
    times = sorted(time for each in memberships for time in (each.assigned_at, each.reassigned_at) if time)
    return times[-1] if len(times) > 1 else None


def _numbers_by_topic(partitions: Iterable[tuple[str, int]]) -> dict[str, list[int]]:
    numbers: dict[str, list[int]] = {}
    for topic, number in sorted(partitions):
        numbers.setdefault(topic, []).append(number)
    return numbers


def _offsets_by_topic(committed: Mapping[tuple[str, int], int]) -> dict[str, dict[int, int]]:
    offsets: dict[str, dict[int, int]] = {}
    for (topic, number), offset in sorted(committed.items()):
        offsets.setdefault(topic, {})[number] = offset
    return offsets
