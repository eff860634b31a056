"""A voter returns with an empty directory, or with the directory of another cluster."""

from contextlib import closing

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from compat_tests.cluster.nodes import CLUSTER_ID, OurNode
from compat_tests.cluster.quorum import (
    COMBINED,
    DYNAMIC,
    STATIC,
    VOTERS,
    Quorum,
    await_log,
    create_topic_at,
    log_of,
    others,
    refusal,
    start,
    starting,
)
from compat_tests.confluent.settings import brokers_at
from pykbroker.ids import Uuid

pytestmark = pytest.mark.own_broker


@pytest.mark.parametrize("kind", [STATIC, DYNAMIC])
def test_leader_that_lost_its_disk_becomes_a_voter_again(quorum: Quorum, kind: str) -> None:
    nodes = {number: quorum.node(number, COMBINED, quorum.settings(kind)) for number in VOTERS}
    start(*nodes.values())
    quorum.await_voters()
    quorum.create_topic("before")
    erased = quorum.leader()
    nodes[erased].kill()
    quorum.erase(erased)
    nodes[erased].start()
    quorum.await_topics(erased, {"before"})
    quorum.await_voters()
    # Without a third voter, every commit needs the node that was erased.
    stopped, survivor = others(erased)
    assert nodes[stopped].stop() == 0
    quorum.create_topic("after", erased, survivor)
    quorum.await_topics(survivor, {"before", "after"})


@pytest.mark.full
@pytest.mark.parametrize("kind", [STATIC, DYNAMIC])
def test_voter_of_another_cluster_stops_and_the_others_continue(quorum: Quorum, kind: str) -> None:
    options = quorum.initial_controllers() if kind == DYNAMIC else ()
    first, second = (quorum.node(number, COMBINED, quorum.settings(kind), *options) for number in (1, 2))
    start(first, second)
    quorum.create_topic("before", 1, 2)
    other_id = str(Uuid.random())
    foreign = quorum.node(3, COMBINED, quorum.settings(kind), *options, f"--cluster-id={other_id}")
    foreign.environment["CLUSTER_ID"] = other_id
    message = refusal(foreign)
    assert f"belongs to another cluster than this node's data, whose cluster.id is {other_id}" in message
    quorum.create_topic("after", 1, 2)
    quorum.await_brokers(1, 2)
    quorum.await_topics(1, {"before", "after"})
    assert [quorum.cluster_id(number) for number in VOTERS] == [CLUSTER_ID, CLUSTER_ID, other_id]
    assert first.complaints() + second.complaints() == [], log_of(first)


@pytest.mark.full
def test_intact_voters_keep_their_data_from_an_empty_node_that_ran_alone(quorum: Quorum) -> None:
    nodes = {number: quorum.node(number, COMBINED, quorum.dynamic()) for number in VOTERS}
    start(*nodes.values())
    quorum.await_voters()
    quorum.create_topic("before")
    quorum.await_voters()
    for node in nodes.values():
        node.kill()
    quorum.erase(1)
    alone = quorum.node(1, "controller", {**quorum.dynamic(), "initial.broker.registration.timeout.ms": "200"})
    alone.start()
    for number in (2, 3):
        assert "To recover, stop the nodes that started empty" in refusal(nodes[number])
    alone.kill()
    quorum.erase(1)
    start(nodes[2], nodes[3])
    quorum.node(1, COMBINED, quorum.dynamic()).start()
    quorum.await_voters()
    quorum.await_topics(1, {"before"})
    assert not list(quorum.folder.glob("*/*-stray"))


@pytest.mark.full
def test_first_voter_without_meta_properties_is_explained_and_rejoins(quorum: Quorum) -> None:
    nodes = {number: quorum.node(number, "controller", quorum.dynamic()) for number in VOTERS}
    start(*nodes.values())
    quorum.await_voters()
    old_id = quorum.directory_id(1)
    nodes[1].kill()
    nodes[3].kill()
    (quorum.data(1) / "meta.properties").unlink()
    with starting(nodes[1]):
        await_log(nodes[2], f"set directory.id={old_id} on node 1")
        nodes[3].start()
    quorum.await_voters()


def listed_node(quorum: Quorum, number: int, roles: str, settings: dict[str, str]) -> OurNode:
    """Returns a node that learns the addresses of nodes 2 and 3 only from Bitnami's variable."""
    node = quorum.node(number, roles, {"min.insync.replicas": "1", **settings})
    node.environment["KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS"] = quorum.controllers[1]
    node.environment["KAFKA_INITIAL_CONTROLLERS"] = quorum.initial_controllers()[1]
    return node


@pytest.mark.full
def test_a_lone_initial_controller_serves(quorum: Quorum) -> None:
    node = listed_node(quorum, 1, "controller", {"initial.broker.registration.timeout.ms": "200"})
    node.start()
    assert quorum.leader(1) == 1
    assert "runs alone" in log_of(node)


@pytest.mark.full
def test_an_emptied_initial_controller_erases_no_records(quorum: Quorum) -> None:
    nodes = {number: listed_node(quorum, number, COMBINED, {}) for number in VOTERS}
    start(*nodes.values())
    quorum.await_voters()
    assert create_topic_at(quorum.clients[1], "kept", replicas=3) == 0
    quorum.await_topics(1, {"kept"})
    values = [b"%d" % number for number in range(20)]
    producer = Producer({**brokers_at(quorum.bootstrap), "enable.idempotence": True, "log_level": 0})
    for value in values:
        producer.produce("kept", value)
    assert producer.flush(60) == 0
    [erased] = [topic.partitions[0].leader_id for topic in quorum.metadata(1).topics if topic.name == "kept"]
    old_id = quorum.directory_id(erased)
    for number in (*others(erased), erased):
        nodes[number].stop()
    quorum.erase(erased)
    with starting(nodes[erased]):
        quorum.await_controller_port(erased)
        start(*(nodes[number] for number in others(erased)))
    assert quorum.directory_id(erased) != old_id
    quorum.await_voters()
    quorum.await_in_sync(erased)
    with closing(Consumer({**brokers_at(quorum.bootstrap), "group.id": "g", "enable.auto.commit": False})) as consumer:
        consumer.assign([TopicPartition("kept", 0, 0)])
        assert [message.value() for message in consumer.consume(len(values), 60)] == values
