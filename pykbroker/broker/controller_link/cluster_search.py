"""Decides whether a new controller creates the cluster or joins one. node/first_start.py does the network I/O."""

from collections.abc import Collection
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pykbroker.protocol.messages.describe_cluster import DescribeClusterResponse


class ClusterSearch:
    """Collects the other nodes' responses to DescribeCluster. Call creates() after each round of requests.

    `voters` is empty for a dynamic quorum. `cluster_id` is empty while it is unknown. `problems` has the last error of
    each address. In a dynamic quorum, only the node at `first_address` may create the cluster without all responses.
    """

    def __init__(
        self, node_id: int, voters: Collection[int], first_address: tuple[str, int], cluster_id: str, deadline: float
    ) -> None:
        self.cluster_id = cluster_id
        self.problems: dict[tuple[str, int], str] = {}
        self._node_id = node_id
        self._voters = voters
        self._first_address = first_address
        self._is_first = False
        self._deadline = deadline
        # Nodes stay in this set, because the one that creates the cluster is unreachable while it opens its log.
        self._new_nodes = {node_id}
        self._has_found_cluster = False

    @property
    def is_alone(self) -> bool:
        return bool(self.problems) and len(self._new_nodes) == 1

    def on_failure(self, address: tuple[str, int], reason: str) -> None:
        self.problems[address] = reason

    def on_response(self, address: tuple[str, int], response: DescribeClusterResponse) -> None:
        self.problems.pop(address, None)
        if not response.error_code and not response.cluster_id:
            node_ids = {node.broker_id for node in response.brokers}
            self._new_nodes |= node_ids
            self._is_first |= address == self._first_address and self._node_id in node_ids
            return
        # A new node returns no error, so an error also shows that a cluster exists.
        self._has_found_cluster = True
        if response.error_code:
            host, port = address
            self.problems[address] = f"{host}:{port} does not return its cluster.id: {response.error_message}"
        else:
            self.cluster_id = response.cluster_id

    def creates(self, now: float) -> bool | None:
        """Returns True if this node creates the cluster, False if it joins one, and None if it must ask again."""
        if self._has_found_cluster:
            return False if self.cluster_id else None
        if self._node_id != min(self._new_nodes) or 2 * len(self._new_nodes) <= len(self._voters):
            return None
        # The missing nodes may be cut off, and decide too. Only one side has a majority, or the first address.
        is_final = not self.problems or (now >= self._deadline and (bool(self._voters) or self._is_first))
        return True if is_final or self._node_id == min(self._voters, default=None) else None
