"""Rows in which a real ZooKeeper, played by a mock, takes the place of the stand-in."""

from compat_tests.setups.changes.change import Change
from compat_tests.setups.changes.compose import Compose
from compat_tests.setups.changes.zookeeper import check_each_broker_has_the_controller
from compat_tests.setups.table import Way
from compat_tests.setups.ways import ZOOKEEPER
from tests.support.mock_zookeeper import mock_zookeeper


def second_broker_beside_a_real_zookeeper(cluster: Compose) -> None:
    """Brokers 2 and 3 are new. Broker 1 has the data, and returns with the stand-in."""
    cluster.stop()
    for number in (2, 3):
        cluster.add_broker(number)
    connect = cluster[3].settings["zookeeper.connect"]
    with mock_zookeeper(cluster.ports(ZOOKEEPER).client):
        cluster.start(2)
        advice = cluster.refused(3)
        cluster.kill(2)
        cluster.start(2)
        cluster.set({"zookeeper.connect": connect + advice.find(r"another path, such as (\S+)")}, 3)
        cluster.start(3)
        cluster.stop(2, 3)
    cluster.set({"zookeeper.connect": connect}, 3)
    advice.find("give the ZooKeeper service and all brokers this image, which has a ZooKeeper stand-in")
    cluster.delete_volume(int(advice.find(r"start broker (\d+) with an empty data directory")), 3)
    cluster.start(ZOOKEEPER)
    cluster.start()
    check_each_broker_has_the_controller(cluster, "joined")


CHANGES = (Change(second_broker_beside_a_real_zookeeper, Way.ZOOKEEPER_1, no_undo="the new brokers get replicas"),)
