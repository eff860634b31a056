"""Member checks and acknowledgement handling shared by ShareFetch and ShareAcknowledge (KafkaApis)."""

from collections.abc import Iterable, Sequence
from typing import Protocol

from pykbroker.broker.handlers.authorization import require
from pykbroker.broker.handlers.group_members import require_group
from pykbroker.broker.metadata.features import SHARE_VERSION
from pykbroker.broker.pending import Pending, pause_after
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.broker.share.acknowledge import Acknowledgement, AcknowledgeType
from pykbroker.broker.share.share_session import PartitionKey
from pykbroker.errors import KafkaError, drop_traceback
from pykbroker.ids import Uuid
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode

MAX_MEMBER_ID_LENGTH = 36
RENEW_FROM = 2
WITH_LEADER = (ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.FENCED_LEADER_EPOCH)


class AcknowledgementBatch(Protocol):
    first_offset: int
    last_offset: int
    acknowledge_types: list[int]


class AcknowledgedPartition(Protocol):
    partition_index: int

    @property
    def acknowledgement_batches(self) -> Sequence[AcknowledgementBatch]: ...


class AcknowledgedTopic(Protocol):
    topic_id: Uuid

    @property
    def partitions(self) -> Sequence[AcknowledgedPartition]: ...


def require_member(
    broker: Services, ctx: RequestContext, group_id: str | None, member_id: str | None
) -> tuple[str, str]:
    """Validates and returns (group id, member id).

    Raises KafkaError: UNSUPPORTED_VERSION if share groups are disabled, INVALID_REQUEST, GROUP_AUTHORIZATION_FAILED.
    """
    if not broker.image.features.level(SHARE_VERSION):
        raise KafkaError(ErrorCode.UNSUPPORTED_VERSION)
    if group_id is None:
        raise KafkaError(ErrorCode.INVALID_REQUEST, "Invalid group id in the request.")
    require_group(broker, ctx, group_id)
    if not member_id or len(member_id) > MAX_MEMBER_ID_LENGTH:
        raise KafkaError(ErrorCode.INVALID_REQUEST, "Invalid member id in the request.")
    return group_id, member_id


def connection_of(ctx: RequestContext) -> object:
    """Returns a key that identifies the client's connection among all open ones."""
    return ctx.local_host, ctx.local_port, ctx.client_host, ctx.client_port


class Acknowledging:
    """Applies one request's acknowledgements and collects their results from the persister."""

    def __init__(
        self,
        broker: Services,
        ctx: RequestContext,
        group_id: str,
        member_id: str,
        *,
        knows_renewal: bool,
        is_renew_ack: bool,
    ) -> None:
        self._broker = broker
        self._ctx = ctx
        self._group_id = group_id
        self._member_id = member_id
        self._last_type = AcknowledgeType.RENEW if knows_renewal else AcknowledgeType.REJECT
        self._is_renew_ack = is_renew_ack
        self._errors: dict[PartitionKey, KafkaError] = {}
        self._pending: dict[PartitionKey, Pending[None]] = {}
        self._empty: list[PartitionKey] = []

    async def start(self, topics: Iterable[AcknowledgedTopic]) -> None:
        count = 0
        for topic in topics:
            for partition in topic.partitions:
                count += 1
                await pause_after(count)
                key = (topic.topic_id, partition.partition_index)
                try:
                    self._start(key, partition.acknowledgement_batches)
                except KafkaError as error:
                    # Drop the traceback, because it would form a reference cycle through this stack frame.
                    self._errors[key] = error.with_traceback(None)

    def _start(self, key: PartitionKey, batches: Sequence[AcknowledgementBatch]) -> None:
        topic = self._broker.image.topics.by_id(key[0])
        if topic is None:
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_ID)
        acknowledgements = self._validated(batches)
        require(self._broker, self._ctx, AclOperation.READ, ResourceType.TOPIC, topic.name)
        if key[1] not in topic.partitions:
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        if acknowledgements:
            share = self._broker.share_partitions
            self._pending[key] = share.acknowledge(self._group_id, self._member_id, key, acknowledgements)
        else:
            self._empty.append(key)

    def _validated(self, batches: Sequence[AcknowledgementBatch]) -> list[Acknowledgement]:
        """Validates a partition's acknowledgement batches (Kafka's validateAcknowledgementBatches).

        Raises KafkaError(INVALID_REQUEST).
        """
        before = -1
        acknowledgements = []
        for batch in batches:
            types, count = batch.acknowledge_types, batch.last_offset - batch.first_offset + 1
            is_valid = count > 0 and batch.first_offset >= before and len(types) in {1, count}
            if not is_valid or not all(self._is_allowed(kind) for kind in types):
                raise KafkaError(ErrorCode.INVALID_REQUEST)
            before = batch.last_offset
            acknowledgements.append(Acknowledgement(batch.first_offset, batch.last_offset, types))
        return acknowledgements

    def _is_allowed(self, kind: int) -> bool:
        if kind == AcknowledgeType.RENEW and not self._is_renew_ack:
            return False
        return 0 <= kind <= self._last_type

    async def results(self) -> dict[PartitionKey, KafkaError | None]:
        """Returns each partition's error, or None on success.

        A partition without acknowledgements is listed only if the request acknowledged records in some other partition.
        """
        results: dict[PartitionKey, KafkaError | None] = dict(self._errors)
        for count, (key, pending) in enumerate(self._pending.items(), 1):
            await pause_after(count)
            try:
                await pending.wait()
                results[key] = None
            except KafkaError as error:
                drop_traceback(error)
                results[key] = error
        if self._pending:
            results.update(dict.fromkeys(self._empty))
        return results


def leader_of(broker: Services, key: PartitionKey) -> tuple[int, int]:
    """Returns the partition's (leader id, leader epoch), or -1 for both if unknown."""
    topic = broker.image.topics.by_id(key[0])
    return (-1, -1) if topic is None else broker.replicas.leader_of(topic.name, key[1])
