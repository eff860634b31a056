"""The settings of earlier Kafka releases, with and without a release."""

import time
from contextlib import closing

import pytest

from pykbroker.broker.config import describe
from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.broker_updates import validate_update
from pykbroker.broker.config.dynamic import DynamicBrokerConfig
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.known_names import KAFKA_VERSION
from pykbroker.broker.config.parse import load
from pykbroker.broker.config.sources.environment import OLD_VALUES_VARIABLE
from pykbroker.broker.config.validation.validate import validate_topic_overrides
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AlterConfigOp, ConfigResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.incremental_alter_configs import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)
from pykbroker.protocol.releases.release import RELEASES
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.upgrade.observation import observe_removed
from pykbroker.workbench.client.connection import Connection
from pykbroker.workbench.client.security import Security

HOUR = 3_600_000
OLD = {"segment.bytes": "1024", "message.format.version": "2.8"}


def config_of(version, *settings):
    return load(None, {}, [f"{KAFKA_VERSION}={version}", *settings])


def described(config):
    own = DynamicBrokerConfig(config, 1)
    entries = describe.describe_broker(config, own.levels) + describe.describe_topic(own.topic_config("t"), own.levels)
    return {entry.name: entry.value for entry in entries}


def alter(kit, name, value, resource=(ConfigResourceType.TOPIC, "t")):
    host, port = kit.bootstrap_servers.rsplit(":", 1)
    change = AlterConfigsResource(*resource, [AlterableConfig(name, AlterConfigOp.SET, value)])
    with closing(Connection(host, int(port), Security({}), "app", 30)) as connection:
        return connection.ask(IncrementalAlterConfigsRequest(resources=[change]), 30).responses[0].error_code


def uses(kit):
    return {(use.client_id, use.name, use.was_accepted) for use in kit._call(observe_removed).uses}


@pytest.mark.parametrize(
    ("name", "value", "last"),
    [("segment.bytes", "14", "4.0"), ("message.format.version", "0.10.2.1", "3.9"), ("flush.messages", "0", "3.2")],
)
def test_a_topic_config_is_accepted_until_its_last_release(name, value, last):
    for release in ("2.8", last):
        validate_topic_overrides({name: value}, config_of(release))
    with pytest.raises(KafkaError, match=name):
        validate_topic_overrides({name: value}, config_of(RELEASES[RELEASES.index(last) + 1]))


@pytest.mark.parametrize(("name", "value"), [("segment.bytes", "13"), ("message.format.version", "2")])
def test_old_topic_configs_are_validated(name, value):
    with pytest.raises(KafkaError, match=f"Invalid value {value}"):
        validate_topic_overrides({name: value}, config_of("3.9"))


@pytest.mark.parametrize("release", RELEASES)
def test_every_release_describes_the_configs_of_the_latest_too(release):
    assert described(config_of(release)).keys() >= described(BrokerConfig()).keys()


def test_defaults_are_those_of_the_release_and_topics_inherit():
    assert described(config_of("2.8"))["message.format.version"] == "2.8-IV1"
    assert described(config_of("3.6"))["inter.broker.protocol.version"] == "3.6-IV2"
    settings = ["zookeeper.connect=zk:2181", "log.message.downconversion.enable=false", "log.segment.bytes=14"]
    values = described(load(None, {}, settings))
    assert (values["message.downconversion.enable"], values["segment.bytes"]) == ("false", "14")
    assert values["zookeeper.connect"] == "zk:2181"


def test_a_release_accepts_the_broker_configs_that_the_default_accepts():
    config = config_of("2.8", "port=tcp://kafka:9092", "log.message.format.version=")
    update = {"num.recovery.threads.per.data.dir": "4", "log.message.format.version": "x", KAFKA_VERSION: "x"}
    validate_update(DynamicBrokerConfig(config, 1), update, per_broker=True)
    assert config.with_dynamic(update).release is config.release


def test_old_values_that_cannot_run_are_replaced():
    assert config_of("3.9", "num.replica.fetchers=0").num_replica_fetchers == 1


def test_the_image_uses_small_segments_only_with_a_version():
    environ = {OLD_VALUES_VARIABLE: "1", "KAFKA_ZOOKEEPER_CONNECT": "zk:2181", "KAFKA_LOG_SEGMENT_BYTES": "1024"}
    assert load(None, environ, []).log_segment_bytes == 1 << 20
    assert load(None, environ, [f"{KAFKA_VERSION}=3.9"]).log_segment_bytes == 1024


@pytest.mark.parametrize("setting", ["log.segment.bytes=1024", "controlled.shutdown.max.retries=1"])
def test_a_failed_start_names_the_option(setting):
    with pytest.raises(ConfigError, match=r"--kafka-version 3\.9"):
        load(None, {}, [setting])


def test_timestamps_are_limited_only_if_the_topic_says_so():
    now = int(time.time() * 1000)
    with KafkaBroker(version="3.9") as kit:
        kit.produce("free", b"v", timestamp=now + 2 * HOUR)
        kit.create_topic("t", settings={"message.timestamp.difference.max.ms": HOUR})
        kit.produce("t", b"v", timestamp=now)
        for timestamp in (now - 2 * HOUR, now + 2 * HOUR):
            with pytest.raises(KafkaError) as rejected:
                kit.produce("t", b"v", timestamp=timestamp)
            assert rejected.value.code == ErrorCode.INVALID_TIMESTAMP


def test_the_timestamp_difference_of_the_broker_applies_and_is_not_called_ineffective(caplog):
    with KafkaBroker(version="3.9", settings={"log.message.timestamp.difference.max.ms": HOUR}) as kit:
        with pytest.raises(KafkaError) as rejected:
            kit.produce("t", b"v", timestamp=int(time.time() * 1000) - 2 * HOUR)
        assert rejected.value.code == ErrorCode.INVALID_TIMESTAMP
    assert "no effect" not in caplog.text


def test_uses_are_recorded_with_the_client():
    with KafkaBroker(version="3.9", settings={"log.segment.bytes": 4096}) as kit:
        kit.create_topic("t")
        assert alter(kit, "message.format.version", "2.8") == alter(kit, "retention.ms", "1") == 0
        assert alter(kit, "log.segment.bytes", "2048", (ConfigResourceType.BROKER, "")) == 0
        assert uses(kit) == {
            (None, "log.segment.bytes=4096", True),
            ("app", "message.format.version", True),
            ("app", "log.segment.bytes=2048", True),
        }


def test_a_directory_with_old_topic_configs_works_without_the_release(tmp_path, caplog):
    data, saved = tmp_path / "data", tmp_path / "saved"
    with KafkaBroker(version="3.9", settings={"log.dirs": str(data)}) as kit:
        kit.create_topic("t", settings=OLD)
        for _ in range(50):
            kit.produce("t", b"v" * 100)
        assert kit.copy("t", "small") == 50
        assert kit.describe_topic("small").settings["segment.bytes"] == "1024"
        kit.save("t", saved)
        with pytest.warns(UserWarning, match="which Kafka 4.4 rejects"):
            assert kit.load(saved, "reloaded") == 50
        assert {name for _, name, _ in uses(kit)} == {"segment.bytes=1024", "message.format.version"}
    assert max(path.stat().st_size for path in data.glob("t-0/*.log")) <= 1024
    with KafkaBroker(settings={"log.dirs": str(data)}) as kit:
        kit.produce("t", b"v" * 2000)
        assert kit.copy("t", "copied") == 51
        assert alter(kit, "retention.ms", "-1") == 0
        assert alter(kit, "segment.bytes", "2048") == ErrorCode.INVALID_CONFIG
        assert uses(kit) == {("app", "segment.bytes=2048", False)}
        assert "segment.bytes=2048 of client app; Kafka 4.0 accepts it, and so does --kafka-version" in caplog.text
        with pytest.warns(UserWarning, match="which the broker rejects"):
            assert kit.load(saved, "loaded") == 50
