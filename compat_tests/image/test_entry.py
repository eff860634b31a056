"""/etc/kafka/docker/run keeps the contract of the apache/kafka image."""

import pytest
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, pkcs12

from compat_tests.image.clients import advertised, consume, http_status, metadata, produce
from compat_tests.image.containers import RUNNING, Container
from tests.support.certificates import authority, server
from tests.support.waiting import eventually

pytestmark = [pytest.mark.own_broker, pytest.mark.docker, pytest.mark.timeout(300)]
MOUNTED = "/mnt/shared/config/server.properties"


def test_without_settings_the_container_runs_kafkas_default_node(container: Container) -> None:
    container.start()
    container.wait_for()
    assert advertised(f"{container.address}:9092") == ["localhost:9092"]
    assert metadata("localhost:9092").cluster_id == "5L6g3nShT-eMCtK--X86sw"
    container.wait_for('build "records"')
    gunzip = 'import gzip; from pykbroker.record.fast_gzip import gunzip; assert gunzip(gzip.compress(b"a"), 1) == b"a"'
    container.run(f"/opt/pykbroker/bin/python -c '{gunzip}'")
    container.run("! command -v cc && ! command -v gcc")
    produce("localhost:9092", b"kept")
    assert "kept" in container.run("pykbroker sql -b localhost:9092 'select _value from orders'")
    assert "@" in container.run("pykbroker generate -b localhost:9092 users 'email={email}' --dry-run")
    container.run(f"touch {' '.join(f'{volume}/written' for volume in container.docker.attrs['Config']['Volumes'])}")
    assert container.docker.attrs["Config"]["User"] == "1000"
    assert container.run("id -un; id -G; echo $HOME") == "appuser\n1000\n/home/appuser\n"
    assert container.run("stat -c %u:%g /var/lib/kafka/data/orders-0") == "1000:1000\n"
    assert container.stop() == 0
    assert b"".join(container.docker.get_archive("/var/lib/kafka/data/.kafka_cleanshutdown")[0])

    container.docker.start()
    eventually(lambda: container.log.count(RUNNING) == 2)
    assert consume("localhost:9092") == b"kept"


def test_a_read_only_root_and_a_folder_at_etc_kafka_do_no_harm(container: Container, tmp_path) -> None:
    tmp_path.chmod(0o755)
    container.mount(tmp_path, "/etc/kafka")
    container.is_read_only = True
    container.start()
    container.wait_for()
    container.run("test ! -e /etc/kafka/docker && test ! -w /tmp")
    produce("localhost:9092", b"one")
    assert "orders" in container.run("pykbroker topics")
    assert "No rule has a diagnosis" in container.run("pykbroker why")
    assert container.stop() == 0


@pytest.mark.full
@pytest.mark.parametrize("target", ["/etc/kafka", "/etc/kafka/docker", "/etc/kafka/docker/run"])
def test_a_mounted_start_script_replaces_the_images(container: Container, tmp_path, target: str) -> None:
    script = tmp_path / "etc/kafka/docker/run"
    script.parent.mkdir(parents=True)
    script.write_text("#!/bin/bash\necho mine; printenv odd.name-1\n")
    for path in (script, *script.parents[:2]):
        path.chmod(0o755)
    container.mount(tmp_path / target[1:], target)
    container.start(**{"odd.name-1": "kept"})
    assert (container.wait(), container.log) == (0, "mine\nkept\n")


def test_the_container_starts_from_a_mounted_project(container: Container) -> None:
    project = '[topics.orders]\nrecords = "orders.txt"\n[topics.bills]\npartitions = 3\n'
    container.write("/etc/pykbroker/project/pykbroker.toml", project)
    container.write("/etc/pykbroker/project/orders.txt", "declared\n")
    container.start()
    container.wait_for()
    container.wait_for("Using the project /etc/pykbroker/project/pykbroker.toml")
    assert len(metadata("localhost:9092").topics["bills"].partitions) == 3
    assert consume("localhost:9092") == b"declared"

    for line, code in (("status", 1), ("apply", 1), ("logs", 1), ("restart", 1), ("reset -y", 1), ("down", 0)):
        message = container.run(f"pykbroker {line}", code)
        assert "This container's broker for /etc/pykbroker/project runs in the foreground" in message
        assert "pykbroker up" not in message
    edit = ["sh", "-c", "echo [topics.refunds] >> /etc/pykbroker/project/pykbroker.toml"]
    assert container.docker.exec_run(edit, user="root").exit_code == 0
    assert "restart the container" in container.run("cd /etc/pykbroker/project && pykbroker apply", 1)
    container.docker.restart(timeout=100)
    assert "refunds" in container.run("kafka-topics --bootstrap-server localhost:9092 --list")
    container.run("pykbroker topics alter bills -c retention.ms=-1 && pykbroker why")


def test_any_user_can_start_with_one_setting_and_http_stays_on_loopback(container: Container) -> None:
    container.user = "4711:4711"
    container.start(
        KAFKA_NUM_PARTITIONS="2",
        KAFKA_LOG4J_ROOT_LOGLEVEL="WARN",
        KAFKA_ADVERTISED_LISTENERS="",
        CLUSTER_ID="",
        PYKBROKER_HTTP_TOKEN="",
    )
    container.wait_for()
    assert advertised(f"{container.address}:9092") == ["localhost:9092"]
    produce("localhost:9092", b"one", partition=1)
    container.run("test -d /var/lib/kafka/data/orders-1")
    assert "localhost_in_container" not in container.run("curl --fail --silent localhost:9080/api/why")
    assert "set PYKBROKER_HTTP_TOKEN" in container.log
    with pytest.raises(ConnectionRefusedError):
        http_status(container.address, "/api/why")
    assert container.stop() == 0
    assert "shutting down gracefully" not in container.log


@pytest.mark.full
def test_why_reports_a_listener_that_is_bound_to_localhost(container: Container) -> None:
    container.start(
        KAFKA_LISTENERS="PLAINTEXT://localhost:29092,HOST://localhost:9092,OTHERS://:19092",
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP="PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT,OTHERS:PLAINTEXT",
    )
    container.wait_for("inside a container")
    report = " ".join(container.run("pykbroker why", 1).split())
    assert "The listener HOST is bound to localhost" in report
    assert "The listener PLAINTEXT" not in report


@pytest.mark.full
def test_a_named_role_replaces_the_guess(container: Container) -> None:
    container.start(ZOO_MY_ID="1")
    container.wait_for("has the role zookeeper, because it has the variable ZOO_MY_ID")
    container.start(ZOO_MY_ID="1", PYKBROKER_ROLE="Broker ")
    container.wait_for()
    assert "has the role" not in container.log
    container.run("nc -z localhost 2181", 1)


@pytest.mark.full
def test_the_environment_extends_a_mounted_file(container: Container) -> None:
    container.write(MOUNTED, "\ufeffnode.id=7\r\nlog.dirs=/var/lib/kafka/data\r\nadvertised.listeners=OLD://old:1\r\n")
    container.start(KAFKA_ADVERTISED_LISTENERS="PLAINTEXT://known-outside-only:9094")
    container.wait_for("[KafkaRaftServer nodeId=7] Kafka Server started")
    assert advertised(f"{container.address}:9094") == ["known-outside-only:9094"]
    assert "node.id=7" in container.run("cat /var/lib/kafka/data/meta.properties")


@pytest.mark.full
def test_keystores_and_credentials_are_read_from_the_secrets_folder(container: Container) -> None:
    container.ports = {9093: 9093}
    locked = BestAvailableEncryption(b"store secret")
    plain = "org.apache.kafka.common.security.plain.PlainLoginModule required"
    login = f'{plain} username="alice" password="wonderland"'
    for name, content in {
        "key.p12": pkcs12.serialize_key_and_certificates(b"kafka", *server(), None, locked),
        "trust.p12": pkcs12.serialize_java_truststore([pkcs12.PKCS12Certificate(authority()[1], b"ca")], locked),
        "password": "store secret\n",
        "password-from-windows": "store secret\r\n".encode("utf-16"),
        "jaas.conf": f'KafkaServer {{ {login} user_alice="wonderland"; }};',
        "client.properties": f"security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.jaas.config={login};\n"
        "ssl.truststore.location=/etc/kafka/secrets/trust.p12\nssl.truststore.password=store secret\n",
    }.items():
        container.write(f"/etc/kafka/secrets/{name}", content)
    container.start(
        KAFKA_ADVERTISED_LISTENERS="SSL://localhost:9093,SASL_SSL://localhost:9094",
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP="SSL:SSL,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT",
        KAFKA_INTER_BROKER_LISTENER_NAME="SSL",
        KAFKA_SSL_KEYSTORE_FILENAME="key.p12",
        KAFKA_SSL_KEYSTORE_CREDENTIALS="password",
        KAFKA_SSL_KEY_CREDENTIALS="password-from-windows",
        KAFKA_SSL_TRUSTSTORE_FILENAME="trust.p12",
        KAFKA_SSL_TRUSTSTORE_CREDENTIALS="password",
        KAFKA_SSL_CLIENT_AUTH="required",
        KAFKA_SASL_ENABLED_MECHANISMS="PLAIN",
        KAFKA_OPTS="-Djava.security.auth.login.config=/etc/kafka/secrets/jaas.conf",
    )
    container.wait_for()
    keys = {"ssl.ca.pem": authority().pem, "ssl.certificate.pem": server().pem, "ssl.key.pem": server().key_pem}
    produce("localhost:9093", b"sealed", {"security.protocol": "SSL", **keys})
    options = "--bootstrap-server localhost:9094 --command-config /etc/kafka/secrets/client.properties"
    assert container.run(f"kafka-topics.sh --list {options}") == "orders\n"
    assert container.stop() == 0
    assert "store secret" not in container.log


@pytest.mark.full
def test_a_broker_reports_running_only_after_its_controller_is_up(container: Container, other: Container) -> None:
    shared = {
        "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@other:9093",
        "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "PYKBROKER_HTTP_TOKEN": "sesame",
    }
    broker = {
        "KAFKA_NODE_ID": "2",
        "KAFKA_PROCESS_ROLES": "broker",
        "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9092",
        **shared,
    }
    alone = container.run("/etc/kafka/docker/run", 2, KAFKA_INITIAL_BROKER_REGISTRATION_TIMEOUT_MS="200", **broker)
    assert "controller" in alone
    assert RUNNING not in alone

    container.start(**broker)
    other.start(KAFKA_NODE_ID="1", KAFKA_PROCESS_ROLES="controller", KAFKA_LISTENERS="CONTROLLER://:9093", **shared)
    other.wait_for("Kafka Server started")
    container.wait_for()
    produce("localhost:9092", b"in a cluster")
    assert (container.stop(), other.stop()) == (0, 0)
    assert RUNNING not in other.log


def test_sigterm_during_startup_stops_the_container(container: Container) -> None:
    # The pipe opens when the container reads its settings.
    writer = f"(exec 3> {MOUNTED}; echo reading; sleep infinity) &"
    container.start("sh", "-c", f"mkfifo {MOUNTED}; {writer} exec /etc/kafka/docker/run")
    container.wait_for("reading")
    assert container.stop() == 143


@pytest.mark.full
@pytest.mark.parametrize(
    ("variables", "cause"),
    [
        ("KAFKA_NUM_PARTITIONS=many", "KAFKA_NUM_PARTITIONS"),
        ("PYKBROKER_ROLE=zk", "must be broker, zookeeper or schema-registry"),
        ("KAFKA_LOG_DIRS=/etc/data", "/etc/data"),
        (
            "KAFKA_LISTENERS=SSL://:9092 KAFKA_SSL_KEY_CREDENTIALS=hunter2",
            "KAFKA_SSL_KEY_CREDENTIALS must name a file in /etc/kafka/secrets",
        ),
    ],
)
def test_a_start_that_fails_names_the_cause(container: Container, variables: str, cause: str) -> None:
    output = container.run(f"{variables} /etc/kafka/docker/run", 2)
    assert cause in output.splitlines()[-1]
    assert RUNNING not in output
    assert "hunter2" not in output
