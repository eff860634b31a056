"""InitProducerId (22): assigns a producer id and epoch to an idempotent or transactional producer. KIP-98, 360, 939."""

from typing import TYPE_CHECKING, Final

from pykbroker.broker.coordinator.transaction.transaction_metadata import ProducerIdentity
from pykbroker.broker.handlers.authorization import may_cluster, refusal, require
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse

if TYPE_CHECKING:
    from pykbroker.broker.security.authorizer import StandardAuthorizer

FENCED_FROM: Final = 4  # The first version with PRODUCER_FENCED. Older versions get INVALID_PRODUCER_EPOCH instead.


async def handle(broker: Services, ctx: RequestContext, request: InitProducerIdRequest) -> InitProducerIdResponse:
    """Raises KafkaError."""
    if broker.authorizer is not None:
        _check(broker, broker.authorizer, ctx, request)
    has_id, has_epoch = request.producer_id != -1, request.producer_epoch != -1
    if has_id != has_epoch:
        raise KafkaError(ErrorCode.INVALID_REQUEST)
    if request.transactional_id is None:
        return InitProducerIdResponse(producer_id=await broker.producer_ids.next(), producer_epoch=0)
    if ctx.history is not None:
        ctx.history.on_transaction(request.transactional_id)
    identity = await broker.transactions.init_producer_id(
        request.transactional_id,
        request.transaction_timeout_ms,
        ProducerIdentity(request.producer_id, request.producer_epoch) if has_id else None,
        enable_2pc=request.enable2_pc,
        keep_prepared=request.keep_prepared_txn,
    )
    return InitProducerIdResponse(producer_id=identity.producer_id, producer_epoch=identity.epoch)


def _check(
    broker: Services, authorizer: StandardAuthorizer, ctx: RequestContext, request: InitProducerIdRequest
) -> None:
    """Raises KafkaError unless the client is authorized to get a producer id."""
    if request.transactional_id is not None:
        require(broker, ctx, AclOperation.WRITE, ResourceType.TRANSACTIONAL_ID, request.transactional_id)
        if request.enable2_pc:
            require(broker, ctx, AclOperation.TWO_PHASE_COMMIT, ResourceType.TRANSACTIONAL_ID, request.transactional_id)
    elif not (
        may_cluster(broker, ctx, AclOperation.IDEMPOTENT_WRITE)
        or authorizer.authorize_by_resource_type(ctx, AclOperation.WRITE, ResourceType.TOPIC)
    ):
        raise refusal(ResourceType.CLUSTER)


def error_response(request: InitProducerIdRequest, error: KafkaError, version: int) -> InitProducerIdResponse:
    is_unknown = error.code == ErrorCode.PRODUCER_FENCED and version < FENCED_FROM
    code = ErrorCode.INVALID_PRODUCER_EPOCH if is_unknown else error.code
    return InitProducerIdResponse(error_code=code, producer_id=-1, producer_epoch=-1)
