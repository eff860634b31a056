"""Finds and opens the logs of all directories when the broker starts. (LogManager.loadLogs)

recovery.py opens each log. This module decides which logs exist, and which of two copies to serve.
"""

import os
from collections.abc import Callable, Iterator
from functools import cache
from operator import attrgetter
from typing import Protocol

from pykbroker.broker.log.directory import checkpoints, log_dir
from pykbroker.broker.log.directory.checkpoints import CorruptCheckpoint
from pykbroker.broker.log.directory.log_dir import LogDirError
from pykbroker.broker.log.directory.log_directory import LogDirectory
from pykbroker.broker.log.directory.offset_checkpoints import find_shortfalls
from pykbroker.broker.log.directory.partition_metadata import CorruptPartitionMetadata
from pykbroker.broker.log.directory.set_aside import SetAside, finish_rename, rename_log
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.log_config import LogConfig
from pykbroker.broker.log.recovery import ALL_OFFSETS
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.clock import Clock
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.isolation.kit import get_logger
from pykbroker.system.paths import native

# Users select loggers by name, and these lines belong with the manager's.
logger = get_logger("pykbroker.log.log_manager")


class Manager(Protocol):
    """The part of LogManager that loading uses. The manager owns the logs, because a directory can fail meanwhile."""

    files: Files
    clock: Clock
    directories: list[LogDirectory]
    interrupted_copies: dict[TopicPartition, LogDirectory]

    def open_log(
        self,
        directory: LogDirectory,
        path: str,
        tp: TopicPartition,
        config: LogConfig,
        recovery_point: int,
        start_offset: int,
        compacted_to: int = 0,
        *,
        was_clean: bool | None = None,
    ) -> UnifiedLog: ...

    def register(self, log: UnifiedLog, directory: LogDirectory) -> None: ...

    def registered(self, tp: TopicPartition) -> tuple[UnifiedLog, LogDirectory] | None: ...

    def logs_in(self, directory: LogDirectory) -> Iterator[UnifiedLog]: ...

    def doom(self, log: UnifiedLog, directory: LogDirectory) -> None: ...

    def set_aside(self, log: UnifiedLog, directory: LogDirectory) -> str | None: ...

    def schedule_path_deletion(self, path: str, tp: TopicPartition, directory: LogDirectory) -> None: ...

    def fail(self, directory: LogDirectory, error: Exception) -> None: ...


class LogLoader:
    """One load of all directories. See LogManager.load() for `config_for` and `assigned`."""

    def __init__(
        self,
        manager: Manager,
        retired: SetAside,
        config_for: Callable[[str], LogConfig],
        assigned: Callable[[TopicPartition], Uuid],
    ) -> None:
        self._manager = manager
        self._retired = retired
        self._config_for = config_for
        self._assigned = assigned
        self.has_found_strays = False

    def load(self) -> None:
        """Raises LogDirError if no directory can be used."""
        for directory in self._manager.directories:
            try:
                directory.closed.read()
                # Remove the file first, so that a crash during loading counts as unclean (KAFKA-10471).
                log_dir.remove_clean_shutdown(self._manager.files, directory.path)
                finish_rename(self._manager.files, directory.path)
                self._load_directory(directory)
            except (OSError, KafkaError, CorruptCheckpoint, CorruptPartitionMetadata) as error:
                self._manager.fail(directory, error)
        if not any(directory.is_online for directory in self._manager.directories):
            raise LogDirError("none of the data directories can be used: see the errors above")
        for directory in self._manager.directories:
            try:
                if directory.is_online:
                    self._load_futures(directory)
            except (OSError, KafkaError, CorruptCheckpoint, CorruptPartitionMetadata) as error:
                self._manager.fail(directory, error)

    def _load_directory(self, directory: LogDirectory) -> None:
        recovery_points = directory.checkpoints.read(checkpoints.RECOVERY_POINT)
        start_offsets = directory.checkpoints.read(checkpoints.LOG_START_OFFSET)
        high_watermarks = directory.checkpoints.read(checkpoints.HIGH_WATERMARK)
        cleaned = directory.checkpoints.read(checkpoints.CLEANER_OFFSET)
        config_of = cache(self._config_for)
        with os.scandir(native(directory.path)) as properties:
            entries = sorted(properties, key=attrgetter("name"))
        for entry in entries:
            name, path = entry.name, os.path.join(directory.path, entry.name)
            if log_dir.is_deleted_directory(name):
                self._retired.doomed.append((self._manager.clock.monotonic(), path))
                continue
            self.has_found_strays |= name.endswith(log_dir.STRAY_SUFFIX)
            tp = log_dir.parse_partition_directory(name)
            if tp is None or name == log_dir.METADATA_DIRECTORY or not entry.is_dir() or self._retired.resume(path, tp):
                continue
            flushed, start = recovery_points.get(tp, 0), start_offsets.get(tp, 0)
            log = self._manager.open_log(directory, path, tp, config_of(tp.topic), flushed, start, cleaned.get(tp, 0))
            if log.log_end_offset < flushed:
                logger.warning("%s ends at offset %d, but was flushed up to %d", path, log.log_end_offset, flushed)
            directory.has_lost_records |= log.has_lost_records
            log.update_high_watermark(high_watermarks.get(tp, log.log_start_offset))
            log.cleaning.first_dirty_offset = cleaned.get(tp)
            self._register(log, directory)
        directory.closed.forget()
        logs, stored = list(self._manager.logs_in(directory)), (recovery_points, high_watermarks)
        directory.lost.find(logs, *stored)
        if (was_clean := directory.clean_epoch is not None) or self._manager.files.is_durable:
            directory.shortfalls = find_shortfalls(logs, (each.name for each in entries), *stored, was_clean=was_clean)
        if directory.has_lost_records:
            # With the old recovery points, the next recovery would treat newly appended records as synced.
            directory.checkpoints.write(checkpoints.RECOVERY_POINT, logs)

    def _register(self, log: UnifiedLog, directory: LogDirectory) -> None:
        if (earlier := self._manager.registered(log.topic_partition)) is None:
            self._manager.register(log, directory)
        else:
            self._keep_one_of([earlier, (log, directory)])

    def _keep_one_of(self, copies: list[tuple[UnifiedLog, LogDirectory]]) -> None:
        """Serves the copy that continues the other, else the one in the assigned directory, else the longer one."""
        from pykbroker.broker.log.directory.two_copies import continues, makes_redundant

        tp = copies[0][0].topic_partition
        assigned = self._assigned(tp)
        copies.sort(key=lambda copy: (copy[1].id != assigned, -copy[0].log_end_offset))
        if continues(copies[1][0], copies[0][0]):
            copies.reverse()
        (kept, directory), (other, place) = copies
        is_redundant = makes_redundant(kept, other)
        self._manager.register(kept, directory)
        if is_redundant:
            logger.info("Deleting %s, because %s has all its records", other.directory, kept.directory)
            self._manager.doom(other, place)
        elif stray := self._manager.set_aside(other, place):
            logger.warning(
                "%s is in two data directories. The broker serves %s, and has renamed the other copy to %s, because it "
                "may have other records. `pykbroker dump-log` prints them",
                tp,
                kept.directory,
                stray,
            )

    def _load_futures(self, directory: LogDirectory) -> None:
        """Deletes the future logs (copies from unfinished moves), and remembers which moves to restart.

        If a partition has no other log, its future log in the assigned directory is kept (recoverAbandonedFutureLogs).
        """
        start_offsets = directory.checkpoints.read(checkpoints.LOG_START_OFFSET)
        for name in sorted(os.listdir(native(directory.path))):
            tp = log_dir.parse_future_directory(name)
            if tp is None:
                continue
            path = os.path.join(directory.path, name)
            if self._retired.resume(path, tp):
                continue
            if (current := self._manager.registered(tp)) is not None:
                if current[1] is not directory:
                    self._manager.interrupted_copies[tp] = directory
                self._manager.schedule_path_deletion(path, tp, directory)
            elif self._assigned(tp) == directory.id:
                final = os.path.join(directory.path, str(tp))
                rename_log(self._manager.files, path, final)
                # The copy has no hole, because its segments were synced in order.
                config, start = self._config_for(tp.topic), start_offsets.get(tp, 0)
                log = self._manager.open_log(directory, final, tp, config, 0, start, ALL_OFFSETS, was_clean=False)
                self._manager.register(log, directory)
            else:
                self._manager.schedule_path_deletion(path, tp, directory)
