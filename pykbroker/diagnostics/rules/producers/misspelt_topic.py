"""A producer writes to an auto-created topic without consumers, while a topic with a similar name has consumers.

The same broker must have created the topic and lead one of its partitions, because metadata does not show that a topic
was auto-created, and only a leader sees a consumer without a group.
"""

from collections.abc import Iterable

from pykbroker.diagnostics.batches import stored_batches
from pykbroker.diagnostics.recent import Recent
from pykbroker.diagnostics.remote.facts import ActiveGroups, RemoteGroup
from pykbroker.diagnostics.requests import Peer, SampledRequest, SampledResponse
from pykbroker.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.diagnostics.topic_typos import TopicTypos
from pykbroker.diagnostics.view import View
from pykbroker.protocol.apis import ApiKey
from pykbroker.state.groups import GroupView
from pykbroker.text import words

_CERTAIN_AFTER = 5.0  # seconds
_FETCH_TIMEOUT = 15.0  # seconds without a Fetch after which a consumer counts as gone
_WRITE_TIMEOUT = 300.0  # seconds without a record after which the episode ends


class MisspeltTopic(Rule):
    """If the consumer's topic is newer than the producer's, the rule `unknown_topic` reports the problem instead."""

    APIS = (ApiKey.PRODUCE, ApiKey.FETCH)
    EVENTS = TopicTypos.EVENTS

    def __init__(self) -> None:
        self._typos = TopicTypos()
        self._written: Recent[str, tuple[float, Peer]] = Recent(100)

    def on_event(self, event: object, view: View) -> Findings:
        self._typos.on_event(event)
        return ()

    def on_request(self, sampled: SampledRequest, view: View) -> Findings:
        if sampled.key == ApiKey.FETCH and self._typos.creators:
            self._typos.fetched(sampled, view)
        return ()

    def on_response(self, sampled: SampledResponse, view: View) -> Findings:
        if sampled.key == ApiKey.PRODUCE and self._typos.creators:
            for batch in stored_batches(sampled, view):
                if (topic := batch.partition.topic) in self._typos.creators and topic not in self._typos.fetched_at:
                    self._written[topic] = view.now, sampled.sampled_request.peer
        return ()

    def sweep(self, view: View) -> Findings:
        self._typos.begin_sweep()
        subscribers: dict[str, str] | None = None
        for topic, (written_at, peer) in reversed(list(self._written.items())):
            if topic in self._typos.fetched_at or topic not in self._typos.creators:
                del self._written[topic]
            elif view.now - written_at > _WRITE_TIMEOUT:
                del self._written[topic]
                yield Over(topic, is_silent=True)
            elif near := [
                candidate
                for candidate in self._typos.near(topic, view) or ()
                if not self._typos.is_younger(candidate, topic)
            ]:
                subscribers = _subscribers(view) if subscribers is None else subscribers
                suggestion = next(
                    (candidate for candidate in near if candidate in subscribers or self._is_fetched(candidate, view)),
                    None,
                )
                if suggestion and topic not in subscribers:
                    yield self._diagnosis(topic, peer, suggestion, subscribers.get(suggestion))

    def _is_fetched(self, topic: str, view: View) -> bool:
        return view.now - self._typos.fetched_at.get(topic, float("-inf")) <= _FETCH_TIMEOUT

    def _diagnosis(self, topic: str, peer: Peer, suggestion: str, group: str | None) -> Finding:
        reader = "A consumer" if group is None else f"Group {words.name(group)}"
        remedy = "so the producer probably means that topic: correct the name"
        if suggestion in self._typos.creators:
            remedy = "which was also auto-created, so one name is probably misspelt: use the same name in both clients"
        text = (
            f"{words.client(peer.client, peer.host)} writes to the auto-created topic {words.name(topic)} "
            f"(auto.create.topics.enable=true), which has no consumer. {reader} reads {words.name(suggestion)}, "
            f"{remedy}."
        )
        return Finding(topic, text, topic=topic, client=peer.client or None, after=_CERTAIN_AFTER)


def _subscribers(view: View) -> dict[str, str]:
    """Returns a group for each topic that members subscribe to or are assigned."""
    groups: Iterable[GroupView | RemoteGroup] = view.groups.values()
    if view.is_cluster and (active := view.facts.poll(ActiveGroups(), view.now)) and active.value:
        groups = [*active.value, *groups]
    return {
        topic: group.name
        for group in groups
        for member in group.members
        for topic in (*member.topics, *(partition.topic for partition in member.partitions))
    }
