"""AddOffsetsToTxn (25): adds a group's offsets partition to a transaction. KIP-98, KIP-588."""

from typing import Final

from pykbroker.broker.coordinator.transaction.transaction_metadata import ProducerIdentity
from pykbroker.broker.handlers.authorization import require
from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.add_offsets_to_txn import AddOffsetsToTxnRequest, AddOffsetsToTxnResponse

NEEDS = ("coordinator.services_loop",)
FENCED_FROM: Final = 2  # The first version with PRODUCER_FENCED. Older versions get INVALID_PRODUCER_EPOCH instead.


async def handle(broker: Services, ctx: RequestContext, request: AddOffsetsToTxnRequest) -> AddOffsetsToTxnResponse:
    """Raises KafkaError."""
    require(broker, ctx, AclOperation.WRITE, ResourceType.TRANSACTIONAL_ID, request.transactional_id)
    require(broker, ctx, AclOperation.READ, ResourceType.GROUP, request.group_id)
    partition = TopicPartition(GROUP_METADATA_TOPIC, broker.groups.partition_for(request.group_id))
    producer = ProducerIdentity(request.producer_id, request.producer_epoch)
    await broker.transactions.add_partitions(request.transactional_id, producer, [partition], 0)
    return AddOffsetsToTxnResponse()


def error_response(request: AddOffsetsToTxnRequest, error: KafkaError, version: int) -> AddOffsetsToTxnResponse:
    is_unknown = error.code == ErrorCode.PRODUCER_FENCED and version < FENCED_FROM
    return AddOffsetsToTxnResponse(error_code=ErrorCode.INVALID_PRODUCER_EPOCH if is_unknown else error.code)
