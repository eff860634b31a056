"""Per-IP connection_creation_rate quotas, which may also be set for host names (ConnectionQuotas, KIP-612)."""

from collections.abc import Mapping
from functools import partial
from typing import Final

import trio

from pykbroker.broker.metadata.image import QuotaEntity
from pykbroker.broker.network.ip_overrides import is_address
from pykbroker.broker.network.listener import addresses_of
from pykbroker.broker.quota.connection_rates import ConnectionRates
from pykbroker.broker.quota.rate import Windows
from pykbroker.isolation.kit import get_logger

LOG = get_logger("pykbroker.network")
NAME: Final = "connection_creation_rate"
_FEW: Final = 500  # up to this many IP addresses are parsed on the event loop, in a few milliseconds


class AddressQuotas:
    """Enforces per-IP connection rate quotas. Created only once the cluster has a quota."""

    def __init__(self, windows: int, window_seconds: float) -> None:
        self._rates = ConnectionRates(Windows(windows, window_seconds))
        self._known: Mapping[QuotaEntity, Mapping[str, float]] | None = None

    def throttle_time(self, quotas: Mapping[QuotaEntity, Mapping[str, float]], address: str, now: float) -> float:
        """Records a new connection. If it exceeds the quota, returns the seconds to wait before closing it, else 0."""
        if quotas is not self._known:
            self._known = quotas
            self._learn({entity[0][1]: entry[NAME] for entity, entry in quotas.items() if NAME in entry})
        return self._rates.throttle_time(address, now)

    def _learn(self, limits: dict[str | None, float]) -> None:
        """Applies new limits: immediately for a few IP addresses, otherwise in a thread, because DNS can be slow."""
        if len(limits) <= _FEW and all(name is None or is_address(name) for name in limits):
            self._rates.limits = _by_address(limits)
        else:
            trio.lowlevel.spawn_system_task(self._look_up, limits, self._known, name=f"addresses of {NAME}")

    async def _look_up(self, limits: dict[str | None, float], quotas: object) -> None:
        by_address = await trio.to_thread.run_sync(partial(_by_address, limits))
        if quotas is self._known:
            self._rates.limits = by_address


def _by_address(limits: Mapping[str | None, float]) -> dict[str | None, float]:
    by_address: dict[str | None, float] = {}
    for name, limit in limits.items():
        if name is None:
            by_address[None] = limit
            continue
        try:
            by_address.update({address: limit for _, address in addresses_of(name)})
        except (OSError, UnicodeError) as error:
            reason = getattr(error, "strerror", None) or error
            LOG.error("Ignoring %s of %r: cannot resolve the name: %s", NAME, name, reason)
    return by_address
