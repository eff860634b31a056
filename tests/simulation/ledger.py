"""Records what clients have written and read, and compares that with what the logs finally contain. No I/O."""

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import Enum
from itertools import count
from typing import NamedTuple

from pykbroker.ids import TopicPartition


class Cleanup(Enum):
    NONE = "only DeleteRecords removes records"
    RETENTION = "old segments are deleted"
    COMPACTION = "only the last record of each key must stay"


@dataclass(eq=False)
class Transaction:
    name: str
    may_commit: bool = False  # the client has sent its commit
    is_committed: bool = False  # the commit was acknowledged, or a read_committed consumer has seen a record
    writes: list[Write] = field(default_factory=list, repr=False)


@dataclass(eq=False)
class Write:
    tp: TopicPartition
    key: bytes
    value: bytes
    producer: str
    number: int  # increases in the order of sending
    transaction: Transaction | None
    offset: int | None = None  # known once it is acknowledged or read

    def __str__(self) -> str:
        within = f" in {self.transaction.name}" if self.transaction else ""
        return f"record {self.number} of {self.producer}{within} (offset {self.offset} of {self.tp})"


class Log(NamedTuple):
    """The committed values of a partition by offset, from `start` to before `end`."""

    start: int
    end: int
    values: dict[int, bytes]


class Ledger:
    """The methods that compare yield a sentence for each anomaly."""

    def __init__(self) -> None:
        self.cleanup: dict[str, Cleanup] = {}
        self.deleted_before: dict[TopicPartition, int] = defaultdict(int)  # these records may be gone
        self.purged_before: dict[TopicPartition, int] = defaultdict(int)  # these must be gone
        self.transactions: list[Transaction] = []
        self._writes: dict[bytes, Write] = {}
        self._by_offset: dict[TopicPartition, dict[int, Write]] = defaultdict(dict)
        self._reads: dict[TopicPartition, list[Log]] = defaultdict(list)
        self._numbers = count()

    def begin(self, producer: str) -> Transaction:
        self.transactions.append(Transaction(f"transaction {len(self.transactions)} of {producer}"))
        return self.transactions[-1]

    def new_write(
        self, tp: TopicPartition, producer: str, key: bytes, text: bytes, transaction: Transaction | None
    ) -> Write:
        """Returns a record with a unique value that ends in `text`."""
        number = next(self._numbers)
        write = Write(tp, key, b"%d:%s" % (number, text), producer, number, transaction)
        self._writes[write.value] = write
        if transaction is not None:
            transaction.writes.append(write)
        return write

    def may_be_deleted(self, tp: TopicPartition, offset: int) -> bool:
        return self.cleanup[tp.topic] is Cleanup.RETENTION or offset < self.deleted_before[tp]

    def place(self, write: Write, offset: int) -> Iterator[str]:
        """Records that the write was acknowledged or read at `offset`."""
        if write.offset not in (None, offset):
            yield f"doubled: {write} is also at offset {offset}"
        write.offset = offset
        if (other := self._by_offset[write.tp].setdefault(offset, write)) is not write:
            yield f"lost: {other} was replaced by {write}"

    def read(self, tp: TopicPartition, log: Log) -> Iterator[str]:
        """Records what a read_committed consumer has received."""
        self._reads[tp].append(log)
        for offset, value in log.values.items():
            if (write := self._writes.get(value)) is None or write.tp != tp:
                yield f"invented: no client wrote {value!r}, which is at offset {offset} of {tp}"
                continue
            yield from self.place(write, offset)
            if write.transaction is not None:
                write.transaction.is_committed = True
                if not write.transaction.may_commit:
                    yield f"not atomic: {write} was read, but its producer has not committed"

    def compare(self, logs: dict[TopicPartition, Log]) -> Iterator[str]:
        """Compares the final logs with everything that was acknowledged or read."""
        for tp, log in logs.items():
            yield from self.read(tp, log)
        for tp, log in logs.items():
            if self.cleanup[tp.topic] is not Cleanup.RETENTION and log.start > self.deleted_before[tp]:
                yield f"lost: {tp} starts at offset {log.start}, but no client has deleted the records before it"
            if log.start < self.purged_before[tp]:
                yield f"returned: {tp} starts at offset {log.start}, but was deleted up to {self.purged_before[tp]}"
            visible = self._visible(tp)
            for read in self._reads[tp]:
                skipped = (write for write in visible if read.start <= write.offset < read.end)
                if missing := next((write for write in skipped if write.offset not in read.values), None):
                    yield f"{'lost' if read is log else 'skipped by a consumer'}: {missing}"
            if beyond := next((write for write in visible if write.offset >= log.end), None):
                yield f"lost: {beyond}, because the log ends at {log.end}"
            yield from self._check_order(tp)

    def _visible(self, tp: TopicPartition) -> list[Write]:
        """Returns the records that every consumer must receive, unless they are before the log start offset."""
        writes = [write for _, write in sorted(self._by_offset[tp].items())]
        writes = [write for write in writes if write.transaction is None or write.transaction.is_committed]
        if self.cleanup[tp.topic] is Cleanup.COMPACTION:
            return list({write.key: write for write in writes}.values())
        return writes

    def _check_order(self, tp: TopicPartition) -> Iterator[str]:
        last: dict[str, Write] = {}
        for write in sorted(self._visible(tp), key=lambda write: write.offset):
            if write.number < last.get(write.producer, write).number:
                yield f"reordered: {write} follows {last[write.producer]}"
            last[write.producer] = write
