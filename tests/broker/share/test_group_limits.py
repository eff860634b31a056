"""Tests how the configs of a share group combine with the broker settings."""

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.metadata.image import GROUP_RESOURCE
from pykbroker.broker.share.group_limits import GroupLimits, timestamp_of
from pykbroker.broker.share.in_flight import Limits
from pykbroker.protocol.sentinels import READ_COMMITTED, READ_UNCOMMITTED
from tests.broker.config.images import image_of

NOW = 1_700_000_000_000


def limits_of(overrides: dict[str, str], **broker: str) -> GroupLimits:
    config = BrokerConfig({name.replace("_", "."): value for name, value in broker.items()})
    image = image_of({(GROUP_RESOURCE, "group"): overrides})
    return GroupLimits(lambda: config, lambda: image)


def test_group_without_configs_uses_the_broker_settings() -> None:
    limits = limits_of({}, group_share_record_lock_duration_ms="20000", group_share_delivery_count_limit="7")
    assert limits.of("group") == Limits(20.0, 7, 2000, True)
    assert limits.isolation_level("group") == READ_UNCOMMITTED
    assert limits.auto_offset_reset("group") == "latest"


def test_group_configs_apply_only_to_their_group() -> None:
    limits = limits_of(
        {
            "share.record.lock.duration.ms": "15500",
            "share.delivery.count.limit": "3",
            "share.partition.max.record.locks": "150",
            "share.renew.acknowledge.enable": "false",
            "share.isolation.level": "read_committed",
            "share.auto.offset.reset": "by_duration:PT1H",
        }
    )
    assert limits.of("group") == Limits(15.5, 3, 150, False)
    assert limits.isolation_level("group") == READ_COMMITTED
    assert limits.auto_offset_reset("group") == "by_duration:PT1H"
    assert limits.of("other") == Limits(30.0, 5, 2000, True)
    assert limits.isolation_level("other") == READ_UNCOMMITTED


@pytest.mark.parametrize(("value", "lock_duration"), [("1", 15.0), ("3600000", 60.0)])
def test_lock_duration_is_clamped_to_the_broker_limits(value: str, lock_duration: float) -> None:
    assert limits_of({"share.record.lock.duration.ms": value}).of("group").lock_duration == lock_duration


# The expected values are from Java's Instant.minus(Duration.parse(…)).toEpochMilli().
@pytest.mark.parametrize(
    ("duration", "timestamp"),
    [
        ("PT0S", NOW),
        ("PT1.001S", 1699999998999),
        ("+PT1H", 1699996400000),
        ("PT1H-30M", 1699998200000),
        ("P+1DT+2H", 1699906400000),
        ("pt0.0005S", 1699999999999),
        ("PT0.0015S", 1699999999998),
    ],
)
def test_by_duration_subtracts_the_duration_from_the_current_time(duration: str, timestamp: int) -> None:
    assert timestamp_of(f"by_duration:{duration}", NOW) == timestamp


def test_by_duration_is_exact_to_the_millisecond() -> None:
    assert all(timestamp_of(f"by_duration:PT{ms / 1000:.3f}S", NOW) == NOW - ms for ms in range(1000, 2000))
