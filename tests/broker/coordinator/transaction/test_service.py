"""Tests behaviour common to all transaction APIs: validation, error mapping and producer id allocation."""

from collections.abc import Awaitable, Callable

import pytest
import trio
import trio.testing

from pykbroker.broker.coordinator.transaction.marker_loop import KAFKA_DELAY_SECONDS
from pykbroker.broker.coordinator.transaction.service import ClusterAccess
from pykbroker.broker.coordinator.transaction.transaction_metadata import COMPLETE_COMMIT, NEVER_MS, ProducerIdentity
from pykbroker.broker.pending import Pending
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.protocol.hashes import partition_for_id
from tests.broker.coordinator.transaction.plays import ID, A, B, TransactionPlay, fail_append

UNKNOWN_PRODUCER = ProducerIdentity(1, 0)


async def code_of(awaitable: Awaitable[object]) -> int:
    with pytest.raises(KafkaError) as caught:
        await awaitable
    return caught.value.code


async def test_transaction_is_complete_when_end_txn_returns() -> None:
    play = TransactionPlay()
    service = play.service
    producer = await service.init_producer_id(ID, 1000, None)
    await service.add_partitions(ID, producer, [A], 2)
    assert await service.missing_partitions(ID, producer, [A, B]) == {B}
    assert await service.end(ID, producer, commit=True, client_version=2) == (producer.producer_id, 1)
    assert service.describe(ID).state == COMPLETE_COMMIT
    assert [metadata.transactional_id for metadata in service.all()] == [ID]


async def test_with_kafkas_timing_the_next_transaction_has_to_retry(nursery, mock_clock) -> None:
    service = TransactionPlay(has_kafka_timing=True).service
    nursery.start_soon(service.markers.run)
    producer = await service.init_producer_id(ID, 1000, None)
    for _ in range(2):
        await service.add_partitions(ID, producer, [A], 0)
        await service.end(ID, producer, commit=True, client_version=0)
        await trio.testing.wait_all_tasks_blocked()
        assert await code_of(service.add_partitions(ID, producer, [A], 0)) == E.CONCURRENT_TRANSACTIONS
        mock_clock.jump(KAFKA_DELAY_SECONDS)
        await trio.testing.wait_all_tasks_blocked()
        assert service.describe(ID).state == COMPLETE_COMMIT


async def test_producer_ids_are_fetched_when_there_are_none() -> None:
    play = TransactionPlay()
    play.numbers.stock = 0
    assert await play.service.init_producer_id(ID, 1000, None) == (100, 0)
    assert await play.service.init_producer_id("other", 1000, None) == (101, 0)
    assert play.numbers.reserved == 2


async def test_invalid_transactional_ids_and_timeouts_are_rejected() -> None:
    service = TransactionPlay().service
    longest = 900_000
    assert await code_of(service.init_producer_id("", 1000, None)) == E.INVALID_REQUEST
    for timeout in (0, -1, longest + 1):
        assert await code_of(service.init_producer_id(ID, timeout, None)) == E.INVALID_TRANSACTION_TIMEOUT
    assert await service.init_producer_id(ID, longest, None)
    assert await code_of(service.add_partitions("", UNKNOWN_PRODUCER, [A], 0)) == E.INVALID_REQUEST
    assert await code_of(service.end("", UNKNOWN_PRODUCER, commit=True, client_version=0)) == E.INVALID_REQUEST
    assert await code_of(service.missing_partitions("", UNKNOWN_PRODUCER, [A])) == E.INVALID_REQUEST
    with pytest.raises(KafkaError) as caught:
        service.describe("")
    assert caught.value.code == E.INVALID_REQUEST
    with pytest.raises(KafkaError) as caught:
        service.describe("unknown")
    assert caught.value.code == E.TRANSACTIONAL_ID_NOT_FOUND


async def test_two_phase_commit_must_be_enabled() -> None:
    """Covers the part of KIP-939 that Kafka 4.3.1 implements."""
    denied = TransactionPlay().service
    code = await code_of(denied.init_producer_id(ID, 0, None, enable_2pc=True))
    assert code == E.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
    assert await code_of(denied.init_producer_id(ID, 1, None, keep_prepared=True)) == E.UNSUPPORTED_VERSION
    play = TransactionPlay(transaction_two_phase_commit_enable=True)
    await play.service.init_producer_id(ID, 0, None, enable_2pc=True)
    assert play.state.timeout_ms == NEVER_MS


@pytest.mark.parametrize(
    ("code", "client_code"),
    [
        (E.NOT_ENOUGH_REPLICAS, E.COORDINATOR_NOT_AVAILABLE),
        (E.NOT_LEADER_OR_FOLLOWER, E.NOT_COORDINATOR),
        (E.MESSAGE_TOO_LARGE, E.UNKNOWN_SERVER_ERROR),
    ],
)
async def test_log_errors_are_mapped_to_coordinator_errors(code: int, client_code: int) -> None:
    play = TransactionPlay()
    play << fail_append(code)
    assert await code_of(play.service.init_producer_id(ID, 1000, None)) == client_code


async def test_an_open_transaction_makes_a_new_producer_wait() -> None:
    service = TransactionPlay().service
    producer = await service.init_producer_id(ID, 1000, None)
    await service.add_partitions(ID, producer, [A], 2)
    assert await code_of(service.init_producer_id(ID, 1000, None)) == E.CONCURRENT_TRANSACTIONS
    assert await service.init_producer_id(ID, 1000, None) == (producer.producer_id, 2)


async def test_requests_fail_with_not_coordinator_after_resignation() -> None:
    play = TransactionPlay()
    play.service.on_resigned(0, None)
    calls: list[Callable[[], Awaitable[object]]] = [
        lambda: play.service.init_producer_id(ID, 1000, None),
        lambda: play.service.add_partitions(ID, UNKNOWN_PRODUCER, [A], 0),
        lambda: play.service.end(ID, UNKNOWN_PRODUCER, commit=True, client_version=0),
    ]
    for call in calls:
        assert await code_of(call()) == E.NOT_COORDINATOR
    assert play.service.all() == []


@pytest.mark.parametrize("version", [0, 2])
async def test_local_coordinator_verifies_and_adds_partitions(version: int) -> None:
    play = TransactionPlay(version)
    service = play.service
    producer = await service.init_producer_id(ID, 1000, None)
    await service.add_partitions(ID, producer, [A], version)
    assert await service.admit(ID, producer, [A, B], adds=False) == {B: E.TRANSACTION_ABORTABLE}
    assert await service.admit(ID, producer, [A, B], adds=True) == {}
    assert await service.admit(ID, producer, [A, B], adds=False) == {}
    stranger = ProducerIdentity(producer.producer_id + 1, 0)
    assert await service.admit(ID, stranger, [A], adds=True) == {A: E.INVALID_PRODUCER_ID_MAPPING}
    service._topic_partitions = lambda: None
    assert await service.admit(ID, producer, [A], adds=False) == {A: E.COORDINATOR_NOT_AVAILABLE}


@pytest.mark.parametrize(
    ("leader", "code"), [(1, 0), (None, E.COORDINATOR_NOT_AVAILABLE), (-1, E.COORDINATOR_NOT_AVAILABLE), (2, None)]
)
async def test_partition_admission_is_routed_to_the_coordinator(leader: int | None, code: int | None) -> None:
    """The local broker is 1. It reaches broker 2 through its AddPartitionsManager."""
    play = TransactionPlay()
    service = play.service
    producer = await service.init_producer_id(ID, 1000, None)
    service._elsewhere = ClusterAccess(
        1, lambda tp: leader if tp.topic == "__transaction_state" else None, Others, lambda _: False
    )
    expected = {} if code == 0 else {A: E.NETWORK_EXCEPTION if code is None else code}
    assert await service.admit(ID, producer, [A], adds=True) == expected


async def test_a_replicated_coordinator_rejects_only_after_a_commit() -> None:
    play = TransactionPlay()
    service = play.service
    producer = await service.init_producer_id(ID, 1000, None)
    service._elsewhere = ClusterAccess(1, lambda _: 1, Others, lambda _: True)
    assert await service.admit(ID, producer, [A], adds=True) == {}
    ahead = producer._replace(epoch=1)
    for identity, adds, code in (
        (producer, False, E.TRANSACTION_ABORTABLE),
        (ahead, False, E.PRODUCER_FENCED),
        (ahead, True, E.PRODUCER_FENCED),
    ):
        assert await service.admit(ID, identity, [B], adds=adds) == {B: code}
        play << fail_append(E.NOT_LEADER_OR_FOLLOWER)
        assert await service.admit(ID, identity, [B], adds=adds) == {B: E.NOT_COORDINATOR}


class Others:
    """A fake OtherBrokers for which broker 2 is unreachable."""

    @property
    def admissions(self) -> Others:
        return self

    def ask(
        self, broker_id: int, _id: str, _producer: object, partitions: list[object], *, adds: bool
    ) -> Pending[object]:
        assert (broker_id, adds) == (2, True)
        pending: Pending[object] = Pending()
        pending.complete(dict.fromkeys(partitions, E.NETWORK_EXCEPTION))
        return pending


def test_partition_count_is_fixed_once_the_state_topic_exists() -> None:
    """Adding partitions to the topic must not move transactional ids."""
    play = TransactionPlay()
    counts = [None, 7, 9]
    service = play.service
    service._topic_partitions = lambda: counts[0]
    service._partitions = None
    assert not service.has_coordinators
    assert service.partition_for(ID) == partition_for_id(ID, 50)
    counts.pop(0)
    assert service.has_coordinators
    assert service.partition_for(ID) == partition_for_id(ID, 7)
    counts.pop(0)
    assert service.partition_for(ID) == partition_for_id(ID, 7)
