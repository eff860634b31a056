"""Verifies or adds partitions at remote transaction coordinators (AddPartitionsToTxnManager, KIP-890). Sans-I/O."""

from collections.abc import Collection, Mapping
from typing import TYPE_CHECKING, NamedTuple, cast

from pykbroker.broker.coordinator.broker_queue import BrokerQueue
from pykbroker.broker.coordinator.transaction.transaction_metadata import ProducerIdentity
from pykbroker.broker.pending import Pending
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.add_partitions_to_txn import (
    AddPartitionsToTxnRequest,
    AddPartitionsToTxnResponse,
    AddPartitionsToTxnTopic,
    AddPartitionsToTxnTransaction,
)

if TYPE_CHECKING:
    from pykbroker.protocol.message import Message

# First version of AddPartitionsToTxn for brokers. Clients use older versions.
FIRST_BROKER_VERSION = 4
Errors = Mapping[TopicPartition, int]


class _Entry(NamedTuple):
    broker_id: int
    transactional_id: str
    producer: ProducerIdentity
    partitions: tuple[TopicPartition, ...]
    adds: bool
    pending: Pending[Errors]

    def fail_with(self, code: int) -> None:
        self.pending.try_complete(dict.fromkeys(self.partitions, code))


class AddPartitionsManager(BrokerQueue[_Entry]):
    """Queues AddPartitionsToTxn requests, at most one per transactional id and broker."""

    def __init__(self) -> None:
        super().__init__()
        self._latest: dict[tuple[int, str], _Entry] = {}

    def ask(
        self,
        broker_id: int,
        transactional_id: str,
        producer: ProducerIdentity,
        partitions: Collection[TopicPartition],
        *,
        adds: bool,
    ) -> Pending[Errors]:
        """Returns an error code for each partition that is not in the transaction.

        If `adds` is true, missing partitions are added to the transaction first.
        """
        entry = _Entry(broker_id, transactional_id, producer, tuple(partitions), adds, Pending())
        before = self._latest.get((broker_id, transactional_id))
        if before is not None:
            if before.producer.epoch > producer.epoch:
                entry.fail_with(ErrorCode.INVALID_PRODUCER_EPOCH)
                return entry.pending
            # The new request replaces the queued one. The queued request gets a retriable error if its producer epoch
            # is the same, and INVALID_PRODUCER_EPOCH if its epoch is older.
            is_retry = before.producer.epoch == producer.epoch
            before.fail_with(ErrorCode.NETWORK_EXCEPTION if is_retry else ErrorCode.INVALID_PRODUCER_EPOCH)
        self._latest[broker_id, transactional_id] = entry
        self.put(broker_id, entry)
        return entry.pending

    def choose(self, entries: list[_Entry]) -> tuple[list[_Entry], list[_Entry]]:
        return [entry for entry in entries if not entry.pending.done], []

    def request(self, entries: list[_Entry]) -> tuple[int, int, Message]:
        for entry in entries:
            del self._latest[entry.broker_id, entry.transactional_id]
        transactions = [_transaction(entry) for entry in entries]
        return ApiKey.ADD_PARTITIONS_TO_TXN, FIRST_BROKER_VERSION, AddPartitionsToTxnRequest(transactions=transactions)

    def answer(self, entries: list[_Entry], response: Message) -> None:
        results = cast(AddPartitionsToTxnResponse, response)
        if results.error_code:
            # The client gets INVALID_TXN_STATE instead of an authorization error that concerns only the brokers.
            is_hidden = results.error_code == ErrorCode.CLUSTER_AUTHORIZATION_FAILED
            self._fail_entries(entries, ErrorCode.INVALID_TXN_STATE if is_hidden else results.error_code)
            return
        errors = {
            result.transactional_id: {
                TopicPartition(topic.name, item.partition_index): item.partition_error_code
                for topic in result.topic_results
                for item in topic.results_by_partition
                if item.partition_error_code
            }
            for result in results.results_by_transaction
        }
        for entry in entries:
            if entry.transactional_id in errors:
                entry.pending.try_complete(errors[entry.transactional_id])
            else:
                entry.fail_with(ErrorCode.UNKNOWN_SERVER_ERROR)

    def fail(self, entries: list[_Entry], error: KafkaError) -> None:
        if error.code != ErrorCode.UNSUPPORTED_VERSION:
            self._fail_entries(entries, error.code)
            return
        # The coordinator runs a Kafka version that cannot verify transactions. Report no errors, because producers in
        # such a cluster add their partitions themselves.
        for entry in entries:
            entry.pending.try_complete({})

    def _fail_entries(self, entries: list[_Entry], code: int) -> None:
        for entry in entries:
            entry.fail_with(code)


def _transaction(entry: _Entry) -> AddPartitionsToTxnTransaction:
    topics: dict[str, list[int]] = {}
    for topic, index in entry.partitions:
        topics.setdefault(topic, []).append(index)
    return AddPartitionsToTxnTransaction(
        transactional_id=entry.transactional_id,
        producer_id=entry.producer.producer_id,
        producer_epoch=entry.producer.epoch,
        verify_only=not entry.adds,
        topics=[AddPartitionsToTxnTopic(name=name, partitions=indexes) for name, indexes in topics.items()],
    )
