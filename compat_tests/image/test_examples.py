"""The example compose file and systemd unit work."""

import shlex
import shutil
from configparser import ConfigParser

import pytest
import yaml

from compat_tests.image.clients import consume, http_status, metadata, produce
from compat_tests.image.containers import Container
from compat_tests.manual.page import MANUAL, blocks
from tests.image.dockerfile import FOLDER
from tools.image.trial.project import log_of, running

pytestmark = [pytest.mark.own_broker, pytest.mark.docker, pytest.mark.timeout(300)]


def test_the_compose_example_works(engine, tmp_path) -> None:
    path = shutil.copyfile(FOLDER / "compose.yaml", tmp_path / "compose.yaml")
    build = yaml.safe_load(path.read_text())["services"]["kafka"]["build"]
    assert (FOLDER / build["context"] / build["dockerfile"]).samefile(FOLDER / "Dockerfile")
    (tmp_path / ".env").write_text("PYKBROKER_HTTP_TOKEN=sesame\n")
    with running(path, engine, tmp_path, 240) as project:
        assert log_of(project.container("topics")) == "Created topic orders.\n"
        assert len(metadata("localhost:9092").topics["orders"].partitions) == 3
        produce("localhost:9092", b"composed", partition=2)
        project.execute("kafka", "test -d /var/lib/kafka/data/orders-2")
        assert http_status("localhost", "/api/why") == 401
        assert http_status("localhost", "/api/why", "sesame") == 200
        assert http_status("localhost", "/ready") == 200
        assert "PYKBROKER_HTTP_TOKEN" not in log_of(project.container("kafka"))


def test_the_manuals_file_without_zookeeper_keeps_its_records(engine, tmp_path) -> None:
    [example] = [block for block in blocks(MANUAL / "containers.md") if block.content.startswith("services:")]
    (path := tmp_path / "compose.yaml").write_text(example.content, encoding="utf-8")
    with running(path, engine, tmp_path, 240) as project:
        produce("localhost:9092", b"kept")
        project.compose("down")
        project.up()
        assert consume("localhost:9092") == b"kept"
        assert "orders" in project.execute("kafka", "pykbroker topics -b kafka:29092")


def test_the_command_of_the_systemd_unit_works(container: Container, new_volume) -> None:
    unit = ConfigParser()
    unit.read(FOLDER / "pykbroker.service")
    service = unit["Service"]
    container.user = "root"
    state = f"/var/lib/{service['StateDirectory']}"
    container.mount(new_volume(), state)
    container.run(f"chown 61234 {state}")
    container.user = "61234:61234"  # Like a DynamicUser, this user has no home directory.
    container.start(*shlex.split(service["ExecStart"]))
    container.wait_for("pykbroker ready: localhost:9092")
    container.run("echo served | kafka-console-producer --sync --bootstrap-server localhost:9092 --topic orders")
    assert container.stop() == 0
    container.run(service["ExecStart"], int(service["RestartPreventExitStatus"]), KAFKA_NUM_PARTITIONS="many")
