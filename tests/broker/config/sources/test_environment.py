"""Names of environment variables, as KafkaDockerWrapper maps them."""

from pathlib import Path

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.sources.environment import cluster_id, is_setting, setting_of, settings


@pytest.mark.parametrize(
    ("variable", "name"),
    [
        ("KAFKA_LOG_SEGMENT_BYTES", "log.segment.bytes"),
        ("KAFKA_NODE_ID", "node.id"),
        ("KAFKA_SUPER__USERS", "super_users"),
        ("KAFKA_A___B", "a-b"),
        ("KAFKA_LISTENER_NAME_PLAIN___HOST_SASL_JAAS_CONFIG", "listener.name.plain-host.sasl.jaas.config"),
        ("KAFKA_CFG_LOG_SEGMENT_BYTES", "log.segment.bytes"),
        ("KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH", "listener.name.sasl_ssl.ssl.client.auth"),
        ("KAFKA_CFG_LISTENER_NAME_SASL_SSL_CLIENT_AUTH", "listener.name.sasl.ssl.client.auth"),
        ("KAFKA_KAFKA_METRICS_REPORTERS", "kafka.metrics.reporters"),
    ],
)
def test_variable_maps_to_its_setting_name(variable: str, name: str) -> None:
    assert is_setting(variable)
    assert setting_of(variable) == name


@pytest.mark.parametrize(
    "variable",
    [
        "PATH",
        "KAFKA_",
        "CLUSTER_ID",
        "KAFKA_CLUSTER_ID",
        "KAFKA_KRAFT_CLUSTER_ID",
        "KAFKA_ENABLE_KRAFT",
        "KAFKA_HEAP_OPTS",
        "KAFKA_OPTS",
        "KAFKA_JMX_OPTS",
        "KAFKA_JMX_HOSTNAME",
        "KAFKA_JVM_PERFORMANCE_OPTS",
        "KAFKA_GC_LOG_OPTS",
        "KAFKA_LOG4J_OPTS",
        "KAFKA_LOG4J_ROOT_LOGLEVEL",
        "KAFKA_LOG4J_LOGGERS",
        "KAFKA_TOOLS_LOG4J_LOGLEVEL",
        "KAFKA_VERSION",
        "KAFKA_BOOTSTRAP_SERVERS",
        "KAFKA_SSL_KEYSTORE_FILENAME",
        "KAFKA_PORT",
        "KAFKA_PORT_9092_TCP_ADDR",
        "KAFKA_SERVICE_HOST",
        "KAFKA_BROKER_SERVICE_PORT_CLIENT",
    ],
)
def test_other_variables_are_not_settings(variable: str) -> None:
    assert not is_setting(variable)


def test_settings_are_sorted_by_variable() -> None:
    environ = {"KAFKA_NUM_PARTITIONS": "3", "HOME": "/", "KAFKA_LOG_DIRS": "/d", "KAFKA_OPTS": "-X"}
    assert list(settings(environ)) == [
        ("KAFKA_LOG_DIRS", "log.dirs", "/d"),
        ("KAFKA_NUM_PARTITIONS", "num.partitions", "3"),
    ]


def test_variable_without_cfg_wins_over_the_one_with_cfg() -> None:
    environ = {"KAFKA_CFG_NUM_PARTITIONS": "3", "KAFKA_NUM_PARTITIONS": "4", "KAFKA_CFG_LISTENERS": "PLAINTEXT://:1"}
    assert list(settings(environ)) == [
        ("KAFKA_CFG_LISTENERS", "listeners", "PLAINTEXT://:1"),
        ("KAFKA_NUM_PARTITIONS", "num.partitions", "4"),
    ]


@pytest.mark.parametrize("value", ["MkU3OEVBNTcwNTJENDM2Qg", "5L6g3nShT-eMCtK--X86sw", "my.own_cluster"])
def test_cluster_id_is_read_from_the_variable_of_kafkas_image(value: str) -> None:
    assert cluster_id({"CLUSTER_ID": value}) == value


def test_empty_cluster_id_means_unset() -> None:
    assert cluster_id({"CLUSTER_ID": ""}) is None
    assert cluster_id({}) is None


@pytest.mark.parametrize("name", ["KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID"])
def test_bitnami_cluster_id_applies_only_to_unformatted_directories(name: str, tmp_path: Path) -> None:
    assert cluster_id({name: "mine"}, [str(tmp_path)]) == "mine"
    assert cluster_id({name: "mine", "CLUSTER_ID": "yours"}, [str(tmp_path)]) == "yours"
    (tmp_path / "meta.properties").touch()
    assert cluster_id({name: "mine"}, [str(tmp_path / "other"), str(tmp_path)]) is None


def test_invalid_kafka_cluster_id_is_ignored_with_a_warning(caplog: pytest.LogCaptureFixture) -> None:
    assert cluster_id({"KAFKA_CLUSTER_ID": "\udcff"}) is None
    assert "KAFKA_CLUSTER_ID: a cluster id must be UTF-8" in caplog.text


@pytest.mark.parametrize("value", ["\udcff", "ü" * 2**14], ids=["not UTF-8", "too long"])
def test_invalid_cluster_id_is_rejected(value: str) -> None:
    with pytest.raises(ConfigError, match=r"^CLUSTER_ID: a cluster id must be UTF-8"):
        cluster_id({"CLUSTER_ID": value})


@pytest.mark.parametrize(
    ("voters", "servers", "warns"),
    [
        (" 1@a:1:x, 2@[::1]:2:y,\n", "a:1,[::1]:2", False),
        ("1@b:1:x,2@a:1:y", "b:1,a:1", False),
        ("1@alias:1:x", "a:1", False),
        ("1@a:1:x,b", "a:1", True),
    ],
)
def test_initial_controllers_extend_the_bootstrap_servers(voters, servers, warns, caplog):
    environ = {"KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS": "a:1", "KAFKA_INITIAL_CONTROLLERS": voters}
    assert [value for _, _, value in settings(environ)] == [servers]
    assert ("is ignored" in caplog.text) == warns
