"""One node's view of the health of the controller quorum."""

from collections.abc import Mapping
from typing import NamedTuple

from pykbroker.broker.raft.quorum.voter_set import Address
from pykbroker.text.addresses import host_and_port

NO_LEADER = -1


class QuorumView(NamedTuple):
    """`leader_id` is NO_LEADER unless a leader has been in contact within controller.quorum.fetch.timeout.ms.

    `leaderless_seconds` is the time since the last contact with a leader, or 0 while there is one. `voters` has the
    address of each known voter. `unreachable` has the last error of each voter that does not respond to this node, or
    does not fetch from it. While there is a leader, only the leader knows all of them. `misconfigured` has a sentence
    for each sign that controller.quorum.voters is wrong. `advice` is set if a voter runs, but cannot vote.
    """

    leader_id: int
    epoch: int
    leaderless_seconds: float
    voters: Mapping[int, Address | None]
    unreachable: Mapping[int, str]
    misconfigured: tuple[str, ...] = ()
    advice: str = ""

    @property
    def majority(self) -> int:
        return len(self.voters) // 2 + 1

    @property
    def lacks_majority(self) -> bool:
        return bool(self.voters) and len(self.voters) - len(self.unreachable) < self.majority

    def name_unreachable(self) -> str:
        """Returns a text such as `node 2 at kafka2:9093, node 3 at kafka3:9093`."""
        addresses = {number: self.voters[number] for number in sorted(self.unreachable)}
        return ", ".join(
            f"node {number} at {host_and_port(*where)}" if where else f"node {number}"
            for number, where in addresses.items()
        )
