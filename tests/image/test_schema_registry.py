"""The registry of the image, as a process against a broker."""

import json
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing

import pytest

from pykbroker.cli.main import main
from pykbroker.image.schema_registry.writer_lock import WriterLock
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import Client
from tests.image.registry_process import ORDER, Service, fixed
from tests.support.brokers import pykbroker
from tools.oracle.cluster import free_ports

pytestmark = pytest.mark.slow


@pytest.fixture
def bootstrap(tmp_path) -> Iterator[str]:
    with pykbroker(tmp_path / "data") as broker:
        yield broker.bootstrap


@pytest.fixture
def start() -> Iterator:
    with ExitStack() as stack:
        yield lambda **variables: stack.enter_context(closing(Service(**variables)))


def test_all_state_is_in_the_topic(start, bootstrap):
    variables = {
        "KAFKASTORE_BOOTSTRAP_SERVERS": f"PLAINTEXT://{bootstrap}",
        "KAFKASTORE_TOPIC": "stored-schemas",
        "SCHEMA_REGISTRY_GROUP_ID": "registries",
        "SCHEMA_COMPATIBILITY_LEVEL": "full",
        "ACCESS_CONTROL_ALLOW_ORIGIN": "http://*.test",
        "ACCESS_CONTROL_ALLOW_METHODS": "GET,POST,PUT,OPTIONS",
    }
    first = start(**variables).wait_for()
    assert first.call("GET", "/subjects") == (200, [])
    assert first.call("GET", "/config") == (200, {"compatibilityLevel": "FULL"})
    assert first.register("orders-value", ORDER)[1]["id"] == 1
    assert first.register("orders-value", ORDER | {"fields": []})[0] == 409  # BACKWARD would allow it
    with ThreadPoolExecutor(4) as pool:
        ids = [body["id"] for _, body in pool.map(lambda size: first.register(f"s{size}", fixed(size)), range(1, 9))]
    assert sorted(ids) == list(range(2, 10))
    assert first.call("PUT", "/config/s1", {"compatibility": "NONE"})[0] == 200
    assert first.call("DELETE", "/subjects/s2") == (200, [1])

    assert first.call("OPTIONS", "/config", Origin="http://ui.test", Access_Control_Request_Method="PUT")[0] == 200
    assert first.headers["Access-Control-Allow-Methods"] == "GET,POST,PUT,OPTIONS"
    first.call("GET", "/subjects/none/versions", Origin="http://ui.test")
    assert first.headers["Access-Control-Allow-Origin"] == "http://ui.test"
    assert first.call("GET", "/subjects", Origin="http://ui.example")[0] == 200
    assert "Access-Control-Allow-Origin" not in first.headers
    assert first.call("POST", "/subjects/s/versions", {"schema": '"int"'}, Content_Type="text/plain")[0] == 415

    second = start(**variables).wait_for("Waiting for another registry")
    assert first.stop() == 0
    second.wait_for()
    assert second.call("GET", "/subjects")[1] == ["orders-value", "s1", *(f"s{size}" for size in range(3, 9))]
    assert second.call("GET", "/config/s1") == (200, {"compatibilityLevel": "NONE"})
    assert second.register("new", "int")[1]["id"] == 10
    assert second.stop() == 0


def test_one_registry_writes_and_the_others_read(start):
    with KafkaBroker(settings={"group.min.session.timeout.ms": 1}) as kafka:
        assert kafka.register_schema("before", fixed(1)) == 1
        writer = start(KAFKASTORE_BOOTSTRAP_SERVERS=kafka.bootstrap_servers).wait_for()
        reader = start(KAFKA_BROKERS=kafka.bootstrap_servers, KAFKAGROUP_SESSION_TIMEOUT_MS="500").wait_for()
        assert writer.register("orders-value", ORDER)[1]["id"] == 2

        kafka.produce("orders", {"price": 12}, schema="orders-value")
        assert kafka.records("orders")[0].decoded == {"price": 12}
        with pytest.raises(ValueError, match="read-only while another registry"):
            kafka.register_schema("built-in", fixed(2))
        assert json.loads(reader.call("GET", "/schemas/ids/2")[1]["schema"]) == ORDER
        assert reader.register("second", "long")[1]["error_code"] == 42205
        kafka.events()  # a sweep, after which the reader's connection is sampled again
        assert reader.call("GET", "/mode") == (200, {"mode": "READONLY"})
        assert any("another schema registry is its member" in event.text for event in kafka.events())

        assert (
            main(["kafka-topics", "--bootstrap-server", kafka.bootstrap_servers, "--delete", "--topic=_schemas"]) == 0
        )
        assert writer.register("again", "long")[1]["id"] == 1
        assert reader.call("GET", "/subjects") == (200, ["again"])
        assert reader.stop() == writer.stop() == 0
        assert kafka.register_schema("built-in", fixed(2)) == 2


def test_a_renewal_after_the_release_does_not_join_again(bootstrap):
    client = Client([bootstrap], {})
    stopping, successor = WriterLock(client, "writers", 60_000), WriterLock(client, "writers", 60_000)
    with stopping._client, successor._client:  # in the registry, they stay open until the process ends
        assert client.retry(stopping.renew)
        stopping.release()
        assert not client.retry(stopping.renew)
        assert client.retry(successor.renew)
        successor.release()


def test_the_broker_may_start_later_and_restart(start, tmp_path):
    [port] = free_ports(1)
    registry = start(KAFKASTORE_BOOTSTRAP_SERVERS=f"127.0.0.1:{port}").wait_for(f"Waiting for Kafka: 127.0.0.1:{port}")
    with pykbroker(tmp_path / "data", port=port) as broker:
        assert registry.wait_for().register("a", "int")[1]["id"] == 1
        broker.stop()
        registry.wait_for("serves only reads")
        assert registry.call("GET", "/schemas/ids/1/schema") == (200, "int")
        assert registry.register("b", "long")[1]["error_code"] == 50001
        broker.start()
        assert registry.wait_for("is the writer").register("b", "long")[1]["id"] == 2
        assert registry.stop() == 0


def test_tls_and_sasl(start):
    with KafkaBroker(users={"alice": "secret"}, tls=True, topics=["orders"]) as kafka:

        def login(password: str, **variables: str) -> Service:
            return start(
                KAFKASTORE_BOOTSTRAP_SERVERS=f"SASL_SSL://{kafka.bootstrap_servers}",
                KAFKASTORE_SASL_MECHANISM="SCRAM-SHA-256",
                KAFKASTORE_SASL_JAAS_CONFIG=f'ScramLoginModule required \\\n username="alice" password="{password}";',
                KAFKASTORE_SSL_TRUSTSTORE_TYPE="PEM",
                KAFKASTORE_SSL_TRUSTSTORE_LOCATION=kafka.client_config()["ssl.ca.location"],
                **variables,
            )

        denied = login("wrong-password", KAFKASTORE_INIT_TIMEOUT_MS="1")
        misplaced = login(
            "secret", KAFKASTORE_INIT_TIMEOUT_MS="1", KAFKASTORE_TOPIC="orders", SCHEMA_REGISTRY_GROUP_ID="other"
        )
        assert login("secret").wait_for().register("a", "int")[1]["id"] == 1
        assert denied.wait() == misplaced.wait() == 1
        assert "cannot start" in denied.log
        assert "wrong-password" not in denied.log
        assert "The topic orders is not compacted" in misplaced.log
        assert kafka.records("orders") == []


def test_a_compatible_change_that_alters_the_meaning_of_data_is_logged(start, bootstrap):
    registry = start(KAFKASTORE_BOOTSTRAP_SERVERS=bootstrap).wait_for()
    for unit in ("millis", "micros"):
        field = {"name": "at", "type": {"type": "long", "logicalType": f"timestamp-{unit}"}}
        assert registry.register("times", ORDER | {"fields": [field]})[0] == 200
    assert registry.stop() == 0
    [line] = [line for line in registry.log.splitlines() if "Subject 'times'" in line]
    assert "timestamp-micros" in line
