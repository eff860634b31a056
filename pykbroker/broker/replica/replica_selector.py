"""Selects a replica in the consumer's rack for it to read from. (RackAwareReplicaSelector, KIP-392)"""

from typing import TYPE_CHECKING

from pykbroker.broker.replica.isr import Peers

if TYPE_CHECKING:
    from pykbroker.broker.replica.partition import Partition


def select_rack_aware(partition: Partition, peers: Peers, rack_id: str, offset: int) -> int | None:
    """Returns the most caught-up follower in the rack, or None to read from the leader.

    Only ISR members qualify, because a lagging replica could stall its consumers indefinitely.
    """
    own = peers.brokers.get(peers.node_id)
    if partition.in_sync is None or (own is not None and own.rack == rack_id):
        return None
    near = [
        follower
        for follower in partition.in_sync.followers.values()
        if follower.id in partition.isr
        and follower.log_start_offset <= offset <= follower.log_end_offset
        and (broker := peers.brokers.get(follower.id)) is not None
        and broker.rack == rack_id
    ]
    if not near:
        return None
    return max(near, key=lambda replica: (replica.log_end_offset, replica.last_caught_up, replica.id)).id
