"""Starts, stops and kills the real nodes of a world. A node that exits by itself is restarted, as by systemd."""

from collections.abc import Awaitable, Callable
from pathlib import Path
from random import Random
from typing import TYPE_CHECKING, Any

import outcome
import trio

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.initial_features import initial_levels
from pykbroker.broker.metadata.topics import PartitionImage
from pykbroker.broker.node.broker import Broker
from pykbroker.broker.node.controller_node import ControllerNode
from pykbroker.broker.node.shared_server import BrokerFailure, StartError
from pykbroker.broker.node.unsynced_files import UnsyncedFiles
from pykbroker.broker.raft.formatting import Formatter
from pykbroker.broker.raft.quorum.dynamic_voters import DynamicVoter
from pykbroker.clock import SystemClock
from pykbroker.ids import Uuid
from tests.simulation.disk import NodeDisk, fresh_disk
from tests.simulation.processes import Process
from tests.simulation.world import BROKER, CONTROLLER

if TYPE_CHECKING:
    from tests.simulation.simulation import Simulation

CLIENT_PORT, CONTROLLER_PORT = 9092, 9093
CLIENT_HOST = "127.0.1.100"
_RESTART_DELAY = 1.0
_WRITEBACK_SECONDS = 30.0  # as in Linux


def host_of(node_id: int) -> str:
    return f"127.0.1.{node_id}"


def describe(partition: PartitionImage) -> str:
    fields = partition._replace(directories=())._asdict()
    return " ".join(f"{name}={value}" for name, value in fields.items() if value or name == "isr").replace(", ", ",")


class Node:
    def __init__(self, simulation: Simulation, node_id: int, root: Path) -> None:
        self.id, self.host, self.roles = node_id, host_of(node_id), simulation.world.roles[node_id]
        self.directories = [str(root / name) for name in "ab"[: simulation.world.log_directories]]
        self.config = BrokerConfig({name: str(value) for name, value in self._settings(simulation).items()})
        self.disk: NodeDisk
        self.process: Process
        self.server: Any = None  # the Broker or ControllerNode of the latest process
        self.is_wanted = self.has_lost_power = False
        self.may_fail = False  # a fault has given the node a reason to stop itself
        self._simulation = simulation
        self._has_exited = trio.Event()
        self._has_exited.set()

    def __str__(self) -> str:
        return f"node {self.id}"

    def _settings(self, simulation: Simulation) -> dict[str, object]:
        world = simulation.world
        listeners = [f"PLAINTEXT://{self.host}:{CLIENT_PORT}"] if BROKER in self.roles else []
        listeners += [f"CONTROLLER://{self.host}:{CONTROLLER_PORT}"] if CONTROLLER in self.roles else []
        voters = {voter: f"{host_of(voter)}:{CONTROLLER_PORT}" for voter in world.voters}
        if world.is_quorum_dynamic:
            quorum = {"controller.quorum.bootstrap.servers": ",".join(voters.values())}
        else:
            quorum = {"controller.quorum.voters": ",".join(f"{voter}@{where}" for voter, where in voters.items())}
        return {
            "node.id": self.id,
            "process.roles": self.roles,
            "listeners": ",".join(listeners),
            "controller.listener.names": "CONTROLLER",
            "log.dirs": ",".join(self.directories),
            "pykbroker.kafka.sessions": "true",  # a search of the real processes could not be replayed
            **quorum,
            **world.settings,
        }

    @property
    def is_running(self) -> bool:
        return not self._has_exited.is_set() and self.process.is_alive

    @property
    def is_serving(self) -> bool:
        return self.is_running and self.server is not None and self.server.is_serving and not self.server.is_stopping

    @property
    def controller(self) -> Any:
        """The Controller of a serving voter."""
        return self.server.controller.controller if BROKER in self.roles else self.server.server.controller

    def start(self) -> None:
        simulation = self._simulation
        simulation.note(f"{self} starts")
        self.is_wanted, self.server, self._has_exited = True, None, trio.Event()
        self.process = process = Process(simulation.scheduler, str(self), self.host, self._main)
        process.on_exit.append(lambda: simulation.network.close_all(process))
        process.on_exit.append(lambda: simulation.process.wake(self._after_exit))

    async def _main(self) -> None:
        self.server = (Broker if BROKER in self.roles else ControllerNode)(self.config, files=self.disk)
        await self.server.run(lambda *_: self._simulation.note(f"{self} is ready"))

    def _after_exit(self) -> None:
        self.disk = self.disk.after_exit()
        if isinstance(result := self.process.result, outcome.Error):
            self._judge(result.error)
        self._has_exited.set()
        if self.is_wanted:
            self._simulation.nursery.start_soon(self._restart, self.process)

    def _judge(self, error: BaseException) -> None:
        """A start may time out while the controller is away. Any other exit needs a reason."""
        self._simulation.note(f"{self} has exited: {error!r}")
        if not isinstance(error, StartError | BrokerFailure):
            self._simulation.fail(f"{self} crashed: {error!r}", error)
        elif isinstance(error, BrokerFailure) and not self.may_fail:
            self._simulation.fail(f"{self} stopped itself: {error}")

    async def _restart(self, ended: Process) -> None:
        await trio.sleep(_RESTART_DELAY)
        if self.is_wanted and self.process is ended:
            self.start()

    async def kill(self, *, after_writes: int = 0, is_silent: bool = False) -> None:
        """Kills the node now, or in the middle of its work on the disk, if it has any within a second."""
        self.is_wanted = False

        def kill() -> None:
            self._simulation.note(f"{self} is killed")
            self._simulation.network.close_all(self.process, is_silent=is_silent)
            self.process.kill()

        def count_down() -> None:
            nonlocal after_writes
            after_writes -= 1
            if not after_writes:
                kill()

        if after_writes and self.is_running:
            self.disk.before_change = count_down
            with trio.move_on_after(1):
                await self._has_exited.wait()
        if self.is_running:
            kill()
        await self._has_exited.wait()

    def lose_unsynced_data(self, random: Random) -> None:
        self.disk, self.has_lost_power = self.disk.after_power_failure(random), True

    async def stop(self) -> bool:
        """Stops the node as SIGTERM does. Returns whether it has stopped gracefully."""
        if not self.is_serving:
            await self.kill()
            return False
        self.is_wanted = False
        self.process.wake(self.server.stop)
        await self._has_exited.wait()
        return isinstance(self.process.result, outcome.Value)

    async def call(self, function: Callable[[Any], Awaitable[Any]]) -> Any:
        """Runs `function(server)` in the node's process. Raises ProcessLookupError."""
        server = self.server
        return await self.process.call(lambda: function(server))


class Cluster:
    def __init__(self, simulation: Simulation, folder: Path) -> None:
        self._world = simulation.world
        self.nodes = [Node(simulation, number, folder / f"node-{number}") for number in self._world.roles]
        self.brokers = [node for node in self.nodes if BROKER in node.roles]
        self.voters = [node for node in self.nodes if CONTROLLER in node.roles]
        self._format()

    def _format(self) -> None:
        world, cluster_id = self._world, str(Uuid.random())
        chosen = {name: level for name, level in world.levels.items() if name != "kraft.version"}
        levels = initial_levels(None, chosen, has_dynamic_quorum=world.is_quorum_dynamic, unstable=False)
        voters = [DynamicVoter(node.id, node.host, CONTROLLER_PORT, Uuid.random()) for node in self.voters]
        for node in self.nodes:
            is_voter = node in self.voters
            own_voters = voters if is_voter and world.is_quorum_dynamic else None
            formatter = Formatter(
                node.id, cluster_id, node.directories, node.directories[0], is_voter, levels, voters=own_voters
            )
            list(formatter.run(UnsyncedFiles(), SystemClock().wall_ms(), ignore_formatted=False))
            node.disk = fresh_disk(Path(node.directories[0]).parent)

    async def write_back(self, random: Random) -> None:
        """Makes the unsynced changes of each disk durable from time to time, as the kernel does."""
        while True:
            await trio.sleep(_WRITEBACK_SECONDS / len(self.nodes))
            if (node := random.choice(self.nodes)).is_running:
                node.disk.sync()

    def active_controller(self) -> Node | None:
        active = [node for node in self.voters if node.is_serving and node.controller.is_active]
        return active[0] if len(active) == 1 else None

    def image(self) -> MetadataImage | None:
        """Returns the active controller's metadata. Faults and the verdict use it, but clients do not."""
        node = self.active_controller()
        return None if node is None else node.controller.image

    def why_unhealthy(self) -> str | None:
        """Returns None if all nodes serve and have caught up, and all replicas of all partitions are in sync."""
        if absent := [node for node in self.nodes if not node.is_serving]:
            return f"{absent[0]} does not serve"
        if (active := self.active_controller()) is None:
            return "no controller is active"
        image = active.controller.image
        for node in self.brokers:
            if node.id not in image.brokers or not image.brokers[node.id].is_active:
                return f"{node} is fenced"
            if node.server._lifecycle.broker_epoch != image.brokers[node.id].epoch:
                return f"{node} has not registered"
        for topic, index, partition in image.topics.partitions():
            if partition.leader < 0 or partition.is_reassigning or set(partition.isr) != set(partition.replicas):
                return f"{topic.name}-{index} is not in sync: {describe(partition)}"
        return None
