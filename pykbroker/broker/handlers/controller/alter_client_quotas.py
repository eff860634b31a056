"""AlterClientQuotas (49): sets or removes the quotas of users, clients and IP addresses (KIP-546, KIP-612)."""

from functools import partial

from pykbroker.broker.controller.client_quota_control import IP, Alteration, alter_client_quotas, resolvable
from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.handlers.large_messages import free_gradually
from pykbroker.broker.metadata.image import MetadataImage, QuotaEntity
from pykbroker.broker.pending import compute, in_thread, up_to_many
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.messages.alter_client_quotas import (
    AlterClientQuotasRequest,
    AlterClientQuotasResponse,
    AlterClientQuotasResponseEntryData,
    EntityData,
)

CLUSTER_OPERATION = "ALTER_CONFIGS"


async def handle(
    controller: Controller, ctx: RequestContext, request: AlterClientQuotasRequest
) -> AlterClientQuotasResponse:
    count = up_to_many(1 + len(entry.entity) + len(entry.ops) for entry in request.entries)
    alterations, names = await compute(partial(_read, request), count)
    reachable = await in_thread(partial(resolvable, names)) if names else frozenset[str]()
    release = controller.config.release
    allows_infinity = release is not None and not release.is_latest  # Kafka rejects it since 4.4

    def decide(image: MetadataImage) -> ControllerResult[dict[QuotaEntity, KafkaError | None]]:
        result = alter_client_quotas(image, alterations, reachable, allows_infinity=allows_infinity)
        return ControllerResult([], result.response) if request.validate_only else result

    results = await controller.execute_many(decide, count)
    return await compute(partial(_response, results, alterations), count)


def _read(request: AlterClientQuotasRequest) -> tuple[list[Alteration], list[str]]:
    """Returns the requested changes and the host names of their IP entities."""
    alterations = [
        Alteration(_entity(entry.entity), [(op.key, None if op.remove else op.value) for op in entry.ops])
        for entry in request.entries
    ]
    return alterations, [name for entity, _ in alterations if (name := dict(entity).get(IP)) is not None]


def _response(
    results: dict[QuotaEntity, KafkaError | None], alterations: list[Alteration]
) -> AlterClientQuotasResponse:
    """Builds the response. Empties its arguments gradually, because freeing them at once would stall the event loop."""
    response = AlterClientQuotasResponse(entries=[_response_entry(entity, error) for entity, error in results.items()])
    free_gradually(alterations)
    while results:
        results.popitem()
    return response


def error_response(request: AlterClientQuotasRequest, error: KafkaError, version: int) -> AlterClientQuotasResponse:
    """Sets the error on every entry, because the response has no top-level error."""
    return AlterClientQuotasResponse(
        entries=[_response_entry(_entity(entry.entity), error) for entry in request.entries]
    )


def _entity(parts: list[EntityData]) -> QuotaEntity:
    """Returns the entity in its canonical order. If a type is repeated, its last name counts, as in Kafka."""
    return tuple(sorted({part.entity_type: part.entity_name for part in parts}.items()))


def _response_entry(entity: QuotaEntity, error: KafkaError | None) -> AlterClientQuotasResponseEntryData:
    return AlterClientQuotasResponseEntryData(
        error_code=0 if error is None else error.code,
        error_message=None if error is None else error.message,
        entity=[EntityData(*part) for part in entity],
    )
