"""One local partition replica: its leader, epoch, high watermark and delayed operations. (kafka.cluster.Partition)"""

from collections.abc import Callable
from logging import INFO, WARNING
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from pykbroker.broker.log.append_info import LogAppendInfo
from pykbroker.broker.log.unified_log import CLIENT, UnifiedLog
from pykbroker.broker.metadata.topics import RECOVERING
from pykbroker.broker.replica.topic_stats import TopicStats
from pykbroker.broker.replica.transaction.guard import Verifications, abandon
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.sentinels import NO_LEADER_EPOCH
from pykbroker.record.batch import WritableBuffer

if TYPE_CHECKING:
    from pykbroker.broker.log.producer.state import SequenceCheck
    from pykbroker.broker.log.validator import Checked
    from pykbroker.broker.metadata.topics import PartitionImage
    from pykbroker.broker.replica.fetcher.tail_copy import TailCopy
    from pykbroker.broker.replica.isr import InSyncReplicas, PendingPartitionChange

logger = get_logger(__name__)
HighWatermarkListener = Callable[[int], None]
ACKS_ALL: Final = -1
TO_HIGH_WATERMARK: Final = -1
# AlterPartition errors after which the change is known not to have been applied.
NOT_APPLIED: Final = frozenset((ErrorCode.OPERATION_NOT_ATTEMPTED, ErrorCode.INELIGIBLE_REPLICA))
# AlterPartition errors after which the leader waits for newer metadata instead of retrying.
AWAIT_METADATA: Final = frozenset(
    (
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode.UNKNOWN_TOPIC_ID,
        ErrorCode.FENCED_LEADER_EPOCH,
        ErrorCode.INVALID_UPDATE_VERSION,
        ErrorCode.INVALID_REQUEST,
        ErrorCode.NEW_LEADER_ELECTED,
    )
)


class Waiter(Protocol):
    """A delayed operation that waits for new bytes, the high watermark or a state change of a partition."""

    def on_append(self, partition: Partition, size: int) -> None:
        """Called when `size` more bytes have become readable for this waiter."""

    def on_high_watermark(self, partition: Partition) -> None:
        """Called when the high watermark has moved by an unknown number of bytes."""

    def on_change(self) -> None:
        """Called when the leader, the leader epoch, the log or the low watermark may have changed."""


class InSyncReplicasSource(Protocol):
    """Creates the ISR state of a partition. Implemented in replica/replication.py."""

    def in_sync_replicas(self, partition: Partition, leader_epoch: int) -> InSyncReplicas:
        """Returns the ISR state for a partition that this broker starts to lead. `leader_epoch` is the previous one."""


class OldMinIsr(NamedTuple):
    """Marks a node that acts as a release before KIP-966, which does not cap min.insync.replicas at the replica count.

    The cap stays if `is_our_count(topic, replicas)` is true, because the real release would have had more replicas.
    """

    is_our_count: Callable[[str, int], bool]


class Partition:
    """A replica, driven by the metadata image.

    With a single replica, every append is committed immediately. Otherwise `in_sync` tracks the followers while this
    broker leads.
    """

    __slots__ = (
        "__weakref__",
        "_is_alone",
        "_own_end",
        "acknowledged_end",
        "end_waiters",
        "epoch_start_offset",
        "image",
        "in_sync",
        "in_sync_since",
        "is_leader",
        "leader_epoch",
        "leader_since",
        "listeners",
        "log",
        "low_watermark_waiters",
        "node_id",
        "old_min_isr",
        "recovered_end",
        "stats",
        "tail_copy",
        "topic_id",
        "topic_partition",
        "unclean_epoch",
        "verifications",
        "waiters",
    )

    def __init__(
        self,
        topic_partition: TopicPartition,
        topic_id: Uuid,
        node_id: int,
        log: UnifiedLog,
        image: PartitionImage,
        stats: TopicStats,
    ) -> None:
        """Creates a partition that is neither leader nor follower until apply()."""
        self.topic_partition = topic_partition
        self.topic_id = topic_id
        self.node_id = node_id
        self.log = log
        self.stats = stats
        self.is_leader = False
        self.leader_epoch = NO_LEADER_EPOCH
        self.leader_since = NO_LEADER_EPOCH  # the leader epoch in which this broker last stopped being a follower
        # Where the log ended when this broker became leader.
        self.epoch_start_offset = 0
        self.unclean_epoch: int | None = None  # the latest leader epoch that began with an unclean election
        # The records below this offset are from before an unclean stop, and the high watermark may be too low for them.
        self.recovered_end = 0
        # The offset after the latest write that did not wait for the followers. See _end_leadership().
        self.acknowledged_end = 0
        self.in_sync_since = image.leader_epoch  # see TopicsImage
        self.tail_copy: TailCopy | None = None  # the copy for which a truncation waits
        self.image = image
        self._is_alone = False
        self.old_min_isr: OldMinIsr | None = None
        self._own_end = 0  # the offset after the latest batch that a coordinator has appended in this leader epoch
        self.in_sync: InSyncReplicas | None = None
        self.listeners: list[HighWatermarkListener] = []
        # Delayed operations. `waiters` wait for the high watermark, `end_waiters` for the log end offset, and
        # `low_watermark_waiters` for the low watermark.
        self.waiters: set[Waiter] = set()
        self.end_waiters: set[Waiter] = set()
        self.low_watermark_waiters: set[Waiter] = set()
        # Pending transaction verifications (KIP-890), created on first use.
        self.verifications: Verifications | None = None

    def apply(self, image: PartitionImage, replication: InSyncReplicasSource | None = None) -> bool:
        """Applies the partition's metadata (makeLeader, makeFollower). Returns True if this broker is a follower in a
        new leader epoch.

        `replication` is required if there are other replicas. An image with a stale partition epoch is ignored.
        """
        if image.partition_epoch < self.partition_epoch:
            return False
        is_new_epoch = image.leader_epoch > self.leader_epoch
        was_leader, before = self.is_leader, self.leader_epoch
        is_leader = image.leader == self.node_id
        if not is_leader:
            self._end_leadership()
        elif is_new_epoch:
            # Record the epoch before any append, because a follower may request its end offset.
            self.log.leader_epochs.begin(image.leader_epoch, self.log.log_end_offset)
            self.epoch_start_offset = self.log.log_end_offset
            self._own_end = 0
            if self.verifications and (not was_leader or image.leader_epoch > before + 1):
                abandon(self.verifications)
            if image.leader_recovery_state == RECOVERING and not was_leader:
                self.stats.unclean_elections += 1
        if image.leader_recovery_state == RECOVERING:
            self.unclean_epoch = image.leader_epoch
        self._is_alone = len(image.replicas) == 1
        if not is_leader or self._is_alone:
            self.in_sync = None
        else:
            assert replication is not None
            if self.in_sync is None:
                self.in_sync = replication.in_sync_replicas(self, before)
            # If an epoch was skipped, another leader may have truncated the followers, so reset their offsets. Kafka
            # keeps the old offsets, and may commit records that the followers no longer have.
            is_new_leader = not was_leader or image.leader_epoch > before + 1
            self.in_sync.take_over(image, self.log.log_end_offset, is_new_leader=is_new_leader)
        self.image = image
        self.leader_epoch = max(image.leader_epoch, before)
        self.is_leader = is_leader
        if is_leader:
            if not was_leader:
                self.leader_since = self.leader_epoch
            self._advance_high_watermark()
        self.wake_all()
        return is_new_epoch and not is_leader

    def _end_leadership(self) -> None:
        """Forgets the writes with acks=0 or 1, unless the ISR is below min.insync.replicas.

        An ordinary failover loses only the latest of them. Below the minimum, none is committed however old it is, and
        an eligible leader replica may lack them all (KIP-966). This replica then saves them before it truncates them.
        """
        if self.is_leader and not self.is_under_min_isr:
            self.acknowledged_end = 0
        self.is_leader = False

    def has_led_since(self, leader_epoch: int) -> bool:
        """Returns whether the records that this broker appended in `leader_epoch` are certainly still in its log.

        A broker that has been a follower meanwhile may have other records at their offsets.
        """
        return self.is_leader and self.leader_since <= leader_epoch

    def retire(self) -> None:
        """Gives up leadership and wakes all waiters, because the log is no longer served."""
        self._end_leadership()
        self.in_sync = None
        self.wake_all()

    @property
    def partition_epoch(self) -> int:
        """Returns the newest known partition epoch. An AlterPartition response may be ahead of the metadata."""
        if self.in_sync is not None:
            return self.in_sync.partition_epoch
        return self.image.partition_epoch

    @property
    def isr(self) -> tuple[int, ...]:
        """Returns the ISR as committed by the controller."""
        return self.image.isr if self.in_sync is None else self.in_sync.state.isr

    def check_leader(self, current_leader_epoch: int = NO_LEADER_EPOCH, *, only_leader: bool = True) -> None:
        """Checks the request's leader epoch and, if `only_leader`, that this broker is the leader (KIP-320).

        An epoch of -1 is not checked. Raises FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH, NOT_LEADER_OR_FOLLOWER.
        """
        if current_leader_epoch not in (NO_LEADER_EPOCH, self.leader_epoch):
            is_old = current_leader_epoch < self.leader_epoch
            raise KafkaError(
                ErrorCode.FENCED_LEADER_EPOCH if is_old else ErrorCode.UNKNOWN_LEADER_EPOCH,
                f"Partition {self.topic_partition} has leader epoch {self.leader_epoch}, not {current_leader_epoch}",
            )
        if only_leader and not self.is_leader:
            raise KafkaError(
                ErrorCode.NOT_LEADER_OR_FOLLOWER,
                f"Leader not local for partition {self.topic_partition} on broker {self.node_id}",
            )

    def check_follower(self, replica_id: int, current_leader_epoch: int) -> None:
        """Raises KafkaError if `replica_id` is not a follower of this partition (Partition.followerReplicaOrThrow).

        The code is UNKNOWN_LEADER_EPOCH if the request has a leader epoch, else NOT_LEADER_OR_FOLLOWER.
        """
        if replica_id in self.image.replicas and replica_id != self.node_id:
            return
        knows_epoch = current_leader_epoch != NO_LEADER_EPOCH
        raise KafkaError(
            ErrorCode.UNKNOWN_LEADER_EPOCH if knows_epoch else ErrorCode.NOT_LEADER_OR_FOLLOWER,
            f"Replica {replica_id} is not recognized as a valid replica of {self.topic_partition} in leader epoch "
            f"{self.leader_epoch} with partition epoch {self.image.partition_epoch}",
        )

    def append(
        self,
        records: WritableBuffer,
        acks: int,
        now_ms: int,
        origin: str = CLIENT,
        checked: Checked | None = None,
        check_sequence: SequenceCheck | None = None,
    ) -> LogAppendInfo:
        """Appends as leader.

        Raises RecordValidationError, KafkaError (NOT_LEADER_OR_FOLLOWER, NOT_ENOUGH_REPLICAS …) or NeedsThread.
        After NeedsThread, validate the batch in its steps or with log.check() in a thread, and pass the result as
        `checked`.
        """
        if not self.is_leader:
            self.check_leader()
        if acks == ACKS_ALL and (not self._is_alone or self.old_min_isr is not None):
            self._check_min_isr()
        info = self.log.append_as_leader(records, self.leader_epoch, now_ms, origin, checked, check_sequence)
        stats = self.stats
        stats.produces += 1
        if not info.duplicate:
            stats.records_in += info.last_offset - info.first_offset + 1
            stats.bytes_in += info.num_bytes
            if acks != ACKS_ALL:
                self.acknowledged_end = info.last_offset + 1
            if not info.flush_due:
                self._appended(info.num_bytes)
        return info

    def append_plain(self, records: WritableBuffer, acks: int, now_ms: int) -> int:
        """Appends a client's usual batch as append() would, if this leader is the only replica and so commits it.

        Returns the number of records, or 0 without any effect if append() must do it. Raises KafkaError.
        """
        if not (self._is_alone and self.is_leader) or self.old_min_isr is not None:
            return 0
        count = self.log.append_plain(records, self.leader_epoch, now_ms, not self.listeners)
        if count:
            stats, size = self.stats, len(records)
            stats.produces += 1
            stats.records_in += count
            stats.bytes_in += size
            if acks != ACKS_ALL:
                self.acknowledged_end = self.log.log_end_offset
            if self.waiters or self.listeners:  # the append itself turns an idle fetch into a waiter
                self._appended(size)
        return count

    def append_own(self, records: WritableBuffer, now_ms: int) -> int:
        """Appends a local coordinator's batch with acks=all. Returns the offset after it. Raises KafkaError."""
        if not self.is_leader:
            self.check_leader()
        if not self._is_alone or self.old_min_isr is not None:
            self._check_min_isr()
        stats, start, size = self.stats, self.log.log_end_offset, len(records)
        end = self._own_end = self.log.append_own(records, self.leader_epoch, now_ms)
        stats.produces += 1
        stats.records_in += end - start
        stats.bytes_in += size
        self._appended(size)
        return end

    def _check_min_isr(self) -> None:
        """Raises KafkaError NOT_ENOUGH_REPLICAS."""
        if self.is_under_min_isr:
            raise KafkaError(
                ErrorCode.NOT_ENOUGH_REPLICAS,
                f"The size of the current ISR {self.isr} is insufficient to satisfy the min.isr requirement of "
                f"{self.log.config.min_insync_replicas} for partition {self.topic_partition}",
            )

    def on_flushed(self, info: LogAppendInfo) -> None:
        """Makes an append visible to consumers after its required flush has finished."""
        if self.is_leader:
            self._appended(info.num_bytes, self.log.recovery_point)  # later appends wait for their own flush

    def _appended(self, size: int, limit: int | None = None) -> None:
        has_moved = self._advance_high_watermark(limit)
        if self.in_sync is not None:
            for waiter in list(self.end_waiters):
                waiter.on_append(self, size)
            if has_moved:
                self._notify_high_watermark()
        elif self.waiters:
            for waiter in list(self.waiters):
                waiter.on_append(self, size)

    @property
    def is_under_min_isr(self) -> bool:
        """Returns whether the ISR is below min.insync.replicas, capped at the replica count (effectiveMinIsr).

        A release from before KIP-966 has no cap.
        """
        if self.has_too_few_replicas:
            return self.is_leader
        return self.in_sync is not None and self.in_sync.is_under_min(self.log.config.min_insync_replicas)

    @property
    def has_too_few_replicas(self) -> bool:
        """Returns whether the node's release rejects acks=all even if all replicas are in sync."""
        return (
            self.old_min_isr is not None
            and (count := len(self.image.replicas)) < self.log.config.min_insync_replicas
            and not self.old_min_isr.is_our_count(self.topic_partition.topic, count)
        )

    @property
    def is_short_of_replicas(self) -> bool:
        """Returns whether the ISR is below min.insync.replicas, even if a proposed new member is counted."""
        return self.in_sync is not None and self.in_sync.is_maximal_under_min(self.log.config.min_insync_replicas)

    def _advance_high_watermark(self, limit: int | None = None) -> bool:
        """Advances the leader's high watermark, at most to `limit`, and returns whether it moved.

        It does not move while the ISR is smaller than min.insync.replicas (KIP-966). In earlier Kafka releases it does,
        unless a coordinator waits for it, which would take its batch for safely replicated.
        """
        log = self.log
        end = log.log_end_offset if limit is None else limit
        if log.high_watermark >= end:
            return False
        if self.in_sync is not None:
            if self.is_under_min_isr and (self.old_min_isr is None or log.high_watermark < self._own_end):
                return False
            end = self.in_sync.committed_end(end)
            if end <= log.high_watermark:
                return False
        log.update_high_watermark(end)
        if self.listeners:
            for listener in tuple(self.listeners):
                listener(log.high_watermark)
        return True

    def _notify_high_watermark(self) -> None:
        for waiter in list(self.waiters):
            waiter.on_high_watermark(self)

    def wake_all(self) -> None:
        """Notifies all waiters of a change other than an append."""
        self.log.release_idle_readers()
        for waiters in (self.waiters, self.end_waiters, self.low_watermark_waiters):
            for waiter in list(waiters):
                waiter.on_change()

    # As leader: follower fetches and ISR changes

    def follower_fetched(
        self, follower_id: int, offset: int, log_start_offset: int, leader_end: int, broker_epoch: int
    ) -> None:
        """Records a follower's fetch, which may expand the ISR and advance the high watermark.

        `leader_end` is the log end at that fetch. Raises NOT_LEADER_OR_FOLLOWER for a stale broker epoch
        (updateFollowerFetchState).
        """
        in_sync = self.in_sync
        follower = None if in_sync is None else in_sync.followers.get(follower_id)
        if in_sync is None or follower is None:
            return
        before = follower.log_end_offset
        if (before, follower.log_start_offset, follower.broker_epoch) != (offset, log_start_offset, broker_epoch):
            self.log.release_idle_readers()  # The follower may be idle in another fetch session.
        in_sync.fetched(follower, offset, log_start_offset, leader_end, broker_epoch)
        in_sync.expand(follower, self.log.high_watermark, self.epoch_start_offset)
        if before != offset and self._advance_high_watermark():
            self._notify_high_watermark()
        for waiter in list(self.low_watermark_waiters):
            waiter.on_change()

    def shrink_isr(self) -> None:
        """Proposes to the controller that lagging replicas leave the ISR (maybeShrinkIsr)."""
        if self.in_sync is None:
            return
        log, isr = self.log, self.isr
        leaving = self.in_sync.shrink(log.log_end_offset)
        if leaving:
            logger.info(
                "Shrinking the ISR of %s from %s, removing %s: log end offset %d, high watermark %d, their offsets %s",
                self.topic_partition,
                isr,
                sorted(leaving),
                log.log_end_offset,
                log.high_watermark,
                self.in_sync.ends_of(leaving),
            )

    def isr_agreed(
        self, change: PendingPartitionChange, leader_epoch: int, partition_epoch: int, isr: tuple[int, ...]
    ) -> None:
        """Applies an ISR change that the controller accepted. A smaller ISR may advance the high watermark."""
        if self.in_sync is None or not self.in_sync.agreed(change, leader_epoch, partition_epoch, isr):
            return
        self.log.release_idle_readers()  # A follower that has left the ISR must fetch to join it again.
        if len(isr) > len(change.last_committed.isr):
            self.stats.isr_expands += 1
        else:
            self.stats.isr_shrinks += 1
        logger.info("ISR of %s updated to %s, partition epoch %d", self.topic_partition, isr, partition_epoch)
        if self._advance_high_watermark():
            self._notify_high_watermark()

    def on_isr_rejected(self, change: PendingPartitionChange, error_code: int) -> bool:
        """Handles a rejected ISR change and returns whether to retry it (handleAlterPartitionError)."""
        if self.in_sync is None or self.in_sync.state is not change:
            return False
        self.stats.failed_isr_updates += 1
        if error_code in NOT_APPLIED:
            self.in_sync.rejected(change)
        will_retry = error_code not in NOT_APPLIED and error_code not in AWAIT_METADATA
        logger.log(
            WARNING if will_retry else INFO,
            "The controller rejected ISR %s with partition epoch %d for %s with error code %d%s",
            [broker_id for broker_id, _ in change.sent.isr],
            change.sent.partition_epoch,
            self.topic_partition,
            error_code,
            ", retrying" if will_retry else "",
        )
        return will_retry

    # As follower

    def followed(self, high_watermark: int, log_start_offset: int) -> None:
        """Applies the leader's high watermark and log start offset, within the local log. Raises KafkaError."""
        log = self.log
        before = log.high_watermark
        log.update_high_watermark(high_watermark)
        log.increment_log_start_offset(log_start_offset)
        if log.high_watermark != before:
            for listener in list(self.listeners):
                listener(log.high_watermark)
            self._notify_high_watermark()

    def delete_records_before(self, offset: int) -> int:
        """Advances the log start offset to `offset` (-1 for the high watermark) and returns it. Raises KafkaError.

        The deletion is complete when low_watermark() has reached that offset.
        """
        self.check_leader()
        log = self.log
        policy = log.config.cleanup_policy
        if "compact" in policy and "delete" not in policy:
            raise KafkaError(
                ErrorCode.POLICY_VIOLATION,
                f"Records of partition {self.topic_partition} can not be deleted due to the configured policy",
            )
        target = log.high_watermark if offset == TO_HIGH_WATERMARK else offset
        if target < 0:
            raise KafkaError(
                ErrorCode.OFFSET_OUT_OF_RANGE, f"The offset {target} for partition {self.topic_partition} is not valid"
            )
        log.increment_log_start_offset(target)
        return target

    def low_watermark(self) -> int:
        """Returns the smallest log start offset of all live replicas. Only meaningful on the leader."""
        start = self.log.log_start_offset
        return start if self.in_sync is None else self.in_sync.low_watermark(start)

    def last_offset_for_epoch(self, current_leader_epoch: int, epoch: int) -> tuple[int, int]:
        """Returns the largest epoch not above `epoch` and its end offset, or (-1, -1). Raises KafkaError."""
        self.check_leader(current_leader_epoch)
        return self.log.end_offset_for_epoch(epoch)
