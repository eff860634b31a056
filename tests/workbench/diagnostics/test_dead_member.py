"""A group waits for a dead member. That is one problem, even if its session expires while the rules are running."""

import re
from contextlib import ExitStack
from types import SimpleNamespace

import pytest

from pykbroker.broker.coordinator.group.modern.member import LEAVE_STATIC
from pykbroker.cli.client import group_facts
from pykbroker.cli.main import main
from pykbroker.events.group_members import MemberJoined, SessionExpired
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.sync_group import SyncGroupRequest
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import Client, admin
from pykbroker.workbench.diagnostics.diagnosis import Diagnosis
from pykbroker.workbench.diagnostics.requests import Closed
from pykbroker.workbench.diagnostics.rules.groups import dead_member
from tests.support.raw_client import RawClient
from tests.support.requests.group_requests import Names, streams_group_heartbeat
from tests.support.waiting import eventually
from tests.workbench.client.test_remove_members import HEARTBEATS, join
from tests.workbench.diagnostics.test_group_advice import DELAY, JOIN

SETTINGS = {DELAY: 0}
JOIN_AGAIN = JoinGroupRequest("g", 45_000, 300_000, "", None, "consumer", JOIN.protocols)


def names(member_id):
    return Names("g", "", (SimpleNamespace(name="t"),), member_id)


def test_an_expiry_between_the_events_and_the_sweep_continues_the_episode(monkeypatch):
    monkeypatch.setattr(dead_member, "_timeout_of_absent", lambda *_: "for 45 s")
    members = {name: SimpleNamespace(client_id=name, client_host="/host") for name in ("dead", "alive")}
    group = SimpleNamespace(members=members, group_type="consumer")
    groups = {"billing": SimpleNamespace(name="billing", group=group, is_streams=False)}
    diagnosis = Diagnosis([dead_member.DeadMember])

    def check(now, *events):
        view = SimpleNamespace(now=now, groups=groups, incomplete_at=-1, time_of_day="12:00:00 UTC")
        list(diagnosis.play([(now, event) for event in events], view))
        list(diagnosis.episodes.settle(now))

    joins = [MemberJoined("billing", name, name, ("host", port), 300, b"") for port, name in enumerate(members)]
    check(0, *joins, Closed(SimpleNamespace(host="host", port=0)))
    check(6)
    assert len(diagnosis.episodes.reported) == 1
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
            new.ask(streams_group_heartbeat(names("new"), 0), 0)
        [waiting] = eventually(lambda: texts_after(1))
        assert "old has probably ended" in waiting
        assert [event.level for event in kafka.events() if event.text == waiting] == ["warning"]
        assert "run `pykbroker groups evict g" in waiting
        [expired] = eventually(lambda: [text for text in texts_after(1) if "old was removed" in text])
        assert "run `pykbroker groups evict g" in expired


class Wait:
    """Group g reads the topic t. Its member "old" has disconnected."""

    def __init__(self, stack, kind, instance_id=None, partitions=2):
        self.kafka, self.kind, self._stack = stack.enter_context(KafkaBroker(settings=SETTINGS)), kind, stack
        self.kafka.create_topic("t", partitions=partitions)
        with self.client("old") as old:
            self.old = self.join(old, "old", instance_id)

    def client(self, name):
        return self._stack.enter_context(Client([self.kafka.bootstrap_servers], {"client.id": name}))

    def members(self):
        with self.client("viewer") as client:
            return group_facts.find(client)["g"].members

    def start_successor(self, join_request=JOIN_AGAIN):
        if self.kind == "classic":
            with self.client("viewer") as client:
                admin.remove_members(client, "g", [])  # waits until the group is loaded
            self._stack.enter_context(RawClient(self.kafka.bootstrap_servers, "new")).send(join_request, 3)
            self.kafka.wait_for_request("JoinGroup", client_id="new")
        else:
            self.join(self.client("new"), "new")

    def join(self, client, name, instance_id=None):
        """Returns the member's id. A share consumer joins again until its partitions have been initialized."""
        return eventually(
            lambda: join(client, self.kind, name, instance_id),
            lambda _: self.kind != "share" or any(each.partitions for each in self.members() if each.id == name),
        )

    def events_after(self, *steps):
        for seconds in steps:
            self.kafka.events()
            self.kafka.clock.advance(seconds=seconds)
        return [event for event in self.kafka.events() if event.rule == "dead_member"]

    def follow(self, event):
        """Runs the printed command, and checks that it ends the wait."""
        advised = re.search("`pykbroker (groups evict .+?)`", event.text)[1]
        assert main([*advised.split(), "-b", self.kafka.bootstrap_servers, "--yes"]) == 0
        assert self.old not in [member.id for member in self.members()]


@pytest.fixture
def stack():
    with ExitStack() as stack:
        yield stack


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["classic", *HEARTBEATS])
def test_the_wait_for_a_disconnected_member_names_a_command_that_ends_it(stack, kind):
    wait = Wait(stack, kind)
    assert not wait.events_after(6)  # no client waits
    wait.start_successor()
    [event] = wait.events_after(6)
    assert ("session.timeout.ms" if kind == "classic" else f"(group.{kind}.session.timeout.ms)") in event.text
    wait.follow(event)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "instance_id"),
    [
        *((kind, None) for kind in ("classic", *HEARTBEATS)),
        *((kind, "one") for kind in ("classic", "consumer", "streams")),
    ],
)
def test_a_member_that_is_static_or_has_not_returned_after_a_restart_gets_a_later_note(stack, kind, instance_id):
    wait = Wait(stack, kind, instance_id)
    if instance_id is None:
        wait.kafka.stop()
        wait.kafka.start()
    wait.start_successor()
    assert not wait.events_after(6)
    [event] = wait.events_after(6, 6)
    assert (event.level, "waits for a static" in event.text) == ("info", instance_id is not None)
    wait.follow(event)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["consumer", "streams"])
def test_a_static_member_that_has_left_temporarily_can_be_evicted(stack, kind):
    wait = Wait(stack, kind, "one")
    with wait.client("old") as old:
        leave = type(HEARTBEATS[kind](names("old"), 1))("g", "old", LEAVE_STATIC, instance_id="one")
        assert not old.send_to_coordinator(leave, "g").error_code
    wait.start_successor()
    [event] = wait.events_after(6, 6, 6)
    wait.follow(event)


@pytest.mark.slow
def test_a_successor_that_the_old_members_assignor_keeps_out_waits_too(stack):
    wait = Wait(stack, "classic")
    wait.start_successor(JoinGroupRequest("g", 45_000, 300_000, "", None, "consumer", [JoinGroupRequestProtocol("x")]))
    [event] = wait.events_after(6)
    wait.follow(event)


@pytest.mark.slow
def test_a_share_consumer_whose_partitions_have_another_reader_is_not_reported(stack):
    wait = Wait(stack, "share", partitions=1)
    wait.start_successor()
    assert not wait.events_after(6, 6, 6)


@pytest.mark.slow
def test_a_member_that_returns_late_after_a_restart_is_not_reported(stack):
    wait = Wait(stack, "consumer")
    wait.kafka.stop()
    wait.kafka.start()
    wait.start_successor()
    assert not wait.events_after(11)
    join(wait.client("old"), "consumer", "old")
    assert not wait.events_after(6, 6, 6)
