"""Reads records alone or as a member of a group. Kafka: KafkaConsumer."""

from collections.abc import Callable, Iterable
from math import inf
from typing import TYPE_CHECKING

from pykbroker.ids import TopicPartition
from pykbroker.workbench.client.offsets import Offsets
from pykbroker.workbench.client.reader import Reader

if TYPE_CHECKING:
    from pykbroker.workbench.client.group_member import GroupMember

MAX_POLL_RECORDS = 2000
POLL_SECONDS = 0.2


class Consumer(Reader):
    """A Reader that can get its partitions from a group. Call join() whenever `needs_join` is true."""

    member: GroupMember | None = None
    _is_assigned = False

    @property
    def needs_join(self) -> bool:
        return self.member is not None and self.member.needs_join

    def subscribe(self, group: str, topics: Iterable[str]) -> None:
        from pykbroker.workbench.client.group_member import GroupMember

        self.leave()
        self.member = GroupMember(self._client, group, topics)

    def join(self, default_start: Callable[[TopicPartition], int | None], *, outage_seconds: float = inf) -> None:
        """Waits for the assignment. A partition without a committed offset starts at `default_start`, or is reset."""
        assert self.member is not None
        self._is_assigned = False
        starts = self.member.join(outage_seconds=outage_seconds)
        self.assign({key: default_start(key) if start is None else start for key, start in starts.items()})
        self._is_assigned = True

    def commit(self, positions: Offsets) -> bool:
        """Commits if the consumer has an assignment from a group. Returns False if a rebalance has prevented that."""
        return self.member.commit(positions) if self.member and self._is_assigned else True

    def leave(self) -> None:
        self._is_assigned = False
        if self.member:
            self.member.close()
