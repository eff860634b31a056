"""Postpones the election of a replica that may have lost records, until the replicas' logs have been compared.

A log whose last record has a later epoch, or the same epoch and a higher offset, has every committed record of the
other log. The comparison can therefore only improve on Kafka's choice. Without one, Kafka's choice is elected late.
"""

from collections.abc import Callable
from math import inf
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.controller.election.election_rules import may_lead, rules_of
from pykbroker.broker.controller.election.leader_election import UNCLEAN, Election, Rules, partition_change
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.metadata.empty_replicas import possible_holders
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.registration import has_online_directory
from pykbroker.broker.metadata.topics import NO_LEADER, PartitionImage, TopicImage
from pykbroker.ids import TopicIdPartition, Uuid
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.sentinels import NO_LEADER_EPOCH

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.clock import Clock
    from pykbroker.protocol.message import Message
    from pykbroker.protocol.persisted.metadata.partition_change_record import PartitionChangeRecord

LOG = get_logger(__name__)
ELECTION_TIMEOUT = 10.0  # seconds for which an election waits for the other replicas
# Seconds for which a crashed broker is distrusted after it is unfenced. The other brokers' sessions expire within them.
DISTRUST_SECONDS = 30.0


class LogEnd(NamedTuple):
    """The end of a replica's log. `epoch` is NO_LEADER_EPOCH if the log has no record with a leader epoch."""

    epoch: int
    offset: int


class _Waiting:
    """A postponed election. `ends` is by (broker id, broker epoch), and has None if the broker cannot be queried."""

    def __init__(self, deadline: float) -> None:
        self.deadline = deadline
        self.election: str | None = None
        self.leader_epoch = NO_LEADER_EPOCH
        self.ends: dict[tuple[int, int], LogEnd | None] = {}


class LongestLogElections:
    """The postponed elections of one active controller. Calls `on_waiting` when it postpones one."""

    def __init__(
        self, image: MetadataImage, config: BrokerConfig, clock: Clock, on_waiting: Callable[[], None]
    ) -> None:
        self._config = config
        self._clock = clock
        self._on_waiting = on_waiting
        self._distrusted_until: dict[int, float] = {}
        self.waiting: dict[TopicIdPartition, _Waiting] = {}
        # The previous controller may have postponed elections, and no other event would repeat them.
        for topic, index, partition in image.topics.partitions():
            if partition.leader == NO_LEADER and self._change(image, topic, index, None) is not None:
                self._wait(TopicIdPartition(topic.id, topic.name, index))

    def registered(self, broker_id: int, *, has_crashed: bool) -> None:
        if has_crashed:
            self._distrusted_until[broker_id] = inf
        elif self._distrusted_until.get(broker_id) != inf:
            self._distrusted_until.pop(broker_id, None)

    def unfenced(self, broker_id: int) -> None:
        if self._distrusted_until.get(broker_id) == inf:
            self._distrusted_until[broker_id] = self._clock.monotonic() + DISTRUST_SECONDS

    def postpones(self, image: MetadataImage, topic_id: Uuid, index: int, rules: Rules, election: Election) -> bool:
        """Returns whether the election must wait, and then schedules it."""
        topic = image.topics.by_id(topic_id)
        assert topic is not None
        partition = topic.partitions[index]
        if not self._is_doubtful(image, partition, rules, election) or len(possible_holders(image, partition)) < 2:
            return False
        self._wait(TopicIdPartition(topic_id, topic.name, index)).election = rules.election
        return True

    def _is_doubtful(self, image: MetadataImage, partition: PartitionImage, rules: Rules, election: Election) -> bool:
        has_crashed = self._clock.monotonic() < self._distrusted_until.get(election.leader, -inf)
        if not election.unclean:
            # Without ELR, the last member stays in the ISR even if it has crashed.
            return has_crashed and not rules.elr_enabled and partition.leader == NO_LEADER
        last_in_sync = (image.brokers.get(each) for each in (*partition.isr, *partition.elr, *partition.last_known_elr))
        is_wiped = any(broker is not None and not has_online_directory(broker, partition) for broker in last_in_sync)
        # Only a crash removes the last leader from the ELR.
        return has_crashed or is_wiped or election.leader in partition.last_known_elr

    def _wait(self, key: TopicIdPartition) -> _Waiting:
        if key not in self.waiting:
            self.waiting[key] = _Waiting(self._clock.monotonic() + ELECTION_TIMEOUT)
            self._on_waiting()
        return self.waiting[key]

    # Comparing the logs

    def queries(self, image: MetadataImage) -> dict[int, dict[TopicIdPartition, int]]:
        """Returns the partitions to query at each active broker, with their current leader epochs."""
        queries: dict[int, dict[TopicIdPartition, int]] = {}
        for key, topic, waiting in self._current(image):
            partition = topic.partitions[key.partition]
            for replica in filter(may_lead(image, partition), partition.replicas):
                if (replica, image.brokers[replica].epoch) not in waiting.ends:
                    queries.setdefault(replica, {})[key] = partition.leader_epoch
        return queries

    def report(self, key: TopicIdPartition, leader_epoch: int, broker: tuple[int, int], end: LogEnd | None) -> None:
        """Stores the result of a query. `broker` is (id, epoch). None means that another query would fail too."""
        waiting = self.waiting.get(key)
        if waiting is not None and waiting.leader_epoch == leader_epoch:
            waiting.ends[broker] = end

    def _current(self, image: MetadataImage) -> list[tuple[TopicIdPartition, TopicImage, _Waiting]]:
        """Returns the elections that are still needed, and forgets the others."""
        current = []
        for key, waiting in list(self.waiting.items()):
            topic = image.topics.by_id(key.topic_id)
            if topic is None or (partition := topic.partitions[key.partition]).leader != NO_LEADER:
                del self.waiting[key]
                continue
            if waiting.leader_epoch != partition.leader_epoch:
                waiting.leader_epoch, waiting.ends = partition.leader_epoch, {}
            current.append((key, topic, waiting))
        return current

    def elect(self, image: MetadataImage) -> ControllerResult[None]:
        """Holds the elections for which all replicas have responded, or whose time is up."""
        records: list[Message] = []
        for key, topic, waiting in self._current(image):
            partition = topic.partitions[key.partition]
            holders = [image.brokers[replica] for replica in possible_holders(image, partition)]
            # A fenced broker may return, and a replica in a failed directory does not.
            awaited = [broker for broker in holders if broker.fenced or may_lead(image, partition)(broker.id)]
            is_complete = len(awaited) < 2 or all((broker.id, broker.epoch) in waiting.ends for broker in awaited)
            if not is_complete and self._clock.monotonic() < waiting.deadline:
                continue
            del self.waiting[key]
            if (record := self._change(image, topic, key.partition, waiting.election)) is None:
                continue  # the candidate has stopped again, and its return starts another election
            known = {broker.id: waiting.ends.get((broker.id, broker.epoch)) for broker in awaited if broker.is_active}
            ends = {replica: end for replica, end in known.items() if end is not None}
            if (winner := longest(ends, record.leader)) != record.leader:
                record = self._change(image, topic, key.partition, UNCLEAN, winner) or record
            _log_election(key, record.leader, ends, [broker.id for broker in holders])
            records.append(record)
        return ControllerResult(records, None)

    def _change(
        self, image: MetadataImage, topic: TopicImage, index: int, election: str | None, only: int | None = None
    ) -> PartitionChangeRecord | None:
        """Returns the record that elects Kafka's choice, or the replica `only`. Returns None if it elects no leader."""
        partition = topic.partitions[index]
        record = partition_change(
            partition,
            topic.id,
            index,
            isr=partition.isr,
            is_acceptable=lambda replica: only in (None, replica) and may_lead(image, partition)(replica),
            rules=rules_of(image, self._config, topic, election),
        )
        return record if record is not None and record.leader >= 0 else None


def longest(ends: dict[int, LogEnd], default: int) -> int:
    """Returns the replica with the longest log of the latest epoch. `default` wins a tie, or if its log is unknown."""
    if default not in ends:
        return default
    latest = max(end.epoch for end in ends.values())

    def rank(replica: int) -> tuple[int, int, bool]:
        # A log loses its epochs when retention empties it. Its end offset still says how far it had come.
        epoch, offset = ends[replica]
        return latest if epoch == NO_LEADER_EPOCH and offset >= furthest else epoch, offset, replica == default

    furthest = max(end.offset for end in ends.values() if end.epoch == latest)
    return max(ends, key=rank)


def _log_election(key: TopicIdPartition, leader: int, ends: dict[int, LogEnd], holders: list[int]) -> None:
    logs = (
        f"broker {each} ends at offset {ends[each].offset} in epoch {ends[each].epoch}"
        if each in ends
        else f"broker {each} is unknown"
        for each in holders
    )
    LOG.info("%s has new leader %d, after a comparison of the logs: %s", key.topic_partition, leader, ", ".join(logs))
