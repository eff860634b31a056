"""KafkaContainer and RedpandaContainer, used as a suite for testcontainers-python uses them."""

import json
import re
import socket
import time
from contextlib import closing
from urllib.request import urlopen

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewTopic
from kafka import KafkaProducer
from kafka.errors import InvalidTimestampError

from pykbroker.broker.config.errors import ConfigError
from pykbroker.testing.container_settings import convert
from pykbroker.testing.containers import KafkaContainer, RedpandaContainer
from pykbroker.testing.link import method
from pykbroker.testing.own_address import OwnAddress
from pykbroker.workbench.admin.upgrade.observation import observe_removed

pytestmark = pytest.mark.own_broker
VERSION = "PYKBROKER_KAFKA_VERSION"
LOGIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";'


def send(container, **settings):
    with closing(KafkaProducer(bootstrap_servers=container.get_bootstrap_server(), **settings)) as producer:
        producer.send("orders", b"tea").get(30)


def test_variables_configure_the_broker_and_stop_deletes_it(monkeypatch):
    monkeypatch.setenv("KAFKA_AUTO_CREATE_TOPICS_ENABLE", "false")  # a container does not see the test's variables
    container = KafkaContainer("confluentinc/cp-kafka:7.5.0", mem_limit="1g").with_kraft()
    container.with_env("KAFKA_NUM_PARTITIONS", 3).with_envs(KAFKA_CREATE_TOPICS="first:1:1", KAFKA_NO_SUCH_THING="1")
    with container:
        send(container)
        port = container.get_exposed_port(container.port)
        assert container.get_bootstrap_server() == f"{container.get_container_host_ip()}:{port}"
        assert (container.status, sorted(container.broker.topics())) == ("running", ["first", "orders"])
        assert len(container.broker.describe_topic("orders").offsets) == 3
    with pytest.raises(RuntimeError, match="KafkaContainer is not running"):
        container.get_bootstrap_server()
    container.stop()
    with container:
        assert container.broker.topics() == ["first"]


def test_a_sasl_listener_works_on_a_bound_port():
    container = KafkaContainer(port=9888, listener_name="OUTSIDE", security_protocol="SASL_PLAINTEXT").with_envs(
        KAFKA_SASL_ENABLED_MECHANISMS="PLAIN", KAFKA_LISTENER_NAME_OUTSIDE_PLAIN_SASL_JAAS_CONFIG=LOGIN
    )
    address = OwnAddress([])
    try:
        with container.with_bind_ports("9888/tcp", address.port):
            assert container.get_bootstrap_server() == f"localhost:{address.port}"
            login = {"sasl_mechanism": "PLAIN", "sasl_plain_username": "alice", "sasl_plain_password": "secret"}
            send(container, security_protocol="SASL_PLAINTEXT", **login)
            socket.create_connection(("localhost", container.get_exposed_port(9092))).close()
    finally:
        address.release()


def test_the_variables_of_a_kraft_node_start_one_broker():
    container = KafkaContainer().with_envs(
        KAFKA_NODE_ID=1,
        KAFKA_PROCESS_ROLES="broker,controller",
        KAFKA_LISTENERS="PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094",
        KAFKA_ADVERTISED_LISTENERS="PLAINTEXT://kafka:9093,BROKER://kafka:9092",
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP="PLAINTEXT:PLAINTEXT,BROKER:PLAINTEXT,CONTROLLER:PLAINTEXT",
        KAFKA_CONTROLLER_LISTENER_NAMES="CONTROLLER",
        KAFKA_CONTROLLER_QUORUM_VOTERS="1@kafka:9094",
    )
    with container:
        send(container)


@pytest.mark.parametrize(
    ("argument", "variable", "environment", "expected"),
    [("3.5", "3.7", "3.8", "3.5"), (None, 3.7, "3.8", "3.7"), (None, None, "3.8", None), (None, None, "x", None)],
)
def test_the_most_specific_version_applies_and_neither_the_image_nor_the_environment_does(
    monkeypatch, argument, variable, environment, expected
):
    monkeypatch.setenv(VERSION, environment)
    with KafkaContainer("confluentinc/cp-kafka:7.6.0", version=argument).with_env(VERSION, variable) as container:
        assert method(observe_removed)(container.broker).version == expected


def advised_containers(advice):
    yield KafkaContainer(version=re.search(r'in KafkaContainer[^:]*: version="(.+?)"', advice)[1])
    yield KafkaContainer().with_env(*re.search(r"in the image: (\w+)=(.+?);", advice).groups())


def test_the_advice_for_a_removed_request_version_works():
    with KafkaContainer() as container:
        send(container, api_version=(0, 10, 1), acks=0, enable_idempotence=False)
        advice = container.broker.wait_for_event("old_client", timeout=30).text
    for container in advised_containers(advice):
        with container:
            send(container, api_version=(0, 10, 1), enable_idempotence=False)


def send_dated(container, timestamp):
    with closing(KafkaProducer(bootstrap_servers=container.get_bootstrap_server())) as producer:
        producer.send("orders", b"tea", timestamp_ms=int(timestamp)).get(30)


@pytest.mark.parametrize(("rule", "factor"), [("repeated_error", 1001), ("timestamp_unit", 1e6)])
def test_the_advice_for_a_future_timestamp_works(rule, factor):
    with KafkaContainer() as container:
        with pytest.raises(InvalidTimestampError):
            send_dated(container, time.time() * factor)
        advice = container.broker.wait_for_event(rule, timeout=30).text
    for container in advised_containers(advice):
        with container:
            send_dated(container, time.time() * factor)


def test_the_advice_for_a_removed_topic_setting_works(caplog):
    def create_topic(container):
        admin = AdminClient(container.broker.client_config())
        admin.create_topics([NewTopic("old", 1, config={"message.format.version": "3.0"})])["old"].result(30)

    with KafkaContainer() as container, pytest.raises(KafkaException, match="INVALID_CONFIG"):
        create_topic(container)
    for container in advised_containers(caplog.text):
        with container:
            create_topic(container)


def test_a_variable_that_only_the_chosen_release_has_takes_effect():
    container = KafkaContainer(version="3.5").with_env("KAFKA_LOG_MESSAGE_TIMESTAMP_DIFFERENCE_MAX_MS", 1000)
    with container, pytest.raises(InvalidTimestampError):
        send_dated(container, 1)


def test_redpanda_has_a_registry():
    with RedpandaContainer() as container:
        send(container)
        container.broker.register_schema("orders-value", {"type": "string"})
        with urlopen(f"{container.get_schema_registry_address()}/subjects") as response:
            assert json.load(response) == ["orders-value"]
        assert container.get_schema_registry_address().endswith(f":{container.get_exposed_port(8081)}")


def test_a_directory_of_the_container_is_not_used_on_this_machine():
    settings, _ = convert({"KAFKA_LOG_DIRS": "/var/lib/kafka/data", "KAFKA_CFG_LOG_DIR": "/bitnami"}, {})
    assert settings == {"listeners": "PLAINTEXT://localhost:0"}


@pytest.mark.parametrize(
    ("use", "error", "message"),
    [
        (lambda it: it.exec("kafka-topics --list"), NotImplementedError, r"exec\(\) needs Docker.*create_topic"),
        (lambda it: it.with_network(object()), NotImplementedError, "other containers cannot reach"),
        (lambda it: it.with_kwargs(network="shop"), NotImplementedError, "network= needs Docker"),
        (lambda _: KafkaContainer(volumes=[("a", "b", "ro")]), NotImplementedError, "volumes= needs Docker"),
        (lambda it: it.with_bind_ports(8081, 8081).start(), NotImplementedError, "only a Kafka listener"),
        (lambda _: KafkaContainer(version="7.6.0"), ConfigError, "version='7.6.0'.*write 3.6"),
        (lambda it: it.with_env(VERSION, "latest").start(), ConfigError, f"{VERSION}='latest'"),
        (lambda it: it.with_enf("A", "b"), AttributeError, "with_enf"),
        (lambda it: it.with_env("KAFKA_NUM_PARTITIONS", "x").start(), ConfigError, "KAFKA_NUM_PARTITIONS"),
        (lambda it: it.with_env("KAFKA_BROKER_ID", 2).start(), ConfigError, "always 1"),
        (lambda it: it.with_env("KAFKA_OPTS", "-Djava.security.auth.login.config=/a").start(), ConfigError, "JAAS"),
        (lambda it: it.with_env("KAFKA_LISTENERS", "BROKER://:1").start(), ValueError, "9093: BROKER has 1"),
    ],
)
def test_unsupported_calls_and_settings_raise_a_clear_error(use, error, message):
    with pytest.raises(error, match=message):
        use(KafkaContainer())


def test_a_cluster_id_is_reported_as_unused():
    with pytest.warns(UserWarning, match="cluster id abc is not used"):
        KafkaContainer().with_cluster_id("abc")


def test_the_methods_that_only_concern_docker_can_be_chained():
    container = KafkaContainer()
    assert container.with_name("kafka").with_tmpfs_mount("/data").maybe_emulate_amd64().waiting_for(None) is container
