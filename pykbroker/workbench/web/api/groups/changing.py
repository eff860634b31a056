"""Changes offsets and deletes groups. It sends ordinary Kafka requests, so the coordinator validates each change."""

import time
from collections.abc import Mapping
from typing import NamedTuple

from pykbroker.broker.coordinator.group.group_types import SHARE
from pykbroker.broker.pending import give_way
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages import delete_share_group_offsets, offset_delete
from pykbroker.protocol.messages.delete_groups import DeleteGroupsRequest
from pykbroker.text import words
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.records.group_offsets import (
    LogRange,
    Offsets,
    check_codes,
    require_no_assigned,
    require_no_members,
    store_offsets,
    target_offsets,
)
from pykbroker.workbench.admin.records.group_progress import count_ranges, progress_of
from pykbroker.workbench.admin.records.reader import PartitionReader
from pykbroker.workbench.admin.records.scanner import Scanner
from pykbroker.workbench.serde import position as moments
from pykbroker.workbench.state.model import READ_COMMITTED
from pykbroker.workbench.state.previews import MoveBasis, outdated_move
from pykbroker.workbench.state.progress import Change, Effect, Progress, finished_warnings
from pykbroker.workbench.state.shift import Shift, Shifted, reset_warnings, shift_warnings
from pykbroker.workbench.web.api.endpoint import endpoint
from pykbroker.workbench.web.api.flow.group import Group
from pykbroker.workbench.web.api.flow.sampling import Flow
from pykbroker.workbench.web.api.flow.topic import Partition
from pykbroker.workbench.web.api.groups.detail import find

Partitions = dict[tuple[str, int], Partition]
_MAX_PARTITIONS = 2000


class OffsetMove(NamedTuple):
    """A planned offset change. `again` and `skipped` count the records that would be reread or skipped.
    A partition without a committed offset counts from its start. Unless `is_exact`, they are upper bounds.
    They include aborted records, except in a share group with read_committed. For other types of group,
    `if_committed` has the numbers for a consumer with read_committed, if they differ.
    """

    topic: str
    partition: int
    old: int | None
    new: int
    again: int
    skipped: int
    is_exact: bool
    basis: MoveBasis
    if_committed: Effect | None = None


class OffsetPlan(NamedTuple):
    """`offsets`: by topic and partition, as POST /api/groups/offsets takes them. `warnings` are about the target."""

    moves: list[OffsetMove]
    offsets: Offsets
    warnings: list[str]


@broker_call
async def shifted_offset(
    local: LocalBroker, topic: str, number: int, committed: int, count: int, skips_aborted: bool
) -> Shifted:
    """Returns the offset that is `count` records from `committed`, in a partition that this broker leads."""
    partition = local.broker.replicas.partition(TopicPartition(topic, number))
    partition.check_leader()
    log = partition.log
    stable = log.last_stable_offset if skips_aborted else log.high_watermark
    shift = Shift(committed, count, log.log_start_offset, stable, log.high_watermark)
    while window := shift.window:
        reader, offsets = PartitionReader(log, Scanner(window.start, window.stop)), []
        while not reader.scanner.is_done:
            offsets += [offset for offset, *_ in await reader.read_all(skips_aborted=skips_aborted)]
            await give_way()
        shift.take(offsets)
    return shift.finish()


@broker_call
async def delete(local: LocalBroker, name: str) -> None:
    check_codes(*(await local.client.ask(DeleteGroupsRequest(groups_names=[name]))).results)


@broker_call
async def delete_committed_offsets(local: LocalBroker, name: str, topic: str, numbers: list[int]) -> None:
    partitions = list(map(offset_delete.OffsetDeleteRequestPartition, numbers))
    request = offset_delete.OffsetDeleteRequest(name, [offset_delete.OffsetDeleteRequestTopic(topic, partitions)])
    response = await local.client.ask(request)
    entries = [entry for result in response.topics for entry in result.partitions]
    if any(entry.error_code == ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC for entry in entries):
        raise LookupError(f"A member of {words.name(name)} subscribes to {topic}. Stop it first.")
    check_codes(response, *entries)


@broker_call
async def delete_share_offsets(local: LocalBroker, name: str, topic: str) -> None:
    topics = [delete_share_group_offsets.DeleteShareGroupOffsetsRequestTopic(topic)]
    response = await local.client.ask(delete_share_group_offsets.DeleteShareGroupOffsetsRequest(name, topics))
    check_codes(response, *response.responses)


async def _coordinated(cluster: Cluster, name: str) -> tuple[Group, int]:
    """Returns the group and its coordinator's id. Raises LookupError if it has no coordinator."""
    group = await find(cluster, name, fresh=True)
    if group.coordinator is None:
        raise LookupError(
            f"The coordinator of {words.name(name)} is not available. Try again when another broker has taken over."
        )
    return group, group.coordinator


async def _partitions(cluster: Cluster, wanted: Mapping[str, list[int] | None]) -> Partitions:
    """Looks up the wanted partitions, and checks that each has a leader. None means all partitions of a topic."""
    topics, found = (await cluster.part(Flow).picture()).topics, {}
    for name, numbers in wanted.items():
        if name not in topics:
            raise LookupError(f"There is no topic {name!r}.")
        known = topics[name].partitions
        for number in range(len(known)) if numbers is None else numbers:
            if not 0 <= number < len(known):
                raise LookupError(f"Topic {name} has no partition {number}: its last partition is {len(known) - 1}.")
            if known[number].leader is None:
                where = "this node. Use `pykbroker groups reset`" if cluster.other_brokers else "the running brokers"
                raise LookupError(f"Partition {name}-{number} has no leader on {where}.")
            found[name, number] = known[number]
        if len(found) > _MAX_PARTITIONS:
            raise ValueError(f"At most {_MAX_PARTITIONS:,} partitions can be set at once: name a topic or partition.")
    if not found:
        raise ValueError("There is no offset to set: name a topic.")
    return found


async def _chosen(cluster: Cluster, group: Group, topic: str, partition: int | None) -> Partitions:
    topics = [topic.strip()] if topic.strip() else list(group.rates)
    return await _partitions(cluster, dict.fromkeys(topics, None if partition is None else [partition]))


class _Standing(NamedTuple):
    """Where a group is in one partition."""

    leader: int
    basis: MoveBasis
    progress: Progress


async def _standings(cluster: Cluster, group: Group, partitions: Partitions) -> dict[TopicPartition, _Standing]:
    """Copies what a plan needs from the sample, which changes while the plan is made."""
    topics = (await cluster.part(Flow).picture()).topics
    sampled = {key: (topics[key[0]].id, partition.leader, partition.last) for key, partition in partitions.items()}
    progress = await progress_of(cluster, group.state, list(partitions))
    standings = {}
    for key, (topic_id, leader, last) in sampled.items():
        if not (own := progress[key]).is_known:
            raise LookupError(
                f"The page cannot reach the share coordinator for {TopicPartition(*key)}. Try again, or use "
                "`pykbroker groups reset` if that broker was started separately."
            )
        assert leader is not None
        basis = MoveBasis(topic_id, last.start, last.end, own.offset, own.finished_offsets)
        standings[TopicPartition(*key)] = _Standing(leader, basis, own)
    return standings


async def _add_moves(
    cluster: Cluster,
    plan: OffsetPlan,
    group: Group,
    standings: dict[TopicPartition, _Standing],
    moves: Mapping[TopicPartition, tuple[int, int]],
) -> None:
    """Adds the moves to a plan that has its `offsets`. `moves` has each new offset with Shifted.records, or 0."""
    changed = {key: standings[key].progress for key in moves if key.partition in plan.offsets.get(key.topic, ())}
    changes = dict.fromkeys(moves, Change([], []))
    changes |= {key: own.changed_by(moves[key][0]) for key, own in changed.items()}
    counted = await count_ranges(cluster, {key: change.ranges for key, change in changes.items()})
    for key, (new, shifted) in moves.items():
        (again, skipped, is_exact), if_committed = changes[key].preview(counted[key], group.state.isolation, shifted)
        basis = standings[key].basis
        plan.moves.append(OffsetMove(*key, basis.offset, new, again, skipped, is_exact, basis, if_committed))
    plan.warnings.extend(finished_warnings((moves[key][0], own) for key, own in changed.items()))


@endpoint("GET", "/api/groups/plan")
async def plan_offsets(
    cluster: Cluster,
    name: str,
    to: str,
    topic: str = "",
    partition: int | None = None,
    utc_offset: int = 0,
    utc_offset_changes: moments.OffsetChanges = (),
) -> OffsetPlan:
    """Previews an offset reset: returns what the group would reread or skip, in one topic or in all of its topics.

    `to`: start, end, an offset (1200), the last records of each partition (-10), an age (5m), a time (14:00) or a date.
    `utc_offset`: the zone of that time, in seconds east of UTC. For a zone with daylight saving time,
    `utc_offset_changes` lists pairs of a time in seconds since 1970 and the UTC offset from then on.
    """
    plan = OffsetPlan([], {}, [])
    position = moments.parse(to, time.time(), utc_offset, utc_offset_changes, plan.warnings.append)
    group = await find(cluster, name, fresh=True)
    standings = await _standings(cluster, group, await _chosen(cluster, group, topic, partition))
    logs = {key: LogRange(own.leader, own.basis.start, own.basis.end) for key, own in standings.items()}
    targets = await target_offsets(cluster, logs, position)
    for key, new in targets.items():
        plan.offsets.setdefault(key.topic, {})[key.partition] = new
    plan.warnings.extend(reset_warnings(position, targets, {key: own.basis.end for key, own in standings.items()}))
    await _add_moves(cluster, plan, group, standings, {key: (new, 0) for key, new in targets.items()})
    return plan


@endpoint("GET", "/api/groups/plan_shift")
async def plan_shift(cluster: Cluster, name: str, by: int, topic: str = "", partition: int | None = None) -> OffsetPlan:
    """Previews a shift of a group's offsets by `by` records: forward, or back if it is negative.

    Transaction markers and the gaps of compaction do not count. Aborted records do, except in a share group with
    read_committed. Partitions without an offset stay.
    """
    if not by:
        raise ValueError("`by` must not be 0: give 1 to skip a record, or -1 to read one again.")
    group, plan = await find(cluster, name, fresh=True), OffsetPlan([], {}, [])
    results, without_offset = {}, []
    standings = await _standings(cluster, group, await _chosen(cluster, group, topic, partition))
    skips_aborted = group.state.isolation == READ_COMMITTED
    for key, (leader, basis, _) in standings.items():
        if (old := basis.offset) is None:
            without_offset.append(key)
            continue
        new, _, _ = results[key] = await cluster.brokers.call(leader, shifted_offset, *key, old, by, skips_aborted)
        if new != old:
            plan.offsets.setdefault(key.topic, {})[key.partition] = new
    plan.warnings.extend(shift_warnings(by, results, without_offset))
    await _add_moves(cluster, plan, group, standings, {key: (own.offset, own.records) for key, own in results.items()})
    return plan


@endpoint("POST", "/api/groups/offsets")
async def set_offsets(cluster: Cluster, name: str, offsets: Offsets, shown: tuple[OffsetMove, ...] = ()) -> None:
    """Sets the offsets of a group without members, by topic and partition. GET /api/groups/plan computes them.

    `shown` has the moves of that plan. Nothing is set if the facts behind them have changed since.
    """
    if any(offset < 0 for rows in offsets.values() for offset in rows.values()):
        raise ValueError("The offset must be 0 or more.")
    keys = [TopicPartition(topic, number) for topic, rows in offsets.items() for number in rows]
    await require_no_assigned(cluster, name, keys)
    group, coordinator = await _coordinated(cluster, name)
    require_no_members(group.state)
    await _partitions(cluster, {topic: list(rows) for topic, rows in offsets.items()})
    if shown:
        numbers: dict[str, list[int]] = {}
        for move in shown:
            numbers.setdefault(move.topic, []).append(move.partition)
        standings = await _standings(cluster, group, await _partitions(cluster, numbers))
        for move in shown:
            key = TopicPartition(move.topic, move.partition)
            if change := outdated_move(name, key, move.new, move.basis, standings[key].basis):
                raise LookupError(f"Nothing was changed, because {change}. Check the new preview, then confirm.")
    await store_offsets(cluster, coordinator, group.state, offsets)
    group.offsets_were_set()
    await cluster.part(Flow).picture(fresh=True)


@endpoint("POST", "/api/groups/delete")
async def delete_group(cluster: Cluster, name: str) -> None:
    """Deletes a group without members, and its offsets."""
    await require_no_assigned(cluster, name)
    group, coordinator = await _coordinated(cluster, name)
    require_no_members(group.state, "deletes a group")
    await cluster.brokers.call(coordinator, delete, name)
    await cluster.part(Flow).picture(fresh=True)


@endpoint("POST", "/api/groups/delete_offsets")
async def delete_topic_offsets(cluster: Cluster, name: str, topic: str) -> None:
    """Deletes a group's offsets for one topic. No member may subscribe to it, and a share group may have no members."""
    group, coordinator = await _coordinated(cluster, name)
    if not (numbers := list(group.state.offsets.get(topic, ()))):
        raise LookupError(f"Group {words.name(name)} has no offsets for {words.name(topic)}.")
    if group.state.type == SHARE:
        require_no_members(group.state, "deletes a share group's offsets")
        await cluster.brokers.call(coordinator, delete_share_offsets, name, topic)
    else:
        await require_no_assigned(cluster, name, [TopicPartition(topic, number) for number in numbers])
        await cluster.brokers.call(coordinator, delete_committed_offsets, name, topic, numbers)
    await cluster.part(Flow).picture(fresh=True)
