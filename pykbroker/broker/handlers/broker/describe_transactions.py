"""DescribeTransactions (65): state of transactional ids. KIP-664."""

from operator import attrgetter

from pykbroker.broker.coordinator.transaction.transaction_metadata import STATE_NAMES
from pykbroker.broker.handlers.authorization import require, split
from pykbroker.broker.pending import pause_after
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.messages.describe_transactions import (
    DescribeTransactionsRequest,
    DescribeTransactionsResponse,
    TopicData,
    TransactionState,
)

NEEDS = ("coordinator.services_loop",)


async def handle(
    broker: Services, ctx: RequestContext, request: DescribeTransactionsRequest
) -> DescribeTransactionsResponse:
    response = DescribeTransactionsResponse()
    for transactional_id in request.transactional_ids:
        response.transaction_states.append(await _describe(broker, ctx, transactional_id))
        await pause_after(len(response.transaction_states))
    return response


def error_response(
    request: DescribeTransactionsRequest, error: KafkaError, version: int
) -> DescribeTransactionsResponse:
    return DescribeTransactionsResponse(
        transaction_states=[
            TransactionState(transactional_id=transactional_id, error_code=error.code)
            for transactional_id in request.transactional_ids
        ]
    )


async def _describe(broker: Services, ctx: RequestContext, transactional_id: str) -> TransactionState:
    entry = TransactionState(transactional_id=transactional_id)
    try:
        require(broker, ctx, AclOperation.DESCRIBE, ResourceType.TRANSACTIONAL_ID, transactional_id)
        metadata = broker.transactions.describe(transactional_id)
    except KafkaError as error:
        entry.error_code = error.code
        return entry
    entry.transaction_state = STATE_NAMES[metadata.state]
    entry.transaction_timeout_ms = metadata.timeout_ms
    entry.transaction_start_time_ms = metadata.start_timestamp
    entry.producer_id, entry.producer_epoch = metadata.identity
    topics: dict[str, TopicData] = {}
    for topic, partition in sorted(metadata.partitions):
        topics.setdefault(topic, TopicData(topic=topic)).partitions.append(partition)
    entry.topics, _ = await split(
        broker, ctx, AclOperation.DESCRIBE, ResourceType.TOPIC, topics.values(), attrgetter("topic")
    )
    return entry
