"""Three brokers lose power, and the leader loses the last 100 of 600 acknowledged records."""

import json
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewTopic

from compat_tests.cluster.nodes import OurNode
from compat_tests.cluster.quorum import Quorum, running_quorum, start
from compat_tests.confluent.settings import brokers_at
from tests.support.brokers import ROOT
from tests.support.waiting import eventually

pytestmark = pytest.mark.own_broker
TIMEOUT = 60
VALUES = [str(number).encode() for number in range(600)]
SEGMENT = "t-0/00000000000000000000.log"


@pytest.fixture
def quorum(tmp_path: Path) -> Iterator[Quorum]:
    with running_quorum(tmp_path) as made:
        yield made


def produce(quorum: Quorum, values: list[bytes]) -> None:
    errors = []
    producer = Producer({**brokers_at(quorum.bootstrap), "enable.idempotence": True})
    for value in values:
        producer.produce("t", value, on_delivery=lambda error, _: errors.append(error))
    producer.flush(TIMEOUT)
    assert errors == [None] * len(values)


def consume(quorum: Quorum) -> list[bytes]:
    consumer = Consumer({**brokers_at(quorum.bootstrap), "group.id": "g", "enable.partition.eof": True})
    consumer.assign([TopicPartition("t", 0, 0)])
    values = []
    while not (record := consumer.poll(TIMEOUT)).error():
        values.append(record.value())
    consumer.close()
    return values


def await_leader(quorum: Quorum, number: int, is_wanted) -> None:
    def leader() -> int:
        return next(topic for topic in quorum.metadata(number).topics if topic.name == "t").partitions[0].leader_id

    eventually(leader, is_wanted, seconds=TIMEOUT)


def lose_power(quorum: Quorum) -> tuple[OurNode, list[OurNode]]:
    """Returns the node that loses its tail, and the intact ones. All are down."""
    controller = quorum.node(1, "controller", quorum.static(1) | {"broker.session.timeout.ms": "3000"})
    brokers = [quorum.node(number, "broker", quorum.static(1)) for number in (2, 3, 4)]
    quorum.bootstrap = ",".join(quorum.clients[number] for number in (2, 3, 4))
    start(controller, *brokers)
    quorum.await_brokers(2, 3, 4)
    admin = quorum.admin(2)
    admin.create_topics([NewTopic("t", 1, replica_assignment=[[2, 3, 4]])])["t"].result(TIMEOUT)
    produce(quorum, VALUES[:500])
    synced = (quorum.data(2) / SEGMENT).stat().st_size
    produce(quorum, VALUES[500:])
    # The leader's session expires last, so it is the last known leader.
    for node in brokers[1:]:
        node.kill()
    quorum.await_brokers(2)
    brokers[0].kill()
    with (quorum.data(2) / SEGMENT).open("r+b") as segment:
        segment.truncate(synced)
    return brokers[0], brokers[1:]


def command(*arguments: str) -> str:
    done = subprocess.run(
        [sys.executable, "-m", "pykbroker", *arguments], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_the_longest_log_is_elected(quorum: Quorum) -> None:
    short, intact = lose_power(quorum)
    start(short, *intact)
    await_leader(quorum, 2, lambda leader: leader >= 0)
    quorum.await_in_sync(2)
    assert consume(quorum) == VALUES
    assert not list(quorum.folder.glob("*/*/saved-*"))


def test_a_replica_that_returns_after_the_election_saves_its_records(quorum: Quorum) -> None:
    short, (late, _) = lose_power(quorum)
    short.start()
    await_leader(quorum, 2, lambda leader: leader == 2)
    late.start()
    [copy] = eventually(lambda: list(quorum.data(3).glob("t-0/saved-*.zip")), seconds=TIMEOUT)
    late.stop()
    late.errors.write_text("")
    late.start()
    eventually(late.errors.read_text, lambda log: f"set data aside in {copy}" in log, seconds=TIMEOUT)

    rows = map(json.loads, command("dump-log", "--records", "--json", str(copy)).splitlines())
    assert [row["offset"] for row in rows if row["row"] == "record"] == list(range(500, 600))
    assert consume(quorum) == VALUES[:500]
    command("load", str(copy), "--bootstrap", quorum.clients[2])
    assert consume(quorum) == VALUES
    copy.unlink()
    eventually(late.errors.read_text, lambda log: "Over: This broker has set data aside" in log, seconds=TIMEOUT)
