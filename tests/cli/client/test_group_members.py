"""`pykbroker groups` shows the members of every type of group."""

import json

import pytest

from pykbroker.cli.main import main
from pykbroker.protocol.messages import streams_group_heartbeat as streams
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest
from pykbroker.protocol.messages.sync_group import SyncGroupRequest
from pykbroker.testing import KafkaBroker
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually

pytestmark = pytest.mark.slow


def join_connect(client):
    protocols = [JoinGroupRequestProtocol(name="sessioned", metadata=b"\0\2opaque")]
    timeouts = {"session_timeout_ms": 300_000, "rebalance_timeout_ms": 300_000}
    joined = client.ask(JoinGroupRequest(group_id="g", protocol_type="connect", protocols=protocols, **timeouts), 3)
    assert not client.ask(SyncGroupRequest("g", joined.generation_id, joined.member_id), 2).error_code


def join_streams(client):
    topology = streams.Topology(0, [streams.Subtopology(subtopology_id="0", source_topics=["t"])])
    tasks = {"active_tasks": [], "standby_tasks": [], "warmup_tasks": []}
    request = streams.StreamsGroupHeartbeatRequest(
        group_id="g", member_id="m", rebalance_timeout_ms=60_000, process_id="p", topology=topology, **tasks
    )

    def has_tasks():
        response = client.ask(request, 0)
        request.member_epoch, request.topology = response.member_epoch, None
        return response.active_tasks

    eventually(has_tasks)


def join_share(client):
    request = ShareGroupHeartbeatRequest(group_id="g", member_id="m", subscribed_topic_names=["t"])

    def has_partitions():
        response = client.ask(request, 1)
        request.member_epoch = response.member_epoch
        return response.assignment and response.assignment.topic_partitions

    eventually(has_partitions)


@pytest.mark.parametrize(
    ("kind", "join", "partitions"),
    [("connect", join_connect, []), ("streams", join_streams, [["t", 0]]), ("share", join_share, [["t", 0]])],
)
def test_the_members_are_shown(kind, join, partitions, capfd):
    def run(*words):
        capfd.readouterr()
        assert main(["groups", "-b", kafka.bootstrap_servers, "--timeout", "60", *words]) == 0
        return capfd.readouterr().out

    with KafkaBroker(topics={"t": 1}) as kafka, RawClient(kafka.bootstrap_servers, "worker") as client:
        eventually(lambda: not client.ask(FindCoordinatorRequest(key="g"), 3).error_code)
        join(client)
        group = json.loads(run("g", "--json"))
        assert (group["type"], group["topics"]) == (kind, ["t"] if partitions else [])
        assert [(member["client"], member["partitions"]) for member in group["members"]] == [("worker", partitions)]
        assert run().endswith("\t1 member\n")
