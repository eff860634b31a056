"""The rules no_controller and missing_voter, with a scripted view of the quorum and one sweep a second."""

from types import SimpleNamespace

from pykbroker.broker.raft.quorum.quorum_view import NO_LEADER, QuorumView
from pykbroker.workbench.diagnostics.diagnosis import Diagnosis
from pykbroker.workbench.diagnostics.rules.cluster.missing_voter import MissingVoter
from pykbroker.workbench.diagnostics.rules.cluster.no_controller import NoController
from pykbroker.workbench.diagnostics.view import View

VOTERS = {number: (f"kafka-{number}", 9093) for number in (1, 2, 3)}


class NodeOne:
    def __init__(self):
        self.diagnosis = Diagnosis([NoController, MissingVoter])
        self.now = 0.0

    def sweep(self, leader, missing=(), silence=0.0, step=1.0):
        """Returns the reports of one sweep, which is `step` seconds after the last one."""
        self.now += step
        quorum = QuorumView(leader, 1, silence, VOTERS, dict.fromkeys(missing, "refused"))
        broker = SimpleNamespace(node_id=1, controller=SimpleNamespace(quorum_view=lambda: quorum))
        list(self.diagnosis.play([], View(broker, self.now, 0.0, 0.0)))
        episodes = self.diagnosis.episodes.settle(self.now)
        return [
            "over" if episode.has_ended else episode.finding.text
            for episode in episodes
            if episode.is_cured or not episode.has_ended
        ]

    def run(self, seconds, leader, missing=()):
        silences = [2.0 + second if leader == NO_LEADER else 0.0 for second in range(seconds)]
        return [report for silence in silences for report in self.sweep(leader, missing, silence)]


def test_a_lost_majority_is_reported_once_with_the_missing_nodes():
    node = NodeOne()
    [report] = node.run(60, NO_LEADER, [2, 3])
    assert "needs 2 of the 3 voters; missing: node 2 at kafka-2:9093, node 3 at kafka-3:9093. Start the" in report
    assert node.run(1, 2) == ["over"]


def test_failovers_and_a_rolling_restart_are_not_reported():
    node = NodeOne()
    for missing in (2, 3, 2):
        assert node.run(4, NO_LEADER, [missing]) + node.run(20, 1, [missing]) == []
    assert node.run(20, 1, [3]) == []


def test_jumps_of_the_clock_do_not_add_up():
    node = NodeOne()
    assert [node.sweep(NO_LEADER, silence=60, step=61) for _ in range(3)] == [[], [], []]


def test_only_the_leader_reports_a_missing_voter():
    node = NodeOne()
    assert node.run(60, 2, [3]) == []
    [report] = node.run(60, 1, [3])
    assert "only 2 of its 3 voters; missing: node 3 at kafka-3:9093. If one more voter fails" in report
    assert node.run(1, 1) == ["over"]


def test_a_missing_voter_is_not_over_when_the_leader_resigns():
    node = NodeOne()
    node.run(60, 1, [3])
    assert node.run(1, NO_LEADER, [2, 3]) == []
