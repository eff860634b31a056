"""A metadata quorum whose nodes can each run pykbroker or Apache Kafka, and the tools that an operator uses on it."""

from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from itertools import count, pairwise
from pathlib import Path
from typing import Any

from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic

from compat_tests.cluster.nodes import USUAL, KafkaNode, OurNode, format_by_ours, known_to, properties_file
from compat_tests.cluster.replicated_load import PARTITIONS, TIMEOUT_SECONDS, ReplicatedLoad
from compat_tests.confluent.settings import brokers_at
from compat_tests.java.tools import ToolShell
from compat_tests.mixed_cluster.mixed import OURS, await_cluster, await_port
from pykbroker.protocol.messages.describe_quorum import DescribeQuorumRequest, PartitionData, TopicData
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually
from tools.oracle.cluster import HOST, free_ports
from tools.oracle.jars import VERSION

NODES = (1, 2, 3)
QUORUM_TOOL = "org.apache.kafka.tools.MetadataQuorumCommand"
FEATURES_TOOL = "org.apache.kafka.tools.FeatureCommand"
# Frequent snapshots and no retention, so that the start of the metadata log advances.
SHORT_LOG = {
    "metadata.log.max.record.bytes.between.snapshots": "1000",
    "metadata.log.segment.ms": "1000",
    "metadata.max.retention.bytes": "1",
}
# Errors that Kafka logs in a cluster of its own, too.
HARMLESS = (
    "errors.NotControllerException",  # a request reached a controller that had resigned
    "controller event queue overloaded",  # a heartbeat timed out on a busy machine
    "errors.OutOfOrderSequenceException",  # the producer's previous batch arrived before the broker became leader
    "RequestMetrics$ErrorMeter",  # Kafka responded during its shutdown, after it had removed its metrics
)


def kafka_errors(log: str) -> list[str]:
    """Returns the errors in Kafka's log, each with the next line, which names the exception."""
    errors = (f"{line} {after}" for line, after in pairwise([*log.splitlines(), ""]) if " ERROR " in line)
    return [error for error in errors if not any(text in error for text in HARMLESS)]


class Load(ReplicatedLoad):
    """One producer and two consumers, on a topic that has a replica on each of `brokers`."""

    def __init__(self, quorum: MixedQuorum) -> None:
        super().__init__(quorum.bootstrap, producers=1, members=1)
        configs = {"min.insync.replicas": str(min(2, len(quorum.brokers)))}
        topic = NewTopic(self.topic, PARTITIONS, len(quorum.brokers), config=configs)
        admin = quorum.admin()
        admin.create_topics([topic])[self.topic].result(TIMEOUT_SECONDS)
        self._is_created = True


class MixedQuorum:
    """Nodes 1 to 3 have the controller role. Those in `brokers` are combined nodes."""

    def __init__(self, folder: Path, brokers: tuple[int, ...], tools: ToolShell) -> None:
        self.folder = folder
        self.brokers = brokers
        self.tools = tools
        ports = iter(free_ports(len(NODES) + len(brokers)))
        self.controllers = {number: f"{HOST}:{next(ports)}" for number in NODES}
        self.clients = {number: f"{HOST}:{next(ports)}" for number in brokers}
        self.bootstrap = ",".join(self.clients.values())
        self.running: dict[int, OurNode | KafkaNode] = {}
        self.errors: list[str] = []  # from the logs of the nodes that have stopped
        self._topic_numbers = count()

    # -- settings and files

    def static(self, *numbers: int) -> dict[str, str]:
        return {"controller.quorum.voters": ",".join(f"{each}@{self.controllers[each]}" for each in numbers)}

    def dynamic(self, *numbers: int) -> dict[str, str]:
        return {"controller.quorum.bootstrap.servers": ",".join(self.controllers[each] for each in numbers)}

    def configure(self, number: int, settings: Mapping[str, str]) -> None:
        """Writes the node's properties file, which both kinds of node use."""
        listeners = [f"PLAINTEXT://{self.clients[number]}"] if number in self.brokers else []
        own = {
            "process.roles": "broker,controller" if listeners else "controller",
            "node.id": str(number),
            "listeners": ",".join([*listeners, f"CONTROLLER://{self.controllers[number]}"]),
            "log.dirs": str(self.data(number)),
            "offsets.topic.replication.factor": str(len(self.brokers)),
        }
        properties_file(self.folder, {**USUAL, **own, **settings})

    def data(self, number: int) -> Path:
        return self.folder / f"node-{number}"

    def properties(self, number: int) -> Path:
        return self.data(number).with_suffix(".properties")

    def format(self, number: int, *options: str) -> None:
        format_by_ours(self.properties(number), *options, *known_to(VERSION))

    def first_offset(self, number: int) -> int:
        """Returns the base offset of the first segment of the node's metadata log."""
        return min(int(path.stem) for path in (self.data(number) / "__cluster_metadata-0").glob("*.log"))

    # -- processes

    def start(self, kinds: Mapping[int, str], *format_options: str) -> None:
        """Starts the nodes concurrently, because none is ready before a majority runs."""

        def start_one(number: int) -> None:
            self.running[number].start()
            await_port(self.running[number])

        for number, kind in kinds.items():
            self.running[number] = (OurNode if kind == OURS else KafkaNode)(self.properties(number), *format_options)
        with ThreadPoolExecutor(len(kinds)) as threads:
            list(threads.map(start_one, kinds))

    def stop(self, number: int) -> None:
        """Stops a node gracefully."""
        node = self.running[number]
        if isinstance(node, OurNode):
            assert node.stop() == 0
        else:
            node.stop()
        self._collect_errors(number)

    def kill_all(self) -> None:
        for number, node in list(self.running.items()):
            if node.is_running if isinstance(node, KafkaNode) else node.process is not None:
                node.kill()
                self._collect_errors(number)

    def _collect_errors(self, number: int) -> None:
        node = self.running.pop(number)
        if isinstance(node, OurNode):
            lines = node.complaints()
        else:
            lines = kafka_errors((self.data(number) / "out").read_text())
        self.errors += [f"node {number}: {line}" for line in lines]

    # -- the state of the cluster

    def admin(self) -> AdminClient:
        """Returns a new client, because librdkafka keeps sending admin requests to one broker after it has stopped."""
        running = ",".join(address for number, address in self.clients.items() if number in self.running)
        return AdminClient({**brokers_at(running), "log_level": 0})

    def state(self) -> Any:
        """Returns the leader's response to DescribeQuorum. Waits for a leader that has committed its epoch."""
        request = DescribeQuorumRequest(topics=[TopicData("__cluster_metadata", [PartitionData(0)])])

        def leaders() -> list[Any]:
            rows = []
            for number in self.running:
                with RawClient(self.controllers[number]) as client:
                    rows += [row for topic in client.ask(request, 2).topics for row in topic.partitions]
            return [row for row in rows if not row.error_code and row.high_watermark >= 0]

        return max(eventually(leaders, retry_on=(ConnectionRefusedError,)), key=lambda row: row.leader_epoch)

    def leader(self) -> int:
        leader: int = self.state().leader_id
        return leader

    def await_replicas(self, voters: tuple[int, ...], observers: tuple[int, ...] = ()) -> None:
        """Waits until the quorum has exactly these voters, and they and the observers have the committed log."""
        committed = self.state().high_watermark

        def holds(state: Any) -> bool:
            current = {row.replica_id for row in state.observers if row.log_end_offset >= committed}
            ends = {row.replica_id: row.log_end_offset for row in state.current_voters}
            return ends.keys() == set(voters) and min(ends.values()) >= committed and current >= set(observers)

        eventually(self.state, holds, seconds=TIMEOUT_SECONDS)

    def directory_id(self, number: int) -> str:
        (voter,) = (row for row in self.state().current_voters if row.replica_id == number)
        return str(voter.replica_directory_id)

    def await_brokers_in_sync(self) -> None:
        admin = self.admin()

        def are_in_sync() -> bool:
            metadata = admin.list_topics(timeout=TIMEOUT_SECONDS)
            rows = [row for topic in metadata.topics.values() for row in topic.partitions.values()]
            return set(metadata.brokers) == set(self.brokers) and all(len(r.isrs) == len(r.replicas) for r in rows)

        await_cluster(are_in_sync)

    def create_topic(self) -> None:
        """Commits a change to the metadata, through a broker."""
        name = f"topic-{next(self._topic_numbers)}"
        replicas = len(self.running.keys() & self.brokers)
        admin = self.admin()
        admin.create_topics([NewTopic(name, 1, replicas)])[name].result(TIMEOUT_SECONDS)

    def advance_log_start(self, topic: str) -> int:
        """Changes `topic` until the running nodes have deleted the log up to its present end. Returns that offset.

        Needs SHORT_LOG. Kafka deletes metadata segments only once a minute.
        """
        end: int = max(row.log_end_offset for row in self.state().current_voters)
        admin, retentions = self.admin(), count(10**9)

        def change() -> int:
            entry = ConfigEntry("retention.ms", str(next(retentions)), incremental_operation=AlterConfigOpType.SET)
            resource = ConfigResource("topic", topic, incremental_configs=[entry])
            admin.incremental_alter_configs([resource])[resource].result(TIMEOUT_SECONDS)
            return min(map(self.first_offset, self.running))

        eventually(change, lambda first: first > end, seconds=2 * TIMEOUT_SECONDS)
        return end

    # -- Kafka's own tools

    def quorum_tool(self, *arguments: str) -> str:
        return self.tools.run(QUORUM_TOOL, "--bootstrap-server", self.bootstrap, *arguments)

    def add_controller(self, number: int) -> None:
        output = self.quorum_tool("--command-config", str(self.properties(number)), "add-controller")
        assert f"Added controller {number} " in output

    def remove_controller(self, number: int) -> None:
        which = ("--controller-id", str(number), "--controller-directory-id", self.directory_id(number))
        assert f"KRaft controller {number} " in self.quorum_tool("remove-controller", *which)

    def upgrade_kraft_version(self) -> None:
        """Runs the upgrade until the leader accepts it. Every voter must first register and send UpdateRaftVoter."""

        def upgrade() -> str:
            arguments = ("--bootstrap-server", self.bootstrap, "upgrade", "--feature", "kraft.version=1")
            code, output = self.tools.call(FEATURES_TOOL, *arguments)
            assert code == 0 or "not all of the voters support it" in output or "has not registered" in output, output
            return output

        eventually(upgrade, lambda output: "kraft.version was upgraded to 1." in output)

    def assert_tools_name_the_leader(self) -> None:
        """Runs `kafka-metadata-quorum describe` through every running broker and every running controller."""
        servers = [("--bootstrap-controller", self.controllers[number]) for number in self.running]
        servers += [("--bootstrap-server", self.clients[number]) for number in self.running.keys() & self.brokers]
        for server in servers:
            before = self.leader()
            status = self.tools.run(QUORUM_TOOL, *server, "describe", "--status")
            replication = self.tools.run(QUORUM_TOOL, *server, "describe", "--replication")
            leaders = {str(before), str(self.leader())}  # an overloaded machine can cause an election
            assert status.partition("LeaderId:")[2].split()[0] in leaders, (server, status)
            (row,) = (line.split() for line in replication.splitlines() if line.split()[-1:] == ["Leader"])
            assert row[0] in leaders, (server, replication)

    @contextmanager
    def under_load(self) -> Iterator[Load]:
        """Runs clients during the block. Then asserts that no record was lost, duplicated or reordered."""
        self.await_brokers_in_sync()
        load = Load(self)
        load.start()
        try:
            load.await_progress()
            yield load
            load.await_progress()
        finally:
            load.stop()
        load.check()


@contextmanager
def mixed_quorum(folder: Path, *brokers: int) -> Iterator[MixedQuorum]:
    """Yields a quorum whose nodes have not started. Afterwards, asserts that no node has logged an error."""
    with ToolShell() as tools:
        quorum = MixedQuorum(folder, brokers, tools)
        try:
            yield quorum
        finally:
            quorum.kill_all()
    assert not quorum.errors, "\n".join(quorum.errors)
