"""The controller's background task: fsyncs and completes writes, fences expired brokers and writes snapshots.

Kafka: the event queue of QuorumController, SnapshotGenerator.
"""

from typing import TYPE_CHECKING

import trio

from pykbroker.broker.controller.controller import Controller

if TYPE_CHECKING:
    from pykbroker.broker.channel import Connect
    from pykbroker.broker.controller.election.longest_log.election import LongestLogElections

# Minimum seconds between two deadline checks, to avoid a busy loop.
MINIMUM_PAUSE = 0.01
# A deadline check that is this many seconds late means that the event loop was stalled. The controller then yields
# YIELDS_AFTER_STALL times, so that queued heartbeats are read before any broker is fenced.
STALL_SECONDS = 0.2
YIELDS_AFTER_STALL = 20


class ControllerLoop:
    """Syncs the records that request handlers or the voter have already appended.

    Writes that arrive during an fsync share the next one. Snapshots do not block requests. Unlike Kafka, it writes no
    NoOpRecord every metadata.max.idle.interval.ms, because no other node needs one.
    """

    def __init__(
        self, controller: Controller, *, waits_for_disk: bool = True, connect: Connect | None = None
    ) -> None:
        """`connect` reaches the brokers, to compare their logs before a doubtful election."""
        self._connect = connect
        self._is_surveying = False
        self._waits_for_disk = waits_for_disk
        self._controller = controller
        self._wake = trio.Event()
        self._is_snapshotting = False

    async def run(self, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Runs until cancelled. An OSError from the metadata log propagates, and the node must then stop."""
        self._controller.on_write = self._on_write
        # Data that is never synced belongs to a test, which has no power failures and should not wait.
        self._controller.compares_logs = self._waits_for_disk and self._connect is not None
        task_status.started()
        try:
            async with trio.open_nursery() as nursery:
                while True:
                    self._maybe_survey(nursery)
                    await self._wait()
                    if self._controller.has_writes:
                        await self._commit()
                    await self._on_deadline()
                    self._maybe_snapshot(nursery)
        finally:
            self._controller.on_write = None

    def _on_write(self) -> None:
        self._wake.set()

    async def _wait(self) -> None:
        if not self._controller.has_writes:
            self._wake = trio.Event()
            pause = self._controller.next_deadline() - self._controller.clock.monotonic()
            with trio.move_on_after(max(pause, MINIMUM_PAUSE)):
                await self._wake.wait()
        elif not self._waits_for_disk:
            await trio.lowlevel.checkpoint()  # Let other tasks run, because a commit that needs no fsync never yields.

    async def _commit(self) -> None:
        job = self._controller.sync_job()
        synced = await trio.to_thread.run_sync(job) if self._waits_for_disk else job()
        self._controller.commit(synced)

    async def _on_deadline(self) -> None:
        clock = self._controller.clock
        if clock.monotonic() - self._controller.next_deadline() > STALL_SECONDS:
            for _ in range(YIELDS_AFTER_STALL):
                await trio.lowlevel.checkpoint()
        now = clock.monotonic()
        if now >= self._controller.next_deadline():
            self._controller.on_deadline(now)

    def _maybe_survey(self, nursery: trio.Nursery) -> None:
        elections = self._controller.longest_log
        if elections is not None and elections.waiting and not self._is_surveying:
            self._is_surveying = True
            nursery.start_soon(self._survey, elections, name="comparison of logs")

    async def _survey(self, elections: LongestLogElections) -> None:
        from pykbroker.broker.controller.election.longest_log.survey_loop import SurveyLoop

        assert self._connect is not None
        await SurveyLoop(self._controller, elections, self._connect).run()
        self._is_surveying = False
        self._wake.set()  # another election may have been postponed meanwhile

    def _maybe_snapshot(self, nursery: trio.Nursery) -> None:
        if not self._is_snapshotting and self._controller.is_snapshot_due(self._controller.clock.monotonic()):
            self._is_snapshotting = True
            nursery.start_soon(self._snapshot, name="metadata snapshot")

    async def _snapshot(self) -> None:
        snapshot_id = await trio.to_thread.run_sync(self._controller.snapshot_job())
        self._controller.snapshot_done(snapshot_id)
        self._is_snapshotting = False
