"""The client's API version negotiation, SASL sessions and settings."""

import subprocess
import sys
from contextlib import suppress
from unittest.mock import Mock

import pytest

from pykbroker.ids import TopicPartition
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import Client, connection, offsets
from pykbroker.workbench.client.errors import ConnectionFailed, InvalidSettings


@pytest.mark.slow
def test_offsets_on_a_broker_without_batched_offset_fetch():
    with KafkaBroker(version="2.8", topics=["t"]) as kit, Client([kit.bootstrap_servers], {}) as client:
        offsets.commit(client, "g", {TopicPartition("t", 0): 3})
        assert offsets.committed(client, "g") == {("t", 0): 3}


@pytest.mark.slow
def test_a_connection_is_replaced_before_its_sasl_session_ends(monkeypatch):
    settings = {"security.protocol": "SASL_PLAINTEXT", "sasl.username": "ann", "sasl.password": "secret"}
    with (
        KafkaBroker(users={"ann": "secret"}, settings={"connections.max.reauth.ms": 3_600_000}) as kit,
        Client([kit.bootstrap_servers], settings) as client,
    ):
        assert client.connection(1) is client.connection(1)
        client.close()
        monkeypatch.setattr(connection, "_SESSION_SHARE", -1)
        first = client.connection(1)
        assert (client.connection(1) is first, first.is_closed) == (False, True)


@pytest.mark.parametrize(
    ("bootstrap", "settings", "problem"),
    [
        ([], {}, "bootstrap.servers is empty"),
        (["localhost"], {}, "'localhost' is not a broker's address"),
        (["localhost:1"], {"request.timeout.ms": "5s"}, "request.timeout.ms=5s is not valid"),
        (["localhost:1"], {"security.protocol": "TLS"}, "use one of PLAINTEXT, SSL"),
    ],
)
def test_an_invalid_setting_is_named(bootstrap, settings, problem):
    with pytest.raises(InvalidSettings, match=problem):
        Client(bootstrap, settings)


@pytest.mark.slow
@pytest.mark.measures_imports
def test_the_small_commands_import_no_large_library():
    script = (
        "import sys, _colorize; sys.modules.pop('dataclasses', None);"  # on Python 3.14, argparse imports these two
        "from pykbroker.cli.main import main;"
        "[main([command, '-b', sys.argv[1]]) for command in ('topics', 'groups')]; print(*sys.modules)"
    )
    with KafkaBroker(topics=["t"]) as kit:
        loaded = subprocess.check_output([sys.executable, "-c", script, kit.bootstrap_servers], text=True).split()
    assert "pykbroker.workbench.client.cluster" in loaded
    assert not {"kafka", "trio", "ssl", "logging", "cryptography", "dataclasses", "decimal"}.intersection(loaded)
    assert "pykbroker.record.reader" not in loaded


def test_an_expired_client_retries_only_with_an_explicit_timeout():
    def is_retried(client, timeout=None):
        attempt = Mock(side_effect=[ConnectionFailed("broker 1", "it has stopped"), None])
        with suppress(ConnectionFailed):
            client.retry(attempt, timeout)
        return attempt.call_count == 2

    client = Client(["localhost:9092"], {})  # it never connects
    with client.without_retries():
        assert not is_retried(client)
    assert is_retried(client)
    client.expire()
    assert not is_retried(client)
    assert is_retried(client, 60)
    assert is_retried(client.clone(60))  # a consumer leaves its group with such a clone
