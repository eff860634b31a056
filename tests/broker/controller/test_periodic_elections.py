"""Tests periodic preferred leader elections and periodic unclean elections."""

from pathlib import Path
from typing import Any

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.controller.election.elections import balance_leaders, elect_uncleanly
from pykbroker.broker.controller.election.periodic_elections import PeriodicElections
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.topics import PartitionImage
from pykbroker.clock import ManualClock
from tests.broker.controller.images import broker, image_of, partition_of, replayed, topic_of
from tests.support.controller_nodes import ControllerNode
from tests.support.metadata_logs import NOW

CONFIG = BrokerConfig()
UNCLEAN = BrokerConfig({"unclean.leader.election.enable": "true"})


def image(*partitions: PartitionImage) -> MetadataImage:
    """Builds an image with topic t and brokers 1 to 3. Broker 3 is fenced."""
    topic = topic_of("t", *[(1,)] * len(partitions))._replace(partitions=dict(enumerate(partitions)))
    return image_of(broker(1), broker(2), broker(3, fenced=True), topics=[topic])


def led_by(leader: int, replicas: tuple[int, ...] = (1, 2), **fields: Any) -> PartitionImage:
    return partition_of(replicas)._replace(leader=leader, **fields)


def leaders(present: MetadataImage, records: Any) -> list[int]:
    topic = replayed(present, records).topics.get("t")
    assert topic is not None
    return [partition.leader for partition in topic.partitions.values()]


def test_preferred_leaders_that_are_in_sync_lead_again() -> None:
    present = image(
        led_by(1),
        led_by(2),
        led_by(2, isr=(2,)),  # the preferred replica is not in sync
        led_by(2, replicas=(3, 2)),  # the preferred replica is fenced
        led_by(-1, isr=(3,), replicas=(3, 1)),  # no replica can lead
    )
    result = balance_leaders(present, CONFIG, 10)
    assert (len(result.records), result.response) == (1, False)
    assert leaders(present, result.records) == [1, 1, 2, 2, -1]


def test_elections_stop_at_the_limit_and_report_that_more_remain() -> None:
    present = image(*[led_by(2)] * 3)
    result = balance_leaders(present, CONFIG, 2)
    assert (len(result.records), result.response) == (2, True)
    assert leaders(present, result.records) == [1, 1, 2]
    assert elect_uncleanly(image(*[led_by(-1, isr=(3,))] * 3), UNCLEAN, 2).response


def test_unclean_elections_happen_only_if_enabled() -> None:
    present = image(led_by(-1, isr=(3,), replicas=(3, 1)), led_by(2))
    assert elect_uncleanly(present, CONFIG, 10).records == []
    result = elect_uncleanly(present, UNCLEAN, 10)
    assert leaders(present, result.records) == [1, 2]
    partition = replayed(present, result.records).topics.partition("t", 0)
    assert partition is not None
    assert (partition.isr, partition.leader_recovery_state) == ((1,), 1)


# Scheduling


def test_each_election_type_has_its_own_interval() -> None:
    config = BrokerConfig(
        {"leader.imbalance.check.interval.seconds": "20", "unclean.leader.election.interval.ms": "30000"}
    )
    periodic = PeriodicElections(config, 100.0)
    assert periodic.next_deadline() == 120.0
    assert list(periodic.due(119.9)) == []
    (decide,) = periodic.due(121.0)
    assert decide(image(led_by(2))).records
    assert periodic.next_deadline() == 130.0
    assert len(list(periodic.due(141.0))) == 2


def test_auto_leader_rebalance_can_be_disabled() -> None:
    config = BrokerConfig({"auto.leader.rebalance.enable": "false", "leader.imbalance.check.interval.seconds": "1"})
    assert PeriodicElections(config, 0.0).next_deadline() == 300.0


def test_elections_beyond_the_limit_continue_immediately(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pykbroker.broker.controller.election.periodic_elections.MAX_ELECTIONS", 2)
    periodic = PeriodicElections(BrokerConfig({"leader.imbalance.check.interval.seconds": "20"}), 0.0)
    present = image(*[led_by(2)] * 3)
    for deadline, left in ((20.0, 1), (40.0, 0)):
        (decide,) = periodic.due(20.0)
        present = replayed(present, decide(present).records)
        assert leaders(present, []).count(2) == left
        assert periodic.next_deadline() == deadline


def test_controller_restores_the_preferred_leader_periodically(tmp_path: Path) -> None:
    clock = ManualClock(wall_ms=NOW)
    node = ControllerNode(tmp_path, clock=clock, leader_imbalance_check_interval_seconds=5).start()
    node.bring_up(1, 2)
    node.create("t", [2, 1])
    node.heartbeat(2, want_fence=True)
    assert node.partition("t").leader == 1
    node.heartbeat(2)
    topic = node.image.topics.get("t")
    assert topic is not None
    # The leader reports that broker 2 has caught up.
    from pykbroker.broker.controller.isr_control import Wanted, alter_partitions

    state = node.partition("t")
    wanted = Wanted(topic.id, 0, state.leader_epoch, state.partition_epoch, [(1, -1), (2, -1)])
    node.controller.submit(lambda image: alter_partitions(image, node.config, 1, node.epochs[1], [wanted])).result()
    assert node.controller.next_deadline() <= clock.monotonic() + 5
    clock.advance(5.0)
    node.controller.on_deadline(clock.monotonic())
    assert (node.partition("t").leader, node.partition("t").isr) == (2, (1, 2))
