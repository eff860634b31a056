"""A topic as the leaders of its partitions report it."""

from dataclasses import dataclass, field

from pykbroker.workbench.state.model import Count, Offsets
from pykbroker.workbench.web.api.flow.scan import TopicState
from pykbroker.workbench.web.api.flow.series import Series


@dataclass(slots=True)
class Partition:
    """A sampled partition. `leader` is None if no reachable broker leads it. `last` has the last known offsets."""

    leader: int | None = None
    last: Offsets = Offsets(0, 0, 0)  # noqa: RUF009  # a named tuple is immutable
    ends: Series = field(default_factory=Series)  # history of records_end
    markers: tuple[int, int] | None = None  # the last leader, and its running count of transaction markers

    @property
    def offsets(self) -> Offsets | None:
        return None if self.leader is None else self.last

    @property
    def records_per_offset(self) -> float:
        """Returns the share of the offsets that are records for a consumer."""
        readable, span = self.last.readable, self.last.records_end - self.last.start
        return min((readable.records + readable.held_back) / span, 1.0) if span > 0 else 1.0

    def update(self, leader: int, offsets: Offsets, markers: int, now: float) -> tuple[int, int, int]:
        """Returns the records and the bytes that were written since the last update, and the new readable records."""
        before, earlier = self.last, self.markers
        self.leader, self.last, self.markers = leader, offsets, (leader, markers)
        self.ends.add(now, offsets.records_end)
        if earlier is None:
            return 0, 0, 0
        # Each broker has its own count, which restarts with the broker.
        new_markers = max(markers - earlier[1], 0) if earlier[0] == leader else 0
        records = max(offsets.log_end - before.log_end - new_markers, 0)
        old, new = before.readable, offsets.readable
        # The counts show which records were aborted, unless retention or compaction has changed them too.
        is_comparable = old.is_exact and new.is_exact and offsets.start == before.start and offsets.size >= before.size
        readable = max(new.records - old.records, 0) if is_comparable else records
        return records, max(offsets.size - before.size, 0), readable


@dataclass(slots=True)
class Topic:
    """A sampled topic. `records`: end minus start offset, summed over partitions. `rate`: records written per second.

    `readable`: the records that a consumer would get. `delivered_records`: a running total of those.
    """

    name: str
    id: str
    partitions: list[Partition] = field(default_factory=list)
    records: int = 0
    size: int = 0
    rate: float = 0.0
    readable: Count = Count()  # noqa: RUF009  # a named tuple is immutable
    written_records: Series = field(default_factory=Series)
    written_bytes: Series = field(default_factory=Series)
    delivered_records: Series = field(default_factory=Series)

    def records_per_byte(self, since: float, now: float) -> float:
        """Estimates from the writes since `since`, because most consumers read those, or else from the whole topic."""
        if self.rate and (bytes_per_second := self.written_bytes.rate(since, now)):
            return self.rate / bytes_per_second
        return (self.readable.records + self.readable.held_back) / max(self.size, 1)

    def update(self, reports: dict[int, TopicState], now: float) -> None:
        records, size, delivered = self.written_records.latest, self.written_bytes.latest, self.delivered_records.latest
        for partition in self.partitions:
            partition.leader = None
        for broker, (topic_id, count, led, markers) in reports.items():
            if topic_id != self.id:
                continue
            self.partitions += [Partition() for _ in range(len(self.partitions), count)]
            for number, offsets in led.items():
                new = self.partitions[number].update(broker, offsets, markers.get(number, 0), now)
                records, size, delivered = records + new[0], size + new[1], delivered + new[2]
        self.delivered_records.add(now, delivered)
        self.written_records.add(now, records)
        self.written_bytes.add(now, size)
        self.records = sum(partition.last.end - partition.last.start for partition in self.partitions)
        self.readable = Count.total(partition.last.readable for partition in self.partitions)
        self.size = sum(partition.last.size for partition in self.partitions)
