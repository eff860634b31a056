"""pykbroker accepts and rejects the same settings at startup as Kafka does."""

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.definitions import BROKER
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.types import CLASS, InvalidValue
from pykbroker.broker.config.validation.validate import validate_broker
from tests.broker.config.verdicts import NODE, verdicts


def start_error(settings: dict[str, str]) -> str:
    """Returns why the node would not start with `settings`, or an empty string."""
    try:
        validate_broker(BrokerConfig({**NODE, **settings}))
    except (ConfigError, InvalidValue) as error:
        return str(error)
    return ""


@pytest.mark.slow
def test_settings_are_accepted_or_rejected_as_by_kafka() -> None:
    others = [
        f"{settings}: Kafka {'accepts' if accepted else 'refuses'} them; here: {reason or 'accepted'}"
        for settings, accepted in verdicts()
        if accepted == bool(reason := start_error(settings))
    ]
    assert others == []


def test_every_setting_has_a_recorded_verdict() -> None:
    """Class settings are excluded, because pykbroker loads no Java classes."""
    asked = {name for settings, _ in verdicts() for name in settings}
    assert {name for name, row in BROKER.items() if row[0] != CLASS} <= asked


@pytest.mark.parametrize(
    ("settings", "reason"),
    [
        (
            {"offsets.topic.compression.codec": "5"},
            "offsets.topic.compression.codec=5: must be 0 (none), 1 (gzip), 2 (snappy), 3 (lz4) or 4 (zstd)",
        ),
        (
            {"group.consumer.assignors": "sticky"},
            "group.consumer.assignors=sticky: unknown assignor; available: uniform and range",
        ),
        ({"group.share.assignors": "a,b"}, "group.share.assignors=a: unknown assignor; available: simple"),
        (
            {"group.coordinator.rebalance.protocols": "consumer,streams"},
            "group.coordinator.rebalance.protocols=consumer,streams: must include classic",
        ),
        (
            {"group.share.record.lock.duration.ms": "90000"},
            "group.share.record.lock.duration.ms=90000: must not exceed group.share.max.record.lock.duration.ms=60000",
        ),
        (
            {"group.share.max.share.sessions": "5"},
            "group.share.max.share.sessions=5: must not be less than group.share.max.size=200",
        ),
        ({"log.flush.interval.ms": "-1"}, "log.flush.interval.ms=-1: Value must be at least 0"),
        (
            {"early.start.listeners": "OTHER"},
            "early.start.listeners=OTHER: it is neither in listeners nor in controller.listener.names",
        ),
        (
            {"security.inter.broker.protocol": "SSL"},
            "security.inter.broker.protocol=SSL: there is no listener SSL; leave it out",
        ),
    ],
)
def test_the_reason_names_what_was_set(settings: dict[str, str], reason: str) -> None:
    assert start_error(settings) == reason


@pytest.mark.parametrize(
    ("name", "value", "reason"),
    [
        ("broker.heartbeat.interval.ms", "0", "must be at least 1"),
        ("metadata.log.segment.ms", "0", "must be at least 1"),
        ("request.timeout.ms", "-1", "must be at least 0"),
        ("socket.connection.setup.timeout.max.ms", "-1", "must be at least 0"),
        ("socket.connection.setup.timeout.ms", "-1", "must be at least 0"),
        ("socket.receive.buffer.bytes", "0", "must be a number of bytes, or -1 for the OS default"),
        ("socket.send.buffer.bytes", "-2", "must be a number of bytes, or -1 for the OS default"),
    ],
)
def test_values_with_which_kafka_fails_to_start_are_rejected(name: str, value: str, reason: str) -> None:
    """Kafka 4.4 accepts these settings during validation, and then fails to start."""
    assert start_error({name: value}) == f"{name}={value}: {reason}"


@pytest.mark.parametrize(
    "settings",
    [
        {"broker.id": "-1"},  # means unset
        {"controller.quorum.voters": ""},  # the controller is its own quorum
        {"group.consumer.assignors": "com.example.Mine,range"},  # the unknown assignor is skipped with a warning
        {"group.consumer.max.assignment.interval.ms": "100"},  # the interval's default is lower than Kafka's
        {"create.topic.policy.class.name": "com.example.Policy"},
    ],
)
def test_some_settings_that_kafka_rejects_are_accepted(settings: dict[str, str]) -> None:
    assert start_error(settings) == ""
