"""connection_creation_rate: connections that one address may open per second (KIP-612). Kafka: ConnectionQuotas."""

from collections.abc import Mapping
from typing import Final

from pykbroker.broker.quota.rate import Rate, Windows

_FIRST_SWEEP: Final = 1000  # idle addresses are not removed until this many addresses are tracked


class ConnectionRates:
    """Tracks the connection rate of each IP address. In `limits`, the key None holds the default limit."""

    def __init__(self, windows: Windows) -> None:
        self.limits: Mapping[str | None, float] = {}
        self._windows = windows
        self._rates: dict[str, Rate] = {}
        self._sweep_at = _FIRST_SWEEP

    def throttle_time(self, address: str, now: float) -> float:
        """Counts a new connection from `address`, and returns 0 if the address is within its limit.

        Otherwise the connection is not counted, and the result is the seconds to wait before closing it.
        """
        limit = self.limits.get(address, self.limits.get(None))
        if limit is None:
            return 0.0
        rate = self._rates.get(address) or self._add(address, now)
        rate.record(1, now)
        seconds = rate.throttle_time(limit, now)
        if seconds:
            rate.record(-1, now)
        return min(seconds, self._windows.seconds)

    def _add(self, address: str, now: float) -> Rate:
        if len(self._rates) >= self._sweep_at:
            self._rates = {known: rate for known, rate in self._rates.items() if not rate.is_idle(0, now)}
            self._sweep_at = max(2 * len(self._rates), _FIRST_SWEEP)
        rate = self._rates[address] = Rate(self._windows)
        return rate
