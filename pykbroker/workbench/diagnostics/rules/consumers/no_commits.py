"""A group that never commits comes back and gets the same records again. That may be intended, so it is a note."""

from pykbroker.ids import Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.text import words
from pykbroker.workbench.diagnostics.positions import EARLIEST, Fetched, PositionRule, group_offsets
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.remote.facts import POLL_INTERVAL, CheckResults, History
from pykbroker.workbench.diagnostics.requests import SampledRequest
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over
from pykbroker.workbench.diagnostics.starts import Start
from pykbroker.workbench.diagnostics.view import View
from pykbroker.workbench.state.groups import is_coordinator

_COMMITS = (ApiKey.OFFSET_COMMIT, ApiKey.TXN_OFFSET_COMMIT)


class NoCommits(PositionRule):
    APIS = (*PositionRule.APIS, *_COMMITS)
    EVENTS = (*PositionRule.EVENTS, CheckResults)
    CAUSED_BY = ("expired_offsets", "slow_poll")

    def __init__(self) -> None:
        super().__init__()
        self._earlier: Recent[tuple[str, Uuid, int], tuple[Start, float]] = Recent()
        # Groups that have sent a commit. Stored offsets do not show this: offsets can be deleted and commits rejected.
        self._committing: Recent[str, None] = Recent(2000)
        # For groups of other coordinators: a finding that needs their confirmation, with the times of both runs.
        self._unconfirmed: Recent[str, tuple[Finding, float, float]] = Recent(100)
        self._reported_until: Recent[str, float] = Recent(100)

    def on_request(self, sampled: SampledRequest, view: View) -> Findings:
        if sampled.key in _COMMITS and sampled.request is not None:
            self._committing[sampled.request.group_id] = None
            return [Over(sampled.request.group_id, is_cured=True)]
        return super().on_request(sampled, view)

    def fetched(self, start: Start, fetched: Fetched, view: View) -> Findings:
        if start.reset != EARLIEST or fetched.offset != start.offset or not fetched.has_records:
            return
        topic, number = start.partition
        key = start.group, start.topic_id, number
        earlier, at = self._earlier.get(key, (start, view.now))
        self._earlier[key] = start, view.now
        is_restart = earlier.peer != start.peer and not self.is_connected(earlier.peer, view.now)
        if not is_restart or earlier.offset != start.offset or at <= view.incomplete_at:
            return
        if start.group in self._committing or ((group := view.group(start.group)) and group.committed):
            return
        text = (
            f"Group {words.name(start.group)} gets {words.name(topic)} from the start once more, as the broker "
            "got no commit from its last run. Commit after processing. If the consumer commits automatically, close it "
            "before the program ends, because it commits only at intervals and when it is closed. "
            "But do not commit if the program rebuilds a table from all records at each start."
        )
        finding = Finding(start.group, text, "info", group=start.group, topic=topic, client=start.peer.client)
        if is_coordinator(view.broker, start.group):
            yield finding
        elif start.committed < 0:
            self._unconfirmed.setdefault(start.group, (finding, at, view.now))

    def on_event(self, event: object, view: View) -> Findings:
        if not isinstance(event, CheckResults):
            yield from super().on_event(event, view)
            return
        for group, (finding, earlier_at, at) in list(self._unconfirmed.items()):
            offsets, history = group_offsets(group, at, view), view.facts.get(query := History(earlier_at, group), at)
            if offsets is None or history is None:
                continue
            del self._unconfirmed[group]
            view.facts.forget(query)
            if offsets.value or (history.value and history.value.commits):
                self._committing[group] = None
            elif offsets.value is not None and history.value is not None:
                self._reported_until[group] = view.now + finding.lasts
                yield finding
        for group, until in list(self._reported_until.items()):
            if view.now > until:
                del self._reported_until[group]
            elif (offsets := group_offsets(group, view.now - POLL_INTERVAL, view)) and offsets.value:
                del self._reported_until[group]
                yield Over(group, is_cured=True)
