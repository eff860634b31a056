"""Typical real-world settings files all serve localhost:9092, with no more warnings than expected."""

from pathlib import Path

import pytest

from pykbroker.broker.config.listeners import advertised_listeners, client_listeners
from pykbroker.broker.config.parse import load
from pykbroker.broker.config.sources import hosts

FILES = Path(__file__).with_name("real_world_files")
# The number of warnings for each file.
EXPECTED = {
    "apache-kraft.env": 1,
    "application.env": 1,
    "bitnami-kraft.env": 1,
    "bitnami-zookeeper.env": 1,
    "confluent-kraft.env": 2,
    "confluent-zookeeper.env": 3,
    "old.properties": 2,
    "wurstmeister-command.env": 1,
    "wurstmeister.env": 2,
    "zookeeper.properties": 5,
}


def environ_of(path: Path) -> dict[str, str]:
    lines = path.read_text(encoding="utf-8").splitlines()
    return dict(line.split("=", 1) for line in lines if not line.startswith("#"))


def test_every_file_has_an_expected_warning_count() -> None:
    assert {path.name for path in FILES.iterdir()} == EXPECTED.keys()


@pytest.mark.parametrize("name", EXPECTED)
def test_a_file_serves_clients_on_this_machine(
    name: str, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    own = ("", "0.0.0.0", "localhost", "127.0.0.1")
    monkeypatch.setattr(hosts, "is_local_host", lambda host: host in own)
    monkeypatch.setattr(hosts, "is_known", lambda host: host in own or host == "10.1.2.3")
    path = FILES / name
    config = load(None, environ_of(path), []) if path.suffix == ".env" else load(str(path), {}, [])
    (listener,) = [endpoint.listener for endpoint in client_listeners(config) if endpoint.port == 9092]
    advertised = advertised_listeners(config) or {}
    assert advertised.get(listener, ("localhost", 9092)) in (("localhost", 9092), ("127.0.0.1", 9092))
    assert config.process_roles in (["broker", "controller"], ["controller", "broker"])
    warnings = [record.getMessage() for record in caplog.records]
    assert len(warnings) == EXPECTED[name], warnings
