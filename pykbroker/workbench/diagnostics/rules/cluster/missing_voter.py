"""A voter has not fetched from the active controller for longer than a restart takes.

Only the active controller's node reports this, and only if it is also a broker.
"""

from pykbroker.workbench.diagnostics import quorum_texts
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.workbench.diagnostics.view import View

_TIME_TO_RESTART = 30.0  # seconds


class MissingVoter(Rule):
    """Runs on the active controller's node, because only the leader is in contact with all voters."""

    def __init__(self) -> None:
        self._missing_since: dict[int, float] = {}

    def sweep(self, view: View) -> Findings:
        quorum = view.broker.controller.quorum_view()
        if quorum is None or quorum.leader_id != view.broker.node_id:
            self._missing_since = {}
            yield Over(None)  # the voter may still be missing
            return
        # Each voter has its own time, so that the steps of a rolling restart do not add up.
        self._missing_since = {number: self._missing_since.get(number, view.now) for number in quorum.unreachable}
        if view.now - min(self._missing_since.values(), default=view.now) >= _TIME_TO_RESTART:
            yield Finding(None, quorum_texts.missing_voter(quorum), ends_cured=True)
