"""All groups and offsets of one partition of `__consumer_offsets` (GroupCoordinatorShard)."""

import os
from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Any, Final, cast

from pykbroker.broker.coordinator.group.classic.group import ClassicGroup
from pykbroker.broker.coordinator.group.classic.protocol import ClassicGroups
from pykbroker.broker.coordinator.group.classic.records import classic_group_tombstone
from pykbroker.broker.coordinator.group.consumer.group import ConsumerGroup
from pykbroker.broker.coordinator.group.group_types import NOT_READY, SHARE, STREAMS
from pykbroker.broker.coordinator.group.groups import Groups
from pykbroker.broker.coordinator.group.modern.groups import ModernGroups
from pykbroker.broker.coordinator.group.offset.commit import OffsetWriter
from pykbroker.broker.coordinator.group.offset.emptied_groups import emptied_groups
from pykbroker.broker.coordinator.group.offset.fetch import OffsetReader
from pykbroker.broker.coordinator.group.offset.offset_and_metadata import OffsetAndMetadata
from pykbroker.broker.coordinator.group.offset.offsets import GroupOffsetTable
from pykbroker.broker.coordinator.group.offset.records import offset_commit_version
from pykbroker.broker.coordinator.shard import CoordinatorRecord, Outcome, Replies
from pykbroker.broker.coordinator.timeline import Timeline
from pykbroker.broker.coordinator.timers import Timers
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.errors import KafkaError
from pykbroker.events.group_members import GroupsLoaded
from pykbroker.events.journal import note
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.persisted.group.group_metadata import GroupMetadataKey
from pykbroker.protocol.persisted.group.offset_commit import OffsetCommitKey, OffsetCommitValue

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.coordinator.group.consumer.heartbeat import ConsumerGroups
    from pykbroker.broker.coordinator.group.groups import Group
    from pykbroker.broker.coordinator.group.share.heartbeat import ShareGroups
    from pykbroker.broker.coordinator.group.streams.heartbeat import StreamsGroups
    from pykbroker.broker.security.authorizer import StandardAuthorizer
    from pykbroker.clock import Clock
    from pykbroker.protocol.messages.consumer_group_describe import DescribedGroup as DescribedConsumerGroup
    from pykbroker.protocol.messages.delete_groups import DeletableGroupResult
    from pykbroker.protocol.messages.describe_groups import DescribedGroup
    from pykbroker.protocol.messages.list_groups import ListedGroup
    from pykbroker.protocol.messages.offset_delete import OffsetDeleteRequest, OffsetDeleteResponse
    from pykbroker.protocol.messages.share_group_describe import DescribedGroup as DescribedShareGroup
    from pykbroker.protocol.messages.streams_group_describe import DescribedGroup as DescribedStreamsGroup
    from pykbroker.protocol.persisted.group.legacy_offset_commit import LegacyOffsetCommitKey, LegacyOffsetCommitValue

logger = get_logger(__name__)

EXPIRATION_TIMER: Final = ("expiration", "")
LEGACY_OFFSET_COMMIT: Final = 0
FIRST_DESCRIBE_VERSION_WITH_NOT_FOUND: Final = 6
_MINUTE_MS: Final = 60_000
# Offsets are checked for expiration in slices of this many, which take a few milliseconds. The next slice starts
# `_EXPIRATION_PAUSE` seconds later.
_EXPIRATION_SLICE: Final = 2000
_EXPIRATION_PAUSE: Final = 0.02


def random_id() -> str:
    """Returns a random UUID in Java's string format."""
    text = os.urandom(16).hex()
    return f"{text[:8]}-{text[8:12]}-4{text[13:16]}-{'89ab'[int(text[16], 16) & 3]}{text[17:20]}-{text[20:]}"


class GroupShard:
    """Holds one partition's groups and offsets, and dispatches records and timers to them."""

    __slots__ = (
        "_check_interval",
        "_clock",
        "_ends_emptied_groups",
        "_expiring",
        "_image",
        "_modern",
        "_timers",
        "_writer",
        "classic",
        "commit_offsets",
        "commit_plain_offsets",
        "commit_records",
        "commit_transactional_offsets",
        "fetch_offsets",
        "groups",
        "next_deadline",
        "offsets",
        "timeline",
    )

    def __init__(
        self,
        config: BrokerConfig,
        clock: Clock,
        new_id: Callable[[], str] = random_id,
        image: Callable[[], MetadataImage] = MetadataImage.empty,
        current: Callable[[], BrokerConfig] | None = None,
        authorizer: StandardAuthorizer | None = None,
        restored_ms: Callable[[], int | None] = lambda: None,
    ) -> None:
        """`config` is the broker's startup config. `current` returns it with dynamic configs applied."""
        self.timeline = Timeline()
        self._image = image
        self._clock = clock
        self._timers = Timers()
        self.next_deadline = self._timers.next_deadline
        self._expiring: list[str] = []
        self._check_interval = config.offsets_retention_check_interval_ms / 1000
        self.groups = Groups(self.timeline)
        self.offsets = GroupOffsetTable(self.timeline)
        has_fixed_delay = config.has_kafka_timing or config.is_set("group.initial.rebalance.delay.ms")
        self.classic = ClassicGroups(
            clock,
            self._timers,
            self.groups,
            image,
            initial_delay_ms=config.group_initial_rebalance_delay_ms if has_fixed_delay else None,
            max_size=config.group_max_size,
            new_id=new_id,
            tombstones=group_tombstones,
        )
        self._modern = ModernGroups(
            config, current, clock, self._timers, self.timeline, self.groups, image, self.classic, authorizer
        )
        self._writer = OffsetWriter(
            clock,
            self.groups,
            self.offsets,
            self.classic.rebalancer,
            is_before_kafka_4=config.release is not None and "old_group_coordinator" in config.release.behaviours,
            value_version=offset_commit_version(config.release),
            max_metadata=config.offset_metadata_max_bytes,
            retention_ms=config.offsets_retention_minutes * _MINUTE_MS,
            restored_ms=restored_ms,
        )
        self.commit_offsets = self._writer.commit
        self.commit_plain_offsets = self._writer.commit_plain
        self.commit_records = self._writer.records_of
        self.commit_transactional_offsets = self._writer.commit_transactional
        self.fetch_offsets = OffsetReader(self.groups, self.offsets).fetch
        release = config.release
        self._ends_emptied_groups = release is not None and "groups_end_with_offsets" in release.behaviours

    @property
    def consumers(self) -> ConsumerGroups:
        return self._modern.consumers

    @property
    def shares(self) -> ShareGroups:
        return self._modern.shares

    @property
    def streams(self) -> StreamsGroups:
        return self._modern.streams

    # -- replay

    def replay(self, offset: int, producer_id: int, record: CoordinatorRecord) -> None:
        key = record.key
        value: Any = record.value  # typed as Any, because the value's class depends on the key's class
        if isinstance(key, OffsetCommitKey):
            self._replay_offset(offset, producer_id, key, value)
        elif isinstance(key, GroupMetadataKey):
            self.classic.replay(key.group, value)
        elif key.API_KEY == LEGACY_OFFSET_COMMIT:
            legacy = cast("LegacyOffsetCommitKey", key)
            modern = OffsetCommitKey(group=legacy.group, topic=legacy.topic, partition=legacy.partition)
            self._replay_offset(offset, producer_id, modern, _modernized(value))
        else:
            self._modern.replay(record)

    def _replay_offset(
        self, offset: int, producer_id: int, key: OffsetCommitKey, value: OffsetCommitValue | None
    ) -> None:
        group_id = key.group
        tp = TopicPartition(key.topic, key.partition)
        if value is None:
            self.offsets.tombstone(group_id, tp)
            return
        if self.groups.get(group_id) is None:
            self.add_simple_group(group_id)
        committed = OffsetAndMetadata(
            value.offset,
            value.leader_epoch,
            value.metadata,
            value.commit_timestamp,
            value.expire_timestamp,
            value.topic_id,
            offset,
        )
        self.offsets.commit(group_id, tp, committed, producer_id)

    def add_simple_group(self, group_id: str) -> None:
        """Creates a simple group, which has committed offsets but no members."""
        self.groups.put(ClassicGroup(group_id, self._clock.wall_ms()))

    def replay_end_transaction(self, producer_id: int, committed: bool) -> None:
        self.offsets.end_transaction(producer_id, committed)

    @property
    def timers(self) -> Timers:
        return self._timers

    # -- lifecycle

    def on_loaded(self) -> list[Outcome[Any]]:
        self._schedule_expiration(self._check_interval)
        if names := tuple(group.group_id for group in self.groups if group.members):
            note(GroupsLoaded(names))
        self._modern.on_loaded()
        return [*self.classic.on_loaded()]

    def on_unloaded(self) -> Replies:
        return [*self.classic.on_unloaded(), *self._modern.on_unloaded()]

    def on_deadline(self) -> Outcome[Any] | None:
        key = cast("tuple[str, ...] | None", self._timers.pop_due(self._clock.monotonic()))
        if key is None:
            return None
        if key == EXPIRATION_TIMER:
            return self.expire_offsets()
        out: Outcome[None] = Outcome()
        if self._modern.on_deadline(key, out):
            return out
        group = self.groups.classic(key[1])
        if group is not None:
            self._on_group_deadline(group, key, out)
        return out

    def _on_group_deadline(self, group: ClassicGroup, key: tuple[str, ...], out: Outcome[None]) -> None:
        rebalancer = self.classic.rebalancer
        if key[0] == "heartbeat":
            rebalancer.on_session_expired(group, key[2], out)
        elif key[0] == "join":
            rebalancer.complete(group, out)
        elif key[0] == "initial":
            rebalancer.on_initial_delay(group, out)
        else:
            rebalancer.on_sync_expired(group, out)

    def check_now(self) -> Outcome[None]:
        """Looks for expired offsets without waiting for the check interval."""
        self._schedule_expiration(0)
        return Outcome()

    def _schedule_expiration(self, seconds: float) -> None:
        self._timers.schedule(EXPIRATION_TIMER, self._clock.monotonic() + seconds)

    # -- expiration and deletion

    def expire_offsets(self) -> Outcome[None]:
        """Checks the next few groups. Returns tombstones for expired offsets, and for empty groups without offsets."""
        if not self._expiring:
            self._expiring = self.groups.ids()[::-1]
        out: Outcome[None] = Outcome()
        out.atomic = False
        budget = _EXPIRATION_SLICE
        while self._expiring and budget > 0:
            group = self.groups.get(self._expiring.pop())
            if group is None or group.group_type == SHARE:
                continue
            budget -= 1 + len(self.offsets.offsets.of_group(group.group_id) or ())
            if self._writer.expire(group, out.records) and group.is_empty:
                out.records.extend(self._remove_group(group))
        self._schedule_expiration(_EXPIRATION_PAUSE if self._expiring else self._check_interval)
        return out

    def delete_offsets(self, request: OffsetDeleteRequest) -> Outcome[OffsetDeleteResponse]:
        """Handles OffsetDelete. Raises KafkaError."""
        out = self._writer.delete(request)
        if self._ends_emptied_groups and request.topics:
            out.records.extend(emptied_groups(self.groups, self.offsets, out.records, request.group_id))
        return out

    def topics_deleted(self, topics: Iterable[tuple[str, Uuid]]) -> Outcome[None]:
        """Deletes the offsets and share group state of deleted topics, so that a recreated topic starts clean."""
        out: Outcome[None] = Outcome()
        for part in self.topics_deleted_in_parts(topics):
            out.records.extend(part.records)
        out.atomic = False
        return out

    def topics_deleted_in_parts(self, topics: Iterable[tuple[str, Uuid]]) -> Iterator[Outcome[None]]:
        """Yields the tombstones for deleted topics in parts. The caller must apply each part before taking the next."""
        deleted = list(topics)
        for records in self._writer.topics_deleted(deleted):
            if self._ends_emptied_groups:
                records.extend(emptied_groups(self.groups, self.offsets, records))
            out: Outcome[None] = Outcome(records=records)
            out.atomic = False
            yield out
        yield Outcome(records=self._modern.topics_deleted(topic_id for _, topic_id in deleted))

    def delete_groups(self, group_ids: Iterable[str]) -> Outcome[list[DeletableGroupResult]]:
        from pykbroker.protocol.messages.delete_groups import DeletableGroupResult

        out: Outcome[list[DeletableGroupResult]] = Outcome([])
        for group_id in group_ids:
            entry = DeletableGroupResult(group_id=group_id)
            try:
                out.records.extend(self._delete_group(group_id))
            except KafkaError as error:
                entry.error_code = error.code
            cast("list[DeletableGroupResult]", out.response).append(entry)
        return out

    def _delete_group(self, group_id: str) -> list[CoordinatorRecord]:
        group = self.groups.require(group_id)
        if not group.is_empty:
            raise KafkaError(ErrorCode.NON_EMPTY_GROUP)
        return [*self._writer.delete_all(group_id), *self._remove_group(group)]

    def _remove_group(self, group: Group) -> list[CoordinatorRecord]:
        """Returns the group's tombstones. Also cancels its timer, which could affect a new group with the same id."""
        if group.group_type == STREAMS:
            self.streams.timers.forget_group(group.group_id)
        return group_tombstones(group)

    def describe_consumer_group(self, group_id: str) -> DescribedConsumerGroup:
        """Describes a consumer group. Raises KafkaError GROUP_ID_NOT_FOUND."""
        from pykbroker.broker.coordinator.group.consumer.describe import described_consumer

        group = self.groups.require_consumer(group_id)
        entry = described_consumer(group, self.consumers.settings.default_assignor, self._image().topics)
        self._order(entry.members, "member_id")
        return entry

    def describe_share_group(self, group_id: str) -> DescribedShareGroup:
        """Describes a share group. Raises KafkaError GROUP_ID_NOT_FOUND."""
        from pykbroker.broker.coordinator.group.share.describe import described_share

        entry = described_share(self.groups.require_share(group_id), self._image().topics)
        self._order(entry.members, "member_id")
        return entry

    def describe_streams_group(self, group_id: str) -> DescribedStreamsGroup:
        """Describes a streams group. Raises KafkaError GROUP_ID_NOT_FOUND."""
        from pykbroker.broker.coordinator.group.streams.describe import described_streams

        entry = described_streams(self.groups.require_streams(group_id), self.streams.settings.assignor(group_id))
        self._order(entry.members, "member_id")
        return entry

    def _order(self, entries: list[Any], id_field: str) -> None:
        """Sorts groups or members by Kafka's hash of their ids."""
        from pykbroker.broker.coordinator.group.assignor.java_order import timeline_position

        entries.sort(key=lambda entry: timeline_position(getattr(entry, id_field)))

    # -- queries

    def list_groups(self, states: frozenset[str], types: frozenset[str]) -> Iterator[ListedGroup]:
        """Yields the groups that match the lower-case filters. An empty filter matches every group.

        The set of groups is fixed at the start, but each group's state is read when it is yielded.
        """
        from pykbroker.protocol.messages.list_groups import ListedGroup

        groups = self.groups.committed()
        self._order(groups, "group_id")
        for group in groups:
            state = _listed_state(group)
            if (not states or _filtered_as(state) in states) and (not types or group.group_type in types):
                yield ListedGroup(
                    group_id=group.group_id,
                    protocol_type=group.protocol_type or "",
                    group_state=state,
                    group_type=group.group_type,
                )

    def describe_groups(self, api_version: int, group_ids: Iterable[str]) -> list[DescribedGroup]:
        return [self._describe(api_version, group_id) for group_id in group_ids]

    def _describe(self, api_version: int, group_id: str) -> DescribedGroup:
        from pykbroker.broker.coordinator.group.classic.describe import described
        from pykbroker.protocol.messages.describe_groups import DescribedGroup

        try:
            return described(self.groups.require_classic(group_id))
        except KafkaError as error:
            entry = DescribedGroup(group_id=group_id, group_state="Dead")
            if api_version >= FIRST_DESCRIBE_VERSION_WITH_NOT_FOUND:
                entry.error_code, entry.error_message = error.code, error.message
            return entry


def _listed_state(group: Group) -> str:
    return group.state if isinstance(group, ClassicGroup) else group.committed_state


def _filtered_as(state: str) -> str:
    """Returns the name of `state` in a ListGroups filter (StreamsGroupState.toLowerCaseString)."""
    return "not_ready" if state == NOT_READY else state.lower()


def group_tombstones(group: Group) -> list[CoordinatorRecord]:
    if isinstance(group, ConsumerGroup):
        from pykbroker.broker.coordinator.group.consumer.records import group_tombstones as of_consumers

        return of_consumers(group)
    if group.group_type == SHARE:
        from pykbroker.broker.coordinator.group.share.records import group_tombstones as of_shares

        return of_shares(group)
    if group.group_type == STREAMS:
        from pykbroker.broker.coordinator.group.streams.records import group_tombstones as of_streams

        return of_streams(group)
    return [classic_group_tombstone(group.group_id)]


def _modernized(value: LegacyOffsetCommitValue | None) -> OffsetCommitValue | None:
    """Converts a Kafka 0.8 offset record, which has only an offset, metadata and a timestamp."""
    if value is None:
        return None
    return OffsetCommitValue(offset=value.offset, metadata=value.metadata, commit_timestamp=value.commit_timestamp)
