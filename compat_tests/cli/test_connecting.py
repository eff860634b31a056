"""How the commands find a broker and authenticate, and their errors if they cannot."""

import re
import socket
from pathlib import Path

import pytest

from pykbroker.broker.node import client_files
from pykbroker.cli.client import client_config
from tests.support.brokers import Served

pytestmark = pytest.mark.own_broker


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("secured")


@pytest.fixture(scope="module")
def address(folder):
    broker = Served(folder / "errors")
    options = ("--port", "0", "--data-dir", str(folder / "data"), "--tls", "--user", 'ann:se"c\\ret')
    yield broker._serve(*options, "--set", "auto.create.topics.enable=false", PYKBROKER_RUNTIME_DIR=str(folder / "run"))
    broker.stop()


def changed(folder, old, new):
    Path("changed").write_text(next(folder.rglob(client_files.LIBRDKAFKA)).read_text().replace(old, new))
    return "--config changed"


def test_the_running_broker_is_found(address, folder, monkeypatch):
    monkeypatch.setenv("PYKBROKER_RUNTIME_DIR", str(folder / "run"))
    assert client_config.addresses(None, {}) == [address]


@pytest.mark.parametrize("name", ["JAVA", "LIBRDKAFKA", "KAFKA_PYTHON", "CONFLUENT"])
def test_the_client_files_that_the_broker_writes_work_as_config(cli, folder, name):
    path = next(folder.rglob(getattr(client_files, name)))
    assert client_config.addresses(None, client_config.read(str(path))) == [cli.address]
    Path("a").write_text("hello\n")
    cli(f"topics create {name} --config {path}")
    cli(f"produce {name} a --config {path}")
    assert cli(f"consume {name} -e --config {path}") == "hello\n"


def test_produce_over_scram_suggests_creating_a_missing_topic(cli, folder):
    Path("a").write_text("hello\n")
    message = cli(f"produce t a {changed(folder, 'PLAIN', 'SCRAM-SHA-512')}", 1)
    assert re.search(r"`pykbroker topics create t -b \S+ -F .*changed'?`", message)


def test_authentication_and_tls_errors_name_the_cause(cli, folder):
    told = cli(f"topics {changed(folder, 'password=', 'password=wrong')}", 1)
    assert "did not authenticate ann" in told
    assert "wrong" not in told
    assert "TLS failed" in cli(f"topics {changed(folder, 'ssl.ca', '#')}", 1)
    assert "cannot be read" in cli(f"topics {changed(folder, '.pem', '.gone')}", 2)
    assert "with --config FILE" in cli("topics --timeout 1", 1)


def test_an_unreachable_address_is_reported_or_skipped(cli, kit):
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        dead = f"127.0.0.1:{held.getsockname()[1]}"
        assert f"cannot connect to {dead} (Connection refused)" in cli(f"topics -b {dead} --timeout 10ms", 1)
        assert cli.json(f"topics -b {dead},{kit.bootstrap_servers}") == []
