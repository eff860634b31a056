"""A producer writes to an auto-created topic without consumers, while a topic with a similar name has consumers.

The broker that created the topic reports it, because metadata does not show that a topic was auto-created. If other
brokers get the writes, it watches the end offsets. It then knows neither the producer nor consumers without a group.

If it gets none of the writes, the topic with the right name must be empty.
"""

from pykbroker.protocol.apis import ApiKey
from pykbroker.text import words
from pykbroker.workbench.diagnostics.batches import stored_batches
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.requests import Peer, SampledRequest, SampledResponse
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.workbench.diagnostics.topic_typos import Creator, Reader, TopicTypos, records_written
from pykbroker.workbench.diagnostics.view import View

_CERTAIN_AFTER = 5.0  # seconds
_FETCH_TIMEOUT = 15.0  # seconds without a Fetch after which a consumer counts as gone
_WRITE_TIMEOUT = 300.0  # seconds without a record after which the episode ends


class MisspeltTopic(Rule):
    """If the consumer's topic is newer than the producer's, the rule `unknown_topic` reports the problem instead."""

    APIS = (ApiKey.PRODUCE, ApiKey.FETCH)
    EVENTS = TopicTypos.EVENTS

    def __init__(self) -> None:
        self._typos = TopicTypos()
        self._written: Recent[str, tuple[float, Peer | None]] = Recent(100)  # None if another broker got the write
        self._records: Recent[tuple[str, Creator], int] = Recent()  # a topic may be deleted and created again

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
        if view.is_cluster:
            self._note_remote_writes(view)
        for topic, (written_at, peer) in reversed(list(self._written.items())):
            if topic in self._typos.fetched_at or topic not in self._typos.creators:
                del self._written[topic]
            elif view.now - written_at > _WRITE_TIMEOUT:
                del self._written[topic]
                yield Over(topic)
            elif near := [
                candidate
                for candidate in self._typos.near(topic, view) or ()
                if not self._typos.is_younger(candidate, topic)
            ]:
                if (subscribers := self._typos.subscribers(view)) is None:
                    continue
                suggestion = next(
                    (candidate for candidate in near if candidate in subscribers or self._is_fetched(candidate, view)),
                    None,
                )
                # Another broker may have a consumer without a group, so the similar topic must then lack its records.
                if suggestion and topic not in subscribers and (peer or records_written(suggestion, view) == 0):
                    yield self._diagnosis(topic, peer, suggestion, subscribers.get(suggestion), view)

    def _note_remote_writes(self, view: View) -> None:
        for topic, creator in reversed(self._typos.creators.items()):
            if topic not in self._typos.fetched_at and self._typos.near(topic, view):
                records = records_written(topic, view)
                if records and records != self._records.get((topic, creator)):
                    self._records[topic, creator] = records
                    _, peer = self._written.get(topic, (None, None))
                    self._written[topic] = view.now, peer

    def _is_fetched(self, topic: str, view: View) -> bool:
        return view.now - self._typos.fetched_at.get(topic, float("-inf")) <= _FETCH_TIMEOUT

    def _diagnosis(self, topic: str, peer: Peer | None, suggestion: str, member: Reader | None, view: View) -> Finding:
        reader = f"Group {words.name(member.group)}" if member and member.group else "A consumer"
        remedy = "so the producer probably means that topic: correct the name"
        either = "so one name is probably misspelt: use the same name in both clients"
        if suggestion in self._typos.creators:
            remedy = f"which was also auto-created, {either}"
        elif view.is_cluster and not records_written(suggestion, view):  # another broker may have auto-created it
            remedy = either
        source = peer or self._typos.creators[topic]
        named = f"topic {words.name(topic)} (auto.create.topics.enable=true)"
        if peer is None:
            action = f"auto-created the {named}, which gets records that no group reads"
        else:
            action = f"writes to the auto-created {named}, which has no consumer"
        text = (
            f"{words.client(source.client, source.host)} {action}. {reader} reads {words.name(suggestion)}, {remedy}."
        )
        return Finding(topic, text, topic=topic, client=source.client or None, after=_CERTAIN_AFTER)
