"""The base class of the workloads, and the topics that they share."""

from random import Random
from typing import TYPE_CHECKING

import trio

from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreatableTopicConfig, CreateTopicsRequest
from tests.simulation.client import TIMEOUT_MS, Client, Rejected
from tests.simulation.ledger import Cleanup
from tests.simulation.world import World

if TYPE_CHECKING:
    from tests.simulation.simulation import Simulation

_CONFIGS = {
    Cleanup.NONE: {},
    Cleanup.RETENTION: {"retention.ms": 8000, "retention.bytes": 3000},
    Cleanup.COMPACTION: {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0.01},
}


class Workload:
    """Runs until `simulation.is_ending`. It reports anomalies with `simulation.report`, or by raising Rejected."""

    def __init__(self, simulation: Simulation, name: str) -> None:
        self.simulation, self.world, self.ledger = simulation, simulation.world, simulation.ledger
        self.random = Random(f"{simulation.seed} workload {name}")
        self._mean_pause = self.random.choice((0.7, 2.0, 4.0))
        self._haste = self.random.choice((0.2, 0.5, 0.75))  # the share of the operations that follow without a pause

    @classmethod
    def fits(cls, world: World) -> bool:
        """Returns whether the world has the features that the workload needs."""
        return True

    async def prepare(self) -> None:
        """Creates the workload's own topics, before the faults begin."""

    async def run(self) -> None:
        """Works until the end. Its last operation must finish once the faults are over."""
        raise NotImplementedError

    async def verify(self) -> None:
        """Checks the final state, after all workloads have ended and the cluster is healthy."""

    async def pause(self) -> bool:
        """Waits between two operations, sometimes not at all. Returns whether the workload must continue."""
        seconds = self.random.expovariate((1 - self._haste) / self._mean_pause)
        with trio.move_on_after(0 if self.random.random() < self._haste else seconds):
            await self.simulation.stirred.wait()
        return not self.simulation.is_ending

    def any_partition(self) -> TopicPartition:
        """Returns a partition of the shared topics."""
        partitions = self.simulation.partitions
        return partitions[0] if self.random.random() < self.world.skew else self.random.choice(partitions)


def creation_request(world: World, name: str, partitions: int, cleanup: Cleanup) -> CreateTopicsRequest:
    configs = {"min.insync.replicas": world.min_isr, **world.topic_configs, **_CONFIGS[cleanup]}
    configs["unclean.leader.election.enable"] = str(world.has_unclean_elections).lower()
    entries = [CreatableTopicConfig(key, str(value)) for key, value in configs.items()]
    return CreateTopicsRequest([CreatableTopic(name, partitions, world.replication_factor, [], entries)], TIMEOUT_MS)


async def create_topic(
    simulation: Simulation, name: str, partitions: int, cleanup: Cleanup = Cleanup.NONE
) -> list[TopicPartition]:
    """Creates a topic whose final content the ledger checks, and returns its partitions."""
    request = creation_request(simulation.world, name, partitions, cleanup)
    try:
        await Client(simulation, f"creator of {name}").to_any(request, lambda response: response.topics[0].error_code)
    except Rejected as error:
        if error.code != ErrorCode.TOPIC_ALREADY_EXISTS:  # the response to an earlier attempt was late
            raise
    simulation.ledger.cleanup[name] = cleanup
    return [TopicPartition(name, index) for index in range(partitions)]
