"""A cluster of pykbroker and Kafka brokers that replicate from each other, under either kind of controller."""

import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, nullcontext
from functools import partial
from pathlib import Path

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewTopic, PartitionMetadata

from compat_tests.cluster.namespaces import Network
from compat_tests.cluster.nodes import (
    KafkaNode,
    OurNode,
    broker_settings,
    controller_settings,
    known_to,
    properties_file,
)
from compat_tests.cluster.replicas import differences
from compat_tests.confluent.settings import KEEP_BROKERS
from compat_tests.java.tools import run
from tests.support.waiting import eventually
from tools.oracle.cluster import HOST, free_ports
from tools.oracle.jars import VERSION

OURS, KAFKA = "ours", "kafka"
CONTROLLER = "controller"
REASSIGN = "org.apache.kafka.tools.reassign.ReassignPartitionsCommand"
ELECTION = "org.apache.kafka.tools.LeaderElectionCommand"
SECONDS = 120
# Replication factor 3 for all topics.
THREE = {
    "default.replication.factor": "3",
    "min.insync.replicas": "2",
    "offsets.topic.replication.factor": "3",
    "transaction.state.log.replication.factor": "3",
    "transaction.state.log.min.isr": "2",
    "leader.imbalance.check.interval.seconds": "3600",
    "replica.lag.time.max.ms": "10000",
    "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
}
Reassignment = Mapping[tuple[str, int], Iterable[int]]


class MixedCluster:
    """A controller and brokers, each of kind OURS or KAFKA. Broker N is in rack rN.

    `kinds` is keyed by broker id. `network` must have a namespace for each node, named by its id or CONTROLLER; without
    it, all nodes use loopback. `versions` gives the Kafka version under the same names.
    """

    def __init__(
        self,
        folder: Path,
        controller: str,
        kinds: Mapping[int, str],
        *,
        dynamic: bool = False,
        network: Network | None = None,
        settings: Mapping[str, str] = THREE,
        versions: Mapping[str, str] | None = None,
    ) -> None:
        self.folder = folder
        self.kinds = kinds
        self.network = network
        self.controller_port, *ports = free_ports(1 + len(kinds))
        self.addresses = {
            number: f"{self._host(str(number))}:{port}" for number, port in zip(kinds, ports, strict=True)
        }
        self.bootstrap = ",".join(self.addresses.values())
        self.admin = AdminClient({"bootstrap.servers": self.bootstrap, "log_level": 0, **KEEP_BROKERS})
        self.dynamic = dynamic
        self._settings = settings
        self._versions = {str(number): VERSION for number in self.of_kind(KAFKA)} | (versions or {})
        host = self._host(CONTROLLER)
        own = controller_settings(folder, self.controller_port, dynamic=dynamic, host=host)
        self.controller = self._node(CONTROLLER, controller, own)
        self.brokers: dict[int, OurNode | KafkaNode] = {}
        for (number, kind), port in zip(kinds.items(), ports, strict=True):
            where = {"host": self._host(str(number)), "controller_host": host}
            own = broker_settings(folder, number, port, self.controller_port, dynamic=dynamic, **where)
            self.brokers[number] = self._node(str(number), kind, {**own, "broker.rack": f"r{number}"})

    def _host(self, name: str) -> str:
        return HOST if self.network is None else self.network.address(name)

    def _node(self, name: str, kind: str, settings: Mapping[str, str]) -> OurNode | KafkaNode:
        path = properties_file(self.folder, {**settings, **self._settings})
        there = nullcontext if self.network is None else partial(self.network.inside, name)
        first = settings["process.roles"] == "controller"
        options = known_to(*self._versions.values()) if first else []
        if self.dynamic and (options or kind == KAFKA):
            options.append("--standalone" if first else "--no-initial-controllers")
        if kind == OURS:
            return OurNode(path, *options, there=there)
        return KafkaNode(path, *options, there=there, version=self._versions.get(name, VERSION))

    def of_kind(self, kind: str) -> list[int]:
        return [number for number, each in self.kinds.items() if each == kind]

    def data(self, number: int) -> Path:
        return self.folder / f"node-{number}"

    def start(self) -> None:
        started = [self.controller, *self.brokers.values()]
        # last, because start() of a pykbroker broker waits for the controller
        started.sort(key=lambda node: isinstance(node, OurNode))
        if isinstance(self.controller, OurNode):
            started.sort(key=lambda node: node is not self.controller)
        for node in started:
            node.start()
        for node in started:
            await_port(node)
        self.await_unfenced(*self.brokers)

    def stop(self) -> None:
        for node in (*self.brokers.values(), self.controller):
            end(node)

    def create(self, name: str, *replicas: list[int], **configs: str) -> str:
        """Creates a topic with one partition for each list of replicas. The first replica is the leader."""
        topic = NewTopic(name, len(replicas), replica_assignment=list(replicas), config=configs)
        self.admin.create_topics([topic])[name].result(SECONDS)
        self.await_isr(name, {number: set(each) for number, each in enumerate(replicas)})
        return name

    def partitions(self, topic: str) -> dict[int, PartitionMetadata]:
        found = self.admin.list_topics(topic, SECONDS).topics[topic].partitions
        return {number: found[number] for number in sorted(found)}

    def leaders(self, topic: str) -> list[int]:
        return [partition.leader for partition in self.partitions(topic).values()]

    def isr(self, topic: str) -> dict[int, set[int]]:
        return {number: set(partition.isrs) for number, partition in self.partitions(topic).items()}

    def replicas(self, topic: str) -> dict[int, list[int]]:
        return {number: list(partition.replicas) for number, partition in self.partitions(topic).items()}

    def unfenced(self) -> set[int]:
        return set(self.admin.list_topics(timeout=SECONDS).brokers)

    def await_unfenced(self, *numbers: int) -> None:
        await_cluster(lambda: self.unfenced() == set(numbers), self.unfenced)

    def await_isr(self, topic: str, wanted: Mapping[int, set[int]]) -> None:
        """Waits until the partitions in `wanted` have these ISRs."""
        await_cluster(lambda: self.isr(topic).items() >= wanted.items(), lambda: self.isr(topic))

    def await_all_in_sync(self, *topics: str) -> None:
        for topic in topics:
            wanted = {number: set(replicas) for number, replicas in self.replicas(topic).items()}
            self.await_isr(topic, wanted)

    # -- Kafka's own tools

    def reassign(self, wanted: Reassignment, *options: str, action: str = "--execute") -> str:
        """Runs kafka-reassign-partitions and returns its output."""
        rows = [{"topic": t, "partition": p, "replicas": list(replicas)} for (t, p), replicas in wanted.items()]
        file = self.folder / "reassignment.json"
        file.write_text(json.dumps({"version": 1, "partitions": rows}))
        server = ("--bootstrap-server", self.bootstrap)
        return run(REASSIGN, *server, "--reassignment-json-file", str(file), action, *options)

    def elect_preferred(self, *topics: str) -> str:
        """Elects preferred leaders only for `topics`, because the tool fails if any preferred leader is down."""
        rows = [{"topic": topic, "partition": number} for topic in topics for number in self.replicas(topic)]
        file = self.folder / "election.json"
        file.write_text(json.dumps({"partitions": rows}))
        server = ("--bootstrap-server", self.bootstrap)
        return run(ELECTION, *server, "--election-type", "preferred", "--path-to-json-file", str(file))

    # -- files on disk

    def differences(self, topic: str, number: int, replicas: Iterable[int] = ()) -> list[str]:
        """Returns the differences between a partition's replicas. They must be in sync, with no writes in progress."""
        folders = [self.data(broker) / f"{topic}-{number}" for broker in replicas or self.brokers]
        return differences(folders)

    def complaints(self) -> list[str]:
        nodes = (self.controller, *self.brokers.values())
        return [line for node in nodes if isinstance(node, OurNode) for line in node.complaints()]


def await_cluster(
    holds: Callable[[], object], describe: Callable[[], object] | None = None, seconds: float = SECONDS
) -> None:
    """Waits for `holds`, and retries after the errors that admin queries get while nodes fail or topics are new."""
    eventually(holds, seconds=seconds, retry_on=(KafkaException, KeyError), describe=describe)


def end(node: OurNode | KafkaNode) -> None:
    if isinstance(node, KafkaNode) or node.process is not None:
        node.stop()


def await_port(node: OurNode | KafkaNode) -> None:
    if isinstance(node, KafkaNode):
        node.await_port()


@contextmanager
def mixed_cluster(folder: Path, controller: str, *, dynamic: bool = False) -> Iterator[MixedCluster]:
    """Yields a started cluster with two Kafka nodes and two pykbroker nodes, including the controller."""
    kinds = {1: KAFKA, 2: OURS, 3: OURS if controller == KAFKA else KAFKA}
    cluster = MixedCluster(folder, controller, kinds, dynamic=dynamic)
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.stop()
    assert cluster.complaints() == []
