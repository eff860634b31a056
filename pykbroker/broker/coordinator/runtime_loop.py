"""Runs the shards of one internal topic that this broker leads, in a single task (CoordinatorRuntime)."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import partial
from math import inf
from typing import Any

import trio

from pykbroker.broker.coordinator.context import ACTIVE, FAILED, LOADING, CoordinatorContext, Settings
from pykbroker.broker.coordinator.log_records import EncodedBatch, encode_batch
from pykbroker.broker.coordinator.partition_writer import PartitionWriter
from pykbroker.broker.coordinator.shard import Computation, Outcome, Shard
from pykbroker.broker.pending import Pending, in_thread
from pykbroker.clock import Clock
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode

logger = get_logger(__name__)

_TRIES = 3  # attempts to run an operation in a thread, before write_large runs it on the event loop


class CoordinatorRuntime[S: Shard]:
    """Runs operations on shards. An operation yields to other tasks only while it waits for the commit."""

    def __init__(
        self,
        topic: str,
        new_shard: Callable[[], S],
        writer: PartitionWriter,
        clock: Clock,
        settings: Settings,
    ) -> None:
        self.topic = topic
        self._new_shard = new_shard
        self._writer = writer
        self._clock = clock
        self._settings = settings
        self._contexts: dict[int, CoordinatorContext[S]] = {}
        self._wakeup: trio.Event | None = None
        self._sleeping_until = -inf

    # -- elections

    def elect(self, partition: int, leader_epoch: int) -> None:
        """Becomes the partition's coordinator. Starts loading the shard now, and `run` loads the rest."""
        context = self._contexts.get(partition)
        if context is None:
            tp = TopicPartition(self.topic, partition)
            context = self._contexts[partition] = self._kind_of_context()(
                tp, leader_epoch, self._new_shard, self._writer, self._clock, self._settings, Pending
            )
        elif context.epoch >= leader_epoch:
            return
        else:
            context.epoch = leader_epoch
            if context.state == FAILED:
                context.start_loading()
        context.load_step()
        self._wake()

    def _kind_of_context(self) -> Callable[..., CoordinatorContext[S]]:
        if self._settings.linger <= 0:
            return CoordinatorContext
        from pykbroker.broker.coordinator.batching import BatchingContext

        return BatchingContext

    def resign(self, partition: int, leader_epoch: int | None) -> None:
        """Unloads the shard after losing leadership in `leader_epoch`, which is None if the replica was deleted."""
        context = self._contexts.get(partition)
        if context is not None and (leader_epoch is None or context.epoch < leader_epoch):
            del self._contexts[partition]
            context.close()

    def close(self) -> None:
        """Unloads all shards, so that clients look for another coordinator."""
        contexts, self._contexts = self._contexts, {}
        for context in contexts.values():
            context.close()

    # -- operations

    def shard(self, partition: int) -> S:
        """Returns the loaded shard for reading. Raises KafkaError COORDINATOR_LOAD_IN_PROGRESS, NOT_COORDINATOR."""
        return self._context(partition).require_active()

    def shards(self) -> list[S]:
        """Returns all loaded shards. Raises KafkaError COORDINATOR_LOAD_IN_PROGRESS while any shard is loading."""
        return [context.require_active() for context in self._contexts.values() if context.state != FAILED]

    def partitions(self) -> list[int]:
        return list(self._contexts)

    def is_active(self, partition: int) -> bool:
        context = self._contexts.get(partition)
        return context is not None and context.state == ACTIVE

    def is_loading(self, partition: int) -> bool:
        context = self._contexts.get(partition)
        return context is not None and context.state == LOADING

    def epoch(self, partition: int) -> int:
        """Returns the partition's leader epoch. Raises KafkaError NOT_COORDINATOR."""
        return self._context(partition).epoch

    async def write[T](self, partition: int, operation: Callable[[S], Outcome[T]]) -> T | None:
        """Runs an operation and returns its response once its records are committed.

        Raises KafkaError, which the caller must map to an error for clients.
        """
        outcome, waiter = self.begin(partition, operation)
        if waiter is not None:
            await waiter.wait()
        return outcome.response

    def begin[T](
        self, partition: int, operation: Callable[[S], Outcome[T]]
    ) -> tuple[Outcome[T], Pending[None] | None]:
        """Runs an operation. Returns its outcome and a waiter for the commit, which is None if already committed.

        Raises KafkaError, which the caller must map to an error for clients.
        """
        context = self._contexts.get(partition) or self._context(partition)
        try:
            outcome = operation(context.shard if context.state == ACTIVE else context.require_active())
            # The waiter is a Pending (or None), because `elect` makes the context create its waiters from that class.
            waiter: Any = context.apply(outcome)
        finally:
            if context.next_deadline() < self._sleeping_until or context.state == LOADING:
                self._wake()
        return outcome, waiter

    async def write_large[T](
        self, partition: int, operation: Callable[[S], Outcome[T]], basis: Callable[[S], object]
    ) -> T | None:
        """Runs a slow `operation` and encodes its records in a thread. Returns the response once they are committed.

        `operation` may only read immutable values, which `basis` returns. If those values are replaced while the thread
        runs, the operation is retried.
        """
        for _ in range(_TRIES):
            shard = self.shard(partition)
            before = basis(shard)
            outcome = await in_thread(partial(self._decide, shard, operation))
            context = self._contexts.get(partition)
            if context is not None and context.shard is shard and basis(shard) == before:
                # mypy cannot infer the type of a lambda with a default argument.
                return await self.write(partition, lambda _, outcome=outcome: outcome)  # type: ignore[misc]
        return await self.write(partition, operation)

    def _decide[T](self, shard: S, operation: Callable[[S], Outcome[T]]) -> Outcome[T]:
        outcome = operation(shard)
        if outcome.records:
            settings = self._settings
            # An encoding error can be ignored here, because `write` encodes the records again and reports it.
            with suppress(ValueError):
                batch = encode_batch(outcome.records, self._clock.wall_ms(), settings.codec, None, settings.frame)
                outcome.encoded, outcome.records = EncodedBatch(outcome.records, batch), []
        return outcome

    def write_all[T](self, operation: Callable[[S], Outcome[T]]) -> None:
        """Runs `operation` on every shard, without waiting for commits. Shards that are loading run it afterwards."""
        for context in list(self._contexts.values()):
            context.write_eventually(operation)
        self._wake()

    def write_all_in_parts(
        self, whole: Callable[[S], Outcome[Any]], parts: Callable[[S], Iterable[Outcome[Any]]]
    ) -> Iterator[None]:
        """Runs a slow operation on every shard, yielding after each of its `parts`. Does not wait for commits.

        `whole` is the same operation in one step. It is used for a shard that is loading or is reloaded meanwhile.
        """
        for context in list(self._contexts.values()):
            shard = context.shard
            if context.state == ACTIVE:
                for outcome in parts(shard):
                    context.apply_quietly(outcome)
                    yield
                    if context.state != ACTIVE or context.shard is not shard:
                        break
                else:
                    continue
            context.write_eventually(whole)
        self._wake()

    def _context(self, partition: int) -> CoordinatorContext[S]:
        context = self._contexts.get(partition)
        if context is None:
            raise KafkaError(ErrorCode.NOT_COORDINATOR)
        return context

    # -- the loop

    async def run(self) -> None:
        """Loads shards and runs their timers and computations until cancelled, then unloads them."""
        async with trio.open_nursery() as nursery:
            try:
                while True:
                    await trio.lowlevel.checkpoint()
                    if self.step():
                        continue
                    for context in self._contexts.values():
                        while context.computations:
                            nursery.start_soon(self._compute, context, context.shard, context.computations.pop(0))
                    await self._sleep()
            finally:
                self.close()

    async def _compute(self, context: CoordinatorContext[S], shard: S, computation: Computation) -> None:
        result = None
        try:
            result = await in_thread(computation.compute)
        except Exception:
            logger.exception("A computation for the coordinator of %s failed", context.tp)
        context.computed(shard, computation, result)
        self._wake()

    def step(self) -> bool:
        """Runs expired timers and loads a slice of one shard. Returns False if no shard is loading."""
        now = self._clock.monotonic()
        loading = None
        for context in list(self._contexts.values()):
            if context.state == ACTIVE:
                if context.next_deadline() <= now:
                    context.on_deadline()
            elif context.state == LOADING and loading is None:
                loading = context
        if loading is None:
            return False
        loading.load_step()
        return True

    async def _sleep(self) -> None:
        contexts = self._contexts.values()
        deadline = min((context.next_deadline() for context in contexts if context.state == ACTIVE), default=inf)
        self._wakeup = trio.Event()
        self._sleeping_until = deadline
        try:
            with trio.move_on_after(max(deadline - self._clock.monotonic(), 0)):
                await self._wakeup.wait()
        finally:
            self._wakeup = None
            self._sleeping_until = -inf

    def _wake(self) -> None:
        if self._wakeup is not None:
            self._wakeup.set()
