"""State for the rules about misspelt topics: which client created a topic, which clients read it, similar names.

A difference in digits, in a word of up to three letters, or in a replaced last letter is no typo: orders-2, orders-dlt.
"""

from typing import NamedTuple

from pykbroker.events.topics import TopicsAutoCreated, TopicsDeleted
from pykbroker.ids import TopicPartition
from pykbroker.text.near_names import spellings
from pykbroker.workbench.diagnostics.fetch_positions import MAX_PARTITIONS, positions
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.remote.facts import ActiveGroups, Ends, RemoteGroup
from pykbroker.workbench.diagnostics.requests import SampledRequest
from pykbroker.workbench.diagnostics.view import View
from pykbroker.workbench.state.groups import GroupView

_MAX_SEARCHES = 3  # searches per sweep
_SEARCH_INTERVAL = 10.0  # seconds until a search is repeated, because a similar topic may be created later


class Creator(NamedTuple):
    """The client whose Metadata request created a topic. A topic that was created later has a higher `order`."""

    client: str
    host: str
    order: int


class Reader(NamedTuple):
    group: str | None
    client: str
    host: str


class TopicTypos:
    """Finds topics with similar names. The cost depends on the length of the name, not on the number of topics."""

    EVENTS = (TopicsAutoCreated, TopicsDeleted)

    def __init__(self) -> None:
        self.creators: Recent[str, Creator] = Recent()
        self.fetched_at: Recent[str, float] = Recent(2000)
        self._creations = 0
        self._cache: Recent[str, tuple[float, int, list[str]]] = Recent()  # the time, topic count and result
        self._searches = 0
        self._subscribers: dict[str, Reader] | None = None

    def on_event(self, event: object) -> None:
        if isinstance(event, TopicsAutoCreated):
            self._creations += 1
            for name in event.names:
                self.creators[name] = Creator(event.client, event.host, self._creations)
        elif isinstance(event, TopicsDeleted):
            for name in event.names:
                self.creators.pop(name, None)
                self.fetched_at.pop(name, None)

    def fetched(self, sampled: SampledRequest, view: View) -> set[str]:
        """Records and returns the topics of a Fetch request."""
        topics = {partition.topic for partition in positions(sampled, view) or ()}
        for topic in topics:
            self.fetched_at[topic] = view.now
        return topics

    def begin_sweep(self) -> None:
        self._searches, self._subscribers = 0, None

    def subscribers(self, view: View) -> dict[str, Reader] | None:
        """Returns a member for each topic that groups subscribe to or are assigned.

        Returns None while the groups of other brokers are unknown.
        """
        if self._subscribers is None:
            if (groups := active_groups(view)) is None:
                return None
            self._subscribers = {
                topic: Reader(group.name, member.client, member.host)
                for group in groups
                for member in group.members
                for topic in (*member.topics, *(partition.topic for partition in member.partitions))
            }
        return self._subscribers

    def near(self, name: str, view: View) -> list[str] | None:
        """Returns the topics that are one typo away from `name`, or None if the search is postponed."""
        topics = view.broker.image.topics
        searched_at, count, cached = self._cache.get(name, (float("-inf"), 0, None))
        # Reserve one search per sweep for a name that has not been searched yet.
        limit = _MAX_SEARCHES if cached is None else _MAX_SEARCHES - 1
        if (count != len(topics) or view.now - searched_at >= _SEARCH_INTERVAL) and self._searches < limit:
            self._searches += 1
            cached = list(
                dict.fromkeys(candidate for candidate in spellings(name) if candidate in topics and candidate != name)
            )
            self._cache[name] = view.now, len(topics), cached
        return None if cached is None else [candidate for candidate in cached if candidate in topics]

    def is_younger(self, name: str, other: str) -> bool:
        """Returns whether clients created both topics, and `name` after `other`."""
        first, second = self.creators.get(other), self.creators.get(name)
        return first is not None and second is not None and second.order > first.order


def active_groups(view: View) -> list[GroupView | RemoteGroup] | None:
    """Returns the cluster's groups with members, or None while those of other brokers are unknown."""
    if not view.is_cluster:
        return [*view.groups.values()]
    active = view.facts.poll(ActiveGroups(), view.now)
    return None if active is None or active.value is None else [*active.value, *view.groups.values()]


def records_written(name: str, view: View, since: float = float("-inf")) -> int | None:
    """Returns the sum of a topic's end offsets, or None while it is unknown.

    Queries other brokers if necessary, and ignores their results from before `since`.
    """
    if (topic := view.broker.image.topics.get(name)) is None:
        return None
    local = [view.offsets(TopicPartition(name, number)) for number in range(min(len(topic.partitions), MAX_PARTITIONS))]
    if all(local):
        return sum(end for _, end in filter(None, local))
    ends = view.facts.poll(Ends(name), view.now) if view.is_cluster else None
    return sum(ends.value.values()) if ends and ends.value and view.facts.get(Ends(name), since) else None
