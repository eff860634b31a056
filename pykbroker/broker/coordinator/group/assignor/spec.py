"""Input and output types of server-side assignors (GroupSpec, SubscribedTopicDescriber, GroupAssignment)."""

from collections.abc import Callable, Mapping
from typing import NamedTuple

from pykbroker.broker.coordinator.group.modern.member import Partitions
from pykbroker.ids import Uuid


class SpecMember(NamedTuple):
    """The assignor's input for one member. `target` is its previous target assignment."""

    topics: frozenset[Uuid]
    target: Partitions
    instance_id: str | None = None
    rack_id: str | None = None


class GroupSpec(NamedTuple):
    """The assignor's input: `members` by id, and in `sizes` the partition count of each existing subscribed topic."""

    members: Mapping[str, SpecMember]
    sizes: Mapping[Uuid, int]

    @property
    def is_homogeneous(self) -> bool:
        """Returns whether all members subscribe to the same topics."""
        return len({member.topics for member in self.members.values()}) <= 1


Assignment = dict[str, dict[Uuid, set[int]]]
Assignor = Callable[[GroupSpec], Assignment]
