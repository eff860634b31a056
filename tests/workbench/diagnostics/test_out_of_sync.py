"""The rule out_of_sync, with scripted metadata and one sweep a second."""

from types import SimpleNamespace

import pytest

from pykbroker.broker.metadata.topics import NO_LEADER, PartitionImage, TopicImage, TopicsImage
from pykbroker.ids import Endpoint, Uuid
from pykbroker.workbench.diagnostics.diagnosis import Diagnosis
from pykbroker.workbench.diagnostics.remote.facts import Result
from pykbroker.workbench.diagnostics.rules.cluster.out_of_sync import OutOfSync
from pykbroker.workbench.diagnostics.view import View


class Observer:
    """Watches broker 2, which follows broker 1."""

    def __init__(self, hosts=("one", "two")):
        self.endpoints = {number: Endpoint("A", "PLAINTEXT", host, 9092) for number, host in enumerate(hosts, 1)}
        self.diagnosis = Diagnosis([OutOfSync])
        self.now = self.end = 0

    def run(self, sweeps, *, step=1, rate=0, throttled=(), epoch=1, is_active=True, responds=True, **changes):
        partition = PartitionImage((1, 2), (), (1,), (), (), 1, 0, 0, 0)._replace(**changes)
        topic = TopicImage("orders", Uuid(bytes(16)), {0: partition})
        brokers = dict.fromkeys((1, 2), SimpleNamespace(epoch=epoch, is_active=is_active))
        image = SimpleNamespace(topics=TopicsImage({topic.id: topic}, {topic.name: topic}), brokers=brokers)
        config = SimpleNamespace(
            leader_replication_throttled_replicas=throttled, follower_replication_throttled_replicas=()
        )
        broker = SimpleNamespace(image=image, dynamic_config=SimpleNamespace(log_config=lambda _: config))
        reports = []
        for _ in range(sweeps):
            self.now += step
            self.end += rate
            view = View(broker, self.now, 0.0, 0.0)
            view.endpoints = self.endpoints
            list(self.diagnosis.play([], view))
            for query in list(self.diagnosis.facts.queries):
                ends = dict.fromkeys(query.partitions, self.end) if responds else None
                self.diagnosis.facts.store(query, Result(self.now, ends))
            for episode in self.diagnosis.episodes.settle(self.now):
                if episode.is_cured or not episode.has_ended:
                    reports.append("over" if episode.has_ended else episode.finding.text)
        assert not self.diagnosis.failed_at
        return reports


@pytest.mark.parametrize("adding", [(), (2,)])
def test_a_replica_without_progress_is_reported_until_it_is_in_sync(adding):
    observer = Observer()
    [report] = observer.run(20, adding_replicas=adding)
    assert "Broker 2 is running, but stays out of sync in 1 partition (orders-0) and makes no progress" in report
    assert observer.run(1, isr=(1, 2)) == ["over"]


def test_stopping_the_broker_does_not_count_as_a_recovery():
    observer = Observer()
    assert observer.run(20)
    assert observer.run(1, is_active=False) == []


@pytest.mark.parametrize("state", [{"rate": 1}, {"throttled": ["*"]}])
def test_a_slow_replica_has_five_minutes(state):
    observer = Observer()
    assert observer.run(295, **state) == []
    [report] = observer.run(10, **state)
    assert "has not caught up in 5 min" in report


@pytest.mark.parametrize(
    "state", [{"rate": 1, "adding_replicas": (2,)}, {"is_active": False}, {"responds": False}, {"leader": NO_LEADER}]
)
def test_a_moving_reassignment_and_stopped_brokers_are_not_reported(state):
    assert Observer().run(400, **state) == []


def test_restarts_and_jumps_of_the_clock_do_not_add_up():
    observer = Observer()
    assert [observer.run(12, epoch=epoch) for epoch in range(3)] == [[], [], []]
    assert Observer().run(6, step=3600) == []


@pytest.mark.parametrize(
    ("hosts", "cause"),
    [
        (("one", "two"), "Check advertised.listeners"),
        (("one", "localhost"), "Check advertised.listeners"),
        (("two", "two"), "Brokers 1 and 2 advertise the same address, two:9092"),
        (("localhost", "two"), "Broker 1 advertises localhost:9092"),
    ],
)
def test_the_address_of_the_leader_is_named(hosts, cause):
    [report] = Observer(hosts).run(20)
    assert f"It fetches from broker 1 at {hosts[0]}:9092. {cause}" in report
