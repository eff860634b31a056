import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.quorum import bootstrap_controllers, has_other_voters, quorum_voters
from pykbroker.broker.config.validation.validate_node import check_node


def config(voters: list[str] | None = None, servers: list[str] | None = None) -> BrokerConfig:
    made = BrokerConfig()
    made.controller_quorum_voters = voters or []
    made.controller_quorum_bootstrap_servers = servers or []
    return made


def test_voters_are_parsed() -> None:
    assert quorum_voters(config()) == {}
    found = quorum_voters(config(["1@localhost:9093", " 22@10.0.0.1:1", "3@[::1]:9093"]))
    assert found == {1: ("localhost", 9093), 22: ("10.0.0.1", 1), 3: ("::1", 9093)}


def test_bootstrap_servers_are_parsed() -> None:
    assert bootstrap_controllers(config()) == []
    found = bootstrap_controllers(config(servers=["localhost:9093", "[::1]:1"]))
    assert found == [("localhost", 9093), ("::1", 1)]


@pytest.mark.parametrize(
    "voter", ["localhost:9093", "x@localhost:9093", "1@localhost", "1@:9093", "1@h:99999", "1@h:x"]
)
def test_malformed_voter_is_rejected(voter: str) -> None:
    with pytest.raises(ConfigError, match=r"controller\.quorum\.voters=.*must be ID@HOST:PORT"):
        quorum_voters(config([voter]))


@pytest.mark.parametrize("server", ["localhost", ":9093", "h:", "h:123456"])
def test_malformed_bootstrap_server_is_rejected(server: str) -> None:
    with pytest.raises(ConfigError, match=r"controller\.quorum\.bootstrap\.servers=.*must be HOST:PORT"):
        bootstrap_controllers(config(servers=[server]))


@pytest.mark.parametrize("name", ["controller.quorum.voters", "controller.quorum.bootstrap.servers"])
def test_broker_does_not_start_with_a_malformed_quorum_setting(name: str) -> None:
    texts = {"process.roles": "broker", "node.id": "2", "controller.listener.names": "CONTROLLER", name: "1@localhost"}
    with pytest.raises(ConfigError, match="must be"):
        check_node(BrokerConfig(texts))


@pytest.mark.parametrize(
    ("listener", "servers", "expected"),
    [
        (":9093", "localhost:9093", False),
        ("localhost:9093", "127.0.0.1:9093", False),
        ("kafka:9093", "kafka:9093", False),
        ("localhost:9093", "localhost:9093,localhost:9094", True),
        ("127.0.0.1:9093", "127.0.0.1:9093,127.0.0.2:9093", True),
        (":9093", "localhost:9094", True),
    ],
)
def test_a_controller_looks_for_others_unless_only_it_is_listed(listener: str, servers: str, expected: bool) -> None:
    texts = {"listeners": f"CONTROLLER://{listener}", "controller.quorum.bootstrap.servers": servers}
    assert has_other_voters(BrokerConfig(texts)) is expected
