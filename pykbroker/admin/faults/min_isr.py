"""The fault of a partition below min.insync.replicas: followers stop fetching, and leave the ISR at once."""

from functools import partial
from typing import TYPE_CHECKING

from pykbroker.admin.faults.exchange import Exchange
from pykbroker.admin.faults.registry import FaultState, StandingFault
from pykbroker.admin.faults.requests import Requests
from pykbroker.admin.faults.rows import Place
from pykbroker.admin.leaders import find_partition, find_topic
from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.admin.local.node import Node
from pykbroker.admin.local.settling import settle
from pykbroker.admin.operation import operation
from pykbroker.controller.election_rules import may_lead, rules_of
from pykbroker.controller.leader_election import partition_change
from pykbroker.controller.result import ControllerResult
from pykbroker.metadata.image import MetadataImage
from pykbroker.protocol.apis import ApiKey

if TYPE_CHECKING:
    from pykbroker.replica.fetcher.fetcher_manager import ReplicaFetcherManager
    from pykbroker.replica.partition import Partition


@operation
async def below_min_isr(kit: LocalCluster, topic: str, partition: int | None = None) -> FaultState:
    """Followers of the partition, or of all of the topic, fall out of sync until one replica too few is left. Fires
    for each Produce that gets NOT_ENOUGH_REPLICAS."""
    fault = _BelowMinIsr(kit, topic, partition)
    await kit.nodes.spread()
    return fault.state


class _BelowMinIsr(StandingFault):
    def __init__(self, kit: LocalCluster, topic: str, partition: int | None) -> None:
        """Raises ValueError."""
        self._controller = controller = kit.nodes.controller_for("below_min_isr")
        self._topic = find_topic(controller.image, topic)
        needed = rules_of(controller.image, controller.config, self._topic).min_isr
        if needed < 2:
            raise ValueError(
                f"the leader alone is enough for topic {topic}: create it with replicas=3 and "
                'settings={"min.insync.replicas": 2}'
            )
        self._staying: dict[int, list[int]] = {}  # brokers that remain in sync, by partition
        for index in self._topic.partitions if partition is None else [partition]:
            found = find_partition(controller.image, topic, index)
            self._staying[index] = [found.leader, *(one for one in found.isr if one != found.leader)][: needed - 1]
        super().__init__(kit, f"below_min_isr({topic!r}{'' if partition is None else f', {partition}'})")
        self._place = Place(topic, partition=partition)
        self._paused: dict[Partition, ReplicaFetcherManager] = {}
        kit.part(Requests).observers.append(self._count)
        kit.nodes.on_metadata.append(self._hold_back)
        for node in kit.nodes.serving():
            self._hold_back(node)

    def _hold_back(self, node: Node) -> None:
        """Runs again after each change of the metadata, since the broker may have restarted or got a replica."""
        replicas = node.broker.replicas
        for index, staying in self._staying.items():
            partition = replicas.find(self._topic.name, index)
            if partition is None or replicas.replication is None or node.number in staying:
                continue
            if partition not in self._paused and partition.topic_id == self._topic.id:
                self._paused[partition] = replicas.replication.fetchers
                replicas.replication.fetchers.pause(partition)
            self._controller.submit(partial(self._shrink, index, node.number))

    def _shrink(self, index: int, follower: int, image: MetadataImage) -> ControllerResult[None]:
        topic = image.topics.by_id(self._topic.id)
        if topic is None or follower == (partition := topic.partitions[index]).leader or follower not in partition.isr:
            return ControllerResult([], None)
        isr = [one for one in partition.isr if one != follower]
        rules = rules_of(image, self._controller.config, topic)
        record = partition_change(
            partition, topic.id, index, isr=isr, is_acceptable=may_lead(image, partition), rules=rules
        )
        if record is None:
            return ControllerResult([], None)
        record.leader = partition.leader  # a new leader epoch, or a fetch under way would bring the follower back
        return ControllerResult([record], None)

    def _count(self, exchange: Exchange) -> None:
        is_refused = exchange.key == ApiKey.PRODUCE and (exchange.error or "").startswith("NOT_ENOUGH_REPLICAS")
        if is_refused and exchange.is_about(self._place):
            self.fire()

    async def undo(self) -> None:
        nodes = self.kit.nodes
        self.kit.part(Requests).observers.remove(self._count)
        nodes.on_metadata.remove(self._hold_back)
        present = {one for node in nodes.serving() if not node.broker.is_stopping for one in node.broker.replicas}
        while self._paused:
            partition, fetchers = self._paused.popitem()
            fetchers.resume(partition)
            if partition in present and not partition.is_leader:
                fetchers.add(partition)
        await settle(self.kit)
