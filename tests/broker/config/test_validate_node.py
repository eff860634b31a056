"""Validation of a node's roles, listeners and quorum settings (KafkaConfig.validateValues)."""

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.validation.validate_node import RACK_AWARE, check_node

BROKER = {"process.roles": "broker", "node.id": "2", "controller.quorum.bootstrap.servers": "h:1"}
CONTROLLER = {"process.roles": "controller", "listeners": "CONTROLLER://:9093"}


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"node.id": "2", "broker.id": "3"}, "broker.id=3: must be the same as node.id=2"),
        (
            {"remote.log.storage.system.enable": "true"},
            "remote.log.storage.system.enable=true: pykbroker has no tiered",
        ),
        ({"replica.selector.class": "a.B"}, "replica.selector.class=a.B: pykbroker loads no Java classes"),
        ({"authorizer.class.name": "a.B"}, "authorizer.class.name=a.B: pykbroker loads no Java classes; use org"),
        (
            {"group.streams.topology.description.plugin.class": "a.B"},
            "group.streams.topology.description.plugin.class=a.B: pykbroker loads no Java classes; leave it out "
            "(topologies are then not described)",
        ),
        (
            {"listeners": "CONTROLLER://:9093"},
            "listeners=CONTROLLER://:9093: a broker needs a listener that is not in controller.listener",
        ),
        ({"advertised.listeners": "SSL://a:1"}, "advertised.listeners=SSL://a:1: SSL is not among listeners="),
        (
            {"advertised.listeners": "CONTROLLER://a:1"},
            "advertised.listeners=CONTROLLER://a:1: must include a listener",
        ),
        (
            {"advertised.listeners": "PLAINTEXT://0.0.0.0:1"},
            "advertised.listeners=PLAINTEXT://0.0.0.0:1: no client can",
        ),
        ({"inter.broker.listener.name": "SSL"}, "inter.broker.listener.name=SSL: must be one of the advertised"),
        (
            {"inter.broker.listener.name": "PLAINTEXT", "security.inter.broker.protocol": "PLAINTEXT"},
            "inter.broker.listener.name and security.inter.broker.protocol are both set",
        ),
        ({"controller.quorum.voters": "2@h:1"}, "controller.quorum.voters=2@h:1: the controller's own node.id=1"),
        (
            {"controller.quorum.voters": "1@h:1,2@h:2"},
            "controller.quorum.voters=1@h:1,2@h:2: one of several voters needs a listener",
        ),
        ({"controller.quorum.voters": "h:1"}, "controller.quorum.voters=h:1: must be ID@HOST:PORT"),
        (
            {**CONTROLLER, "listeners": "PLAINTEXT://:9092,CONTROLLER://:9093"},
            "listeners=PLAINTEXT://:9092,CONTROLLER://:9093: with process.roles=controller there must be at least",
        ),
        ({"process.roles": "controller"}, "listeners=PLAINTEXT://localhost:9092: with process.roles"),
        ({"process.roles": "broker"}, "process.roles=broker: set controller.quorum.bootstrap.servers, or"),
        (
            {**BROKER, "controller.quorum.voters": "2@h:1"},
            "controller.quorum.voters=2@h:1: node.id=2 belongs to a controller",
        ),
        (
            {**BROKER, "listeners": "PLAINTEXT://:9092,CONTROLLER://:9093"},
            "listeners=PLAINTEXT://:9092,CONTROLLER://:9093: with process.roles=broker none of them may",
        ),
        (
            {**BROKER, "controller.quorum.voters": "1"},
            "controller.quorum.voters=1: must be ID@HOST:PORT",
        ),
    ],
)
def test_invalid_node_config_is_rejected_in_one_line(settings: dict[str, str], message: str) -> None:
    with pytest.raises(ConfigError) as caught:
        check_node(BrokerConfig(settings))
    assert str(caught.value).startswith(message)
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize(
    "settings",
    [
        {},
        {"controller.quorum.voters": "1@localhost:9093"},
        {"listeners": "PLAINTEXT://:9092,CONTROLLER://:9093"},
        {"inter.broker.listener.name": "plaintext"},
        {"node.id": "0", "broker.id": "0"},
        {"process.roles": "controller,broker"},
        {"replica.selector.class": RACK_AWARE},
        CONTROLLER,
        {**CONTROLLER, "advertised.listeners": "CONTROLLER://localhost:9093"},
        BROKER,
        {**BROKER, "controller.quorum.bootstrap.servers": "", "controller.quorum.voters": "1@h:1,3@i:2,4@j:2"},
    ],
)
def test_valid_node_config_is_accepted(settings: dict[str, str]) -> None:
    check_node(BrokerConfig(settings))
