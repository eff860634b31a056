"""GET /api/groups."""

from collections.abc import Container
from itertools import islice
from typing import NamedTuple

from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.state.model import Count
from pykbroker.workbench.web.api.endpoint import endpoint
from pykbroker.workbench.web.api.flow.group import Group, Health
from pykbroker.workbench.web.api.flow.sampling import Flow
from pykbroker.workbench.web.api.listing import name_matches, page_of

_MAX_TOPICS = 20


class GroupSummary(NamedTuple):
    """A group. `type`: classic, consumer, share or streams. `state`: as Kafka names it.

    `idle_members` have no partition.
    `topics`: an estimate of the records read per second, for at most 20 of `topic_count` topics.
    `former_topics`: at most 20 topics that no member subscribes to any more. Their offsets still count in `lag`.
    `lag`: the offsets that the group still has to read, or null if that is unknown. `growth`: its change per second.
    `unread`: the records among those offsets.
    `unknown_partitions`: partitions that `lag` leaves out, because they have no leader, or records but no offset.
    `rules`: the rules with open warnings or errors about the group. `is_troubled`: it has some, or its `health` is bad.
    """

    name: str
    type: str
    state: str
    members: int
    idle_members: int
    topics: dict[str, float]
    topic_count: int
    rate: float
    lag: int | None
    growth: float
    health: Health
    rules: list[str]
    is_troubled: bool
    unknown_partitions: int
    unread: Count | None
    former_topics: list[str]


class GroupList(NamedTuple):
    total: int
    groups: list[GroupSummary]


def summary_of(group: Group, only: Container[str] | None = None) -> GroupSummary:
    state, rates = group.state, dict.fromkeys(group.missing, 0.0) | group.rates
    former = sorted(rates.keys() - state.subscribed) if state.subscribed else []
    for name in former:
        del rates[name]
    topics = dict(islice((row for row in rates.items() if only is None or row[0] in only), _MAX_TOPICS))
    is_assigned = state.state == "Stable" and state.protocol == "consumer"
    idle = (
        sum(not member.partitions and not any(member.tasks.values()) for member in state.members) if is_assigned else 0
    )
    figures = len(state.members), idle, topics, len(rates), sum(rates.values()), group.lag, group.growth
    problems = group.health, group.rules, group.is_troubled, group.unknown_partitions
    return GroupSummary(group.name, state.type, state.state, *figures, *problems, group.unread, former[:_MAX_TOPICS])


@endpoint("GET", "/api/groups")
async def groups(cluster: Cluster, match: str = "", kind: str = "", skip: int = 0, limit: int = 100) -> GroupList:
    """Lists the groups whose name contains `match` or fits it as a glob, sorted by name.

    `kind`: classic, consumer, share or streams.
    """
    rows = page_of(skip, limit)
    known = (await cluster.part(Flow).picture()).groups
    names = sorted(
        name for name, group in known.items() if name_matches(name, match) and kind in ("", group.state.type)
    )
    return GroupList(len(names), [summary_of(known[name]) for name in names[rows]])
