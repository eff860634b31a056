"""Delivers new images to the broker's components without blocking the event loop (Kafka's MetadataLoader thread)."""

import trio

from pykbroker.broker.metadata.publisher import MetadataPublisher
from pykbroker.clock import Clock
from pykbroker.system.threads import SHORT_TURNS

# Delivery yields to other tasks after this many seconds, because an update of thousands of partitions takes seconds.
TIME_SLICE_SECONDS = 0.01


class PublisherLoop:
    """Drives a MetadataPublisher. publish() delivers for up to TIME_SLICE_SECONDS, and run() delivers the rest."""

    def __init__(self, publisher: MetadataPublisher, clock: Clock) -> None:
        self._publisher = publisher
        self._clock = clock
        self._backlog = trio.Event()
        self._settled = trio.Event()
        self._settled.set()
        self._progress = trio.Event()

    async def run(self, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Delivers queued updates until cancelled."""
        self._publisher.drive = self._drive
        task_status.started()
        while True:
            await self._backlog.wait()
            await self._do_work()
            while not self._take_piece():
                self._signal_progress()
                await self._do_work()
            self._backlog = trio.Event()
            self._settled.set()
            self._signal_progress()

    async def _do_work(self) -> None:
        """Runs the slow function that the last step yielded in a thread.

        If there is none, only lets other tasks run.
        """
        if self._publisher.work is not None:
            with SHORT_TURNS:
                await trio.to_thread.run_sync(self._publisher.work)
        else:
            await trio.lowlevel.checkpoint()

    def _signal_progress(self) -> None:
        progress, self._progress = self._progress, trio.Event()
        progress.set()

    async def settled(self) -> None:
        """Waits until all subscribers have applied the newest image."""
        await self._settled.wait()

    async def known(self) -> None:
        """Waits until all subscribers have applied the image that is newest at the time of the call."""
        newest = self._publisher.newest.offset
        while self._publisher.applied.offset < newest and self._backlog.is_set():
            await self._progress.wait()

    def _drive(self) -> None:
        """Runs update steps for up to TIME_SLICE_SECONDS, and leaves the remaining steps to run().

        Does nothing if run() still has earlier steps to do.
        """
        if not self._backlog.is_set() and not self._take_piece():
            self._settled = trio.Event()
            self._backlog.set()

    def _take_piece(self) -> bool:
        """Runs steps for up to TIME_SLICE_SECONDS seconds. Returns whether all steps are done."""
        publisher, now = self._publisher, self._clock.monotonic
        end = now() + TIME_SLICE_SECONDS
        while publisher.step():
            if publisher.work is not None:
                return False
            if now() >= end:
                return publisher.is_settled
        return True
