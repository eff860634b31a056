"""Describes a successful response in a few words."""

from collections.abc import Callable
from typing import Any

from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.protocol.embedded.consumer_protocol import ConsumerProtocolAssignment
from pykbroker.protocol.message import Message
from pykbroker.text import words
from pykbroker.workbench.capture.abridged import records_of

OK = "ok"
NO_RECORDS = "no records"


def in_words(api: str, request: Any, response: Any) -> str:
    return _WORDS[api](request, response) if api in _WORDS and request is not None else OK


def embedded(kind: type[Message], data: bytes) -> tuple[Any, int] | None:
    """Decodes a consumer's subscription or assignment. Returns it with its version, or None if it is malformed."""
    version = min(int.from_bytes(data[:2], signed=True), kind.MAX_VERSION)
    try:
        return kind.decode(data, version, 2)[0], version
    except (MalformedFrame, KafkaError):
        return None


def _amount(rows: list[Any]) -> str:
    all_records = [records_of(row.records) for row in rows if row.records]
    if not (size := sum(records.size for records in all_records)):
        return NO_RECORDS
    if not all(records.is_whole for records in all_records):
        return f"{words.size(size)} of records"
    return words.count(
        sum(batch.record_count for records in all_records for batch in records.batches if not batch.is_control),
        "record",
    )


def _offsets(offsets: list[int]) -> str:
    known = [offset for offset in offsets if offset >= 0]
    if not known:
        return "no offset"
    return f"offset {known[0]:,}" if len(known) == 1 else words.count(len(known), "offset")


def _partitions(topics: list[Any]) -> list[Any]:
    return [row for topic in topics for row in topic.partitions]


def _assigned(topics: list[Any]) -> str:
    count = len(_partitions(topics))
    return f"gets {words.count(count, 'partition') if count else 'no partition'}"


def _produce(request: Any, response: Any) -> str:
    amount = _amount([row for topic in request.topic_data for row in topic.partition_data])
    offsets = [row.base_offset for topic in response.responses for row in topic.partition_responses]
    return f"{amount} at offset {offsets[0]:,}" if len(offsets) == 1 else f"{amount} in {len(offsets):,} partitions"


def _fetch(request: Any, response: Any) -> str:
    return _amount(_partitions(response.responses))


def _metadata(request: Any, response: Any) -> str:
    return f"{words.count(len(response.brokers), 'broker')}, {words.count(len(response.topics), 'topic')}"


def _coordinator(request: Any, response: Any) -> str:
    return words.names(f"{node.host}:{node.port}" for node in response.coordinators or [response])


def _join(request: Any, response: Any) -> str:
    return f"{'leader' if response.leader == response.member_id else 'member'} of generation {response.generation_id}"


def _sync(request: Any, response: Any) -> str:
    decoded = embedded(ConsumerProtocolAssignment, response.assignment)
    return _assigned(decoded[0].assigned_partitions) if decoded and request.protocol_type in (None, "consumer") else OK


def _heartbeat(request: Any, response: Any) -> str:
    if request.member_epoch < 0:
        return "has left"
    if assignment := getattr(response, "assignment", None):
        return f"{_assigned(assignment.topic_partitions)} in epoch {response.member_epoch}"
    if (tasks := getattr(response, "active_tasks", None)) is not None:
        return f"gets {words.count(len(_partitions(tasks)), 'task')} in epoch {response.member_epoch}"
    return OK if request.member_epoch == response.member_epoch else f"epoch {response.member_epoch}"


def _commit(request: Any, response: Any) -> str:
    return f"committed {_offsets([row.committed_offset for row in _partitions(request.topics)])}"


def _committed(request: Any, response: Any) -> str:
    return _offsets(
        [row.committed_offset for group in response.groups or [response] for row in _partitions(group.topics)]
    )


_WORDS: dict[str, Callable[[Any, Any], str]] = {
    "Produce": _produce,
    "Fetch": _fetch,
    "ShareFetch": _fetch,
    "Metadata": _metadata,
    "FindCoordinator": _coordinator,
    "JoinGroup": _join,
    "SyncGroup": _sync,
    "ConsumerGroupHeartbeat": _heartbeat,
    "ShareGroupHeartbeat": _heartbeat,
    "StreamsGroupHeartbeat": _heartbeat,
    "OffsetCommit": _commit,
    "TxnOffsetCommit": _commit,
    "OffsetFetch": _committed,
    "ListOffsets": lambda _, response: _offsets([row.offset for row in _partitions(response.topics)]),
    "InitProducerId": lambda _, response: f"producer {response.producer_id}, epoch {response.producer_epoch}",
    "EndTxn": lambda request, _: "committed" if request.committed else "aborted",
}
