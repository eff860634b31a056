"""Only the broker may write to internal topics (Kafka's Topic.isInternal)."""

import pytest

from pykbroker.protocol.error_codes import ErrorCode
from tests.broker.handlers.broker.test_delete_records import delete
from tests.support.requests.asker import MemoryAsker, Topic, batch, codes, fetch, produce, rows_of, wants

INTERNAL = ["__consumer_offsets", "__transaction_state", "__share_group_state"]


@pytest.mark.parametrize("name", INTERNAL)
def test_internal_topics_are_read_only_for_clients(asker: MemoryAsker, name: str) -> None:
    topic = asker.create(name=name)
    refused = {0: ErrorCode.INVALID_TOPIC_EXCEPTION, 9: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION}
    for version in (9, 13):
        assert codes(produce(asker, topic, [(0, batch()), (9, batch())], version)) == refused
    assert [row[:2] for row in delete(asker, topic, [(0, 0), (9, 0)])] == list(refused.items())
    assert rows_of(fetch(asker, (topic, [wants(0, 0)]))) == [(0, 0, 0, 0, 0)]


@pytest.mark.parametrize("name", INTERNAL)
def test_a_missing_internal_topic_is_reported_as_unknown(asker: MemoryAsker, name: str) -> None:
    topic = Topic(name, asker.create().id)
    unknown = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    assert codes(produce(asker, topic, [(0, batch())])) == {0: unknown}
    assert delete(asker, topic, [(0, 0)]) == [(0, unknown, -1)]
