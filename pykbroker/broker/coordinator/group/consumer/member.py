"""An immutable member of a consumer group: its subscription, partitions and epoch (KIP-848).

Kafka: ConsumerGroupMember, MemberState.
"""

from collections.abc import Iterable, Mapping
from types import MappingProxyType
from typing import Final, NamedTuple

from pykbroker.broker.coordinator.group.modern.member import MemberState, Partitions
from pykbroker.ids import Uuid

# topic id → partition → epoch in which the member got it
OwnedPartitions = Mapping[Uuid, Mapping[int, int]]
NOTHING: Final[OwnedPartitions] = MappingProxyType({})


class ClassicMetadata(NamedTuple):
    """The JoinGroup data of a classic member. `protocols` holds (name, metadata) in order of preference."""

    session_timeout_ms: int
    protocols: tuple[tuple[str, bytes], ...]


class ConsumerMember(NamedTuple):
    """A member of a consumer group.

    `owned` is its assignment, and `revoking` holds the partitions that it must revoke. `regex` is "" if unset.
    """

    member_id: str
    epoch: int = 0
    previous_epoch: int = -1
    state: MemberState = MemberState.STABLE
    instance_id: str | None = None
    rack_id: str | None = None
    rebalance_timeout_ms: int = -1
    client_id: str = ""
    client_host: str = ""
    topics: frozenset[str] = frozenset()
    regex: str = ""
    assignor: str | None = None
    classic: ClassicMetadata | None = None
    owned: OwnedPartitions = NOTHING
    revoking: OwnedPartitions = NOTHING

    @property
    def uses_classic(self) -> bool:
        return self.classic is not None

    def is_reconciled_to(self, assignment_epoch: int) -> bool:
        return self.state == MemberState.STABLE and self.epoch == assignment_epoch

    def moved_to(self, epoch: int) -> ConsumerMember:
        """Returns a copy of the member with `epoch`. Its old epoch becomes its previous epoch, even if unchanged."""
        return self._replace(epoch=epoch, previous_epoch=self.epoch)

    def assignment_epoch(self, topic_id: Uuid, partition: int) -> int | None:
        """Returns the epoch in which the member got the partition, or None if it neither owns nor is revoking it."""
        for partitions in (self.owned, self.revoking):
            epoch = partitions.get(topic_id, {}).get(partition)
            if epoch is not None:
                return epoch
        return None


def without_epochs(owned: OwnedPartitions) -> dict[Uuid, frozenset[int]]:
    return {topic_id: frozenset(partitions) for topic_id, partitions in owned.items()}


def with_epoch(partitions: Partitions, epoch: int) -> dict[Uuid, dict[int, int]]:
    return {topic_id: dict.fromkeys(sorted(entries), epoch) for topic_id, entries in partitions.items()}


def pairs(owned: OwnedPartitions) -> Iterable[tuple[Uuid, int]]:
    return ((topic_id, partition) for topic_id, entries in owned.items() for partition in entries)
