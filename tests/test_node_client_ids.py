"""One table makes the nodes' client ids and recognizes them."""

import re

import pytest

from pykbroker.broker.request import ANONYMOUS, NodeClient, is_node
from tools.environment import ROOT


@pytest.mark.parametrize("client", NodeClient)
def test_a_broker_recognizes_each_id_that_can_reach_it(client):
    assert is_node(ANONYMOUS, client.id(1000000, 0)) == (client not in (NodeClient.CONTROLLER_LINK, NodeClient.RAFT))


@pytest.mark.parametrize("client_id", [None, "", "1", "controller-a-election", "my-broker-1-why", "broker-1-why-not"])
def test_an_application_is_not_a_node(client_id):
    assert not is_node(ANONYMOUS, client_id)


@pytest.mark.slow
def test_acls_and_quotas_never_trust_a_client_id():
    package = ROOT / "pykbroker"
    users = {path for path in package.rglob("*.py") if re.search(r"\bis_node\(", path.read_text("utf-8"))}
    # access_log.py only records the checks that the authorizer makes, and topic_stats.py only counts records.
    allowed = (
        "broker/request.py",
        "workbench/capture/tap.py",
        "broker/node/client_gate.py",
        "broker/replica/topic_stats.py",
        "broker/security/access_log.py",
    )
    assert users == {package / name for name in allowed}
