"""Repairs the transactions at the start of the only broker that has partitions, as recovery.py decides.

Only a broker that coordinates every transactional id can know that no coordinator has a transaction. A repair that is
lost in another power failure is repeated at the next start.
"""

from functools import partial
from typing import TYPE_CHECKING

import trio

from pykbroker.broker.coordinator.transaction.recovery import OpenTransaction, above, committed_by, marker_for, will_end
from pykbroker.broker.coordinator.transaction.transaction_metadata import ProducerIdentity, TransactionMetadata
from pykbroker.broker.log.producer.entry import NO_TRANSACTION
from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.service import GroupCoordinatorService
    from pykbroker.broker.coordinator.shard import Outcome
    from pykbroker.broker.coordinator.transaction.service import TransactionCoordinatorService
    from pykbroker.broker.coordinator.transaction.transaction_shard import TransactionShard
    from pykbroker.broker.services import Services

LOG = get_logger("pykbroker.coordinator.transaction")


class TransactionRecovery:
    """Create it before the coordinator's shards load. The coordinator changes no transaction until it has finished."""

    def __init__(
        self, broker: Services, transactions: TransactionCoordinatorService, groups: GroupCoordinatorService
    ) -> None:
        self._broker = broker
        self._transactions = transactions
        self._groups = groups
        self._open_producers = {transaction.producer for transaction in self._open()}
        self._committed: set[ProducerIdentity] = set()
        transactions.on_loaded_record = self._note_commit
        transactions.is_recovering = True

    def _note_commit(self, metadata: TransactionMetadata) -> None:
        if (producer := committed_by(metadata)) is not None and producer in self._open_producers:
            self._committed.add(producer)

    def _open(self) -> list[OpenTransaction]:
        return [
            OpenTransaction(
                partition.topic_partition,
                ProducerIdentity(entry.producer_id, entry.epoch),
                entry.first_offset,
                entry.coordinator_epoch,
            )
            for partition in self._broker.replicas.awake()
            for entry in partition.log.producer_state.active()
            if entry.first_offset != NO_TRANSACTION
        ]

    async def run(self) -> None:
        """Waits until the coordinators have loaded their shards, and then repairs."""
        while not self.try_finish():
            await trio.lowlevel.checkpoint()

    def try_finish(self) -> bool:
        """Repairs and returns True, unless a shard that it needs is still loading. Call it after the elections."""
        transactions, runtime = self._transactions, self._transactions.runtime
        if not transactions.is_recovering:
            return True
        if any(map(runtime.is_loading, runtime.partitions())):
            return False
        if self._open_producers and any(map(self._groups.runtime.is_loading, self._groups.runtime.partitions())):
            return False
        topic = self._broker.image.topics.get(TRANSACTION_STATE_TOPIC)
        if topic is not None and all(map(runtime.is_active, topic.partitions)):
            known = {metadata.producer_id: metadata for metadata in transactions.all()}
            self._end_unknown(known)
            self._raise_epochs(known)
        else:
            LOG.warning("Open transactions are not checked, because a part of %s is offline", TRANSACTION_STATE_TOPIC)
        transactions.finish_recovery()
        return True

    def _end_unknown(self, known: dict[int, TransactionMetadata]) -> None:
        for transaction in self._open():
            partition, producer, offset, _ = transaction
            if will_end(metadata := known.get(producer.producer_id), transaction):
                continue
            commit = producer in self._committed
            name = f"producer id {producer.producer_id}" if metadata is None else repr(metadata.transactional_id)
            content = "offset commits" if partition.topic == GROUP_METADATA_TOPIC else "records"
            described = f"the transaction of {name}, whose {content} begin at offset {offset} of {partition}"
            try:
                self._transactions.marker_writer.write(partition, marker_for(transaction, commit=commit))
            except KafkaError as error:
                LOG.warning("Cannot end %s: %s. The next start tries again", described, error)
                continue
            if commit:
                LOG.warning("Committed %s. The partition had lost the marker, as after a power failure", described)
            else:
                LOG.warning("Aborted %s. The coordinator did not know it as open, as after a power failure", described)

    def _raise_epochs(self, known: dict[int, TransactionMetadata]) -> None:
        highest: dict[int, int] = {}
        for partition in self._broker.replicas.awake():
            for entry in partition.log.producer_state.active():
                if (metadata := known.get(entry.producer_id)) is not None and entry.epoch > metadata.epoch:
                    highest[entry.producer_id] = max(entry.epoch, highest.get(entry.producer_id, 0))
        for producer_id, epoch in highest.items():
            raised = above(known[producer_id], epoch, self._broker.clock.wall_ms())
            name = raised.transactional_id
            try:
                self._transactions.runtime.begin(self._transactions.partition_for(name), partial(_store, raised))
            except KafkaError as error:
                LOG.warning("Cannot raise the producer epoch of %r: %s. The next start tries again", name, error)
            else:
                text = "Raised the producer epoch of %r to %d, because a partition was ahead of the coordinator"
                LOG.warning(text, name, raised.epoch)


def _store(metadata: TransactionMetadata, shard: TransactionShard) -> Outcome[None]:
    return shard.store(metadata)
