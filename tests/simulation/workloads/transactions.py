"""Transactional producers, with and without transactions v2 (KIP-890). Some commit, some abort, and some crash."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

import trio

from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.add_offsets_to_txn import AddOffsetsToTxnRequest
from pykbroker.protocol.messages.add_partitions_to_txn import AddPartitionsToTxnRequest, AddPartitionsToTxnTopic
from pykbroker.protocol.messages.end_txn import EndTxnRequest
from pykbroker.protocol.messages.init_producer_id import InitProducerIdRequest
from pykbroker.protocol.messages.txn_offset_commit import (
    TxnOffsetCommitRequest,
    TxnOffsetCommitRequestPartition,
    TxnOffsetCommitRequestTopic,
)
from tests.simulation.client import GROUP, NEWEST, TRANSACTION, ErrorOf, Rejected, top_level
from tests.simulation.producer import Producer
from tests.simulation.workloads.workload import Workload
from tests.simulation.world import TRANSACTION_VERSION

if TYPE_CHECKING:
    from tests.simulation.simulation import Simulation

# The errors of a producer whose transaction has timed out, or whose epoch a late InitProducerId has bumped.
_FENCED = (
    ErrorCode.INVALID_PRODUCER_EPOCH,
    ErrorCode.PRODUCER_FENCED,
    ErrorCode.INVALID_TXN_STATE,
    ErrorCode.TRANSACTION_ABORTABLE,
    ErrorCode.INVALID_PRODUCER_ID_MAPPING,
)


class TransactionalProducer(Producer):
    def __init__(self, simulation: Simulation, name: str) -> None:
        super().__init__(simulation, name)
        random = self.client.random
        self.transactional_id = name
        self.is_v2 = simulation.world.levels.get(TRANSACTION_VERSION, 0) >= 2 and random.random() < 0.6
        self.produce_version = NEWEST if self.is_v2 else random.choice((9, 11))
        self.needs_init = True
        self._timeout = random.choice((8, 60))
        self._late_inits = self._late_requests = 0  # requests to coordinators that may still arrive
        self._added: set[TopicPartition] = set()
        self._last_offsets: dict[TopicPartition, int] = {}
        self._previous_batch: tuple[TopicPartition, int] | None = None  # in the partition of the latest send()

    async def _to_coordinator(self, request: Message, version: int, error_of: ErrorOf = top_level) -> Any:
        with self._counting_late_requests():
            return await self.client.to_coordinator(TRANSACTION, self.name, request, error_of, version)

    @contextmanager
    def _counting_late_requests(self) -> Iterator[None]:
        unanswered = self.client.unanswered
        yield
        self._late_requests += self.client.unanswered - unanswered

    async def init(self) -> TransactionalProducer:
        """Starts a new incarnation, which ends the transaction of the previous one."""
        unanswered = self.client.unanswered
        self._adopt(await self._to_coordinator(InitProducerIdRequest(self.name, self._timeout * 1000), 4))
        self._late_inits += self.client.unanswered - unanswered
        self.client.note(f"has the id {self.id} and the epoch {self.epoch}")
        self.needs_init = False
        return self

    def _adopt(self, response: Any) -> None:
        self.id, self.epoch = response.producer_id, response.producer_epoch
        self.sequences.clear()
        self._last_offsets.clear()

    @contextmanager
    def transacting(self) -> Iterator[None]:
        """Runs a transaction. Unless the block calls end() successfully, the producer needs init() afterwards."""
        began, late_requests = trio.current_time(), self._late_requests
        self.transaction, self.needs_init = self._simulation.ledger.begin(self.name), True
        self._added.clear()
        try:
            yield
        except Rejected as error:
            has_timed_out = trio.current_time() - began >= self._timeout
            if error.code in _FENCED and (has_timed_out or self._late_inits):
                self._late_inits -= not has_timed_out
            elif error.code != ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER or not self._may_be_forgotten():
                raise
            self.client.note(f"must give up {self.transaction.name}: {error}")
        # Before v2, a late EndTxn can end the next transaction, also in Kafka (KAFKA-17754). A new epoch prevents that.
        self.needs_init |= not self.is_v2 and self._late_requests > late_requests

    def _may_be_forgotten(self) -> bool:
        """A replica does not know the sequence of a deleted batch. The producer then needs a new epoch (KIP-360)."""
        return self._previous_batch is not None and self._simulation.ledger.may_be_deleted(*self._previous_batch)

    async def add_and_send(self, tp: TopicPartition, texts: list[bytes] | tuple[()] = ()) -> None:
        if not self.is_v2 and tp not in self._added:
            topics = [AddPartitionsToTxnTopic(tp.topic, [tp.partition])]
            await self._to_coordinator(
                AddPartitionsToTxnRequest([], self.name, self.id, self.epoch, topics),
                3,
                lambda response: response.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code,
            )
            self._added.add(tp)
        self._previous_batch = (tp, self._last_offsets[tp]) if tp in self._last_offsets else None
        self._last_offsets[tp] = (await self.send(tp, texts))[-1].offset

    async def send_offset(self, group: str, tp: TopicPartition, offset: int) -> None:
        if not self.is_v2:
            await self._to_coordinator(AddOffsetsToTxnRequest(self.name, self.id, self.epoch, group), 3)
        topic = TxnOffsetCommitRequestTopic(
            tp.topic, partitions=[TxnOffsetCommitRequestPartition(tp.partition, offset)]
        )
        request = TxnOffsetCommitRequest(self.name, group, self.id, self.epoch, topics=[topic])
        version = 5 if self.is_v2 else 3
        with self._counting_late_requests():
            await self.client.to_coordinator(
                GROUP, group, request, lambda response: response.topics[0].partitions[0].error_code, version
            )

    async def end(self, *, commits: bool) -> None:
        self.transaction.may_commit = commits
        request = EndTxnRequest(self.name, self.id, self.epoch, commits)
        response = await self._to_coordinator(request, 5 if self.is_v2 else 3)
        self.transaction.is_committed |= commits
        self._simulation.counts["committed transactions"] += commits
        self.client.note(f"has {'committed' if commits else 'aborted'} {self.transaction.name}")
        self.needs_init = False
        if self.is_v2:
            self._adopt(response)


class TransactionalProducers(Workload):
    async def run(self) -> None:
        async with trio.open_nursery() as nursery:
            for number in range(self.random.randint(1, 3)):
                nursery.start_soon(self._produce, TransactionalProducer(self.simulation, f"transactional-{number}"))

    async def _produce(self, producer: TransactionalProducer) -> None:
        """A producer that has crashed at the end stays away, so that its transaction must time out."""
        crashes = self.random.choice((0, 0.1))
        while await self.pause():
            if producer.needs_init:
                await producer.init()
            lifetime = self.random.expovariate(1 / 0.05) if self.random.random() < crashes else float("inf")
            with producer.transacting(), trio.move_on_after(lifetime):
                for _ in range(self.random.randint(1, 3)):
                    await producer.add_and_send(self.any_partition())
                await producer.end(commits=self.random.random() < 0.75)
