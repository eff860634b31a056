"""Sets offsets and deletes groups. The coordinator gets Kafka's own requests, and so has the last word."""

import time
from typing import Any, NamedTuple

from pykbroker.admin.local_broker import LocalBroker, probe
from pykbroker.coordinator.group.group_types import SHARE
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.pending import give_way
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages import alter_share_group_offsets as share
from pykbroker.protocol.messages import offset_commit as commit
from pykbroker.protocol.messages.delete_groups import DeleteGroupsRequest
from pykbroker.replica.list_offsets import CONSUMER, offset_for
from pykbroker.serde import position as moments
from pykbroker.text import words
from pykbroker.web.api.endpoint import Site, endpoint
from pykbroker.web.api.flow.group import Group
from pykbroker.web.api.flow.group_state import Offsets
from pykbroker.web.api.flow.sampling import Flow
from pykbroker.web.api.flow.topic import Partition
from pykbroker.web.api.groups.detail import find

Partitions = dict[tuple[str, int], Partition]
_COMMIT_BY_NAME = 9  # later versions of OffsetCommit take topic ids
_MOST_PARTITIONS = 2000


class OffsetMove(NamedTuple):
    """`again`, `skipped`: numbers of records. A partition without an offset counts from its start."""

    topic: str
    partition: int
    old: int | None
    new: int
    again: int
    skipped: int


class OffsetPlan(NamedTuple):
    """`offsets`: by topic and partition, as POST /api/groups/offsets takes them."""

    moves: list[OffsetMove]
    offsets: Offsets


@probe
async def offsets_at(inside: LocalBroker, partitions: list[tuple[str, int]], timestamp: int) -> list[int]:
    """-1 where no record is that new."""
    found = []
    for key in partitions:
        one = inside.broker.replicas.partition(TopicPartition(*key))
        found.append(offset_for(one, timestamp, isolation_level=0, replica_id=CONSUMER, current_leader_epoch=-1).offset)
        await give_way()
    return found


@probe
async def commit_offsets(inside: LocalBroker, name: str, offsets: Offsets) -> None:
    request = commit.OffsetCommitRequest(group_id=name)
    for topic, wanted in offsets.items():
        rows = [commit.OffsetCommitRequestPartition(partition_index=n, committed_offset=at) for n, at in wanted.items()]
        request.topics.append(commit.OffsetCommitRequestTopic(name=topic, partitions=rows))
    answer = await inside.client.ask(request, _COMMIT_BY_NAME)
    _check(*(row for topic in answer.topics for row in topic.partitions))


@probe
async def alter_share_offsets(inside: LocalBroker, name: str, offsets: Offsets) -> None:
    request, row_of = share.AlterShareGroupOffsetsRequest(group_id=name), share.AlterShareGroupOffsetsRequestPartition
    for topic, wanted in offsets.items():
        rows = [row_of(partition_index=number, start_offset=at) for number, at in wanted.items()]
        request.topics.append(share.AlterShareGroupOffsetsRequestTopic(topic_name=topic, partitions=rows))
    answer = await inside.client.ask(request)
    _check(answer, *(row for topic in answer.responses for row in topic.partitions))


@probe
async def delete(inside: LocalBroker, name: str) -> None:
    _check(*(await inside.client.ask(DeleteGroupsRequest(groups_names=[name]))).results)


def _check(*rows: Any) -> None:
    for row in rows:
        if row.error_code:
            code = ErrorCode(row.error_code)
            raise KafkaError(code, getattr(row, "error_message", None) or f"The coordinator answered {code.name}.")


async def _stopped(site: Site, name: str, deed: str) -> tuple[Group, int]:
    """The group and its coordinator."""
    group = await find(site, name, fresh=True)
    if group.coordinator is None:
        raise LookupError(
            f"The coordinator of {words.name(name)} does not serve. Try again when another has taken over."
        )
    if members := group.state.members:
        raise LookupError(
            f"Group {words.name(name)} has {words.count(len(members), 'active member')}, and Kafka {deed} only while "
            f"it has none. Stop {words.names(one.client or one.host for one in members)} first."
        )
    return group, group.coordinator


async def _partitions(site: Site, wanted: dict[str, list[int] | None]) -> Partitions:
    """None stands for all partitions of a topic."""
    topics, found = (await site.part(Flow).picture()).topics, {}
    for name, numbers in wanted.items():
        if name not in topics:
            raise LookupError(f"There is no topic {name!r}.")
        known = topics[name].partitions
        for number in range(len(known)) if numbers is None else numbers:
            if not 0 <= number < len(known):
                raise LookupError(f"Topic {name} has no partition {number}: its last is {len(known) - 1}.")
            if known[number].leader is None:
                raise LookupError(f"Partition {name}-{number} has no leader on the brokers that serve.")
            found[name, number] = known[number]
        if len(found) > _MOST_PARTITIONS:
            raise ValueError(f"At most {_MOST_PARTITIONS:,} partitions can be set at once: name a topic or partition.")
    if not found:
        raise ValueError("There is no offset to set: name a topic.")
    return found


async def _targets(site: Site, partitions: Partitions, to: moments.Position) -> dict[tuple[str, int], int]:
    if to.kind != "time":
        return {key: to.within(one.start, one.end) for key, one in partitions.items()}
    targets = {key: one.end for key, one in partitions.items()}
    led = {number: [key for key, one in partitions.items() if one.leader == number] for number in site.brokers.ids}
    for leader, keys in led.items():
        found = await site.brokers.ask(leader, offsets_at, keys, to.number) if keys else []
        targets |= {key: offset for key, offset in zip(keys, found, strict=True) if offset >= 0}
    return targets


@endpoint("GET", "/api/groups/plan")
async def plan_offsets(
    site: Site,
    name: str,
    to: str,
    topic: str = "",
    partition: int | None = None,
    utc_offset: int = 0,
    utc_offset_changes: moments.OffsetChanges = (),
) -> OffsetPlan:
    """What a group would read again or skip if its offsets were set, in one topic or all that it reads.

    `to`: start, end, an offset (1200), the last records of each partition (-10), an age (5m), a time (14:00) or a date.
    `utc_offset`: of that time, in seconds east of UTC. For a zone with daylight saving time, `utc_offset_changes` lists
    pairs of a time in seconds since 1970 and the UTC offset from then on."""
    position = moments.parse(to, time.time(), utc_offset, utc_offset_changes)
    group = await find(site, name, fresh=True)
    topics = [topic.strip()] if topic.strip() else list(group.rates)
    partitions = await _partitions(site, dict.fromkeys(topics, None if partition is None else [partition]))
    plan = OffsetPlan([], {})
    for (topic_name, number), new in (await _targets(site, partitions, position)).items():
        one, old = partitions[topic_name, number], group.state.offsets.get(topic_name, {}).get(number)
        forward = new - min(max(old or 0, one.start), one.end)
        plan.moves.append(OffsetMove(topic_name, number, old, new, max(-forward, 0), max(forward, 0)))
        plan.offsets.setdefault(topic_name, {})[number] = new
    return plan


@endpoint("POST", "/api/groups/offsets")
async def set_offsets(site: Site, name: str, offsets: Offsets) -> None:
    """Sets the offsets of a group without members, by topic and partition. GET /api/groups/plan works them out."""
    if any(offset < 0 for rows in offsets.values() for offset in rows.values()):
        raise ValueError("An offset is 0 or more.")
    group, coordinator = await _stopped(site, name, "sets a group's offsets")
    await _partitions(site, {topic: list(rows) for topic, rows in offsets.items()})
    await site.brokers.ask(
        coordinator, alter_share_offsets if group.state.type == SHARE else commit_offsets, name, offsets
    )
    group.offsets_were_set()
    await site.part(Flow).picture(fresh=True)


@endpoint("POST", "/api/groups/delete")
async def delete_group(site: Site, name: str) -> None:
    """Deletes a group without members, and its offsets."""
    _, coordinator = await _stopped(site, name, "deletes a group")
    await site.brokers.ask(coordinator, delete, name)
    await site.part(Flow).picture(fresh=True)
