"""The SCHEMA_REGISTRY_* variables."""

import logging

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.image.schema_registry import is_wanted
from pykbroker.image.schema_registry.variables import choose_endpoints, read_settings
from tests.image.registry_process import prefixed


@pytest.mark.parametrize(
    ("environ", "expected"),
    [
        (prefixed(KAFKASTORE_BOOTSTRAP_SERVERS="kafka:9092") | {"KAFKA_OPTS": "-Dx"}, True),
        (prefixed(KAFKA_BROKERS="PLAINTEXT://kafka:9092"), True),
        (prefixed(URL="http://registry:8081", PORT="tcp://10.0.0.1:8081", SERVICE_HOST="10.0.0.1"), False),
        (prefixed(HOST_NAME="registry") | {"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://kafka:9092"}, False),
        (prefixed(KAFKASTORE_CONNECTION_URL="zookeeper:2181") | {"KAFKA_ADVERTISED_HOST_NAME": "registry"}, True),
        (prefixed(KAFKA_BROKERS="kafka:9092", HOST_NAME="registry") | {"KAFKA_PROCESS_ROLES": "broker"}, False),
        (prefixed(KAFKA_BROKERS="kafka:9092", HOST_NAME="my-registry") | {"KAFKA_PROCESS_ROLES": "broker"}, True),
    ],
)
def test_the_variables_choose_the_service(environ, expected, monkeypatch):
    monkeypatch.setattr("socket.gethostname", lambda: "3f2a")
    monkeypatch.setattr("pykbroker.image.schema_registry.resolves_here", "my-registry".__eq__)
    assert is_wanted(environ) is expected


@pytest.mark.parametrize(
    ("endpoints", "protocol", "expected"),
    [
        ("a:1 b:2", None, (["a:1", "b:2"], "PLAINTEXT")),
        ("a:1", "sasl_ssl", (["a:1"], "SASL_SSL")),
        ("SSL://a:1 PLAINTEXT://a:2", None, (["a:2"], "PLAINTEXT")),
        ("SSL://a:1 PLAINTEXT://a:2", "SSL", (["a:1"], "SSL")),
        ("PLAINTEXT://a:1 PLAINTEXT_HOST://localhost:2", None, (["a:1"], "PLAINTEXT")),
        ("INTERNAL://a:1", "SSL", (["a:1"], "SSL")),
    ],
)
def test_prefixes_select_the_endpoints(endpoints, protocol, expected):
    assert choose_endpoints(endpoints.split(), protocol) == expected


def test_a_secure_endpoint_is_never_used_as_plaintext():
    with pytest.raises(ConfigError, match="no broker's address has this protocol"):
        choose_endpoints(["SSL://a:1"], "PLAINTEXT")


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("AUTHENTICATION_METHOD", "BASIC"),
        ("SCHEMA_REGISTRY_RESOURCE_EXTENSION_CLASS", "io.confluent.SchemaRegistrySecurityResourceExtension"),
        ("MODE_MUTABILITY", "false"),
        ("LEADER_ELIGIBILITY", "false"),
        ("LISTENERS", "https://0.0.0.0:8081"),
        ("LISTENERS", "http://0.0.0.0"),
        ("SCHEMA_COMPATIBILITY_LEVEL", "backwards"),
        ("KAFKASTORE_TOPIC_REPLICATION_FACTOR", "one"),
    ],
)
def test_a_rejected_variable_is_named(name, value):
    with pytest.raises(ConfigError, match=f"SCHEMA_REGISTRY_{name}"):
        read_settings(prefixed(KAFKASTORE_BOOTSTRAP_SERVERS="kafka:9092", **{name: value}))


def test_ignored_variables_are_named(caplog):
    variables = {"HOST_NAME": "a", "AUTHENTICATION_METHOD": "none", "JMX_PORT": "1", "KAFKASTORE_TIMEOUT_MS": "9"}
    with caplog.at_level(logging.WARNING):
        settings = read_settings(prefixed(KAFKASTORE_BOOTSTRAP_SERVERS='"a:1, b:2,"', **variables))
    assert (settings.bootstrap, settings.listeners) == (["a:1", "b:2"], [("", 8081)])
    assert caplog.messages == ["The registry ignores SCHEMA_REGISTRY_JMX_PORT, SCHEMA_REGISTRY_KAFKASTORE_TIMEOUT_MS"]


def test_logins_from_bitnami_variables_and_from_a_jaas_file(tmp_path):
    bitnami = {"KAFKA_SASL_USERS": "alice,bob", "KAFKA_SASL_PASSWORDS": "one,two", "AVRO_COMPATIBILY_LEVEL": "none"}
    settings = read_settings(prefixed(KAFKA_BROKERS="SASL_PLAINTEXT://a:1", **bitnami))
    assert settings.level == "NONE"
    assert settings.client["sasl.jaas.config"].endswith('username="alice" password="one";')

    (jaas := tmp_path / "jaas").write_text('KafkaClient { PlainLoginModule required username="c" password="d"; };')
    settings = read_settings(prefixed(KAFKA_BROKERS="a:1", OPTS=f'-Xmx1g -Djava.security.auth.login.config="{jaas}"'))
    assert settings.client["sasl.jaas.config"].endswith('username="c" password="d";')
