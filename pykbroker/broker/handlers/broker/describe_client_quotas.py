"""DescribeClientQuotas (48): returns the quotas that match a filter. KIP-546. Kafka: ClientQuotasImage.describe."""

from collections.abc import Callable, Mapping
from functools import partial

from pykbroker.broker.coordinator.group.assignor.java_order import grown_table, java_order, string_hash
from pykbroker.broker.metadata.image import QuotaEntity
from pykbroker.broker.pending import NowOrLater, compute_or_return
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.describe_client_quotas import (
    ComponentData,
    DescribeClientQuotasRequest,
    DescribeClientQuotasResponse,
    EntityData,
    EntryData,
    ValueData,
)

CLUSTER_OPERATION = "DESCRIBE_CONFIGS"

EXACT, DEFAULT, SPECIFIED = range(3)
ENTITY_TYPES = ("ip", "user", "client-id")


def handle(
    broker: Services, ctx: RequestContext, request: DescribeClientQuotasRequest
) -> NowOrLater[DescribeClientQuotasResponse]:
    """Raises KafkaError."""
    _check(request.components)
    quotas = broker.image.client_quotas
    return compute_or_return(partial(_response, quotas, request), len(quotas))


def _response(
    client_quotas: Mapping[QuotaEntity, Mapping[str, float]], request: DescribeClientQuotasRequest
) -> DescribeClientQuotasResponse:
    entities = [entity for entity in client_quotas if _matches(entity, request)]
    entries = []
    for entity in _in_kafka_order(entities, _entity_hash):
        quotas = client_quotas[entity]
        keys = _in_kafka_order(list(quotas), string_hash)
        entries.append(EntryData([EntityData(*part) for part in entity], [ValueData(key, quotas[key]) for key in keys]))
    return DescribeClientQuotasResponse(entries=entries)


def _in_kafka_order[T](keys: list[T], hash_of: Callable[[T], int]) -> list[T]:
    """Returns the order of a HashMap that was copied into the smallest table that holds it.

    Within a bucket, Kafka's order also depends on earlier changes, which is not emulated.
    """
    original = java_order(keys, hash_of, grown_table(len(keys)))
    return java_order(original, hash_of, grown_table(len(keys), 1))


def _entity_hash(entity: QuotaEntity) -> int:
    """Returns Kafka's ClientQuotaEntity.hashCode, unsigned."""
    return (31 + sum(string_hash(kind) ^ string_hash(name or "") for kind, name in entity)) % 2**32


def error_response(
    request: DescribeClientQuotasRequest, error: KafkaError, version: int
) -> DescribeClientQuotasResponse:
    return DescribeClientQuotasResponse(error_code=error.code, error_message=error.message, entries=None)


def _matches(entity: QuotaEntity, request: DescribeClientQuotasRequest) -> bool:
    names = dict(entity)
    if request.strict and len(names) != len(request.components):
        return False
    return all(
        component.entity_type in names
        and (component.match_type == SPECIFIED or names[component.entity_type] == component.match)
        for component in request.components
    )


def _check(components: list[ComponentData]) -> None:
    """Raises KafkaError if a component of the request's filter is invalid."""
    seen: set[str] = set()
    for component in components:
        kind, match = component.entity_type, component.match
        if not kind:
            raise _invalid("Invalid empty entity type.")
        if kind in seen:
            raise _invalid(f"Entity type {kind} cannot appear more than once in the filter.")
        if kind not in ENTITY_TYPES:
            raise KafkaError(ErrorCode.UNSUPPORTED_VERSION, f"Unsupported entity type {kind}")
        if component.match_type == EXACT and match is None:
            raise _invalid("Request specified MATCH_TYPE_EXACT, but set match string to null.")
        if component.match_type in (DEFAULT, SPECIFIED) and match is not None:
            name = "DEFAULT" if component.match_type == DEFAULT else "SPECIFIED"
            raise _invalid(f"Request specified MATCH_TYPE_{name}, but also specified a match string.")
        if not EXACT <= component.match_type <= SPECIFIED:
            raise _invalid(f"Unknown match type {component.match_type}")
        seen.add(kind)
    if "ip" in seen and len(seen) > 1:
        raise _invalid(
            "Invalid entity filter component combination. IP filter component should not be used with user or clientId "
            "filter component."
        )


def _invalid(message: str) -> KafkaError:
    return KafkaError(ErrorCode.INVALID_REQUEST, message)
