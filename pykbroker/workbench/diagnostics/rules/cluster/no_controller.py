"""This node has had no contact with an active controller for longer than an election takes.

The rule waits 5 s longer than `controller.quorum.fetch.timeout.ms`, and names the voters that do not respond.
"""

from math import inf

from pykbroker.broker.raft.quorum.quorum_view import NO_LEADER
from pykbroker.workbench.diagnostics import quorum_texts
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.workbench.diagnostics.view import View

_TIME_TO_ELECT = 5.0  # seconds, after controller.quorum.fetch.timeout.ms has passed


class NoController(Rule):
    def __init__(self) -> None:
        self._swept_at = inf

    def sweep(self, view: View) -> Findings:
        quorum = view.broker.controller.quorum_view()
        since_last_sweep, self._swept_at = view.now - self._swept_at, view.now
        if quorum is None or quorum.leader_id != NO_LEADER:
            return
        # There was a leader between the two sweeps. This happens if a test advances the clock repeatedly.
        if 0 < quorum.leaderless_seconds < since_last_sweep:
            yield Over(None, is_cured=True)
        yield Finding(None, quorum_texts.no_controller(quorum), "error", after=_TIME_TO_ELECT, ends_cured=True)
