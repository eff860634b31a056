"""Runs a broker in this process as `pykbroker serve` does, and sends it the requests of clients."""

from collections import Counter
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from typing import Any

import trio

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.node.advanceable_clock import AdvanceableClock
from pykbroker.broker.node.broker import Broker
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.add_offsets_to_txn import AddOffsetsToTxnRequest
from pykbroker.protocol.messages.add_partitions_to_txn import AddPartitionsToTxnRequest, AddPartitionsToTxnTopic
from pykbroker.protocol.messages.end_txn import EndTxnRequest
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.init_producer_id import InitProducerIdRequest
from pykbroker.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from pykbroker.protocol.messages.offset_fetch import OffsetFetchRequest
from pykbroker.protocol.messages.txn_offset_commit import (
    TxnOffsetCommitRequest,
    TxnOffsetCommitRequestPartition,
    TxnOffsetCommitRequestTopic,
)
from pykbroker.record.batch import iterate_batches
from pykbroker.record.builder import build_batch
from pykbroker.workbench.admin.local.assembly import assemble
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.local.nodes import Nodes
from pykbroker.workbench.admin.local.options import Options
from pykbroker.workbench.admin.records.remote_log import RemoteLog
from pykbroker.workbench.admin.records.sending import produce_request
from tests.crash.broker.disk import Disk
from tests.support.requests.transactions import LATER
from tests.support.waiting import advancing_while_idle

SETTINGS = {
    "listeners": "PLAINTEXT://127.0.0.1:0",
    "offsets.topic.num.partitions": "2",
    "transaction.state.log.num.partitions": "2",
    "offsets.topic.segment.bytes": "3000",
    "transaction.state.log.segment.bytes": "3000",
    "group.coordinator.append.linger.ms": "0",
    "log.index.size.max.bytes": "1024",
    "log.index.interval.bytes": "100",
}
FLUSH_EACH = {"log.flush.interval.messages": "1"}
_MAX_RETRIES = 200


class Rejected(Exception):
    """The broker has responded with an error."""


def _check(code: int) -> None:
    if code:
        raise Rejected(ErrorCode(code).name)


class Client:
    """Sends requests through the broker's dispatcher. The methods raise Rejected."""

    def __init__(self, cluster: LocalCluster) -> None:
        node = cluster.nodes.any()
        self.cluster, self.broker, self.ask = cluster, node.broker, node.client.ask

    async def until_ready(self, request: Message, version: int) -> Any:
        """Repeats a request with a top-level error code while the coordinator is not ready, as clients do."""
        for _ in range(_MAX_RETRIES):
            if (response := await self.ask(request, version)).error_code not in LATER:
                break
            await trio.sleep(0.001)
        _check(response.error_code)
        return response

    async def find_coordinators(self) -> None:
        for key_type in (0, 1):
            await self.until_ready(FindCoordinatorRequest(key="any", key_type=key_type), 3)

    async def produce(
        self, tp: TopicPartition, value: bytes, version: int = 9, transactional_id: str | None = None, **fields: Any
    ) -> None:
        batch = build_batch([(None, value, [], self.broker.clock.wall_ms())], **fields)
        request = produce_request(*tp, bytes(batch))
        request.transactional_id = transactional_id
        _check((await self.ask(request, version)).responses[0].partition_responses[0].error_code)

    async def end(self, tp: TopicPartition, *, committed: bool = False) -> int:
        return await RemoteLog(self.ask, tp, committed=committed).end()

    async def read(self, tp: TopicPartition) -> list[bytes]:
        """Returns the values that a read_committed consumer gets."""
        log, offset, values = RemoteLog(self.ask, tp), 0, []
        end = await log.end()
        while offset < end and await log.producer_at(offset) is not None:  # a hole can be at the end
            records, offset = await log.read(offset, end)
            values += [bytes(record.value) for record in records]
        return values

    async def missing_offsets(self, tp: TopicPartition) -> int:
        """Returns how many offsets before the end belong to no batch."""
        offset, missing, end = 0, 0, await self.end(tp)
        while offset < end:
            wanted = FetchPartition(tp.partition, fetch_offset=offset, partition_max_bytes=2**20)
            response = await self.ask(FetchRequest(topics=[FetchTopic(tp.topic, partitions=[wanted])]), 12)
            if not (headers := [header for header, _ in iterate_batches(response.responses[0].partitions[0].records)]):
                return missing + end - offset
            for header in headers:
                missing, offset = missing + header.base_offset - offset, header.next_offset
        return missing

    async def commit(self, group: str, tp: TopicPartition, offset: int) -> None:
        topic = OffsetCommitRequestTopic(tp.topic, partitions=[OffsetCommitRequestPartition(tp.partition, offset)])
        response = await self.ask(OffsetCommitRequest(group_id=group, topics=[topic]), 8)
        _check(response.topics[0].partitions[0].error_code)

    async def committed(self, group: str) -> dict[TopicPartition, int]:
        response = await self.until_ready(OffsetFetchRequest(group_id=group, topics=None, require_stable=True), 7)
        offsets = {}
        for topic in response.topics:
            for entry in topic.partitions:
                _check(entry.error_code)
                offsets[TopicPartition(topic.name, entry.partition_index)] = entry.committed_offset
        return offsets

    async def new_producer_id(self) -> int:
        return int((await self.until_ready(InitProducerIdRequest(transactional_id=None), 4)).producer_id)

    async def why(self) -> list[Any]:
        await self.broker.why.sweep()
        return self.broker.why.open_events()


class Producer:
    """A transactional producer. With `is_v2`, each transaction has its own epoch (KIP-890)."""

    def __init__(self, client: Client, name: str, *, is_v2: bool = True) -> None:
        self.client, self.name, self.is_v2 = client, name, is_v2
        self.id = self.epoch = -1
        self._sequences: Counter[TopicPartition] = Counter()

    async def init(self) -> Producer:
        request = InitProducerIdRequest(transactional_id=self.name, transaction_timeout_ms=600_000)
        self._adopt(await self.client.until_ready(request, 4))
        return self

    def _adopt(self, response: Any) -> None:
        self.id, self.epoch = response.producer_id, response.producer_epoch
        self._sequences.clear()

    async def send(self, tp: TopicPartition, value: bytes) -> None:
        if not self.is_v2:
            request = AddPartitionsToTxnRequest(
                v3_and_below_transactional_id=self.name,
                v3_and_below_producer_id=self.id,
                v3_and_below_producer_epoch=self.epoch,
                v3_and_below_topics=[AddPartitionsToTxnTopic(tp.topic, [tp.partition])],
            )
            [topic] = (await self.client.ask(request, 3)).results_by_topic_v3_and_below
            _check(topic.results_by_partition[0].partition_error_code)
        fields = {"producer_id": self.id, "producer_epoch": self.epoch, "base_sequence": self._sequences[tp]}
        await self.client.produce(tp, value, 12 if self.is_v2 else 9, self.name, is_transactional=True, **fields)
        self._sequences[tp] += 1

    async def send_offset(self, group: str, tp: TopicPartition, offset: int) -> None:
        own = {"transactional_id": self.name, "producer_id": self.id, "producer_epoch": self.epoch, "group_id": group}
        if not self.is_v2:
            await self.client.until_ready(AddOffsetsToTxnRequest(**own), 3)
        entry = TxnOffsetCommitRequestPartition(partition_index=tp.partition, committed_offset=offset)
        request = TxnOffsetCommitRequest(**own, topics=[TxnOffsetCommitRequestTopic(tp.topic, partitions=[entry])])
        _check((await self.client.ask(request, 5 if self.is_v2 else 3)).topics[0].partitions[0].error_code)

    async def end(self, *, commit: bool) -> None:
        request = EndTxnRequest(self.name, self.id, self.epoch, commit)
        response = await self.client.until_ready(request, 5 if self.is_v2 else 3)
        if self.is_v2:
            self._adopt(response)


@asynccontextmanager
async def running(disk: Disk, settings: Mapping[str, str] = {}) -> AsyncIterator[Client]:
    """Yields a client of a broker on `disk`, and kills the broker afterwards."""
    config = BrokerConfig({**SETTINGS, "log.dirs": str(disk.root), **settings})
    broker, scope, ports, ready = Broker(config, files=disk), trio.CancelScope(), [], trio.Event()

    def on_ready(_: str, port: int) -> None:
        ports.append(port)
        ready.set()

    with advancing_while_idle():
        async with trio.open_nursery() as nursery:
            nursery.start_soon(broker.run, on_ready)
            await ready.wait()
            nodes, clock = Nodes(Options(), has_test=False), AdvanceableClock()
            cluster = assemble(Options(), nodes, clock, nursery)
            cluster.has_persistent_data = True
            nodes.adopt(nursery, clock, broker, config, "127.0.0.1", ports[0], scope)
            yield Client(cluster)
            nursery.cancel_scope.cancel()
