"""The ports that a project declares."""

import pytest

from pykbroker.cli.serve.config import use_declared_ports
from pykbroker.workbench.project.reader import read_project
from tests.cli.serve.test_serve import options


@pytest.mark.parametrize(("arguments", "port"), [("", None), ("--brokers 3", 25092), ("--brokers 3 --port 7", 7)])
def test_listeners_replace_the_declared_port_unless_a_cluster_ignores_them(tmp_path, monkeypatch, arguments, port):
    file = tmp_path / "pykbroker.toml"
    file.write_text("ports = { kafka = 25092 }\n", "utf-8")
    monkeypatch.setenv("KAFKA_LISTENERS", "PLAINTEXT://localhost:25093")
    given = options(*arguments.split())
    use_declared_ports(given, read_project(file))
    assert given.port == port
