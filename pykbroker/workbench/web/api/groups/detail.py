"""One group: members, offsets, lag over time."""

from heapq import nlargest
from math import ceil
from typing import NamedTuple

from pykbroker.ids import TopicPartition
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.groups import no_such_group
from pykbroker.workbench.admin.records.group_progress import progress_of
from pykbroker.workbench.state import model
from pykbroker.workbench.state.model import Subtopology
from pykbroker.workbench.web.api.endpoint import endpoint
from pykbroker.workbench.web.api.flow.group import HISTORY, Group
from pykbroker.workbench.web.api.flow.sampling import Flow
from pykbroker.workbench.web.api.groups.listing import GroupSummary, summary_of
from pykbroker.workbench.web.api.listing import page_of

_MAX_LINES = 12
_MAX_POINTS = 180
_MAX_MEMBERS = 200
_MAX_TOPICS = 20  # per member


class Member(NamedTuple):
    """`partitions`: by topic. `tasks`, in a streams group: active, standby and warmup."""

    id: str
    client: str
    host: str
    partitions: dict[str, list[int]]
    tasks: dict[str, list[str]]


class GroupPartition(NamedTuple):
    """`offset`: the committed one, or the first that a share group has not finished.

    `start` and `end` are null without a leader. `unread`: the records among the `lag` offsets.
    """

    topic: str
    partition: int
    start: int | None
    offset: int | None
    end: int | None
    lag: int | None
    clients: list[str]
    unread: model.Count | None


class LagLine(NamedTuple):
    """A partition's lag history. `lags` has the highest lag of each time step, oldest first."""

    topic: str
    partition: int
    lags: list[int | None]


class GroupDetail(NamedTuple):
    """A group. `members`: at most 200, idle ones first, each with at most 20 topics. `total`: number of partitions.
    `missing`: subscribed topics that do not exist. `deleted`: records that were deleted before the group read them.
    `lines`: up to 15 minutes of lag for the 12 listed partitions with most lag, one value every `step` seconds.
    """

    summary: GroupSummary
    coordinator: int | None
    protocol: str
    epoch: int
    assignor: str | None
    members: list[Member]
    topology: list[Subtopology]
    missing: list[str]
    deleted: int
    total: int
    partitions: list[GroupPartition]
    step: int
    lines: list[LagLine]


async def find(cluster: Cluster, name: str, *, fresh: bool = False) -> Group:
    if (found := (await cluster.part(Flow).picture(fresh=fresh)).groups.get(name)) is None:
        raise await no_such_group(cluster, name)
    return found


def _member(member: model.Member) -> Member:
    partitions: dict[str, list[int]] = {}
    for topic, number in sorted(member.partitions):
        partitions.setdefault(topic, []).append(number)
    listed = dict(list(partitions.items())[:_MAX_TOPICS])
    return Member(member.id, member.client, member.host, listed, dict(member.tasks))


def _row(group: Group, topic: str, number: int, offset: int | None) -> GroupPartition:
    position, partition = group.positions[topic, number], TopicPartition(topic, number)
    start, end = (None, None) if (offsets := position.partition.offsets) is None else (offsets.start, offsets.end)
    clients = [member.client for member in group.state.members if partition in member.partitions]
    return GroupPartition(topic, number, start, offset, end, position.lag, sorted(clients), position.unread)


def _history(group: Group, keys: list[tuple[str, int]]) -> tuple[int, list[LagLine]]:
    first = max(group.first_seen, group.seen - HISTORY)
    step = max(ceil(round(group.seen - first) / _MAX_POINTS), 1)
    # Align the steps to a fixed grid, so that the chart keeps its shape between responses.
    times = range(int(first // step) * step, int(group.seen) + 1, step)
    lines = []
    for key in sorted(nlargest(_MAX_LINES, keys, key=lambda key: group.positions[key].lag or 0)):
        highs = [max(group.positions[key].lags.between(time, time + step), default=-1) for time in times]
        lines.append(LagLine(*key, [None if lag < 0 else lag for lag in highs]))
    return step, lines


@endpoint("GET", "/api/groups/detail")
async def group_detail(cluster: Cluster, name: str, skip: int = 0, limit: int = 100) -> GroupDetail:
    """Returns a group's members, offsets and lag history. `skip` and `limit` page through its partitions."""
    group = await find(cluster, name)
    progress = await progress_of(cluster, group.state, list(group.positions))
    offsets = {key: at.offset for key, at in progress.items()}
    state, keys = group.state, list(group.positions)[page_of(skip, limit)]
    members = sorted(state.members, key=lambda member: (bool(member.partitions), member.client, member.id))[
        :_MAX_MEMBERS
    ]
    return GroupDetail(
        summary_of(group),
        group.coordinator,
        state.protocol,
        state.epoch,
        state.assignor,
        [_member(member) for member in members],
        list(state.topology),
        group.missing,
        sum(
            max(at.partition.last.start - offset, 0)
            for key, at in group.positions.items()
            if (offset := offsets.get(key)) is not None
        ),
        len(group.positions),
        [_row(group, *key, offsets.get(key)) for key in keys],
        *_history(group, keys),
    )
