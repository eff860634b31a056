"""pykbroker and Kafka brokers replicate from each other, under either kind of controller.

Each test runs under one kind of controller, or under both with PYKBROKER_MIXED=all. `mixed_runs` injects random
failures.
"""

import json
import os
import time
from collections.abc import Iterator

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from compat_tests.confluent.settings import KEEP_BROKERS
from compat_tests.history.clients import Feeder, Reader, Writer
from compat_tests.history.runs import verify
from compat_tests.java.test_dead_letters import letters, set_up, work
from compat_tests.mixed_cluster.mixed import KAFKA, OURS, MixedCluster, await_cluster, await_port, mixed_cluster
from compat_tests.mixed_cluster.mixed_runs import (
    INTERNAL,
    assert_replicas_equal,
    await_more,
    await_more_records,
    history,
    kill_and_start,
)

pytestmark = [pytest.mark.java, pytest.mark.own_broker, pytest.mark.timeout(600)]
SECONDS = 60


def under(controller: str) -> pytest.MarkDecorator:
    everything = os.environ.get("PYKBROKER_MIXED") == "all"
    return pytest.mark.parametrize("cluster", (KAFKA, OURS) if everything else (controller,), indirect=True)


@pytest.fixture(scope="module")
def cluster(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[MixedCluster]:
    with mixed_cluster(tmp_path_factory.mktemp("mixed"), request.param) as made:
        yield made


@pytest.mark.full
@under(KAFKA)
def test_history_has_no_anomalies_while_each_kind_of_broker_is_killed(cluster: MixedCluster) -> None:
    """Leaders and coordinators move between pykbroker and Kafka."""
    workload = history(cluster, "killed")
    workload.add_all()
    workload.start()
    try:
        await_more(workload)
        for kind in (OURS, KAFKA):
            kill_and_start(cluster, workload, cluster.of_kind(kind)[0])
    finally:
        workload.stop()
    verify(workload)
    assert_replicas_equal(cluster, workload.topic, workload.target, *INTERNAL)


@pytest.mark.full
@under(KAFKA)
def test_groups_and_transactions_move_with_their_coordinators(cluster: MixedCluster) -> None:
    """All coordinators move to a Kafka broker, then to a pykbroker broker."""
    workload = history(cluster, "coordinated")
    workload.add_group("member", 2)
    for kind, name in ((Feeder, "feeder"), (Writer, "writer")):
        workload.add(kind, name)
    workload.add_pipeline(1)
    workload.start()
    try:
        await_more(workload)
        for kind in (KAFKA, OURS):
            move_coordinators(cluster, cluster.of_kind(kind)[0])
            await_more(workload)
    finally:
        workload.stop()
    verify(workload)


def move_coordinators(cluster: MixedCluster, number: int) -> None:
    order = [number, *(each for each in cluster.brokers if each != number)]
    cluster.reassign({(topic, partition): order for topic in INTERNAL for partition in cluster.replicas(topic)})
    cluster.await_all_in_sync(*INTERNAL)
    cluster.elect_preferred(*INTERNAL)
    for topic in INTERNAL:
        await_cluster(lambda: set(cluster.leaders(topic)) == {number}, lambda: cluster.leaders(topic))  # noqa: B023  # called within this iteration


@pytest.mark.full
@under(OURS)
def test_no_duplicates_while_an_idempotent_producers_partitions_are_reassigned(cluster: MixedCluster) -> None:
    """See AutoMQ/automq#437 and librdkafka#4953. The partitions move to other brokers and back under load."""
    workload = history(cluster, "moved", copies=1)
    workload.add(Feeder, "feeder-a")
    workload.add(Feeder, "feeder-b")
    workload.add(Reader, "reader-a")
    workload.start()
    first = cluster.replicas(workload.topic)
    try:
        await_more_records(workload)
        there = {number: [each % len(cluster.brokers) + 1 for each in first[number]] for number in first}
        for wanted in (there, first):
            output = cluster.reassign({(workload.topic, number): replicas for number, replicas in wanted.items()})
            assert "Successfully started partition reassignments" in output
            cluster.await_isr(workload.topic, {number: set(replicas) for number, replicas in wanted.items()})
            await_cluster(lambda: cluster.replicas(workload.topic) == wanted, lambda: cluster.replicas(workload.topic))  # noqa: B023  # called within this iteration
            await_more_records(workload)
    finally:
        workload.stop()
    verify(workload)


@pytest.mark.full
@under(OURS)
def test_a_reassignment_is_throttled_and_cancelled(cluster: MixedCluster, topic: str) -> None:
    """One partition moves from pykbroker to Kafka, and one from Kafka to pykbroker."""
    ours, theirs = cluster.of_kind(OURS)[0], cluster.of_kind(KAFKA)[0]
    cluster.create(topic, [ours], [theirs])
    fill(cluster, topic, 3_000_000)  # three fetches' worth, because the first fetch is not throttled
    wanted = {(topic, 0): [theirs], (topic, 1): [ours]}
    throttled = cluster.reassign(wanted, "--throttle", "20000")
    assert "The inter-broker throttle limit was set to 20000 B/s" in throttled
    assert cluster.isr(topic) == {0: {ours}, 1: {theirs}}, "the throttle was not heeded"
    still = cluster.reassign(wanted, "--preserve-throttles", action="--verify")
    assert still.count("is still in progress") == 2
    cancelled = cluster.reassign(wanted, action="--cancel")
    assert f"Successfully cancelled partition reassignments for: {topic}-0,{topic}-1" in cancelled
    await_cluster(lambda: cluster.replicas(topic) == {0: [ours], 1: [theirs]}, lambda: cluster.replicas(topic))
    cluster.reassign(wanted)
    cluster.await_isr(topic, {0: {theirs}, 1: {ours}})
    done = cluster.reassign(wanted, action="--verify")
    assert done.count("is completed") == 2
    await_cluster(lambda: cluster.leaders(topic) == [theirs, ours], lambda: cluster.leaders(topic))


def fill(cluster: MixedCluster, topic: str, size: int) -> None:
    """Writes `size` bytes to each partition."""
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "batch.size": 20_000})
    for number in range(len(cluster.leaders(topic))):
        for _ in range(size // 10_000):
            producer.produce(topic, bytes(10_000), partition=number)
    assert producer.flush(SECONDS) == 0


@pytest.mark.full
@pytest.mark.since_4_4
@under(KAFKA)
def test_dead_letters_are_written_between_pykbroker_and_kafka(cluster: MixedCluster, topic: str, group: str) -> None:
    """Each source partition and its dead letter partition are led by different kinds of broker."""
    ours, theirs = cluster.of_kind(OURS)[0], cluster.of_kind(KAFKA)[0]
    cluster.create(topic, [ours], [theirs])
    queue = cluster.create(f"dlq.{topic}", [theirs], [ours], **{"errors.deadletterqueue.group.enable": "true"})
    set_up(cluster.bootstrap, group, queue)
    producer = Producer({"bootstrap.servers": cluster.bootstrap})
    for partition in (0, 1):
        producer.produce(topic, b"reject", partition=partition)
    assert producer.flush(SECONDS) == 0
    assert work(cluster.bootstrap, topic, group, 2) == ["reject 0 0 1", "reject 1 0 1"]
    found = letters(cluster.bootstrap, queue, 2)
    assert [f"Partition:{partition}" for partition in (0, 1)] == [letter.split("\t")[0] for letter in found]


@pytest.mark.full
@under(OURS)
def test_preferred_leaders_are_elected(cluster: MixedCluster, topic: str) -> None:
    """A broker of each kind restarts gracefully, and leads again only after kafka-leader-election."""
    preferred = list(cluster.brokers)
    cluster.create(topic, *([number, *(set(preferred) - {number})] for number in preferred))
    for number in (cluster.of_kind(OURS)[0], cluster.of_kind(KAFKA)[0]):
        cluster.brokers[number].stop()
        assert number not in cluster.leaders(topic)
        cluster.brokers[number].start()
        await_port(cluster.brokers[number])
        cluster.await_all_in_sync(topic)
    assert cluster.leaders(topic) != preferred
    assert "Successfully completed leader election (PREFERRED)" in cluster.elect_preferred(topic)
    await_cluster(lambda: cluster.leaders(topic) == preferred, lambda: cluster.leaders(topic))


@pytest.mark.full
@under(OURS)
def test_consumers_read_from_the_follower_in_their_rack(cluster: MixedCluster, topic: str) -> None:
    """KIP-392: each kind of leader redirects consumers to a follower of the other kind."""
    ours, theirs = cluster.of_kind(OURS)[0], cluster.of_kind(KAFKA)[0]
    cluster.create(topic, [ours, theirs], [theirs, ours])
    fill(cluster, topic, 100_000)
    assert read_from(cluster, topic, f"r{theirs}") == {0: theirs, 1: theirs}
    assert read_from(cluster, topic, f"r{ours}") == {0: ours, 1: ours}
    assert read_from(cluster, topic, "elsewhere") == {0: ours, 1: theirs}


def read_from(cluster: MixedCluster, topic: str, rack: str) -> dict[int, int]:
    """Reads the topic as a consumer in `rack`. Returns the broker that it last fetched each partition from."""
    brokers: dict[int, int] = {}

    def on_statistics(statistics: str) -> None:
        rows = json.loads(statistics)["topics"].get(topic, {"partitions": {}})["partitions"]
        brokers.update((int(number), row["broker"]) for number, row in rows.items() if int(number) >= 0)

    settings = {"bootstrap.servers": cluster.bootstrap, "client.rack": rack, "group.id": "racks", **KEEP_BROKERS}
    consumer = Consumer(
        {**settings, "statistics.interval.ms": 100, "stats_cb": on_statistics, "fetch.wait.max.ms": 200}
    )
    consumer.assign([TopicPartition(topic, number, 0) for number in (0, 1)])
    read = 0
    deadline = time.monotonic() + SECONDS
    while read < 20 and time.monotonic() < deadline:
        read += sum(message.error() is None for message in consumer.consume(20, 0.2))
    consumer.consume(1, 1.0)
    consumer.close()
    assert read == 20
    return brokers
