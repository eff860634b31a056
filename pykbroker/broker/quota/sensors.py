"""Finds the quota that applies to a client. Kafka: ClientQuotaManager.DefaultQuotaCallback, SensorAccess."""

from collections.abc import Callable, Mapping
from typing import Final, NamedTuple, Protocol

from pykbroker.broker.metadata.image import QuotaEntity

_MAX_CACHED_CLIENTS: Final = 10_000  # size of the cache of quota lookups
_FIRST_SWEEP: Final = 1000  # idle sensors are not removed until there are this many sensors
_NOTHING: Final[Mapping[str, float]] = {}


class Quota(NamedTuple):
    """One configured quota. `key` is its name, such as producer_byte_rate."""

    entity: QuotaEntity
    key: str
    limit: float


class Meter(Protocol):
    """An object that measures usage: a Rate or a TokenBucket."""

    def is_idle(self, limit: float, now: float) -> bool: ...


class Sensor[M: Meter]:
    """The limit and the combined usage of the clients that share one quota."""

    __slots__ = ("limit", "meter")

    def __init__(self, meter: M) -> None:
        self.meter = meter
        self.limit = 0.0


class Sensors[M: Meter]:
    """Holds a Sensor (a limit and its usage) for each group of clients that share the quota called `name`.

    `make_meter` creates the Rate or TokenBucket of a new sensor.
    """

    def __init__(self, name: str, make_meter: Callable[[], M]) -> None:
        self._name = name
        self._make_meter = make_meter
        self._quotas: Mapping[QuotaEntity, Mapping[str, float]] = {}
        self._are_limited = False
        self._sensors: dict[tuple[str, str], Sensor[M]] = {}
        self._cache: dict[tuple[str, str | None], Sensor[M] | None] = {}
        self._sweep_at = _FIRST_SWEEP

    @property
    def are_limited(self) -> bool:
        """Returns whether this quota is configured for any client."""
        return self._are_limited

    @property
    def size(self) -> int:
        return len(self._sensors)

    def update(self, quotas: Mapping[QuotaEntity, Mapping[str, float]]) -> None:
        """Applies new quota limits, of which there may be very many. Keeps the recorded usage."""
        self._quotas = quotas
        self._are_limited = any(self._name in values and entity[0][0] != "ip" for entity, values in quotas.items())
        self._cache.clear()

    def find(self, principal: str, client_id: str | None, now: float) -> Sensor[M] | None:
        """Returns the client's sensor, or None if it has no limit. `principal` has the form type:name."""
        key = principal, client_id
        if key in self._cache:
            return self._cache[key]
        resolved = self._resolve(principal, client_id or "")
        sensor = None
        if resolved is not None:
            sharers, quota = resolved
            sensor = self._sensors.get(sharers) or self._add(sharers, now)
            sensor.limit = quota.limit
        if len(self._cache) >= _MAX_CACHED_CLIENTS:
            self._cache.clear()
        self._cache[key] = sensor
        return sensor

    def quota_of(self, principal: str, client_id: str | None) -> Quota | None:
        """Returns the quota that applies to the client, or None if it has no limit."""
        resolved = self._resolve(principal, client_id or "")
        return None if resolved is None else resolved[1]

    def _resolve(self, principal: str, client_id: str) -> tuple[tuple[str, str], Quota] | None:
        """Returns the sensor key and the quota of the most specific entity that matches the client."""
        user = principal.partition(":")[2]
        both, by_user, by_client = (user, client_id), (user, ""), ("", client_id)
        if not self._are_limited:
            return None
        # In each (user, client id) pair, "" means that the quota entity does not specify that part. None means the
        # default user or default client id.
        for entity, sharers in (
            ((user, client_id), both),
            ((user, None), both),
            ((user, ""), by_user),
            ((None, client_id), both),
            ((None, None), both),
            ((None, ""), by_user),
            (("", client_id), by_client),
            (("", None), by_client),
        ):
            # As in Kafka, the default client id quota does not apply to clients without a client id.
            if client_id or entity[1] is not None:
                limit = self._quotas.get(_entity(*entity), _NOTHING).get(self._name)
                if limit is not None:
                    return sharers, Quota(_entity(*entity), self._name, limit)
        return None

    def _add(self, sharers: tuple[str, str], now: float) -> Sensor[M]:
        if len(self._sensors) >= self._sweep_at:
            self._cache.clear()
            self._sensors = {
                key: sensor for key, sensor in self._sensors.items() if not sensor.meter.is_idle(sensor.limit, now)
            }
            self._sweep_at = max(2 * len(self._sensors), _FIRST_SWEEP)
        sensor = self._sensors[sharers] = Sensor(self._make_meter())
        return sensor


def _entity(user: str | None, client_id: str | None) -> QuotaEntity:
    """Returns the entity's key in the metadata image. Parts that are "" are left out."""
    return tuple(part for part in (("client-id", client_id), ("user", user)) if part[1] != "")
