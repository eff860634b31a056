"""The sources and synonyms of described configs. The handler's test_describe_configs.py compares with Kafka."""

from pykbroker.broker.config import describe
from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.describe import ConfigEntry, Synonym
from pykbroker.broker.config.dynamic import BrokerLevels, config_of, levels_of
from pykbroker.broker.config.topic_config import GroupConfig, TopicConfig
from pykbroker.broker.config.types import LONG, PASSWORD, STRING
from pykbroker.broker.metadata.image import BROKER_RESOURCE, MetadataImage
from pykbroker.protocol.enums import ConfigSource
from tests.broker.config.images import image_of

TOPIC, BROKER, CLUSTER, STATIC, DEFAULT = range(1, 6)


def levels(**static: str) -> BrokerLevels:
    return BrokerLevels({}, {}, {name.replace("_", "."): value for name, value in static.items()})


def entry(entries: list[ConfigEntry], name: str) -> ConfigEntry:
    (found,) = [entry for entry in entries if entry.name == name]
    return found


def test_synonyms_are_listed_in_order_of_precedence() -> None:
    found = BrokerLevels({"log.retention.ms": "1"}, {"log.retention.ms": "2"}, {"log.retention.hours": "3"})
    assert describe.level_synonyms(found, "log.retention.ms") == [
        Synonym("log.retention.ms", "1", BROKER),
        Synonym("log.retention.ms", "2", CLUSTER),
        Synonym("log.retention.hours", "3", STATIC),
        Synonym("log.retention.hours", "168", DEFAULT),
    ]


def test_value_set_only_through_a_synonym_is_described_as_default() -> None:
    found = levels(log_retention_hours="24")
    assert describe.level_synonyms(found, "log.retention.ms") == []
    topic = TopicConfig.build(BrokerConfig(found.static))
    assert entry(describe.describe_topic(topic, found), "retention.ms") == (
        ConfigEntry("retention.ms", str(24 * 3_600_000), DEFAULT, [], LONG)
    )


def test_secrets_are_never_described() -> None:
    """In Kafka Connect, a response contained secrets (CVE-2019-12399)."""
    config = BrokerConfig({"ssl.keystore.password": "hunter2", "made.up": "hunter3"})
    entries = describe.describe_broker(config, BrokerLevels({}, {}, config.texts))
    password = entry(entries, "ssl.keystore.password")
    assert password == ConfigEntry(
        "ssl.keystore.password", None, STATIC, [Synonym("ssl.keystore.password", None, STATIC)], PASSWORD, True, False
    )
    unknown = entry(entries, "made.up")
    assert unknown == ConfigEntry("made.up", None, STATIC, [Synonym("made.up", None, STATIC)], 0, True, True)
    assert "hunter" not in repr(entries)


def test_listener_config_has_the_base_config_as_a_synonym() -> None:
    name = "listener.name.plaintext.ssl.keystore.type"
    config = BrokerConfig({name: "PEM"})
    assert entry(describe.describe_broker(config, BrokerLevels({name: "PEM"}, {}, {})), name) == ConfigEntry(
        name,
        "PEM",
        BROKER,
        [Synonym(name, "PEM", BROKER), Synonym("ssl.keystore.type", "JKS", DEFAULT)],
        STRING,
        False,
        True,
    )


def test_cluster_default_lists_only_its_own_level() -> None:
    found = BrokerLevels({"log.retention.ms": "1"}, {"log.retention.ms": "2"}, {"log.retention.ms": "3"})
    assert describe.describe_cluster_default(found) == [
        ConfigEntry("log.retention.ms", "2", CLUSTER, [Synonym("log.retention.ms", "2", CLUSTER)], LONG)
    ]


def test_an_override_of_a_group_comes_first() -> None:
    name = "consumer.session.timeout.ms"
    found = levels(**{f"group_{name}".replace(".", "_"): "50000"})
    group = GroupConfig.build(BrokerConfig(found.static), {name: "60000"})
    described = entry(describe.describe_group(group, found), name)
    assert (described.value, described.source) == ("60000", ConfigSource.GROUP_CONFIG)
    assert [synonym.value for synonym in described.synonyms] == ["60000", "50000", "45000"]


def test_internal_group_config_is_described_only_if_set() -> None:
    name = "streams.num.warmup.replicas"

    def described(found: BrokerLevels, **overrides: str) -> list[tuple[str | None, int]]:
        group = GroupConfig.build(
            BrokerConfig(found.static), {key.replace("_", "."): v for key, v in overrides.items()}
        )
        return [(e.value, e.source) for e in describe.describe_group(group, found) if e.name == name]

    assert described(levels()) == []
    assert described(levels(group_streams_num_warmup_replicas="3")) == [("3", STATIC)]
    assert described(levels(), streams_num_warmup_replicas="4") == [("4", ConfigSource.GROUP_CONFIG)]


def test_client_metrics_are_described_with_their_defaults() -> None:
    entries = describe.describe_client_metrics({"match": "client_id=a,client_id=a"})
    assert [(e.name, e.value, e.source) for e in entries] == [
        ("interval.ms", "300000", DEFAULT),
        ("match", "client_id=a", ConfigSource.CLIENT_METRICS_CONFIG),
        ("metrics", "", DEFAULT),
    ]


def test_new_topic_is_described_with_all_configs_sorted_by_name() -> None:
    entries = describe.describe_new_topic(BrokerConfig(), MetadataImage.empty(), {"retention.ms": "5"})
    assert [e.name for e in entries] == sorted(e.name for e in entries)
    assert len(entries) == 37
    assert entry(entries, "retention.ms") == ConfigEntry("retention.ms", "5", TOPIC, [], LONG)
    assert entry(entries, "segment.ms") == ConfigEntry("segment.ms", "604800000", DEFAULT, [], LONG)


def test_new_topic_is_described_with_the_source_of_each_config() -> None:
    static = BrokerConfig({"log.retention.hours": "2", "log.segment.bytes": "2000000", "node.id": "3"})
    image = image_of({(BROKER_RESOURCE, ""): {"log.roll.ms": "7"}, (BROKER_RESOURCE, "3"): {"message.max.bytes": "9"}})
    entries = describe.describe_new_topic(static, image, {})
    assert {e.name: (e.value, e.source) for e in entries if e.source != DEFAULT} == {
        "retention.ms": ("7200000", STATIC),
        "segment.bytes": ("2000000", STATIC),
        "segment.ms": ("7", CLUSTER),
        "max.message.bytes": ("9", BROKER),
    }


def test_described_values_are_the_effective_ones() -> None:
    static = BrokerConfig({"log.retention.minutes": "3", "log.cleanup.policy": "compact,delete"})
    image = image_of({(BROKER_RESOURCE, "1"): {"log.segment.bytes": "2000000"}})
    topic = TopicConfig.build(config_of(static, image, 1), {"preallocate": "TRUE"})
    described = {e.name: e.value for e in describe.describe_topic(topic, levels_of(static, image, 1))}
    assert (described["retention.ms"], described["cleanup.policy"]) == ("180000", "compact,delete")
    assert (described["segment.bytes"], described["preallocate"]) == ("2000000", "true")
