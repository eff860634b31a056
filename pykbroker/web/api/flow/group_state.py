"""A group of any kind as its coordinator has it."""

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.coordinator.group.classic.group import ClassicGroup
from pykbroker.coordinator.group.consumer.group import ConsumerGroup
from pykbroker.coordinator.group.group_types import STREAMS
from pykbroker.state.groups import GroupView

if TYPE_CHECKING:
    from pykbroker.coordinator.group.streams.group import StreamsGroup

Offsets = dict[str, dict[int, int]]


class Member(NamedTuple):
    """`partitions`: by topic. `tasks`, in a streams group: active, standby and warmup."""

    id: str
    client: str
    host: str
    partitions: dict[str, list[int]]
    tasks: dict[str, list[str]]


class Subtopology(NamedTuple):
    """The topics of one part of a Kafka Streams application. Clients do not name their output topics."""

    id: str
    sources: list[str]
    repartition_sinks: list[str]
    changelogs: list[str]


class GroupState(NamedTuple):
    """`protocol`: consumer, or another such as connect. Only share groups have `lags` that offsets do not tell."""

    type: str
    protocol: str
    state: str
    epoch: int
    assignor: str | None
    members: list[Member]
    subscribed: list[str]
    topology: list[Subtopology]
    offsets: Offsets
    lags: Offsets


def state_of(view: GroupView) -> GroupState:
    """Without the offsets of a share group, which other coordinators keep."""
    group = view.group
    subscribed = {topic for one in view.members for topic in one.topics}
    members = [Member(one.id, one.client, one.host, _by_topic(one.partitions), {}) for one in view.members]
    protocol, assignor, topology = "consumer", None, []
    if isinstance(group, ClassicGroup):
        protocol, assignor = group.protocol_type or protocol, group.protocol_name
    elif isinstance(group, ConsumerGroup):
        assignor = group.preferred_assignor([one for _, one in group.members.items()])
    elif group.group_type == STREAMS:
        topology = _topology(group)
        members = [_with_tasks(one, group, topology) for one in members]
        subscribed = {topic for part in topology for topic in part.sources if members}
    subscribed.update(topic for one in members for topic in one.partitions)
    offsets: Offsets = {}
    for (topic, number), offset in view.committed.items():
        if offset >= 0:
            offsets.setdefault(topic, {})[number] = offset
    epoch = group.generation_id if isinstance(group, ClassicGroup) else group.epochs.group
    return GroupState(
        group.group_type, protocol, group.state, epoch, assignor, members, sorted(subscribed), topology, offsets, {}
    )


def _by_topic(partitions: Iterable[tuple[str, int]]) -> dict[str, list[int]]:
    found: dict[str, list[int]] = {}
    for topic, number in sorted(partitions):
        found.setdefault(topic, []).append(number)
    return found


def _topology(group: "StreamsGroup") -> list[Subtopology]:
    parts = group.topology.subtopologies if group.topology else {}
    return [
        Subtopology(key, part.inputs, list(part.repartition_sinks), [one.name for one in part.changelogs])
        for key, part in sorted(parts.items())
    ]


def _with_tasks(member: Member, group: "StreamsGroup", topology: list[Subtopology]) -> Member:
    held = group.member(member.id).held
    read = [(topic, number) for part in topology for topic in part.sources for number in held.active.get(part.id, ())]
    tasks = {"active": _named(held.active), "standby": _named(held.standby), "warmup": _named(held.warmup)}
    return member._replace(partitions=_by_topic(read), tasks=tasks)


def _named(tasks: Mapping[str, Iterable[int]]) -> list[str]:
    return [f"{key}_{number}" for key in sorted(tasks) for number in sorted(tasks[key])]
