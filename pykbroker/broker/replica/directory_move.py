"""Tracks moves between log directories, and assignments to report to the controller (KIP-113, KIP-858).

directory_loop does the copying and sending. Kafka: ReplicaManager.alterReplicaLogDirs, AssignmentsManager.
"""

import os
from collections.abc import Callable, Collection
from typing import TYPE_CHECKING, Protocol

from pykbroker.broker.log.directory.log_copy import CopyError, LogCopy, Round, copy_file
from pykbroker.broker.log.directory.log_dir import is_too_long_for_a_future
from pykbroker.broker.log.held_files import HeldForNow
from pykbroker.broker.log.log_manager import LogDirectory, LogManager
from pykbroker.broker.metadata.features import allows_directories
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicIdPartition, TopicPartition, Uuid
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from collections.abc import Iterator

    from pykbroker.broker.metadata.delta import MetadataDelta
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.replica.partition import Partition

logger = get_logger(__name__)
# Limit on preferred log directories kept for partitions that do not exist yet. Kafka has no limit.
MAX_PREFERRED = 10_000


class DirectoryMove:
    """The move of one replica to another log directory. `copy` is set once copying has started."""

    __slots__ = ("copy", "partition", "target")

    def __init__(self, partition: Partition, target: LogDirectory) -> None:
        self.partition = partition
        self.target = target
        self.copy: LogCopy | None = None

    def saved_copies_round(self) -> Round | None:
        """Returns a round that copies one of the log's saved copies, or None if all are copied. Raises CopyError."""
        from pykbroker.broker.log.directory.saved_copies import paths_in

        assert self.copy is not None
        log, target = self.copy.log, self.copy.directory
        try:
            done = set(map(os.path.basename, paths_in(target)))
            missing = [name for name in map(os.path.basename, paths_in(log.directory)) if name not in done]
        except OSError as error:
            raise CopyError(f"{error.filename}/", error) from error
        return (
            Round((), self._copy_saved(f"{log.directory}/{missing[0]}", f"{target}/{missing[0]}")) if missing else None
        )

    def _copy_saved(self, source: str, target: str) -> Iterator[int]:
        try:
            yield from copy_file(self.partition.log.files, source, target)
        except CopyError as error:
            if not (error.path == source and isinstance(error.error, FileNotFoundError)):  # the user may delete it
                raise


class Replicas(Protocol):
    """The part of ReplicaManager that directory moves use."""

    logs: LogManager

    def __iter__(self) -> Iterator[Partition]: ...
    def find(self, topic: str, index: int) -> Partition | None: ...
    def missing(self, topic: str, index: int) -> KafkaError: ...


class ReplicaDirectories:
    """Tracks the log directory of each replica. Calls `on_change` when DirectoryLoop has work."""

    def __init__(self, replicas: Replicas) -> None:
        self.on_change: Callable[[], None] = _do_nothing
        self.moves: dict[TopicPartition, DirectoryMove] = {}
        # Replicas whose directory in the metadata may be wrong, because their metadata changed or a move ended.
        self.unconfirmed: set[TopicPartition] = set()
        self._replicas = replicas
        self._logs = replicas.logs

    # AlterReplicaLogDirs

    def alter(self, tp: TopicPartition, path: str) -> None:
        """Moves the replica to `path`. If this broker does not host the replica yet, it will be created in `path`.

        Raises KafkaError: INVALID_TOPIC_EXCEPTION, LOG_DIR_NOT_FOUND, KAFKA_STORAGE_ERROR, INVALID_REPLICA_ASSIGNMENT,
        REPLICA_NOT_AVAILABLE, UNKNOWN_TOPIC_OR_PARTITION.
        """
        if is_too_long_for_a_future(tp):
            raise KafkaError(ErrorCode.INVALID_TOPIC_EXCEPTION, "The topic name is too long.")
        target = self._directory(path)
        move = self.moves.get(tp)
        if move is not None and move.target is not target:
            self.cancel(move)
            move = None
        partition = self._replicas.find(*tp)
        if partition is None:
            self._prefer(tp, target)
            raise self._missing(tp)
        if move is None and self._logs.directory_of(tp) is not target:
            self._check_all_online()
            self.begin(partition, target)

    def _prefer(self, tp: TopicPartition, target: LogDirectory) -> None:
        preferred = self._logs.preferred
        preferred.pop(tp, None)
        if len(preferred) >= MAX_PREFERRED:
            del preferred[next(iter(preferred))]
        preferred[tp] = target

    def _directory(self, path: str) -> LogDirectory:
        for directory in self._logs.directories:
            if path in (directory.absolute_path, directory.path):
                if not directory.is_online:
                    raise KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, f"Log directory {path} is offline")
                if directory.is_cordoned:
                    raise KafkaError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, f"Log directory {path} is cordoned")
                return directory
        raise KafkaError(ErrorCode.LOG_DIR_NOT_FOUND, f"Log directory {path} is not found in the config.")

    def _missing(self, tp: TopicPartition) -> KafkaError:
        error = self._replicas.missing(*tp)
        if error.code == ErrorCode.NOT_LEADER_OR_FOLLOWER:
            return KafkaError(ErrorCode.REPLICA_NOT_AVAILABLE, error.message)
        return error

    def _check_all_online(self) -> None:
        """Raises KafkaError if a log directory is offline, because that directory may already hold the partition."""
        offline = [directory.path for directory in self._logs.directories if not directory.is_online]
        if offline:
            raise KafkaError(
                ErrorCode.KAFKA_STORAGE_ERROR, f"Can not create log because log directories {offline} are offline"
            )

    # Moves

    def begin(self, partition: Partition, target: LogDirectory) -> None:
        tp = partition.topic_partition
        logger.info("Moving %s to %s", tp, target.path)
        self.moves[tp] = DirectoryMove(partition, target)
        self.on_change()

    def resume(self) -> None:
        """Restarts the moves that the broker's previous run left unfinished."""
        for tp, target in self._logs.interrupted_copies.items():
            partition = self._replicas.find(*tp)
            if partition is not None and target.is_online:
                self.begin(partition, target)
        self._logs.interrupted_copies.clear()

    def start(self, move: DirectoryMove) -> None:
        """Creates the copy of the log in the target directory. Raises CopyError."""
        try:
            move.copy = self._logs.begin_copy(move.partition.topic_partition, move.target)
        except OSError as error:
            raise CopyError(f"{move.target.path}/", error) from error

    def next_move(self) -> DirectoryMove | None:
        return next(iter(self.moves.values()), None)

    def is_wanted(self, move: DirectoryMove) -> bool:
        """Returns whether the move is not cancelled, and its partition, log and target directory still exist."""
        tp = move.partition.topic_partition
        if self.moves.get(tp) is not move or self._replicas.find(*tp) is not move.partition:
            return False
        return (move.copy is None or move.copy.log is move.partition.log) and move.target.is_online

    def cancel(self, move: DirectoryMove) -> None:
        """Cancels the move and deletes the partial copy."""
        tp = move.partition.topic_partition
        if self.moves.get(tp) is move:
            self._end(tp)
        if move.copy is not None and move.target.is_online:
            self._logs.schedule_path_deletion(move.copy.directory, tp, move.target)
            move.copy = None

    def fail(self, move: DirectoryMove, error: CopyError) -> None:
        """Restarts or cancels a failed move. A disk error takes the affected source or target directory offline."""
        if not self.is_wanted(move):
            # The error is ignored, because the move is no longer wanted and its files may be deleted already.
            self.cancel(move)
            return
        if isinstance(error.error, HeldForNow):
            logger.warning("Restarting the log directory move of %s: %s", move.partition.topic_partition, error)
            self.cancel(move)
            self.begin(move.partition, move.target)
            return
        logger.error("Moving %s to %s failed: %s", move.partition.topic_partition, move.target.path, error)
        if isinstance(error.error, OSError):
            for directory in self._logs.directories:
                if error.path.startswith(f"{directory.path}/"):
                    self._logs.fail(directory, error.error)
        self.cancel(move)

    def finish(self, move: DirectoryMove) -> None:
        """Replaces the log with its copy. Call it right after next_round() has returned None. Raises CopyError."""
        assert move.copy is not None
        partition = move.partition
        partition.log.release_idle_readers()
        partition.log = self._logs.replace(move.copy, move.target)
        self._end(partition.topic_partition)
        logger.info("Moved %s to %s", partition.topic_partition, move.target.path)
        partition.wake_all()

    def _end(self, tp: TopicPartition) -> None:
        del self.moves[tp]
        self.unconfirmed.add(tp)
        self.on_change()

    # Assignments to report to the controller

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> None:
        """Triggers a check of directory assignments.

        Must run after ReplicaManager has applied the update, because it adds the replicas to check to `unconfirmed`.
        """
        before, now = delta.base.features.metadata_version, image.features.metadata_version
        if allows_directories(now) and not allows_directories(before):
            self.unconfirmed.update(partition.topic_partition for partition in self._replicas)
        if self.unconfirmed:
            self.on_change()

    def lost(self, image: MetadataImage) -> list[TopicIdPartition]:
        """Returns the replicas whose logs were lost before this start, and whose partitions have other replicas."""
        if not allows_directories(image.features.metadata_version):
            return []
        return [
            TopicIdPartition(partition.topic_id, *tp)
            for directory in self._logs.directories
            for tp in directory.lost.offsets
            if self._logs.directory_of(tp) is directory  # otherwise the log was moved, or its topic was deleted
            and (partition := self._replicas.find(*tp)) is not None
            and len(partition.image.replicas) > 1
        ]

    def forget_lost(self) -> None:
        for directory in self._logs.directories:
            try:
                if directory.is_online:
                    directory.lost.forget()
            except OSError as error:
                self._logs.fail(directory, error)

    def misplaced(
        self, image: MetadataImage, among: Collection[TopicPartition] | None = None
    ) -> dict[Uuid, list[TopicIdPartition]]:
        """Returns the replicas that the metadata places in the wrong directory, grouped by their actual directory.

        Checks the replicas in `unconfirmed`, limited to `among` if given. A replica leaves `unconfirmed` if its
        directory is correct or it is being moved. Directories that this broker has not registered yet are omitted,
        because the controller would treat them as lost.
        """
        misplaced: dict[Uuid, list[TopicIdPartition]] = {}
        unconfirmed = self.unconfirmed.copy() if among is None else self.unconfirmed.intersection(among)
        self.unconfirmed -= unconfirmed
        if not allows_directories(image.features.metadata_version):
            return misplaced
        for tp in unconfirmed:
            partition, directory = self._replicas.find(*tp), self._logs.directory_of(tp)
            state = image.topics.partition(*tp)
            if partition is None or directory is None or state is None or tp in self.moves:
                continue
            if state.directory(partition.node_id) == directory.id:
                continue
            self.unconfirmed.add(tp)
            own = image.brokers.get(partition.node_id)
            if own is not None and directory.id in own.directories:
                misplaced.setdefault(directory.id, []).append(TopicIdPartition(partition.topic_id, *tp))
        return misplaced


def _do_nothing() -> None:
    return
