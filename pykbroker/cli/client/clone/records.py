"""Reads the last committed records of each partition, without a group.

A partition that cannot be read gets a note. Failure or ClientError is raised only if the whole source fails.
"""

import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing
from functools import partial
from itertools import chain

from pykbroker.cli.client.clone import cluster
from pykbroker.cli.client.clone.notes import Notes
from pykbroker.cli.client.clone.retrying import ask_each, cause_of, is_temporary, kind_of, may_pass
from pykbroker.cli.client.connection import Kafka, is_denial
from pykbroker.cli.client.reader import Reader
from pykbroker.cli.client.records.last import starts_of_last
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.workbench.client.consumer import MAX_POLL_RECORDS
from pykbroker.workbench.client.errors import BrokerError, ClientError, ConnectionFailed
from pykbroker.workbench.client.offsets import END, START, Offsets, list_offsets_at
from pykbroker.workbench.client.reader import Jump
from pykbroker.workbench.client.topic_watch import Change, Layout
from pykbroker.workbench.serde.record import Record
from pykbroker.workbench.state.model import Topic

_ISOLATION = "read_committed"
_DELETED = "the topic was deleted during the clone"
_SHORT_TIMEOUT = 2.0  # seconds; enough for a leader to move

_Outcomes = Iterator[tuple[TopicPartition, int | ClientError]]


class RecordSource:
    """Reads the source's partitions. Offsets that have failed are not read again, so they cost only one timeout."""

    def __init__(self, kafka: Kafka, notes: Notes) -> None:
        self._kafka, self._notes = kafka, notes
        self._timeout = kafka.stall_timeout
        self._failed: set[TopicPartition] = set()

    def ranges(self, topics: list[Topic]) -> tuple[Offsets, Offsets]:
        """Returns the first offset and the last stable offset of each partition that has both."""
        partitions = [TopicPartition(topic.name, number) for topic in topics for number in topic.partitions]
        # The high watermarks come first, so that new records do not look like an open transaction.
        watermarks, failures = self._ask(partitions, partial(self._offsets, END, "read_uncommitted"))
        if (
            failures
            and not watermarks
            and not any(error.is_retriable or is_denial(error) for error in failures.values())
        ):
            raise failures[min(failures)]  # the source rejects the request as such
        ends, _ = self._ask(watermarks, partial(self._offsets, END, _ISOLATION))
        blocked = (key.topic for key, end in ends.items() if end < watermarks[key])
        self._notes.add_each(
            "left out", "the records from the start of an open transaction on", blocked, by_design=True
        )
        firsts, _ = self._ask(ends, partial(self._offsets, START, "read_uncommitted"))
        return firsts, {key: ends[key] for key in sorted(firsts)}

    def starts_of_last(self, firsts: Offsets, ends: Offsets, count: int) -> Offsets:
        """Returns the offsets from which each partition of `ends` has `count` records, or all if it has fewer."""
        # A gap gets its note when the records are copied, because it may be before the start.
        read = partial(self._read, on_progress=lambda _: None, gaps=Notes())
        return starts_of_last(count, firsts, ends, lambda *span: chain.from_iterable(read(*span)), self._failed)

    def read(self, starts: Offsets, ends: Offsets, on_progress: Callable[[int], None]) -> Iterator[list[Record]]:
        """Yields each poll of the partitions in `ends`. Calls `on_progress` with the number of offsets passed."""
        return self._read(starts, ends, on_progress, self._notes)

    def _read(
        self, starts: Offsets, ends: Offsets, on_progress: Callable[[int], None], gaps: Notes
    ) -> Iterator[list[Record]]:
        # The reader would wait for its whole timeout for a topic that has been deleted or a broker that has stopped.
        led, _ = self._ask((key for key, end in ends.items() if starts[key] < end), self._connected)
        if led:
            with closing(_TolerantReader(self._kafka, ends, self._give_up, gaps)) as reader:
                reader.assign({key: starts[key] for key in led})
                while not reader.is_done:
                    yield reader.poll()
                    on_progress(reader.passed)

    def _ask(
        self, partitions: Iterable[TopicPartition], ask_leader: Callable[[int, list[TopicPartition]], _Outcomes]
    ) -> tuple[Offsets, dict[TopicPartition, ClientError]]:
        """Calls `ask_leader` for each leader's partitions, and gives up those whose error lasts."""
        results, failures = ask_each(self._kafka, partitions, partial(self._by_leader, ask_leader), self._timeout)
        for partition, error in failures.items():
            self._give_up(partition, error)
        if any(map(is_temporary, failures.values())):  # a broker that is down must not cost a timeout at each step
            self._timeout = min(self._timeout, _SHORT_TIMEOUT)
        return results, failures

    def _by_leader(
        self, ask_leader: Callable[[int, list[TopicPartition]], _Outcomes], partitions: list[TopicPartition]
    ) -> _Outcomes:
        layouts = {
            name: entry if isinstance(entry, ClientError) else Layout.of(entry)
            for name, entry in cluster.described(self._kafka, {topic for topic, _ in partitions})
        }
        led = defaultdict(list)
        for key in partitions:
            layout = layouts.get(key.topic, BrokerError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))
            if isinstance(layout, ClientError):
                yield key, layout
            elif key.partition in layout.leaders:
                led[layout.leaders[key.partition]].append(key)
            else:
                yield key, BrokerError(ErrorCode.LEADER_NOT_AVAILABLE)
        for leader, own in led.items():
            try:
                yield from ask_leader(leader, own)
            except (BrokerError, ConnectionFailed) as error:
                yield from dict.fromkeys(own, error).items()

    def _offsets(self, timestamp: int, isolation: str, leader: int, partitions: list[TopicPartition]) -> _Outcomes:
        for key, entry in list_offsets_at(self._kafka, leader, partitions, timestamp, isolation):
            code = entry.error_code or (ErrorCode.OFFSET_OUT_OF_RANGE if entry.offset < 0 else ErrorCode.NONE)
            yield key, BrokerError(code) if code else entry.offset

    def _connected(self, leader: int, partitions: list[TopicPartition]) -> _Outcomes:
        self._kafka.connection(leader).close_if_lost()
        self._kafka.connection(leader)
        yield from dict.fromkeys(partitions, leader).items()

    def _give_up(self, partition: TopicPartition, cause: ClientError | str) -> None:
        self._failed.add(partition)
        if isinstance(cause, str):
            self._notes.add("left out", f"some or all records ({cause})", partition.topic)
        elif is_denial(cause):
            self._notes.add(kind_of(cause), f"records ({cause_of(cause)})", partition.topic)
        elif cause.code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
            self._give_up(partition, _DELETED)
        elif cause.code in (None, ErrorCode.LEADER_NOT_AVAILABLE):
            name = f"{partition.topic}-{partition.partition}"
            self._notes.add("left out", "the records of partitions without a reachable leader", name)
        else:
            self._give_up(partition, cause_of(cause))


class _TolerantReader(Reader):
    """Continues with the other partitions if one fails, which it reports to `give_up`. `gaps` gets skipped offsets."""

    def __init__(
        self, kafka: Kafka, ends: Offsets, give_up: Callable[[TopicPartition, ClientError | str], None], gaps: Notes
    ) -> None:
        super().__init__(kafka, ends, _ISOLATION)
        self._give_up, self._gaps = give_up, gaps
        self._unfinished: set[TopicPartition] = set()  # before the current poll
        self._failing_since: dict[tuple[TopicPartition, int], float] = {}  # by partition and position

    def poll(self, limit: int = MAX_POLL_RECORDS) -> list[Record]:
        self._unfinished = set(self._reader.unfinished)
        return super().poll(limit)

    def _drop(self, partition: TopicPartition, cause: ClientError | str) -> None:
        if partition in self._reader.positions:
            self._reader.skip_to_end(partition)
        if partition in self._unfinished:
            self._give_up(partition, cause)

    def _time_out(self, partitions: list[TopicPartition]) -> None:
        self._client.fetch_metadata([])  # raises if the source is gone
        for partition in partitions:
            self._drop(partition, f"timed out: {self._why_stalled(partition)}")

    def _fail(self, partition: TopicPartition, error: ClientError) -> None:
        if partition in self._unfinished:
            now = time.monotonic()
            since = self._failing_since.setdefault((partition, self._reader.positions[partition]), now)
            if error.is_retriable or not may_pass(error, now - since):  # the client has retried a retriable error
                self._drop(partition, error)

    def _skip_batch(self, partition: TopicPartition, _error: ClientError) -> None:
        self._gaps.add("left out", "some records (batches that are damaged or cannot be decoded)", partition.topic)

    def _report_jump(self, jump: Jump) -> None:
        if jump.new > jump.old:
            self._gaps.add("left out", "some records (deleted during the clone)", jump.partition.topic)
        else:
            self._drop(jump.partition, "truncated during the clone")

    def _follow(self, topic: str, change: Change, _layout: Layout) -> None:
        if change is not Change.GROWN:
            for partition in self._chosen:
                if partition.topic == topic:
                    self._drop(partition, _DELETED)
