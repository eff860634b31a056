"""ConnectionLimits: KIP-402, KIP-612."""

import pytest

from pykbroker.broker.network.connection_limits import ConnectionLimits, parse_overrides


def test_total_limit_wakes_a_waiter_when_a_connection_closes() -> None:
    limits = ConnectionLimits(total=2)
    woken: list[bool] = []
    assert limits.admit("a")
    assert not limits.is_full
    assert limits.admit("b")
    assert limits.is_full
    limits.when_free(lambda: woken.append(True))
    limits.forget("a")
    assert woken == [True]
    assert not limits.is_full
    limits.forget("b")
    assert woken == [True]
    assert limits.count == 0


def test_per_address_limit_respects_overrides() -> None:
    limits = ConnectionLimits(per_ip=1, per_ip_overrides={"10.0.0.1": 2, "10.0.0.9": 0})
    assert limits.admit("10.0.0.1")
    assert limits.admit("10.0.0.1")
    assert not limits.admit("10.0.0.1")
    assert limits.admit("10.0.0.2")
    assert not limits.admit("10.0.0.2")
    assert not limits.admit("10.0.0.9")
    limits.forget("10.0.0.2")
    assert limits.admit("10.0.0.2")


def test_creation_rate_delays_connections_as_kafka_does() -> None:
    """The expected times were measured on Kafka, with a limit of five connections a second and sequential connects."""
    limits = ConnectionLimits(creation_rate=5)
    served, now = [], 100.0
    for _ in range(70):
        now += limits.pause_after_accepting(now)
        served.append(round(now - 100.0, 2))
    assert served[:50] == [0.0] * 50
    assert served[50:62] == [0.2, 0.4, 0.6, 0.8, 1.0, 2.0, 3.0, 4.0, 5.0, 6.0, 7.0, 8.0]
    assert served[65:] == [12.0] * 5, "the first burst is forgotten"


def test_no_pause_without_a_rate_and_a_full_pause_with_rate_zero() -> None:
    assert ConnectionLimits().pause_after_accepting(0.0) == 0
    assert ConnectionLimits(creation_rate=0).pause_after_accepting(0.0) == 1


def test_overrides_are_parsed() -> None:
    assert parse_overrides("") == {}
    assert parse_overrides("127.0.0.1:5, ::1:7") == {"127.0.0.1": 5, "::1": 7}
    for bad in ("127.0.0.1", "a:b", ":5"):
        with pytest.raises(ValueError, match="ip:count"):
            parse_overrides(bad)


def test_changed_limits_apply_to_new_connections() -> None:
    limits = ConnectionLimits(total=1)
    woken: list[bool] = []
    assert limits.admit("a")
    limits.when_free(lambda: woken.append(True))
    limits.change(3, 1, {"a": 2}, 10)
    assert woken == [True]
    assert limits.admit("a")
    assert not limits.admit("a")
    assert limits.admit("b")
    assert limits.is_full
    assert [limits.pause_after_accepting(0.0) for _ in range(101)][-2:] == pytest.approx([0.0, 0.1])
    limits.change(1, 1, {}, 10)
    assert limits.count == 3
    limits.forget("a")
    assert limits.is_full
