"""The image starts with the settings that the replaced images start with."""

from pathlib import Path

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.parse import load
from pykbroker.image import confluent_local, data_directory, settings
from pykbroker.image.settings import prepare

MOVED = {"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:29092,PLAINTEXT_HOST://localhost:19092"}


@pytest.fixture(autouse=True)
def as_in_a_container(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(data_directory, "choose", lambda _: str(tmp_path))
    monkeypatch.setattr(confluent_local, "_is_free", lambda _: True)


def in_image(variables: dict[str, str], file: str | None = None) -> BrokerConfig:
    environ = dict(variables)
    return load(prepare(environ, file).file, environ, [])


def test_only_a_mounted_or_named_project_is_used(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    def chosen(**environ: str) -> str:
        prepare(environ)
        return environ["PYKBROKER_PROJECT"]

    folder = tmp_path / "project"
    monkeypatch.setattr(settings, "PROJECT_FOLDER", str(folder))
    assert chosen() == "none"
    folder.mkdir()
    assert chosen() == chosen(PYKBROKER_PROJECT="") == str(folder)
    assert chosen(PYKBROKER_PROJECT="/other.toml") == "/other.toml"


@pytest.mark.parametrize(
    ("name", "old", "new"),
    [
        ("log.segment.bytes", "10000", 2**20),
        ("metadata.log.segment.bytes", "12", 2**23),
        ("num.replica.fetchers", "0", 1),
        ("log.cleaner.min.cleanable.ratio", "50", 1),
        ("log.cleaner.delete.retention.ms", "-1", 0),
        ("log.cleaner.max.compaction.lag.ms", "0", 2**63 - 1),
        ("leader.imbalance.check.interval.seconds", "0", 300),
        ("controller.quorum.fetch.timeout.ms", "-1", 2000),
        ("remote.log.manager.copier.thread.pool.size", "-1", 10),
        ("security.inter.broker.protocol", "plaintext", "PLAINTEXT"),
        ("group.coordinator.rebalance.protocols", "classic,unknown", ["classic"]),
        ("log.cleanup.policy", "compact,", ["compact"]),
        ("controller.listener.names", "", ["CONTROLLER"]),
    ],
)
def test_only_the_image_replaces_a_value_of_an_older_kafka(
    name: str, old: str, new: object, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    file = tmp_path / "own.properties"
    file.write_text(f"{name}={old}\n")
    value = in_image({}, str(file)).get(name)
    assert (list(value) if isinstance(value, tuple) else value) == new
    assert caplog.text.count(f"{name}={old}: Kafka 4 no longer accepts this value") == 1
    with pytest.raises(ConfigError, match=name):
        load(str(file), {}, [])


def test_no_cleaner_threads_turn_the_cleaner_off(caplog: pytest.LogCaptureFixture) -> None:
    assert not in_image({"KAFKA_LOG_CLEANER_THREADS": "0"}).log_cleaner_enable
    assert "no topic is compacted" in caplog.text
    with pytest.raises(ConfigError, match="cleaner thread"):
        load(None, {"KAFKA_LOG_CLEANER_THREADS": "0"}, [])


@pytest.mark.parametrize("value", ["13", "1MB"])
def test_a_value_that_no_kafka_accepted_is_rejected(value: str) -> None:
    with pytest.raises(ConfigError, match="KAFKA_LOG_SEGMENT_BYTES"):
        in_image({"KAFKA_LOG_SEGMENT_BYTES": value})


def addresses(variables: dict[str, str]) -> dict[str, str]:
    """Returns the advertised address for each port that clients can connect to."""
    config = in_image(variables)
    advertised = dict(entry.split("://") for entry in config.advertised_listeners)
    listeners = (entry.split("://") for entry in config.listeners)
    return {address.rpartition(":")[2]: advertised[name] for name, address in listeners if name in advertised}


def test_confluent_locals_port_is_open_besides_the_advertised_one() -> None:
    assert addresses(MOVED) == {"29092": "localhost:29092", "19092": "localhost:19092", "9092": "localhost:19092"}


def test_a_complete_kraft_service_listens_only_on_the_advertised_ports() -> None:
    complete = {
        "KAFKA_PROCESS_ROLES": "broker,controller",
        "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
    }
    assert addresses(MOVED | complete).keys() == {"29092", "19092"}


@pytest.mark.parametrize(
    "variables",
    [
        {},
        {"KAFKA_NODE_ID": "", "KAFKA_PROCESS_ROLES": ""},
        {"KAFKA_LISTENERS": "PLAINTEXT://:29092,CONTROLLER://:29093,PLAINTEXT_HOST://:9092"},
    ],
)
def test_confluent_locals_addresses_are_filled_in(variables: dict[str, str]) -> None:
    assert addresses(variables) == {"29092": "localhost:29092", "9092": "localhost:9092"}


def test_a_copied_listener_keeps_its_security_protocol() -> None:
    environ = MOVED | {"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:SSL"}
    prepare(environ)
    assert environ["KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"].endswith(",PLAINTEXT_HOST_9092:SSL")


def test_a_service_without_a_cluster_may_be_zookeeper() -> None:
    assert prepare({"KAFKA_ADVERTISED_HOST_NAME": "localhost"}).may_be_zookeeper
    assert not prepare({"KAFKA_PROCESS_ROLES": "broker,controller"}).may_be_zookeeper
