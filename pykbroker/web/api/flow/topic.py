"""A topic as the leaders of its partitions report it."""

from dataclasses import dataclass, field

from pykbroker.state.model import Count, Offsets
from pykbroker.web.api.flow.scan import TopicState
from pykbroker.web.api.flow.series import Series


@dataclass(slots=True)
class Partition:
    """A sampled partition. `leader` is None if no reachable broker leads it. `last` has the last known offsets."""

    leader: int | None = None
    last: Offsets = Offsets(0, 0, 0)  # noqa: RUF009  # a named tuple is immutable
    ends: Series = field(default_factory=Series)  # history of records_end

    @property
    def offsets(self) -> Offsets | None:
        return None if self.leader is None else self.last


@dataclass(slots=True)
class Topic:
    """A sampled topic. `records`: end minus start offset, summed over partitions. `rate`: records per second.

    `readable`: the records that a consumer would get.
    """

    name: str
    id: str
    partitions: list[Partition] = field(default_factory=list)
    records: int = 0
    size: int = 0
    rate: float = 0.0
    readable: Count = Count()  # noqa: RUF009  # a named tuple is immutable

    def update(self, reports: dict[int, TopicState], now: float) -> None:
        for partition in self.partitions:
            partition.leader = None
        for broker, (topic_id, count, led) in reports.items():
            if topic_id != self.id:
                continue
            self.partitions += [Partition() for _ in range(len(self.partitions), count)]
            for number, offsets in led.items():
                partition = self.partitions[number]
                partition.leader, partition.last = broker, offsets
                partition.ends.add(now, offsets.records_end)
        self.records = sum(partition.last.end - partition.last.start for partition in self.partitions)
        self.readable = Count.total(partition.last.readable for partition in self.partitions)
        self.size = sum(partition.last.size for partition in self.partitions)
