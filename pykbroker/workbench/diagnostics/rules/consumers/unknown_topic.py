"""A client keeps requesting a missing topic, subscribes to a misspelt one, or reads one that a typo auto-created.

The broker that created the topic reports the typo, because metadata does not show that a topic was auto-created.
"""

from collections.abc import Collection, Iterator
from dataclasses import dataclass

from pykbroker.broker.metadata.topic_names import is_internal
from pykbroker.events.history import ConnectionHistory
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words
from pykbroker.workbench.capture.exchange import short_client_id
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.requests import Closed, Peer, SampledRequest, SampledResponse
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.workbench.diagnostics.topic_typos import Reader, TopicTypos, active_groups, records_written
from pykbroker.workbench.diagnostics.view import View

CERTAIN_AFTER = 5.0
MIN_REQUESTS = 3
# Requests further apart than this are routine metadata refreshes, which may name topics that were deleted on purpose.
MAX_GAP_SECONDS = 15.0


_Key = tuple[str, str, str]  # client id, host and topic


@dataclass
class _Wanted:
    peer: Peer
    first: float
    latest: float
    requests: int = 0


class UnknownTopic(Rule):
    APIS = (ApiKey.METADATA, ApiKey.FETCH)
    EVENTS = (Closed, *TopicTypos.EVENTS)
    CAUSED_BY = ("earlier_cluster", "unreachable_address")

    def __init__(self) -> None:
        self._wanted: Recent[_Key, _Wanted] = Recent(100)  # topics that do not exist
        self._fetchers: Recent[str, Peer] = Recent()  # the latest connection that has fetched each auto-created topic
        self._read_since: dict[str, float] = {}  # the empty topics that had a consumer in the latest sweep
        self._subscribed: dict[_Key, Finding] = {}  # the misspelt subscriptions of the latest sweep
        self._typos = TopicTypos()

    def on_response(self, sampled: SampledResponse, view: View) -> Findings:
        if sampled.key != ApiKey.METADATA:
            return ()
        peer, request = sampled.sampled_request.peer, sampled.sampled_request.request
        if request is None or not request.topics or sampled.response is None:
            return ()
        for topic in sampled.response.topics:
            if topic.error_code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION and topic.name and not is_internal(topic.name):
                key = peer.client, peer.host, topic.name
                wanted = self._wanted.get(key)
                if wanted is None or view.now - wanted.latest > MAX_GAP_SECONDS:
                    wanted = self._wanted[key] = _Wanted(peer, view.now, view.now)
                wanted.peer, wanted.latest = peer, view.now
                wanted.requests += 1
        return ()

    def on_request(self, sampled: SampledRequest, view: View) -> Findings:
        if sampled.key == ApiKey.FETCH and (self._wanted or self._typos.creators):
            for topic in self._typos.fetched(sampled, view):
                self._wanted.pop((sampled.peer.client, sampled.peer.host, topic), None)
                if topic in self._typos.creators:
                    self._fetchers[topic] = sampled.peer
                    self._read_since.setdefault(topic, view.now)
        return ()

    def on_event(self, event: object, view: View) -> Findings:
        if not isinstance(event, Closed):
            self._typos.on_event(event)
            return
        for key, wanted in list(self._wanted.items()):
            if wanted.peer == event.peer:
                del self._wanted[key]
                yield Over(key)
        for topic in [topic for topic, peer in self._fetchers.items() if peer == event.peer]:
            del self._fetchers[topic]

    def sweep(self, view: View) -> Findings:
        self._typos.begin_sweep()
        before, self._subscribed = self._subscribed, dict(self._misspelt_subscriptions(view))
        yield from (self._created(key, view) for key in before if key[2] in view.broker.image.topics)
        yield from self._subscribed.values()
        for key, wanted in list(self._wanted.items()):
            topic = key[2]
            if topic in view.broker.image.topics:
                del self._wanted[key]
                yield self._created(key, view)
            elif key in self._subscribed:
                del self._wanted[key]
            elif view.now - wanted.latest > MAX_GAP_SECONDS:
                del self._wanted[key]
                yield Over(key)
            elif wanted.latest - wanted.first >= CERTAIN_AFTER and (near := self._typos.near(topic, view)) is not None:
                yield from self._missing(key, wanted, near)
        earlier, self._read_since = self._read_since, {}
        for topic in reversed(self._typos.creators):
            if any(view.offsets(TopicPartition(topic, 0)) or ()):  # saves the search for most topics
                continue
            if (near := self._typos.near(topic, view)) and records_written(topic, view) == 0:
                if (reader := self._reader(topic, view)) is None:
                    yield Over(topic)
                    continue
                since = self._read_since[topic] = earlier.get(topic, view.now)
                if view.now - since >= CERTAIN_AFTER and records_written(topic, view, since + CERTAIN_AFTER) == 0:
                    yield from self._misspelt(topic, reader, near, view)

    def _created(self, key: _Key, view: View) -> Over:
        """Ends the episode of a topic that now exists. Auto-creation does not cure a typo."""
        topic = key[2]
        # Another broker may have auto-created it.
        may_be_automatic = view.broker.config.auto_create_topics_enable and view.is_cluster
        is_deliberate = not (may_be_automatic or topic in self._typos.creators)
        return Over(key, is_cured=is_deliberate or self._typos.near(topic, view) == [])

    def _misspelt_subscriptions(self, view: View) -> Iterator[tuple[_Key, Finding]]:
        """Reports a missing topic only if a similar one exists, because a consumer may start before its topic."""
        for session in view.sessions:
            if (history := session.history) is None or history.closed_at is not None:
                continue
            for group, topic, others in _missing_subscriptions(history, short_client_id(session.client_id), view):
                if (near := self._typos.near(topic, view)) and not any(name in others for name in near):
                    key = client, host, _ = short_client_id(session.client_id), session.client_host, topic
                    text = (
                        f"{words.client(client, host)} of group {words.name(group)} subscribes to topic "
                        f"{words.name(topic)}, which does not exist. {self._remedy(near[0])}"
                    )
                    yield key, Finding(key, text, group=group, topic=topic, client=client, after=CERTAIN_AFTER)

    def _reader(self, topic: str, view: View) -> Reader | None:
        """Returns a consumer of the topic. A member may fetch from another broker, or have no partition to fetch."""
        peer = self._fetchers.get(topic)
        if peer and view.now - self._typos.fetched_at.get(topic, float("-inf")) > MAX_GAP_SECONDS:
            peer = None
        member = (self._typos.subscribers(view) or {}).get(topic)
        return member or (Reader(None, peer.client, peer.host) if peer else None)

    def _missing(self, key: _Key, wanted: _Wanted, near: list[str]) -> Findings:
        client, host, topic = key
        if wanted.requests >= MIN_REQUESTS:
            text = f"{words.client(client, host)} keeps asking for topic {words.name(topic)}, which does not exist."
            yield Finding(
                key, f"{text} {self._remedy(near[0]) if near else 'Create the topic.'}", topic=topic, client=client
            )

    def _misspelt(self, topic: str, reader: Reader, near: list[str], view: View) -> Findings:
        group, client, host = reader
        # The rule `misspelt_topic` handles a similar topic that is newer and has no consumer.
        likely = (
            candidate
            for candidate in near
            if candidate in self._typos.fetched_at or not self._typos.is_younger(candidate, topic)
        )
        suggestion = next((candidate for candidate in likely if records_written(candidate, view)), None)
        if suggestion:
            creator = self._typos.creators[topic]
            request = "its own request" if creator.client == client else "another client's request"
            text = (
                f"{words.client(client, host)} reads the empty topic {words.name(topic)}, which {request} created "
                f"(auto.create.topics.enable=true). {self._remedy(suggestion)}"
            )
            if view.is_cluster and suggestion not in self._typos.creators:  # another broker may have auto-created it
                text += f" If {words.name(suggestion)} is the typo, correct it in its producer."
            yield Finding(topic, text, group=group, topic=topic, client=client)

    def _remedy(self, suggestion: str) -> str:
        text = f"It probably means {words.name(suggestion)}: correct the name."
        if creator := self._typos.creators.get(suggestion):
            named = f"client {words.name(creator.client)}" if creator.client else f"the client at {creator.host}"
            text += (
                f" If {words.name(suggestion)} is the typo, correct it in {named}, whose request created that topic."
            )
        return text


def _missing_subscriptions(
    history: ConnectionHistory, client: str, view: View
) -> Iterator[tuple[str, str, Collection[str]]]:
    """Yields a group and a missing topic that a connection subscribes to, with all the topics that it has named."""
    topics = view.broker.image.topics
    for group, membership in history.groups.items():
        if membership.left_at is None and isinstance(names := membership.subscription, tuple):
            yield from ((group, name, names) for name in names if name not in topics)
    # With the classic protocol, librdkafka leaves a missing topic out of its subscription. It only looks that topic up,
    # together with the others, on any of its connections. Its later lookups may name only the topics that exist.
    # A connection with other requests belongs to an admin client.
    if len(groups := {*history.sought_groups, *history.groups}) != 1 or history.requests:
        return
    [group], named = groups, history.missed_lookup
    missing = [name for name, is_found in named.items() if not is_found and name not in topics]
    # The lookup shows a subscription only while a member subscribes to the rest of it.
    if missing and any(
        short_client_id(member.client) == client and set(member.topics) == named.keys() - missing
        for active in active_groups(view) or ()
        if active.name == group
        for member in active.members
    ):
        yield from ((group, name, named) for name in missing)
