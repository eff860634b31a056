"""Runs offset commits through the fast path and the general path, and checks that responses and records match."""

from collections.abc import Callable
from typing import Any

from pykbroker.broker.coordinator.group.group_shard import GroupShard
from pykbroker.broker.coordinator.log_records import encode_batch
from pykbroker.broker.coordinator.shard import Outcome
from pykbroker.broker.metadata.topics import TopicImage
from pykbroker.errors import KafkaError
from pykbroker.protocol.fast_offset_commit import read_plain_commit
from pykbroker.protocol.fast_offset_record import frame_group_record
from pykbroker.protocol.messages.offset_commit import OffsetCommitRequest
from pykbroker.record.batch import unpack_header

ANSWER_HEADER = 9


def decide_commit(shard: GroupShard, version: int, request: OffsetCommitRequest) -> Outcome[Any]:
    """Returns the outcome of the fast path if it applies, or else of the general path. Raises KafkaError."""
    plain = read_plain_commit(memoryview(request.encode(version)), version, 0) if version > 7 else None
    if plain is None:
        return shard.commit_offsets(version, request)
    committer, rows, answer = plain
    topics = {topic.topic_id if version > 9 else topic.name: topic for topic in request.topics}
    images = {key: TopicImage(topic.name, topic.topic_id, {}) for key, topic in topics.items()}
    places = [(images[row[0]], *row[1:]) for row in rows]
    expected = attempted(lambda: shard.commit_offsets(version, request))
    found = attempted(lambda: shard.commit_plain_offsets(version, committer, places))
    if isinstance(expected, KafkaError):
        assert isinstance(found, KafkaError)
        assert (found.code, found.message) == (expected.code, expected.message)
        raise found
    assert isinstance(found, Outcome)
    assert found.encoded is not None
    batch = found.encoded.batch
    assert batch == encode_batch(expected.records, unpack_header(batch).max_timestamp, 0, None, frame_group_record)
    assert answer[ANSWER_HEADER:] == expected.response.encode(version)
    found.response = expected.response
    return found


def attempted(decide: Callable[[], Outcome[Any]]) -> Outcome[Any] | KafkaError:
    try:
        return decide()
    except KafkaError as error:
        return error
