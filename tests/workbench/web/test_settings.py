"""How GET /api/settings describes each setting."""

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.dynamic import DynamicBrokerConfig
from pykbroker.broker.metadata.image import BROKER_RESOURCE, ConfigsImage, MetadataImage
from pykbroker.workbench.web.api.settings import describe


def described(start, cluster=(), broker=()):
    stored = ConfigsImage({(BROKER_RESOURCE, ""): dict(cluster), (BROKER_RESOURCE, "1"): dict(broker)})
    image = MetadataImage.empty()._replace(configs=stored)
    config = DynamicBrokerConfig(BrokerConfig({"node.id": "1", **start}), 1, image)
    return describe(config.current, config.levels, stored)


def test_explicit_settings_come_first_with_their_effective_source():
    rows = described(
        {"message.max.bytes": "1000", "compression.type": "gzip"},
        cluster={"message.max.bytes": "2000", "compression.type": "lz4"},
        broker={"message.max.bytes": "3000", "broker.rack": "west"},
    )
    assert [row[:5] for row in rows[:3]] == [
        ("broker.rack", "west", "broker", None, "it is read-only"),
        ("compression.type", "lz4", "cluster", "producer", None),
        ("message.max.bytes", "3000", "broker", "1048588", None),
    ]
    assert rows[3][:3] == ("node.id", "1", "start")
    assert {row.source for row in rows[4:]} == {"default"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("num.io.threads", "one event loop, no pools of threads"),
        ("zookeeper.connect", None),
        ("zookeeper.session.timeout.ms", "there is no ZooKeeper and no need for one"),
        ("num.partition", "Kafka has no such setting; did you mean num.partitions?"),
        ("confluent.license", "no Java classes here"),
        ("listener.name.inner.num.partitions", "cannot be set per listener"),
        ("log.retention.hours", "log.retention.ms is set and takes precedence"),
        ("super.users", "authorizer.class.name is not set"),
        ("listener.name.inner.max.connections", None),
        ("log.retention.ms", None),
    ],
)
def test_setting_without_effect_shows_the_reason(name, reason):
    assert [row.no_effect for row in described({name: "5", "log.retention.ms": "9"}) if row.name == name] == [reason]


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("ssl.key.password", "sesame"),
        ("listener.name.inner.ssl.keystore.key", "sesame"),
        ("listener.name.inner.plain.sasl.jaas.config", "sesame"),
        ("our.own.name", "sesame"),
        ("sasl.oauthbearer.jwks.endpoint.url", "https://me:sesame@localhost/keys"),
        ("sasl.oauthbearer.jwks.endpoint.url", "https://localhost/keys?user=me@home&key=sesame"),
    ],
)
def test_possible_secrets_are_hidden(name, value):
    rows = described({name: value}, cluster={name: value})
    assert "[hidden]" in next(row.value for row in rows if row.name == name)
    assert "sesame" not in repr(rows)
