"""An explicit --timeout waits for a starting broker, and the default does not."""

import socket

import pytest

from pykbroker.cli.client import client_config
from pykbroker.cli.main import main
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import cluster
from pykbroker.workbench.client.errors import ConnectionFailed, LoginFailed, Unreachable
from pykbroker.workbench.discovery import http_client

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def address():
    with KafkaBroker() as kit:
        yield kit.bootstrap_servers


@pytest.fixture
def closed():
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{held.getsockname()[1]}"


@pytest.fixture
def failures(monkeypatch):
    """Returns a list of errors, which the next connections raise."""
    errors, connect = [], cluster.Connection

    def connection(*arguments):
        if errors:
            raise errors.pop(0)
        return connect(*arguments)

    monkeypatch.setattr(cluster, "Connection", connection)
    return errors


@pytest.mark.parametrize("error", [Unreachable, ConnectionFailed])
def test_only_an_explicit_timeout_waits(address, failures, error, capsys):
    failures += [error(address, "not yet") for _ in range(4)]
    assert main(["topics", "-b", address]) == 1
    assert len(failures) == 3
    assert main(["topics", "-b", address, "--timeout", "90"]) == 0
    assert capsys.readouterr().err.count("Waiting up to") == 1


def test_a_wrong_password_is_not_retried(address, failures):
    failures.append(LoginFailed("wrong password"))
    assert main(["topics", "-b", address, "--timeout", "90"]) == 1


def test_the_wait_ends_with_the_last_error(closed, capsys):
    assert main(["topics", "-b", closed, "--timeout", "50ms"]) == 1
    assert f"pykbroker topics: cannot connect to {closed}" in capsys.readouterr().err


def test_a_broker_that_starts_on_another_port_is_found(address, closed, monkeypatch):
    found = iter([[closed], [closed], [address]])
    monkeypatch.setattr(client_config, "addresses", lambda *_: next(found))
    assert main(["topics", "--timeout", "90"]) == 0


def test_only_an_explicit_timeout_waits_for_a_registry(monkeypatch):
    refusals, exchange = [ConnectionRefusedError() for _ in range(3)], http_client.Connection.exchange

    def refusing(*arguments):
        if refusals:
            raise refusals.pop()
        return exchange(*arguments)

    with KafkaBroker() as kit:
        command = ["schemas", "--registry", kit.schema_registry_url]
        monkeypatch.setattr(http_client.Connection, "exchange", refusing)
        assert (main(command), len(refusals)) == (1, 2)
        assert main([*command, "--timeout", "90"]) == 0
