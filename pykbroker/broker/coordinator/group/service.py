"""Routes group requests to the shard of their group id, and handles checks and errors common to all group APIs."""

from collections.abc import Callable, Collection, Iterable, Iterator
from functools import partial
from typing import TYPE_CHECKING, Final

from pykbroker.broker.coordinator.context import Settings
from pykbroker.broker.coordinator.errors import client_error, error_for_client
from pykbroker.broker.coordinator.group.error_responses import (
    commit_error,
    heartbeat_error,
    heartbeat_error_response,
    join_error,
    sync_error,
    with_error_code,
)
from pykbroker.broker.coordinator.group.member_history import note_commit
from pykbroker.broker.coordinator.group.offset.repeats import without_repeats
from pykbroker.broker.coordinator.log_records import batch_sizes
from pykbroker.broker.coordinator.runtime_loop import CoordinatorRuntime
from pykbroker.broker.pending import NowOrLater, Pending, compute, in_thread, pause_after
from pykbroker.errors import KafkaError
from pykbroker.ids import Uuid
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.fast_offset_record import frame_group_record
from pykbroker.protocol.hashes import partition_for_id

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.coordinator.group.group_shard import GroupShard
    from pykbroker.broker.coordinator.group.modern.metadata_hash import MetadataHasher
    from pykbroker.broker.coordinator.group.offset.plain_commit import PartitionCommit
    from pykbroker.broker.coordinator.group.streams.heartbeat import HeartbeatResult
    from pykbroker.broker.coordinator.partition_writer import PartitionWriter
    from pykbroker.broker.coordinator.shard import Marker, Outcome
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.request import RequestContext
    from pykbroker.broker.security.authorizer import StandardAuthorizer
    from pykbroker.clock import Clock
    from pykbroker.protocol.fast_offset_commit import Committer
    from pykbroker.protocol.messages.consumer_group_describe import DescribedGroup as DescribedConsumerGroup
    from pykbroker.protocol.messages.consumer_group_heartbeat import (
        ConsumerGroupHeartbeatRequest,
        ConsumerGroupHeartbeatResponse,
    )
    from pykbroker.protocol.messages.delete_groups import DeletableGroupResult
    from pykbroker.protocol.messages.describe_groups import DescribedGroup
    from pykbroker.protocol.messages.heartbeat import HeartbeatRequest, HeartbeatResponse
    from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupResponse
    from pykbroker.protocol.messages.leave_group import LeaveGroupRequest, LeaveGroupResponse
    from pykbroker.protocol.messages.list_groups import ListGroupsRequest, ListGroupsResponse
    from pykbroker.protocol.messages.offset_commit import OffsetCommitRequest, OffsetCommitResponse
    from pykbroker.protocol.messages.offset_delete import OffsetDeleteRequest, OffsetDeleteResponse
    from pykbroker.protocol.messages.offset_fetch import OffsetFetchRequestGroup, OffsetFetchResponseGroup
    from pykbroker.protocol.messages.streams_group_describe import DescribedGroup as DescribedStreamsGroup
    from pykbroker.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatRequest, Topology
    from pykbroker.protocol.messages.sync_group import SyncGroupRequest, SyncGroupResponse
    from pykbroker.protocol.messages.txn_offset_commit import TxnOffsetCommitRequest, TxnOffsetCommitResponse


MANY_TOPICS: Final = 100
MANY_SUBTOPOLOGIES: Final = 20
OFFSETS_TOPIC: Final = "__consumer_offsets"
# Errors that OffsetFetch maps to NOT_COORDINATOR, so clients rediscover the coordinator (handleOffsetFetchException).
_NOT_COORDINATOR_FOR_FETCH: Final = frozenset(
    {ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.NOT_ENOUGH_REPLICAS, ErrorCode.REQUEST_TIMED_OUT}
)


def _message_if_not_found(error: KafkaError) -> str | None:
    return error.message if error.code == ErrorCode.GROUP_ID_NOT_FOUND else None


class GroupCoordinatorService:
    """The group coordinator's API. `runtime.run()` must run in a nursery.

    `offsets_partitions` returns the partition count of `__consumer_offsets`, or None if the topic does not exist.
    `image` returns the metadata. `current` returns `config` with dynamic configs applied. `authorizer` limits the
    topics that a regex subscription matches. Methods return errors in the response, unless documented to raise.
    """

    shard_module = "pykbroker.broker.coordinator.group.group_shard"

    def __init__(
        self,
        config: BrokerConfig,
        clock: Clock,
        writer: PartitionWriter,
        offsets_partitions: Callable[[], int | None] = lambda: None,
        new_shard: Callable[[], GroupShard] | None = None,
        image: Callable[[], MetadataImage] | None = None,
        current: Callable[[], BrokerConfig] | None = None,
        authorizer: StandardAuthorizer | None = None,
        restored_ms: Callable[[], int | None] = lambda: None,
    ) -> None:
        self._config = config
        self._offsets_partitions = offsets_partitions
        self._partitions: int | None = None
        # Is called with the group id and the member id of each join and heartbeat.
        self.on_heard: Callable[[RequestContext, str, str], None] = lambda *_: None
        # The fast path for offset commits encodes its batch in advance, so it is off if compression or a linger time is
        # set.
        self.takes_plain_commits = not (
            config.offsets_topic_compression_codec or config.group_coordinator_append_linger_ms > 0
        )
        self._check_heartbeat: Callable[[ConsumerGroupHeartbeatRequest, int], None] | None = None
        settings = Settings(
            "group",
            config.offsets_topic_compression_codec,
            config.offsets_commit_timeout_ms / 1000,
            config.offsets_load_buffer_size,
            frame_group_record,
            config.group_coordinator_append_linger_ms / 1000,
            without_repeats,
        )
        self.runtime: CoordinatorRuntime[GroupShard] = CoordinatorRuntime(
            OFFSETS_TOPIC,
            new_shard or (lambda: _new_shard(config, clock, image, current, authorizer, restored_ms)),
            writer,
            clock,
            settings,
        )

    # -- elections and topics, from the metadata image

    def on_elected(self, partition: int, leader_epoch: int) -> None:
        """Loads the shard when this broker becomes the leader of a `__consumer_offsets` partition."""
        self.runtime.elect(partition, leader_epoch)

    def on_resigned(self, partition: int, leader_epoch: int | None) -> None:
        """Unloads the shard after losing leadership in `leader_epoch`, which is None if the replica was deleted."""
        self.runtime.resign(partition, leader_epoch)

    def on_topics_deleted(self, topics: Iterable[tuple[str, Uuid]]) -> Iterator[None]:
        """Deletes the committed offsets of `topics` (name, id) in steps, also in shards that are still loading."""
        deleted = list(topics)
        if deleted:
            yield from self.runtime.write_all_in_parts(
                lambda shard: shard.topics_deleted(deleted), lambda shard: shard.topics_deleted_in_parts(deleted)
            )

    def partition_for(self, group_id: str) -> int:
        """Returns the partition of `__consumer_offsets` that stores the group.

        The topic's partition count is cached, so that groups do not move if partitions are added.
        """
        if self._partitions is None:
            self._partitions = self._offsets_partitions()
        return partition_for_id(group_id, self._partitions or self._config.offsets_topic_num_partitions)

    async def _write[T](self, group_id: str, operation: Callable[[GroupShard], Outcome[T]]) -> T | None:
        """Runs an operation on the group's shard. Inlines runtime.write, to save a coroutine on this hot path."""
        outcome, waiter = self.runtime.begin(self.partition_for(group_id), operation)
        if waiter is not None:
            await waiter.wait()
        return outcome.response

    def _run_and_respond[T](
        self, group_id: str, operation: Callable[[GroupShard], Outcome[T]], rejected: Callable[[int], T]
    ) -> NowOrLater[T]:
        """Runs an operation on the group's shard, and returns the response synchronously if possible.

        `rejected` builds the response for an error code.
        """
        try:
            outcome, waiter = self.runtime.begin(self.partition_for(group_id), operation)
        except KafkaError as error:
            return rejected(client_error(error.code))
        response = _present(outcome.response)
        return response if waiter is None else _when_committed(waiter, response, rejected)

    # -- membership

    def note_lookup(self, ctx: RequestContext, group_id: str) -> None:
        """Records that a client has looked up the group's coordinator, if that is this broker."""
        partition = self.partition_for(group_id)
        if self.runtime.is_active(partition):
            self.runtime.shard(partition).classic.rebalancer.note_lookup(group_id, (ctx.client_host, ctx.client_port))

    async def join_group(self, ctx: RequestContext, request: JoinGroupRequest) -> JoinGroupResponse:
        from pykbroker.broker.coordinator.group.classic.join import protocols_of

        code = self._check_join(request)
        if code:
            return join_error(request.member_id, code)
        reply: Pending[JoinGroupResponse] = Pending()
        protocols = await compute(partial(protocols_of, request), len(request.protocols))
        try:
            partition = self.partition_for(request.group_id)
            self.on_heard(ctx, request.group_id, request.member_id)
            _, waiter = self.runtime.begin(partition, lambda shard: shard.classic.join(ctx, request, reply, protocols))
            # If the member that creates a group waited for its id until the commit, it would miss the first rebalance.
            if waiter is not None and not reply.done:
                await waiter.wait()
        except KafkaError as error:
            reply.try_complete(join_error("", client_error(error.code)))
        response = await reply.wait()
        self.on_heard(ctx, request.group_id, response.member_id)
        return response

    def _check_join(self, request: JoinGroupRequest) -> ErrorCode:
        if not request.group_id:
            return ErrorCode.INVALID_GROUP_ID
        lowest, highest = self._config.group_min_session_timeout_ms, self._config.group_max_session_timeout_ms
        if not lowest <= request.session_timeout_ms <= highest:
            return ErrorCode.INVALID_SESSION_TIMEOUT
        return ErrorCode.NONE

    async def sync_group(self, ctx: RequestContext, request: SyncGroupRequest) -> SyncGroupResponse:
        if not request.group_id:
            return sync_error(ErrorCode.INVALID_GROUP_ID)
        reply: Pending[SyncGroupResponse] = Pending()
        try:
            await self._write(request.group_id, lambda shard: shard.classic.sync(request, reply))
        except KafkaError as error:
            reply.try_complete(sync_error(client_error(error.code)))
        return await reply.wait()

    def heartbeat(self, ctx: RequestContext, request: HeartbeatRequest) -> NowOrLater[HeartbeatResponse]:
        if not request.group_id:
            return heartbeat_error(ErrorCode.INVALID_GROUP_ID)
        self.on_heard(ctx, request.group_id, request.member_id)
        return self._run_and_respond(
            request.group_id, lambda shard: shard.classic.heartbeat(request), heartbeat_error_response
        )

    async def leave_group(self, ctx: RequestContext, request: LeaveGroupRequest) -> LeaveGroupResponse:
        """Handles LeaveGroup. `request` must list its `members`, as in version 3 and later."""
        from pykbroker.protocol.messages.leave_group import LeaveGroupResponse, MemberResponse

        if not request.group_id:
            return LeaveGroupResponse(error_code=ErrorCode.INVALID_GROUP_ID)
        try:
            response = await self._write(request.group_id, lambda shard: shard.classic.leave(request))
            return response or LeaveGroupResponse()
        except KafkaError as error:
            code = client_error(error.code)
            if code != ErrorCode.UNKNOWN_MEMBER_ID:
                return LeaveGroupResponse(error_code=code)
            entries = [
                MemberResponse(member_id=member.member_id, group_instance_id=member.group_instance_id, error_code=code)
                for member in request.members
            ]
            return LeaveGroupResponse(members=entries)

    async def consumer_group_heartbeat(
        self, ctx: RequestContext, request: ConsumerGroupHeartbeatRequest, *, has_fault: bool = False
    ) -> ConsumerGroupHeartbeatResponse:
        """Handles ConsumerGroupHeartbeat. Raises KafkaError."""
        self._check_consumer_heartbeat(request, ctx.api_version)
        try:
            names = request.subscribed_topic_names
            topics = await self.learn(request.group_id, lambda shard: shard.consumers.hasher, names) if names else None
            response = _present(
                await self._write(
                    request.group_id, lambda shard: shard.consumers.heartbeat(ctx, request, topics, has_fault=has_fault)
                )
            )
            self.on_heard(ctx, request.group_id, response.member_id or request.member_id)
            if (
                request.member_epoch == 0
                and (assigned := self._pending_assignment(request.group_id, "consumers")) is not None
            ):
                await assigned.wait()
                next_heartbeat = _next_heartbeat(request, response)
                later = _present(
                    await self._write(
                        request.group_id,
                        lambda shard: shard.consumers.heartbeat(ctx, next_heartbeat, has_fault=has_fault),
                    )
                )
                later.assignment = later.assignment or response.assignment
                return later
            return response
        except KafkaError as error:
            raise error_for_client(error) from error

    async def learn(
        self, group_id: str, hasher: Callable[[GroupShard], MetadataHasher], names: Collection[str]
    ) -> frozenset[str] | None:
        """Hashes a large subscription in a thread, so that the heartbeat finds the hash cached.

        Returns `names` as a set, or None if the subscription is too small to need this. Raises KafkaError.
        """
        if len(names) <= MANY_TOPICS:
            return None
        return await in_thread(partial(_learn, hasher(self.runtime.shard(self.partition_for(group_id))), names))

    def _pending_assignment(self, group_id: str, kind: str) -> Pending[None] | None:
        """Returns a Pending for the group's background assignment, or None if none is running. Raises KafkaError."""
        shard = self.runtime.shard(self.partition_for(group_id))
        pending: Pending[None] | None = getattr(shard, kind).assignments.running(group_id)
        return pending

    async def streams_group_heartbeat(
        self, ctx: RequestContext, request: StreamsGroupHeartbeatRequest
    ) -> HeartbeatResult:
        """Handles StreamsGroupHeartbeat. Raises KafkaError."""
        from pykbroker.broker.coordinator.group.streams.checks import check_heartbeat

        check_heartbeat(request)
        try:
            configured = None
            if request.topology is not None and _is_large(request.topology):
                streams = self.runtime.shard(self.partition_for(request.group_id)).streams
                configured = await in_thread(partial(streams.configured, request.group_id, request.topology))
            result = await self._write(
                request.group_id, lambda shard: shard.streams.heartbeat(ctx, request, configured)
            )
            self.on_heard(ctx, request.group_id, request.member_id)
            return _present(result)
        except KafkaError as error:
            raise error_for_client(error) from error

    def _check_consumer_heartbeat(self, request: ConsumerGroupHeartbeatRequest, version: int) -> None:
        """Validates the request. Raises KafkaError INVALID_REQUEST, UNSUPPORTED_ASSIGNOR."""
        if self._check_heartbeat is None:
            from pykbroker.broker.coordinator.group.consumer.checks import check_heartbeat
            from pykbroker.broker.coordinator.group.consumer.settings import configured_assignors

            assignors = configured_assignors(self._config.group_consumer_assignors)
            self._check_heartbeat = lambda request, version: check_heartbeat(request, version, assignors)
        self._check_heartbeat(request, version)

    # -- offsets

    def offset_commit(
        self, ctx: RequestContext, request: OffsetCommitRequest
    ) -> NowOrLater[OffsetCommitResponse]:
        """Handles OffsetCommit. The request's topics must exist and have both name and id set."""

        def commit(shard: GroupShard) -> Outcome[OffsetCommitResponse]:
            outcome = shard.commit_offsets(ctx.api_version, request)
            note_commit(ctx, request, _present(outcome.response).topics)
            return outcome

        def rejected(code: int) -> OffsetCommitResponse:
            if ctx.history is not None:
                ctx.history.on_error(ctx.api_key, code)
            return commit_error(request, code)

        return self._run_and_respond(request.group_id, commit, rejected)

    def commit_sizes(
        self, group_id: str, parts: Iterable[OffsetCommitRequest | TxnOffsetCommitRequest]
    ) -> Iterator[int]:
        """Yields the size of a commit's batch after each part is added. Raises KafkaError or ValueError."""
        shard = self.runtime.shard(self.partition_for(group_id))
        return batch_sizes(map(shard.commit_records, parts), frame_group_record)

    def offset_commit_plain(
        self, ctx: RequestContext, committer: Committer, entries: list[PartitionCommit], response: bytearray
    ) -> NowOrLater[bytearray | OffsetCommitResponse]:
        """Commits offsets that `read_plain_commit` parsed. Use this fast path only if `takes_plain_commits` is true."""
        version, history = ctx.api_version, ctx.history
        try:
            _, waiter = self.runtime.begin(
                self.partition_for(committer.group_id),
                lambda shard: shard.commit_plain_offsets(version, committer, entries),
            )
        except KafkaError as error:
            if history is not None:
                history.on_error(ctx.api_key, client_error(error.code))
            return with_error_code(response, version, client_error(error.code))
        if history is not None:
            committed = history.membership(committer.group_id, committer.member_id).committed
            for topic, index, offset, _ in entries:
                history.put(committed, (topic.name, index), offset)
        if waiter is None:
            return response
        return _when_committed(waiter, response, lambda code: with_error_code(response, version, code))

    async def offset_fetch(
        self, ctx: RequestContext, request: OffsetFetchRequestGroup, require_stable: bool
    ) -> OffsetFetchResponseGroup:
        """Fetches one group's offsets. Topics need a name and may have an id. Raises KafkaError for group errors."""
        from pykbroker.broker.coordinator.shard import Outcome

        if not require_stable:
            return self.runtime.shard(self.partition_for(request.group_id)).fetch_offsets(request, require_stable=False)
        try:
            response = await self._write(
                request.group_id, lambda shard: Outcome(shard.fetch_offsets(request, require_stable=True))
            )
            return _present(response)
        except KafkaError as error:
            if error.code in _NOT_COORDINATOR_FOR_FETCH:
                raise KafkaError(ErrorCode.NOT_COORDINATOR) from error
            raise KafkaError(client_error(error.code)) from error

    async def txn_offset_commit(
        self, ctx: RequestContext, request: TxnOffsetCommitRequest, guard: object | None
    ) -> TxnOffsetCommitResponse:
        """Handles TxnOffsetCommit. The request's topics must exist. Raises KafkaError.

        `guard` proves that the group's offsets partition is in the transaction.
        """
        try:
            response = await self._write(
                request.group_id, lambda shard: shard.commit_transactional_offsets(ctx.api_version, request, guard)
            )
        except KafkaError as error:
            raise error_for_client(error) from error
        note_commit(ctx, request, _present(response).topics, is_transactional=True)
        return _present(response)

    def write_marker(self, partition: int, marker: Marker) -> Pending[None] | None:
        """Writes a transaction marker. Returns a Pending for the commit, or None if committed. Raises KafkaError."""
        return self.runtime.begin(partition, lambda _: _marker(marker))[1]

    async def offset_delete(self, ctx: RequestContext, request: OffsetDeleteRequest) -> OffsetDeleteResponse:
        """Handles OffsetDelete. The request's topics must exist."""
        from pykbroker.protocol.messages.offset_delete import OffsetDeleteResponse

        if not request.group_id:
            return OffsetDeleteResponse(error_code=ErrorCode.INVALID_GROUP_ID)
        try:
            response = await self._write(request.group_id, lambda shard: shard.delete_offsets(request))
            return _present(response)
        except KafkaError as error:
            return OffsetDeleteResponse(error_code=client_error(error.code))

    # -- listing, describing and deleting groups

    async def list_groups(self, ctx: RequestContext, request: ListGroupsRequest) -> ListGroupsResponse:
        from pykbroker.protocol.messages.list_groups import ListGroupsResponse

        states = await _names(request.states_filter)
        types = await _names(request.types_filter)
        try:
            shards = self.runtime.shards()
        except KafkaError as error:
            return ListGroupsResponse(error_code=error.code)
        response = ListGroupsResponse()
        for shard in shards:
            for entry in shard.list_groups(states, types):
                response.groups.append(entry)
                await pause_after(len(response.groups))
        return response

    async def describe_groups(self, ctx: RequestContext, group_ids: Iterable[str]) -> list[DescribedGroup]:
        """Describes classic groups, in request order."""
        from pykbroker.protocol.messages.describe_groups import DescribedGroup

        entries: list[DescribedGroup] = []
        for group_id in group_ids:
            try:
                shard = self.runtime.shard(self.partition_for(group_id))
                entries.extend(shard.describe_groups(ctx.api_version, [group_id]))
            except KafkaError as error:
                entries.append(DescribedGroup(group_id=group_id, error_code=error.code))
            await pause_after(len(entries))
        return entries

    async def describe_consumer_groups(self, group_ids: Iterable[str]) -> list[DescribedConsumerGroup]:
        """Describes consumer groups, in request order."""
        from pykbroker.protocol.messages.consumer_group_describe import DescribedGroup

        return await self.describe_each(group_ids, lambda shard: shard.describe_consumer_group, DescribedGroup)

    async def describe_streams_groups(self, group_ids: Iterable[str]) -> list[DescribedStreamsGroup]:
        """Describes streams groups, in request order."""
        from pykbroker.protocol.messages.streams_group_describe import DescribedGroup

        return await self.describe_each(group_ids, lambda shard: shard.describe_streams_group, DescribedGroup)

    async def describe_each[T](
        self,
        group_ids: Iterable[str],
        method: Callable[[GroupShard], Callable[[str], T]],
        error_entry: Callable[..., T],
        message: Callable[[KafkaError], str | None] = _message_if_not_found,
    ) -> list[T]:
        """Describes each group with the `method` of its shard."""
        entries: list[T] = []
        for group_id in group_ids:
            await pause_after(len(entries) + 1)
            if not group_id:
                entries.append(error_entry(error_code=ErrorCode.INVALID_GROUP_ID))
                continue
            try:
                entries.append(method(self.runtime.shard(self.partition_for(group_id)))(group_id))
            except KafkaError as error:
                code = client_error(error.code)
                entries.append(error_entry(group_id=group_id, error_code=code, error_message=message(error)))
        return entries

    async def delete_groups(self, ctx: RequestContext, group_ids: Iterable[str]) -> list[DeletableGroupResult]:
        """Deletes groups, with one operation per offsets partition. `group_ids` must be distinct."""
        from pykbroker.protocol.messages.delete_groups import DeletableGroupResult

        by_partition: dict[int, list[str]] = {}
        for group_id in group_ids:
            by_partition.setdefault(self.partition_for(group_id), []).append(group_id)
        entries: list[DeletableGroupResult] = []
        for partition, ids in by_partition.items():
            try:
                deleted = await self.runtime.write(partition, _deletion(ids))
                entries.extend(_present(deleted))
            except KafkaError as error:
                code = client_error(error.code)
                entries.extend(DeletableGroupResult(group_id=group_id, error_code=code) for group_id in ids)
        return entries


def _new_shard(
    config: BrokerConfig,
    clock: Clock,
    image: Callable[[], MetadataImage] | None,
    current: Callable[[], BrokerConfig] | None,
    authorizer: StandardAuthorizer | None,
    restored_ms: Callable[[], int | None],
) -> GroupShard:
    """Creates a shard. Imports its module lazily, so that a broker without groups starts faster."""
    from pykbroker.broker.coordinator.group.group_shard import GroupShard
    from pykbroker.broker.metadata.image import MetadataImage

    image = image or MetadataImage.empty
    return GroupShard(config, clock, image=image, current=current, authorizer=authorizer, restored_ms=restored_ms)


def _learn(hasher: MetadataHasher, names: Collection[str]) -> frozenset[str]:
    from pykbroker.broker.coordinator.group.modern.member import prepared

    topics = prepared(names)
    hasher.group_hash(topics)
    return topics


def _is_large(topology: Topology) -> bool:
    """Returns whether configuring the topology's topics would take more than a few milliseconds."""
    from pykbroker.broker.coordinator.group.streams.topology import sizes

    return len(topology.subtopologies) > MANY_SUBTOPOLOGIES or any(size > MANY_TOPICS for size in sizes(topology))


def _next_heartbeat(
    request: ConsumerGroupHeartbeatRequest, response: ConsumerGroupHeartbeatResponse
) -> ConsumerGroupHeartbeatRequest:
    """Builds the heartbeat that the member would send after joining, while it owns no partitions."""
    from pykbroker.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest

    return ConsumerGroupHeartbeatRequest(
        group_id=request.group_id,
        member_id=response.member_id or "",
        member_epoch=response.member_epoch,
        instance_id=request.instance_id,
        topic_partitions=[],
    )


def _marker(marker: Marker) -> Outcome[None]:
    from pykbroker.broker.coordinator.shard import Outcome

    out: Outcome[None] = Outcome()
    out.marker = marker
    return out


def _deletion(group_ids: list[str]) -> Callable[[GroupShard], Outcome[list[DeletableGroupResult]]]:
    return lambda shard: shard.delete_groups(group_ids)


def _present[T](response: T | None) -> T:
    if response is None:
        raise RuntimeError("an operation of the group coordinator gave no response")
    return response


async def _when_committed[T, U](waiter: Pending[None], response: T, rejected: Callable[[int], U]) -> T | U:
    try:
        await waiter.wait()
    except KafkaError as error:
        return rejected(client_error(error.code))
    return response


async def _names(wanted: list[str]) -> frozenset[str]:
    """Normalizes the names in a ListGroups filter to lower case."""
    return await compute(lambda: frozenset(name.strip().lower() for name in wanted), len(wanted))
