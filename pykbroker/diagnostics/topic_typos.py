"""State for the rules about misspelt topics: which client created a topic, when it was fetched, similar names.

A difference in digits, in a word of up to three letters, or in a replaced last letter is no typo: orders-2, orders-dlt.
"""

from typing import NamedTuple

from pykbroker.diagnostics.fetch_positions import positions
from pykbroker.diagnostics.recent import Recent
from pykbroker.diagnostics.requests import SampledRequest
from pykbroker.diagnostics.view import View
from pykbroker.events.topics import TopicsAutoCreated, TopicsDeleted
from pykbroker.text.near_names import spellings

_MAX_SEARCHES = 3  # searches per sweep
_SEARCH_INTERVAL = 10.0  # seconds until a search is repeated, because a similar topic may be created later


class Creator(NamedTuple):
    """The client whose Metadata request created a topic. A topic that was created later has a higher `order`."""

    client: str
    host: str
    order: int


class TopicTypos:
    """Finds topics with similar names. The cost depends on the length of the name, not on the number of topics."""

    EVENTS = (TopicsAutoCreated, TopicsDeleted)

    def __init__(self) -> None:
        self.creators: Recent[str, Creator] = Recent()
        self.fetched_at: Recent[str, float] = Recent(2000)
        self._creations = 0
        self._cache: Recent[str, tuple[float, list[str]]] = Recent()
        self._searches = 0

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
        self._searches = 0

    def near(self, name: str, view: View) -> list[str] | None:
        """Returns the topics that are one typo away from `name`, or None if the search is postponed."""
        topics = view.broker.image.topics
        searched_at, cached = self._cache.get(name, (float("-inf"), None))
        # Reserve one search per sweep for a name that has not been searched yet.
        limit = _MAX_SEARCHES if cached is None else _MAX_SEARCHES - 1
        if view.now - searched_at >= _SEARCH_INTERVAL and self._searches < limit:
            self._searches += 1
            cached = list(
                dict.fromkeys(candidate for candidate in spellings(name) if candidate in topics and candidate != name)
            )
            self._cache[name] = view.now, cached
        return None if cached is None else [candidate for candidate in cached if candidate in topics]

    def is_younger(self, name: str, other: str) -> bool:
        """Returns whether clients created both topics, and `name` after `other`."""
        first, second = self.creators.get(other), self.creators.get(name)
        return first is not None and second is not None and second.order > first.order
