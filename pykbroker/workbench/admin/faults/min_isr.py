"""The fault of a partition below min.insync.replicas: followers stop fetching, and leave the ISR immediately."""

from functools import partial
from typing import TYPE_CHECKING

from pykbroker.broker.controller.election.election_rules import may_lead, rules_of
from pykbroker.broker.controller.election.leader_election import partition_change
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.ids import Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.faults.effect import Effect
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.match import Match
from pykbroker.workbench.admin.faults.registry import ClusterFault, FaultState
from pykbroker.workbench.admin.faults.requests import Requests
from pykbroker.workbench.admin.leaders import find_partition, find_topic
from pykbroker.workbench.admin.local.node import Node
from pykbroker.workbench.admin.operation import operation
from pykbroker.workbench.admin.settling import settle

if TYPE_CHECKING:
    from pykbroker.broker.controller.controller import Controller
    from pykbroker.broker.replica.fetcher.fetcher_manager import ReplicaFetcherManager
    from pykbroker.broker.replica.partition import Partition


@operation
async def below_min_isr(cluster: Cluster, topic: str, partition: int | None = None) -> FaultState:
    """Takes followers out of sync until the partition, or each partition of the topic, has one replica too few. Fires
    for each Produce that gets NOT_ENOUGH_REPLICAS."""
    fault = _BelowMinIsr(cluster, topic, partition)
    await fault.inject()
    fault.on_broker_start()
    await cluster.spread()
    return fault.state


class _BelowMinIsr(ClusterFault):
    UNFIRED_CAUSE = "No client wrote there with acks=all."

    def __init__(self, cluster: Cluster, name: str, partition: int | None) -> None:
        """Chooses the replicas that stay in sync. Raises ValueError if the fault is impossible for the topic."""
        self._controller = controller = cluster.controller_for("below_min_isr")
        topic = find_topic(controller.image, name)
        needed = rules_of(controller.image, controller.config, topic).min_isr
        if needed < 2:
            raise ValueError(
                f"min.insync.replicas is effectively 1 for topic {name}: create it with replicas=3 and "
                'settings={"min.insync.replicas": 2}'
            )
        self._topic_id = topic.id
        self._staying: list[tuple[int, list[int]]] = []  # each partition, with the brokers that stay in sync
        for index in topic.partitions if partition is None else [partition]:
            image = find_partition(controller.image, name, index)
            in_sync = [image.leader, *(broker for broker in image.isr if broker != image.leader)]
            self._staying.append((index, in_sync[: needed - 1]))
        description = f"below_min_isr({name!r}{'' if partition is None else f', {partition}'})"
        arguments = {"topic": name, "topic_id": topic.id.hex(), "staying": self._staying}
        super().__init__(cluster, _PausedFollowers, description, Match(), **arguments)

    def on_broker_start(self) -> None:
        for index, staying in self._staying:
            for follower in set(self.cluster.brokers.ids) - set(staying):
                self._controller.submit(partial(_shrink_isr, self._controller, self._topic_id, index, follower))

    async def repair(self) -> None:
        await settle(self.cluster)


def _shrink_isr(
    controller: Controller, topic_id: Uuid, index: int, follower: int, image: MetadataImage
) -> ControllerResult[None]:
    topic = image.topics.by_id(topic_id)
    if topic is None or follower == (partition := topic.partitions[index]).leader or follower not in partition.isr:
        return ControllerResult([], None)
    isr = [broker for broker in partition.isr if broker != follower]
    rules = rules_of(image, controller.config, topic)
    record = partition_change(
        partition, topic.id, index, isr=isr, is_acceptable=may_lead(image, partition), rules=rules
    )
    if record is None:
        return ControllerResult([], None)
    # Setting the leader starts a new leader epoch. Otherwise a fetch in flight would put the follower back in the ISR.
    record.leader = partition.leader
    return ControllerResult([record], None)


class _PausedFollowers(Effect):
    def install(self, topic: str, topic_id: str, staying: list[tuple[int, list[int]]]) -> None:
        self._topic, self._topic_id, self._staying = topic, Uuid(bytes.fromhex(topic_id)), staying
        self._writes = Match((ApiKey.PRODUCE,), topic, staying[0][0] if len(staying) == 1 else None)
        self._paused: dict[Partition, ReplicaFetcherManager] = {}
        self.kit.part(Requests).observers.append(self._count)
        self.kit.nodes.on_metadata.append(self._pause)
        for node in self.kit.nodes.serving():
            self._pause(node)

    def _pause(self, node: Node) -> None:
        """Pauses a follower's fetching.

        Repeated after each metadata change, which may follow a restart or add a replica.
        """
        replicas = node.broker.replicas
        for index, staying in self._staying:
            partition = replicas.find(self._topic, index)
            if partition is None or replicas.replication is None or node.number in staying:
                continue
            if partition not in self._paused and partition.topic_id == self._topic_id:
                self._paused[partition] = replicas.replication.fetchers
                replicas.replication.fetchers.pause(partition)
            if (controller := self.kit.nodes.controller) is not None:
                controller.submit(partial(_shrink_isr, controller, self._topic_id, index, node.number))

    def _count(self, exchange: LoggedExchange) -> None:
        is_rejected = exchange.key == ApiKey.PRODUCE and (exchange.error or "").startswith("NOT_ENOUGH_REPLICAS")
        if is_rejected and exchange.matches(self._writes):
            self.fire()

    def remove(self) -> None:
        nodes = self.kit.nodes
        self.kit.part(Requests).observers.remove(self._count)
        nodes.on_metadata.remove(self._pause)
        brokers = [node.broker for node in nodes.serving() if not node.broker.is_stopping]
        present = {partition for broker in brokers for partition in broker.replicas.awake()}
        while self._paused:
            partition, fetchers = self._paused.popitem()
            fetchers.resume(partition)
            if partition in present and not partition.is_leader:
                fetchers.add(partition)
