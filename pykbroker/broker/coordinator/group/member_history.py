"""Records in a connection's history what its client does in groups. Each function ignores a request without one."""

from collections.abc import Iterable
from itertools import islice
from typing import TYPE_CHECKING, Any

from pykbroker.broker.request import RequestContext
from pykbroker.events.history import MAX_ENTRIES, MAX_ID_LENGTH, MAX_MEMBERS, MAX_PROTOCOL_BYTES

if TYPE_CHECKING:
    from pykbroker.protocol.messages.join_group import JoinGroupRequest
    from pykbroker.protocol.messages.leave_group import MemberIdentity
    from pykbroker.protocol.messages.offset_fetch import OffsetFetchResponseGroup
    from pykbroker.protocol.messages.sync_group import SyncGroupRequest, SyncGroupResponse

_MAX_TOPICS = 200


def note_join(ctx: RequestContext, request: JoinGroupRequest, member_id: str) -> None:
    if ctx.history is None:
        return
    membership = ctx.history.membership(request.group_id, member_id)
    membership.on_join(ctx.received_at)
    is_consumer = request.protocol_type == "consumer" and request.protocols
    membership.subscription = _small(request.protocols[0].metadata) if is_consumer else None


def note_sync(ctx: RequestContext, request: SyncGroupRequest, response: SyncGroupResponse, now: float) -> None:
    if ctx.history is not None and not response.error_code:
        membership = ctx.history.membership(request.group_id, request.member_id)
        membership.on_assignment(None if membership.subscription is None else _small(response.assignment), now)


def _small(encoded: bytes) -> bytes | None:
    return bytes(encoded) if len(encoded) <= MAX_PROTOCOL_BYTES else None


def note_leave(ctx: RequestContext, group: str, members: list[MemberIdentity]) -> None:
    """Ignores a tool that removes other members, which names them by their instance ids or names several."""
    if ctx.history is not None and len(members) == 1 and members[0].member_id:
        ctx.history.membership(group, members[0].member_id).left_at = ctx.received_at


def note_heartbeat(ctx: RequestContext, request: Any, response: Any, now: float) -> None:
    """Records the heartbeat of a consumer group, a share group or a streams group."""
    if ctx.history is None or response.error_code:
        return
    membership = ctx.history.membership(request.group_id, response.member_id or request.member_id)
    if request.member_epoch < 0:
        membership.left_at = now
        return
    if request.member_epoch == 0:
        membership.on_join(ctx.received_at)
    if (names := getattr(request, "subscribed_topic_names", None)) is not None:
        is_small = len(names) <= _MAX_TOPICS and all(len(name) <= MAX_ID_LENGTH for name in names)
        membership.subscription = tuple(names) if is_small else None
    if (pattern := getattr(request, "subscribed_topic_regex", None)) is not None:
        membership.pattern = pattern[:MAX_ID_LENGTH]
    if getattr(response, "active_tasks", None):
        membership.on_assignment(None, now)
    elif (assignment := getattr(response, "assignment", None)) is not None:
        partitions = {entry.topic_id: entry.partitions for entry in assignment.topic_partitions}
        if partitions != membership.assignment:  # a response may repeat the assignment
            membership.on_assignment(partitions if sum(map(len, partitions.values())) <= MAX_ENTRIES else None, now)


def note_offset_fetch(ctx: RequestContext, group: str, response: OffsetFetchResponseGroup) -> None:
    if ctx.history is None or not response.topics:
        return
    stored = ctx.history.membership(group).stored
    entries = ((topic.name, entry) for topic in response.topics for entry in topic.partitions)
    for topic, entry in islice(entries, MAX_ENTRIES):
        if not entry.error_code and (partition := (topic, entry.partition_index)) not in stored:
            ctx.history.put(stored, partition, (entry.committed_offset, ctx.received_at))


def note_commit(ctx: RequestContext, request: Any, results: Iterable[Any], *, is_transactional: bool = False) -> None:
    """Records the offsets of an OffsetCommit or a TxnOffsetCommit. `results` has the topics of the response."""
    if ctx.history is None:
        return
    membership = ctx.history.membership(request.group_id, "" if is_transactional else request.member_id)
    if is_transactional:
        membership.is_transactional = True
        if 0 < len(request.member_id) <= MAX_ID_LENGTH and request.member_id not in membership.sent_for:
            membership.sent_for = (*membership.sent_for, request.member_id)[-MAX_MEMBERS:]
        ctx.history.on_transaction(request.transactional_id)
    for topic, result in zip(request.topics, results, strict=True):
        for partition, entry in zip(topic.partitions, result.partitions, strict=True):
            if entry.error_code:
                ctx.history.on_error(ctx.api_key, entry.error_code, topic.name)
            else:
                name = topic.name, partition.partition_index
                ctx.history.put(membership.committed, name, partition.committed_offset)
