"""AlterPartition requests are sent one at a time. These tests cover how each partition's result is handled."""

import pytest

from pykbroker.broker.replica.alter_partition_manager import AlterPartitionManager
from pykbroker.broker.replica.partition import Partition
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.protocol.messages.alter_partition import (
    AlterPartitionRequest,
    AlterPartitionResponse,
    AlterPartitionResponsePartitionData,
    AlterPartitionResponseTopicData,
)
from tests.support.memory_replicas import NODE_ID, MemoryBroker, partition_image

IMAGE = partition_image(NODE_ID, 0)._replace(replicas=(NODE_ID, 2), isr=(NODE_ID,))


def joining(stand: MemoryBroker, *topics: str) -> AlterPartitionManager:
    """Creates the topics, with broker 2 caught up and ready to join each ISR."""
    stand.register(NODE_ID, 2, epoch=50)
    for topic in topics:
        stand.create(topic)
        stand.set_partition(topic, IMAGE)
    for topic in topics:
        stand.partition(topic).follower_fetched(2, 0, 0, 0, 50)
    assert stand.replicas.replication is not None
    return stand.replicas.replication.alterations


def ask(alterations: AlterPartitionManager, now: float = 0.0) -> AlterPartitionRequest:
    request = alterations.next_request(now)
    assert request is not None
    return request


def answer(*partitions: Partition, code: int = 0, **fields: int) -> AlterPartitionResponse:
    rows = []
    for partition in partitions:
        row = AlterPartitionResponsePartitionData(error_code=code, leader_id=NODE_ID, isr=[NODE_ID, 2], **fields)
        row.partition_epoch = fields.get("partition_epoch", 1)
        rows.append(AlterPartitionResponseTopicData(partition.topic_id, [row]))
    return AlterPartitionResponse(topics=rows)


def test_all_pending_changes_are_sent_in_one_request(stand: MemoryBroker) -> None:
    alterations = joining(stand, "t", "u")
    request = ask(alterations)
    assert (request.broker_id, request.broker_epoch) == (NODE_ID, 50)
    assert [topic.topic_id for topic in request.topics] == [stand.partition(name).topic_id for name in ("t", "u")]
    row = request.topics[0].partitions[0]
    assert [(member.broker_id, member.broker_epoch) for member in row.new_isr_with_epochs] == [(NODE_ID, 50), (2, 50)]
    assert (row.leader_epoch, row.partition_epoch, row.leader_recovery_state) == (0, 0, 0)
    assert alterations.next_request(0.0) is None, "one at a time"
    alterations.on_response(answer(stand.partition("t"), stand.partition("u")), 0.0)
    assert [stand.partition(name).isr for name in ("t", "u")] == [(NODE_ID, 2)] * 2
    assert alterations.next_request(0.0) is None


def test_metadata_older_than_the_response_is_ignored(stand: MemoryBroker) -> None:
    alterations = joining(stand, "t")
    ask(alterations)
    alterations.on_response(answer(stand.partition("t"), partition_epoch=7), 0.0)
    assert stand.partition("t").partition_epoch == 7
    stand.set_partition("t", IMAGE._replace(partition_epoch=6))
    assert stand.partition("t").isr == (NODE_ID, 2), "what the metadata says later is older"
    stand.set_partition("t", IMAGE._replace(partition_epoch=8))
    assert stand.partition("t").isr == (NODE_ID,)


@pytest.mark.parametrize("code", [E.INELIGIBLE_REPLICA, E.OPERATION_NOT_ATTEMPTED])
def test_a_definite_rejection_restores_the_isr(stand: MemoryBroker, code: int) -> None:
    alterations = joining(stand, "t")
    ask(alterations)
    alterations.on_response(answer(stand.partition("t"), code=code), 0.0)
    in_sync = stand.partition("t").in_sync
    assert in_sync is not None
    assert in_sync.state.maximal_isr == (NODE_ID,)
    stand.partition("t").follower_fetched(2, 0, 0, 0, 50)
    assert ask(alterations).topics


@pytest.mark.parametrize(
    "code",
    [
        E.UNKNOWN_TOPIC_OR_PARTITION,
        E.UNKNOWN_TOPIC_ID,
        E.FENCED_LEADER_EPOCH,
        E.INVALID_UPDATE_VERSION,
        E.INVALID_REQUEST,
        E.NEW_LEADER_ELECTED,
    ],
)
def test_a_stale_state_error_waits_for_new_metadata(stand: MemoryBroker, code: int) -> None:
    """The change stays pending until the metadata arrives, because it may have been applied."""
    alterations = joining(stand, "t")
    ask(alterations)
    alterations.on_response(answer(stand.partition("t"), code=code), 0.0)
    in_sync = stand.partition("t").in_sync
    assert in_sync is not None
    assert in_sync.state.maximal_isr == (NODE_ID, 2)
    stand.partition("t").follower_fetched(2, 0, 0, 0, 50)
    assert alterations.next_request(9.0) is None
    stand.set_partition("t", IMAGE._replace(partition_epoch=1))
    stand.partition("t").follower_fetched(2, 0, 0, 0, 50)
    assert ask(alterations).topics[0].partitions[0].partition_epoch == 1


@pytest.mark.parametrize("code", [E.NOT_CONTROLLER, E.UNKNOWN_SERVER_ERROR])
def test_other_partition_errors_are_retried(stand: MemoryBroker, code: int) -> None:
    alterations = joining(stand, "t")
    first = ask(alterations)
    alterations.on_response(answer(stand.partition("t"), code=code), 1.0)
    assert alterations.next_request(1.0) is None
    assert alterations.next_time() == pytest.approx(1.05)
    assert ask(alterations, 1.05) == first


def test_top_level_errors_and_missing_responses_are_retried(stand: MemoryBroker) -> None:
    alterations = joining(stand, "t")
    first = ask(alterations)
    alterations.on_response(AlterPartitionResponse(error_code=E.STALE_BROKER_EPOCH), 1.0)
    assert alterations.next_request(1.0) is None
    assert ask(alterations, 1.1) == first
    alterations.on_failure("nobody there", 2.0)
    assert ask(alterations, 2.1) == first
    alterations.on_response(AlterPartitionResponse(), 3.0)
    assert ask(alterations, 3.1) == first, "a row that was forgotten"


def test_no_retry_after_leadership_is_lost(stand: MemoryBroker) -> None:
    alterations = joining(stand, "t")
    ask(alterations)
    partition = stand.partition("t")
    stand.set_partition("t", IMAGE._replace(leader=2, leader_epoch=1, partition_epoch=1))
    alterations.on_response(answer(partition, code=E.UNKNOWN_SERVER_ERROR), 0.0)
    assert alterations.next_request(9.0) is None


def test_a_second_change_is_dropped_while_one_is_in_flight(stand: MemoryBroker) -> None:
    """The request in flight has an older partition epoch. The next follower fetch proposes the change again."""
    alterations = joining(stand, "t")
    ask(alterations)
    stand.set_partition("t", IMAGE._replace(partition_epoch=1))
    partition = stand.partition("t")
    partition.follower_fetched(2, 0, 0, 0, 50)
    assert partition.in_sync is not None
    assert partition.in_sync.state.maximal_isr == (NODE_ID,)
    alterations.on_response(answer(partition, code=E.INVALID_UPDATE_VERSION), 0.0)
    partition.follower_fetched(2, 0, 0, 0, 50)
    assert ask(alterations).topics[0].partitions[0].partition_epoch == 1
