"""Finds out why a consumer's first fetch has its offset. Sans-I/O.

A consumer that has read everything also fetches from the end, when it comes back after a restart or a change of leader.
So a start counts as a reset only if the brokers have seen the requests that make one.
"""

from collections.abc import Callable
from math import inf

from pykbroker.diagnostics.clients.identity import Client
from pykbroker.diagnostics.clients.model import BrokerClients, Origin, PartitionFacts


class Origins:
    """`has_unseen_reads`: a broker has restarted or is not in the account, so some fetches may be unknown."""

    def __init__(self, parts: list[BrokerClients], *, is_complete: bool) -> None:
        self.has_unseen_reads = not is_complete or any(part.had_data for part in parts)
        # A client may list the end on a connection that cannot be linked to the one on which it fetches. No reset is
        # certain while a broker is missing, because the client may have read from that one.
        connections = [connection for part in parts for connection in part.connections if is_complete]
        self._listed = {(each.client, each.host, *end[:3]) for each in connections for end in each.listed_ends}
        self._sent_up_to = {
            (each.client, each.host, read.topic, read.partition, read.sent_end)
            for each in connections
            for read in each.reads
            if read.has_responses
        }

    def of(self, client: Client, *, has_no_group: bool) -> Callable[[PartitionFacts], Origin]:
        """Returns a function that gives the origin of each of the client's reads."""
        listings = (end for each in (*client.working, *client.others) for end in each.listed_ends)
        listed_at = {end[:2]: end[3] for end in sorted(listings, key=lambda end: end[3])}
        stored = {row[:3] for each in client.memberships for row in each.stored}
        looked_up_at = {row[:2]: row[3] for each in reversed(list(client.memberships)) for row in each.stored}

        def origin_of(read: PartitionFacts) -> Origin:
            start = read.topic, read.partition, read.start
            if start in stored:
                return "committed"
            # Some consumers list the end all the time, to compute their lag. One that starts asks its group first.
            # Without a group, it lists the end only before its first fetch.
            may_continue = self.has_unseen_reads or (*client.name, *start) in self._sent_up_to
            is_new = not may_continue or (listed_at if has_no_group else looked_up_at).get(start[:2], inf) <= read.time
            if read.at_end and is_new and (*client.name, *start) in self._listed:
                return "end"
            return "beginning" if read.at_beginning else "offset"

        return origin_of
