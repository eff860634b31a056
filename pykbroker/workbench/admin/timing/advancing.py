"""Advances the brokers' clock, and runs all work that has become due.

Retention deletes whole segments. A record's age is the time since it arrived, plus the age that its timestamp had then.
Compaction is due after segment.ms or max.compaction.lag.ms.
"""

from contextvars import copy_context

import trio

from pykbroker.broker.log.housekeeping_loop import Housekeeping, wake_in_turns
from pykbroker.broker.log.log_config import max_segment_ms
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.events.journal import JOURNAL
from pykbroker.workbench.admin.local.cluster import LocalCluster, Part
from pykbroker.workbench.admin.local.node import Node
from pykbroker.workbench.admin.operation import operation
from pykbroker.workbench.admin.timing.members import Members
from pykbroker.workbench.admin.timing.peers import postpone_peer_timeouts

# Time advances in steps, because one timeout can start another. The second then expires at most one step late.
STEPS = 10
# This limits the sum of all advances. At far larger times, floats are too imprecise for short deadlines.
MAX_ADVANCE_SECONDS = 100 * 365 * 24 * 3600
# Real seconds that a step waits for the event loop to become idle, and for worker threads to finish. Busy clients can
# keep the loop from ever becoming idle.
LOOP_TIMEOUT, THREAD_TIMEOUT = 0.5, 10.0


class Advancer(Part):
    def __init__(self, kit: LocalCluster) -> None:
        super().__init__(kit)
        self._lock = trio.Lock()

    async def advance(self, seconds: float) -> None:
        kit = self.kit
        async with self._lock:
            for node in kit.nodes.serving():
                await wake_in_turns(node.broker.logs)  # the clock must know which records are from before the advance
            await settled()
            for _ in range(STEPS):
                kit.part(Members).postpone(seconds / STEPS)
                postpone_peer_timeouts(kit.nodes, seconds / STEPS)
                kit.clock.advance(seconds / STEPS)
                for node in kit.nodes.serving():
                    _check_now(node)
                await settled()
            for node in kit.nodes.serving():
                if node.is_serving:
                    await Housekeeping(node.broker.logs, node.broker.config).remove_deleted()
        kit.nodes.changes.happened()


@operation
async def advance_clock(kit: LocalCluster, seconds: float) -> None:
    """Advances the brokers' clock, and returns when all work that has become due is done.

    Healthy clients do not time out. A broker with persistent data rejects the call.
    """
    if kit.has_persistent_data:
        raise ValueError(
            "cannot advance the clock of a broker with persistent data, because retention would delete its records "
            "and offsets. Use a kit, or a broker that is started with --ephemeral"
        )
    if seconds < 0:
        raise ValueError(f"cannot advance the clock by a negative time: {seconds:g} s")
    if not kit.clock.advanced_seconds + seconds <= MAX_ADVANCE_SECONDS:
        raise ValueError(f"cannot advance the clock by another {seconds:g} s: the total may be at most 100 years")
    await kit.part(Advancer).advance(seconds)


def _check_now(node: Node) -> None:
    """Runs the checks that a broker otherwise runs only every few seconds or minutes."""
    broker = node.broker
    if broker.is_stopping:
        return
    broker.groups.runtime.write_all(lambda shard: shard.check_now())
    broker.transactions.runtime.write_all(lambda shard: shard.check_now())
    context = copy_context()
    context.run(JOURNAL.set, broker.why.journal)  # this task is not the broker's, but retention records events
    for log in broker.logs.all():
        try:
            context.run(_age, log, broker.clock.wall_ms())
        except OSError as error:
            log.on_io_error(error)
    broker.cleaner.reconfigure()


def _age(log: UnifiedLog, now_ms: int) -> None:
    """Rolls and deletes old segments.

    Kafka rolls a segment based on the next record's timestamp. That would not happen here, because the clients' clocks
    are not advanced.
    """
    active = log.active
    if log.cleaning.is_in_progress:
        return
    max_age_ms = max_segment_ms(log.config)
    if active.size and 0 <= log.dated(active.base_offset, active.first_batch_timestamp()) < now_ms - max_age_ms:
        log.roll(now_ms)
    log.delete_old_segments(now_ms)


async def settled() -> None:
    """Waits until all tasks are blocked and no worker thread is running."""
    from trio.testing import wait_all_tasks_blocked

    threads = trio.to_thread.current_default_thread_limiter()
    with trio.move_on_after(THREAD_TIMEOUT):
        while True:
            with trio.move_on_after(LOOP_TIMEOUT):
                await wait_all_tasks_blocked()
            if not threads.borrowed_tokens:
                return
            await trio.sleep(0.0001)
