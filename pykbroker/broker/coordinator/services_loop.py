"""Creates and runs a broker's group coordinator and transaction coordinator. Kafka: BrokerServer."""

from collections.abc import Callable
from functools import partial
from importlib import import_module
from typing import TYPE_CHECKING, Final

import trio

from pykbroker.broker.coordinator.elections import Elections
from pykbroker.broker.coordinator.group.service import GroupCoordinatorService
from pykbroker.broker.coordinator.shard import Outcome
from pykbroker.broker.coordinator.transaction.marker_writer import MarkerWriter
from pykbroker.broker.coordinator.transaction.service import ClusterAccess, ProducerIds, TransactionCoordinatorService
from pykbroker.broker.metadata.features import TRANSACTION_VERSION
from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC
from pykbroker.ids import TopicPartition

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.coordinator.group.ended_members.expiry_loop import EndedMembers
    from pykbroker.broker.coordinator.group.group_shard import GroupShard
    from pykbroker.broker.coordinator.other_brokers_loop import OtherBrokers
    from pykbroker.broker.coordinator.transaction.recovery_loop import TransactionRecovery
    from pykbroker.broker.metadata.delta import MetadataDelta
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.metadata.publisher import Steps
    from pykbroker.broker.request import RequestContext
    from pykbroker.broker.services import Services

RECALL_DELAY: Final = 0.05  # seconds; the broker reports that it is ready before it imports the code for loaded members


class CoordinatorServices:
    """Both coordinators of a broker. Pass it every metadata update, and start run() in a nursery."""

    def __init__(
        self,
        broker: Services,
        config: BrokerConfig,
        producer_ids: Callable[[], ProducerIds],
        others: Callable[[], OtherBrokers],
    ) -> None:
        """`config` is without dynamic configs. `others` returns the sender of requests to other brokers."""
        self._broker = broker
        self.groups = GroupCoordinatorService(
            config,
            broker.clock,
            broker.replicas,
            lambda: self._partitions_of(GROUP_METADATA_TOPIC),
            image=lambda: broker.image,
            current=lambda: broker.config,
            authorizer=broker.authorizer,
            restored_ms=broker.restored_ms,
        )
        self.transactions = TransactionCoordinatorService(
            config,
            broker.clock,
            broker.replicas,
            MarkerWriter(broker.replicas, self.groups),
            producer_ids=producer_ids,
            partitions=lambda: self._partitions_of(TRANSACTION_STATE_TOPIC),
            transaction_version=lambda: broker.image.features.finalized.get(TRANSACTION_VERSION, 0),
            elsewhere=ClusterAccess(broker.node_id, self._leader_of, others, self._is_replicated),
            restored_ms=broker.restored_ms,
        )
        self._elections = (
            Elections(GROUP_METADATA_TOPIC, self.groups, broker.node_id),
            Elections(TRANSACTION_STATE_TOPIC, self.transactions, broker.node_id),
        )
        # True from the first metadata of a restarted broker until it is unfenced. None before any metadata.
        self._is_starting: bool | None = None
        self._recovery: TransactionRecovery | None = None
        self._has_started = trio.Event()
        self._ended_members: EndedMembers | None = None
        self._has_members = trio.Event()
        self._loaded: list[GroupShard] = []  # those with members that EndedMembers has not seen yet
        self._has_loaded = trio.Event()
        self._has_kafka_sessions = config.has_kafka_sessions
        if not config.has_kafka_sessions:
            self.groups.on_heard = self._on_first_member

    def _on_first_member(self, ctx: RequestContext, group_id: str, member_id: str) -> None:
        self._watcher().heard(ctx, group_id, member_id)

    def _watcher(self) -> EndedMembers:
        if self._ended_members is None:
            from pykbroker.broker.coordinator.group.ended_members.expiry_loop import EndedMembers

            self._ended_members = EndedMembers(self._broker, self.groups)
            self.groups.on_heard = self._ended_members.heard
            self._has_members.set()
        return self._ended_members

    def _on_loaded(self, shard: GroupShard) -> Outcome[None]:
        if any(group.members for group in shard.groups):
            self._loaded.append(shard)
            self._has_loaded.set()
        return Outcome()

    async def _recall_members(self) -> None:
        while True:
            await self._has_loaded.wait()
            if self._is_starting:
                await self._has_started.wait()
            await trio.sleep(RECALL_DELAY)
            shards, self._loaded, self._has_loaded = self._loaded, [], trio.Event()
            for shard in shards:
                self._watcher().loaded(shard)

    async def _watch_members(self) -> None:
        await self._has_members.wait()
        assert self._ended_members is not None
        await self._ended_members.run()

    def disconnected(self, connection: object) -> None:
        if self._ended_members is not None:
            self._ended_members.disconnected(connection)

    def _partitions_of(self, name: str) -> int | None:
        topic = self._broker.image.topics.get(name)
        return None if topic is None else len(topic.partitions)

    def _leader_of(self, tp: TopicPartition) -> int | None:
        partition = self._broker.image.topics.partition(*tp)
        return None if partition is None else partition.leader

    def _is_replicated(self, tp: TopicPartition) -> bool:
        partition = self._broker.image.topics.partition(*tp)
        return partition is not None and len(partition.replicas) > 1

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> Steps:
        is_fenced = not image.is_unfenced(self._broker.node_id)
        if self._is_starting is None:
            self._is_starting = is_fenced
            if is_fenced and TRANSACTION_STATE_TOPIC in image.topics and _is_alone(self._broker.node_id, image):
                from pykbroker.broker.coordinator.transaction.recovery_loop import TransactionRecovery

                self._recovery = TransactionRecovery(self._broker, self.transactions, self.groups)
        offsets = image.topics.get(GROUP_METADATA_TOPIC)
        may_load_members = not self._has_kafka_sessions and offsets is not None and offsets.id in delta.changed_topics
        if may_load_members and self._ended_members is None:
            yield _import_watcher  # in a thread, before a member can join
        for elections in self._elections:
            yield from elections.on_metadata_update(delta, image)
        if may_load_members:
            self.groups.runtime.write_all(self._on_loaded)
        if self._is_starting and not is_fenced:
            self._is_starting = False
            self._check_stored_state()

    def _check_stored_state(self) -> None:
        """Compares the coordinators' logs with the partitions, because a power failure can leave them different."""
        from pykbroker.broker.coordinator.group.offset.beyond_end import note_offsets_beyond_end

        if self._recovery is not None:
            self._recovery.try_finish()  # small shards are loaded already, so no client has to wait
        self.groups.runtime.write_all(partial(note_offsets_beyond_end, self._broker))
        self._has_started.set()

    async def run(self) -> None:
        """Runs until cancelled."""
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self.groups.runtime.run, name="group coordinator")
            nursery.start_soon(self.transactions.runtime.run, name="transaction coordinator")
            nursery.start_soon(self.transactions.markers.run, name="transaction markers")
            nursery.start_soon(self._watch_members, name="ended members")
            nursery.start_soon(self._recall_members, name="loaded members")
            await self._has_started.wait()
            if self._recovery is not None:
                await self._recovery.run()

    def close(self) -> None:
        self.groups.runtime.close()
        self.transactions.runtime.close()


def _import_watcher() -> None:
    import_module("pykbroker.broker.coordinator.group.ended_members.expiry_loop")


def _is_alone(node_id: int, image: MetadataImage) -> bool:
    """Returns whether no other registered broker has a replica. A retired broker may stay registered without any."""
    others = image.brokers.keys() - {node_id}
    return not others or all(others.isdisjoint(partition.replicas) for _, _, partition in image.topics.partitions())
