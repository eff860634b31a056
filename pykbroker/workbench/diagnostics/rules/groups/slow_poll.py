"""A consumer left its group because its loop took longer than max.poll.interval.ms.

The rule misses a program that exits at the failed commit.
"""

from typing import NamedTuple

from pykbroker.broker.coordinator.group.classic.subscription import parse_topics
from pykbroker.errors import MalformedFrame
from pykbroker.events.group_members import MemberJoined, MemberLeft
from pykbroker.text import words
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.requests import Closed
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View

_JAVA_REASON = "poll timeout has expired"
_MAX_SUBSCRIPTION_BYTES = 16 * 1024
# The fraction of max.poll.interval.ms that must have passed. It is below 1, because the client starts its timer a
# little before the broker sees the join.
_HEAD_START = 0.9


class _Stay(NamedTuple):
    client: str
    address: tuple[str, int]
    poll_interval: float
    topics: int | None
    since: float


class SlowPoll(Rule):
    """Only the Java client says why it leaves. Other clients are detected when they rejoin on the same connection."""

    EVENTS = (Closed, MemberJoined, MemberLeft)

    def __init__(self) -> None:
        self._members: Recent[tuple[str, str], _Stay] = Recent(1000)
        self._left: Recent[tuple[str, int], tuple[str, int]] = Recent()

    def on_event(self, event: object, view: View) -> Findings:
        if isinstance(event, MemberJoined):
            yield from self._joined(event, view.now)
        elif isinstance(event, Closed):
            self._left.pop((event.peer.host, event.peer.port), None)
        elif isinstance(event, MemberLeft):
            stay = self._members.pop((event.group, event.member_id), None)
            if stay is None:
                return
            if event.reason:
                if _JAVA_REASON in event.reason:
                    yield _finding(event.group, stay, "took")
            elif stay.topics is not None and view.now - stay.since >= stay.poll_interval * _HEAD_START > 0:
                self._left[stay.address] = event.group, stay.topics

    def _joined(self, joined: MemberJoined, now: float) -> Findings:
        stay = _Stay(joined.client, joined.address, joined.poll_interval, _hash_of_topics(joined.subscription), now)
        self._members[joined.group, joined.member_id] = stay
        if self._left.pop(joined.address, None) == (joined.group, stay.topics):
            yield _finding(joined.group, stay, "probably took")


def _hash_of_topics(subscription: frozenset[str] | bytes) -> int | None:
    if not isinstance(subscription, bytes):
        return hash(subscription) if subscription else None
    if len(subscription) > _MAX_SUBSCRIPTION_BYTES:
        return None
    try:
        return hash(frozenset(parse_topics(subscription)))
    except MalformedFrame:  # the member's metadata is not a consumer subscription
        return None


def _finding(group: str, stay: _Stay, verb: str) -> Finding:
    text = (
        f"{words.client(stay.client, stay.address[0])} dropped out of group {words.name(group)}: it {verb} more "
        f"than {words.duration(stay.poll_interval)} between two polls (max.poll.interval.ms), so uncommitted records "
        "come again. Raise that setting, or take fewer records per poll."
    )
    return Finding((group, stay.client), text, group=group, client=stay.client or None)
