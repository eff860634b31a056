"""Checks a few short random histories. The modules `runs` and `kills` run more seeds and kills."""

from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from random import Random

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

from compat_tests.history import kills
from compat_tests.history.clients import PassiveClient, commit_start, poll_one
from compat_tests.history.events import History
from compat_tests.history.runs import SETTINGS, Run, kill_again, run
from pykbroker.testing import KafkaBroker
from tests.support.brokers import pykbroker
from tests.support.seeds import SEED

SECONDS = 3.0
MIN_COMMITTED = 6  # committed transactions


def assert_enough_commits(workload: Run) -> None:
    """Asserts that the run committed enough transactions to be meaningful."""
    assert workload.committed() >= MIN_COMMITTED, workload.figures()


def test_history_without_faults_has_no_anomalies(bootstrap: str, unique: Callable[[str], str]) -> None:
    """Jepsen's analysis of Bufstream showed that runs without faults find bugs too."""
    print(f"seed {SEED}")
    assert_enough_commits(run(bootstrap, str(SEED), unique(str(SEED)), SECONDS, None, at_least=MIN_COMMITTED))


@pytest.mark.own_broker
def test_history_with_broker_kills_has_no_anomalies(tmp_path: Path) -> None:
    print(f"seed {SEED}")
    with pykbroker(tmp_path / "data", *SETTINGS) as broker:

        def kill(random: Random) -> None:
            kill_again(broker, random, 2, SECONDS)

        assert_enough_commits(run(broker.bootstrap, str(SEED), str(SEED), SECONDS, kill, at_least=MIN_COMMITTED))


@pytest.mark.own_broker
def test_pipeline_is_exactly_once_while_the_broker_is_killed(tmp_path: Path) -> None:
    print(f"seed {SEED}")
    assert_enough_commits(kills.run(tmp_path, 2, SEED, at_least=MIN_COMMITTED))


@pytest.mark.own_broker
def test_a_consumer_restarts_instead_of_rewinding_if_its_assignment_changes_during_a_transaction() -> None:
    """librdkafka 2.16 ignores the committed offset here, as it does with Apache Kafka."""
    with KafkaBroker(topics={"t": 2}) as kafka:
        client = PassiveClient(History(), kafka.bootstrap_servers, "t", 2, "one", "0")
        commit_start(client, "g")
        producer = Producer(kafka.client_config() | {"transactional.id": "x"})
        producer.init_transactions(30)
        producer.begin_transaction()
        with closing(Consumer(kafka.client_config() | {"group.id": "g", "auto.offset.reset": "error"})) as consumer:
            producer.send_offsets_to_transaction([TopicPartition("t", 0, 0)], consumer.consumer_group_metadata(), 30)
            consumer.incremental_assign([TopicPartition("t", 0), TopicPartition("t", 1)])
            kafka.wait_for_request("OffsetFetch")
            consumer.incremental_unassign([TopicPartition("t", 1)])
            with pytest.raises(KafkaException, match="_AUTO_OFFSET_RESET"):
                poll_one(client, consumer, 30, True, "g")
