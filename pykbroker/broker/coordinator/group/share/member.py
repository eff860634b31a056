"""An immutable member of a share group: its subscription, partitions and epoch (ShareGroupMember, KIP-932)."""

from types import MappingProxyType
from typing import Final, NamedTuple

from pykbroker.broker.coordinator.group.modern.member import MemberState, Partitions

NOTHING: Final[Partitions] = MappingProxyType({})


class ShareMember(NamedTuple):
    """A member. Its `assigned` partitions may be shared with other members, so they need no revocation."""

    member_id: str
    epoch: int = 0
    previous_epoch: int = -1
    state: MemberState = MemberState.STABLE
    rack_id: str | None = None
    client_id: str = ""
    client_host: str = ""
    topics: frozenset[str] = frozenset()
    assigned: Partitions = NOTHING

    def is_reconciled_to(self, assignment_epoch: int) -> bool:
        return self.state == MemberState.STABLE and self.epoch == assignment_epoch

    def moved_to(self, epoch: int, assigned: Partitions) -> ShareMember:
        return self._replace(epoch=epoch, previous_epoch=self.epoch, state=MemberState.STABLE, assigned=assigned)
