"""TxnOffsetCommit and AddOffsetsToTxn (KIP-98, 447, 890, 1319), with Apache Kafka's responses."""

from typing import Any

import pytest

from pykbroker.ids import ZERO_UUID
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.offset_fetch import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
    OffsetFetchRequestTopics,
)
from pykbroker.protocol.messages.txn_offset_commit import (
    TxnOffsetCommitRequest,
    TxnOffsetCommitRequestPartition,
    TxnOffsetCommitRequestTopic,
)
from tests.support.requests.asker import UNKNOWN_TOPIC, Asker, Topic
from tests.support.requests.cluster_asker import unique
from tests.support.requests.transactions import LATER, TransactionalProducer, begun, find_coordinator
from tests.support.waiting import eventually

OLD = 4
WITH_TOPIC_IDS = pytest.param(6, marks=pytest.mark.since_4_4)


def new_group(asker: Asker) -> str:
    group = unique("group")
    find_coordinator(asker, group, 0)
    everything = OffsetFetchRequest(groups=[OffsetFetchRequestGroup(group_id=group, topics=None)])
    eventually(lambda: asker.ask(everything, 8), lambda answer: answer.groups[0].error_code == 0)
    return group


def committed(asker: Asker, group: str, topic: Topic, require_stable: bool = False) -> tuple[int, int]:
    """Returns (offset, error code). Retries while the coordinator loads, as clients do."""
    wanted = OffsetFetchRequestGroup(
        group_id=group, topics=[OffsetFetchRequestTopics(name=topic.name, partition_indexes=[0])]
    )
    request = OffsetFetchRequest(groups=[wanted], require_stable=require_stable)
    answer = eventually(lambda: asker.ask(request, 8).groups[0], lambda answer: answer.error_code not in LATER)
    assert answer.error_code == 0
    (row,) = answer.topics[0].partitions
    return row.committed_offset, row.error_code


def begin(producer: TransactionalProducer, group: str, version: int) -> None:
    """Adds the group to the transaction, which clients must do before version 5."""
    if version < 5:
        assert producer.add_offsets(group) == 0


@pytest.mark.parametrize("version", [*range(6), WITH_TOPIC_IDS])
def test_offsets_become_visible_when_the_transaction_commits(coordinated: Asker, version: int) -> None:
    topic, group = coordinated.create(1), new_group(coordinated)
    producer = begun(coordinated)
    begin(producer, group, version)
    assert producer.commit_offset(group, topic, 7, version=version) == 0
    assert committed(coordinated, group, topic) == (-1, 0)
    assert committed(coordinated, group, topic, require_stable=True) == (-1, ErrorCode.UNSTABLE_OFFSET_COMMIT)
    assert producer.end(True, OLD if version < 5 else 5) == 0
    producer.at_rest()
    assert committed(coordinated, group, topic) == (7, 0)
    assert committed(coordinated, group, topic, require_stable=True) == (7, 0)


@pytest.mark.parametrize("version", [3, 5, WITH_TOPIC_IDS])
def test_offsets_are_discarded_when_the_transaction_aborts(coordinated: Asker, version: int) -> None:
    topic, group = coordinated.create(1), new_group(coordinated)
    producer = begun(coordinated)
    for offset, commit in ((3, True), (9, False)):
        begin(producer, group, version)
        assert producer.commit_offset(group, topic, offset, version=version) == 0
        assert producer.end(commit, OLD if version < 5 else 5) == 0
        producer.at_rest()
    assert committed(coordinated, group, topic, require_stable=True) == (3, 0)


@pytest.mark.parametrize(
    ("version", "code"),
    [
        (2, ErrorCode.INVALID_TXN_STATE),
        (3, ErrorCode.INVALID_TXN_STATE),
        (4, ErrorCode.TRANSACTION_ABORTABLE),
    ],
)
def test_old_clients_must_add_the_group_first(coordinated: Asker, version: int, code: int) -> None:
    topic, group = coordinated.create(1), new_group(coordinated)
    producer = begun(coordinated)
    assert producer.commit_offset(group, topic, 1, version=version) == code
    assert committed(coordinated, group, topic, require_stable=True) == (-1, 0)


def test_adding_a_group_begins_the_transaction(coordinated: Asker) -> None:
    group = new_group(coordinated)
    producer = begun(coordinated)
    assert producer.add_offsets(group) == 0
    row = producer.described()
    assert row.transaction_state == "Ongoing"
    assert [item.topic for item in row.topics] == ["__consumer_offsets"]


@pytest.mark.parametrize("version", range(5))
def test_add_offsets_rejects_a_wrong_epoch_or_producer_id(coordinated: Asker, version: int) -> None:
    group = new_group(coordinated)
    producer = begun(coordinated)
    producer_id, epoch = producer.identity
    fenced = ErrorCode.PRODUCER_FENCED if version >= 2 else ErrorCode.INVALID_PRODUCER_EPOCH
    assert producer.try_add_offsets(group, version, (producer_id, epoch + 1)) == fenced
    unknown = ErrorCode.INVALID_PRODUCER_ID_MAPPING
    assert producer.try_add_offsets(group, version, (producer_id + 1000, epoch)) == unknown
    producer.id = ""
    assert producer.try_add_offsets(group, version) == ErrorCode.INVALID_REQUEST


@pytest.mark.parametrize("version", [3, 4, 5, WITH_TOPIC_IDS])
def test_commit_rejects_a_wrong_epoch_or_producer_id(coordinated: Asker, version: int) -> None:
    topic, group = coordinated.create(1), new_group(coordinated)
    producer = begun(coordinated)
    producer_id, epoch = producer.identity
    code = producer.commit_offset(group, topic, 1, version=version, identity=(producer_id, epoch + 1))
    assert code == ErrorCode.INVALID_PRODUCER_EPOCH
    code = producer.commit_offset(group, topic, 1, version=version, identity=(producer_id + 1000, epoch))
    assert code == ErrorCode.INVALID_PRODUCER_ID_MAPPING


@pytest.mark.since_4_4
@pytest.mark.parametrize(("version", "unknown"), [(5, ErrorCode.ILLEGAL_GENERATION), (6, ErrorCode.GROUP_ID_NOT_FOUND)])
@pytest.mark.parametrize(
    ("epoch", "member"), [(1, {"member_id": "m"}), (-1, {"member_id": "m"}), (-1, {"group_instance_id": "i"})]
)
def test_an_unknown_group_accepts_only_commits_without_a_generation(
    coordinated: Asker, version: int, unknown: int, epoch: int, member: dict[str, Any]
) -> None:
    topic, group = coordinated.create(1), new_group(coordinated)
    producer = begun(coordinated)
    code = producer.commit_offset(group, topic, 1, version=version, generation_id_or_member_epoch=epoch, **member)
    assert code == (unknown if epoch >= 0 else 0)


@pytest.mark.since_4_4
@pytest.mark.parametrize(
    ("version", "unknown"), [(5, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION), (6, ErrorCode.UNKNOWN_TOPIC_ID)]
)
def test_unknown_topics_and_partitions_are_rejected(coordinated: Asker, version: int, unknown: int) -> None:
    topic, group = coordinated.create(1), new_group(coordinated)
    producer = begun(coordinated)
    assert producer.commit_offset(group, UNKNOWN_TOPIC, 1, version=version) == unknown
    assert producer.commit_offset(group, Topic("", ZERO_UUID), 1, version=version) == unknown
    missing = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    assert producer.commit_offset(group, topic, 1, partition=5, version=version) == missing
    assert producer.described().transaction_state == "Empty"


def test_oversized_offset_metadata_is_rejected(coordinated: Asker) -> None:
    topic, group = coordinated.create(1), new_group(coordinated)
    producer = begun(coordinated)
    code = producer.commit_offset(group, topic, 1, metadata="x" * 4097)
    assert code == ErrorCode.OFFSET_METADATA_TOO_LARGE
    assert committed(coordinated, group, topic, require_stable=True) == (-1, 0)


def test_an_empty_group_id_is_rejected(coordinated: Asker) -> None:
    topic = coordinated.create(1)
    new_group(coordinated)
    producer = begun(coordinated)
    assert producer.commit_offset("", topic, 1) == ErrorCode.INVALID_GROUP_ID


@pytest.mark.parametrize(("metadata", "code", "offset"), [(1000, 0, 7), (2000, ErrorCode.UNKNOWN_SERVER_ERROR, -1)])
def test_a_large_commit_is_rejected_only_if_it_exceeds_one_batch(
    coordinated: Asker, metadata: int, code: int, offset: int
) -> None:
    topic, group = coordinated.create(1), new_group(coordinated)
    producer = begun(coordinated)
    begin(producer, group, OLD)
    row = TxnOffsetCommitRequestPartition(partition_index=0, committed_offset=7, committed_metadata="m" * metadata)
    request = TxnOffsetCommitRequest(
        transactional_id=producer.id,
        group_id=group,
        producer_id=producer.identity[0],
        producer_epoch=producer.identity[1],
        topics=[TxnOffsetCommitRequestTopic(name=topic.name, partitions=[row] * 600)],
    )
    (response,) = coordinated.ask(request, OLD).topics
    assert [entry.error_code for entry in response.partitions] == [code] * 600
    assert producer.end(True, OLD) == 0
    producer.at_rest()
    assert committed(coordinated, group, topic) == (offset, 0)
