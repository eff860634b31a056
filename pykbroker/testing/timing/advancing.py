"""Winds the time on, and makes the brokers do at once what has come due."""

import trio

from pykbroker.admin.data_loss import reporting_loss
from pykbroker.admin.local.cluster import LocalCluster, Part, operation
from pykbroker.admin.local.node import Node
from pykbroker.log.housekeeping_loop import Housekeeping
from pykbroker.log.unified_log import UnifiedLog
from pykbroker.testing.timing.members import Members
from pykbroker.testing.timing.peers import postpone_peer_timeouts
from pykbroker.text import words

# Time passes in so many strides, so that a time-out which another one starts can end too, at most one stride late.
STRIDES = 10
LONGEST = 100 * 365 * 24 * 3600  # seconds in all; far beyond, a float no longer holds the short deadlines
# Real seconds that a stride waits for a loop that busy clients never let rest, and for work in threads.
LOOP_PATIENCE, THREAD_PATIENCE = 0.5, 10.0


class Winder(Part):
    def __init__(self, kit: LocalCluster) -> None:
        super().__init__(kit)
        self._lock = trio.Lock()

    async def advance(self, seconds: float) -> None:
        kit = self.kit
        async with self._lock:
            await settled()
            for _ in range(STRIDES):
                kit.part(Members).spare(seconds / STRIDES)
                postpone_peer_timeouts(kit.nodes, seconds / STRIDES)
                kit.clock.advance(seconds / STRIDES)
                for node in kit.nodes.serving():
                    _check_now(node)
                await settled()
            for node in kit.nodes.serving():
                if node.is_serving:
                    await Housekeeping(node.broker.logs, node.broker.config).remove_deleted()
        kit.nodes.changes.happened()


@operation
async def advance_clock(kit: LocalCluster, seconds: float) -> None:
    """Winds the brokers' time on, and returns when all that has come due is done. Healthy clients notice nothing."""
    if seconds < 0:
        raise ValueError(f"time does not go back: {seconds:g} s")
    if not kit.clock.advanced_seconds + seconds <= LONGEST:
        raise ValueError(f"the clock advances by at most 100 years in all, not by {seconds:g} s more")
    with reporting_loss(kit, f"advance_clock ({words.duration(seconds)})"):
        await kit.part(Winder).advance(seconds)


def _check_now(node: Node) -> None:
    """Runs the checks that a broker makes only every few seconds or minutes."""
    broker = node.broker
    if broker.is_stopping:
        return
    broker.groups.runtime.write_all(lambda shard: shard.check_now())
    broker.transactions.runtime.write_all(lambda shard: shard.check_now())
    for log in broker.logs.all():
        try:
            _age(log, broker.clock.wall_ms())
        except OSError as error:
            log.on_io_error(error)
    broker.cleaner.reconfigure()


def _age(log: UnifiedLog, now_ms: int) -> None:
    """Kafka rolls a segment by the timestamp of the next record, but clients stamp by a clock that is not wound."""
    config, active = log.config, log.active
    if log.cleaning.is_in_progress:
        return
    longest = config.segment_ms
    if "compact" in config.cleanup_policy:
        longest = min(longest, config.max_compaction_lag_ms)
    if active.size and 0 <= log.dated(active.base_offset, active.first_batch_timestamp()) < now_ms - longest:
        log.roll(now_ms)
    log.delete_old_segments(now_ms)


async def settled() -> None:
    """Returns when no task can go on, and no thread works for one."""
    from trio.testing import wait_all_tasks_blocked

    threads = trio.to_thread.current_default_thread_limiter()
    with trio.move_on_after(THREAD_PATIENCE):
        while True:
            with trio.move_on_after(LOOP_PATIENCE):
                await wait_all_tasks_blocked()
            if not threads.borrowed_tokens:
                return
            await trio.sleep(0.0001)
