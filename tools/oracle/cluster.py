"""A cluster of real Kafka brokers on loopback, with KRaft or ZooKeeper: properties, formatting, start and stop."""

import fcntl
import os
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack
from functools import cache
from itertools import cycle, islice
from pathlib import Path

from tools.oracle.jars import VERSION, OracleError, brief, java

HOST = "127.0.0.1"
TEST_PORTS = range(20_000, 29_000)  # below the ports that Linux and macOS assign by themselves
PORT_BLOCK = 250
CLUSTER_ID = "MkU3OEVBNTcwNTJENDM2Qg"
START_SECONDS = 90
STOP_SECONDS = 30
ATTEMPTS = 3  # a free port may be taken by another program before Kafka binds it
IN_USE = "Address already in use"
FULL_HEAP = "1g"  # the default of kafka-server-start.sh


class Node:
    """One Kafka process. Its output goes to a file in `folder`.

    `options` are JVM options. By default, a node without FULL_HEAP is tuned for fast startup: see brief().
    """

    MAIN_CLASS = "kafka.Kafka"

    def __init__(
        self,
        properties: Path,
        port: int,
        folder: Path,
        heap: str = FULL_HEAP,
        options: tuple[str, ...] = (),
        version: str = VERSION,
    ) -> None:
        self.properties = properties
        self.port = port
        self.output = folder / "out"
        chosen = options or jvm_options(heap, version)
        command = java(self.MAIN_CLASS, str(properties), heap=heap, options=chosen, version=version)
        self.started = time.monotonic()
        with self.output.open("w") as output:
            self.process = subprocess.Popen(command, stdout=output, stderr=output, start_new_session=True)

    @property
    def pid(self) -> int:
        return self.process.pid

    @property
    def host(self) -> str:
        return first_host(read_properties(self.properties))

    def await_port(self, patience: float = START_SECONDS) -> float:
        """Waits until the node accepts connections, and returns the seconds since its start. Raises OracleError."""
        host = self.host
        while time.monotonic() - self.started < patience:
            if self.process.poll() is not None:
                raise OracleError(f"Kafka exited with {self.process.returncode}: {self.output.read_text()[-2000:]}")
            try:
                socket.create_connection((host, self.port), 0.2).close()
                return time.monotonic() - self.started
            except OSError:
                time.sleep(0.005)
        raise OracleError(f"port {self.port} did not open in {patience:g} s, see {self.output}")

    def stop(self, patience: float = STOP_SECONDS) -> None:
        """Sends SIGTERM, and SIGKILL if the process has not exited after `patience` seconds."""
        self.process.send_signal(signal.SIGTERM)
        try:
            self.process.wait(patience)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()


class ZooKeeper(Node):
    MAIN_CLASS = "org.apache.zookeeper.server.ZooKeeperServerMain"

    def __init__(self, folder: Path, port: int, version: str) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        properties = folder / "zookeeper.properties"
        where = {"dataDir": str(folder / "data"), "clientPort": str(port), "clientPortAddress": HOST}
        write_properties(properties, {**where, "admin.enableServer": "false", "forceSync": "no"})
        super().__init__(properties, port, folder, "128m", version=version)

    @property
    def host(self) -> str:
        return HOST


class Cluster:
    """Running brokers, and a context manager that stops them. Without ZooKeeper, node 1 is also the controller."""

    def __init__(self, nodes: list[Node]) -> None:
        self.nodes = nodes
        self.zookeeper: ZooKeeper | None = None
        self.ready_seconds = 0.0

    @property
    def processes(self) -> list[Node]:
        """Returns the brokers and ZooKeeper, in the order of their start."""
        return [self.zookeeper, *self.nodes] if self.zookeeper else self.nodes

    @property
    def bootstrap(self) -> str:
        return ",".join(f"{HOST}:{node.port}" for node in self.nodes)

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def stop(self, patience: float = STOP_SECONDS) -> None:
        for node in reversed(self.processes):
            node.stop(patience)


def up(
    folder: Path,
    brokers: int = 1,
    port: int = 0,
    settings: Mapping[str, str] | None = None,
    heap: str = FULL_HEAP,
    version: str = VERSION,
    patience: float = START_SECONDS,
    zookeeper: bool = False,
) -> Cluster:
    """Starts a cluster in `folder`, formatting new directories. Port 0 picks free ports. Raises OracleError."""
    for attempt in range(1, ATTEMPTS + 1):
        ports = free_ports(brokers + 1) if port == 0 else [*range(port, port + brokers), port + 100]
        try:
            return _start(folder, ports[:-1], ports[-1], settings or {}, heap, version, patience, zookeeper)
        except OracleError as error:
            if port or IN_USE not in str(error) or attempt == ATTEMPTS:
                raise
    raise AssertionError("unreachable")


def _start(
    folder: Path,
    ports: list[int],
    controller_port: int,
    settings: Mapping[str, str],
    heap: str,
    version: str,
    patience: float,
    zookeeper: bool,
) -> Cluster:
    cluster = Cluster([])
    files = []
    for number, port in enumerate(ports, 1):
        node_folder = folder / f"n{number}"
        node_folder.mkdir(parents=True, exist_ok=True)
        files.append(node_folder / "server.properties")
        usual = node_properties(number, port, controller_port, len(ports), node_folder / "data")
        if zookeeper:
            usual = _with_zookeeper(usual, controller_port)
        write_properties(files[-1], {**usual, **settings})
        if not zookeeper and not (node_folder / "data").exists():
            format_storage(files[-1], version=version)
    with ExitStack() as stack:
        stack.callback(cluster.stop)
        if zookeeper:
            cluster.zookeeper = ZooKeeper(folder / "zookeeper", controller_port, version)
            cluster.zookeeper.await_port(patience)
        for properties_file, port in zip(files, ports, strict=True):
            cluster.nodes.append(Node(properties_file, port, properties_file.parent, heap, version=version))
        cluster.ready_seconds = max([node.await_port(patience) for node in cluster.nodes])
        stack.pop_all()
    return cluster


def node_properties(number: int, port: int, controller_port: int, brokers: int, data: Path) -> dict[str, str]:
    """Returns broker settings for a small machine: small internal topics and no initial rebalance delay."""
    listener, controller = f"PLAINTEXT://{HOST}:{port}", f"CONTROLLER://{HOST}:{controller_port}"
    combined = number == 1
    replicas = str(min(3, brokers))
    return {
        "process.roles": "broker,controller" if combined else "broker",
        "node.id": str(number),
        "controller.quorum.voters": f"1@{HOST}:{controller_port}",
        "listeners": f"{listener},{controller}" if combined else listener,
        "advertised.listeners": listener,
        "controller.listener.names": "CONTROLLER",
        "inter.broker.listener.name": "PLAINTEXT",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "log.dirs": str(data),
        "num.partitions": "1",
        "offsets.topic.replication.factor": replicas,
        "offsets.topic.num.partitions": "10",
        "transaction.state.log.replication.factor": replicas,
        "transaction.state.log.min.isr": "1",
        "transaction.state.log.num.partitions": "10",
        "share.coordinator.state.topic.replication.factor": replicas,
        "share.coordinator.state.topic.min.isr": "1",
        "share.coordinator.state.topic.num.partitions": "10",
        "group.initial.rebalance.delay.ms": "0",
    }


def _with_zookeeper(properties: Mapping[str, str], port: int) -> dict[str, str]:
    """Replaces the KRaft settings of a node with those for the ZooKeeper at `port`."""
    kraft = ("process.roles", "node.id", "controller.")
    return {name: value for name, value in properties.items() if not name.startswith(kraft)} | {
        "broker.id": properties["node.id"],
        "listeners": properties["advertised.listeners"],
        "zookeeper.connect": f"{HOST}:{port}",
        "zookeeper.connection.timeout.ms": str(START_SECONDS * 1000),
        "zookeeper.session.timeout.ms": "60000",  # the session must survive a busy machine
    }


def jvm_options(heap: str, version: str = VERSION) -> tuple[str, ...]:
    """Returns JVM options: G1 as in Kafka's scripts for FULL_HEAP (benchmarks), otherwise those for fast startup."""
    return ("-XX:+UseG1GC",) if heap == FULL_HEAP else brief(version)


def write_properties(path: Path, properties: Mapping[str, str]) -> None:
    path.write_text("".join(f"{name}={value}\n" for name, value in properties.items()))


def read_properties(path: Path) -> dict[str, str]:
    lines = (line.strip() for line in path.read_text().splitlines())
    pairs = (line.split("=", 1) for line in lines if "=" in line and not line.startswith("#"))
    return {name.strip(): value.strip() for name, value in pairs}


def first_port(properties: Mapping[str, str]) -> int:
    return int(properties["listeners"].split(",")[0].rsplit(":", 1)[1])


def first_host(properties: Mapping[str, str]) -> str:
    """Returns the host of the first listener, or the loopback address if it has none."""
    return properties["listeners"].split(",")[0].partition("://")[2].rsplit(":", 1)[0] or HOST


def format_storage(
    properties: Path, cluster_id: str = CLUSTER_ID, options: Iterable[str] = (), version: str = VERSION
) -> None:
    """Runs `kafka-storage format`. Raises OracleError."""
    arguments = ("format", "-t", cluster_id, "-c", str(properties), *options)
    command = java("kafka.tools.StorageTool", *arguments, version=version)
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode:
        raise OracleError(f"formatting failed: {done.stdout[-2000:]}")


def free_ports(count: int) -> list[int]:
    """Returns distinct unused ports that no other test process is given.

    A port from bind(0) would not do: until its broker starts, the kernel may give it to any other socket.
    """
    ports = list(islice(filter(_is_free, islice(_own_ports(), PORT_BLOCK)), count))
    if len(ports) < count:
        raise OracleError(f"only {len(ports)} of {count} ports are free")
    return ports


@cache
def _own_ports() -> Iterator[int]:
    return cycle(reserve_port_block())


def reserve_port_block() -> range:
    """Reserves a block of ports until this process exits.

    The reservation is a file lock. A listening socket would not do, because the caller may be in a network namespace.
    """
    for first in TEST_PORTS[::PORT_BLOCK]:
        lock = os.open(Path(tempfile.gettempdir(), f"pykbroker-test-ports-{first}"), os.O_RDONLY | os.O_CREAT, 0o444)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:  # another process has this block
            os.close(lock)
        else:
            return range(first, first + PORT_BLOCK)
    raise OracleError(f"all blocks of ports from {TEST_PORTS.start} to {TEST_PORTS.stop} are in use")


def _is_free(port: int) -> bool:
    try:
        socket.create_server((HOST, port)).close()
    except OSError:
        return False
    return True
