"""Chooses the replicas, first leader and ISR of new partitions (ReplicationControlManager)."""

import random
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING

from pykbroker.broker.controller.replica_placement import has_uncordoned_directory, place, usable_brokers
from pykbroker.broker.metadata.features import allows_directories
from pykbroker.broker.metadata.image import BrokerRegistration, MetadataImage
from pykbroker.errors import KafkaError
from pykbroker.ids import DIRECTORY_MIGRATING, DIRECTORY_UNASSIGNED, Uuid
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.protocol.persisted.metadata.partition_record import PartitionRecord


def is_active(image: MetadataImage) -> Callable[[int], bool]:
    """Returns a predicate for brokers that may currently be in an ISR."""
    brokers: Mapping[int, BrokerRegistration] = image.brokers

    def active(broker_id: int) -> bool:
        broker = brokers.get(broker_id)
        return broker is not None and broker.is_active

    return active


def manual_assignment(image: MetadataImage, index: int, replicas: Sequence[int], factor: int | None) -> list[int]:
    """Validates a manual replica assignment and returns its ISR. Raises KafkaError(INVALID_REPLICA_ASSIGNMENT).

    `factor` is the replica count of the preceding partitions, or None for the first partition.
    """
    check_replicas(image, replicas, factor)
    isr = [replica for replica in replicas if is_active(image)(replica)]
    if not isr:
        raise KafkaError(
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            "All brokers specified in the manual partition assignment for "
            f"partition {index} are fenced or in controlled shutdown.",
        )
    return isr


def check_replicas(image: MetadataImage, replicas: Sequence[int], factor: int | None) -> None:
    """Raises KafkaError(INVALID_REPLICA_ASSIGNMENT) if `replicas` is invalid.

    It must not be empty or name unknown, cordoned or duplicate brokers. Its length must equal `factor`, if given.
    """
    if not replicas:
        raise _bad_assignment("includes an empty replica list.")
    previous = None
    for replica in sorted(replicas):
        if replica not in image.brokers:
            raise _bad_assignment(f"includes broker {replica}, but no such broker is registered.")
        if not has_uncordoned_directory(image.brokers[replica]):
            raise _bad_assignment(f"includes broker {replica}, but all its log directories are cordoned.")
        if replica == previous:
            raise _bad_assignment(f"includes the broker {replica} more than once.")
        previous = replica
    if factor is not None and len(replicas) != factor:
        raise _bad_assignment(
            f"includes a partition with {len(replicas)} replica(s), but this is not consistent with previous "
            f"partitions, which have {factor} replica(s)."
        )


def placed(
    image: MetadataImage, count: int, factor: int, rng: random.Random
) -> list[tuple[Sequence[int], Sequence[int]]]:
    """Returns (replicas, ISR) for each of `count` new partitions. Raises KafkaError(INVALID_REPLICATION_FACTOR)."""
    active = is_active(image)
    result: list[tuple[Sequence[int], Sequence[int]]] = []
    for replicas in place(usable_brokers(image.brokers.values()), count, factor, rng):
        isr = [replica for replica in replicas if active(replica)]
        if not isr:
            raise KafkaError(
                ErrorCode.INVALID_REPLICATION_FACTOR,
                f"Unable to replicate the partition {factor} time(s): All brokers are currently fenced or in "
                "controlled shutdown.",
            )
        result.append((replicas, isr))
    return result


def partition_records(
    image: MetadataImage, topic_id: Uuid, first: int, assignments: Sequence[tuple[Sequence[int], Sequence[int]]]
) -> list[PartitionRecord]:
    """Returns the records of new partitions from the index `first` on, given the replicas and the ISR of each.

    The first ISR member becomes the leader.
    """
    from pykbroker.protocol.persisted.metadata.partition_record import PartitionRecord

    records = [
        PartitionRecord(
            partition_id=index,
            topic_id=topic_id,
            replicas=list(replicas),
            isr=list(isr),
            leader=isr[0],
            leader_epoch=0,
            partition_epoch=0,
        )
        for index, (replicas, isr) in enumerate(assignments, first)
    ]
    if allows_directories(image.features.metadata_version):
        brokers = {replica for record in records for replica in record.replicas}
        directories = {broker: default_directory(image, broker) for broker in brokers}
        for record in records:
            record.directories = [directories[replica] for replica in record.replicas]
    return records


def default_directory(image: MetadataImage, broker_id: int) -> Uuid:
    """Returns the broker's log directory if it has only one.

    Otherwise returns UNASSIGNED, and the broker chooses a directory itself (KIP-858).
    """
    if not allows_directories(image.features.metadata_version):
        return DIRECTORY_MIGRATING
    broker = image.brokers.get(broker_id)
    if broker is None:
        return DIRECTORY_UNASSIGNED  # A separate check rejects an unregistered broker, with a better error message.
    if not broker.directories:
        return DIRECTORY_MIGRATING
    return broker.directories[0] if len(broker.directories) == 1 else DIRECTORY_UNASSIGNED


def _bad_assignment(problem: str) -> KafkaError:
    return KafkaError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, f"The manual partition assignment {problem}")
