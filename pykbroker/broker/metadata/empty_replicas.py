"""Replicas that have returned in a new log directory or without their logs, and so have lost their records.

Until such a replica has caught up, the controller marks its directory as lost (ids.as_lost). No election chooses
such a replica. The mark also ends if the broker returns with the directory that it has lacked.
"""

from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.topics import PartitionImage
from pykbroker.ids import is_lost


def empty_replicas(partition: PartitionImage) -> list[int]:
    return [replica for replica in partition.replicas if is_lost(partition.directory(replica))]


def possible_holders(image: MetadataImage, partition: PartitionImage) -> list[int]:
    """Returns the replicas that may have records, including those on stopped brokers and in failed directories."""
    empty = empty_replicas(partition)
    return [replica for replica in partition.replicas if replica not in empty and replica in image.brokers]


def awaited_replicas(image: MetadataImage, partition: PartitionImage) -> list[int]:
    """Returns the replicas that were in sync last and may still have their records."""
    holders = possible_holders(image, partition)
    return [replica for replica in partition.isr or partition.elr or partition.last_known_elr if replica in holders]
