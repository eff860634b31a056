"""All share partitions of one partition of `__share_group_state` (ShareCoordinatorShard)."""

from collections.abc import Callable, Collection
from math import inf
from typing import TYPE_CHECKING, Any, Final, cast

from pykbroker.broker.coordinator.shard import CoordinatorRecord, Outcome, Replies
from pykbroker.broker.coordinator.share.errors import ShareStateRejected
from pykbroker.broker.coordinator.share.share_group_offset import (
    NO_OFFSET,
    ShareGroupOffset,
    SharePartitionState,
    after_snapshot,
    after_update,
)
from pykbroker.broker.coordinator.share.share_partition_key import SharePartitionKey
from pykbroker.broker.coordinator.share.share_records import share_snapshot, share_tombstone, share_update
from pykbroker.broker.coordinator.share.state_batches import KEEP_START_OFFSET, combine, from_wire
from pykbroker.broker.coordinator.timeline import Timeline, TimelineDict
from pykbroker.clock import age_ms
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.write_share_group_state import PartitionData as WritePartition
from pykbroker.protocol.persisted.share.share_snapshot import ShareSnapshotKey, ShareSnapshotValue

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.clock import Clock
    from pykbroker.ids import Uuid
    from pykbroker.protocol.messages.initialize_share_group_state import PartitionData as InitializePartition
    from pykbroker.protocol.messages.read_share_group_state import PartitionData as ReadPartition
    from pykbroker.protocol.persisted.share.share_update import ShareUpdateKey, ShareUpdateValue

_NO_LEADER_EPOCH: Final = 0
_NO_COUNT: Final = -1


class ShareCoordinatorShard:
    """Handles share state operations on the latest state, even if uncommitted. Responses wait for the commit.

    `partition_count` returns the partition count of a topic id, or None if the topic does not exist.
    """

    __slots__ = ("_clock", "_config", "_last_tombstone", "_partition_count", "table", "timeline")

    def __init__(self, config: BrokerConfig, clock: Clock, partition_count: Callable[[Uuid], int | None]) -> None:
        self.timeline = Timeline()
        self.table: TimelineDict[SharePartitionKey, SharePartitionState] = TimelineDict(self.timeline)
        self._config = config
        self._clock = clock
        self._partition_count = partition_count
        self._last_tombstone = NO_OFFSET

    # -- replay

    def replay(self, offset: int, producer_id: int, record: CoordinatorRecord) -> None:
        if isinstance(record.key, ShareSnapshotKey):
            self._replay_snapshot(offset, record.key, cast("ShareSnapshotValue | None", record.value))
        else:
            key, value = cast("ShareUpdateKey", record.key), cast("ShareUpdateValue", record.value)
            partition = SharePartitionKey(key.group_id, key.topic_id, key.partition)
            self.table[partition] = after_update(self.table.get(partition), value)

    def _replay_snapshot(self, offset: int, key: ShareSnapshotKey, value: ShareSnapshotValue | None) -> None:
        partition = SharePartitionKey(key.group_id, key.topic_id, key.partition)
        if value is None:
            self.table.pop(partition)
            self._last_tombstone = offset
            return
        self.table[partition] = after_snapshot(self.table.get(partition), value, offset, self._updates_per_snapshot)

    def replay_end_transaction(self, producer_id: int, committed: bool) -> None:
        raise RuntimeError("__share_group_state does not support transactional writes")

    @property
    def _updates_per_snapshot(self) -> int:
        return self._config.share_coordinator_snapshot_update_records_per_snapshot

    # -- lifecycle

    def on_loaded(self) -> list[Outcome[Any]]:
        return []

    def on_unloaded(self) -> Replies:
        return []

    def next_deadline(self) -> float:
        return inf

    def on_deadline(self) -> Outcome[Any] | None:
        return None

    # -- operations; all raise ShareStateRejected

    def initialize_state(
        self, key: SharePartitionKey, requested: InitializePartition
    ) -> Outcome[SharePartitionState]:
        """Replaces any existing state with a snapshot that has no batches."""
        _check_partition(key)
        _check_not_negative("state", requested.state_epoch)
        state = self.table.get(key)
        if state is not None and requested.state_epoch < state.state_epoch:
            raise ShareStateRejected(ErrorCode.FENCED_STATE_EPOCH)
        self._check_topic(key)
        now = self._clock.wall_ms()
        offset = ShareGroupOffset(
            snapshot_epoch=0 if state is None else state.offset.snapshot_epoch + 1,
            state_epoch=requested.state_epoch,
            leader_epoch=_NO_LEADER_EPOCH,
            start_offset=requested.start_offset,
            delivery_complete_count=_NO_COUNT if requested.start_offset == KEEP_START_OFFSET else 0,
            create_timestamp=now,
            write_timestamp=now,
            batches=(),
        )
        return Outcome(records=[share_snapshot(key, offset)])

    def read_state(self, key: SharePartitionKey, requested: ReadPartition) -> Outcome[ShareGroupOffset]:
        """Returns the current state. Also stores a new leader epoch, which fences older leaders."""
        _check_partition(key)
        _check_not_negative("leader", requested.leader_epoch)
        state = self._initialized(key, "Read")
        _check_leader_epoch(state, requested.leader_epoch)
        self._check_topic(key)
        offset = state.offset
        if requested.leader_epoch == state.leader_epoch:
            return Outcome(offset)
        news = WritePartition(
            leader_epoch=requested.leader_epoch,
            state_epoch=offset.state_epoch,
            start_offset=offset.start_offset,
            delivery_complete_count=offset.delivery_complete_count,
        )
        return Outcome(offset, [self._record(key, state, news, requested.leader_epoch)])

    def write_state(self, key: SharePartitionKey, requested: WritePartition) -> Outcome[ShareGroupOffset]:
        _check_partition(key)
        _check_not_negative("leader", requested.leader_epoch)
        _check_not_negative("state", requested.state_epoch)
        state = self._initialized(key, "Write")
        _check_leader_epoch(state, requested.leader_epoch)
        if requested.state_epoch < state.state_epoch:
            raise ShareStateRejected(ErrorCode.FENCED_STATE_EPOCH)
        self._check_topic(key)
        return Outcome(records=[self._record(key, state, requested, state.offset.leader_epoch)])

    def read_summary(self, key: SharePartitionKey) -> Outcome[ShareGroupOffset]:
        """Returns the share partition's state. The response is None if it has no state."""
        _check_partition(key)
        self._check_topic(key)
        state = self.table.get(key)
        return Outcome(None if state is None else state.offset)

    def delete_state(self, key: SharePartitionKey) -> Outcome[None]:
        """Deletes the share partition's state, if there is any."""
        _check_partition(key)
        self._check_topic(key)
        return Outcome(records=[share_tombstone(key)] if key in self.table else None)

    def delete_state_of_topics(self, topic_ids: Collection[Uuid]) -> Outcome[None]:
        """Deletes the state of all share partitions of deleted topics (maybeCleanupShareState)."""
        out: Outcome[None] = Outcome(records=[share_tombstone(key) for key in self.table if key.topic_id in topic_ids])
        out.atomic = False
        return out

    def snapshot_cold_partitions(self) -> Outcome[None]:
        """Writes new snapshots of idle share partitions, so that older records can be pruned.

        A share partition is idle if it had no snapshot for share.coordinator.cold.partition.snapshot.interval.ms. Does
        nothing if the latest snapshot of every share partition was already written by this method.
        """
        out: Outcome[None] = Outcome()
        if all(state.offset.is_cold for _, state in self.table.items()):
            return out
        out.atomic = False
        now = self._clock.wall_ms()
        interval = self._config.share_coordinator_cold_partition_snapshot_interval_ms
        for key, state in self.table.items():
            offset = state.offset
            if age_ms(offset.write_timestamp, now) >= interval:
                snapshot = offset._replace(snapshot_epoch=offset.snapshot_epoch + 1, write_timestamp=now)
                out.records.append(share_snapshot(key, snapshot))
        return out

    def last_redundant_offset(self) -> Outcome[int]:
        """Returns the offset below which the log can be pruned (ShareCoordinatorOffsetsManager).

        The outcome's response is None if nothing can be pruned.
        """
        snapshots = (state.snapshot_offset for _, state in self.table.items() if state.snapshot_offset != NO_OFFSET)
        offset = min(snapshots, default=self._last_tombstone)
        return Outcome(offset if offset > 0 else None)

    # -- building records

    def _record(
        self, key: SharePartitionKey, state: SharePartitionState, requested: WritePartition, leader_epoch: int
    ) -> CoordinatorRecord:
        """Returns a ShareUpdate record, or a ShareSnapshot if the limit of updates per snapshot is reached."""
        current, new = state.offset, from_wire(requested.state_batches)
        start, complete_count = _later_start(current, requested)
        if state.updates < self._updates_per_snapshot:
            update = current._replace(
                leader_epoch=leader_epoch,
                start_offset=start,
                delivery_complete_count=complete_count,
                batches=combine((), new, start),
            )
            return share_update(key, update)
        now = self._clock.wall_ms()
        snapshot = current._replace(
            snapshot_epoch=current.snapshot_epoch + 1,
            leader_epoch=leader_epoch,
            start_offset=start,
            delivery_complete_count=complete_count,
            create_timestamp=now,
            write_timestamp=now,
            batches=combine(current.batches, new, start),
        )
        return share_snapshot(key, snapshot)

    def _initialized(self, key: SharePartitionKey, verb: str) -> SharePartitionState:
        state = self.table.get(key)
        if state is None:
            message = f"{verb} operation on uninitialized share partition not allowed."
            raise ShareStateRejected(ErrorCode.INVALID_REQUEST, message)
        return state

    def _check_topic(self, key: SharePartitionKey) -> None:
        count = self._partition_count(key.topic_id)
        if count is None or count <= key.partition:
            raise ShareStateRejected(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)


def _check_partition(key: SharePartitionKey) -> None:
    if key.partition < 0:
        raise ShareStateRejected(ErrorCode.INVALID_REQUEST, "The partition id cannot be a negative number.")


def _check_not_negative(label: str, epoch: int) -> None:
    if epoch < 0:
        raise ShareStateRejected(ErrorCode.INVALID_REQUEST, f"The {label} epoch cannot be a negative number.")


def _check_leader_epoch(state: SharePartitionState, leader_epoch: int) -> None:
    if leader_epoch < state.leader_epoch:
        raise ShareStateRejected(ErrorCode.FENCED_LEADER_EPOCH)


def _later_start(current: ShareGroupOffset, requested: WritePartition) -> tuple[int, int]:
    """Returns the new (start offset, delivery complete count). The start offset never decreases."""
    if requested.start_offset < current.start_offset:
        return current.start_offset, current.delivery_complete_count
    if requested.start_offset > current.start_offset:
        return requested.start_offset, requested.delivery_complete_count
    return current.start_offset, max(requested.delivery_complete_count, current.delivery_complete_count)
