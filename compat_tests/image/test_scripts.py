"""The kafka-* scripts in a container, as health checks and init steps use them."""

import pytest

from compat_tests.image.clients import metadata
from compat_tests.image.containers import Container

pytestmark = [pytest.mark.own_broker, pytest.mark.docker, pytest.mark.timeout(300)]
SERVER = "--bootstrap-server localhost:9092"
TOPICS = f"/opt/kafka/bin/kafka-topics.sh {SERVER}"


def test_a_topic_is_created_altered_described_and_deleted(container: Container) -> None:
    container.start(KAFKA_CREATE_TOPICS="returns:1:1")
    container.wait_for()
    create = f"{TOPICS} --create --topic orders --partitions 2 --replication-factor 1 --config retention.ms=60000"
    assert container.run(create) == "Created topic orders.\n"
    assert container.run(f"{create} --if-not-exists") == ""
    assert "already exists" in container.run(create, 1)
    container.run(f"{TOPICS} --alter --topic orders --partitions 3")
    head, *rows = container.run(f"{TOPICS} --describe --topic 'ord.*'").splitlines()
    assert "\tPartitionCount: 3\tReplicationFactor: 1\t" in head
    assert "retention.ms=60000" in head
    assert rows[2:] == ["\tTopic: orders\tPartition: 2\tLeader: 1\tReplicas: 1\tIsr: 1\tElr: \tLastKnownElr: "]
    assert container.run(f"{TOPICS} --delete", 1) == 'kafka-topics.sh: Missing required argument "[topic]"\n'
    container.run(f"{TOPICS} --delete --topic orders")
    assert "does not exist" in container.run(f"{TOPICS} --describe --topic orders", 1)
    assert list(metadata("localhost:9092").topics) == ["returns"]


@pytest.mark.full
def test_a_script_waits_for_its_broker(container: Container, other: Container) -> None:
    too_early = "nc -lN 9092 < /dev/null > /dev/null"  # closes the first connection
    line = f"{too_early}; exec /etc/kafka/docker/run"
    container.start("sh", "-c", line, KAFKA_ADVERTISED_LISTENERS="PLAINTEXT://kafka:9092")
    other.start("kafka-broker-api-versions.sh", "--bootstrap-server=kafka:9092")
    assert other.wait() == 0, other.log
    assert other.log.startswith("kafka:9092 (id: 1 rack: null isFenced: false) -> (\n\tProduce(0): 0 to ")


def test_a_health_check_fails_without_a_broker(container: Container) -> None:
    container.write("/tmp/hasty", "default.api.timeout.ms=200")
    assert "no broker responded at localhost:9092" in container.run(f"{TOPICS} --list --command-config /tmp/hasty", 1)


@pytest.mark.full
def test_a_formatted_directory_keeps_its_cluster_id(container: Container) -> None:
    settings = "/mnt/shared/config/server.properties"
    container.write(settings, "node.id=1\nlog.dirs=/var/lib/kafka/data\ncontroller.quorum.voters=1@localhost:9093")
    container.start(
        "sh",
        "-c",
        f"kafka-storage.sh format -t shop -c {settings} && exec /etc/kafka/docker/run",
        KAFKA_LISTENERS="PLAINTEXT://:9092,CONTROLLER://:9093",
    )
    container.wait_for()
    assert container.run(f"kafka-cluster.sh cluster-id {SERVER}") == "Cluster ID: shop\n"
    status = container.run("kafka-metadata-quorum.sh --bootstrap-controller localhost:9093 describe --status")
    assert status.split()[:4] == ["ClusterId:", "shop", "LeaderId:", "1"]
    titles, row = container.run("kafka-cluster.sh list-endpoints --bootstrap-controller localhost:9093").splitlines()
    assert titles.split() == ["ID", "HOST", "PORT", "RACK", "ENDPOINT_TYPE"]
    assert row.split()[2:] == ["9093", "null", "controller"]


@pytest.mark.full
def test_the_storage_is_formatted_as_testcontainers_do_it(container: Container) -> None:
    scram = "--add-scram 'SCRAM-SHA-512=[name=alice,password=secret]'"
    line = 'kafka-storage format --ignore-formatted -t "$(kafka-storage random-uuid)" -c /etc/kafka/kafka.properties'
    container.start("sh", "-c", f"{line} {scram} && exec /etc/kafka/docker/run")
    container.run("cub kafka-ready -b localhost:9092 1 60")
    assert "'alice' are SCRAM-SHA-512" in container.run(f"kafka-configs {SERVER} --describe --entity-type users")


@pytest.mark.full
def test_old_scripts_find_the_broker_through_zookeeper(container: Container, other: Container) -> None:
    other.start(ZOOKEEPER_CLIENT_PORT="2181")
    # In the other container, the advertised address leads nowhere.
    container.start(KAFKA_ZOOKEEPER_CONNECT="other:2181", KAFKA_ADVERTISED_LISTENERS="PLAINTEXT://localhost:9092")
    other.run("cub zk-ready other:2181 60 && cub kafka-ready -z other:2181 1 60")
    assert other.run("kafka-topics --zookeeper other:2181 --create --topic orders") == "Created topic orders.\n"
    alter = "kafka-configs --zookeeper other:2181 --alter --topic orders --add-config retention.ms=60000"
    assert other.run(alter) == "Completed updating config for topic orders.\n"
