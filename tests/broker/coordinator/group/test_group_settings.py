"""Tests that group settings follow per-group configs, and dynamic broker configs where Kafka's do."""

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.coordinator.group.consumer.settings import ConsumerSettings
from pykbroker.broker.coordinator.group.modern.group import Epochs, ModernGroup
from pykbroker.broker.coordinator.group.share.settings import ShareSettings
from pykbroker.broker.coordinator.group.streams.settings import StreamsSettings
from pykbroker.broker.coordinator.timeline import Timeline
from pykbroker.broker.metadata.image import GROUP_RESOURCE, ConfigsImage, MetadataImage

KINDS = {"consumer": ConsumerSettings, "share": ShareSettings, "streams": StreamsSettings}


@pytest.mark.parametrize("kind", KINDS)
def test_intervals_between_assignments_follow_the_broker_and_the_group(kind: str) -> None:
    started = BrokerConfig()
    current = started
    image = MetadataImage.empty()
    settings = KINDS[kind](started, lambda: image, lambda: current)
    assert settings.assignment_interval_ms("g") == 0
    current = started.with_overrides({f"group.{kind}.assignment.interval.ms": "7"})
    assert (settings.assignment_interval_ms("g"), settings.session_timeout_ms("g")) == (7, 45_000)
    image = image._replace(configs=ConfigsImage({(GROUP_RESOURCE, "g"): {f"{kind}.assignment.interval.ms": "8"}}))
    assert (settings.assignment_interval_ms("g"), settings.assignment_interval_ms("h")) == (8, 7)


@pytest.mark.parametrize("kind", KINDS)
def test_a_stored_config_is_limited_to_the_brokers_range(kind: str) -> None:
    stored = {f"{kind}.session.timeout.ms": "55000", f"{kind}.heartbeat.interval.ms": "500"}
    image = MetadataImage.empty()._replace(configs=ConfigsImage({(GROUP_RESOURCE, "g"): stored}))
    settings = KINDS[kind](BrokerConfig({f"group.{kind}.max.session.timeout.ms": "50000"}), lambda: image)
    assert (settings.session_timeout_ms("g"), settings.heartbeat_interval_ms("g")) == (50_000, 5000)


def test_streams_group_configs_override_the_broker_settings() -> None:
    broker = BrokerConfig(
        {"group.streams.rack.aware.assignment.tags": "zone", "group.streams.assignors": "com.acme.Assignor,sticky"}
    )
    configs = {
        "streams.rack.aware.assignment.tags": "rack, zone",
        "streams.assignor.name": "of another broker",
        "streams.task.offset.interval.ms": "15000",
        "streams.acceptable.recovery.lag": "1",
        "streams.num.standby.replicas": "1",
    }
    image = MetadataImage.empty()._replace(configs=ConfigsImage({(GROUP_RESOURCE, "g"): configs}))
    settings = StreamsSettings(broker, lambda: image)
    replicas, tags = "num.standby.replicas", "rack.aware.assignment.tags"
    assert settings.assignment_configs("g") == ((replicas, "1"), (tags, "rack,zone"))
    assert settings.assignment_configs("h") == ((replicas, "0"), (tags, "zone"))
    assert [settings.assignor(group) for group in "gh"] == ["sticky", "sticky"]
    assert [settings.task_offset_interval_ms(group) for group in "gh"] == [15_000, 60_000]
    assert [settings.acceptable_recovery_lag(group) for group in "gh"] == [1, 10_000]


@pytest.mark.parametrize("kind", KINDS)
def test_static_broker_setting_applies_without_dynamic_configs(kind: str) -> None:
    config = BrokerConfig({f"group.{kind}.assignment.interval.ms": "5"})
    assert KINDS[kind](config, MetadataImage.empty).assignment_interval_ms("g") == 5


def next_heartbeats(kind: str, broker: dict[str, str], own: dict[str, str], members: int = 1) -> list[int]:
    """Returns the intervals for a converging member, and for a stable one 0, 1 and 20 s after the last assignment."""
    image = MetadataImage.empty()._replace(configs=ConfigsImage({(GROUP_RESOURCE, "g"): own}))
    settings = KINDS[kind](BrokerConfig(broker), lambda: image)
    group = ModernGroup("g", Timeline())
    group.epochs = Epochs(assigned_at=1000)
    for number in range(members):
        group.members[str(number)] = object()
    cases = (21_000, True), (1000, False), (2000, False), (21_000, False)
    return [settings.next_heartbeat_ms(group, now_ms, is_converging=converging) for now_ms, converging in cases]


@pytest.mark.parametrize("kind", KINDS)
def test_the_default_heartbeat_interval_is_short_while_a_group_converges(kind: str) -> None:
    assert next_heartbeats(kind, {}, {}) == [100, 100, 500, 5000]
    assert next_heartbeats(kind, {}, {}, members=200) == [400, 400, 500, 5000]
    assert next_heartbeats(kind, {f"group.{kind}.min.heartbeat.interval.ms": "300"}, {}) == [300, 300, 500, 5000]


@pytest.mark.parametrize("kind", KINDS)
def test_a_heartbeat_interval_that_the_user_sets_is_never_shortened(kind: str) -> None:
    assert next_heartbeats(kind, {f"group.{kind}.heartbeat.interval.ms": "5000"}, {}) == [5000] * 4
    assert next_heartbeats(kind, {}, {f"{kind}.heartbeat.interval.ms": "5000"}) == [5000] * 4
