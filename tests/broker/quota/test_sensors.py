"""Tests Kafka's quota precedence between users, client ids and their defaults."""

import itertools

import pytest

from pykbroker.broker.metadata.image import QuotaEntity
from pykbroker.broker.quota import sensors as module
from pykbroker.broker.quota.rate import Rate, Windows
from pykbroker.broker.quota.sensors import Sensors

NAME = "producer_byte_rate"
# Quota entities, most specific first. Each has the (user, client id) that shares it with alice's client "app". An empty
# string matches all.
LEVELS: list[tuple[QuotaEntity, tuple[str, str]]] = [
    ((("client-id", "app"), ("user", "alice")), ("alice", "app")),
    ((("client-id", None), ("user", "alice")), ("alice", "app")),
    ((("user", "alice"),), ("alice", "")),
    ((("client-id", "app"), ("user", None)), ("alice", "app")),
    ((("client-id", None), ("user", None)), ("alice", "app")),
    ((("user", None),), ("alice", "")),
    ((("client-id", "app"),), ("", "app")),
    ((("client-id", None),), ("", "app")),
]


def make(quotas: dict[QuotaEntity, float]) -> Sensors[Rate]:
    sensors = Sensors(NAME, lambda: Rate(Windows()))
    sensors.update({entity: {NAME: value, "request_percentage": 7.0} for entity, value in quotas.items()})
    return sensors


@pytest.mark.parametrize("level", range(len(LEVELS)))
def test_most_specific_quota_entity_applies(level: int) -> None:
    below = LEVELS[level:]
    sensors = make({entity: 100.0 + place for place, (entity, _) in enumerate(below)})
    found = sensors.find("User:alice", "app", 0.0)
    assert found is not None
    assert found.limit == 100
    for user, client_id in itertools.product(("alice", "bob"), ("app", "other")):
        shares = sensors.find(f"User:{user}", client_id, 0.0) is found
        sharers = below[0][1]
        assert shares or (user, client_id) != ("alice", "app")
        if shares:
            assert sharers[0] in ("", user)
            assert sharers[1] in ("", client_id)


def test_clients_of_one_user_share_its_quota_and_users_share_that_of_a_client_id() -> None:
    by_user, by_client = make({(("user", None),): 5.0}), make({(("client-id", None),): 5.0})
    assert by_user.find("User:alice", "a", 0.0) is by_user.find("User:alice", "b", 0.0)
    assert by_user.find("User:alice", "a", 0.0) is not by_user.find("User:bob", "a", 0.0)
    assert by_client.find("User:alice", "a", 0.0) is by_client.find("User:bob", "a", 0.0)
    assert by_client.find("User:alice", "a", 0.0) is not by_client.find("User:alice", "b", 0.0)


@pytest.mark.parametrize("client_id", ["", None])
def test_client_without_a_client_id_matches_only_user_quotas(client_id: str | None) -> None:
    assert make({(("client-id", None),): 5.0}).find("User:alice", client_id, 0.0) is None
    assert make({(("client-id", None), ("user", "alice")): 5.0}).find("User:alice", client_id, 0.0) is None
    found = make({(("user", None),): 5.0}).find("User:alice", client_id, 0.0)
    assert found is not None


def test_unrelated_quotas_create_no_sensor() -> None:
    sensors = Sensors(NAME, lambda: Rate(Windows()))
    sensors.update({(("user", "alice"),): {"consumer_byte_rate": 1.0}, (("ip", None),): {NAME: 1.0}})
    assert not sensors.are_limited
    assert sensors.find("User:alice", "app", 0.0) is None


def test_usage_is_kept_when_the_quota_changes() -> None:
    sensors = make({(("user", "alice"),): 5.0})
    before = sensors.find("User:alice", "app", 0.0)
    sensors.update({(("user", None),): {NAME: 9.0}})
    after = sensors.find("User:alice", "app", 0.0)
    assert after is before
    assert after is not None
    assert after.limit == 9


def test_idle_sensors_are_evicted(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "_FIRST_SWEEP", 10)
    monkeypatch.setattr(module, "_MAX_CACHED_CLIENTS", 25)
    sensors = make({(("client-id", None),): 5.0})
    busy = sensors.find("User:alice", "busy", 0.0)
    assert busy is not None
    for number in range(1000):
        busy.meter.record(1, float(number))
        other = sensors.find("User:alice", f"client {number}", float(number))
        assert other is not None
        other.meter.record(1, float(number))
        assert sensors.find("User:alice", "busy", float(number)) is busy
        assert sensors.size <= 40
