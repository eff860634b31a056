"""The stand-in's controller gets each setting of a broker that it reads, and no login."""

import re

import pytest

from pykbroker.broker.config.definitions import BROKER, GROUP_SYNONYMS, TOPIC_SYNONYMS
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.known_names import EMULATION_SETTINGS, KAFKA_VERSION
from pykbroker.ids import Endpoint
from pykbroker.image.zookeeper.controller_settings import combined, controller_settings, is_passed
from tests.support.certificates import authority
from tools.environment import ROOT

CONTROLLER_CODE = (
    *("controller/**/*.py", "handlers/controller/*.py", "raft/**/*.py", "quota/*.py", "security/authorizer.py"),
    *("node/controller_*.py", "node/shared_server.py", "node/quorum_member.py", "node/failover.py"),
    *("network/socket_server.py", "network/node_*.py", "config/listeners.py"),
)
# The reason for each group of settings that are not passed as they are, by the prefixes of their names.
NOT_PASSED = {
    "The stand-in sets it": (
        *("node.id", "process.roles", "listeners", "advertised.listeners", "listener.security.protocol.map"),
        *("controller.listener.names", "sasl.mechanism.controller.protocol"),
    ),
    "Kafka with ZooKeeper has no quorum and no metadata log": ("controller.quorum.", "metadata.", "internal.metadata."),
    "It limits a broker's clients, and only brokers connect to the controller": (
        *("socket.", "connections.", "max.connection", "queued.", "quota.window."),
    ),
    "Only a broker's part of the shared code uses it": (
        *("initial.broker.registration.timeout.ms", "producer.id.expiration.ms"),
    ),
    "The controller checks only its dynamic value": ("cordoned.log.dirs",),
    "It is derived for one listener": ("inter.broker.listener.name", "security.inter.broker.", "ssl.client.auth"),
    "It belongs to a login, which must not cross the link": ("ssl.keystore.", "sasl.mechanism.inter.broker.protocol"),
}
SECRETS = {
    "listener.name.internal.plain.sasl.jaas.config": "secret",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "ssl.keystore.key": "secret",
    "ssl.key.password": "secret",
}


def settings_for(written, *listeners):
    advertised = [Endpoint(*listener.split(), 9092) for listener in listeners]
    settings = controller_settings({"zookeeper.connect": "zookeeper", **written}, advertised)
    assert settings.pop(KAFKA_VERSION).endswith("-zookeeper")
    return settings


def test_each_setting_that_the_controller_reads_is_passed_or_has_a_reason():
    code = "".join(
        path.read_text("utf-8") for glob in CONTROLLER_CODE for path in (ROOT / "pykbroker/broker").glob(glob)
    )
    attributes = {name.replace("_", ".") for name in re.findall(r"config\.(\w+)", code)}
    read = BROKER.keys() & {*attributes, *re.findall(r'"([a-z.]+)"', code)}
    read.update(EMULATION_SETTINGS, *TOPIC_SYNONYMS.values(), *GROUP_SYNONYMS.values())
    withheld = {name for name in read if not is_passed(name)}
    prefixes = tuple(prefix for group in NOT_PASSED.values() for prefix in group)
    assert {name for name in withheld if not name.startswith(prefixes)} == set()
    assert [prefix for prefix in prefixes if not any(name.startswith(prefix) for name in withheld)] == []


def test_an_invalid_value_is_left_for_the_broker_to_report():
    written = {"log.retention.hours": "a week", "log.cleanup.policy": "compact"}
    assert settings_for(written) == {"log.cleanup.policy": "compact"}


@pytest.mark.parametrize(
    ("listeners", "expected"),
    [
        (["EXTERNAL PLAINTEXT kafka", "INTERNAL PLAINTEXT kafka"], "INTERNAL"),
        (["EXTERNAL PLAINTEXT localhost", "INTERNAL SASL_PLAINTEXT kafka"], "INTERNAL"),
        (["INTERNAL SASL_SSL kafka", "PLAINTEXT PLAINTEXT kafka"], "PLAINTEXT"),
        (["INTERNAL SSL kafka"], "INTERNAL"),
    ],
)
def test_the_controller_gets_a_listener_but_no_login(listeners, expected):
    written = {"inter.broker.listener.name": "internal", **SECRETS}
    assert settings_for(written, *listeners) == {"inter.broker.listener.name": expected}


def test_the_controller_gets_the_trusted_certificates_of_a_tls_listener(tmp_path):
    (tmp_path / "ca.pem").write_text(authority().pem, "ascii")
    written = {
        "security.inter.broker.protocol": "SSL",
        "listener.name.ssl.ssl.truststore.location": str(tmp_path / "ca.pem"),
        "ssl.truststore.type": "PEM",
        "ssl.endpoint.identification.algorithm": "",
    }
    settings = settings_for(written | SECRETS, "SSL SSL kafka")
    assert "".join(settings.pop("ssl.truststore.certificates").split()) == "".join(authority().pem.split())
    assert settings == {
        "inter.broker.listener.name": "SSL",
        "ssl.truststore.type": "PEM",
        "ssl.endpoint.identification.algorithm": "",
    }


@pytest.mark.parametrize("content", [None, b"\xce\xce\xce\xce\0\0\0\2"], ids=["missing", "jceks"])
def test_an_unreadable_trust_store_is_reported_and_does_not_stop_the_broker(tmp_path, caplog, content):
    store = tmp_path / "cacerts"
    if content:
        store.write_bytes(content)
    written = {"security.inter.broker.protocol": "SSL", "ssl.truststore.location": str(store)}
    assert settings_for(written, "SSL SSL kafka") == {"inter.broker.listener.name": "SSL"}
    assert re.search(f"unable to compare the brokers' logs.*{re.escape(str(store))}", caplog.text)


def test_settings_with_which_the_controller_cannot_start_are_not_sent():
    with pytest.raises(ConfigError, match="must be unlimited"):
        settings_for({"log.retention.hours": "0"})


@pytest.mark.parametrize("other", [{}, {"min.insync.replicas": "2"}])
def test_the_controller_gets_the_lowest_minimum_isr(other):
    first = {"num.partitions": "4", "min.insync.replicas": "3"}
    assert combined([first, {"num.partitions": "1", **other}]) == {"num.partitions": "4", **other}
