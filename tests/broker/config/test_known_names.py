"""Setting names with and without a definition."""

import pytest

from pykbroker.broker.config.definitions import BROKER, QUOTA_BROKER
from pykbroker.broker.config.known_names import (
    PLUGIN_NAMES,
    REMOVED,
    SECURITY_CONFIGS,
    base_name,
    definition_of,
    is_accepted_without_definition,
    is_dynamic,
    is_per_broker,
    nearest,
)


def test_no_name_is_both_defined_and_accepted_without_a_definition() -> None:
    assert not [name for name in BROKER if is_accepted_without_definition(name)]
    assert not (PLUGIN_NAMES | REMOVED) & BROKER.keys()
    assert not SECURITY_CONFIGS - BROKER.keys()


@pytest.mark.parametrize(
    "name",
    [
        "zookeeper.connect",
        "inter.broker.protocol.version",
        "password.encoder.secret",
        "listener.name.a.b",
        "super.users",
    ],
)
def test_legacy_and_plug_in_names_are_accepted_without_a_definition(name: str) -> None:
    assert is_accepted_without_definition(name)


def test_definition_is_found_with_or_without_a_listener_prefix() -> None:
    assert definition_of("log.segment.bytes") == BROKER["log.segment.bytes"]
    assert definition_of("listener.name.plaintext.max.connections") == BROKER["max.connections"]
    name = "follower.replication.throttled.rate"
    assert definition_of(name) == QUOTA_BROKER[name]
    assert definition_of("listener.name.plaintext.nope") is None
    assert definition_of("nope") is None
    assert base_name("listener.name.a.sasl.jaas.config") == "sasl.jaas.config"
    assert base_name("listener.name.a") is None
    assert base_name("log.segment.bytes") is None


def test_dynamic_and_per_broker_names_are_recognised() -> None:
    assert is_dynamic("log.segment.bytes")
    assert is_dynamic("leader.replication.throttled.rate")
    assert not is_dynamic("node.id")
    assert not is_dynamic("listener.name.plaintext.max.connections")
    assert is_per_broker("listeners")
    assert is_per_broker("listener.name.plaintext.ssl.keystore.type")
    assert is_per_broker("listener.name.plaintext.plain.sasl.jaas.config")
    assert not is_per_broker("listener.name.plaintext.max.connections")
    assert not is_per_broker("nope")


@pytest.mark.parametrize(
    ("wrong", "meant"),
    [
        ("log.segment.byte", "log.segment.bytes"),
        ("LOG_SEGMENT_BYTES", "log.segment.bytes"),
        ("advertised.listener", "advertised.listeners"),
        ("message.max.byte", "message.max.bytes"),
        ("xyz", None),
    ],
)
def test_nearest_suggests_a_name_for_a_typo(wrong: str, meant: str | None) -> None:
    assert nearest(wrong) == meant
