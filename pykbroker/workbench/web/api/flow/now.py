"""GET /api/flow: selects the clients, topics and groups that the overview shows.

It prefers those with problems, and then the busiest. The rate of a consumer that never commits is estimated from the
bytes that it fetches.
"""

from collections.abc import Container, Mapping
from heapq import nsmallest
from typing import NamedTuple

from pykbroker.protocol.message_classes import error_of
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.state.model import Count
from pykbroker.workbench.web.api.endpoint import endpoint
from pykbroker.workbench.web.api.flow.picture import Picture, Rates
from pykbroker.workbench.web.api.flow.sampling import Flow
from pykbroker.workbench.web.api.flow.steps import Steps, run
from pykbroker.workbench.web.api.groups.listing import GroupSummary, summary_of
from pykbroker.workbench.web.api.listing import is_listed

Rank = tuple[bool, int, bool]  # a sort key; the entry with the smallest key is shown first
_MAX_CARDS = 14
_MAX_BARS = 24


class FlowClient(NamedTuple):
    """A client. `name`: its client id. `topics`: records per second, for the topics that are shown.
    `rules`: the rules with open warnings or errors about it. A consumer's rates are estimated from bytes.
    `error`: the latest error of a producer whose recent writes to a topic were all rejected.
    """

    name: str
    rate: float
    topics: dict[str, float]
    rules: list[str]
    error: str | None = None


class FlowTopic(NamedTuple):
    """A topic. `records` and `partitions`: the offsets in it, and in its first 24 partitions.

    `readable` and `readable_by_partition`: the records among them. `offline`: partitions with no reachable leader.
    """

    name: str
    exists: bool
    records: int = 0
    rate: float = 0.0
    partitions: tuple[int, ...] = ()
    offline: int = 0
    readable: Count = Count()
    readable_by_partition: tuple[Count, ...] = ()


class FlowNow(NamedTuple):
    """The overview. `readers` are consumers without a group. `askers` are clients that request a missing topic.
    `more`: how many entries of each list are left out.
    """

    writers: list[FlowClient]
    topics: list[FlowTopic]
    groups: list[GroupSummary]
    readers: list[FlowClient]
    askers: list[FlowClient]
    more: dict[str, int]


def _rank(is_troubled: bool, rate: float, is_used: bool) -> Rank:
    """Returns an entry's sort key. Rates are rounded to powers of two, so that similar entries do not keep swapping."""
    return not is_troubled, -int(rate * 10).bit_length(), not is_used


class _Choice:
    def __init__(self, picture: Picture) -> None:
        self.result = FlowNow([], [], [], [], [], {})
        self._picture = picture

    def make(self) -> Steps:
        picture, result = self._picture, self.result
        groups, ranks = dict(picture.groups), {}
        for name, group in groups.items():
            ranks[name] = _rank(group.is_troubled, sum(group.rates.values()), bool(group.state.members))
            yield
        shown = [groups[name] for name in self._best("groups", ranks)]
        asked = self._asked()
        troubled = {trouble.topic for trouble in picture.troubles if trouble.topic in picture.topics} | set(asked)
        troubled |= {name for group in shown if group.is_troubled for name in [*group.missing, *group.rates][:2]}
        yield from self._choose_topics(troubled, {name for group in shown for name in group.missing} | set(asked))
        names = {topic.name for topic in result.topics}
        result.groups.extend(summary_of(group, names) for group in shown)
        for kind, rates in (("writers", picture.writers), ("readers", picture.lone_readers), ("askers", asked)):
            yield from self._choose_clients(kind, rates, names)

    def _best(self, kind: str, ranks: Mapping[str, Rank]) -> list[str]:
        self.result.more[kind] = max(len(ranks) - _MAX_CARDS, 0)
        return sorted(name for _, name in nsmallest(_MAX_CARDS, zip(ranks.values(), ranks, strict=True)))

    def _asked(self) -> Rates:
        picture, asked = self._picture, Rates()
        for rule, _, topic, client in picture.troubles:
            if rule == "unknown_topic" and topic and topic not in picture.topics:
                groups = filter(None, map(picture.groups.get, picture.readers.get(topic, ())))
                if not any(member.client == client for group in groups for member in group.state.members):
                    asked.setdefault(topic, {})[client or ""] = 0.0
        return asked

    def _choose_topics(self, troubled: Container[str | None], missing: set[str]) -> Steps:
        picture = self._picture
        topics, used = dict(picture.topics), {*picture.readers, *picture.writers, *picture.lone_readers}
        ranks = dict.fromkeys(missing, _rank(True, 0, True))
        quiet = _rank(False, 0, False)
        for name, candidate in topics.items():
            if is_listed(name):
                is_notable = candidate.rate or name in used or name in troubled
                ranks[name] = _rank(name in troubled, candidate.rate, name in used) if is_notable else quiet
            yield
        for name in self._best("topics", ranks):
            if topic := topics.get(name):
                bars = tuple(partition.last.end - partition.last.start for partition in topic.partitions[:_MAX_BARS])
                offline = sum(partition.leader is None for partition in topic.partitions)
                counts = topic.readable, tuple(partition.last.readable for partition in topic.partitions[:_MAX_BARS])
                self.result.topics.append(FlowTopic(name, True, topic.records, topic.rate, bars, offline, *counts))
            else:
                self.result.topics.append(FlowTopic(name, False))

    def _choose_clients(self, kind: str, rates: Rates, topics: set[str]) -> Steps:
        totals: dict[str, float] = {}
        for clients in rates.values():
            for client, rate in clients.items():
                totals[client] = totals.get(client, 0.0) + rate
                yield
        rules: dict[str | None, set[str]] = {}
        for trouble in self._picture.troubles:
            if trouble.group is None and (trouble.topic is None or trouble.client in rates.get(trouble.topic, ())):
                rules.setdefault(trouble.client, set()).add(trouble.rule)
        rejected = self._picture.rejected.items() if kind == "writers" else ()
        errors = {name: error_of(code).name for (name, topic), code in rejected if not rates.get(topic, {}).get(name)}
        ranks = {name: _rank(name in rules or name in errors, rate, True) for name, rate in totals.items()}
        for name in self._best(kind, ranks):
            own = {topic: rates[topic][name] for topic in sorted(topics) if name in rates.get(topic, ())}
            card = FlowClient(name, totals[name], own, sorted(rules.get(name, ())), errors.get(name))
            getattr(self.result, kind).append(card)


class _Latest:
    """Caches the overview, so that it is computed once per sample."""

    def __init__(self, cluster: Cluster) -> None:
        self._flow = cluster.part(Flow)
        self._made: tuple[float, FlowNow] | None = None

    async def get(self) -> FlowNow:
        picture, made = await self._flow.picture(), self._made
        if made is None or made[0] != picture.now:
            time, choice = picture.now, _Choice(picture)
            await run(choice.make())
            self._made = made = time, choice.result
        return made[1]


@endpoint("GET", "/api/flow")
async def flow(cluster: Cluster) -> FlowNow:
    """Returns the 14 most troubled or busiest producers, topics and consumers. Each list is sorted by name.

    Rates are records per second over the last 10 s. Counting begins with the first request to this endpoint.
    """
    return await cluster.part(_Latest).get()
