"""Tests Rate and TokenBucket with explicit timestamps."""

import pytest

from pykbroker.broker.quota.rate import Rate, TokenBucket, Windows

WINDOWS = Windows(11, 1)


def test_burst_of_ten_seconds_of_quota_is_not_throttled() -> None:
    rate = Rate(WINDOWS)
    rate.record(1000, 100.0)
    assert rate.throttle_time(100, 100.0) == 0
    rate.record(1, 100.0)
    assert rate.throttle_time(100, 100.0) == pytest.approx(0.01)


def test_throttle_time_is_proportional_to_the_excess() -> None:
    rate = Rate(WINDOWS)
    rate.record(5000, 100.0)
    assert rate.throttle_time(100, 100.0) == pytest.approx(5000 / 100 - 10)


@pytest.mark.parametrize("limit", [100, 12_345.5])
def test_average_rate_over_two_full_windows_is_close_to_the_quota(limit: float) -> None:
    """A client that sends as fast as allowed gets 0.95 to 1.15 times its quota over 22 seconds."""
    rate, now, used = Rate(WINDOWS), 100.0, 0.0
    while now < 122.0:
        rate.record(limit / 20, now)
        used += limit / 20
        now += max(rate.throttle_time(limit, now), 0.001)
    assert 0.95 * limit < used / 22 < 1.15 * limit


def test_negative_record_undoes_usage() -> None:
    rate = Rate(WINDOWS)
    rate.record(1000, 100.0)
    rate.record(500, 100.5)
    rate.record(-500, 100.5)
    assert rate.throttle_time(100, 100.5) == 0


def test_usage_expires_with_its_window() -> None:
    rate = Rate(WINDOWS)
    assert rate.is_idle(100, 0.0)
    rate.record(5000, 100.0)
    assert not rate.is_idle(100, 110.9)
    assert rate.throttle_time(100, 110.9) > 0
    assert rate.is_idle(100, 111.0)
    assert rate.throttle_time(100, 111.0) == 0


def test_a_bucket_begins_full_and_may_be_overdrawn() -> None:
    bucket = TokenBucket(WINDOWS)
    assert bucket.is_idle(2, 100.0)
    assert bucket.tokens(2, 100.0) == 22
    assert bucket.take(30, 2, 100.0) == -8
    assert bucket.tokens(2, 103.0) == -2
    assert not bucket.is_idle(2, 114.9)
    assert bucket.tokens(2, 1000.0) == 22


def test_bucket_shrinks_when_its_limit_is_lowered() -> None:
    bucket = TokenBucket(WINDOWS)
    assert bucket.tokens(10, 100.0) == 110
    assert bucket.tokens(1, 100.0) == 11
