"""The offset at which a consumer started to fetch, and its group."""

from typing import NamedTuple

from pykbroker.ids import TopicPartition, Uuid
from pykbroker.protocol.sentinels import LATEST
from pykbroker.workbench.diagnostics.requests import Peer


class Start(NamedTuple):
    """A consumer's first Fetch of a partition. `group` is empty if it is unknown.

    `reset` is LATEST or EARLIEST, or None if the consumer started at a committed offset. `member` is the member id if
    another broker coordinates the group. `committed` is the group's offset soon after the start, in that case or if
    the consumer `has_reconnected`. Some clients reconnect at each seek, to cancel the fetch that is waiting.
    `log_start` is the partition's first offset. `is_ambiguous`: it has listed both ends of an empty partition.
    `is_at_first_leader`: the partition has had no other leader, and this one has not restarted since it was created.
    """

    group: str
    peer: Peer
    partition: TopicPartition
    topic_id: Uuid
    offset: int
    reset: int | None
    member: str = ""
    committed: int = -1
    has_reconnected: bool = False
    log_start: int = 0
    is_ambiguous: bool = False
    is_at_first_leader: bool = False

    def leaves_deleted(self, committed: int) -> bool:
        """Returns whether the consumer has gone to the end, because the records at `committed` have been deleted."""
        return self.reset == LATEST and 0 <= committed < self.log_start


class Identified(NamedTuple):
    """The lookup of a stranger's group has ended. `start` has the group, or is None if none was found."""

    stranger: Start
    start: Start | None
