"""Listener settings written for containers or other machines are adapted to this host.

The examples are modelled on common real-world configurations.
"""

import logging
from pathlib import Path

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.listeners import advertised_listeners, client_listeners
from pykbroker.broker.config.parse import ConfigError, load
from pykbroker.broker.config.sources import hosts

MAP = "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT,INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT"
OWN = ("localhost", "127.0.0.1", "laptop", "192.168.1.5", "0.0.0.0", "")


@pytest.fixture(autouse=True)
def laptop(monkeypatch: pytest.MonkeyPatch) -> None:
    """Simulates a laptop that resolves its own names and one other machine, kafka.example."""
    monkeypatch.setattr(hosts, "is_local_host", lambda host: host in OWN)
    monkeypatch.setattr(hosts, "is_container", lambda: False)
    monkeypatch.setattr(hosts, "is_known", lambda host: host in OWN or host in ("kafka.example", "192.168.99.100"))


def served(config: BrokerConfig) -> list[str]:
    return [f"{e.listener}://{e.host}:{e.port}" for e in client_listeners(config)]


@pytest.mark.parametrize(
    ("advertised", "listens", "expected_advertised"),
    [
        ("PLAINTEXT://localhost:9092", ["PLAINTEXT://localhost:9092"], {"PLAINTEXT": ("localhost", 9092)}),
        ("PLAINTEXT://localhost:29092", ["PLAINTEXT://localhost:29092"], {"PLAINTEXT": ("localhost", 29092)}),
        ("PLAINTEXT://laptop:9093", ["PLAINTEXT://:9093"], {"PLAINTEXT": ("laptop", 9093)}),
        ("PLAINTEXT://192.168.99.100:9092", ["PLAINTEXT://:9092"], {"PLAINTEXT": ("192.168.99.100", 9092)}),
        ("PLAINTEXT://kafka.example:9092", ["PLAINTEXT://:9092"], {"PLAINTEXT": ("kafka.example", 9092)}),
        ("PLAINTEXT://:9092", ["PLAINTEXT://:9092"], {}),
        ("PLAINTEXT://kafka:9092", ["PLAINTEXT://localhost:9092"], {}),
        (
            "PLAINTEXT://kafka:29092, PLAINTEXT_HOST://localhost:9092",
            ["PLAINTEXT://localhost:29092", "PLAINTEXT_HOST://localhost:9092"],
            {"PLAINTEXT_HOST": ("localhost", 9092)},
        ),
        (
            "INSIDE://:9092,OUTSIDE://_{HOSTNAME_COMMAND}:9094",
            ["INSIDE://:9092", "OUTSIDE://:9094"],
            {},
        ),
    ],
)
def test_listeners_are_derived_from_advertised_listeners(
    advertised: str, listens: list[str], expected_advertised: dict[str, tuple[str, int]]
) -> None:
    environ = {"KAFKA_ADVERTISED_LISTENERS": advertised, "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": MAP}
    config = load(None, environ, [])
    assert served(config) == listens
    assert advertised_listeners(config) == expected_advertised


def test_advertised_port_in_a_file_does_not_change_the_listener(tmp_path: Path) -> None:
    file = tmp_path / "server.properties"
    file.write_text("advertised.listeners=PLAINTEXT://localhost:19092\n")
    config = load(str(file), {}, [])
    assert served(config) == ["PLAINTEXT://localhost:9092"]
    assert advertised_listeners(config) == {"PLAINTEXT": ("localhost", 19092)}


def test_container_listens_on_all_addresses_and_advertises_localhost(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(hosts, "is_container", lambda: True)
    config = load(None, {"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9092"}, [])
    assert served(config) == ["PLAINTEXT://:9092"]
    assert advertised_listeners(config) == {"PLAINTEXT": ("localhost", 9092)}


def test_controller_listener_is_derived_from_advertised_listeners() -> None:
    environ = {
        "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093",
        "KAFKA_PROCESS_ROLES": "broker,controller",
        "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@kafka:9093",
    }
    config = load(None, environ, [])
    assert served(config) == ["PLAINTEXT://localhost:9092"]
    assert config.listeners[1] == "CONTROLLER://localhost:9093"


def test_command_line_listeners_are_not_adapted() -> None:
    config = load(None, {}, ["advertised.listeners=PLAINTEXT://proxy:19092"])
    assert served(config) == ["PLAINTEXT://localhost:9092"]
    assert advertised_listeners(config) == {"PLAINTEXT": ("proxy", 19092)}
    assert load(None, {}, ["listeners=PLAINTEXT://kafka:1"]).listeners == ["PLAINTEXT://kafka:1"]


def test_command_line_listener_overrides_container_variables() -> None:
    environ = {"KAFKA_ADVERTISED_LISTENERS": "INSIDE://kafka:9092,OUTSIDE://localhost:9094"}
    config = load(None, environ, ["listeners=PLAINTEXT://localhost:1"])
    assert served(config) == ["PLAINTEXT://localhost:1"]
    assert advertised_listeners(config) is None


def test_listener_on_a_container_name_uses_localhost_with_one_warning(caplog: pytest.LogCaptureFixture) -> None:
    environ = {
        "KAFKA_LISTENERS": "PLAINTEXT://broker:29092,CONTROLLER://broker:29093,PLAINTEXT_HOST://0.0.0.0:9092",
        "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:9092",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": MAP,
        "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "KAFKA_PROCESS_ROLES": "broker,controller",
    }
    config = load(None, environ, [])
    assert served(config) == ["PLAINTEXT://localhost:29092", "PLAINTEXT_HOST://0.0.0.0:9092"]
    assert advertised_listeners(config) == {"PLAINTEXT_HOST": ("localhost", 9092)}
    assert [record.getMessage() for record in caplog.records] == [
        "KAFKA_LISTENERS: broker is not this machine; these listeners use localhost instead: PLAINTEXT, CONTROLLER"
    ]


def test_unresolvable_container_name_is_not_advertised(caplog: pytest.LogCaptureFixture) -> None:
    environ = {"KAFKA_LISTENERS": "PLAINTEXT://:9092", "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://kafka:9092"}
    assert advertised_listeners(load(None, environ, [])) == {}
    assert [record.getMessage() for record in caplog.records] == [
        "KAFKA_ADVERTISED_LISTENERS: cannot resolve kafka; clients of PLAINTEXT are given the address that they "
        "connected to"
    ]


def test_listener_on_an_address_of_another_machine_uses_localhost(tmp_path: Path) -> None:
    file = tmp_path / "server.properties"
    file.write_text("listeners=PLAINTEXT://192.168.99.100:9092\nadvertised.listeners=PLAINTEXT://192.168.99.100:9092\n")
    config = load(str(file), {}, [])
    assert served(config) == ["PLAINTEXT://localhost:9092"]
    assert advertised_listeners(config) == {}


def test_proxy_on_another_port_is_still_advertised() -> None:
    environ = {"KAFKA_LISTENERS": "PLAINTEXT://:9092", "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://toxiproxy:19092"}
    assert advertised_listeners(load(None, environ, [])) == {"PLAINTEXT": ("toxiproxy", 19092)}


def test_listeners_of_a_broker_in_a_larger_cluster_are_not_adapted() -> None:
    environ = {
        "KAFKA_PROCESS_ROLES": "broker",
        "KAFKA_NODE_ID": "2",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@c:9093",
        "KAFKA_LISTENERS": "PLAINTEXT://laptop:9092",
        "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://b:9092",
    }
    config = load(None, environ, [])
    assert served(config) == ["PLAINTEXT://laptop:9092"]
    assert advertised_listeners(config) == {"PLAINTEXT": ("b", 9092)}
    with pytest.raises(ConfigError) as caught:
        load(None, {**environ, "KAFKA_LISTENERS": "PLAINTEXT://b:9092"}, [])
    assert str(caught.value) == (
        "KAFKA_LISTENERS: listeners=PLAINTEXT://b:9092: b is not an address of this machine: leave the host out, as in "
        "PLAINTEXT://:9092"
    )


@pytest.mark.parametrize(
    ("environ", "listens", "expected_advertised"),
    [
        ({"HOST_NAME": "localhost"}, "PLAINTEXT://localhost:9092", {"PLAINTEXT": ("localhost", 9092)}),
        ({"HOST_NAME": "localhost", "PORT": "9094"}, "PLAINTEXT://localhost:9094", {"PLAINTEXT": ("localhost", 9094)}),
        ({"HOST_NAME": "kafka", "PORT": "9092"}, "PLAINTEXT://localhost:9092", {}),
        ({"PORT": "9094"}, "PLAINTEXT://localhost:9094", {"PLAINTEXT": ("localhost", 9094)}),
    ],
)
def test_legacy_advertised_host_name_and_port_are_converted(
    environ: dict[str, str], listens: str, expected_advertised: dict[str, tuple[str, int]]
) -> None:
    config = load(None, {f"KAFKA_ADVERTISED_{name}": value for name, value in environ.items()}, [])
    assert served(config) == [listens]
    assert advertised_listeners(config) == expected_advertised


def test_legacy_port_and_host_name_are_converted(tmp_path: Path) -> None:
    file = tmp_path / "server.properties"
    file.write_text("broker.id=0\nport=9095\nhost.name=localhost\nzookeeper.connect=localhost:2181\n")
    assert served(load(str(file), {}, [])) == ["PLAINTEXT://localhost:9095"]


def test_zookeeper_settings_give_one_warning(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    file = tmp_path / "server.properties"
    file.write_text(
        "zookeeper.connect=z:2181\nzookeeper.connection.timeout.ms=18000\nbroker.id.generation.enable=true\n"
    )
    with caplog.at_level(logging.INFO):
        config = load(str(file), {"KAFKA_ZOOKEEPER_CONNECT": "z:2181"}, [])
    assert config.process_roles == ["broker", "controller"]
    (record,) = caplog.records
    assert record.levelno == logging.WARNING
    assert record.getMessage() == (
        "This broker runs alone, because it does not use ZooKeeper to find other brokers, and ignores "
        "broker.id.generation.enable, zookeeper.connect, zookeeper.connection.timeout.ms. For a cluster, use "
        "--brokers N or controller.quorum.voters"
    )


def test_a_kraft_node_only_mentions_its_zookeeper_settings(caplog: pytest.LogCaptureFixture) -> None:
    with caplog.at_level(logging.INFO):
        load(None, {"KAFKA_ZOOKEEPER_CONNECT": "z:2181", "KAFKA_PROCESS_ROLES": "broker,controller"}, [])
    assert [(record.levelno, record.getMessage()) for record in caplog.records] == [
        (logging.INFO, "ignoring ZooKeeper settings, because ZooKeeper is not needed: zookeeper.connect")
    ]


def test_broker_id_minus_one_means_unset() -> None:
    config = load(None, {"KAFKA_BROKER_ID": "-1", "KAFKA_ZOOKEEPER_CONNECT": "z:2181"}, [])
    assert config.node_id == 1
    assert "broker.id" not in config.texts
    assert load(None, {"KAFKA_BROKER_ID": "-1", "KAFKA_NODE_ID": "7"}, []).node_id == 7
    assert load(None, {}, ["broker.id=-1"]).node_id == 1


def test_other_negative_broker_id_is_rejected() -> None:
    with pytest.raises(ConfigError, match=r"^KAFKA_BROKER_ID: broker.id=-2: Value must be at least 0$"):
        load(None, {"KAFKA_BROKER_ID": "-2"}, [])


def test_port_conflict_error_names_the_variable_that_was_set() -> None:
    environ = {
        "KAFKA_ADVERTISED_LISTENERS": "INSIDE://kafka:9092,OUTSIDE://localhost:9092",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": MAP,
    }
    with pytest.raises(ConfigError, match=r"^KAFKA_ADVERTISED_LISTENERS: .*two listeners have port 9092"):
        load(None, environ, [])
