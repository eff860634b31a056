"""AddPartitionsToTxn (24): adds partitions to a transaction. From v4, brokers send it for batches of transactions.

KIP-98, KIP-588, KIP-890. If one partition does not exist, none of that transaction's partitions is added.
"""

from collections.abc import Iterable, Mapping
from functools import partial
from typing import Final

from pykbroker.broker.coordinator.transaction.transaction_metadata import EPOCH_BUMP, ProducerIdentity
from pykbroker.broker.handlers.authorization import denied_names, require, require_cluster
from pykbroker.broker.metadata.topic_names import is_internal
from pykbroker.broker.metadata.topics import TopicsImage
from pykbroker.broker.pending import Turn, compute
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.add_partitions_to_txn import (
    AddPartitionsToTxnPartitionResult,
    AddPartitionsToTxnRequest,
    AddPartitionsToTxnResponse,
    AddPartitionsToTxnResult,
    AddPartitionsToTxnTopicResult,
    AddPartitionsToTxnTransaction,
)

NEEDS = ("coordinator.services_loop",)
FENCED_FROM: Final = 2  # The first version with PRODUCER_FENCED. Older versions get INVALID_PRODUCER_EPOCH instead.
BATCHED_FROM: Final = 4

Errors = Mapping[TopicPartition, int]


async def handle(
    broker: Services, ctx: RequestContext, request: AddPartitionsToTxnRequest
) -> AddPartitionsToTxnResponse:
    """Raises KafkaError."""
    if ctx.api_version >= BATCHED_FROM:
        require_cluster(broker, ctx, AclOperation.CLUSTER_ACTION)
    results = []
    turn = Turn(broker.clock.monotonic)
    for transaction in _transactions(request, ctx.api_version):
        errors = await _add(broker, ctx, transaction)
        topics = await compute(partial(_topics, transaction, errors), _size(transaction))
        results.append(AddPartitionsToTxnResult(transaction.transactional_id, topics))
        if turn.is_over:
            await turn.pass_on()
    return _response(results, ctx.api_version)


def error_response(request: AddPartitionsToTxnRequest, error: KafkaError, version: int) -> AddPartitionsToTxnResponse:
    if version >= BATCHED_FROM:
        return AddPartitionsToTxnResponse(error_code=error.code)
    (transaction,) = _transactions(request, version)
    errors = dict.fromkeys(_partitions(transaction), error.code)
    return _response([AddPartitionsToTxnResult("", _topics(transaction, errors))], version)


async def _add(broker: Services, ctx: RequestContext, transaction: AddPartitionsToTxnTransaction) -> Errors:
    """Adds the partitions to the transaction. Returns an error for each one that was not added. Raises KafkaError."""
    version = ctx.api_version
    hidden: frozenset[str] = frozenset()
    if version < BATCHED_FROM:
        require(broker, ctx, AclOperation.WRITE, ResourceType.TRANSACTIONAL_ID, transaction.transactional_id)
        hidden = await _unauthorized_topics(broker, ctx, transaction)
    check = partial(_check_partitions, transaction, broker.image.topics, hidden)
    partitions, errors = await compute(check, _size(transaction))
    if errors:
        return errors
    producer = ProducerIdentity(transaction.producer_id, transaction.producer_epoch)
    coordinator = broker.transactions
    try:
        if transaction.verify_only:
            missing = await coordinator.missing_partitions(transaction.transactional_id, producer, partitions)
            return await compute(partial(_all, missing, ErrorCode.TRANSACTION_ABORTABLE), len(missing))
        client_version = EPOCH_BUMP if version >= BATCHED_FROM else 0
        await coordinator.add_partitions(transaction.transactional_id, producer, partitions, client_version)
    except KafkaError as error:
        is_unknown = error.code == ErrorCode.PRODUCER_FENCED and version < FENCED_FROM
        code = ErrorCode.INVALID_PRODUCER_EPOCH if is_unknown else error.code
        return await compute(partial(_all, partitions, code), len(partitions))
    return {}


async def _unauthorized_topics(
    broker: Services, ctx: RequestContext, transaction: AddPartitionsToTxnTransaction
) -> frozenset[str]:
    """Returns the topics that the client may not write to. Internal topics are always denied."""
    names = [topic.name for topic in transaction.topics]
    others = (name for name in names if not is_internal(name))
    rejected = await denied_names(broker, ctx, AclOperation.WRITE, ResourceType.TOPIC, others)
    return frozenset((*rejected, *filter(is_internal, names)))


def _check_partitions(
    transaction: AddPartitionsToTxnTransaction, topics: TopicsImage, hidden: frozenset[str]
) -> tuple[list[TopicPartition], Errors]:
    """Returns the transaction's partitions and their errors. If any is unknown or denied, all of them get an error."""
    partitions = _partitions(transaction)
    errors = {tp: ErrorCode.TOPIC_AUTHORIZATION_FAILED for tp in partitions if tp.topic in hidden}
    for tp in partitions:
        if tp not in errors and topics.partition(*tp) is None:
            errors[tp] = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    if not errors:
        return partitions, {}
    return partitions, dict.fromkeys(partitions, ErrorCode.OPERATION_NOT_ATTEMPTED) | errors


def _all(partitions: Iterable[TopicPartition], code: int) -> Errors:
    return dict.fromkeys(partitions, code)


def _size(transaction: AddPartitionsToTxnTransaction) -> int:
    return sum(len(topic.partitions) for topic in transaction.topics)


def _transactions(request: AddPartitionsToTxnRequest, version: int) -> list[AddPartitionsToTxnTransaction]:
    if version >= BATCHED_FROM:
        return request.transactions
    return [
        AddPartitionsToTxnTransaction(
            transactional_id=request.v3_and_below_transactional_id,
            producer_id=request.v3_and_below_producer_id,
            producer_epoch=request.v3_and_below_producer_epoch,
            topics=request.v3_and_below_topics,
        )
    ]


def _partitions(transaction: AddPartitionsToTxnTransaction) -> list[TopicPartition]:
    return [TopicPartition(topic.name, index) for topic in transaction.topics for index in topic.partitions]


def _topics(transaction: AddPartitionsToTxnTransaction, errors: Errors) -> list[AddPartitionsToTxnTopicResult]:
    return [
        AddPartitionsToTxnTopicResult(
            topic.name,
            [
                AddPartitionsToTxnPartitionResult(index, errors.get(TopicPartition(topic.name, index), ErrorCode.NONE))
                for index in topic.partitions
            ],
        )
        for topic in transaction.topics
    ]


def _response(results: list[AddPartitionsToTxnResult], version: int) -> AddPartitionsToTxnResponse:
    if version >= BATCHED_FROM:
        return AddPartitionsToTxnResponse(results_by_transaction=results)
    return AddPartitionsToTxnResponse(results_by_topic_v3_and_below=results[0].topic_results)
