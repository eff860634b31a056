"""A topic as the leaders of its partitions report it."""

from dataclasses import dataclass, field

from pykbroker.web.api.flow.scan import TopicState
from pykbroker.web.api.flow.series import Series


@dataclass(slots=True)
class Partition:
    """`size`: bytes on the leader. Without a `leader` behind this port the figures are the last that were seen."""

    leader: int | None = None
    start: int = 0
    end: int = 0
    size: int = 0
    ends: Series = field(default_factory=Series)


@dataclass(slots=True)
class Topic:
    """`records`: the offsets between start and end. `rate`: records per second."""

    name: str
    id: str
    partitions: list[Partition] = field(default_factory=list)
    records: int = 0
    size: int = 0
    rate: float = 0.0

    def update(self, reports: dict[int, TopicState], now: float) -> None:
        for one in self.partitions:
            one.leader = None
        for broker, (topic_id, count, led) in reports.items():
            if topic_id != self.id:
                continue
            self.partitions += [Partition() for _ in range(len(self.partitions), count)]
            for number, start, end, size in led:
                one = self.partitions[number]
                one.leader, one.start, one.end, one.size = broker, start, end, size
                one.ends.add(now, end)
        self.records = sum(one.end - one.start for one in self.partitions)
        self.size = sum(one.size for one in self.partitions)
