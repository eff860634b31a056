"""Describes the group, topic or client that has a given name, for `pykbroker why NAME`."""

from collections.abc import Iterator, Mapping
from functools import partial
from typing import NamedTuple

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.groups import describe_group
from pykbroker.admin.local_broker import LocalBroker
from pykbroker.admin.operation import broker_call
from pykbroker.admin.topics import describe_topics
from pykbroker.diagnostics.event import BROKEN_BROKER_RULES
from pykbroker.pending import in_thread
from pykbroker.state.groups import coordinated_groups, subscribed_topics
from pykbroker.state.lag import Lag, positions
from pykbroker.state.model import Group, Topic
from pykbroker.supervisor.merging import EventFields
from pykbroker.text import words
from pykbroker.text.near_names import closest


class Status(NamedTuple):
    """The result for one name. `events` are the problems that concern it.

    `about` has a sentence for each group, topic or client with that name. If there is none, `similar` suggests names.
    """

    events: list[EventFields]
    about: list[str]
    similar: list[str]


class _Uses(NamedTuple):
    """How a name is used.

    `readers` are the groups that read the topic with this name. The other fields describe the client with this id.
    """

    readers: list[str]
    member_of: list[str]
    connections: int


async def status(cluster: Cluster, name: str, events: list[EventFields], *, may_be_well: bool) -> Status:
    group = await describe_group(cluster, name)
    topics = await describe_topics(
        cluster, sorted({name, *(group.topics if group else ())}), readers=[group] if group else []
    )
    reported = (await cluster.brokers.call_all(uses_of, name)).values()
    uses = _Uses(
        [reader for part in reported for reader in part.readers],
        [joined for part in reported for joined in part.member_of],
        sum(part.connections for part in reported),
    )
    own = [
        event
        for event in events
        if name in (event["group"], event["topic"], event["client"])
        or (event["client"] is None and event["group"] in uses.member_of)
        or event["rule"] in BROKEN_BROKER_RULES
    ]
    about = [
        f"{kind} {words.name(name)}{' is well' if works and may_be_well and not own else ''}: {', '.join(figures)}."
        for kind, works, figures in _things(name, group, topics, uses)
    ]
    if group is not None and group.state == "Stable" and not own and not _has_caught_up(group, topics):
        about[0] += (
            " If it does not catch up, restart its consumers. "
            "A running consumer can miss the records of a topic that was deleted and created again."
        )
    if about or not name:
        return Status(own, about, [])
    candidates = (await cluster.brokers.call_all(similar_names, name)).values()
    return Status(own, about, closest(name, [similar for part in candidates for similar in part]))


@broker_call(timeout=10.0)
async def uses_of(local: LocalBroker, name: str) -> _Uses:
    groups = list(coordinated_groups(local.broker, with_members=True))
    return _Uses(
        [group.name for group in groups if name in subscribed_topics(group.members)],
        [group.name for group in groups if any(member.client == name for member in group.members)],
        sum(session.client_id == name for session in local.broker.tap.sessions),
    )


@broker_call(timeout=10.0)
async def similar_names(local: LocalBroker, name: str) -> list[str]:
    broker = local.broker
    clients = {session.client_id for session in broker.tap.sessions if session.client_id}
    known = [*clients, *(group.name for group in coordinated_groups(broker)), *broker.image.topics.names()]
    return await in_thread(partial(closest, name, known))


def _things(
    name: str, group: Group | None, topics: Mapping[str, Topic], uses: _Uses
) -> Iterator[tuple[str, bool, list[str]]]:
    """Yields (kind, whether it is healthy, facts) for the group, the topic and the client with this name."""
    if group is not None:
        missing = [topic for topic in group.subscribed if topic not in topics]
        figures = list(_about_group(group, topics))
        if missing:
            figures.append(f"no topic named {words.names(missing)}")
        yield "Group", group.state == "Stable" and not missing and _has_caught_up(group, topics), figures
    if (topic := topics.get(name)) is not None:
        spans = [offsets.end - offsets.start for offsets in topic.offsets.values()]
        leaderless = len(topic.partitions) - len(spans)
        figures = [
            words.count(len(topic.partitions), "partition"),
            f"{leaderless:,} without a leader" if leaderless else words.count(sum(spans), "offset"),
            f"read by {words.names(uses.readers)}" if uses.readers else "no group reads it now",
        ]
        yield "Topic", not leaderless, figures
    if uses.connections or uses.member_of:
        membership = f"member of {words.names(uses.member_of)}" if uses.member_of else "in no group"
        yield "Client", uses.connections > 0, [words.count(uses.connections, "connection"), membership]


def _has_caught_up(group: Group, topics: Mapping[str, Topic]) -> bool:
    """Returns whether nothing is left to read. One look at a group that is behind cannot show that it progresses."""
    return all(position.is_at_end for position in positions(group, topics))


def _about_group(group: Group, topics: Mapping[str, Topic]) -> Iterator[str]:
    assigned: set[tuple[str, int]] = {partition for member in group.members for partition in member.partitions}
    read = assigned or {(topic, number) for topic, offsets in group.offsets.items() for number in offsets}
    yield words.count(len(group.members), "member")
    if group.members and group.state != "Stable":
        yield "rebalancing"
    if read:
        yield f"{words.count(len(read), 'partition')} of {words.names(topic for topic, _ in read)}"
    if not group.offsets:
        yield "no committed offsets"
    if group.topics:
        yield str(Lag.of(group, topics))
