"""The controller, which turns requests into metadata records (QuorumController).

For each request it computes the records, replays them, appends them to the log and waits until a majority of
the voters has synced them. It then publishes the new image and responds.
"""

import os
import random
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, NamedTuple

from pykbroker.broker.controller import activation
from pykbroker.broker.controller.broker_heartbeats import BrokerHeartbeats
from pykbroker.broker.controller.cluster_control import ClusterControl
from pykbroker.broker.controller.election.periodic_elections import PeriodicElections
from pykbroker.broker.controller.result import (
    MAX_RECORDS_PER_USER_OP,
    TURN,
    ControllerResult,
    Deciding,
    run_to_completion,
)
from pykbroker.broker.metadata.delta import MetadataDelta, full_delta
from pykbroker.broker.metadata.features import (
    allows_controller_registration,
    record_version,
    supported_features,
)
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.publisher import MetadataPublisher
from pykbroker.broker.metadata.registration import security_protocol_number
from pykbroker.broker.pending import Pending, give_way, in_thread
from pykbroker.broker.raft.formatting import read_bootstrap
from pykbroker.broker.raft.metadata_log import MetadataLog
from pykbroker.broker.raft.quorum.leader_state import LeaderState
from pykbroker.broker.raft.quorum.single_voter import become_leader, local_voter
from pykbroker.broker.raft.quorum.voter_set import to_record
from pykbroker.broker.raft.snapshots.snapshot import SnapshotId
from pykbroker.broker.raft.snapshots.snapshot_generator import snapshot_job
from pykbroker.clock import Clock
from pykbroker.errors import KafkaError
from pykbroker.ids import ZERO_UUID, Endpoint, Uuid
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.controller.election.leader_election import Postpones
    from pykbroker.broker.controller.election.longest_log.election import LongestLogElections
    from pykbroker.broker.controller.producer_id_control import ProducerIdsBlock
    from pykbroker.broker.dispatch.session import Session
    from pykbroker.broker.quota.quota_managers import QuotaManagers
    from pykbroker.broker.raft.quorum.voter import Voter
    from pykbroker.broker.request import RequestContext
    from pykbroker.broker.security.authorizer import StandardAuthorizer
    from pykbroker.protocol.message import Message

# A large operation starts over if the metadata changes meanwhile. After this many attempts it runs without yielding.
MAX_ATTEMPTS = 3
MANY_RECORDS = 500  # replaying and writing this many records takes a few milliseconds
logger = get_logger(__name__)


class _Write(NamedTuple):
    """A write that is appended and replayed but not yet committed. `delta` is None if it has no records."""

    end_offset: int
    delta: MetadataDelta | None
    image: MetadataImage
    pending: Pending[Any] | None
    response: object


class Controller:
    """The controller of this node. Uses files only through MetadataLog; no sockets or trio.

    image: the newest image, including writes that are not yet committed.
    is_active: false on a standby, which rejects writes with NOT_CONTROLLER. See node/failover.py.
    voter: this node's part in elections, or None while it is the only voter. `start_elections` creates it.
    on_write: set by ControllerLoop and called when a write needs an fsync. If it is None, writes are synced inline.
    compares_logs: set by a ControllerLoop that can query the brokers. Otherwise no election is postponed.
    leader_state: the Raft state served to other nodes.
    open_forwarded: opens a session for a forwarded request.
    """

    def __init__(
        self,
        *,
        node_id: int,
        cluster_id: str,
        config: BrokerConfig,
        clock: Clock,
        log: MetadataLog,
        publisher: MetadataPublisher,
        directory_id: Uuid = ZERO_UUID,
        endpoints: Sequence[Endpoint] = (),
        advertised: Mapping[str, tuple[str, int]] = MappingProxyType({}),
        incarnation_id: Uuid | None = None,
        rng: random.Random | None = None,
        folds_names: Callable[[], bool] = lambda: False,
        authorizer: StandardAuthorizer | None = None,
        quotas: Callable[[], QuotaManagers | None] = lambda: None,
    ) -> None:
        """`directory_id` identifies the metadata log directory. `endpoints` are the controller's listeners, if any.

        `advertised` maps a listener to its configured host and port. `folds_names` returns whether this node's file
        system is case-insensitive.
        """
        self.node_id = node_id
        self.config = config
        self.clock = clock
        self.rng = rng or random.Random()
        self.folds_names = folds_names
        self.authorizer = authorizer
        self._quotas = quotas
        self.image = MetadataImage.empty(cluster_id)
        self.heartbeats = BrokerHeartbeats(config.broker_session_timeout_ms / 1000)
        self.on_write: Callable[[], None] | None = None
        self.compares_logs = False
        self.fitted_factors: Sequence[str] = ()  # the replication factor settings that yield to the broker count
        self._longest_log: LongestLogElections | None = None
        self.is_active = False
        self.voter: Voter | None = None
        self.start_elections: Callable[[], None]
        self.local_voter = local_voter(node_id, directory_id, endpoints)
        self.leader_state = LeaderState(log, node_id, cluster_id, advertised)
        self.leader_state.on_commit = self._complete_writes
        self.open_forwarded: Callable[[RequestContext, str, str], Session]
        self._elections = PeriodicElections(config, clock.monotonic())
        self._tokens_checked_at = clock.monotonic()
        self._own_broker = node_id if "broker" in config.process_roles else None
        self._log = log
        self._publisher = publisher
        self._directory_id = directory_id
        self._endpoints = endpoints
        self._incarnation_id = incarnation_id or Uuid.random()
        self._writes: deque[_Write] = deque()
        self._changed_at: float | None = None
        self._registered_at: dict[int, int] = {}
        self._loaded_offset = -1
        self._inherited_producer_id = -1

    # Start and stop

    def start(self) -> None:
        """Loads the log, becomes the only voter's leader in a new epoch, writes the activation records and publishes
        the image.

        Raises NotTheOnlyVoter, QuorumStateError, ReplayError, MalformedFrame, KafkaError, OSError.
        """
        delta = MetadataDelta(self.image)
        offset, epoch = self._load(delta)
        become_leader(self._log, self.node_id, epoch, self._endpoints, self._directory_id)
        if delta.in_transaction:
            aborted = activation.abort_transaction()
            delta.replay(aborted)
            offset, epoch = self._log.append([aborted], lambda _record: 0), self._log.epoch
        self._take_office(delta.apply(offset, epoch))
        self._log.sync()
        self._writes.clear()
        self._publisher.publish(full_delta(self.image), self.image)

    def activate(self, previous_leader: int, last_contact: float) -> None:
        """Becomes the active controller, after this node was elected and has replayed its whole log.

        `last_contact` is when this node last heard from the node `previous_leader`. Raises MalformedFrame, KafkaError,
        OSError.
        """
        logger.info("Controller %d, this node, is now the active controller", self.node_id)
        self._take_office(self._publisher.newest)
        if (broker := self.image.brokers.get(previous_leader)) is not None and not broker.fenced:
            # That broker's process has been silent since then. If it lives, it still gets time for two heartbeats.
            config, now = self.config, self.clock.monotonic()
            spare = max(config.broker_session_timeout_ms - 2 * config.broker_heartbeat_interval_ms, 0) / 1000
            self.heartbeats.adopt(broker.id, broker.epoch, max(last_contact, now - spare))
        self._changed()

    def _take_office(self, image: MetadataImage) -> None:
        """Appends the activation records, and starts a session for each unfenced broker."""
        self.is_active, self.image, self._loaded_offset = True, image, image.offset
        self._inherited_producer_id = image.producer_ids.next_producer_id
        now = self.clock.monotonic()
        self.heartbeats = BrokerHeartbeats(self.config.broker_session_timeout_ms / 1000)
        self._elections = PeriodicElections(self.config, now)
        self._longest_log = None
        self._registered_at.clear()
        if not self.image.features.metadata_version:
            formatted = read_bootstrap(os.path.dirname(os.path.abspath(self._log.directory)))
            self._write(activation.bootstrap_records(formatted, activation.min_isr_to_store(self.config)))
        if allows_controller_registration(self.image.features.metadata_version):
            self._write([activation.controller_registration(self.node_id, self._incarnation_id, *self._registration())])
        self._write(activation.clear_outdated_elr(self.image, self.config))
        for broker in self.image.brokers.values():
            if not broker.fenced and broker.id != self._own_broker:
                self.heartbeats.adopt(broker.id, broker.epoch, now)

    async def allocate_producer_ids(self, broker_id: int, broker_epoch: int) -> ProducerIdsBlock:
        """Raises KafkaError."""
        from pykbroker.broker.controller.producer_id_control import allocate_producer_ids

        from_zero, inherited = self.config.has_kafka_producer_ids, self._inherited_producer_id
        allocate = partial(allocate_producer_ids, from_zero=from_zero, inherited_id=inherited)
        return await self.execute(lambda image: allocate(image, broker_id, broker_epoch, self.rng))

    def renounce(self) -> None:
        """Becomes a standby and forgets the uncommitted writes. The next leader may still commit them."""
        logger.info("Controller %d, this node, is no longer the active controller", self.node_id)
        self.is_active, self.image = False, self._publisher.newest
        writes, self._writes = self._writes, deque()
        for write in writes:
            if write.pending is not None:
                write.pending.try_fail(self._not_controller())

    def replayed(self) -> None:
        """Adopts the image that a standby has just published."""
        self.image = self._publisher.newest
        if self._changed_at is None:
            self._changed_at = self.clock.monotonic()
        self._wake_loop()  # a snapshot may be due

    def _wake_loop(self) -> None:
        if self.on_write is not None:
            self.on_write()

    def check_is_active(self) -> None:
        if not self.is_active:
            raise self._not_controller()

    def _not_controller(self) -> KafkaError:
        return KafkaError(ErrorCode.NOT_CONTROLLER, f"Node {self.node_id} is not the active controller.")

    def _registration(self) -> tuple[list[tuple[str, str, int, int]], Mapping[str, tuple[int, int]]]:
        """Returns this controller's listeners and supported features."""
        listeners = [
            (e.listener, e.host, e.port, security_protocol_number(e.security_protocol)) for e in self._endpoints
        ]
        return listeners, supported_features(unstable=self.config.unstable_feature_versions_enable)

    def missing_registration(self) -> Message | None:
        """Returns a ControllerRegistration request, or None if the metadata has this incarnation or cannot have it."""
        from pykbroker.protocol.messages.controller_registration import ControllerRegistrationRequest, Feature, Listener

        known = self.image.controllers.get(self.node_id)
        is_known = known is not None and known.incarnation_id == self._incarnation_id
        if is_known or not allows_controller_registration(self.image.features.metadata_version):
            return None
        listeners, features = self._registration()
        return ControllerRegistrationRequest(
            controller_id=self.node_id,
            incarnation_id=self._incarnation_id,
            listeners=[Listener(*listener) for listener in listeners],
            features=[Feature(name, *versions) for name, versions in features.items()],
        )

    def _load(self, delta: MetadataDelta) -> tuple[int, int]:
        offset, epoch = -1, -1
        for batch in self._log.load():
            for record in batch.records:
                delta.replay(record)
            offset, epoch = batch.last_offset, batch.epoch
        return offset, epoch

    def close(self) -> None:
        """Syncs the log, completes waiting requests and closes the log. The subscribers must already be closed.

        Raises OSError, in which case no request was completed.
        """
        try:
            if self.voter is None:
                self._log.sync()
            elif self.is_active:
                self.renounce()
            self.leader_state.close()
            for write in self._writes:
                if write.pending is not None:
                    write.pending.try_complete(write.response)
            self._writes.clear()
        finally:
            self._log.close()

    # Requests

    async def execute[T](self, decide: Callable[[MetadataImage], ControllerResult[T]]) -> T:
        """Runs `decide` on the newest image and returns its response once the records are committed and published."""
        return await self.submit(decide).wait()

    async def execute_in_turns[T](self, decide: Callable[[MetadataImage], Deciding[T]]) -> T:
        """Runs the generator `decide` on the newest image, and lets other tasks run whenever it yields.

        Starts over if the metadata changed meanwhile. After MAX_ATTEMPTS attempts, `decide` runs without interruption.
        Returns the response once the records are committed and published.
        """
        for _ in range(MAX_ATTEMPTS):
            self.check_is_active()
            image, deciding = self.image, decide(self.image)
            while self.image is image:
                try:
                    next(deciding)
                except StopIteration as decided:
                    result: ControllerResult[T] = decided.value
                    if pending := await self._submit_many(result, image):
                        return await pending.wait()
                    break
                await give_way()
        return await self.execute(lambda image: run_to_completion(decide(image)))

    async def execute_many[T](self, decide: Callable[[MetadataImage], ControllerResult[T]], count: int) -> T:
        """Runs `decide` and returns its response once the records are committed and published.

        If `count`, the number of items in the request, is large, `decide` runs in a thread. It must therefore read only
        its image and immutable data.
        """
        if count > TURN and self.is_active:
            for _ in range(MAX_ATTEMPTS):
                image = self.image
                result = await in_thread(partial(decide, image))
                if pending := await self._submit_many(result, image):
                    return await pending.wait()
        return await self.execute(decide)

    async def _submit_many[T](self, result: ControllerResult[T], image: MetadataImage) -> Pending[T] | None:
        """Submits a result computed from `image`, or returns None if the metadata has changed since.

        Large batches are prepared in a thread.
        """
        if not MANY_RECORDS < len(result.records) <= MAX_RECORDS_PER_USER_OP:
            return self.submit(partial(_decided, result)) if self.image is image else None
        end = self._log.end_offset
        batch, delta, following = await in_thread(partial(self._prepare, result.records, image, end))
        if self.image is not image or self._log.end_offset != end or not self.is_active:
            return None
        self._log.append_batch(batch)
        self.image = following
        pending: Pending[T] = Pending()
        self._writes.append(_Write(self._log.end_offset, delta, following, pending, result.response))
        self._changed()
        return pending

    def _prepare(
        self, records: list[Message], image: MetadataImage, end: int
    ) -> tuple[bytearray, MetadataDelta, MetadataImage]:
        """Returns the batch, delta and image that _write() would produce for `records` at log end offset `end`."""
        delta = MetadataDelta(image)
        for record in records:
            delta.replay(record)
        batch = self._log.batch_of(records, self._version_of(records))
        return batch, delta, delta.apply(end + len(records) - 1, self._log.epoch)

    def submit[T](self, decide: Callable[[MetadataImage], ControllerResult[T]]) -> Pending[T]:
        """Runs `decide` and writes its records.

        Returns a Pending for the response. If `decide` raises, nothing changes. Raises KafkaError(NOT_CONTROLLER).
        """
        self.check_is_active()
        result = decide(self.image)
        pending: Pending[T] = Pending()
        if result.records:
            self._write(result.records, pending, result.response)
            self._changed()
        elif self._writes:
            # The response is based on writes that are not yet committed, so it must wait for them.
            self._writes.append(_Write(self._log.end_offset, None, self.image, pending, result.response))
        else:
            pending.complete(result.response)
        return pending

    @property
    def quotas(self) -> QuotaManagers | None:
        """The quota managers, or None if no client has a quota."""
        return self._quotas()

    @property
    def next_offset(self) -> int:
        """The offset of the next record. A registering broker gets it as its epoch."""
        return self._log.end_offset

    @property
    def published_image(self) -> MetadataImage:
        """The newest image whose records are all committed."""
        return self._publisher.newest

    @property
    def cluster(self) -> ClusterControl:
        """A ClusterControl for the newest image."""
        return ClusterControl(self.image, self.config, self.postpones)

    @property
    def longest_log(self) -> LongestLogElections | None:
        """The elections that wait for a comparison of logs, or None if this controller postpones none."""
        if not (self.compares_logs and self.is_active and len(self.image.brokers) > 1):
            self._longest_log = None
        elif self._longest_log is None:
            from pykbroker.broker.controller.election.longest_log.election import LongestLogElections

            self._longest_log = LongestLogElections(self.image, self.config, self.clock, self._wake_loop)
        return self._longest_log

    @property
    def postpones(self) -> Postpones | None:
        """The function that postpones doubtful elections in the newest image."""
        return None if (elections := self.longest_log) is None else partial(elections.postpones, self.image)

    @property
    def kraft_version(self) -> int:
        return self._log.quorum.kraft_version

    def upgrade_quorum(self, kraft_version: int, *, validate_only: bool = False) -> None:
        """Upgrades the static quorum to a dynamic one. Raises KafkaError if a voter does not support that.

        The caller must write a record next. Its response then waits for the commit of that record, which also commits
        the upgrade.
        """
        changes = None if self.voter is None else self.voter.changes
        voters = [self.local_voter] if changes is None else changes.upgraded_voters(kraft_version)
        if not validate_only:
            self._log.upgrade_quorum(kraft_version, to_record(voters))

    def registered(self, broker_id: int, offset: int) -> None:
        """Stores the offset of the broker's RegisterBrokerRecord."""
        self._registered_at[broker_id] = offset

    def registration_offset(self, broker_id: int) -> int:
        """Returns the offset that a broker must replay before it is unfenced.

        That is the offset of its registration record. If it registered before this controller started, it is the log
        end offset at that start.
        """
        return self._registered_at.get(broker_id, self._loaded_offset)

    def _write(
        self, records: Sequence[Message], pending: Pending[Any] | None = None, response: object = None
    ) -> None:
        """Replays and appends the records. Replay comes first so that an invalid record never reaches the log."""
        for start in range(0, len(records), MAX_RECORDS_PER_USER_OP):
            part = records[start : start + MAX_RECORDS_PER_USER_OP]
            is_last = start + len(part) == len(records)
            delta = MetadataDelta(self.image)
            for record in part:
                delta.replay(record)
            offset = self._log.append(part, self._version_of(part))
            self.image = delta.apply(offset, self._log.epoch)
            waiting = pending if is_last else None
            self._writes.append(_Write(offset + 1, delta, self.image, waiting, response))

    def _version_of(self, records: Sequence[Message]) -> Callable[[Message], int]:
        level = self.image.features.metadata_version
        for record in records:
            if type(record).__name__ == "FeatureLevelRecord" and getattr(record, "name", "") == "metadata.version":
                level = getattr(record, "feature_level", level)
        return lambda record: record_version(record, level)

    def _changed(self) -> None:
        if self._changed_at is None:
            self._changed_at = self.clock.monotonic()
        self.leader_state.appended()
        if self.on_write is None:
            self.commit(self.sync_job()())
        else:
            self.on_write()

    # Durability

    @property
    def has_writes(self) -> bool:
        """Whether the log has records that are waiting for an fsync."""
        return not self._log.is_durable

    def request_sync(self) -> None:
        """Has the records synced that the voter has appended."""
        if self.has_writes and self.on_write is not None:
            self.on_write()

    def sync_job(self) -> Callable[[], int]:
        """Returns a function that syncs all appends so far. Run it in a thread and pass its result to `commit`."""
        return self._log.sync_job()

    def commit(self, offset: int) -> None:
        """Notes that the log is durable below `offset`, and completes the writes that this commits."""
        self._log.synced(offset)
        self.leader_state.update_high_watermark()
        self.leader_state.on_change()

    def _complete_writes(self) -> None:
        """Publishes and completes, in order, the writes below the high watermark."""
        while self._writes and self._writes[0].end_offset <= self._log.high_watermark:
            write = self._writes.popleft()
            if write.delta is not None:
                self._publisher.publish(write.delta, write.image)
                if self._elections.on_committed(write.delta, write.image, self.clock.monotonic()):
                    self._wake_loop()
            if write.pending is not None:
                write.pending.try_complete(write.response)

    # Deadlines

    def next_deadline(self) -> float:
        """Returns when on_deadline() is next due, in clock.monotonic seconds, or infinity if nothing is scheduled."""
        if not self.is_active:
            return self._snapshot_deadline()
        deadline = self.heartbeats.next_deadline(self._expirable_brokers())
        if len(self.image.brokers) > 1:  # a single broker needs no periodic elections, so the node can stay idle
            deadline = min(deadline, self._elections.next_deadline())
        return min(deadline, self._snapshot_deadline(), self._token_deadline())

    def on_deadline(self, now: float) -> None:
        """Fences brokers whose session expired, runs due elections and removes expired delegation tokens.

        Brokers are fenced one at a time, so each change sees the previous one.
        """
        if not self.is_active:
            return
        for broker_id in self.heartbeats.expired(self._expirable_brokers(), now):
            logger.info("Fencing broker %d: its session expired without a heartbeat", broker_id)
            self.submit(partial(self._fence, broker_id))
            self.heartbeats.remove(broker_id)
        for decide in self._elections.due(now, lambda: self.postpones):
            self.submit(decide)
        if now >= self._token_deadline():
            from pykbroker.broker.controller.delegation_token_control import remove_expired

            self._tokens_checked_at = now
            self.submit(partial(remove_expired, now=self.clock.wall_ms()))

    def _token_deadline(self) -> float:
        if not self.image.delegation_tokens:
            return float("inf")
        return self._tokens_checked_at + self.config.delegation_token_expiry_check_interval_ms / 1000

    def broker_died(self, broker_id: int) -> None:
        """Fences a broker whose process has exited, so that its restart need not wait for the session timeout."""
        self.heartbeats.remove(broker_id)
        if broker_id in self._expirable_brokers():
            logger.info("Fencing broker %d: its process has ended", broker_id)
            self.submit(partial(self._fence, broker_id))

    def _fence(self, broker_id: int, image: MetadataImage) -> ControllerResult[None]:
        return ControllerResult(self.cluster.fence(image.brokers[broker_id]), None)

    def _expirable_brokers(self) -> list[int]:
        """Returns the unfenced brokers whose sessions can expire.

        This node's own broker is excluded, because it runs on the same event loop as the controller.
        """
        return [b.id for b in self.image.brokers.values() if not b.fenced and b.id != self._own_broker]

    # Snapshots

    def _snapshot_deadline(self) -> float:
        interval = self.config.metadata_log_max_snapshot_interval_ms
        if self._changed_at is None or not interval:
            return float("inf")
        return self._changed_at + interval / 1000

    def is_snapshot_due(self, now: float) -> bool:
        """Returns whether enough time has passed, or enough bytes were written, for a snapshot (SnapshotGenerator)."""
        newest = self._log.latest_snapshot()
        if self._publisher.newest.offset < (0 if newest is None else newest.end_offset):
            self._changed_at = self._changed_at if self._writes else None  # a downloaded snapshot covers the change
            return False
        if self._publisher.newest.offset >= self._log.durable_end:
            return False  # recovery assumes that the log before a snapshot is on disk
        limit = self.config.metadata_log_max_record_bytes_between_snapshots
        return self._log.bytes_since_snapshot >= limit or now >= self._snapshot_deadline()

    def snapshot_job(self) -> Callable[[], SnapshotId]:
        """Returns a function that snapshots the published image. Run it in a thread, then call `snapshot_done`."""
        self._changed_at = None
        return snapshot_job(self._publisher.newest, self._log, self.clock.wall_ms())

    def snapshot_done(self, snapshot_id: SnapshotId) -> None:
        """Registers the new snapshot and trims the log according to the retention settings."""
        self._log.snapshot_written(snapshot_id)
        self._log.trim(
            max_bytes=self.config.metadata_max_retention_bytes,
            max_ms=self.config.metadata_max_retention_ms,
            now_ms=self.clock.wall_ms(),
        )


def _decided[T](result: ControllerResult[T], _: MetadataImage) -> ControllerResult[T]:
    return result
