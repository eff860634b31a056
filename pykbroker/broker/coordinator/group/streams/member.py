"""A member of a streams group, as an immutable value (StreamsGroupMember, MemberState). KIP-1071."""

from enum import IntEnum
from typing import NamedTuple

from pykbroker.broker.coordinator.group.modern.member import LEAVE_STATIC
from pykbroker.broker.coordinator.group.streams.tasks import NOTHING_HELD, HeldTasks


class MemberState(IntEnum):
    """A member's reconciliation state, numbered as in StreamsGroupCurrentMemberAssignmentValue."""

    STABLE = 1
    UNREVOKED_TASKS = 2  # must revoke tasks before it can advance
    UNRELEASED_TASKS = 3  # waits for other processes to revoke tasks
    UNKNOWN = 127  # written by a newer version


class Endpoint(NamedTuple):
    """The address at which a member's application serves interactive queries."""

    host: str
    port: int


class StreamsMember(NamedTuple):
    """A member of a streams group.

    `held` is its assignment, and `revoking` holds the tasks that it must revoke. Members that are threads of the same
    process have the same `process_id`.
    """

    member_id: str
    epoch: int = 0
    previous_epoch: int = 0
    state: MemberState = MemberState.STABLE
    instance_id: str | None = None
    rack_id: str | None = None
    client_id: str = ""
    client_host: str = ""
    rebalance_timeout_ms: int = -1
    topology_epoch: int = -1
    process_id: str = ""
    user_endpoint: Endpoint | None = None
    client_tags: tuple[tuple[str, str], ...] = ()  # sorted by key
    held: HeldTasks = NOTHING_HELD
    revoking: HeldTasks = NOTHING_HELD

    def is_reconciled_to(self, assignment_epoch: int) -> bool:
        return self.state == MemberState.STABLE and self.epoch == assignment_epoch

    def moved_to(self, epoch: int) -> StreamsMember:
        """Returns the member in `epoch`. The current epoch becomes the previous one, even if they are equal."""
        return self._replace(epoch=epoch, previous_epoch=self.epoch)

    def away(self) -> StreamsMember:
        """Returns the static member after a temporary leave. It keeps its tasks until it returns or times out."""
        active = {key: dict.fromkeys(entries, 0) for key, entries in self.held.active.items()}
        return self._replace(epoch=LEAVE_STATIC, held=self.held._replace(active=active), revoking=NOTHING_HELD)

    def assignment_epoch(self, subtopology_id: str, partition: int) -> int | None:
        """Returns the epoch in which the member got an active task, or None if it neither holds nor is revoking it."""
        for tasks in (self.held, self.revoking):
            epoch = tasks.active.get(subtopology_id, {}).get(partition)
            if epoch is not None:
                return epoch
        return None
