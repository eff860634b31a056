"""controller_mutation_rate: how many partitions a client may create or delete per second (KIP-599).

Kafka: ControllerMutationQuotaManager, StrictControllerMutationQuota, PermissiveControllerMutationQuota.
"""

from collections.abc import Mapping

from pykbroker.broker.metadata.image import QuotaEntity
from pykbroker.broker.quota.rate import TokenBucket, Windows, milliseconds
from pykbroker.broker.quota.sensors import Sensor, Sensors
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode


class ControllerMutationQuotaManager:
    def __init__(self, windows: Windows) -> None:
        self.sensors: Sensors[TokenBucket] = Sensors("controller_mutation_rate", lambda: TokenBucket(windows))

    def update(self, quotas: Mapping[QuotaEntity, Mapping[str, float]]) -> None:
        self.sensors.update(quotas)

    def quota_for(
        self, principal: str, client_id: str | None, now: float, *, is_strict: bool
    ) -> ControllerMutationQuota | None:
        """Returns the quota for one request, or None if the client has no limit."""
        sensor = self.sensors.find(principal, client_id, now)
        return None if sensor is None else ControllerMutationQuota(sensor, now, is_strict)


class ControllerMutationQuota:
    """Counts the partitions that one request creates or deletes.

    The count is charged to the client's token bucket only in settle(), because the request is evaluated again if the
    metadata changes meanwhile.
    """

    __slots__ = ("_before", "_is_exceeded", "_is_strict", "_sensor", "_taken")

    def __init__(self, sensor: Sensor[TokenBucket], now: float, is_strict: bool) -> None:
        """If `is_strict`, mutations are rejected once the bucket is overdrawn. Otherwise they are only throttled."""
        self._sensor = sensor
        self._before = sensor.meter.tokens(sensor.limit, now)
        self._is_strict = is_strict
        self._is_exceeded = False
        self._taken = 0

    def restart(self) -> None:
        """Resets the number of counted partitions, before the request is evaluated again."""
        self._taken = 0
        self._is_exceeded = False

    def record(self, partitions: int) -> None:
        """Counts mutated partitions. Raises KafkaError(THROTTLING_QUOTA_EXCEEDED)."""
        if self._is_strict and self._before < self._taken:
            self._is_exceeded = True
            raise KafkaError(ErrorCode.THROTTLING_QUOTA_EXCEEDED)
        self._taken += partitions
        if not self._is_strict and self._before < self._taken:
            self._is_exceeded = True

    def settle(self, now: float) -> int:
        """Takes one token per counted partition from the bucket, and returns the throttle time in milliseconds."""
        sensor = self._sensor
        left = sensor.meter.take(self._taken, sensor.limit, now)
        return milliseconds(-left / sensor.limit) if self._is_exceeded and left < 0 else 0
