"""All share partitions that this broker leads, and the share sessions of their members. (SharePartitionManager)

Persister calls run as jobs in `share_loop`, so they finish even if the client disconnects. The rest is synchronous.
"""

from collections import deque
from collections.abc import Awaitable, Callable, Iterator
from functools import partial
from math import inf
from typing import TYPE_CHECKING

from pykbroker.broker.coordinator.share.persister import Persister
from pykbroker.broker.metadata.features import SHARE_VERSION
from pykbroker.broker.pending import MANY, Pending, in_thread
from pykbroker.broker.replica.list_offsets import NOT_FOUND, offset_for
from pykbroker.broker.replica.replica_manager import ReplicaManager
from pykbroker.broker.share.acknowledge import Acknowledgement, acknowledge, release_acquired, release_expired
from pykbroker.broker.share.group_limits import EARLIEST, LATEST, GroupLimits, timestamp_of
from pykbroker.broker.share.led_partition import LedPartition
from pykbroker.broker.share.share_partition import SharePartition, SharePartitionKey, StateEntry, StateUpdate, Status
from pykbroker.broker.share.share_session import PartitionKey, SessionEntry, SessionKey, ShareSessionCache
from pykbroker.clock import Clock
from pykbroker.errors import KafkaError, drop_traceback
from pykbroker.ids import TopicIdPartition
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.sentinels import EARLIEST as EARLIEST_TIMESTAMP
from pykbroker.protocol.sentinels import LATEST as LATEST_TIMESTAMP
from pykbroker.protocol.sentinels import READ_UNCOMMITTED

if TYPE_CHECKING:
    from pykbroker.broker.metadata.delta import MetadataDelta
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.share.dead_letters.dead_letter_queue import DeadLetterQueue

LOG = get_logger("pykbroker.share")
NOT_HOSTED = "This server does not host this topic-partition."
_CONSUMER = -1

Job = Callable[[], Awaitable[None]]


class SharePartitionManager:
    """Owns the share partitions.

    `dead_letters` returns the dead letter queue, creating it on first use. Once `is_closing` is set, share fetches no
    longer wait.
    """

    def __init__(
        self,
        *,
        replicas: ReplicaManager,
        persister: Persister,
        clock: Clock,
        limits: GroupLimits,
        sessions: ShareSessionCache,
        dead_letters: Callable[[], DeadLetterQueue],
    ) -> None:
        self.replicas = replicas
        self.clock = clock
        self.limits = limits
        self.sessions = sessions
        self.jobs: deque[Job] = deque()
        # No lock expires before this time, in clock.monotonic seconds.
        self.deadline = inf
        # Called when there are jobs, or an earlier deadline.
        self.on_work: Callable[[], None] = lambda: None
        self.is_closing = False
        self._persister = persister
        self._dead_letters = dead_letters
        self._groups: dict[str, dict[PartitionKey, LedPartition]] = {}
        # The unfinished writes of removed share partitions. The next read of their state waits for them.
        self._retiring: dict[SharePartitionKey, Pending[None]] = {}
        sessions.on_member_leave = self._on_member_leave
        sessions.on_group_empty = self._remove_group

    def _led(self) -> Iterator[LedPartition]:
        for group in self._groups.values():
            yield from group.values()

    # -- share partitions

    def find(self, group_id: str, key: PartitionKey) -> LedPartition | None:
        group = self._groups.get(group_id)
        return None if group is None else group.get(key)

    def open(self, group_id: str, topic: TopicIdPartition) -> LedPartition:
        """Returns the share partition, and starts loading it if new. Raises KafkaError if this broker is not leader."""
        key = (topic.topic_id, topic.partition)
        share_partition = self.find(group_id, key)
        if share_partition is not None:
            return share_partition
        partition = self.replicas.partition(topic.topic_partition)
        partition.check_leader()
        if partition.topic_id != topic.topic_id:
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        share = SharePartition(
            SharePartitionKey(group_id, topic), partition.leader_epoch, partial(self.limits.of, group_id)
        )
        led = LedPartition(share, partition, self.remove)
        led.follow()
        self._groups.setdefault(group_id, {})[key] = led
        share.status = Status.INITIALIZING
        self._start(partial(self._initialize, led))
        return led

    def remove(self, led: LedPartition) -> None:
        """Removes and fences a share partition.

        Called when leadership is lost, when the persister returns an error, or when the group's last share session
        ends.
        """
        group_id, topic = led.share.key
        key = (topic.topic_id, topic.partition)
        if self.find(group_id, key) is led:
            del self._groups[group_id][key]
            if not self._groups[group_id]:
                del self._groups[group_id]
        led.unfollow()
        if led.writing is not None:
            self._retiring[led.share.key] = led.writing
        if led.share.status is not Status.FAILED:
            led.share.fence()

    def _remove_group(self, group_id: str) -> None:
        for led in list(self._groups.get(group_id, {}).values()):
            self.remove(led)

    async def _initialize(self, led: LedPartition) -> None:
        # Imported on first use, to keep the broker's startup fast.
        from pykbroker.broker.share.persister_calls import UNINITIALIZED, read_request, read_result

        share = led.share
        before = self._retiring.get(share.key)
        if before is not None:
            await before.wait()
        try:
            entry = read_result(share.key, await self._persister.read_state(read_request(share)))
            start = entry.start_offset
            if start == UNINITIALIZED:
                start = self._initial_offset(led)
            # The share partition may have been removed and fenced while its state was being read.
            if share.status is Status.INITIALIZING:
                self._give_up(led, share.initialize(start, entry.state_epoch, entry.state_batches))
        except KafkaError as error:
            LOG.info("The state of share partition %s cannot be read: %s", share.key, error)
            share.status = Status.FAILED
            drop_traceback(error)
            led.failure = error
            self.remove(led)
        share.wake()

    def _initial_offset(self, led: LedPartition) -> int:
        """Returns the start offset according to share.auto.offset.reset. Raises KafkaError."""
        reset = self.limits.auto_offset_reset(led.share.key.group_id)
        if reset == LATEST:
            timestamp = LATEST_TIMESTAMP
        elif reset == EARLIEST:
            timestamp = EARLIEST_TIMESTAMP
        else:
            timestamp = timestamp_of(reset, self.clock.wall_ms())
        offset = offset_for(
            led.partition,
            timestamp,
            isolation_level=READ_UNCOMMITTED,
            replica_id=_CONSUMER,
            current_leader_epoch=led.share.leader_epoch,
        )
        if offset == NOT_FOUND:
            raise KafkaError(
                ErrorCode.OFFSET_NOT_AVAILABLE,
                f"Offset for timestamp {timestamp} not found for topic partition: {led.share.key.partition}",
            )
        return offset.offset

    # -- acknowledgements

    def acknowledge(
        self, group_id: str, member_id: str, topic: PartitionKey, acknowledgements: list[Acknowledgement]
    ) -> Pending[None]:
        """Returns a Pending that completes once the acknowledgements are persisted, or fails if none was applied."""
        led = self.find(group_id, topic)
        if led is None:
            return _failed(KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, NOT_HOSTED))
        try:
            update = acknowledge(led.share, member_id, acknowledgements, self.clock.monotonic())
        except KafkaError as error:
            drop_traceback(error)
            return _failed(error)
        self.check_lock_deadlines(led)
        return self._write(led, update)

    def release_session(self, key: SessionKey) -> bool:
        """Closes the session and releases the member's records. Returns False if there is no such session."""
        session = self.sessions.remove(key)
        if session is None:
            return False
        group = self._groups.get(key.group_id, {})
        # Iterate over the smaller set, because a session may list very many partitions that are not led here.
        topics = session.rows if len(session.rows) <= len(group) else group
        for topic in list(topics):
            if topic in session.rows and topic in group:
                led = group[topic]
                self._write(led, release_acquired(led.share, key.member_id))
        if len(session.rows) > MANY:
            # Replace the dict instead of clearing it, because a request may still be reading it.
            entries, session.rows = session.rows, {}
            self._start(partial(in_thread, partial(_free_gradually, entries)))
        return True

    def _on_member_leave(self, key: SessionKey) -> None:
        self.release_session(key)

    def disconnected(self, connection: object) -> None:
        """Closes the share session of a closed connection and releases its records."""
        self.sessions.disconnected(connection)

    # -- state writes

    def _write(self, led: LedPartition, update: StateUpdate) -> Pending[None]:
        pending: Pending[None] = Pending()
        if not update:
            pending.complete(None)
            return pending
        led.writes.append((update, pending))
        if led.writing is None:
            led.writing = Pending()
            # The share partition was removed while its dead letters were being written.
            if led.share.status is Status.FENCED:
                self._retiring[led.share.key] = led.writing
            self._start(partial(self._write_all, led))
        return pending

    async def _write_all(self, led: LedPartition) -> None:
        from pykbroker.broker.share.persister_calls import FENCING, check_written, write_request

        while led.writes:
            update, pending = led.writes.popleft()
            try:
                request = write_request(led.share, update)
                check_written(led.share.key, await self._persister.write_state(request))
            except KafkaError as error:
                LOG.warning("The state of share partition %s cannot be written: %s", led.share.key, error)
                given_up = led.share.complete(update, is_written=False)
                if given_up:
                    led.writes.append((given_up, Pending()))
                if error.code in FENCING:
                    self.remove(led)
                else:
                    self._give_up(led, update.given_up(is_written=False))
                pending.fail(error)
            else:
                led.share.complete(update, is_written=True)
                self._give_up(led, update.given_up(is_written=True))
                pending.complete(None)
        assert led.writing is not None
        led.writing.complete(None)
        if self._retiring.get(led.share.key) is led.writing:
            del self._retiring[led.share.key]
        led.writing = None

    def _give_up(self, led: LedPartition, entries: list[StateEntry]) -> None:
        """Sends the records to the dead letter queue, and archives them afterwards even if that fails."""
        for entry in entries:
            self._dead_letters().put(led.share.key, entry, partial(self._archive, led, entry))

    def _archive(self, led: LedPartition, entry: StateEntry) -> None:
        self._write(led, led.share.archive(entry))

    # -- jobs and deadlines

    def _start(self, job: Job) -> None:
        self.jobs.append(job)
        self.on_work()

    def check_lock_deadlines(self, led: LedPartition) -> None:
        """Moves `deadline` earlier if a lock of this share partition expires before it. Call it after taking locks."""
        deadline = led.share.locks.next_deadline()
        if deadline < self.deadline:
            self.deadline = deadline
            self.on_work()

    def on_deadline(self) -> None:
        """Releases the records whose acquisition locks have expired."""
        now = self.clock.monotonic()
        for led in list(self._led()):
            if led.share.locks.next_deadline() <= now:
                self._write(led, release_expired(led.share, now))
        self.deadline = min((led.share.locks.next_deadline() for led in self._led()), default=inf)

    # -- broker events

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> None:
        """Drops all sessions and share partitions when share.version is lowered to 0."""
        if delta.base.features.level(SHARE_VERSION) and not image.features.level(SHARE_VERSION):
            self.sessions.clear()
            for led in list(self._led()):
                self.remove(led)

    def close(self) -> None:
        """Wakes all waiting share fetches, so that they respond before shutdown."""
        self.is_closing = True
        for led in list(self._led()):
            led.share.wake()


def _free_gradually(entries: dict[PartitionKey, SessionEntry]) -> None:
    """Frees the entries one by one, because freeing a huge dict in one step would block all other threads."""
    while entries:
        entries.popitem()


def _failed(error: KafkaError) -> Pending[None]:
    pending: Pending[None] = Pending()
    pending.fail(error)
    return pending
