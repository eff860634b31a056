"""A dead member is one problem, even if its session expires while the rules are running."""

from types import SimpleNamespace

import pytest

from pykbroker.client import Client
from pykbroker.diagnostics.diagnosis import Diagnosis
from pykbroker.diagnostics.requests import Closed
from pykbroker.diagnostics.rules.groups import dead_member
from pykbroker.events.group_members import MemberJoined, SessionExpired
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.sync_group import SyncGroupRequest
from pykbroker.testing import KafkaBroker
from tests.client.test_remove_members import join
from tests.diagnostics.test_group_advice import DELAY
from tests.support.raw_client import RawClient
from tests.support.requests.group_requests import Names, streams_group_heartbeat
from tests.support.waiting import eventually


def test_an_expiry_between_the_events_and_the_sweep_continues_the_episode(monkeypatch):
    monkeypatch.setattr(dead_member, "_timeout_of_absent", lambda *_: "for 45 s")
    members = {name: SimpleNamespace(client_id=name, client_host="/host") for name in ("dead", "alive")}
    groups = {"billing": SimpleNamespace(group=SimpleNamespace(members=members, group_type="consumer"))}
    diagnosis = Diagnosis([dead_member.DeadMember])

    def check(now, *events):
        view = SimpleNamespace(now=now, groups=groups, incomplete_at=-1, time_of_day="12:00:00 UTC")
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


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["classic", "streams"])
def test_a_restarted_streams_application_is_advised_to_evict_and_not_to_wait_longer(kind):
    request = JoinGroupRequest("g", 45_000, 300_000, "", None, "consumer", [JoinGroupRequestProtocol("stream", b"")])

    def texts_after(seconds):
        kafka.events()
        kafka.clock.advance(seconds=seconds)
        return [event.text for event in kafka.events() if event.rule == "dead_member"]

    with KafkaBroker(topics=["t"], settings={DELAY: 0}) as kafka, RawClient(kafka.bootstrap_servers, "new") as new:
        with Client([kafka.bootstrap_servers], {"client.id": "old"}) as old:
            if kind == "classic":
                joined = old.send_to_coordinator(request, "g", max_version=3)
                old.send_to_coordinator(SyncGroupRequest("g", 1, joined.member_id), "g", max_version=3)
            else:
                join(old, kind)
        if kind == "classic":
            new.send(request, 3)
            kafka.wait_for_request("JoinGroup", client_id="new")
        else:
            kafka.clock.advance(seconds=4)
            new.ask(streams_group_heartbeat(Names("g", "", (SimpleNamespace(name="t"),), "new"), 0), 0)
        [waiting] = eventually(lambda: texts_after(1))
        assert "old has probably ended" in waiting
        assert [event.level for event in kafka.events() if event.text == waiting] == ["warning"]
        assert "run `pykbroker groups evict g" in waiting
        [expired] = eventually(lambda: [text for text in texts_after(1) if "old was removed" in text])
        assert "run `pykbroker groups evict g" in expired
