"""A cluster whose metadata quorum has three voters. Each node is a pykbroker or Kafka process."""

import shutil
import signal
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka.admin import AdminClient

from compat_tests.cluster.namespaces import Network
from compat_tests.cluster.nodes import USUAL, KafkaNode, OurNode, Place, format_by_ours, known_to, properties_file
from compat_tests.cluster.replicated_load import TIMEOUT_SECONDS
from compat_tests.confluent.settings import brokers_at
from pykbroker.broker.metadata.topic_names import CLUSTER_METADATA_TOPIC
from pykbroker.ids import ZERO_UUID, Uuid
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages import describe_quorum
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreateTopicsRequest
from pykbroker.protocol.messages.metadata import MetadataRequest
from tests.support.raw_client import ConnectionClosed, RawClient
from tests.support.waiting import eventually
from tools.oracle.cluster import HOST, free_ports, read_properties
from tools.oracle.jars import VERSION

VOTERS = (1, 2, 3)
COMBINED = "broker,controller"
BOOTSTRAP = "controller.quorum.bootstrap.servers"
STATIC, DYNAMIC = "static", "dynamic"
NO_CONTROLLER = "No controller is elected"
# The errors of a request to a node that is starting or stopping.
UNREACHABLE = (OSError, ConnectionClosed)


class Quorum:
    """The nodes of one test. Nodes 1 to 3 are the voters, and nodes 4 to 6 can be further brokers.

    With `network`, each node runs in the namespace that is named after its id. `ports` are three for the controllers,
    followed by those for the brokers (default: free ones).
    """

    def __init__(self, folder: Path, network: Network | None = None, ports: Sequence[int] = ()) -> None:
        self.folder = folder
        self.network = network
        ports = ports or sorted(free_ports(9 if network is None else 6))
        self.controllers = {number: self._address(number, port) for number, port in zip(VOTERS, ports, strict=False)}
        self.clients = {number: self._address(number, port) for number, port in enumerate(ports[3:], 1)}
        self.bootstrap = ",".join(self.clients[number] for number in VOTERS)
        # The addresses for requests to the active controller. Use `clients` if the controller listener is secured.
        self.admin_endpoints = self.controllers
        self.ours: list[OurNode] = []
        self.real: list[KafkaNode] = []
        self._directory_ids = {number: Uuid.random() for number in VOTERS}

    def _address(self, number: int, port: int) -> str:
        return f"{HOST if self.network is None else self.network.address(str(number))}:{port}"

    def _place(self, number: int) -> Place:
        return nullcontext if self.network is None else partial(self.network.inside, str(number))

    # -- settings and nodes

    def static(self, *numbers: int) -> dict[str, str]:
        return {"controller.quorum.voters": ",".join(f"{each}@{self.controllers[each]}" for each in numbers or VOTERS)}

    def dynamic(self, *numbers: int) -> dict[str, str]:
        return {BOOTSTRAP: ",".join(self.controllers[each] for each in numbers or VOTERS)}

    def settings(self, kind: str) -> dict[str, str]:
        """Returns the settings for a quorum that is STATIC or DYNAMIC."""
        return self.static() if kind == STATIC else self.dynamic()

    def initial_controllers(self) -> tuple[str, str]:
        """Returns the format options for a dynamic quorum of all three voters."""
        voters = (f"{number}@{self.controllers[number]}:{self._directory_ids[number]}" for number in VOTERS)
        return "--initial-controllers", ",".join(voters)

    def data(self, number: int) -> Path:
        return self.folder / f"node-{number}"

    def directory_id(self, number: int) -> str:
        return read_properties(self.data(number) / "meta.properties")["directory.id"]

    def cluster_id(self, number: int) -> str:
        return read_properties(self.data(number) / "meta.properties")["cluster.id"]

    def erase(self, number: int) -> None:
        shutil.rmtree(self.data(number))

    def properties(self, number: int, roles: str, settings: Mapping[str, str] | None) -> Path:
        listeners = [f"PLAINTEXT://{self.clients[number]}"] if "broker" in roles else []
        listeners += [f"CONTROLLER://{self.controllers[number]}"] if "controller" in roles else []
        own = {
            "process.roles": roles,
            "node.id": str(number),
            "listeners": ",".join(listeners),
            "log.dirs": str(self.data(number)),
            "offsets.topic.replication.factor": "3",
        }
        return properties_file(self.folder, {**USUAL, **own, **(settings or self.static())})

    def node(self, number: int, roles: str, settings: Mapping[str, str] | None = None, *format_options: str) -> OurNode:
        """Returns a pykbroker node that is not started. Without `format_options`, its directory is not formatted."""
        self.ours.append(OurNode(self.properties(number, roles, settings), *format_options, there=self._place(number)))
        return self.ours[-1]

    def kafka(
        self, number: int, roles: str, settings: Mapping[str, str] | None = None, *format_options: str
    ) -> KafkaNode:
        """Returns a formatted Kafka node that is not started."""
        self.real.append(KafkaNode(self.properties(number, roles, settings), there=self._place(number)))
        format_by_ours(self.real[-1].properties, *known_to(VERSION), *format_options)
        return self.real[-1]

    # -- the state of the cluster

    def admin(self, number: int) -> AdminClient:
        return AdminClient({**brokers_at(self.clients[number]), "log_level": 0})

    def metadata(self, number: int) -> Any:
        """Returns the Metadata response of this broker for all topics."""
        return ask(self.clients[number], MetadataRequest(topics=None), 12)

    def await_controller_port(self, number: int) -> None:
        def connect() -> bool:
            RawClient(self.controllers[number]).close()
            return True

        eventually(connect, seconds=TIMEOUT_SECONDS, retry_on=UNREACHABLE)

    def await_brokers(self, *numbers: int) -> None:
        """Waits until each of these brokers lists exactly these brokers."""

        def listed() -> list[set[int]]:
            return [{broker.node_id for broker in self.metadata(number).brokers} for number in numbers]

        wanted = [set(numbers)] * len(numbers)
        eventually(listed, wanted.__eq__, seconds=TIMEOUT_SECONDS, retry_on=UNREACHABLE)

    def await_topics(self, number: int, names: set[str]) -> None:
        """Waits until this broker lists all these topics."""

        def missing() -> set[str]:
            return names - {topic.name for topic in self.metadata(number).topics}

        eventually(missing, lambda left: not left, seconds=TIMEOUT_SECONDS, retry_on=UNREACHABLE)

    def await_in_sync(self, number: int) -> None:
        """Waits until this broker lists all replicas of all partitions as in sync."""

        def under_replicated() -> list[str]:
            topics = self.metadata(number).topics
            return [
                f"{topic.name}-{partition.partition_index}"
                for topic in topics
                for partition in topic.partitions
                if set(partition.isr_nodes) != set(partition.replica_nodes)
            ]

        eventually(under_replicated, lambda left: not left, seconds=TIMEOUT_SECONDS, retry_on=UNREACHABLE)

    def describe(self, *numbers: int) -> Any:
        """Waits until one of these voters (default: all) leads and has committed. Returns its DescribeQuorum entry."""
        topic = describe_quorum.TopicData(CLUSTER_METADATA_TOPIC, [describe_quorum.PartitionData(0)])

        def of_leader() -> Any:
            request = describe_quorum.DescribeQuorumRequest([topic])
            responses = [ask(self.admin_endpoints[number], request, 2) for number in numbers or VOTERS]
            entries = [response.topics[0].partitions[0] for response in responses if not response.error_code]
            leaders = [entry for entry in entries if not entry.error_code and entry.high_watermark >= 0]
            return max(leaders, key=lambda entry: entry.leader_epoch, default=None)

        return eventually(of_leader, lambda entry: entry is not None, seconds=TIMEOUT_SECONDS, retry_on=UNREACHABLE)

    def leader(self, *numbers: int) -> int:
        """Waits until one of these voters (default: all) leads, and returns its id."""
        leader: int = self.describe(*numbers).leader_id
        return leader

    def await_voters(self) -> None:
        """Waits until nodes 1 to 3 are the voters, with their present directories, and have the log up to now."""
        end_offset = 0

        def caught_up() -> set[int]:
            nonlocal end_offset
            voters = self.describe().current_voters
            if len(voters) < len(VOTERS):
                return set()
            end_offset = end_offset or max(voter.log_end_offset for voter in voters)
            return {voter.replica_id for voter in voters if voter.log_end_offset >= end_offset and self._is_own(voter)}

        eventually(caught_up, set(VOTERS).__eq__, seconds=TIMEOUT_SECONDS, describe=self.describe)

    def _is_own(self, voter: Any) -> bool:
        """Returns whether the entry names the node's present directory. A static quorum may name none."""
        named = Uuid(voter.replica_directory_id)
        return named == ZERO_UUID or str(named) == self.directory_id(voter.replica_id)

    def create_topic(self, name: str, *numbers: int) -> None:
        """Creates a topic with one replica through the leader among these voters (default: all)."""

        def code() -> int:
            return create_topic_at(self.admin_endpoints[self.leader(*numbers)], name)

        # A request that was in flight during an election may have created the topic.
        is_created = (ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS).__contains__
        eventually(code, is_created, seconds=TIMEOUT_SECONDS)


@contextmanager
def running_quorum(folder: Path, network: Network | None = None, ports: Sequence[int] = ()) -> Iterator[Quorum]:
    """Yields a Quorum without nodes. On exit, kills its nodes and asserts that no pykbroker node logged a traceback."""
    made = Quorum(folder, network, ports)
    try:
        yield made
    finally:
        for node in (*made.real, *made.ours):
            if node.is_running:
                node.kill()
    assert not [log_of(node) for node in made.ours if "Traceback" in log_of(node)]


def ask(address: str, request: Message, version: int) -> Any:
    with RawClient(address) as client:
        return client.ask(request, version)


def create_topic_at(address: str, name: str, replicas: int = 1, seconds: int = 60) -> int:
    """Sends one CreateTopics request for a topic with one partition, and returns the error code."""
    topic = CreatableTopic(name=name, num_partitions=1, replication_factor=replicas)
    with RawClient(address) as client:
        client.socket.settimeout(seconds)
        code: int = client.ask(CreateTopicsRequest(topics=[topic], timeout_ms=seconds * 1000), 7).topics[0].error_code
    return code


def others(number: int) -> list[int]:
    """Returns the ids of the two other voters."""
    return [each for each in VOTERS if each != number]


def start(*nodes: OurNode | KafkaNode) -> None:
    """Starts the nodes concurrently, because none is ready before a majority runs."""
    with starting(*nodes):
        pass


@contextmanager
def starting(*nodes: OurNode | KafkaNode) -> Iterator[None]:
    """Starts the nodes in the background. On exit, waits until the pykbroker nodes among them are ready."""
    threads = ThreadPoolExecutor(len(nodes))
    starts = [threads.submit(node.start) for node in nodes]
    threads.shutdown(wait=False)
    yield
    for started in starts:
        started.result()


def stop(*nodes: OurNode) -> list[int]:
    """Sends SIGTERM to all nodes together, and returns their exit codes."""
    with ThreadPoolExecutor(len(nodes)) as threads:
        return list(threads.map(OurNode.stop, nodes))


@contextmanager
def paused(node: OurNode | KafkaNode) -> Iterator[None]:
    node.signal(signal.SIGSTOP)
    try:
        yield
    finally:
        node.signal(signal.SIGCONT)


def log_of(node: OurNode) -> str:
    return node.errors.read_text() if node.errors.exists() else ""


def await_log(node: OurNode, text: str) -> None:
    eventually(lambda: log_of(node), lambda log: text in log, seconds=TIMEOUT_SECONDS)


def exit_code(node: OurNode) -> int:
    assert node.process is not None
    node.process.wait(TIMEOUT_SECONDS)
    return node.kill()


def refusal(node: OurNode) -> str:
    """Starts a node that must fail at startup, and returns its last log line."""
    with pytest.raises(RuntimeError, match="did not become ready"):
        node.start()
    assert exit_code(node) == 2
    return log_of(node).splitlines()[-1]
