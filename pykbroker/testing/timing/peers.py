"""Keeps the nodes of a cluster from taking wound time for each other's silence."""

from typing import TYPE_CHECKING, cast
from weakref import WeakSet

from pykbroker.admin.local.cluster import LocalCluster, Part
from pykbroker.admin.local.node import Node

if TYPE_CHECKING:
    from pykbroker.channel import NodeChannel
    from pykbroker.ids import Endpoint
    from pykbroker.network.node_channel import SocketChannel


class Peers(Part):
    def __init__(self, kit: LocalCluster) -> None:
        super().__init__(kit)
        self._channels: WeakSet[SocketChannel] = WeakSet()

    def on_broker(self, node: Node) -> None:
        if self.kit.nodes.controller is None:
            return
        connect = node.broker.connect

        def connect_and_note(where: "Endpoint | tuple[str, int]", client_id: str) -> "NodeChannel":
            channel = connect(where, client_id)
            self._channels.add(cast("SocketChannel", channel))
            return channel

        node.broker._shared._connect = connect_and_note

    def spare(self, seconds: float) -> None:
        """Requests between nodes, the brokers' sessions and the followers keep the time that they have left."""
        nodes = self.kit.nodes
        if nodes.controller is None:
            return
        nodes.controller.heartbeats.postpone(seconds)
        for channel in self._channels:
            channel._scope.deadline += seconds
        for node in nodes.serving():
            for partition in node.broker.replicas:
                for follower in partition.in_sync.followers.values() if partition.in_sync else ():
                    follower.last_caught_up += seconds
                    follower.last_fetch += seconds
