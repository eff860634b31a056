"""Add partitions to topics (ReplicationControlManager.createPartitions)."""

import random
from collections.abc import Sequence
from typing import TYPE_CHECKING

from pykbroker.broker.controller.new_partitions import manual_assignment, partition_records, placed
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.controller.topic_control import MAX_PARTITIONS_PER_REQUEST, Charge, free
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.topics import TopicImage
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.create_partitions import CreatePartitionsTopic, CreatePartitionsTopicResult

if TYPE_CHECKING:
    from pykbroker.protocol.message import Message
    from pykbroker.protocol.persisted.metadata.partition_record import PartitionRecord


def create_partitions(
    image: MetadataImage,
    topics: Sequence[CreatePartitionsTopic],
    rng: random.Random,
    charge: Charge = free,
    *,
    validate_only: bool,
) -> ControllerResult[list[CreatePartitionsTopicResult]]:
    """Adds partitions to the valid topics in one batch and returns errors for the rest. `topics` has no duplicates.

    Raises KafkaError(POLICY_VIOLATION) if the partitions do not fit in one batch.
    """
    if sum(max(_growth(image, topic), 0) for topic in topics) > MAX_PARTITIONS_PER_REQUEST:
        raise KafkaError(ErrorCode.POLICY_VIOLATION, "Excessively large number of additional partitions per request.")
    records: list[Message] = []
    results: list[CreatePartitionsTopicResult] = []
    for topic in topics:
        try:
            records.extend(_partitions(image, topic, rng, charge))
            results.append(CreatePartitionsTopicResult(name=topic.name))
        except KafkaError as error:
            results.append(
                CreatePartitionsTopicResult(name=topic.name, error_code=error.code, error_message=error.message)
            )
    return ControllerResult([] if validate_only else records, results)


def _growth(image: MetadataImage, wanted: CreatePartitionsTopic) -> int:
    topic = image.topics.get(wanted.name)
    return wanted.count - len(topic.partitions) if topic is not None else 0


def _partitions(
    image: MetadataImage, wanted: CreatePartitionsTopic, rng: random.Random, charge: Charge
) -> list[PartitionRecord]:
    topic = image.topics.get(wanted.name)
    if topic is None:
        raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    additional = _additional(topic, wanted)
    charge(additional)
    first = len(topic.partitions)
    factor = len(next(iter(topic.partitions.values())).replicas)
    assignments: list[tuple[Sequence[int], Sequence[int]]]
    if wanted.assignments is None:
        assignments = placed(image, additional, factor, rng)
    else:
        assignments = [
            (each.broker_ids, manual_assignment(image, first + i, each.broker_ids, factor))
            for i, each in enumerate(wanted.assignments)
        ]
    return partition_records(image, topic.id, first, assignments)


def _additional(topic: TopicImage, wanted: CreatePartitionsTopic) -> int:
    present = len(topic.partitions)
    if wanted.count == present:
        raise KafkaError(ErrorCode.INVALID_PARTITIONS, f"Topic already has {present} partition(s).")
    if wanted.count < present:
        raise KafkaError(
            ErrorCode.INVALID_PARTITIONS,
            f"The topic {topic.name} currently has {present} partition(s); {wanted.count} would not be an increase.",
        )
    additional = wanted.count - present
    if wanted.assignments is not None and len(wanted.assignments) != additional:
        raise KafkaError(
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            f"Attempted to add {additional} additional partition(s), but only {len(wanted.assignments)} "
            "assignment(s) were specified.",
        )
    return additional
