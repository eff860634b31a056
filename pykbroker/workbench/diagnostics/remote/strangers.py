"""Finds the group of a stranger: a consumer whose OffsetFetch this broker has not seen. Does no I/O.

The stranger is the member with its client id and host that was assigned the partition just before the first Fetch.
Without such an assignment, as after a reconnection or a change of the leader, it is the member that has the partition
now. A stranger stays unidentified if several members or several connections fit, or if the group's offset does not
explain its start.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from math import inf
from typing import Literal

from pykbroker.ids import TopicPartition
from pykbroker.workbench.diagnostics.clients.identity import MAX_START_SECONDS
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.remote.facts import ActiveGroups, Committed, Facts, History
from pykbroker.workbench.diagnostics.remote.group_log import Assignment
from pykbroker.workbench.diagnostics.starts import Identified, Start

MAX_STRANGERS = 1000  # starts that wait for their group
_MAX_CLAIMS = 5000
_CLOCK_ERROR = 0.02  # seconds by which a coordinator's timestamps may differ from this broker's clock
_Claim = tuple[str, str, TopicPartition]  # group, member id, partition
_ByClient = dict[tuple[str, str], list[Assignment]]  # by client id and host


@dataclass
class _Stranger:
    """`step` is the query that the lookup needs next. `is_new` is true if a recent assignment fits."""

    at: float
    has_namesake: bool
    step: Literal["history", "members", "offsets"] = "history"
    is_new: bool = False
    has_reconnected: bool = False
    claim: _Claim | None = None


class Strangers:
    """All rules share one instance, so that each start is looked up once."""

    def __init__(self) -> None:
        self._waiting: Recent[Start, _Stranger] = Recent(MAX_STRANGERS)
        # An assignment explains only one start. A second one is a reconnection, or another client with the same id.
        self._claimed: Recent[_Claim, None] = Recent(_MAX_CLAIMS)

    def add(self, start: Start, now: float, *, has_namesake: bool) -> None:
        """Adds a start. `has_namesake`: another connection with this client id and host fetches the partition."""
        if start not in self._waiting:
            self._waiting[start] = _Stranger(now, has_namesake)

    def identify(self, facts: Facts) -> Iterator[Identified]:
        """Yields the starts whose lookup has ended, with or without a group."""
        if not self._waiting:
            return
        self._match_assignments(facts)
        self._match_members(facts)
        for start, stranger in self._at_step("offsets").items():
            found = None
            if stranger.claim is not None:
                if (committed := facts.get(Committed(stranger.claim[0]), stranger.at)) is None:
                    continue
                if committed.value is not None:
                    found = _explained(start, stranger, committed.value.get(start.partition, -1))
            del self._waiting[start]
            yield Identified(start, found)

    def _at_step(self, step: str) -> dict[Start, _Stranger]:
        return {start: stranger for start, stranger in self._waiting.items() if stranger.step == step}

    def _match_assignments(self, facts: Facts) -> None:
        if not (unread := self._at_step("history")):
            return
        first = next(iter(unread.values())).at
        if (history := facts.get(query := History(first - MAX_START_SECONDS), first)) is None:
            return
        facts.forget(query)
        covered = {start: stranger for start, stranger in unread.items() if stranger.at <= history.at}
        assignments = _by_client([] if history.value is None else history.value.assignments)
        fitting = self._claim(covered, assignments)
        for start, stranger in covered.items():
            stranger.is_new = bool(fitting[start])
            # A member that got the partition after the start may have it now, but is another client.
            has_successor = any(each.began_at > stranger.at for each in _of_start(start, assignments))
            stranger.step = "offsets" if stranger.is_new or stranger.has_namesake or has_successor else "members"
        self._match_assignments(facts)  # requests the history for the later starts

    def _match_members(self, facts: Facts) -> None:
        old = self._at_step("members")
        if old and (groups := facts.get(ActiveGroups(), max(stranger.at for stranger in old.values()))):
            current = [Assignment(group.name, member, -inf) for group in groups.value or () for member in group.members]
            assignments = _by_client(current)
            for start, stranger in old.items():
                stranger.step = "offsets"
                claims = [(each.group, each.member.id, start.partition) for each in _of_start(start, assignments)]
                if len(claims) == 1:
                    stranger.claim, stranger.has_reconnected = claims[0], claims[0] in self._claimed
                    self._claimed[claims[0]] = None

    def _claim(self, strangers: dict[Start, _Stranger], assignments: _ByClient) -> dict[Start, set[_Claim]]:
        """Gives each stranger its member, if no other member or stranger fits. Returns all members that fit."""
        fitting = {
            start: {
                claim
                for each in _of_start(start, assignments)
                if each.began_at - _CLOCK_ERROR <= stranger.at <= each.ended_at + _CLOCK_ERROR
                and stranger.at - each.began_at <= MAX_START_SECONDS
                and (claim := (each.group, each.member.id, start.partition)) not in self._claimed
            }
            for start, stranger in strangers.items()
        }
        uses = Counter(claim for claims in fitting.values() for claim in claims)
        for start, claims in fitting.items():
            for claim in claims:
                self._claimed[claim] = None
                if len(claims) == uses[claim] == 1:
                    strangers[start].claim = claim
        return fitting


def _by_client(assignments: list[Assignment]) -> _ByClient:
    by_client = defaultdict(list)
    for assignment in assignments:
        by_client[assignment.member.client, assignment.member.host].append(assignment)
    return by_client


def _of_start(start: Start, assignments: _ByClient) -> Iterator[Assignment]:
    """Yields the assignments with the client id, host and partition of a start."""
    own = assignments.get((start.peer.client, start.peer.host), ())
    return (assignment for assignment in own if start.partition in assignment.member.partitions)


def _explained(start: Start, stranger: _Stranger, committed: int) -> Start | None:
    """Returns the start with its group, or None if the consumer has chosen the offset itself.

    `committed` was read after the start, so the consumer may already have committed a later offset.
    """
    assert stranger.claim is not None
    group, member, _ = stranger.claim
    if stranger.has_reconnected and committed >= 0:
        return start._replace(group=group, reset=None, member=member, committed=committed, has_reconnected=True)
    if stranger.is_new and (start.offset < start.log_start or start.leaves_deleted(committed)):
        # KafkaJS removes an offset that is out of range, so `committed` may be negative by now.
        return start._replace(group=group, member=member, committed=committed)
    # Otherwise the consumer may only continue here, and have listed the end for its lag.
    is_first_fetch = stranger.is_new or (start.is_at_first_leader and not stranger.has_reconnected)
    reset = start.reset if is_first_fetch and not 0 <= committed <= start.offset else None
    if committed < 0 and reset is None:
        return None
    if 0 <= committed < start.offset and stranger.is_new:
        return None
    return start._replace(group=group, reset=reset, member=member, committed=committed)
