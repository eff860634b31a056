"""Injects faults. Each one ends by itself, so the cluster must be whole again after the last."""

from itertools import product
from random import Random
from typing import TYPE_CHECKING

import trio

from pykbroker.broker.metadata.features import allows_directories
from tests.simulation.cluster import CLIENT_HOST, Node
from tests.simulation.network import Connection, Link
from tests.simulation.verdict import check_directories
from tests.simulation.world import Durability, some

if TYPE_CHECKING:
    from tests.simulation.simulation import Simulation

NAMES = (
    "kill",
    "graceful_stop",
    "power_failure",
    "blackout",
    "stall",
    "network_partition",
    "slow_link",
    "connection_reset",
    "full_disk",
    "lost_disk",
    "slow_disk",
    "outage_with_loss",
)
_DURATIONS = (0.05, 0.5, 2, 5, 8, 15)  # around the timeouts of elections, sessions and the ISR
_HEALTH_TIMEOUT = 15.0
_VOTER_CATCH_UP_SECONDS = 5.0
_MAX_START_GAP = 1.0  # so that all replicas return within the 10 s for which an election waits


class Faults:
    def __init__(self, simulation: Simulation) -> None:
        self._simulation, self._world = simulation, simulation.world
        self._cluster, self._network = simulation.cluster, simulation.network
        self._random = Random(f"{simulation.seed} faults")
        self._hosts = [CLIENT_HOST, *(node.host for node in self._cluster.nodes)]
        self._victims: list[Node] = []
        self._slots = trio.Semaphore(self._world.concurrent_faults)

    async def run(self) -> None:
        end = trio.current_time() + self._world.seconds
        async with trio.open_nursery() as nursery:
            while True:
                new_leader = await self._next_moment()
                if trio.current_time() > end:
                    return
                name = self._random.choice(self._world.faults)
                if self._needs_redundancy(name):
                    await self._inject_alone(name)
                else:
                    await self._slots.acquire()
                    nursery.start_soon(self._inject_in_slot, name, new_leader)

    async def _next_moment(self) -> Node | None:
        """Waits for the time of the next fault. Returns a new leader if the fault must hit it while it takes over."""
        new_leader = None

        def on_new_leader(node_id: int) -> None:
            nonlocal new_leader
            if self._random.random() < self._world.aftershocks:
                new_leader = self._cluster.nodes[node_id - 1]
                waiting.cancel()

        with trio.move_on_after(self._random.expovariate(1 / self._world.fault_interval)) as waiting:
            self._simulation.on_new_leader = on_new_leader
            await trio.sleep_forever()
        if new_leader is not None:
            await trio.sleep(self._random.expovariate(1 / self._random.choice((0.02, 0.7))))
        return new_leader

    def _needs_redundancy(self, name: str) -> bool:
        is_replicated = self._world.durability is Durability.REPLICATED
        return name in ("lost_disk", "outage_with_loss") or (name == "power_failure" and is_replicated)

    async def _inject_in_slot(self, name: str, new_leader: Node | None) -> None:
        if idle := [node for node in self._cluster.nodes if node not in self._victims]:
            active = self._cluster.active_controller()
            node = active if active in idle and self._random.random() < 0.2 else self._random.choice(idle)
            node = new_leader if new_leader in idle else node
            self._victims.append(node)
            await self._simulation.stir(self._random)
            await getattr(self, name)(node)
            self._victims.remove(node)
        self._slots.release()

    async def _inject_alone(self, name: str) -> None:
        """Destroys data of a node only if other nodes have it, and lets nothing else happen until it is copied back."""
        for _ in range(self._world.concurrent_faults):
            await self._slots.acquire()
        async with self._simulation.administration:
            with trio.move_on_after(_HEALTH_TIMEOUT) as waiting:
                await self._simulation.until_healthy()
            node = self._random.choice(self._cluster.nodes)
            if not waiting.cancelled_caught and self._can_lose_data(node, is_whole_disk=name == "lost_disk"):
                await self._simulation.stir(self._random)
                await getattr(self, name)(node)
                await self._simulation.must_become_healthy()
                await trio.sleep(_VOTER_CATCH_UP_SECONDS)
        for _ in range(self._world.concurrent_faults):
            self._slots.release()

    def _can_lose_data(self, node: Node, *, is_whole_disk: bool) -> bool:
        if is_whole_disk and self._cluster.voters == [node]:
            return False
        if all(partition.replicas != (node.id,) for *_, partition in self._cluster.image().topics.partitions()):
            return True
        self._simulation.may_have_lost |= self._world.durability is Durability.NONE
        return self._world.durability is Durability.NONE

    def _could_elect_stale_voter(self, emptied: Node) -> bool:
        """Returns whether the node's vote could elect a voter that lacks committed metadata.

        A static quorum counts the vote of an empty node, also in Kafka. Such a node must return after the election.
        """
        voters = self._cluster.voters
        if self._world.is_quorum_dynamic or emptied not in voters:
            return False
        return len({voter.controller._log.end_offset for voter in voters if voter is not emptied}) > 1

    def _begin(self, name: str, subject: object) -> None:
        self._simulation.counts[f"fault: {name}"] += 1
        self._simulation.note(f"FAULT {name}: {subject}")

    async def _wait(self) -> None:
        await trio.sleep(self._random.choice(_DURATIONS) * self._random.uniform(0.7, 1.3))
        await self._simulation.stir(self._random)

    def _writes(self) -> int:
        return self._random.choice((0, 1, self._random.randint(1, 30)))

    def _links_of(self, hosts: list[str]) -> list[Link]:
        others = [host for host in self._hosts if host not in hosts]
        return [*product(hosts, others), *product(others, hosts)]

    # The faults

    async def kill(self, node: Node) -> None:
        self._begin("kill", node)
        await node.kill(after_writes=self._writes())
        await self._wait()
        node.start()
        if self._random.random() < 0.2:
            self._begin("kill during the start", node)
            await node.kill(after_writes=self._random.randint(1, 100))
            node.start()

    async def graceful_stop(self, node: Node) -> None:
        self._begin("graceful stop", node)
        with trio.move_on_after(self._random.choice((3, 30))):  # a service manager then kills it
            if await node.stop():
                check_directories(self._simulation, node)
        await node.kill()
        await self._wait()
        node.start()

    async def power_failure(self, *nodes: Node) -> None:
        self._begin("power failure" if len(nodes) == 1 else "blackout", ", ".join(map(str, nodes)))
        self._simulation.may_have_lost |= self._world.durability is Durability.NONE
        async with trio.open_nursery() as nursery:
            for node in nodes:
                nursery.start_soon(self._cut_power, node)

    async def _cut_power(self, node: Node) -> None:
        await node.kill(after_writes=self._writes(), is_silent=True)
        self._network.cut(links := self._links_of([node.host]))
        node.lose_unsynced_data(self._random)
        await self._wait()
        self._network.restore(links)
        node.start()

    async def blackout(self, node: Node) -> None:
        """Cuts the power of all nodes that no other fault affects. Kills them, if that could lose records."""
        others = [each for each in self._cluster.nodes if each not in self._victims]
        self._victims += others
        if self._world.durability is Durability.REPLICATED:
            async with trio.open_nursery() as nursery:
                for each in (node, *others):
                    nursery.start_soon(self.kill, each)
        else:
            await self.power_failure(node, *others)
        self._victims = [each for each in self._victims if each not in others]

    async def stall(self, node: Node) -> None:
        self._begin("stall", node)
        (process := node.process).suspend()
        await self._wait()
        self._simulation.note(f"{node} continues")
        process.resume()

    async def network_partition(self, node: Node) -> None:
        """Cuts off the node, a group of hosts, or some of the node's links in one direction."""
        links = self._links_of([node.host])
        group = self._links_of([node.host, self._random.choice(self._hosts)])
        links = self._random.choice((links, [link for link in links if CLIENT_HOST not in link], group))
        if links and self._random.random() < 0.4:
            links = some(self._random, links)
        self._begin("network partition", _describe(links))
        self._network.cut(links)
        await self._wait()
        self._simulation.note(f"the network is back: {_describe(links)}")
        self._network.restore(links)

    async def slow_link(self, node: Node) -> None:
        links, seconds = some(self._random, self._links_of([node.host])), self._random.choice((0.125, 0.5, 1.5))
        self._begin("slow link", f"{seconds} s for {_describe(links)}")
        self._network.delays.update(dict.fromkeys(links, seconds))
        await self._wait()
        self._network.delays.subtract(dict.fromkeys(links, seconds))

    async def connection_reset(self, node: Node) -> None:
        self._begin("connection reset", node)
        for _ in range(self._random.randint(1, 5)):
            for descriptor in self._network.owned_by(node.process):
                if isinstance(descriptor, Connection) and self._random.random() < 0.5:
                    descriptor.reset()
            await trio.sleep(self._random.uniform(0, 0.5))

    async def full_disk(self, node: Node) -> None:
        """Fills one log directory. A failed directory stays offline, so the node is restarted afterwards."""
        directory = self._random.choice(node.directories)
        self._begin("full disk", f"directory {directory[-1]} of {node}")
        node.may_fail, node.is_wanted, node.disk.full_directory = True, False, directory
        await self._wait()
        node.disk.full_directory = None
        with trio.move_on_after(10):
            await node.stop()
        await node.kill()
        node.may_fail = False
        node.start()

    async def lost_disk(self, node: Node) -> None:
        self._begin("lost disk", node)
        await node.kill()
        node.disk = node.disk.replaced()
        returns_last = self._could_elect_stale_voter(node)
        await self._wait()
        if returns_last:
            await self._simulation.must_elect_controller()
        node.start()

    async def slow_disk(self, node: Node) -> None:
        """Slows the disk down. That lasts into the next faults, so that they hit flushes in progress."""

        async def recover() -> None:
            await trio.sleep(self._random.choice(_DURATIONS))
            process.disk_delay = 0.0

        process = node.process
        process.disk_delay = self._random.choice((0.02, 0.2, 1))
        self._begin("slow disk", f"{process.disk_delay} s at {node}")
        self._simulation.nursery.start_soon(recover)

    async def outage_with_loss(self, node: Node) -> None:
        """Kills all nodes, and one loses data. Kafka may then elect that one, but we elect the longest log."""
        is_noticed = allows_directories(self._world.levels["metadata.version"])
        is_wiped = self._random.random() < 0.5 and is_noticed and self._cluster.voters != [node]
        self._begin("outage with a loss", f"{node} loses {'its disk' if is_wiped else 'power'}")
        async with trio.open_nursery() as nursery:
            for each in self._cluster.nodes:
                nursery.start_soon(each.kill)
        if is_wiped:
            node.disk = node.disk.replaced()
        else:
            node.lose_unsynced_data(self._random)
        returns_last = is_wiped and self._could_elect_stale_voter(node)
        await self._wait()
        first = [each for each in self._cluster.nodes if not (returns_last and each is node)]
        for each in self._random.sample(first, len(first)):
            each.start()
            await trio.sleep(self._random.uniform(0, _MAX_START_GAP))
        if returns_last:
            await self._simulation.must_elect_controller()
            node.start()


def _describe(links: list[Link]) -> str:
    return " ".join(">".join(host.rpartition(".")[2] for host in link) for link in links)
