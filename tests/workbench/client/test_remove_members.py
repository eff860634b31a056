"""Members of every type of group are removed with Kafka's own requests."""

from types import SimpleNamespace

import pytest

from pykbroker.cli.client import group_facts
from pykbroker.protocol.messages.join_group import JoinGroupRequest
from pykbroker.protocol.messages.sync_group import SyncGroupRequest
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import Client, admin
from tests.support.requests import group_requests
from tests.workbench.diagnostics.test_group_advice import DELAY, JOIN

pytestmark = pytest.mark.slow
HEARTBEATS = {
    "consumer": group_requests.consumer_group_heartbeat,
    "share": group_requests.share_group_heartbeat,
    "streams": group_requests.streams_group_heartbeat,
}


def join(client, kind, member="m", instance_id=None):
    """Adds a member to the group g, which reads the topic t. Returns its id."""
    if kind == "classic":
        request = JoinGroupRequest("g", 45_000, 300_000, "", instance_id, "consumer", JOIN.protocols)
        joined = client.send_to_coordinator(request, "g", max_version=5 if instance_id else 3)
        sync = SyncGroupRequest("g", joined.generation_id, joined.member_id, instance_id)
        assert client.send_to_coordinator(sync, "g", max_version=3).error_code == 0
        return joined.member_id
    request = HEARTBEATS[kind](group_requests.Names("g", "", (SimpleNamespace(name="t"),), member), 1)
    if instance_id:
        request.instance_id = instance_id
    assert client.send_to_coordinator(request, "g").error_code == 0
    return member


def members(client):
    return [member.id for member in group_facts.find(client)["g"].members]


@pytest.fixture
def client():
    with KafkaBroker(topics=["t"], settings={DELAY: 0}) as kafka, Client([kafka.bootstrap_servers], {}) as client:
        yield client


@pytest.mark.parametrize(
    ("kind", "instance_id"),
    [*((kind, None) for kind in ("classic", *HEARTBEATS)), ("classic", "one"), ("consumer", "one")],
)
def test_a_group_loses_its_members(client, kind, instance_id):
    assert admin.remove_members(client, "g") == []
    member = join(client, kind, instance_id=instance_id)
    assert admin.remove_members(client, "g") == [member]
    assert members(client) == admin.remove_members(client, "g") == []


@pytest.mark.parametrize("kind", ["consumer", "streams"])
def test_only_the_chosen_members_are_removed(client, kind):
    join(client, kind, "old")
    join(client, kind, "new")
    assert admin.remove_members(client, "g", ["old", "gone"]) == ["old"]
    assert members(client) == ["new"]


def test_an_old_kafka_has_only_classic_groups():
    settings = {DELAY: 0, "pykbroker.kafka.version": "2.8"}
    with KafkaBroker(topics=["t"], settings=settings) as kafka, Client([kafka.bootstrap_servers], {}) as client:
        member = join(client, "classic")
        assert admin.remove_members(client, "g") == [member]
        assert admin.remove_members(client, "g") == []
