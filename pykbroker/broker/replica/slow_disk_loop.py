"""Writes large appends in a thread when the disk is slow, to keep the event loop responsive. (log/slow_disk.py)"""

from collections.abc import Callable
from typing import Final

import trio

from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.broker.log.validator import Checked
from pykbroker.broker.replica.partition import Partition

WRITERS: Final = 8  # writer threads per disk, as many as Kafka has I/O threads


async def append_when_written[T](partition: Partition, checked: Checked, now_ms: int, append: Callable[[], T]) -> T:
    """Calls `append`, which adds the validated batch `checked` to the partition.

    On a slow disk, a thread first writes the batch's bytes. Only one such write per partition runs at a time. Raises
    KafkaError KAFKA_STORAGE_ERROR.
    """
    log = partition.log
    if not log.disk.is_slow and log.active.ahead is None:
        return append()
    if log.writing is None:
        log.writing = trio.StrictFIFOLock()
    async with log.writing:
        if not partition.is_leader or partition.log is not log:
            # The partition lost its leadership or its log while waiting for the lock. Do not write in a thread, because
            # the files may belong to another log by now.
            return append()
        try:
            return await _append(log, checked, partition.leader_epoch, now_ms, append)
        except OSError as error:
            raise log.storage_error(error) from error


async def _append[T](log: UnifiedLog, checked: Checked, leader_epoch: int, now_ms: int, append: Callable[[], T]) -> T:
    ahead = log.write_ahead(checked, leader_epoch, now_ms)
    if ahead is None:
        return append()
    disk, segment = log.disk, log.active
    if disk.writers is None:
        disk.writers = trio.CapacityLimiter(WRITERS)
    try:
        async with disk.writers:
            await trio.to_thread.run_sync(ahead)
        return append()
    finally:
        if segment.ahead is ahead:
            segment.drop_ahead()
