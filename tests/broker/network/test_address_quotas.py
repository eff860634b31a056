"""The connection_creation_rate quota for IP addresses, host names and the default entity."""

import socket

import pytest

from pykbroker.broker.metadata.image import QuotaEntity
from pykbroker.broker.network import address_quotas
from pykbroker.broker.network.address_quotas import AddressQuotas
from tests.support.waiting import run_tasks_until

NAME = "connection_creation_rate"


def quotas(**limits: float) -> dict[QuotaEntity, dict[str, float]]:
    found: dict[QuotaEntity, dict[str, float]] = {(("ip", name),): {NAME: limit} for name, limit in limits.items()}
    return found | {(("user", None),): {"producer_byte_rate": 1.0}}


def allowed(rates: AddressQuotas, wanted: dict[QuotaEntity, dict[str, float]], host: str) -> int:
    """Returns how many of 50 simultaneous connections from `host` are not throttled."""
    return [rates.throttle_time(wanted, host, 0.0) > 0 for _ in range(50)].count(False)


async def test_quota_applies_per_address_with_a_default() -> None:
    rates = AddressQuotas(11, 1)
    wanted = quotas(**{"10.0.0.1": 2, "0:0::1": 3})
    assert [allowed(rates, wanted, host) for host in ("10.0.0.1", "::1", "10.0.0.2")] == [20, 30, 50]
    wanted = quotas(**{"10.0.0.1": 4}) | {(("ip", None),): {NAME: 1.0}}
    assert [allowed(rates, wanted, host) for host in ("10.0.0.1", "10.0.0.2")] == [20, 10]


async def test_host_names_are_resolved_in_the_background(
    caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    def addresses_of(name: str) -> list[tuple[int, str]]:
        if name == "nobody":
            raise socket.gaierror(-2, "Name or service not known")
        return [(socket.AF_INET, "10.0.0.1"), (socket.AF_INET6, "::1")]

    monkeypatch.setattr(address_quotas, "addresses_of", addresses_of)
    rates, wanted = AddressQuotas(11, 1), quotas(nobody=1, somebody=1)
    assert rates.throttle_time(wanted, "10.0.0.1", 0.0) == 0
    await run_tasks_until(lambda: allowed(rates, wanted, "10.0.0.1") < 50)
    assert allowed(rates, wanted, "::1") == 10
    assert caplog.messages == [
        "Ignoring connection_creation_rate of 'nobody': cannot resolve the name: Name or service not known"
    ]
