"""A program creates a producer for each record.

The rule needs more than 20 connections in 10 s, with one record each.
"""

import re
from collections import deque
from typing import NamedTuple

from pykbroker.protocol.apis import ApiKey
from pykbroker.text import words
from pykbroker.workbench.diagnostics.batches import stored_batch
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.requests import Closed, SampledResponse
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View

_CONNECTIONS = 21
_SECONDS = 10.0
# Matches the counter that Java and Python clients append to their default client.id.
_COUNTER = re.compile(r"(?<=producer)-\d+$")


class _Sent(NamedTuple):
    at: float
    topic: str
    producer_id: int


class ProducerPerRecord(Rule):
    """Counts consecutive one-record connections. Ignores test suites, which set up topics or consumers in between."""

    APIS = (ApiKey.PRODUCE, ApiKey.CREATE_TOPICS, ApiKey.LIST_OFFSETS)
    EVENTS = (Closed,)

    def __init__(self) -> None:
        # The single record of each connection, or None if the connection has sent more than one.
        self._only_record: Recent[tuple[str, int, int], _Sent | None] = Recent(2000)
        self._closed: Recent[tuple[str, str, str], deque[tuple[float, _Sent]]] = Recent(200)
        self._set_up_at: Recent[str, float] = Recent()

    def on_response(self, sampled: SampledResponse, view: View) -> Findings:
        peer = sampled.sampled_request.peer
        if sampled.key != ApiKey.PRODUCE:
            self._set_up_at[peer.host] = view.now
            return ()
        sent = None
        if peer.connection not in self._only_record and not sampled.sampled_request.is_busy:
            batch = stored_batch(sampled, view)
            if batch is not None and batch.is_alone and batch.header.record_count == 1:
                sent = _Sent(view.now, batch.partition.topic, batch.header.producer_id)
        self._only_record[peer.connection] = sent
        return ()

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, Closed)
        peer = event.peer
        sent = self._only_record.pop(peer.connection, None)
        if sent is None or sent.at <= view.incomplete_at:
            return
        client = _COUNTER.sub("", peer.client)
        subject = client, peer.host, sent.topic
        closed = self._closed[subject] = self._closed.get(subject) or deque(maxlen=_CONNECTIONS)
        if closed:
            closed_at, previous = closed[-1]
            if sent.at < closed_at or sent.producer_id == previous.producer_id >= 0:
                # This is not a new producer after the previous one: the two overlapped, or one producer has
                # reconnected.
                return
        closed.append((view.now, sent))
        since = closed[0][1].at
        if (
            len(closed) == _CONNECTIONS
            and view.now - since <= _SECONDS
            and self._set_up_at.get(peer.host, since) <= since
        ):
            text = (
                f"{words.client(client, peer.host)} opened {_CONNECTIONS} connections in "
                f"{words.duration(view.now - since)}, each to send one record to {words.name(sent.topic)}. "
                "It probably creates a producer for each record, which is slow: create one and reuse it."
            )
            yield Finding(subject, text, topic=sent.topic, client=peer.client or None)
