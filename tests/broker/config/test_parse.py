"""Loading settings: the precedence of the sources, and the one-line errors for invalid settings."""

import logging
import os
from pathlib import Path

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.parse import ConfigError, load
from pykbroker.broker.config.sources import hosts
from pykbroker.broker.config.validation.validate import advertised_listeners, client_listeners
from pykbroker.ids import Endpoint

# The settings of config/server.properties in Kafka 4.3.
STOCK = """
process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
log.dirs=/tmp/kraft-combined-logs
num.partitions=1
num.recovery.threads.per.data.dir=1
offsets.topic.replication.factor=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.retention.hours=168
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000
"""
# config/broker.properties, which differs in two settings.
STOCK_BROKER = STOCK.replace("process.roles=broker,controller", "process.roles=broker").replace(
    ",CONTROLLER://:9093", ""
)


@pytest.fixture
def file(tmp_path: Path) -> Path:
    return tmp_path / "server.properties"


def load_error(path: Path | None = None, environ: dict[str, str] | None = None, *overrides: str) -> str:
    with pytest.raises(ConfigError) as caught:
        load(None if path is None else str(path), environ or {}, overrides)
    assert "\n" not in str(caught.value)
    return str(caught.value)


def test_defaults_apply_without_any_setting() -> None:
    config = load(None, {"HOME": "/root"}, [])
    assert config.texts == {}
    assert (config.node_id, config.process_roles) == (1, ["broker", "controller"])
    assert client_listeners(config) == [Endpoint("PLAINTEXT", "PLAINTEXT", "localhost", 9092)]
    assert advertised_listeners(config) is None


def test_the_later_source_wins(file: Path) -> None:
    file.write_text("log.segment.bytes=2000001\nnum.partitions=2\nnum.io.threads=3\n")
    environ = {"KAFKA_LOG_SEGMENT_BYTES": "2000002", "KAFKA_NUM_PARTITIONS": "4"}
    config = load(str(file), environ, ["log.segment.bytes=2000003"])
    assert (config.log_segment_bytes, config.num_partitions, config.num_io_threads) == (2000003, 4, 3)


def test_the_later_line_wins(file: Path) -> None:
    file.write_text("num.partitions=2\nnum.partitions=3\n")
    assert load(str(file), {}, ["num.io.threads=4", "num.io.threads=5"]).num_partitions == 3


def test_later_source_overrides_the_synonyms_of_earlier_ones(file: Path) -> None:
    file.write_text("log.retention.ms=5\nlog.retention.minutes=6\nlog.dirs=/file\nbroker.id=3\n")
    config = load(str(file), {"KAFKA_LOG_RETENTION_HOURS": "24"}, ["log.dir=/set", "node.id=4"])
    assert config.texts == {"log.retention.hours": "24", "log.dir": "/set", "node.id": "4", "broker.id": "4"}
    file.write_text("log.retention.ms=5\nlog.retention.hours=6\n")
    assert load(str(file), {}, []).texts == {"log.retention.ms": "5", "log.retention.hours": "6"}


def test_broker_id_also_sets_node_id() -> None:
    config = load(None, {}, ["broker.id=7"])
    assert (config.node_id, config.broker_id) == (7, 7)


def test_stock_server_properties_are_accepted(file: Path) -> None:
    file.write_text(STOCK)
    config = load(str(file), {}, [])
    assert client_listeners(config) == [Endpoint("PLAINTEXT", "PLAINTEXT", "", 9092)]
    assert advertised_listeners(config) == {"PLAINTEXT": ("localhost", 9092)}


def test_command_line_listener_overrides_the_stock_server_properties(file: Path) -> None:
    file.write_text(STOCK)
    config = load(str(file), {}, ["listeners=PLAINTEXT://localhost:0"])
    assert client_listeners(config) == [Endpoint("PLAINTEXT", "PLAINTEXT", "localhost", 0)]
    assert advertised_listeners(config) is None


def test_the_stock_broker_properties_has_known_names_only(file: Path) -> None:
    file.write_text(STOCK_BROKER)
    assert load(str(file), {}, []).process_roles == ["broker"]
    assert "broker: set controller.quorum.bootstrap" in load_error(file, {}, "controller.quorum.bootstrap.servers=")


def test_environment_of_the_apache_kafka_image_is_accepted(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(hosts, "is_local_host", lambda host: True)
    monkeypatch.setattr(hosts, "is_known", lambda host: True)
    environ = {
        "CLUSTER_ID": "4L6g3nShT-eMCtK--X86sw",
        "KAFKA_NODE_ID": "1",
        "KAFKA_PROCESS_ROLES": "broker,controller",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@broker:29093",
        "KAFKA_LISTENERS": "PLAINTEXT://broker:29092,CONTROLLER://broker:29093,PLAINTEXT_HOST://0.0.0.0:9092",
        "KAFKA_INTER_BROKER_LISTENER_NAME": "PLAINTEXT",
        "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:9092",
        "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "KAFKA_LOG_DIRS": "/tmp/kraft-combined-logs",
        "KAFKA_HEAP_OPTS": "-Xmx1g",
    }
    config = load(None, environ, [])
    assert [(e.listener, e.host, e.port) for e in client_listeners(config)] == [
        ("PLAINTEXT", "broker", 29092),
        ("PLAINTEXT_HOST", "0.0.0.0", 9092),
    ]
    assert advertised_listeners(config) == {"PLAINTEXT": ("broker", 29092), "PLAINTEXT_HOST": ("localhost", 9092)}


def test_unknown_setting_on_the_command_line_is_rejected() -> None:
    unknown = "Kafka 4.4 has no such config"
    assert load_error(None, {}, "xyz=5") == f"--set: unknown setting xyz: {unknown}"
    error = load_error(None, {}, "log.segment.byte=5")
    assert error == f"--set: unknown setting log.segment.byte: {unknown}; did you mean log.segment.bytes?"


def test_ill_typed_settings_name_their_source(file: Path) -> None:
    file.write_text("\nlog.segment.bytes=abc\n")
    assert load_error(file) == f"{file}:2: log.segment.bytes=abc: Not a number of type INT"
    error = load_error(None, {"KAFKA_LOG_SEGMENT_BYTES": "5"})
    assert error == "KAFKA_LOG_SEGMENT_BYTES: log.segment.bytes=5: Value must be at least 1048576"
    error = load_error(None, {}, "auto.create.topics.enable=yes")
    assert error == "--set: auto.create.topics.enable=yes: Expected value to be either true or false; write true"
    assert load_error(None, {}, "compression.type=a\nb").startswith(
        r"--set: compression.type='a\nb': String must be one of"
    )


def test_settings_of_a_listener_are_checked_too() -> None:
    name = "listener.name.plaintext.max.connections"
    assert load(None, {}, [f"{name}=5", "listener.name.plaintext.made.up=x"]).texts[name] == "5"
    assert load_error(None, {}, f"{name}=x") == f"--set: {name}=x: Not a number of type INT"


def test_secrets_are_not_shown() -> None:
    error = load_error(None, {}, "ssl.keystore.pasword=hunter2")
    assert error.endswith("did you mean ssl.keystore.password?")
    assert "hunter2" not in error
    assert "hunter2" not in load_error(None, {}, "my.password=hunter2")


def test_conflicting_settings_name_their_source(file: Path) -> None:
    file.write_text("node.id=1\nbroker.id=2\n")
    assert load_error(file).startswith(f"{file}:2: broker.id=2: must be the same as node.id=1")


def test_set_option_must_be_name_equals_value() -> None:
    assert load_error(None, {}, "log.dirs") == "--set log.dirs: must be NAME=VALUE"
    assert load_error(None, {}, "=5") == "--set =5: must be NAME=VALUE"
    assert load(None, {}, [" num.partitions =5"]).num_partitions == 5


def test_unreadable_file_is_reported(tmp_path: Path) -> None:
    assert load_error(tmp_path / "no") == f"cannot read {tmp_path / 'no'}: No such file or directory"
    assert load_error(tmp_path) == f"cannot read {tmp_path}: Is a directory"
    bad = tmp_path / "bad"
    bad.write_text("a=\\u1")
    assert load_error(bad).startswith(f"cannot read {bad}: line 1: malformed \\uXXXX escape; ")


def test_file_may_be_utf8_or_latin1(file: Path) -> None:
    file.write_bytes("\ufeff# é\nbroker.rack=é\n".encode())
    assert load(str(file), {}, []).broker_rack == "é"
    file.write_bytes("broker.rack=é\n".encode("latin-1"))
    assert load(str(file), {}, []).broker_rack == "é"


def test_settings_from_a_pipe_can_be_loaded_twice(tmp_path: Path) -> None:
    reading, writing = os.pipe()
    os.write(writing, b"num.partitions=3")
    os.close(writing)
    try:
        for _ in range(2):
            assert load(f"/dev/fd/{reading}", {}, []).num_partitions == 3
    finally:
        os.close(reading)


def test_settings_without_effect_are_logged_in_one_line(file: Path, caplog: pytest.LogCaptureFixture) -> None:
    file.write_text("num.io.threads=9\nnum.network.threads=3\nport=1\nlisteners=PLAINTEXT://:1\nnum.partitions=2\n")
    with caplog.at_level(logging.INFO):
        config = load(str(file), {}, [])
    assert [record.getMessage() for record in caplog.records] == [
        "these settings are accepted, but have no effect in pykbroker: num.io.threads (one event loop, no "
        "pools of threads); "
        "port (Kafka 4 has no such setting either)"
    ]
    assert config.texts["port"] == "1"
    assert isinstance(config, BrokerConfig)


def test_supervised_brokers_do_not_repeat_the_supervisors_warnings(
    file: Path, caplog: pytest.LogCaptureFixture
) -> None:
    file.write_bytes("# pager\nnum.io.threads=9\nbroker.rack=é\nzookeeper.connect=z\n".encode("latin-1"))
    with caplog.at_level(logging.INFO):
        load(str(file), {"KAFKA_TOPIC": "x", "PYKBROKER_SETTINGS_TOLD": "yes"}, [])
    assert not caplog.records
