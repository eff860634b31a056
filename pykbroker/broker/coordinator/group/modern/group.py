"""What consumer groups and share groups have in common (ModernGroup)."""

from typing import Final, NamedTuple

from pykbroker.broker.coordinator.group.modern.member import Partitions
from pykbroker.broker.coordinator.timeline import Timeline, TimelineDict
from pykbroker.broker.metadata.topics import TopicsImage
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode

EMPTY: Final = "Empty"
STABLE: Final = "Stable"


class Epochs(NamedTuple):
    """A group's epochs. `metadata_hash` is a hash of the metadata of the subscribed topics.

    `assigned_at` is the time of the last target assignment in wall-clock milliseconds, or 0 if there was none.
    """

    group: int = 1
    metadata_hash: int = 0
    assignment: int = 1
    assigned_at: int = 0


class ModernGroup[M]:
    """A group with members of type M. Reads include uncommitted changes, except through `committed_*`."""

    __slots__ = ("_epochs", "group_id", "members", "refreshed_for", "targets")

    def __init__(self, group_id: str, timeline: Timeline) -> None:
        self.group_id = group_id
        self.members: TimelineDict[str, M] = TimelineDict(timeline)
        self.targets: TimelineDict[str, Partitions] = TimelineDict(timeline)
        self._epochs: TimelineDict[str, Epochs] = TimelineDict(timeline)
        # The topics image that the metadata hash was last computed from, and the resulting group epoch. The hash is
        # computed again only if the image or the epoch changes.
        self.refreshed_for: tuple[TopicsImage, int] | None = None

    @property
    def epochs(self) -> Epochs:
        return self._epochs.get("") or Epochs()

    @epochs.setter
    def epochs(self, epochs: Epochs) -> None:
        self._epochs[""] = epochs

    @property
    def committed_epochs(self) -> Epochs:
        return self._epochs.committed_get("") or Epochs()

    def committed_members(self) -> list[M]:
        return [member for _, member in self.members.committed_items()]

    @property
    def is_empty(self) -> bool:
        return not len(self.members)

    def member(self, member_id: str) -> M:
        """Returns the member. Raises KafkaError UNKNOWN_MEMBER_ID."""
        member = self.members.get(member_id)
        if member is None:
            raise KafkaError(
                ErrorCode.UNKNOWN_MEMBER_ID, f"Member {member_id} is not a member of group {self.group_id}."
            )
        return member
