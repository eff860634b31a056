"""client_config() for a confluent-kafka that cannot use SCRAM with Kafka 4."""

import sys
from importlib import metadata
from unittest.mock import Mock

import pytest
from confluent_kafka.admin import AdminClient

from pykbroker.testing import KafkaBroker
from pykbroker.testing.librdkafka import repeats_scram_nonce

pytestmark = pytest.mark.own_broker
USERS = {"alice": "secret"}
ONLY_SCRAM = {"listener.name.sasl_plaintext.sasl.enabled.mechanisms": "SCRAM-SHA-512"}


@pytest.mark.parametrize(
    ("library", "options", "mechanism"),
    [
        ("2.6.0", {}, "PLAIN"),
        ("1.9.2-RC1", {"process": True}, "PLAIN"),
        ("2.6.1", {}, "SCRAM-SHA-256"),
        ("2.10.0", {}, "SCRAM-SHA-256"),
        ("2.6.0", {"version": "3.9"}, "SCRAM-SHA-256"),
        ("2.6.0", {"settings": ONLY_SCRAM}, "SCRAM-SHA-512"),
        ("2.6.0", {"users": None}, None),
    ],
)
def test_plain_is_chosen_only_where_it_helps(monkeypatch, library, options, mechanism):
    monkeypatch.setattr("confluent_kafka.libversion", lambda: (library, 0))
    with KafkaBroker(**{"users": USERS, **options}) as kafka:
        config = kafka.client_config()
        assert config.get("sasl.mechanism") == mechanism
        assert AdminClient(config).list_topics(timeout=30).brokers


@pytest.mark.parametrize("module", [None, Mock()], ids=["absent", "mock"])
@pytest.mark.parametrize(
    ("installed", "is_old"), [("2.6.0", True), ("2.6.1", False), (metadata.PackageNotFoundError, False)]
)
def test_the_installed_version_counts_if_the_library_is_not_imported(monkeypatch, module, installed, is_old):
    monkeypatch.delitem(sys.modules, "confluent_kafka")
    if module:
        monkeypatch.setitem(sys.modules, "confluent_kafka", module)
    monkeypatch.setattr(metadata, "version", Mock(side_effect=[installed]))
    assert repeats_scram_nonce() == is_old
