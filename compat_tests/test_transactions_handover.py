"""Transactions on a data directory that pykbroker and the real Kafka take over from each other."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from pykbroker.ids import ZERO_UUID
from pykbroker.protocol.error_codes import ErrorCode
from tests.broker.handlers.broker.test_txn_offset_commit import committed, new_group
from tests.support.brokers import begin, pykbroker
from tests.support.requests.asker import Topic
from tests.support.requests.socket_asker import SocketAsker
from tests.support.requests.transactions import LATER, Identity, TransactionalProducer, begun, stable_offsets
from tests.support.topic_logs import golden_directory
from tests.support.waiting import eventually
from tools.oracle import cluster

pytestmark = pytest.mark.own_broker

# The settings with which tools/oracle/cluster.py starts Kafka.
FEW_PARTITIONS = ("transaction.state.log.num.partitions=10", "offsets.topic.num.partitions=10")
# On a busy machine, Kafka can miss heartbeats for the default 9 s and fence its own broker.
LONG_SESSION = {"broker.session.timeout.ms": "120000"}
# Longer than a handover on a busy machine, so that the open transaction does not time out.
LONG_TRANSACTION_MS = 900_000
# Seconds for a test that starts three brokers one after the other; Kafka alone may take 90.
THREE_STARTS = 300
NOT_SERVED = ("authorizer.", "super.users", "allow.everyone", "internal.")


@contextmanager
def pykbroker_on(folder: Path) -> Iterator[SocketAsker]:
    begin(folder / "n1" / "data")
    with pykbroker(folder / "n1" / "data", *FEW_PARTITIONS) as broker:
        asker = SocketAsker(broker.bootstrap)
        yield asker
        asker.client.close()


@contextmanager
def kafka_on(folder: Path) -> Iterator[SocketAsker]:
    with cluster.up(folder, settings=LONG_SESSION, heap="512m") as running:
        asker = SocketAsker(running.bootstrap)
        yield asker
        asker.client.close()


def resumed(asker: SocketAsker, transactional_id: str, identity: Identity) -> TransactionalProducer:
    """Returns a producer with an existing id and epoch, as if it had only reconnected."""
    producer = TransactionalProducer(asker, transactional_id)
    producer.identity = identity
    return producer


def produce(producer: TransactionalProducer, topic: Topic) -> None:
    """Produces one batch. Retries, as clients do, while a restarted broker cannot reach its coordinator."""
    later = LATER | {ErrorCode.NOT_ENOUGH_REPLICAS, ErrorCode.NETWORK_EXCEPTION}
    assert eventually(lambda: producer.produce(topic).error_code, lambda code: code not in later) == 0


def commit_offset(producer: TransactionalProducer, group: str, topic: Topic, offset: int) -> None:
    assert eventually(lambda: producer.commit_offset(group, topic, offset), lambda code: code not in LATER) == 0


@pytest.mark.java
@pytest.mark.timeout(THREE_STARTS)
def test_open_transaction_survives_a_handover_to_kafka_and_back(tmp_path: Path) -> None:
    (tmp_path / "n1").mkdir()
    with pykbroker_on(tmp_path) as asker:
        topic, group = asker.create(1), new_group(asker)
        first = begun(asker, "first", timeout_ms=LONG_TRANSACTION_MS)
        produce(first, topic)
        commit_offset(first, group, topic, 1)
        assert first.end(True) == 0
        first.at_rest()
        produce(first, topic)
        assert first.end(False) == 0
        first.at_rest()
        produce(first, topic)
        commit_offset(first, group, topic, 5)
    with kafka_on(tmp_path) as asker:
        second = resumed(asker, "first", first.identity)
        assert second.at_rest().transaction_state == "Ongoing"
        assert stable_offsets(asker, topic)[:2] == (5, 4)
        new_group(asker)
        assert committed(asker, group, topic) == (1, 0)
        assert second.end(True) == 0
        second.at_rest()
        assert committed(asker, group, topic) == (5, 0)
        assert stable_offsets(asker, topic)[:2] == (6, 6)
        produce(second, topic)
        commit_offset(second, group, topic, 7)
    with pykbroker_on(tmp_path) as asker:
        third = resumed(asker, "first", second.identity)
        assert third.at_rest().transaction_state == "Ongoing"
        assert committed(asker, group, topic) == (5, 0)
        assert third.try_end(False, identity=first.identity) != 0
        assert third.end(True) == 0
        third.at_rest()
        assert committed(asker, group, topic) == (7, 0)
        assert stable_offsets(asker, topic)[:2] == (8, 8)


@pytest.mark.parametrize("state", ["clean", "killed", "torn"])
def test_expired_transaction_in_kafkas_directory_is_aborted(state: str, tmp_path: Path) -> None:
    data, manifest = golden_directory(state, tmp_path)
    settings = {
        **manifest["settings"],
        "transaction.abort.timed.out.transaction.cleanup.interval.ms": "300",
    }
    ours = [f"{key}={value}" for key, value in settings.items() if not key.startswith(NOT_SERVED)]
    with pykbroker(data, *ours) as broker:
        asker = SocketAsker(broker.bootstrap)
        for transactional_id, served in manifest["served"]["transactions"].items():
            producer = TransactionalProducer(asker, transactional_id)
            row = producer.at_rest()
            if transactional_id != "tx-open":
                assert row.transaction_state == served["state"]
                assert (row.producer_id, row.producer_epoch) == (served["producer_id"], served["producer_epoch"])
        producer = TransactionalProducer(asker, "tx-open")
        row = producer.ended()
        assert (row.transaction_state, row.producer_id, row.producer_epoch) == ("CompleteAbort", 17, 2)
        topic = Topic("txn-open", ZERO_UUID)
        assert stable_offsets(asker, topic, offset=6) == (17, 17, [(17, 6)])
        # The transactional id can be used again.
        assert producer.init() == 0
        assert producer.identity == (17, 3)
        assert producer.produce(topic).error_code == 0
        assert producer.end(True) == 0
        producer.at_rest()
        assert stable_offsets(asker, topic)[:2] == (19, 19)
        asker.client.close()
