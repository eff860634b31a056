"""Validates topic creations and deletions and builds their records (ReplicationControlManager, KIP-464, KIP-525)."""

import random
from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, NamedTuple, TypeAlias

from pykbroker.broker.controller.new_partitions import manual_assignment, partition_records, placed
from pykbroker.broker.controller.result import MAX_RECORDS_PER_USER_OP, TURN, ControllerResult, Deciding
from pykbroker.broker.metadata.image import TOPIC_RESOURCE, MetadataImage
from pykbroker.broker.metadata.topic_names import has_collision_characters, unify_collision_characters, why_invalid
from pykbroker.errors import KafkaError, drop_traceback
from pykbroker.ids import Uuid
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.create_topics import (
    CreatableTopic,
    CreatableTopicConfigs,
    CreatableTopicResult,
    CreateTopicsRequest,
    CreateTopicsResponse,
)

if TYPE_CHECKING:
    from pykbroker.protocol.message import Message
    from pykbroker.protocol.persisted.metadata.partition_record import PartitionRecord

MIN_INSYNC_REPLICAS = "min.insync.replicas"
MAX_PARTITIONS_PER_REQUEST = MAX_RECORDS_PER_USER_OP
# The partitions of this many topics are counted before yielding to other tasks, which takes a few milliseconds.
_COUNTED = 5000


# Charges a number of created or deleted partitions to the client's mutation quota, before the change is made. Raises
# KafkaError(THROTTLING_QUOTA_EXCEEDED).
Charge: TypeAlias = Callable[[int], None]


def free(partitions: int) -> None:
    """Charges nothing. Used when no mutation quota applies."""


class Defaults(NamedTuple):
    """The defaults that CreateTopics uses where the client sends -1, and the callbacks that topic creation needs.

    `check_configs` raises KafkaError(INVALID_CONFIG). `describe_configs` returns the configs for the response.
    `folds_names` returns whether the file system is case-insensitive. `charge` counts each topic's partitions against
    the client's mutation quota.
    """

    num_partitions: int
    replication_factor: int
    check_configs: Callable[[Mapping[str, str]], None]
    describe_configs: Callable[[Mapping[str, str]], list[CreatableTopicConfigs]]
    rng: random.Random
    folds_names: Callable[[], bool] = lambda: False
    charge: Charge = free


def create_topics(
    image: MetadataImage, request: CreateTopicsRequest, defaults: Defaults
) -> Deciding[CreateTopicsResponse]:
    """Creates the valid topics in one batch and returns errors for the rest. `request` has no duplicates.

    Raises KafkaError(POLICY_VIOLATION) if the partitions do not fit in one batch.
    """
    partitions = 0
    for number, topic in enumerate(request.topics, 1):
        partitions += _count(topic, defaults)
        if partitions > MAX_PARTITIONS_PER_REQUEST:
            raise KafkaError(ErrorCode.POLICY_VIOLATION, "Excessively large number of partitions per request.")
        if number % _COUNTED == 0:
            yield
    creation = _Creation(image, defaults)
    results = []
    for topic in request.topics:
        results.append(creation.topic(topic))
        if len(results) % TURN == 0:
            yield
    response = CreateTopicsResponse(topics=results)
    return ControllerResult([] if request.validate_only else creation.records, response)


def delete_topics(
    image: MetadataImage, ids: Iterable[Uuid], charge: Charge = free
) -> ControllerResult[dict[Uuid, KafkaError | None]]:
    """Returns an error for each topic id, or None if the topic is deleted."""
    from pykbroker.protocol.persisted.metadata.remove_topic_record import RemoveTopicRecord

    errors: dict[Uuid, KafkaError | None] = {}
    records: list[Message] = []
    for topic_id in ids:
        topic = image.topics.by_id(topic_id)
        if topic is None:
            errors[topic_id] = KafkaError(ErrorCode.UNKNOWN_TOPIC_ID)
            continue
        try:
            charge(len(topic.partitions))
        except KafkaError as error:
            drop_traceback(error)
            errors[topic_id] = error
            continue
        errors[topic_id] = None
        records.append(RemoveTopicRecord(topic_id=topic_id))
    check_size(len(records))
    return ControllerResult(records, errors)


def check_size(records: int) -> None:
    """Raises KafkaError(POLICY_VIOLATION) when one request would write too many records at once."""
    if records > MAX_RECORDS_PER_USER_OP:
        raise KafkaError(ErrorCode.POLICY_VIOLATION, "Unable to perform excessively large batch operation.")


def _count(topic: CreatableTopic, defaults: Defaults) -> int:
    if topic.assignments:
        return len(topic.assignments)
    return defaults.num_partitions if topic.num_partitions == -1 else max(topic.num_partitions, 0)


class _Creation:
    """Builds the records for one CreateTopics request."""

    def __init__(self, image: MetadataImage, defaults: Defaults) -> None:
        self.records: list[Message] = []
        self._image = image
        self._defaults = defaults
        self._configs: dict[frozenset[tuple[str, str]], list[CreatableTopicConfigs]] = {}
        self._unified: dict[str, str] | None = None
        # Lower-case name → topic name, including this request's topics. Used on case-insensitive file systems.
        self._folded: dict[str, str] | None = None

    def topic(self, topic: CreatableTopic) -> CreatableTopicResult:
        try:
            return self._create(topic)
        except KafkaError as error:
            # A request with too many partitions fails as a whole, so no topic is created.
            if error.code == ErrorCode.POLICY_VIOLATION:
                raise
            return CreatableTopicResult(name=topic.name, error_code=error.code, error_message=error.message)

    def _create(self, topic: CreatableTopic) -> CreatableTopicResult:
        self._check_name(topic.name)
        overrides = _overrides(topic)
        configs = self._checked_configs(overrides)
        topic_id = Uuid.random()
        partitions = self._manual(topic, topic_id) if topic.assignments else self._placed(topic, topic_id)
        records = [*_topic_records(topic.name, topic_id, overrides), *partitions]
        check_size(len(self.records) + len(records))
        self._defaults.charge(len(partitions))
        self.records.extend(records)
        if self._folded is not None:
            self._folded[topic.name.lower()] = topic.name
        return CreatableTopicResult(
            name=topic.name,
            topic_id=topic_id,
            error_message=None,
            num_partitions=len(partitions),
            replication_factor=len(partitions[0].replicas),
            configs=configs,
        )

    def _checked_configs(self, overrides: dict[str, str]) -> list[CreatableTopicConfigs]:
        """Returns all configs of a topic with these overrides, which many topics share. Raises KafkaError."""
        if (key := frozenset(overrides.items())) not in self._configs:
            self._defaults.check_configs(overrides)
            self._configs[key] = self._defaults.describe_configs(overrides)
        return self._configs[key]

    def _check_name(self, name: str) -> None:
        topics = self._image.topics
        if name in topics:
            raise KafkaError(ErrorCode.TOPIC_ALREADY_EXISTS, f"Topic '{name}' already exists.")
        colliding = self._colliding(name) if has_collision_characters(name) else None
        if colliding is not None:
            raise KafkaError(
                ErrorCode.INVALID_TOPIC_EXCEPTION, f"Topic '{name}' collides with existing topic: {colliding}"
            )
        reason = why_invalid(name)
        if reason is not None:
            raise KafkaError(ErrorCode.INVALID_TOPIC_EXCEPTION, reason)
        neighbour = self._neighbour(name) if self._defaults.folds_names() else None
        if neighbour is not None:
            raise KafkaError(
                ErrorCode.INVALID_TOPIC_EXCEPTION,
                f"Topic '{name}' collides with existing topic: {neighbour}. The file system of the data directory "
                "is case-insensitive, so both topics would be stored in the same files",
            )

    def _neighbour(self, name: str) -> str | None:
        """Returns the existing topic whose name differs from `name` only in case, if any."""
        if self._folded is None:
            self._folded = {known.lower(): known for known in self._image.topics.names()}
        return self._folded.get(name.lower())

    def _colliding(self, name: str) -> str | None:
        if self._unified is None:
            names = self._image.topics.by_name
            self._unified = {unify_collision_characters(n): n for n in names if has_collision_characters(n)}
        return self._unified.get(unify_collision_characters(name))

    def _manual(self, topic: CreatableTopic, topic_id: Uuid) -> list[PartitionRecord]:
        if topic.replication_factor != -1:
            raise KafkaError(
                ErrorCode.INVALID_REQUEST,
                "A manual partition assignment was specified, but replication factor was not set to -1.",
            )
        if topic.num_partitions != -1:
            raise KafkaError(
                ErrorCode.INVALID_REQUEST,
                "A manual partition assignment was specified, but numPartitions was not set to -1.",
            )
        partitions: dict[int, PartitionRecord] = {}
        factor: int | None = None
        for assignment in topic.assignments:
            index, replicas = assignment.partition_index, assignment.broker_ids
            if index in partitions:
                raise KafkaError(
                    ErrorCode.INVALID_REPLICA_ASSIGNMENT,
                    f"Found multiple manual partition assignments for partition {index}",
                )
            isr = manual_assignment(self._image, index, replicas, factor)
            factor = len(replicas)
            [partitions[index]] = partition_records(self._image, topic_id, index, [(replicas, isr)])
        if any(index not in partitions for index in range(len(partitions))):
            raise KafkaError(
                ErrorCode.INVALID_REPLICA_ASSIGNMENT, "partitions should be a consecutive 0-based integer sequence"
            )
        return [partitions[index] for index in range(len(partitions))]

    def _placed(self, topic: CreatableTopic, topic_id: Uuid) -> list[PartitionRecord]:
        if topic.replication_factor < -1 or topic.replication_factor == 0:
            raise KafkaError(
                ErrorCode.INVALID_REPLICATION_FACTOR,
                "Replication factor must be larger than 0, or -1 to use the default value.",
            )
        if topic.num_partitions < -1 or topic.num_partitions == 0:
            raise KafkaError(
                ErrorCode.INVALID_PARTITIONS, "Number of partitions was set to an invalid non-positive value."
            )
        count = self._defaults.num_partitions if topic.num_partitions == -1 else topic.num_partitions
        factor = self._defaults.replication_factor if topic.replication_factor == -1 else topic.replication_factor
        image = self._image
        try:
            assignments = placed(image, count, factor, self._defaults.rng)
        except KafkaError as error:
            message = str(error.message)
            prefix = f"Unable to replicate the partition {factor} time(s): "
            raise KafkaError(error.code, message if message.startswith(prefix) else prefix + message) from None
        return partition_records(image, topic_id, 0, assignments)


def _overrides(topic: CreatableTopic) -> dict[str, str]:
    nulls = [config.name for config in topic.configs if config.value is None]
    if nulls:
        raise KafkaError(ErrorCode.INVALID_CONFIG, "Null value not supported for topic configs: " + ",".join(nulls))
    return {config.name: config.value for config in topic.configs if config.value is not None}


def _topic_records(name: str, topic_id: Uuid, overrides: Mapping[str, str]) -> list[Message]:
    from pykbroker.protocol.persisted.metadata.clear_elr_record import ClearElrRecord
    from pykbroker.protocol.persisted.metadata.config_record import ConfigRecord
    from pykbroker.protocol.persisted.metadata.topic_record import TopicRecord

    records: list[Message] = [TopicRecord(name=name, topic_id=topic_id)]
    for key, value in overrides.items():
        records.append(ConfigRecord(resource_type=TOPIC_RESOURCE, resource_name=name, name=key, value=value))
    if MIN_INSYNC_REPLICAS in overrides:
        records.append(ClearElrRecord(topic_name=name))
    return records
