"""The registry and the HTTP API on three separate nodes, with TLS, SASL and ACLs between them."""

import json
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial

import pytest

from pykbroker.protocol.enums import AclOperation, AclPermissionType, PatternType, ResourceType
from pykbroker.protocol.messages import offset_commit
from pykbroker.protocol.messages.create_acls import AclCreation, CreateAclsRequest
from pykbroker.protocol.messages.metadata import MetadataRequest
from pykbroker.workbench.client import Client, admin
from tests.support import certificates
from tests.support.http_broker import Served
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually
from tests.workbench.registry.memory import optional, record
from tests.workbench.web import test_registry
from tests.workbench.web.test_registry import AUTHORIZER
from tools.oracle.cluster import free_ports

pytestmark = pytest.mark.slow
JAAS = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="n" password="p" user_n="p";'
SUPER_USERS = {"super.users": "User:n;User:ANONYMOUS"}
TOKEN = {"Authorization": "Bearer token"}
register, send = partial(test_registry.register, **TOKEN), partial(test_registry.send, **TOKEN)


class Node(Served):
    def ask(self, path, body=None, method="POST"):
        return super().ask(path, body, TOKEN, method)


def started(folder, access=SUPER_USERS):
    """Yields the nodes by id. Node 1 is also the controller."""
    controller, *ports = free_ports(7)
    (folder / "key.pem").write_text(certificates.server().key_pem + certificates.server().pem)
    (folder / "ca.pem").write_text(certificates.authority().pem)
    with ExitStack() as stack:
        processes = {}
        for number in (1, 2, 3):
            listeners = f"PLAINTEXT://127.0.0.1:{ports.pop()},SASL_SSL://localhost:{ports.pop()}"
            settings = AUTHORIZER | {
                "node.id": number,
                "process.roles": "broker,controller" if number == 1 else "broker",
                "listeners": listeners + (f",CONTROLLER://127.0.0.1:{controller}" if number == 1 else ""),
                "advertised.listeners": listeners,
                "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL",
                "controller.listener.names": "CONTROLLER",
                "controller.quorum.voters": f"1@127.0.0.1:{controller}",
                "inter.broker.listener.name": "SASL_SSL",
                "sasl.enabled.mechanisms": "PLAIN",
                "sasl.mechanism.inter.broker.protocol": "PLAIN",
                "listener.name.sasl_ssl.plain.sasl.jaas.config": JAAS,
                "ssl.keystore.type": "PEM",
                "ssl.keystore.location": folder / "key.pem",
                "ssl.truststore.type": "PEM",
                "ssl.truststore.location": folder / "ca.pem",
                **access,
                "offsets.topic.num.partitions": 1,
                "transaction.state.log.num.partitions": 1,
                "broker.session.timeout.ms": 180_000,
                "log.dirs": folder / str(number),
            }
            command = [sys.executable, "-m", "pykbroker", "serve", "--http-port", "0", "--stop-with-stdin"]
            command += ["--http-token=token", *(f"--set={name}={value}" for name, value in settings.items())]
            process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
            processes[number] = stack.enter_context(process)
            stack.callback(process.kill)
        nodes = {number: Node(process) for number, process in processes.items()}
        eventually(lambda: all(len(node.get("about")["other_brokers"]) == 2 for node in nodes.values()))
        yield nodes


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    yield from started(tmp_path_factory.mktemp("nodes"))


@pytest.fixture
def own_nodes(tmp_path):
    yield from started(tmp_path)


def registries(nodes):
    return [f"{node.url}/registry" for node in nodes.values()]


def create(nodes, topic, *assignment, policy="delete"):
    with Client([nodes[1].bootstrap.split(",")[0]], {}) as client:
        admin.create_topic(client, topic, -1, -1, {"cleanup.policy": policy}, assignment=assignment)
    eventually(lambda: all(node.ask("/api/leader", {"topic": topic})[0] == 200 for node in nodes.values()))


def test_every_node_reads_what_any_node_has_registered(nodes):
    urls = registries(nodes)
    for number, writer in enumerate(urls):
        assert [send(url, f"GET /subjects/s{number}/versions")[0] for url in urls] == [404] * 3
        schema_id = register(writer, f"s{number}", record(f"f{number}"))
        assert [send(url, f"GET /schemas/ids/{schema_id}")[0] for url in urls] == [200] * 3
        assert send(writer, f"DELETE /subjects/s{number}") == (200, [1])
        assert [send(url, f"GET /subjects/s{number}/versions")[0] for url in urls] == [404] * 3


def test_concurrent_registrations_get_their_own_ids_and_versions(nodes):
    urls, schemas = registries(nodes), [record(optional(f"c{number}")) for number in range(30)]
    with ThreadPoolExecutor(6) as pool:
        ids = list(pool.map(lambda url, schema: register(url, "raced", schema), urls * 10, schemas))
    assert sorted(ids) == list(range(min(ids), min(ids) + 30))
    for url in urls:
        assert [send(url, f"GET /schemas/ids/{number}/schema")[1] for number in ids] == list(map(json.loads, schemas))
    # The record of a loser would replace the winner's at the next compaction.
    stored = nodes[nodes[1].call("leader", topic="_schemas")].call("records", topic="_schemas")
    keys = [json.loads(row["key"]) for row in stored]
    assert [key["version"] for key in keys if key.get("subject") == "raced"] == list(range(1, 31))


def test_records_are_written_and_read_at_any_node(nodes):
    create(nodes, "orders", [1], [2], [3])
    nodes[1].call("register_schema", subject="orders-value", schema='"int"')
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(nodes[1].call, "wait_for_records", topic="orders", count=3, timeout=50)
        for number in range(3):
            nodes[2].call("produce", topic="orders", value=number, partition=number, schema="orders-value")
        assert [row["decoded"] for row in waiting.result()] == [0, 1, 2]
    for node in nodes.values():
        assert node.call("records", topic="orders") == waiting.result()
        assert node.call("describe_topic", topic="orders")["offsets"] == {number: [0, 1] for number in "012"}
    assert nodes[1].call("sql", query="select sum(_value) as n from orders")["rows"] == [{"n": 3}]
    assert len({node.call("save", topic="orders") for node in nodes.values()}) == 1
    assert nodes[3].call("copy", source="orders", target="copied") == 3
    assert nodes[3].call("records/find", topic="orders")["absent"] == [0, 1]
    assert "does not lead partition 0" in nodes[3].ask("/api/records/save", {"topic": "orders"})[1]["message"]


def test_a_topic_is_altered_and_emptied_at_any_node(nodes):
    def offsets():
        return nodes[2].call("describe_topic", topic="chores")["offsets"]

    nodes[2].call("topics/create", name="chores", partitions=3, replicas=1, configs={"cleanup.policy": "compact"})
    nodes[2].call("topics/add_partitions", name="chores", total=4)
    for number in range(4):
        nodes[2].call("records/produce", topic="chores", key="k", value="v", partition=number)
    assert "compact,delete" in nodes[2].ask("/api/topics/empty", {"name": "chores"})[1]["message"]
    assert offsets() == {number: [0, 1] for number in "0123"}
    nodes[2].call("topics/configure", name="chores", configs={"cleanup.policy": None})
    eventually(lambda: not any(node.call("describe_topic", topic="chores")["settings"] for node in nodes.values()))
    nodes[2].call("topics/empty", name="chores")
    assert offsets() == {number: [1, 1] for number in "0123"}


def raw(node, path):
    with node.connect() as connection:
        connection.request("GET", path, headers=TOKEN)
        with connection.getresponse() as response:
            return response.read().decode(), response.headers.get("Pykbroker-Warnings")


def test_a_group_is_reported_in_full_or_the_response_says_where_to_ask(nodes):
    def commit(offset):
        rows = [offset_commit.OffsetCommitRequestPartition(number, offset) for number in range(3)]
        topic = offset_commit.OffsetCommitRequestTopic(name="bills", partitions=rows)
        request = offset_commit.OffsetCommitRequest(group_id="g", topics=[topic])
        with Client([nodes[1].bootstrap.split(",")[0]], {}) as client:
            client.send_to_coordinator(request, "g", lambda r: r.topics[0].partitions[0].error_code, max_version=9)
            return client.coordinator("g")

    create(nodes, "bills", [1], [2], [3])
    for number in range(6):
        nodes[1].call("produce", topic="bills", value="v", partition=number % 3)
    number = commit(1)
    coordinator, other = nodes[number], nodes[number % 3 + 1]
    eventually(lambda: other.call("committed", group="g", topic="bills") == dict.fromkeys("012", 1))
    assert 'lag_sum{consumergroup="g",topic="bills"} 3' in raw(coordinator, "/metrics")[0]
    assert "3 behind." in coordinator.get("why", name="g")["about"][0]
    wait = "/api/wait_until_consumed", {"group": "g", "timeout": 0}
    assert coordinator.ask(*wait)[0] == 504
    commit(2)
    assert coordinator.ask(*wait)[0] == 200
    assert f"Broker {number} coordinates" in other.ask(*wait)[1]["message"]
    assert f"Broker {number} coordinates" in raw(other, "/api/groups/detail?name=g")[0]
    assert "brokers 2, 3" in nodes[1].get("why")["partial"]
    assert "brokers 2, 3" in raw(nodes[1], "/api/groups")[1]
    assert raw(nodes[1], "/api/schemas")[1] is None


def test_a_node_that_cannot_be_sure_denies_nothing(own_nodes):
    create(own_nodes, "_schemas", [3])
    first, second, leader = registries(own_nodes)
    assert register(second, "s", record(optional("a"))) == 1
    assert send(first, "GET /subjects") == (200, ["s"])
    assert register(leader, "s", record(optional("b"))) == 2
    own_nodes[3].process.kill()
    own_nodes[3].process.wait()
    assert "broker 3 does not respond" in own_nodes[1].ask("/api/records", {"topic": "_schemas"})[1]["message"]
    requests = ["GET /schemas/ids/1", "GET /schemas/ids/2", "GET /subjects", "GET /subjects/s/versions/latest"]
    with ThreadPoolExecutor(4) as pool:
        assert list(pool.map(lambda request: send(first, request)[0], requests)) == [200, 500, 500, 500]
    assert register(second, "s", record(optional("a"))) == 1


@pytest.fixture
def nodes_without_super_users(tmp_path):
    yield from started(tmp_path, {"allow.everyone.if.no.acl.found": "true"})


def ask(node, request, version):
    with RawClient(node.bootstrap.split(",")[0]) as client:
        return client.ask(request, version)


def test_the_leader_serves_the_registry_if_the_nodes_have_only_cluster_action(nodes_without_super_users):
    nodes = nodes_without_super_users
    create(nodes, "_schemas", [3], policy="compact")
    create(nodes, "orders", [2], [3])
    acls = [
        AclCreation(kind, name, PatternType.LITERAL, user, "*", operation, AclPermissionType.ALLOW)
        for kind, name, user, operation in (
            (ResourceType.CLUSTER, "kafka-cluster", "User:*", AclOperation.CLUSTER_ACTION),
            (ResourceType.TOPIC, "*", "User:other", AclOperation.ALL),
        )
    ]
    assert [result.error_code for result in ask(nodes[1], CreateAclsRequest(acls), 3).results] == [0, 0]
    eventually(lambda: not any(ask(node, MetadataRequest(topics=None), 12).topics for node in nodes.values()))
    _, other, leader = registries(nodes)
    assert register(leader, "s", record("a")) == 1
    assert send(leader, "GET /subjects") == (200, ["s"])
    assert send(leader, "GET /subjects/s/versions/latest")[1]["id"] == 1
    assert send(leader, "GET /schemas/ids/2")[0] == 404
    assert send(leader, "GET /mode") == (200, {"mode": "READWRITE"})
    assert send(other, "GET /schemas/ids/1")[0] == 500
    nodes[3].call("produce", topic="orders", value="v", partition=1)
    assert [row["value"] for row in nodes[3].call("records", topic="orders", partition=1)] == ["v"]
    assert nodes[3].call("describe_topic", topic="orders")["offsets"]["1"] == [0, 1]
