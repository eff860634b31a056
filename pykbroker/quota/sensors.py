"""Whose a quota is, and who shares it. Kafka: ClientQuotaManager.DefaultQuotaCallback, SensorAccess."""

from collections.abc import Callable, Mapping
from typing import Final, Generic, Protocol, TypeVar

from pykbroker.metadata.image import QuotaEntity

_MAX_CACHED_CLIENTS: Final = 10_000  # clients whose quota is looked up once
_FIRST_SWEEP: Final = 1000  # sensors
_NOTHING: Final[Mapping[str, float]] = {}


class Meter(Protocol):
    """Rate or TokenBucket."""

    def is_idle(self, limit: float, now: float) -> bool: ...


M = TypeVar("M", bound=Meter)


class Sensor(Generic[M]):
    """What those have used who share one quota."""

    __slots__ = ("limit", "meter")

    def __init__(self, meter: M) -> None:
        self.meter = meter
        self.limit = 0.0


class Sensors(Generic[M]):
    """`name` is the quota's; `make_meter` makes what measures its use."""

    def __init__(self, name: str, make_meter: Callable[[], M]) -> None:
        self._name = name
        self._make_meter = make_meter
        self._quotas: Mapping[QuotaEntity, Mapping[str, float]] = {}
        self._are_limited = False
        self._sensors: dict[tuple[str, str], Sensor[M]] = {}
        self._found: dict[tuple[str, str | None], Sensor[M] | None] = {}
        self._sweep_at = _FIRST_SWEEP

    @property
    def are_limited(self) -> bool:
        """Whether anybody has this quota."""
        return self._are_limited

    @property
    def size(self) -> int:
        """How many are remembered."""
        return len(self._sensors)

    def update(self, quotas: Mapping[QuotaEntity, Mapping[str, float]]) -> None:
        """Other quotas; what was used is not forgotten. There may be very many."""
        self._quotas = quotas
        self._are_limited = any(self._name in values and entity[0][0] != "ip" for entity, values in quotas.items())
        self._found.clear()

    def find(self, principal: str, client_id: str | None, now: float) -> Sensor[M] | None:
        """None: this client may use as much as it likes. `principal` is type:name."""
        who = principal, client_id
        if who in self._found:
            return self._found[who]
        found = self._resolve(principal.partition(":")[2], client_id or "")
        sensor = None
        if found is not None:
            sharers, limit = found
            sensor = self._sensors.get(sharers) or self._add(sharers, now)
            sensor.limit = limit
        if len(self._found) >= _MAX_CACHED_CLIENTS:
            self._found.clear()
        self._found[who] = sensor
        return sensor

    def _resolve(self, user: str, client_id: str) -> tuple[tuple[str, str], float] | None:
        """Who shares the quota with this client, and the limit: that of the most special entity."""
        both, by_user, by_client = (user, client_id), (user, ""), ("", client_id)
        if not self._are_limited:
            return None
        # "": whoever it is, None: those without a quota of their own.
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
            # As in Kafka the default of clients is not for those that give no id.
            if client_id or entity[1] is not None:
                limit = self._quotas.get(_entity(*entity), _NOTHING).get(self._name)
                if limit is not None:
                    return sharers, limit
        return None

    def _add(self, sharers: tuple[str, str], now: float) -> Sensor[M]:
        if len(self._sensors) >= self._sweep_at:
            self._found.clear()
            self._sensors = {
                who: sensor for who, sensor in self._sensors.items() if not sensor.meter.is_idle(sensor.limit, now)
            }
            self._sweep_at = max(2 * len(self._sensors), _FIRST_SWEEP)
        sensor = self._sensors[sharers] = Sensor(self._make_meter())
        return sensor


def _entity(user: str | None, client_id: str | None) -> QuotaEntity:
    """As in the metadata; "" is no part of it."""
    return tuple(part for part in (("client-id", client_id), ("user", user)) if part[1] != "")
