"""Tests TxnOffsetCommit and transaction markers in a group shard: validation, and the batches that are written."""

from collections.abc import Callable
from typing import Any

import pytest

from pykbroker.broker.coordinator.group.group_shard import GroupShard
from pykbroker.broker.coordinator.shard import Marker, Outcome
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.protocol.messages.txn_offset_commit import (
    TxnOffsetCommitRequest,
    TxnOffsetCommitRequestPartition,
    TxnOffsetCommitRequestTopic,
    TxnOffsetCommitResponse,
)
from pykbroker.record.batch import parse_header
from tests.broker.coordinator.group.plays import (
    GROUP,
    TOPIC_ID,
    TP,
    Failure,
    GroupPlay,
    commit,
    commit_answered,
    committed,
    fetched,
    join,
    reload,
    stable,
)
from tests.support.playbook import after, nothing

DAY = 24 * 3600
GUARD = object()


def txn_commit(
    actor: str,
    offset: int,
    *,
    producer_id: int = 7,
    group: str = GROUP,
    metadata: str = "",
    epoch: int = -1,
    version: int = 5,
    **member: Any,
) -> Callable[[GroupPlay], None]:
    row = TxnOffsetCommitRequestPartition(partition_index=0, committed_offset=offset, committed_metadata=metadata)
    request = TxnOffsetCommitRequest(
        transactional_id="tx",
        group_id=group,
        producer_id=producer_id,
        producer_epoch=3,
        generation_id_or_member_epoch=epoch,
        topics=[TxnOffsetCommitRequestTopic(name="t", topic_id=TOPIC_ID, partitions=[row])],
        **member,
    )
    return lambda play: play.run(actor, lambda shard: shard.commit_transactional_offsets(version, request, GUARD))


def marker(actor: str, commits: bool, producer_id: int = 7) -> Callable[[GroupPlay], None]:
    def operation(_: GroupShard) -> Outcome[bool]:
        out: Outcome[bool] = Outcome(True)
        out.marker = Marker(producer_id, 3, 0, commits)
        return out

    return lambda play: play.run(actor, operation)


def txn_answered(actor: str, code: int = 0) -> Callable[[GroupPlay], None]:
    def effect(play: GroupPlay) -> None:
        answer = play.take(actor)
        if isinstance(answer, Failure):
            assert answer.error_code == code
            return
        assert isinstance(answer, TxnOffsetCommitResponse)
        assert answer.topics[0].partitions[0].error_code == code

    return effect


def marked(actor: str) -> Callable[[GroupPlay], None]:
    def effect(play: GroupPlay) -> None:
        assert play.take(actor) is True

    return effect


def unstable(play: GroupPlay) -> None:
    assert fetched(play, require_stable=True).error_code == E.UNSTABLE_OFFSET_COMMIT


@pytest.mark.parametrize("commits", [True, False])
def test_offsets_wait_for_their_marker(commits: bool) -> None:
    play = GroupPlay()
    play << commit("x", 1) >> commit_answered("x")
    play << txn_commit("p", 5) >> txn_answered("p") >> committed(1) >> unstable
    play << reload >> committed(1) >> unstable
    play << marker("c", commits) >> marked("c") >> committed(5 if commits else 1)
    play << reload >> committed(5 if commits else 1) >> nothing


def test_batches_carry_the_producer_id_and_transactional_flags() -> None:
    play = GroupPlay()
    play << txn_commit("p", 5) >> txn_answered("p") << marker("c", True) >> marked("c")
    data, end = (parse_header(batch) for batch in play.log.batches[TP])
    assert (data.producer_id, data.producer_epoch, data.base_sequence) == (7, 3, 0)
    assert (data.is_transactional, data.is_control) == (True, False)
    assert (end.is_transactional, end.is_control, end.producer_id) == (True, True, 7)
    assert play.log.guards == [GUARD, None]


def test_the_offset_is_stored_with_the_id_of_its_topic() -> None:
    play = GroupPlay()
    play << txn_commit("p", 5) << marker("c", True) << reload
    offset = play.shard.offsets.offsets.get(GROUP, TopicPartition("t", 0))
    assert offset is not None
    assert (offset.offset, offset.topic_id) == (5, TOPIC_ID)


def test_a_plain_commit_that_came_later_wins() -> None:
    play = GroupPlay()
    play << txn_commit("p", 5) << commit("x", 9) << marker("c", True)
    play >> txn_answered("p") >> commit_answered("x") >> marked("c") >> committed(9)


def test_later_commit_wins_between_two_open_transactions() -> None:
    play = GroupPlay()
    play << txn_commit("p", 5) << txn_commit("q", 6, producer_id=8) << marker("c", True, 8)
    play >> txn_answered("p") >> txn_answered("q") >> marked("c") >> committed(6) >> unstable
    play << marker("c", True) >> marked("c") >> committed(6)


def test_only_members_of_the_current_generation_may_commit() -> None:
    """See KIP-447."""
    play = GroupPlay()
    play << stable("a", "b")
    me = play.ids["a"]
    play << txn_commit("p", 1, member_id=me, epoch=1) >> txn_answered("p")
    play << txn_commit("p", 1, member_id=me, epoch=0) >> txn_answered("p", E.ILLEGAL_GENERATION)
    play << txn_commit("p", 1, member_id="nobody", epoch=1) >> txn_answered("p", E.UNKNOWN_MEMBER_ID)
    play << txn_commit("p", 1, member_id=me) >> txn_answered("p", E.ILLEGAL_GENERATION)
    play << txn_commit("p", 1) >> txn_answered("p")  # old clients send no member id


def test_commit_is_accepted_during_a_rebalance() -> None:
    play = GroupPlay()
    play << stable("a", "b") << join("a")
    play << txn_commit("p", 1, member_id=play.ids["b"], epoch=1) >> txn_answered("p")


def test_unknown_group_rejects_commits_that_have_a_generation() -> None:
    play = GroupPlay()
    play << txn_commit("p", 1, member_id="m", epoch=1) >> txn_answered("p", E.ILLEGAL_GENERATION)
    play << txn_commit("p", 1, member_id="m", epoch=1, version=6) >> txn_answered("p", E.GROUP_ID_NOT_FOUND)
    play << txn_commit("p", 1, member_id="m") >> txn_answered("p")


def test_oversized_metadata_is_rejected() -> None:
    play = GroupPlay()
    play << txn_commit("p", 1, metadata="x" * 4097) >> txn_answered("p", E.OFFSET_METADATA_TOO_LARGE)


def test_oversized_metadata_creates_the_group_but_no_transaction() -> None:
    play = GroupPlay()
    play << txn_commit("p", 1, metadata="x" * 4097) >> txn_answered("p", E.OFFSET_METADATA_TOO_LARGE)
    assert play.group.state == "Empty"
    assert not play.shard.offsets.has_open_transactions(play.group.group_id)


@pytest.mark.parametrize("code", [E.INVALID_TXN_STATE, E.INVALID_PRODUCER_EPOCH])
def test_rejected_append_leaves_the_offsets_unchanged(code: E) -> None:
    play = GroupPlay()
    play << commit("x", 1) >> commit_answered("x")
    play.log.failures.append(KafkaError(code))
    play << txn_commit("p", 5) >> txn_answered("p", code)
    play.log.failures.append(KafkaError(code))
    play << marker("c", True)
    answer = play.take("c")
    assert answer.error_code == code
    assert play.context.state == "active"
    play >> committed(1)


def test_marker_takes_effect_only_once_it_is_replicated() -> None:
    play = GroupPlay()
    play << txn_commit("p", 5) >> txn_answered("p")
    play.log.auto_commit = False
    play << marker("c", True) >> nothing >> committed(-1)
    play.log.commit(TP)
    play >> marked("c") >> committed(5)


def test_offset_does_not_expire_while_a_transaction_updates_it() -> None:
    """A tombstone for the old offset would also delete the pending one (redpanda#31483)."""
    play = GroupPlay()
    play << commit("x", 1) >> commit_answered("x") << after(6.9 * DAY) << txn_commit("t", 2) >> txn_answered("t")
    play << after(0.2 * DAY) >> committed(1) << reload << after(0.2 * DAY) >> committed(1)
    play << marker("m", True) >> marked("m") >> committed(2) << reload >> committed(2)
    play << after(6.5 * DAY) >> committed(2) << after(0.2 * DAY) >> committed(None)
