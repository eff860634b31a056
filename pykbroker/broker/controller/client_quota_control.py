"""Validates changes to user, client and IP quotas and builds their records. Kafka: ClientQuotaControlManager."""

import math
import socket
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from pykbroker.broker.config.definitions import QUOTA_IP, QUOTA_USER_AND_CLIENT, Row
from pykbroker.broker.config.types import DOUBLE, INT, LONG, SHORT, TYPE_NAMES
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.metadata.image import MetadataImage, QuotaEntity
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.persisted.metadata.client_quota_record import ClientQuotaRecord, EntityData

if TYPE_CHECKING:
    from pykbroker.protocol.message import Message

USER, CLIENT_ID, IP = "user", "client-id", "ip"
_TYPES: Final = (USER, CLIENT_ID, IP)
_MAX_VALUES: Final = {SHORT: 2**15 - 1, INT: 2**31 - 1, LONG: 2**63 - 1}
_FRACTION: Final = 1e-6  # largest fractional part tolerated in an integer quota


class Alteration(NamedTuple):
    """The changes for one entity. `quotas` holds (name, value) pairs; a value of None removes the quota."""

    entity: QuotaEntity
    quotas: Sequence[tuple[str, float | None]]


def alter_client_quotas(
    image: MetadataImage,
    alterations: Sequence[Alteration],
    reachable: Collection[str] = (),
    *,
    allows_infinity: bool = True,
) -> ControllerResult[dict[QuotaEntity, KafkaError | None]]:
    """Builds the records for the quota changes. The response has an error for each entity, or None on success.

    `reachable` holds the host names that DNS can resolve.
    """
    records: list[Message] = []
    results: dict[QuotaEntity, KafkaError | None] = {}
    for entity, quotas in alterations:
        names = [name for name, _ in quotas]
        if entity in results:
            results[entity] = _invalid(f"Ignoring duplicate entity {shown(entity)}")
            continue
        if len(set(names)) < len(names):
            repeated = next(name for name, count in Counter(names).items() if count > 1)
            message = f"Duplicate quota key {repeated} not updating quota for this entity {shown(entity)}"
            results[entity] = _invalid(message)
            continue
        error = results[entity] = _validation_error(entity, quotas, reachable, allows_infinity)
        if error is None:
            records += _records(entity, quotas, image.client_quotas.get(entity, {}))
    return ControllerResult(records, results)


def shown(entity: QuotaEntity) -> str:
    return f"ClientQuotaEntity(entries={{{', '.join(f'{kind}={name}' for kind, name in entity)}}})"


def _validation_error(
    entity: QuotaEntity, quotas: Sequence[tuple[str, float | None]], reachable: Collection[str], allows_infinity: bool
) -> KafkaError | None:
    if not entity:
        return _invalid("Invalid empty client quota entity")
    for kind, name in entity:
        if kind not in _TYPES:
            return _invalid(f"Unhandled client quota entity type: {kind}")
        if name == "":
            return _invalid(f"Empty {kind} not supported")
    kinds = dict(entity)
    definitions: Mapping[str, Row] = QUOTA_USER_AND_CLIENT
    if IP in kinds:
        if len(kinds) > 1:
            return _invalid("Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId")
        if kinds[IP] is not None and kinds[IP] not in reachable:
            return _invalid(f"{kinds[IP]} is not a valid IP or resolvable host.")
        definitions = QUOTA_IP
    for name, value in quotas:
        if value is not None and (error := _why_wrong(name, value, definitions, allows_infinity)) is not None:
            return error
    return None


def _why_wrong(name: str, value: float, definitions: Mapping[str, Row], allows_infinity: bool) -> KafkaError | None:
    if name not in definitions:
        return _invalid(f"Invalid configuration key {name}")
    if math.isnan(value) or (math.isinf(value) and not allows_infinity):
        return _invalid(f"Quota {name} must be a finite number")
    if value <= 0:
        return _invalid(f"Quota {name} must be greater than 0")
    kind = definitions[name][0]
    if kind == DOUBLE:
        return None
    if value > float(_MAX_VALUES[kind]):  # a client sends the largest LONG as a double, which rounds it up
        return _invalid(f"Proposed value for {name} is too large for a {TYPE_NAMES[kind]}.")
    return _invalid(f"{name} cannot be a fractional value.") if abs(value % 1) > _FRACTION else None


def resolvable(hosts: Iterable[str]) -> frozenset[str]:
    """Returns the hosts that are IP addresses or resolve to one. Blocks on DNS, so call it in a thread."""
    return frozenset(host for host in hosts if _is_resolvable(host))


def _is_resolvable(host: str) -> bool:
    try:
        socket.getaddrinfo(host, None)
    except (OSError, UnicodeError):
        return False
    return True


def _records(
    entity: QuotaEntity, quotas: Sequence[tuple[str, float | None]], current: Mapping[str, float]
) -> list[Message]:
    """Returns a record for each quota whose value differs from `current`."""
    entries = [EntityData(*part) for part in entity]
    return [
        ClientQuotaRecord(entity=entries, key=name, value=0.0 if value is None else value, remove=value is None)
        for name, value in quotas
        if current.get(name) != value
    ]


def _invalid(message: str) -> KafkaError:
    return KafkaError(ErrorCode.INVALID_REQUEST, message)
