"""Settings made for containers and other machines, on this one. The files are made up after what people have."""

import logging
from pathlib import Path

import pytest

from pykbroker.config.broker_config import BrokerConfig
from pykbroker.config.listeners import advertised_listeners, client_listeners
from pykbroker.config.parse import ConfigError, load
from pykbroker.config.sources import hosts

MAP = "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT,INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT"
OWN = ("localhost", "127.0.0.1", "laptop", "192.168.1.5", "0.0.0.0", "")


@pytest.fixture(autouse=True)
def laptop(monkeypatch: pytest.MonkeyPatch) -> None:
    """A machine that knows itself and kafka.example, another one."""
    monkeypatch.setattr(hosts, "is_here", lambda host: host in OWN)
    monkeypatch.setattr(hosts, "is_container", lambda: False)
    monkeypatch.setattr(hosts, "is_known", lambda host: host in OWN or host in ("kafka.example", "192.168.99.100"))


def served(config: BrokerConfig) -> list[str]:
    return [f"{e.listener}://{e.host}:{e.port}" for e in client_listeners(config)]


@pytest.mark.parametrize(
    ("advertised", "listens", "told"),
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
def test_advertised_listeners_alone_give_the_listeners(
    advertised: str, listens: list[str], told: dict[str, tuple[str, int]]
) -> None:
    environ = {"KAFKA_ADVERTISED_LISTENERS": advertised, "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": MAP}
    config = load(None, environ, [])
    assert served(config) == listens
    assert advertised_listeners(config) == told


def test_a_file_that_tells_a_proxy_s_port_listens_on_its_own_as_in_kafka(tmp_path: Path) -> None:
    file = tmp_path / "server.properties"
    file.write_text("advertised.listeners=PLAINTEXT://localhost:19092\n")
    config = load(str(file), {}, [])
    assert served(config) == ["PLAINTEXT://localhost:9092"]
    assert advertised_listeners(config) == {"PLAINTEXT": ("localhost", 19092)}


def test_in_a_container_localhost_is_told_by_those_who_come_from_outside(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(hosts, "is_container", lambda: True)
    config = load(None, {"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9092"}, [])
    assert served(config) == ["PLAINTEXT://:9092"]
    assert advertised_listeners(config) == {"PLAINTEXT": ("localhost", 9092)}


def test_a_controller_among_them() -> None:
    environ = {
        "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093",
        "KAFKA_PROCESS_ROLES": "broker,controller",
        "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@kafka:9093",
    }
    config = load(None, environ, [])
    assert served(config) == ["PLAINTEXT://localhost:9092"]
    assert config.listeners[1] == "CONTROLLER://localhost:9093"


def test_what_was_typed_stays_as_it_was_typed() -> None:
    config = load(None, {}, ["advertised.listeners=PLAINTEXT://proxy:19092"])
    assert served(config) == ["PLAINTEXT://localhost:9092"]
    assert advertised_listeners(config) == {"PLAINTEXT": ("proxy", 19092)}
    assert load(None, {}, ["listeners=PLAINTEXT://kafka:1"]).listeners == ["PLAINTEXT://kafka:1"]


def test_a_port_option_beside_the_environment_of_a_container() -> None:
    environ = {"KAFKA_ADVERTISED_LISTENERS": "INSIDE://kafka:9092,OUTSIDE://localhost:9094"}
    config = load(None, environ, ["listeners=PLAINTEXT://localhost:1"])
    assert served(config) == ["PLAINTEXT://localhost:1"]
    assert advertised_listeners(config) is None


def test_a_listener_on_a_container_s_name_is_served_here_and_told_in_one_line(caplog: pytest.LogCaptureFixture) -> None:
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


def test_a_name_that_only_containers_know_is_not_told(caplog: pytest.LogCaptureFixture) -> None:
    environ = {"KAFKA_LISTENERS": "PLAINTEXT://:9092", "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://kafka:9092"}
    assert advertised_listeners(load(None, environ, [])) == {}
    assert [record.getMessage() for record in caplog.records] == [
        "KAFKA_ADVERTISED_LISTENERS: cannot resolve kafka; clients of PLAINTEXT are given the address that they "
        "connected to"
    ]


def test_an_address_that_the_laptop_had_yesterday(tmp_path: Path) -> None:
    file = tmp_path / "server.properties"
    file.write_text("listeners=PLAINTEXT://192.168.99.100:9092\nadvertised.listeners=PLAINTEXT://192.168.99.100:9092\n")
    config = load(str(file), {}, [])
    assert served(config) == ["PLAINTEXT://localhost:9092"]
    assert advertised_listeners(config) == {}


def test_a_proxy_in_front_of_the_broker_is_still_told() -> None:
    environ = {"KAFKA_LISTENERS": "PLAINTEXT://:9092", "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://toxiproxy:19092"}
    assert advertised_listeners(load(None, environ, [])) == {"PLAINTEXT": ("toxiproxy", 19092)}


def test_a_broker_of_a_larger_cluster_is_not_moved() -> None:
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
    ("environ", "listens", "told"),
    [
        ({"HOST_NAME": "localhost"}, "PLAINTEXT://localhost:9092", {"PLAINTEXT": ("localhost", 9092)}),
        ({"HOST_NAME": "localhost", "PORT": "9094"}, "PLAINTEXT://localhost:9094", {"PLAINTEXT": ("localhost", 9094)}),
        ({"HOST_NAME": "kafka", "PORT": "9092"}, "PLAINTEXT://localhost:9092", {}),
        ({"PORT": "9094"}, "PLAINTEXT://localhost:9094", {"PLAINTEXT": ("localhost", 9094)}),
    ],
)
def test_the_advertised_host_name_of_old_images(
    environ: dict[str, str], listens: str, told: dict[str, tuple[str, int]]
) -> None:
    config = load(None, {f"KAFKA_ADVERTISED_{name}": value for name, value in environ.items()}, [])
    assert served(config) == [listens]
    assert advertised_listeners(config) == told


def test_the_port_of_an_old_server_properties(tmp_path: Path) -> None:
    file = tmp_path / "server.properties"
    file.write_text("broker.id=0\nport=9095\nhost.name=localhost\nzookeeper.connect=localhost:2181\n")
    assert served(load(str(file), {}, [])) == ["PLAINTEXT://localhost:9095"]


def test_zookeeper_costs_one_line(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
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


def test_a_broker_id_that_zookeeper_gave() -> None:
    config = load(None, {"KAFKA_BROKER_ID": "-1", "KAFKA_ZOOKEEPER_CONNECT": "z:2181"}, [])
    assert config.node_id == 1
    assert "broker.id" not in config.texts
    assert load(None, {"KAFKA_BROKER_ID": "-1", "KAFKA_NODE_ID": "7"}, []).node_id == 7
    assert load(None, {}, ["broker.id=-1"]).node_id == 1


def test_a_negative_id_is_refused_in_one_line() -> None:
    with pytest.raises(ConfigError, match=r"^KAFKA_BROKER_ID: broker.id=-2: Value must be at least 0$"):
        load(None, {"KAFKA_BROKER_ID": "-2"}, [])


def test_two_listeners_on_one_port_name_what_somebody_wrote() -> None:
    environ = {
        "KAFKA_ADVERTISED_LISTENERS": "INSIDE://kafka:9092,OUTSIDE://localhost:9092",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": MAP,
    }
    with pytest.raises(ConfigError, match=r"^KAFKA_ADVERTISED_LISTENERS: .*two listeners have port 9092"):
        load(None, environ, [])
