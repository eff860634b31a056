"""A replica that may have lost records is elected only after the replicas' logs have been compared."""

from itertools import permutations
from types import SimpleNamespace

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.controller.directory_control import assign_replicas
from pykbroker.broker.controller.election.longest_log.election import ELECTION_TIMEOUT, LogEnd, longest
from pykbroker.broker.controller.election.longest_log.survey_loop import SurveyLoop, log_ends
from pykbroker.broker.controller.election.periodic_elections import PeriodicElections
from pykbroker.broker.metadata.features import ELR_VERSION
from pykbroker.broker.metadata.topics import NO_LEADER
from pykbroker.ids import Endpoint, TopicIdPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages import fetch, list_offsets
from pykbroker.protocol.persisted.metadata.feature_level_record import FeatureLevelRecord
from tests.broker.metadata.history import uuid
from tests.support.controller_nodes import ControllerNode, now
from tests.support.memory_replicas import UnsyncedFiles

ENDS = {1: LogEnd(0, 500), 2: LogEnd(0, 550), 3: LogEnd(0, 600)}
ORDERS = list(permutations((1, 2, 3)))


@pytest.fixture(params=[(0, "1"), (1, "1"), (1, "2")], ids=["no ELR", "min ISR 1", "min ISR 2"])
def node(tmp_path, request):
    level, min_isr = request.param
    node = ControllerNode(tmp_path, node_id=9, files=UnsyncedFiles()).start()
    node.controller.compares_logs = True
    node.write([FeatureLevelRecord(name=ELR_VERSION, feature_level=level)])
    node.bring_up(1, 2, 3)
    node.create("t", [1, 2, 3])
    node.set_config("min.insync.replicas", min_isr, "t")
    return node


def stop_all(node):
    for number in (3, 2, 1):
        node.controller.broker_died(number)


def compare(node, ends=ENDS):
    """Lets the running brokers in `ends` respond, and returns the leader."""
    elections = node.controller.longest_log
    for number, epochs in elections.queries(node.image).items():
        for key, epoch in epochs.items():
            if number in ends:
                elections.report(key, epoch, (number, node.epochs[number]), ends[number])
    node.controller.submit(elections.elect)
    return node.partition("t").leader


@pytest.mark.parametrize("unclean", ["false", "true"])
@pytest.mark.parametrize("order", ORDERS, ids=str)
def test_the_longest_log_wins_in_any_order(node, order, unclean):
    node.set_config("unclean.leader.election.enable", unclean, "t")
    stop_all(node)
    for number in order:
        assert compare(node) == NO_LEADER
        node.bring_up(number)
    assert compare(node) == 3
    assert node.partition("t").isr == (3,)


@pytest.mark.parametrize("order", ORDERS, ids=str)
def test_the_longest_log_replaces_a_wiped_one(node, order):
    stop_all(node)
    for number in order:
        assert compare(node) == NO_LEADER
        node.register(number, log_dirs=[uuid(11 if number == 1 else number)])
        node.heartbeat(number)
        if node.image.brokers[1].is_active:
            wanted = [(uuid(11), node.image.topics.get("t").id, 0)]
            result = assign_replicas(node.image, node.config, 1, node.epochs[1], wanted, node.controller.postpones)
            node.write(result.records)
    assert compare(node) == 3


@pytest.mark.parametrize(("responding", "leader"), [((), 1), ((2, 3), 1), ((1, 2), 2)])
def test_the_wait_is_bounded(node, responding, leader):
    stop_all(node)
    node.bring_up(1, 2, 3)
    ends = {number: ENDS[number] for number in responding}
    assert compare(node, ends) == NO_LEADER
    node.clock.advance(ELECTION_TIMEOUT)
    assert compare(node, ends) == leader


def test_denied_queries_end_the_wait(node):
    stop_all(node)
    node.bring_up(1, 2, 3)
    assert compare(node, dict.fromkeys(ENDS)) == 1


def test_a_periodic_election_does_not_overtake_the_comparison(node):
    stop_all(node)
    node.bring_up(1, 2, 3)
    for decide in PeriodicElections(node.config, 0).due(10_000, lambda: node.controller.postpones):
        node.controller.submit(decide)
    assert compare(node) == 3


def test_the_next_controller_completes_the_election(node):
    stop_all(node)
    node.bring_up(1, 2, 3)
    successor = node.again(node_id=9, files=UnsyncedFiles())
    successor.controller.compares_logs, successor.epochs = True, node.epochs
    assert compare(successor) == 3


def test_failovers_graceful_restarts_and_single_replicas_do_not_wait(node):
    node.create("single", [1])
    node.controller.broker_died(1)
    assert node.partition("t").leader == 2
    node.bring_up(1)
    assert node.partition("single").leader == 1
    for number in (3, 2):
        node.heartbeat(number, want_shut_down=True, want_fence=True)
    node.register(2, previous_broker_epoch=node.epochs[2])
    node.heartbeat(2)
    assert node.partition("t").leader == 2


@pytest.mark.parametrize(
    ("first", "second", "winner"),
    [
        ((4, 600), (5, 10), 2),
        ((5, 10), (5, 10), 1),
        ((-1, 0), (0, 1), 2),
        ((5, 10), (-1, 11), 2),
        ((-1, 9), (5, 10), 2),
    ],
)
def test_the_epoch_counts_before_the_length(first, second, winner):
    assert longest({1: LogEnd(*first), 2: LogEnd(*second)}, 1) == winner


class Broker:
    """Responds as Kafka 4.4 does. The log of partition N has 7 records, and the last has epoch N - 1."""

    def __init__(self, fetch_error=0):
        self.fetch_error = fetch_error

    async def send(self, api_key, version, request, *, timeout):
        [topic] = request.topics
        if isinstance(request, list_offsets.ListOffsetsRequest):
            entries = [
                list_offsets.ListOffsetsPartitionResponse(partition_index=each.partition_index, offset=7)
                for each in topic.partitions
            ]
            return list_offsets.ListOffsetsResponse(topics=[list_offsets.ListOffsetsTopicResponse("t", entries)])
        entries = [fetch.PartitionData(partition_index=each.partition) for each in topic.partitions]
        for wanted, entry in zip(topic.partitions, entries, strict=True):
            if self.fetch_error or wanted.last_fetched_epoch >= wanted.partition:
                entry.error_code = self.fetch_error or ErrorCode.OFFSET_OUT_OF_RANGE
            else:
                entry.diverging_epoch = fetch.EpochEndOffset(epoch=wanted.last_fetched_epoch, end_offset=7)
        return fetch.FetchResponse(responses=[fetch.FetchableTopicResponse(topic="t", partitions=entries)])


def test_the_last_epoch_is_found_by_bisection():
    epochs = {TopicIdPartition(uuid(1), "t", index): 8 for index in range(10)}
    assert now(log_ends(Broker(), epochs)) == {key: (key.partition - 1, 7) for key in epochs}
    assert now(log_ends(Broker(ErrorCode.TOPIC_AUTHORIZATION_FAILED), epochs)) == dict.fromkeys(epochs)
    assert now(log_ends(Broker(ErrorCode.UNKNOWN_LEADER_EPOCH), epochs)) == {}


@pytest.mark.parametrize("protocol", ["SASL_PLAINTEXT", "SASL_SSL", "SSL"])
def test_a_controller_without_credentials_does_not_connect(protocol):
    controller = SimpleNamespace(node_id=9, config=BrokerConfig({"ssl.client.auth": "required"}))
    loop = SurveyLoop(controller, None, lambda *_: pytest.fail("the controller has connected"))
    with pytest.raises(ConfigError, match="no credentials for the listener INTERNAL"):
        now(loop._query(SimpleNamespace(endpoints=[Endpoint("INTERNAL", protocol, "localhost", 1)]), {}))
