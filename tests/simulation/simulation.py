"""Runs one seed: starts the cluster, runs the workloads under faults, and then asks for the verdict."""

import logging
import traceback
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from random import Random
from typing import NamedTuple

import trio

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.metadata.topics import RECOVERING
from pykbroker.ids import TopicPartition
from pykbroker.protocol.persisted.metadata.partition_change_record import PartitionChangeRecord
from tests.simulation import faults, verdict
from tests.simulation.client import Rejected
from tests.simulation.cluster import CLIENT_HOST, Cluster, describe
from tests.simulation.ledger import Cleanup, Ledger
from tests.simulation.network import Network
from tests.simulation.processes import START, Process, Scheduler
from tests.simulation.replacements import replace_machine
from tests.simulation.workloads import WORKLOADS
from tests.simulation.workloads.workload import create_topic
from tests.simulation.world import draw, some

# Simulated seconds after the last fault. A transaction may need 60 s to time out, and a start as long to fail.
RECOVERY_TIMEOUT = 150.0
_CALM_SECONDS = 2.0  # for which the workloads continue after the faults
_POLL_SECONDS = 0.5


class Result(NamedTuple):
    seed: int
    failure: str | None
    history: list[str]
    counts: dict[str, float]


class Simulation(logging.Handler):
    """Also handles the log records of all nodes, which become part of the history."""

    def __init__(self, seed: int, folder: Path, *, traces_requests: bool = False) -> None:
        super().__init__()
        self.seed, self.world = seed, draw(seed, list(WORKLOADS), faults.NAMES)
        self.scheduler = Scheduler()
        self.network = Network(self.scheduler, Random(f"{seed} network"), self.world.mean_latency, self.world.hiccups)
        self.ledger = Ledger()
        self.counts: Counter[str] = Counter()
        self.partitions: list[TopicPartition] = []  # of the topics that the workloads share
        self.is_ending = False
        self.may_have_lost = False  # a fault has destroyed data that had no other copy
        self.process: Process  # of the clients and the faults
        self.nursery: trio.Nursery
        self.cluster: Cluster
        self.administration = trio.Lock()  # is held while replicas must stay where they are
        self.stirred = trio.Event()
        self.on_new_leader: Callable[[int], None] = lambda _: None
        self._folder, self._traces_requests = folder, traces_requests
        self._history = [f"{name} = {value}" for name, value in self.world._asdict().items()]
        self._failure: str | None = None

    # The history and the failure

    def note(self, text: str) -> None:
        self._history.append(f"{self.scheduler.now - START:9.4f} {text}".replace(str(self._folder), ""))

    def trace(self, client: str, broker: int, request: object, response: object) -> None:
        if self._traces_requests:
            self.note(f"{client}: sent to node {broker} {request} and received {response}")

    def _note_metadata_changes(self) -> None:
        """Adds the controller's changes of partitions to the history, because few of them are logged."""
        write = Controller._write

        def noting_write(controller: Controller, records: list, *arguments: object) -> None:
            write(controller, records, *arguments)
            for record in records:
                if isinstance(record, PartitionChangeRecord) and (
                    topic := controller.image.topics.by_id(record.topic_id)
                ):
                    state = describe(topic.partitions[record.partition_id])
                    self.note(f"node {controller.node_id} changes {topic.name}-{record.partition_id}: {state}")
                    self._note_election(record)

        Controller._write = noting_write

    def _note_election(self, record: PartitionChangeRecord) -> None:
        self.may_have_lost |= self.world.has_unclean_elections and record.leader_recovery_state == RECOVERING
        if record.leader >= 0:
            self.process.wake(lambda: self.on_new_leader(record.leader))

    def emit(self, record: logging.LogRecord) -> None:
        text = f"{self.scheduler.running.name} {record.levelname} {record.getMessage()}"
        error = record.exc_info[1] if record.exc_info else None
        if error is not None and record.levelno >= logging.ERROR and not isinstance(error, OSError):
            self.fail(f"traceback in the log: {error!r}: {text}", error)
        else:
            self.note(text)

    def fail(self, reason: str, error: BaseException | None = None) -> None:
        """Fails the seed. Any process may call this."""
        if self._failure is None:
            self._failure = reason.replace(str(self._folder), "")
            self.note(f"FAILED: {reason}")
            self._history += "".join(traceback.format_exception(error)).splitlines() if error else []
            self.process.wake(self.nursery.cancel_scope.cancel)

    def report(self, *anomalies: str) -> None:
        """Fails the seed, unless a fault has destroyed data, after which Kafka guarantees nothing about it."""
        if anomalies and not self.may_have_lost:
            self.fail(anomalies[0])

    # The run

    def run(self) -> Result:
        logger = logging.getLogger("pykbroker")
        logger.handlers, logger.propagate = [self], False
        logger.setLevel(logging.INFO)
        self._note_metadata_changes()
        replace_machine(self.scheduler, self.network, self.seed, has_epoll=self.world.has_epoll)
        self.scheduler.run("clients", CLIENT_HOST, self._main)
        self.counts.update({"seeds": 1, "simulated seconds": round(self.scheduler.now - START)})
        self.counts["seeds in which Kafka allows a loss"] += self.may_have_lost
        return Result(self.seed, self._failure, self._history, dict(self.counts))

    async def _main(self) -> None:
        self.process = self.scheduler.running
        self.cluster = Cluster(self, self._folder)
        try:
            async with trio.open_nursery() as self.nursery:
                self.nursery.start_soon(self.cluster.write_back, Random(f"{self.seed} writeback"))
                await self._simulate()
                self.nursery.cancel_scope.cancel()
        except Exception as error:
            self.fail(f"the simulation crashed: {_leaves(error)[0]!r}", error)

    async def _simulate(self) -> None:
        workloads = {name: WORKLOADS[name](self, name) for name in self.world.workloads}
        workloads = {name: workload for name, workload in workloads.items() if workload.fits(self.world)}
        for node in self.cluster.nodes:
            node.start()
        await self.must_become_healthy()
        with self._must_finish("the creation of the topics"):
            for cleanup in some(Random(f"{self.seed} topics"), [Cleanup.NONE, *Cleanup], 0.4):
                name = f"{cleanup.name.lower()}-{len(self.ledger.cleanup)}"
                self.partitions += await create_topic(self, name, self.world.partitions, cleanup)
            for workload in workloads.values():
                await workload.prepare()
        running = {name: self._start(name, workload.run) for name, workload in workloads.items()}
        await faults.Faults(self).run()
        self.note("the faults are over")
        await trio.sleep(_CALM_SECONDS)
        self.is_ending = True
        for name, (scope, has_ended) in running.items():
            if self.may_have_lost:
                scope.cancel()  # a client may wait for ever for what was lost
            with self._must_finish(f"the workload '{name}'"):
                await has_ended.wait()
        await self._judge([] if self.may_have_lost else [workload.verify for workload in workloads.values()])

    def _start(self, name: str, work: Callable[[], Awaitable[None]]) -> tuple[trio.CancelScope, trio.Event]:
        scope, has_ended = trio.CancelScope(), trio.Event()

        async def run() -> None:
            try:
                with scope:
                    await work()
            except* Rejected as errors:
                self.report(f"fatal error: {_leaves(errors)[0]}")
            has_ended.set()

        self.counts[f"workload: {name}"] += 1
        self.nursery.start_soon(run)
        return scope, has_ended

    async def _judge(self, verifiers: list[Callable[[], Awaitable[None]]]) -> None:
        await self.must_become_healthy()
        with self._must_finish("the verification"):
            for verify in verifiers:
                await verify()
            await verdict.check_partitions(self)
            await verdict.check_why(self)
        with self._must_finish("the graceful stop"):
            for node in sorted(self.cluster.nodes, key=lambda node: node in self.cluster.voters):
                if not await node.stop():
                    self.fail(f"{node} did not stop gracefully")
                verdict.check_directories(self, node)

    @contextmanager
    def _must_finish(self, name: str) -> Iterator[None]:
        with trio.move_on_after(RECOVERY_TIMEOUT) as scope:
            yield
        if scope.cancelled_caught:
            self.fail(f"stuck: {name} did not finish, and {self.cluster.why_unhealthy() or 'the cluster is healthy'}")

    async def stir(self, random: Random) -> None:
        """Ends the pauses of all workloads, and returns while their requests are in flight.

        Requests cost most of a seed's CPU time, so they are spent where something is about to change.
        """
        self.stirred.set()
        self.stirred = trio.Event()
        await trio.sleep(random.expovariate(1 / (0.003 + 6 * self.world.mean_latency)))

    async def until_healthy(self) -> None:
        while self.cluster.why_unhealthy():  # noqa: ASYNC110 - no event covers all nodes
            await trio.sleep(_POLL_SECONDS)

    async def must_elect_controller(self) -> None:
        with self._must_finish("the election of a controller"):
            while self.cluster.active_controller() is None:  # noqa: ASYNC110 - no event covers all nodes
                await trio.sleep(_POLL_SECONDS)

    async def must_become_healthy(self) -> None:
        with self._must_finish("the recovery"):
            await self.until_healthy()


def _leaves(error: BaseException) -> list[BaseException]:
    return [leaf for each in error.exceptions for leaf in _leaves(each)] if hasattr(error, "exceptions") else [error]
