"""Internal topics grow with the cluster. The controller is real, and the brokers exist only in the metadata."""

import pytest
import trio

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.controller.reassignment import Wanted, alter_reassignments
from pykbroker.broker.controller.result import run_to_completion
from pykbroker.broker.controller_link.internal_replicas import FACTOR_SETTINGS, additions, creation_config
from pykbroker.broker.controller_link.internal_replicas_loop import InternalReplicasLoop
from pykbroker.broker.raft.quorum.quorum_view import QuorumView
from pykbroker.workbench.diagnostics.rules.cluster.few_replicas import FewReplicas
from pykbroker.workbench.diagnostics.view import View
from tests.broker.controller.images import broker, image_of, topic_of
from tests.support.controller_nodes import ControllerNode
from tests.support.memory_replicas import UnsyncedFiles

OFFSETS, TRANSACTIONS = "__consumer_offsets", "__transaction_state"


class BrokerOne:
    node_id = 1

    def __init__(self, node, settings=None, voters=3, *, starts_with_all_brokers=False):
        self.starts_with_all_brokers = starts_with_all_brokers
        self.node, self.controller, self.config = node, node.link, BrokerConfig(settings)
        node.link.quorum_view = lambda: QuorumView(1, 1, 0, dict.fromkeys(range(voters)), {})
        self.loop = InternalReplicasLoop(self)
        node.publisher.subscribe(self.loop)

    @property
    def image(self):
        return self.node.image

    def settled_replicas(self, name):
        for _ in range(2):
            trio.run(self.loop.check)
        return self.node.partition(name).replicas

    def why(self):
        return "".join(finding.text for finding in FewReplicas().sweep(View(self, 0, 0, 0)))


@pytest.fixture
def node(tmp_path):
    node = ControllerNode(tmp_path, node_id=9, files=UnsyncedFiles()).start()
    node.bring_up(1, 2, 3)
    yield node
    node.controller.close()


@pytest.mark.parametrize("voters", [1, 3])
@pytest.mark.parametrize("name", [*FACTOR_SETTINGS, "orders"])
def test_only_internal_topics_grow(node, name, voters):
    node.create(name, [1])
    assert BrokerOne(node, voters=voters).settled_replicas(name) == ((1,) if name == "orders" else (1, 2, 3))


@pytest.mark.parametrize(
    ("factor", "voters", "starts_with_all_brokers"), [("3", 1, True), ("1", 1, False), ("1", 3, False)]
)
def test_one_replica_can_be_intended(node, factor, voters, starts_with_all_brokers):
    node.create(OFFSETS, [1])
    leader = BrokerOne(
        node, {"offsets.topic.replication.factor": factor}, voters, starts_with_all_brokers=starts_with_all_brokers
    )
    assert (leader.settled_replicas(OFFSETS), leader.why()) == ((1,), "")


def test_with_one_voter_the_minimum_isr_does_not_grow(node):
    node.create(TRANSACTIONS, [1])
    node.set_config("min.insync.replicas", "1", TRANSACTIONS)
    assert BrokerOne(node, voters=1).settled_replicas(TRANSACTIONS) == (1, 2, 3)
    assert node.image.configs.topic(TRANSACTIONS)["min.insync.replicas"] == "1"


def test_with_one_voter_topics_grow_only_when_three_brokers_run(node):
    node.create(OFFSETS, [1])
    node.heartbeat(3, want_fence=True)
    leader = BrokerOne(node, voters=1)
    assert (leader.settled_replicas(OFFSETS), leader.why()) == ((1,), "")
    assert creation_config(leader.config, None, node.image.brokers.values()).offsets_topic_replication_factor == 1
    node.heartbeat(3)
    assert leader.settled_replicas(OFFSETS) == (1, 2, 3)


@pytest.mark.parametrize(
    ("replicas", "settings", "expected"),
    [([1], {}, "2"), ([1, 2, 3], {}, "1"), ([1], {"transaction.state.log.min.isr": "1"}, "1")],
)
def test_the_minimum_isr_grows_unless_a_user_chose_it(node, replicas, settings, expected):
    node.create(TRANSACTIONS, replicas)
    node.set_config("min.insync.replicas", "1", TRANSACTIONS)
    assert BrokerOne(node, settings).settled_replicas(TRANSACTIONS) == (1, 2, 3)
    assert node.image.configs.topic(TRANSACTIONS)["min.insync.replicas"] == expected


def test_why_names_the_broker_that_a_topic_waits_for(node):
    node.create(OFFSETS, [1, 2])
    node.heartbeat(3, want_fence=True)
    leader = BrokerOne(node)
    assert leader.settled_replicas(OFFSETS) == (1, 2)
    assert "only 2 of 3 replicas" in leader.why()
    assert "Start broker 3" in leader.why()
    node.heartbeat(3)
    assert leader.settled_replicas(OFFSETS) == (1, 2, 3)


@pytest.mark.parametrize(("first", "wanted"), [([1, 2, 3], [1]), ([1], None)], ids=["reduced", "cancelled"])
def test_a_users_reassignment_is_kept_until_the_mark_is_deleted(node, first, wanted):
    node.create(OFFSETS, first)
    leader = BrokerOne(node)
    assert leader.settled_replicas(OFFSETS) == (1, 2, 3)
    deciding = alter_reassignments(node.image, node.config, [Wanted(OFFSETS, 0, wanted)], may_change_factor=True)
    node.write(run_to_completion(deciding).records)
    assert leader.settled_replicas(OFFSETS) == (1,)
    restarted = BrokerOne(node)
    assert (restarted.settled_replicas(OFFSETS), restarted.why()) == ((1,), "")
    node.set_config(f"pykbroker.reassigned.{OFFSETS}", None)
    assert leader.settled_replicas(OFFSETS) == (1, 2, 3)


def test_a_topic_grows_again_after_the_removal_of_a_broker(node):
    node.create(OFFSETS, [1, 2, 3])
    leader = BrokerOne(node, voters=1)
    assert leader.settled_replicas(OFFSETS) == (1, 2, 3)
    node.write(node.controller.cluster.unregister(3))
    deciding = alter_reassignments(node.image, node.config, [Wanted(OFFSETS, 0, [1, 2])], may_change_factor=True)
    node.write(run_to_completion(deciding).records)
    assert leader.settled_replicas(OFFSETS) == (1, 2)
    node.bring_up(4)
    assert leader.settled_replicas(OFFSETS) == (1, 2, 4)


def test_new_replicas_are_spread_over_the_other_racks():
    image = image_of(*(broker(number, rack=rack) for number, rack in enumerate("aabb", 1)))
    assert additions(image, topic_of(OFFSETS, (1,), (1,), (2,)), 2, leader=1) == {0: [1, 3], 1: [1, 4]}
