"""Tests which metadata changes notify a coordinator of elections, resignations and deleted topics."""

from collections import deque
from collections.abc import Callable, Iterable
from typing import Any

from pykbroker.broker.coordinator.elections import Elections
from pykbroker.broker.metadata.delta import MetadataDelta, full_delta
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.ids import DIRECTORY_UNASSIGNED, Uuid
from pykbroker.protocol.message import Message
from pykbroker.protocol.persisted.metadata.partition_change_record import PartitionChangeRecord
from pykbroker.protocol.persisted.metadata.partition_record import PartitionRecord
from pykbroker.protocol.persisted.metadata.remove_topic_record import RemoveTopicRecord
from pykbroker.protocol.persisted.metadata.topic_record import TopicRecord

OURS, OTHER = Uuid(b"the topic we ask"), Uuid(b"some other topic")


class RecordingCoordinator:
    shard_module = "pykbroker.broker.coordinator.shard"

    def __init__(self) -> None:
        self.events: list[tuple[Any, ...]] = []

    def on_elected(self, partition: int, leader_epoch: int) -> None:
        self.events.append(("elected", partition, leader_epoch))

    def on_resigned(self, partition: int, leader_epoch: int | None) -> None:
        self.events.append(("resigned", partition, leader_epoch))

    def on_topics_deleted(self, topics: Iterable[tuple[str, Uuid]]) -> Iterable[None]:
        self.events.append(("deleted", *topics))
        return ()


class Play:
    """Applies metadata records on node 1, and returns the resulting coordinator events."""

    def __init__(self) -> None:
        self.coordinator = RecordingCoordinator()
        self.elections = Elections("ours", self.coordinator, 1)
        self.image = MetadataImage.empty("cluster")
        self.work: list[Callable[[], None]] = []  # the work that the last update wanted to run in a thread

    def __call__(self, *records: Message) -> list[tuple[Any, ...]]:
        delta = MetadataDelta(self.image)
        for record in records:
            delta.replay(record)
        self.image = delta.apply(self.image.offset + len(records), 1)
        self.coordinator.events.clear()
        self.work = [work for work in self.elections.on_metadata_update(delta, self.image) if work is not None]
        return list(self.coordinator.events)


def partition(topic_id: Uuid, index: int, leader: int, replicas: tuple[int, ...] = (1, 2)) -> PartitionRecord:
    return PartitionRecord(
        partition_id=index,
        topic_id=topic_id,
        replicas=list(replicas),
        isr=list(replicas),
        leader=leader,
        leader_epoch=0,
        directories=[DIRECTORY_UNASSIGNED] * len(replicas),
    )


def test_leader_changes_elect_and_resign_with_the_leader_epoch() -> None:
    play = Play()
    created = play(
        TopicRecord(name="ours", topic_id=OURS),
        partition(OURS, 0, 1),
        partition(OURS, 1, 2),
        partition(OURS, 2, 3, replicas=(3,)),
        TopicRecord(name="other", topic_id=OTHER),
        partition(OTHER, 0, 1),
    )
    assert sorted(created) == [("elected", 0, 0), ("resigned", 1, 0)]
    assert play(PartitionChangeRecord(partition_id=1, topic_id=OURS, leader=1)) == [("elected", 1, 1)]
    assert play(PartitionChangeRecord(partition_id=0, topic_id=OURS, leader=-1)) == [("resigned", 0, 1)]


def test_isr_change_causes_no_event() -> None:
    play = Play()
    play(TopicRecord(name="ours", topic_id=OURS), partition(OURS, 0, 1))
    assert play(PartitionChangeRecord(partition_id=0, topic_id=OURS, isr=[1])) == []


def test_removed_replica_resigns_without_an_epoch() -> None:
    play = Play()
    play(TopicRecord(name="ours", topic_id=OURS), partition(OURS, 0, 1))
    moved = PartitionChangeRecord(
        partition_id=0, topic_id=OURS, replicas=[2], isr=[2], leader=2, directories=[DIRECTORY_UNASSIGNED]
    )
    assert play(moved) == [("resigned", 0, None)]


def test_topic_deletion_is_reported_and_deleting_the_state_topic_resigns() -> None:
    play = Play()
    play(TopicRecord(name="ours", topic_id=OURS), partition(OURS, 0, 1), TopicRecord(name="other", topic_id=OTHER))
    assert play(RemoveTopicRecord(topic_id=OTHER)) == [("deleted", ("other", OTHER))]
    assert play(RemoveTopicRecord(topic_id=OURS)) == [("deleted", ("ours", OURS)), ("resigned", 0, None)]


def test_first_image_elects_the_partitions_that_the_node_leads() -> None:
    play = Play()
    play(TopicRecord(name="ours", topic_id=OURS), partition(OURS, 0, 1), partition(OURS, 1, 2))
    coordinator = RecordingCoordinator()
    deque(Elections("ours", coordinator, 1).on_metadata_update(full_delta(play.image), play.image), maxlen=0)
    assert sorted(coordinator.events) == [("elected", 0, 0), ("resigned", 1, 0)]


def test_shard_module_is_imported_in_a_thread_before_the_first_election() -> None:
    play = Play()
    steps = play.elections.on_metadata_update
    delta = MetadataDelta(play.image)
    for record in (TopicRecord(name="ours", topic_id=OURS), partition(OURS, 0, 1), partition(OURS, 1, 1)):
        delta.replay(record)
    left = steps(delta, delta.apply(3, 1))
    import_it = next(left)
    assert import_it is not None
    assert not play.coordinator.events
    import_it()
    assert list(left) == [None, None]
    assert len(play.coordinator.events) == 2
