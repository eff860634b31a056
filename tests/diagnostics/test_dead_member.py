"""A dead member is one problem, even if its session expires while the rules are running."""

from types import SimpleNamespace

from pykbroker.diagnostics.diagnosis import Diagnosis
from pykbroker.diagnostics.requests import Closed
from pykbroker.diagnostics.rules.groups import dead_member
from pykbroker.events.group_members import MemberJoined, SessionExpired


def test_an_expiry_between_the_events_and_the_sweep_continues_the_episode(monkeypatch):
    monkeypatch.setattr(dead_member, "_timeout_of_absent", lambda *_: "for 45 s")
    members = {name: SimpleNamespace(client_id=name, client_host="/host") for name in ("dead", "alive")}
    groups = {"billing": SimpleNamespace(group=SimpleNamespace(members=members))}
    diagnosis = Diagnosis([dead_member.DeadMember])

    def check(now, *events):
        view = SimpleNamespace(now=now, groups=groups, incomplete_at=-1)
        list(diagnosis.play([(now, event) for event in events], view))
        list(diagnosis.episodes.settle(now))

    joins = [MemberJoined("billing", name, name, ("host", port), 300, b"") for port, name in enumerate(members)]
    check(0, *joins, Closed(SimpleNamespace(host="host", port=0)))
    check(6)
    del members["dead"]
    check(45)
    check(46, SessionExpired("billing", "dead", "dead", "/host", 45, "session.timeout.ms", False))
    [episode] = diagnosis.episodes.reported
    assert "dead was removed from group billing" in episode.finding.text
