"""A replica that returns in a new log directory is not elected while another one may have the records."""

from itertools import permutations

import pytest

from pykbroker.broker.controller.directory_control import assign_replicas
from pykbroker.broker.controller.election.elections import elect_leaders
from pykbroker.broker.controller.isr_control import ANY_EPOCH, Wanted, alter_partitions
from pykbroker.broker.controller.result import run_to_completion
from pykbroker.broker.metadata.features import ELR_VERSION
from pykbroker.broker.metadata.topics import NO_LEADER
from pykbroker.ids import DIRECTORY_LOST
from pykbroker.protocol.enums import ElectionType
from pykbroker.protocol.persisted.metadata.feature_level_record import FeatureLevelRecord
from pykbroker.workbench.diagnostics.rules.cluster.empty_replica import EmptyReplica
from pykbroker.workbench.diagnostics.view import View
from tests.broker.metadata.history import uuid
from tests.support.controller_nodes import ControllerNode
from tests.support.memory_replicas import UnsyncedFiles


@pytest.fixture(params=[(0, "1"), (1, "1"), (1, "2")], ids=["no ELR", "min ISR 1", "min ISR 2"])
def node(tmp_path, request):
    """All three replicas have stopped, and broker 1 was the last."""
    level, min_isr = request.param
    node = ControllerNode(tmp_path, node_id=9, files=UnsyncedFiles()).start()
    node.write([FeatureLevelRecord(name=ELR_VERSION, feature_level=level)])
    node.bring_up(1, 2, 3)
    node.create("t", [1, 2, 3])
    node.set_config("min.insync.replicas", min_isr, "t")
    for number in (3, 2, 1):
        node.controller.broker_died(number)
    return node


def report_directory(node, number):
    broker = node.image.brokers[number]
    if node.partition("t").directory(number) not in broker.directories:
        wanted = [(broker.directories[0], node.image.topics.get("t").id, 0)]
        node.write(assign_replicas(node.image, node.config, number, broker.epoch, wanted).records)


def start(node, number, *, wiped, **fields):
    """Starts a broker. Then all running brokers repeat their postponed assignments."""
    node.register(number, log_dirs=[uuid(number + 10 * wiped)], **fields)
    report_directory(node, number)
    node.heartbeat(number)
    for broker in node.image.brokers.values():
        if broker.is_active:
            report_directory(node, broker.id)


def elect(node, election):
    node.write(run_to_completion(elect_leaders(node.image, node.config, election, None)).records)
    return node.partition("t").leader


@pytest.mark.parametrize("wiped", [{1}, {2}, {1, 2}, {1, 2, 3}], ids=str)
@pytest.mark.parametrize("order", list(permutations((1, 2, 3))), ids=str)
def test_an_intact_replica_leads_if_there_is_one(node, order, wiped):
    for number in order:
        assert node.partition("t").leader not in wiped
        start(node, number, wiped=number in wiped)
    assert node.partition("t").leader in ({1} - wiped or {2, 3} - wiped or wiped)


@pytest.mark.parametrize("has_lost_the_log", [False, True])
def test_a_replica_leads_again_if_its_directory_returns_with_the_log(node, has_lost_the_log):
    start(node, 1, wiped=True)
    node.controller.broker_died(1)
    node.register(1, log_dirs=[uuid(1)])
    if has_lost_the_log:
        wanted = [(DIRECTORY_LOST, node.image.topics.get("t").id, 0)]
        node.write(assign_replicas(node.image, node.config, 1, node.epochs[1], wanted).records)
    report_directory(node, 1)
    node.heartbeat(1)
    report_directory(node, 1)
    assert (node.partition("t").directory(1) == uuid(1)) != has_lost_the_log
    assert bool(EmptyReplica().sweep(View(node, 0, 0, 0))) == has_lost_the_log
    assert elect(node, ElectionType.UNCLEAN) == (NO_LEADER if has_lost_the_log else 1)


def test_the_partition_still_waits_after_a_controller_restart(node):
    node.set_config("unclean.leader.election.enable", "true", "t")
    start(node, 1, wiped=True, previous_broker_epoch=node.epochs[1])
    node = node.again(node_id=9, files=UnsyncedFiles())
    assert elect(node, ElectionType.UNCLEAN) == NO_LEADER
    [finding] = EmptyReplica().sweep(View(node, 0, 0, 0))
    assert "broker 1 returned without its data, and broker 2" in finding.text


def test_a_replica_can_lead_only_after_it_has_caught_up(node):
    start(node, 1, wiped=True)
    start(node, 2, wiped=False)
    node.controller.broker_died(2)
    assert elect(node, ElectionType.UNCLEAN) == NO_LEADER
    start(node, 2, wiped=False)
    state, isr = node.partition("t"), [(2, ANY_EPOCH), (1, ANY_EPOCH)]
    wanted = Wanted(node.image.topics.get("t").id, 0, state.leader_epoch, state.partition_epoch, isr)
    node.write(alter_partitions(node.image, node.config, 2, node.epochs[2], [wanted]).records)
    report_directory(node, 1)
    assert elect(node, ElectionType.PREFERRED) == 1


def test_a_directory_that_is_reported_before_the_registration_is_still_new(node):
    wanted = [(uuid(11), node.image.topics.get("t").id, 0)]
    result = assign_replicas(node.image, node.config, 1, node.epochs[1], wanted)
    assert result.response != [0], "the broker must repeat the request"
    node.write(result.records)
    start(node, 1, wiped=True)
    assert node.partition("t").leader == NO_LEADER


def test_a_replica_that_reports_its_log_as_lost_waits_for_another(node):
    node.register(1, log_dirs=[uuid(1)])
    wanted = [(DIRECTORY_LOST, node.image.topics.get("t").id, 0)]
    node.write(assign_replicas(node.image, node.config, 1, node.epochs[1], wanted).records)
    node.heartbeat(1)
    report_directory(node, 1)
    assert node.partition("t").leader == NO_LEADER
    start(node, 2, wiped=False)
    assert node.partition("t").leader == 2


def test_unregistered_brokers_are_not_awaited(node):
    start(node, 3, wiped=True)
    for number in (1, 2):
        node.write(node.controller.cluster.unregister(number))
    report_directory(node, 3)
    assert node.partition("t").leader == 3
