"""A client's Metadata request creates a topic again that was deleted shortly before.

The rule applies for 15 minutes. For a client that connected after the deletion, it applies for one, at level info.
"""

from pykbroker.events.topics import TopicsAutoCreated, TopicsDeleted
from pykbroker.protocol.apis import ApiKey
from pykbroker.text import words
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.requests import Closed, SampledRequest
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.workbench.diagnostics.view import View

# Seconds after the deletion. An idle client refreshes its metadata every 5 min by default.
_WINDOW = 900.0
_WINDOW_FOR_NEW_CLIENT = 60.0
_EPISODE_SECONDS = 300.0


class RecreatedTopic(Rule):
    """A client that connects after the deletion may want a fresh topic, so its diagnosis has the level info."""

    APIS = (ApiKey.API_VERSIONS, ApiKey.METADATA)
    EVENTS = (TopicsDeleted, TopicsAutoCreated, Closed)

    def __init__(self) -> None:
        self._deleted_at: Recent[str, float] = Recent(1000)
        self._connected_at: Recent[tuple[str, int, int], float] = Recent(2000)

    def on_request(self, sampled: SampledRequest, view: View) -> Findings:
        connection = sampled.peer.connection
        self._connected_at[connection] = self._connected_at.get(connection, view.now)
        return ()

    def on_event(self, event: object, view: View) -> Findings:
        if isinstance(event, Closed):
            self._connected_at.pop(event.peer.connection, None)
        elif isinstance(event, TopicsDeleted):
            for topic in event.names:
                self._deleted_at[topic] = view.now
                yield Over(topic)
        elif isinstance(event, TopicsAutoCreated):
            for topic in event.names:
                if (deleted_at := self._deleted_at.pop(topic, None)) is not None:
                    yield from self._recreated(topic, deleted_at, event, view)

    def _recreated(self, topic: str, deleted_at: float, created: TopicsAutoCreated, view: View) -> Findings:
        was_connected = self._connected_at.get(created.connection, view.now) < deleted_at
        seconds = view.now - deleted_at
        if seconds <= (_WINDOW if was_connected else _WINDOW_FOR_NEW_CLIENT):
            text = (
                f"{words.client(created.client, created.host)} created topic {words.name(topic)} again "
                f"{words.duration(seconds)} after it was deleted, with default settings "
                "(auto.create.topics.enable=true). To keep the topic deleted, stop the client before you delete it, "
                "or set auto.create.topics.enable=false on the broker."
            )
            client = created.client or None
            yield Finding(
                topic, text, "warning" if was_connected else "info", topic=topic, client=client, lasts=_EPISODE_SECONDS
            )
