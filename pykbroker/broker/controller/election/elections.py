"""Preferred and unclean leader elections (KIP-460).

Kafka: ReplicationControlManager.electLeaders.
"""

from collections.abc import Iterable
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.controller.election.election_rules import allows_unclean, may_lead, rules_of
from pykbroker.broker.controller.election.leader_election import PREFERRED, UNCLEAN, Postpones, partition_change
from pykbroker.broker.controller.result import PARTITION_CHECKS_PER_YIELD, ControllerResult, Deciding
from pykbroker.broker.controller.topic_control import check_size
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.topics import NO_LEADER, PartitionImage, TopicImage
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.enums import ElectionType
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.protocol.message import Message
    from pykbroker.protocol.persisted.metadata.partition_change_record import PartitionChangeRecord

LOG = get_logger(__name__)
NOT_NEEDED = "Leader election not needed for topic partition."
_NOT_AVAILABLE = {
    ElectionType.PREFERRED: (
        ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE,
        "The preferred leader was not available.",
    ),
    ElectionType.UNCLEAN: (
        ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE,
        "Eligible topic partition leaders are not available.",
    ),
}


class Elected(NamedTuple):
    """The outcome for one partition."""

    partition: int
    code: int = 0
    message: str | None = None


Wanted = Iterable[tuple[str, Iterable[int]]]
Outcome = list[tuple[str, list[Elected]]]


def elect_leaders(
    image: MetadataImage, config: BrokerConfig, election: ElectionType, wanted: Wanted | None
) -> Deciding[Outcome]:
    """Runs the requested elections.

    If `wanted` is None, tries all partitions, and the response omits the partitions that needed no election.
    """
    elections = _Elections(image, config, election)
    outcome: Outcome = []
    count = 0
    for name, indexes in [(topic.name, topic.partitions) for topic in image.topics] if wanted is None else wanted:
        entries: list[Elected] = []
        outcome.append((name, entries))
        for index in indexes:
            entry = elections.elect_partition(name, index)
            if wanted is not None or entry.code != ErrorCode.ELECTION_NOT_NEEDED:
                entries.append(entry)
            count += 1
            if count % PARTITION_CHECKS_PER_YIELD == 0:
                yield
    check_size(len(elections.records))
    return ControllerResult(elections.records, outcome)


def balance_leaders(
    image: MetadataImage, config: BrokerConfig, limit: int, postpones: Postpones | None = None
) -> ControllerResult[bool]:
    """Moves leadership back to preferred replicas that are in sync.

    The response is True if it stopped after `limit` elections. Kafka:
    ReplicationControlManager.maybeBalancePartitionLeaders.
    """
    elections = _Elections(image, config, ElectionType.PREFERRED, postpones)
    for topic, index, partition in image.topics.partitions():
        if len(elections.records) >= limit:
            break
        if partition.leader != partition.replicas[0]:
            elections.try_to_elect(topic, index, partition)
    return ControllerResult(elections.records, len(elections.records) >= limit)


def elect_uncleanly(
    image: MetadataImage, config: BrokerConfig, limit: int, postpones: Postpones | None = None
) -> ControllerResult[bool]:
    """Elects leaders for leaderless partitions whose topic allows unclean elections.

    The response is True if it stopped after `limit` elections. Kafka:
    ReplicationControlManager.maybeElectUncleanLeaders.
    """
    elections = _Elections(image, config, ElectionType.UNCLEAN, postpones)
    for topic, index, partition in image.topics.partitions():
        if len(elections.records) >= limit:
            break
        if partition.leader == NO_LEADER and allows_unclean(image, config, topic.name):
            elections.try_to_elect(topic, index, partition)
    return ControllerResult(elections.records, len(elections.records) >= limit)


class _Elections:
    def __init__(
        self, image: MetadataImage, config: BrokerConfig, election: ElectionType, postpones: Postpones | None = None
    ) -> None:
        self._postpones = postpones
        self.records: list[Message] = []
        self._image = image
        self._config = config
        self._election = election

    def elect_partition(self, name: str, index: int) -> Elected:
        try:
            self._elect(name, index)
        except KafkaError as error:
            return Elected(index, error.code, error.message)
        return Elected(index)

    def _elect(self, name: str, index: int) -> None:
        topic = self._image.topics.get(name)
        if topic is None:
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"No such topic as {name}")
        partition = topic.partitions.get(index)
        if partition is None:
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"No such partition as {name}-{index}")
        if self._is_as_wanted(partition):
            raise KafkaError(ErrorCode.ELECTION_NOT_NEEDED, NOT_NEEDED)
        record = self._change(topic, index, partition)
        if record is None:
            code, message = _NOT_AVAILABLE[self._election]
            raise KafkaError(code, message)
        self.records.append(record)

    def try_to_elect(self, topic: TopicImage, index: int, partition: PartitionImage) -> None:
        """Adds the record of an election, or does nothing if no better leader is available."""
        record = self._change(topic, index, partition)
        if record is not None:
            LOG.info("%s-%d has new leader %d (was %d)", topic.name, index, record.leader, partition.leader)
            self.records.append(record)

    def _is_as_wanted(self, partition: PartitionImage) -> bool:
        if self._election == ElectionType.PREFERRED:
            return partition.leader == partition.replicas[0]
        return partition.leader != NO_LEADER

    def _change(self, topic: TopicImage, index: int, partition: PartitionImage) -> PartitionChangeRecord | None:
        election = PREFERRED if self._election == ElectionType.PREFERRED else UNCLEAN
        return partition_change(
            partition,
            topic.id,
            index,
            isr=partition.isr,
            is_acceptable=may_lead(self._image, partition),
            rules=rules_of(self._image, self._config, topic, election),
            postpones=self._postpones,
        )
