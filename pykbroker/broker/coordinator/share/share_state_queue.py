"""Queues share state requests for coordinators on other brokers (PersisterStateManager). Sans-I/O.

All five APIs have the same layout: request.topics[].partitions and response.results[].partitions.
"""

from typing import TYPE_CHECKING, Any, NamedTuple

from pykbroker.broker.coordinator.broker_queue import BrokerQueue
from pykbroker.broker.pending import Pending
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.ids import Uuid
    from pykbroker.protocol.message import Message


class Answer(NamedTuple):
    """The result for one partition (`row`). `result` is the class of the response's per-topic struct."""

    result: type[Any]
    row: Any


class _Entry(NamedTuple):
    request: type[Any]
    topic: type[Any]
    group_id: str
    topic_id: Uuid
    row: Any
    pending: Pending[Answer]

    @property
    def kind(self) -> tuple[int, str]:
        """Returns (API key, group id). Only entries of the same kind can share a request."""
        return self.request.API_KEY, self.group_id


class ShareStateQueue(BrokerQueue[_Entry]):
    def ask(self, broker_id: int, request: Any, topic: Any, item: Any) -> Pending[Answer]:
        """Queues one partition of `request`. The result fails with a KafkaError if there is no response for it."""
        entry = _Entry(type(request), type(topic), request.group_id, topic.topic_id, item, Pending())
        self.put(broker_id, entry)
        return entry.pending

    def choose(self, entries: list[_Entry]) -> tuple[list[_Entry], list[_Entry]]:
        """Selects entries of the same API and group, at most one per partition."""
        chosen: list[_Entry] = []
        left: list[_Entry] = []
        seen: set[tuple[Uuid, int]] = set()
        for entry in entries:
            where = (entry.topic_id, entry.row.partition)
            fits = entry.kind == entries[0].kind and where not in seen
            (chosen if fits else left).append(entry)
            if fits:
                seen.add(where)
        return chosen, left

    def request(self, entries: list[_Entry]) -> tuple[int, int, Message]:
        first = entries[0]
        topics: dict[Uuid, list[Any]] = {}
        for entry in entries:
            topics.setdefault(entry.topic_id, []).append(entry.row)
        items = [first.topic(topic_id=topic_id, partitions=partitions) for topic_id, partitions in topics.items()]
        return first.request.API_KEY, 0, first.request(group_id=first.group_id, topics=items)

    def answer(self, entries: list[_Entry], response: Any) -> None:
        results = {
            (result.topic_id, partition.partition): Answer(type(result), partition)
            for result in response.results
            for partition in result.partitions
        }
        for entry in entries:
            partition_result = results.get((entry.topic_id, entry.row.partition))
            if partition_result is None:
                entry.pending.try_fail(KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, "partition missing in response"))
            else:
                entry.pending.try_complete(partition_result)

    def fail(self, entries: list[_Entry], error: KafkaError) -> None:
        for entry in entries:
            entry.pending.try_fail(error)
