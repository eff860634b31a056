"""A pykbroker cluster under load, on a network that silently drops or delays packets."""

import time
from collections.abc import Iterator

import pytest

from compat_tests.cluster.cuts import (
    ASIDE,
    LAG,
    MIN_FAILOVER,
    SECONDS,
    SESSION,
    CutCluster,
    a_broker_is_cut_off_from_the_controller,
    a_leader_is_cut_off_from_everything,
    cut_cluster,
    one_record,
)
from compat_tests.mixed_cluster.mixed import CONTROLLER, OURS, await_cluster
from tests.support.raw_client import RawClient

# This broker has no partitions of the load and is never fenced. librdkafka permanently forgets all brokers after a
# Metadata response that lists none.
BYSTANDER = 4
pytestmark = [pytest.mark.own_broker, pytest.mark.root]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[CutCluster]:
    with cut_cluster(tmp_path_factory.mktemp("cuts"), OURS, dict.fromkeys((1, 2, 3, BYSTANDER), OURS)) as made:
        yield made


@pytest.mark.full
def test_isolated_leader_is_replaced_and_acknowledges_no_acks_all_write(cluster: CutCluster, topic: str) -> None:
    """The other brokers take over when its session expires."""
    with cluster.load(topic) as load:
        assert a_leader_is_cut_off_from_everything(cluster, load, 1) > MIN_FAILOVER


@pytest.mark.full
def test_follower_cut_off_from_its_leader_leaves_and_rejoins_the_isr(cluster: CutCluster, topic: str) -> None:
    """Both brokers still reach the controller, so neither is fenced."""
    with cluster.load(topic) as load:
        before = cluster.state(topic, 3)
        led = before.led_by(1)
        cluster.net.cut("1", "2")
        await_cluster(lambda: all(cluster.state(topic, 3).isr[number] == {1, 3} for number in led), seconds=SECONDS)
        load.await_progress()
        after = cluster.state(topic, 3)
        assert (after.leaders, after.unfenced) == (before.leaders, before.unfenced)
        cluster.net.heal()
        cluster.await_all_in_sync(topic)


@pytest.mark.full
def test_broker_cut_off_from_the_controller_is_fenced(cluster: CutCluster, topic: str) -> None:
    """Clients with stale metadata get no acknowledgement from it."""
    with cluster.load(topic) as load:
        assert a_broker_is_cut_off_from_the_controller(cluster, load, 2) > MIN_FAILOVER


def test_lost_responses_of_a_broker_cause_no_duplicates(cluster: CutCluster, topic: str) -> None:
    """The broker still receives and handles requests, but every packet that it sends is dropped."""
    silent = cluster.create_on(f"{topic}-silent", 3)
    with cluster.net.inside(ASIDE):
        client = RawClient(cluster.addresses[3])
    with client, cluster.load(topic) as load:
        cluster.net.mute("3")
        client.send(one_record(silent, b"it arrives", acks=1), 9)
        await_cluster(lambda: cluster.file_contains(3, silent, b"it arrives"), seconds=SECONDS)
        cluster.await_others_lead(topic, 3)
        load.await_progress()


@pytest.mark.full
def test_leaders_keep_serving_while_the_controller_is_unreachable(cluster: CutCluster, topic: str) -> None:
    """An outage shorter than a session changes nothing.

    In a longer one, the three brokers are fenced without knowing it, and are elected again afterwards.
    """
    with cluster.load(topic) as load:
        before = cluster.state(topic, 1)
        cluster.net.cut_off(CONTROLLER)
        time.sleep(SESSION / 4)
        cluster.net.heal()
        time.sleep(SESSION)
        assert cluster.state(topic, 1) == before
        cluster.net.cut_off(CONTROLLER, str(BYSTANDER))
        deadline = time.monotonic() + SESSION * 1.5
        while time.monotonic() < deadline:
            load.await_progress()
        assert cluster.state(topic, 1) == before
        cluster.net.heal()
        await_cluster(lambda: not cluster.state(topic, 1).led_by(-1) and cluster.state(topic, 1) != before)


@pytest.mark.full
def test_follower_on_a_slow_link_stays_in_the_isr(cluster: CutCluster, topic: str) -> None:
    """With a round trip of 0.2 s, acks=all writes keep up with the load."""
    with cluster.load(topic) as load:
        before = cluster.state(topic, 3)
        with cluster.net.slow("1", "2", 0.1):
            assert cluster.seconds_to_connect(1, 2) >= 0.2
            load.await_progress()
            started, acknowledged = time.monotonic(), sum(map(len, load.acknowledged.values()))
            while time.monotonic() < started + 1.5 * LAG:
                assert cluster.state(topic, 3) == before
                time.sleep(0.2)
            taken = sum(map(len, load.acknowledged.values())) - acknowledged
        assert taken > 100
