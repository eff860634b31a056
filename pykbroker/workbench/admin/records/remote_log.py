"""Reads a partition through Kafka's protocol: for separate nodes, and for the registry container."""

from collections.abc import Awaitable, Callable
from math import inf
from typing import Any, Final

import trio

from pykbroker.broker.pending import in_thread
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import RETRIABLE, ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.protocol.messages.list_offsets import ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic
from pykbroker.record.batch import crc_is_valid, iterate_batches
from pykbroker.record.control import ControlType, control_type_of
from pykbroker.record.damage import CorruptBatch
from pykbroker.record.reader import BatchRecord, iterate_records
from pykbroker.workbench.state.lag import MAX_SKIPPED_BATCHES, EndSearch
from pykbroker.workbench.state.model import Offsets

Ask = Callable[[Message, int], Awaitable[Any]]  # sends a request to the leader, in the given version at most
_FETCH_VERSION: Final = 12  # the last version that needs no topic id
LIST_VERSION: Final = 7  # later versions only add tiered storage
_FETCH_BYTES: Final = 2**20
_LEADER_TIMEOUT: Final = 2.0  # seconds for a new leader to take over
_RETRY_DELAY: Final = 0.05
_START, END = -2, -1  # timestamps of ListOffsets


class RemoteLog:
    """`committed` leaves out open and aborted transactions. The methods raise KafkaError, and what `ask` raises."""

    def __init__(self, ask: Ask, partition: TopicPartition, *, committed: bool = True) -> None:
        self._ask = ask
        self._topic, self._number = partition
        self._isolation = int(committed)

    async def start(self) -> int:
        return await self._offset(_START, self._isolation)

    async def end(self) -> int:
        """Unlike Fetch, this fails at a follower, and at a new leader whose high watermark still lags."""
        return await self._offset(END, self._isolation)

    async def first_since(self, timestamp: int) -> int:
        """Returns the offset of the first record whose timestamp is at least `timestamp`, or -1."""
        return await self._offset(timestamp, self._isolation)

    async def offsets(self) -> Offsets:
        """A client cannot see the log's end, so `log_end` is the high watermark."""
        start, end = await self.start(), await self.end()
        search = EndSearch(start, end, inf if self._isolation else MAX_SKIPPED_BATCHES)
        while not search.is_done:
            fetched = await self._fetch(search.end - 1, 1)
            aborted = fetched.aborted_transactions or ()
            search.aborted.update(entry.producer_id for entry in aborted if entry.first_offset < search.end)
            search.take(bytes(fetched.records or b""))
        high_watermark = await self._offset(END, 0) if self._isolation else end
        return Offsets(start, high_watermark, search.end, high_watermark)

    async def _offset(self, timestamp: int, isolation: int) -> int:
        topic = ListOffsetsTopic(self._topic, [ListOffsetsPartition(self._number, timestamp=timestamp)])
        deadline = trio.current_time() + _LEADER_TIMEOUT
        while True:
            response = await self._ask(ListOffsetsRequest(-1, isolation, [topic]), LIST_VERSION)
            [result] = response.topics[0].partitions
            if result.error_code not in RETRIABLE or trio.current_time() >= deadline:
                break
            await trio.sleep(_RETRY_DELAY)
        self._check(result.error_code)
        return int(result.offset)

    async def read(self, offset: int, end: int) -> tuple[list[BatchRecord], int]:
        """Returns about a megabyte of the records from `offset` to before `end`, and the offset to continue at."""
        if offset >= end:
            return [], offset
        fetched = await self._fetch(offset, _FETCH_BYTES)
        records, reached = await in_thread(lambda: _records_of(fetched, offset, end))
        if reached == offset:
            raise KafkaError(ErrorCode.OFFSET_NOT_AVAILABLE, f"the broker returned no record at offset {offset}")
        return records, reached

    async def producer_at(self, offset: int) -> int | None:
        """Returns the producer id of the batch at `offset`, or None if compaction has left no batch from there on."""
        data = bytes((await self._fetch(offset, 1)).records or b"")
        return next((header.producer_id for header, _ in iterate_batches(data)), None)

    async def _fetch(self, offset: int, max_bytes: int) -> Any:
        wanted = FetchPartition(self._number, fetch_offset=offset, partition_max_bytes=max_bytes)
        request = FetchRequest(isolation_level=self._isolation, topics=[FetchTopic(self._topic, partitions=[wanted])])
        response = await self._ask(request, _FETCH_VERSION)
        self._check(response.error_code)
        if not response.responses:
            self._check(ErrorCode.THROTTLING_QUOTA_EXCEEDED)
        [fetched] = response.responses[0].partitions
        self._check(fetched.error_code)
        return fetched

    def _check(self, code: int) -> None:
        if code:
            raise KafkaError(ErrorCode(code), f"the leader of {self._topic}-{self._number} has rejected the request")


def _records_of(fetched: Any, offset: int, end: int) -> tuple[list[BatchRecord], int]:
    data, records, reached = bytes(fetched.records or b""), [], offset
    upcoming = sorted(fetched.aborted_transactions or (), key=lambda transaction: -transaction.first_offset)
    aborted: set[int] = set()  # producer ids
    for header, at in iterate_batches(data):
        if not crc_is_valid(data, at, header):
            if reached > offset:
                break  # the next read begins with this batch
            raise CorruptBatch(
                f"the leader's batch at offset {header.base_offset} is damaged: run `pykbroker check-dir`"
            )
        while upcoming and upcoming[-1].first_offset < header.next_offset:
            aborted.add(upcoming.pop().producer_id)
        if header.is_control:
            if any(control_type_of(marker.key) == ControlType.ABORT for marker in iterate_records(data, at)):
                aborted.discard(header.producer_id)
        elif not (header.is_transactional and header.producer_id in aborted):
            records += [record for record in iterate_records(data, at) if offset <= record.offset < end]
        reached = max(reached, header.next_offset)
    return records, min(reached, end)
