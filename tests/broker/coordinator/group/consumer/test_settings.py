"""Tests the broker's consumer group settings and their per-group overrides."""

import logging

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.coordinator.group.consumer.settings import ConsumerSettings, configured_assignors
from pykbroker.broker.metadata.image import GROUP_RESOURCE, ConfigsImage, MetadataImage


def test_assignors_are_configured_by_name_or_java_class() -> None:
    uniform = "org.apache.kafka.coordinator.group.assignor.UniformAssignor"
    assert list(configured_assignors(["range", uniform])) == ["range", "uniform"]


def test_unknown_assignor_is_logged_and_the_default_is_used(caplog: pytest.LogCaptureFixture) -> None:
    with caplog.at_level(logging.WARNING):
        assert list(configured_assignors(["com.example.Mine"])) == ["uniform"]
    assert "com.example.Mine" in caplog.text


@pytest.mark.parametrize(
    ("policy", "up", "down", "at_all"),
    [
        ("bidirectional", True, True, True),
        ("UPGRADE", True, False, True),
        ("downgrade", False, True, True),
        ("disabled", False, False, False),
    ],
)
def test_migration_policy_controls_upgrade_and_downgrade(policy: str, up: bool, down: bool, at_all: bool) -> None:
    config = BrokerConfig()
    config.group_consumer_migration_policy = policy
    settings = ConsumerSettings(config, MetadataImage.empty)
    assert (settings.allows_upgrade, settings.allows_downgrade, settings.allows_migration) == (up, down, at_all)


def test_group_config_overrides_the_broker_setting() -> None:
    image = MetadataImage.empty()._replace(
        configs=ConfigsImage({(GROUP_RESOURCE, "g"): {"consumer.assignment.interval.ms": "5"}})
    )
    settings = ConsumerSettings(BrokerConfig(), lambda: image)
    assert (settings.assignment_interval_ms("g"), settings.assignment_interval_ms("h")) == (5, 0)
    assert (settings.session_timeout_ms("g"), settings.heartbeat_interval_ms("g")) == (45_000, 5_000)
    assert settings.default_assignor == "uniform"
