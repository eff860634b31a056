"""Turns the histories of one broker's connections into plain values, and counts the records that they were sent."""

from collections.abc import Callable, Iterable, Iterator
from copy import deepcopy
from heapq import nlargest
from math import inf
from typing import TYPE_CHECKING, Final

from pykbroker.broker.coordinator.transaction.transaction_metadata import ONGOING
from pykbroker.broker.handlers.client_information import software_of
from pykbroker.errors import KafkaError
from pykbroker.events.history import ConnectionHistory, Membership
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.error_codes import RETRIABLE, ErrorCode
from pykbroker.workbench.diagnostics.clients.model import (
    Address,
    BrokerClients,
    Connection,
    Failure,
    Lookup,
    MembershipFacts,
    Rebalance,
    Standing,
    Throttle,
    TimeLookup,
    Transactions,
)
from pykbroker.workbench.diagnostics.clients.reads import ReadCounter
from pykbroker.workbench.diagnostics.clients.rebalances import waits_of
from pykbroker.workbench.state.groups import (
    coordinated_groups,
    find_group,
    is_coordinator,
    parse_classic,
    subscribed_topics,
)

if TYPE_CHECKING:
    from pykbroker.broker.services import Services
    from pykbroker.workbench.diagnostics.why_loop import Why

MAX_CONNECTIONS: Final = 2000  # of one broker in one account
MIN_WAIT_SECONDS: Final = 1.0  # every rebalance waits for a moment


class Summary:
    """`result` is complete once the caller has exhausted steps(). The caller may pause after each step."""

    def __init__(self, broker: Services, why: Why, is_serving: Callable[[], bool]) -> None:
        self._broker, self._closed = broker, why.closed_connections
        self._wall_times = deepcopy(why.journal.wall_times)  # so that equal times stay equal between the steps
        # Any delay between these two readings would shift this broker's times against those of the others.
        self._now, wall_ms = broker.clock.monotonic(), broker.clock.wall_ms()
        self._wall_times.observe(self._now, wall_ms)
        self._reads = ReadCounter(broker, is_serving)
        self._awaited: set[tuple[str, str]] = set()  # the group and the id of each member that a rebalance waits for
        self._left_out_at: dict[tuple[str, str], float] = {}
        ended = [problem._replace(time=self._time(problem.time)) for problem in why.ended_problems()]
        started_at, had_data = why.account_start
        self.result = BrokerClients(self._time(self._now), self._time(started_at), had_data, None, [], {}, [], ended)

    def steps(self, connected: Iterable[ConnectionHistory]) -> Iterator[None]:
        histories = [*connected, *self._closed]
        kept = nlargest(MAX_CONNECTIONS, histories, key=lambda history: history.opened_at or 0.0)
        dropped_at = self._closed.dropped_at
        for history in set(histories).difference(kept):
            dropped_at = self._left_out_at[history.client, history.host] = self._now
        self.result = self.result._replace(dropped_at=self._maybe_time(dropped_at))
        yield from self._find_rebalances()
        for history in kept:
            yield from self._add(history)

    def _time(self, monotonic: float) -> float:
        return round(self._wall_times.of(monotonic), 3)

    def _maybe_time(self, monotonic: float | None) -> float | None:
        return None if monotonic is None else self._time(monotonic)

    def _find_rebalances(self) -> Iterator[None]:
        for view in coordinated_groups(self._broker, with_members=True):
            for wait in waits_of(view):
                if self._now - (began := wait.deadline - wait.timeout) >= MIN_WAIT_SECONDS:
                    self._awaited.update((view.name, member_id) for member_id in wait.members)
                    topics, members = sorted(subscribed_topics(view.members)), sorted(wait.members.values())
                    times = self._time(began), self._time(wait.deadline)
                    self.result.rebalances.append(Rebalance(view.name, topics, wait.step, members, *times))
            yield

    def _add(self, history: ConnectionHistory) -> Iterator[None]:
        reads, acquired = [], []
        for (topic, number), read in list(history.reads.items()):
            yield from self._reads.prepare(topic)
            reads.append(self._reads.describe(topic, number, read, history, self._time(read.started_at)))
            yield
        for (topic, number), offsets in list(history.acquired.items()):
            yield from self._reads.prepare(topic)
            acquired.append((topic, number, self._reads.of_offsets(topic, number, offsets)))
        assert history.opened_at is not None
        name, topics = (history.client, history.host), self._broker.image.topics
        forgotten_at = self._left_out_at.get(name) or self._closed.work_dropped_at.get(name, -inf)
        connection = Connection(
            self._broker.node_id,
            *name,
            " ".join(software_of(history.introduction) or ()),
            self._time(history.opened_at),
            # A client may hang up before its first request is handled.
            None if history.closed_at is None else self._time(max(history.closed_at, history.opened_at)),
            self._maybe_time(history.fetched_at),
            has_gaps=history.has_gaps or forgotten_at >= history.opened_at,
            written=[(*partition, records) for partition, records in history.written.items()],
            reads=reads,
            acquired=acquired,
            groups=[role for entry in history.groups.items() for role in _roles(self._membership(*entry))],
            sought_groups=list(history.sought_groups),
            transactions=self._transactions(history),
            lookups=[Lookup(key, self._time(at), found, key in topics) for key, (at, found) in history.lookups.items()],
            has_listed_topics=history.has_listed_topics,
            created=list(history.created),
            requests={API_TABLE[key].name: list(names) for key, names in history.requests.items()},
            errors=[_failure(*error) for error in history.errors],
            user=history.user,
            min_bytes=history.min_bytes,
            time_lookups=tuple(TimeLookup(topic, *lookup) for topic, lookup in history.times.items()),
            addresses=tuple(Address(*entry) for entry in history.addresses.items()),
            throttle=self._throttle(history),
            listed_ends=tuple((*key, end, self._time(at)) for key, (end, at) in history.listed_ends.items()),
        )
        self.result.connections.append(connection)
        for topic in {topic for topic, _ in (*history.written, *history.reads, *history.acquired)}:
            image = topics.get(topic)
            self.result.partition_counts[topic] = 0 if image is None else len(image.partitions)
        yield

    def _throttle(self, history: ConnectionHistory) -> Throttle | None:
        if history.throttle is None or history.closed_at is not None:
            return None
        entity, key, limit, until = history.throttle
        return Throttle(dict(entity), key, limit, self._time(until)) if until > self._now else None

    def _membership(self, group: str, membership: Membership) -> MembershipFacts:
        subscription, assignment = membership.subscription, membership.assignment
        subscribed = parse_classic(subscription, b"")[0] if isinstance(subscription, bytes) else subscription or ()
        assigned: list[tuple[str, int]] | None = None
        if isinstance(assignment, bytes):
            assigned = [(topic, number) for topic, number in parse_classic(b"", assignment)[1]]
        elif assignment is not None:
            known = ((self._broker.image.topics.by_id(key), numbers) for key, numbers in assignment.items())
            assigned = [(topic.name, number) for topic, numbers in known if topic is not None for number in numbers]
        return MembershipFacts(
            group,
            membership.member_id,
            self._standing(group, membership),
            membership.is_transactional,
            sorted(subscribed),
            membership.pattern,
            assigned,
            membership.assignments,
            self._maybe_time(membership.joined_at),
            self._maybe_time(membership.assigned_at),
            self._maybe_time(membership.left_at),
            stored=[(*partition, offset, self._time(at)) for partition, (offset, at) in membership.stored.items()],
            committed=[(*partition, offset) for partition, offset in membership.committed.items()],
            reassigned_at=self._maybe_time(membership.reassigned_at),
            sent_for=membership.sent_for,
        )

    def _standing(self, group: str, membership: Membership) -> Standing:
        if membership.left_at is not None:
            return "left"
        if membership.joined_at is None and not membership.member_id:
            return "assign"
        if (group, membership.member_id) in self._awaited:
            return "awaited"
        if membership.joined_at is not None and not membership.assignments:
            return "joining"
        if not membership.member_id or not is_coordinator(self._broker, group):
            return "member"  # as far as this broker knows
        view = find_group(self._broker, group)
        return "gone" if view is None or view.group.members.get(membership.member_id) is None else "member"

    def _transactions(self, history: ConnectionHistory) -> Transactions | None:
        if not history.transactional_id:
            return None
        try:
            metadata = self._broker.transactions.describe(history.transactional_id)
        except KafkaError:  # another broker coordinates it, and reports its state
            is_open = False
        else:
            # A later producer with this id may have begun the open transaction.
            closed_at = inf if history.closed_at is None else self._time(history.closed_at)
            is_open = metadata.state == ONGOING and metadata.start_timestamp / 1000 <= closed_at
        return Transactions(history.transactional_id, history.commits, history.aborts, is_open)


def _roles(use: MembershipFacts) -> list[MembershipFacts]:
    """Separates the member from the producer that sends its offsets, if both use one connection."""
    if not (use.is_transactional and use.member_id):
        return [use]
    return [use._replace(is_transactional=False, committed=[]), use._replace(assignments=0, assigned_at=None)]


def _failure(key: int, code: int, topic: str) -> Failure:
    return Failure(API_TABLE[key].name, ErrorCode(code).name, topic, code in RETRIABLE)
