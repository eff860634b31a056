"""Saves the state of logs in closed-logs-checkpoint at a clean shutdown, so that startup need not read them.

An entry is valid only if the clean-shutdown file is still the one from that shutdown. The ctimes of the log's directory
and files must also be unchanged. All other logs are opened by `recovery.py`, for example after a kill, after Apache
Kafka has used the directory, or in a copied directory. Kafka ignores this file.
"""

import json
import os
from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from pykbroker.broker.log.directory.leftovers import LEFTOVER_SUFFIXES
from pykbroker.broker.log.directory.log_dir import CLEAN_SHUTDOWN
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.flushing import run_all
from pykbroker.broker.log.leader_epochs import LeaderEpochFileCache
from pykbroker.broker.log.log_config import LogConfig
from pykbroker.broker.log.producer.state import ProducerStateManager
from pykbroker.broker.log.segment import LogSegment
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.clock import Clock
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.isolation.kit import get_logger
from pykbroker.system.paths import native

logger = get_logger(__name__)
FILE_NAME = "closed-logs-checkpoint"
# The checkpoint is written only if there are at least this many logs. With fewer logs it saves no time.
MIN_LOGS = 100
_VERSION = 1  # version 0 can list a sealed segment that recovery has yet to trim


class ClosedLog(NamedTuple):
    """The saved state of one log.

    `changed` is the ctime of its directory, and `times` holds the ctimes of `files`. All are in nanoseconds.
    """

    changed: int
    files: list[str]
    times: list[int]
    topic_id: str
    start_offset: int
    end_offset: int
    epochs: list[tuple[int, int]]
    epochs_size: int
    bases: list[int]
    snapshots: list[int]
    has_producers: bool


class ClosedLogs:
    """The closed-logs-checkpoint file of one log directory."""

    def __init__(self, files: Files, directory: str) -> None:
        self._files = files
        self._directory = directory
        self._path = f"{directory}/{FILE_NAME}"
        self._closed: dict[str, ClosedLog] = {}
        self._topic_ids: dict[str, Uuid] = {}

    def read(self) -> None:
        """Loads the checkpoint, unless it is invalid. Call before removing the clean-shutdown file. Raises OSError."""
        mark, self._closed = self._load()
        if not mark or mark != self._mark():
            self._closed = {}

    def forget(self) -> None:
        """Frees the loaded entries once all logs are open."""
        self._closed = {}
        self._topic_ids = {}

    def open(
        self, tp: TopicPartition, config: LogConfig, clock: Clock, log_start_offset: int, producer_id_expiration_ms: int
    ) -> UnifiedLog | None:
        """Opens a log from its saved state, or returns None if load_log() must open it. Raises OSError.

        `log_start_offset` is the checkpointed value.
        """
        name = str(tp)
        closed = self._closed.get(name)
        directory = f"{self._directory}/{name}"
        if closed is None or max(log_start_offset, closed.bases[0]) != closed.start_offset:
            return None
        sizes = _sizes_of_unchanged(directory, closed)
        if sizes is None:
            return None
        files, now_ms = self._files, clock.wall_ms()
        segments = [
            LogSegment(files, directory, base, config, now_ms, size)
            for base, size in zip(closed.bases, sizes, strict=True)
        ]
        log = UnifiedLog(
            directory=directory,
            topic_partition=tp,
            topic_id=self._topic_id(closed.topic_id),
            config=config,
            files=files,
            clock=clock,
            segments=segments,
            log_start_offset=closed.start_offset,
            log_end_offset=closed.end_offset,
            recovery_point=closed.end_offset,
            leader_epochs=LeaderEpochFileCache(files, directory, closed.epochs, closed.epochs_size),
            producer_state=ProducerStateManager(
                files, directory, tp, producer_id_expiration_ms, snapshots=closed.snapshots
            ),
        )
        log.is_placed = True
        log.closed_segment = log.active
        if closed.has_producers:
            log.rebuild_producer_state(closed.end_offset)
        else:
            log.producer_state.begin_at(closed.end_offset)
        return log

    def _topic_id(self, text: str) -> Uuid:
        """Parses a topic id, sharing one Uuid object among the topic's partitions."""
        topic_id = self._topic_ids.get(text)
        if topic_id is None:
            topic_id = self._topic_ids[text] = Uuid.parse(text)
        return topic_id

    def write(self, logs: Iterable[UnifiedLog]) -> None:
        """Saves the state of the closed `logs`. Call after writing the clean-shutdown file."""
        try:
            self._write(logs)
        except OSError as error:
            logger.warning(
                "Cannot write closed-logs-checkpoint, so the next start reads all logs of %s: %s",
                self._directory,
                error,
            )

    def _write(self, logs: Iterable[UnifiedLog]) -> None:
        _, before = self._load()
        entries: dict[str, ClosedLog] = {}
        for log in logs:
            name = os.path.basename(log.directory)
            entry = before.get(name) if log.is_untouched else _checkpoint_entry(log)
            if entry is not None:
                entries[name] = entry
        if len(entries) < MIN_LOGS:
            self._files.unlink(self._path)
            return
        content = {"version": _VERSION, "mark": self._mark(), "logs": entries}
        self._files.write_atomically(self._path, json.dumps(content, separators=(",", ":")).encode(), sync=False)

    def _mark(self) -> list[int]:
        """Returns the inode and ctime of the clean-shutdown file, which identify the shutdown, or []."""
        try:
            stat = os.stat(native(f"{self._directory}/{CLEAN_SHUTDOWN}"))
        except FileNotFoundError:
            return []
        return [stat.st_ino, stat.st_ctime_ns]

    def _load(self) -> tuple[list[int], dict[str, ClosedLog]]:
        try:
            content = json.loads(self._files.read_bytes(self._path))
            if content["version"] != _VERSION:
                return [], {}
            return content["mark"], {name: ClosedLog(*entry) for name, entry in content["logs"].items()}
        except (FileNotFoundError, ValueError, KeyError, TypeError, AttributeError):
            return [], {}


def close_all(logs: Sequence[UnifiedLog]) -> None:
    """Flushes and closes the logs of one directory. An I/O error is passed to that log's on_io_error()."""
    logs = [log for log in logs if _succeeds(log, log.active.seal)]
    problems = run_all([log.flush_job(log.log_end_offset, is_last=True) for log in logs])
    for log, problem in zip(logs, problems, strict=True):
        if problem is not None:
            log.on_io_error(problem)
        elif _succeeds(log, log.close):
            log.flushed(log.log_end_offset)


def _succeeds(log: UnifiedLog, step: Callable[[], None]) -> bool:
    try:
        step()
    except OSError as error:
        log.on_io_error(error)
        return False
    return True


def _sizes_of_unchanged(directory: str, closed: ClosedLog) -> list[int] | None:
    """Returns the segment sizes, or None if the directory or any file has changed since the shutdown."""
    sizes = []
    try:
        if os.stat(native(directory)).st_ctime_ns != closed.changed:
            return None
        for name, time in zip(closed.files, closed.times, strict=True):
            stat = os.stat(native(f"{directory}/{name}"))
            if stat.st_ctime_ns != time:
                return None
            if name.endswith(".log"):
                sizes.append(stat.st_size)
    except FileNotFoundError:
        return None
    return sizes


def _checkpoint_entry(log: UnifiedLog) -> ClosedLog | None:
    """Returns the checkpoint entry for a log that was just closed. Raises OSError.

    Returns None if the next startup must read the log's files instead.
    """
    changed = os.stat(native(log.directory)).st_ctime_ns
    entries = sorted(os.scandir(native(log.directory)), key=lambda entry: entry.name)
    files = [entry.name for entry in entries]
    producers, end = log.producer_state, log.log_end_offset
    bases = [segment.base_offset for segment in log.segments]
    is_whole = [name for name in files if name.endswith(".log")] == [f"{base:020d}.log" for base in bases]
    is_snapshotted = producers.last_snapshot_offset == producers.map_end_offset == end
    if (
        log.topic_id is None
        or not is_whole
        or not is_snapshotted
        or any(name.endswith(LEFTOVER_SUFFIXES) for name in files)
    ):
        return None
    return ClosedLog(
        changed,
        files,
        [entry.stat().st_ctime_ns for entry in entries],
        str(log.topic_id),
        log.log_start_offset,
        end,
        [entry for entry in log.leader_epochs.entries if entry[1] < end],
        log.leader_epochs.size,
        bases,
        producers.snapshots,
        bool(producers.producers),
    )
