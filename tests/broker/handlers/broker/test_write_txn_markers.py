"""WriteTxnMarkers (KIP-664, KIP-1228), with Apache Kafka's responses."""

from typing import Any

import pytest

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.write_txn_markers import (
    WritableTxnMarker,
    WritableTxnMarkerTopic,
    WriteTxnMarkersRequest,
)
from tests.support.requests.asker import UNKNOWN_TOPIC, Asker, Topic
from tests.support.requests.transactions import begun, stable_offsets


def marker(topic: Topic, producer_id: int, epoch: int, *partitions: int, **fields: Any) -> WritableTxnMarker:
    settings: dict[str, Any] = {"transaction_result": False, "coordinator_epoch": 0, **fields}
    return WritableTxnMarker(
        producer_id=producer_id,
        producer_epoch=epoch,
        topics=[WritableTxnMarkerTopic(name=topic.name, partition_indexes=list(partitions or (0,)))],
        **settings,
    )


def write(asker: Asker, *markers: WritableTxnMarker, version: int = 2) -> dict[tuple[int, int], int]:
    """Writes the markers and returns the error codes by (producer id, partition)."""
    response = asker.ask(WriteTxnMarkersRequest(markers=list(markers)), version)
    return {
        (row.producer_id, partition.partition_index): partition.error_code
        for row in response.markers
        for topic in row.topics
        for partition in topic.partitions
    }


@pytest.mark.parametrize("version", [1, 2])
def test_an_admin_ends_a_hanging_transaction(coordinated: Asker, version: int) -> None:
    topic = coordinated.create(2)
    producer = begun(coordinated)
    producer_id, epoch = producer.identity
    assert producer.produce(topic).error_code == 0
    assert stable_offsets(coordinated, topic)[:2] == (1, 0)
    assert write(coordinated, marker(topic, producer_id, epoch, 0, 1), version=version) == {
        (producer_id, 0): 0,
        (producer_id, 1): 0,
    }
    assert stable_offsets(coordinated, topic) == (2, 2, [(producer_id, 0)])
    assert stable_offsets(coordinated, topic, 1) == (1, 1, [])


def test_writes_markers_of_several_producers_in_one_request(coordinated: Asker) -> None:
    topic = coordinated.create(1)
    answers = write(coordinated, marker(topic, 77_001, 0), marker(topic, 77_002, 5, transaction_result=True))
    assert answers == {(77_001, 0): 0, (77_002, 0): 0}
    assert stable_offsets(coordinated, topic)[:2] == (2, 2)
    assert write(coordinated) == {}


def test_a_late_marker_does_not_end_the_next_transaction(coordinated: Asker) -> None:
    """Regression for redpanda#3232."""
    topic = coordinated.create(1)
    producer = begun(coordinated)
    producer_id, epoch = producer.identity
    assert producer.produce(topic).error_code == 0
    assert producer.end(True) == 0
    producer.at_rest()
    assert producer.produce(topic).error_code == 0
    assert write(coordinated, marker(topic, producer_id, epoch)) == {(producer_id, 0): ErrorCode.INVALID_PRODUCER_EPOCH}
    assert stable_offsets(coordinated, topic)[:2] == (3, 2)


def test_a_transaction_version_2_marker_needs_a_bumped_epoch(coordinated: Asker) -> None:
    """KIP-1228: a marker with the same epoch as the records must be a delayed one."""
    topic = coordinated.create(1)
    producer = begun(coordinated)
    producer_id, epoch = producer.identity
    assert producer.produce(topic).error_code == 0
    late = marker(topic, producer_id, epoch, transaction_version=2)
    assert write(coordinated, late) == {(producer_id, 0): ErrorCode.INVALID_PRODUCER_EPOCH}
    assert stable_offsets(coordinated, topic)[:2] == (1, 0)
    good = marker(topic, producer_id, epoch + 1, transaction_version=2)
    assert write(coordinated, good) == {(producer_id, 0): 0}
    assert stable_offsets(coordinated, topic)[:2] == (2, 2)
    # The coordinator retries after a lost response.
    assert write(coordinated, good) == {(producer_id, 0): 0}
    assert write(coordinated, late) == {(producer_id, 0): ErrorCode.INVALID_PRODUCER_EPOCH}
    assert stable_offsets(coordinated, topic)[:2] == (3, 3)


def test_an_old_coordinator_epoch_is_fenced(coordinated: Asker) -> None:
    topic = coordinated.create(1)
    assert write(coordinated, marker(topic, 77_003, 0, coordinator_epoch=5)) == {(77_003, 0): 0}
    assert write(coordinated, marker(topic, 77_003, 0, coordinator_epoch=4)) == {
        (77_003, 0): ErrorCode.TRANSACTION_COORDINATOR_FENCED
    }


def test_unknown_partitions_are_rejected(coordinated: Asker) -> None:
    topic = coordinated.create(1)
    unknown = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    assert write(coordinated, marker(topic, 77_004, 0, 0, 9)) == {(77_004, 0): 0, (77_004, 9): unknown}
    assert write(coordinated, marker(UNKNOWN_TOPIC, 77_004, 0)) == {(77_004, 0): unknown}
