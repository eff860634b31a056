"""The situations that blocks of the manual assume: a running broker, topics, groups and files."""

import json
import socket
import ssl
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, closing, contextmanager
from http.client import HTTPConnection
from threading import Event
from typing import Any

import pytest
from confluent_kafka import Consumer, Producer
from kafka import KafkaAdminClient, OffsetAndMetadata, TopicPartition

from compat_tests.manual.person import SECONDS, Person
from pykbroker.testing import KafkaBroker
from tests.support.certificates import server

HOUR_MS = 3_600_000
WAIT_SECONDS = SECONDS // 2  # so that the kit says what is missing before the HTTP request times out
UV = "uv==0.13.15"


def start_broker(person: Person) -> None:
    heartbeats = "--set group.consumer.min.heartbeat.interval.ms=200 --set group.consumer.heartbeat.interval.ms=200"
    person.type(person.here(f"pykbroker --ephemeral --port 9092 --http-port 9080 {heartbeats}"))


def call(person: Person, operation: str, **arguments: object) -> Any:
    """Calls an operation of the test kit on the broker of start_broker()."""
    with closing(HTTPConnection(person.here("localhost:9080"), timeout=SECONDS)) as connection:
        connection.request("POST", f"/api/{operation}", json.dumps(arguments), {"Content-Type": "application/json"})
        response = connection.getresponse()
        result = json.load(response)
    assert response.status == 200, result
    return result


def write(person: Person, topic: str, partitions: int, each: int, age_ms: int = 0) -> None:
    """Creates the topic if necessary, and writes `each` records of 100 bytes to every partition."""
    call(person, "create_topic", name=topic, partitions=partitions)
    producer = Producer({"bootstrap.servers": person.here("localhost:9092")})
    timestamp = time.time_ns() // 1_000_000 - age_ms
    for number in range(partitions * each):
        producer.produce(topic, b"x" * 100, partition=number % partitions, timestamp=timestamp)
    assert producer.flush(SECONDS) == 0


def commit(person: Person, group: str, partitions: int, offset: int) -> None:
    offsets = {TopicPartition("orders", number): OffsetAndMetadata(offset, "", -1) for number in range(partitions)}
    with closing(KafkaAdminClient(bootstrap_servers=person.here("localhost:9092"))) as admin:
        admin.alter_group_offsets(group, offsets)


@contextmanager
def member(person: Person, group: str, topic: str) -> Iterator[None]:
    """Keeps a consumer in the group. It commits nothing and creates no topic."""
    settings = {"group.id": group, "group.protocol": "consumer", "enable.auto.commit": False}
    done = Event()

    def consume() -> None:
        with closing(Consumer({"bootstrap.servers": person.here("localhost:9092"), **settings})) as consumer:
            consumer.subscribe([topic])
            while not done.is_set():
                consumer.poll(0.1)

    with ThreadPoolExecutor(1) as thread:
        consuming = thread.submit(consume)
        try:
            yield
        finally:
            done.set()
            consuming.result()


@contextmanager
def uv_instead_of_pykbroker(person: Person) -> Iterator[None]:
    """Installs uv and removes `pykbroker` from the PATH, so that later commands run the one that uv installs."""
    folder, path = person.home / "uv", person.home / "bin"
    person.run([sys.executable, "-m", "pip", "install", "--quiet", "--target", str(folder), UV])
    (path / "uv").symlink_to(folder / "bin" / "uv")
    (path / "pykbroker").unlink()
    person.environment |= {"UV_TOOL_BIN_DIR": str(path), "UV_PYTHON": sys.executable}
    if "PIP_INDEX_URL" in person.environment:
        person.environment["UV_DEFAULT_INDEX"] = person.environment["PIP_INDEX_URL"]
    yield
    assert (path / "pykbroker").is_file()


@contextmanager
def a_stopped_broker(person: Person) -> Iterator[None]:
    person.end_all()
    yield


@contextmanager
def a_record_to_back_up(person: Person) -> Iterator[None]:
    _with_default_broker(person, "echo saved | pykbroker produce payments")
    yield


@contextmanager
def a_record_after_the_backup(person: Person) -> Iterator[None]:
    _with_default_broker(person, "echo later | pykbroker produce payments")
    yield
    restored = _with_default_broker(person, "pykbroker consume payments -e")
    assert ("saved" in restored, "later" in restored) == (True, False)


def _with_default_broker(person: Person, command: str) -> str:
    """Runs a broker on the default data directory for one command, and returns the command's output."""
    person.type("pykbroker")
    person.type(command)
    printed = person.printed
    person.end_all()
    return printed


@contextmanager
def a_broker(person: Person) -> Iterator[None]:
    start_broker(person)
    yield


@contextmanager
def a_shop(person: Person) -> Iterator[None]:
    _open_shop(person)
    yield


def _open_shop(person: Person) -> None:
    # In this time zone it is between 15:00 and 16:00, so 14:00 lies between the older and the newer orders.
    person.environment["TZ"] = f"SHOP{time.gmtime().tm_hour - 15:+}"
    start_broker(person)
    write(person, "clicks", 4, 3000)
    write(person, "orders", 3, 400, age_ms=3 * HOUR_MS)
    write(person, "orders", 3, 200)
    commit(person, "billing", 3, 600)
    commit(person, "shipping", 3, 500)
    (person.home / "orders.csv").write_text("id,item\nc-7,tea\nc-7,cup\nc-7,pot\n")


@contextmanager
def values_with_and_without_a_schema_id(person: Person) -> Iterator[None]:
    start_broker(person)
    call(person, "register_schema", subject="orders-value", schema='"string"')
    # The longer value's length is no valid UTF-8, so `--json` prints it as base64.
    for value in ("tea", "tea" * 100):
        call(person, "produce", topic="orders", value=value, schema="orders-value")
    call(person, "produce", topic="orders", value="plain")
    yield
    assert [json.loads(line)["value"] for line in person.printed.splitlines()] == ["plain"]


@contextmanager
def orders_with_a_status(person: Person) -> Iterator[None]:
    start_broker(person)
    call(person, "generate", topic="orders", rules={"id": "{1..5}", "status": "NEW,PAID"}, key="id")
    yield


@contextmanager
def running_groups(person: Person) -> Iterator[None]:
    _open_shop(person)
    commit(person, "audit", 3, 600)
    with member(person, "billing", "orders"), member(person, "billing", "orders"), member(person, "mailer", "order"):
        call(person, "wait_until_assigned", group="billing", members=2, timeout=WAIT_SECONDS)
        # This member gets no partition. Its third heartbeat follows the response to its acknowledgement.
        call(person, "wait_for_request", api="ConsumerGroupHeartbeat", count=3, group="mailer", timeout=WAIT_SECONDS)
        yield


@contextmanager
def a_cluster_to_clone(person: Person) -> Iterator[None]:
    with KafkaBroker(port=int(person.here("staging:9092").partition(":")[2])) as staging:
        staging.produce("orders", "from staging")
        yield


@contextmanager
def a_staging_cluster(person: Person) -> Iterator[None]:
    with a_cluster_to_clone(person):
        yield
    assert "from staging" in [record["value"] for record in call(person, "records", topic="orders")]


@contextmanager
def a_lag_of_three(person: Person) -> Iterator[None]:
    start_broker(person)
    write(person, "orders", 1, 5)
    commit(person, "billing", 1, 2)
    yield


@contextmanager
def a_group_that_starts_at_the_end(person: Person) -> Iterator[None]:
    start_broker(person)
    person.type("python3 shop.py")
    with member(person, "shipping", "orders"):
        call(person, "wait_for_event", rule="starts_at_end", timeout=WAIT_SECONDS)
        yield


@contextmanager
def the_log_of_two_failed_connections(person: Person) -> Iterator[None]:
    identity = server()
    (person.home / "broker.pem").write_text(identity.key_pem + identity.pem)
    settings = """\
listeners=PLAINTEXT://localhost:9092,SECURE://localhost:9094
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL
sasl.enabled.mechanisms=SCRAM-SHA-512
listener.name.secure.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
ssl.keystore.type=PEM
ssl.keystore.location=broker.pem
"""
    (person.home / "tls.properties").write_text(person.here(settings))
    person.type("pykbroker --ephemeral --config tls.properties")
    address = ("127.0.0.1", int(person.here("9094")))

    trusting = ssl.create_default_context()
    trusting.check_hostname, trusting.verify_mode = False, ssl.CERT_NONE
    handshake = b"\0\x11\0\1\0\0\0\1\0\0" + b"\0\5PLAIN"  # SaslHandshake v1 with an empty client id
    with trusting.wrap_socket(socket.create_connection(address, SECONDS)) as connection:
        connection.sendall(len(handshake).to_bytes(4) + handshake)
        _until_closed(connection)

    with socket.create_connection(address, SECONDS) as connection:
        with pytest.raises(ssl.SSLCertVerificationError):
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_socket(connection.dup(), server_hostname="localhost")
        _until_closed(connection)
    person.end_all()
    yield


def _until_closed(connection: socket.socket) -> None:
    while connection.recv(65536):
        pass


# By page and by how the block begins. A scene lasts until the end of that block; its broker until the end of the page.
SCENES: dict[tuple[str, str], Callable[[Person], AbstractContextManager[None]]] = {
    ("authentication", "Refused connection "): the_log_of_two_failed_connections,
    ("binary", "$ echo 7:42 "): a_broker,
    ("cells", "$ echo "): a_broker,
    ("cloning", "pykbroker clone "): a_cluster_to_clone,
    ("commands", "$ pykbroker topics\n"): a_shop,
    ("copying", "pykbroker save orders "): a_shop,
    ("copying", "$ pykbroker save orders - "): a_staging_cluster,
    ("errors", "pykbroker consume "): values_with_and_without_a_schema_id,
    ("generate", "pykbroker generate "): a_broker,
    ("guide", "$ pykbroker why\n"): a_group_that_starts_at_the_end,
    ("metrics", "$ curl "): a_lag_of_three,
    ("offsets", "$ pykbroker groups\n"): running_groups,
    ("records", "pykbroker produce orders "): a_shop,
    ("recovery", "pykbroker check-dir "): a_record_to_back_up,
    ("restarting", "$ pykbroker groups evict "): running_groups,
    ("retention", "pykbroker topics alter "): a_shop,
    ("running", "cp -a "): a_record_to_back_up,
    ("running", "mv ~/.local/share/pykbroker ~/kafka-before"): a_record_after_the_backup,
    ("running", "rm -r "): a_stopped_broker,
    ("sql", "pykbroker sql"): orders_with_a_status,
    ("start", "uv tool install"): uv_instead_of_pykbroker,
    ("why", "pykbroker why "): a_lag_of_three,
}
