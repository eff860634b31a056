"""Verifies the transactional batches of a Produce request. (ReplicaManager.handleProduceAppend)"""

from typing import TYPE_CHECKING, Final

from pykbroker.broker.coordinator.transaction.transaction_metadata import ProducerIdentity
from pykbroker.broker.replica.produce_checks import check_one_batch, transactional_header
from pykbroker.broker.replica.transaction.admission import Admission, Admissions, produce_support
from pykbroker.broker.replica.transaction.verifications import check_verified, forget_verification
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.replica.partition import Partition
    from pykbroker.broker.request import RequestContext
    from pykbroker.broker.services import Services
    from pykbroker.protocol.fast_produce import ProduceQuery, Records, Topics
    from pykbroker.record.batch import BatchHeader

# Coordinator errors that are reported as NOT_ENOUGH_REPLICAS, so that producers retry them.
_RETRIABLE: Final = frozenset(
    (
        ErrorCode.NETWORK_EXCEPTION,
        ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode.COORDINATOR_NOT_AVAILABLE,
        ErrorCode.NOT_COORDINATOR,
    )
)


class NotAdmitted(KafkaError):
    """The transaction could not be verified. The message, if any, is sent to the client."""


class TransactionalProduce:
    __slots__ = ("_admissions", "_bumps_epochs")

    def __init__(self, admissions: dict[TopicPartition, Admission], bumps_epochs: bool) -> None:
        self._admissions = admissions
        self._bumps_epochs = bumps_epochs

    @classmethod
    async def admitted(
        cls, broker: Services, ctx: RequestContext, request: ProduceQuery, topics: Topics
    ) -> TransactionalProduce:
        """Verifies the request's transactional batches.

        Raises KafkaError INVALID_PRODUCER_ID_MAPPING if they come from more than one producer.
        """
        support = produce_support(ctx.api_version)
        headers = _transactional_headers(broker, ctx, topics)
        producers = {ProducerIdentity(header.producer_id, header.producer_epoch) for header in headers.values()}
        if len(producers) > 1:
            raise KafkaError(
                ErrorCode.INVALID_PRODUCER_ID_MAPPING, "Transactional records contained more than one producer ID"
            )
        if not headers or request.transactional_id is None:
            return cls({}, support.adds_partitions)
        config = broker.config
        max_duration = min(config.add_partitions_to_txn_retry_backoff_max_ms, config.request_timeout_ms)
        admissions = Admissions(
            broker.replicas,
            broker.transactions,
            config,
            broker.clock,
            request.transactional_id,
            producers.pop(),
            support,
            retries=max_duration // config.add_partitions_to_txn_retry_backoff_ms if support.adds_partitions else 0,
        )
        return cls(
            await admissions.of({tp: header.base_sequence for tp, header in headers.items()}), support.adds_partitions
        )

    def check(self, name: str, index: int, records: Records, partition: Partition | None) -> None:
        """Raises KafkaError if the partition's batch failed the verification or must not be appended."""
        admission = self._admissions.get(TopicPartition(name, index))
        if admission is None:
            return
        if admission.error:
            raise self._rejection(admission.error)
        header = transactional_header(records)
        if partition is not None and header is not None:
            check_verified(partition, header, admission.guard)

    def _rejection(self, code: int) -> NotAdmitted:
        name = ErrorCode(code).name
        if code == ErrorCode.INVALID_TXN_STATE:
            return NotAdmitted(code, "Partition was not added to the transaction")
        if code in _RETRIABLE or (code == ErrorCode.CONCURRENT_TRANSACTIONS and not self._bumps_epochs):
            return NotAdmitted(
                ErrorCode.NOT_ENOUGH_REPLICAS,
                f"Unable to verify the partition has been added to the transaction. Underlying error: {name}",
            )
        return NotAdmitted(code)

    def on_append(self, partition: Partition, records: Records) -> None:
        """Removes the producer's verification guard, because its transaction is now open in this partition."""
        header = transactional_header(records)
        if header is not None:
            forget_verification(partition, header.producer_id)


def _transactional_headers(
    broker: Services, ctx: RequestContext, topics: Topics
) -> dict[TopicPartition, BatchHeader]:
    """Returns the headers of the valid transactional batches for existing partitions."""
    headers = {}
    for topic, entries in topics:
        name = broker.replicas.name_of(topic) if isinstance(topic, Uuid) else topic
        for index, records in entries:
            if name is None or not broker.replicas.knows(name, index) or not _is_valid(records, ctx.api_version):
                continue
            header = transactional_header(records)
            if header is not None:
                headers[TopicPartition(name, index)] = header
    return headers


def _is_valid(records: Records, version: int) -> bool:
    try:
        check_one_batch(records, version)
    except KafkaError:
        return False
    return True
