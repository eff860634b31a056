"""In ZooKeeper mode, config changes act as in Kafka 3.9, and the ELR has only replicas with all committed records."""

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.known_names import KAFKA_VERSION
from pykbroker.broker.controller.configuration_control import ConfigurationControl, Operation
from pykbroker.broker.metadata.features import ELR_VERSION
from pykbroker.broker.metadata.image import BROKER_RESOURCE, TOPIC_RESOURCE
from pykbroker.broker.metadata.topics import NO_LEADER
from pykbroker.protocol.enums import AlterConfigOp
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.persisted.metadata.feature_level_record import FeatureLevelRecord
from tests.support.controller_nodes import ControllerNode

UNCLEAN, MIN_ISR = "unclean.leader.election.enable", "min.insync.replicas"
TOPIC, CLUSTER = (TOPIC_RESOURCE, "t"), (BROKER_RESOURCE, "")
ZOOKEEPER = {"zookeeper.connect": "zookeeper"}
MODES = {
    "ZooKeeper": ZOOKEEPER,
    "ZooKeeper and a KRaft release": ZOOKEEPER | {KAFKA_VERSION: "4.4"},
    "a ZooKeeper release": {KAFKA_VERSION: "3.9-zookeeper"},
    "KRaft": {},
}


def start(folder, settings):
    """Starts a controller, on the metadata of an earlier one if `folder` has any."""
    return ControllerNode(folder, **vars(BrokerConfig(settings | {"node.id": "100"})) | {"node_id": 100}).start()


def cluster(folder, settings):
    """Returns a controller with ELR, and a topic on the brokers 1 and 2."""
    node = start(folder, settings)
    node.write([FeatureLevelRecord(name=ELR_VERSION, feature_level=1)])
    node.bring_up(1, 2)
    node.create("t", [1, 2])
    return node


def alter(node, resource, name, value):
    """Sets or removes a config, runs what is then due, and returns the error code."""
    changes = {resource: [Operation(name, AlterConfigOp.DELETE if value is None else AlterConfigOp.SET, value)]}
    controller = node.controller
    results = controller.submit(lambda image: ConfigurationControl(image, node.config, 100).incremental_alter(changes))
    if controller.next_deadline() <= (now := node.clock.monotonic()):
        controller.on_deadline(now)
    return error.code if (error := results.result()[resource]) else ErrorCode.NONE


def stop(node, *brokers):
    for broker in brokers:
        node.heartbeat(broker, want_fence=True)


def leader_with_only(node, broker):
    """Stops the leader, lets `broker` return, and returns the partition's leader."""
    stop(node, node.partition("t").leader)
    node.heartbeat(broker)
    return node.partition("t").leader


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize(("resource", "value"), [(TOPIC, "true"), (CLUSTER, "true"), (TOPIC, None)])
def test_turning_on_unclean_elections_elects_immediately(tmp_path, mode, resource, value):
    node = cluster(tmp_path, MODES[mode])
    if value is None:
        alter(node, TOPIC, UNCLEAN, "false")
    stop(node, 2)
    assert leader_with_only(node, 2) == NO_LEADER
    alter(node, CLUSTER, UNCLEAN, "true" if value is None else "false")
    assert node.partition("t").leader == NO_LEADER
    alter(node, resource, UNCLEAN, value)
    assert node.partition("t").leader == (NO_LEADER if mode == "KRaft" else 2)


@pytest.mark.parametrize("mode", [*MODES, "quorum"])
@pytest.mark.parametrize(("resource", "value"), [(CLUSTER, None), ((BROKER_RESOURCE, "1"), "1")])
def test_the_minimum_isr_can_be_removed_or_set_for_one_broker(tmp_path, mode, resource, value):
    # The controller of a configured quorum does not know the brokers' static values.
    node = cluster(tmp_path, MODES.get(mode, ZOOKEEPER | {"controller.quorum.voters": "100@localhost:9093"}))
    alter(node, CLUSTER, MIN_ISR, "2")
    expected = ErrorCode.INVALID_CONFIG if mode in ("KRaft", "quorum") else ErrorCode.NONE
    assert alter(node, resource, MIN_ISR, value) == expected


@pytest.mark.parametrize("is_set_first", [True, False], ids=["before the ISR shrinks", "after it"])
@pytest.mark.parametrize(("value", "leader"), [("1", NO_LEADER), ("2", 2)])
def test_the_elr_follows_the_lowest_value_of_all_brokers(tmp_path, is_set_first, value, leader):
    node = cluster(tmp_path, ZOOKEEPER | {MIN_ISR: "2"})
    if is_set_first:
        alter(node, (BROKER_RESOURCE, "1"), MIN_ISR, value)
    stop(node, 2)
    if not is_set_first:
        alter(node, (BROKER_RESOURCE, "1"), MIN_ISR, value)
    assert leader_with_only(node, 2) == (leader if is_set_first else NO_LEADER)


@pytest.mark.parametrize("change", ["static", "cluster", "broker"])
def test_a_leader_that_returns_with_a_minimum_of_1_leaves_no_replica_eligible(tmp_path, change):
    node = cluster(tmp_path, ZOOKEEPER | {MIN_ISR: "2"})
    stop(node, 2, 1)
    assert node.partition("t").elr == (1, 2)
    if change == "static":
        epochs, node = node.epochs, start(tmp_path, ZOOKEEPER)
        node.epochs = epochs
    else:
        alter(node, CLUSTER if change == "cluster" else (BROKER_RESOURCE, "1"), MIN_ISR, "1")
    node.heartbeat(1)
    assert (node.partition("t").leader, node.partition("t").elr) == (1, ())


@pytest.mark.parametrize(("value", "leader"), [("1", NO_LEADER), ("2", 2)])
def test_a_controller_that_starts_with_a_lower_minimum_clears_the_elr(tmp_path, value, leader):
    node = cluster(tmp_path, ZOOKEEPER | {MIN_ISR: "2"})
    stop(node, 2)
    epochs, node = node.epochs, start(tmp_path, ZOOKEEPER | {MIN_ISR: value})
    node.epochs = epochs
    assert leader_with_only(node, 2) == leader


def test_a_broker_that_registers_again_with_a_lower_value_leaves_no_replica_eligible(tmp_path):
    node = cluster(tmp_path, ZOOKEEPER | {MIN_ISR: "2"})
    alter(node, (BROKER_RESOURCE, "1"), MIN_ISR, "1")
    stop(node, 2, 1)
    node.write(node.controller.cluster.unregister(1))
    node.bring_up(1)
    assert (node.partition("t").leader, node.partition("t").elr) == (1, ())
