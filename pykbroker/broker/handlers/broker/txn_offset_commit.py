"""TxnOffsetCommit (28): stores offsets that take effect when the transaction commits. KIP-98, 447, 890, 1319.

Kafka: KafkaApis.handleTxnOffsetCommitRequest, GroupCoordinatorService.commitTransactionalOffsets.
"""

from typing import Final

from pykbroker.broker.coordinator.errors import client_error, error_for_client
from pykbroker.broker.coordinator.transaction.transaction_metadata import ProducerIdentity
from pykbroker.broker.handlers.authorization import may, require
from pykbroker.broker.handlers.large_messages import in_pieces, require_one_batch, with_entries
from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC
from pykbroker.broker.pending import give_way
from pykbroker.broker.replica.transaction.admission import Admissions, txn_offset_commit_support
from pykbroker.broker.replica.transaction.guard import Verification
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.txn_offset_commit import (
    TxnOffsetCommitRequest,
    TxnOffsetCommitRequestTopic,
    TxnOffsetCommitResponse,
    TxnOffsetCommitResponsePartition,
    TxnOffsetCommitResponseTopic,
)
from pykbroker.protocol.sentinels import NO_SEQUENCE

NEEDS = ("coordinator.services_loop",)
# The first version that may get COORDINATOR_LOAD_IN_PROGRESS. Older clients crash on that error.
LOAD_IN_PROGRESS_FROM: Final = 2

FIRST_VERSION_WITH_TOPIC_IDS: Final = 6

Rows = dict[str | Uuid, TxnOffsetCommitResponseTopic]


async def handle(broker: Services, ctx: RequestContext, request: TxnOffsetCommitRequest) -> TxnOffsetCommitResponse:
    """Yields to other tasks between the pieces of a large commit, but stores it in one batch. Raises KafkaError."""
    entries: Rows = {}
    pieces = []
    for index, piece in enumerate(in_pieces(request, request.topics)):
        if index:
            await give_way()
        piece.topics = _known_topics(broker, ctx, piece, entries)
        if piece.topics:
            pieces.append(piece)
    try:
        if pieces:
            _merge(entries, await _commit(broker, ctx, pieces))
    except KafkaError as error:
        code = error.code
        if code == ErrorCode.COORDINATOR_LOAD_IN_PROGRESS and ctx.api_version < LOAD_IN_PROGRESS_FROM:
            code = ErrorCode.COORDINATOR_NOT_AVAILABLE
        for index, piece in enumerate(pieces):
            if index:
                await give_way()
            _merge(entries, _failed(piece.topics, code))
    return TxnOffsetCommitResponse(topics=list(entries.values()))


def _known_topics(
    broker: Services, ctx: RequestContext, request: TxnOffsetCommitRequest, entries: Rows
) -> list[TxnOffsetCommitRequestTopic]:
    """Returns what the client may commit, and adds an error to `entries` for the rest. Raises KafkaError."""
    require(broker, ctx, AclOperation.WRITE, ResourceType.TRANSACTIONAL_ID, request.transactional_id)
    require(broker, ctx, AclOperation.READ, ResourceType.GROUP, request.group_id)
    use_ids = ctx.api_version >= FIRST_VERSION_WITH_TOPIC_IDS
    known = []
    topics = broker.image.topics
    for topic in request.topics:
        image = topics.by_id(topic.topic_id) if use_ids else topics.get(topic.name)
        if image is not None or not use_ids:
            name = topic.name if image is None else image.name
            if not may(broker, ctx, AclOperation.READ, ResourceType.TOPIC, name):
                _merge(entries, _failed([topic], ErrorCode.TOPIC_AUTHORIZATION_FAILED))
                continue
        if image is None:
            code = ErrorCode.UNKNOWN_TOPIC_ID if use_ids else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
            _merge(entries, _failed([topic], code))
            continue
        missing = [partition for partition in topic.partitions if partition.partition_index not in image.partitions]
        if missing:
            unknown = TxnOffsetCommitRequestTopic(name=image.name, topic_id=image.id, partitions=missing)
            _merge(entries, _failed([unknown], ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))
        existing = [partition for partition in topic.partitions if partition.partition_index in image.partitions]
        if existing:
            known.append(TxnOffsetCommitRequestTopic(name=image.name, topic_id=image.id, partitions=existing))
    return known


def error_response(request: TxnOffsetCommitRequest, error: KafkaError, version: int) -> TxnOffsetCommitResponse:
    return TxnOffsetCommitResponse(topics=_failed(request.topics, error.code))


async def _commit(
    broker: Services, ctx: RequestContext, pieces: list[TxnOffsetCommitRequest]
) -> list[TxnOffsetCommitResponseTopic]:
    """Stores all pieces or none. Raises KafkaError."""
    request = pieces[0]
    if len(pieces) > 1:
        request = with_entries(request, topics=[topic for piece in pieces for topic in piece.topics])
    if not request.group_id:
        raise KafkaError(ErrorCode.INVALID_GROUP_ID)
    guard = await _admitted(broker, ctx, request)
    try:
        await require_one_batch(broker, request.group_id, pieces)
    except KafkaError as error:
        raise error_for_client(error) from error
    return (await broker.groups.txn_offset_commit(ctx, request, guard)).topics


async def _admitted(broker: Services, ctx: RequestContext, request: TxnOffsetCommitRequest) -> Verification | None:
    """Verifies that the group's offsets partition is in the transaction. Raises KafkaError if it is not."""
    partition = TopicPartition(GROUP_METADATA_TOPIC, broker.groups.partition_for(request.group_id))
    admissions = Admissions(
        broker.replicas,
        broker.transactions,
        broker.config,
        broker.clock,
        request.transactional_id,
        ProducerIdentity(request.producer_id, request.producer_epoch),
        txn_offset_commit_support(ctx.api_version),
    )
    admission = (await admissions.of({partition: NO_SEQUENCE}))[partition]
    if admission.error:
        raise KafkaError(client_error(admission.error))
    return admission.guard


def _failed(topics: list[TxnOffsetCommitRequestTopic], code: int) -> list[TxnOffsetCommitResponseTopic]:
    return [
        TxnOffsetCommitResponseTopic(
            name=topic.name,
            topic_id=topic.topic_id,
            partitions=[
                TxnOffsetCommitResponsePartition(partition_index=partition.partition_index, error_code=code)
                for partition in topic.partitions
            ],
        )
        for topic in topics
    ]


def _merge(entries: Rows, topics: list[TxnOffsetCommitResponseTopic]) -> None:
    """Merges `topics` into `entries`, so that each topic appears only once in the response."""
    for topic in topics:
        existing = entries.setdefault(topic.name or topic.topic_id, topic)
        if existing is not topic:
            existing.partitions.extend(topic.partitions)
