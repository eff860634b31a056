"""Loads, creates and deletes a broker's logs, writes checkpoints, and handles directory failures. (LogManager)"""

import os
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager
from typing import Protocol

from pykbroker.broker.log.closed_logs import close_all
from pykbroker.broker.log.descriptors import HOLDERS, SHORTAGE
from pykbroker.broker.log.directory import checkpoints, log_dir
from pykbroker.broker.log.directory.checkpoints import CorruptCheckpoint
from pykbroker.broker.log.directory.failures import InjectedFullDisk, is_full, reason
from pykbroker.broker.log.directory.loader import LogLoader
from pykbroker.broker.log.directory.log_copy import CopyError, LogCopy
from pykbroker.broker.log.directory.log_dir import METADATA_DIRECTORY as METADATA_DIRECTORY
from pykbroker.broker.log.directory.log_dir import DirectoryLock, MetaProperties
from pykbroker.broker.log.directory.log_directory import LogDirectory as LogDirectory
from pykbroker.broker.log.directory.partition_metadata import CorruptPartitionMetadata, write_partition_metadata
from pykbroker.broker.log.directory.reused_names import NameReuseJob
from pykbroker.broker.log.directory.set_aside import SetAside
from pykbroker.broker.log.files import ChangedFile, Files
from pykbroker.broker.log.held_files import HeldForNow, waiting_for_held_files
from pykbroker.broker.log.log_config import LogConfig
from pykbroker.broker.log.recovery import create_log, load_log
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.clock import Clock
from pykbroker.errors import KafkaError
from pykbroker.ids import DIRECTORY_UNASSIGNED, TopicPartition, Uuid
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode

logger = get_logger(__name__)


def _unassigned(_: TopicPartition) -> Uuid:
    return DIRECTORY_UNASSIGNED


class Dormancy(Protocol):
    """Implemented in replica/dormant_topics.py. To wake a topic is to create its logs with their first records."""

    def wake(self, name: str) -> bool:
        """Wakes the topic. Returns False if it is not dormant."""

    def wake_all(self) -> None: ...

    def waking(self, due_at_ms: int | None = None) -> Iterator[None]:
        """Wakes all topics, or those that retention or compaction may change at that time. Yields after each."""


class LogManager:
    """Owns all logs of a broker. Calls `on_directory_failure(path)` once when a directory goes offline."""

    def __init__(
        self,
        paths: Sequence[str],
        *,
        clock: Clock,
        files: Files | None = None,
        producer_id_expiration_ms: int = 86_400_000,
    ) -> None:
        self.files = files if files is not None else Files()
        self.clock = clock
        self.producer_id_expiration_ms = producer_id_expiration_ms
        self.directories: list[LogDirectory] = []
        self.on_directory_failure: Callable[[str], None] = _ignore
        self.on_full_disk: Callable[[object], None] = _ignore  # gets the diagnostic event
        self.on_roll: Callable[[TopicPartition], None] = _ignore
        # Called when a create() that was blocked by locked files should be retried.
        self.on_retry: Callable[[], None] = lambda: None
        self._retired = SetAside(self.files, clock)
        self.directories_to_delete = self._retired.doomed
        # The requested directory for logs that do not exist yet (AlterReplicaLogDirs).
        self.preferred: dict[TopicPartition, LogDirectory] = {}
        # Moves between directories that the last shutdown interrupted. They restart from the beginning.
        self.interrupted_copies: dict[TopicPartition, LogDirectory] = {}
        # Directories to checkpoint at the end of a `truncations()` block. None outside such a block.
        self._deferred_checkpoints: dict[tuple[LogDirectory, str], None] | None = None
        self.dormancy: Dormancy | None = None  # only a kit has dormant topics
        self._paths = list(paths)
        self.began_empty = False  # whether `load` found no log
        self.has_old_strays = False  # whether `load` found a -stray directory
        self.has_new_strays = False  # whether this process has made one
        self._logs: dict[TopicPartition, UnifiedLog] = {}
        self._directory_of: dict[TopicPartition, LogDirectory] = {}
        HOLDERS.add(self)

    def close_files(self) -> None:
        """Closes all segment files, because file descriptors are running out."""
        for log in self.awake():
            log.close_files()

    # Directories

    def open(self, *, node_id: int, cluster_id: str | None, new_cluster_id: Callable[[], str]) -> str:
        """Creates, formats and locks the directories, and returns the cluster id. Raises LogDirError, OSError.

        A new directory copies the id of a formatted one. The fallbacks are `cluster_id`, then `new_cluster_id()`.
        The caller has checked that the formatted directories belong to this node and to one cluster.
        """
        for path in self._paths:
            log_dir.prepare(path, self.files)
        locks = {path: DirectoryLock(path) for path in self._paths}
        by_path = {path: log_dir.read_meta_properties(self.files, path) for path in self._paths}
        known = next((properties.cluster_id for properties in by_path.values() if properties), None)
        chosen = known or cluster_id or new_cluster_id()
        for path, properties in by_path.items():
            if properties is None:
                properties = MetaProperties(chosen, node_id, Uuid.random())
                log_dir.write_meta_properties(self.files, path, properties)
            clean_epoch = log_dir.read_clean_shutdown(self.files, path)
            self.directories.append(LogDirectory(path, locks[path], properties, clean_epoch, self.files))
        return chosen

    def known_cluster_id(self) -> str | None:
        """Reads the cluster id before open(). Returns None if no directory is formatted. Raises LogDirError."""
        all_properties = (log_dir.read_meta_properties(self.files, path) for path in self._paths)
        return next((properties.cluster_id for properties in all_properties if properties), None)

    @property
    def directory_ids(self) -> list[Uuid]:
        return [directory.id for directory in self.directories if directory.is_online]

    @property
    def offline_directory_ids(self) -> list[Uuid]:
        return [directory.id for directory in self.directories if not directory.is_online]

    @property
    def cordoned_directory_ids(self) -> list[Uuid]:
        return [directory.id for directory in self.directories if directory.is_cordoned]

    def cordon(self, paths: Sequence[str]) -> None:
        """Cordons exactly the directories in `paths`, so they get no new logs. `*` means all (KIP-1066)."""
        for directory in self.directories:
            directory.is_cordoned = directory.path in paths or "*" in paths

    def previous_broker_epoch(self) -> int:
        """Returns the broker epoch of the last shutdown if it was clean and no log is lost, else -1 (KIP-966)."""
        epochs = {directory.intact_epoch for directory in self.directories}
        epoch = epochs.pop() if len(epochs) == 1 else None
        return -1 if epoch is None else epoch

    @waiting_for_held_files()
    def load(
        self, config_for: Callable[[str], LogConfig], assigned: Callable[[TopicPartition], Uuid] = _unassigned
    ) -> None:
        """Opens every log, with recovery after an unclean shutdown. A directory that fails goes offline.

        `assigned` returns a partition's directory id, which helps to choose between two copies of it.
        """
        loader = LogLoader(self, self._retired, config_for, assigned)
        loader.load()
        self.has_old_strays = loader.has_found_strays
        self.began_empty = not self._logs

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
    ) -> UnifiedLog:
        """Opens a stored log without registering it. By default, `was_clean` is that of the directory."""
        log = directory.closed.open(tp, config, self.clock, start_offset, self.producer_id_expiration_ms) or load_log(
            directory=path,
            topic_partition=tp,
            config=config,
            files=self.files,
            clock=self.clock,
            was_clean=directory.clean_epoch is not None if was_clean is None else was_clean,
            recovery_point=recovery_point,
            log_start_offset=start_offset,
            producer_id_expiration_ms=self.producer_id_expiration_ms,
            compacted_to=compacted_to,
        )
        return self._attach(log, directory)

    def _attach(self, log: UnifiedLog, directory: LogDirectory) -> UnifiedLog:
        log.on_io_error = lambda error: self.fail(directory, error)
        log.on_roll = lambda tp: self.on_roll(tp)
        log.disk = directory.pace
        return log

    def fail(self, directory: LogDirectory, error: Exception) -> None:
        """Takes a directory and its logs offline until the broker restarts (LogDirFailureChannel)."""
        if not directory.is_online:
            return
        directory.is_online = False
        why = reason(directory.path, error) if isinstance(error, OSError) else error
        logger.error("The data directory %s failed and goes offline: %s", directory.path, why)
        if is_full(error):
            from pykbroker.broker.log.directory.space import disk_full

            is_injected = isinstance(error, InjectedFullDisk)
            self.on_full_disk(disk_full(directory.path, self.logs_in(directory), is_injected=is_injected))
        if isinstance(error, ChangedFile):
            self._note_ends(directory)
        for tp in [tp for tp, place in self._directory_of.items() if place is directory]:
            self._logs.pop(tp).cleaning.void()
        self.on_directory_failure(directory.path)

    def _note_ends(self, directory: LogDirectory) -> None:
        """Stores the high watermarks after a segment was changed, so that the next start reports what is lost."""
        try:
            if directory.lock.is_at_its_path():  # a directory that has replaced ours must stay as it is
                directory.checkpoints.write(checkpoints.HIGH_WATERMARK, self.logs_in(directory))
        except OSError as error:
            logger.debug("The high watermarks of %s cannot be stored: %s", directory.path, error)

    # Logs

    def get(self, tp: TopicPartition) -> UnifiedLog | None:
        if self.dormancy is not None:
            self.dormancy.wake(tp.topic)
        return self._logs.get(tp)

    def all(self) -> Iterator[UnifiedLog]:
        """Iterates over a snapshot of the online logs, so logs may be added or removed meanwhile."""
        if self.dormancy is not None:
            self.dormancy.wake_all()
        return self.awake()

    def awake(self) -> Iterator[UnifiedLog]:
        """Does all() without the dormant topics, for work that has nothing to do in a log that nothing has used."""
        return iter(list(self._logs.values()))

    def register(self, log: UnifiedLog, directory: LogDirectory) -> None:
        """Makes `log` the log of its partition, in place of any other."""
        self._logs[log.topic_partition] = log
        self._directory_of[log.topic_partition] = directory

    def registered(self, tp: TopicPartition) -> tuple[UnifiedLog, LogDirectory] | None:
        """Returns the partition's online log and its directory, without waking a dormant topic."""
        log = self._logs.get(tp)
        return None if log is None else (log, self._directory_of[tp])

    def is_offline(self, tp: TopicPartition) -> bool:
        place = self._directory_of.get(tp)
        return place is not None and not place.is_online

    def directory_of(self, tp: TopicPartition) -> LogDirectory | None:
        if self.dormancy is not None:
            self.dormancy.wake(tp.topic)
        return self._directory_of.get(tp)

    def create(
        self, tp: TopicPartition, topic_id: Uuid, config: LogConfig, assigned: Uuid = DIRECTORY_UNASSIGNED
    ) -> UnifiedLog:
        """Returns the partition's log, creating it if needed.

        A new log goes to the `assigned` directory, else the preferred one, else the uncordoned one with the fewest
        logs. Raises KafkaError (KAFKA_STORAGE_ERROR, or INCONSISTENT_TOPIC_ID if the log has another topic id), or
        HeldForNow while another program locks a file of a deleted log with the same name.
        """
        log = self._logs.get(tp)
        if log is not None:
            return self._with_topic_id(log, topic_id)
        if self.is_offline(tp):
            raise KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, f"The log directory of partition {tp} is offline")
        directory = self._place(tp, assigned)
        path = os.path.join(directory.path, str(tp))
        try:
            self._retired.claim(path)
            if forgetting := self._forgetting(directory, (tp,)):
                forgetting()
                forgetting.finish()
            log = self._create_log(directory, path, tp, topic_id, config)
        except HeldForNow:
            raise
        except (OSError, CorruptCheckpoint, CorruptPartitionMetadata) as error:
            if getattr(error, "errno", None) not in SHORTAGE:
                self.fail(directory, error)
            raise KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, f"Error while creating log for {tp}: {error}") from error
        self.register(log, directory)
        self.preferred.pop(tp, None)
        return log

    def _create_log(
        self, directory: LogDirectory, path: str, tp: TopicPartition, topic_id: Uuid, config: LogConfig
    ) -> UnifiedLog:
        """Raises OSError. If the directory exists, may also raise CorruptCheckpoint or CorruptPartitionMetadata."""
        if not self.files.make_directory(path):
            log_dir.check_owner(path, tp, (log.directory for log in self._logs.values()))
            write_partition_metadata(self.files, path, topic_id)
            return self.open_log(directory, path, tp, config, 0, 0)
        log = create_log(
            directory=path,
            topic_partition=tp,
            topic_id=topic_id,
            config=config,
            files=self.files,
            clock=self.clock,
            producer_id_expiration_ms=self.producer_id_expiration_ms,
        )
        return self._attach(log, directory)

    def forget_earlier(self, partitions: Collection[TopicPartition]) -> Iterator[Callable[[], None]]:
        """Yields thread jobs that do the fsyncs needed to reuse deleted logs' names, so `create` does not block."""
        for directory in self.directories:
            if directory.is_online and (forgetting := self._forgetting(directory, partitions)):
                yield forgetting
                try:
                    forgetting.finish()
                except OSError as error:
                    self.fail(directory, error)

    def _forgetting(self, directory: LogDirectory, partitions: Collection[TopicPartition]) -> NameReuseJob:
        path = directory.path if directory.has_unsynced_names else None
        directory.has_unsynced_names = False
        return NameReuseJob(self.files, path, directory.checkpoints, partitions, self.logs_in(directory))

    def _place(self, tp: TopicPartition, assigned: Uuid) -> LogDirectory:
        for directory in self.directories:
            if directory.id == assigned:
                if not directory.is_online:
                    raise KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, f"The log directory of partition {tp} is offline")
                return directory
        preferred = self.preferred.get(tp)
        if preferred is not None and preferred.is_online:
            return preferred
        return self._next_directory()

    def _with_topic_id(self, log: UnifiedLog, topic_id: Uuid) -> UnifiedLog:
        if log.topic_id is None:
            write_partition_metadata(self.files, log.directory, topic_id)
            log.topic_id = topic_id
        if log.topic_id != topic_id:
            raise KafkaError(
                ErrorCode.INCONSISTENT_TOPIC_ID,
                f"The log of {log.topic_partition} belongs to topic id {log.topic_id}, not {topic_id}",
            )
        return log

    def _next_directory(self) -> LogDirectory:
        online = [directory for directory in self.directories if directory.is_online]
        if not online:
            raise KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, "No log directory is online")
        # Use a cordoned directory if there is no other. The controller may not know of the cordon yet.
        free = [directory for directory in online if not directory.is_cordoned] or online
        if len(free) == 1:
            return free[0]
        return min(free, key=list(self._directory_of.values()).count)

    def delete(self, tp: TopicPartition) -> None:
        """Deletes a log. Its directory is renamed immediately and removed after file.delete.delay.ms."""
        log = self._logs.pop(tp, None)
        directory = self._directory_of.pop(tp, None)
        if log is not None and directory is not None:
            self.doom(log, directory)

    def mark_stray(self, tp: TopicPartition) -> None:
        """Renames a log that is not in the metadata to -stray. It is not deleted, as the metadata may be wrong."""
        log = self._logs.pop(tp)
        if stray := self.set_aside(log, self._directory_of.pop(tp)):
            logger.warning(
                "Log of %s with topic id %s is not in the metadata: renamed it to %s", tp, log.topic_id, stray
            )

    def set_aside(self, log: UnifiedLog, directory: LogDirectory) -> str | None:
        """Closes a log and renames it to -stray. Returns its new path, or None if `directory` has failed."""
        self._abandon(log)
        stray = os.path.join(directory.path, log_dir.stray_name(log.topic_partition))
        try:
            self._retired.move(log.directory, stray)
        except OSError as error:
            self.fail(directory, error)
            return None
        directory.has_unsynced_names = self.has_new_strays = True
        return stray

    def doom(self, log: UnifiedLog, directory: LogDirectory) -> None:
        """Closes a log and schedules its directory for deletion."""
        self._abandon(log)
        self.schedule_path_deletion(log.directory, log.topic_partition, directory, log.config.file_delete_delay_ms)

    def _abandon(self, log: UnifiedLog) -> None:
        log.cleaning.void()
        for segment in log.segments:
            segment.offset_index.abandon()
            segment.time_index.abandon()
            segment.release()
        log.on_io_error = _ignore  # tasks that still use the deleted log may hit errors, which are harmless

    def schedule_path_deletion(self, path: str, tp: TopicPartition, directory: LogDirectory, delay_ms: int = 0) -> None:
        to_delete = os.path.join(directory.path, log_dir.deleted_name(tp))
        try:
            self._retired.move(path, to_delete, delay_ms)
        except OSError as error:
            self.fail(directory, error)
            return
        directory.has_unsynced_names = True

    def remove_deleted_directories(self, now: float) -> None:
        """Removes the directories of deleted logs that are due. Runs in a thread."""
        self._retired.remove_due(now)

    def retry_held(self) -> None:
        """Retries the log deletions and creations that were blocked by files locked by other programs."""
        for directory in self.directories:
            try:
                if directory.is_online:
                    self._retired.retry(directory.path)
            except OSError as error:
                self.fail(directory, error)
        self.on_retry()

    def update_producer_id_expiration(self, milliseconds: int) -> None:
        """Sets producer.id.expiration.ms for all existing and future logs."""
        self.producer_id_expiration_ms = milliseconds
        for log in self._logs.values():
            log.producer_state.expiration_ms = milliseconds

    # Moving between directories

    def begin_copy(self, tp: TopicPartition, directory: LogDirectory) -> LogCopy:
        """Starts copying an online log to a -future directory in `directory`. Raises OSError."""
        path = os.path.join(directory.path, log_dir.future_name(tp))
        self.files.make_directory(path)
        return LogCopy(self._logs[tp], path)

    def replace(self, copy: LogCopy, directory: LogDirectory) -> UnifiedLog:
        """Makes a finished copy the partition's log and deletes the old log. On CopyError the old log stays.

        As in Kafka, the copy is renamed first, so that a crash always leaves a complete log (see LogLoader). After
        a CopyError, the caller deletes `copy.directory`.
        """
        old = copy.log
        tp = old.topic_partition
        synced = copy.finish()
        final = os.path.join(directory.path, str(tp))
        try:
            self._retired.claim(final)
            # Checkpoint before the rename, so that deleted records cannot reappear after a crash.
            directory.checkpoints.take_over(old, synced)
            self.files.fsync_directory(copy.directory)
            self.files.rename(copy.directory, final)
            copy.directory = final
            self.files.fsync_directory(directory.path)
            with waiting_for_held_files():
                new = self.open_log(directory, final, tp, old.config, synced, old.log_start_offset, was_clean=False)
        except (OSError, KafkaError, CorruptCheckpoint, CorruptPartitionMetadata) as error:
            raise CopyError(final, error) from error
        if (new.log_start_offset, new.log_end_offset) != (old.log_start_offset, old.log_end_offset):
            self._abandon(new)
            raise CopyError(final, ValueError(f"copy ends at {new.log_end_offset}, source at {old.log_end_offset}"))
        new.update_high_watermark(old.high_watermark)
        new.cleaning.moved_from(old.cleaning)
        source = self._directory_of[tp]
        self.register(new, directory)
        self.doom(old, source)
        return new

    # Truncating

    @contextmanager
    def truncations(self) -> Iterator[None]:
        """Defers the checkpoints of truncate_to() and save_start_offset() to the block's end, and writes each once.

        Nothing may be appended to the truncated logs inside the block.
        """
        self._deferred_checkpoints = {}
        try:
            yield
        finally:
            deferred, self._deferred_checkpoints = self._deferred_checkpoints, None
            for directory, name in deferred:
                if directory.is_online:
                    self._write_checkpoint(directory, name)

    def save_start_offset(self, log: UnifiedLog) -> None:
        """Stores a follower's start offset before its next fetch confirms it, so that deleted records stay deleted."""
        directory = self._directory_of.get(log.topic_partition)
        if directory is None or not directory.is_online or not directory.checkpoints.lacks_start_of(log):
            return
        if self._deferred_checkpoints is None:
            self._write_checkpoint(directory, checkpoints.LOG_START_OFFSET)
        else:
            self._deferred_checkpoints[directory, checkpoints.LOG_START_OFFSET] = None

    def truncate_to(self, log: UnifiedLog, offset: int) -> bool:
        """Truncates a log and checkpoints its lowered recovery point. Raises OSError.

        With the old recovery point, recovery would wrongly treat newly appended data as synced.
        """
        recovery_point = log.recovery_point
        was_cut = log.truncate_to(offset)
        self._recovery_point_may_be_back(log, recovery_point, self._deferred_checkpoints)
        return was_cut

    def truncate_fully_and_start_at(self, log: UnifiedLog, offset: int) -> None:
        """Empties a log. Checkpoints a lowered recovery point now, because appends may follow. Raises OSError."""
        recovery_point = log.recovery_point
        log.truncate_fully_and_start_at(offset)
        self._recovery_point_may_be_back(log, recovery_point)

    def _recovery_point_may_be_back(
        self, log: UnifiedLog, before: int, later: dict[tuple[LogDirectory, str], None] | None = None
    ) -> None:
        directory = self._directory_of.get(log.topic_partition)
        if log.recovery_point >= before or directory is None or not directory.is_online:
            return
        if later is not None:
            later[directory, checkpoints.RECOVERY_POINT] = None
        else:
            self._write_checkpoint(directory, checkpoints.RECOVERY_POINT)

    # Checkpoints

    def checkpoint_recovery_points(self) -> None:
        self._checkpoint(checkpoints.RECOVERY_POINT)

    def checkpoint_high_watermarks(self) -> None:
        self._checkpoint(checkpoints.HIGH_WATERMARK)

    def checkpoint_log_start_offsets(self) -> None:
        self._checkpoint(checkpoints.LOG_START_OFFSET)

    def _checkpoint(self, name: str) -> None:
        for directory in self.directories:
            if directory.is_online:
                self._write_checkpoint(directory, name)

    def _write_checkpoint(self, directory: LogDirectory, name: str) -> None:
        try:
            directory.checkpoints.write(name, self.logs_in(directory))
        except OSError as error:
            self.fail(directory, error)

    def logs_in(self, directory: LogDirectory) -> Iterator[UnifiedLog]:
        """Iterates over the online logs in `directory`."""
        return (log for tp, log in self._logs.items() if self._directory_of[tp] is directory)

    @waiting_for_held_files()
    def shutdown(self, broker_epoch: int) -> None:
        """Flushes and closes all logs, then writes the checkpoints and the clean-shutdown files."""
        for directory in self.directories:
            close_all([log for log in self.logs_in(directory) if not log.is_untouched])
        self.checkpoint_recovery_points()
        self.checkpoint_high_watermarks()
        self.checkpoint_log_start_offsets()
        for directory in self.directories:
            if directory.is_online and directory.checkpoints.lists_removed_cleaner_offset(self.logs_in(directory)):
                self._write_checkpoint(directory, checkpoints.CLEANER_OFFSET)
            if directory.is_online:
                self._mark_clean(directory, broker_epoch)
        self.release()

    def _mark_clean(self, directory: LogDirectory, broker_epoch: int) -> None:
        try:
            log_dir.write_clean_shutdown(self.files, directory.path, broker_epoch)
            directory.closed.write(self.logs_in(directory))
        except OSError as error:
            self.fail(directory, error)

    def release(self) -> None:
        """Unlocks the directories without writing the clean-shutdown files."""
        for directory in self.directories:
            directory.lock.release()
        self.directories.clear()


def _ignore(_: object) -> None:
    return
