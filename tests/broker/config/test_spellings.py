"""Lists and maps may have the spaces and letter case that Kafka 4.4 accepts, and keep their meaning."""

import pytest

from pykbroker.broker.config.listeners import listeners
from pykbroker.broker.config.parse import load
from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.broker.config.validation.validate import validate_topic_overrides
from pykbroker.broker.network.ip_overrides import by_address
from pykbroker.broker.replica.replica_throttle import ALL_REPLICAS
from pykbroker.errors import KafkaError


@pytest.mark.parametrize(
    "text",
    [
        "BROKER: PLAINTEXT, OUTSIDE: SASL_SSL",
        "BROKER :PLAINTEXT ,OUTSIDE\t:\tSASL_SSL, ,",
        "broker:plaintext,Outside:Sasl_Ssl",
    ],
)
def test_the_protocol_map_ignores_spaces_and_letter_case(text):
    settings = ["listeners=BROKER://:9092,OUTSIDE://:9094", "inter.broker.listener.name=BROKER"]
    config = load(None, {"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": text}, settings, runs_here=False)
    assert [tuple(each[:2]) for each in listeners(config)] == [("BROKER", "PLAINTEXT"), ("OUTSIDE", "SASL_SSL")]


def test_a_listener_name_may_end_in_a_space_in_both_settings():
    settings = ["listeners=PLAINTEXT://:9092,B ://:9094", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,B :SSL"]
    assert tuple(listeners(load(None, {}, settings))[1][:2]) == ("B", "SSL")


def test_connection_limits_may_have_spaces():
    config = load(None, {}, ["max.connections.per.ip.overrides=127.0.0.1 : 5 , 127.0.0.2:7, ,"])
    assert by_address(config.max_connections_per_ip_overrides) == {"127.0.0.1": 5, "127.0.0.2": 7}


@pytest.mark.parametrize("text", ["*,", ", *", "*, ,"])
def test_empty_entries_may_surround_the_star_of_throttled_replicas(text):
    name, config = "leader.replication.throttled.replicas", load(None, {}, [])
    validate_topic_overrides({name: text}, config)
    assert ALL_REPLICAS in TopicConfig.build(config, {name: text}).leader_replication_throttled_replicas
    with pytest.raises(KafkaError, match="must be the literal"):
        validate_topic_overrides({name: f"{text},0:1"}, config)
