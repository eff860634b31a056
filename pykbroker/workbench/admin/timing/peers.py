"""Keeps an advance of the clock from causing timeouts between the nodes of a cluster."""

from pykbroker.workbench.admin.local.nodes import Nodes


def postpone_peer_timeouts(nodes: Nodes, seconds: float) -> None:
    """Extends broker sessions, requests between nodes and the followers' allowed lag by `seconds`."""
    if nodes.controller is None:
        return
    nodes.controller.heartbeats.postpone(seconds)
    for node in nodes.serving():
        node.broker.postpone_requests(seconds)
        for partition in node.broker.replicas:
            partition.log.release_idle_readers()  # This updates the times of idle followers.
            for follower in partition.in_sync.followers.values() if partition.in_sync else ():
                follower.last_caught_up += seconds
                follower.last_fetch += seconds
