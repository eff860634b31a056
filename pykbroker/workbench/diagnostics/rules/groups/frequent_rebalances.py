"""Short-lived members keep causing rebalances for a long-lived member."""

from typing import NamedTuple

from pykbroker.events.group_members import MemberJoined, MemberLeft
from pykbroker.text import words
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View

_WINDOW = 60.0
_VISITS = 4


class _Visit(NamedTuple):
    client: str
    began: float
    ended: float


class FrequentRebalances(Rule):
    """Counts consecutive short memberships. Overlapping ones, as in a rolling restart or scaling, count as one."""

    EVENTS = (MemberJoined, MemberLeft)
    CAUSED_BY = ("dead_member", "slow_poll", "stuck_record", "shared_instance_id")

    def __init__(self) -> None:
        self._joined: Recent[tuple[str, str], tuple[str, float]] = Recent(1000)
        self._visits: Recent[tuple[str, str], list[_Visit]] = Recent()  # by group and long-lived member id

    def on_event(self, event: object, view: View) -> Findings:
        if isinstance(event, MemberJoined):
            self._joined[event.group, event.member_id] = event.client or event.address[0], view.now
        elif isinstance(event, MemberLeft):
            joined = self._joined.pop((event.group, event.member_id), None)
            if joined is not None and event.senior != event.member_id:
                yield from self._visited(event, _Visit(*joined, view.now))

    def _visited(self, left: MemberLeft, visit: _Visit) -> Findings:
        visits = self._visits.get((left.group, left.senior), [])
        if visits and visit.began < visits[-1].ended:
            return
        visits = self._visits[left.group, left.senior] = [*visits, visit][-_VISITS:]
        duration = visit.ended - visits[0].began
        if len(visits) == _VISITS and duration <= _WINDOW:
            text = (
                f"Group {words.name(left.group)} keeps rebalancing: "
                f"{words.names(earlier.client for earlier in visits)} joined and left {_VISITS} times in "
                f"{words.duration(duration)}. Keep one consumer open, or look in the program's log for why it ends."
            )
            yield Finding(left.group, text, group=left.group, client=visit.client)
