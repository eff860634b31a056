"""Appends a mark to a log of `_schemas` that may have lost records, before it leads.

The registry of every node reads the mark, and gives new schemas ids that no lost schema can have had. A needless mark
only skips ids. Restoring the earlier log removes the mark.
"""

from typing import TYPE_CHECKING, Final

from pykbroker.broker.metadata.empty_replicas import empty_replicas
from pykbroker.broker.metadata.topic_names import SCHEMAS_PARTITION, SCHEMAS_TOPIC
from pykbroker.broker.metadata.topics import NO_LEADER, RECOVERING, PartitionImage
from pykbroker.isolation.kit import get_logger

if TYPE_CHECKING:
    from pykbroker.broker.log.log_manager import LogManager
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.replica.partition import Partition

logger = get_logger(__name__)
# The leader epoch outlives the log and grows between two losses, so each loss gets its own range of ids.
_FIRST_FLOOR: Final = 1_000_000_000
_IDS_PER_EPOCH: Final = 10_000
_MAX_EPOCH: Final = 100_000  # an id has 31 bits


class SchemasLoss:
    """Collects the signs of a loss until the partition has a leader."""

    def __init__(self, node_id: int, logs: LogManager) -> None:
        self.is_suspected = False  # whether the broker has started without the log, or with a shorter one
        self._node_id = node_id
        self._logs = logs

    def check(self, partition: Partition, image: PartitionImage, cluster: MetadataImage, now_ms: int) -> None:
        """Call it before `image` is applied. Raises KafkaError or OSError."""
        log = partition.log
        if not log.log_end_offset:
            self.is_suspected |= self._node_id in empty_replicas(image) or any(
                SCHEMAS_PARTITION in directory.lost.offsets for directory in self._logs.directories
            )
        if image.leader == NO_LEADER and len(image.replicas) > 1:
            return
        if image.leader_recovery_state == RECOVERING and len(image.replicas) > 1 and not partition.is_leader:
            # After other unclean elections, the replica that has more records keeps them in a saved copy.
            self.is_suspected |= not log.log_end_offset or any(each not in cluster.brokers for each in image.replicas)
        if self.is_suspected and image.leader in (self._node_id, NO_LEADER):
            _mark(partition, image.leader_epoch, now_ms)
        self.is_suspected = False


def describe_total_loss(id_floor: int) -> str:
    return (
        f"The schema registry has lost all its schemas, if it had any, because {SCHEMAS_TOPIC} has started empty. "
        f"Records that use them cannot be decoded. New schemas get ids above {id_floor}, so no id is reused. To "
        "restore the lost schemas instead of the new ones, stop all brokers, and put the earlier folder "
        f"{SCHEMAS_PARTITION} in place of each new one."
    )


def _mark(partition: Partition, epoch: int, now_ms: int) -> None:
    import json

    from pykbroker.events.journal import note
    from pykbroker.events.replicas import SchemasLost
    from pykbroker.record.builder import SimpleRecord, build_batch
    from pykbroker.record.schemas_mark import ID_FLOOR, LOSS_KEY

    log, floor = partition.log, _FIRST_FLOOR + _IDS_PER_EPOCH * min(epoch, _MAX_EPOCH)
    is_total = not log.log_end_offset
    record = SimpleRecord(LOSS_KEY, json.dumps({ID_FLOOR: floor}).encode(), (), now_ms)
    log.append_own(build_batch([record]), epoch, now_ms)
    log.flush()
    if is_total:
        logger.warning("%s", describe_total_loss(floor))
        note(SchemasLost(SCHEMAS_PARTITION, partition.topic_id, floor))
    else:
        logger.warning("%s may have lost its last schemas, so new schemas get ids above %d", SCHEMAS_TOPIC, floor)
