"""Records survive when Compose replaces a container."""

import json
import re
from contextlib import ExitStack

import pytest

from compat_tests.image.clients import consume, metadata, produce
from tools.image.trial.project import Failure, Project, log_of, running

pytestmark = [pytest.mark.own_broker, pytest.mark.docker, pytest.mark.timeout(300)]
ADDRESS = "localhost:9092"
SETTINGS = {
    "KAFKA_BROKER_ID": "1",
    "KAFKA_ADVERTISED_LISTENERS": f"PLAINTEXT://{ADDRESS}",
    "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
    "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS": "1",
    "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
}


@pytest.fixture
def with_record(engine, tmp_path):
    """Starts a project whose broker has the given keys, and produces one record."""

    def start(others=None, **keys) -> Project:
        kafka = {"image": "confluentinc/cp-kafka", "ports": ["9092:9092"], "environment": SETTINGS} | keys
        path = tmp_path / "compose.yaml"
        path.write_text(json.dumps({"services": {"kafka": kafka, **(others or {})}, "volumes": {"data": {}}}))
        project = stack.enter_context(running(path, engine, tmp_path, 240))
        produce(ADDRESS, b"kept")
        return project

    with ExitStack() as stack:
        yield start


def edit(project: Project, **variables: str) -> str:
    """Changes variables of all services and runs `up`. Returns the new broker's log."""
    before = project.container("kafka").id
    for service in project.services:
        service.entry["environment"] = service.environment | variables
    project.up()
    assert project.container("kafka").id != before
    return log_of(project.container("kafka"))


def refused_edit(project: Project, cause: str, **variables: str) -> str:
    with pytest.raises(Failure, match=cause):
        edit(project, **variables)
    return log_of(project.container("kafka"))


def down_and_up(project: Project) -> None:
    project.compose("down")
    project.up()


def test_editing_variables_keeps_the_records_without_a_named_volume(with_record):
    project = with_record(environment={}, user="4711:4711")
    refused_edit(project, "its node.id is 1", KAFKA_BROKER_ID="2")
    refused_edit(project, "that was the only voter", KAFKA_BROKER_ID="1", KAFKA_ZOOKEEPER_CONNECT="localhost")
    assert "continues with the data of an earlier one" in edit(project, **SETTINGS, KAFKA_ZOOKEEPER_CONNECT="")
    assert project.container("kafka").exec_run("ls /tmp/kafka-logs/orders-0", user="root").exit_code == 0
    assert consume(ADDRESS) == b"kept"


@pytest.mark.full
def test_a_new_container_without_an_id_or_a_host_name_continues_wurstmeisters_volume(with_record):
    project = with_record(volumes=["data:/kafka"], environment=SETTINGS | {"KAFKA_BROKER_ID": ""})
    down_and_up(project)
    assert "orders" in metadata(ADDRESS).topics
    project.services[0].entry["user"] = "4711:4711"
    log = refused_edit(project, "cannot write to /kafka/kafka-logs-")
    project.services[0].entry["user"] = re.search(r'user: "(\d+)"', log)[1]
    project.up()
    assert consume(ADDRESS) == b"kept"


@pytest.mark.full
def test_a_command_that_formats_each_new_container_keeps_the_records(with_record):
    line = "kafka-storage format -t $$(kafka-storage random-uuid) -c /etc/kafka/kafka.properties"
    edit(with_record(command=["sh", "-c", f"{line} && exec /etc/confluent/docker/run"]), TZ="UTC")
    assert consume(ADDRESS) == b"kept"


@pytest.mark.full
def test_recreating_a_broker_and_its_zookeeper_keeps_the_records(with_record):
    zookeeper = {"image": "zookeeper", "environment": {"PYKBROKER_ROLE": "zookeeper"}}
    connect = {"KAFKA_ZOOKEEPER_CONNECT": "zookeeper", "KAFKA_ZOOKEEPER_CONNECTION_TIMEOUT_MS": "100000"}
    project = with_record({"zookeeper": zookeeper}, environment=SETTINGS | connect)
    assert "runs alone" not in edit(project, TZ="UTC")
    assert consume(ADDRESS) == b"kept"


@pytest.mark.full
@pytest.mark.parametrize(
    ("volume", "user"),
    [
        ("data:/var/lib/kafka", "4711"),
        ("./data:/var/lib/kafka", "root"),
        ("data:/bitnami", "1001"),
        ("data:/kafka", "0"),
        ("data:/tmp/kafka-logs", "4711:4711"),
        ("data:/tmp", "1001"),
    ],
)
def test_a_mounted_volume_outlives_the_container(with_record, volume, user):
    down_and_up(with_record(volumes=[volume], user=user))
    assert consume(ADDRESS) == b"kept"


@pytest.mark.full
def test_data_in_the_anonymous_volume_moves_to_the_volume_above_it(with_record):
    """Up to release 0.4, the image stored its data there even without the setting."""
    settings = SETTINGS | {"KAFKA_LOG_DIRS": "/var/lib/kafka/data"}
    project = with_record(volumes=["data:/var/lib/kafka"], environment=settings)
    assert "is not on the volume at /var/lib/kafka" in log_of(project.container("kafka"))
    code, output = project.container("kafka").exec_run("pykbroker why")
    assert (code, b"is not on the volume" in output) == (0, True), output
    assert "moving the data" in edit(project, KAFKA_LOG_DIRS="")
    down_and_up(project)
    assert consume(ADDRESS) == b"kept"


@pytest.mark.full
def test_data_in_an_anonymous_volume_at_the_former_default_is_found(with_record):
    project = with_record(volumes=["/tmp/kafka-logs"], environment=SETTINGS | {"KAFKA_LOG_DIRS": "/tmp/kafka-logs"})
    edit(project, KAFKA_LOG_DIRS="")
    assert consume(ADDRESS) == b"kept"


@pytest.mark.full
@pytest.mark.parametrize("user", ["appuser", "root", "4711:4711"])
def test_tmp_is_sticky_and_its_link_serves_every_user(container, user):
    container.user = user
    container.start()
    container.wait_for()
    # With fs.protected_symlinks, other users can follow a link only if it has the directory's owner.
    listed = container.run("stat -c '%a %U %F' /tmp /tmp/kraft-combined-logs")
    assert listed.splitlines() == ["1777 appuser directory", "777 appuser symbolic link"]
    container.run("touch /tmp/mine")
    assert container.docker.exec_run("ls /tmp/kraft-combined-logs/meta.properties", user="4712").exit_code == 0
    assert container.docker.exec_run("rm -f /tmp/mine", user="4712").exit_code == 1


@pytest.mark.full
def test_another_user_removes_the_link_when_the_data_is_stored_elsewhere(container, new_volume):
    container.mount(new_volume(), "/tmp/kraft-combined-logs")
    container.user = "4711"
    choose = "python -c 'from pykbroker.image.data_directory import choose; print(choose(\"/tmp/kafka-logs\"))'"
    output = container.run(f"/opt/kafka/libs/tmp-link add /tmp/kafka-logs && {choose} && mkdir /tmp/kafka-logs")
    assert output.splitlines()[-1] == "/tmp/kraft-combined-logs"


def test_the_setuid_program_changes_only_its_links(container):
    container.user = "4711"
    link = "/opt/kafka/libs/tmp-link"
    assert "usage" in container.run(f"{link} add /opt/kafka/logs", 2)
    assert "not empty" in container.run(f"touch /tmp/kafka-logs/a && {link} add /tmp/kafka-logs", 1)
    file = f"{link} add /tmp/kafka-logs && {link} remove /tmp/kafka-logs && touch /tmp/kafka-logs"
    container.run(f"{file} && {link} remove /tmp/kafka-logs && test -f /tmp/kafka-logs")


@pytest.mark.full
def test_a_user_without_setuid_gets_the_volume_and_a_warning(container):
    container.user = "4711"
    container.start("setpriv", "--no-new-privs", "/etc/kafka/docker/run")
    container.wait_for()
    assert "scripts may not find the data at /tmp/kraft-combined-logs" in container.log
    container.run("test -f /var/lib/kafka/data/meta.properties")
