"""A share fetch that waits until enough records are available, then acquires them for its member.

(DelayedShareFetch, ShareFetchUtils)
"""

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from random import Random
from typing import NamedTuple

from pykbroker.broker.pending import Pending, Turn, compute, long_poll
from pykbroker.broker.replica.fetch.fetch_read import FetchParams, read_partition, report_damage
from pykbroker.broker.replica.fetch.fetched_partition import FetchedPartition, FetchEntry
from pykbroker.broker.share.acquire import AcquireRequest, acquire
from pykbroker.broker.share.fetched_records import read_records
from pykbroker.broker.share.led_partition import LedPartition
from pykbroker.broker.share.share_partition_manager import SharePartitionManager
from pykbroker.broker.share.share_session import PartitionKey
from pykbroker.broker.share.start_offset import move_to_log_start
from pykbroker.errors import KafkaError, drop_traceback
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.share_fetch import PartitionData
from pykbroker.protocol.sentinels import NO_LEADER_EPOCH

LOG = get_logger("pykbroker.share")
_CONSUMER = -1
FEW = 100  # Reading this many partitions takes about a millisecond. A fetch with more partitions yields to other tasks.
_random = Random()  # picks the partition that gets the remainder of max.bytes

PartitionResults = dict[PartitionKey, PartitionData]


class ShareFetchParams(NamedTuple):
    """Limits of one request, sizes in bytes."""

    group_id: str
    member_id: str
    min_bytes: int
    max_bytes: int
    max_records: int
    batch_size: int
    is_record_limit: bool
    isolation_level: int


class _Read(NamedTuple):
    led: LedPartition
    offset: int
    fetched: FetchedPartition | KafkaError


class DelayedShareFetch:
    """One share fetch. `rows` holds its share partitions in serving order, and `errors` the unavailable partitions.

    `is_wanted` returns whether the member's share session is still current. If it is not, no records are acquired,
    because they would not be released when the session ends.
    """

    def __init__(
        self,
        manager: SharePartitionManager,
        params: ShareFetchParams,
        entries: Mapping[PartitionKey, LedPartition],
        errors: Mapping[PartitionKey, KafkaError],
        is_wanted: Callable[[], bool],
    ) -> None:
        self._manager = manager
        self._params = params
        self._entries = entries
        self._errors = errors
        self._is_wanted = is_wanted
        self._fetch_params = FetchParams(
            _CONSUMER, params.isolation_level, params.min_bytes, params.max_bytes, only_leader=True
        )
        self._changed: Pending[None] = Pending()

    def wake(self) -> None:
        self._changed.try_complete(None)

    async def run(self, deadline: float | None) -> PartitionResults:
        """Returns the partitions' results. Waits until `deadline` (clock.monotonic seconds), or not at all if None."""
        if self._params.max_records == 0 or self._params.max_bytes == 0 or not self._entries:
            return self._with_errors({})
        if len(self._entries) > FEW:
            partitions = await self._run_many(deadline)
            return await compute(partial(self._with_errors, partitions), len(self._entries) + len(self._errors))
        results = self._try()
        if results is None and deadline is not None:
            results = await self._wait(deadline)
        if results is None:
            results = self._acquire(self._read()) if self._is_wanted() else {}
        return self._with_errors(results)

    async def _wait(self, deadline: float) -> PartitionResults | None:
        """Waits for enough records and acquires them. Returns None on timeout, shutdown or the end of the session."""
        with self._listening():
            while not self._manager.is_closing:
                self._changed = Pending()
                if not await long_poll(self._changed, deadline, self._needs_one_byte) or not self._is_wanted():
                    return None
                results = self._try()
                if results is not None:
                    return results
            return None

    def _needs_one_byte(self) -> bool:
        """Returns whether any record would end the wait. A fetch that is still waiting is then empty."""
        return self._params.min_bytes <= 1

    @contextmanager
    def _listening(self) -> Iterator[None]:
        shares = [led.share for led in self._entries.values()]
        for share in shares:
            share.waiters.add(self)
        try:
            yield
        finally:
            for share in shares:
                share.waiters.discard(self)

    def _try(self) -> PartitionResults | None:
        """Acquires and returns records if enough are available, else returns None."""
        reads = self._read()
        return self._acquire(reads) if reads and self._is_enough(reads) else None

    def _is_enough(self, reads: list[_Read]) -> bool:
        size = 0
        for read in reads:
            if isinstance(read.fetched, KafkaError) or read.fetched.must_respond:
                return True
            size += read.fetched.size
        return size >= self._params.min_bytes

    # -- fetches of many partitions

    async def _run_many(self, deadline: float | None) -> PartitionResults:
        """Runs a fetch of many partitions, yielding to other tasks in between.

        Because those tasks may change the partitions, the fetch registers as a waiter before it reads. It also reads
        each partition again just before acquiring records.
        """
        if deadline is not None:
            with self._listening():
                while not self._manager.is_closing:
                    self._changed = Pending()
                    if await self._has_enough() or self._manager.clock.monotonic() >= deadline:
                        break
                    if not await long_poll(self._changed, deadline, self._needs_one_byte):
                        break
        return await self._take_in_turns()

    async def _has_enough(self) -> bool:
        size = 0

        def is_enough(read: _Read) -> bool:
            nonlocal size
            size += _size(read)
            return self._is_enough([read]) or size >= self._params.min_bytes

        return await self._read_in_turns(is_enough)

    async def _take_in_turns(self) -> PartitionResults:
        results: PartitionResults = {}
        count = 0

        def take(read: _Read) -> bool:
            nonlocal count
            if not self._is_wanted():
                results.clear()
                return True
            topic = read.led.share.key.partition
            results[topic.topic_id, topic.partition], acquired = self._take(read, self._params.max_records - count)
            count += acquired
            return False

        await self._read_in_turns(take)
        return results

    async def _read_in_turns(self, use: Callable[[_Read], bool]) -> bool:
        """Reads the partitions, yielding to other tasks in between, and passes each read to `use`.

        Stops and returns True as soon as `use` returns True.
        """
        turn = Turn(self._manager.clock.monotonic)
        entries = []
        for led in self._entries.values():
            if turn.is_over:
                await turn.pass_on()
            if _can_acquire(led):
                entries.append(led)
        left = self._params.max_bytes
        min_one_batch = True
        for led, share in zip(entries, _shares_of(left, len(entries)), strict=True):
            if turn.is_over:
                await turn.pass_on()
            # Check again, because another fetch may have acquired this partition's records meanwhile.
            if not _can_acquire(led):
                continue
            read = self._read_partition(led, share, left, min_one_batch)
            min_one_batch = min_one_batch and not _size(read)
            left = max(0, left - _size(read))
            if use(read):
                return True
        return False

    # -- reading

    def _read(self) -> list[_Read]:
        """Reads each partition with acquirable records, with an equal part of max.bytes (PartitionMaxBytesStrategy)."""
        entries = [led for led in self._entries.values() if _can_acquire(led)]
        left = self._params.max_bytes
        min_one_batch = True
        reads = []
        for led, share in zip(entries, _shares_of(left, len(entries)), strict=True):
            read = self._read_partition(led, share, left, min_one_batch)
            if isinstance(read.fetched, FetchedPartition) and read.fetched.size:
                min_one_batch = False
                left = max(0, left - read.fetched.size)
            reads.append(read)
        return reads

    def _read_partition(self, led: LedPartition, max_bytes: int, left: int, min_one_batch: bool) -> _Read:
        offset = led.share.next_fetch_offset()
        topic = led.share.key.partition
        entry = FetchEntry(topic.topic, topic.partition, NO_LEADER_EPOCH, offset, NO_LEADER_EPOCH, max_bytes)
        try:
            return _Read(led, offset, read_partition(led.partition, entry, self._fetch_params, left, min_one_batch))
        except KafkaError as error:
            drop_traceback(error)
            return _Read(led, offset, error)

    # -- acquiring

    def _acquire(self, reads: list[_Read]) -> PartitionResults:
        results: PartitionResults = {}
        count = 0
        for read in reads:
            topic = read.led.share.key.partition
            results[topic.topic_id, topic.partition], acquired = self._take(read, self._params.max_records - count)
            count += acquired
        return results

    def _take(self, read: _Read, max_records: int) -> tuple[PartitionData, int]:
        """Returns the partition's response entry and the number of records acquired."""
        led, offset, fetched = read
        if isinstance(fetched, KafkaError):
            return self._error_entry(led, fetched), 0
        return self._give_out(led, offset, fetched, max_records)

    def _error_entry(self, led: LedPartition, error: KafkaError) -> PartitionData:
        """Returns the entry for a failed read. If the records were deleted, skips them and reports no error."""
        index = led.share.key.partition.partition
        if error.code != ErrorCode.OFFSET_OUT_OF_RANGE:
            return PartitionData(partition_index=index, error_code=error.code)
        move_to_log_start(led.share, led.partition.log.log_start_offset)
        return PartitionData(partition_index=index)

    def _give_out(
        self, led: LedPartition, offset: int, fetched: FetchedPartition, max_records: int
    ) -> tuple[PartitionData, int]:
        """Acquires records, and returns the response entry and their count.

        A read error affects only this partition, whereas Kafka fails every partition of the request.
        """
        params, share = self._params, led.share
        data = PartitionData(partition_index=share.key.partition.partition)
        if max_records <= 0 or not fetched.size:
            return data, 0
        try:
            records = read_records(fetched.regions, max(share.end_offset, offset), max_records, fetched.aborted or ())
        except OSError as error:
            data.error_code = led.partition.log.storage_error(error).code
            return data, 0
        except KafkaError as error:
            LOG.warning("Records of %s from offset %d on cannot be read: %s", share.key.partition, offset, error)
            report_damage(led.partition.log, offset)
            data.error_code = error.code
            return data, 0
        if (damaged := records.first_damaged()) is not None:
            report_damage(led.partition.log, max(offset, damaged.base_offset))
        request = AcquireRequest(params.member_id, max_records, params.batch_size, params.is_record_limit, offset)
        acquired, count = acquire(share, request, records, self._manager.clock.monotonic())
        if acquired:
            data.acquired_records = acquired
            data.records = records.slice(acquired)
            self._manager.check_lock_deadlines(led)
        return data, count

    def _with_errors(self, results: PartitionResults) -> PartitionResults:
        failures = {key: led.failure for key, led in self._entries.items() if led.failure is not None}
        for key, error in {**self._errors, **failures}.items():
            results[key] = PartitionData(partition_index=key[1], error_code=error.code)
        return results


def _size(read: _Read) -> int:
    return 0 if isinstance(read.fetched, KafkaError) else read.fetched.size


def _can_acquire(led: LedPartition) -> bool:
    return led.share.is_active and led.share.can_acquire()


def _shares_of(size: int, count: int) -> list[int]:
    """Splits `size` into `count` nearly equal parts. The remainder is assigned at random."""
    if not count:
        return []
    part, rest = divmod(size, count)
    if part:
        parts = [part] * count
        parts[_random.randrange(count)] += rest
        return parts
    first = _random.randrange(count)
    return [int((index - first) % count < rest) for index in range(count)]
