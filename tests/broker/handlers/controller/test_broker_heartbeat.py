import pytest

from pykbroker.broker.controller import cluster_control
from pykbroker.broker.handlers.controller.broker_heartbeat import (
    CONTROLLED_SHUTDOWN,
    FENCED,
    SHUTDOWN_NOW,
    UNFENCED,
    _Heartbeat,
    next_state,
)
from pykbroker.broker.metadata.image import BrokerRegistration
from pykbroker.errors import KafkaError
from pykbroker.ids import Uuid
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.broker_heartbeat import BrokerHeartbeatRequest
from pykbroker.protocol.persisted.metadata.broker_registration_change_record import BrokerRegistrationChangeRecord
from pykbroker.protocol.persisted.metadata.feature_level_record import FeatureLevelRecord
from pykbroker.protocol.persisted.metadata.partition_change_record import PartitionChangeRecord
from tests.broker.metadata.history import uuid
from tests.support.controller_nodes import ControllerNode, records_of


@pytest.fixture
def node(tmp_path):
    return ControllerNode(tmp_path).start()


# State transitions


def broker(*, fenced=False, leaving=False):
    return BrokerRegistration(1, 7, Uuid(16), (), {}, None, fenced, leaving)


def heartbeat(*, leads=False, others_caught_up=True, offset=10, **fields):
    return _Heartbeat(BrokerHeartbeatRequest(current_metadata_offset=offset, **fields), 10, leads, others_caught_up)


GO, FENCE = {"want_shut_down": True}, {"want_fence": True}


@pytest.mark.parametrize(
    ("present", "sent", "state"),
    [
        (broker(fenced=True), heartbeat(), UNFENCED),
        (broker(fenced=True), heartbeat(offset=9), FENCED),
        (broker(fenced=True), heartbeat(**FENCE), FENCED),
        (broker(fenced=True), heartbeat(**GO), SHUTDOWN_NOW),
        (broker(fenced=True, leaving=True), heartbeat(**GO), SHUTDOWN_NOW),
        (broker(), heartbeat(), UNFENCED),
        (broker(), heartbeat(offset=0), UNFENCED),
        (broker(), heartbeat(**FENCE), FENCED),
        (broker(), heartbeat(**GO), SHUTDOWN_NOW),
        (broker(), heartbeat(leads=True, **GO), CONTROLLED_SHUTDOWN),
        (broker(), heartbeat(leads=True, **GO, **FENCE), SHUTDOWN_NOW),
        (broker(leaving=True), heartbeat(leads=True, **GO), CONTROLLED_SHUTDOWN),
        (broker(leaving=True), heartbeat(others_caught_up=False, **GO), CONTROLLED_SHUTDOWN),
        (broker(leaving=True), heartbeat(**GO), SHUTDOWN_NOW),
    ],
)
def test_state_transitions_match_kafka(present, sent, state):
    assert next_state(present, sent) == state


# Startup and sessions


def test_a_broker_that_caught_up_is_unfenced(node):
    node.register(1)
    behind = node.heartbeat(1, current_metadata_offset=0)
    assert (behind.is_caught_up, behind.is_fenced, behind.should_shut_down) == (False, True, False)
    assert node.image.brokers[1].fenced
    answer = node.heartbeat(1)
    assert (answer.is_caught_up, answer.is_fenced, answer.should_shut_down) == (True, False, False)
    assert not node.image.brokers[1].fenced


def test_heartbeats_of_an_unfenced_broker_write_no_records(node):
    node.bring_up(1)
    end = node.log.end_offset
    for _ in range(3):
        node.clock.advance(8)
        assert not node.heartbeat(1).is_fenced
    assert node.log.end_offset == end


def test_heartbeats_keep_the_session(node):
    node.bring_up(1, 2)
    for _ in range(3):
        node.clock.advance(8)
        node.heartbeat(2)
        node.controller.on_deadline(node.clock.monotonic())
    assert not node.image.brokers[2].fenced


@pytest.mark.parametrize(("broker_id", "epoch"), [(1, 1), (9, 1)])
def test_an_unknown_broker_or_epoch_gets_stale_broker_epoch(node, broker_id, epoch):
    node.bring_up(1)
    node.epochs[broker_id] = epoch
    with pytest.raises(KafkaError) as caught:
        node.heartbeat(broker_id)
    assert caught.value.code == ErrorCode.STALE_BROKER_EPOCH


def test_the_first_heartbeat_records_cordoned_directories_as_kafka_does(node):
    node.register(1)
    since = node.log.end_offset
    node.heartbeat(1, cordoned_log_dirs=[])
    epoch = node.epochs[1]
    assert records_of(node, since) == [
        BrokerRegistrationChangeRecord(broker_id=1, broker_epoch=epoch, fenced=-1),
        BrokerRegistrationChangeRecord(broker_id=1, broker_epoch=epoch, cordoned_log_dirs=[]),
    ]
    node.heartbeat(1, cordoned_log_dirs=[uuid(1)])
    assert node.image.brokers[1].cordoned_directories == (uuid(1),)


def test_cordoned_directories_are_not_recorded_before_metadata_version_4_3(node):
    node.write([FeatureLevelRecord(name="metadata.version", feature_level=29)])
    node.register(1)
    node.heartbeat(1, cordoned_log_dirs=[])
    assert node.image.brokers[1].cordoned_directories is None


# Controlled shutdown


def test_a_single_broker_shuts_down_in_two_steps_with_kafkas_records(node):
    node.bring_up(1)
    node.create("t", [1], [1])
    topic = node.image.topics.get("t").id
    since = node.log.end_offset
    answer = node.heartbeat(1, want_shut_down=True)
    assert (answer.is_fenced, answer.should_shut_down) == (False, False)
    gone = {"isr": [], "leader": -1, "eligible_leader_replicas": [1], "last_known_elr": [1]}
    epoch = node.epochs[1]
    assert records_of(node, since) == [
        BrokerRegistrationChangeRecord(broker_id=1, broker_epoch=epoch, in_controlled_shutdown=1),
        *(PartitionChangeRecord(topic_id=topic, partition_id=index, **gone) for index in range(2)),
    ]
    since = node.log.end_offset
    answer = node.heartbeat(1, want_shut_down=True)
    assert (answer.is_fenced, answer.should_shut_down) == (True, True)
    assert records_of(node, since) == [BrokerRegistrationChangeRecord(broker_id=1, broker_epoch=epoch, fenced=1)]


def test_a_broker_may_register_again_immediately_after_a_shutdown(node):
    node.bring_up(1)
    node.create("t", [1])
    while not node.heartbeat(1, want_shut_down=True).should_shut_down:
        pass
    node.register(1, previous_broker_epoch=node.epochs[1])
    node.heartbeat(1)
    partition = node.partition("t")
    assert (partition.leader, partition.isr, partition.leader_epoch) == (1, (1,), 2)
    assert (partition.elr, partition.last_known_elr, partition.leader_recovery_state) == ((), (), 0)


def test_a_single_broker_with_many_partitions_stays_their_leader(node, monkeypatch):
    monkeypatch.setattr(cluster_control, "MANY_PARTITIONS", 2)
    node.bring_up(1)
    node.create("t", [1], [1])
    since, epoch = node.log.end_offset, node.epochs[1]
    answer = node.heartbeat(1, want_shut_down=True)
    assert (answer.is_fenced, answer.should_shut_down) == (True, True)
    assert records_of(node, since) == [BrokerRegistrationChangeRecord(broker_id=1, broker_epoch=epoch, fenced=1)]
    since = node.log.end_offset
    epoch = node.register(1, previous_broker_epoch=epoch)
    node.heartbeat(1)
    assert [type(record).__name__ for record in records_of(node, since)] == [
        "RegisterBrokerRecord",
        "BrokerRegistrationChangeRecord",
    ]
    assert (node.partition("t").leader, node.partition("t").leader_epoch) == (1, 0)
    node.heartbeat(1, want_shut_down=True)
    node.register(1, previous_broker_epoch=-1)  # its next incarnation was killed
    assert (node.partition("t").leader, node.partition("t").elr) == (-1, ())


@pytest.mark.parametrize("change", ["another broker", "a lost directory", "a controller elsewhere"])
def test_a_broker_with_many_partitions_loses_leadership_in_other_setups(change, node, monkeypatch):
    monkeypatch.setattr(cluster_control, "MANY_PARTITIONS", 1)
    node.bring_up(1)
    node.create("t", [1])
    if change == "another broker":
        node.bring_up(2)
    if change == "a controller elsewhere":
        node.config.__dict__["process_roles"] = ["controller"]
    while not node.heartbeat(1, want_shut_down=True).should_shut_down:
        if change == "another broker":
            node.heartbeat(2)
    directories = [uuid(9)] if change == "a lost directory" else [uuid(1)]
    assert (node.partition("t").leader == -1) is (change != "a lost directory")
    node.register(1, previous_broker_epoch=node.epochs[1], log_dirs=directories)
    assert node.partition("t").leader == -1


def test_a_broker_that_leads_no_partition_shuts_down_immediately(node):
    node.bring_up(1, 2)
    node.create("t", [2, 1])
    assert node.heartbeat(1, want_shut_down=True).should_shut_down
    assert node.image.brokers[1].fenced
    assert node.partition("t").isr == (2,)


def test_a_leader_shuts_down_once_other_brokers_know_the_new_leaders(node):
    node.bring_up(1, 2)
    node.create("t", [1, 2])
    before = node.image.offset
    assert not node.heartbeat(1, want_shut_down=True).should_shut_down
    assert (node.partition("t").leader, node.partition("t").isr) == (2, (2,))
    node.heartbeat(2, current_metadata_offset=before)
    assert not node.heartbeat(1, want_shut_down=True).should_shut_down
    node.heartbeat(2)
    assert node.heartbeat(1, want_shut_down=True).should_shut_down


def test_a_broker_may_ask_to_be_fenced(node):
    node.bring_up(1, 2)
    node.create("t", [1, 2])
    assert node.heartbeat(1, want_fence=True).is_fenced
    assert node.partition("t").leader == 2
    assert not node.heartbeat(1).is_fenced
