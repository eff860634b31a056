"""Administrative changes. Each is sent once, because an operator may or may not repeat one that got no response."""

import trio

from pykbroker.errors import NodeUnreachable
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages import alter_partition_reassignments as reassignments
from pykbroker.protocol.messages import alter_replica_log_dirs as log_dirs
from pykbroker.protocol.messages import incremental_alter_configs as configs
from pykbroker.protocol.messages.create_partitions import CreatePartitionsRequest, CreatePartitionsTopic
from pykbroker.protocol.messages.delete_records import DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic
from pykbroker.protocol.messages.delete_topics import DeleteTopicsRequest, DeleteTopicState
from pykbroker.protocol.messages.elect_leaders import ElectLeadersRequest, TopicPartitions
from pykbroker.protocol.messages.update_features import FeatureUpdateKey, UpdateFeaturesRequest
from tests.simulation.client import TIMEOUT_MS, Client
from tests.simulation.ledger import Cleanup
from tests.simulation.records import LATEST, fetch, list_offset, produce
from tests.simulation.workloads.workload import Workload, creation_request
from tests.simulation.world import ELR, TRANSACTION_VERSION, World, some

_TOPIC_RESOURCE = 2
_MAX_PARTITIONS = 5


class _Operator(Workload):
    async def prepare(self) -> None:
        self.client = Client(self.simulation, type(self).__name__.lower())

    async def send(self, description: str, request: Message, broker: int | None = None) -> object:
        """Returns the response, or None if there is none."""
        if isinstance(request, ElectLeadersRequest) or self.random.random() < 0.2:
            await self.simulation.stir(self.random)
        self.client.note(description)
        self.simulation.counts["administrative requests"] += 1
        try:
            return await self.client.send(broker or self.client.any_broker(), request)
        except NodeUnreachable:
            return None

    async def any_replicated_partition(self) -> tuple[TopicPartition, list[int]] | None:
        """Returns a partition and its replicas. It can be of an internal topic, or of another workload."""
        image = self.simulation.cluster.image()
        topics = sorted(topic.name for topic in image.topics) if image else sorted(self.ledger.cleanup)
        hot = self.simulation.partitions[0] if self.random.random() < self.world.skew * 0.7 else None
        if (topic := await self.client.refresh(hot.topic if hot else self.random.choice(topics))) is None:
            return None
        partition = self.random.choice([p for p in topic.partitions if not hot or p.partition_index == hot.partition])
        return TopicPartition(topic.name, partition.partition_index), partition.replica_nodes

    async def assign(self, tp: TopicPartition, replicas: list[int] | None) -> None:
        topic = reassignments.ReassignableTopic(tp.topic, [reassignments.ReassignablePartition(tp.partition, replicas)])
        request = reassignments.AlterPartitionReassignmentsRequest(TIMEOUT_MS, topics=[topic])
        await self.send(f"assigns {tp} to {replicas}" if replicas else f"cancels the reassignment of {tp}", request)

    async def elect_preferred(self, tp: TopicPartition) -> None:
        request = ElectLeadersRequest(0, [TopicPartitions(tp.topic, [tp.partition])], TIMEOUT_MS)
        await self.send(f"elects the preferred leader of {tp}", request)


class LeaderMover(_Operator):
    """Passes a partition's leadership around its replicas, much more often than faults do."""

    @classmethod
    def fits(cls, world: World) -> bool:
        return len(world.brokers) > 1

    async def run(self) -> None:
        while await self.pause():
            async with self.simulation.administration:
                if choice := await self.any_replicated_partition():
                    tp, replicas = choice
                    for _ in range(self.random.choice((1, 2, 4)) if len(replicas) > 1 else 0):
                        replicas = [*replicas[1:], replicas[0]]
                        await self.assign(tp, replicas)
                        await self.elect_preferred(tp)


class Administrator(_Operator):
    """Makes a random subset of the changes below."""

    async def run(self) -> None:
        changes = [self._reassign] * 3 + [self._add_partition, self._delete_records, self._change_config]
        changes = some(self.random, [*changes, self._move_directory, self._upgrade_feature])
        while await self.pause():
            async with self.simulation.administration:
                await self.random.choice(changes)()

    async def _reassign(self) -> None:
        if choice := await self.any_replicated_partition():
            tp, _ = choice
            brokers, count = self.world.brokers, self.world.replication_factor
            if tp.topic.startswith("_"):
                count = self.world.settings["offsets.topic.replication.factor"]
            count = self.random.choice((count, count, self.random.randint(1, len(brokers))))
            await self.assign(tp, self.random.sample(brokers, count))
            if self.random.random() < 0.3:
                await trio.sleep(self.random.choice((0, 0.02, 1)))
                await self.assign(tp, None)

    async def _add_partition(self) -> None:
        topic = self.any_partition().topic
        count = sum(tp.topic == topic for tp in self.simulation.partitions) + 1
        if count <= _MAX_PARTITIONS:
            request = CreatePartitionsRequest([CreatePartitionsTopic(topic, count, None)], TIMEOUT_MS)
            response = await self.send(f"increases the partitions of {topic} to {count}", request)
            if response and not response.results[0].error_code:
                self.simulation.partitions.append(TopicPartition(topic, count - 1))

    async def _delete_records(self) -> None:
        if self.ledger.cleanup[(tp := self.any_partition()).topic] is Cleanup.COMPACTION:
            return
        with trio.move_on_after(self.client.timeout):
            end = await list_offset(self.client, tp, LATEST)
            offset = self.random.choice((end, self.random.randint(0, end)))
            self.ledger.deleted_before[tp] = max(offset, self.ledger.deleted_before[tp])
            topic = DeleteRecordsTopic(tp.topic, [DeleteRecordsPartition(tp.partition, offset)])
            leader = self.client.leaders[tp][0]
            request, is_whole = DeleteRecordsRequest([topic], TIMEOUT_MS), self._is_whole(tp)
            response = await self.send(f"deletes {tp} before offset {offset}", request, leader)
            if response and not response.topics[0].partitions[0].error_code and is_whole and self._is_whole(tp):
                self.ledger.purged_before[tp] = max(offset, self.ledger.purged_before[tp])

    def _is_whole(self, tp: TopicPartition) -> bool:
        """A replica that is away during DeleteRecords keeps the records, and may later be elected."""
        partition = (image := self.simulation.cluster.image()) and image.topics.partition(*tp)
        return bool(partition) and set(partition.isr) == set(partition.replicas)

    async def _change_config(self) -> None:
        topic = self.any_partition().topic
        name, value = self.random.choice(
            [
                ("min.insync.replicas", min(self.world.max_min_isr, self.random.randint(1, 3))),
                ("compression.type", self.random.choice(("producer", "uncompressed", "zstd"))),
                ("segment.ms", self.random.choice((1000, 10**9))),
            ]
        )
        resource = configs.AlterConfigsResource(_TOPIC_RESOURCE, topic, [configs.AlterableConfig(name, 0, str(value))])
        await self.send(f"sets {name}={value} for {topic}", configs.IncrementalAlterConfigsRequest([resource]))

    async def _move_directory(self) -> None:
        if choice := await self.any_replicated_partition():
            tp, replicas = choice
            node = self.simulation.cluster.nodes[self.random.choice(replicas) - 1]
            path = self.random.choice(node.directories)
            topics = [log_dirs.AlterReplicaLogDirTopic(tp.topic, [tp.partition])]
            request = log_dirs.AlterReplicaLogDirsRequest([log_dirs.AlterReplicaLogDir(path, topics)])
            await self.send(f"moves {tp} to directory {path[-1]} of {node}", request, node.id)

    async def _upgrade_feature(self) -> None:
        name, level = self.random.choice([("metadata.version", 25), (ELR, 1), (TRANSACTION_VERSION, 2)])
        if level > self.world.levels.get(name, 0):
            request = UpdateFeaturesRequest(TIMEOUT_MS, [FeatureUpdateKey(name, level)])
            await self.send(f"upgrades {name} to {level}", request)


class TopicRecreator(_Operator):
    """Deletes a topic and creates it again. The new topic must have its own records, and none of the old one's."""

    _TP = TopicPartition("recreated", 0)

    @classmethod
    def fits(cls, world: World) -> bool:
        return "pykbroker.kafka.version" not in world.settings  # before Produce v13, a request names no topic id

    async def run(self) -> None:
        deleted = set()
        while await self.pause():
            await self._create(deleted)
            topic_id, acknowledged = self.client.topic_ids[self._TP.topic], {}
            with trio.move_on_after(self.random.choice((0.1, 2, 10))):
                await self._use(topic_id, acknowledged)
            deleted.add(topic_id)
            self.client.note(f"deletes the topic with the id {topic_id}")
            request = DeleteTopicsRequest([DeleteTopicState(None, topic_id)], timeout_ms=TIMEOUT_MS)
            await self.client.to_any(request, _deletion_error)

    async def _create(self, deleted: set) -> None:
        request = creation_request(self.world, self._TP.topic, 1, Cleanup.NONE)
        attempt = 0
        while (topic := await self.client.refresh(self._TP.topic)) is None or topic.topic_id in deleted:
            await self.client.back_off(attempt)
            async with self.simulation.administration:
                await self.send("creates its topic", request)
            attempt += 1

    async def _use(self, topic_id: object, acknowledged: dict[int, bytes]) -> None:
        self.client.pinned_topic_ids[self._TP.topic] = topic_id
        try:
            while True:
                value = f"{topic_id} {len(acknowledged)}".encode()
                acknowledged[await produce(self.client, self._TP, [(b"", value)])] = value
                values = (await fetch(self.client, self._TP, 0, version=13)).values
                if foreign := [each for each in values.values() if not each.startswith(str(topic_id).encode())]:
                    self.simulation.report(f"inherited: the topic with the id {topic_id} has the records {foreign}")
                if any(values.get(offset, each) != each for offset, each in acknowledged.items()):
                    self.simulation.report(f"lost: the recreated topic has {values} instead of {acknowledged}")
                await self.pause()
        finally:
            del self.client.pinned_topic_ids[self._TP.topic]


def _deletion_error(response: object) -> int:
    code = response.responses[0].error_code
    return 0 if code == ErrorCode.UNKNOWN_TOPIC_ID else code  # an earlier attempt has succeeded
