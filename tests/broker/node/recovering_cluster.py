"""A cluster in the test's event loop, and the steps of the recoveries that its nodes print.

Each step takes its values from the printed message, as a user would.
"""

import re
import shutil
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
import trio

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.log.directory.log_dir import MetaProperties, write_meta_properties
from pykbroker.broker.log.files import Files
from pykbroker.broker.metadata.features import KRAFT_VERSION, default_levels, highest_metadata_version
from pykbroker.broker.node.broker import Broker, BrokerFailure, StartError
from pykbroker.broker.node.controller_node import ControllerNode
from pykbroker.broker.node.plan import CONTROLLER_ID
from pykbroker.broker.raft.formatting import Formatter
from pykbroker.broker.raft.quorum import dynamic_voters
from pykbroker.ids import Uuid
from pykbroker.protocol.messages.create_topics import CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest
from tests.broker.node.test_broker import fetched, produce
from tests.broker.node.test_observer_server import client_of
from tests.support.metadata_logs import PARTITION
from tests.support.waiting import advancing_while_idle, run_tasks_until
from tools.oracle.cluster import free_ports

BROKER, OTHER_BROKER = 11, 12
_SETTINGS = {
    "controller.listener.names": "CONTROLLER",
    "log.retention.hours": "-1",  # produce() writes an old timestamp
    "initial.broker.registration.timeout.ms": "5000",
    "broker.heartbeat.interval.ms": "50",
    "broker.session.timeout.ms": "500",
    "controller.quorum.election.timeout.ms": "200",
    "controller.quorum.fetch.timeout.ms": "800",
    "controlled.shutdown.enable": "false",
}


class Run:
    """One run of a node. `outcome` is its error message, or an empty text after a graceful stop."""

    def __init__(self, node: Any) -> None:
        self.node = node
        self.address: tuple[str, int] | None = None
        self.outcome: str | None = None
        self.scope = trio.CancelScope()

    async def run(self) -> None:
        try:
            with self.scope:
                await self.node.run(self._on_ready)
        except (StartError, BrokerFailure) as error:
            self.outcome = str(error)
        else:
            self.outcome = ""

    def _on_ready(self, host: str, port: int) -> None:
        self.address = host, port


class Cluster:
    """`voters` are controllers. Any other node is a broker. `topics` has the broker of each topic."""

    def __init__(self, folder: Path, nursery: trio.Nursery, voters: Iterable[int], *, is_dynamic: bool) -> None:
        self.set_voters(voters)
        self.cluster_id: str | None = str(Uuid.random())  # stands for CLUSTER_ID
        self.settings: dict[int, dict[str, str]] = {}
        self.runs: dict[int, Run] = {}
        self.topics: dict[str, int] = {}
        self._folder, self._nursery, self._is_dynamic = folder, nursery, is_dynamic

    def set_voters(self, voters: Iterable[int]) -> None:
        self.voters = list(voters)
        self.ports = dict(zip(self.voters, sorted(free_ports(len(self.voters))), strict=True))

    def data(self, number: int) -> Path:
        """Returns the node's directory, which has the name that a supervisor would give it."""
        role = "voter" if number in self.voters else "broker"
        return self._folder / ("controller" if number == CONTROLLER_ID else f"{role}-{number}")

    def metadata(self, number: int) -> Path:
        return Path(self.settings.get(number, {}).get("metadata.log.dir", self.data(number))) / PARTITION

    def _config(self, number: int) -> BrokerConfig:
        addresses = {voter: f"127.0.0.1:{port}" for voter, port in self.ports.items()}
        texts = {**_SETTINGS, "node.id": str(number), "log.dirs": str(self.data(number))}
        if self._is_dynamic:
            texts["controller.quorum.bootstrap.servers"] = ",".join(addresses.values())
        else:
            texts["controller.quorum.voters"] = ",".join(f"{voter}@{where}" for voter, where in addresses.items())
        if number in self.voters:
            texts |= {"process.roles": "controller", "listeners": f"CONTROLLER://{addresses[number]}"}
        else:
            texts |= {"process.roles": "broker", "listeners": "PLAINTEXT://127.0.0.1:0"}
        return BrokerConfig(texts | self.settings.get(number, {}))

    def launch(self, *numbers: int) -> None:
        for number in numbers:
            if self.cluster_id and not (self.data(number) / "meta.properties").exists():
                self.data(number).mkdir(parents=True, exist_ok=True)
                properties = MetaProperties(self.cluster_id, number, Uuid.random())
                write_meta_properties(Files(), str(self.data(number)), properties)
            config = self._config(number)
            run = self.runs[number] = Run((Broker if "broker" in config.process_roles else ControllerNode)(config))
            self._nursery.start_soon(run.run)

    async def start(self, *numbers: int) -> None:
        self.launch(*numbers)
        await self.ready(*numbers)

    async def ready(self, *numbers: int) -> None:
        for run in (self.runs[number] for number in numbers):
            await run_tasks_until(lambda run=run: run.address or run.outcome is not None)
            assert run.outcome is None, run.outcome

    async def error_of(self, number: int) -> str:
        """Starts the node unless it runs, and returns the message with which it stops."""
        if number not in self.runs:
            self.launch(number)
        await run_tasks_until(lambda: self.runs[number].outcome is not None)
        return self.runs.pop(number).outcome

    async def stop(self, *numbers: int) -> None:
        """Stops the given nodes, or else all, the brokers first."""
        for number in numbers or sorted(self.runs, key=lambda each: (each in self.voters, -each)):
            run = self.runs.pop(number)
            if run.address is None:
                run.scope.cancel()
            else:
                run.node.stop()
            await run_tasks_until(lambda run=run: run.outcome is not None)

    def move_away(self, path: Path) -> Path:
        return path.rename(self._folder / f"moved-{Uuid.random()}")

    async def create(self, topic: str, broker: int = BROKER, *, is_empty: bool = False) -> None:
        """Creates a topic on one broker, with its name as its only record."""
        run = self.runs[broker]
        wanted = CreatableTopic(topic, -1, -1, [CreatableReplicaAssignment(0, [broker])])
        async with client_of(run.address) as client:
            response = await client.ask(CreateTopicsRequest(topics=[wanted], timeout_ms=10_000), 7)
            assert response.topics[0].error_code == 0
            await self._await_leader(topic, broker)
            if not is_empty:
                await produce(client, topic, topic.encode())
                self.topics[topic] = broker

    async def _await_leader(self, topic: str, broker: int) -> None:
        def leads() -> bool:
            known = self.runs[broker].node._shared.publisher.applied.topics.by_name.get(topic)
            return known is not None and known.partitions[0].leader == broker

        await run_tasks_until(leads)

    async def check_records(self) -> None:
        """Checks that every record can be read, that nothing was set aside, and that metadata can change."""
        for topic, broker in self.topics.items():
            assert topic in self.runs[broker].node.image.topics
            await self._await_leader(topic, broker)
            async with client_of(self.runs[broker].address) as client:
                assert topic.encode() in await fetched(client, topic)
        assert not [path for number in self.runs for path in self.data(number).glob("*-stray")]
        await self.create(f"topic-{len(self.topics)}")

    # The steps of recoveries

    async def restore_controllers(self, *messages: str) -> None:
        """Follows steps 1 to 5 of "restore it from a broker", and starts the controllers."""
        await self.stop()
        message = max(messages, key=lambda text: int(find(r"this node's ends at (\d+)", text)))
        self.copy_to_controllers(message)
        await self.start(*self.voters)

    def copy_to_controllers(self, message: str) -> None:
        for number in self.voters:
            self.move_away(self.data(number))
            shutil.copytree(find(r"\(here (.+?)\), with quorum-state", message), self.metadata(number))
            lines = find(r"the lines (version=1, cluster\.id=[\w-]+)", message).split(", ")
            lines += find(rf"(node\.id={number}\b(?: and directory\.id=[\w-]+)?)", message).split(" and ")
            self.metadata(number).with_name("meta.properties").write_text("\n".join(lines))

    def format_as_voter(self, number: int, message: str) -> None:
        """Gives the node a metadata.log.dir, and does what `pykbroker format` does with the printed options."""
        folder = str(self._folder / f"metadata-{number}")
        self.settings[number] = {"metadata.log.dir": folder}
        formatter = Formatter(
            node_id=number,
            cluster_id=find(r"--cluster-id=([\w-]+)", message),
            directories=[str(self.data(number)), folder],
            metadata_directory=folder,
            is_controller=True,
            levels=default_levels(highest_metadata_version(unstable=False)) | {KRAFT_VERSION: 1},
            voters=dynamic_voters.parse(find(r"--initial-controllers (\S+[\w-])", message)),
        )
        assert list(formatter.run(Files(), 0))


async def logged(caplog: pytest.LogCaptureFixture, text: str) -> str:
    await run_tasks_until(lambda: text in caplog.text)
    return next(message for message in caplog.messages if text in message)


def find(pattern: str, message: str) -> str:
    match = re.search(pattern, message)
    assert match, f"{pattern} is not in: {message}"
    return match[1]


@asynccontextmanager
async def new_cluster_in(folder: Path, voters: Iterable[int], *, is_dynamic: bool) -> AsyncIterator[Cluster]:
    """Yields a cluster whose nodes have never started."""
    with advancing_while_idle():
        async with trio.open_nursery() as nursery:
            cluster = Cluster(folder, nursery, voters, is_dynamic=is_dynamic)
            yield cluster
            await cluster.stop()


@asynccontextmanager
async def cluster_in(folder: Path, voters: Iterable[int] = (1,), *, is_dynamic: bool = False) -> AsyncIterator[Cluster]:
    """Yields a running cluster with one broker and the topic "kept"."""
    async with new_cluster_in(folder, voters, is_dynamic=is_dynamic) as cluster:
        await cluster.start(*cluster.voters, BROKER)
        for number in cluster.voters:
            state = cluster.runs[number].node.server.controller.leader_state
            await run_tasks_until(lambda state=state: len(state.voters) == len(cluster.voters))
        await cluster.create("kept")
        yield cluster
