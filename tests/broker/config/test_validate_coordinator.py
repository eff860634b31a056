"""Validation of the group coordinator's settings (GroupCoordinatorConfig)."""

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.dynamic import DynamicBrokerConfig
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.validation.validate_coordinator import (
    STREAMS_ASSIGNORS,
    check_coordinator,
    clamp_intervals,
    streams_assignors,
)
from pykbroker.broker.coordinator.group.streams.target_assignment import ASSIGNORS

STICKY = "org.apache.kafka.coordinator.group.streams.assignor.StickyTaskAssignor"


def test_the_defaults_are_valid() -> None:
    config = BrokerConfig()
    check_coordinator(config)
    assert clamp_intervals(config) is config


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        (
            {"group.consumer.heartbeat.interval.ms": "4999"},
            "group.consumer.heartbeat.interval.ms must be greater than or equal to "
            "group.consumer.min.heartbeat.interval.ms",
        ),
        (
            {"group.share.session.timeout.ms": "60001"},
            "group.share.session.timeout.ms must be less than or equal to group.share.max.session.timeout.ms",
        ),
        (
            {"group.streams.max.heartbeat.interval.ms": "50000", "group.streams.heartbeat.interval.ms": "45000"},
            "group.streams.heartbeat.interval.ms must be less than group.streams.session.timeout.ms",
        ),
        (
            {"group.consumer.min.assignment.interval.ms": "15001"},
            "group.consumer.max.assignment.interval.ms must be greater than or equal to "
            "group.consumer.min.assignment.interval.ms",
        ),
        (
            {"group.streams.num.standby.replicas": "3"},
            "group.streams.num.standby.replicas must be less than or equal to group.streams.max.standby.replicas",
        ),
        (
            {"group.streams.num.warmup.replicas": "21"},
            "group.streams.num.warmup.replicas must be less than or equal to group.streams.max.warmup.replicas",
        ),
        (
            {"group.streams.task.offset.interval.ms": "14999"},
            "group.streams.task.offset.interval.ms must be greater than or equal to "
            "group.streams.min.task.offset.interval.ms",
        ),
        (
            {"group.consumer.assignors": "range,uniform,org.apache.kafka.coordinator.group.assignor.UniformAssignor"},
            "Invalid value org.apache.kafka.coordinator.group.assignor.UniformAssignor for configuration "
            "group.consumer.assignors: Assignor name 'uniform' is already registered by another configured assignor. "
            "Assignor names, whether built-in or custom, must be unique",
        ),
        (
            {"group.streams.assignors": f"{STICKY},sticky"},
            "Invalid value sticky for configuration group.streams.assignors: Assignor name 'sticky' is already "
            "registered by another configured assignor. Assignor names, whether built-in or custom, must be unique",
        ),
        (
            {"group.streams.rack.aware.assignment.tags": "a,b, a"},
            "group.streams.rack.aware.assignment.tags must not contain duplicate tag keys.",
        ),
    ],
)
def test_invalid_coordinator_settings_are_rejected(settings: dict[str, str], message: str) -> None:
    with pytest.raises(ConfigError) as caught:
        check_coordinator(BrokerConfig(settings))
    assert str(caught.value) == message


@pytest.mark.parametrize(
    ("names", "assignors"),
    [
        ("sticky", ["sticky"]),
        (f"{STICKY}, sticky", ["sticky"]),
        ("com.acme.Assignor", ["sticky"]),
    ],
)
def test_streams_assignor_names_resolve_to_built_in_assignors(names: str, assignors: list[str]) -> None:
    assert streams_assignors(BrokerConfig({"group.streams.assignors": names})) == assignors
    assert set(STREAMS_ASSIGNORS.values()) == set(ASSIGNORS)


@pytest.mark.parametrize("kind", ["consumer", "share", "streams"])
@pytest.mark.parametrize(("value", "capped"), [("9", 10), ("15", 15), ("21", 20)])
def test_intervals_are_capped(kind: str, value: str, capped: int) -> None:
    bounds = {f"group.{kind}.min.assignment.interval.ms": "10", f"group.{kind}.max.assignment.interval.ms": "20"}
    config = clamp_intervals(BrokerConfig({**bounds, f"group.{kind}.assignment.interval.ms": value}))
    assert config.get(f"group.{kind}.assignment.interval.ms") == capped


@pytest.mark.parametrize("kind", ["consumer", "share", "streams"])
def test_our_default_interval_follows_its_bounds(kind: str) -> None:
    """If Kafka's default would be within the bounds, a file that sets only the minimum must be accepted."""
    config = BrokerConfig({f"group.{kind}.min.assignment.interval.ms": "500"})
    check_coordinator(config)
    assert DynamicBrokerConfig(config, 1).current.get(f"group.{kind}.assignment.interval.ms") == 500
