"""Quotas that are rates: bytes produced or fetched, and the time that requests take.

Kafka: ClientQuotaManager, ClientRequestQuotaManager.
"""

from collections.abc import Mapping

from pykbroker.broker.metadata.image import QuotaEntity
from pykbroker.broker.quota.rate import Rate, Windows, milliseconds
from pykbroker.broker.quota.sensors import Sensors


class ClientQuotaManager:
    """Tracks one rate quota, such as producer_byte_rate, for all clients. Throttle times are in milliseconds."""

    def __init__(self, name: str, windows: Windows) -> None:
        self._windows = windows
        self.sensors: Sensors[Rate] = Sensors(name, lambda: Rate(windows))

    @property
    def is_enabled(self) -> bool:
        """Returns whether this quota is configured for any client."""
        return self.sensors.are_limited

    def update(self, quotas: Mapping[QuotaEntity, Mapping[str, float]]) -> None:
        self.sensors.update(quotas)

    def record(self, principal: str, client_id: str | None, value: float, now: float) -> int:
        """Records the client's usage and returns its throttle time."""
        sensor = self.sensors.find(principal, client_id, now)
        if sensor is None:
            return 0
        sensor.meter.record(value, now)
        return milliseconds(self._bounded(sensor.meter.throttle_time(sensor.limit, now)))

    def take_back(self, principal: str, client_id: str | None, value: float, now: float) -> None:
        """Undoes an earlier record() of `value`."""
        sensor = self.sensors.find(principal, client_id, now)
        if sensor is not None:
            sensor.meter.record(-value, now)

    def max_burst(self, principal: str, client_id: str | None, now: float) -> float | None:
        """Returns the largest amount that an idle client can use without being throttled, or None if unlimited."""
        sensor = self.sensors.find(principal, client_id, now)
        return None if sensor is None else sensor.limit * (self._windows.number - 1) * self._windows.seconds

    def _bounded(self, seconds: float) -> float:
        return seconds


class ClientRequestQuotaManager(ClientQuotaManager):
    """The request_percentage quota. At 100, a client's requests may take one second of processing per second.

    Throttle times are capped at quota.window.size.seconds.
    """

    def __init__(self, windows: Windows) -> None:
        super().__init__("request_percentage", windows)

    def record_time(self, principal: str, client_id: str | None, seconds: float, now: float) -> int:
        """Records the time spent on the client's requests and returns its throttle time."""
        return self.record(principal, client_id, 100 * seconds, now)

    def _bounded(self, seconds: float) -> float:
        return min(seconds, self._windows.seconds)
