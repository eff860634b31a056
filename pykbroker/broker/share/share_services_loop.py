"""Creates and runs the share group components. They are created on first use, as most brokers never need them.

Kafka: BrokerServer's share coordinator, persister and SharePartitionManager.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

import trio

from pykbroker.broker.coordinator.elections import Elections
from pykbroker.broker.coordinator.group.share.initialization_loop import ShareInitializationLoop
from pykbroker.broker.coordinator.group.share.service import ShareGroupService
from pykbroker.broker.coordinator.share.persister_loop import StatePersister, StateTopic
from pykbroker.broker.coordinator.share.service import ShareCoordinatorService
from pykbroker.broker.coordinator.share.share_state_router import ShareStateRouter
from pykbroker.broker.coordinator.share.upkeep_loop import MaintenanceLoop
from pykbroker.broker.metadata.features import SHARE_VERSION
from pykbroker.broker.metadata.topic_names import SHARE_GROUP_STATE_TOPIC
from pykbroker.broker.pending import Pending
from pykbroker.broker.replica.list_offsets import latest_offset
from pykbroker.broker.share.group_limits import GroupLimits
from pykbroker.broker.share.share_loop import ShareLoop
from pykbroker.broker.share.share_partition_manager import SharePartitionManager
from pykbroker.broker.share.share_session import ShareSessionCache
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.other_brokers_loop import OtherBrokers
    from pykbroker.broker.metadata.publisher import MetadataPublisher
    from pykbroker.broker.services import Services
    from pykbroker.broker.share.dead_letters.dead_letter_queue import DeadLetterQueue


class ShareServices:
    """The share group components of a broker. Call follow(), then start run() in a nursery."""

    def __init__(self, broker: Services, state_topic: StateTopic, others: Callable[[], OtherBrokers]) -> None:
        self._broker = broker
        config = broker.config
        self.coordinator = ShareCoordinatorService(
            config, broker.clock, broker.replicas, partitions=self._state_partitions, image=lambda: broker.image
        )
        self._others = others
        router = ShareStateRouter(self.coordinator, self._remote_state_leader, lambda: others().share_states)
        self.persister = StatePersister(router, state_topic)
        self._initializations = ShareInitializationLoop()
        self.groups = ShareGroupService(
            broker.groups,
            self.persister,
            image=lambda: broker.image,
            end_offset=self._end_offset,
            soon=self._initializations.soon,
        )
        self.partitions = SharePartitionManager(
            replicas=broker.replicas,
            persister=self.persister,
            clock=broker.clock,
            limits=GroupLimits(lambda: broker.config, lambda: broker.image),
            sessions=ShareSessionCache(config.group_share_max_share_sessions),
            dead_letters=self._open_dead_letters,
        )
        self._partitions_loop = ShareLoop(self.partitions, broker.clock)
        self._maintenance = MaintenanceLoop(self.coordinator, config, self._are_enabled)
        self._dead_letters: DeadLetterQueue | None = None
        self._nursery: trio.Nursery

    def _state_partitions(self) -> int | None:
        topic = self._broker.image.topics.get(SHARE_GROUP_STATE_TOPIC)
        return None if topic is None else len(topic.partitions)

    def _remote_state_leader(self, partition: int) -> int | None:
        """Returns the leader of a state topic partition if it is another broker, else None."""
        leader = self._broker.replicas.leader_of(SHARE_GROUP_STATE_TOPIC, partition)[0]
        return leader if leader >= 0 and leader != self._broker.node_id else None

    def _end_offset(self, tp: TopicPartition) -> int | Pending[int]:
        """Returns the partition's end offset, or a Pending for it if another broker leads it. Raises KafkaError."""
        leader = self._broker.replicas.leader_of(*tp)[0]
        if leader == self._broker.node_id:
            return latest_offset(self._broker.replicas.partition(tp))
        if leader < 0:
            raise KafkaError(ErrorCode.LEADER_NOT_AVAILABLE)
        return self._others().latest_offsets.ask(leader, tp)

    def _are_enabled(self) -> bool:
        return self._broker.image.features.finalized.get(SHARE_VERSION, 0) > 0

    def _open_dead_letters(self) -> DeadLetterQueue:
        """Returns the dead letter queue, creating and starting it on first use. Requires run() to be running."""
        if self._dead_letters is None:
            from pykbroker.broker.share.dead_letters.dead_letter_loop import DeadLetterLoop, dead_letter_queue

            self._dead_letters = dead_letter_queue(self._broker)
            loop = DeadLetterLoop(self._dead_letters, self._broker, self._others)
            self._nursery.start_soon(loop.run, name="dead letters of share groups")
        return self._dead_letters

    def follow(self, publisher: MetadataPublisher) -> None:
        """Subscribes to metadata. ReplicaManager must subscribe first, as a new coordinator appends immediately."""
        publisher.subscribe(Elections(SHARE_GROUP_STATE_TOPIC, self.coordinator, self._broker.node_id))
        publisher.subscribe(self.partitions)

    async def run(self) -> None:
        """Runs until cancelled."""
        async with trio.open_nursery() as self._nursery:
            nursery = self._nursery
            nursery.start_soon(self._initializations.run, name="share group initialization")
            nursery.start_soon(self.coordinator.runtime.run, name="share coordinator")
            nursery.start_soon(self._partitions_loop.run, name="share partitions")
            nursery.start_soon(self._maintenance.run, name="share coordinator upkeep")
