"""Topics and partitions as immutable values (TopicsImage, TopicImage, PartitionRegistration)."""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from pykbroker.ids import DIRECTORY_MIGRATING, Uuid

NO_LEADER = -1
RECOVERED = 0
RECOVERING = 1


class PartitionImage(NamedTuple):
    """The state of one partition as decided by the controller (PartitionRegistration).

    `directories` holds the log directory of each entry in `replicas`. Below metadata.version 3.7-IV2, every directory
    is DIRECTORY_MIGRATING. `elr` and `last_known_elr` are the eligible leader replicas of KIP-966.
    """

    replicas: tuple[int, ...]
    directories: tuple[Uuid, ...]
    isr: tuple[int, ...]
    removing_replicas: tuple[int, ...]
    adding_replicas: tuple[int, ...]
    leader: int
    leader_recovery_state: int
    leader_epoch: int
    partition_epoch: int
    elr: tuple[int, ...] = ()
    last_known_elr: tuple[int, ...] = ()

    def directory(self, replica: int) -> Uuid:
        """Returns the log directory of `replica`, or DIRECTORY_MIGRATING if it is not a replica."""
        return self.directories[self.replicas.index(replica)] if replica in self.replicas else DIRECTORY_MIGRATING

    @property
    def is_reassigning(self) -> bool:
        return bool(self.removing_replicas or self.adding_replicas)


class TopicImage(NamedTuple):
    name: str
    id: Uuid
    partitions: Mapping[int, PartitionImage]


class TopicsImage:
    """All topics, by name and by id. Immutable; iterates over TopicImage in order of creation."""

    __slots__ = ("_by_id", "_by_name", "in_sync_since", "passed_over")

    def __init__(
        self,
        by_id: Mapping[Uuid, TopicImage],
        by_name: Mapping[str, TopicImage],
        in_sync_since: Mapping[tuple[Uuid, int], int] | None = None,
        passed_over: Mapping[tuple[Uuid, int], frozenset[int]] | None = None,
    ) -> None:
        self._by_id = by_id
        self._by_name = by_name
        # By topic id and index of a replicated partition, the leader epoch after which each leader was in sync and took
        # over directly. The default is 0. A snapshot has no earlier elections, so equal images can differ in this.
        self.in_sync_since = in_sync_since or {}
        # By the same keys, the replicas that may have acknowledged records that a later leader lacks, until they are in
        # sync again. After a snapshot, these are all replicas that were out of sync.
        self.passed_over = passed_over or {}

    def get(self, name: str) -> TopicImage | None:
        return self._by_name.get(name)

    def by_id(self, topic_id: Uuid) -> TopicImage | None:
        return self._by_id.get(topic_id)

    def names(self) -> list[str]:
        return list(self._by_name)

    def existing(self, names: frozenset[str]) -> frozenset[str]:
        """Returns the `names` that are existing topics. Iterates over the smaller of the two sets."""
        by_name = self._by_name
        if len(names) > len(by_name):
            return names.intersection(by_name)
        existing = frozenset(filter(by_name.__contains__, names))
        return names if len(existing) == len(names) else existing

    def partition(self, name: str, partition: int) -> PartitionImage | None:
        topic = self._by_name.get(name)
        return topic.partitions.get(partition) if topic else None

    @property
    def ids(self) -> Mapping[Uuid, TopicImage]:
        return self._by_id

    @property
    def by_name(self) -> Mapping[str, TopicImage]:
        return self._by_name

    def partitions(self) -> Iterator[tuple[TopicImage, int, PartitionImage]]:
        """Yields (topic, index, partition) for every partition of every topic."""
        for topic in self:
            for index, partition in topic.partitions.items():
                yield topic, index, partition

    def __iter__(self) -> Iterator[TopicImage]:
        return iter(self._by_id.values())

    def __len__(self) -> int:
        return len(self._by_id)

    def __contains__(self, name: object) -> bool:
        return name in self._by_name

    def __eq__(self, other: object) -> bool:
        return isinstance(other, TopicsImage) and self._by_id == other._by_id

    # Instances are compared by value, and hashing all their contents would be too slow.
    __hash__ = None  # type: ignore[assignment]

    def __repr__(self) -> str:
        return f"TopicsImage({len(self)} topics)"


EMPTY_TOPICS = TopicsImage({}, {})
