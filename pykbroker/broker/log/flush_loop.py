"""Runs a log's flushes in a thread, one at a time. (UnifiedLog.flush)

All callers that arrive while a flush is running share the next flush.
"""

import os
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress

import trio

from pykbroker.broker.log.flushing import RunningFlush, run_all
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.errors import KafkaError


async def flush_appended(log: UnifiedLog) -> None:
    """Waits until everything appended so far is on disk. Raises KafkaError KAFKA_STORAGE_ERROR.

    This call cannot be cancelled, because other callers share the flush, and the high watermark advances only after it.
    """
    end = log.log_end_offset
    with trio.CancelScope(shield=True):
        if log.running_flush is not None:
            await log.running_flush.wait()  # this flush started earlier and may not cover the last append
        if log.recovery_point >= end:
            return
        if log.running_flush is not None:
            await log.running_flush.wait()  # another waiter started this flush, and it covers our append too
        else:
            await _flush(log, log.log_end_offset)


async def flush_all(logs: Iterable[UnifiedLog]) -> None:
    """Does flush_appended() for many logs, with far fewer waits for the disk. Raises KafkaError KAFKA_STORAGE_ERROR."""
    by_directory: defaultdict[str, dict[UnifiedLog, int]] = defaultdict(dict)
    for log in logs:
        by_directory[os.path.dirname(log.directory)][log] = log.log_end_offset
    with trio.CancelScope(shield=True):
        for ends in by_directory.values():
            if idle := [log for log, end in ends.items() if log.recovery_point < end and log.running_flush is None]:
                await _flush_together(idle)
            for log, end in ends.items():
                if log.recovery_point < end:
                    await flush_appended(log)


async def flush_overdue(logs: Iterable[UnifiedLog]) -> None:
    """Does the flushes that flush.messages required of a broker that was killed, before clients read the records."""
    for log in logs:
        if log.log_end_offset - log.recovery_point >= log.config.flush_messages:
            with suppress(KafkaError):  # the error is logged, and the log's directory is offline
                await flush_appended(log)
            await trio.lowlevel.checkpoint()


async def flush_below(log: UnifiedLog, offset: int) -> None:
    """Syncs all offsets below `offset`, then advances the recovery point. Raises KafkaError."""
    with trio.CancelScope(shield=True):
        while log.running_flush is not None:
            await log.running_flush.wait()
        await _flush(log, min(offset, log.log_end_offset))


async def _flush(log: UnifiedLog, offset: int) -> None:
    with _flushing(log, offset):
        await trio.to_thread.run_sync(log.flush_job(offset))


async def _flush_together(logs: Sequence[UnifiedLog]) -> None:
    """Flushes logs of one directory. An error in one log fails the flush of all."""
    with ExitStack() as stack:
        for log in logs:
            stack.enter_context(_flushing(log, log.log_end_offset))
        problems = await trio.to_thread.run_sync(run_all, [log.flush_job(log.log_end_offset) for log in logs])
        if (problem := next(filter(None, problems), None)) is not None:
            raise problem


@contextmanager
def _flushing(log: UnifiedLog, offset: int) -> Iterator[None]:
    """Marks the block as the log's running flush, and then advances the recovery point. Raises KafkaError."""
    running = log.running_flush = RunningFlush(trio.Event())
    truncations = log.truncations
    try:
        yield
        if log.truncations == truncations:
            log.flushed(offset)
    except OSError as error:
        running.error = log.storage_error(error)
        raise running.error from error
    except BaseException as error:
        running.error = error
        raise
    finally:
        log.running_flush = None
        running.ended.set()
