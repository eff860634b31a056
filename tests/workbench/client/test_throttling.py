"""The client waits for as long as a broker's quota demands, and names that as the cause."""

import pytest

from pykbroker.cli.main import main
from pykbroker.protocol.messages.list_groups import ListGroupsRequest
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import Client

pytestmark = pytest.mark.slow


def test_the_timeout_of_a_request_begins_after_the_throttle_time():
    with KafkaBroker() as kit, Client([kit.bootstrap_servers], {}) as client:
        kit.throttle("ListGroups", 3600, times=1)
        client.send(ListGroupsRequest())
        assert "quota" in client.waits.longest().purpose
        connection = client.connection()
        connection.send(ListGroupsRequest(), 0, 5)
        assert connection.deadline == pytest.approx(client.waits.throttled_until + 5)


def test_topics_are_created_although_the_quota_delays_them_beyond_the_timeout(capfd):
    with KafkaBroker() as kit:
        quota = [
            "--alter",
            "--entity-type",
            "clients",
            "--entity-default",
            "--add-config",
            "controller_mutation_rate=1",
        ]
        assert main(["kafka-configs", "--bootstrap-server", kit.bootstrap_servers, *quota]) == 0
        create = ["topics", "create", "a", "b", "--partitions", "14", "--timeout", "1"]
        assert main([*create, "-b", kit.bootstrap_servers]) == 0
    assert capfd.readouterr().out.count("Created") == 2
