"""Controllers form one quorum from each of the usual configurations, in whichever order they start."""

from contextlib import ExitStack

import pytest

from compat_tests.cluster.nodes import CLUSTER_ID, OurNode
from compat_tests.cluster.quorum import (
    COMBINED,
    DYNAMIC,
    STATIC,
    VOTERS,
    Quorum,
    log_of,
    others,
    start,
    starting,
)

pytestmark = pytest.mark.own_broker


def start_in_order(quorum: Quorum, nodes: dict[int, OurNode], *, has_cluster_id: bool) -> None:
    """Starts each node when the controllers before it listen, and asserts that all join one cluster."""
    with ExitStack() as started:
        for number, node in nodes.items():
            if not has_cluster_id:
                node.environment.clear()
            started.enter_context(starting(node))
            if number in VOTERS:
                quorum.await_controller_port(number)
    (cluster_id,) = {quorum.cluster_id(number) for number in nodes}
    assert (cluster_id == CLUSTER_ID) == has_cluster_id


def assert_leader_is_replaced(quorum: Quorum, nodes: dict[int, OurNode]) -> None:
    """Asserts that all three nodes are voters, and that two of them commit after the leader has stopped."""
    quorum.await_voters()
    leader = quorum.leader()
    assert nodes[leader].stop() == 0
    quorum.create_topic("after", *others(leader))


@pytest.mark.parametrize(
    ("kind", "order", "has_cluster_id"),
    [
        pytest.param(STATIC, (3, 2, 1), False, id="static-321-no-id"),
        pytest.param(STATIC, (2, 1, 3), True, id="static-213-id"),
        pytest.param(DYNAMIC, (3, 2, 1), True, id="dynamic-321-id"),
        pytest.param(DYNAMIC, (1, 3, 2), False, id="dynamic-132-no-id"),
    ],
)
def test_three_empty_combined_nodes_become_voters(
    quorum: Quorum, kind: str, order: tuple[int, ...], has_cluster_id: bool
) -> None:
    nodes = {number: quorum.node(number, COMBINED, quorum.settings(kind)) for number in order}
    start_in_order(quorum, nodes, has_cluster_id=has_cluster_id)
    quorum.await_brokers(*VOTERS)
    assert_leader_is_replaced(quorum, nodes)
    assert not [node for node in nodes.values() if "runs alone" in log_of(node)]


@pytest.mark.full
@pytest.mark.parametrize(("kind", "has_cluster_id"), [(STATIC, False), (DYNAMIC, True)])
def test_brokers_follow_the_leader_of_separate_controllers(quorum: Quorum, kind: str, has_cluster_id: bool) -> None:
    # Broker 5 knows only one controller, which must refer it to the leader.
    brokers = {4: quorum.node(4, "broker", quorum.settings(kind)), 5: quorum.node(5, "broker", quorum.dynamic(3))}
    nodes = {number: quorum.node(number, "controller", quorum.settings(kind)) for number in (2, 3, 1)}
    start_in_order(quorum, brokers | nodes, has_cluster_id=has_cluster_id)
    quorum.await_brokers(*brokers)
    assert_leader_is_replaced(quorum, nodes)
    for number in brokers:
        quorum.await_topics(number, {"after"})


@pytest.mark.full
def test_two_of_three_initial_controllers_start_without_the_third(quorum: Quorum) -> None:
    options = quorum.initial_controllers()
    nodes = {number: quorum.node(number, COMBINED, quorum.dynamic(), *options) for number in VOTERS}
    start(nodes[3], nodes[2])
    assert [voter.replica_id for voter in quorum.describe(2, 3).current_voters] == list(VOTERS)
    quorum.create_topic("before", 2, 3)
    nodes[1].start()
    quorum.await_topics(1, {"before"})
    assert_leader_is_replaced(quorum, nodes)


@pytest.mark.full
def test_node_with_the_lowest_address_runs_alone_until_its_peers_join(quorum: Quorum) -> None:
    quorum.controllers |= {1: quorum.controllers[2], 2: quorum.controllers[1]}
    servers = quorum.dynamic()
    second = quorum.node(2, "controller", {**servers, "initial.broker.registration.timeout.ms": "200"})
    second.start()
    (warning,) = (line for line in log_of(second).splitlines() if "runs alone" in line)
    assert "WARN" in warning
    assert f"{quorum.controllers[1]}: " in warning
    assert [voter.replica_id for voter in quorum.describe(2).current_voters] == [2]
    joining = {number: quorum.node(number, COMBINED, servers) for number in (1, 3)}
    start(*joining.values())
    quorum.await_brokers(1, 3)
    assert_leader_is_replaced(quorum, {2: second, **joining})
