"""AddOffsetsToTxn, with Apache Kafka's responses. test_txn_offset_commit.py covers the offsets themselves."""

import pytest

from pykbroker.protocol.error_codes import ErrorCode
from tests.support.requests.asker import Asker
from tests.support.requests.cluster_asker import unique
from tests.support.requests.transactions import begun, find_coordinator


@pytest.mark.parametrize("version", range(5))
def test_adds_the_offsets_partition_to_the_transaction(coordinated: Asker, version: int) -> None:
    group = unique("group")
    find_coordinator(coordinated, group, 0)
    topic = coordinated.create(1)
    producer = begun(coordinated)
    assert producer.add(topic) == 0
    assert producer.add_offsets(group, version) == 0
    assert producer.add_offsets(group, version) == 0
    assert {item.topic for item in producer.described().topics} == {topic.name, "__consumer_offsets"}


def test_succeeds_or_is_retriable_while_the_previous_transaction_completes(coordinated: Asker) -> None:
    group = unique("group")
    find_coordinator(coordinated, group, 0)
    producer = begun(coordinated)
    assert producer.add_offsets(group) == 0
    assert producer.end(True, 4) == 0
    assert producer.try_add_offsets(group) in (0, ErrorCode.CONCURRENT_TRANSACTIONS)
