"""Copies replicas between log directories in threads, and reports directory assignments to the controller.

Kafka: ReplicaAlterLogDirsManager, AssignmentsManager.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Protocol, cast

import trio

from pykbroker.broker.log.directory.log_copy import CopyError, Round
from pykbroker.broker.log.held_files import HeldForNow
from pykbroker.broker.metadata.features import allows_directories
from pykbroker.broker.pending import MANY, give_way
from pykbroker.broker.replica.directory_move import DirectoryMove, ReplicaDirectories
from pykbroker.broker.replica.replication_quota import ReplicationQuota
from pykbroker.errors import KafkaError
from pykbroker.ids import DIRECTORY_LOST, TopicIdPartition, Uuid
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.protocol.message import Message
    from pykbroker.protocol.messages.assign_replicas_to_dirs import (
        AssignReplicasToDirsRequest,
        AssignReplicasToDirsResponse,
    )

logger = get_logger(__name__)
# Seconds before a failed assignment or move is retried.
RETRY_PAUSE = 1.0
# AssignReplicasToDirsRequest.MAX_ASSIGNMENTS_PER_REQUEST
MAX_ASSIGNMENTS = 2000


class Link(Protocol):
    """The part of ControllerLink that this loop uses."""

    async def call(self, api_key: int, request: Message) -> Message:
        """Sends a request to the controller and returns its response. Raises KafkaError."""


class DirectoryLoop:
    """A single task that first reports directory assignments, then moves one replica at a time."""

    def __init__(
        self,
        directories: ReplicaDirectories,
        link: Link,
        image: Callable[[], MetadataImage],
        node_id: int,
        broker_epoch: Callable[[], int],
        quota: ReplicationQuota,
    ) -> None:
        self._directories = directories
        self._link = link
        self._image = image
        self._node_id = node_id
        self._broker_epoch = broker_epoch
        self._quota = quota
        self._wake = trio.Event()

    async def run(self, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Runs until cancelled. It counts as started after its first attempt to report the assignments."""
        self._directories.on_change = self._on_change
        await self._report_lost()
        self._directories.resume()
        while True:
            self._wake = trio.Event()
            pause = float("inf") if await self._assign_misplaced() else RETRY_PAUSE
            task_status.started()
            task_status = trio.TASK_STATUS_IGNORED
            move = self._directories.next_move()
            if move is not None:
                await self._move(move)
                continue
            with trio.move_on_after(pause):
                await self._wake.wait()

    def _on_change(self) -> None:
        self._wake.set()

    # Assignments

    async def _report_lost(self) -> None:
        """Reports lost logs. The broker stays fenced until that succeeds, because an empty replica must not lead."""
        while lost := self._directories.lost(self._image()):
            parts = (lost[start : start + MAX_ASSIGNMENTS] for start in range(0, len(lost), MAX_ASSIGNMENTS))
            if all([await self._assign(DIRECTORY_LOST, part) for part in parts]):
                logger.warning(
                    "These logs had records, but are now missing or empty: %s. This broker does not lead them while "
                    "another replica may have the records",
                    ", ".join(str(key.topic_partition) for key in lost),
                )
                break
            await trio.sleep(RETRY_PAUSE)
        self._directories.forget_lost()

    async def _assign_misplaced(self) -> bool:
        """Reports replicas that the metadata places in the wrong directory. Returns whether that succeeded."""
        misplaced: dict[Uuid, list[TopicIdPartition]] = {}
        unconfirmed = list(self._directories.unconfirmed)
        for start in range(0, len(unconfirmed), MANY):
            if start:
                await give_way()
            by_directory = self._directories.misplaced(self._image(), unconfirmed[start : start + MANY])
            for directory, partitions in by_directory.items():
                misplaced.setdefault(directory, []).extend(partitions)
        is_done = True
        for directory, partitions in misplaced.items():
            for start in range(0, len(partitions), MAX_ASSIGNMENTS):
                is_done &= await self._assign(directory, partitions[start : start + MAX_ASSIGNMENTS])
        return is_done

    async def _assign(self, directory: Uuid, partitions: Sequence[TopicIdPartition]) -> bool:
        request = assignment_request(self._node_id, self._broker_epoch(), {directory: partitions})
        try:
            response = await self._link.call(ApiKey.ASSIGN_REPLICAS_TO_DIRS, request)
        except KafkaError as error:
            logger.warning("Cannot send AssignReplicasToDirs for %d replicas, retrying: %s", len(partitions), error)
            return False
        rejected = codes(cast("AssignReplicasToDirsResponse", response)) - {0}
        if rejected - {ErrorCode.REPLICA_NOT_AVAILABLE}:  # that code is normal until an empty replica has caught up
            logger.warning(
                "The controller rejected AssignReplicasToDirs with error codes %s, retrying", sorted(rejected)
            )
        return not rejected

    # Moves

    async def _move(self, move: DirectoryMove) -> None:
        directories = self._directories
        try:
            is_done = directories.is_wanted(move) and await self._carry_out(move)
        except CopyError as error:
            directories.fail(move, error)
            if isinstance(error.error, HeldForNow):
                await trio.sleep(RETRY_PAUSE)
            return
        if not is_done:
            directories.cancel(move)

    async def _carry_out(self, move: DirectoryMove) -> bool:
        """Copies the log, then replaces it with the copy. Returns False if the move was cancelled. Raises CopyError."""
        directories = self._directories
        directories.start(move)
        if not await self._copy(move):
            return False
        # Report the new directory to the controller before the copy replaces the log. After a crash, that assignment
        # decides which of the two logs is kept.
        while allows_directories(self._image().features.metadata_version):
            partition = move.partition
            replica = TopicIdPartition(partition.topic_id, *partition.topic_partition)
            if await self._assign(move.target.id, [replica]):
                break
            await trio.sleep(RETRY_PAUSE)
            if not directories.is_wanted(move):
                return False
        if not await self._copy(move):
            return False
        tail = move.partition.log.active.size
        directories.finish(move)
        self._quota.record(tail, trio.current_time())
        return True

    async def _copy(self, move: DirectoryMove) -> bool:
        """Copies in rounds until the copy has almost caught up. Returns False if cancelled. Raises CopyError."""
        while await self._rest(move):
            assert move.copy is not None
            copying = move.saved_copies_round() or move.copy.next_round()
            if copying is None:
                return True
            if await self._copy_round(move, copying) and move.copy is not None:
                move.copy.copied(copying)
        return False

    async def _copy_round(self, move: DirectoryMove, copying: Round) -> bool:
        """Copies one round in throttled steps. Returns False if the move was cancelled. Raises CopyError."""
        while True:
            # Shutdown need not wait for the thread, because an incomplete copy is restarted on the next start.
            count = await trio.to_thread.run_sync(next, copying.steps, None, abandon_on_cancel=True)
            if count is None:
                return True
            self._quota.record(count, trio.current_time())
            if not await self._rest(move):
                return False

    async def _rest(self, move: DirectoryMove) -> bool:
        """Sleeps while the quota is exceeded. Returns False if the move was cancelled."""
        while self._directories.is_wanted(move):
            seconds = self._quota.rest(trio.current_time())
            if not seconds:
                return True
            await trio.sleep(seconds)
        return False


def assignment_request(
    node_id: int, broker_epoch: int, assignments: Mapping[Uuid, Sequence[TopicIdPartition]]
) -> AssignReplicasToDirsRequest:
    from pykbroker.protocol.messages.assign_replicas_to_dirs import (
        AssignReplicasToDirsRequest,
        DirectoryData,
        PartitionData,
        TopicData,
    )

    directories = []
    for directory, partitions in assignments.items():
        topics: dict[Uuid, list[PartitionData]] = {}
        for partition in partitions:
            topics.setdefault(partition.topic_id, []).append(PartitionData(partition.partition))
        directories.append(DirectoryData(directory, [TopicData(*topic) for topic in topics.items()]))
    return AssignReplicasToDirsRequest(broker_id=node_id, broker_epoch=broker_epoch, directories=directories)


def codes(response: AssignReplicasToDirsResponse) -> set[int]:
    """Returns all error codes in the response."""
    entries = [entry for directory in response.directories for topic in directory.topics for entry in topic.partitions]
    return {response.error_code, *(entry.error_code for entry in entries)}
