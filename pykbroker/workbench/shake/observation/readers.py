"""Links the connections that fetch to their groups, because a Fetch request names no group. Does no I/O."""

from collections import defaultdict
from collections.abc import Callable, Hashable

from pykbroker.ids import TopicPartition


class Readers:
    """Follows the consumers that have one client id. Most libraries give all their consumers the same one."""

    def __init__(self) -> None:
        self.looked_up: set[str] = set()  # the groups of FindCoordinator requests
        # The groups whose committed offset was requested, and that have not fetched since.
        self.starting: dict[TopicPartition, set[str]] = defaultdict(set)
        self.groups: dict[Hashable, dict[TopicPartition, frozenset[str]]] = defaultdict(dict)  # by open connection
        self._guessed: set[tuple[Hashable, TopicPartition]] = set()  # the links that rest only on `looked_up`

    def on_fetch(
        self, connection: Hashable, partition: TopicPartition, owners: Callable[[], set[str]], joined: set[str]
    ) -> frozenset[str]:
        """Returns the connection's group. A new connection gets all groups that lack one, which is usually one group.

        `owners` returns the groups that assign the partition to this client id. `joined` are all groups that have had
        members, so the others use assign().
        """
        known = self.groups[connection]
        if partition not in known:
            linked = (each.get(partition, ()) for each in self.groups.values())
            taken = {group for groups in linked if len(groups) == 1 for group in groups}
            assigned, starting = owners(), self.starting[partition]
            candidates = (assigned - taken) | (starting & assigned) | (starting - joined)
            known[partition] = frozenset(candidates or self.looked_up - joined - taken)
            if not candidates:
                self._guessed.add((connection, partition))
        elif (connection, partition) in self._guessed:
            # This reader uses assign(), so a group that has got a member since was looked up by another consumer.
            known[partition] -= joined
        if len(known[partition]) == 1:
            self.starting[partition] -= known[partition]
        return known[partition]
