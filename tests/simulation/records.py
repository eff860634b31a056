"""Writes and reads the records of a partition."""

import time
from collections.abc import Sequence
from typing import Any

import trio

from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.protocol.messages.list_offsets import ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic
from pykbroker.protocol.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData
from pykbroker.record.builder import build_batch
from pykbroker.workbench.admin.records.remote_log import _records_of
from tests.simulation.client import NEWEST, TIMEOUT_MS, Client, Rejected
from tests.simulation.ledger import Log

EARLIEST, LATEST = -2, -1
_POLL_SECONDS = 3.0


async def produce(
    client: Client,
    tp: TopicPartition,
    records: Sequence[tuple[bytes, bytes]],
    version: int = NEWEST,
    transactional_id: str | None = None,
    **producer: int,
) -> int:
    """Writes (key, value) pairs as one batch with acks=all, and returns its offset. Raises Rejected."""
    now, codec = time.time_ns() // 1_000_000, client.random.choice((0, 0, 0, 1, 3))
    entries = [(key, value, [], now) for key, value in records]
    batch = bytes(build_batch(entries, codec=codec, is_transactional=bool(transactional_id), **producer))

    def request() -> ProduceRequest:
        topic = TopicProduceData(tp.topic, client.topic_ids[tp.topic], [PartitionProduceData(tp.partition, batch)])
        return ProduceRequest(transactional_id, -1, TIMEOUT_MS, [topic])

    def result(response: Any) -> Any:
        return response.responses[0].partition_responses[0]

    response = await client.to_leader(tp, request, lambda response: result(response).error_code, version)
    return result(response).base_offset


async def list_offset(client: Client, tp: TopicPartition, timestamp: int, *, is_committed: bool = True) -> int:
    def request() -> ListOffsetsRequest:
        wanted = ListOffsetsPartition(tp.partition, client.leaders[tp][1], timestamp)
        return ListOffsetsRequest(-1, int(is_committed), [ListOffsetsTopic(tp.topic, [wanted])])

    def result(response: Any) -> Any:
        return response.topics[0].partitions[0]

    return result(await client.to_leader(tp, request, lambda response: result(response).error_code, 7)).offset


def fetch_request(
    client: Client, tp: TopicPartition, offset: int, max_bytes: int, max_wait_ms: int, *, is_committed: bool = True
) -> FetchRequest:
    wanted = FetchPartition(tp.partition, client.leaders[tp][1], offset, partition_max_bytes=max_bytes)
    topic = FetchTopic(tp.topic, client.topic_ids[tp.topic], [wanted])
    return FetchRequest(max_wait_ms=max_wait_ms, min_bytes=1, isolation_level=int(is_committed), topics=[topic])


def fetch_error(response: Any) -> int:
    return response.error_code or response.responses[0].partitions[0].error_code


def fetched(response: Any, offset: int) -> Log:
    """Returns the committed records of a response to fetch_request()."""
    records, end = _records_of(response.responses[0].partitions[0], offset, 2**62)
    return Log(offset, end, {record.offset: bytes(record.value) for record in records})


async def fetch(
    client: Client,
    tp: TopicPartition,
    offset: int,
    max_bytes: int = 1 << 20,
    max_wait_ms: int = 0,
    version: int = 0,
    *,
    is_committed: bool = True,
) -> Log:
    """Fetches once from the leader, by default as a read_committed consumer. Raises Rejected."""
    version = version or client.random.choice((11, 12, NEWEST))

    def request() -> FetchRequest:
        return fetch_request(client, tp, offset, max_bytes, max_wait_ms, is_committed=is_committed)

    return fetched(await client.to_leader(tp, request, fetch_error, version), offset)


async def read_all(client: Client, tp: TopicPartition, *, is_committed: bool = True) -> Log:
    """Returns the partition's records. For the committed ones, it first waits until no transaction is open."""
    end = await list_offset(client, tp, LATEST, is_committed=False)
    while is_committed and await list_offset(client, tp, LATEST) < end:
        client.note(f"waits for an open transaction in {tp}")
        await trio.sleep(_POLL_SECONDS)
    start = position = await list_offset(client, tp, EARLIEST)
    values: dict[int, bytes] = {}
    while position < end:
        try:
            log = await fetch(client, tp, position, max_wait_ms=500, is_committed=is_committed)
        except Rejected as error:
            if error.code != ErrorCode.OFFSET_OUT_OF_RANGE or await list_offset(client, tp, EARLIEST) <= position:
                raise
            return await read_all(client, tp, is_committed=is_committed)  # retention has deleted a segment
        values |= log.values
        position = log.end
    return Log(start, max(position, end), values)
