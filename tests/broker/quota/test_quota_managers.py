"""Tests usage and throttle times for byte rate, request time, controller mutation and connection quotas."""

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.quota.connection_rates import ConnectionRates
from pykbroker.broker.quota.quota_managers import QuotaManagers, Usage
from pykbroker.broker.quota.rate import Windows
from pykbroker.clock import ManualClock
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode

ALICE = "User:alice"


@pytest.fixture
def clock() -> ManualClock:
    return ManualClock()


def managers(clock: ManualClock, config: dict[str, str] | None = None, **quotas: float) -> QuotaManagers:
    made = QuotaManagers(BrokerConfig(config or {}), clock)
    made.update({(("user", "alice"),): quotas})
    return made


def test_produce_above_the_quota_is_throttled(clock: ManualClock) -> None:
    quotas = managers(clock, producer_byte_rate=100.0)
    usage = Usage(quotas)
    usage.settle(ALICE, "app", 3000)
    assert usage.throttle_ms == 20_000
    usage.settle(ALICE, "app", 3000)
    assert usage.throttle_ms == 20_000, "counted once"
    other = Usage(quotas)
    other.settle("User:bob", "app", 3000)
    assert other.throttle_ms == 0


def test_throttle_time_is_capped_at_the_int32_maximum(clock: ManualClock) -> None:
    usage = Usage(managers(clock, producer_byte_rate=1.0))
    usage.settle(ALICE, "app", 100_000_000)
    assert usage.throttle_ms == 2**31 - 1


def test_throttled_fetch_does_not_count_against_the_quota(clock: ManualClock) -> None:
    quotas = managers(clock, consumer_byte_rate=100.0)
    assert Usage(quotas).max_fetch_bytes(ALICE, "app") == 1000
    assert Usage(quotas).max_fetch_bytes("User:bob", "app") is None
    assert not Usage(quotas).settle_fetch(ALICE, "app", 1000)
    for _ in range(3):
        usage = Usage(quotas)
        assert usage.settle_fetch(ALICE, "app", 1000)
        assert usage.throttle_ms == 10_000
    clock.advance(11)
    assert not Usage(quotas).settle_fetch(ALICE, "app", 1000)


def test_request_time_above_the_quota_is_throttled(clock: ManualClock) -> None:
    """Only active processing time counts, and the throttle time is capped at one window."""
    quotas = managers(clock, request_percentage=1.0)
    usage = Usage(quotas)
    for _ in range(2):
        usage.go_on()
        clock.advance(0.5)
        usage.pause()
        clock.advance(5)
    usage.settle(ALICE, "app")
    assert usage.throttle_ms == 1000
    silent = Usage(quotas)
    silent.go_on()
    clock.advance(0.5)
    silent.pause()
    silent.settle(ALICE, "app", is_answered=False)
    assert silent.throttle_ms == 0


def test_request_started_before_its_quota_existed_is_not_throttled(clock: ManualClock) -> None:
    quotas = managers(clock)
    usage = Usage(quotas)
    usage.go_on()
    quotas.update({(("user", "alice"),): {"request_percentage": 1.0}})
    usage.pause()
    usage.settle(ALICE, "app")
    assert usage.throttle_ms == 0


def test_quota_windows_follow_the_broker_settings(clock: ManualClock) -> None:
    settings = {"quota.window.num": "3", "quota.window.size.seconds": "5"}
    assert Usage(managers(clock, settings, consumer_byte_rate=100.0)).max_fetch_bytes(ALICE, "app") == 1000
    settings = {"controller.quota.window.num": "2", "controller.quota.window.size.seconds": "3"}
    quotas = managers(clock, settings, controller_mutation_rate=1.0).controller_mutation
    quota = quotas.quota_for(ALICE, "app", clock.monotonic(), is_strict=False)
    assert quota is not None
    quota.record(7)
    assert quota.settle(clock.monotonic()) == 1000


def test_strict_mutation_quota_rejects_once_the_bucket_is_overdrawn(clock: ManualClock) -> None:
    quotas = managers(clock, controller_mutation_rate=1.0).controller_mutation
    quota = quotas.quota_for(ALICE, "app", clock.monotonic(), is_strict=True)
    assert quota is not None
    for _ in range(2):  # the controller may repeat its decision
        quota.restart()
        quota.record(13)
        with pytest.raises(KafkaError) as rejected:
            quota.record(1)
        assert rejected.value.code == ErrorCode.THROTTLING_QUOTA_EXCEEDED
    assert quota.settle(clock.monotonic()) == 2000
    clock.advance(2)
    following = quotas.quota_for(ALICE, "app", clock.monotonic(), is_strict=True)
    assert following is not None
    following.record(5)
    assert following.settle(clock.monotonic()) == 0, "it was there, so nobody waits"
    assert quotas.quota_for("User:bob", "app", clock.monotonic(), is_strict=True) is None


def test_permissive_mutation_quota_accepts_and_throttles(clock: ManualClock) -> None:
    quotas = managers(clock, controller_mutation_rate=2.0).controller_mutation
    quota = quotas.quota_for(ALICE, "app", clock.monotonic(), is_strict=False)
    assert quota is not None
    quota.record(22)
    quota.record(10)
    assert quota.settle(clock.monotonic()) == 5000


def test_connection_rate_is_limited_per_ip_address() -> None:
    rates = ConnectionRates(Windows())
    assert rates.throttle_time("10.0.0.1", 100.0) == 0
    rates.limits = {"10.0.0.1": 2.0, None: 1.0}
    assert [rates.throttle_time("10.0.0.1", 100.0) for _ in range(22)] == [0] * 20 + [0.5] * 2
    assert [rates.throttle_time("10.0.0.2", 100.0) for _ in range(12)] == [0] * 10 + [1.0] * 2
    assert rates.throttle_time("10.0.0.1", 100.6) == 0, "those that were refused don't count"
