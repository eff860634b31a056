"""Relates a consumer to the other clients of its group, because rebalances move partitions between them. Sans-I/O."""

from collections import defaultdict
from collections.abc import Iterator

from pykbroker.workbench.diagnostics.clients.identity import Client
from pykbroker.workbench.diagnostics.clients.model import (
    Connection,
    Figure,
    MembershipFacts,
    PartitionFacts,
    closing_time,
)

_Key = tuple[str, str, int]  # group, topic and partition


class Fellows:
    def __init__(self, clients: list[Client]) -> None:
        self._joined = {
            client: {each.group for each in client.memberships if each.standing != "assign"} for client in clients
        }
        self._uses: dict[str, list[tuple[Connection, MembershipFacts]]] = defaultdict(list)
        self._reads: dict[_Key, list[tuple[Client, Connection, PartitionFacts]]] = defaultdict(list)
        self._commits: dict[_Key, list[tuple[Client, Connection, int]]] = defaultdict(list)
        # When each of a client's connections that fetched a partition closed, and where its last response ended.
        self._own_ends: dict[tuple[Client, str, int], list[tuple[float, int]]] = defaultdict(list)
        for client in clients:
            for connection in client.working:
                self._add(client, connection)

    def _add(self, client: Client, connection: Connection) -> None:
        for use in connection.groups:
            self._uses[use.group].append((connection, use))
            if use.is_transactional or use.standing != "assign":  # a tool that resets offsets has read nothing
                for topic, number, offset in use.committed:
                    self._commits[use.group, topic, number].append((client, connection, offset))
        for read in connection.reads:
            self._own_ends[client, read.topic, read.partition].append((closing_time(connection), read.sent_end))
            for key in self._keys(client, read):
                self._reads[key].append((client, connection, read))

    def _keys(self, client: Client, read: PartitionFacts) -> list[_Key]:
        return [(group, read.topic, read.partition) for group in self._joined[client]]

    def _other_reads(self, client: Client, read: PartitionFacts, since: float) -> Iterator[PartitionFacts]:
        for key in self._keys(client, read):
            for owner, connection, other in self._reads[key]:
                if other is not read and (owner is not client or client.count > 1) and closing_time(connection) > since:
                    yield other

    def _committed(self, client: Client, read: PartitionFacts) -> int:
        """Returns the highest last commit of the other members that were connected during or after a read, or -1."""
        commits = (commit for key in self._keys(client, read) for commit in self._commits[key])
        return max(
            (at for owner, each, at in commits if owner is not client and closing_time(each) > read.time), default=-1
        )

    def is_handover(self, client: Client, read: PartitionFacts, offset: int) -> bool:
        """Returns whether the fetches jumped to `offset` over records that another member was sent."""
        others = self._other_reads(client, read, read.time)
        return offset in read.skipped_to and any(other.start < offset <= other.sent_end for other in others)

    def skips(self, client: Client, read: PartitionFacts) -> int:
        """Returns how often the fetches jumped ahead, except to continue after another member."""
        own = sum(not self.is_handover(client, read, offset) for offset in read.skipped_to)
        return read.seeks_forward if own == len(read.skipped_to) else own

    def unsent(self, client: Client, read: PartitionFacts, left_at: float) -> Figure:
        """Returns the records after a read, without those that other members or other leaders have taken over."""
        successors = (other.sent_end for other in self._other_reads(client, read, left_at) if other.has_responses)
        own = self._own_ends[client, read.topic, read.partition]
        elsewhere = (end for closed_at, end in own if closed_at > read.time)
        passed = max((self._committed(client, read), *successors, *elsewhere))
        if passed <= read.sent_end:
            return read.unsent
        return Figure(max(read.unsent.least - (passed - read.sent_end), 0), max(read.readable_end - passed, 0))

    def _uses_beside(self, client: Client, group: str) -> Iterator[MembershipFacts]:
        first, last = min(each.opened_at for each in client.working), max(map(closing_time, client.working))
        return (use for each, use in self._uses[group] if each.opened_at < last and first < closing_time(each))

    def subscribed(self, client: Client, group: str) -> set[str]:
        """Returns the topics of all members that were connected together with a client."""
        return {topic for use in self._uses_beside(client, group) for topic in use.subscribed}

    def has_producer(self, client: Client, group: str) -> bool:
        """Returns whether a producer has sent this consumer's offsets in a transaction."""
        own = [each for each in client.memberships if each.group == group]
        sent = [use for use in self._uses_beside(client, group) if use.is_transactional]
        if any(each.member_id in use.sent_for for use in sent for each in own):
            return True
        # Some producers name no member. Their offsets then have to follow records that this consumer was sent.
        self_committed = {(topic, number) for each in own for topic, number, _ in each.committed}
        offsets: dict[tuple[str, int], list[int]] = defaultdict(list)
        for topic, number, offset in (commit for use in sent if not use.sent_for for commit in use.committed):
            if (topic, number) not in self_committed:
                offsets[topic, number].append(offset)
        reads = (read for connection in client.working for read in connection.reads if read.has_responses)
        return any(read.start < at <= read.sent_end for read in reads for at in offsets[read.topic, read.partition])
