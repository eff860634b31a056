"""Tests ConsumerGroupDescribe responses."""

from pykbroker.broker.coordinator.group.consumer.describe import described_consumer
from pykbroker.broker.coordinator.group.consumer.group import ConsumerGroup
from pykbroker.broker.coordinator.group.consumer.member import ClassicMetadata, ConsumerMember
from pykbroker.broker.coordinator.group.modern.group import Epochs
from pykbroker.broker.coordinator.timeline import Timeline
from tests.broker.coordinator.group.consumer.plays import topic_id, topics_image

T, GONE = topic_id("t"), topic_id("gone")


def test_description_shows_only_committed_state_and_existing_topics() -> None:
    timeline = Timeline()
    group = ConsumerGroup("g", timeline)
    group.epochs = Epochs(group=3, assignment=2)
    member = ConsumerMember("a", 2, owned={T: {1: 1}, GONE: {0: 1}}, revoking={T: {0: 1}}, topics=frozenset({"u", "t"}))
    group.put_member(member._replace(assignor="range"))
    group.targets["a"] = {T: frozenset({1})}
    timeline.commit(1)
    timeline.offset = 1
    group.put_member(ConsumerMember("b", classic=ClassicMetadata(1, ())))
    row = described_consumer(group, "uniform", topics_image({"t": 2}).topics)
    assert (row.group_state, row.group_epoch, row.assignment_epoch, row.assignor_name) == ("Assigning", 3, 2, "range")
    (described_member,) = row.members
    assert (described_member.member_id, described_member.member_type, described_member.subscribed_topic_names) == (
        "a",
        1,
        ["t", "u"],
    )
    (owned,) = described_member.assignment.topic_partitions
    assert (owned.topic_id, owned.topic_name, owned.partitions) == (T, "t", [0, 1])
    (target,) = described_member.target_assignment.topic_partitions
    assert target.partitions == [1]
    timeline.commit(2)
    row = described_consumer(group, "uniform", topics_image({"t": 2}).topics)
    assert [member.member_type for member in row.members] == [1, 0]
