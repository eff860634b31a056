"""A compose file changes from ZooKeeper to KRaft, as the manual describes."""

import json
import re
import shlex
from pathlib import Path

import pytest

from compat_tests.image.test_compose_down import kafka, use
from tests.support.brokers import ROOT
from tools.image.trial.engine import Engine
from tools.image.trial.project import Failure, Project

pytestmark = [pytest.mark.own_broker, pytest.mark.docker, pytest.mark.full, pytest.mark.timeout(600)]


def test_the_manuals_command_keeps_the_data(engine: Engine, tmp_path: Path) -> None:
    zookeeper = {"image": "confluentinc/cp-zookeeper", "environment": {"ZOOKEEPER_CLIENT_PORT": "2181"}}
    broker = kafka("kafka1", 1, "zookeeper")
    document = {"services": {"kafka1": broker, "zookeeper": zookeeper}, "volumes": {"kafka1": None}}
    (file := tmp_path / "compose.yaml").write_text(json.dumps(document), encoding="utf-8")
    project = Project(file, engine, tmp_path, timeout=500)
    try:
        project.up()
        use(1)
        project.compose("down")

        [service] = project.services = [each for each in project.services if each.name == "kafka1"]
        service.entry["environment"] = kafka("kafka1", 1, "kafka1")["environment"]
        with pytest.raises(Failure, match="was written with ZooKeeper"):
            project.up()
        page = (ROOT / "pykbroker" / "manual" / "zookeeper.md").read_text("utf-8")
        arguments = shlex.split(re.search(r"\$ docker compose (run .*)", page)[1])
        project.compose(*("kafka1" if word == "kafka" else word for word in arguments))
        project.up()
        use(2)
    finally:
        project.remove()
