"""Finds out why a consumer's first fetch has its offset. Sans-I/O.

A consumer that has read everything also fetches from the end, when it comes back after a restart or a change of leader.
So a start counts as a reset only if the brokers have seen the requests that make one.
"""

from collections import defaultdict
from collections.abc import Callable
from math import inf
from operator import attrgetter

from pykbroker.workbench.diagnostics.clients.identity import Client
from pykbroker.workbench.diagnostics.clients.model import BrokerClients, Connection, Origin, PartitionFacts


class Origins:
    """`has_unseen_reads`: a broker has restarted or is not in the account, so some fetches may be unknown."""

    def __init__(self, parts: list[BrokerClients], *, is_complete: bool) -> None:
        self.has_unseen_reads = not is_complete or any(part.had_data for part in parts)
        # A client may list the end on a connection that cannot be linked to the one on which it fetches. No reset is
        # certain while a broker is missing, because the client may have read from that one.
        connections = [connection for part in parts for connection in part.connections if is_complete]
        self._listed = {(each.client, each.host, *end[:3]) for each in connections for end in each.listed_ends}
        self._served: dict[tuple[str, str, str, int], list[tuple[Connection, PartitionFacts]]] = defaultdict(list)
        for each in connections:
            for read in filter(attrgetter("has_responses"), each.reads):
                self._served[each.client, each.host, read.topic, read.partition].append((each, read))

    def _predecessors(self, client: Client, read: PartitionFacts, broker: int) -> list[tuple[Connection, float]]:
        """Returns the connections that were sent the records before a read, each with the time of its first fetch.

        A connection to another broker may have continued since, because a partition can return to its leader.
        """
        return [
            (each, other.time)
            for each, other in self._served.get((*client.name, read.topic, read.partition), ())
            if other.sent_end == read.start
            or (each.broker != broker and other.time < read.time and other.start < read.start < other.sent_end)
        ]

    def of(self, client: Client, *, has_no_group: bool) -> Callable[[PartitionFacts], Origin]:
        """Returns a function that gives the origin of each of the client's reads."""
        listings = (end for each in (*client.working, *client.others) for end in each.listed_ends)
        listed_at = {end[:2]: end[3] for end in sorted(listings, key=lambda end: end[3])}
        working = set(map(id, client.working))
        brokers = {id(read): each.broker for each in client.working for read in each.reads}
        stored = {row[:3] for each in client.memberships for row in each.stored}
        looked_up_at = {row[:2]: row[3] for each in reversed(list(client.memberships)) for row in each.stored}

        def origin_of(read: PartitionFacts) -> Origin:
            start = read.topic, read.partition, read.start
            if start in stored:
                return "committed"
            if read.at_end and (*client.name, *start) in self._listed and is_new(read):
                return "end"
            return "beginning" if read.at_beginning else "offset"

        def is_new(read: PartitionFacts) -> bool:
            # Some consumers list the end all the time, to compute their lag. One that starts asks its group first.
            # Without a group, it lists the end only before its first fetch.
            # An earlier connection of this client that has read up to here since then has already used that request.
            asked_at = (listed_at if has_no_group else looked_up_at).get((read.topic, read.partition), inf)
            earlier = self._predecessors(client, read, brokers[id(read)])
            own = (time for each, time in earlier if id(each) in working or (each.closed_at or inf) <= read.time)
            has_asked = asked_at <= read.time and not any(asked_at <= time < read.time for time in own)
            return has_asked or not (self.has_unseen_reads or earlier)

        return origin_of
