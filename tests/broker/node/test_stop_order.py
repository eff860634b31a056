"""The broker from which the internal topics have grown stops last. The nodes are real, and the clock is simulated."""

from contextlib import asynccontextmanager
from itertools import permutations

import pytest
import trio

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.controller_link.stop_order_loop import first_holder
from pykbroker.broker.node.broker import Broker
from pykbroker.broker.node.controller_node import ControllerNode
from pykbroker.broker.node.unsynced_files import UnsyncedFiles
from pykbroker.broker.raft.quorum.quorum_view import QuorumView
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreateTopicsRequest
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from tests.broker.controller.images import broker, image_of, topic_of
from tests.broker.node.recovering_cluster import Run
from tests.broker.node.test_observer_server import client_of
from tests.support.waiting import advancing_while_idle, run_tasks_until
from tools.oracle.cluster import free_ports

OFFSETS, SCHEMAS = "__consumer_offsets", "_schemas"
CONTROLLER = 9
SIGNAL_GAP, SESSION_TIMEOUT = 0.05, 3


class Cluster:
    """Brokers 1 to 3, whose only voter is broker 1 or CONTROLLER."""

    def __init__(self, folder, nursery, voter):
        self.runs, self.voter = {}, voter
        self._folder, self._nursery = folder, nursery
        [self._port] = free_ports(1)

    async def start(self, *numbers):
        for number in numbers:
            roles = {"broker": "PLAINTEXT://127.0.0.1:0"} if number != CONTROLLER else {}
            roles |= {"controller": f"CONTROLLER://127.0.0.1:{self._port}"} if number == self.voter else {}
            texts = {
                "node.id": str(number),
                "process.roles": ",".join(roles),
                "listeners": ",".join(roles.values()),
                "log.dirs": str(self._folder / str(number)),
                "controller.listener.names": "CONTROLLER",
                "controller.quorum.voters": f"{self.voter}@127.0.0.1:{self._port}",
                "offsets.topic.num.partitions": "2",
                "broker.session.timeout.ms": str(SESSION_TIMEOUT * 1000),
            }
            if number == CONTROLLER:
                node = ControllerNode(BrokerConfig(texts), files=UnsyncedFiles(), waits_for_brokers=True)
            else:
                node = Broker(BrokerConfig(texts), files=UnsyncedFiles())
            run = self.runs[number] = Run(node)
            self._nursery.start_soon(run.run)
            await run_tasks_until(lambda run=run: run.address or run.outcome is not None)
            assert run.outcome is None, run.outcome

    async def stop(self, *numbers):
        """Stops the nodes SIGNAL_GAP apart. Returns the simulated seconds until the last has ended."""
        began = trio.current_time()
        runs = [self.runs.pop(number) for number in numbers]
        for run in runs:
            run.node.stop()
            await trio.sleep(SIGNAL_GAP)
        await run_tasks_until(lambda: all(run.outcome is not None for run in runs))
        assert [run.outcome for run in runs] == [""] * len(runs)
        return trio.current_time() - began

    def partitions(self):
        topic = self.runs[1].node.image.topics.get(OFFSETS)
        return [] if topic is None else list(topic.partitions.values())

    async def create_offsets_topic(self):
        async with client_of(self.runs[1].address) as client:
            await client.ask(FindCoordinatorRequest(key="group"), 3)
        await run_tasks_until(self.partitions)


@asynccontextmanager
async def three_brokers(folder, voter, *, has_grown=True):
    with advancing_while_idle():
        async with trio.open_nursery() as nursery:
            cluster = Cluster(folder, nursery, voter)
            await cluster.start(*dict.fromkeys([voter, 1]))
            if has_grown:
                await cluster.create_offsets_topic()
            await cluster.start(2, 3)
            await cluster.create_offsets_topic()
            await run_tasks_until(lambda: all(len(each.isr) == 3 for each in cluster.partitions()))
            yield cluster
            for run in cluster.runs.values():
                run.node.abandon()


def orders(voter, *in_ci):
    nodes = sorted({1, 2, 3, voter})
    return [
        pytest.param(voter, order, marks=[] if order in in_ci else pytest.mark.full, id="-".join(map(str, order)))
        for order in permutations(nodes)
    ]


@pytest.mark.slow
@pytest.mark.parametrize(("voter", "order"), [*orders(1, (1, 2, 3)), *orders(CONTROLLER, (CONTROLLER, 1, 2, 3))])
async def test_broker_1_leads_alone_after_all_nodes_were_stopped_together(tmp_path, caplog, voter, order):
    async with three_brokers(tmp_path, voter) as cluster:
        assert await cluster.stop(*order) < 1  # no node waits for its timeout
        assert "without controlled shutdown" not in caplog.text
        await cluster.start(*dict.fromkeys([voter, 1]))
        assert [each.leader for each in cluster.partitions()] == [1, 1]


@pytest.mark.slow
async def test_a_broker_that_has_given_up_its_leaders_can_finish_before_its_controller_stops(tmp_path, caplog):
    async with three_brokers(tmp_path, 1) as cluster:
        async with client_of(cluster.runs[1].address) as client:
            await client.ask(CreateTopicsRequest(topics=[CreatableTopic("orders", 3, 3)], timeout_ms=10_000), 7)
        await cluster.stop(1, 2, 3)
        assert "without controlled shutdown" not in caplog.text


@pytest.mark.slow
async def test_only_the_first_holder_and_the_controller_wait_and_only_briefly(tmp_path):
    async with three_brokers(tmp_path, CONTROLLER) as cluster:
        assert [cluster.runs[number].node.stop_delay for number in (1, 2, 3)] == [1, 0, 0]
        assert await cluster.stop(3) < 0.5
        assert await cluster.stop(CONTROLLER) == pytest.approx(2, abs=0.2)
        # Docker kills a container 1 s after the default session timeout, so the wait must be part of that timeout.
        assert await cluster.stop(1) == pytest.approx(SESSION_TIMEOUT, abs=0.2)


@pytest.mark.slow
async def test_a_first_holder_that_stops_alone_hands_its_partitions_over(tmp_path):
    async with three_brokers(tmp_path, CONTROLLER) as cluster:
        assert await cluster.stop(1) >= 1
        image = cluster.runs[CONTROLLER].node.server.controller.image
        assert [set(each.isr) for each in image.topics.get(OFFSETS).partitions.values()] == [{2, 3}] * 2
        assert await cluster.stop(CONTROLLER) < 0.5


@pytest.mark.slow
async def test_no_node_waits_if_the_topics_were_created_on_all_brokers(tmp_path):
    async with three_brokers(tmp_path, CONTROLLER, has_grown=False) as cluster:
        assert [cluster.runs[number].node.stop_delay for number in (1, 2, 3)] == [0, 0, 0]
        assert await cluster.stop(CONTROLLER) < 0.5


@pytest.mark.slow
async def test_abandoned_nodes_stop_waiting(tmp_path):
    async with three_brokers(tmp_path, CONTROLLER) as cluster:
        for number in (1, CONTROLLER):
            cluster.runs[number].node.stop()
        await trio.sleep(SIGNAL_GAP)
        for number in (1, CONTROLLER):
            cluster.runs[number].node.abandon()
        assert await cluster.stop(1, CONTROLLER) < 0.5


@pytest.mark.slow
async def test_a_broker_of_a_supervisor_or_a_kit_does_not_wait(tmp_path):
    async with three_brokers(tmp_path, CONTROLLER) as cluster:
        # Only now, because the internal topics of such a broker do not grow.
        cluster.runs[1].node.starts_with_all_brokers = True
        assert cluster.runs[1].node.stop_delay == 0


def changed(name, *replicas):
    """Builds a topic whose partitions have changed since their creation."""
    topic = topic_of(name, *replicas)
    return topic._replace(partitions={i: each._replace(partition_epoch=2) for i, each in topic.partitions.items()})


@pytest.mark.parametrize(
    ("topics", "voters", "expected"),
    [
        ([], [CONTROLLER], None),
        ([changed(OFFSETS, (1, 2, 3), (1, 3, 2))], [CONTROLLER], 1),
        ([changed(OFFSETS, (2, 1, 3), (2, 3, 1))], [CONTROLLER], 2),
        ([changed(OFFSETS, (1, 2, 3), (1,))], [1], 1),
        ([changed(OFFSETS, (1, 2, 3), (1, 3, 2))], [1, 2, 3], None),
        ([changed(OFFSETS, (1, 2, 3), (1, 3, 2))], [7, 8, 9], None),
        ([changed(OFFSETS, (1, 2, 3), (1, 3, 2))], [2], None),
        ([changed(OFFSETS, (1,), (1,))], [CONTROLLER], None),
        ([changed(OFFSETS, (1, 2, 3), (2, 3, 1))], [CONTROLLER], None),
        ([changed("orders", (1, 2, 3), (1, 3, 2))], [CONTROLLER], None),
        ([changed(OFFSETS, (2, 3, 1), (3, 1, 2)), changed(SCHEMAS, (1, 2, 3))], [CONTROLLER], 1),
        ([changed(SCHEMAS, (2, 3, 1))], [CONTROLLER], None),
        ([topic_of(SCHEMAS, (1, 2, 3))], [CONTROLLER], None),
    ],
)
def test_the_first_holder(topics, voters, expected):
    quorum = QuorumView(voters[0], 1, 0, dict.fromkeys(voters), {})
    assert first_holder(image_of(*map(broker, (1, 2, 3)), topics=topics), quorum) == expected
