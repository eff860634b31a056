"""`pykbroker cluster remove`: its plan, and its effect on the brokers of a kit."""

import json
import re
import shlex

import pytest

from pykbroker.cli.client.removal import requests
from pykbroker.cli.client.removal.plan import Partition, plan_removal
from pykbroker.cli.main import main
from pykbroker.ids import TopicPartition
from pykbroker.protocol.enums import AclOperation, AclPermissionType, PatternType, ResourceType
from pykbroker.protocol.messages.create_acls import AclCreation, CreateAclsRequest
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import Client
from pykbroker.workbench.client.admin import create_topic
from pykbroker.workbench.client.errors import BrokerError
from tests.support.waiting import eventually

KEY = TopicPartition("orders", 0)
NOT_REQUESTED = "no move"


@pytest.mark.parametrize(
    ("partition", "move", "loss"),
    [
        (Partition(1, [3, 2, 1], [1, 2]), [2, 1], None),
        (Partition(1, [1, 2], [1]), NOT_REQUESTED, None),
        (Partition(-1, [1, 3], []), [1], "behind"),
        (Partition(-1, [3], [3]), [1], "emptied"),
        (Partition(-1, [1, 3], [], adding=[1], removing=[3]), [1], "emptied"),
        (Partition(1, [1, 2, 3], [1], removing=[3]), NOT_REQUESTED, None),
        (Partition(1, [1, 3], [1], removing=[3]), [1], None),
        (Partition(1, [2, 3, 1], [1], adding=[2], removing=[1]), [2], None),
        (Partition(1, [3, 1], [1], adding=[3], removing=[1]), None, None),
        (Partition(2, [2, 3, 1], [2], adding=[2, 3], removing=[1]), [2, 1], None),
        (Partition(-1, [1, 3, 2], [], removing=[2]), [1, 2], "behind"),
        (Partition(1, [1, 2], [1, 2], elr=[3]), [1, 2], None),
        (Partition(1, [2, 1], [1], adding=[2], removing=[1], elr=[3]), NOT_REQUESTED, None),
    ],
    ids=[
        "in sync",
        "not affected",
        "no leader",
        "only replica",
        "only replica, after an interruption",
        "catching up",
        "elected, after an interruption",
        "a move continues",
        "a move to that broker is cancelled",
        "cancelling would drop the leader",
        "a leaving replica may be the longest",
        "Kafka has kept the removed replica in the ELR",
        "the end of a move cleans the ELR",
    ],
)
def test_the_plan_for_a_partition(partition, move, loss):
    plan = plan_removal({KEY: partition}, {1, 2}, {3})
    assert plan.moves.get(KEY, NOT_REQUESTED) == move
    assert (KEY in plan.behind, KEY in plan.emptied) == (loss == "behind", loss == "emptied")


def test_only_a_stopped_broker_that_shares_a_partition_matters():
    partitions = {KEY: Partition(1, [1, 2, 3], [1]), TopicPartition("other", 0): Partition(-1, [4], [])}
    assert plan_removal(partitions, {1}, {3}).stopped == {2}


def run(capsys, line):
    return main(shlex.split(line)[1:]), "".join(capsys.readouterr())


def advice(output, word):
    return next(command for command in re.findall("`(.*?)`", output) if word in command)


def state(kafka):
    with Client(kafka.bootstrap_servers.split(","), {}) as client:
        return requests.read_cluster(client)[0]


@pytest.mark.slow
@pytest.mark.parametrize("version", [None, "2.8"])
def test_a_loss_needs_consent_and_the_longest_log_wins(capsys, monkeypatch, version):
    with KafkaBroker(brokers=3, version=version) as kafka:
        remove = f"pykbroker cluster -b {kafka.bootstrap_servers} remove 3"
        with Client(kafka.bootstrap_servers.split(","), {}) as client:
            create_topic(client, "orders", -1, -1, {}, assignment=[[1, 2, 3]])
        assert "stop broker 3 first" in run(capsys, remove)[1]
        for number in (1, 2, 3):
            kafka.produce("orders", f"before {number}")
            kafka.stop(number)
        kafka.start(1)
        assert "cluster remove 2 3" in run(capsys, remove)[1]
        kafka.start(2)
        before = eventually(lambda: state(kafka), lambda partitions: partitions[KEY].leader < 0)
        code, refusal = run(capsys, remove)
        assert (code, state(kafka)) == (1, before)
        with monkeypatch.context() as patch:
            patch.setattr(requests, "elect_uncleanly", interrupt)
            assert run(capsys, advice(refusal, "--accept-loss"))[0] == 130
        assert run(capsys, remove)[0] == 1
        code, output = run(capsys, f"{advice(refusal, '--accept-loss')} --json")
        assert (code, json.loads(output)) == (
            0,
            {"brokers": [3], "partitions": 1, "emptied": [], "unclean": ["orders-0"]},
        )
        assert [record.text for record in kafka.records("orders")] == ["before 1", "before 2"]
        assert "does not have broker 3" in run(capsys, remove)[1]
        with Client(kafka.bootstrap_servers.split(","), {}) as client, pytest.raises(BrokerError, match="registered"):
            create_topic(client, "later", -1, -1, {}, assignment=[[1, 3]])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("version", "config"), [(None, {"min.insync.replicas": "2"}), ("2.8", {"unclean.leader.election.enable": "true"})]
)
def test_a_leader_that_was_elected_without_the_newest_records_needs_consent(capsys, version, config):
    with KafkaBroker(brokers=3, version=version) as kafka:
        remove = f"pykbroker cluster -b {kafka.bootstrap_servers} remove 2"
        with Client(kafka.bootstrap_servers.split(","), {}) as client:
            create_topic(client, "orders", -1, -1, config, assignment=[[2, 1]])
        kafka.stop(1)
        kafka.stop(2)
        kafka.start(1)
        before = eventually(lambda: state(kafka), lambda partitions: partitions[KEY].leader == 1)
        code, refusal = run(capsys, remove)
        assert (code, "saved copies" in refusal, state(kafka)) == (1, True, before)
        kafka.start(2)
        eventually(lambda: len(state(kafka)[KEY].isr) == 2)
        kafka.stop(2)
        assert run(capsys, remove)[0] == 0


@pytest.mark.slow
@pytest.mark.parametrize("version", [None, "2.8"])
def test_an_unknown_id_is_rejected_unless_an_interrupted_run_has_removed_it(capsys, monkeypatch, version):
    with KafkaBroker(brokers=3, version=version) as kafka:
        remove = f"pykbroker cluster -b {kafka.bootstrap_servers} remove 2 3"
        with Client(kafka.bootstrap_servers.split(","), {}) as client:
            create_topic(client, "orders", -1, -1, {}, assignment=[[1, 3]])
        kafka.stop(2)
        kafka.stop(3)
        code, refusal = run(capsys, f"{remove} 99")
        assert (code, "does not have broker 99" in refusal, state(kafka)[KEY].replicas) == (1, True, [1, 3])
        with monkeypatch.context() as patch:
            patch.setattr(requests, "reassign", interrupt)
            assert run(capsys, remove)[0] == 130
        code, output = run(capsys, remove)
        assert (code, "Removed broker 3 " in output, "did not have broker 2" in output) == (0, True, True)


@pytest.mark.slow
@pytest.mark.parametrize("version", [None, "2.8"])
def test_a_later_epoch_wins_over_a_longer_log(capsys, version):
    with KafkaBroker(brokers=3, version=version) as kafka:
        with Client(kafka.bootstrap_servers.split(","), {}) as client:
            create_topic(client, "orders", -1, -1, {}, assignment=[[1, 2, 3]])
        kafka.produce("orders", "first")
        kafka.stop(2)
        kafka.stop(3)
        for text in ("outdated", "outdated too"):
            kafka.produce("orders", text)
        kafka.stop(1)
        kafka.start(2)
        kafka.start(3)
        with Client(kafka.bootstrap_servers.split(","), {}) as client:
            requests.elect_uncleanly(client, [KEY])
        eventually(lambda: len(state(kafka)[KEY].isr) == 2)
        kafka.produce("orders", "newest")
        kafka.stop(2)
        kafka.stop(3)
        kafka.start(1)
        kafka.start(2)
        assert state(kafka)[KEY].leader < 0
        assert run(capsys, f"pykbroker cluster -b {kafka.bootstrap_servers} remove 3 --accept-loss")[0] == 0
        assert [record.text for record in kafka.records("orders")] == ["first", "newest"]


@pytest.mark.slow
def test_a_log_with_an_unknown_end_stops_the_removal_before_any_change(capsys):
    with KafkaBroker(brokers=3) as kafka:
        address = kafka.bootstrap_servers.split(",")[0]
        with Client([address], {}) as client:
            create_topic(client, "orders", -1, -1, {}, assignment=[[1, 2, 3]])
        for number in 1, 2, 3:
            kafka.produce("orders", f"before {number}")
            kafka.stop(number)
        kafka.start(1)
        kafka.start(2)
        line = ["cluster", "remove", "3", "--accept-loss", "-b", address]
        for begin in (
            lambda: kafka.disconnect("ListOffsets", broker=2),
            lambda: kafka.fail("ListOffsets", "KAFKA_STORAGE_ERROR", broker=2),
        ):
            with begin():
                assert main(line) == 1
            assert re.search("logs of broker 2 cannot be read.*Nothing was changed", capsys.readouterr().err)
        assert main(line) == 0
        assert [record.text for record in kafka.records("orders")] == ["before 1", "before 2"]


def test_a_removed_broker_is_no_eligible_leader(capsys):
    with KafkaBroker(brokers=2) as kafka:
        with Client(kafka.bootstrap_servers.split(","), {}) as client:
            create_topic(client, "orders", -1, -1, {"min.insync.replicas": "2"}, assignment=[[1, 2]])
        kafka.stop(2)
        assert state(kafka)[KEY].elr == [2]
        assert run(capsys, f"pykbroker cluster -b {kafka.bootstrap_servers} remove 2")[0] == 0
        assert not state(kafka)[KEY].elr


def interrupt(*_):
    raise KeyboardInterrupt


@pytest.mark.slow
def test_the_client_id_gives_no_rights(capsys, tmp_path):
    settings = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
    with KafkaBroker(brokers=2, users={"admin": "a", "bob": "b"}, settings=settings, topics=["orders"]) as kafka:

        def login(user, password):
            sasl = {"sasl.mechanism": "PLAIN", "sasl.username": user, "sasl.password": password}
            return {"security.protocol": "SASL_PLAINTEXT", **sasl}

        def remove(user, password):
            (file := tmp_path / "client.properties").write_text(json.dumps(login(user, password)), "utf-8")
            return run(capsys, f"pykbroker cluster remove 2 -b {address} -F {shlex.quote(str(file))}")

        address = kafka.bootstrap_servers.split(",")[0]
        kafka.stop(2)
        assert "did not authenticate" in remove("admin", "wrong")[1]
        assert "do not allow this user to describe all topics" in remove("bob", "b")[1]
        acls = [
            AclCreation(
                kind, name, PatternType.LITERAL, "User:bob", "*", AclOperation.DESCRIBE, AclPermissionType.ALLOW
            )
            for kind, name in ((ResourceType.TOPIC, "*"), (ResourceType.CLUSTER, "kafka-cluster"))
        ]
        with Client([address], login("admin", "a")) as client:
            client.send(CreateAclsRequest(acls))
        eventually(lambda: remove("bob", "b")[1], lambda output: "CLUSTER_AUTHORIZATION_FAILED" in output)
        assert remove("admin", "a") == (0, "Removed broker 2 from the cluster and from 1 partition.\n")


def restricted_cluster(brokers=2, **options):
    settings = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found": "true",
    }
    return KafkaBroker(brokers=brokers, users={"admin": "a", "bob": "b"}, settings=settings, **options)


def remove_as_bob(capsys, tmp_path, kafka, name, pattern, principal):
    """Removes broker 2 when only `principal` may describe the topics that match."""
    sasl = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN"}
    address = kafka.bootstrap_servers.split(",")[0]
    acl = AclCreation(ResourceType.TOPIC, name, pattern, principal, "*", AclOperation.DESCRIBE, AclPermissionType.ALLOW)
    with Client([address], sasl | {"sasl.username": "admin", "sasl.password": "a"}) as client:
        create_topic(client, "orders", -1, -1, {}, assignment=[[1, 2]])
        client.send(CreateAclsRequest([acl]))
    kafka.stop(2)
    file = tmp_path / "client.properties"
    file.write_text(json.dumps(sasl | {"sasl.username": "bob", "sasl.password": "b"}), "utf-8")
    return run(capsys, f"pykbroker cluster remove 2 -b {address} -F {shlex.quote(str(file))}")


@pytest.mark.slow
@pytest.mark.parametrize(("name", "pattern"), [("orders", PatternType.LITERAL), ("ord", PatternType.PREFIXED)])
def test_an_acl_that_hides_one_topic_stops_the_removal(capsys, tmp_path, name, pattern):
    with restricted_cluster() as kafka:
        code, output = remove_as_bob(capsys, tmp_path, kafka, name, pattern, "User:shop")
    assert (code, "do not allow this user to describe all topics" in output) == (1, True)


@pytest.mark.slow
def test_a_minimum_that_cannot_be_read_gets_a_warning(capsys, tmp_path):
    with restricted_cluster(version="2.8") as kafka:
        code, output = remove_as_bob(capsys, tmp_path, kafka, "orders", PatternType.LITERAL, "User:bob")
    assert (code, "cannot read min.insync.replicas of orders" in output) == (0, True)


@pytest.mark.slow
def test_logs_that_cannot_be_compared_stop_the_removal_before_any_change(capsys, tmp_path):
    sasl = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN"}
    admin, bob = (sasl | {"sasl.username": name, "sasl.password": name[0]} for name in ("admin", "bob"))
    acl = AclCreation(
        ResourceType.TOPIC,
        "orders",
        PatternType.LITERAL,
        "User:bob",
        "*",
        AclOperation.DESCRIBE,
        AclPermissionType.ALLOW,
    )
    with restricted_cluster(brokers=3) as kafka:
        address = kafka.bootstrap_servers.split(",")[0]

        def remove(login):
            (file := tmp_path / "client.properties").write_text(json.dumps(login), "utf-8")
            return run(capsys, f"pykbroker cluster remove 3 --accept-loss -b {address} -F {shlex.quote(str(file))}")

        with Client([address], admin) as client:
            create_topic(client, "orders", -1, -1, {}, assignment=[[1, 2, 3]])
            client.send(CreateAclsRequest([acl]))
        for number in (1, 2, 3):
            kafka.produce("orders", f"before {number}")
            kafka.stop(number)
        kafka.start(1)
        kafka.start(2)
        code, refusal = remove(bob)
        assert (code, "as a user who has Read" in refusal) == (1, True)
        with Client([address], admin) as client:
            assert requests.registered(client) == {1, 2, 3}
        assert remove(admin)[0] == 0
        assert [record.text for record in kafka.records("orders")] == ["before 1", "before 2"]
