"""Builds a transcript of Kafka's tools on a cluster, and of the responses to invalid requests.

`python -m compat_tests.mixed_cluster.tool_calls` records the expected transcript from a pure Kafka cluster.
"""

import json
import re
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from compat_tests.disk.handover import asking
from compat_tests.java.tools import ToolShell
from compat_tests.mixed_cluster.mixed import KAFKA, MixedCluster, await_cluster
from compat_tests.mixed_cluster.rejected_requests import REFUSED
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from tests.support.metadata_propagation import wait_for_metadata_at
from tools.oracle.cluster import HOST

FOLDER = Path(__file__).with_name("tool_calls")
TOOLS = "org.apache.kafka.tools."
CLUSTER, ELECTION, FEATURES, LOG_DIRS = "ClusterTool", "LeaderElectionCommand", "FeatureCommand", "LogDirsCommand"
QUORUM, REASSIGN, TOPICS = "MetadataQuorumCommand", "reassign.ReassignPartitionsCommand", "TopicCommand"
ONE, TWO = 1, 2
FINALIZED = {
    "eligible.leader.replicas.version": 1,
    "group.version": 1,
    "metadata.version": 33,
    "share.version": 2,
    "streams.version": 1,
    "transaction.version": 2,
}
# A controller id and directory id that are not in the quorum.
UNKNOWN_CONTROLLER = ("--controller-id", "7", "--controller-directory-id", "JEXY6aqzQY-32P5TStzaFg")


class Transcript:
    """Collects commands and their output in `lines`, with ports, ids and other varying parts masked."""

    def __init__(self, cluster: MixedCluster, shell: ToolShell) -> None:
        self.cluster = cluster
        self.lines: list[str] = []
        self.running = dict(cluster.addresses)
        self._shell = shell
        self._controller = f"{HOST}:{cluster.controller_port}"

    def servers(self) -> list[tuple[str, str]]:
        """Returns the tool options that connect to each broker, and directly to the controller."""
        brokers = [("--bootstrap-server", address) for address in self.cluster.addresses.values()]
        return [*brokers, ("--bootstrap-controller", self._controller)]

    def call(self, tool: str, *arguments: str) -> None:
        wait_for_metadata_at(*self.running.values())
        code, output = self._shell.call(TOOLS + tool, *arguments)
        said = sorted(self._masked(output).splitlines())  # some tools print in hash order
        self.lines += [f"$ {tool} {self._masked(' '.join(arguments))}", f"exit code {code}", *said, ""]

    def ask(self, request: Any, version: int) -> None:
        """Sends the request to each broker, which forwards it to the controller."""
        for number, address in self.cluster.addresses.items():
            with asking(address) as asker:
                answer = repr(asker.ask(request, version))
            self.lines += [f"> {number} {type(request).__name__} {version}", self._masked(answer), ""]

    def _masked(self, text: str) -> str:
        text = re.sub(
            r"^\[[^\n]*\] (WARN|ERROR|INFO) [^\n]*\n|^\s+at [^\n]*\n|^\s+\.\.\. \d+ more\n", "", text, flags=re.M
        )
        for number, address in self.cluster.addresses.items():
            port = address.rpartition(":")[2]
            text = text.replace(f":{port}", f":PORT{number}").replace(f" {port} ", f" PORT{number} ")
        port = str(self.cluster.controller_port)
        text = (
            text.replace(f":{port}", ":PORT").replace(f" {port} ", " PORT ").replace(str(self.cluster.folder), "FOLDER")
        )
        for pattern, instead in MASKS:
            text = re.sub(pattern, instead, text)
        return re.sub(r"CurrentObservers:.*", lambda found: str(sorted(re.findall(r'"id": \d+', found[0]))), text)


MASKS = (
    (r"Epoch: +\d+", "Epoch: N"),
    (r"HighWatermark: +\d+", "HighWatermark: N"),
    (r"(MaxFollowerLag|MaxFollowerLagTimeMs): +-?\d+", r"\1: N"),
    # The directory id, log end offset, lag and timestamps of a voter or observer.
    (r"(?m)^(\d+\s+)\S{22}\s+\d+\s+\d+\s+-?\d+\s+-?\d+\s+", r"\1"),
    (r"(?<![\w./-])[A-Za-z0-9_-]{22}(?![\w.-])", "UUID"),
    (r'"(size|offsetLag)":\d+', r'"\1":N'),
    (r"Uuid\([^)]*\)", "UUID"),
)


def transcript(cluster: MixedCluster) -> str:
    """Returns the transcript for a cluster with brokers 1 and 2. Afterwards, broker 2 is stopped and unregistered."""
    with ToolShell() as shell:
        session = Transcript(cluster, shell)
        for part in (features, quorum, requests, topics, elections, reassignments, without_a_broker):
            part(session)
        if not cluster.dynamic:
            becomes_dynamic(session)
    return "\n".join(session.lines)


def features(session: Transcript) -> None:
    for server in session.servers():
        session.call(FEATURES, *server, "describe")
        session.call(FEATURES, *server, "downgrade", "--feature", "group.version=0", "--feature", "nope=0")
        session.call(FEATURES, *server, "downgrade", "--metadata", "4.2-IV1")
        session.call(FEATURES, *server, "upgrade", "--release-version", "4.4", "--dry-run")
        session.call(FEATURES, *server, "upgrade", "--feature", "transaction.version=3")
        session.call(FEATURES, *server, "downgrade", "--feature", "kraft.version=-1")
    servers = session.servers()
    for number, (name, level) in enumerate(FINALIZED.items()):
        server = servers[number % len(servers)]
        session.call(FEATURES, *server, "disable", "--feature", name)
        session.call(FEATURES, *server, "upgrade", "--feature", f"{name}={level}")
    for server in servers:
        session.call(FEATURES, *server, "describe")


def finalized(address: str) -> dict[str, int]:
    request = ApiVersionsRequest(client_software_name="test", client_software_version="1")
    with asking(address) as asker:
        return {row.name: row.max_version_level for row in asker.ask(request, 4).finalized_features}


def quorum(session: Transcript) -> None:
    for server in session.servers():
        session.call(QUORUM, *server, "describe", "--status")
        session.call(QUORUM, *server, "describe", "--replication")
        session.call(QUORUM, *server, "remove-controller", *UNKNOWN_CONTROLLER)
        session.call(CLUSTER, "cluster-id", *server)
        session.call(CLUSTER, "list-endpoints", *server)
        session.call(CLUSTER, "unregister", *server, "--id", "7")
        session.call(CLUSTER, "unregister-controller", *server, "--id", "7")
    session.call(
        QUORUM,
        *session.servers()[TWO],
        "--command-config",
        str(session.cluster.controller.properties),
        "add-controller",
    )


def requests(session: Transcript) -> None:
    session.cluster.create("asked", [ONE, TWO], [TWO, ONE])
    for request, version in REFUSED:
        session.ask(request, version)


def topics(session: Transcript) -> None:
    for number, server in enumerate(session.servers()[:2], 1):
        name = f"topic-{number}"
        session.call(TOPICS, *server, "--create", "--topic", name, "--replica-assignment", "1:2,2:1,1:2,2:1")
        session.call(TOPICS, *server, "--create", "--topic", name, "--replica-assignment", "1:2")
        session.call(TOPICS, *server, "--alter", "--topic", name, "--partitions", "5", "--replica-assignment", "1:2")
        session.call(TOPICS, *server, "--alter", "--topic", name, "--partitions", "2")
    session.cluster.await_all_in_sync("topic-1", "topic-2")
    for server in session.servers()[:2]:
        session.call(TOPICS, *server, "--describe", "--topic", "topic-1")
        session.call(LOG_DIRS, *server, "--describe", "--topic-list", "topic-1,topic-2")
        session.call(LOG_DIRS, *server, "--describe", "--broker-list", "9")


def elections(session: Transcript) -> None:
    for server in session.servers():
        for kind in ("preferred", "unclean"):
            elect(session, server, kind, "topic-1", 1)
        elect(session, server, "preferred", "topic-1", 9)
        elect(session, server, "preferred", "nope", 0)


def elect(session: Transcript, server: tuple[str, str], kind: str, topic: str, partition: int) -> None:
    session.call(ELECTION, *server, "--election-type", kind, "--topic", topic, "--partition", str(partition))


def plan(session: Transcript, topic: str, partition: int, *replicas: int) -> tuple[str, str]:
    row = {"topic": topic, "partition": partition, "replicas": replicas}
    file = session.cluster.folder / "plan.json"
    file.write_text(json.dumps({"version": 1, "partitions": [row]}))
    return "--reassignment-json-file", str(file)


def reassignments(session: Transcript) -> None:
    cluster = session.cluster
    for number, server in enumerate(session.servers()[:2], 1):
        topic = f"topic-{number}"
        file = plan(session, topic, 2, TWO)
        throttles = ("--throttle", "5000000", "--replica-alter-log-dirs-throttle", "1000000")
        session.call(REASSIGN, *server, *file, "--execute", *throttles)
        await_cluster(lambda topic=topic: cluster.replicas(topic)[2] == [TWO])
        session.call(REASSIGN, *server, "--list")
        session.call(REASSIGN, *server, *file, "--cancel", "--preserve-throttles")
        session.call(REASSIGN, *server, *file, "--verify")
        for wrong in ((topic, 2, 9), (topic, 99, ONE), ("nope", 0, ONE), (topic, 2, ONE, ONE)):
            session.call(REASSIGN, *server, *plan(session, *wrong), "--execute")


def without_a_broker(session: Transcript) -> None:
    cluster, server = session.cluster, session.servers()[0]
    cluster.brokers[TWO].stop()
    del session.running[TWO]
    await_cluster(lambda: cluster.unfenced() == {ONE} and TWO not in cluster.leaders("topic-1"))
    for which in ("under-replicated", "under-min-isr", "at-min-isr", "unavailable"):
        session.call(TOPICS, *server, "--describe", "--exclude-internal", f"--{which}-partitions")
    elect(session, server, "preferred", "topic-1", 1)
    for controller in (server, session.servers()[-1]):
        session.call(
            CLUSTER, "list-endpoints", *controller, *(["--include-fenced-brokers"] if controller == server else [])
        )
    for _ in range(2):
        session.call(CLUSTER, "unregister", *server, "--id", str(TWO))


def becomes_dynamic(session: Transcript) -> None:
    server = session.servers()[0]
    session.call(FEATURES, *server, "upgrade", "--release-version", "4.4")
    await_cluster(lambda: finalized(server[1]).get("kraft.version") == 1)
    session.call(FEATURES, *server, "describe")
    session.call(FEATURES, *server, "downgrade", "--feature", "kraft.version=0")
    session.call(QUORUM, *server, "describe", "--replication")


def recorded(dynamic: bool) -> Path:
    return FOLDER / f"{'dynamic' if dynamic else 'static'}.txt"


def runs() -> Iterator[tuple[Path, str]]:
    for dynamic in (False, True):
        with tempfile.TemporaryDirectory(prefix="pykbroker-tools-", ignore_cleanup_errors=True) as folder:
            cluster = MixedCluster(Path(folder), KAFKA, {ONE: KAFKA, TWO: KAFKA}, dynamic=dynamic)
            try:
                cluster.start()
                yield recorded(dynamic), transcript(cluster)
            finally:
                cluster.stop()


def main() -> None:
    FOLDER.mkdir(exist_ok=True)
    for file, text in runs():
        file.write_text(text)
        print(f"{file}: {len(text)} bytes")


if __name__ == "__main__":
    main()
