"""Tests that a transaction coordinator acts only on replicated records, while it gains or loses its partition."""

from contextlib import closing
from pathlib import Path

import pytest

from pykbroker.broker.coordinator.transaction.transaction_metadata import COMPLETE_ABORT, COMPLETE_COMMIT, ONGOING
from pykbroker.broker.log.follower_append import append_as_follower
from pykbroker.errors import KafkaError
from pykbroker.ids import DIRECTORY_UNASSIGNED
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.record.builder import build_batch
from tests.broker.coordinator.transaction.plays import (
    ID,
    STATE,
    A,
    B,
    TransactionPlay,
    add,
    commit_log,
    done,
    end,
    has_markers,
    hold_commits,
    identified,
    init,
    is_in,
    partition_answers,
    rejected,
    reload,
    write_markers,
)
from tests.support.memory_replicas import MemoryBroker, partition_image
from tests.support.playbook import after

OLD = 0  # the transaction version of librdkafka


def lose_uncommitted(play: TransactionPlay) -> None:
    """Moves the coordinator to a replica that has only the committed records."""
    play.log.truncate(STATE, play.log.watermarks[STATE])
    play << reload << commit_log


async def test_deposed_coordinator_does_not_acknowledge_a_truncated_write(tmp_path: Path) -> None:
    """A metadata update reaches the replicas before the coordinators, and the fetcher can run in between."""
    with closing(MemoryBroker(tmp_path)) as broker:
        broker.create(STATE.topic)
        service, partition = broker.transactions, broker.partition(STATE.topic)
        service.on_elected(0, 0)
        producer = await service.init_producer_id(ID, 60_000, None)
        two = partition_image(1, 0)._replace(replicas=(1, 2), isr=(1, 2), directories=(DIRECTORY_UNASSIGNED,) * 2)
        broker.set_partition(STATE.topic, two)
        _, written = service.runtime.begin(0, lambda shard: shard.add_partitions(ID, producer, [A], OLD))

        broker.elect(STATE.topic, leader=2, epoch=1)
        partition.log.truncate_to(1)
        append_as_follower(partition.log, build_batch([(b"other", None, (), 1)], base_offset=1, leader_epoch=1), 0)
        partition.followed(2, 0)
        assert partition.log.high_watermark == 2
        service.on_resigned(0, 1)

        with pytest.raises(KafkaError) as caught:
            written.result()
        assert caught.value.code == E.NOT_LEADER_OR_FOLLOWER


def test_retry_is_not_acknowledged_before_the_loaded_record_is_committed() -> None:
    play = TransactionPlay()
    play << init() >> identified("p", 100, 0)
    play << hold_commits << add("p", A, version=OLD) << reload >> rejected("p", E.NOT_LEADER_OR_FOLLOWER)
    play << add("p", A, version=OLD) >> rejected("p", E.CONCURRENT_TRANSACTIONS)
    play << commit_log << add("p", A, version=OLD) >> done("p")


def with_loaded_commit() -> TransactionPlay:
    """Returns a new coordinator that has loaded an uncommitted PREPARE_COMMIT. Its first marker for B will fail."""
    play = TransactionPlay()
    play << init() << add("p", A, B, version=OLD) >> identified("p", 100, 0) >> done("p")
    play << partition_answers(B, E.NOT_LEADER_OR_FOLLOWER)
    play << hold_commits << end("p", True, OLD) << reload >> rejected("p", E.NOT_LEADER_OR_FOLLOWER)
    return play


def test_transaction_stays_atomic_if_a_loaded_commit_is_lost() -> None:
    play = with_loaded_commit()
    play << lose_uncommitted >> is_in(ONGOING)
    play << after(80) >> is_in(COMPLETE_ABORT) >> has_markers(B, (100, 1, False)) >> has_markers(A, (100, 1, False))


def test_markers_wait_until_a_loaded_commit_is_replicated() -> None:
    play = with_loaded_commit()
    play << after(80) >> has_markers(A)
    play << commit_log << write_markers << write_markers >> is_in(COMPLETE_COMMIT)
    play >> has_markers(A, (100, 0, True)) >> has_markers(B, (100, 0, True))


@pytest.mark.parametrize("high_watermark", [0, 1, 2])
def test_lagging_high_watermark_neither_fences_nor_hides_a_producer(high_watermark: int) -> None:
    play = TransactionPlay()
    play << init() << init() << add("p", A) >> identified("p", 100, 0) >> identified("p", 100, 1) >> done("p")
    play.log.watermarks[STATE] = high_watermark
    play << hold_commits << reload
    assert play.service.all() == [play.service.describe(ID)] == [play.state]
    play << add("p", B) >> rejected("p", E.CONCURRENT_TRANSACTIONS)
    play << end("p", True) >> rejected("p", E.CONCURRENT_TRANSACTIONS)
    play << commit_log << end("p", True) >> identified("p", 100, 2)
