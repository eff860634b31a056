"""The image's advice works as printed, and leaves the compose file's other services alone."""

import json
import re
import shlex
from contextlib import ExitStack

import pytest

from compat_tests.image.clients import consume, metadata, produce
from compat_tests.image.test_compose_down import BOOTSTRAP, DATA, kafka
from compat_tests.image.test_volumes import ADDRESS, SETTINGS
from tests.support.brokers import ROOT
from tools.image.trial.project import Failure, Project, log_of, running

pytestmark = [pytest.mark.own_broker, pytest.mark.docker, pytest.mark.full, pytest.mark.timeout(600)]
DATABASE = {"image": "pykbroker", "command": ["sleep", "infinity"], "init": True, "user": "0", "volumes": ["/rows"]}
ZOOKEEPER = {"image": "zookeeper", "environment": {"PYKBROKER_ROLE": "zookeeper"}}
CONNECT = {"KAFKA_ZOOKEEPER_CONNECT": "zookeeper", "KAFKA_ZOOKEEPER_CONNECTION_TIMEOUT_MS": "100000"}
OLD_META = "version=0\nbroker.id=1\n"


@pytest.fixture
def start(engine, tmp_path):
    """Starts a broker with the given keys, and a database that it depends on. Checks the database after the test."""

    def check_database(project: Project, container: str) -> None:
        assert project.container("database").id == container
        project.execute("database", "test -f /rows/kept")

    def start(others=None, **keys) -> Project:
        broker = {"image": "pykbroker", "ports": ["9092:9092"], "environment": SETTINGS, "depends_on": ["database"]}
        services = {"kafka": broker | keys, "database": DATABASE, **(others or {})}
        path = tmp_path / "compose.yaml"
        path.write_text(json.dumps({"services": services, "volumes": {"data": {}}}), encoding="utf-8")
        project = stack.enter_context(running(path, engine, tmp_path, 500))
        project._document["volumes"] = {"data": {}, "new": {}}
        project.execute("database", "touch /rows/kept")
        stack.callback(check_database, project, project.container("database").id)
        return project

    with ExitStack() as stack:
        yield start


def change(project: Project, **keys) -> str:
    """Replaces keys of the broker's service and runs `up`. Returns the broker's log."""
    next(service for service in project.services if service.name == "kafka").entry.update(keys)
    project.up()
    return log_of(project.container("kafka"))


def rejected(project: Project, cause: str, **keys) -> str:
    with pytest.raises(Failure, match=f"(?s)kafka exited with code 2.*{cause}"):
        change(project, **keys)
    return log_of(project.container("kafka"))


def advised_commands(log: str) -> list[str]:
    """Leaves out the line that says which commands the data survives."""
    return [
        command for line in log.splitlines() if "It survives" not in line for command in re.findall("`(.*?)`", line)
    ]


def volume(name: str, target: str, **options: bool) -> dict:
    return {"type": "volume", "source": name, "target": target, "volume": options}


def run_manuals_command(project: Project, verb: str) -> None:
    manual = ROOT / "pykbroker" / "manual"
    pages = "".join((manual / name).read_text("utf-8") for name in ("containers.md", "reference-image.md"))
    project.compose(*shlex.split(re.search(f"`docker compose ({verb} [^`]*)`", pages)[1]))


def test_a_single_node_gets_a_command_that_discards_only_its_data(start):
    # In the database's network, the broker also has the database's host name.
    project = start({"database": DATABASE | {"ports": ["9092:9092"]}}, ports=[])
    log = change(project, networks={}, network_mode="service:database")
    assert "continues with the data of an earlier one" in log
    assert not advised_commands(log)
    produce(ADDRESS, b"discarded")
    [command] = advised_commands(rejected(project, "it belongs to the user 1000", user="4711:4711"))
    done = project.engine.run("sh", "-c", command)
    assert done.returncode == 0, done.stderr
    project.up()
    assert "orders" not in metadata(ADDRESS).topics


def test_a_new_broker_id_with_zookeeper_leaves_no_partition_without_a_leader(start):
    project = start({"zookeeper": ZOOKEEPER}, environment=SETTINGS | CONNECT)
    produce(ADDRESS, b"discarded")
    log = rejected(project, "the whole cluster must", environment=SETTINGS | CONNECT | {"KAFKA_BROKER_ID": "2"})
    assert not advised_commands(log)
    run_manuals_command(project, "rm")
    project.up()
    produce(ADDRESS, b"new")
    assert consume(ADDRESS) == b"new"


@pytest.mark.parametrize("target", ["/kafka", "/tmp"])
def test_read_only_scripts_do_not_stop_the_start(start, tmp_path, target):
    (tmp_path / "scripts").mkdir()
    (tmp_path / "scripts" / "init.sh").touch()
    project = start(volumes=[f"./scripts:{target}:ro"])
    produce(ADDRESS, b"kept")
    change(project, environment=SETTINGS | {"TZ": "UTC"})
    assert consume(ADDRESS) == b"kept"


@pytest.mark.parametrize("directory", ["", "/kafka/named"])
def test_an_unwritable_volume_works_after_the_manuals_command(start, directory):
    project = start()
    # With nocopy, the volume belongs to root, like a folder that Docker creates on the host.
    keys = {"volumes": [volume("data", "/kafka", nocopy=True)], "environment": SETTINGS | {"KAFKA_LOG_DIRS": directory}}
    produce(ADDRESS, b"moved")
    assert not advised_commands(rejected(project, "make user 1000 the owner of /kafka", **keys))
    run_manuals_command(project, "run")
    project.up()
    assert ("orders" in metadata(ADDRESS).topics) == (not directory)


def test_a_volume_of_an_earlier_user_works_with_the_advised_user(start):
    project = start(volumes=[f"data:{DATA}"], user="1001")
    produce(ADDRESS, b"kept")
    log = rejected(project, "cannot write to", user="1000")
    assert not advised_commands(log)
    change(project, user=re.search(r'user: "(\d+)"', log)[1])
    assert consume(ADDRESS) == b"kept"


def test_wurstmeisters_old_folder_is_skipped_and_ours_is_continued(start):
    project = start(volumes=["data:/kafka"], command=["sleep", "infinity"], init=True)
    old = "/kafka/kafka-logs-0123456789ab"
    project.execute("kafka", f"mkdir {old} && echo '{OLD_META}' > {old}/meta.properties")
    assert "KAFKA_LOG_DIRS" not in change(project, command=None)
    produce(ADDRESS, b"kept")
    project.compose("stop", "kafka")
    project.compose("run", "--rm", "--no-deps", "kafka", "touch", old)
    change(project, environment=SETTINGS | {"TZ": "UTC"})
    assert consume(ADDRESS) == b"kept"


@pytest.mark.parametrize(
    ("volumes", "directory", "variables"),
    [([], DATA, {}), ([], DATA, {"KAFKA_LOG_DIRS": DATA}), (["data:/bitnami"], "/bitnami/kafka/data", {})],
)
def test_a_volume_of_the_old_image_is_replaced_as_advised(start, volumes, directory, variables):
    project = start(volumes=volumes, command=["sleep", "infinity"], init=True, environment=SETTINGS | variables)
    project.execute("kafka", f"echo '{OLD_META}' > {directory}/meta.properties")
    log = rejected(project, "In Compose", command=None)
    assert "--data-dir" not in log
    change(project, volumes=[volume("new", re.search(r"mount a new volume at (\S+)", log)[1])])
    produce(ADDRESS, b"new")
    assert consume(ADDRESS) == b"new"


def test_a_broker_of_a_separate_controller_keeps_its_data_after_a_start_with_zookeeper(start):
    kraft = kafka("kafka1", 1, "controller") | {"volumes": [f"data:{DATA}"]}
    kraft["environment"]["KAFKA_ADVERTISED_LISTENERS"] = f"INSIDE://kafka:19092,HOST://{BOOTSTRAP}"
    controller = kafka("controller", 9, "controller") | {"volumes": []}
    project = start({"controller": controller, "zookeeper": ZOOKEEPER}, **kraft)
    produce(BOOTSTRAP, b"kept")
    log = rejected(project, "KRaft cluster with controller 9", environment=SETTINGS | CONNECT)
    assert "its own controller" not in log
    change(project, environment=kraft["environment"])
    assert consume(BOOTSTRAP) == b"kept"
